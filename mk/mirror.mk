# mirror.mk: claudefs-mirror, which links the client library statically to use its internals.
SRC_mirror := $(call find_c,mirror)
MIRROR_AGENT := $(O)/bin/claudefs-mirror
MIRROR_TESTS := $(filter $(O)/selftests/unit/mirror/% %/fuzz_mirror_agent,$(UNITS) $(FUZZERS))
-include $(patsubst %.o,%.d,$(call obj,$(SRC_mirror)))

$(MIRROR_AGENT) $(MIRROR_TESTS): private LDLIBS_ALL += -lzstd
$(MIRROR_TESTS): $(call obj,$(patsubst %,mirror/%.c,roles page translate tunnel handshake))

$(MIRROR_AGENT): private LDFLAGS_ALL += -Wl,--wrap=pthread_create,--wrap=cfs_assert_fail
$(MIRROR_AGENT): $(call obj,$(SRC_mirror) $(SRC_lib)) $(LIB_client) $(LIB_user)
	$(call say,LD,$@)
	$(call link)

ifneq ($(VARIANT),fuzz)
all: $(if $(SRC_mirror),$(MIRROR_AGENT))
endif
