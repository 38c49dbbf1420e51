# mirror.mk: claudefs-mirror, which links the client library statically to use its internals.
SRC_mirror := $(call find_c,tools/mirror-agent)
MIRROR_AGENT := $(if $(SRC_mirror),$(O)/bin/claudefs-mirror)
FAULTY_AGENT := $(if $(SRC_mirror),$(O)/selftests/mirror/faulty_agent)
MIRROR_TESTS := $(filter $(O)/selftests/unit/tools/mirror-agent/% %/fuzz_mirror_agent %/fuzz_mirror_tree,$(UNITS) $(FUZZERS))
-include $(patsubst %.o,%.d,$(call obj,$(SRC_mirror) selftests/mirror/faulty_agent.c))

$(MIRROR_AGENT) $(FAULTY_AGENT) $(MIRROR_TESTS): private LDLIBS_ALL += -lzstd
$(MIRROR_TESTS): $(call obj,$(patsubst %,tools/mirror-agent/%.c,roles page translate tunnel handshake))
$(filter %/fuzz_mirror_tree,$(FUZZERS)): \
	$(call obj,$(patsubst %,tools/mirror-agent/%.c,arrange drop end exchange flush lane pass settings survey task))

$(FAULTY_AGENT): $(call obj,selftests/mirror/faulty_agent.c)
$(FAULTY_AGENT): private LDFLAGS_ALL += -Wl,--wrap=cfs_site_control,--wrap=cfs_objects_write
$(MIRROR_AGENT) $(FAULTY_AGENT): private LDFLAGS_ALL += -Wl,--wrap=pthread_create,--wrap=cfs_assert_fail
$(MIRROR_AGENT) $(FAULTY_AGENT): $(call obj,$(SRC_mirror) $(filter-out %/descriptors.c,$(SRC_lib))) \
		$(LIB_client) $(LIB_server) $(LIB_user)
	$(call say,LD,$@)
	$(call link)

ifneq ($(VARIANT),fuzz)
all: $(MIRROR_AGENT)
everything gate-programs: $(FAULTY_AGENT)
endif
