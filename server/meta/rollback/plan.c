// SPDX-License-Identifier: MIT
/*
 * plan.c - one step of a job: checks on the last round's actions, and plans the next ones.
 *
 * A step writes only the job's own keys, so it needs no recall. The functions of the phases return
 * EAGAIN if the planned actions have to be performed first.
 */
#include "server/meta/rollback/rollback_i.h"

#include <stdlib.h>

#include "base/limit.h"

CFS_LIMIT(ACTIONS_MAX, CFS_ROLLBACK_ACTIONS_MAX, 2);
CFS_LIMIT(KEYS_PER_ITEM, 8u,
	  1); /* a step may read so many times the items of other background steps */
#define PASSES_MAX 8u
#define TRIES_MAX 64u

struct planner {
	struct cfs_rb r;
	struct cfs_rollback *job;
	struct cfs_changes changes;
	uint32_t actions;
	uint64_t depth; /* of the last action */
};

static const struct cfs_entry_name no_name;

/* ---- acting on a decision ---- */

static int enqueue(struct planner *p, const struct cfs_rollback_dir *dir,
		   const struct cfs_entry_name *name)
{
	const struct cfs_rb_key visited = CFS_RB_KEY(VISITED, dir->self.live);
	uint64_t pass;
	int rc = cfs_rb_get(&p->r, visited, &pass, sizeof(pass), NULL);

	if (rc < 0 || (!rc && pass == p->job->pass))
		return rc;
	rc = cfs_rb_put(&p->r, visited, &p->job->pass, sizeof(pass), NULL);
	return rc ? rc :
		    cfs_rb_put(&p->r, CFS_RB_KEY(QUEUED, p->job->dirs++), dir, sizeof(*dir), name);
}

static int put_new(struct planner *p, struct cfs_rb_key key, const void *words, size_t size)
{
	const int rc = cfs_rb_get(&p->r, key, NULL, 0, NULL);

	p->job->progress |= rc == ENOENT;
	return rc == ENOENT ? cfs_rb_put(&p->r, key, words, size, NULL) : rc;
}

static int note_in_place(struct planner *p, const struct cfs_rollback_change *c)
{
	const struct cfs_rollback_claim claim = { .created = false };
	const int rc = put_new(p, CFS_RB_KEY(PLACED, c->saved), &c->live, sizeof(c->live));

	return rc || c->live == c->saved ?
		       rc :
		       put_new(p, CFS_RB_KEY(CLAIMED, c->live), &claim, sizeof(claim));
}

/* Marks a child of a saved directory, and the directories above. */
static int mark(struct planner *p, uint64_t dir, uint64_t ino)
{
	struct cfs_rb *r = &p->r;
	struct cfs_inode in;
	int rc = cfs_rb_dir_in_tree(r, CFS_RB_SAVED, dir);

	while (!rc) {
		rc = cfs_rb_get(r, CFS_RB_KEY(MARKED, dir, .b = ino), NULL, 0, NULL);
		if (rc != ENOENT)
			break;
		rc = cfs_rb_put(r, CFS_RB_KEY(MARKED, dir, .b = ino), NULL, 0, NULL);
		if (rc || dir == p->job->source)
			break;
		rc = cfs_rb_inode(r, CFS_RB_SAVED, dir, &in);
		ino = dir;
		dir = in.parent;
	}
	return cfs_ms_optional(rc);
}

/* A stray loses its name once it is known to have its own, so the next pass has to come to that. */
static int mark_names(struct planner *p, uint64_t ino)
{
	struct cfs_inode in;
	uint64_t dir = 0;
	int rc = cfs_rb_inode(&p->r, CFS_RB_SAVED, ino, &in);

	for (unsigned left = CFS_RB_PARENTS_MAX;
	     !rc && left && !(rc = cfs_rb_next_parent(&p->r, CFS_RB_SAVED, &in, &dir)); left--)
		rc = mark(p, dir++, ino);
	return cfs_ms_optional(rc);
}

