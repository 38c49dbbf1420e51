# sim.mk: the simulator listens in on every log entry that a replica applies, and sets a limit of its state (selftests/sim/metadata/witness.c).
$(SIM): LDFLAGS_ALL += -Wl,--wrap=cfs_meta_apply,--wrap=cfs_meta_open
# It also delays compaction (selftests/sim/metadata/extras.c).
$(SIM): LDFLAGS_ALL += -Wl,--wrap=cfs_copy_read
# Its log is discarded, so it reports failed assertions itself (selftests/sim/metadata/world.c).
$(SIM): LDFLAGS_ALL += -Wl,--wrap=cfs_assert_fail

# Both simulators check Raft's promises (selftests/lib/c/raft_check.h).
RAFT_CHECK_WRAPS := cfs_raft_log_create cfs_raft_log_destroy cfs_raft_encode raft_step \
	$(addprefix cfs_remote_journal_,append snapshot truncate set_vote)
$(SIM) $(FLEET): private LDFLAGS_ALL += $(addprefix -Xlinker --wrap=,$(RAFT_CHECK_WRAPS))
# No simulator depends on the machine's free space (selftests/lib/c/state_space.c).
$(SIM) $(FLEET) $(CLIENTSIM): private LDFLAGS_ALL += -Xlinker --undefined=__wrap_cfs_fs_free_bytes \
	-Xlinker --wrap=cfs_fs_free_bytes

# The fleet simulator notices when a corrupt replica is written anew (selftests/sim/fleet/truth.c),
# and when a request reaches the shard (collision.c). It fills state directories and journals
# (search/outages.c), follows compaction (search/compaction.c), checks verdicts and deletions
# (search/replicas.c), and chooses keys and nonces (bucket_crypt.c).
$(FLEET): $(call obj,$(SRC_fleet)) $(LIB_test) $(LIB_server) $(LIB_user)
	$(call say,LD,$@)
	$(call link,-Xlinker --wrap=cfs_store_write -Xlinker --wrap=cfs_shard_msg \
		-Xlinker --wrap=cfs_meta_room -Xlinker --wrap=fallocate64 -Xlinker --wrap=statvfs64 \
		-Xlinker --wrap=cfs_shard_propose -Xlinker --wrap=gnutls_rnd \
		-Xlinker --wrap=cfs_journal_append -Xlinker --wrap=cfs_recovery_verdict \
		-Xlinker --wrap=cfs_store_delete)

# The leaders of all simulators, and of the unit tests in the metadata search, are checked after each
# event (selftests/lib/c/leader_check.c).
LEADER_SEARCHES := $(addprefix $(O)/selftests/unit/server/,leader/test_shard_random \
	$(addprefix meta/junction/test_,junction_faults junction_spread junction_transit slice_search))
$(SIM) $(FLEET) $(CLIENTSIM) $(LEADER_SEARCHES): private LDFLAGS_ALL += \
	$(foreach hook,batch_kick batch_join,-Xlinker --undefined=__wrap_$(hook) -Xlinker --wrap=$(hook))
