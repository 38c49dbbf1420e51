/* SPDX-License-Identifier: MIT */
/*
 * search.h - the operations search: commands, faults and users' requests in any order, on clusters
 * of any shape and fill level (docs/internals/simulation.md).
 *
 *   course.c     the shape and the events of a seed
 *   record.c     its short trace, and the rare states of all seeds
 *   files.c      volumes and files; retention.c their trash and snapshots; io.c their objects
 *   commands.c   the administrator's commands, and their inverses
 *   outages.c    parts that leave and return, and resources that run short
 *   damage.c     blocks that misread, and the replicas that really exist
 *   space.c      the rules about free space, and about the trash's expiry
 *   absence.c    the same while a node stays down
 *   compaction.c files with holes, and the objects that replace theirs
 *   abandon.c    drives and drains that are given up
 *   promises.c   fails what health and ok-to-stop say can fail
 *   questions.c  asks ok-to-stop at any time, and compares the answers with the truth
 *   staging.c    files whose data the log holds at first
 *   election.c   a leader that fails after another server has lost its journal
 *   blobs.c      blobs that are corrupt in the bucket while their files are evicted
 *   state_damage.c a wrong bit in a leader's metadata
 *   lagging.c    targets and members that fall behind, and catch up
 *   replicas.c   checks each verdict on a group, and each deletion of a live object
 *   rest.c       what must hold once the faults have ended
 *
 * An event runs the simulation until its requests are answered. Commands and faults go on in the
 * background, and so overlap with later events.
 */
#ifndef CFS_SELFTESTS_FLEET_SEARCH_SEARCH_H
#define CFS_SELFTESTS_FLEET_SEARCH_SEARCH_H

#include "../bucket.h"
#include "../script.h"

#include "selftests/lib/c/raft_check.h"

#include <claudefs/wire_volume.h>
#include <jansson.h>

#define SHARDS 3U /* each has the client of that index */
#define VOLUMES_MAX 5U
#define SNAPSHOTS_MAX 3U /* of a volume */
#define USER_FILES_MAX 4096U
#define FILE_OBJECTS_MAX 8U
#define NOTICE_NS (3 * SECOND) /* the leader knows of a change by then */
#define SHORT_PERCENT 10U /* with less free space, the trash expires early */
#define SEGMENT_BYTES (1ULL << 20) /* a journal takes and returns so much at a time */
#define WRITE_COST 3U /* the most free space that a byte can take */
#define PROBE_BYTES_MAX (40ULL << 20)
#define READ_NS (10 * SECOND)
#define UNTIL_ENDED_NS (3600 * SECOND)

enum feature {
	WITH_CODES,
	WITH_SHARDS,
	WITH_SNAPSHOTS,
	WITH_TRASH,
	WITH_S3,
	WITH_WRITERS,
	WITH_LATE_COMMITS,
	WITH_GROWTH,
	WITH_DRAINS,
	WITH_SETTINGS,
	WITH_OUTAGES,
	WITH_SHORTAGES,
	WITH_MISREADS,
	WITH_DESTRUCTION,
	WITH_PROBES,
	WITH_COMPACTION,
	BASIC_FEATURES, /* New ones go below, where they do not alter the seeds of --basic. */
	WITH_STAGING = BASIC_FEATURES,
	WITH_SLOW_LINKS,
	WITH_QUESTIONS,
	WITH_LOST_JOURNALS,
	WITH_DEPOSED_LEADERS,
	WITH_SHARD_OUTAGES,
	WITH_CORRUPT_BLOBS,
	WITH_DAMAGED_STATES,
	WITH_TWO_JOURNALS,
	WITH_LOST_DRIVES,
	WITH_MISSED_WRITES,
	WITH_CHECKPOINTS,
	WITH_FULL_JOURNALS,
	WITH_BROKEN_LINKS,
	FEATURES
};

