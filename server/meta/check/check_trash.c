// SPDX-License-Identifier: MIT
/* check_trash.c - checks the records of volume/trash.h against the trash entries. */
#include "server/meta/check/check_i.h"
#include "server/meta/volume/trash_i.h"

#include <inttypes.h>

static int pair_of(const struct cfs_ck_iter *it, uint64_t *ret_first, uint64_t *ret_second)
{
	if (it->key.mv_size != CFS_KEY_ID_LEN + sizeof(uint64_t))
		return -EUCLEAN;
	*ret_first = cfs_key_get_u64(it->k.b, 1);
	*ret_second = cfs_key_get_u64(it->k.b, CFS_KEY_ID_LEN);
	return 0;
}

/* Compares a usage, which may be absent, with its entries. */
static int recount(struct cfs_ck *c, uint64_t uid, uint64_t scope)
{
	struct cfs_trash_usage have, want;
	struct cfs_trash_info info;
	MDB_val v;
	int rc = cfs_ms_optional(
		cfs_ms_trash_pair(c->t, CFS_KEY_TRASH_USAGE, uid, scope, &have, sizeof(have)));

	want = have;
	want.entries = want.data_bytes = want.state_bytes = 0;
	for (uint64_t id = 0;
	     !rc && !(rc = cfs_ms_next_pair(c->t, CFS_KEY_TRASH_INFO, uid, &id, &v)); id++) {
		rc = cfs_ms_trash_info_decode(&v, &info);
		if (rc || !cfs_trash_in_scope(&info, scope))
			continue;
		want.first_id = scope ? cfs_min(want.first_id, id) : want.first_id;
		want.entries++;
		want.data_bytes += info.data_bytes;
		want.state_bytes += info.state_bytes;
	}
	if (rc >= 0)
		rc = cfs_ms_trash_pair(c->t, CFS_KEY_TRASH_EXCESS, uid, scope, &info, 0);
	if (rc < 0 || (!memcmp(&have, &want, sizeof(have)) && !rc == cfs_trash_exceeds(&want)))
		return cfs_ms_optional(rc);
	cfs_ck_say(c, "user %" PRIu64 ": the usage of the trash is wrong", uid);
	return c->repair ? cfs_ms_trash_usage_put(c->t, uid, scope, &want) : 0;
}

static int check_usage(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	uint64_t uid, scope;
	const int rc = pair_of(it, &uid, &scope);

	return rc ? rc : recount(c, uid, scope);
}

static int check_info(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	struct cfs_trash_entry entry;
	struct cfs_trash_info info;
	uint64_t uid, id;
	int rc = pair_of(it, &uid, &id);

	if (!rc)
		rc = cfs_ms_trash_info_decode(&it->v, &info);
	if (!rc)
		rc = cfs_ms_trash_pair(c->t, CFS_KEY_TRASH, info.volume, id, &entry, sizeof(entry));
	if (rc < 0 || (!rc && entry.uid == uid))
		return rc;
	cfs_ck_say(c, "user %" PRIu64 ": the trash entry %" PRIu64 " is missing", uid, id);
	return cfs_ck_iter_del(c, it);
}

static int expect_usage(struct cfs_ck *c, uint64_t uid, uint64_t scope)
{
	struct cfs_trash_usage usage;
	const struct cfs_trash_usage placeholder = { .entries = 1 };
	const int rc =
		cfs_ms_trash_pair(c->t, CFS_KEY_TRASH_USAGE, uid, scope, &usage, sizeof(usage));

	if (rc != ENOENT)
		return rc;
	cfs_ck_say(c, "user %" PRIu64 ": the usage of the trash is missing", uid);
	return c->repair ? cfs_ms_trash_usage_put(c->t, uid, scope, &placeholder) : 0;
}

/* The leader's scan gives an entry the info that it lacks. */
static int check_entry(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	struct cfs_trash_state state;
	struct cfs_trash_item item;
	int rc = pair_of(it, &item.volume, &item.id);

	if (!rc)
		rc = cfs_ms_words_decode(&it->v, &item.entry, sizeof(item.entry), NULL);
	if (!rc)
		rc = cfs_ms_trash_load(c->t, &item);
	if (!rc)
		rc = item.indexed ? expect_usage(c, item.entry.uid, 0) :
				    cfs_ms_trash_state_get(c->t, &state);
	for (size_t i = 0; !rc && i < CFS_ARRAY_SIZE(item.info.outer) && item.info.outer[i]; i++)
		rc = expect_usage(c, item.entry.uid, item.info.outer[i]);
	if (rc || item.indexed)
		return rc ? rc : expect_usage(c, item.entry.uid, item.info.scope);
	if (!state.indexed)
		return 0;
	cfs_ck_say(c, "volume %" PRIu64 ": the trash entry %" PRIu64 " is not indexed", item.volume,
		   item.id);
	state.indexed = state.next_volume = state.next_id = 0;
	return c->repair ? cfs_ms_trash_state_put(c->t, &state) : 0;
}

static int check_inode_record(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	const uint64_t ino = cfs_key_get_u64(it->k.b, 1);
	struct cfs_inode in;
	const int rc = cfs_ms_inode_get_any(c->t, ino, &in);

	if (rc != ENOENT)
		return rc;
	cfs_ck_say(c, "inode %" PRIu64 ": is gone, but the trash has a record of it", ino);
	return cfs_ck_iter_del(c, it);
}

static int check_move(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	struct cfs_trash_removed removed;
	uint64_t host, root;
	int rc = pair_of(it, &host, &root);

	if (!rc)
		rc = cfs_ms_trash_removed_get(c->t, root, &removed);
	if (rc < 0 || (!rc && removed.host == host))
		return rc;
	cfs_ck_say(c, "volume %" PRIu64 ": awaits the trash of an unknown volume", host);
	return cfs_ck_iter_del(c, it);
}

int cfs_ck_trash(struct cfs_ck *c)
{
	static const struct {
		enum cfs_key_type type;
		int (*check)(struct cfs_ck *c, struct cfs_ck_iter *it);
	} passes[] = {
		{ CFS_KEY_TRASH_INFO, check_info },
		{ CFS_KEY_TRASH, check_entry },
		{ CFS_KEY_TRASH_USAGE, check_usage },
		{ CFS_KEY_TRASH_EXCESS, check_usage },
		{ CFS_KEY_TRASH_LOSS, check_inode_record },
		{ CFS_KEY_TRASH_OPEN, check_inode_record },
		{ CFS_KEY_TRASH_MOVING, check_move },
	};
	int rc = 0;

	for (size_t i = 0; !rc && i < CFS_ARRAY_SIZE(passes); i++)
		rc = cfs_ck_each(c, passes[i].type, passes[i].check);
	return rc;
}
