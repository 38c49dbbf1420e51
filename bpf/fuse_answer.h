/* SPDX-License-Identifier: GPL-2.0 */
/*
 * fuse_answer.h - how a FUSE request is answered from the maps of claudefs/bpf_shared.h: the one body of logic, compiled for the
 * kernel by fuse_answer.bpf.c and for user space by its unit test (the twin), which both say first what stands below "from
 * outside". It holds no state, never allocates and never guesses: what is not known for certain goes to the daemon.
 *
 * An answer may be kept by the kernel until its shard's until_ns. The daemon must know that when it recalls it, so the time is written to
 * `gate` before the maps are read: either the daemon, which deletes first and reads the gate then, finds it there, or
 * what it deleted is not found here. Changes of this mount's own raise a counter of the gate before they are sent to the server and
 * lower it after their answer; meanwhile nothing is answered about what they may change. It is read last.
 */
#ifndef CFS_BPF_FUSE_ANSWER_H
#define CFS_BPF_FUSE_ANSWER_H

#include <claudefs/blksize.h>
#include <claudefs/root_node.h>

/*
 * From outside:
 *	cfs_root_hidden			whether the node IDs are those of claudefs/root_node.h
 *	cfs_now()			boot time in ns
 *	cfs_caller()			the calling thread's number in the daemon's /proc; 0: unknown
 *	cfs_load(p)			what stands in a word of the gate, in program order with all other loads
 *	cfs_key(req, size)		struct cfs_bpf_name_key or cfs_bpf_long_key, or NULL; see bpf/kmod/claudefs_fuse.h
 *	cfs_room(req, size)		where the reply goes, which will be sent; NULL: the kernel's is shorter
 *	cfs_find_name(key), cfs_find_long(key), cfs_find_attr(ino), cfs_find_dir(ino)	the map's element, or NULL
 *	CFS_ANSWER_FN, _INLINE		how a function is declared that is to have a stack frame of its own, and one that is not:
 *					a program has 512 bytes of stack in all
 */
#define CFS_ENOENT	2
#define CFS_ENOTTY	25
#define CFS_ENODATA	61
#define CFS_TRIES	2		/* once more after the gate was written */
#define CFS_STATX_BASIC	0xfffu		/* STATX_BASIC_STATS | STATX_BTIME */

/* what one request works with */
struct cfs_answer {
	struct cfs_bpf_ctl *c;
	struct cfs_bpf_gate *g;
	struct cfs_bpf_reply *record;	/* of the caller; NULL if `until` is 0 */
	uint64_t ino;		/* that the request is for */
	uint64_t now;
	uint64_t until;		/* the kernel may keep the answer until then; 0: not at all */
	uint32_t noted;		/* that the kernel may keep it was in the gate before the maps were read */
	uint32_t home_noted;	/* likewise that it may keep attributes that stand under `dir` */
	uint64_t dir, epoch;	/* LOOKUP: the directory, and the epoch in which it was believed */
	uint32_t stale;		/* out: something was known, but does not count any more */
};

/*
 * Asked before that is read which a recall deletes before it looks here. Afterwards would not do: somebody else may have written it
 * after the recall has looked.
 */
CFS_ANSWER_INLINE void cfs_look(struct cfs_answer *a, uint64_t *until)
{
	if (cfs_load(until) < a->until)
		a->noted = 0;
}

/* 0: it stands there */
CFS_ANSWER_INLINE int cfs_raise(const struct cfs_answer *a, uint64_t *until)
{
	uint64_t old = *(volatile uint64_t *)until;

	if (old >= a->until || __sync_val_compare_and_swap(until, old, a->until) == old)
		return 0;
	return *(volatile uint64_t *)until >= a->until ? 0 : -1;
}

CFS_ANSWER_INLINE uint64_t *cfs_attr_until(const struct cfs_answer *a, uint64_t ino)
{
	return &a->g->attr_until[cfs_bpf_hash(ino) % CFS_BPF_ATTR_UNTIL];
}

CFS_ANSWER_INLINE uint64_t *cfs_home_until(const struct cfs_answer *a, uint64_t home)
{
	return &a->g->home_until[cfs_bpf_hash(home) % CFS_BPF_BUSY];
}

