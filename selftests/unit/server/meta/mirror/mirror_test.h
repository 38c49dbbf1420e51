/* SPDX-License-Identifier: MIT */
/* mirror_test.h - two states as the ends of a mirror, an agent for them, and what their clients see. */
#ifndef CFS_SELFTESTS_MIRROR_TEST_H
#define CFS_SELFTESTS_MIRROR_TEST_H

#include "base/hash.h"
#include "selftests/unit/server/meta/volume/volume_test.h"

#define SITE_OBJECTS_MAX (1u << 18)
#define SITE_ENTRIES_MAX 4096u

struct site {
	struct state s;
	uint64_t root;
	/* Objects have no bytes here. Byte i of one stands for the number content[seq] + i. */
	uint64_t content[SITE_OBJECTS_MAX], objects;
	struct site_entry {
		uint64_t dir, ino;
		uint32_t mode;
		char name[CFS_NAME_MAX + 1];
	} entries[SITE_ENTRIES_MAX]; /* from the last digest; the root comes first */
	unsigned n_entries;
};

struct page {
	_Alignas(8) uint8_t bytes[CFS_BODY_MAX];
	uint32_t len;
};

#define VERB(site, what, ...)                                                                 \
	CALL(&(site)->s, CFS_CONTROL_MIRROR, .ino = (site)->root, .args.mirror.verb = (what), \
	     __VA_ARGS__)
#define MUST(site, verb, ...) assert_int_equal(VERB(site, verb, __VA_ARGS__), 0)

static inline struct cfs_mirror site_end(struct site *x)
{
	struct cfs_mirror m;

	assert_int_equal(CALL(&x->s, CFS_QUERY_MIRROR, .ino = x->root), 0);
	cfs_words_convert(&m, x->s.rep, sizeof(m));
	return m;
}

/* Of the last page or step. */
static inline uint64_t site_page_error(const struct site *x)
{
	return cfs_get_le64(x->s.rep + offsetof(union cfs_control_rep, mirror.error));
}

static inline uint64_t site_object(struct site *x, uint64_t content)
{
	assert_true(++x->objects < SITE_OBJECTS_MAX);
	x->content[x->objects] = content;
	return x->objects;
}

static inline struct site *site_new(uint64_t side)
{
	struct site *x = calloc(1, sizeof(*x));

	state_start(&x->s);
	x->root = state_mkdir(&x->s, ROOT, "volume");
	assert_int_equal(CALL(&x->s, CFS_CONTROL_VOLUME, .ino = x->root), 0);
	MUST(x, CFS_MIRROR_ADD, .args.mirror.add.id = 7, .args.mirror.add.side = side,
	     .args.mirror.add.self = 10 + side, .name = "{}");
	MUST(x, CFS_MIRROR_CLAIM, .args.mirror.claim.peer = 11 - side);
	return x;
}

static inline void site_free(struct site *x)
{
	state_check(&x->s);
	state_stop(&x->s);
	free(x);
}

/* ---- what a client reads ---- */

static inline uint64_t digest_reply(const struct state *s, size_t from, size_t len)
{
	assert_int_equal(s->status, 0);
	return cfs_name_hash((const char *)s->rep + from, len, len);
}

/* The sum does not depend on where extents are split. */
static inline uint64_t digest_data(struct site *x, uint64_t ino)
{
	struct cfs_open_rep rep;
	struct ext e[64];
	uint64_t sum = 0;

	for (uint64_t off = 0; off < CFS_FILE_SIZE_MAX; off = cfs_le64_to_cpu(rep.extents_end)) {
		const unsigned n = state_extents(&x->s, ino, off, e, CFS_ARRAY_SIZE(e));

		memcpy(&rep, x->s.rep, sizeof(rep));
		if (rep.inline_len)
			return digest_reply(&x->s, sizeof(rep), cfs_le32_to_cpu(rep.inline_len));
		for (unsigned i = 0; i < n; i++) {
			const uint64_t shift =
				cfs_hash_u64(x->content[e[i].seq] + e[i].obj_off - e[i].off);

			if (e[i].seq)
				sum += cfs_hash_u64(shift + e[i].off + e[i].len) -
				       cfs_hash_u64(shift + e[i].off);
		}
	}
	return sum;
}

