// SPDX-License-Identifier: MIT
/* file.c - open files: open, create, flush, release and fsync. What is inside files is the data path's business (data.h). */
#include "base/errname.h"
#include "base/log.h"
#include "client/core/persist.h"
#include "client/data/data_warm.h"
#include "client/data/data_coherence.h"
#include "client/data/data.h"
#include "client/data/data_sync.h"
#include "client/data/passthrough/pass.h"
#include "client/fs/ahead/prefetch.h"
#include "client/fs/atime/atime.h"
#include "client/fs/fs.h"
#include "client/fs/intents.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/order.h"
#include "client/fs/orphans.h"
#include "client/fs/privs.h"
#include "client/fs/snapdir.h"

#include <stdlib.h>

struct cfs_open_files {
	pthread_mutex_t lock;
	struct cfs_list all;
	size_t n;
};

int cfs_open_files_create(struct cfs_open_files **ret_files)
{
	struct cfs_open_files *files = calloc(1, sizeof(*files));

	if (!files)
		return -ENOMEM;
	pthread_mutex_init(&files->lock, NULL);
	cfs_list_init(&files->all);
	*ret_files = files;
	return 0;
}

void cfs_open_files_destroy(struct cfs_open_files *files)
{
	if (files)
		pthread_mutex_destroy(&files->lock);
	free(files);
}

/* ---- opening ------------------------------------------------------------------------------ */
struct cfs_fh *cfs_fh_alloc(const struct cfs_client *c)
{
	struct cfs_fh *fh = calloc(1, cfs_front(c)->fh_size);

	if (fh) {
		fh->users = 1;
		fh->intents_seen = cfs_intents_losses_seen(c);
	}
	return fh;
}

static int fh_new(struct cfs_op *op, const struct cfs_attr *attr, int flags, struct cfs_fh **ret_fh)
{
	struct cfs_fh *fh = cfs_fh_alloc(op->c);

	if (!fh)
		return ENOMEM;
	fh->flags = flags;
	fh->opener = cfs_payer_current();
	fh->opener_tid = op->tid;
	fh->parent = cfs_le64_to_cpu(attr->parent);
	fh->i = cfs_inode_get(op->c, cfs_attr_ino(attr));
	if (!fh->i) {
		free(fh);
		return ENOMEM;
	}
	pthread_mutex_lock(&fh->i->lock);
	cfs_front(op->c)->refs.adopt(op->c, fh->i);
	if (!fh->i->data)
		fh->i->data = cfs_data_get(op->c, attr);
	if (fh->i->data && !fh->i->n_open)
		cfs_front(op->c)->first_open(op->c, fh->i, attr);
	fh->i->n_open += fh->i->data != NULL;
	pthread_mutex_unlock(&fh->i->lock);
	if (!fh->i->data) {
		cfs_inode_put(op->c, fh->i);
		free(fh);
		return ENOMEM;
	}
	fh->err_seen = cfs_data_error_seen(fh->i->data);
	cfs_fh_list(op->c, fh);
	*ret_fh = fh;
	return 0;
}

struct cfs_fh *cfs_fh_adopt(struct cfs_client *c, struct cfs_inode *i, const struct cfs_attr *attr)
{
	struct cfs_fh *fh = cfs_fh_alloc(c);
	struct cfs_attr known = *attr;

	if (fh && !i->data)
		i->data = cfs_data_get(c, attr);
	CFS_ASSERT(fh && i->data);
	fh->i = cfs_inode_get(c, i->ino);
	fh->flags = O_RDONLY;
	fh->opened = true;
	known.size = cfs_cpu_to_le64(cfs_data_adopt(i->data));
	if (!i->n_open++)
		cfs_front(c)->first_open(c, i, &known);
	fh->err_seen = cfs_data_error_seen(i->data);
	fh->id = cfs_fhtab_add(c->fs->fhtab, fh);
	cfs_fh_list(c, fh);
	return fh;
}

