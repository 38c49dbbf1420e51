// SPDX-License-Identifier: MIT
/* ownership.c - see ownership.h. */
#include "client/fuse/ops/ownership.h"

#include "base/proc.h"
#include "client/fs/busy_dirs.h"
#include "client/fs/junction.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/caller/mounts.h"
#include "client/fuse/caller/own_call.h"
#include "client/fuse/entries/told_owners.h"

#include <claudefs/wire_owner.h>
#include <claudefs/wire_volume.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <unistd.h>

#define UID_MAP_MAX (340 * 33 + 1) /* the most lines, of three numbers each */
#define REFRESHES_MAX 32u

/* ---- the caller ---- */

enum role {
	ROLE_UNKNOWN, /* in another PID namespace, in the kernel, or behind an ID mapping */
	ROLE_OTHER,
	ROLE_OWNER,
	ROLE_PRIVILEGED,
};

/* A capability applies only to the users that its namespace maps. */
static bool maps_user(uint32_t tid, uint32_t uid)
{
	char map[UID_MAP_MAX] = "", own[UID_MAP_MAX] = "";
	char *at = map;

	cfs_proc_read(tid, "uid_map", map, sizeof(map));
	cfs_proc_read((uint32_t)gettid(), "uid_map", own, sizeof(own));
	if (!strcmp(map, own)) /* The daemon's own map shows the IDs of its parent namespace. */
		return true;
	for (;;) {
		unsigned long first, count;

		(void)strtoul(at, &at, 10);
		first = strtoul(at, &at, 10);
		count = strtoul(at, &at, 10);
		if (!count || (uid >= first && uid - first < count))
			return count;
	}
}

static bool is_capable(uint32_t tid, unsigned capability, uint32_t uid)
{
	char text[64];

	return cfs_proc_status(tid, "CapEff:", text, sizeof(text)) &&
	       strtoull(text, NULL, 16) >> capability & 1 && maps_user(tid, uid);
}

static enum role role_of(const struct cfs_op *op, uint32_t owner, enum cfs_owner_right right)
{
	uint32_t uid, gid;

	if (op->uid == owner)
		return ROLE_OWNER;
	if (!op->c->sees_callers || cfs_caller_is_kernel(op->tid) ||
	    !cfs_caller_ids(op->tid, &uid, &gid))
		return ROLE_UNKNOWN;
	if (is_capable(op->tid, right == CFS_RIGHT_CHOWN ? CAP_CHOWN : CAP_FOWNER, owner))
		return ROLE_PRIVILEGED;
	if (uid == owner)
		return ROLE_OWNER;
	/* A request that names another user than the thread's comes from overlayfs. */
	if ((op->uid != UINT32_MAX && op->uid != uid) || right == CFS_RIGHT_TOUCH ||
	    cfs_mounts_id_mapped(op->c, op->tid))
		return ROLE_UNKNOWN;
	return ROLE_OTHER;
}

/* ---- the kernel ---- */

static bool has_owner(int fd, int sync, uint64_t uid)
{
	struct statx attr;

	return !statx(fd, "", AT_EMPTY_PATH | sync, STATX_UID, &attr) && attr.stx_uid == uid;
}

/* CFS_OWN_DONE if the kernel had the owner @uid already. Otherwise it gets it. */
static enum cfs_own_result compare_owner(struct cfs_own_call *call, int fd, uint64_t uid)
{
	unsigned refreshes = 0;

	(void)call;
	while (!has_owner(fd, AT_STATX_DONT_SYNC, uid))
		if (++refreshes > REFRESHES_MAX || !has_owner(fd, AT_STATX_FORCE_SYNC, uid))
			break;
	return refreshes ? CFS_OWN_NOT_DONE : CFS_OWN_DONE;
}

/*
 * Only the kernel can judge an unknown caller, so it must do that again if it may have used another
 * owner. knfsd refreshes the attributes before each change, and so does a test of write permission.
 */
