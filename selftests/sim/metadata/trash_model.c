// SPDX-License-Identifier: MIT
/*
 * trash_model.c - the model of the trash. Every name that is removed while it is on must have an entry
 * until that is restored, dropped or old enough. The model's inodes keep their last content anyway.
 */
#include "witness.h"

#include "server/meta/volume/trash_i.h"

#define FIELD(record, name) cfs_get_le64((record) + offsetof(struct cfs_trash_entry, name))

bool trash_is_on(struct cfs_meta *m, uint64_t volume)
{
	struct cfs_volume record;
	struct cfs_tx *tx;

	return !cfs_ms_state_rd(m, &tx) && !cfs_ms_volume_get(tx, volume, &record) &&
	       record.trash_on;
}

struct inode *trash_heir(const struct inode *volume)
{
	struct inode *dir = inode_of(volume->dotdot);
	/* A trash that has been turned off still takes them. */
	const bool has_trash = volume_of(dir)->trash_on || volume_of(dir)->trash_seconds;
	const bool has_inherited = volume_of(dir)->trash_on && !volume->owns_trash;

	return (dir->auto_volumes && has_trash) || has_inherited ? volume_of(dir) : NULL;
}

bool trash_reaches(uint64_t from, uint64_t to)
{
	while (from && from != to)
		from = inode_of(from)->trash_host;
	return from;
}

/* ---- the bound that quotas set ---- */

static bool limit_applies(const struct limit *l, const struct trash_entry *t)
{
	const struct extras *owner = &inode_of(t->ino)->extras;
	const struct inode *at = inode_of(t->dir);

	if (l->kind != CFS_LIMIT_DIR)
		return l->dir == t->volume &&
		       l->id == (l->kind == CFS_LIMIT_USER ? owner->uid : owner->gid);
	while (at && at->ino != l->dir)
		at = dir_above(at);
	return at;
}

/* The index of that scope, or `n_scopes`. */
static unsigned find_scope(const struct trash_entry *t, uint64_t id)
{
	unsigned i = 0;

	while (i < t->n_scopes && t->scopes[i].id != id)
		i++;
	return i;
}

/* The newest entry sets the bounds of its scopes. */
static void set_scopes(struct trash_entry *t)
{
	struct volumes *v = &W->volumes;
	const uint64_t owner = cfs_hash_u64(inode_of(t->ino)->extras.uid + 1);

	for (const struct limit *l = v->limits; l < v->limits + LIMITS_MAX; l++) {
		v->scopes_unknown |= l->dir && (v->converting || v->reshaped);
		if (!l->dir || !limit_applies(l, t))
			continue;
		const struct trash_scope scope = {
			.id = cfs_hash_u64(cfs_hash_u64(owner + l->dir * 4 + l->kind) + l->id),
			.max_entries = 2 * limit_inodes(l),
			.max_bytes = l->usage.limit_bytes ? 2 * l->usage.limit_bytes : UINT64_MAX,
		};

		t->scopes[t->n_scopes++] = scope;
		for (struct trash_entry *older = v->trash; older < t; older++)
			if (find_scope(older, scope.id) < older->n_scopes)
				older->scopes[find_scope(older, scope.id)] = scope;
	}
}

/* Whether the entry and the newer ones of the scope may be too much. */
static bool exceeds_scope(const struct trash_entry *t, const struct trash_scope *scope)
{
	uint64_t entries = 0, bytes = 0;
	bool may_grow = false;

	for (const struct trash_entry *newer = t; newer < W->volumes.trash + W->volumes.n_trash;
	     newer++) {
		if (find_scope(newer, scope->id) == newer->n_scopes)
			continue;
		entries++;
		bytes += newer->bytes;
		may_grow |= newer->may_grow;
	}
	return may_grow || entries > scope->max_entries || bytes > scope->max_bytes;
}

static bool is_beyond_bound(const struct trash_entry *t)
{
	for (unsigned i = 0; i < t->n_scopes; i++)
		if (exceeds_scope(t, &t->scopes[i]))
			return true;
	return false;
}

void trash_check_bounds(void)
{
	const struct volumes *v = &W->volumes;

	for (const struct trash_entry *t = v->trash; t < v->trash + v->n_trash; t++)
		if (!v->scopes_unknown && is_beyond_bound(t))
			fail("the trash keeps inode %" PRIu64 " beyond twice the quota", t->ino);
}

/* ---- entries ---- */

