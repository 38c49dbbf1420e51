// SPDX-License-Identifier: MIT
/*
 * restored.c - the ends in a state that was restored or recovered.
 *
 * Nothing tells a test restore from a real one, and the copy has the original's secrets. So no agent
 * may claim such an end until the administrator says that the original is gone.
 */
#include "mirror_config/config.h"
#include "server/meta/mirror/mirror_i.h"
#include "server/meta/rewrite_i.h"

#include <stdlib.h>

#include "base/limit.h"

CFS_LIMIT(ANCHOR_BATCH, 1024u, 1);

static bool is_move_name(const struct cfs_tail *path)
{
	const char *slash = memrchr(path->bytes, '/', path->len);
	const char *name = slash ? slash + 1 : path->bytes;

	return cfs_mirror_is_move_name(name, (size_t)(path->bytes + path->len - name));
}

static int add_replica(struct cfs_tx *t, struct cfs_inode *root)
{
	char *config = cfs_mirror_config_encode(&(struct cfs_mirror_config){ .local = true });
	const struct cfs_volume_call call = { .args.mirror.verb = CFS_MIRROR_ADD,
					      .args.mirror.add.move = CFS_MIRROR_MOVE_COPY,
					      .args.mirror.add.id = root->ino,
					      .args.mirror.add.self = root->ino,
					      .args.mirror.add.side = 1,
					      .name = config,
					      .name_len = config ? (uint32_t)strlen(config) : 0 };
	union cfs_control_rep rep;
	const int rc = config ? cfs_ms_control_mirror(t, &call, root, &rep) : -ENOMEM;

	free(config);
	return rc ? cfs_min(rc, 0) : cfs_ms_totals_flush(t);
}

/* A move creates its copy before it makes that a replica. Such a copy must not pass for empty. */
static int adopt_new_copy(struct cfs_tx *t, const struct cfs_key *k, const MDB_val *v)
{
	const uint64_t ino = cfs_key_get_u64(k->b, CFS_KEY_ID_LEN);
	struct cfs_dirsum sum;
	struct cfs_inode root;
	struct cfs_tail path;
	int rc = cfs_ms_dirsum_get(t, ino, &sum, &path);

	(void)v;
	if (!rc)
		rc = is_move_name(&path) ? cfs_ms_inode_get(t, ino, &root) : ENOENT;
	return rc || root.size ? cfs_ms_optional(rc) : add_replica(t, &root);
}

static int fence(struct cfs_tx *t, const struct cfs_key *k, const MDB_val *v)
{
	struct cfs_meta_end end;
	const int rc = cfs_ms_end_get(t, cfs_key_get_u64(k->b, 1), &end);

	(void)v;
	end.m.orders &= CFS_ORDER_PAUSE | CFS_ORDER_ADOPT | CFS_ORDER_KINDS;
	end.m.orders |= CFS_ORDER_RESTORED;
	return rc ? rc : cfs_ms_end_put(t, &end);
}

int cfs_ms_mirrors_restored(struct cfs_meta *m)
{
	int rc = cfs_ms_for_each(m, CFS_KEY_ANCHOR, ANCHOR_BATCH, adopt_new_copy);

	if (!rc)
		rc = cfs_ms_for_each(m, CFS_KEY_MIRROR_MEMBER, CFS_MIRRORS_MAX, fence);
	return rc ? rc : cfs_ms_for_each(m, CFS_KEY_MIRROR, CFS_MIRRORS_MAX, fence);
}

bool cfs_mirror_is_incomplete(const struct cfs_meta_end *end)
{
	const struct cfs_mirror *m = &end->m;

	return m->orders & CFS_ORDER_RESTORED && m->role == CFS_MIRROR_REPLICA && !m->base.serial &&
	       !end->extra.kept.serial;
}

int cfs_ms_unless_incomplete(struct cfs_tx *t, const struct cfs_inode *dir)
{
	struct cfs_meta_end end;
	int rc;

	if (!t->m->st.mirrors.read_only || dir->size || dir->ino != dir->volume)
		return 0;
	rc = cfs_ms_end_get(t, dir->ino, &end);
	return !rc && cfs_mirror_is_incomplete(&end) ? ENOLINK : cfs_min(rc, 0);
}
