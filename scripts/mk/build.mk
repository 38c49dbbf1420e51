# build.mk: from sources to objects, libraries and programs, all below $(O).
#
#   user/**        -> libcfs_user.a      server/** but main.c -> libcfs_server.a
#   selftests/lib  -> libcfs_test.a      client/** but main.c -> libcfs_client.a
#   client/lib     -> lib/libclaudefs.so.1, by lib.mk; it is not a part of libcfs_client.a
#   server/node/main.c -> bin/claudefsd      tools/claudefs/**    -> bin/claudefs, bin/mount.claudefs
#   tools/bench/X.c -> bin/X             docs/man/X.N.scd     -> man/X.N, in $(B)
#   selftests/unit/**/X.c -> selftests/unit/**/X (cmocka)     selftests/fuzz/X.c -> selftests/fuzz/X
#   selftests/lib/programs/X.c -> selftests/progs/X           selftests/sim/*/** -> selftests/progs/{sim,fleet,clientsim}

# ---- flags ------------------------------------------------------------------------------------------------
STANDARD := -std=gnu23
# With the first option an initializer clears a whole union and all padding, as it does with clang.
# The second saves the time of collecting garbage in a compiler that soon ends.
GCC_FLAGS := $(if $(filter gcc,$(COMPILER)),-fzero-init-padding-bits=all --param=ggc-min-heapsize=524288)
WARN := -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wvla -Werror
# Empty, not 1: a source that defines _GNU_SOURCE itself then says the same.
CPPFLAGS_ALL = $(SYSROOT_FLAG) -D_GNU_SOURCE= -D_FILE_OFFSET_BITS=64 -I. -Iinclude -Iuser $(DEPS_CFLAGS) $(CPPFLAGS)
# Enough for backtraces and profiles. For a debugger, build with DEBUG_INFO=-g.
DEBUG_INFO ?= -g1
CFLAGS_ALL = $(STANDARD) $(GCC_FLAGS) $(WARN) $(DEBUG_INFO) -fPIC -fno-semantic-interposition -fno-omit-frame-pointer -pthread $(FLAGS_$(VARIANT)) $(CFLAGS)
# For the checks that run clang beside a build with gcc.
CLANG_CFLAGS = $(filter-out $(GCC_FLAGS),$(CFLAGS_ALL))
LDFLAGS_ALL = $(SYSROOT_FLAG) -pthread $(filter -fsanitize=%,$(FLAGS_$(VARIANT))) -Wl,--as-needed,-z,relro,-z,now $(DEPS_LDFLAGS) $(LDFLAGS)
FAST_LINKER := $(if $(SYSROOT),,$(if $(shell command -v ld.gold),-fuse-ld=gold))
LDLIBS_ALL = $(DEPS_LIBS) $(DEPS_LMDB) -lisal -lxxhash -linih -ljansson -lgnutls -lcurl -lexpat -lmicrohttpd -lnuma -lmount -lblkid -lelf -lz -ldl -lm $(LDLIBS)

# The packages contain this variant, so the tests run it with the same hardening.
FLAGS_release := -O2 $(if $(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS)),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
# With sanitizers, -Og compiles a third faster than -O1, and the gate spends more time compiling this
# variant than running it.
# The three checks that it leaves out are slow to compile, and ASan reports the accesses that they guard.
FLAGS_asan := -Og -fsanitize=address,undefined -fno-sanitize=null,object-size,pointer-overflow -fno-sanitize-recover=all
FLAGS_tsan := -O1 -fsanitize=thread
FLAGS_fuzz := -O1 -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all
ifeq ($(FLAGS_$(VARIANT)),)
$(error VARIANT=$(VARIANT): must be release, asan, tsan or fuzz)
endif
ifeq ($(filter clang,$(COMPILER))$(filter release,$(VARIANT)),) # gcc's guess is often wrong under sanitizers
CFLAGS_ALL += -Wno-maybe-uninitialized
endif

# ---- sources ----------------------------------------------------------------------------------------------
find_c = $(if $(wildcard $(1)),$(sort $(shell find $(1) -name '*.c')))
obj = $(patsubst %.c,$(O)/obj/%.o,$(1))