/* No two files have the same birth time, so that shows which names are links to one. */
static inline uint64_t digest_inode(struct site *x, uint64_t ino)
{
	const struct cfs_ino_req req = { cfs_cpu_to_le64(ino) };
	struct state *s = &x->s;
	struct cfs_attr a = state_attr(s, ino);
	char names[1024];
	uint64_t sum;

	a.ino = a.gen = a.alloc = a.change = a.parent = a.dotdot = 0;
	a.flags &= cfs_cpu_to_le32(CFS_IF_IMMUTABLE | CFS_IF_XATTR);
	sum = cfs_name_hash((const char *)&a, sizeof(a), 0);
	assert_int_equal(state_read(s, CFS_OP_LISTXATTR, &req, sizeof(req)), 0);
	assert_true(s->rep_len <= sizeof(names));
	memcpy(names, s->rep, s->rep_len);
	for (const char *name = names, *end = names + s->rep_len; name < end;
	     name += strlen(name) + 1) {
		state_getxattr(s, ino, name);
		sum += cfs_name_hash(name, strlen(name), digest_reply(s, 0, s->rep_len));
	}
	if (!state_read(s, CFS_OP_READLINK, &req, sizeof(req)))
		sum += digest_reply(s, 0, s->rep_len);
	return sum + (S_ISREG(cfs_le32_to_cpu(a.mode)) ? digest_data(x, ino) : 0);
}

static inline void site_list(struct site *x, uint64_t dir)
{
	struct cfs_readdir_req req = { .dir = cfs_cpu_to_le64(dir),
				       .max_bytes = cfs_cpu_to_le32(4096) };
	struct cfs_readdir_rep rep = { .flags = 0 };
	struct cfs_dirent d;

	while (!(cfs_le32_to_cpu(rep.flags) & CFS_READDIR_EOF)) {
		if (state_read(&x->s, CFS_OP_READDIR, &req, sizeof(req)) == CFS_META_MORE) {
			memcpy(&req.cookie, x->s.rep, sizeof(req.cookie));
			continue;
		}
		assert_int_equal(x->s.status, 0);
		memcpy(&rep, x->s.rep, sizeof(rep));
		for (size_t at = sizeof(rep); at < x->s.rep_len;
		     at += cfs_align_up(sizeof(d) + cfs_le16_to_cpu(d.name_len), 8)) {
			struct site_entry *e = &x->entries[x->n_entries++];

			assert_true(x->n_entries < SITE_ENTRIES_MAX);
			memcpy(&d, x->s.rep + at, sizeof(d));
			*e = (struct site_entry){ dir, cfs_le64_to_cpu(d.ino),
						  cfs_le32_to_cpu(d.mode), "" };
			memcpy(e->name, x->s.rep + at + sizeof(d), cfs_le16_to_cpu(d.name_len));
			req.cookie = d.cookie;
		}
	}
}

static inline void site_walk(struct site *x, uint64_t top)
{
	x->entries[0] = (struct site_entry){ top, top, S_IFDIR, "." };
	x->n_entries = 1;
	for (unsigned i = 0; i < x->n_entries; i++)
		if (S_ISDIR(x->entries[i].mode))
			site_list(x, x->entries[i].ino);
}

/* Both states order names alike, and a directory's size tells how many are its own. */
static inline uint64_t tree_digest(struct site *x, uint64_t top)
{
	uint64_t digest = 0;

	site_walk(x, top);
	for (const struct site_entry *e = x->entries; e < x->entries + x->n_entries; e++)
		digest = cfs_name_hash(e->name, strlen(e->name), digest + digest_inode(x, e->ino));
	return digest;
}

static inline uint64_t site_digest(struct site *x)
{
	return tree_digest(x, x->root);
}

/* ---- the agent ---- */

