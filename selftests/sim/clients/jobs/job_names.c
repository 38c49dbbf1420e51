// SPDX-License-Identifier: MIT
/*
 * job_names.c - creates, renames and removes entries. One process changes each group of names, so
 * every call must succeed, and one that is applied twice fails. All mounts look the names up.
 */
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define GROUPS_MAX 1024u
#define RECENT_GROUPS 6u
#define NAMES 3u
#define CALLS_MAX 24u
#define CHECKPOINTS_MAX 16u
#define CHECKPOINT_NS (2 * SECOND) /* It lets a storm end. */
#define PROBES_MAX 400u /* They are more than a small cache holds. */

static struct group {
	const struct mount *mount;
	uint64_t parent; /* of a directory that is named like the first entry; 0: a common one */
	uint64_t dir, begin_ns;
	bool of_dirs;
	bool is_final; /* its job has ended */
	char names[NAMES][NAME_BYTES];
	uint64_t inos[NAMES];
	struct history histories[NAMES];
} groups[GROUPS_MAX];
static unsigned n_groups;

static bool may_have_lost_changes(const struct group *group)
{
	return group->mount->nowsync && was_cut_off(group->mount, group->begin_ns);
}

static bool group_succeeded(const struct process *p, const struct group *group, int err)
{
	if (may_have_lost_changes(group) &&
	    (err == ENOENT || err == ESTALE || err == EEXIST || err == EIO))
		return false;
	return succeeded(p, err, group->names[0]);
}

/* Whether another mount has begun and finished a change during the lookup. */
static bool is_overtaken(const struct history *history, const struct observation *seen)
{
	const struct change *change = history->newest;

	return change && change->mount != current->mount && change->begin_ns > seen->begin_ns &&
	       change->end_ns < seen->end_ns;
}

static bool look_up(struct process *p, const struct group *group, unsigned i)
{
	struct observation seen = { .begin_ns = now() };
	uint64_t ino;

	if (group->parent) {
		const int err = sys_lookup(p, group->parent, group->names[0], &ino);

		if (!group_succeeded(p, group, !err && ino != group->dir ? ENOENT : err))
			return false;
	}
	if (!group_succeeded(p, group, sys_lookup(p, group->dir, group->names[i], &ino)))
		return false;
	seen.end_ns = now();
	history_check(&group->histories[i], &seen, ino, group->names[i], i);
	if (ino != group->inos[i] && is_overtaken(&group->histories[i], &seen))
		reach(SAW_OVERTAKEN_LOOKUP);
	return ino == group->inos[i];
}

static void begin_change(struct group *group, unsigned i, uint64_t ino)
{
	trace("sets %s to inode %" PRId64, group->names[i], (int64_t)ino);
	history_add(&group->histories[i], ino, true);
	group->inos[i] = ino;
}

static bool end_change(const struct process *p, const struct group *group, unsigned i, int err)
{
	struct change *change = group->histories[i].newest;

	change->value = group->inos[i];
	change_end(change, err, p->dying);
	if (!p->mount->nowsync)
		change->stored_ns = now();
	return group_succeeded(p, group, err);
}

static bool create_entry(struct process *p, struct group *group, unsigned i)
{
	struct open_file file;
	int err;

	begin_change(group, i, ANY_VALUE);
	if (group->of_dirs)
		return end_change(p, group, i,
				  sys_mkdir(p, group->dir, group->names[i], &group->inos[i]));
	err = sys_create(p, group->dir, group->names[i], &file);
	if (!err)
		group->inos[i] = file.inode->ino;
	return end_change(p, group, i, err) && group_succeeded(p, group, sys_close(&file));
}

static bool change_entry(struct process *p, struct group *group)
{
	const unsigned from = pick(NAMES), to = pick(NAMES);
	int err;

	if (!look_up(p, group, from) || !look_up(p, group, to))
		return false;
	if (!group->inos[from])
		return create_entry(p, group, from);
	if (from == to) {
		begin_change(group, from, 0);
		return end_change(p, group, from,
				  sys_remove(p, group->dir, group->names[from], group->of_dirs));
	}
	begin_change(group, to, group->inos[from]);
	begin_change(group, from, 0);
	err = sys_rename(p, group->dir, group->names[from], group->dir, group->names[to], 0);
	if (may_have_lost_changes(group)) /* so the source may have been an earlier inode */
		group->inos[to] = ANY_VALUE;
	end_change(p, group, to, err);
	return end_change(p, group, from, err);
}

/* A new directory is likely to be delegated to a `nowsync` mount. NULL after an error. */
static struct group *add_group(struct process *p, uint64_t dir, bool may_nest)
{
	static unsigned last_number;
	struct group group = { .mount = p->mount, .dir = dir, .begin_ns = now() };

	last_number++;
	group.of_dirs = one_in(4);
	for (unsigned i = 0; i < NAMES; i++)
		snprintf(group.names[i], NAME_BYTES, "name%u.%u", last_number, i);
	group.parent = may_nest && one_in(2) ? group.dir : 0;
	if (group.parent &&
	    !succeeded(p, sys_mkdir(p, group.dir, group.names[0], &group.dir), group.names[0]))
		return NULL;
	if (n_groups == GROUPS_MAX)
		return NULL;
	groups[n_groups] = group;
	return &groups[n_groups++];
}

static const struct group *pick_recent(void)
{
	return &groups[n_groups - 1 - pick(cfs_min(n_groups, RECENT_GROUPS))];
}