/*
 * An element as it stands in its map: each word is read once, for the copy and for the sum, which is cfs_bpf_*_sum() if h is what they
 * begin with. The copy's own sum comes first, and is not part of it.
 */
CFS_ANSWER_INLINE uint64_t cfs_copy(uint64_t h, void *to, const void *from, uint32_t bytes)
{
	const volatile cfs_bpf_word *f = from;
	cfs_bpf_word *t = to;

	t[0] = f[0];
#pragma GCC unroll 32
	for (uint32_t i = 1; i < bytes / 8; i++) {
		uint64_t word = f[i];

		t[i] = word;
		h = cfs_bpf_mix_word(h, word);
	}
	return h;
}

/* Whether the leases of the inode's shard are valid. Limits the answer's timeout to them. */
CFS_ANSWER_INLINE int cfs_enter_shard(struct cfs_answer *a, uint64_t ino)
{
	const volatile struct cfs_bpf_lease *lease = &a->c->shards[cfs_bpf_shard(ino)];
	uint64_t until;

	if (a->now >= lease->deadline_ns)
		return 0;
	until = lease->until_ns;
	if (until < a->until)
		a->until = until > a->now ? until : 0;
	return 1;
}

/* the session still has its leases, and nothing of our own is under way on `dir` */
CFS_ANSWER_INLINE int cfs_calm(const struct cfs_answer *a, uint64_t dir, uint64_t epoch)
{
	return epoch > cfs_load(&a->c->shards[cfs_bpf_shard(dir)].floor) &&
	       !cfs_load(&a->g->busy[cfs_bpf_hash(dir) % CFS_BPF_BUSY]);
}

/* is the lease on `dir` the one that the entry stood under? */
CFS_ANSWER_INLINE int cfs_believe(struct cfs_answer *a, uint64_t dir, uint64_t epoch)
{
	const struct cfs_bpf_dir *d = cfs_find_dir(dir);
	struct cfs_bpf_dir copy;

	a->stale = 1;
	if (!d || cfs_copy(dir, &copy, d, sizeof(copy)) != copy.sum || copy.epoch != epoch || !cfs_calm(a, dir, epoch))
		return 0;
	a->stale = 0;
	return 1;
}

/* a copy of an inode's attributes that counts; 0: none */
CFS_ANSWER_INLINE int cfs_take_attr(struct cfs_answer *a, uint64_t ino, struct cfs_bpf_attr *copy)
{
	const struct cfs_bpf_attr *v;

	cfs_look(a, cfs_attr_until(a, ino));
	v = cfs_find_attr(ino);
	if (!v || cfs_copy(ino, copy, v, sizeof(*copy)) != copy->sum)
		return 0;
	if (copy->home == a->dir && copy->epoch == a->epoch) {	/* believed already, when this request was under way */
		a->noted &= a->home_noted;
		if (!cfs_calm(a, copy->home, copy->epoch))
			return 0;
	} else {
		cfs_look(a, cfs_home_until(a, copy->home));
		if (!cfs_believe(a, copy->home, copy->epoch))
			return 0;
	}
	return !cfs_load(&a->g->busy[cfs_bpf_hash(ino) % CFS_BPF_BUSY]);
}

/* the kernel is going to keep these attributes */
CFS_ANSWER_INLINE int cfs_note_attr(const struct cfs_answer *a, uint64_t ino, uint64_t home)
{
	return cfs_raise(a, cfs_attr_until(a, ino)) | cfs_raise(a, cfs_home_until(a, home));
}

CFS_ANSWER_INLINE void cfs_fill_attr(struct fuse_attr *out, const struct cfs_bpf_attr *v)
{
	out->ino = v->ino;
	out->size = v->size;
	out->blocks = (v->alloc + 511) / 512;
	out->atime = v->atime.sec;
	out->mtime = v->mtime.sec;
	out->ctime = v->ctime.sec;
	out->atimensec = v->atime.nsec;
	out->mtimensec = v->mtime.nsec;
	out->ctimensec = v->ctime.nsec;
	out->mode = v->mode;
	out->nlink = v->nlink;
	out->uid = v->uid;
	out->gid = v->gid;
	out->rdev = v->rdev;
	out->blksize = cfs_blksize(v->mode, v->size);
	out->flags = 0;
}

