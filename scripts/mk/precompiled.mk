# precompiled.mk: gcc parses the headers of precompiled.h once for each set of flags. clang does not use
# them, so lint still notices a missing include.

# These sources give another meaning to a name of those headers.
SRC_clashing := client/mount/mount_opts.c client/data/rangeset.c client/data/writeback/data_commit.c \
	server/store/zone.c
# These tests change a macro before their first include, which must come after it.
SRC_own_macros := $(shell awk '/^.include/ {nextfile} /^.(define|undef) / {print FILENAME; nextfile}' \
	$(SRC_clientsim) $(SRC_unit) /dev/null)
SRC_clashing += $(SRC_own_macros)
$(call obj,$(SRC_clashing)): scripts/mk/precompiled.mk

# $(call precompile,DIRECTORY,SOURCES[,HEADERS]): the header gets the flags of the objects in that
# directory, and also includes HEADERS, which most of these sources read.
define precompile
$(O)/obj/$(1)/precompiled.h.gch: scripts/mk/precompiled.h $(DEPS)/stamp-libs scripts/mk/build.mk scripts/mk/precompiled.mk
	$$(call say,CC,$$(@:.gch=))
	$$(Q)mkdir -p $$(@D) && printf '#include "%s"\n' $$< $(3) >$$(@:.gch=) && \
		$$(CC) $$(CPPFLAGS_ALL) $$(CFLAGS_ALL) -MMD -MP -x c-header -c $$(@:.gch=) -o $$@
-include $(O)/obj/$(1)/precompiled.h.d
$(call obj,$(filter-out $(SRC_clashing),$(2))): $(O)/obj/$(1)/precompiled.h.gch
$(call obj,$(filter-out $(SRC_clashing),$(2))): private USE_PRECOMPILED := -include $(O)/obj/$(1)/precompiled.h
endef

ifeq ($(COMPILER),gcc)
SRC_meta := $(filter server/meta/%,$(SRC_server))
SRC_leader := $(filter server/leader/%,$(SRC_server))
$(eval $(call precompile,user,$(SRC_user) $(SRC_sim) $(SRC_fleet) $(SRC_clientsim) $(SRC_test)))
$(eval $(call precompile,server,$(filter-out $(SRC_meta) $(SRC_leader),$(SRC_server)),server/cluster/cluster.h))
$(eval $(call precompile,server/meta,$(SRC_meta),server/meta/volume/volume_i.h))
$(eval $(call precompile,server/leader,$(SRC_leader),server/leader/admit/admit.h))
$(eval $(call precompile,client,$(SRC_client) $(SRC_lib),client/core/client.h client/data/data.h client/fs/op.h))
$(eval $(call precompile,tools,$(SRC_cli),tools/claudefs/cmd.h))
$(eval $(call precompile,selftests/unit,$(SRC_unit)))
endif
