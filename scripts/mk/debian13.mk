# debian13.mk: the tests on Debian 13; see docs/internals/testing.md.
.PHONY: test-debian13 test-ganesha-backports
test-debian13:					## the gate, the packages and the FSAL in a Debian 13 root; T=pattern: only those cases
	@scripts/debian13.sh make test
	$(if $(T),,@scripts/debian13.sh selftests/run.sh --lane long '^(build/deb|ganesha/)')

test-ganesha-backports: export DEBIAN13_ROOT := $(B)/debian13-backports
test-ganesha-backports:				## the FSAL with the Ganesha of Debian 13's backports, in a root of its own
	@scripts/debian13.sh scripts/ganesha-backports.sh
	@scripts/debian13.sh make test T='^ganesha/'
	@scripts/debian13.sh selftests/run.sh --lane long '^ganesha/'
