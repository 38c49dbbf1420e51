# drives.mk: the drive search; see docs/internals/simulation.md.
DRIVE_SEARCH := $(O)/selftests/drives/search
SRC_drives := $(call find_c,selftests/drives)
OBJECTS += $(call obj,$(SRC_drives))
-include $(patsubst %.o,%.d,$(call obj,$(SRC_drives)))

ifneq ($(filter release asan,$(VARIANT)),)
TEST_PROGRAMS += $(DRIVE_SEARCH)
endif

$(DRIVE_SEARCH): $(call obj,$(SRC_drives)) $(LIB_test) $(LIB_server) $(LIB_user)
	$(call say,LD,$@)
	$(call link,$(FAST_LINKER))
