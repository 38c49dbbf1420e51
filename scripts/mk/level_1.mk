# level_1.mk: a server that reports format level 1, for selftests/upgrade/level.sh.
LEVEL_1 := $(O)/selftests/level_1
LEVEL_1_OBJ := $(call obj,selftests/upgrade/level_1.c)
-include $(LEVEL_1_OBJ:.o=.d)

ifeq ($(VARIANT),release)
TEST_PROGRAMS += $(LEVEL_1)/claudefsd $(LEVEL_1)/claudefs
endif

$(LEVEL_1)/claudefsd: $(LEVEL_1_OBJ) $(call obj,$(SRC_main)) $(LIB_server) $(LIB_user)
	$(call say,LD,$@)
	$(call link)
$(LEVEL_1)/claudefs: $(CLI)
	$(Q)mkdir -p $(@D) && ln -sfn ../../bin/claudefs $@
