// SPDX-License-Identifier: MIT
/*
 * volume_model.c - the model of snapshots, volumes, removals and clones, and when it is compared.
 *
 * A removed tree hangs in a container, as in the state, until the leader's records have unlinked it. A
 * clone is not modelled until it gets its name.
 */
#include "witness.h"

#include "selftests/lib/c/states.h"
#include "server/meta/cover/cover.h"
#include "server/meta/volume/inherit.h"

#include <time.h>

enum { COMPARE_EVERY = 16, CHECK_EVERY = 64 }; /* log entries */

static uint64_t events[EVENTS];

void volumes_count(enum event event)
{
	events[event]++;
}

bool volumes_report(void)
{
	static const char *const names[EVENTS] = {
		[EV_CONTENT] = "copies",
		[EV_SNAPSHOT] = "snapshots",
		[EV_SNAPSHOT_DIRTY] = "files flushed for one",
		[EV_SNAPSHOT_COPY] = "copies from one",
		[EV_SCHEDULED] = "scheduled",
		[EV_SHARED_SLOT] = "in a shared slot",
		[EV_COVERED] = "taken by a cover",
		[EV_UNCOVERED] = "dropped by one",
		[EV_CONVERTED] = "conversions",
		[EV_UNDONE] = "undone",
		[EV_REMOVED] = "removals",
		[EV_CLONED] = "clones",
		[EV_UNDELETED] = "undeletions",
		[EV_EXPIRED] = "expired entries",
		[EV_OVER_BOUND] = "beyond the trash's bound",
		[EV_BEQUEATHED] = "moved to another trash",
		[EV_SPREAD] = "made by an inherited depth",
		[EV_REFUSED] = "refusals by a quota",
		[EV_ALLOWED] = "allowances",
		[EV_TRIMMED] = "trimmed",
		[EV_RECLAIMED] = "reclaimed",
		[EV_EMPTIED] = "emptied file systems",
	};
	char state[64];
	bool all = true;

	printf("# volumes:");
	for (enum event e = 0; e < EVENTS; e++) {
		printf(" %" PRIu64 " %s%c", events[e], names[e], e + 1 < EVENTS ? ',' : '\n');
		all &= events[e] != 0;
		snprintf(state, sizeof(state), "volumes: %s", names[e]);
		cfs_state_reached(state, events[e]);
	}
	return all;
}

void volumes_begin(void)
{
	W->volumes.on = true;
	for (unsigned feature = 1; feature <= USE_CLEANUP; feature *= 2)
		W->volumes.features |= pick(5) < 3 ? feature : 0;
	W->volumes.last_index = CFS_INO_ROOT;
	inode_of(CFS_INO_ROOT)->is_volume = true;
}

void volumes_free(void)
{
	struct volumes *v = &W->volumes;

	for (unsigned i = 0; i < v->n_snapshots; i++) {
		frozen_free(&v->snapshots[i]->tree);
		frozen_free(&v->snapshots[i]->volume);
		free(v->snapshots[i]->visited);
		free(v->snapshots[i]);
	}
	for (unsigned i = 0; i < v->n_clones; i++)
		frozen_free(&v->clones[i].own);
	free(v->snapshots);
	free(v->clones);
	free(v->trash);
	free(v->touched);
}

void volumes_touch(const struct apply *a, uint64_t ino)
{
	struct volumes *v = &W->volumes;

	check_logged_change(cfs_le64_to_cpu(a->rec->session), ino);
	v->touched = xrealloc(v->touched, (v->n_touched + 1) * sizeof(*v->touched));
	v->touched[v->n_touched++] = ino;
}

/* ---- positions ---- */

struct inode *dir_above(const struct inode *dir)
{
	if (dir->ino == CFS_INO_ROOT)
		return NULL;
	return inode_of(dir->container_in ? dir->container_in : dir->dotdot);
}

/* A conversion counts from its end. */
struct inode *volume_of(struct inode *dir)
{
	while (!dir->is_volume || dir->ino == W->volumes.converting)
		dir = dir_above(dir);
	return dir;
}

bool is_detached(const struct inode *dir)
{
	while (dir && !dir->container_in)
		dir = dir_above(dir);
	return dir;
}

static struct inode *attached_dir(struct errs *e, uint64_t ino)
{
	struct inode *dir = live_dir(e, ino);

