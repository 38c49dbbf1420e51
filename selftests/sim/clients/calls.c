// SPDX-License-Identifier: MIT
/* calls.c - see calls.h. The requests follow client/fuse/ops. */
#include "selftests/sim/clients/calls.h"

#include <claudefs/wire_proxy.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "client/core/interrupt.h"
#include "client/data/data_coherence.h"
#include "client/fs/ahead/ahead.h"
#include "client/fs/ioctl/file_info.h"
#include "client/fs/ioctl/file_warm.h"
#include "client/fs/lock/locks.h"
#include "client/fs/parts.h"
#include "client/fs/volume.h"
#include "selftests/sim/clients/damage.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/progress.h"

static struct cfs_op *begin(struct process *p, const char *call, uint64_t ino)
{
	p->call = call;
	p->asked_ns = now();
	p->wrong_reads = damage_wrong_reads();
	p->signalled = false;
	task_sleep(0);
	trace("%s of inode %" PRIu64, call, ino);
	reach(SAW_CALL);
	p->op = cfs_op_begin(p->mount->client, (struct cfs_request *)p);
	p->op.tid = p->op.t->pid = current->id | (p->in_child ? TASK_CHILD : 0);
	p->op.is_knfsd = is_nfsd_thread;
	p->op.t->answered = false;
	p->mount->last_request += 2;
	p->request = p->mount->last_request;
	cfs_interrupt_watch(p->op.t, p->request);
	faults_request_begins(p);
	return &p->op;
}

static int end(struct process *p, int err)
{
	cfs_op_finish(&p->op);
	cfs_fh_done(p->op.t);
	cfs_thread_answered(p->op.t);
	cfs_op_end(&p->op);
	p->op.t->serves = 0;
	faults_request_ends(p);
	progress_check_request(p);
	if (err == CFS_LOCK_PENDING) {
		reach(SAW_LOCK_WAIT);
		while (p->lock_result == CFS_LOCK_PENDING)
			task_wait(p, NEVER);
		err = p->lock_result;
	}
	/* As after a fatal signal, the call may still take effect, and the program ends. */
	p->dying |= err == ETIMEDOUT && p->mount->timeout_ms;
	p->request = 0;
	trace("%s returns %d", p->call, err);
	cfs_sim_trace_add(world.sim, (uint64_t)err);
	return err;
}

/* A dying caller is abandoned as client/transport/standin.c does it. */
static void *deliver_interrupt(void *arg)
{
	struct process *p = arg;
	const uint64_t request = p->request;

	if (!request)
		return NULL;
	p->signalled = true;
	cfs_interrupt(p->mount->client, request);
	cfs_locks_interrupt(p->mount->client->fs->locks, request);
	while (p->dying && !p->task->ended) {
		task_sleep(SECOND);
		if (p->dying && p->request)
			cfs_interrupt_abandon(p->op.t, p->request);
	}
	return NULL;
}

void process_signal(struct process *p, bool fatal)
{
	if (!p->request || p->dying || p->ignores_signals)
		return;
	note("m%u/%u %s in %s", p->mount->id, p->task->id, fatal ? "is killed" : "gets a signal",
	     p->call);
	p->dying = fatal;
	task_start(p->mount, deliver_interrupt, p);
}

/* ---- directories ---- */

static struct cfs_op *begin_change(struct process *p, const char *call, uint64_t ino)
{
	pthread_rwlock_wrlock(&kernel_inode(ino)->lock);
	return begin(p, call, ino);
}

static int end_change(struct process *p, uint64_t ino, int err)
{
	end(p, err);
	kernel_drop_attr(kernel_inode(ino));
	pthread_rwlock_unlock(&kernel_inode(ino)->lock);
	return err;
}