/* the last close of an orphan tells the server */
static void fh_free(struct cfs_client *c, struct cfs_fh *fh)
{
	struct cfs_inode *i = fh->i;
	bool release, ask;
	cfs_victim_begin(
		c, i->ino); /* who opens it just now waits until it is known what becomes of it */
	pthread_mutex_lock(&i->lock);
	CFS_ASSERT(i->n_open > 0);
	cfs_front(c)->closing(fh);
	release = !--i->n_open && i->orphan;
	if (release)
		i->orphan = false;
	ask = !i->n_open && i->inherited && !release;
	pthread_mutex_unlock(&i->lock);
	if (release)
		cfs_op_release_orphan(c, i->ino, __atomic_load_n(&i->only_ours, __ATOMIC_SEQ_CST));
	cfs_victim_end(c, i->ino);
	if (ask)
		cfs_orphan_inherited(c, i->ino);
	if (fh->id) {
		cfs_lockstate_closed(c, fh);
		cfs_persist_fh_del(c->persist, fh->id);
		cfs_fhtab_del(c->fs->fhtab, fh->id);
	}
	cfs_fh_unlist(c, fh);
	cfs_inode_put(c, i);
	free(fh);
}

/* ---- the list of what is open ---------------------------------------------------------------- */
void cfs_fh_list(struct cfs_client *c, struct cfs_fh *fh)
{
	pthread_mutex_lock(&c->fs->files->lock);
	cfs_list_add_tail(&c->fs->files->all, &fh->link);
	c->fs->files->n++;
	pthread_mutex_unlock(&c->fs->files->lock);
}

void cfs_fh_unlist(struct cfs_client *c, struct cfs_fh *fh)
{
	pthread_mutex_lock(&c->fs->files->lock);
	cfs_list_del(&fh->link);
	c->fs->files->n--;
	pthread_mutex_unlock(&c->fs->files->lock);
}

bool cfs_fh_any(struct cfs_client *c)
{
	bool any;

	pthread_mutex_lock(&c->fs->files->lock);
	any = !cfs_list_empty(&c->fs->files->all);
	pthread_mutex_unlock(&c->fs->files->lock);
	return any;
}

void cfs_fh_walk(struct cfs_client *c, bool (*matches)(int flags),
		 void (*fn)(void *arg, uint64_t ino), void *arg)
{
	struct cfs_open_files *files = c->fs->files;
	struct cfs_list *pos;
	uint64_t *inos;
	size_t n = 0;

	pthread_mutex_lock(&files->lock);
	inos = calloc(files->n + 1, sizeof(*inos));
	cfs_list_for_each(pos, &files->all) {
		const struct cfs_fh *fh = cfs_list_entry(pos, struct cfs_fh, link);

		if (inos && !fh->dir && matches(fh->flags))
			inos[n++] = fh->i->ino;
	}
	pthread_mutex_unlock(&files->lock);
	for (size_t i = 0; i < n; i++)
		fn(arg, inos[i]);
	free(inos);
}

static void drop_fh(struct cfs_client *c, struct cfs_fh *fh)
{
	if (fh->dir) {
		cfs_dir_close(c, fh);
		return;
	}
	if (fh->opened)
		cfs_data_release(fh->i->data, fh->flags);
	fh_free(c, fh);
}

/* RELEASEs that were still queued when the file system was unmounted never come */
void cfs_fh_close_all(struct cfs_client *c)
{
	while (!cfs_list_empty(&c->fs->files->all)) {
		struct cfs_fh *fh = cfs_list_first(&c->fs->files->all, struct cfs_fh, link);

		fh->i->inherited = false; /* the session's end looks after files without names */
		drop_fh(c, fh);
	}
}

/* ---- opening, continued ------------------------------------------------------------------------ */

void cfs_fh_put(struct cfs_client *c, struct cfs_fh *fh)
{
	if (!__atomic_sub_fetch(&fh->users, 1, __ATOMIC_ACQ_REL))
		drop_fh(c, fh);
}

/* gives an opened file its number, or closes it */
static int publish(struct cfs_client *c, struct cfs_fh *fh, struct cfs_open *open)
{
	fh->id = cfs_fhtab_add(c->fs->fhtab, fh);
	if (!fh->id) {
		drop_fh(c, fh);
		return ENFILE;
	}
	open->fh = fh;
	return 0;
}

void cfs_fh_done(struct cfs_thread *t)
{
	while (t->n_fhs)
		cfs_fh_put(t->c, t->fhs[--t->n_fhs]);
}

