/* SPDX-License-Identifier: MIT */
/*
 * life.h - the life of a small store under one fault. life.c runs it, and events.c varies it;
 * objects.c and log.c make the requests, remember what was acknowledged, and compare the store with
 * that.
 */
#ifndef CFS_SELFTESTS_DRIVES_LIFE_H
#define CFS_SELFTESTS_DRIVES_LIFE_H

#include "base/rng.h"
#include "selftests/drives/reach.h"
#include "server/store/journal_i.h"

#define LIFE_OBJECTS 160u
#define LIFE_ENTRIES 512u
#define LIFE_APPENDS 3u /* in flight */
#define APPEND_ENTRIES 4u
#define LIFE_PATTERN_BYTES (1u << 20)

enum drive_kind { DRIVE_PLAIN, DRIVE_INDEXED, DRIVE_ZONED, DRIVE_KINDS };

enum object_state { OBJECT_ABSENT, OBJECT_UNCERTAIN, OBJECT_STORED };

/* The record of a packed object includes the first block of its pack, at `head`. */
struct place {
	uint64_t head, offset, len;
};

struct object {
	struct cfs_store_write write, duplicate;
	struct cfs_store_read read;
	uint32_t crcs[CFS_OBJECT_CRCS];
	enum object_state state;
	struct place last_seen; /* before the store went down */
	bool reported;
};

struct append {
	struct cfs_journal_append request;
	struct cfs_journal_entry entries[APPEND_ENTRIES];
};

struct life {
	enum drive_kind kind;
	uint64_t seed;
	struct fault fault;
	struct reached *reached;

	const uint8_t *pattern; /* all content is a part of it */
	struct cfs_crashdev *cd;
	struct cfs_store *st;
	struct cfs_journal *journal;
	uint32_t pending; /* requests */
	int err; /* of the last request that ended */
	bool start_failed_io; /* the last start met the fault */
	bool unread; /* it failed to read, and reported a possible loss */
	bool cut_append; /* a power cut may have torn a record of the journal */
	bool was_suspect; /* a running store has reported one */
	bool orphans; /* deleted objects may have returned */
	struct object objects[LIFE_OBJECTS];
	uint32_t n_objects;
	uint64_t last_index, snapshot_index, term; /* acknowledged, and not truncated since */
	uint64_t entry_terms[LIFE_ENTRIES]; /* up to last_index; 0: a snapshot has replaced it */
	uint64_t entry_term; /* of new entries; each truncation raises it */
	uint64_t highest_index; /* ever submitted: its segment stays until a snapshot passes it */
	uint64_t tail_index; /* the last acknowledged appends have begun here */
	bool ends_exactly; /* no entry after last_index can be on the drive */
	struct append appends[LIFE_APPENDS];
	uint64_t attempted_index; /* of the last snapshot, acknowledged or not */
	uint64_t kept_index; /* no snapshot has let the journal drop this entry, or a later one */
	uint64_t loaded_index,
		firm_index; /* while loading; entries up to the second must be right */
	struct cfs_sparse *sparse; /* or NULL */
	struct cfs_timer shortage; /* armed while the store lacks space */
	bool was_short; /* since the last request began */
	struct cfs_rng rng; /* until the fault begins, the requests are the same in each life */
};

/* Returns the number of operations at which a fault can begin. Exits on a violation. */
uint32_t life_run(struct life *l);
_Noreturn void life_fail(const char *format, ...) CFS_PRINTF(1, 2);
void life_request_ended(struct life *l, int err);
/* Waits for all requests, and returns the result of the last. */
int life_wait(struct life *l);
/* As cfs_crashdev_turn(). */
bool life_turn(struct life *l);
void life_idle(struct life *l, uint64_t ns);
/* Fails the life if neither the fault nor a shortage can explain the error. */
void life_check_error(const struct life *l, int err, const char *request);

static inline uint32_t life_pick(struct life *l, uint32_t n)
{
	return (uint32_t)cfs_rng_below(&l->rng, n);
}

/* Runs some events that the seed chooses. */
void events_run(struct life *l);
void events_end_shortage(struct life *l);

/* Submits the writes of @count new objects. */
void objects_create(struct life *l, uint32_t count);
/* Submits the last @count writes again while they are in progress, as after a lost connection. */
void objects_duplicate(struct life *l, uint32_t count);
/* Deletes the objects from @first on, except each @keep_every'th; 0 keeps none. */
void objects_delete(struct life *l, uint32_t first, uint32_t keep_every);
/* Deletes an object and writes it again, as a repair from a replica does. */
void objects_replace(struct life *l, uint32_t number);
/* Submits reads of parts of some objects. */
void objects_read_some(struct life *l);
/* Deletes some objects, while other requests may be pending. */
void objects_delete_some(struct life *l);
/* Writes a stored object again, with its own or with other content. */
void objects_write_again(struct life *l);
void objects_note_places(struct life *l);
void objects_verify(struct life *l);
void objects_damaged(void *arg, const struct cfs_store *st, const struct cfs_oid *oid);

/* Opens the journal and verifies it. It stays closed if the fault justifies a refusal. */
void log_open(struct life *l);
void log_append(struct life *l, uint32_t count);
/* Submits several appends of several entries each. */
void log_submit(struct life *l);
/* Forgets some of the last entries, as for a new leader. */
void log_truncate(struct life *l);
/* Replaces the log with a snapshot, which may lie before its end or beyond it. */
void log_install(struct life *l, uint64_t index);
/* It lies so many entries behind the log's end, and keeps @trailing entries before that. */
void log_snapshot(struct life *l, uint32_t behind, uint32_t trailing);
/* Writes again what the journal has lost with an offline zone, as Raft does. */
void log_repair(struct life *l);
void log_vote(struct life *l);
void log_close(struct life *l);

#endif
