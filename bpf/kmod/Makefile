# SPDX-License-Identifier: GPL-2.0
# The kernel modules; see README.md. Needs that kernel's compiler, bpftool and pahole.
#   KDIR=                   the kernel's headers; by default the running kernel's
#   BTF=                    a file with that kernel's BTF, if btf.sh does not find one
#   SIGN_KEY=, SIGN_CERT=   PEM files to sign the modules with; DKMS signs by itself

ifdef obj # ---- read by Kbuild ---------------------------------------------------------------------

# Differences between kernels. Distributions backport them, so the version number does not tell.
# Each line that holds for this kernel defines HAVE_NAME in "have.h":
#
#   compiles-NAME := HEADER...; STATEMENTS    they compile as a function's body, after #include <HEADER>
#   exported-NAME := SYMBOL                   the kernel exports it to all modules
#
# For example: compiles-FOO_FLAGS := linux/fs.h linux/foo.h; foo((struct file *)NULL, 0);
# The compiler's messages are in generated/have-NAME.log.
compiles-FD_EMPTY := linux/file.h; struct fd f = fdget(0); (void)fd_empty(f);
compiles-BACKING_CTX_USER_FILE := linux/backing-file.h; (void)sizeof(((struct backing_file_ctx *)0)->user_file);
compiles-BACKING_FILE_OPEN_USER_FILE := linux/backing-file.h; backing_file_open((struct file *)0, 0, NULL, NULL);
compiles-HRTIMER_SETUP := linux/hrtimer.h; (void)hrtimer_setup;
compiles-MMAP_PREPARE := linux/fs.h; (void)sizeof(((struct file_operations *)0)->mmap_prepare);
exported-MODULE_STRUCT_OPS := __register_bpf_struct_ops

obj-m := claudefs_fuse.o claudefs_gate.o claudefs_nfsd.o
claudefs_gate-y := $(patsubst $(src)/%.c,%.o,$(sort $(wildcard $(src)/gate_*.c)))
# DKMS does not replace a module by one with the same version and sources.
module_version := $(shell sed -n 's/^PACKAGE_VERSION=//p' $(src)/dkms.conf)
ccflags-y := -I$(src) -I$(obj)/generated -DCFS_MODULE_VERSION='$(module_version)'

probes = $(patsubst $1-%,$(obj)/generated/have-%.h,$(sort $(filter $1-%,$(.VARIABLES))))
probe_inputs := $(src)/Makefile $(obj)/generated/kernel_btf.h
probe_result = then echo '$(pound)define HAVE_$* 1'; fi >$@

$(call probes,compiles): $(obj)/generated/have-%.h: $(probe_inputs)
	@probe='$(call escsq,$(compiles-$*))'; \
	{ printf '#include <%s>\n' linux/module.h $${probe%%;*}; \
	  printf 'static void __maybe_unused probe(void) { %s }\n' "$${probe#*;}"; } >$(@:.h=.c); \
	if $(CC) $(c_flags) -Wno-error -Werror=int-conversion -fsyntax-only $(@:.h=.c) 2>$(@:.h=.log); \
	$(probe_result)

$(call probes,exported): $(obj)/generated/have-%.h: $(probe_inputs)
	@if awk '$$2 == "$(exported-$*)" && $$5 !~ /^module:/ { found = 1 } END { exit !found }' \
		$(objtree)/Module.symvers; $(probe_result)

$(obj)/generated/have.h: $(call probes,compiles) $(call probes,exported)
	@cat $^ >$@

$(addprefix $(obj)/,claudefs_fuse.o claudefs_nfsd.o $(claudefs_gate-y)): \
	$(obj)/generated/have.h

else # ---- read by the user's make -----------------------------------------------------------------

KDIR ?= /lib/modules/$(shell uname -r)/build
export PATH := $(PATH):/usr/sbin:/sbin

# Kbuild gives a module BTF only if vmlinux is in its object tree, so it gets the one from btf.sh.
# O= overrides the one in Debian's headers. It must equal -C, or Kbuild writes into that directory.
all: generated/fuse_layout.h
	$(MAKE) -C generated/kernel O=$(CURDIR)/generated/kernel M=$(CURDIR) modules
	$(if $(SIGN_KEY),for m in claudefs_*.ko; do \
		$(KDIR)/scripts/sign-file sha256 $(SIGN_KEY) $(SIGN_CERT) $$m || exit; done)

generated/kernel_btf.h: FORCE
	@bash btf.sh '$(KDIR)' generated '$(BTF)'

generated/fuse_layout.h: layout.c generated/kernel_btf.h
	@grep -q '(\*send_req)(struct fuse_iqueue' generated/vmlinux.h || \
		{ echo 'claudefs modules: this kernel is too old: install Linux 6.12 or later' >&2; exit 1; }
	gcc -w -S -ffreestanding -Igenerated -o generated/layout.s layout.c \
		$$(grep -q '^struct fuse_chan {' generated/vmlinux.h && echo -DHAVE_CHAN)
	sed -n 's/^->//p' generated/layout.s >$@

clean:
	rm -rf generated *.o *.ko *.mod *.mod.c .*.cmd .*.o Module.symvers modules.order

# Prints the files that a copy of this directory needs.
sources:
	@echo $(filter-out %.mod.c,$(sort $(wildcard *.[ch] *.sh))) Makefile dkms.conf

.PHONY: all clean sources FORCE
.DELETE_ON_ERROR:

endif
