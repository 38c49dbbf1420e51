# short_keys.mk: copies of the programs that replace their TLS keys early, for selftests/network/ktls.sh.
SHORT_KEYS := $(addprefix $(O)/selftests/short_keys/,claudefsd claudefs)
SHORT_KEYS_OBJ := $(call obj,selftests/network/short_keys.c)
-include $(SHORT_KEYS_OBJ:.o=.d)

ifeq ($(VARIANT),release)
TEST_PROGRAMS += $(SHORT_KEYS)
endif

$(O)/selftests/short_keys/claudefsd: $(call obj,$(SRC_main)) $(LIB_server) $(LIB_user)
$(O)/selftests/short_keys/claudefs: $(call obj,$(SRC_cli)) $(LIB_client) $(LIB_server) $(LIB_user)
$(SHORT_KEYS): $(SHORT_KEYS_OBJ)
	$(call say,LD,$@)
	$(call link,-Xlinker --wrap=cfs_tls_create)
