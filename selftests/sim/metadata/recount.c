// SPDX-License-Identifier: MIT
/*
 * recount.c - recounts totals and usage from the model's tree, and watches the limits.
 *
 * The model learns a file's `alloc` from the state, and also the directory that it is charged to if it
 * does not have exactly one name.
 */
#include "witness.h"

#include "server/meta/replies.h"
#include "server/meta/meta_i.h"

#define IN_FLIGHT_NS (500 * MS) /* a request sent this long after a limit was admitted against it */

enum { LINK_BYTES = 320, XATTR_KEY_BYTES = 32 };

struct count {
	uint64_t bytes, files, dirs, detached_bytes, detached_inodes, trash_entries;
	struct cfs_usage owners[2][OWNERS]; /* of a volume: users and groups */
};

static uint8_t reply[CFS_BODY_MAX] __attribute__((aligned(8)));

static bool query(struct cfs_meta *m, enum cfs_volume_action action, uint64_t dir)
{
	const struct cfs_volume_req req = {
		.ino = cfs_cpu_to_le64(dir),
		.action = cfs_cpu_to_le32(action),
		.flags = cfs_cpu_to_le32(CFS_VOLUME_PRIVILEGED | CFS_VOLUME_ADMIN),
	};
	uint32_t len;
	const uint32_t status = cfs_meta_read(m, CFS_OP_QUERY, 0, &req, sizeof(req), reply, &len);

	if (status)
		fail("QUERY %u of %" PRIu64 " fails with %u", action, dir, status);
	return !status;
}

/* ---- totals ---- */

static struct inode *home_of(const struct inode *in, const struct cfs_account *account)
{
	struct inode *home = S_ISDIR(in->mode) ? dir_above(in) :
			     in->parent	       ? inode_of(in->parent) :
						 inode_of(account->dir);
	bool named = S_ISDIR(in->mode) || !in->nlink;

	for (unsigned name = 0; home && name < NAMES; name++)
		named |= home->ents[name] == in->ino;
	if (!named)
		fail("inode %" PRIu64 " is charged where it has no name", in->ino);
	return named ? home : NULL;
}

static uint64_t metadata_bytes(const struct inode *in)
{
	uint64_t bytes = S_ISDIR(in->mode) || !in->nlink ? 0 : (in->nlink - 1ull) * LINK_BYTES;

	for (unsigned i = 0; i < XATTRS; i++)
		if (in->extras.xattrs[i])
			bytes += XATTR_KEY_BYTES + strlen(xattr_names[i]) + 1 +
				 in->extras.xattr_lens[i];
	return cfs_align_down(bytes, CFS_ALLOC_BLOCK);
}

static void count_inode(struct cfs_meta *m, struct count *counts, struct inode *in)
{
	struct cfs_demand own = { .alloc = 0 };
	struct inode *home, *volume;
	bool detached = false;

	cfs_meta_account(m, in->ino, &own);
	own.alloc += metadata_bytes(in);
	home = home_of(in, &own.account);
	for (const struct inode *at = home; at; at = dir_above(at)) {
		struct count *c = &counts[at - W->inos];

		*(detached ? &c->detached_bytes : &c->bytes) += own.alloc;
		++*(detached ? &c->detached_inodes : S_ISDIR(in->mode) ? &c->dirs : &c->files);
		detached |= at->container_in != 0;
	}
	if (!in->nlink)
		volume = inode_of(own.account.volume);
	else
		volume = volume_of(S_ISDIR(in->mode) || !home ? in : home);
	for (unsigned kind = 0; kind < 2; kind++) {
		struct cfs_usage *u =
			&counts[volume - W->inos]
				 .owners[kind][kind ? in->extras.gid : in->extras.uid];

		u->bytes += own.alloc;
		u->inodes++;
	}
}

