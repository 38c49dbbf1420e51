// SPDX-License-Identifier: MIT
/*
 * state_damage.c - a wrong bit in a leader's object table, while sweeps run. The member must find
 * it in time, and rest.c then misses any object that was deleted meanwhile.
 */
#include "search.h"

#include "server/meta/db/keys.h"
#include "server/meta/file.h"
#include "server/meta/objects.h"
#include "server/recovery/recovery.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define DETECTION_NS (120 * SECOND)
#define LOOK_NS (100 * MS)

/* Changes each copy of the object's key, also those on free pages. Returns whether it found one. */
static bool spoil_key(const struct cfs_replica *r, const struct object *o)
{
	const unsigned bit = pick(3 * CHAR_BIT); /* of the sequence number, so the order changes */
	char path[PATH_MAX];
	bool found = false;
	struct cfs_key key;
	struct stat status;
	uint8_t *file;
	size_t bytes;
	int fd;

	snprintf(path, sizeof(path), "%s/data.mdb", r->shard_dir);
	fd = open(path, O_RDWR | O_CLOEXEC);
	if (fstat(fd, &status))
		abort();
	bytes = (size_t)status.st_size; /* LMDB may count pages that it has not written */
	file = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	CFS_ASSERT(file != MAP_FAILED);
	cfs_key_object(&key, &o->oid);
	for (uint8_t *at = file; (at = memmem(at, bytes - (size_t)(at - file), key.b, key.len));) {
		at[key.len - 1 - bit / CHAR_BIT] ^= 1U << bit % CHAR_BIT;
		found = true;
	}
	munmap(file, bytes);
	close(fd);
	return found;
}

static bool member_serves(const struct server *s, uint32_t shard)
{
	const struct cfs_member *member = member_of(s, shard);

	return member && member->replica.host->phase == CFS_HOST_SERVING;
}

/* Prefers a file on an added shard, because few are. */
static const struct user_file *choose_file(void)
{
	const struct user_file *f = files_any(FILE_COMMITTED);

	for (unsigned tries = 0; f && !f->volume->shard && tries < 3; tries++)
		f = files_any(FILE_COMMITTED);
	return f && f->n_objects ? f : NULL;
}

/* Only the object of a session that has ended can be taken for garbage. */
static void end_session(struct client *c)
{
	if (script_take_over(c) && !script_ask(c, CFS_OP_SESSION_CLOSE, "", 0))
		client_reset(c);
}

/* Nothing makes a follower read that key, so one that has handed over is restarted. */
static void await_detection(struct server *s, uint32_t shard)
{
	const uint64_t end_ns = now() + DETECTION_NS;

	follow_map();
	if (leader())
		for_each_target(t)
			cfs_recovery_note_strays(leader()->node->cluster.recovery, t->id);
	while (s->has_damaged_state && member_serves(s, shard) && !world->failed) {
		search.faulty_until_ns = cfs_max(search.faulty_until_ns, now() + LOOK_NS);
		run_for(LOOK_NS);
		if (now() > end_ns && leader_of(shard) != s)
			outage_of_node(s, 0);
		else if (now() > end_ns)
			fail("node %u does not find the damage in its state", s->index);
	}
}

void event_damaged_state(void)
{
	const struct user_file *f = choose_file();

	if (!f || !leader_of(f->volume->shard))
		return;
	end_session(client_of(f->volume));

	const uint32_t shard = f->volume->shard;
	struct server *s = leader_of(shard);
	const struct cfs_replica *r = s ? &member_of(s, shard)->replica : NULL;

	if (!r || cfs_meta_settle(r->meta) ||
	    cfs_meta_object_state(r->meta, &f->objects[0]->oid) != CFS_OBJECT_LIVE ||
	    !spoil_key(r, f->objects[0]))
		return;
	note("node %u has a wrong bit in the key of " OID_FORMAT, s->index,
	     OID_ARGS(f->objects[0]->oid));
	s->has_damaged_state = true;
	await_detection(s, shard);
	s->has_damaged_state = false;
	reach_if(true, shard ? RARE_DAMAGED_STATE_OF_ADDED_SHARD : RARE_DAMAGED_STATE);
	if (!shard)
		outage_of_node(s, 0);
	else
		search.faulty_until_ns = cfs_max(search.faulty_until_ns, now() + NOTICE_NS);
}