SRC_user := $(call find_c,user)
SRC_server := $(filter-out server/node/main.c,$(call find_c,server))
SRC_lib := $(call find_c,client/lib)
SRC_examples := $(call find_c,docs/examples)
SRC_client := $(filter-out client/main.c client/nfs/% $(SRC_lib),$(call find_c,client))
SRC_progs := $(call find_c,selftests/lib/programs)
SRC_test := $(filter-out $(SRC_progs),$(call find_c,selftests/lib))
SRC_cli := $(call find_c,tools/claudefs)
SRC_sim := $(call find_c,selftests/sim/metadata)
SRC_fleet := $(call find_c,selftests/sim/fleet)
SRC_unit := $(call find_c,selftests/unit)
SRC_fuzz := $(filter-out $(if $(PROTOC),,%/fuzz_csi.c),$(call find_c,selftests/fuzz))
SRC_bench := $(wildcard tools/bench/*.c)
SRC_main := $(wildcard server/node/main.c)

LIB_user := $(O)/libcfs_user.a
LIB_server := $(O)/libcfs_server.a
LIB_client := $(O)/libcfs_client.a
LIB_test := $(O)/libcfs_test.a
LIBS := $(LIB_test) $(LIB_client) $(LIB_server) $(LIB_user)

# ---- what is made -----------------------------------------------------------------------------------------
CLAUDEFSD := $(if $(SRC_main),$(O)/bin/claudefsd)
CLI := $(if $(wildcard tools/claudefs/main.c),$(O)/bin/claudefs)
PROGRAMS := $(CLAUDEFSD) $(CLI) $(addsuffix /bin/mount.claudefs,$(if $(CLI),$(O)))
BENCHES := $(patsubst tools/bench/%.c,$(O)/bin/%,$(SRC_bench))
UNITS := $(patsubst %.c,$(O)/%,$(SRC_unit))
PROGS := $(patsubst selftests/lib/programs/%.c,$(O)/selftests/progs/%,$(SRC_progs))
SIM := $(if $(SRC_sim),$(O)/selftests/progs/sim)
FLEET := $(if $(SRC_fleet),$(O)/selftests/progs/fleet)
FUZZERS := $(patsubst %.c,$(O)/%,$(SRC_fuzz))
MANPAGES := $(patsubst docs/man/%.scd,$(B)/man/%,$(if $(SCDOC),$(wildcard docs/man/*.scd)))
TEST_PROGRAMS := $(UNITS) $(PROGS) $(SIM) $(FLEET)
LIBFUZZER := -fsanitize=fuzzer
ifeq ($(VARIANT),asan) # without coverage, the fuzz targets can only replay inputs
TEST_PROGRAMS += $(FUZZERS)
LIBFUZZER = $(shell $(CLANG) -print-file-name=libclang_rt.fuzzer-$$(uname -m).a) -l:libstdc++.so.6 $(FAST_LINKER)
endif
ifeq ($(VARIANT),fuzz) # here main() is libFuzzer's, and only its targets make sense
PROGRAMS :=
BENCHES :=
TEST_PROGRAMS := $(FUZZERS)
endif

# ---- rules ------------------------------------------------------------------------------------------------
Q := $(if $(V),,@)
say = $(if $(V),,@printf '  %-5s %s\n' $(1) $(2))
link = $(Q)mkdir -p $(@D) && $(CC) $(CFLAGS_ALL) $(LDFLAGS_ALL) $(filter %.o,$^) $(filter $(O)/%.a,$^) $(1) $(LDLIBS_ALL) -o $@

OBJECTS := $(call obj,$(SRC_user) $(SRC_server) $(SRC_client) $(SRC_test) $(SRC_cli) $(SRC_sim) $(SRC_fleet) $(SRC_unit) \
	$(SRC_progs) $(SRC_fuzz) $(SRC_bench) $(SRC_main) $(SRC_lib) $(SRC_examples))
-include $(OBJECTS:.o=.d)

$(O)/obj/%.o: %.c $(DEPS)/stamp-libs scripts/mk/build.mk
	$(call say,CC,$<)
	$(Q)mkdir -p $(@D) && $(CC) $(CPPFLAGS_ALL) $(CFLAGS_ALL) $(USE_PRECOMPILED) -MMD -MP -c $< -o $@
$(DEPS)/stamp-libs: ;
# That recipe runs a thousand times, and sh starts faster than bash.
$(O)/obj/%.o: private SHELL := /bin/sh
# The long functions of unit tests compile a third faster this way.
$(B)/asan/obj/selftests/unit/%: private FLAGS_asan += -O0
# The command waits for servers and disks. The client and the server's code that it links keep -O2.
$(addprefix $(O)/obj/tools/,claudefs/% precompiled.%): private FLAGS_release += -Og
ifeq ($(COMPILER),gcc)
# The checks of ASan compile a fifth faster as calls. They stay inline where tests spend their time.
$(addprefix $(B)/asan/obj/,client/% tools/% selftests/unit/%): \
	private FLAGS_asan += --param asan-instrumentation-with-call-threshold=0
endif
# xxhash.h forces the inlining of calls through pointers, which gcc cannot do with -Og.
SRC_xxhash := user/base/hash.c client/lib/xxhash.c client/data/cachefile/cache_record.c \
	client/data/passthrough/blocksums.c
$(call obj,$(SRC_xxhash)): private FLAGS_asan += -O1

# An archive is made anew, and also when its list of objects changes: a deleted source must not live on in it.
# `q` and not `r`: two objects may have the same base name.
$(LIB_user): $(call obj,$(SRC_user))
$(LIB_server): $(call obj,$(SRC_server))
$(LIB_client): $(call obj,$(SRC_client))
$(LIB_test): $(call obj,$(SRC_test))
$(LIBS): $(O)/%.a: $(O)/%.list
	$(call say,AR,$@)
	$(Q)rm -f $@ && $(AR) qcs $@ $(filter %.o,$^)
$(O)/libcfs_user.list: LIST = $(SRC_user)
$(O)/libcfs_server.list: LIST = $(SRC_server)
$(O)/libcfs_client.list: LIST = $(SRC_client)
$(O)/libcfs_test.list: LIST = $(SRC_test)
# With "+", a dry run sees which lists are unchanged, and build-phase.sh counts the right steps.
$(O)/%.list: FORCE
	+@mkdir -p $(@D); [ -e $@ ] && [ "$$(cat $@)" = "$(LIST)" ] || echo "$(LIST)" >$@
FORCE:

$(O)/bin/claudefsd: $(call obj,$(SRC_main)) $(LIB_server) $(LIB_user)
	$(call say,LD,$@)
	$(call link)
$(O)/bin/claudefs: $(call obj,$(SRC_cli)) $(LIB_client) $(LIB_server) $(LIB_user)
	$(call say,LD,$@)
	$(call link)
$(O)/bin/mount.claudefs: $(O)/bin/claudefs
	$(Q)ln -sfn claudefs $@
$(BENCHES): $(O)/bin/%: $(O)/obj/tools/bench/%.o $(LIB_client) $(LIB_user)
	$(call say,LD,$@)
	$(call link)
$(UNITS): $(call obj,$(filter %/ring_refused.c,$(SRC_test)))
$(UNITS): private LDFLAGS_ALL += -Wl,--wrap=io_uring_queue_init,--wrap=io_uring_queue_init_params
$(UNITS): $(O)/%: $(O)/obj/%.o $(LIBS)
$(PROGS): $(O)/selftests/progs/%: $(O)/obj/selftests/lib/programs/%.o $(LIBS)
$(UNITS) $(PROGS):
	$(call say,LD,$@)
	$(call link,$(FAST_LINKER) -lcmocka -lacl)
$(SIM): $(call obj,$(SRC_sim)) $(LIBS)
	$(call say,LD,$@)
	$(call link,-lcmocka)
$(FUZZERS): $(O)/%: $(O)/obj/%.o $(LIBS)
	$(call say,LD,$@)
	$(call link,$(LIBFUZZER))

$(B)/man/%: docs/man/%.scd
	$(call say,MAN,$@)
	$(Q)mkdir -p $(@D) && $(SCDOC) <$< >$@

.SECONDARY: $(OBJECTS)
.PHONY: FORCE
