# lib.mk: libclaudefs (client/lib), its pkg-config file and the examples; see docs/reference/library.md.
SONAME := libclaudefs.so.1
LIB_MAP := client/lib/libclaudefs.map
LIB_VERSION := $(shell sed -n 's/^.define CFS_VERSION "\(.*\)"/\1/p' $(wildcard user/base/version.h) /dev/null)
SHARED_LIB := $(O)/lib/$(SONAME)
EXAMPLES := $(patsubst docs/%.c,$(O)/%,$(SRC_examples))

# With -z defs, the link fails if client/fs comes to need a library that is not listed here. Clang
# leaves the sanitizer runtime to the program, so its symbols must stay undefined. A RUNPATH makes the
# loader ignore the program's RPATH, which in a conda environment leads to other builds of these.
SHARED_LDLIBS := $(DEPS_URING) -lisal -ljansson -lgnutls
# For client/lib/descriptors.c.
DESCRIPTOR_CALLS := __open64_2 __openat64_2 epoll_create1 eventfd fopen64 memfd_create mkostemp64 \
	open64 openat64 socket timerfd_create
# With -z nodelete, dlclose() leaves the code of the thread that sets up RDMA links.
SHARED_LDFLAGS := -shared -z nodelete -Wl,-soname,$(SONAME),--version-script=$(LIB_MAP),--gc-sections \
	$(if $(and $(filter clang,$(COMPILER)),$(filter-out release,$(VARIANT))),,-z defs) \
	$(DESCRIPTOR_CALLS:%=-Xlinker --wrap=%) \
	-Wl,--wrap=pthread_create,--wrap=cfs_assert_fail -Wl,--enable-new-dtags,-rpath,'$$ORIGIN'

# $(call pkg_config,PREFIX,LIBDIR,INCLUDEDIR) prints claudefs.pc.
pkg_config = sed 's|@PREFIX@|$(1)|; s|@LIBDIR@|$(2)|; s|@INCLUDEDIR@|$(3)|; s|@VERSION@|$(LIB_VERSION)|' \
	client/lib/claudefs.pc.in

$(SHARED_LIB): $(call obj,$(SRC_lib)) $(LIB_client) $(LIB_user) $(LIB_MAP) scripts/mk/lib.mk
	$(call say,LD,$@)
	$(Q)mkdir -p $(@D) && $(CC) $(CFLAGS_ALL) $(LDFLAGS_ALL) $(SHARED_LDFLAGS) $(filter %.o %.a,$^) \
		$(SHARED_LDLIBS) -o $@
	$(Q)ln -sfn $(SONAME) $(@D)/libclaudefs.so

# For programs that are built against this tree. `make install` writes its own.
$(O)/lib/pkgconfig/claudefs.pc: client/lib/claudefs.pc.in scripts/mk/lib.mk
	$(Q)mkdir -p $(@D) && $(call pkg_config,$(abspath $(O)),$(abspath $(O))/lib,$(CURDIR)/include) >$@

$(EXAMPLES): $(O)/%: $(O)/obj/docs/%.o $(SHARED_LIB)
	$(call say,LD,$@)
	$(Q)mkdir -p $(@D) && $(CC) $(CFLAGS_ALL) $(LDFLAGS_ALL) $^ -Wl,-rpath,'$$ORIGIN/../lib' -o $@

$(O)/bin/epochbench: $(SHARED_LIB)
$(O)/bin/epochbench: private LDLIBS_ALL += $(SHARED_LIB) -Wl,-rpath,'$$ORIGIN/../lib'

ifneq ($(VARIANT),fuzz)
all: $(SHARED_LIB) $(O)/lib/pkgconfig/claudefs.pc $(EXAMPLES)
endif