enum rare_state {
	RARE_NEARLY_FULL,
	RARE_GRANT_REFUSED,
	RARE_FREE_SPACE_WRITTEN,
	RARE_COMMANDS_OVERLAP,
	RARE_COMMAND_UNDONE_WHILE_MOVING,
	RARE_COMMAND_DOES_NOT_FIT,
	RARE_NODE_REMOVED,
	RARE_FILE_ON_ADDED_SHARD,
	RARE_WIDEST_CODE,
	RARE_COMMIT_AFTER_MOVE,
	RARE_ONLY_IN_SNAPSHOT,
	RARE_ONLY_IN_BUCKET,
	RARE_TRASH_RESTORED,
	RARE_TRASH_EXPIRED_EARLY,
	RARE_TRASH_IN_PASSING_SHORTAGE,
	RARE_RACK_DOWN,
	RARE_MISREAD_WHILE_MOVING,
	RARE_LOSS_WITHDRAWN,
	RARE_REST_WITH_LOST_DATA,
	RARE_STOP_WHILE_MOVING,
	RARE_DRIVE_REPLACED,
	RARE_RACK_TOLERATED,
	RARE_TWO_FAILURES_TOLERATED,
	RARE_TOLERANCE_LOWERED,
	RARE_NODE_GIVEN_UP,
	RARE_COMPACTION_WHILE_MOVING,
	RARE_COMPACTED_FILE_READ,
	RARE_DRAIN_ABANDONED,
	RARE_DRIVE_ABANDONED,
	RARE_REBUILD_BLOCKED,
	RARE_EXPIRY_IN_OUTAGE,
	RARE_STAGED_WITHOUT_LEADER,
	RARE_STAGED_WITH_HOLDER_DOWN,
	RARE_STAGED_WHILE_MOVING,
	RARE_SLOW_LINK_WHILE_MOVING,
	RARE_SLOW_LEADER,
	RARE_APPROVAL_DURING_FAULT,
	RARE_QUESTION_DURING_RECOVERY,
	RARE_QUESTION_AT_END_OF_RECOVERY,
	RARE_COMMIT_BEFORE_REPAIR,
	RARE_COMMIT_AFTER_REPAIR,
	RARE_POINT_KEEPS_DEAD_BLOB,
	RARE_OLDER_POINT_KEEPS_DEAD_BLOB,
	RARE_MOVE_WITHOUT_SHARD,
	RARE_EVICTION_OF_TRUNCATED_BLOB,
	RARE_EVICTION_OF_OVERWRITTEN_BLOB,
	RARE_DAMAGED_STATE,
	RARE_DAMAGED_STATE_OF_ADDED_SHARD,
	RARE_COMMIT_AFTER_LOSS,
	RARE_UNCHECKED_COMMIT_AFTER_LOSS,
	RARE_MANY_MISSED_WRITES,
	RARE_STRAY_DELETED,
	RARE_STATES
};

struct volume {
	uint64_t ino;
	uint32_t shard;
	uint64_t trash_seconds; /* 0: off, or not known */
	bool snapshots[SNAPSHOTS_MAX]; /* true: it may exist */
};

enum file_state {
	FILE_GONE, /* or a request for it has had no answer */
	FILE_WRITTEN,
	FILE_COMMITTED,
	FILE_TRASHED,
};

struct user_file {
	struct volume *volume;
	uint64_t ino;
	enum file_state state;
	bool has_holes;
	bool degraded; /* it has lacked a replica before its commit */
	bool named; /* it may have a directory entry */
	enum cfs_pool_id pool;
	uint32_t snapshots; /* a bit for each one that has it */
	uint32_t n_objects;
	struct object *objects[FILE_OBJECTS_MAX];
	uint64_t granted_bytes, trashed_ns, expires_ns;
	uint32_t first_target; /* of its first object, when that was written */
};

struct search {
	bool with[FEATURES];
	unsigned n_volumes, n_files;
	struct volume volumes[VOLUMES_MAX];
	struct user_file files[USER_FILES_MAX];
	uint64_t written_bytes; /* in all, including reservations */
	uint64_t expired_files; /* before their time */
	uint64_t drive_rate; /* of recovery; a low one lets it last for several events */
	const struct server *crawling; /* it recovers at a far lower rate still; or NULL */
	bool resting; /* the rate is not limited meanwhile */
	uint64_t warnings; /* in the previews of all commands */
	uint64_t unblocked_ns; /* files were last deleted so that the cluster could come to rest */
	bool pinned; /* some file may have to stay on flash */
	uint64_t faulty_until_ns; /* the end of the last outage or shortage */
	uint64_t misread_until_ns; /* the end of the last misread that passes */
	struct burst {
		uint32_t row, object_bytes; /* 0 bytes: there is none */
	} burst; /* small objects go to one group */
	uint64_t commanded_ns; /* the last change of the placement by the administrator */
};

extern struct search search;

#define for_each_file(f) \
	for (struct user_file * (f) = search.files; (f) < search.files + search.n_files; (f)++)
#define for_each_volume(v) \
	for (struct volume * (v) = search.volumes; (v) < search.volumes + search.n_volumes; (v)++)