void trash_name_lost(struct inode *dir, struct inode *in, unsigned name)
{
	struct volumes *v = &W->volumes;
	const struct inode *volume = v->on ? volume_of(dir) : NULL;

	if (in->is_volume && trash_heir(in)) {
		in->trash_host = trash_heir(in)->ino;
		in->trash_seconds = cfs_min(in->trash_seconds, trash_heir(in)->trash_seconds);
	}
	if (S_ISDIR(in->mode))
		in->trash_on = in->owns_trash = in->has_schedule = false;
	for (struct limit *l = v->limits; l < v->limits + LIMITS_MAX; l++)
		l->dir = l->dir == in->ino ? 0 : l->dir;
	if (!volume || (!volume->trash_on && !v->reshaped))
		return;
	v->trash = xrealloc(v->trash, (v->n_trash + 1) * sizeof(*v->trash));
	v->trash[v->n_trash++] =
		(struct trash_entry){ .volume = volume->ino,
				      .dir = dir->ino,
				      .ino = in->ino,
				      .name = name,
				      .link = !S_ISDIR(in->mode) && in->nlink > 1,
				      .automatic = in->is_volume && dir->auto_volumes,
				      .optional = v->reshaped,
				      .may_grow = true };
	set_scopes(&v->trash[v->n_trash - 1]);
}

/* `trash_seconds` is the shortest time that the volume has had. */
void trash_expire(const struct apply *a, uint64_t volume, uint64_t before_ns, bool by_wall)
{
	const uint64_t now_s = by_wall ? cfs_le64_to_cpu(a->entry->time.sec) :
					 cfs_le64_to_cpu(a->entry->elapsed_ns) / CFS_NSEC_PER_SEC;

	if (before_ns / CFS_NSEC_PER_SEC + inode_of(volume)->trash_seconds > now_s && !W->full)
		fail("entry %" PRIu64 ": the trash of %" PRIu64 " expires early", a->index, volume);
	for (struct trash_entry *t = W->volumes.trash; t < W->volumes.trash + W->volumes.n_trash;
	     t++) {
		if (!trash_reaches(t->volume, volume) ||
		    (by_wall ? t->time_ns : t->elapsed_ns) >= before_ns || (!t->id && !W->full))
			continue;
		if (!t->droppable)
			volumes_count(EV_EXPIRED);
		t->droppable = true;
	}
}

/* For space, any entry may go. The state counts those that a quota has cost. */
void trash_expire_early(const struct apply *a, bool for_space)
{
	struct volumes *v = &W->volumes;
	const uint64_t trimmed = cfs_meta_trash_state(a->m).early[CFS_TRASH_QUOTA].entries;

	if (for_space && !W->full)
		fail("entry %" PRIu64 ": the trash expires although there is space", a->index);
	for (struct trash_entry *t = v->trash; t < v->trash + v->n_trash; t++)
		t->droppable |= for_space || (trimmed != v->trash_trimmed &&
					      (v->scopes_unknown || is_beyond_bound(t)));
	if (trimmed != v->trash_trimmed && !v->scopes_unknown)
		volumes_count(EV_OVER_BOUND);
	v->trash_trimmed = trimmed;
}

static bool is_under(const struct trash_entry *t, const struct inode *top)
{
	const struct inode *at = inode_of(t->dir);

	while (at && at != top)
		at = dir_above(at);
	return at;
}

void trash_drop(const struct inode *top, uint64_t id)
{
	for (struct trash_entry *t = W->volumes.trash; t < W->volumes.trash + W->volumes.n_trash;
	     t++)
		t->droppable |= (!id || t->id == id) && is_under(t, top);
}

static void forget(struct trash_entry *t)
{
	struct volumes *v = &W->volumes;

	memmove(t, t + 1, (size_t)(v->trash + --v->n_trash - t) * sizeof(*t));
}

static void restore(struct apply *a, const struct trash_entry *t, struct inode *dir, unsigned name)
{
	struct inode *in = inode_of(t->ino);
	struct frozen_node node = { .size = in->size, .mode = in->mode, .extras = in->extras };

	volumes_count(EV_UNDELETED);
	if (!t->link) {
		node.data = content(in);
		frozen_adopt(a, &(struct frozen){ &node, 1 }, 0, dir, name);
		if (W->failed)
			return;
		inode_of(dir->ents[name])->auto_volumes = in->auto_volumes;
		inode_of(dir->ents[name])->depth = in->depth;
		if (t->automatic)
			volumes_made_dir(a, dir, inode_of(dir->ents[name]));
		return;
	}
	in->nlink++;
	in->parent = 0;
	in->moved_ns = now();
	set_ent(dir, name, in->ino);
	volumes_touch(a, in->ino);
	volumes_touch(a, dir->ino);
}

