# fsal.mk: the NFS-Ganesha FSAL (client/nfs); see docs/guide/nfs.md. It needs Ganesha's headers, so it is
# not a part of `all`.
.PHONY: fsal lint-fsal deb-fsal

GANESHA := build/dl/ganesha/source/src
GANESHA_CONFIG := $(GANESHA)/include/config.h
FSAL := $(O)/lib/ganesha/libfsalclaudefs.so
FSAL_PRELOAD := $(O)/lib/ganesha/bind_address.so
FSAL_SOURCES := $(wildcard client/nfs/*.c)
FSAL_OBJECTS := $(call obj,$(FSAL_SOURCES))
FSAL_CPPFLAGS := $(addprefix -isystem ,$(GANESHA)/include $(GANESHA)/FSAL/Stackable_FSALs/FSAL_MDCACHE \
	/usr/include/ntirpc)
-include $(FSAL_OBJECTS:.o=.d)

# The second prerequisite changes when the package is upgraded.
$(GANESHA_CONFIG): scripts/ganesha-source.sh $(wildcard /var/lib/dpkg/info/nfs-ganesha.list)
	@scripts/ganesha-source.sh

# Ganesha's interface fixes the parameters of the operations.
$(FSAL_OBJECTS): private CFLAGS_ALL += $(FSAL_CPPFLAGS) -Wno-unused-parameter -fvisibility=hidden
$(FSAL_OBJECTS): $(GANESHA_CONFIG) scripts/mk/fsal.mk

$(FSAL): $(FSAL_OBJECTS) $(O)/lib/libclaudefs.so.1
	$(call say,LD,$@)
	$(Q)mkdir -p $(@D) && $(CC) $(CFLAGS_ALL) $(LDFLAGS_ALL) -shared -Wl,-z,defs $^ \
		/usr/lib/ganesha/libganesha_nfsd.so -lntirpc -lxxhash \
		-Wl,-rpath,'$$ORIGIN/..:/usr/lib/ganesha' -o $@

$(FSAL_PRELOAD): client/nfs/preload/bind_address.c scripts/mk/fsal.mk
	$(call say,LD,$@)
	$(Q)mkdir -p $(@D) && $(CC) $(STANDARD) $(GCC_FLAGS) -D_GNU_SOURCE $(WARN) -O2 -fPIC -shared $< -o $@

fsal: $(FSAL) $(FSAL_PRELOAD)			## the NFS-Ganesha FSAL; installs nfs-ganesha and fetches its source

lint-fsal: $(GANESHA_CONFIG)			## clang-tidy and clang's warnings on the FSAL
	@printf '%s\n' $(FSAL_SOURCES) | xargs -P "$$(nproc)" -I{} $(subst clang,clang-tidy,$(CLANG)) --quiet --header-filter=client/nfs/ \
		{} -- $(STANDARD) $(CPPFLAGS_ALL) $(FSAL_CPPFLAGS)
	@$(CLANG) -fsyntax-only $(CPPFLAGS_ALL) $(CLANG_CFLAGS) $(FSAL_CPPFLAGS) -Wno-unused-parameter $(FSAL_SOURCES)

deb-fsal: deb fsal				## build/deb/nfs-ganesha-claudefs_VERSION_ARCH.deb, beside `make deb`
	@scripts/deb-fsal.sh
