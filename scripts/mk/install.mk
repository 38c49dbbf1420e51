# install.mk: `make install DESTDIR= PREFIX=`. mount(8) looks for its helpers in /sbin only, hence MOUNTDIR.
PREFIX ?= /usr/local
BINDIR ?= $(PREFIX)/bin
SBINDIR ?= $(PREFIX)/sbin
LIBDIR ?= $(PREFIX)/lib
INCLUDEDIR ?= $(PREFIX)/include
MOUNTDIR ?= /usr/sbin
MANDIR ?= $(PREFIX)/share/man
UNITDIR ?= $(PREFIX)/lib/systemd/system
GENERATORDIR ?= $(UNITDIR)-generators
MODULESLOADDIR ?= $(PREFIX)/lib/modules-load.d
FIREWALLDDIR ?= $(PREFIX)/lib/firewalld/services
SHAREDIR ?= $(PREFIX)/share

# A remount or unmount finds its helper by the type in the mount table.
HELPERS := mount.claudefs $(foreach type,fuse fuseblk,mount.$(type).claudefs umount.$(type).claudefs)
UNIT_FILES := $(wildcard deploy/systemd/*.service deploy/systemd/*.socket deploy/systemd/*.target deploy/systemd/*.timer deploy/systemd/*.mount)
put = $(if $(strip $(2)),install -d $(DESTDIR)$(1) && install -m $(3) $(2) $(DESTDIR)$(1)/)

install: all				## into DESTDIR, below PREFIX=/usr/local
	$(call put,$(SBINDIR),$(CLAUDEFSD) $(MIRROR_AGENT),755)
	$(call put,$(BINDIR),$(CLI),755)
	$(if $(CLI),install -d $(DESTDIR)$(MOUNTDIR) && for name in $(HELPERS); do \
		ln -sfn $(BINDIR)/claudefs $(DESTDIR)$(MOUNTDIR)/$$name || exit; done)
	$(call put,$(LIBDIR),$(SHARED_LIB),644)
	ln -sfn $(SONAME) $(DESTDIR)$(LIBDIR)/libclaudefs.so
	$(call put,$(INCLUDEDIR)/claudefs,include/claudefs/claudefs.h,644)
	install -d $(DESTDIR)$(LIBDIR)/pkgconfig
	$(call pkg_config,$(PREFIX),$(LIBDIR),$(INCLUDEDIR)) >$(DESTDIR)$(LIBDIR)/pkgconfig/claudefs.pc
	chmod 644 $(DESTDIR)$(LIBDIR)/pkgconfig/claudefs.pc
	$(foreach n,1 5 7 8,$(call put,$(MANDIR)/man$(n),$(filter %.$(n),$(MANPAGES)),644)$(newline))
	$(call put,$(SHAREDIR)/bash-completion/completions,$(wildcard tools/completion/*.bash),644)
	$(if $(CLI),for name in claudefsd mount.claudefs; do \
		ln -sfn claudefs.bash $(DESTDIR)$(SHAREDIR)/bash-completion/completions/$$name.bash; done)
	$(call put,$(SHAREDIR)/zsh/site-functions,$(wildcard tools/completion/_*),644)
	$(call put,$(SHAREDIR)/fish/vendor_completions.d,$(wildcard tools/completion/*.fish),644)
	$(call put,$(SHAREDIR)/doc/claudefs,LICENSE $(wildcard LICENSES/*.txt README.md),644)
	$(call put,$(SHAREDIR)/doc/claudefs/examples,$(wildcard docs/*.example) $(SRC_examples),644)
	$(call put,$(SHAREDIR)/doc/claudefs/examples,$(wildcard deploy/monitoring/alerts.yml deploy/monitoring/*.json),644)
	$(call put,$(SHAREDIR)/doc/claudefs/examples,docs/examples/purge-scratch,755)
	$(call put,$(SHAREDIR)/doc/claudefs/docs,$(wildcard docs/README.md docs/*.png),644)
	$(foreach d,guide reference internals,$(call put,$(SHAREDIR)/doc/claudefs/docs/$(d),$(wildcard docs/$(d)/*.md),644)$(newline))
	$(call put,$(FIREWALLDDIR),$(wildcard deploy/firewalld/*.xml),644)
	install -D -m 644 deploy/systemd/modules-load.conf $(DESTDIR)$(MODULESLOADDIR)/claudefs.conf
	install -D -m 755 deploy/systemd/claudefs-generator.sh $(DESTDIR)$(GENERATORDIR)/claudefs-generator
	$(if $(UNIT_FILES),install -d $(DESTDIR)$(UNITDIR))
	$(foreach u,$(UNIT_FILES),sed 's|@BINDIR@|$(BINDIR)|g; s|@SBINDIR@|$(SBINDIR)|g' $(u) | install -m 644 /dev/stdin $(DESTDIR)$(UNITDIR)/$(notdir $(u))$(newline))

define newline


endef
