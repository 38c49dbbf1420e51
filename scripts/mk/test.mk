# test.mk: the test lanes and the linters; see docs/internals/testing.md.
.PHONY: test test-repeat test-ci test-vm test-long test-portable test-tiers tests-build
.PHONY: gate-programs lane-programs threaded-units objects check-clang lint lint-changed

TEST_VARIANTS := release asan fuzz tsan
GATE_OPTIONS := --lane gate $(if $(V),,--quiet)

# $(call prepare_tests,BUILDS,OPTIONS[,PACKAGES]) installs and builds what the runner's OPTIONS need.
define prepare_tests
	+@$(deps_sh) $(or $(3),test) && $(MAKE) --no-print-directory tests-build TEST_VARIANTS='$(1)' || \
		{ echo "the build failed"; echo "0 passed, 1 failed, 0 skipped"; exit 1; }
	$(if $(findstring long,$(2))$(findstring csi,$(T)),@scripts/kubernetes.sh fetch || echo "the csi cases are skipped")
	+$(if $(or $(filter gate ci long,$(2)),$(findstring ganesha,$(T)),$(findstring system,$(T))),@$(call build_phase,fsal) || true)
endef

# $(call run_tests,BUILDS,OPTIONS[,PACKAGES]): the last line is always "N passed, N failed, N skipped".
define run_tests
$(call prepare_tests,$(1),$(2),$(3))
	@selftests/run.sh $(2) $(if $(RESUME),--resume) $(if $(FAILED),--failed) $(if $(T),'$(T)')
endef

test:						## the test gate; T=pattern runs the matching cases of any lane
	$(call run_tests,$(if $(T),$(TEST_VARIANTS),gate asan_gate),$(if $(T),,$(GATE_OPTIONS)),$(if $(T),,gate))

test-repeat:					## the gate again and again: ROUNDS=10, of them COLD=0 with cold caches and BUSY=0 beside busy loops
	$(call prepare_tests,gate asan_gate,--lane gate,gate)
	@selftests/repeat.sh $(if $(T),'$(T)')

test-ci:					## the gate, and the further cases that .ci/run adds
	$(call run_tests,ci asan_ci,--lane ci,gate)

test-vm:					## the tests that boot a virtual machine; T=pattern, RESUME=1 or FAILED=1 runs a part
	$(call run_tests,release asan,--lane vm)

test-long:					## fresh seeds, fuzzing, TSan, kill loops, packages, upgrade; T=, RESUME=1, FAILED=1 as above
	$(call run_tests,$(TEST_VARIANTS),--lane long)

test-portable:					## other C libraries, the offline build and the packages; needs micromamba
	@command -v micromamba >/dev/null || { echo "make test-portable needs micromamba, for other C libraries"; \
		echo "0 passed, 1 failed, 0 skipped"; exit 1; }
	-@scripts/dist.sh >/dev/null # fetches the pinned archives for portable/offline, which has no network
	$(call run_tests,gate,--lane portable,gate)

test-tiers:					## the POSIX, model, coherence, kill and crash suites in every tier, at full length
	@T_LONG=1 $(MAKE) --no-print-directory test T='@|^fast-paths/'

build_gate := VARIANT=release CC=$(GCC) gate-programs
build_ci := $(build_gate)
build_release := VARIANT=release CC=$(GCC) everything
build_asan := VARIANT=asan CC=$(GCC) everything
build_fuzz := VARIANT=fuzz everything
build_tsan := VARIANT=tsan all threaded-units
build_asan_gate := VARIANT=asan CC=$(GCC) LANES=gate lane-programs
build_asan_ci := VARIANT=asan CC=$(GCC) LANES='gate|ci' lane-programs
build_fsal := VARIANT=release CC=$(GCC) fsal
title_gate := the test programs
title_ci := the test programs
title_asan_gate := with sanitizers
title_asan_ci := with sanitizers
title_fsal := the NFS-Ganesha module
build_phase = scripts/build-phase.sh 'building $(or $(title_$(1)),the $(1) variant)' $(MAKE) $(build_$(1))
tests-build:
	+@$(foreach v,$(TEST_VARIANTS),$(call build_phase,$(v)) &&) true

# The gate runs the unit tests of the asan variant only.
gate-programs: all $(LIBS) $(filter-out $(UNITS),$(TEST_PROGRAMS))

# The client's unit tests that start threads, for coherence/client_units.
threaded-units: $(patsubst %.c,$(O)/%,$(shell grep -rls --include='*.c' pthread_create selftests/unit/client))

# What the cases of LANES run in the asan variant: their own programs. The ci lane adds what a script
# with "variant: asan" needs: the programs, and the helpers that it or a library of scripts names.
ifdef LANES
in_lanes = $(shell grep -lE '^\W*lane: (\w+,)*($(LANES))\b' $(1))
lane-programs: $(SHARED_LIB) $(O)/lib/pkgconfig/claudefs.pc $(SIM) $(FUZZERS) \
	$(patsubst %.c,$(O)/%,$(call in_lanes,$(SRC_unit)))
ifneq ($(LANES),gate)
ASAN_SCRIPTS := $(call in_lanes,$$(grep -l 'variant: asan' selftests/*/*.sh selftests/sim/*/*.sh))
ASAN_HELPERS := $(shell grep -ohP 'T_PROGS"?/\K\w+' $(ASAN_SCRIPTS) selftests/lib/*.sh)
lane-programs: $(PROGRAMS) $(filter $(addprefix %/,$(ASAN_HELPERS)),$(PROGS))
endif
endif

objects: $(OBJECTS) $(call obj,$(SRC_mirror))	## compile every source and link nothing

# Unlike those of gcc, the warnings of clang do not depend on code generation.
check-clang: $(SKELETONS)			## every source passes clang without a warning; builds nothing
	@printf '%s\n' $(OBJECTS:$(O)/obj/%.o=%.c) | $(or $(CLANG_FILTER),cat) | xargs -r -n 16 -P "$$(nproc)" \
		$(CLANG) -fsyntax-only $(CPPFLAGS_ALL) $(CLANG_CFLAGS)

define run_lint
	@hash git $(subst clang,clang-format,$(CLANG)) $(subst clang,clang-tidy,$(CLANG)) shellcheck 2>/dev/null || $(deps_sh) gate
	@LINT_CFLAGS='$(STANDARD) $(CPPFLAGS_ALL)' LINT_BPF_FLAGS='$(BPF_FLAGS)' $(1)
endef

lint: check-clang				## clang's warnings; clang-format, clang-tidy, shellcheck and ruff, except on the files of scripts/lint.exempt
	$(call run_lint,scripts/lint.sh)

lint-changed: CLANG_FILTER := scripts/lint.sh --changed --filter
lint-changed: check-clang			## the same for CI: without the static analyzer, and on changed files only
	$(call run_lint,LINT_QUICK=1 scripts/lint.sh --changed)

$(O)/selftests/fuzz/fuzz_access: LDLIBS_ALL += -lcmocka
