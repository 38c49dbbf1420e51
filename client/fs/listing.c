// SPDX-License-Identifier: MIT
/* listing.c - see listing.h. */
#include "client/fs/listing.h"

#include "base/limit.h"
#include "base/log.h"
#include "client/cache/memo.h"
#include "client/core/stall.h"
#include "client/fs/atime/atime.h"
#include "client/fs/junction.h"

CFS_LIMIT(FETCH_BYTES, CFS_PAGE_BYTES, 512); /* It holds any entry. */

_Static_assert(CFS_PAGE_BYTES <= CFS_BODY_MAX, "a page fits the thread's buffer");

static struct cfs_memo_key key_of(uint64_t dir, uint64_t start, uint64_t stamp)
{
	return (struct cfs_memo_key){
		.ino = dir, .stamp = stamp, .opcode = CFS_OP_READDIR, .args = { start }
	};
}

struct cfs_cursor cfs_page_entries(const struct cfs_dir_page *page)
{
	struct cfs_cursor cur;

	cfs_cursor_init(&cur, page->bytes, page->len);
	cfs_take(&cur, sizeof(struct cfs_readdir_rep), "header");
	return cur;
}

/* Returns the flags of the reply. */
static uint32_t read_header(struct cfs_dir_page *page)
{
	struct cfs_readdir_rep rep;

	memcpy(&rep, page->bytes, sizeof(rep));
	page->n_entries = cfs_le32_to_cpu(rep.n);
	page->eof = cfs_le32_to_cpu(rep.flags) & CFS_READDIR_EOF;
	return cfs_le32_to_cpu(rep.flags);
}

bool cfs_listing_is_cached(struct cfs_client *c, uint64_t dir)
{
	const struct cfs_memo_key key = key_of(dir, 0, cfs_op_stamp(c, dir));

	return cfs_memo_has(c->fs->memo, &key);
}

bool cfs_page_cached(struct cfs_client *c, struct cfs_dir_page *page)
{
	const struct cfs_memo_key key = key_of(page->dir, page->start, cfs_op_stamp(c, page->dir));
	struct cfs_memo_value value = { .data = page->bytes, .len = CFS_PAGE_BYTES };

	if (!cfs_memo_get(c->fs->memo, &key, &value))
		return false;
	page->stamp = key.stamp;
	page->len = value.len;
	page->plus = page->complete = false;
	read_header(page);
	return true;
}

void cfs_page_store(struct cfs_client *c, const struct cfs_dir_page *page)
{
	const struct cfs_memo_key key = key_of(page->dir, page->start, page->stamp);
	struct cfs_memo_value value = { .data = page->bytes, .len = page->len };

	if (page->plus && page->stamp) {
		struct cfs_cursor cur = cfs_page_entries(page);
		uint8_t *out = cfs_thread_buf(cfs_thread_self(c));

		value = (struct cfs_memo_value){ .data = out,
						 .len = sizeof(struct cfs_readdir_rep) };
		memmove(out, page->bytes, value.len); /* The page itself may be in that buffer. */
		for (uint32_t i = 0; i < page->n_entries; i++) {
			char name[CFS_NAME_MAX + 1] = "";
			struct cfs_attr attr;
			struct cfs_dirent de;
			size_t padded;

			CFS_ASSERT(cfs_dirent_take(&cur, true, page->start, &de, &attr, name));
			padded = cfs_align_up(cfs_le16_to_cpu(de.name_len), 8);
			memcpy(out + value.len, &de, sizeof(de));
			memcpy(out + value.len + sizeof(de), name, padded);
			value.len += (uint32_t)(sizeof(de) + padded);
		}
	}
	cfs_memo_put(c->fs->memo, &key, &value);
}