#define for_each_target(t)                                       \
	for (const struct cfs_target *(t) = world->map->targets; \
	     (t) < world->map->targets + world->map->n_targets; (t)++)

static inline struct client *client_of(const struct volume *v)
{
	return &world->clients[v->shard];
}

static inline enum cfs_pool_id pool_of(const struct object *o)
{
	return cfs_pg_pool(cfs_oid_pg(&o->oid));
}

static inline struct server *any_server(void)
{
	return &world->servers[pick(world->n_servers)];
}

/* Whether all parts have worked for long enough that the leader knows it. */
static inline bool is_calm(void)
{
	return now() > search.faulty_until_ns + NOTICE_NS;
}

/* record.c */
void record_begin(void);
/* Adds a line to the short trace. */
void note(const char *format, ...) CFS_PRINTF(1, 2);
void record_print(void);
/* For selftests/choose_seeds.py. */
void record_report_states(void);
void reach_if(bool condition, enum rare_state state);

/* io.c */
void io_begin(void);
/* False if the leader refuses the space, or the session is lost. */
bool io_take_grant(struct client *c, uint64_t bytes);
/* Tries several groups, as the real client does. Returns the last status. */
uint32_t io_write(struct client *c, enum cfs_pool_id pool, uint32_t len, struct object **ret);
/* Names a replicated object, and stores it nowhere. NULL without a session or a writable group. */
struct object *io_new_object(struct client *c, uint32_t len);
void io_delete(struct client *c, struct object *o);
/* Asks each holder once, and fails the seed for wrong bytes. False: too few have answered. */
bool io_read(const struct object *o);
/* The same, repeated for a time. */
bool io_read_within(const struct object *o, uint64_t limit_ns);

/* files.c */
enum write_mode {
	WRITE_UNCOVERED, /* without a space grant, as release 0.1 does */
	WRITE_COVERED,
	WRITE_UNCOMMITTED, /* covered too */
};
/* NULL if the chosen volume's shard has no leader. */
struct volume *files_any_volume(void);
/* NULL if there is none. */
struct user_file *files_any(enum file_state state);
enum cfs_pool_id files_any_pool(void);
/* Returns 0, or the status that has stopped it. */
uint32_t files_write(struct volume *v, enum cfs_pool_id pool, uint32_t n_objects,
		     enum write_mode mode);
/* Writes a file of one object with CFS_CI_STAGE. Returns the same. */
uint32_t files_stage(struct volume *v);
/* Marks the uncommitted files that lack a replica now. */
void files_note_degraded(void);
void files_commit(struct user_file *f);
void files_remove(struct user_file *f);
/* Also tells the file's objects whether anything keeps them. */
void files_set_state(struct user_file *f, enum file_state state);
/* Sends a request that ends with a name of NAME_BYTES, which @number determines. */
#define NAME_BYTES 8U
uint32_t files_ask(struct client *c, enum cfs_opcode opcode, const void *head, size_t len,
		   uint32_t number);
/* A QUERY or CONTROL of the administrator. @name counts only if @req has a name_len. */
uint32_t files_control(const struct volume *v, enum cfs_volume_action action,
		       struct cfs_volume_req req, uint32_t name);
void event_new_volume(void);
void event_write(void);
void event_write_uncommitted(void);
void event_commit(void);
void event_read(void);
void event_remove(void);
void event_reserve(void);
/* Sends the command once, and does not wait for its result. */
void files_tier_command(const struct user_file *f, enum cfs_s3_action action);
void event_tier(void);

/* retention.c */
void retention_set_trash(struct volume *v, uint64_t seconds);
/* Empties the volume's trash, and deletes its snapshots. */
void retention_release(struct volume *v);
void event_trash(void);
void event_snapshot(void);

/* commands.c */
void commands_begin(void);
/* Makes the inverses due. True once no command is left. */
bool commands_finish(void);
void commands_remove_shard(uint32_t shard);
bool commands_are_idle(void);
void commands_give_up(const struct server *s);
void commands_remove_target(uint32_t target);
void event_grow(void);
void event_drain(void);
void event_setting(void);
void event_shard(void);

/* outages.c */
void outages_begin(void);
void outages_end(void);
void outage_of_node(struct server *s, uint64_t for_ns);
void outage_of_drive(uint32_t target, uint64_t for_ns);
void outage_of_links(struct server *s, uint64_t for_ns);
/* A node without a rack is a rack of its own. */
bool share_rack(const struct server *a, const struct server *b);
void event_outage(void);
void event_shortage(void);
void event_slow_link(void);
void event_deposed_leader(void);
void event_shard_outage(void);
void event_full_journal(void);
void event_broken_link(void);