static int open_data(struct cfs_op *op, struct cfs_fh *fh, const struct cfs_open *open)
{
	struct cfs_client *c = op->c;
	struct cfs_attr attr = { .ino = 0 };
	int rc = cfs_data_open(fh->i->data, open->flags);
	const uint32_t loss_mark = cfs_data_loss_mark(fh->i->data);

	cfs_lockstate_await_release(c);
	if (rc || !(open->flags & O_TRUNC))
		return rc;
	rc = -cfs_order_overwrite(op, fh->i->data, fh->i->ino, 0);
	if (!rc)
		rc = -cfs_privs_clear(op, fh->i->ino, open->unprivileged);
	if (!rc)
		rc = cfs_data_setsize(fh->i->data, 0, false, &attr);
	if (!rc)
		rc = -cfs_op_settle(op, fh->i->data, loss_mark);
	if (rc)
		cfs_data_release(fh->i->data, open->flags);
	if (attr.ino) {
		cfs_client_note(c, CFS_BRK_ATTR, 0, fh->i->ino, NULL, 0);
		cfs_dcache_drop_attr(c->dcache, fh->i->ino);
	}
	return rc;
}

int cfs_op_open_for(struct cfs_op *op, const struct cfs_attr *attr, struct cfs_fh **ret_fh)
{
	struct cfs_fh *fh = NULL;
	int err = fh_new(op, attr, O_RDONLY | O_NOATIME, &fh);

	if (err)
		return err;
	err = cfs_op_errno(cfs_victim_wait(op->c, fh->i->ino));
	if (!err)
		err = cfs_op_errno_stale(cfs_data_open(fh->i->data, fh->flags));
	if (err) {
		fh_free(op->c, fh);
		return err == ENOENT ? ESTALE : err;
	}
	fh->opened = true;
	*ret_fh = fh;
	return 0;
}

int cfs_op_keep_for(struct cfs_op *op, const struct cfs_attr *attr, struct cfs_fh **ret_fh)
{
	const struct cfs_open_req req = { .ino = attr->ino,
					  .want = cfs_cpu_to_le32(CFS_LEASE_NONE),
					  .flags = cfs_cpu_to_le32(CFS_OPEN_KEEP) };
	struct cfs_op_req r = { .opcode = CFS_OP_OPEN, .fixed = &req, .fixed_len = sizeof(req) };
	struct cfs_fh *fh = NULL;
	int err = fh_new(op, attr, O_RDONLY | O_NOATIME, &fh);

	if (err)
		return err;
	cfs_data_open_inherited(fh->i->data);
	fh->opened = true;
	err = cfs_op_errno(cfs_victim_wait(op->c, fh->i->ino));
	if (!err)
		err = cfs_op_errno_stale(cfs_op_call(op, &r));
	if (err)
		drop_fh(op->c, fh);
	else
		*ret_fh = fh;
	return err;
}

/* EROFS unless the replica has been promoted since its attributes were cached. */
static int check_replica(struct cfs_op *op, const struct cfs_attr *attr)
{
	struct cfs_extents_req req = { .ino = attr->ino };
	struct cfs_op_req r = { .opcode = CFS_OP_EXTENTS, .fixed = &req, .fixed_len = sizeof(req) };
	struct cfs_attr now;
	const int rc = cfs_op_call_want(op, &r, sizeof(struct cfs_open_rep));

	if (rc)
		return rc == ENOENT ? ESTALE : cfs_op_errno(rc);
	memcpy(&now, cfs_thread_buf(op->t), sizeof(now));
	return cfs_le32_to_cpu(now.flags) & CFS_IF_REPLICA ? EROFS : 0;
}

/* 0, or why the file cannot be opened with these flags. */
static int refusal(struct cfs_op *op, const struct cfs_attr *attr, int flags)
{
	if ((flags & O_ACCMODE) == O_RDONLY && !(flags & O_TRUNC))
		return 0;
	if (cfs_ino_is_view(cfs_attr_ino(attr)))
		return EROFS;
	if (cfs_le32_to_cpu(attr->flags) & CFS_IF_IMMUTABLE)
		return EPERM;
	return cfs_le32_to_cpu(attr->flags) & CFS_IF_REPLICA ? check_replica(op, attr) : 0;
}