	if (!dir || !is_detached(dir))
		return dir;
	err(e, ENOENT);
	return NULL;
}

static bool is_limited(const struct inode *dir)
{
	for (const struct limit *l = W->volumes.limits; l < W->volumes.limits + LIMITS_MAX; l++)
		if (l->dir == dir->ino && l->kind == CFS_LIMIT_DIR)
			return true;
	return false;
}

static bool shares_limit(const struct inode *dir, const struct inode *other)
{
	while (dir && !is_limited(dir))
		dir = dir_above(dir);
	while (other && other != dir)
		other = dir_above(other);
	return other == dir;
}

/* @from is NULL for a link, which starts at a directory that the model may not know. */
void volumes_may_cross(const struct inode *from, const struct inode *to, bool sole_name,
		       struct errs *e)
{
	if (!W->volumes.on || from == to)
		return;
	if (is_detached(to) && from)
		err(e, ENOENT);
	else if (is_detached(to))
		maybe(e, ENOENT);
	if (!from || W->volumes.converting || W->volumes.reshaped) {
		maybe(e, EXDEV);
		return;
	}
	if (!shares_limit(to, from) || (!sole_name && !shares_limit(from, to)) ||
	    volume_of(inode_of(from->ino)) != volume_of(inode_of(to->ino)))
		err(e, EXDEV);
}

/* Whether a removal, or a clone that may have been cancelled, can have inodes in the volume. */
static bool may_have_detached(const struct inode *volume)
{
	bool orphans = false; /* they stay charged to the removal */

	for (const struct inode *in = W->inos; in <= W->inos + W->volumes.last_index; in++)
		orphans |= in->exists && !in->nlink;
	for (struct inode *in = W->inos; in <= W->inos + W->volumes.last_index; in++)
		if (in->container_in && (in->n_ents || orphans) && volume_of(in) == volume)
			return true;
	for (unsigned i = 0; i < W->volumes.n_clones; i++)
		if (volume_of(inode_of(W->volumes.clones[i].dir)) == volume)
			return true;
	return false;
}

void volumes_may_rmdir(const struct inode *dir, struct errs *e)
{
	if (dir->n_snapshots)
		err(e, ENOTEMPTY);
	for (unsigned i = 0; dir->is_volume && i < W->volumes.n_trash; i++) {
		const uint64_t volume = W->volumes.trash[i].volume;

		if (trash_reaches(volume, dir->ino) && (!trash_heir(dir) || W->volumes.reshaped)) {
			maybe(e, ENOTEMPTY); /* or the entry is dropped by the same log entry */
			break;
		}
	}
	if (dir->is_volume && dir->trash_on && may_have_detached(dir))
		maybe(e, ENOTEMPTY);
	if (dir->is_volume || W->volumes.reshaped)
		maybe(e, EBUSY);
}

/* ---- snapshots ---- */

const struct snapshot *snapshot_of(uint64_t ino, const struct frozen **ret_tree, unsigned *ret_node)
{
	for (unsigned i = 0; cfs_ino_is_view(ino) && i < W->volumes.n_snapshots; i++) {
		const struct snapshot *s = W->volumes.snapshots[i];
		const struct frozen *tree = &s->tree;
		int node;

		if (s->deleted || s->slot != cfs_ino_slot(ino))
			continue;
		node = frozen_find(tree, cfs_ino_live(ino));
		if (node < 0) {
			tree = &s->volume;
			node = frozen_find(tree, cfs_ino_live(ino));
		}
		if (node < 0 || (tree == &s->volume && tree->nodes[node].stub))
			continue;
		*ret_tree = tree;
		*ret_node = (unsigned)node;
		return s;
	}
	return NULL;
}

static struct snapshot *snapshot_named(uint64_t dir, const char *name)
{
	for (unsigned i = 0; i < W->volumes.n_snapshots; i++) {
		struct snapshot *s = W->volumes.snapshots[i];

		if (!s->deleted && s->dir == dir && !strcmp(s->name, name))
			return s;
	}
	return NULL;
}

void snapshot_free_name(uint64_t dir, char name[SNAPSHOT_NAME_BYTES])
{
	const size_t stem = strlen(name);

	for (unsigned n = 2; snapshot_named(dir, name); n++)
		snprintf(name + stem, SNAPSHOT_NAME_BYTES - stem, "~%u", n);
}