static int note_stray(struct planner *p, uint64_t ino, const struct cfs_rb_action *at)
{
	struct cfs_entry_name name;
	uint64_t dir, found = 0;
	int rc = cfs_rb_get(&p->r, CFS_RB_KEY(STRAY, ino), &dir, sizeof(dir), &name);

	if (!rc)
		rc = cfs_rb_lookup(&p->r, CFS_RB_LIVE, dir, &name, &found);
	if (rc < 0 || found == ino)
		return rc;
	p->job->progress = true;
	rc = cfs_rb_put(&p->r, CFS_RB_KEY(STRAY, ino), &at->a.place.dir.live, sizeof(dir),
			&at->name);
	return rc ? rc : mark_names(p, ino);
}

/* Records a decision. An action gets the next index. */
static int record(struct planner *p, const struct cfs_rb_decision *d)
{
	const struct cfs_rollback_place *place = &d->action.a.place;
	const struct cfs_rollback_change *c = &d->action.a.change;
	int rc = d->in_place ? note_in_place(p, c) : 0;

	if (!rc && d->stray)
		rc = note_stray(p, d->stray, &d->action);
	if (rc || d->refusal)
		return rc ? rc : cfs_rb_miss(&p->r, place->dir.live, &d->action.name, d->refusal);
	if (c->verb == CFS_ROLLBACK_KEEP)
		return 0;
	if (c->verb == CFS_ROLLBACK_ENTER)
		return enqueue(p,
			       &(const struct cfs_rollback_dir){ .self = { c->saved, c->live },
								 .parent = place->dir,
								 .depth = place->depth + 1 },
			       &d->action.name);
	p->depth = place->depth;
	return cfs_rb_action_put(&p->r, p->actions++, &d->action);
}

static int visit(struct planner *p, const struct cfs_rollback_place *place,
		 const struct cfs_entry_name *name)
{
	struct cfs_rb_decision d;
	const int rc = cfs_rb_decide(&p->r, place, name, &d);

	p->job->examined++;
	if (!rc && d.refusal && place->target == CFS_ROLLBACK_FILE) {
		p->job->scans = true; /* it takes the file's name to replace or to report it */
		return 0;
	}
	return rc ? rc : record(p, &d);
}

/* A job that is stopping only completes the files that it has begun. */
static int review(struct planner *p, const struct cfs_rb_action *last)
{
	struct cfs_rb_decision d;
	struct cfs_inode live;
	int rc = cfs_rb_decide(&p->r, &last->a.place, &last->name, &d);

	if (!rc && p->job->status == ECANCELED) {
		rc = cfs_rb_inode(&p->r, CFS_RB_LIVE, d.action.a.change.live, &live);
		if (!rc)
			rc = cfs_rb_is_partial(&p->r, &live);
	}
	if (rc)
		return cfs_ms_optional(rc);
	d.action.a.tries = last->a.tries + !d.growth.needs_slice;
	if (!d.refusal && d.action.a.change.verb > CFS_ROLLBACK_ENTER &&
	    d.action.a.tries > TRIES_MAX)
		d.refusal = EAGAIN;
	return record(p, &d);
}

static int review_actions(struct planner *p)
{
	const uint64_t status = p->job->status;
	struct cfs_rb_action action;
	int rc = 0;

	for (uint64_t i = 0; !rc && !(rc = cfs_rb_action_get(&p->r, i, &action)); i++) {
		rc = cfs_rb_del(&p->r, CFS_RB_KEY(ACTION, i));
		if (!rc && status && status != ECANCELED) /* it may have left a partial file */
			rc = cfs_rb_miss(&p->r, action.a.place.dir.live, &action.name, (int)status);
		else if (!rc)
			rc = review(p, &action);
	}
	return cfs_ms_optional(rc);
}

/* ---- marking the changes ---- */

static void enter_dir(struct cfs_rollback *job, uint64_t index)
{
	job->cursor = index;
	job->at = job->in_names = job->scans = 0;
}

