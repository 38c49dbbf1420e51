// SPDX-License-Identifier: MIT
/* writeback.c - the WRITE requests for pages that a mapping has dirtied. */
#include "selftests/sim/clients/linux/linux_i.h"

enum lx_writeback_stage : uint8_t { LX_COLLECTING, LX_QUEUED, LX_SENT };

/* Of consecutive pages. */
struct lx_writeback {
	struct cfs_list link;
	enum lx_writeback_stage stage;
	unsigned first, end;
	struct lx_file *file;
	struct lx_request request;
	struct fuse_write_in in;
	struct fuse_write_out out;
	uint8_t *pages[LX_PAGES]; /* from the first one on */
	uint8_t copy[LX_FILE_BYTES];
};

/* The first write-back of these pages whose stage is in the range, or nullptr. */
static struct lx_writeback *find(const struct lx_inode *inode, unsigned first, unsigned end,
				 enum lx_writeback_stage earliest, enum lx_writeback_stage latest)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &inode->writebacks) {
		struct lx_writeback *w = cfs_list_entry(pos, struct lx_writeback, link);

		if (w->first < end && first < w->end && w->stage >= earliest && w->stage <= latest)
			return w;
	}
	return nullptr;
}

static void finish(struct lx_request *request)
{
	struct lx_writeback *w = cfs_container_of(request, struct lx_writeback, request);
	struct lx_inode *inode = w->file->inode;

	if (request->result < 0)
		inode->writeback_error = request->result;
	inode->invalid |= LX_ATTR_SIZE;
	cfs_list_del(&w->link);
	task_wake(&inode->writebacks);
	lx_file_put(w->file);
	free(w);
}

/* fuse_send_writepage() crops the request to the kernel's present size. */
static void send_cropped(const struct lx_inode *inode, struct lx_writeback *w)
{
	const uint64_t off = lx_offset_of(w->first);
	const uint64_t end = cfs_min(lx_offset_of(w->end), (uint64_t)inode->attr.size);
	struct lx_request *request = &w->request;

	if (end <= off) {
		finish(request);
		return;
	}
	trace("writes back %" PRIu64 " to %" PRIu64 " of inode %" PRIu64, off, end, inode->node);
	w->stage = LX_SENT;
	w->in = (struct fuse_write_in){ .fh = w->file->handle,
					.offset = off,
					.size = (uint32_t)(end - off),
					.write_flags = FUSE_WRITE_CACHE };
	*request = (struct lx_request){ .header = { .opcode = FUSE_WRITE, .nodeid = inode->node },
					.in = { lx_iovec(&w->in, sizeof(w->in)) },
					.out = { lx_buffer(&w->out, sizeof(w->out)) },
					.n_in = 1,
					.n_out = 1,
					.end = finish };
	for (uint64_t at = off; at < end; at += LX_PAGE_BYTES)
		request->in[request->n_in++] = lx_iovec(w->pages[lx_page_of(at - off)],
							cfs_min(end - at, (uint64_t)LX_PAGE_BYTES));
	lx_send(request);
}

static void send_queued(struct lx_inode *inode)
{
	struct lx_writeback *w;

	while (!inode->holds_writebacks && (w = find(inode, 0, LX_PAGES, LX_QUEUED, LX_QUEUED)))
		send_cropped(inode, w);
}

static void queue(struct lx_inode *inode, struct lx_writeback *w)
{
	if (!w)
		return;
	if (inode->holds_writebacks)
		reach(SAW_HELD_WRITEBACK);
	w->stage = LX_QUEUED;
	task_wake(&inode->writebacks);
	send_queued(inode);
}

/* Cleans a locked folio, which follows the pages of @w. Starts a write-back if that is nullptr. */
static struct lx_writeback *collect(struct lx_inode *inode, struct lx_writeback *w,
				    struct lx_folio *folio)
{
	if (!w) {
		CFS_ASSERT(!cfs_list_empty(&inode->mappers));
		w = zeroed(sizeof(*w));
		w->first = w->end = folio->first;
		w->file = cfs_list_first(&inode->mappers, struct lx_file, mapper_link);
		w->file->n_refs++;
		cfs_list_add_tail(&inode->writebacks, &w->link);
	}
	if (folio->end - folio->first > 1)
		reach(SAW_LARGE_WRITEBACK);
	for (; w->end < folio->end; w->end++) {
		uint8_t *bytes = lx_byte_at(folio, lx_offset_of(w->end));

		if (lx_version()->copies_writeback)
			bytes = memcpy(w->copy + lx_offset_of(w->end), bytes, LX_PAGE_BYTES);
		w->pages[w->end - w->first] = bytes;
	}
	folio->is_dirty = false;
	return w;
}

void lx_launder(struct lx_inode *inode, struct lx_folio *folio)
{
	reach(SAW_LAUNDERED_FOLIO);
	queue(inode, collect(inode, nullptr, folio));
	lx_await_writeback(inode, folio->first, folio->end);
}

/* fuse_writepages() */
void lx_write_back(struct lx_inode *inode, unsigned first, unsigned end)
{
	struct lx_writeback *w = nullptr;

	for (unsigned page = first; page < end; page++) {
		struct lx_folio *folio = inode->pages[page];

		if (!folio || !folio->is_dirty || !lx_folio_lock(folio))
			continue;
		if (folio->is_dirty && w && w->end != folio->first) {
			queue(inode, w);
			w = nullptr;
		}
		if (folio->is_dirty)
			w = collect(inode, w, folio);
		lx_folio_unlock(folio);
	}
	queue(inode, w);
}

/* ---- waiting ---- */

bool lx_has_writeback(const struct lx_inode *inode, unsigned first, unsigned end)
{
	return find(inode, first, end, LX_COLLECTING, LX_SENT);
}

void lx_await_writeback(struct lx_inode *inode, unsigned first, unsigned end)
{
	while (lx_has_writeback(inode, first, end))
		lx_block(&inode->writebacks);
}

void lx_await_writeback_flags(struct lx_inode *inode, unsigned first, unsigned end)
{
	const enum lx_writeback_stage latest =
		lx_version()->copies_writeback ? LX_COLLECTING : LX_SENT;

	while (find(inode, first, end, LX_COLLECTING, latest))
		lx_block(&inode->writebacks);
}

/* filemap_write_and_wait_range() */
void lx_write_and_wait(struct lx_inode *inode, uint64_t off, uint64_t end)
{
	lx_write_back(inode, lx_page_of(off), lx_page_after(end));
	lx_await_writeback_flags(inode, lx_page_of(off), lx_page_after(end));
}

void lx_hold_writebacks(struct lx_inode *inode)
{
	CFS_ASSERT(inode->lock.has_writer && !inode->holds_writebacks);
	inode->holds_writebacks = true;
	while (find(inode, 0, LX_PAGES, LX_SENT, LX_SENT))
		lx_block(&inode->writebacks);
}

void lx_release_writebacks(struct lx_inode *inode)
{
	inode->holds_writebacks = false;
	send_queued(inode);
}

void lx_sync_writebacks(struct lx_inode *inode)
{
	lx_hold_writebacks(inode);
	lx_release_writebacks(inode);
}
