# bpf.mk: bpf/X.bpf.c -> $(B)/bpf/X.bpf.o (clang) -> $(B)/bpf/X.skel.h (bpftool), for #include "X.skel.h".
#
# One form serves every VARIANT and compiler, and every kernel: what the programs need of the kernel's structures is in
# bpf/kernel.h, and is fitted to the running kernel when they are loaded (CO-RE). Where clang or bpftool are missing the
# rest is built without: CFS_HAVE_BPF is 0, and the programs say so.
#
# Debian 12's bpftool (7.1) leaves ".struct_ops.link" out of a skeleton, with a note; the loader, libbpf of build/deps, does not:
# bpf_object__find_map_by_name(skel->obj, ...), bpf_map__initial_value() and bpf_map__attach_struct_ops() reach it.

SRC_bpf := $(wildcard bpf/*.bpf.c)
BPF_CPU := $(firstword $(subst -, ,$(shell $(CC) -dumpmachine 2>/dev/null)))
BPF_ARCH := $(patsubst powerpc64le,powerpc,$(patsubst aarch64,arm64,$(patsubst x86_64,x86,$(BPF_CPU))))
BPF_FLAGS = $(SYSROOT_FLAG) -target bpf -mcpu=v3 $(STANDARD) -O2 -g -ffreestanding -D__TARGET_ARCH_$(BPF_ARCH) \
	-Wall -Wextra -Wshadow -Wno-unused-parameter -Werror -I. -Iinclude $(DEPS_CFLAGS) \
	$(addprefix -idirafter ,$(wildcard /usr/include/$(shell uname -m)-linux-gnu))

ifneq ($(and $(BPF_CLANG),$(BPFTOOL)),)
SKELETONS := $(patsubst bpf/%.bpf.c,$(B)/bpf/%.skel.h,$(SRC_bpf))
CPPFLAGS_ALL += -DCFS_HAVE_BPF=1 -I$(B)/bpf
else
SKELETONS :=
CPPFLAGS_ALL += -DCFS_HAVE_BPF=0
endif

# The sources that test CFS_HAVE_BPF are compiled again when it changes.
$(O)/skeletons.list: LIST = $(notdir $(SKELETONS))
$(call obj,$(shell grep -ls CFS_HAVE_BPF $(SRC_user) $(SRC_client) $(SRC_unit) /dev/null)): $(O)/skeletons.list

$(B)/bpf/%.bpf.o: bpf/%.bpf.c $(DEPS)/stamp-libs scripts/mk/bpf.mk
	$(call say,BPF,$<)
	$(Q)mkdir -p $(@D) && $(BPF_CLANG) $(BPF_FLAGS) -MMD -MP -c $< -o $@

# Generated code need not keep our warnings; as a system header it is not asked. Written at one go: variants share it.
$(B)/bpf/%.skel.h: $(B)/bpf/%.bpf.o
	$(call say,SKEL,$@)
	$(Q){ echo '#pragma GCC system_header'; $(BPFTOOL) gen skeleton $< name $*_bpf 2>$@.log || { cat $@.log >&2; false; }; } \
		>$@.$$$$ && mv $@.$$$$ $@

-include $(SKELETONS:.skel.h=.bpf.d)
$(OBJECTS): | $(SKELETONS)
.SECONDARY: $(SKELETONS) $(SKELETONS:.skel.h=.bpf.o)
