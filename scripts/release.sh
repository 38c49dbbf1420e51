# release.sh: the released commit. Lint exempts its files, and the upgrade test builds it.
# shellcheck shell=bash
RELEASE=${CLAUDEFS_RELEASE:-ccd0fd7fd24355713086537d036daa7f8c7d15f3}

# False in a shallow clone or an unpacked archive.
release_in_history() { git -C "$1" cat-file -e "$RELEASE^{commit}" 2>/dev/null; } # CHECKOUT