static void compare_owners(struct cfs_meta *m, uint64_t volume, const struct count *want)
{
	for (unsigned kind = 0; kind < 2 && query(m, CFS_QUERY_USERS + kind, volume); kind++) {
		const struct cfs_rows_rep *rep = (const void *)reply;
		const struct cfs_volume_row *rows = (const void *)(rep + 1);
		struct cfs_usage have[OWNERS] = { 0 };

		for (uint32_t i = 0; i < cfs_le32_to_cpu(rep->n); i++)
			have[cfs_le64_to_cpu(rows[i].info.quota.id) % OWNERS] = (struct cfs_usage){
				.bytes = cfs_le64_to_cpu(rows[i].info.quota.bytes),
				.inodes = cfs_le64_to_cpu(rows[i].info.quota.inodes),
			};
		if (memcmp(have, want->owners[kind], sizeof(have)))
			fail("entry %" PRIu64 ": the usage by owner in %" PRIu64 " is wrong",
			     cfs_meta_applied(m), volume);
	}
}

static void compare_dir(struct cfs_meta *m, const struct inode *dir, const struct count *want,
			bool cloning)
{
	const struct cfs_totals_rep *rep = (const void *)reply;

	if (!query(m, CFS_QUERY_TOTALS, dir->ino))
		return;
	if (cfs_le64_to_cpu(rep->bytes) != want->bytes ||
	    cfs_le64_to_cpu(rep->files) != want->files ||
	    cfs_le64_to_cpu(rep->dirs) != want->dirs ||
	    cfs_le64_to_cpu(rep->trash_entries) != want->trash_entries ||
	    (!cloning && (cfs_le64_to_cpu(rep->detached_bytes) != want->detached_bytes ||
			  cfs_le64_to_cpu(rep->detached_inodes) != want->detached_inodes)))
		fail("entry %" PRIu64 ": the totals of %" PRIu64 " differ from a recount",
		     cfs_meta_applied(m), dir->ino);
	if (dir->is_volume && !cloning && !W->volumes.converting && !is_detached(dir))
		compare_owners(m, dir->ino, want);
}

static bool has_clone(struct cfs_meta *m)
{
	struct cfs_tree_job job;

	for (uint64_t id = 0; cfs_meta_next_job(m, &id, &job); id++)
		if (!inode_of(id)->container_in)
			return true;
	return false;
}

void recount(struct cfs_meta *m)
{
	struct volumes *v = &W->volumes;
	struct inode *const end = W->inos + v->last_index + 1;
	struct count *counts = xcalloc((v->last_index + 1) * sizeof(*counts));
	const bool cloning = has_clone(m);
	struct cfs_meta_stat st = { 0 };
	uint64_t orphans = 0;

	v->inodes = 0;
	for (struct inode *in = W->inos; in < end; in++) {
		v->inodes += in->exists;
		orphans += in->exists && !in->nlink;
		if (in->exists)
			count_inode(m, counts, in);
	}
	for (unsigned i = 0; i < v->n_trash; i++)
		for (const struct inode *at = inode_of(v->trash[i].dir); at; at = dir_above(at))
			counts[at - W->inos].trash_entries++;
	cfs_meta_stat(m, &st);
	/* The state releases the files of a closed session later than the model. */
	for (const struct inode *in = W->inos; in < end && st.orphans == orphans; in++)
		if (in->exists && S_ISDIR(in->mode) && in->nlink)
			compare_dir(m, in, &counts[in - W->inos], cloning);
	free(counts);
}

/* ---- limits ---- */