static int begin_pass(struct planner *p)
{
	struct cfs_rollback *job = p->job;

	job->phase = CFS_ROLLBACK_WALK;
	job->dirs = job->misses = job->progress = job->again = 0;
	enter_dir(job, 0);
	return enqueue(p, &(const struct cfs_rollback_dir){ .self = { job->source, job->top } },
		       NULL);
}

static int mark_next(struct planner *p)
{
	struct cfs_rollback *job = p->job;
	struct cfs_change change = { .ino = job->cursor };
	struct cfs_inode in;
	int rc = job->named ? ENOENT :
			      cfs_ms_changes_next(p->r.t, &p->changes, CFS_CHANGED_INODES, &change);

	if (rc == ENOENT || (!rc && change.ino >= p->r.saved.snap.frontier))
		return begin_pass(p);
	if (change.ino != job->cursor)
		enter_dir(job, change.ino);
	job->examined += !job->at;
	if (!rc)
		rc = cfs_rb_inode(&p->r, CFS_RB_SAVED, change.ino, &in);
	if (!rc)
		rc = in.ino == job->source || in.ino == job->volume ?
			     ENOENT :
			     cfs_rb_next_parent(&p->r, CFS_RB_SAVED, &in, &job->at);
	if (!rc)
		return mark(p, job->at++, in.ino);
	enter_dir(job, change.ino + 1);
	return cfs_ms_optional(rc);
}

/* ---- the entries of a directory. ENOENT: that part is done ---- */

/* A subdirectory that has lost its name is found among the changed names instead. */
static int visit_marked(struct planner *p, struct cfs_rollback_place place)
{
	struct cfs_rb_key key = CFS_RB_KEY(MARKED, place.dir.saved, .b = p->job->at);
	struct cfs_entry_name name;
	struct cfs_rb *r = &p->r;
	struct cfs_inode in;
	uint64_t found = 0;
	int rc = cfs_rb_next(r, &key);

	if (rc || key.kind != CFS_ROLLBACK_MARKED || key.a != place.dir.saved)
		return rc ? rc : ENOENT;
	p->job->at = key.b + 1;
	rc = cfs_ms_required(cfs_rb_inode(r, CFS_RB_SAVED, key.b, &in));
	if (!rc && !S_ISDIR(in.mode)) {
		place.target = CFS_ROLLBACK_FILE;
		place.file = in.ino;
		return visit(p, &place, &no_name);
	}
	if (!rc)
		rc = cfs_rb_dir_name(r, CFS_RB_SAVED, in.ino, &name);
	if (!rc)
		rc = cfs_rb_lookup(r, CFS_RB_LIVE, place.dir.live, &name, &found);
	return rc || found != in.ino ? rc : visit(p, &place, &name);
}

/* Lowers *cookie to that of the side's next entry, or of one that only the live directory has. */
static int scan(struct planner *p, enum cfs_rb_side side, uint64_t dir, uint64_t *cookie)
{
	struct cfs_view *view = &p->r.saved;
	uint64_t found = p->job->at;
	MDB_val v;
	int rc;

	view->skips_left = 0;
	rc = cfs_ms_next_pair(cfs_rb_enter(&p->r, side), CFS_KEY_DENTRY, dir, &found, &v);
	cfs_ms_view_leave(p->r.t);
	view->skips_left = UINT32_MAX;
	if (rc == CFS_META_MORE)
		found = cfs_key_get_u64(view->at.b, CFS_KEY_ID_LEN);
	else if (rc)
		return cfs_ms_optional(rc);
	*cookie = cfs_min(*cookie, found);
	return 0;
}

static int next_cookie(struct planner *p, struct cfs_rollback_pair dir, uint64_t *ret_cookie)
{
	struct cfs_change change = { dir.saved, p->job->at };
	int rc;

	if (!p->job->scans) {
		rc = cfs_ms_changes_next(p->r.t, &p->changes, CFS_CHANGED_NAMES, &change);
		*ret_cookie = change.cookie;
		return !rc && change.ino != dir.saved ? ENOENT : rc;
	}
	*ret_cookie = UINT64_MAX;
	rc = scan(p, CFS_RB_LIVE, dir.live, ret_cookie);
	if (!rc && dir.saved)
		rc = scan(p, CFS_RB_SAVED, dir.saved, ret_cookie);
	return rc;
}