int cfs_fs_open(struct cfs_op *op, uint64_t ino, struct cfs_open *open)
{
	struct cfs_fh *fh = NULL;
	int err = cfs_op_getattr(op, ino, &open->attr);

	if (!err && !S_ISREG(cfs_le32_to_cpu(open->attr.mode)))
		err = ENXIO; /* fifos, sockets and devices are opened by the kernel itself */
	if (!err)
		err = refusal(op, &open->attr, open->flags);
	if (!err && !(open->flags & (O_ACCMODE | O_TRUNC | O_DIRECT)))
		cfs_prefetch_open(op->c, &open->attr, open->flags & O_NOATIME);
	if (!err)
		err = fh_new(op, &open->attr, open->flags, &fh);
	if (!err) {
		if ((open->flags & O_ACCMODE) == O_RDONLY && !cfs_data_is_leased(fh->i->data))
			cfs_prefetch_cold_open(op->c, &open->attr, open->flags & O_NOATIME);
		else if (cfs_data_awaits_open(fh->i->data))
			cfs_prefetch_used(op->c, &open->attr);
		err = cfs_op_errno(cfs_victim_wait(op->c, ino));
		if (!err)
			err = cfs_op_errno(open_data(op, fh, open));
		err = err == ENOENT ? ESTALE : err;
	}
	if (err) {
		cfs_debug("open of inode %llu fails: %s", (unsigned long long)ino,
			  cfs_error_name(err));
		if (fh)
			fh_free(op->c, fh);
		return err;
	}
	cfs_atime_opened(op->c, &open->attr, open->flags);
	cfs_debug("opened inode %llu", (unsigned long long)ino);
	fh->opened = true;
	return publish(op->c, fh, open);
}

/* a file that was just made, with the lease that came along */
static int open_made(struct cfs_op *op, struct cfs_mk *mk, const struct cfs_open *open,
		     struct cfs_fh **ret_fh)
{
	struct cfs_fh *fh;
	int err = fh_new(op, &mk->rep.attr, open->flags, &fh);

	if (err)
		return err;
	cfs_data_granted(fh->i->data, &mk->rep.attr, cfs_le32_to_cpu(mk->rep.lease),
			 cfs_le32_to_cpu(mk->rep.valid), mk->break_gen, NULL, 0);
	err = cfs_op_errno(cfs_data_open(fh->i->data, open->flags & ~O_TRUNC));
	if (err) {
		fh_free(op->c, fh);
		return err;
	}
	if (cfs_le32_to_cpu(mk->rep.lease) == CFS_LEASE_EXCL) {
		__atomic_store_n(&fh->i->only_ours, true, __ATOMIC_SEQ_CST);
		if (cfs_client_broken_since(op->c, fh->i->ino, mk->break_gen))
			__atomic_store_n(&fh->i->only_ours, false, __ATOMIC_SEQ_CST);
	}
	if (mk->flags & CFS_MK_TMPFILE) {
		pthread_mutex_lock(&fh->i->lock);
		fh->i->orphan = true;
		pthread_mutex_unlock(&fh->i->lock);
	}
	if (cfs_pass_fits(op->c, open->flags, mk->flags & CFS_MK_TMPFILE)) {
		struct cfs_pass *pass = cfs_pass_new(op->c);

		if (pass)
			cfs_data_give_pass(fh->i->data, pass);
	}
	*ret_fh = fh;
	return 0;
}

/* Open the file that a LOOKUP found, if the caller owns it and may read and write it. Otherwise ESTALE; ENOENT: it is gone. */
static int open_owned(struct cfs_op *op, struct cfs_mk *mk, const struct cfs_open *open,
		      struct cfs_fh **ret_fh)
{
	const uint32_t wanted = S_IFREG | S_IRUSR | S_IWUSR;
	struct cfs_attr *attr = &mk->rep.attr;
	struct cfs_fh *fh;
	int err;

	if ((cfs_le32_to_cpu(attr->mode) & (S_IFMT | S_ISUID | S_ISGID | wanted)) != wanted ||
	    cfs_le32_to_cpu(attr->uid) != op->uid)
		return ESTALE;
	err = refusal(op, attr, open->flags);
	if (!err)
		err = fh_new(op, attr, open->flags, &fh);
	if (err)
		return err;
	err = cfs_op_errno(cfs_victim_wait(op->c, fh->i->ino));
	if (!err)
		err = cfs_op_errno(open_data(op, fh, open));
	if (err) {
		fh_free(op->c, fh);
		return err == ESTALE ? ENOENT : err;
	}
	err = cfs_op_getattr(op, fh->i->ino, attr);
	if (err) {
		cfs_data_release(fh->i->data, fh->flags);
		fh_free(op->c, fh);
		return err;
	}
	cfs_atime_opened(op->c, attr, open->flags);
	mk->rep.valid = 0;
	*ret_fh = fh;
	return 0;
}

/* Other mounts that create and remove the name in a loop can win dozens of races in a row. */
#define CREATE_RACES_MAX 1024u

/*
 * The kernel sends CREATE when it believes that the name is absent, and takes the caller for entitled to the new file. So
 * one that is there already must not be opened here: ESTALE makes the kernel look it up and check permissions. It retries only
 * once, so a caller that loses the race again gets its own file in *ret_fh.
 */
