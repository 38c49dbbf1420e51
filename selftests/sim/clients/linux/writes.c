// SPDX-License-Identifier: MIT
/* writes.c - the system calls that change a file's bytes or size under the inode's lock. */
#include "selftests/sim/clients/linux/linux_i.h"

struct lx_write {
	struct lx_request request;
	struct fuse_write_in in;
	struct fuse_write_out out;
};

static void write_init(struct lx_write *w, const struct lx_file *file, uint64_t off)
{
	*w = (struct lx_write){
		.request = { .header = { .opcode = FUSE_WRITE, .nodeid = file->inode->node },
			     .in = { lx_iovec(&w->in, sizeof(w->in)) },
			     .out = { lx_buffer(&w->out, sizeof(w->out)) },
			     .n_in = 1,
			     .n_out = 1 },
		.in = { .fh = file->handle,
			.offset = off,
			.write_flags = FUSE_WRITE_KILL_SUIDGID,
			.flags = (uint32_t)file->flags },
	};
}

static void write_add(struct lx_write *w, const uint8_t *bytes, size_t size)
{
	w->request.in[w->request.n_in++] = lx_iovec(bytes, size);
	w->in.size += (uint32_t)size;
}

static int64_t write_send(struct lx_write *w)
{
	const int result = lx_send(&w->request);

	return result < 0 ? (int64_t)result : w->out.size;
}

static void zero_gap(struct lx_inode *inode, uint64_t end)
{
	if (lx_version()->zeroes_gaps && inode->attr.size < end)
		lx_truncate_pages(inode, inode->attr.size, end);
}

/* file_remove_privs() */
static int remove_privileges(struct lx_inode *inode)
{
	const int err = lx_check_privileges(inode);

	inode->lacks_privileges |= !err;
	lx_step(LX_AT_FILL);
	return err;
}

/* ---- through the cache ---- */

/*
 * fuse_fill_write_pages() and fuse_send_write_pages(). The bytes are readable before they are sent.
 * A folio that is not up to date ends the request, and stays locked until the reply is applied.
 */
static int64_t write_piece(struct lx_file *file, const uint8_t *bytes, size_t size, uint64_t off)
{
	struct lx_folio *folios[LX_PAGES], *locked = nullptr;
	struct lx_write w;
	unsigned n = 0;
	int64_t result;

	write_init(&w, file, off);
	while (w.in.size < size && !locked) {
		const uint64_t at = off + w.in.size;
		struct lx_folio *folio = lx_folio_grab(file->inode, lx_page_of(at));
		const size_t part = cfs_min(size - w.in.size, lx_offset_of(folio->end) - at);

		write_add(&w, memcpy(lx_byte_at(folio, at), bytes + w.in.size, part), part);
		folio->n_pins++;
		folios[n++] = folio;
		folio->is_uptodate |= part == lx_offset_of(folio->end - folio->first);
		if (folio->is_uptodate)
			lx_folio_unlock(folio);
		else
			locked = folio;
		lx_step(LX_AT_FILL);
	}
	lx_await_writeback(file->inode, lx_page_of(off), lx_page_after(off + w.in.size));
	result = write_send(&w);
	for (unsigned i = 0; i < n; i++) {
		folios[i]->is_uptodate &= result == w.in.size;
		folios[i]->n_pins--;
	}
	if (locked)
		lx_folio_unlock(locked);
	return result;
}

/* fuse_perform_write() */
static int64_t write_cached(struct lx_file *file, const uint8_t *bytes, size_t size, uint64_t off)
{
	struct lx_inode *inode = file->inode;
	size_t done = 0;
	int64_t n;

	inode->size_is_unstable = off + size > inode->attr.size;
	zero_gap(inode, off);
	do {
		n = write_piece(file, bytes + done, size - done, off + done);
		done += (size_t)cfs_max(n, (int64_t)0);
	} while (n > 0 && done < size);
	lx_note_write(inode, done ? off + done : 0);
	inode->size_is_unstable = false;
	return done ? (int64_t)done : n;
}

/* ---- past the cache ---- */