int sys_lookup(struct process *p, uint64_t dir, const char *name, uint64_t *ret_ino)
{
	struct dentry *dentry = kernel_dentry(dir, name);
	const bool revalidates = uses(USE_RARE_CALLS) && one_in(8); /* as after ESTALE */
	struct cfs_entry entry;
	struct cfs_op *op;
	int err;

	if (now() < dentry->until_ns && !revalidates) {
		reach(SAW_CACHED_ENTRY);
		*ret_ino = dentry->ino;
		return 0;
	}
	pthread_rwlock_rdlock(&kernel_inode(dir)->lock);
	op = begin(p, "lookup", dir);
	op->retry = revalidates;
	err = cfs_fs_lookup(op, dir, name, CFS_LOOKUP_STORED, &entry);
	if (!err && name[0] == '.' && name[1] == '.') { /* It has no dentry. */
		*ret_ino = cfs_attr_ino(&entry.attr);
	} else if (!err) {
		kernel_keep_entry(dentry, &entry, p->asked_ns);
		*ret_ino = dentry->ino;
	}
	end(p, err);
	pthread_rwlock_unlock(&kernel_inode(dir)->lock);
	return err;
}

/* One READDIR request. */
struct reading {
	struct cfs_listing listing;
	const struct process *process;
	struct listed *listed;
	uint64_t dir, cookie;
	unsigned max;
};

static bool entry_fits(const struct cfs_listing *listing, const char *name)
{
	const struct reading *r = cfs_container_of(listing, struct reading, listing);

	(void)name;
	return listing->n_added < r->max;
}

static void add_entry(struct cfs_listing *listing, const struct cfs_listed *item)
{
	struct reading *r = cfs_container_of(listing, struct reading, listing);
	struct listed_entry *entry = &r->listed->entries[r->listed->n++];

	*entry = (struct listed_entry){ .ino = item->ino, .mode = item->mode };
	snprintf(entry->name, sizeof(entry->name), "%s", item->name);
	r->cookie = item->cookie;
	if (item->entry)
		kernel_keep_entry(kernel_dentry(r->dir, item->name), item->entry,
				  r->process->asked_ns);
}

static int read_entries(struct process *p, struct cfs_fh *fh, struct reading *r)
{
	const bool varies = uses(USE_RARE_CALLS);
	int err;

	r->listing = (struct cfs_listing){ .plus = !varies || !one_in(3),
					   .speculative = varies && one_in(2),
					   .fits = entry_fits,
					   .add = add_entry };
	r->max = LISTED_MAX - r->listed->n;
	if (varies)
		r->max = 1 + pick(cfs_min(r->max, 2u << pick(5)));
	pthread_rwlock_rdlock(&kernel_inode(r->dir)->lock);
	err = end(p, cfs_fs_readdir(begin(p, "readdir", r->dir), fh, r->cookie, &r->listing));
	pthread_rwlock_unlock(&kernel_inode(r->dir)->lock);
	return err;
}

int sys_list(struct process *p, uint64_t dir, struct listed *ret_listed)
{
	struct reading r = { .process = p, .listed = ret_listed, .dir = dir };
	struct cfs_fh *fh;
	int err = end(p, cfs_fs_opendir(begin(p, "opendir", dir), dir, O_RDONLY, &fh));

	if (err)
		return err;
	ret_listed->n = 0;
	do
		err = read_entries(p, fh, &r);
	while (!err && r.listing.n_added && ret_listed->n < LISTED_MAX);
	cfs_fh_put(p->mount->client, fh);
	return err;
}

int sys_sync_dir(struct process *p, uint64_t dir)
{
	struct cfs_fh *fh;
	int err = end(p, cfs_fs_opendir(begin(p, "opendir", dir), dir, O_RDONLY, &fh));

	if (err)
		return err;
	err = end(p, cfs_fs_fsync(begin(p, "fsync", dir), fh));
	cfs_fh_put(p->mount->client, fh);
	return err;
}

void sys_look_ahead(struct process *p, uint64_t dir, const char *path)
{
	cfs_ahead_paths(begin(p, "look-ahead", dir)->c, CFS_INO_ROOT, dir, &path, 1);
	end(p, 0);
}