/*
 * A copy has all that any client had written or completed when it was requested. Only what was moved
 * into the tree after that may be older.
 */
static void check_complete(const struct apply *a, const struct frozen *tree, uint64_t from)
{
	bool *moved = xcalloc(tree->n);

	for (unsigned i = 0; from && i < tree->n; i++) {
		const struct frozen_node *node = &tree->nodes[i];
		const struct inode *in = inode_of(node->ino);
		const uint64_t bytes[4] = { node->size,
					    node->data ? bytes_hash(node->data, node->size) : 0 };

		moved[i] |= i && (in->moved_ns >= from || in->is_volume);
		for (unsigned name = 0; name < NAMES; name++)
			moved[node->ents[name]] |= node->ents[name] && moved[i];
		if (moved[i])
			continue;
		check_read(READ_ATTR, node->ino, 0, from);
		if (S_ISREG(node->mode) && !hist_match(&in->bytes, from, now(), 3, bytes))
			fail("entry %" PRIu64 ": a copy lacks data of inode %" PRIu64
			     " from before %" PRIu64,
			     a->index, in->ino, from);
		if (S_ISREG(node->mode) && in->flushed_ns > from)
			volumes_count(EV_SNAPSHOT_DIRTY);
	}
	free(moved);
}

/* Only snapshots of different volumes, and without stubs, may share a slot. */
static void note_slot(const struct apply *a, struct snapshot *s)
{
	const struct inode *volume = volume_of(inode_of(s->dir));

	for (unsigned i = 0; i < W->volumes.n_snapshots; i++) {
		const struct snapshot *other = W->volumes.snapshots[i];

		if (other->slot != s->slot)
			continue;
		if (other->deleted) {
			if (!s->volume.n)
				s->volume = frozen_take_volume(a, volume->ino);
			continue;
		}
		if (volume_of(inode_of(other->dir)) == volume || frozen_has_stub(&s->tree, 0) ||
		    frozen_has_stub(&other->tree, 0))
			fail("entry %" PRIu64 ": the slot %u cannot be shared", a->index, s->slot);
		volumes_count(EV_SHARED_SLOT);
	}
}

struct snapshot *snapshot_take(const struct apply *a, struct inode *dir, const char *name,
			       uint64_t from_ns)
{
	const uint64_t root = state_lookup(a->m, cfs_ino_in_slot(dir->ino, CFS_SLOT_SNAPDIR), name);
	struct volumes *v = &W->volumes;
	struct snapshot *s = xcalloc(sizeof(*s));

	*s = (struct snapshot){ .dir = dir->ino,
				.slot = cfs_ino_slot(root),
				.epoch = cfs_meta_epoch_of(a->m, root),
				.requested_ns = from_ns,
				.taken_ns = now(),
				.tree = frozen_take(a, dir->ino) };
	snprintf(s->name, sizeof(s->name), "%s", name);
	if (!s->slot)
		fail("entry %" PRIu64 ": the new snapshot is not in its .snap", a->index);
	trace("  snapshot %u of %" PRIu64 " has %u inodes", s->slot, dir->ino, s->tree.n);
	check_complete(a, &s->tree, from_ns);
	note_slot(a, s);
	dir->n_snapshots++;
	v->snapshots = xrealloc(v->snapshots, (v->n_snapshots + 1) * sizeof(struct snapshot *));
	v->snapshots[v->n_snapshots++] = s;
	return s;
}

static void make_snapshot(const struct apply *a, struct errs *e)
{
	const struct cfs_mknode_req *req = (const void *)a->body;
	const char *name = name_text((unsigned)name_index((const char *)(req + 1), 2));
	struct inode *dir = attached_dir(e, cfs_ino_live(cfs_le64_to_cpu(req->dir)));

	if (dir && snapshot_named(dir->ino, name))
		err(e, EEXIST);
	if (W->volumes.converting || W->volumes.reshaped)
		maybe(e, EBUSY);
	if (!dir || e->n || a->status)
		return;
	cover_begin(snapshot_take(a, dir, name, requested_ns(a)));
	volumes_count(EV_SNAPSHOT);
}

void snapshot_delete(struct snapshot *s)
{
	trace("  snapshot %u of %" PRIu64 " is deleted", s->slot, s->dir);
	s->deleted = true;
	s->covering |= s->n_visited != 0;
	inode_of(s->dir)->n_snapshots--;
}

