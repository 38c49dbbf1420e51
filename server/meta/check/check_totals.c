// SPDX-License-Identifier: MIT
/* check_totals.c - recounts the totals of directories and the usage of owners. */
#include "server/meta/check/check_i.h"
#include "server/meta/volume/volume_i.h"

#include <inttypes.h>
#include <stdlib.h>

struct dir {
	uint64_t ino;
	struct cfs_dirsum sum;
	struct cfs_totals own, counted; /* of what is charged to it directly; of all below it */
};

struct owner {
	uint64_t key[3]; /* volume, kind, id */
	uint64_t bytes, inodes;
};

struct recount {
	struct cfs_ck *c;
	struct dir *dirs;
	size_t n_dirs, cap_dirs;
	struct owner *owners;
	size_t n_owners, cap_owners;
};

static int compare_dir(const void *ino, const void *dir)
{
	const uint64_t a = *(const uint64_t *)ino, b = ((const struct dir *)dir)->ino;

	return (a > b) - (a < b);
}

static struct dir *find_dir(const struct recount *r, uint64_t ino)
{
	return r->n_dirs ? bsearch(&ino, r->dirs, r->n_dirs, sizeof(*r->dirs), compare_dir) : NULL;
}

/* ---- each record has the position of its directory ---- */

static int check_position(struct cfs_ck *c, const struct cfs_inode *in)
{
	const uint64_t flags = in->flags & CFS_IF_CONTAINER ? CFS_DIRSUM_CONTAINER : 0;
	struct cfs_dirsum sum;
	struct cfs_tail name;
	const int rc = cfs_ms_dirsum_get(c->t, in->ino, &sum, &name);

	if (rc < 0 || (!rc && sum.up == in->home && sum.volume == in->volume && sum.flags == flags))
		return rc;
	cfs_ck_say(c, "directory %" PRIu64 ": its totals are missing or misplaced", in->ino);
	sum.up = in->home;
	sum.volume = in->volume;
	sum.flags = flags;
	return c->repair ? cfs_ms_dirsum_put(c->t, in->ino, &sum, &name) : 0;
}

static int check_inode(struct cfs_ck *c, struct cfs_inode *in)
{
	const bool linked = in->nlink && in->ino != CFS_INO_ROOT && !cfs_ms_is_anchored(in) &&
			    !(in->flags & CFS_IF_CONTAINER);
	const struct cfs_ck_inode *home = cfs_ck_find(c, in->home);
	const char *fault = NULL;
	int rc = 0;

	if (!in->volume)
		fault = cfs_ms_volumes_ready(c->t) ? NULL : "is not counted";
	else if (linked && in->parent && in->home != in->parent)
		fault = "is not charged to its directory";
	else if (linked && home && home->in.volume && in->volume != home->in.volume &&
		 !(in->flags & CFS_IF_VOLUME) && !cfs_ms_volumes(c->t)->converting)
		fault = "is not in the volume of its directory";
	if (fault)
		cfs_ck_say(c, "inode %" PRIu64 ": %s", in->ino, fault);
	if (fault && c->repair) {
		in->volume = home && !(in->flags & CFS_IF_VOLUME) ? home->in.volume : in->volume;
		rc = cfs_ms_inode_put(c->t, in);
		if (!rc)
			rc = cfs_ms_inode_get_any(c->t, in->ino, in);
	}
	return rc || !in->volume || !S_ISDIR(in->mode) || in->flags & CFS_IF_HIDDEN ?
		       rc :
		       check_position(c, in);
}

/* ---- counting ---- */

static int load_dirs(struct recount *r)
{
	struct cfs_ck_iter it;
	int rc;

	cfs_ck_iter_init(&it, CFS_KEY_DIRSUM);
	while (!(rc = cfs_ck_iter_next(r->c, &it))) {
		struct dir *dirs = cfs_ck_grow(r->dirs, r->n_dirs, &r->cap_dirs, sizeof(*dirs));

		if (!dirs || it.key.mv_size != CFS_KEY_ID_LEN)
			return dirs ? -EUCLEAN : -ENOMEM;
		r->dirs = dirs;
		dirs += r->n_dirs++;
		*dirs = (struct dir){ .ino = cfs_key_get_u64(it.key.mv_data, 1) };
		rc = cfs_ms_words_decode(&it.v, &dirs->sum, sizeof(dirs->sum), NULL);
		if (rc)
			return rc;
	}
	return cfs_ms_optional(rc);
}