/* fuse_direct_io(). With FOPEN_DIRECT_IO, no kernel is relied on to drop pages after the reply. */
static int64_t write_directly(struct lx_file *file, const uint8_t *bytes, size_t size, uint64_t off)
{
	const bool is_generic = !(file->open_flags & FOPEN_DIRECT_IO);
	const bool drops = is_generic || lx_version()->drops_before_direct_write;
	struct lx_inode *inode = file->inode;
	struct lx_write w;
	int64_t n;

	reach(SAW_DIRECT_WRITE);
	zero_gap(inode, off);
	if (drops)
		lx_write_and_wait(inode, off, off + size);
	if (lx_has_writeback(inode, lx_page_of(off), lx_page_after(off + size)))
		lx_sync_writebacks(inode);
	if (drops)
		lx_invalidate_pages(inode, off, off + size);
	write_init(&w, file, off);
	w.in.write_flags |= FUSE_WRITE_LOCKOWNER;
	w.in.lock_owner = current->id;
	write_add(&w, bytes, size);
	n = write_send(&w);
	lx_note_write(inode, n > 0 ? off + (uint64_t)n : 0);
	if (is_generic)
		lx_invalidate_pages(inode, off, off + size);
	return n;
}

/* ---- system calls ---- */

int64_t lx_pwrite(struct lx_file *file, const uint8_t *bytes, size_t size, uint64_t off, int rwf)
{
	const struct iovec iov = lx_iovec(bytes, size);
	const bool is_uncached = file->open_flags & FOPEN_DIRECT_IO;
	struct lx_inode *inode = file->inode;
	int64_t n;

	LX_SYSCALL(SYS_pwritev2, file->fd, (uintptr_t)&iov, 1, off, 0, rwf);
	LX_FRAME("fuse_file_write_iter");
	lx_write_lock(&inode->lock);
	if (file->flags & O_APPEND || rwf & RWF_APPEND)
		off = inode->attr.size;
	n = is_uncached ? 0 : remove_privileges(inode);
	if (!n && (is_uncached || file->flags & O_DIRECT))
		n = write_directly(file, bytes, size, off);
	else if (!n)
		n = write_cached(file, bytes, size, off);
	lx_unlock(&inode->lock);
	return n;
}

/* do_truncate() asks for the privileges before it takes the inode's lock. */
int lx_ftruncate(struct lx_file *file, uint64_t size)
{
	const struct fuse_setattr_in in = {
		.valid = FATTR_SIZE | FATTR_FH | FATTR_LOCKOWNER | FATTR_KILL_SUIDGID,
		.fh = file->handle,
		.size = size,
		.lock_owner = current->id,
	};

	LX_SYSCALL(SYS_ftruncate, file->fd, size);
	return lx_check_privileges(file->inode) ?: lx_setattr(file->inode, &in);
}

/* fuse_file_fallocate() */
static int allocate(struct lx_inode *inode, const struct fuse_fallocate_in *in)
{
	const bool punches = in->mode & FALLOC_FL_PUNCH_HOLE;
	const uint64_t end = in->offset + in->length;
	int err;

	if (punches) {
		lx_write_and_wait(inode, in->offset, UINT64_MAX);
		lx_sync_writebacks(inode);
	}
	err = remove_privileges(inode);
	if (err)
		return err;
	inode->size_is_unstable = !punches;
	err = lx_call(FUSE_FALLOCATE, inode, lx_iovec(in, sizeof(*in)), (struct iovec){});
	if (!err && punches) {
		lx_truncate_pages(inode, in->offset, end);
		inode->invalid |= LX_ATTR_SIZE;
	} else if (!err) {
		zero_gap(inode, end);
		lx_note_write(inode, end);
	}
	inode->size_is_unstable = false;
	return err;
}

int lx_fallocate(struct lx_file *file, int mode, uint64_t off, uint64_t size)
{
	const struct fuse_fallocate_in in = {
		.fh = file->handle, .offset = off, .length = size, .mode = (uint32_t)mode
	};
	int err;

	LX_SYSCALL(SYS_fallocate, file->fd, mode, off, size);
	lx_write_lock(&file->inode->lock);
	err = allocate(file->inode, &in);
	lx_unlock(&file->inode->lock);
	return err;
}
