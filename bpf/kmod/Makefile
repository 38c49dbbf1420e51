# SPDX-License-Identifier: GPL-2.0
# The kernel modules; see README.md. `make KDIR=...` where that kernel's compiler is at home; on Debian 12, for
# kernels of Debian 13: `make kmod` at the top, which brings a root with both. Needs bpftool and pahole.
#   SIGN_KEY=, SIGN_CERT=   PEM files: the modules are signed with them (Secure Boot); DKMS signs by itself
KDIR ?= /lib/modules/$(shell uname -r)/build
BTF ?= $(firstword $(wildcard $(KDIR)/vmlinux) /sys/kernel/btf/vmlinux)

obj-m := claudefs_fuse.o claudefs_gate.o claudefs_nfsd.o
claudefs_gate-y := $(patsubst $(src)/%.c,%.o,$(sort $(wildcard $(src)/gate_*.c)))
ccflags-y := -I$(src)

GENERATED := vmlinux.h fuse_layout.h layout.s

# resolve_btfids and pahole look for vmlinux beside the headers, which is where Debian puts it
all: fuse_layout.h
	$(MAKE) -C $(KDIR) M=$(CURDIR) modules
	$(if $(SIGN_KEY),for m in $(obj-m:.o=.ko); do $(KDIR)/scripts/sign-file sha256 $(SIGN_KEY) $(SIGN_CERT) $$m || exit; done)

vmlinux.h: $(BTF)
	bpftool btf dump file $< format c >$@.tmp && mv $@.tmp $@

fuse_layout.h: layout.c vmlinux.h
	gcc -w -S -ffreestanding $$(grep -q '^struct fuse_chan {' vmlinux.h && echo -DHAVE_CHAN) -o layout.s layout.c
	sed -n 's/^->//p' layout.s >$@

clean:
	$(MAKE) -C $(KDIR) M=$(CURDIR) clean
	rm -f $(GENERATED)

# Prints the files that a copy of this directory needs.
sources:
	@echo $(filter-out %.mod.c $(GENERATED),$(sort $(wildcard *.[ch] *.sh))) Makefile dkms.conf

.PHONY: all clean sources