int sys_make(struct process *p, struct cfs_mk mk, uint64_t *ret_ino)
{
	const uint64_t dir = mk.dir;
	const char *name = mk.name;
	struct cfs_entry entry;
	const int err = cfs_fs_make(begin_change(p, "make", dir), &mk, &entry);

	kernel_dentry(dir, name)->until_ns = 0;
	if (!err) {
		kernel_keep_entry(kernel_dentry(dir, name), &entry, p->asked_ns);
		*ret_ino = cfs_attr_ino(&entry.attr);
	}
	return end_change(p, dir, err);
}

int sys_mkdir(struct process *p, uint64_t dir, const char *name, uint64_t *ret_ino)
{
	return sys_make(p, (struct cfs_mk){ .dir = dir, .name = name, .mode = S_IFDIR | 0755 },
			ret_ino);
}

int sys_remove(struct process *p, uint64_t dir, const char *name, bool is_dir)
{
	uint64_t ino;
	int err = sys_lookup(p, dir, name, &ino);

	if (err || !ino)
		return err ? err : ENOENT;
	err = cfs_fs_remove(begin_change(p, "remove", dir), dir, name, is_dir);
	kernel_dentry(dir, name)->until_ns = 0;
	kernel_drop_attr(kernel_inode(ino));
	return end_change(p, dir, err);
}

int sys_link(struct process *p, uint64_t ino, uint64_t dir, const char *name)
{
	struct cfs_entry entry;
	const int err = cfs_fs_link(begin_change(p, "link", dir), ino, dir, name, &entry);

	kernel_dentry(dir, name)->until_ns = 0;
	kernel_drop_attr(kernel_inode(ino));
	return end_change(p, dir, err);
}

/* As in Linux, a dentry moves with its timeout, unless the client has expired the new name. */
static void move_dentry(struct dentry *to, const struct dentry *from, unsigned n_expiries)
{
	to->ino = from->ino;
	to->until_ns = to->n_expiries == n_expiries ? from->until_ns : 0;
}

int sys_rename(struct process *p, uint64_t from_dir, const char *from, uint64_t to_dir,
	       const char *to, unsigned flags)
{
	struct dentry *source = kernel_dentry(from_dir, from), *target = kernel_dentry(to_dir, to);
	const uint64_t first = cfs_min(from_dir, to_dir), second = cfs_max(from_dir, to_dir);
	const unsigned source_expiries = source->n_expiries, target_expiries = target->n_expiries;
	struct dentry replaced;
	int err;

	if (first != second)
		pthread_rwlock_wrlock(&kernel_inode(first)->lock);
	err = cfs_fs_rename(begin_change(p, "rename", second), from_dir, from, to_dir, to, flags);
	replaced = *target;
	kernel_drop_attr(kernel_inode(source->ino));
	kernel_drop_attr(kernel_inode(target->ino));
	move_dentry(target, source, target_expiries);
	move_dentry(source, &replaced, source_expiries);
	if (err)
		target->until_ns = 0;
	if (err || !(flags & RENAME_EXCHANGE))
		source->until_ns = 0;
	kernel_drop_attr(kernel_inode(first));
	end_change(p, second, err);
	if (first != second)
		pthread_rwlock_unlock(&kernel_inode(first)->lock);
	return err;
}

int sys_readlink(struct process *p, uint64_t ino, const char **ret_target)
{
	return end(p, cfs_fs_readlink(begin(p, "readlink", ino), ino, ret_target));
}

int sys_getxattr(struct process *p, uint64_t ino, const char *name, struct iovec *ret_value)
{
	struct cfs_op *op = begin(p, "getxattr", ino);

	return end(p, name ? cfs_fs_getxattr(op, ino, name, ret_value) :
			     cfs_fs_listxattr(op, ino, ret_value));
}

int sys_setxattr(struct process *p, uint64_t ino, const struct cfs_setxattr *set)
{
	return end_change(p, ino, cfs_fs_setxattr(begin_change(p, "setxattr", ino), ino, set));
}