static void charge(struct recount *r, uint64_t ino, const struct cfs_totals *total)
{
	struct dir *dir = find_dir(r, ino);

	if (dir)
		cfs_totals_add(&dir->own, total, 1);
	else if (ino)
		cfs_ck_say(r->c, "directory %" PRIu64 ": has no totals, but is charged", ino);
}

static int add_owner(struct recount *r, const struct cfs_inode *in, enum cfs_limit_kind kind)
{
	struct owner *owners = cfs_ck_grow(r->owners, r->n_owners, &r->cap_owners, sizeof(*owners));

	if (!owners)
		return -ENOMEM;
	r->owners = owners;
	owners[r->n_owners++] =
		(struct owner){ { in->volume, kind, kind == CFS_LIMIT_USER ? in->uid : in->gid },
				cfs_ms_charged_bytes(in),
				1 };
	return 0;
}

static int count_inodes(struct recount *r)
{
	int rc = 0;

	for (const struct cfs_ck_inode *p = r->c->inodes; !rc && p < r->c->inodes + r->c->n_inodes;
	     p++) {
		const struct cfs_totals own = cfs_ms_charge_of(r->c->t, &p->in);

		if (p->gone || !p->in.volume || p->in.flags & CFS_IF_HIDDEN)
			continue;
		charge(r, p->in.home, &own);
		if (p->in.flags & CFS_IF_CONTAINER)
			continue;
		rc = add_owner(r, &p->in, CFS_LIMIT_USER);
		if (!rc)
			rc = add_owner(r, &p->in, CFS_LIMIT_GROUP);
	}
	return rc;
}

static int count_trash(struct recount *r)
{
	struct cfs_trash_entry entry;
	struct cfs_ck_iter it;
	int rc;

	cfs_ck_iter_init(&it, CFS_KEY_TRASH);
	while (!(rc = cfs_ck_iter_next(r->c, &it)) &&
	       !(rc = cfs_ms_words_decode(&it.v, &entry, sizeof(entry), NULL))) {
		const struct cfs_totals total = cfs_ms_trash_charge(&entry);

		charge(r, entry.dir, &total);
	}
	return cfs_ms_optional(rc);
}

static void roll_up(struct recount *r, struct dir *dir)
{
	struct cfs_totals total = dir->own;

	for (size_t left = r->n_dirs; dir && left; left--) {
		cfs_totals_add(&dir->counted, &total, 1);
		if (dir->sum.flags & CFS_DIRSUM_CONTAINER)
			total = cfs_ms_detached(&total);
		dir = find_dir(r, dir->sum.up);
	}
}

/* ---- comparing ---- */

static int judge_dir(struct cfs_ck *c, struct dir *dir)
{
	static const struct cfs_totals nothing;
	const struct cfs_ck_inode *p = cfs_ck_find(c, dir->ino);
	const bool gone = p ? p->in.flags & CFS_IF_HIDDEN : dir->ino != CFS_DIR_ANCHORS;
	const uint64_t *have = dir->sum.total.v, *want = dir->counted.v;
	struct cfs_dirsum stored;
	struct cfs_tail name;
	unsigned i = 0;
	int rc;

	while (i < CFS_TOTALS && have[i] == want[i])
		i++;
	if (i < CFS_TOTALS)
		cfs_ck_say(c, "directory %" PRIu64 ": total %u is %" PRIu64 ", counted %" PRIu64,
			   dir->ino, i, have[i], want[i]);
	else if (gone &&
		 (!(dir->sum.flags & CFS_DIRSUM_GONE) || !memcmp(want, &nothing, sizeof(nothing))))
		cfs_ck_say(c, "directory %" PRIu64 ": is gone, but has totals", dir->ino);
	else
		return 0;
	if (!c->repair)
		return 0;
	rc = cfs_ms_required(cfs_ms_dirsum_get(c->t, dir->ino, &stored, &name));
	stored.total = dir->counted;
	stored.flags |= gone ? CFS_DIRSUM_GONE : 0;
	return rc ? rc : cfs_ms_dirsum_put(c->t, dir->ino, &stored, &name);
}

