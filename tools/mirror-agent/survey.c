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

static int by_id(const void *a, const void *b)
{
	const int order = compare(((const struct cfs_surveyed *)a)->item.id,
				  ((const struct cfs_surveyed *)b)->item.id);

	return order ? order : by_root(a, b);
}

/* The rows of both lists begin with the root. That of the top has no path. */
static int add_name(void *arg, const struct cfs_volume_row *row, const char *path)
{
	const size_t len = cfs_le16_to_cpu(row->path_len);
	struct cfs_surveyed named = {
		.item.root = cfs_le64_to_cpu(row->info.volume.root),
		.item.flags =
			CFS_SURVEY_UNREACHABLE | (memchr(path, '/', len) ? CFS_SURVEY_NESTED : 0),
	};
	struct cfs_tree_survey *survey = arg;

	memcpy(named.name, path, cfs_min(len, (size_t)CFS_NAME_MAX));
	if (survey->n > CFS_TREE_VOLUMES_MAX)
		return -E2BIG;
	return len ? append(survey, &named) : 0;
}

/* The first @named rows are the top, and the volumes in its directory in the order of their roots. */
static int add_member(struct cfs_tree_survey *survey, size_t named,
		      const struct cfs_tree_item *item)
{
	const struct cfs_surveyed nameless = { .item = *item };
	struct cfs_surveyed *row =
		item->id ? bsearch(&nameless, survey->rows + 1, named - 1, sizeof(*row), by_root) :
			   survey->rows;

	if (!row)
		return append(survey, &nameless);
	row->item = *item;
	return 0;
}

static int list_members(struct cfs_end *top, const struct cfs_site *shard, size_t named,
			struct cfs_tree_survey *survey)
{
	struct cfs_tree_rep rep = { .cursor = 0 };
	int rc;

	do {
		rc = cfs_site_members(shard, top->site.root, &rep);
		for (uint64_t i = 0; !rc && i < rep.n; i++)
			rc = add_member(survey, named, &rep.items[i]);
	} while (!rc && rep.cursor);
	for (size_t i = 1; !rc && i < named; i++)
		if (cfs_shard_of(survey->rows[i].item.root) == cfs_shard_of(shard->root))
			survey->rows[i].item.flags &= ~(uint64_t)CFS_SURVEY_UNREACHABLE;
	return rc;
}

/* A volume of the tree on the shard, or 0. */
static uint64_t volume_on(const struct cfs_tree_survey *survey, size_t named, uint32_t shard)
{
	for (size_t i = 0; i < named; i++)
		if (cfs_shard_of(survey->rows[i].item.root) == shard)
			return survey->rows[i].item.root;
	return 0;
}

static int refuse_promotion(struct cfs_end *top, uint64_t volume, int rc)
{
	const struct cfs_site site = { .fs = top->site.fs, .root = volume };

	return cfs_end_refuse_freeze(top, &site, rc);
}

static int start_flush(struct cfs_end *top, struct cfs_flusher *flusher, bool lossless,
		       const struct cfs_tree_survey *survey)
{
	uint64_t shards = 0;

	for (size_t i = 0; i < survey->n; i++)
		shards |= 1ull << cfs_shard_of(survey->rows[i].item.root);
	cfs_flush_end(flusher->running);
	flusher->running = cfs_flush_start(flusher->agent, top->site.root, shards, lossless);
	flusher->lossless = lossless;
	if (!flusher->running)
		return cfs_end_check(top, -ENOMEM, "list the volumes");
	cfs_flush_wait(flusher->running, top->tunnel.stop_fd, FLUSH_MS);
	return 0;
}

/* A shard that fails leaves its volumes unreachable. One without volumes may have removed some. */
static int survey_shards(struct cfs_end *top, struct cfs_flusher *flusher,
			 struct cfs_tree_survey *survey)
{
	const size_t named = survey->n;
	uint64_t flags = 0;

	for (uint32_t id = 0; id < CFS_SHARDS_MAX && top->tunnel.state == CFS_TUNNEL_OPEN; id++) {
		const struct cfs_site shard = cfs_site_of_shard(top->site.fs, id);
		const uint64_t volume = volume_on(survey, named, id);
		const int flushed = cfs_flush_result(flusher->running, id);
		int rc = flushed == -ENOLCK || flushed == -EINPROGRESS ? 0 : flushed;

		if (!volume && !cfs_site_has_shard(shard.fs, id))
			continue;
		if ((flushed == -ENOLCK || flushed == -ETXTBSY) && flusher->lossless)
			return refuse_promotion(top, volume, flushed);
		if (!rc)
			rc = list_members(top, &shard, named, survey);
		flags |= flushed == -ENOLCK ? CFS_SURVEY_MARKED : 0;
		flags |= flushed == -EINPROGRESS && !rc ? CFS_SURVEY_FLUSHING : 0;
		if (rc == -ENOMEM || rc == -E2BIG || id == cfs_shard_of(top->site.root))
			cfs_end_check(top, rc, "list the volumes");
	}
	survey->rows[0].item.flags |= flags;
	if (!(flags & CFS_SURVEY_FLUSHING)) {
		cfs_flush_end(flusher->running);
		flusher->running = NULL;
	}
	return top->tunnel.state == CFS_TUNNEL_OPEN ? 0 : -ECANCELED;
}

int cfs_survey_take(struct cfs_end *top, struct cfs_flusher *flusher, enum cfs_flush flush,
		    struct cfs_tree_survey *survey)
{
	const bool lossless = flush == CFS_FLUSH_LOSSLESS;
	int rc;

	survey->n = 0;
	rc = append(survey, &(struct cfs_surveyed){ .item.root = top->site.root });
	if (!rc)
		rc = cfs_site_rows(&top->site, CFS_QUERY_VOLUMES, add_name, survey);
	if (!rc)
		rc = cfs_site_rows(&top->site, CFS_QUERY_JUNCTIONS, add_name, survey);
	if (rc == -E2BIG)
		return cfs_tunnel_fail(&top->tunnel, "it has more than %u volumes",
				       CFS_TREE_VOLUMES_MAX);
	if (rc)
		return cfs_end_check(top, rc, "list the volumes");
	qsort(survey->rows + 1, survey->n - 1, sizeof(*survey->rows), by_root);
	if (flush != CFS_FLUSH_NONE && start_flush(top, flusher, lossless, survey))
		return -ECANCELED;
	rc = survey_shards(top, flusher, survey);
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
