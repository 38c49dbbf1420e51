#!/bin/bash
# Relative links and anchors in the documentation resolve, and its lines fit 100 columns.
# The index lists every page, and the benchmarks page stays short.
# lane: gate
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

check=$T_TOP/scripts/check_docs.py
long=$(printf '%0101d' 0)
cat >page.md <<END
# The \`first\` one: a heading
[good](#the-first-one-a-heading), [good](page.md#twice-1), [external](https://example.org/x.md)
## Twice
## Twice
[a link over
two lines](absent.md)

| $long |
|---|
| [bad](#absent) |

    [code](absent.md)
$long
END
is "$("$check" page.md || echo failed)" "page.md:5: absent.md: no such file
page.md:10: #absent: no such heading
page.md:13: 101 columns
failed" "the checker finds each kind of fault, and nothing else"

cd "$T_TOP" || exit 1
try "the documentation has none" "$check" ./*.md docs/*.md docs/*/*.md docs/man/*.scd \
	client/nfs/README.md selftests/README.md selftests/csi/README.md
is "$(printf '%s\n' docs/*/*.md | grep -vxFf <(grep -oP '\(\K[a-z0-9/-]+\.md' docs/README.md |
	sed 's|^|docs/|'))" "" "the index links to every page"
is "$(cd selftests && printf '%s\n' */ | tr -d / | grep -vxE 'bench|build|fuzz|golden|lib|sim|system|unit|vm' |
	grep -vxFf <(grep -oP '\]\(\K[a-z0-9-]+(?=\))' README.md))" "" \
	"selftests/README.md links to each feature's tests"
n_words=$(LC_ALL=C.UTF-8 wc -w <docs/reference/benchmarks.md)
try "the benchmarks have fewer than 2,500 words: $n_words" test "$n_words" -lt 2500
done_testing