#define cfs_ttl_s(a)	((a)->until ? ((a)->until - (a)->now) / 1000000000u : 0)
#define cfs_ttl_ns(a)	((uint32_t)((a)->until ? ((a)->until - (a)->now) % 1000000000u : 0))

/* Names the inode of the answer, before its attributes are read. An exchange is fully ordered. */
CFS_ANSWER_INLINE void cfs_tell(const struct cfs_answer *a, uint64_t ino)
{
	if (a->record)
		__sync_lock_test_and_set(&a->record->ino, ino);
}

/* The caller can be preempted before it applies the answer, so a recall must find it, or the answer gets no timeout. */
CFS_ANSWER_INLINE void cfs_record(struct cfs_answer *a, uint64_t dir)
{
	const uint32_t tid = a->until ? cfs_caller() : 0;
	struct cfs_bpf_reply *record = &a->g->replies[tid % CFS_BPF_REPLIES];

	if (!tid || !cfs_bpf_reply_claim(record, tid, 0)) {
		a->until = 0;
		return;
	}
	a->record = record;
	*(volatile uint64_t *)&record->dir = dir;
	cfs_tell(a, CFS_BPF_REPLY_NO_INO);
}

/* ---- LOOKUP -------------------------------------------------------------------------------------------------- */
/* The module starts the key with the node ID, but the maps go by inode numbers. */
CFS_ANSWER_INLINE const void *cfs_name_key(struct cfs_fuse_req *req, uint64_t dir, uint32_t size)
{
	uint64_t *key = cfs_key(req, size);

	if (key)
		*key = dir;
	return key;
}

/* a copy of what is known of the name that is asked for; 0: nothing */
CFS_ANSWER_INLINE int cfs_take_name(struct cfs_fuse_req *req, uint64_t dir, struct cfs_bpf_name *copy)
{
	const struct cfs_bpf_name *n;
	const void *key;
	uint64_t h;

	if (req->name_len <= CFS_BPF_NAME_SHORT) {
		key = cfs_name_key(req, dir, sizeof(struct cfs_bpf_name_key));
		n = key ? cfs_find_name(key) : NULL;
		if (!n)
			return 0;
		h = cfs_bpf_mix(0, key, sizeof(struct cfs_bpf_name_key) / 8);
	} else {
		key = cfs_name_key(req, dir, sizeof(struct cfs_bpf_long_key));
		n = key ? cfs_find_long(key) : NULL;
		if (!n)
			return 0;
		h = cfs_bpf_mix(0, key, sizeof(struct cfs_bpf_long_key) / 8);
	}
	return cfs_copy(h, copy, n, sizeof(*copy)) == copy->sum;
}

CFS_ANSWER_FN int cfs_answer_lookup(struct cfs_fuse_req *req, struct cfs_answer *a)
{
	uint64_t *name_until = &a->g->name_until[cfs_bpf_hash(a->ino) % CFS_BPF_BUSY];
	struct fuse_entry_out *out;
	struct cfs_bpf_attr attr;
	struct cfs_bpf_name n;
	uint32_t max_ms;

	cfs_record(a, a->ino);
	for (int i = 0; i < CFS_TRIES; i++) {
		a->noted = 1;
		cfs_look(a, name_until);
		a->home_noted = cfs_load(cfs_home_until(a, a->ino)) >= a->until;
		if (!cfs_take_name(req, a->ino, &n) || !cfs_believe(a, a->ino, n.epoch))
			return CFS_FUSE_PASS;
		if (n.ino && cfs_bpf_shard(n.ino ^ a->ino) && !cfs_enter_shard(a, n.ino))	/* a junction */
			return CFS_FUSE_PASS;
		a->dir = a->ino;
		a->epoch = n.epoch;
		cfs_tell(a, n.ino);
		if (n.ino && !cfs_take_attr(a, n.ino, &attr))
			return CFS_FUSE_PASS;
		if (a->noted)
			goto known;
		if (cfs_raise(a, name_until) || (n.ino && cfs_note_attr(a, n.ino, attr.home)))
			return CFS_FUSE_PASS;
	}
	return CFS_FUSE_PASS;
known:
	if (!n.ino && !a->until)	/* of an error the kernel keeps nothing */
		return -CFS_ENOENT;
	out = cfs_room(req, sizeof(*out));
	if (!out)
		return CFS_FUSE_PASS;
	out->nodeid = n.ino;
	out->entry_valid = cfs_ttl_s(a);
	out->entry_valid_nsec = cfs_ttl_ns(a);
	if (n.ino) {
		out->generation = attr.gen;
		out->attr_valid = out->entry_valid;
		out->attr_valid_nsec = out->entry_valid_nsec;
		cfs_fill_attr(&out->attr, &attr);
	} else {
		out->generation = out->attr_valid = out->attr_valid_nsec = 0;
		__builtin_memset(&out->attr, 0, sizeof(out->attr));
	}
	max_ms = *(volatile uint32_t *)&a->c->entry_max_ms;
	if (max_ms && a->until > a->now + max_ms * 1000000ull) {
		out->entry_valid = max_ms / 1000u;
		out->entry_valid_nsec = max_ms % 1000u * 1000000u;
	}
	return 0;
}

