# clientsim.mk: the real client in the simulator; see docs/internals/simulation.md.
CLIENTSIM := $(O)/selftests/progs/clientsim
SRC_clientsim := $(call find_c,selftests/sim/clients)
OBJECTS += $(call obj,$(SRC_clientsim))
-include $(patsubst %.o,%.d,$(call obj,$(SRC_clientsim)))

ifneq ($(filter release asan,$(VARIANT)),)
TEST_PROGRAMS += $(CLIENTSIM)
endif

# The linker redirects each function that the sources define with the macro WRAP.
CLIENTSIM_WRAPPED = $(shell sed -n 's/^WRAP.[^,]*, \(\w*\),.*/\1/p' $(SRC_clientsim))

$(CLIENTSIM): $(call obj,$(SRC_clientsim)) $(LIB_test) $(LIB_client) $(LIB_server) $(LIB_user)
	$(call say,LD,$@)
	$(call link,$(FAST_LINKER) $(addprefix -Xlinker --wrap=,$(CLIENTSIM_WRAPPED)))

.PHONY: sim-clients
sim-clients: $(CLIENTSIM)			## real clients in the simulator: SEED=n, or a search of MINUTES=1
	@$(CLIENTSIM) $(if $(SEED),--seed $(SEED),--start $$(date +%s)000 --minutes $(or $(MINUTES),1)) $(ARGS)
