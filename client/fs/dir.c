// SPDX-License-Identifier: MIT
/*
 * dir.c - open directories and their listings.
 *
 * Listings stream: an open directory keeps one page (listing.h) and where in it the kernel is. "." and ".." are ours, with
 * cookies 1 and 2. What an entry of that page allows to keep is checked when it is handed out: it may be a while later.
 */
#include "base/limit.h"
#include "client/core/persist.h"
#include "client/fs/ahead/prefetch.h"
#include "client/fs/fs.h"
#include "client/fs/junction.h"
#include "client/fs/listing.h"
#include "client/fs/orphans.h"
#include "client/fs/snapdir.h"
#include "client/fs/removed.h"

#include <stdlib.h>

CFS_LIMIT(SPECULATE_MAX, 16384u, 1); /* entries of a listing that get attributes although none has been examined: 20 MiB in the kernel */

struct cfs_dirbuf {
	pthread_mutex_t lock;		/* readers of one open directory take turns */
	struct cfs_dir_page page;
	bool filled;
	uint64_t at;			/* cookie of the last entry handed out: where `cur` stands */
	struct cfs_cursor cur;
	uint32_t left;			/* entries not handed out */
	/* this listing so far: every name was kept, and the server said that the list may be. Then it is known what is absent */
	bool whole;
	uint64_t whole_since, whole_begun;
	uint64_t n_listed, n_files;
	uint64_t n_bare, first_bare;	/* entries handed out without cached attributes, and the cookie before the first */
	uint8_t bytes[CFS_PAGE_BYTES];
};

struct cfs_dirbuf *cfs_dirbuf_new(void)
{
	struct cfs_dirbuf *b = malloc(sizeof(*b));

	if (!b)
		return NULL;
	memset(b, 0, offsetof(struct cfs_dirbuf, bytes));
	pthread_mutex_init(&b->lock, NULL);
	return b;
}

void cfs_dirbuf_free(struct cfs_dirbuf *b)
{
	if (b)
		pthread_mutex_destroy(&b->lock);
	free(b);
}

int cfs_fs_opendir(struct cfs_op *op, uint64_t ino, int flags, struct cfs_fh **ret_fh)
{
	struct cfs_fh *fh = cfs_fh_alloc(op->c);
	struct cfs_dirbuf *b = cfs_dirbuf_new();
	struct cfs_attr attr;
	int err = ENOMEM;

	if (fh && b)
		err = cfs_op_getattr(op, ino, &attr);
	if (err == ESTALE && cfs_removed_attr(op->c, ino, &attr))
		err = 0;
	if (!err) {
		fh->dir = b;
		fh->flags = flags;
		fh->i = cfs_inode_get(op->c, ino);
		err = fh->i ? 0 : ENOMEM;
	}
	if (!err) {
		fh->id = cfs_fhtab_add(op->c->fs->fhtab, fh);
		err = fh->id ? 0 : ENFILE;
		if (err)
			cfs_inode_put(op->c, fh->i);
	}
	if (err) {
		free(fh);
		cfs_dirbuf_free(b);
		return err;
	}
	pthread_mutex_lock(&fh->i->lock);
	fh->i->n_open++;
	fh->i->attr_set = true;
	fh->i->attr = attr;
	pthread_mutex_unlock(&fh->i->lock);
	cfs_fh_list(op->c, fh);
	cfs_prefetch_dir_opened(op->c, ino);
	*ret_fh = fh;
	return 0;
}

void cfs_dir_close(struct cfs_client *c, struct cfs_fh *fh)
{
	struct cfs_inode *i = fh->i;
	bool release, ask;

	pthread_mutex_lock(&i->lock);
	release = !--i->n_open && i->orphan;
	if (release)
		i->orphan = false;
	ask = !i->n_open && i->inherited && !release;
	pthread_mutex_unlock(&i->lock);
	if (release)
		cfs_op_release_orphan(c, i->ino, true);
	if (ask)
		cfs_orphan_inherited(c, i->ino);
	cfs_persist_fh_del(c->persist, fh->id);
	cfs_fhtab_del(c->fs->fhtab, fh->id);
	cfs_fh_unlist(c, fh);
	cfs_inode_put(c, i);
	cfs_dirbuf_free(fh->dir);
	free(fh);
}

/* ---- the server's side ------------------------------------------------------------------------ */
static void rewind_page(struct cfs_dirbuf *b)
{
	b->cur = cfs_page_entries(&b->page);
	b->at = b->page.start;
	b->left = b->page.n_entries;
}