int sys_set_layout(struct process *p, uint64_t ino, enum cfs_pool_id pool)
{
	return end_change(p, ino, cfs_fs_set_layout(begin_change(p, "layout", ino), ino, pool));
}

int sys_set_immutable(struct process *p, uint64_t ino, bool immutable)
{
	return end_change(p, ino,
			  cfs_fs_set_immutable(begin_change(p, "chattr", ino), ino, immutable));
}

int sys_statfs(struct process *p, uint64_t ino, struct statvfs *ret_stat)
{
	return end(p, cfs_fs_statfs(begin(p, "statfs", ino), ino, ret_stat));
}

int sys_syncfs(struct process *p)
{
	uint32_t seen = 0;

	return end(p, cfs_fs_sync(begin(p, "syncfs", CFS_INO_ROOT)->c, &seen));
}

int sys_utimes(struct process *p, uint64_t ino, uint64_t time_s)
{
	const struct cfs_setattr set = { .valid = CFS_SA_ATIME | CFS_SA_MTIME,
					 .atime.sec = cfs_cpu_to_le64(time_s),
					 .mtime.sec = cfs_cpu_to_le64(time_s) };
	struct cfs_entry entry;

	return end_change(p, ino,
			  cfs_fs_setattr(begin_change(p, "utimes", ino), ino, NULL, &set, &entry));
}

int sys_setattr(struct process *p, uint64_t ino, const struct cfs_setattr *set)
{
	struct kernel_inode *inode = kernel_inode(ino);
	struct cfs_entry entry;
	const int err = cfs_fs_setattr(begin_change(p, "setattr", ino), ino, NULL, set, &entry);

	if (err || inode->attr_changed_ns >= p->asked_ns)
		return end_change(p, ino, err);
	kernel_keep_attr(&entry, p->asked_ns);
	end(p, 0);
	pthread_rwlock_unlock(&inode->lock);
	return 0;
}

int sys_stat(struct process *p, uint64_t ino, struct cfs_attr *ret_attr)
{
	const struct kernel_inode *inode = kernel_inode(ino);
	struct cfs_entry entry;
	int err;

	if (now() < inode->attr_until_ns) {
		reach(SAW_CACHED_STAT);
		*ret_attr = inode->attr;
		return 0;
	}
	err = cfs_fs_getattr(begin(p, "getattr", ino), ino, NULL, &entry);
	if (!err) {
		kernel_keep_attr(&entry, p->asked_ns);
		*ret_attr = entry.attr;
	}
	return end(p, err);
}

int sys_stored_attr(struct process *p, uint64_t ino, struct cfs_attr *ret_attr)
{
	struct cfs_op *op = begin(p, "stat", ino);

	cfs_dcache_drop_attr(op->c->dcache, ino);
	return end(p, cfs_op_getattr(op, ino, ret_attr));
}

int sys_volume(struct process *p, struct cfs_volume_req req, const char *name,
	       struct iovec *ret_reply)
{
	const struct cfs_volume_caller root = { .flags = CFS_VOLUME_PRIVILEGED | CFS_VOLUME_ADMIN };
	struct cfs_op *op = begin(p, "ioctl", cfs_le64_to_cpu(req.ino));

	req.name_len = cfs_cpu_to_le32((uint32_t)strlen(name));
	return end(p, cfs_fs_volume(op, &root, &req, name, ret_reply));
}

/* ---- opening and closing ---- */

static struct open_file opened(struct process *p, const struct cfs_open *open)
{
	return (struct open_file){ .process = p,
				   .inode = kernel_inode(open->fh->i->ino),
				   .fh = open->fh,
				   .flags = open->flags };
}

static int create(struct process *p, uint64_t dir, const char *name, bool is_retry,
		  struct open_file *ret_file)
{
	struct cfs_mk mk = { .dir = dir, .name = name, .mode = S_IFREG | 0644 };
	struct cfs_open open = { .flags = O_RDWR | (name ? O_CREAT : 0) |
					  (is_retry || !name ? 0 : O_EXCL) };
	struct cfs_op *op = begin_change(p, "create", dir);
	struct cfs_entry entry;
	int err;