void limit_set(const struct inode *dir, enum cfs_limit_kind kind, const struct cfs_volume_req *req)
{
	const uint64_t id =
		kind == CFS_LIMIT_DIR ? dir->ino : cfs_le64_to_cpu(req->args.limit.owner);
	struct limit *place = NULL;

	for (struct limit *l = W->volumes.limits; l < W->volumes.limits + LIMITS_MAX; l++) {
		if (l->dir == dir->ino && l->kind == kind && l->id == id)
			l->dir = 0;
		place = l->dir ? place : l;
	}
	if (!req->args.limit.bytes && !req->args.limit.inodes)
		return;
	if (!place) {
		fail("the simulator has no room for another limit");
		return;
	}
	*place = (struct limit){ kind, dir->ino, id,
				 .usage = { .limit_bytes = cfs_le64_to_cpu(req->args.limit.bytes),
					    .limit_inodes =
						    cfs_le64_to_cpu(req->args.limit.inodes) },
				 .since_ns = now() };
	W->volumes.unadmitted = true;
}

uint64_t limit_inodes(const struct limit *l)
{
	return l->usage.limit_inodes ? l->usage.limit_inodes :
				       cfs_max(l->usage.limit_bytes / 1024, (uint64_t)16384);
}

static bool is_under_limit(const struct inode *file, const struct limit *l)
{
	const struct inode *dir = inode_of(file->parent);

	if (l->kind != CFS_LIMIT_DIR)
		return !W->volumes.converting && volume_of(inode_of(file->parent))->ino == l->dir &&
		       l->id == (l->kind == CFS_LIMIT_USER ? file->extras.uid : file->extras.gid);
	while (dir && dir->ino != l->dir)
		dir = dir_above(dir);
	return dir;
}

bool limits_apply(const struct inode *file)
{
	for (const struct limit *l = W->volumes.limits; l < W->volumes.limits + LIMITS_MAX; l++)
		if (l->dir && file->exists && file->parent && is_under_limit(file, l))
			return true;
	return false;
}

/* When the leader promised what the record adds. 0: unknown, or it made no promise. */
static uint64_t promised_ns(const struct apply *a)
{
	const uint64_t requested = requested_ns(a);

	if (cfs_le16_to_cpu(a->rec->opcode) != CFS_OP_COMMIT)
		return requested;
	for (struct client_s *c = W->clients; c < W->clients + W->n_clients; c++) {
		const struct file_ent *f =
			file_find(c, cfs_get_le64(a->body + sizeof(struct cfs_commit_req)));

		if (c->session == cfs_le64_to_cpu(a->rec->session) && f &&
		    f->lease == CFS_LEASE_EXCL)
			return cfs_min(requested, f->exclusive_ns);
	}
	return requested;
}

void limits_record(const struct apply *a)
{
	struct volumes *v = &W->volumes;

	v->put_off |= a->status == CFS_META_MORE;
	switch (cfs_le16_to_cpu(a->rec->opcode)) {
	case CFS_LOG_FAIL:
		if (a->status == EDQUOT)
			volumes_count(EV_REFUSED);
		break;
	/* A clone is only checked at its end. A file with several names can move to another one. */
	case CFS_LOG_STEP:
	case CFS_LOG_UNLINK:
	case CFS_OP_UNLINK:
	case CFS_OP_RENAME:
		v->unadmitted = true;
		break;
	case CFS_OP_INTENTS:
	case CFS_OP_MKNODE:
	case CFS_OP_COMMIT:
	case CFS_OP_FALLOCATE:
	case CFS_OP_COPY:
	case CFS_OP_SETATTR:
	case CFS_OP_SETXATTR:
	case CFS_OP_LINK:
	case CFS_OP_CONTROL:
		v->promised_ns = cfs_min(v->promised_ns, promised_ns(a));
		break;
	default:
		break;
	}
}

