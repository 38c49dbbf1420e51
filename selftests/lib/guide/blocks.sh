# shellcheck shell=bash
# blocks.sh: extracts the code of a page in docs/guide, for cases that run it on one machine.

# PAGE HEADING [NUMBER]: prints the first indented block of a section, or the given one.
guide_block() {
	awk -v wanted="$2" -v number="${3:-1}" '
		/^#+ / { sub(/^#+ /, ""); inside = $0 == wanted }
		/^    / && inside {
			if (!in_block) block++
			in_block = 1
			if (block == number) print substr($0, 5)
			next
		}
		/./ { in_block = 0 }
		END { exit block < number }' "$T_TOP/docs/guide/$1.md"
}