	op->retry = is_retry;
	err = cfs_fs_create(op, &mk, &open);
	if (name)
		kernel_dentry(dir, name)->until_ns = 0;
	if (err)
		return end_change(p, dir, err);
	cfs_fs_created(op, &mk, &entry);
	if (name)
		kernel_keep_entry(kernel_dentry(dir, name), &entry, p->asked_ns);
	*ret_file = opened(p, &open);
	return end_change(p, dir, 0);
}

int sys_create(struct process *p, uint64_t dir, const char *name, struct open_file *ret_file)
{
	return create(p, dir, name, false, ret_file);
}

int sys_create_again(struct process *p, uint64_t dir, const char *name, struct open_file *ret_file)
{
	return create(p, dir, name, true, ret_file);
}

static int open_and_truncate(struct process *p, uint64_t ino, struct cfs_open *open)
{
	struct kernel_inode *inode = kernel_inode(ino);
	const int err = end(p, cfs_fs_open(begin_change(p, "truncating open", ino), ino, open));

	kernel_drop_attr(inode);
	if (!err)
		inode->size = 0;
	kernel_drop_pages(inode, 0, UINT64_MAX);
	pthread_rwlock_unlock(&inode->lock);
	return err;
}

int sys_open(struct process *p, uint64_t ino, int flags, struct open_file *ret_file)
{
	struct cfs_open open = { .flags = flags, .unprivileged = p->unprivileged };
	const int err = flags & O_TRUNC ? open_and_truncate(p, ino, &open) :
					  end(p, cfs_fs_open(begin(p, "open", ino), ino, &open));

	if (!err)
		*ret_file = opened(p, &open);
	return err;
}

static uint64_t flock_owner(const struct open_file *file)
{
	return ~file->fh->id;
}

/* close(2) does not wait for the RELEASE request. */
static void *release(void *arg)
{
	struct process kernel = { .mount = current->mount };
	struct open_file *file = arg;
	const uint64_t owner = flock_owner(file);

	cfs_fs_release(begin(&kernel, "release", file->inode->ino), file->fh,
		       file->flocked ? &owner : NULL);
	end(&kernel, 0);
	cfs_fh_put(kernel.mount->client, file->fh);
	free(file);
	/* An unmount must not wait for the end of this task. */
	threads_destroy_specific();
	kernel.mount->n_releases--;
	return NULL;
}

int sys_close(const struct open_file *file)
{
	struct process *p = file->process;
	const int err =
		end(p, cfs_fs_flush(begin(p, "close", file->inode->ino), file->fh, current->id));

	p->mount->n_releases++;
	task_start(p->mount, release, memcpy(zeroed(sizeof(*file)), file, sizeof(*file)));
	return err;
}

/* ---- reading ---- */

static int get_size(const struct open_file *file, struct cfs_fh *fh, uint64_t *ret_size)
{
	const struct kernel_inode *inode = file->inode;
	struct process *p = file->process;
	struct cfs_entry entry;
	int err;

	if (now() < inode->attr_until_ns) {
		*ret_size = inode->size;
		return 0;
	}
	err = cfs_fs_getattr(begin(p, "getattr", inode->ino), inode->ino, fh, &entry);
	if (!err) {
		kernel_keep_attr(&entry, p->asked_ns);
		*ret_size = cfs_le64_to_cpu(entry.attr.size);
	}
	return end(p, err);
}

int sys_fstat(const struct open_file *file, uint64_t *ret_size)
{
	return get_size(file, NULL, ret_size);
}

static bool bypasses_pages(const struct open_file *file)
{
	return file->flags & (O_DIRECT | O_APPEND) || current->mount->client->o.cache_none;
}

