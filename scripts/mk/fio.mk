# fio.mk: the fio engine (tools/fio); see docs/reference/library.md. It needs fio's headers, so it is not a
# part of `all`. FIO_SRC names the configured sources of another fio than Debian 12's.
.PHONY: fio-engine

FIO_SRC ?= build/dl/fio/source
FIO_ENGINE := $(O)/lib/fio-claudefs.so

build/dl/fio/source/config-host.h:
	@scripts/fio-source.sh

$(FIO_ENGINE): tools/fio/engine.c include/claudefs/claudefs.h $(FIO_SRC)/config-host.h $(O)/lib/libclaudefs.so.1
	$(call say,LD,$@)
	$(Q)$(CC) $(STANDARD) $(GCC_FLAGS) -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 -DBITS_PER_LONG=__LONG_WIDTH__ $(WARN) -O2 -g -fPIC -shared \
		-Iinclude -isystem $(FIO_SRC) -include config-host.h $< $(O)/lib/libclaudefs.so.1 -Wl,-rpath,'$$ORIGIN' -o $@

fio-engine: $(FIO_ENGINE)			## an I/O engine for fio that uses libclaudefs
