// SPDX-License-Identifier: MIT
/*
 * persist_writes.c - executes each WRITE of a persistent mount once; see persist.h.
 *
 *   PLACED -> SENT     a COMMIT that covers the write has taken a slot, and is not sent yet
 *   SENT -> STORED     it was applied; recorded before the slot is released
 *   SENT -> PLACED     it was refused, or never arrived
 *
 * The successor learns the outcome of a SENT write from the reply that the slot has stored.
 * All state is under owners_lock, a leaf.
 */
#include "client/core/persist.h"

#include "base/hash.h"
#include "client/core/client.h"

#include <poll.h>
#include <string.h>

enum { POLL_MS = 2, RECALL_WAIT_MS = 5000 };

static struct cfs_pst_append *entry_of(struct cfs_persist *p, const struct cfs_write_note *note)
{
	return &p->appends[note - p->notes];
}

static struct cfs_pst_write load(struct cfs_persist *p, const struct cfs_write_note *note)
{
	struct cfs_pst_write w;

	memcpy(&w, &entry_of(p, note)->off, sizeof(w));
	return w;
}

static void store(struct cfs_persist *p, const struct cfs_write_note *note, struct cfs_pst_write w)
{
	uint64_t word;

	memcpy(&word, &w, sizeof(word));
	__atomic_store_n(&entry_of(p, note)->off, word, __ATOMIC_SEQ_CST);
}

static struct cfs_write_note *note_at(const struct cfs_list *link)
{
	return cfs_list_entry(link, struct cfs_write_note, link);
}

/* NULL if the table is full, which has four entries for each of 1,024 workers. */
static struct cfs_write_note *note_new(struct cfs_persist *p, struct cfs_list *list, uint64_t key,
				       uint64_t value)
{
	for (uint64_t i = 0, first = cfs_hash_u64(key); i < CFS_PST_APPENDS; i++) {
		struct cfs_write_note *note = &p->notes[(first + i) % CFS_PST_APPENDS];
		struct cfs_pst_append *entry = entry_of(p, note);

		if (entry->unique)
			continue;
		entry->off = value;
		__atomic_store_n(&entry->unique, key, __ATOMIC_SEQ_CST);
		*note = (struct cfs_write_note){ .serial = 0 };
		cfs_list_add_tail(list, &note->link);
		return note;
	}
	return NULL;
}

static void note_free(struct cfs_persist *p, struct cfs_write_note *note)
{
	if (!note)
		return;
	cfs_list_del(&note->link);
	__atomic_store_n(&entry_of(p, note)->unique, 0, __ATOMIC_SEQ_CST);
}

static struct cfs_write_note *find_write(struct cfs_persist *p, uint64_t unique)
{
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &p->writes)
		if (entry_of(p, note_at(pos))->unique == (unique | CFS_PST_KEY_WRITE))
			return note_at(pos);
	return NULL;
}

static struct cfs_write_note *find_split(struct cfs_persist *p, uint64_t ino)
{
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &p->splits)
		if (entry_of(p, note_at(pos))->off == ino)
			return note_at(pos);
	return NULL;
}

/* ---- this daemon's writes ---- */

static void record_split(struct cfs_persist *p, uint64_t ino, uint32_t tid)
{
	const struct cfs_write_note *note = find_split(p, ino);

	if (note)
		__atomic_store_n(&entry_of(p, note)->unique, CFS_PST_KEY_SPLIT | tid,
				 __ATOMIC_SEQ_CST);
	else
		note_new(p, &p->splits, CFS_PST_KEY_SPLIT | tid, ino);
}