static int request_read(const struct open_file *file, void *bytes, size_t size, uint64_t off,
			size_t *ret_size)
{
	struct cfs_op *op = begin(file->process, "read", file->inode->ino);
	void *buffer = cfs_thread_io_buf(op->t);
	struct cfs_data_loan loan;
	int64_t n;

	cfs_data_loan_begin(&loan, buffer, size);
	if (!bypasses_pages(file))
		cfs_data_pages_locked(file->fh->i->data, off, off + size, true);
	n = cfs_fs_read(op, file->fh, buffer, size, off, file->flags & O_DIRECT);
	if (!bypasses_pages(file))
		cfs_data_pages_locked(file->fh->i->data, off, off + size, false);
	if (n >= 0) {
		memset(mempcpy(bytes, loan.bytes, n), 0, size - n);
		*ret_size = n;
	}
	cfs_data_loan_end(&loan);
	return end(file->process, n < 0 ? (int)-n : 0);
}

static int read_in_page(const struct open_file *file, void *bytes, size_t size, uint64_t off)
{
	struct page *page = kernel_page(file->inode, off);
	const size_t start = off % PAGE_BYTES;
	uint64_t file_size = UINT64_MAX;
	int err = 0;

	if (page->uptodate && start + size <= page->size) {
		reach(SAW_CACHED_PAGE);
		memcpy(bytes, page->bytes + start, size);
		return 0;
	}
	if (off + size > file->inode->size)
		err = get_size(file, file->fh, &file_size);
	if (err || off >= file_size)
		return err;
	kernel_lock_page(page);
	/* As in Linux, a read that crosses the end of the file does not fill a valid page again. */
	if (!page->uptodate || start + cfs_min((uint64_t)size, file_size - off) > page->size) {
		page->uptodate = false;
		err = request_read(file, page->bytes, PAGE_BYTES, off - start, &page->size);
		page->uptodate = !err;
	}
	memcpy(bytes, page->bytes + start, size);
	kernel_unlock_page(page);
	return err;
}

void sys_drop_pages(const struct open_file *file)
{
	for (uint64_t i = 0; i < FILE_PAGES; i++) {
		struct page *page = kernel_page(file->inode, i * PAGE_BYTES);

		kernel_lock_page(page);
		page->uptodate &= page->in_write;
		kernel_unlock_page(page);
	}
}

int sys_read(const struct open_file *file, void *bytes, size_t size, uint64_t off)
{
	size_t part;
	int err = 0;

	memset(bytes, 0, size);
	if (bypasses_pages(file))
		return request_read(file, bytes, size, off, &part);
	for (size_t done = 0; done < size && !err; done += part) {
		part = cfs_min(size - done, PAGE_BYTES - (off + done) % PAGE_BYTES);
		err = read_in_page(file, (uint8_t *)bytes + done, part, off + done);
	}
	return err;
}

/* ---- writing ---- */

static int request_write(const struct open_file *file, const void *bytes, size_t size, uint64_t off)
{
	struct cfs_payload payload = { .bytes = bytes, .writer = current->id };
	const struct cfs_io io = {
		.payload = &payload,
		.size = size,
		.off = off,
		.how = (bypasses_pages(file) ? CFS_DATA_DIRECT : 0) |
		       (file->flags & O_APPEND ? CFS_DATA_APPEND : 0),
		.unprivileged = file->process->unprivileged,
	};
	struct cfs_op *op = begin(file->process, "write", file->inode->ino);
	const uint32_t loss_mark = cfs_data_loss_mark(file->fh->i->data);
	const bool sync = file->flags & O_DSYNC;
	int64_t n;

	if (!bypasses_pages(file))
		cfs_data_page_write_arrives(file->fh->i->data, off + size);
	n = cfs_fs_write(op, file->fh, &io);
	if (!bypasses_pages(file))
		cfs_data_page_write_leaves(file->fh->i->data);
	if (n >= 0 && (size_t)n != size)
		fail("a write of %zu bytes returns %" PRId64, size, n);
	if (n < 0 && !bypasses_pages(file))
		cfs_data_drop_refused(file->fh->i->data, off, off + size);
	return end(file->process, n < 0 ? (int)-n : cfs_fs_written(op, file->fh, sync, loss_mark));
}

