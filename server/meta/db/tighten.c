// SPDX-License-Identifier: MIT
/*
 * tighten.c - see cfs_ms_db_tighten() in db.h.
 *
 * LMDB splits a page in the middle, so ascending keys leave their pages at most half full. Three of
 * every five records are put back first, which fills half of each page. The others add a third.
 */
#include "server/meta/db/db.h"

#include <stdlib.h>

#include "base/limit.h"

#define BYTES_MAX (256u << 10)
CFS_LIMIT(RECORDS_MAX, 2048u, 1);

struct run {
	unsigned count;
	struct record {
		MDB_val key, value;
	} records[RECORDS_MAX_FULL];
	size_t len;
	uint8_t bytes[BYTES_MAX];
};

static MDB_val keep(struct run *run, const MDB_val *val)
{
	const MDB_val copy = { val->mv_size, run->bytes + run->len };

	memcpy(copy.mv_data, val->mv_data, val->mv_size);
	run->len += val->mv_size;
	return copy;
}

/* The records keep their checksums, so a damaged one stays so. */
static int read_run(struct cfs_tx *t, const struct cfs_key *first, const struct cfs_key *end,
		    struct run *run)
{
	MDB_val key = { first->len, (void *)first->b }, value;
	int rc = mdb_cursor_get(t->cur, &key, &value, MDB_SET_RANGE);

	while (!rc && run->count < RECORDS_MAX &&
	       key.mv_size + value.mv_size <= BYTES_MAX - run->len &&
	       memcmp(key.mv_data, end->b, cfs_min(key.mv_size, (size_t)end->len)) < 0) {
		run->records[run->count].key = keep(run, &key);
		run->records[run->count++].value = keep(run, &value);
		rc = mdb_cursor_get(t->cur, &key, &value, MDB_NEXT);
	}
	return rc == MDB_NOTFOUND ? 0 : cfs_ms_db_err(rc);
}

/* No record changes, so neither the digest nor an export needs to know. */
static int rewrite_run(struct cfs_tx *t, struct run *run)
{
	int rc = 0;

	for (unsigned i = 0; !rc && i < run->count; i++)
		rc = mdb_del(t->txn, t->dbi, &run->records[i].key, NULL);
	for (unsigned round = 0; round < 2; round++)
		for (unsigned i = 0; !rc && i < run->count; i++)
			if (i % 5 % 2 == round)
				rc = mdb_put(t->txn, t->dbi, &run->records[i].key,
					     &run->records[i].value, 0);
	return rc == MDB_NOTFOUND ? -EUCLEAN : cfs_ms_db_err(rc);
}

int cfs_ms_db_tighten(struct cfs_tx *t, const struct cfs_key *first, const struct cfs_key *end)
{
	struct run *run = calloc(1, sizeof(*run));
	int rc;

	if (!run)
		return 0;
	rc = read_run(t, first, end, run);
	if (!rc)
		rc = rewrite_run(t, run);
	free(run);
	return rc;
}
