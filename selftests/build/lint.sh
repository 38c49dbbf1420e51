#!/bin/bash
# Each linter rejects a bad new file; the list of exempt files only shrinks. In the long lane,
# `make lint` passes.
# lane: ci,long
# needs: nothing
# timeout: 1200
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/scripts/release.sh"

if in_gate; then
	export LINT_QUICK=1
elif release_in_history "$T_TOP"; then
	try "make lint" env -u MAKEFLAGS -u MAKELEVEL make -s -C "$T_TOP" lint
else
	skip "the released commit is not in this checkout" "make lint"
fi

lint() { "$T_TOP/scripts/lint.sh" "$@" 2>&1; }
commit() { git add -A && git -c user.name=test -c user.email=test@invalid commit -qm "$1"; }
rejects() { # LINTER FILE CONTENT
	local out
	printf '%b' "$3" >"$2"
	out=$(lint)
	like "$? $out" "^1 .*$2:.*findings from $1\$" "$1 rejects $2"
	rm "$2"
}

git init -q tree && cd tree || exit 1
cp "$T_TOP"/.clang-{format,tidy} .
seq -f 'int   old%g ;' 20 >old.c
mkdir scripts
echo old.c >scripts/lint.exempt
commit release
CLAUDEFS_LINT_PASSED=$(git rev-parse HEAD)
export CLAUDEFS_LINT_PASSED

try "a listed file is exempt" lint
git mv old.c moved.c
fails "the list has no stale entries" "old.c does not exist" lint
echo 'moved.c old.c' >scripts/lint.exempt
try "a moved file stays exempt" lint
commit move
cp moved.c copy.c && git add copy.c
for entry in copy.c 'copy.c old.c'; do
	echo "$entry" >>scripts/lint.exempt
	fails "the list cannot gain '$entry'" "may only shrink" lint
	git checkout -q scripts/lint.exempt
done
git rm -qf copy.c

echo 'int added;' >old.c
commit add
echo 'int untracked;' >'with space.c'
is "$(lint --list | grep '\.c$')" $'old.c\nwith space.c' "committed and untracked new files are checked"
try "clean new files pass" lint

rejects clang-format bad.h 'int   x ;\n'
rejects clang-tidy bad.c 'int get(int *p)\n{\n\treturn *p;\n}\n'
LINT_QUICK='' rejects clang-tidy bad.c 'int get(void)\n{\n\tconst int *p = 0;\n\n\treturn *p;\n}\n'
rejects shellcheck bad.sh '#!/bin/sh\ncd somewhere\n'
rejects shellcheck no-suffix '#!/bin/bash\ncd somewhere\n'
if PATH=$PATH:$T_TOP/build/dl/ruff/bin command -v ruff >/dev/null; then
	rejects ruff bad.py 'import os\n'
else
	skip "ruff is not installed" "ruff rejects bad.py"
fi
echo '#include "bad.h"' >user.c
rejects clang-tidy bad.h '#define TWICE(x) x * 2\n'

echo '#define TWICE(x) (2 * (x))' >twice.h
echo '#include "twice.h"' >user.c
commit passed
CLAUDEFS_LINT_PASSED=$(git rev-parse HEAD)
git mv old.c elsewhere.c
echo 'int edited;' >'with space.c'
is "$(lint --changed --list)" 'with space.c' "--changed leaves out content that has passed"
echo '#define TWICE(x) x * 2' >twice.h
fails "and checks a changed header through an unchanged source" 'twice.h:.*findings from clang-tidy$' lint --changed
echo '# changed' >>.clang-tidy
like "$(lint --changed --list)" elsewhere.c "changed rules apply to every file"
like "$(CLAUDEFS_LINT_PASSED=0000000 lint)" "use a full git clone" "missing history is reported"
done_testing