/* lagging.c */
void event_missed_writes(void);
void event_checkpoint(void);
void event_long_tail(void);

/* A set of drives: for each of a node's places, a bit for each node. */
struct drives {
	uint64_t nodes[DISKS_MAX];
};
#define NO_DRIVES ((struct drives){ { 0 } })

/* damage.c */
void damage_begin(void);
/* Ends the misreads that pass. */
void damage_end(void);
/* Formats a drive of a running node, which it stops for that. */
void damage_replace_drive(uint32_t target, uint64_t down_ns);
/* Different replicas or fragments that read correctly, apart from those on some drives. */
uint32_t damage_count_good(const struct object *o, struct drives without);
bool damage_is_readable(const struct object *o, struct drives without);
/* Spoils all replicas of some object of the target for ever. */
void damage_lose_object_on(uint32_t target);
void event_misread(void);

/* space.c */
struct space {
	uint64_t total_bytes, free_bytes;
};
void space_begin(void);
/* Checks the rules of space at once, and learns which trash has expired. */
void space_observe(void);
/* What statfs says; zeros without a leader. */
struct space space_now(void);
/* 0 while the target is down. */
uint64_t space_size_of(const struct cfs_target *t);
/* Writes until about this part of the size is free. */
void space_fill_leaving(uint32_t percent);
/* Writes what statfs calls free, unless that would take too long. */
void space_write_all(void);
/* Whether some target has so little free space that a backfill may have to wait. */
bool space_is_tight(void);
/* Whether a cleaner has found that failed reads keep it from freeing much of its target. */
bool misreads_take_space(void);
/* Whether the target could take a member of a shard. */
bool space_suits_shard(const struct cfs_target *t, uint32_t shard);
/* Takes note of the free space that a command's preview has announced. */
void space_expect(const json_t *preview);
/* Checks a drain or removal that was refused for a lack of space. */
void space_check_refusal(const struct server *s, const char *why);
void event_write_free_space(void);

/* absence.c */
void event_absence(void);
/* A lasting outage with a large trash, which the events alone hardly ever reach. */
void absence_with_trash(void);

/* compaction.c */
void event_fragment(void);
/* False if neither the file nor a snapshot has data at @off. */
bool compaction_find_extent(struct cfs_meta *meta, const struct user_file *f, uint64_t off,
			    struct cfs_extent *ret);
/* At rest. */
void compaction_verify(void);

/* abandon.c */
void event_abandon(void);
void event_two_journals(void);
void event_lost_drive(void);

/* promises.c */
/* At rest. */
void promises_check_spread(void);
/* An object that is readable only with that node, or NULL. */
const struct object *promises_find_dependant(const struct server *s);
/* An object of that node which another of its targets has yet to get, or NULL. */
const struct object *promises_find_catching_up(const struct server *s);
/* ok-to-stop approves a node that the cluster takes for down, because nobody uses it anyway. */
bool promises_is_in_service(const struct server *s);
/* Asks, as an administrator would, whether the target's drive can be replaced at once. */
bool promises_may_destroy(uint32_t target);
void event_ok_to_stop(void);
void event_tolerated_failure(void);
void event_lone_drain(void);

/* questions.c */
/* False if the leader may not know of the latest fault yet, so that its answer proves nothing. */
bool questions_check_approval(const struct server *s);
/* Runs the simulation for at least that long. */
void questions_ask_for(uint64_t ns);
void event_question_recovery(void);

/* staging.c */
void staging_begin(void);
/* Marks the object as staged, until its shard's leader no longer has it so. */
void staging_follow(struct object *o);
bool staging_is_drained(void);
/* A leader proposes to drop these objects from its state. */
void staging_check_release(const struct cfs_oid *oids, size_t count);
void event_stage(void);

/* election.c */
/* For struct cfs_raft_observer. */
void election_promised(uint64_t member, enum cfs_raft_promise promise);
void event_election_after_loss(void);

/* blobs.c */
void event_corrupt_blob(void);

/* state_damage.c */
void event_damaged_state(void);

/* rest.c */
/* NULL without a leader. */
json_t *health_report(void);
bool health_is(const char *state);
/* Ends the faults, and waits for the cluster to finish its work. False if the seed has failed. */
bool rest(void);
/* The same; then it checks all data. */
void rest_and_verify(void);

#endif