/* All are an administrator's. An older client cannot delete those of rules and covers. */
static bool may_delete(const struct snapshot *s, enum cfs_snap_caller caller)
{
	return caller == CFS_SNAP_BY_ROOT ||
	       (caller == CFS_SNAP_BY_UNKNOWN && !s->scheduled && !s->original);
}

static void delete_snapshot(const struct apply *a, struct errs *e)
{
	const struct cfs_unlink_req *req = (const void *)a->body;
	char name[SNAPSHOT_NAME_BYTES] = "";
	struct snapshot *s;

	memcpy(name, req + 1, cfs_min(sizeof(name) - 1, (size_t)cfs_le32_to_cpu(req->name_len)));
	s = snapshot_named(cfs_ino_live(cfs_le64_to_cpu(req->dir)), name);
	if (!s)
		err(e, ENOENT);
	else if (!may_delete(s, (enum cfs_snap_caller)req->pad[0]))
		err(e, EPERM);
	if (!s || a->status)
		return;
	if (!a->rec->session && !s->scheduled)
		fail("entry %" PRIu64 ": the leader deletes a user's snapshot", a->index);
	snapshot_delete(s);
}

void volumes_snapdir(struct apply *a, struct errs *e)
{
	(cfs_le16_to_cpu(a->rec->opcode) == CFS_OP_MKNODE ? make_snapshot : delete_snapshot)(a, e);
}

static void take_scheduled(const struct apply *a)
{
	const struct cfs_scheduled *req = (const void *)a->body;
	const time_t due = (time_t)cfs_le64_to_cpu(req->due_s);
	struct inode *dir = inode_of(cfs_le64_to_cpu(req->dir));
	char name[SNAPSHOT_NAME_BYTES];
	struct snapshot *taken;
	unsigned kept = 0;
	struct tm tm;

	strftime(name, sizeof(name), "auto-1s-%Y%m%dT%H%M%SZ", gmtime_r(&due, &tm));
	snapshot_free_name(dir->ino, name);
	for (unsigned i = 0; i < W->volumes.n_snapshots; i++) {
		const struct snapshot *s = W->volumes.snapshots[i];

		kept += s->dir == dir->ino && s->scheduled && !s->deleted;
	}
	/* An outage postpones an expiry, and so does the pass that a new leader waits for. */
	if (kept > SCHEDULE_KEEP_MAX + 2 || !dir->has_schedule)
		fail("entry %" PRIu64 ": a snapshot of %" PRIu64 " is not due", a->index, dir->ino);
	taken = snapshot_take(a, dir, name, 0);
	taken->scheduled = true;
	cover_begin(taken);
	volumes_count(EV_SCHEDULED);
}

/* ---- volumes and removals ---- */

static void make_volume(const struct apply *a, struct errs *e, struct inode *dir)
{
	struct volumes *v = &W->volumes;

	if (v->stepped && v->converting == dir->ino && !a->status) { /* that step has undone it */
		dir->is_volume = false;
		v->converting = 0;
	}
	maybe(e, EBUSY);
	if (v->n_snapshots || v->n_clones)
		maybe(e, ETXTBSY);
	if (dir->is_volume)
		err(e, EEXIST);
	else if (v->reshaped)
		maybe(e, EEXIST);
	if (e->n || a->status)
		return;
	dir->trash_on = volume_of(dir)->trash_on;
	dir->trash_seconds = volume_of(dir)->trash_seconds;
	dir->is_volume = v->reshaped = true;
	dir->volume_ns = now();
	if (dir->n_ents)
		v->converting = dir->ino;
}

void volumes_made_dir(const struct apply *a, struct inode *dir, struct inode *in)
{
	const struct inode *outer;

	if (!dir->auto_volumes || is_detached(dir))
		return;
	outer = volume_of(dir);
	if (dir->depth > 1 && !in->auto_volumes) {
		in->auto_volumes = true;
		in->depth = dir->depth - 1;
	}
	if (dir->depth == 1)
		volumes_count(EV_SPREAD);
	in->is_volume = true;
	in->volume_ns = now();
	in->trash_on = outer->trash_on;
	in->trash_seconds = outer->trash_seconds;
	if (W->volumes.converting || W->volumes.reshaped) { /* it may inherit from either volume */
		in->trash_on = trash_is_on(a->m, in->ino);
		in->trash_seconds = 0;
	}
}

