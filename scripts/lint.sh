#!/bin/bash
# lint.sh [--changed] [--list|--filter] (`make lint`): clang-format, clang-tidy, shellcheck and ruff on all files,
# untracked ones included, except those of scripts/lint.exempt.
# --changed also leaves out files whose content passed in commit $PASSED, unless the rules have changed.
# --filter applies only that selection, to the file names on standard input.
# Runs at the top of a checkout. LINT_CFLAGS and LINT_BPF_FLAGS hold the compiler flags.
# LINT_QUICK=1 leaves out clang-tidy's path-sensitive analyzer. With it, the shell linter reads the
# files that a script sources only if the script has findings without them.
set -euo pipefail
export LC_ALL=C
PASSED=${CLAUDEFS_LINT_PASSED:-51fcbabf87b54f924ffcad9304af01ecdd1615c7} # its files have passed
EXEMPT=scripts/lint.exempt
CLANG=${CLANG:-clang-22}

git() { command git -c core.quotePath=false "$@"; }

exemptions() { awk '!/^#/ && NF {print $'"$1"'}' | sort; } # COLUMN: 1 for today's path, NF for the released one

check_exemptions() {
	local problems
	problems=$(
		comm -23 <(exemptions 1 <$EXEMPT) <(git ls-files | sort) | sed 's/$/ does not exist/'
		! git cat-file -e "$PASSED:$EXEMPT" 2>/dev/null ||
			comm -23 <(exemptions NF <$EXEMPT) <(git show "$PASSED:$EXEMPT" | exemptions NF) |
			sed 's/$/ is a new entry, but the list may only shrink/'
	)
	[ "$problems" ] || return 0
	echo "lint: $EXEMPT: ${problems%%$'\n'*}" >&2
	exit 1
}

new_files() {
	local file
	comm -23 <(git ls-files --cached --others --exclude-standard | sort -u) <(exemptions 1 <$EXEMPT) |
		while IFS= read -r file; do [ ! -f "$file" ] || printf '%s\n' "$file"; done
}

changed_only() { # filters a list of files
	local files
	mapfile -t files
	[ ${#files[@]} != 0 ] || return 0
	paste <(printf '%s\n' "${files[@]}" | git hash-object --stdin-paths) <(printf '%s\n' "${files[@]}") |
		awk -F'\t' 'NR == FNR {split($1, word, " "); passed[word[3]]; next} !($1 in passed) {print $2}' \
			<(git ls-tree -r "$PASSED") -
}

# clang-tidy sees a header only through a source. Adds one for each header that none of them includes.
add_includers() {
	local header candidates line
	mapfile -t candidates < <(new_files | grep '\.c$' | grep -vE '^(bpf|client/nfs|tools/fio)/')
	for header in "${headers[@]}"; do
		line="^#include [\"<](${header#user/}|${header#include/}|${header##*/})[\">]"
		grep -qE "$line" "${sources[@]}" /dev/null ||
			mapfile -t -O ${#sources[@]} -n 1 sources < <(grep -lE "$line" "${candidates[@]}" /dev/null)
	done
}

tidy() { # FLAGS FILE...
	local flags filter
	read -ra flags <<<"$1"
	shift
	[ $# -gt 0 ] || return 0
	filter=$(IFS='|' && echo "(^|/)(${headers[*]:-none})\$")
	printf '%s\0' "$@" |
		xargs -0 -P "$(nproc)" -I{} "${CLANG/clang/clang-tidy}" --quiet --header-filter="$filter" \
			${LINT_QUICK:+"--checks=-clang-analyzer-*"} {} -- "${flags[@]}" 2>&1 |
		sed '/^[0-9]* warnings\? generated\.$/d'
}

check_scripts() { # FILE...
	[ $# -gt 0 ] || return 0
	# shellcheck disable=SC2016 # the inner shell expands them
	printf '%s\0' "$@" | xargs -0 -n 1 -P "$(nproc)" sh -c \
		'{ [ "${LINT_QUICK-}" ] && shellcheck -e SC1090,SC1091 "$0" >/dev/null; } || shellcheck -x -f gcc "$0"'
}

check_python() { # FILE...
	local ruff
	[ $# -gt 0 ] || return 0
	if ruff=$(PATH=$PATH:$(dirname "$0")/../build/dl/ruff/bin command -v ruff); then
		"$ruff" check --quiet --no-cache --output-format concise "$@"
	else
		echo "lint: Python files are not checked: install ruff, or micromamba for scripts/deps.sh" >&2
	fi
}

if ! git cat-file -e "$PASSED^{commit}" 2>/dev/null; then
	echo "lint: commit ${PASSED:0:7} is not in this checkout: use a full git clone" >&2
	exit 2
fi
check_exemptions
select="cat"
if [ "${1-}" = --changed ]; then
	shift
	! git diff --quiet "$PASSED" -- .clang-format .clang-tidy .shellcheckrc ruff.toml 2>/dev/null || select=changed_only
fi
if [ "${1-}" = --list ]; then
	new_files | $select
	exit
elif [ "${1-}" = --filter ]; then
	$select
	exit
fi

formatted=() sources=() headers=() bpf=() scripts=()
while IFS= read -r file; do
	[[ $file != *.[ch] ]] || formatted+=("$file")
	case $file in
	bpf/kmod/*.[ch] | selftests/vm/*/*.c) ;; # these compile only inside a kernel build
	client/nfs/preload/*.c) sources+=("$file") ;;
	client/nfs/*.[ch]) ;; # these need Ganesha's headers: see `make lint-fsal`
	tools/fio/*.c) ;; # this needs fio's headers
	*.bpf.c) bpf+=("$file") ;;
	*.c) sources+=("$file") ;;
	*.h) headers+=("$file") ;;
	*.sh | *.bash) scripts+=("$file") ;;
	*) ! grep -qIE '^#!.*[/ ](ba)?sh\b' <(head -n 1 "$file") || scripts+=("$file") ;;
	esac
done < <(new_files | $select)
[ $select = cat ] || add_includers
mapfile -t python < <(new_files | grep '\.py$' | $select)

failed=()
[ ${#formatted[@]} = 0 ] || "${CLANG/clang/clang-format}" --dry-run -Werror "${formatted[@]}" || failed+=(clang-format)
tidy "${LINT_CFLAGS-}" "${sources[@]}" || failed+=(clang-tidy)
tidy "${LINT_BPF_FLAGS-}" "${bpf[@]}" || failed+=("clang-tidy (BPF)")
check_scripts "${scripts[@]}" || failed+=(shellcheck)
check_python "${python[@]}" || failed+=(ruff)
if [ ${#failed[@]} != 0 ]; then
	echo "lint: findings from ${failed[*]}" >&2
	exit 1
fi
echo "lint: ${#formatted[@]} C files and ${#scripts[@]} scripts are clean"