static int fetch(struct cfs_op *op, uint64_t dir, struct cfs_dirbuf *b, uint64_t cookie, bool plus)
{
	uint64_t begun = cfs_dcache_whole_begin(op->c->dcache, dir);
	bool follows = b->whole && b->at == cookie && !b->left;
	struct cfs_dir_page *page = &b->page;
	int rc = 0;

	b->filled = b->whole = false;
	*page = (struct cfs_dir_page){ .dir = dir, .start = cookie, .bytes = b->bytes };
	if (!cfs_page_cached(op->c, page)) {
		rc = cfs_page_fetch(op->c, page, plus ? CFS_READDIR_PLUS : 0, 0);
		if (!rc)
			cfs_page_store(op->c, page);
	}
	if (rc == ENOENT && cfs_ino_is_view(dir))
		return ESTALE;
	if (rc == ENOENT) /* removed while it is open: empty from now on */
		page->eof = true;
	else if (rc)
		return rc == -EPROTO ? EIO : cfs_op_errno(rc);
	if (!cookie) {
		b->whole_since = page->since;
		b->whole_begun = begun;
	}
	b->whole = page->complete && (!cookie || follows);
	if (b->whole && page->eof)
		cfs_dcache_put_whole(op->c->dcache, dir, b->whole_since, b->whole_begun);
	rewind_page(b);
	b->filled = true;
	return 0;
}

/* The kernel asks again for entries that did not fit the caller's buffer. False: the page cannot continue from @cookie. */
static bool seek_page(struct cfs_client *c, struct cfs_dirbuf *b, uint64_t cookie)
{
	if (!b->filled)
		return false;
	if (cookie < b->at && cookie >= b->page.start && b->page.stamp && b->page.stamp == cfs_op_stamp(c, b->page.dir)) {
		for (rewind_page(b); b->at < cookie; b->left--) {
			char name[CFS_NAME_MAX + 1];
			struct cfs_attr attr;
			struct cfs_dirent de;

			CFS_ASSERT(cfs_dirent_take(&b->cur, b->page.plus, b->at, &de, &attr, name));
			b->at = cfs_le64_to_cpu(de.cookie);
		}
	}
	return b->at == cookie && (b->left || b->page.eof);
}

bool cfs_dirent_take(struct cfs_cursor *cur, bool plus, uint64_t after, struct cfs_dirent *de, struct cfs_attr *attr, char *name)
{
	uint32_t len;
	const char *p;
	size_t pad;

	cfs_take_struct(cur, de);
	if (plus)
		cfs_take_struct(cur, attr);
	len = cfs_le16_to_cpu(de->name_len);
	p = cfs_take(cur, len, "name");
	pad = -(sizeof(*de) + (plus ? sizeof(*attr) : 0) + len) & 7;
	cfs_take(cur, cfs_min(pad, cur->left), "padding");
	if (!p || cfs_cursor_ok(cur) || cfs_name_check(p, len, false) || cfs_le64_to_cpu(de->cookie) <= after)
		return false;
	memcpy(name, p, len);
	name[len] = 0;
	return true;
}

/* ---- the front end's side ------------------------------------------------------------------------ */
static void add_dots(struct cfs_listing *l, const char *name, uint64_t ino, uint64_t cookie)
{
	l->add(l, &(struct cfs_listed){ .name = name, .ino = ino, .mode = S_IFDIR, .cookie = cookie });
	l->n_added++;
}

static bool entry_from_cache(struct cfs_client *c, uint64_t dir, const struct cfs_listed *item, const struct cfs_ttl *ttl,
			     struct cfs_entry *e)
{
	struct cfs_attr attr;
	uint64_t ino = 0;

	if (!ttl->until_ns || !cfs_same_shard(dir, item->ino) ||
	    cfs_dcache_name(c->dcache, dir, item->name, strlen(item->name), ttl->until_ns, &ino) != CFS_DC_PRESENT ||
	    ino != item->ino || !cfs_dcache_attr(c->dcache, ino, &attr))
		return false;
	e->entry_timeout = e->attr_timeout = ttl->seconds;
	cfs_front(c)->cache.given_attr(c, &attr, ttl->until_ns);
	cfs_op_deliver(c, &attr, e);
	return true;
}

static bool entry_from_page(struct cfs_client *c, const struct cfs_dir_page *page, const struct cfs_listed *item, uint32_t valid,
			    const struct cfs_attr *attr, const struct cfs_ttl *ttl, struct cfs_entry *e)
{
	if (cfs_attr_ino(attr) != item->ino || cfs_is_junction(attr))
		return false;
	e->entry_timeout = cfs_op_keep_name(c, page->dir, item->name, strlen(item->name), item->ino, valid, page->since, ttl);
	if (!(e->entry_timeout > 0))
		return false;
	cfs_op_entry(c, attr, valid, page->since, ttl, e);
	return true;
}

