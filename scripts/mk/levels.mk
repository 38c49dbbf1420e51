# levels.mk: a server that stays at the previous release's format level.
LEVELS := level_5
LEVEL_DIRS := $(addprefix $(O)/selftests/,$(LEVELS))
-include $(patsubst %.o,%.d,$(call obj,$(LEVELS:%=selftests/upgrade/%.c)))

ifeq ($(VARIANT),release)
TEST_PROGRAMS += $(LEVEL_DIRS:%=%/claudefsd) $(LEVEL_DIRS:%=%/claudefs)
endif

$(LEVEL_DIRS:%=%/claudefsd): $(O)/selftests/%/claudefsd: $(call obj,selftests/upgrade/%.c $(SRC_main)) $(LIB_server) $(LIB_user)
	$(call say,LD,$@)
	$(call link)
$(LEVEL_DIRS:%=%/claudefs): $(CLI)
	$(Q)mkdir -p $(@D) && ln -sfn ../../bin/claudefs $@