static int create_exists(struct cfs_op *op, struct cfs_mk *mk, const struct cfs_open *open,
			 struct cfs_fh **ret_fh)
{
	struct cfs_lookup_req body = { .dir = cfs_cpu_to_le64(mk->dir),
				       .name_len = cfs_cpu_to_le32((uint32_t)mk->len) };
	struct cfs_op_req r = { .opcode = CFS_OP_LOOKUP,
				.fixed = &body,
				.fixed_len = sizeof(body),
				.more = { { (void *)(uintptr_t)mk->name, mk->len } },
				.rep = &mk->rep,
				.rep_max = sizeof(mk->rep) };
	int rc = EEXIST;

	if (open->flags & O_EXCL)
		return EEXIST;
	for (unsigned tries = 0; rc == EEXIST && tries < CREATE_RACES_MAX; tries++) {
		rc = cfs_op_call_want(op, &r, sizeof(mk->rep));
		if (rc == ESTALE) /* the directory is gone */
			return ENOENT;
		if (!rc)
			rc = op->retry ? open_owned(op, mk, open, ret_fh) : ESTALE;
		if (rc == ENOENT) /* gone again: ours to make */
			rc = cfs_op_mknode(op, mk);
	}
	return rc;
}

int cfs_fs_create(struct cfs_op *op, struct cfs_mk *mk, struct cfs_open *open)
{
	struct cfs_fh *fh = NULL;
	int err = mk->name ? cfs_op_name_len(mk->name, &mk->len) : 0;

	if (err)
		return err;
	mk->flags = CFS_MK_LEASE | (mk->name ? 0 : CFS_MK_TMPFILE);
	cfs_making_begin(cfs_mds_of(op->c, mk->dir));
	err = cfs_op_mknode(op, mk);
	if (err == EEXIST && mk->name)
		err = create_exists(op, mk, open, &fh);
	err = cfs_op_errno(err);
	if (!err && !fh)
		err = open_made(op, mk, open, &fh);
	cfs_making_end(cfs_mds_of(op->c, mk->dir));
	if (err)
		return err;
	cfs_debug("created %llu/%s: inode %llu, lease %u", (unsigned long long)mk->dir,
		  mk->name ? mk->name : "", (unsigned long long)fh->i->ino,
		  cfs_le32_to_cpu(mk->rep.lease));
	open->attr = mk->rep.attr;
	fh->opened = true;
	return publish(op->c, fh, open);
}

/* ---- closing ---------------------------------------------------------------------------------- */
/* After an error the changes stay in the backing file, and close or fsync tries again. */
static void before_unlock(struct cfs_inode *i)
{
	if (i->data)
		cfs_data_unlocking(i->data);
}

/* The kernel checks a passed-through write against its cached mode, which may be outdated. */
static int clear_setid_after_write(struct cfs_op *op, struct cfs_fh *fh)
{
	struct cfs_attr attr;

	if (!cfs_data_take_unchecked_write(fh->i->data) || cfs_op_getattr(op, fh->i->ino, &attr) ||
	    !cfs_privs_loses_setid(op, &attr) || !cfs_front(op->c)->unprivileged(op))
		return 0;
	return cfs_privs_clear_all(op, &attr);
}

static void unlock_owner(struct cfs_op *op, struct cfs_inode *i, uint64_t owner)
{
	struct cfs_lock_owners taken;

	if (cfs_inode_owner_take(i, owner, &taken)) {
		before_unlock(i);
		cfs_op_unlock_all(op, i->ino, owner, CFS_LOCK_POSIX);
	}
	cfs_inode_owner_gone(op->c->persist, &taken);
}

/* somebody has closed it, perhaps as the last one */
static void locks_closing(struct cfs_fh *fh)
{
	struct cfs_inode *i = fh->i;

	pthread_mutex_lock(&i->lock);
	i->closing += !fh->closing;
	fh->closing = true;
	i->closed_ns = cfs_boot_ns();
	pthread_mutex_unlock(&i->lock);
}

/* may it have written data that outlives it? */
static bool wrote_named_file(struct cfs_fh *fh)
{
	bool orphan;

	if ((fh->flags & O_ACCMODE) == O_RDONLY)
		return false;
	pthread_mutex_lock(&fh->i->lock);
	orphan = fh->i->orphan;
	pthread_mutex_unlock(&fh->i->lock);
	return !orphan;
}