static void convert_step(const struct apply *a)
{
	struct volumes *v = &W->volumes;
	struct cfs_attr attr;

	v->stepped = true;
	if (!v->converting || cfs_meta_volumes(a->m)->converting == v->converting)
		return;
	if (!cfs_meta_getattr(a->m, v->converting, &attr) && attr.nlink)
		inode_of(v->converting)->is_volume = cfs_le32_to_cpu(attr.flags) & CFS_IF_VOLUME;
	volumes_count(inode_of(v->converting)->is_volume ? EV_CONVERTED : EV_UNDONE);
	v->converting = 0;
	v->reshaped = true;
}

static void may_remove_tree(const struct inode *top, struct errs *e)
{
	bool snapshots = false, volumes = false;

	for (const struct inode *in = W->inos; in <= W->inos + W->volumes.last_index; in++) {
		const struct inode *at =
			in->nlink && (in->n_snapshots || in->is_volume) ? in : NULL;

		while (at && at != top && !at->container_in)
			at = dir_above(at);
		snapshots |= at == top && in->n_snapshots;
		volumes |= at == top && in->is_volume && in != top;
	}
	if (snapshots || (top->is_volume && top->trash_on))
		err(e, ENOTEMPTY);
	if (volumes)
		err(e, EBUSY);
	if (top->is_volume)
		maybe(e, ENOTEMPTY);
	if (W->volumes.features & USE_VOLUMES)
		maybe(e, EBUSY);
}

static void remove_tree(const struct apply *a, struct errs *e, struct inode *dir, unsigned name)
{
	struct inode *top = inode_of(dir->ents[name]), *container;

	if (top)
		may_remove_tree(top, e);
	else
		err(e, ENOENT);
	if (!top || e->n || a->status)
		return;
	container = inode_of(cfs_get_le64(a->rep));
	container->container_in = dir->ino;
	container->dotdot = CFS_INO_ROOT;
	set_ent(dir, name, 0);
	set_ent(container, name, top->ino);
	if (S_ISDIR(top->mode)) {
		dir->nlink--;
		top->dotdot = container->ino;
	} else if (top->parent) {
		top->parent = container->ino;
	}
	volumes_touch(a, dir->ino);
	volumes_touch(a, top->ino);
	volumes_count(EV_REMOVED);
}

static void unlink_removed(struct apply *a)
{
	const struct cfs_unlink_req *req = (const void *)a->body;
	const int name = name_index((const char *)(req + 1), cfs_le32_to_cpu(req->name_len));
	struct inode *dir = inode_of(cfs_le64_to_cpu(req->dir)), *in;

	if (!dir || (!dir->born && !dir->container_in)) /* of a cancelled clone */
		return;
	in = name < 0 ? NULL : inode_of(dir->ents[name]);
	if (!in || in->n_ents || !is_detached(dir)) {
		fail("entry %" PRIu64 ": the leader unlinks in %" PRIu64 " what nobody removed",
		     a->index, dir->ino);
		return;
	}
	set_ent(dir, (unsigned)name, 0);
	lose(a, dir, in, (unsigned)name);
	volumes_touch(a, dir->ino);
	volumes_touch(a, in->ino);
}

/* ---- clones ---- */

static void start_clone(const struct apply *a, struct errs *e, const struct inode *dir)
{
	const uint64_t source =
		cfs_le64_to_cpu(((const struct cfs_volume_req *)(const void *)a->body)->source);
	const struct inode *in = inode_of(source);
	struct clone clone = { .dir = dir->ino };
	struct volumes *v = &W->volumes;

	clone.source = snapshot_of(source, &clone.tree, &clone.top);
	if (clone.source && frozen_has_stub(clone.tree, clone.top))
		err(e, EXDEV);
	if (!clone.source && (!in || !in->exists || !in->nlink))
		err(e, ENOENT);
	if (v->features & USE_VOLUMES)
		maybe(e, EBUSY), maybe(e, EXDEV);
	if (e->n || a->status)
		return;
	clone.id = cfs_get_le64(a->rep);
	if (!clone.source) {
		clone.own = frozen_take(a, source);
		check_complete(a, &clone.own, requested_ns(a));
	}
	v->clones = xrealloc(v->clones, (v->n_clones + 1) * sizeof(clone));
	v->clones[v->n_clones++] = clone;
}

