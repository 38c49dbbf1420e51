# release.sh: the released commits, which the upgrade tests build. Version 0.1 was released twice.
# shellcheck shell=bash disable=SC2034 # the scripts that source this use the variables
declare -gA RELEASES=(
	[0.1a]=ccd0fd7fd24355713086537d036daa7f8c7d15f3
	[0.1b]=b736b57ed37f5bbd4eb6a9845c9e38204559522a
	[0.2]=4779bb0b0776e65dc6bb9930ae3149c824c7a8fc
	[0.3]=cb8f6b663957bb77034be391ca63d6a2cc5dcc3e
	[0.4]=33b42bb8f9fce186855254109b296004ca603ce6
	[0.5]=98ab6f1ef99fcb62e69aade7e7f645a434e589f3
)
PREVIOUS_RELEASE=0.5 # the only one whose programs run beside this tree's

# False in a shallow clone or an unpacked archive.
release_in_history() { git -C "$1" cat-file -e "${RELEASES[0.1a]}^{commit}" 2>/dev/null; } # CHECKOUT