static void count_bare(struct cfs_client *c, struct cfs_dirbuf *b)
{
	if (!b->n_bare++)
		b->first_bare = b->at;
	if (b->n_bare == CFS_PREFETCH_ATTRS_MIN)
		cfs_prefetch_listed(c, b->page.dir, b->first_bare);
}

static void add(struct cfs_client *c, struct cfs_listing *l, const char *name, const struct cfs_dirent *de,
		const struct cfs_attr *attr, struct cfs_dirbuf *b, const struct cfs_ttl *ttl, bool plus)
{
	struct cfs_listed item = { .name = name, .ino = cfs_le64_to_cpu(de->ino), .mode = cfs_le32_to_cpu(de->mode),
				   .cookie = cfs_le64_to_cpu(de->cookie) };
	struct cfs_entry e = { .entry_timeout = 0 };

	if (plus && (entry_from_cache(c, b->page.dir, &item, ttl, &e) ||
		     (b->page.plus && entry_from_page(c, &b->page, &item, de->valid, attr, ttl, &e)))) {
		cfs_dcache_seen(c->dcache, b->page.dir, name, cfs_le16_to_cpu(de->name_len), &e.attr);
		item.entry = &e;
	}
	if (!(e.attr_timeout > 0) && !(b->page.plus && (de->valid & CFS_V_ATTR)))
		count_bare(c, b);
	if (S_ISREG(item.mode) && !b->n_files++)
		cfs_prefetch_first_listed(c, b->page.dir, b->page.start, item.ino);
	l->add(l, &item);
	l->n_added++;
}

/* inside a section: hand out what is buffered and fits */
static void hand_out(struct cfs_client *c, struct cfs_listing *l, struct cfs_dirbuf *b, bool plus)
{
	struct cfs_ttl ttl = cfs_op_ttl(c, b->page.dir);

	while (b->left) {
		struct cfs_cursor before = b->cur;
		char name[CFS_NAME_MAX + 1];
		struct cfs_attr attr;
		struct cfs_dirent de;

		CFS_ASSERT(cfs_dirent_take(&b->cur, b->page.plus, b->at, &de, &attr, name));
		if (!l->fits(l, name)) {
			b->cur = before;
			return;
		}
		add(c, l, name, &de, &attr, b, &ttl, plus);
		b->n_listed++;
		b->at = cfs_le64_to_cpu(de.cookie);
		b->left--;
	}
}

static uint64_t dotdot_of(struct cfs_op *op, uint64_t dir)
{
	struct cfs_attr attr;

	if (cfs_op_getattr(op, dir, &attr) || !attr.dotdot)
		return dir;
	return cfs_le64_to_cpu(attr.dotdot);
}

int cfs_fs_readdir(struct cfs_op *op, struct cfs_fh *fh, uint64_t off, struct cfs_listing *l)
{
	uint64_t dir = fh->i->ino, cookie = off <= CFS_COOKIE_DOTDOT ? 0 : off;
	struct cfs_dirbuf *b = fh->dir;
	int err = 0;
	bool plus;

	if (off < CFS_COOKIE_DOT && l->fits(l, "."))
		add_dots(l, ".", dir, CFS_COOKIE_DOT);
	if (off < CFS_COOKIE_DOTDOT && !l->fits(l, ".."))
		return l->n_added ? 0 : EINVAL;
	if (off < CFS_COOKIE_DOTDOT)
		add_dots(l, "..", dotdot_of(op, dir), CFS_COOKIE_DOTDOT);
	pthread_mutex_lock(&b->lock);
	if (off <= CFS_COOKIE_DOTDOT) { /* from the start means as it is now */
		b->filled = false;
		b->n_bare = b->n_listed = b->n_files = 0;
	}
	plus = l->plus && (!l->speculative || b->n_listed < SPECULATE_MAX ||
			   cfs_prefetch_attrs_used(op->c, dir));
	if (!seek_page(op->c, b, cookie))
		err = fetch(op, dir, b, cookie, plus);
	if (!err) {
		/* the guard ends after the reply: nothing handed out may be old by then */
		cfs_op_guard(op);
		hand_out(op->c, l, b, plus);
		l->stamp = b->page.stamp;
		l->lacks_attrs = b->n_bare >= CFS_PREFETCH_ATTRS_MIN;
		if (!l->n_added && b->left) { /* not even one entry fits */
			cfs_op_unguard(op);
			err = EINVAL;
		}
	}
	pthread_mutex_unlock(&b->lock);
	return err;
}
