// SPDX-License-Identifier: MIT
/* reads.c - read(2), read-ahead, and the READ requests that they send. */
#include "selftests/sim/clients/linux/linux_i.h"

constexpr unsigned FOLIO_ORDER_MAX = 2;

/* A READ of consecutive, locked folios. */
struct lx_fill {
	struct lx_request request;
	struct fuse_read_in in;
	struct lx_file *file;
	uint64_t attr_version;
	struct lx_folio *folios[LX_PAGES];
};

/* ---- filling the cache ---- */

static void fill_init(struct lx_fill *fill, struct lx_file *file)
{
	*fill = (struct lx_fill){
		.request = { .header = { .opcode = FUSE_READ, .nodeid = file->inode->node },
			     .in = { lx_iovec(&fill->in, sizeof(fill->in)) },
			     .n_in = 1 },
		.in = { .fh = file->handle, .flags = (uint32_t)file->flags },
		.file = file,
	};
}

static void fill_add(struct lx_fill *fill, struct lx_folio *folio)
{
	const size_t size = lx_offset_of(folio->end - folio->first);

	if (!fill->in.size)
		fill->in.offset = lx_offset_of(folio->first);
	fill->in.size += (uint32_t)size;
	fill->folios[fill->request.n_out] = folio;
	fill->request.out[fill->request.n_out++] = lx_iovec(folio->bytes, size);
}

static void fill_send(struct lx_fill *fill)
{
	const uint64_t off = fill->in.offset;

	lx_await_writeback(fill->file->inode, lx_page_of(off), lx_page_after(off + fill->in.size));
	trace("fills %" PRIu64 "+%u of inode %" PRIu64, off, fill->in.size,
	      fill->file->inode->node);
	fill->attr_version = lx_kernel()->attr_version;
	lx_send(&fill->request);
}

/* fuse_short_read() hides the zeros only if nothing has changed the attributes since the request. */
static void fill_apply(const struct lx_fill *fill)
{
	struct lx_inode *inode = fill->file->inode;
	const int n = fill->request.result;
	const uint64_t end = fill->in.offset + (uint64_t)n;

	inode->invalid |= LX_ATTR_ATIME;
	if (n < 0)
		return;
	for (unsigned i = 0; i < fill->request.n_out; i++)
		fill->folios[i]->is_uptodate = true;
	if ((uint32_t)n == fill->in.size || end >= inode->attr.size)
		return;
	reach(SAW_SHORT_READ);
	if (inode->attr_version > fill->attr_version || inode->size_is_unstable)
		return;
	trace("lowers the size of inode %" PRIu64 " to %" PRIu64, inode->node, end);
	lx_outdate_replies(inode);
	inode->attr.size = end;
}

static void end_read_ahead(struct lx_request *request)
{
	struct lx_fill *fill = cfs_container_of(request, struct lx_fill, request);

	fill_apply(fill);
	for (unsigned i = 0; i < request->n_out; i++)
		lx_folio_release(fill->folios[i]);
	lx_file_put(fill->file);
	free(fill);
}

/* A large folio is aligned to its size. */
static unsigned draw_folio_pages(unsigned first, unsigned end)
{
	unsigned n = lx_version()->has_large_folios ? 1u << pick(FOLIO_ORDER_MAX + 1) : 1;

	while (first % n || first + n > end)
		n /= 2;
	return n;
}

static void read_ahead(struct lx_file *file, unsigned first, unsigned n_wanted)
{
	struct lx_inode *inode = file->inode;
	const unsigned limit = cfs_min(first + n_wanted + pick(lx_kernel()->read_ahead_pages + 1),
				       lx_page_after(inode->attr.size));
	struct lx_fill *fill = zeroed(sizeof(*fill));
	unsigned end = first;

	while (end < limit && !inode->pages[end])
		end++;
	fill_init(fill, file);
	for (unsigned page = first; page < end; page = inode->pages[page]->end)
		fill_add(fill, lx_folio_add(inode, page, page + draw_folio_pages(page, end)));
	fill->request.end = end_read_ahead;
	file->n_refs++;
	fill_send(fill);
}