static struct clone *running_clone(uint64_t id)
{
	for (unsigned i = 0; i < W->volumes.n_clones; i++)
		if (W->volumes.clones[i].id == id && !W->volumes.clones[i].ended)
			return &W->volumes.clones[i];
	return NULL;
}

/* Cancels it if @dir is NULL. */
static void end_clone(struct apply *a, struct errs *e, uint64_t id, struct inode *dir, int name)
{
	struct clone *clone = running_clone(id);

	if (!clone)
		err(e, ENOENT);
	if (dir)
		maybe(e, EBUSY);
	if (dir && dir->ents[name])
		err(e, EEXIST);
	if (!clone || e->n || a->status)
		return;
	clone->ended = true;
	if (!dir)
		return;
	frozen_adopt(a, clone->source ? clone->tree : &clone->own, clone->top, dir, (unsigned)name);
	volumes_count(EV_CLONED);
}

/* ---- records ---- */

static bool is_settable(const struct apply *a, struct errs *e, const struct inode *root)
{
	if (!root->is_volume)
		err(e, EINVAL);
	else if (root->ino == W->volumes.converting)
		err(e, EBUSY), err(e, EINVAL); /* the latter while that is undone */
	if (W->volumes.reshaped)
		maybe(e, EBUSY);
	return !e->n && !a->status;
}

static void set_schedule(const struct apply *a, struct errs *e, struct inode *dir, bool on)
{
	if (!on && !dir->has_schedule)
		err(e, ENOENT);
	if (!a->status)
		dir->has_schedule = on;
}

static void set_trash(struct inode *root, uint64_t seconds)
{
	root->trash_on = seconds;
	if (seconds)
		root->trash_seconds = cfs_min(seconds, root->trash_seconds ?: seconds);
}

static void inherit(const struct apply *a)
{
	struct cfs_inheritance record;

	cfs_words_convert(&record, a->body, sizeof(record));
	if (!record.dir || record.heritage.undecided)
		return;
	struct inode *heir = inode_of(record.dir);

	if (!heir->owns_trash)
		set_trash(heir, record.heritage.trash_seconds);
	cfs_state_reached("volumes: inherited settings", 1);
}

void volumes_control(struct apply *a, struct errs *e)
{
	const struct cfs_volume_req *req = (const void *)a->body;
	const enum cfs_volume_action action = cfs_le32_to_cpu(req->action);
	const int name = name_index((const char *)(req + 1), cfs_le32_to_cpu(req->name_len));
	const union cfs_volume_args args = cfs_volume_args_convert(req->args);
	const uint64_t seconds = args.trash.keep_s;
	struct inode *dir;

	trace("  action %u in %" PRIu64 ", name %d, source %" PRIx64, action,
	      cfs_le64_to_cpu(req->ino), name, cfs_le64_to_cpu(req->source));
	if (action == CFS_CONTROL_CLONE_CANCEL) {
		end_clone(a, e, args.clone.job, NULL, name);
		return;
	}
	dir = attached_dir(e, cfs_le64_to_cpu(req->ino));
	switch (dir ? action : CFS_QUERY_TOTALS) {
	case CFS_CONTROL_VOLUME:
		make_volume(a, e, dir);
		break;
	case CFS_CONTROL_AUTO_VOLUMES:
		dir->auto_volumes = req->args.auto_volumes.enable;
		dir->depth = 0;
		volumes_touch(a, dir->ino);
		break;
	case CFS_CONTROL_AUTO_DEPTH:
		dir->auto_volumes = true;
		dir->depth = (unsigned)args.auto_depth.depth;
		volumes_touch(a, dir->ino);
		break;
	case CFS_CONTROL_LIMIT_DIR:
		limit_set(dir, CFS_LIMIT_DIR, req);
		break;
	case CFS_CONTROL_LIMIT_USER:
	case CFS_CONTROL_LIMIT_GROUP:
		if (is_settable(a, e, dir))
			limit_set(dir,
				  action == CFS_CONTROL_LIMIT_USER ? CFS_LIMIT_USER :
								     CFS_LIMIT_GROUP,
				  req);
		break;
	case CFS_CONTROL_TRASH:
		if (!is_settable(a, e, dir))
			break;
		set_trash(dir, seconds);
		dir->owns_trash = true;
		break;
	case CFS_CONTROL_SCHEDULE:
		set_schedule(a, e, dir, req->args.schedule.keep);
		break;
	case CFS_CONTROL_REMOVE:
		remove_tree(a, e, dir, (unsigned)name);
		break;
	case CFS_CONTROL_CLONE:
		start_clone(a, e, dir);
		break;
	case CFS_CONTROL_CLONE_FINISH:
		end_clone(a, e, args.clone.job, dir, name);
		break;
	case CFS_CONTROL_UNDELETE:
		trash_undelete(a, e, dir, name);
		break;
	case CFS_CONTROL_TRASH_DROP:
		maybe(e, ENOENT);
		trash_drop(dir, args.trash_drop.entry);
		break;
	default:
		break;
	}
}

