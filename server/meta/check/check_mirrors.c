// SPDX-License-Identifier: MIT
/* check_mirrors.c - checks that the records of mirrors refer to what exists. */
#include "server/meta/check/check_i.h"
#include "server/meta/mirror/mirror_i.h"

#include <inttypes.h>

static int check_epoch(struct cfs_ck *c, uint64_t root, uint64_t epoch)
{
	struct cfs_view view;
	const int rc = epoch ? cfs_ms_view_open(c->t, epoch, &view) : 0;

	if (rc == ENOENT)
		cfs_ck_say(c, "mirror of volume %" PRIu64 ": snapshot %" PRIu64 " is missing", root,
			   epoch);
	return cfs_ms_optional(rc);
}

static int check_end(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	const uint64_t root = cfs_key_get_u64(it->k.b, 1);
	struct cfs_ck_inode *limbo;
	struct cfs_mirror m;
	int rc = cfs_ms_words_decode(&it->v, &m, sizeof(m), NULL);

	if (rc)
		return rc;
	cfs_mirrors_count(&c->seen.mirrors, &m, 1);
	limbo = cfs_ck_find(c, m.limbo);
	if (limbo)
		limbo->kept = true;
	if (!cfs_ck_find(c, root) || (!limbo && m.role == CFS_MIRROR_REPLICA))
		cfs_ck_say(c, "mirror of volume %" PRIu64 ": its root or limbo is missing", root);
	rc = check_epoch(c, root, m.base.epoch);
	if (!rc)
		rc = check_epoch(c, root, m.next.epoch);
	return rc ? rc : check_epoch(c, root, m.shown);
}

static int check_extra(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	const uint64_t root = cfs_key_get_u64(it->k.b, 1);
	struct cfs_mirror_extra extra;
	struct cfs_mirror m;
	int rc = cfs_ms_words_decode(&it->v, &extra, sizeof(extra), NULL);

	if (!rc)
		rc = cfs_ms_mirror_get(c->t, root, &m);
	if (rc < 0 || (!rc && (!extra.kept.serial || extra.kept.epoch == m.shown)))
		return rc;
	cfs_ck_say(c, "mirror of volume %" PRIu64 ": its two records disagree", root);
	return cfs_ck_iter_del(c, it);
}

static int check_previous(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	const uint64_t root = cfs_key_get_u64(it->k.b, 1);
	struct cfs_mirror_previous previous;
	int rc = cfs_ms_previous_get(c->t, root, &previous);

	for (uint64_t i = 0; !rc && i < previous.n; i++)
		rc = check_epoch(c, root, previous.epochs[i]);
	return rc;
}

static int check_offer(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	const uint64_t root = cfs_key_get_u64(it->k.b, 1);
	struct cfs_mirror m;
	const int rc = cfs_ms_mirror_get(c->t, root, &m);

	if (rc < 0 || (!rc && cfs_ck_find(c, cfs_key_get_u64(it->k.b, CFS_KEY_ID_LEN))))
		return rc;
	cfs_ck_say(c, "mirror of volume %" PRIu64 ": a setting has outlasted its directory", root);
	return cfs_ck_iter_del(c, it);
}

/* Without an end it is the record of a removal, which would have the agent delete a replica. */
static int check_tree(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	const uint64_t root = cfs_key_get_u64(it->k.b, 1);
	struct cfs_volume volume;
	struct cfs_mirror m;
	int rc = cfs_ms_mirror_get(c->t, root, &m);

	if (rc != ENOENT)
		return rc;
	rc = cfs_ms_volume_get(c->t, root, &volume);
	if (rc)
		return cfs_ms_optional(rc);
	cfs_ck_say(c, "mirror of volume %" PRIu64 ": it is recorded as removed, but exists", root);
	return cfs_ck_iter_del(c, it);
}

static int check_origin(struct cfs_ck *c, struct cfs_ck_iter *it)
{
	uint64_t ino = cfs_key_get_u64(it->k.b, it->k.b[0] == CFS_KEY_INEXACT ? CFS_KEY_ID_LEN : 1);
	const int rc = it->k.b[0] == CFS_KEY_RECEIVED ?
			       cfs_ms_words_decode(&it->v, &ino, sizeof(ino), NULL) :
			       0;

	if (rc || cfs_ck_find(c, ino))
		return rc;
	cfs_ck_say(c, "inode %" PRIu64 ": is gone, but a mirror still has its id", ino);
	return cfs_ck_iter_del(c, it);
}

int cfs_ck_mirrors(struct cfs_ck *c)
{
	struct cfs_mirrors_state *have = &c->t->m->st.mirrors;
	const struct cfs_mirrors_state before = *have;
	int rc = cfs_ck_each(c, CFS_KEY_MIRROR, check_end);

	if (!rc)
		rc = cfs_ck_each(c, CFS_KEY_MIRROR_MEMBER, check_end);
	if (!rc)
		rc = cfs_ck_each(c, CFS_KEY_MIRROR_TREE, check_tree);
	if (!rc)
		rc = cfs_ck_each(c, CFS_KEY_MIRROR_EXTRA, check_extra);
	if (!rc)
		rc = cfs_ck_each(c, CFS_KEY_MIRROR_PREVIOUS, check_previous);
	if (!rc)
		rc = cfs_ck_each(c, CFS_KEY_MIRROR_OFFER, check_offer);
	if (!rc)
		rc = cfs_ck_each(c, CFS_KEY_ORIGIN, check_origin);
	if (!rc)
		rc = cfs_ck_each(c, CFS_KEY_RECEIVED, check_origin);
	if (!rc)
		rc = cfs_ck_each(c, CFS_KEY_INEXACT, check_origin);
	if (rc)
		return rc;
	cfs_ck_counter(c, "mirrors", &have->ends, c->seen.mirrors.ends);
	cfs_ck_counter(c, "read-only mirrors", &have->read_only, c->seen.mirrors.read_only);
	cfs_ck_counter(c, "working mirrors", &have->working, c->seen.mirrors.working);
	return memcmp(have, &before, sizeof(before)) != 0 ? cfs_ms_mirrors_store(c->t) : 0;
}
