#!/bin/bash
# Each promise about data in docs/internals/testing.md names a case, and a lane runs that case.
# lane: gate
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

rows() { sed -n '/^## Promises about data$/,/^## /p' "$1" | grep '^| ' | tail -n +2; } # PAGE
is_case() { head -n 12 "$T_TOP/selftests/$1.sh" 2>/dev/null | grep -q '^# lane: '; }
faults() { # PAGE: prints the promises without a case, and the names that are no case
	local promise cell name names
	while IFS='|' read -r _ promise cell; do
		read -ra names <<<"${cell//[\`,|]/ }"
		((${#names[@]})) || echo "no case:${promise% }"
		for name in "${names[@]}"; do is_case "$name" || echo "not a case: $name"; done
	done < <(rows "$1")
}

cat >page.md <<'END'
## Promises about data
| promise | cases |
|---|---|
| It is proven. | `build/promises` |
| One proof is gone. | `build/docs`, `build/absent` |
| No lane runs it. | `lib/tap` |
| It has no proof. | |
## Another table
| command | `ignored` |
END
is "$(faults page.md)" "not a case: build/absent
not a case: lib/tap
no case: It has no proof." "the check finds each kind of fault, and nothing else"

page=$T_TOP/docs/internals/testing.md
n_promises=$(rows "$page" | wc -l)
try "the table is found: $n_promises promises" test "$n_promises" -gt 0
is "$(faults "$page")" "" "each promise names cases that exist"
done_testing