static void compare_limit(struct cfs_meta *m, struct limit *l)
{
	const struct cfs_account account = {
		.dir = l->kind == CFS_LIMIT_DIR ? l->dir : 0,
		.volume = l->dir,
		.uid = l->kind == CFS_LIMIT_USER ? l->id : CFS_NO_OWNER,
		.gid = l->kind == CFS_LIMIT_GROUP ? l->id : CFS_NO_OWNER,
	};
	const struct cfs_usage was = l->usage;
	const struct cfs_usage *u = &l->usage;
	struct cfs_limit have;

	if (cfs_meta_limits(m, &account, &have, 1) < 1 || have.id != l->id ||
	    have.usage.limit_bytes != was.limit_bytes ||
	    have.usage.limit_inodes != limit_inodes(l)) {
		fail("entry %" PRIu64 ": a limit of %" PRIu64 " is lost", cfs_meta_applied(m),
		     l->dir);
		return;
	}
	l->usage = have.usage;
	if (now() > l->lent_ns + IN_FLIGHT_NS)
		l->lent_bytes = 0;
	if (W->volumes.put_off && u->bytes < was.bytes) {
		l->lent_bytes += was.bytes - u->bytes;
		l->lent_ns = now();
	}
	if (u->bytes <= was.bytes && u->inodes <= was.inodes)
		return;
	if (W->volumes.unadmitted)
		l->since_ns = now();
	if (W->volumes.unadmitted || W->volumes.promised_ns <= l->since_ns + IN_FLIGHT_NS)
		return;
	if ((u->limit_bytes && u->bytes > cfs_max(u->limit_bytes, was.bytes + l->lent_bytes)) ||
	    (u->limit_inodes && u->inodes > cfs_max(u->limit_inodes, was.inodes)))
		fail("entry %" PRIu64 ": %" PRIu64 " bytes in %" PRIu64
		     " inodes exceed a limit of %" PRIu64 " and %" PRIu64
		     ", of kind %u in %" PRIu64,
		     cfs_meta_applied(m), u->bytes, u->inodes, u->limit_bytes, u->limit_inodes,
		     l->kind, l->dir);
}

void limits_compare(struct cfs_meta *m)
{
	for (struct limit *l = W->volumes.limits; l < W->volumes.limits + LIMITS_MAX; l++)
		if (l->dir)
			compare_limit(m, l);
	W->volumes.promised_ns = UINT64_MAX;
	W->volumes.put_off = false;
}

/* ---- leaks ---- */

/* Whether an empty file system has this key. */
static bool stays(struct cfs_tx *tx, const MDB_val *key)
{
	const uint8_t *bytes = key->mv_data;
	struct cfs_session_rec session;

	switch (bytes[0]) {
	case CFS_KEY_INODE:
	case CFS_KEY_XATTR:
	case CFS_KEY_DIRSUM:
	case CFS_KEY_VOLUME:
	case CFS_KEY_USAGE:
	case CFS_KEY_SETTINGS:
	case CFS_KEY_TRASH_LOSS:
		return cfs_key_get_u64(bytes, 1) == CFS_INO_ROOT;
	case CFS_KEY_OWNED: /* of a restored volume; only its owner's next one deletes it */
		return bytes[1] == CFS_OWNED_VOLUME;
	case CFS_KEY_SLOT:
		return !cfs_ms_evicted_get(tx, cfs_key_get_u64(bytes, 1), &session);
	case CFS_KEY_EVICTED:
	case CFS_KEY_EVICTION:
	case CFS_KEY_SPENT_ID:
	case CFS_KEY_DATA_KEY:
	case CFS_KEY_REQUIRED:
	case CFS_KEY_WORN: /* the compactor looks again after minutes */
		return true;
	default:
		return bytes[0] < CFS_KEY_INODE;
	}
}

void check_no_key_is_left(struct cfs_meta *m)
{
	struct cfs_key first;
	struct cfs_tx *tx;
	MDB_val key, value;

	if (cfs_ms_state_rd(m, &tx))
		abort();
	cfs_key_init(&first, CFS_KEY_STATE);
	for (int rc = cfs_ms_db_seek(tx, &first, 0, &key, &value); !rc;
	     rc = cfs_ms_db_next(tx, &first, 0, &key, &value))
		if (!stays(tx, &key))
			fail("everything is deleted, but a key of type %#x is left",
			     *(const uint8_t *)key.mv_data);
	volumes_count(EV_EMPTIED);
}