static void step(struct apply *a)
{
	const struct cfs_step *body = (const void *)a->body;
	const uint64_t kind = cfs_le64_to_cpu(body->kind), id = cfs_le64_to_cpu(body->id);
	struct errs unused = { 0 };

	trace("  #%" PRIu64 " step %" PRIu64 " of %" PRIu64, a->index, kind, id);
	if (kind == CFS_STEP_CONVERT)
		convert_step(a);
	else if (kind == CFS_STEP_FAIL && !body->value)
		end_clone(a, &unused, id, NULL, -1);
	else if (kind == CFS_STEP_EXPIRE || kind == CFS_STEP_TRASH_AGE)
		trash_expire(a, id, cfs_le64_to_cpu(body->value), kind == CFS_STEP_EXPIRE);
	else if (kind >= CFS_STEP_TRASH_DATA && kind <= CFS_STEP_TRASH_UPKEEP)
		trash_expire_early(a, kind != CFS_STEP_TRASH_UPKEEP);
}

bool volumes_leader_record(struct apply *a)
{
	const uint16_t opcode = cfs_le16_to_cpu(a->rec->opcode);
	struct errs unused = { 0 };

	if (W->volumes.on)
		limits_record(a);
	if (opcode != CFS_LOG_STEP && opcode != CFS_LOG_UNLINK && opcode != CFS_LOG_SNAPSHOT &&
	    opcode != CFS_LOG_COVER && opcode != CFS_LOG_INHERIT)
		return false;
	if (a->status)
		return true;
	if (opcode == CFS_LOG_STEP)
		step(a);
	else if (opcode == CFS_LOG_COVER)
		cover_record(a);
	else if (opcode == CFS_LOG_INHERIT)
		inherit(a);
	else if (opcode == CFS_LOG_SNAPSHOT)
		take_scheduled(a);
	else if (cfs_ino_is_view(cfs_get_le64(a->body)))
		delete_snapshot(a, &unused);
	else
		unlink_removed(a);
	return true;
}

/* ---- comparing ---- */

static void compare_snapshots(struct cfs_meta *m)
{
	for (unsigned i = 0; i < W->volumes.n_snapshots && !W->failed; i++) {
		const struct snapshot *s = W->volumes.snapshots[i];

		if (!s->deleted)
			frozen_compare(m, &s->tree, s->slot);
	}
}

static void on_finding(void *arg, const char *finding)
{
	fail("entry %" PRIu64 ": the state is not sound: %s", *(const uint64_t *)arg, finding);
}

void volumes_entry_applied(struct cfs_meta *m, uint64_t index)
{
	struct volumes *v = &W->volumes;

	while (v->n_touched && !W->failed) {
		struct inode *in = inode_of(v->touched[--v->n_touched]);

		if (!in->born)
			continue;
		compare_inode(m, in, index);
		note_attr(in);
		live_compare(m, in);
	}
	trash_compare(m);
	limits_compare(m);
	v->reshaped = v->stepped = v->unadmitted = false;
	if (index % COMPARE_EVERY == 0) {
		compare_snapshots(m);
		recount(m);
	}
	if (index % CHECK_EVERY == 0 && cfs_meta_check(m, false, on_finding, &index))
		fail("entry %" PRIu64 ": the state cannot be checked", index);
}

void volumes_compare(struct cfs_meta *m)
{
	for (uint64_t i = CFS_INO_ROOT; i <= W->volumes.last_index && !W->failed; i++)
		live_compare(m, &W->inos[i]);
	compare_snapshots(m);
	trash_compare(m);
	recount(m);
}