static inline uint32_t round_begin(struct site *from, struct site *to)
{
	struct cfs_mirror m;

	MUST(from, CFS_MIRROR_SNAPSHOT);
	m = site_end(from);
	return VERB(to, CFS_MIRROR_BEGIN, .args.mirror.begin.base_serial = m.base.serial,
		    .args.mirror.begin.next_serial = m.next.serial,
		    .args.mirror.begin.bytes = m.next.bytes,
		    .args.mirror.begin.inodes = m.next.inodes, .args.mirror.begin.term = m.term);
}

static inline void page_copy_objects(const struct site *from, struct site *to, struct page *page)
{
	struct cfs_diff_rec *rec;

	for (size_t at = sizeof(struct cfs_diff_page); at < page->len;
	     at += cfs_diff_rec_size(rec)) {
		struct cfs_extent *e = (void *)(page->bytes + at + sizeof(*rec));

		rec = (void *)(page->bytes + at);
		if (cfs_le16_to_cpu(rec->kind) != CFS_DIFF_REC_DATA)
			continue;
		/* A pack has a mark above its number. */
		e->oid.seq = cfs_cpu_to_le64(site_object(
			to, from->content[cfs_le64_to_cpu(e->oid.seq) % SITE_OBJECTS_MAX] +
				    cfs_le32_to_cpu(e->obj_off)));
		e->oid.owner = cfs_cpu_to_le64(to->s.session);
		e->obj_off = 0;
		e->obj_len = e->len;
	}
}

/* The next page with copies of its objects, or NULL at the end. */
static inline struct page *round_page(struct site *from, struct site *to)
{
	static struct page page;
	const struct cfs_mirror m = site_end(from);
	struct {
		struct cfs_volume_req req;
		struct cfs_diff_cursor cursor;
	} body = { { .ino = cfs_cpu_to_le64(from->root),
		     .args.mirror_diff.base_serial = cfs_cpu_to_le64(m.base.serial),
		     .args.mirror_diff.next_serial = cfs_cpu_to_le64(m.next.serial),
		     .action = cfs_cpu_to_le32(CFS_QUERY_MIRROR_DIFF),
		     .flags = cfs_cpu_to_le32(CFS_VOLUME_ADMIN),
		     .name_len = cfs_cpu_to_le32(sizeof(body.cursor)) },
		   site_end(to).cursor };
	uint32_t status;

	if (body.cursor.phase == CFS_DIFF_END)
		return NULL;
	cfs_words_convert(&body.cursor, &body.cursor, sizeof(body.cursor));
	do
		status = cfs_meta_read(from->s.m, CFS_OP_QUERY, 0, &body, sizeof(body), page.bytes,
				       &page.len);
	while (status == CFS_E_GRACE);
	assert_int_equal(status, 0);
	page_copy_objects(from, to, &page);
	return &page;
}

static inline uint64_t round_deliver(struct site *to, const struct page *page)
{
	const uint32_t status = VERB(to, CFS_MIRROR_RECEIVE, .name = (const char *)page->bytes,
				     .name_len = page->len);

	return status ? status : site_page_error(to);
}

static inline bool round_step(struct site *from, struct site *to)
{
	const struct page *page = round_page(from, to);

	if (page)
		assert_int_equal(round_deliver(to, page), 0);
	return page;
}

/* Returns the bytes of file data that the round has carried. */
static inline uint64_t round_finish(struct site *from, struct site *to)
{
	while (round_step(from, to))
		;
	MUST(to, CFS_MIRROR_COMMIT);
	MUST(from, CFS_MIRROR_ADVANCE, .args.mirror.point.serial = site_end(to).base.serial);
	return site_end(to).round_bytes;
}

static inline uint64_t round_run(struct site *from, struct site *to)
{
	uint64_t bytes;

	assert_int_equal(round_begin(from, to), 0);
	bytes = round_finish(from, to);
	assert_int_equal(site_digest(to), site_digest(from));
	return bytes;
}

static inline void site_undo(struct site *x, enum cfs_mirror_verb verb)
{
	uint64_t progress = CFS_UNDO_MORE;

	while (progress != CFS_UNDO_DONE) {
		MUST(x, verb, .args.mirror.undo.progress = progress);
		assert_int_equal(site_page_error(x), 0);
		progress = cfs_get_le64(x->s.rep);
	}
}

#endif