static int defer_to_kernel(struct cfs_op *op, const struct cfs_attr *attr,
			   struct cfs_told_owner told, enum cfs_owner_right right)
{
	const uint64_t ino = cfs_attr_ino(attr);
	const uint32_t owner = cfs_le32_to_cpu(attr->uid);
	const struct cfs_own_file file = {
		.ino = ino,
		.generation = ino == CFS_INO_ROOT ? 0 : cfs_le64_to_cpu(attr->gen),
		.tid = op->tid,
	};
	const bool is_told = told.history != CFS_OWNER_UNTOLD;
	bool outdated;

	if (is_told && told.uid == owner &&
	    (right == CFS_RIGHT_TOUCH || cfs_caller_is_kernel(op->tid)))
		return 0;
	outdated = told.history == CFS_OWNER_CHANGED || (is_told && told.uid != owner);
	if (cfs_own_call(op, &file, compare_owner, owner) != CFS_OWN_NOT_DONE && !outdated)
		return 0;
	/* The caller holds the inode lock, so the kernel has checked no other request yet. */
	cfs_told_owners_confirm(op->c->kernel->owners, ino, owner);
	return ESTALE;
}

/* ---- the checks ---- */

static int get_permissions(struct cfs_op *op, uint64_t ino, struct cfs_attr *ret_attr)
{
	if (cfs_op_ttl(op->c, ino).until_ns && cfs_busy_dirs_get(op->c, ino, ret_attr))
		return 0;
	return cfs_op_getattr(op, ino, ret_attr);
}

static int check(struct cfs_op *op, uint64_t ino, enum cfs_owner_right right)
{
	struct cfs_told_owner told;
	struct cfs_attr attr;
	uint32_t owner;
	const int err = get_permissions(op, ino, &attr);

	if (err)
		return err == ESTALE ? 0 : err; /* The change itself handles a removed inode. */
	owner = cfs_le32_to_cpu(attr.uid);
	told = cfs_told_owners_get(op->c->kernel->owners, ino);
	op->if_owner.uid = owner;
	op->if_owner.applies = true;
	if (told.history == CFS_OWNER_CERTAIN && told.uid == owner)
		return 0;
	cfs_count(op->c, owner_checks);
	switch (role_of(op, owner, right)) {
	case ROLE_PRIVILEGED:
		op->if_owner.applies = false;
		return 0;
	case ROLE_OWNER:
		return 0;
	case ROLE_OTHER:
		return EPERM;
	case ROLE_UNKNOWN:
		break;
	}
	return defer_to_kernel(op, &attr, told, right);
}

int cfs_ownership_check(struct cfs_op *op, uint64_t ino, enum cfs_owner_right right)
{
	const struct cfs_told_owner told = cfs_told_owners_get(op->c->kernel->owners, ino);

	op->if_owner.applies = false;
	if (right == CFS_RIGHT_NONE || cfs_ino_is_view(ino))
		return 0;
	/* A chown may clear set-ID bits in a request of its own, which has no condition. */
	if (told.history != CFS_OWNER_CERTAIN || op->if_owner.changes || right == CFS_RIGHT_CHOWN ||
	    !(cfs_client_features(op->c) & CFS_FEAT_IF_OWNER))
		return check(op, ino, right);
	/* The server compares the owner, which saves a request if the attributes are not cached. */
	op->if_owner.uid = told.uid;
	op->if_owner.applies = true;
	return 0;
}

/* A chown expires an inode's entries, except for the one that leads to another shard. */
int cfs_ownership_check_entry(struct cfs_op *op, uint64_t dir, const char *name)
{
	struct cfs_attr parent;
	enum role role;
	uint64_t ino;
	int err;

	if (!cfs_client_sharded(op->c))
		return 0;
	ino = cfs_dcache_peek_name(op->c->dcache, dir, name, strlen(name)).ino;
	if (!ino || cfs_same_shard(dir, ino) || get_permissions(op, dir, &parent) ||
	    !(cfs_le32_to_cpu(parent.mode) & S_ISVTX))
		return 0;
	role = role_of(op, cfs_le32_to_cpu(parent.uid), CFS_RIGHT_FOWNER);
	if (role == ROLE_OWNER)
		return 0;
	err = check(op, ino, CFS_RIGHT_FOWNER);
	op->if_owner.applies = false;
	return err;
}
