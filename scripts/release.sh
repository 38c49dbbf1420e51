# release.sh: the released commits. Lint exempts the C and shell files of RELEASE, and the Python
# files of RELEASE_LATEST, the second release. The upgrade tests build all four.
# shellcheck shell=bash
RELEASE=${CLAUDEFS_RELEASE:-ccd0fd7fd24355713086537d036daa7f8c7d15f3}
# shellcheck disable=SC2034 # for the scripts that source this
RELEASE_LATEST=${CLAUDEFS_RELEASE:-b736b57ed37f5bbd4eb6a9845c9e38204559522a}
# shellcheck disable=SC2034 # likewise
RELEASE_3=4779bb0b0776e65dc6bb9930ae3149c824c7a8fc # 0.2
# shellcheck disable=SC2034 # likewise
RELEASE_4=cb8f6b663957bb77034be391ca63d6a2cc5dcc3e # 0.3

# False in a shallow clone or an unpacked archive.
release_in_history() { git -C "$1" cat-file -e "$RELEASE^{commit}" 2>/dev/null; } # CHECKOUT