/*
 * Copies the bytes of one request into the pages, and returns their number. As in Linux, a page
 * that is not up to date afterwards ends the request, and stays locked until the reply.
 */
static size_t fill_pages(struct kernel_inode *inode, const uint8_t *bytes, size_t size,
			 uint64_t off, struct page **ret_locked)
{
	size_t done = 0;

	while (done < size && !*ret_locked) {
		struct page *page = kernel_page(inode, off + done);
		const size_t start = (off + done) % PAGE_BYTES;
		const size_t part = cfs_min(size - done, PAGE_BYTES - start);

		kernel_lock_page(page);
		memcpy(page->bytes + start, bytes + done, part);
		page->size = cfs_max(page->size, start + part);
		page->uptodate |= part == PAGE_BYTES;
		page->in_write = true;
		if (page->uptodate)
			kernel_unlock_page(page);
		else
			*ret_locked = page;
		done += part;
	}
	return done;
}

static int write_pages(const struct open_file *file, const uint8_t *bytes, size_t size,
		       uint64_t off)
{
	int err = 0;

	for (size_t done = 0, part; done < size && !err; done += part) {
		struct page *locked = NULL;

		part = fill_pages(file->inode, bytes + done, size - done, off + done, &locked);
		err = request_write(file, bytes + done, part, off + done);
		for (uint64_t at = cfs_align_down(off + done, PAGE_BYTES); at < off + done + part;
		     at += PAGE_BYTES)
			kernel_page(file->inode, at)->in_write = false;
		if (locked)
			kernel_unlock_page(locked);
	}
	return err;
}

int sys_write(const struct open_file *file, const void *bytes, size_t size, uint64_t off)
{
	struct kernel_inode *inode = file->inode;
	int err;

	pthread_rwlock_wrlock(&inode->lock);
	if (file->flags & O_APPEND)
		off = inode->size;
	if (bypasses_pages(file))
		err = request_write(file, bytes, size, off);
	else
		err = write_pages(file, bytes, size, off);
	if (err || (file->flags & O_DIRECT))
		kernel_drop_pages(inode, off, off + size);
	if (!err)
		inode->size = cfs_max(inode->size, off + size);
	kernel_drop_attr(inode);
	pthread_rwlock_unlock(&inode->lock);
	return err;
}

/* As end_change(), for a request that has changed the bytes from @off to @end_off. */
static int end_cut(const struct open_file *file, uint64_t off, uint64_t end_off, int err)
{
	end(file->process, err);
	kernel_drop_attr(file->inode);
	kernel_drop_pages(file->inode, off, end_off);
	pthread_rwlock_unlock(&file->inode->lock);
	return err;
}

int sys_truncate(const struct open_file *file, uint64_t size)
{
	const struct cfs_setattr set = { .valid = CFS_SA_SIZE, .size = size };
	struct cfs_op *op = begin_change(file->process, "truncate", file->inode->ino);
	struct cfs_entry entry;
	const int err = cfs_fs_setattr(op, file->inode->ino, file->fh, &set, &entry);

	if (!err)
		file->inode->size = size;
	return end_cut(file, size, UINT64_MAX, err);
}

int sys_fallocate(const struct open_file *file, int mode, uint64_t off, uint64_t size)
{
	struct cfs_op *op = begin_change(file->process, "fallocate", file->inode->ino);
	const int err = cfs_fs_fallocate(op, file->fh, mode, (off_t)off, (off_t)size);
	const bool erases = mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE);

	if (!err && !(mode & FALLOC_FL_KEEP_SIZE))
		file->inode->size = cfs_max(file->inode->size, off + size);
	return end_cut(file, erases ? off : 0, erases ? off + size : 0, err);
}

