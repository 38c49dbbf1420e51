// SPDX-License-Identifier: MIT
/* mappings.c - page faults of shared mappings. All programs of a mount share one page table. */
#include "selftests/sim/clients/linux/linux_i.h"

bool lx_can_map(const struct lx_file *file)
{
	return !lx_bypasses_cache(file) && (file->flags & O_ACCMODE) != O_WRONLY;
}

/* filemap_fault(). It may have to be repeated. */
static int fault(struct lx_file *file, unsigned page)
{
	struct lx_folio *folio;
	const int err = lx_read_folio(file, page, 1, &folio);

	if (err || !folio)
		return -EFAULT;
	if (!lx_folio_lock(folio))
		return 0;
	folio->is_mapped = folio->is_uptodate && page < lx_page_after(file->inode->attr.size);
	lx_step(LX_AT_OTHER);
	lx_folio_unlock(folio);
	return 0;
}

/* fuse_page_mkwrite() tells the client nothing. */
static void make_writable(struct lx_inode *inode, struct lx_folio *folio)
{
	if (!lx_folio_lock(folio))
		return;
	lx_await_writeback(inode, folio->first, folio->end);
	folio->is_dirty = true;
	lx_folio_unlock(folio);
}

static int map_page(struct lx_file *file, unsigned page, bool writes, struct lx_folio **ret_folio)
{
	for (int err = 0; !err;) {
		struct lx_folio *folio = file->inode->pages[page];

		if (!folio || !folio->is_mapped) {
			err = fault(file, page);
		} else if (writes && !folio->is_dirty) {
			make_writable(file->inode, folio);
		} else {
			*ret_folio = folio;
			return 0;
		}
	}
	return -EFAULT;
}

int lx_load(struct lx_file *file, uint8_t *bytes, size_t size, uint64_t off)
{
	struct lx_folio *folio;
	const int err = map_page(file, lx_page_of(off), false, &folio);

	if (!err)
		memcpy(bytes, lx_byte_at(folio, off), size);
	return err;
}

int lx_store(struct lx_file *file, const uint8_t *bytes, size_t size, uint64_t off)
{
	struct lx_folio *folio;
	int err;

	if (cfs_list_empty(&file->mapper_link))
		cfs_list_add_head(&file->inode->mappers, &file->mapper_link);
	err = map_page(file, lx_page_of(off), true, &folio);
	if (!err)
		memcpy(lx_byte_at(folio, off), bytes, size);
	return err;
}

void lx_start_writeback(struct lx_file *file)
{
	lx_write_back(file->inode, 0, LX_PAGES);
}