static uint64_t placed(struct cfs_client *c, uint64_t ino, uint64_t off, uint64_t end,
		       uint8_t flags)
{
	const struct cfs_thread *t = cfs_thread_self(c);
	const uint64_t unique = cfs_thread_unique(t);
	const struct cfs_pst_write w = { .flags = flags };
	struct cfs_persist *p = c->persist;
	struct cfs_write_note *note;
	uint64_t serial = 0;

	if (!unique)
		return 0;
	if (flags & CFS_PST_APPEND)
		cfs_persist_append_at(p, unique, off);
	pthread_mutex_lock(&p->owners_lock);
	if (flags & CFS_PST_MORE)
		record_split(p, ino, ((const struct fuse_in_header *)t->in)->pid);
	note = find_write(p, unique);
	if (!note)
		note = note_new(p, &p->writes, unique | CFS_PST_KEY_WRITE, 0);
	if (note) {
		store(p, note, w);
		note->ino = ino;
		note->off = off;
		note->end = end;
		note->serial = serial = ++p->write_serial;
		note->unclaimed = false;
	}
	pthread_mutex_unlock(&p->owners_lock);
	return serial;
}

static void split_ended(struct cfs_client *c, uint64_t ino)
{
	pthread_mutex_lock(&c->persist->owners_lock);
	note_free(c->persist, find_split(c->persist, ino));
	pthread_mutex_unlock(&c->persist->owners_lock);
}

void cfs_persist_write_done(struct cfs_persist *p, uint64_t unique)
{
	if (!p)
		return;
	pthread_mutex_lock(&p->owners_lock);
	note_free(p, find_write(p, unique));
	pthread_mutex_unlock(&p->owners_lock);
}

static void cover(struct cfs_persist *p, const struct cfs_write_note *note,
		  const struct cfs_commit_cover *item, struct cfs_pst_write sent)
{
	struct cfs_pst_write w = load(p, note);

	if (note->ino != item->ino || note->serial > item->serial || note->off >= item->size ||
	    w.flags & CFS_PST_STORED)
		return;
	if (note->end > item->size) {
		w.flags |= CFS_PST_PARTLY;
		store(p, note, w);
		return;
	}
	sent.flags = w.flags | CFS_PST_SENT;
	store(p, note, sent);
}

void cfs_persist_commit_sending(struct cfs_persist *p, const struct cfs_call *call,
				const struct cfs_slot *slot)
{
	struct cfs_pst_write sent = { .shard = (uint8_t)slot->shard,
				      .slot = (uint16_t)slot->slot,
				      .seq = (uint16_t)slot->seq };
	const struct cfs_list *pos;

	pthread_mutex_lock(&p->owners_lock);
	for (uint32_t i = 0; i < call->n_covers; i++, sent.item++)
		cfs_list_for_each(pos, &p->writes)
			cover(p, note_at(pos), &call->covers[i], sent);
	pthread_mutex_unlock(&p->owners_lock);
}

static bool item_was_applied(const struct cfs_call *call, uint32_t item)
{
	const size_t at = sizeof(struct cfs_commit_rep) + item * sizeof(struct cfs_commit_result);

	return call->rep_len >= at + sizeof(struct cfs_commit_result) &&
	       !cfs_get_le32((const uint8_t *)call->rep + at);
}

void cfs_persist_commit_ended(struct cfs_persist *p, const struct cfs_call *call,
			      const struct cfs_slot *slot, int rc)
{
	const struct cfs_list *pos;

	pthread_mutex_lock(&p->owners_lock);
	cfs_list_for_each(pos, &p->writes) {
		struct cfs_pst_write w = load(p, note_at(pos));

		if (!(w.flags & CFS_PST_SENT) || w.shard != slot->shard || w.slot != slot->slot ||
		    w.seq != (uint16_t)slot->seq)
			continue;
		w.flags &= (uint8_t)~CFS_PST_SENT;
		if (rc < 0 || rc == CFS_E_BADSESSION)
			w.flags |= CFS_PST_IN_DOUBT;
		else if (!rc && item_was_applied(call, w.item))
			w.flags |= CFS_PST_STORED;
		store(p, note_at(pos), w);
	}
	pthread_mutex_unlock(&p->owners_lock);
}

