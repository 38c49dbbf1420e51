# ClaudeFS: `make help` lists what can be made. Sources are found by wildcard, so adding a file needs
# no edit here; the rules for objects, libraries and programs are in scripts/mk/build.mk, `install` in
# scripts/mk/install.mk, and any other scripts/mk/*.mk a subsystem brings along is read as well.

.DEFAULT_GOAL := all
.DELETE_ON_ERROR:
.SUFFIXES:
SHELL := /bin/bash

VARIANT ?= release
# The tests build with GCC whatever CC is. Lint and the fuzzers use CLANG.
export GCC ?= gcc
export CLANG ?= clang-22
ifeq ($(origin CC),default)
CC := $(GCC)
endif
ifeq ($(VARIANT),fuzz)
CC := $(CLANG)
endif
ifeq ($(MAKELEVEL),0)
MAKEFLAGS += -j$(shell nproc)
endif

# Where this variant's objects, libraries and programs go; clang's stand beside gcc's. Who shares a checkout
# with others can have a place of their own with B=build/name (the libraries of `make deps` stay in build/deps).
B ?= build
export B
O := $(B)/$(VARIANT)$(if $(findstring clang,$(CC)),$(if $(filter fuzz,$(VARIANT)),,-clang))

# For another target, set CC, AR, SYSROOT, CPPFLAGS, LDFLAGS and PKG_CONFIG_*, and a B and DEPS of its own.
DEPS ?= $(if $(SYSROOT),$(B),build)/deps
SYSROOT_FLAG := $(if $(SYSROOT),--sysroot=$(SYSROOT))
deps_sh = GCC='$(GCC)' DEPS='$(DEPS)' scripts/deps.sh

# Release packages have the pinned libraries and every optional part.
ifneq ($(filter deb deb-fsal image,$(MAKECMDGOALS)),)
export PINNED ?= 1
export COMPLETE ?= 1
endif

# Every goal that compiles reads deps.mk; when it is missing or old, make first makes it, then starts over.
no_deps := help clean dist distclean down check-includes kmod install-dkms test-debian13 portable rpm wheel
ifneq ($(filter-out $(no_deps),$(or $(MAKECMDGOALS),all)),)
COMPILER := $(shell CC='$(CC)' scripts/compiler.sh)
$(if $(word 2,$(COMPILER)),$(error $(COMPILER)))
include $(DEPS)/deps.mk
$(DEPS)/deps.mk: $(wildcard scripts/deps* scripts/deps.patches/*) $(if $(if $(filter 1,$(PINNED)),$(DEPS_PINNED),$(DEPS_LMDB)),,FORCE)
	$(Q)$(deps_sh) $(if $(filter test test-repeat test-ci,$(MAKECMDGOALS)),gate)
include scripts/mk/optional.mk
endif

include scripts/mk/build.mk
include scripts/mk/install.mk
include $(filter-out $(addprefix scripts/mk/,optional.mk build.mk install.mk),$(wildcard scripts/mk/*.mk))

.PHONY: all everything up-programs deps dist up down check-build check-includes sim fuzz install clean distclean help

all: $(PROGRAMS) $(BENCHES) $(MANPAGES)		## programs and manual pages (the default)
	$(report_left_out)

everything: all $(LIBS) $(TEST_PROGRAMS)	## all, and every library and test program of this VARIANT

up-programs: $(PROGRAMS) $(if $(filter 1,$(MIRROR)),$(MIRROR_AGENT))

deps:						## packages and static libraries the build needs
	$(deps_sh)

dist:						## a source archive that builds with no network, in build/dist
	@scripts/dist.sh

up:						## build, format a store, start a server, mount it at ./mnt; NODES=3: a cluster; SHARDS=4: metadata shards; S3=1: with an S3 tier; MIRROR=1: with a second site; NFS=1: with a gateway; ACCEL=1: all fast paths
	@scripts/machine.sh --sudo
	@scripts/build-phase.sh 'building the programs' $(MAKE) VARIANT=release up-programs >&2
	@scripts/up.sh

down:						## unmount ./mnt, stop the server, undo ACCEL=1; data stays
	@scripts/down.sh

check-build:					## everything, with gcc and with clang, without a warning
	@$(MAKE) --no-print-directory VARIANT=release CC=$(GCC) everything
	@$(MAKE) --no-print-directory VARIANT=release CC=$(CLANG) everything

check-includes:					## the include graph runs one way
	@scripts/check-includes.sh

sim: $(SIM)					## the simulator: SEED=n, SEEDS=n, ARGS="--trace ..."
	@$(SIM) $(if $(SEED),--seed $(SEED)) $(if $(SEEDS),--seeds $(SEEDS)) $(ARGS)

FUZZ_SECONDS ?= 60
fuzz:						## every fuzz target, FUZZ_SECONDS=60 each
	@$(MAKE) --no-print-directory VARIANT=fuzz everything
	@FUZZ_SECONDS=$(FUZZ_SECONDS) selftests/run.sh --lane long fuzz/

clean:						## what was compiled; keeps build/deps and the data in build/up
	case $$(readlink $(B)/test-run) in /var/tmp/claudefs-test.*) rm -rf "$$(readlink $(B)/test-run)" ;; esac
	rm -rf $(addprefix $(B)/,release* asan* tsan* fuzz* coverage bpf dist man proto claudefs-csi.tar deb portable rpm wheel test-run*)

distclean: clean				## clean, and the libraries of `make deps`
	rm -rf build/deps build/dl build/kmod build/debian13 $(B)/newest-glibc

help:						## this text
	@echo 'make [target] [VARIANT=release|asan|tsan] [GCC=gcc-16] [CC=clang-22] [V=1] [B=build/name]'
	@sed -n 's/^\([a-z-]*\):[^#]*## /\1\t/p' $(firstword $(MAKEFILE_LIST)) scripts/mk/*.mk | \
		while IFS=$$'\t' read -r t d; do printf '  %-15s %s\n' "$$t" "$$d"; done