static void cache_entry(struct cfs_client *c, struct cfs_dir_page *page, const char *name,
			const struct cfs_dirent *de, const struct cfs_attr *attr)
{
	const size_t len = cfs_le16_to_cpu(de->name_len);
	const uint64_t ino = cfs_le64_to_cpu(de->ino);

	cfs_hint_put(c, page->dir, name, len, ino);
	if (!(de->valid & CFS_V_ENTRY) || !cfs_client_caching(c, page->dir) ||
	    !cfs_dcache_put_name(c->dcache, page->dir, name, len, ino, page->since, 0)) {
		page->complete = false;
		page->n_refused += !!(de->valid & CFS_V_ENTRY);
		return;
	}
	if (cfs_attr_ino(attr) != ino || cfs_is_junction(attr))
		return;
	cfs_dcache_seen(c->dcache, page->dir, name, len, attr);
	cfs_atime_check_offer(c, attr);
	if ((de->valid & CFS_V_ATTR) && !cfs_dcache_stamp(c->dcache, ino))
		page->n_new += cfs_dcache_put_attr(c->dcache, attr, page->since);
}

/* False if the reply is malformed. */
static bool take_entries(struct cfs_client *c, struct cfs_dir_page *page)
{
	struct cfs_cursor cur = cfs_page_entries(page);

	page->last = page->start;
	page->n_new = page->n_refused = 0;
	for (uint32_t i = 0; i < page->n_entries; i++) {
		char name[CFS_NAME_MAX + 1];
		struct cfs_attr attr;
		struct cfs_dirent de;

		if (!cfs_dirent_take(&cur, page->plus, page->last, &de, &attr, name))
			return false;
		page->last = cfs_le64_to_cpu(de.cookie);
		if (page->cache_entry)
			page->cache_entry(c, page, name, &de, &attr);
		else if (page->plus)
			cache_entry(c, page, name, &de, &attr);
	}
	return page->n_entries || page->eof; /* or the listing would never end */
}

/* If a program's call waits for the prefetch, both share the timeout of softerr. */
static int call_ahead(struct cfs_client *c, struct cfs_call *call, uint32_t timeout_ms)
{
	const uint64_t start_ns = cfs_boot_ns();
	int rc;

	call->timeout_ms = cfs_min(timeout_ms, cfs_max(cfs_stall_left_ms(c), 1u));
	rc = cfs_call(c, call);
	if (rc == -ETIMEDOUT)
		(void)cfs_stall_count(c, (cfs_boot_ns() - start_ns) / CFS_NSEC_PER_MSEC);
	return rc;
}

int cfs_page_fetch(struct cfs_client *c, struct cfs_dir_page *page, uint32_t flags,
		   uint32_t timeout_ms)
{
	const uint32_t max_bytes = cfs_min(page->max_bytes ?: CFS_PAGE_BYTES, FETCH_BYTES);
	struct cfs_readdir_req req = { .dir = cfs_cpu_to_le64(page->dir),
				       .cookie = cfs_cpu_to_le64(page->start),
				       .max_bytes = cfs_cpu_to_le32(max_bytes),
				       .flags = cfs_cpu_to_le32(flags) };
	const struct iovec body = { &req, sizeof(req) };
	struct cfs_call call = { .opcode = CFS_OP_READDIR,
				 .body = &body,
				 .n_body = 1,
				 .rep = page->bytes,
				 .rep_max = max_bytes };
	const uint64_t stamp = cfs_op_stamp(c, page->dir);
	const int rc = timeout_ms ? call_ahead(c, &call, timeout_ms) : cfs_call_again(c, &call);
	bool keep;

	if (rc || call.rep_len < sizeof(struct cfs_readdir_rep))
		return rc ? rc : -EPROTO;
	keep = read_header(page) & CFS_READDIR_KEEP;
	page->len = call.rep_len;
	page->since = call.break_gen;
	page->stamp = keep ? stamp : 0;
	page->plus = flags & CFS_READDIR_PLUS;
	page->complete = keep && page->plus;
	if (take_entries(c, page))
		return 0;
	cfs_err("directory %llu: the server's listing is malformed", (unsigned long long)page->dir);
	return -EPROTO;
}