static int compare_owner(const void *left, const void *right)
{
	const struct owner *a = left, *b = right;

	for (unsigned i = 0; i < CFS_ARRAY_SIZE(a->key); i++)
		if (a->key[i] != b->key[i])
			return a->key[i] < b->key[i] ? -1 : 1;
	return 0;
}

static int judge_owner(struct cfs_ck *c, const struct owner *counted)
{
	struct cfs_usage usage;
	struct cfs_key k;
	int rc;

	cfs_ms_usage_key(&k, counted->key[0], (enum cfs_limit_kind)counted->key[1],
			 counted->key[2]);
	rc = cfs_ms_usage_get(c->t, &k, &usage);
	if (rc || (usage.bytes == counted->bytes && usage.inodes == counted->inodes))
		return rc;
	cfs_ck_say(c,
		   "volume %" PRIu64 ", %s %" PRIu64 ": %" PRIu64 " bytes in %" PRIu64
		   " inodes, counted %" PRIu64 " in %" PRIu64,
		   counted->key[0], counted->key[1] == CFS_LIMIT_USER ? "user" : "group",
		   counted->key[2], usage.bytes, usage.inodes, counted->bytes, counted->inodes);
	usage.bytes = counted->bytes;
	usage.inodes = counted->inodes;
	return c->repair ? cfs_ms_usage_put(c->t, &k, &usage) : 0;
}

static int judge_owners(struct recount *r)
{
	struct cfs_ck_iter it;
	int rc = 0;

	if (r->n_owners)
		qsort(r->owners, r->n_owners, sizeof(*r->owners), compare_owner);
	for (size_t i = 0; !rc && i < r->n_owners;) {
		struct owner sum = r->owners[i];

		for (i++; i < r->n_owners && !compare_owner(&sum, &r->owners[i]); i++) {
			sum.bytes += r->owners[i].bytes;
			sum.inodes++;
		}
		rc = judge_owner(r->c, &sum);
	}
	cfs_ck_iter_init(&it, CFS_KEY_USAGE);
	while (!rc && !(rc = cfs_ck_iter_next(r->c, &it))) {
		struct owner none = { .bytes = 0 };

		if (it.key.mv_size != 1 + sizeof(none.key))
			return -EUCLEAN;
		for (unsigned i = 0; i < CFS_ARRAY_SIZE(none.key); i++)
			none.key[i] =
				cfs_key_get_u64(it.key.mv_data, 1 + i * (unsigned)sizeof(uint64_t));
		if (!r->n_owners ||
		    !bsearch(&none, r->owners, r->n_owners, sizeof(none), compare_owner))
			rc = judge_owner(r->c, &none);
	}
	return cfs_ms_optional(rc);
}

int cfs_ck_totals(struct cfs_ck *c)
{
	struct recount r = { .c = c };
	int rc = 0;

	if (cfs_ms_volumes(c->t)->phase == CFS_COUNT_ABSENT)
		return 0;
	for (size_t i = 0; !rc && i < c->n_inodes; i++)
		rc = c->inodes[i].gone ? 0 : check_inode(c, &c->inodes[i].in);
	if (!rc)
		rc = cfs_ms_totals_flush(c->t);
	if (!rc)
		rc = load_dirs(&r);
	if (!rc)
		rc = count_inodes(&r);
	if (!rc)
		rc = count_trash(&r);
	for (size_t i = 0; !rc && i < r.n_dirs; i++)
		roll_up(&r, &r.dirs[i]);
	for (size_t i = 0; !rc && i < r.n_dirs; i++)
		rc = judge_dir(c, &r.dirs[i]);
	if (!rc)
		rc = judge_owners(&r);
	free(r.dirs);
	free(r.owners);
	return rc;
}