/* The name is empty if there is no such entry. */
static int name_at(struct planner *p, enum cfs_rb_side side, uint64_t dir, uint64_t cookie,
		   struct cfs_entry_name *ret)
{
	struct cfs_dent_view e;
	struct cfs_key k;
	MDB_val v;
	int rc;

	ret->len = 0;
	cfs_key_u64x2(&k, CFS_KEY_DENTRY, dir, cookie);
	rc = cfs_ms_db_get(cfs_rb_enter(&p->r, side), &k, &v);
	cfs_ms_view_leave(p->r.t);
	if (!rc)
		rc = cfs_ms_dent_decode(&(MDB_val){ k.len, k.b }, &v, &e);
	if (rc)
		return cfs_ms_optional(rc);
	ret->len = e.name_len;
	memcpy(ret->bytes, e.name, e.name_len);
	return 0;
}

/* A cookie depends on the name alone, unless hashes collide. */
static int visit_names(struct planner *p, const struct cfs_rollback_place *place)
{
	struct cfs_entry_name saved, live;
	uint64_t cookie;
	int rc = next_cookie(p, place->dir, &cookie);

	if (!rc)
		rc = name_at(p, CFS_RB_SAVED, place->dir.saved, cookie, &saved);
	if (!rc)
		rc = name_at(p, CFS_RB_LIVE, place->dir.live, cookie, &live);
	if (rc)
		return rc;
	p->job->at = cookie + 1;
	if (saved.len)
		rc = visit(p, place, &saved);
	if (!rc && live.len && !cfs_rb_same_name(&saved, &live))
		rc = visit(p, place, &live);
	return !rc && cookie == UINT64_MAX ? ENOENT : rc;
}

static int walk_dir(struct planner *p, const struct cfs_rollback_dir *dir)
{
	const struct cfs_rollback_place place = { .dir = dir->self, .depth = dir->depth };
	struct cfs_rollback *job = p->job;
	struct cfs_entry_name name;
	struct cfs_inode live;
	int rc = cfs_rb_open_dir(&p->r, dir->self, &live);

	if (rc > 0) {
		rc = cfs_rb_miss(&p->r, dir->self.live, NULL, rc);
	} else if (!rc && job->named && !dir->depth) {
		rc = cfs_ms_required(cfs_rb_get(&p->r, CFS_RB_KEY(NAME, 0), NULL, 0, &name));
		if (!rc)
			rc = visit(p, &place, &name);
	} else if (!rc && job->in_names) {
		return visit_names(p, &place);
	} else if (!rc) {
		job->scans |= job->named || dir->self.saved != dir->self.live;
		rc = job->scans ? ENOENT : visit_marked(p, place);
		if (rc == ENOENT) {
			job->in_names = true;
			job->at = 0;
			cfs_changes_rewind(&p->changes);
			p->r.work += p->changes.n;
		}
		return cfs_ms_optional(rc);
	}
	return rc ? rc : ENOENT;
}

static int walk_next(struct planner *p)
{
	struct cfs_rollback *job = p->job;
	struct cfs_rollback_dir dir;
	int rc;

	if (job->cursor == job->dirs) {
		if (!p->actions)
			job->phase = CFS_ROLLBACK_FINISH;
		return p->actions ? EAGAIN : 0;
	}
	rc = cfs_ms_required(
		cfs_rb_get(&p->r, CFS_RB_KEY(QUEUED, job->cursor), &dir, sizeof(dir), NULL));
	if (!rc)
		rc = walk_dir(p, &dir);
	if (rc == ENOENT)
		enter_dir(job, job->cursor + 1);
	return cfs_ms_optional(rc);
}

/* ---- the directories themselves, from the bottom up ---- */

