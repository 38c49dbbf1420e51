# test.mk: the three test lanes and the linters; see docs/testing.md.
.PHONY: test test-vm test-long test-tiers tests-build lint

TEST_VARIANTS := release asan fuzz tsan

# $(call run_tests,VARIANTS,OPTIONS): the last line is always "N passed, N failed, N skipped".
define run_tests
	+@scripts/deps.sh test && $(MAKE) --no-print-directory tests-build TEST_VARIANTS='$(1)' || \
		{ echo "the build failed"; echo "0 passed, 1 failed, 0 skipped"; exit 1; }
	@selftests/run.sh $(2) $(if $(T),'$(T)')
endef

test:						## the test gate; T=pattern runs the matching cases of any lane
	$(call run_tests,release asan fuzz $(if $(T),tsan),$(if $(T),,--lane gate))

test-vm:					## the tests that boot a virtual machine
	$(call run_tests,release asan,--lane vm)

test-long:					## fresh seeds, fuzzing, TSan, kill loops, packages, upgrade
	$(call run_tests,$(TEST_VARIANTS),--lane long)

test-tiers:					## the POSIX, model, coherence, kill and crash suites in every tier, at full length
	@T_LONG=1 $(MAKE) --no-print-directory test T='@|^vm/(tiers|bpf)|^tiers/'

build_release := CC=gcc everything
build_asan := CC=gcc everything
build_fuzz := everything
build_tsan := all
tests-build:
	@$(foreach v,$(TEST_VARIANTS),$(MAKE) --no-print-directory VARIANT=$(v) $(build_$(v)) &&) true

lint: $(SKELETONS)				## clang-format, clang-tidy and shellcheck on files added since the release
	@hash git clang-format clang-tidy shellcheck 2>/dev/null || scripts/deps.sh test
	@LINT_CFLAGS='-std=gnu11 $(CPPFLAGS_ALL)' LINT_BPF_FLAGS='$(BPF_FLAGS)' scripts/lint.sh

$(O)/selftests/fuzz/fuzz_access: LDLIBS_ALL += -lcmocka
