// SPDX-License-Identifier: MIT
/* survey.c - see survey.h. The message is the rows, with their items as words, compressed. */
#include "tools/mirror-agent/survey.h"

#include <claudefs/wire_shard.h>
#include <errno.h>
#include <stdlib.h>
#include <xxhash.h>

enum { ROWS_MAX = 2 * CFS_TREE_VOLUMES_MAX, ROWS_MIN = 64, ZSTD_LEVEL = 1 }; /* with removed ones */
enum { FLUSH_MS = 2000 }; /* that a pass waits for one */

static int reserve(struct cfs_tree_survey *survey, size_t n)
{
	const size_t capacity = cfs_max(2 * n, (size_t)ROWS_MIN);
	struct cfs_surveyed *rows;

	if (n <= survey->capacity)
		return 0;
	rows = reallocarray(survey->rows, capacity, sizeof(*rows));
	if (!rows)
		return -ENOMEM;
	survey->rows = rows;
	survey->capacity = capacity;
	return 0;
}

static int append(struct cfs_tree_survey *survey, const struct cfs_surveyed *row)
{
	const int rc = survey->n < ROWS_MAX ? reserve(survey, survey->n + 1) : -E2BIG;

	if (!rc)
		survey->rows[survey->n++] = *row;
	return rc;
}

void cfs_survey_release(struct cfs_tree_survey *survey)
{
	free(survey->rows);
	*survey = (struct cfs_tree_survey){ .n = 0 };
}

/* ---- taking it ---- */