static int end_pass(struct planner *p)
{
	struct cfs_rollback *job = p->job;

	if ((job->misses || job->again) && (!job->pass || job->progress) &&
	    ++job->pass < PASSES_MAX)
		return begin_pass(p);
	job->phase = CFS_ROLLBACK_CLEAN;
	return job->again && !job->misses ? cfs_rb_miss(&p->r, job->top, NULL, EAGAIN) : 0;
}

static int finish_next(struct planner *p)
{
	struct cfs_rollback *job = p->job;
	struct cfs_rollback_place place;
	struct cfs_entry_name name;
	struct cfs_rollback_dir dir;
	struct cfs_inode live;
	int rc;

	if (!job->cursor)
		return p->actions ? EAGAIN : end_pass(p);
	rc = cfs_rb_get(&p->r, CFS_RB_KEY(QUEUED, job->cursor - 1), &dir, sizeof(dir), &name);
	if (rc)
		return cfs_ms_required(rc);
	place = (struct cfs_rollback_place){ .dir = dir.self.saved ? dir.self : dir.parent,
					     .depth = dir.depth,
					     .target = dir.self.saved ? CFS_ROLLBACK_SELF :
									CFS_ROLLBACK_EMPTIED };
	if (p->actions && p->depth != dir.depth)
		return EAGAIN;
	job->cursor--;
	if (job->named && !dir.depth)
		return 0;
	rc = cfs_rb_open_dir(&p->r, dir.self, &live);
	if (rc > 0 && job->misses) /* the walk has reported it */
		return 0;
	return rc < 0 ? rc : visit(p, &place, dir.self.saved ? &no_name : &name);
}

/* ---- steps ---- */

static int plan(struct planner *p)
{
	const uint64_t budget = p->r.work + (uint64_t)KEYS_PER_ITEM * cfs_ms_step_items(p->r.t);
	struct cfs_rollback *job = p->job;
	int rc = cfs_ms_changes_open(p->r.t, job->volume, job->epoch, UINT64_MAX, &p->changes);

	/* One turn can plan two actions. */
	while (!rc && job->phase < CFS_ROLLBACK_CLEAN && p->r.work < budget &&
	       p->actions + 2 <= ACTIONS_MAX) {
		p->r.work += KEYS_PER_ITEM;
		rc = job->phase == CFS_ROLLBACK_MARK ? mark_next(p) :
		     job->phase == CFS_ROLLBACK_WALK ? walk_next(p) :
						       finish_next(p);
	}
	free(p->changes.epochs);
	return rc == EAGAIN ? 0 : rc;
}

static int advance(struct planner *p, uint32_t status)
{
	struct cfs_rollback *job = p->job;
	int rc = cfs_rb_open_views(&p->r);

	if (rc < 0)
		return rc;
	if (rc || status)
		job->status = rc ? (uint64_t)rc : status;
	rc = cfs_ms_totals_flush(p->r.t);
	if (!rc)
		rc = review_actions(p);
	if (rc || p->actions)
		return rc;
	if (!job->status)
		return plan(p);
	job->phase = CFS_ROLLBACK_CLEAN;
	return 0;
}

int cfs_ms_rollback_step(struct cfs_tx *t, uint64_t id, uint32_t status)
{
	struct planner p = { .job = &p.r.job };
	int rc = cfs_rb_load(t, id, &p.r);

	if (rc || p.job->phase == CFS_ROLLBACK_EXPIRING)
		return rc ? rc : cfs_rb_delete(&p.r);
	if (p.job->phase == CFS_ROLLBACK_DONE)
		p.job->phase = CFS_ROLLBACK_EXPIRING;
	if (p.job->phase < CFS_ROLLBACK_CLEAN)
		rc = cfs_ms_required(advance(&p, status));
	if (!rc && p.job->phase == CFS_ROLLBACK_CLEAN)
		rc = cfs_rb_drop(&p.r, CFS_ROLLBACK_NAME, 4 * cfs_ms_step_items(t));
	if (rc == ENOENT)
		p.job->phase = CFS_ROLLBACK_DONE;
	return rc < 0 ? rc : cfs_rb_store(&p.r);
}
