// SPDX-License-Identifier: MIT
/* name_calls.c - calls on names that come and go. */
#include "selftests/sim/clients/races/races.h"

static struct race_name {
	const char *text;
	struct history inos;
	bool exists, is_changing;
	uint64_t removed_ns; /* when its latest removal returned; NEVER during one */
} names[] = { { .text = "a" }, { .text = "b" } };

static void check(const struct race_name *name, uint64_t begin_ns, uint64_t ino)
{
	history_check(&name->inos, &(struct observation){ begin_ns, now(), SEEN_LIVE }, ino,
		      name->text, 0);
}

void race_stat_name(void)
{
	const struct race_name *name = &names[pick(CFS_ARRAY_SIZE(names))];
	const uint64_t begin_ns = now();
	struct fuse_attr attr;
	const int err = lx_stat(name->text, &attr);

	if (err == -ESTALE && name->removed_ns >= begin_ns)
		return;
	if (err != -ENOENT)
		race_expect(err, "stat", name->text);
	check(name, begin_ns, err ? 0 : attr.ino);
}

void race_change_name(void)
{
	struct race_name *name = &names[pick(CFS_ARRAY_SIZE(names))];
	struct change *change;

	if (name->is_changing)
		return;
	name->is_changing = true;
	change = history_add(&name->inos, name->exists ? 0 : ANY_VALUE, false);
	trace("%s %s", name->exists ? "removes" : "creates", name->text);
	if (name->exists) {
		name->removed_ns = NEVER;
		race_expect(lx_unlink(name->text), "unlink", name->text);
		name->removed_ns = now();
	} else {
		race_expect(lx_create(name->text, &change->value), "create", name->text);
	}
	change_end(change, 0, false);
	name->exists = !name->exists;
	name->is_changing = false;
}

static uint64_t find_listed(const struct lx_listing *listing, const char *name)
{
	for (unsigned i = 0; i < listing->n; i++)
		if (!strcmp(listing->entries[i].name, name))
			return listing->entries[i].ino;
	return 0;
}

uint64_t race_list(const char *name)
{
	const uint64_t begin_ns = now();
	struct lx_listing listing;

	race_expect(lx_list(&listing), "readdir", "/");
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(names); i++)
		check(&names[i], begin_ns, find_listed(&listing, names[i].text));
	return find_listed(&listing, name);
}