/* ---- GETATTR, STATX ------------------------------------------------------------------------------------------ */
/* a copy of attributes that the daemon knows the kernel keeps; 0: none */
CFS_ANSWER_INLINE int cfs_know_attr(struct cfs_answer *a, struct cfs_bpf_attr *attr)
{
	cfs_record(a, 0);
	for (int i = 0; i < CFS_TRIES; i++) {
		a->noted = 1;
		if (!cfs_take_attr(a, a->ino, attr))
			return 0;
		if (a->noted)
			return 1;
		if (cfs_note_attr(a, a->ino, attr->home))
			return 0;
	}
	return 0;
}

CFS_ANSWER_FN int cfs_answer_getattr(struct cfs_fuse_req *req, struct cfs_answer *a)
{
	struct fuse_attr_out *out;
	struct cfs_bpf_attr attr;

	/* the kernel is about to read: the daemon sees to it that it does not miss a larger size (client/fuse/entries/notify.h) */
	if (req->arg & FUSE_GETATTR_FH)
		return CFS_FUSE_PASS;
	if (!cfs_know_attr(a, &attr))
		return CFS_FUSE_PASS;
	out = cfs_room(req, sizeof(*out));
	if (!out)
		return CFS_FUSE_PASS;
	out->attr_valid = cfs_ttl_s(a);
	out->attr_valid_nsec = cfs_ttl_ns(a);
	out->dummy = 0;
	cfs_fill_attr(&out->attr, &attr);
	return 0;
}

CFS_ANSWER_INLINE void cfs_fill_time(struct cfs_fuse_sx_time *out, const struct cfs_bpf_time *t)
{
	out->tv_sec = (int64_t)t->sec;
	out->tv_nsec = t->nsec;
}

CFS_ANSWER_FN int cfs_answer_statx(struct cfs_fuse_req *req, struct cfs_answer *a)
{
	struct cfs_fuse_statx_out *out;
	struct cfs_bpf_attr attr;

	if (!cfs_know_attr(a, &attr))
		return CFS_FUSE_PASS;
	out = cfs_room(req, sizeof(*out));
	if (!out)
		return CFS_FUSE_PASS;
	__builtin_memset(out, 0, sizeof(*out));
	out->attr_valid = cfs_ttl_s(a);
	out->attr_valid_nsec = cfs_ttl_ns(a);
	out->stat.mask = CFS_STATX_BASIC;
	out->stat.blksize = cfs_blksize(attr.mode, attr.size);
	out->stat.nlink = attr.nlink;
	out->stat.uid = attr.uid;
	out->stat.gid = attr.gid;
	out->stat.mode = (uint16_t)attr.mode;
	out->stat.ino = attr.ino;
	out->stat.size = attr.size;
	out->stat.blocks = (attr.alloc + 511) / 512;
	cfs_fill_time(&out->stat.atime, &attr.atime);
	cfs_fill_time(&out->stat.btime, &attr.btime);
	cfs_fill_time(&out->stat.ctime, &attr.ctime);
	cfs_fill_time(&out->stat.mtime, &attr.mtime);
	/* new_encode_dev(): minor bits 0-7 and 20-31, major bits 8-19 */
	out->stat.rdev_major = (attr.rdev >> 8) & 0xfff;
	out->stat.rdev_minor = (attr.rdev & 0xff) | ((attr.rdev >> 12) & 0xfff00);
	return 0;
}