/* The second lookup shows what the first has left in the caches. */
static void look_up_twice(struct process *p, const struct group *group, unsigned i)
{
	look_up(p, group, i);
	if (!p->dying)
		look_up(p, group, i);
}

static bool has_changed_since(const struct history *history, uint64_t since_ns)
{
	for (const struct change *c = history->newest; c; c = c->older)
		if (c->end_ns >= since_ns || !c->accepted)
			return true;
	return false;
}

/* Until another mount's lookup, a directory may exist only as an intent of its `nowsync` mount. */
static bool find_directory(struct process *p, const struct group *group)
{
	uint64_t ino;
	int err;

	if (group->mount == p->mount || !group->mount->nowsync)
		return true;
	err = sys_lookup(p, group->parent, group->names[0], &ino);
	return group_succeeded(p, group, !err && ino != group->dir ? ENOENT : err);
}

/* An entry that changes meanwhile may be missing, or be listed again. */
static void check_listing(struct process *p, const struct group *group)
{
	struct observation seen = { .begin_ns = now() };
	struct listed listed;

	if (!find_directory(p, group) ||
	    !group_succeeded(p, group, sys_list(p, group->dir, &listed)))
		return;
	seen.end_ns = now();
	for (unsigned i = 0; i < NAMES && !may_have_lost_changes(group); i++) {
		const struct history *history = &group->histories[i];
		unsigned count = 0;

		for (const struct listed_entry *e = listed.entries; e < listed.entries + listed.n;
		     e++) {
			if (strcmp(e->name, group->names[i]) != 0)
				continue;
			history_check(history, &seen, e->ino, e->name, i);
			count++;
		}
		if (has_changed_since(history, seen.begin_ns))
			continue;
		if (count > 1)
			fail("%s is listed %u times", group->names[i], count);
		if (!count && listed.n < LISTED_MAX)
			history_check(history, &seen, 0, group->names[i], i);
		reach(SAW_CHECKED_LISTING);
	}
}

static void look_up_recent(struct process *p)
{
	const struct group *group = pick_recent();

	if (uses(USE_RARE_CALLS) && group->parent && one_in(3))
		check_listing(p, group);
	else
		look_up_twice(p, group, pick(NAMES));
}

void job_names(struct process *p)
{
	struct group *group = add_group(p, tree.dirs[pick(DIRS)], true);

	if (!group)
		return;
	for (unsigned n = 1 + pick(CALLS_MAX); n && think(p); n--) {
		if (one_in(3))
			look_up_recent(p);
		else if (!change_entry(p, group))
			break;
	}
	group->is_final = true;
}

/* Other processes may add groups meanwhile. */
static void look_up_all_recent(struct process *p)
{
	const unsigned end = n_groups;

	for (unsigned i = end - cfs_min(end, RECENT_GROUPS); i < end; i++)
		for (unsigned name = 0; name < NAMES && !p->dying; name++)
			look_up(p, &groups[i], name);
}

/* All mounts cache each other's names in one directory, and change their own at the same instant. */
void job_checkpoints(struct process *p)
{
	struct group *group = add_group(p, tree.dirs[world.seed / 8 % DIRS], false);

	if (!group)
		return;
	for (unsigned n = CHECKPOINTS_MAX; n && think(p); n--) {
		await_period(CHECKPOINT_NS);
		task_sleep(between(0, one_in(4) ? MS : 50 * US));
		if (!change_entry(p, group))
			break;
		look_up_all_recent(p);
		task_sleep(CHECKPOINT_NS * 3 / 4);
		look_up_all_recent(p);
	}
	group->is_final = true;
}

/* Looks up a name that never exists. Returns true if the client has answered from its cache. */
static bool probe(struct process *p, const struct group *group, unsigned number)
{
	const uint64_t *hits = &p->mount->client->n.dc_negative;
	const uint64_t earlier_hits = *hits;
	char name[NAME_BYTES];
	uint64_t ino;

	snprintf(name, sizeof(name), "absent%u", number);
	if (!group_succeeded(p, group, sys_lookup(p, group->dir, name, &ino)))
		return false;
	if (ino)
		fail("%s is inode %" PRIu64, name, ino);
	return *hits != earlier_hits && !p->dying;
}

/* Lists a directory, and fills the cache with absent names for as long as the listing answers. */
void job_search(struct process *p)
{
	const struct group *group = n_groups ? pick_recent() : NULL;
	struct listed listed;
	unsigned n = 0;

	if (group && group->parent && find_directory(p, group) &&
	    group_succeeded(p, group, sys_list(p, group->dir, &listed))) {
		while (n < PROBES_MAX && probe(p, group, n))
			n++;
		if (n && n < PROBES_MAX && group->is_final)
			reach(SAW_EVICTED_ENTRY);
		for (unsigned i = 0; i < NAMES && !p->dying; i++)
			look_up(p, group, i);
	}
	if (!world.ending)
		task_sleep(between(0, 30 * SECOND));
}

void watch_name(struct process *p)
{
	const struct group *group = n_groups ? pick_recent() : NULL;
	const unsigned i = pick(NAMES);
	struct watch watch = watch_begin();

	while (group && watch_continues(p, &watch)) {
		look_up_twice(p, group, i);
		if (group->is_final && one_in(4))
			return;
	}
}

void check_names(struct process *p)
{
	for (unsigned i = 0; i < n_groups * NAMES; i++)
		look_up(p, &groups[i / NAMES], i % NAMES);
}
