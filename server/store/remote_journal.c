// SPDX-License-Identifier: MIT
/* remote_journal.c - a journal for a caller on another thread; see remote.h. */
#include "server/store/remote.h"

#include "base/base.h"

#include <errno.h>
#include <string.h>

static bool is_local(const struct cfs_remote_journal *j)
{
	return j->remote.own == j->remote.home;
}

static void copy_snapshot(struct cfs_remote_journal *j, const struct cfs_journal_snapshot *s)
{
	j->snap_index = s->index;
	j->snap_term = s->term;
	j->manifest_len = s->manifest_len;
	if (s->manifest_len)
		memcpy(j->manifest, s->manifest, s->manifest_len);
}

/* ---- calls that wait ---- */

struct call {
	enum { ATTACH, LOAD, SET_VOTE, TRUNCATE, LOST, TRIM, OVERDRAW } kind;
	struct cfs_remote_journal *j;
	uint64_t term, vote, first, last;
	int (*cb)(void *arg, const struct cfs_journal_entry *e);
	void *arg;
	int rc;
};

static void execute(void *arg)
{
	struct call *c = arg;
	struct cfs_journal *journal = c->j->journal;
	struct cfs_journal_snapshot s;

	switch (c->kind) {
	case ATTACH:
		cfs_journal_get_vote(journal, &c->term, &c->vote);
		c->j->dropped_corrupt_end = cfs_journal_dropped_corrupt_end(journal);
		if (!cfs_journal_last_snapshot(journal, &s.index, &s.term, &s.manifest,
					       &s.manifest_len))
			copy_snapshot(c->j, &s);
		break;
	case LOAD:
		c->rc = cfs_journal_load(journal, c->cb, c->arg);
		c->j->bytes = cfs_journal_bytes(journal);
		break;
	case SET_VOTE:
		c->rc = cfs_journal_set_vote(journal, c->term, c->vote);
		break;
	case TRUNCATE:
		c->rc = cfs_journal_truncate(journal, c->first);
		break;
	case LOST:
		c->rc = cfs_journal_lost(journal, &c->first, &c->last);
		break;
	case TRIM:
		cfs_journal_trim(journal);
		break;
	case OVERDRAW:
		cfs_journal_overdraw(journal);
		break;
	}
}

static struct call run(struct cfs_remote_journal *j, struct call call)
{
	call.j = j;
	cfs_remote_run(&j->remote, execute, &call);
	return call;
}

void cfs_remote_journal_attach(struct cfs_remote_journal *j, uint64_t *ret_term, uint64_t *ret_vote)
{
	const struct call call = run(j, (struct call){ .kind = ATTACH });

	*ret_term = call.term;
	*ret_vote = call.vote;
}

int cfs_remote_journal_load(struct cfs_remote_journal *j,
			    int (*cb)(void *arg, const struct cfs_journal_entry *e), void *arg)
{
	return run(j, (struct call){ .kind = LOAD, .cb = cb, .arg = arg }).rc;
}

int cfs_remote_journal_set_vote(struct cfs_remote_journal *j, uint64_t term, uint64_t vote)
{
	return run(j, (struct call){ .kind = SET_VOTE, .term = term, .vote = vote }).rc;
}

int cfs_remote_journal_truncate(struct cfs_remote_journal *j, uint64_t index)
{
	return run(j, (struct call){ .kind = TRUNCATE, .first = index }).rc;
}

bool cfs_remote_journal_lost(struct cfs_remote_journal *j, uint64_t *ret_first, uint64_t *ret_last)
{
	const struct call call = run(j, (struct call){ .kind = LOST });

	*ret_first = call.first;
	*ret_last = call.last;
	return call.rc;
}

void cfs_remote_journal_trim(struct cfs_remote_journal *j)
{
	run(j, (struct call){ .kind = TRIM });
}

void cfs_remote_journal_overdraw(struct cfs_remote_journal *j)
{
	run(j, (struct call){ .kind = OVERDRAW });
}

