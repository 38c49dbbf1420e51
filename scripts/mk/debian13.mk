# debian13.mk: the tests on Debian 13; see docs/internals/testing.md.
.PHONY: test-debian13
test-debian13:					## the gate, the packages and the FSAL in a Debian 13 root; T=pattern: only those cases
	@scripts/debian13.sh make test
	$(if $(T),,@scripts/debian13.sh selftests/run.sh --lane long '^(build/deb|ganesha/)')