int sys_seek(const struct open_file *file, uint64_t off, int whence, uint64_t *ret_off)
{
	struct cfs_op *op = begin_change(file->process, "seek", file->inode->ino);
	const int64_t found = cfs_fs_seek(op, file->fh, (off_t)off, whence);

	if (found >= 0)
		*ret_off = (uint64_t)found;
	return end_change(file->process, file->inode->ino, found < 0 ? (int)-found : 0);
}

int sys_warm(const struct open_file *file, uint64_t off, uint64_t end_off)
{
	struct cfs_ioc_warm warm = { .offset = off, .end = end_off };
	struct cfs_op *op = begin(file->process, "warm", file->inode->ino);

	return end(file->process, cfs_fs_file_warm(op, file->inode->ino, &warm));
}

int sys_file_info(const struct open_file *file)
{
	struct cfs_ioc_info info = { .offset = 0 };
	struct cfs_op *op = begin(file->process, "info", file->inode->ino);

	return end(file->process, cfs_fs_file_info(op, file->inode->ino, &info));
}

int sys_copy(const struct open_file *from, uint64_t from_off, const struct open_file *to,
	     uint64_t to_off, uint64_t size, uint64_t *ret_size)
{
	struct cfs_op *op = begin_change(to->process, "copy", to->inode->ino);
	const int64_t n = cfs_fs_copy(op, from->fh, from_off, to->fh, to_off, size);

	if (n > 0)
		to->inode->size = cfs_max(to->inode->size, to_off + n);
	if (n >= 0)
		*ret_size = n;
	return end_cut(to, to_off, to_off + size, n < 0 ? (int)-n : 0);
}

int sys_fsync_unlocked(const struct open_file *file)
{
	struct process *p = file->process;

	return end(p, cfs_fs_fsync(begin(p, "fsync", file->inode->ino), file->fh));
}

int sys_fsync(const struct open_file *file)
{
	struct cfs_op *op = begin_change(file->process, "fsync", file->inode->ino);

	return end_change(file->process, file->inode->ino, cfs_fs_fsync(op, file->fh));
}

static struct flock whole_file(const struct process *p, short type)
{
	const uint32_t pid = p->proxy_tag ? CFS_PID_PROXY | p->proxy_tag : current->id;

	return (struct flock){ .l_type = type, .l_pid = (pid_t)pid };
}

int sys_reclaim_lock(const struct open_file *file, short type)
{
	const struct flock range = whole_file(file->process, type);
	struct cfs_op *op = begin(file->process, "reclaim", file->inode->ino);

	return end(file->process, cfs_fs_reclaim_lock(op, file->fh, current->id, &range));
}

int sys_lock(struct open_file *file, enum lock_call call, short type, bool wait)
{
	const struct flock range = whole_file(file->process, type);
	const int how = type == F_UNLCK ? LOCK_UN : type == F_RDLCK ? LOCK_SH : LOCK_EX;
	struct process *p = file->process;
	struct cfs_op *op = begin(p, type == F_UNLCK ? "unlock" : "lock", file->inode->ino);

	p->lock_result = CFS_LOCK_PENDING;
	if (call == BY_FCNTL)
		return end(p, cfs_fs_setlk(op, file->fh, current->id, &range, wait));
	file->flocked = true;
	return end(p, cfs_fs_flock(op, file->fh, flock_owner(file), how | (wait ? 0 : LOCK_NB)));
}

int sys_lock_range(const struct open_file *file, const struct flock *range, bool wait)
{
	struct process *p = file->process;
	struct cfs_op *op =
		begin(p, range->l_type == F_UNLCK ? "unlock" : "lock", file->inode->ino);

	p->lock_result = CFS_LOCK_PENDING;
	return end(p, cfs_fs_setlk(op, file->fh, current->id, range, wait));
}

int sys_test_lock(const struct open_file *file, struct flock *range)
{
	struct cfs_op *op = begin(file->process, "lock test", file->inode->ino);

	return end(file->process, cfs_fs_getlk(op, file->fh, current->id, range));
}