/* filemap_update_page(): the reader itself holds the lock, and applies the reply. */
static int update(struct lx_file *file, struct lx_folio *folio)
{
	struct lx_fill fill;

	if (!lx_folio_lock(folio))
		return 0;
	fill_init(&fill, file);
	if (!folio->is_uptodate) {
		LX_FRAME("filemap_read_folio");

		fill_add(&fill, folio);
		fill_send(&fill);
		fill_apply(&fill);
	}
	lx_folio_unlock(folio);
	return cfs_min(fill.request.result, 0);
}

int lx_read_folio(struct lx_file *file, unsigned page, unsigned n_wanted,
		  struct lx_folio **ret_folio)
{
	struct lx_inode *inode = file->inode;

	while (page < lx_page_after(inode->attr.size)) {
		struct lx_folio *folio = inode->pages[page];
		int err = 0;

		if (folio && folio->is_uptodate) {
			*ret_folio = folio;
			return 0;
		}
		if (folio)
			err = update(file, folio);
		else
			read_ahead(file, page, n_wanted);
		if (err)
			return err;
		if (folio && folio->is_uptodate) { /* It is used even if it was dropped since. */
			*ret_folio = folio;
			return 0;
		}
	}
	*ret_folio = nullptr;
	return 0;
}

/* ---- reading ---- */

/* filemap_read() takes the size after the folio, and copies without a lock. */
static int64_t read_cached(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off)
{
	const uint64_t end = off + size;
	uint64_t at = off;

	while (at < cfs_min(end, (uint64_t)file->inode->attr.size)) {
		const unsigned page = lx_page_of(at);
		struct lx_folio *folio;
		const int err = lx_read_folio(file, page, lx_page_after(end) - page, &folio);
		uint64_t until;

		if (err)
			return err;
		if (!folio)
			break;
		lx_step(LX_AT_OTHER);
		until = cfs_min(end, lx_offset_of(page + 1));
		until = cfs_min(until, (uint64_t)file->inode->attr.size);
		if (until <= at)
			break;
		memcpy(bytes + (at - off), lx_byte_at(folio, at), until - at);
		at = until;
	}
	return (int64_t)(at - off);
}

/* fuse_direct_io() */
static int64_t read_directly(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off)
{
	struct lx_inode *inode = file->inode;
	const struct fuse_read_in in = { .fh = file->handle,
					 .offset = off,
					 .size = (uint32_t)size,
					 .read_flags = FUSE_READ_LOCKOWNER,
					 .lock_owner = current->id,
					 .flags = (uint32_t)file->flags };
	struct lx_request request = { .header = { .opcode = FUSE_READ, .nodeid = inode->node },
				      .in = { lx_iovec(&in, sizeof(in)) },
				      .out = { lx_buffer(bytes, size) },
				      .n_in = 1,
				      .n_out = 1 };

	if (!(file->open_flags & FOPEN_DIRECT_IO) || lx_version()->drops_before_direct_write)
		lx_write_and_wait(inode, off, off + size);
	if (lx_has_writeback(inode, lx_page_of(off), lx_page_after(off + size))) {
		lx_write_lock(&inode->lock);
		lx_sync_writebacks(inode);
		lx_unlock(&inode->lock);
	}
	inode->invalid |= LX_ATTR_ATIME;
	return lx_send(&request);
}

/* generic_file_read_iter() completes a short direct read from the cache. */
static int64_t read_with_o_direct(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off)
{
	const int64_t n = off < file->inode->attr.size ? read_directly(file, bytes, size, off) : 0;
	int64_t rest;

	if (n < 0)
		return n;
	rest = read_cached(file, bytes + n, size - (size_t)n, off + (uint64_t)n);
	return rest < 0 ? rest : n + rest;
}

int64_t lx_pread(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off)
{
	LX_SYSCALL(SYS_pread64, file->fd, (uintptr_t)bytes, size, off);
	LX_FRAME("fuse_file_read_iter");
	int err = 0;

	if (file->open_flags & FOPEN_DIRECT_IO)
		return read_directly(file, bytes, size, off);
	if (off + size > file->inode->attr.size)
		err = lx_refresh(file->inode, file, LX_ATTR_SIZE, false, nullptr);
	if (err)
		return err;
	lx_step(LX_AT_OTHER);
	return (file->flags & O_DIRECT ? read_with_o_direct : read_cached)(file, bytes, size, off);
}

int64_t lx_sendfile(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off)
{
	LX_SYSCALL(SYS_sendfile, STDOUT_FILENO, file->fd, 0, size);

	return read_cached(file, bytes, size, off);
}