/* ---- the predecessor's writes ---- */

void cfs_persist_inherit_writes(struct cfs_persist *p)
{
	for (struct cfs_write_note *note = p->notes; note < p->notes + CFS_PST_APPENDS; note++) {
		const uint64_t key = entry_of(p, note)->unique;

		note->unclaimed = true;
		if (key & (CFS_PST_KEY_WRITE | CFS_PST_KEY_SPLIT))
			cfs_list_add_tail(key & CFS_PST_KEY_WRITE ? &p->writes : &p->splits,
					  &note->link);
	}
}

void cfs_persist_inherit_splits(struct cfs_client *c,
				bool (*resume)(struct cfs_client *c, uint64_t ino, uint32_t tid))
{
	struct cfs_persist *p = c->persist;
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &p->splits) {
		const struct cfs_pst_append *entry = entry_of(p, note_at(pos));

		if (!cfs_persist_saved(p, cfs_shard_of(entry->off)).session ||
		    !resume(c, entry->off, (uint32_t)entry->unique))
			note_free(p, note_at(pos));
	}
}

void cfs_persist_drop_unclaimed(struct cfs_persist *p)
{
	struct cfs_list *pos, *next;

	pthread_mutex_lock(&p->owners_lock);
	cfs_list_for_each_safe(pos, next, &p->writes)
		if (note_at(pos)->unclaimed)
			note_free(p, note_at(pos));
	pthread_mutex_unlock(&p->owners_lock);
}

/* A new session ends the inherited slots without an outcome. */
static bool is_in_flight(struct cfs_client *c, const struct cfs_write_note *note)
{
	const struct cfs_pst_write w = load(c->persist, note);

	return !note->serial && w.flags & CFS_PST_SENT && w.shard < CFS_SHARDS_MAX &&
	       __atomic_load_n(&c->mds[w.shard].slots.n_inherited_bg, __ATOMIC_SEQ_CST);
}

static void pause_unlocked(struct cfs_persist *p)
{
	pthread_mutex_unlock(&p->owners_lock);
	poll(NULL, 0, POLL_MS);
	pthread_mutex_lock(&p->owners_lock);
}

uint8_t cfs_persist_write_outcome(struct cfs_client *c, uint64_t unique)
{
	struct cfs_persist *p = c->persist;
	uint8_t flags = CFS_PST_PARTLY;
	struct cfs_write_note *note;

	pthread_mutex_lock(&p->owners_lock);
	note = find_write(p, unique);
	if (note) {
		note->unclaimed = false;
		while (is_in_flight(c, note) && !cfs_client_stopping(c))
			pause_unlocked(p);
		flags = load(p, note).flags;
	}
	pthread_mutex_unlock(&p->owners_lock);
	return flags & CFS_PST_SENT ? flags | CFS_PST_IN_DOUBT : flags;
}

static bool any_in_flight(struct cfs_client *c, uint32_t shard)
{
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &c->persist->writes)
		if (is_in_flight(c, note_at(pos)) && load(c->persist, note_at(pos)).shard == shard)
			return true;
	return false;
}

/* Bounded, because an earlier inherited request may itself be waiting for the caller's recall. */
static bool await_commits(struct cfs_client *c, uint64_t ino)
{
	const uint64_t until_ns = cfs_boot_ns() + RECALL_WAIT_MS * CFS_NSEC_PER_MSEC;
	bool busy;

	pthread_mutex_lock(&c->persist->owners_lock);
	while ((busy = any_in_flight(c, cfs_shard_of(ino))) && cfs_boot_ns() < until_ns)
		pause_unlocked(c->persist);
	pthread_mutex_unlock(&c->persist->owners_lock);
	return !busy;
}

const struct cfs_data_takeover_ops cfs_persist_data_ops = { .placed = placed,
							    .split_ended = split_ended,
							    .await_commits = await_commits };