/* ---- GETXATTR: only that there is none ----------------------------------------------------------------------- */
/* the name stands in 56 bytes behind the inode number: long enough to tell those that are known apart */
CFS_ANSWER_INLINE uint32_t cfs_xattr_flag(const struct cfs_bpf_name_key *key)
{
	static const char caps[] = "security.capability", acl[] = "system.posix_acl_";
	uint32_t i;

	for (i = 0; i < sizeof(caps) && key->name[i] == caps[i]; i++)
		;
	if (i == sizeof(caps))	/* with its NUL */
		return CFS_BPF_IF_CAPS;
	for (i = 0; i < sizeof(acl) - 1 && key->name[i] == acl[i]; i++)
		;
	return i == sizeof(acl) - 1 ? CFS_BPF_IF_ACL : CFS_BPF_IF_XATTR;
}

CFS_ANSWER_FN int cfs_answer_getxattr(struct cfs_fuse_req *req, struct cfs_answer *a)
{
	uint32_t flag = CFS_BPF_IF_XATTR;
	struct cfs_bpf_attr attr;

	if (!cfs_take_attr(a, a->ino, &attr))
		return CFS_FUSE_PASS;
	if ((attr.flags & CFS_BPF_IF_XATTR) && req->name_len < CFS_BPF_NAME_SHORT) {
		const struct cfs_bpf_name_key *key = cfs_key(req, sizeof(*key));

		if (!key)
			return CFS_FUSE_PASS;
		flag = cfs_xattr_flag(key);
	}
	return attr.flags & flag ? CFS_FUSE_PASS : -CFS_ENODATA;
}

#include "bpf/fuse_opens.h"

/* ---- all ------------------------------------------------------------------------------------------------------- */
/* after cfs_may_answer(). CFS_FUSE_PASS, 0 or -errno */
CFS_ANSWER_INLINE int cfs_answer(struct cfs_fuse_req *req, struct cfs_bpf_ctl *c, struct cfs_bpf_gate *g, uint32_t *ret_stale)
{
	struct cfs_answer a = { .c = c, .g = g, .until = ~0ull };
	int r = CFS_FUSE_PASS;

	a.ino = cfs_root_hidden ? cfs_root_node_swap(req->nodeid) : req->nodeid;
	*ret_stale = 1;
	if (!*(volatile uint32_t *)&c->answering || *(volatile uint32_t *)&c->broken)
		return CFS_FUSE_PASS;
	if (req->opcode == FUSE_IOCTL)	/* of a terminal, as cfs_may_answer() has checked */
		return -CFS_ENOTTY;
	if (req->opcode != FUSE_FLUSH && req->opcode != FUSE_RELEASE) {	/* a close needs no lease */
		a.now = cfs_now();
		if (!cfs_enter_shard(&a, a.ino))
			return CFS_FUSE_PASS;
	}
	switch (req->opcode) {
	case FUSE_LOOKUP:
		if (!*(volatile uint32_t *)&c->hold)
			r = cfs_answer_lookup(req, &a);
		break;
	case FUSE_OPEN:
		if (!*(volatile uint32_t *)&c->hold)
			r = cfs_answer_open(req);
		break;
	case FUSE_FLUSH:
		r = cfs_answer_flush(req);
		break;
	case FUSE_RELEASE:
		r = cfs_answer_release(req);
		break;
	case FUSE_GETATTR:
		r = cfs_answer_getattr(req, &a);
		break;
	case CFS_FUSE_STATX:
		r = cfs_answer_statx(req, &a);
		break;
	case FUSE_GETXATTR:
		r = cfs_answer_getxattr(req, &a);
		break;
	}
	*ret_stale = a.stale;
	return r;
}

#endif
