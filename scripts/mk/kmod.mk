# kmod.mk: the kernel modules of the bpf and passthrough tiers (bpf/kmod), for the kernels of Debian 13. Not a part of `all`:
# it needs root, and the network once. SIGN_KEY= and SIGN_CERT= (PEM files) sign them. `install-dkms` leaves its
# sources to DKMS, which builds and signs it for every kernel the machine gets.
.PHONY: kmod install-dkms
kmod:						## the kernel modules of two tiers, for Debian 13's kernels
	@SIGN_KEY='$(SIGN_KEY)' SIGN_CERT='$(SIGN_CERT)' scripts/kmod.sh

# Releases up to 0.4 had the version 1, and DKMS builds the highest version for a new kernel.
DKMS_VERSION = 1.$(LIB_VERSION)
DKMS_SRC = /usr/src/claudefs-fuse-$(DKMS_VERSION)
install-dkms:					## the sources of those modules, for DKMS
	install -d $(DESTDIR)$(DKMS_SRC)
	cd bpf/kmod && install -m 644 $$(MAKEFLAGS= make -s --no-print-directory sources) \
		$(abspath $(DESTDIR)$(DKMS_SRC))
	sed -i '/^#/d; s/^PACKAGE_VERSION=.*/PACKAGE_VERSION="$(DKMS_VERSION)"/' $(DESTDIR)$(DKMS_SRC)/dkms.conf
	@echo "now: dkms install claudefs-fuse/$(DKMS_VERSION)"