void trash_undelete(struct apply *a, struct errs *e, struct inode *dir, int name)
{
	const struct cfs_volume_req *req = (const void *)a->body;
	struct trash_entry *t = W->volumes.trash;
	const struct inode *in;

	while (t < W->volumes.trash + W->volumes.n_trash &&
	       t->id != cfs_le64_to_cpu(req->args.undelete.entry))
		t++;
	if (t == W->volumes.trash + W->volumes.n_trash) {
		err(e, ENOENT);
		return;
	}
	in = inode_of(t->ino);
	if (t->droppable || inode_of(t->volume)->trash_host ||
	    !inode_of(cfs_le64_to_cpu(req->source))->nlink || !is_under(t, inode_of(t->volume)) ||
	    is_detached(inode_of(t->volume)))
		maybe(e, ENOENT);
	if (dir->ents[name])
		err(e, EEXIST);
	if (t->link ? !in->nlink : in->exists)
		err(e, t->link ? ESTALE : EBUSY);
	else if (!t->link && W->seed % 2)
		maybe(e, EBUSY); /* the files of a closed session are released in steps */
	if (t->link || t->volume != volume_of(dir)->ino || W->volumes.features & USE_VOLUMES)
		maybe(e, EXDEV);
	if (e->n || a->status)
		return;
	restore(a, t, dir, (unsigned)name);
	forget(t);
}

static bool matches(const struct trash_entry *t, uint64_t id, const uint8_t *record)
{
	return (!t->id || t->id == id) && t->ino == FIELD(record, ino) &&
	       t->dir == FIELD(record, dir) && t->link == FIELD(record, link) &&
	       name_index((const char *)record + sizeof(struct cfs_trash_entry), 2) == (int)t->name;
}

static void match_entry(struct cfs_tx *tx, uint64_t volume, uint64_t id, const uint8_t *record,
			bool *seen)
{
	struct cfs_trash_item item = { volume, id, .entry.uid = FIELD(record, uid) };
	struct cfs_inode open;

	if (cfs_ms_trash_load(tx, &item))
		abort();
	for (unsigned i = 0; i < W->volumes.n_trash; i++) {
		struct trash_entry *t = &W->volumes.trash[i];

		if (seen[i] || !matches(t, id, record) ||
		    (!trash_reaches(t->volume, volume) && !t->optional))
			continue;
		if (t->volume != volume && !t->optional)
			volumes_count(EV_BEQUEATHED);
		t->id = id;
		t->volume = volume;
		t->time_ns = FIELD(record, time_ns);
		t->optional = t->droppable = false;
		t->bytes = item.info.data_bytes + item.info.state_bytes;
		t->may_grow = !t->link && !cfs_ms_inode_get(tx, t->ino, &open);
		t->elapsed_ns = item.info.elapsed_ns;
		seen[i] = true;
		return;
	}
	fail("the trash of %" PRIu64 " has the unknown entry %" PRIu64 " for inode %" PRIu64,
	     volume, id, FIELD(record, ino));
}

void trash_compare(struct cfs_meta *m)
{
	bool *seen = xcalloc(W->volumes.n_trash);
	struct cfs_key first;
	struct cfs_tx *tx;
	MDB_val key, value;

	if (cfs_ms_state_rd(m, &tx))
		abort();
	cfs_key_init(&first, CFS_KEY_TRASH);
	for (int rc = cfs_ms_db_seek(tx, &first, 1, &key, &value); !rc;
	     rc = cfs_ms_db_next(tx, &first, 1, &key, &value))
		match_entry(tx, cfs_key_get_u64(key.mv_data, 1), cfs_key_get_u64(key.mv_data, 9),
			    value.mv_data, seen);
	for (unsigned i = W->volumes.n_trash; i--;) {
		struct trash_entry *t = &W->volumes.trash[i];

		if (!seen[i] && !t->droppable && !t->optional)
			fail("entry %" PRIu64 ": the trash lacks inode %" PRIu64 " of %" PRIu64,
			     cfs_meta_applied(m), t->ino, t->dir);
		if (!seen[i])
			forget(t);
	}
	free(seen);
}

unsigned trash_hidden(void)
{
	unsigned n = 0;

	for (unsigned i = 0; i < W->volumes.n_trash; i++)
		n += !W->volumes.trash[i].link && !inode_of(W->volumes.trash[i].ino)->exists;
	return n;
}