static int compare(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

static int by_root(const void *a, const void *b)
{
	return compare(((const struct cfs_surveyed *)a)->item.root,
		       ((const struct cfs_surveyed *)b)->item.root);
}

static int by_id_alone(const void *a, const void *b)
{
	return compare(((const struct cfs_surveyed *)a)->item.id,
		       ((const struct cfs_surveyed *)b)->item.id);
}

static int by_id(const void *a, const void *b)
{
	return by_id_alone(a, b) ?: by_root(a, b);
}

uint64_t cfs_survey_root_of(const struct cfs_tree_survey *survey, uint64_t id)
{
	const struct cfs_surveyed *row =
		bsearch(&(struct cfs_surveyed){ .item.id = id }, survey->rows + 1, survey->n - 1,
			sizeof(*row), by_id_alone);

	return row && row->item.role ? row->item.root : 0;
}

/* The state of cfs_survey_take(). */
struct surveyor {
	struct cfs_end *top;
	struct cfs_flusher *flusher;
	struct cfs_tree_survey *survey;
	uint64_t shards; /* a bit for each that is to be asked */
	uint64_t parent; /* whose volumes are being listed */
	size_t named; /* the first rows: the top, and the volumes that the lists have named */
};

/* The rows of all these lists begin with the root. That of the top has no path. */
static int add_name(void *arg, const struct cfs_volume_row *row, const char *path)
{
	const size_t len = cfs_le16_to_cpu(row->path_len);
	struct surveyor *s = arg;
	struct cfs_surveyed named = {
		.item.root = cfs_le64_to_cpu(row->info.volume.root),
		.item.flags =
			CFS_SURVEY_UNREACHABLE | (memchr(path, '/', len) ? CFS_SURVEY_NESTED : 0),
		.parent = s->parent,
	};

	if (!len || cfs_le32_to_cpu(row->flags) & CFS_ROW_INNER)
		return 0;
	memcpy(named.name, path, cfs_min(len, (size_t)CFS_NAME_MAX));
	return s->survey->n > CFS_TREE_VOLUMES_MAX ? -E2BIG : append(s->survey, &named);
}

static int check_names(struct surveyor *s, int rc)
{
	if (rc == -E2BIG)
		return cfs_tunnel_fail(&s->top->tunnel, "it has more than %u volumes",
				       CFS_TREE_VOLUMES_MAX);
	if (rc)
		return cfs_end_check(s->top, rc, "list the volumes");
	s->named = s->survey->n;
	qsort(s->survey->rows + 1, s->named - 1, sizeof(*s->survey->rows), by_root);
	return 0;
}

static int add_member(const struct surveyor *s, const struct cfs_tree_item *item)
{
	const struct cfs_surveyed nameless = { .item = *item };
	struct cfs_surveyed *rows = s->survey->rows;
	struct cfs_surveyed *row =
		item->id ? bsearch(&nameless, rows + 1, s->named - 1, sizeof(*row), by_root) : rows;

	if (!row)
		return append(s->survey, &nameless);
	row->item = *item;
	return 0;
}

static int list_members(const struct surveyor *s, const struct cfs_site *shard)
{
	struct cfs_tree_rep rep = { .cursor = 0 };
	unsigned repeats = 0;
	int rc;

	do {
		do
			rc = cfs_site_members(shard, s->top->site.root, &rep);
		while (cfs_end_awaits_check(s->top, shard, rc, &repeats));
		for (uint64_t i = 0; !rc && i < rep.n; i++)
			rc = add_member(s, &rep.items[i]);
	} while (!rc && rep.cursor);
	for (size_t i = 1; !rc && i < s->named; i++)
		if (cfs_shard_of(s->survey->rows[i].item.root) == cfs_shard_of(shard->root))
			s->survey->rows[i].item.flags &= ~(uint64_t)CFS_SURVEY_UNREACHABLE;
	return rc;
}

/* A named volume of the tree on the shard, or 0. */
static uint64_t volume_on(const struct surveyor *s, uint32_t shard)
{
	for (size_t i = 0; i < s->named; i++)
		if (cfs_shard_of(s->survey->rows[i].item.root) == shard)
			return s->survey->rows[i].item.root;
	return 0;
}

/* A shard without a named volume may have nested ones, or may have removed some. */
static uint64_t find_shards(const struct surveyor *s)
{
	uint64_t shards = 0;

	for (uint32_t id = 0; id < CFS_SHARDS_MAX; id++)
		if (volume_on(s, id) || cfs_site_has_shard(s->top->site.fs, id))
			shards |= 1ull << id;
	return shards;
}

static int refuse_promotion(struct cfs_end *top, uint64_t volume, int rc)
{
	const struct cfs_site site = { .fs = top->site.fs, .root = volume };

	return cfs_end_refuse_freeze(top, &site, rc);
}

static int start_flush(const struct surveyor *s, bool lossless)
{
	struct cfs_flusher *flusher = s->flusher;

	cfs_flush_end(flusher->running);
	flusher->running = cfs_flush_start(flusher->agent, s->top->site.root, s->shards, lossless);
	flusher->lossless = lossless;
	if (!flusher->running)
		return cfs_end_check(s->top, -ENOMEM, "list the volumes");
	cfs_flush_wait(flusher->running, s->top->tunnel.stop_fd, FLUSH_MS);
	return 0;
}

/* A shard that fails leaves its volumes unreachable, and is not asked again. */
static int survey_shards(struct surveyor *s)
{
	struct cfs_end *top = s->top;
	uint64_t flags = 0;

	for (uint32_t id = 0; id < CFS_SHARDS_MAX && top->tunnel.state == CFS_TUNNEL_OPEN; id++) {
		const struct cfs_site shard = cfs_site_of_shard(top->site.fs, id);
		const uint64_t volume = volume_on(s, id);
		const int flushed = volume ? cfs_flush_result(s->flusher->running, id) : 0;
		int rc = flushed == -ENOLCK || flushed == -EINPROGRESS ? 0 : flushed;

		if (!(s->shards >> id & 1))
			continue;
		if ((flushed == -ENOLCK || flushed == -ETXTBSY) && s->flusher->lossless)
			return refuse_promotion(top, volume, flushed);
		if (!rc)
			rc = list_members(s, &shard);
		if (rc)
			s->shards &= ~(1ull << id);
		flags |= flushed == -ENOLCK ? CFS_SURVEY_MARKED : 0;
		flags |= flushed == -EINPROGRESS && !rc ? CFS_SURVEY_FLUSHING : 0;
		if (rc == -ENOMEM || rc == -E2BIG || id == cfs_shard_of(top->site.root))
			cfs_end_check(top, rc, "list the volumes");
	}
	s->survey->rows[0].item.flags |= flags;
	return top->tunnel.state == CFS_TUNNEL_OPEN ? 0 : -ECANCELED;
}

/* Collects the roots of the nesting members, in order. */
static int find_nesting(const struct cfs_tree_survey *survey, struct cfs_tree_survey *ret_nesting)
{
	int rc = 0;

	for (size_t i = 1; !rc && i < survey->n; i++)
		if (cfs_surveyed_nests(&survey->rows[i]))
			rc = append(ret_nesting, &survey->rows[i]);
	if (ret_nesting->n)
		qsort(ret_nesting->rows, ret_nesting->n, sizeof(*ret_nesting->rows), by_root);
	return rc;
}

static int name_volumes_in(struct surveyor *s, uint64_t root)
{
	const struct cfs_site member = { .fs = s->top->site.fs, .root = root };
	const uint32_t shard = cfs_shard_of(root);
	int rc;

	if (!(s->shards >> shard & 1))
		return 0;
	s->parent = root;
	rc = cfs_site_rows(&member, CFS_QUERY_SUBVOLUMES, add_name, s);
	if (!rc || rc == -ENOENT) /* it has just been removed */
		return 0;
	s->shards &= ~(1ull << shard);
	return rc == -ENOMEM || rc == -E2BIG || shard == cfs_shard_of(s->top->site.root) ? rc : 0;
}

/* Returns to the named rows as the lists gave them, and adds the volumes in nesting members. */
static int name_nested(struct surveyor *s, const struct cfs_tree_survey *nesting)
{
	struct cfs_tree_survey *survey = s->survey;
	int rc = 0;

	survey->n = s->named;
	for (size_t i = 1; !rc && i < survey->n; i++) {
		struct cfs_surveyed *row = &survey->rows[i];

		row->item =
			(struct cfs_tree_item){ .root = row->item.root,
						.flags = CFS_SURVEY_UNREACHABLE |
							 (row->item.flags & CFS_SURVEY_NESTED) };
		if (bsearch(row, nesting->rows, nesting->n, sizeof(*row), by_root))
			rc = name_volumes_in(s, row->item.root);
	}
	return check_names(s, rc);
}

/*
 * The members are listed again after their names. Otherwise one that is removed in between would
 * look as if it were lost.
 */
static int survey_nested(struct surveyor *s)
{
	struct cfs_tree_survey nesting = { .n = 0 };
	int rc = cfs_end_check(s->top, find_nesting(s->survey, &nesting), "list the volumes");

	if (!rc && nesting.n)
		rc = name_nested(s, &nesting);
	if (!rc && nesting.n)
		rc = survey_shards(s);
	cfs_survey_release(&nesting);
	return rc;
}

int cfs_survey_take(struct cfs_end *top, struct cfs_flusher *flusher, enum cfs_flush flush,
		    struct cfs_tree_survey *survey)
{
	struct surveyor s = { top, flusher, survey, .parent = top->site.root };
	int rc;

	survey->n = 0;
	rc = append(survey, &(struct cfs_surveyed){ .item.root = top->site.root });
	if (!rc)
		rc = cfs_site_rows(&top->site, CFS_QUERY_VOLUMES, add_name, &s);
	if (!rc)
		rc = cfs_site_rows(&top->site, CFS_QUERY_JUNCTIONS, add_name, &s);
	if (check_names(&s, rc))
		return -ECANCELED;
	s.shards = find_shards(&s);
	if (flush != CFS_FLUSH_NONE && start_flush(&s, flush == CFS_FLUSH_LOSSLESS))
		return -ECANCELED;
	rc = survey_shards(&s);
	if (!rc)
		rc = survey_nested(&s);
	if (!rc && !(survey->rows[0].item.flags & CFS_SURVEY_FLUSHING)) {
		cfs_flush_end(flusher->running);
		flusher->running = NULL;
	}
	qsort(survey->rows + 1, survey->n - 1, sizeof(*survey->rows), by_id);
	return rc;
}

/* ---- the message ---- */

uint64_t cfs_survey_hash(const struct cfs_tree_survey *survey)
{
	return XXH3_64bits(survey->rows, survey->n * sizeof(*survey->rows)) | 1;
}

static void convert(const struct cfs_tree_survey *survey)
{
	for (struct cfs_surveyed *row = survey->rows; row < survey->rows + survey->n; row++) {
		cfs_words_convert(&row->item, &row->item, sizeof(row->item));
		cfs_words_convert(&row->parent, &row->parent, sizeof(row->parent));
		row->name[CFS_NAME_MAX] = '\0';
	}
}

int cfs_survey_send(struct cfs_end *top, const struct cfs_tree_survey *survey)
{
	const size_t size = survey->n * sizeof(*survey->rows), bound = ZSTD_compressBound(size);
	void *packed = malloc(bound);
	size_t len;
	int rc;

	if (!packed)
		return cfs_end_check(top, -ENOMEM, "list the volumes");
	convert(survey);
	len = ZSTD_compress(packed, bound, survey->rows, size, ZSTD_LEVEL);
	convert(survey);
	rc = ZSTD_isError(len) ? cfs_end_check(top, -ENOMEM, "list the volumes") :
				 cfs_tunnel_send(&top->tunnel, CFS_TUNNEL_PARCEL_ZSTD, packed, len);
	free(packed);
	return rc;
}

int cfs_survey_receive(struct cfs_end *top, uint64_t n, struct cfs_tree_survey *survey)
{
	const size_t size = n * sizeof(*survey->rows), bound = ZSTD_compressBound(size);
	void *packed;
	bool valid;
	int len;

	if (!n || n > ROWS_MAX)
		return cfs_tunnel_reject(&top->tunnel, "list of volumes");
	packed = reserve(survey, n) ? NULL : malloc(bound);
	if (!packed)
		return cfs_end_check(top, -ENOMEM, "list the volumes");
	len = cfs_tunnel_receive(&top->tunnel, CFS_TUNNEL_PARCEL_ZSTD, packed, bound);
	valid = len > 0 && ZSTD_decompress(survey->rows, size, packed, (size_t)len) == size;
	free(packed);
	survey->n = valid ? n : 0;
	convert(survey);
	return valid ? 0 : cfs_tunnel_reject(&top->tunnel, "list of volumes");
}