int cfs_fs_flush(struct cfs_op *op, struct cfs_fh *fh, uint64_t lock_owner)
{
	uint64_t owner;
	int rc = 0;

	unlock_owner(op, fh->i, lock_owner);
	if (__atomic_load_n(&fh->flocked, __ATOMIC_RELAXED) ||
	    cfs_inode_owner_of_fh(fh->i, fh, &owner))
		locks_closing(fh);
	if (op->c->o.flush_on_close && wrote_named_file(fh)) {
		rc = cfs_op_use(op, fh);
		if (!rc)
			rc = cfs_data_flush(fh->i->data);
	}
	if ((fh->flags & O_ACCMODE) == O_RDONLY)
		return cfs_op_errno(cfs_data_error(fh->i->data, fh->err_seen, false));
	if (!rc)
		rc = clear_setid_after_write(op, fh);
	if (!rc)
		rc = cfs_data_error(fh->i->data, fh->err_seen, true);
	/* RELEASE would be too late: close(2) does not wait for it, and it names no caller. */
	if (wrote_named_file(fh))
		cfs_order_closed(op, fh);
	return cfs_op_errno(rc);
}

static void locks_releasing(struct cfs_fh *fh, struct cfs_release *release)
{
	pthread_mutex_lock(&fh->i->lock);
	*release = (struct cfs_release){ .next = fh->i->releasing, .serial = ++fh->i->n_releases };
	fh->i->releasing = release;
	pthread_mutex_unlock(&fh->i->lock);
}

static void locks_released(struct cfs_fh *fh, const struct cfs_release *release)
{
	struct cfs_inode *i = fh->i;
	struct cfs_release **link = &i->releasing;

	pthread_mutex_lock(&i->lock);
	while (*link != release)
		link = &(*link)->next;
	*link = release->next;
	i->closing -= fh->closing;
	fh->closing = false;
	__atomic_add_fetch(&i->released, 1, __ATOMIC_RELEASE);
	pthread_mutex_unlock(&i->lock);
}

void cfs_fs_release(struct cfs_op *op, struct cfs_fh *fh, const uint64_t *flock_owner)
{
	struct cfs_release release;
	uint64_t owner;
	bool locks = flock_owner || cfs_inode_owner_of_fh(fh->i, fh, &owner) || fh->closing;

	if (locks)
		locks_releasing(fh, &release);
	if (flock_owner) {
		before_unlock(fh->i);
		cfs_op_unlock_all(op, fh->i->ino, *flock_owner, CFS_LOCK_FLOCK);
	}
	while (cfs_inode_owner_of_fh(fh->i, fh, &owner)) /* OFD locks end with their open file */
		unlock_owner(op, fh->i, owner);
	if (locks)
		locks_released(fh, &release);
	if (op->c->o.delay_given || !wrote_named_file(fh))
		return;
	if (op->c->fs->has_syncfs)
		cfs_data_hasten_writeback(fh->i->data);
	else
		cfs_data_start_writeback(fh->i->data);
}

static int sync_intents(struct cfs_client *c, uint32_t *seen)
{
	const int err = cfs_op_errno(cfs_intents_wait(c));

	return !err && cfs_intents_report_loss(c, seen) ? EIO : err;
}

int cfs_fs_fsync(struct cfs_op *op, struct cfs_fh *fh)
{
	int err;

	if (fh->dir)
		return sync_intents(op->c, &fh->intents_seen);
	err = cfs_op_use(op, fh);
	if (!err && (fh->flags & O_ACCMODE) != O_RDONLY)
		err = clear_setid_after_write(op, fh);
	if (!err)
		err = cfs_op_errno(cfs_data_refresh_pages(fh->i->data));
	if (!err)
		err = cfs_op_errno(cfs_data_fsync_seen(fh->i->data, &fh->err_seen));
	if (!err)
		err = sync_intents(op->c, &fh->intents_seen);
	return !err && cfs_lockstate_revoked(op->c, fh) ? EIO : err;
}

int cfs_fs_sync(struct cfs_client *c, uint32_t *seen)
{
	int rc = cfs_intents_wait(c);

	if (!rc)
		rc = cfs_data_sync_all(c, seen);
	if (!rc)
		cfs_atime_flush(c);
	return cfs_op_errno(rc);
}

bool cfs_fs_drain(struct cfs_client *c)
{
	const bool stored = cfs_intents_drain(c, c->o.umount_timeo_ms) &&
			    (!cfs_has_data(c) || cfs_data_drain(c, c->o.umount_timeo_ms));

	if (stored)
		cfs_atime_drain(c);
	else
		cfs_atime_flush(c);
	return stored;
}
