// SPDX-License-Identifier: MIT
/*
 * dir.c - open directories and their listings.
 *
 * Listings stream: an open directory keeps one reply of the server (bounded) and where in it the kernel is. Cookies are
 * the server's and stable, so any position can be asked for anew. "." and ".." are ours, with cookies 1 and 2. What an
 * entry of a buffered reply allows to keep is checked when it is handed out: it may be a while later.
 */
#include "client/core/persist.h"
#include "client/fs/fs.h"
#include "client/fs/junction.h"
#include "client/fs/orphans.h"
#include "client/fs/prefetch.h"
#include "client/fs/snapdir.h"
#include "client/fs/removed.h"

#include "base/log.h"

#include <stdlib.h>

#define FETCH_BYTES	65536u		/* of one READDIR reply */
#define COOKIE_DOT	1u
#define COOKIE_DOTDOT	2u

struct cfs_dirbuf {
	pthread_mutex_t lock;		/* readers of one open directory take turns */
	bool plus, eof, filled;
	uint64_t at;			/* cookie of the last entry handed out: where `cur` stands */
	uint64_t since;			/* break_gen of the reply */
	struct cfs_cursor cur;
	uint32_t left;			/* entries not handed out */
	/* this listing so far: every name was kept, and the server said that the list may be. Then it is known what is absent */
	bool whole;
	uint64_t whole_since, whole_begun;
	uint8_t bytes[FETCH_BYTES];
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
	cfs_prefetch_want(__atomic_load_n(&op->c->fs->prefetch, __ATOMIC_ACQUIRE), ino, true);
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
static int fetch(struct cfs_op *op, uint64_t dir, struct cfs_dirbuf *b, uint64_t cookie, bool plus)
{
	struct cfs_readdir_req body = {
		.dir = cfs_cpu_to_le64(dir), .cookie = cfs_cpu_to_le64(cookie), .max_bytes = cfs_cpu_to_le32(FETCH_BYTES),
		.flags = cfs_cpu_to_le32(plus ? CFS_READDIR_PLUS : 0),
	};
	struct cfs_op_req r = { .opcode = CFS_OP_READDIR, .fixed = &body, .fixed_len = sizeof(body), .rep = b->bytes,
				.rep_max = FETCH_BYTES };
	uint64_t begun = cfs_dcache_whole_begin(op->c->dcache, dir);
	bool follows = b->whole && b->at == cookie && !b->left;
	struct cfs_readdir_rep rep;
	int rc;

	b->filled = b->whole = false;
	rc = cfs_op_call_want(op, &r, sizeof(rep));
	if (rc == ENOENT && cfs_ino_is_view(dir))
		return ESTALE;
	if (rc == ENOENT) { /* removed while it is open: empty from now on */
		memset(&rep, 0, sizeof(rep));
		rep.flags = cfs_cpu_to_le32(CFS_READDIR_EOF);
		memcpy(b->bytes, &rep, sizeof(rep));
		r.rep_len = sizeof(rep);
		rc = 0;
	}
	if (rc)
		return cfs_op_errno(rc);
	cfs_cursor_init(&b->cur, b->bytes, r.rep_len);
	cfs_take_struct(&b->cur, &rep);
	b->left = cfs_le32_to_cpu(rep.n);
	b->eof = cfs_le32_to_cpu(rep.flags) & CFS_READDIR_EOF;
	if (!b->left && !b->eof)
		return EIO; /* no progress would be made */
	b->since = r.break_gen;
	if (!cookie) {
		b->whole_since = r.break_gen;
		b->whole_begun = begun;
	}
	b->whole = plus && (!cookie || follows) && cfs_le32_to_cpu(rep.flags) & CFS_READDIR_KEEP;
	b->plus = plus;
	b->at = cookie;
	b->filled = true;
	return 0;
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

static void add(struct cfs_client *c, struct cfs_listing *l, uint64_t dir, const char *name, const struct cfs_dirent *de,
		const struct cfs_attr *attr, struct cfs_dirbuf *b, const struct cfs_ttl *ttl)
{
	struct cfs_listed item = { .name = name, .ino = cfs_le64_to_cpu(de->ino), .mode = cfs_le32_to_cpu(de->mode),
				   .cookie = cfs_le64_to_cpu(de->cookie) };
	size_t len = cfs_le16_to_cpu(de->name_len);
	struct cfs_entry e = { .entry_timeout = 0 };

	if (l->plus) {
		e.entry_timeout = cfs_op_keep_name(c, dir, name, len, item.ino, de->valid, b->since, ttl);
		b->whole &= e.entry_timeout > 0;
	}
	if (e.entry_timeout > 0 && cfs_attr_ino(attr) == item.ino && !cfs_is_junction(attr)) {
		cfs_op_entry(c, attr, de->valid, b->since, ttl, &e);
		cfs_dcache_seen(c->dcache, dir, name, len, attr);
		item.entry = &e;
	}
	l->add(l, &item);
	l->n_added++;
}

/* inside a section: hand out what is buffered and fits. -EPROTO: malformed */
static int hand_out(struct cfs_client *c, struct cfs_listing *l, uint64_t dir, struct cfs_dirbuf *b)
{
	struct cfs_ttl ttl = cfs_op_ttl(c, dir);

	while (b->left) {
		struct cfs_cursor before = b->cur;
		char name[CFS_NAME_MAX + 1];
		struct cfs_attr attr;
		struct cfs_dirent de;

		if (!cfs_dirent_take(&b->cur, b->plus, b->at, &de, &attr, name))
			return -EPROTO;
		if (!l->fits(l, name)) {
			b->cur = before;
			return 0;
		}
		add(c, l, dir, name, &de, &attr, b, &ttl);
		b->at = cfs_le64_to_cpu(de.cookie);
		b->left--;
	}
	if (b->whole && b->eof)
		cfs_dcache_put_whole(c->dcache, dir, b->whole_since, b->whole_begun);
	return 0;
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
	uint64_t dir = fh->i->ino, cookie = off <= COOKIE_DOTDOT ? 0 : off;
	struct cfs_dirbuf *b = fh->dir;
	int err = 0;

	if (off < COOKIE_DOT && l->fits(l, "."))
		add_dots(l, ".", dir, COOKIE_DOT);
	if (off < COOKIE_DOTDOT && !l->fits(l, ".."))
		return l->n_added ? 0 : EINVAL;
	if (off < COOKIE_DOTDOT)
		add_dots(l, "..", dotdot_of(op, dir), COOKIE_DOTDOT);
	pthread_mutex_lock(&b->lock);
	if (off <= COOKIE_DOTDOT) /* from the start means as it is now */
		b->filled = false;
	for (;;) {
		bool fresh = b->filled && b->at == cookie && b->plus == l->plus && (b->left || b->eof);

		if (!fresh)
			err = fetch(op, dir, b, cookie, l->plus);
		if (err)
			break;
		cfs_op_guard(op);
		err = -hand_out(op->c, l, dir, b);
		if (err == EPROTO)
			cfs_err("directory %llu: the server's listing is malformed", (unsigned long long)dir);
		/* the guard ends after the reply: nothing handed out may be old by then */
		if (err || l->n_added || (b->eof && !b->left)) {
			err = err && !l->n_added ? EIO : 0;
			break;
		}
		cfs_op_unguard(op);
		cookie = b->at;
		if (b->left) { /* not even one entry fits */
			err = EINVAL;
			break;
		}
	}
	pthread_mutex_unlock(&b->lock);
	return err;
}