/* ---- requests: the store gets a copy, whose completion comes back by mail ---- */

static struct cfs_remote_journal *journal_of(struct cfs_mail *mail)
{
	return cfs_container_of(mail, struct cfs_remote_journal, mail);
}

static void returned(struct cfs_mail *mail)
{
	struct cfs_remote_journal *j = journal_of(mail);
	struct cfs_journal_snapshot *snapshot = j->asked_snapshot;
	struct cfs_journal_append *append = j->asked_append;

	j->asked_snapshot = NULL;
	j->asked_append = NULL;
	j->bytes = j->next_bytes;
	if (append) {
		append->done(append, j->err);
		return;
	}
	if (!j->err)
		copy_snapshot(j, snapshot);
	snapshot->done(snapshot, j->err);
}

static void complete(struct cfs_remote_journal *j, int err)
{
	j->err = err;
	j->next_bytes = cfs_journal_bytes(j->journal);
	j->mail.fn = returned;
	cfs_clock_post(j->remote.own, &j->mail);
}

static void append_done(struct cfs_journal_append *a, int err)
{
	complete(cfs_container_of(a, struct cfs_remote_journal, append), err);
}

static void snapshot_done(struct cfs_journal_snapshot *s, int err)
{
	complete(cfs_container_of(s, struct cfs_remote_journal, snapshot), err);
}

static void append_arrived(struct cfs_mail *mail)
{
	cfs_journal_append(journal_of(mail)->journal, &journal_of(mail)->append);
}

static void again_arrived(struct cfs_mail *mail)
{
	cfs_journal_again(journal_of(mail)->journal, &journal_of(mail)->append);
}

static void snapshot_arrived(struct cfs_mail *mail)
{
	cfs_journal_snapshot(journal_of(mail)->journal, &journal_of(mail)->snapshot);
}

static void post_append(struct cfs_remote_journal *j, struct cfs_journal_append *a,
			void (*arrived)(struct cfs_mail *mail))
{
	CFS_ASSERT(!j->asked_append && !j->asked_snapshot);
	j->asked_append = a;
	j->append = *a;
	j->append.done = append_done;
	j->mail.fn = arrived;
	cfs_clock_post(j->remote.home, &j->mail);
}

void cfs_remote_journal_append(struct cfs_remote_journal *j, struct cfs_journal_append *a)
{
	if (is_local(j))
		cfs_journal_append(j->journal, a);
	else
		post_append(j, a, append_arrived);
}

void cfs_remote_journal_again(struct cfs_remote_journal *j, struct cfs_journal_append *a)
{
	if (is_local(j))
		cfs_journal_again(j->journal, a);
	else
		post_append(j, a, again_arrived);
}

void cfs_remote_journal_snapshot(struct cfs_remote_journal *j, struct cfs_journal_snapshot *s)
{
	if (is_local(j)) {
		cfs_journal_snapshot(j->journal, s);
		return;
	}
	CFS_ASSERT(!j->asked_append && !j->asked_snapshot);
	j->asked_snapshot = s;
	j->snapshot = *s;
	j->snapshot.done = snapshot_done;
	j->mail.fn = snapshot_arrived;
	cfs_clock_post(j->remote.home, &j->mail);
}

uint64_t cfs_remote_journal_bytes(const struct cfs_remote_journal *j)
{
	return is_local(j) ? cfs_journal_bytes(j->journal) : j->bytes;
}

int cfs_remote_journal_last_snapshot(const struct cfs_remote_journal *j, uint64_t *ret_index,
				     uint64_t *ret_term, const void **ret_manifest,
				     uint32_t *ret_len)
{
	if (is_local(j))
		return cfs_journal_last_snapshot(j->journal, ret_index, ret_term, ret_manifest,
						 ret_len);
	if (!j->snap_index)
		return -ENOENT;
	*ret_index = j->snap_index;
	*ret_term = j->snap_term;
	*ret_manifest = j->manifest;
	*ret_len = j->manifest_len;
	return 0;
}
