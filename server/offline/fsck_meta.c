// SPDX-License-Identifier: MIT
/* fsck_meta.c - checks and repairs one shard's metadata; see fsck_i.h. */
#include "server/offline/fsck_i.h"

#include <jansson.h>

/* The faults that were found before a repair. One counts as fixed if it is not found again. */
struct faults {
	struct cfs_fsck_shard *shard;
	json_t *texts; /* its keys */
	uint64_t unlisted; /* duplicates, and those beyond CFS_FSCK_REPORTED_MAX */
};

static void report_fault(const struct cfs_fsck_shard *s, enum cfs_fsck_finding kind,
			 const char *text)
{
	if (s->id)
		cfs_fsck_report(s->fsck, kind, "metadata of shard %" PRIu32 ": %s", s->id, text);
	else
		cfs_fsck_report(s->fsck, kind, "metadata: %s", text);
}

static void note_fault(void *arg, const char *text)
{
	struct faults *faults = arg;

	if (json_object_size(faults->texts) == CFS_FSCK_REPORTED_MAX ||
	    json_object_get(faults->texts, text) ||
	    json_object_set_new_nocheck(faults->texts, text, json_true()))
		faults->unlisted++;
}

static void report_remaining(void *arg, const char *text)
{
	struct faults *faults = arg;

	if (json_object_del(faults->texts, text) && faults->unlisted)
		faults->unlisted--;
	report_fault(faults->shard, CFS_FSCK_ERROR, text);
}

int cfs_fsck_fail_repair(const struct cfs_fsck_shard *s)
{
	return fsck_fail(s->fsck, "cannot repair shard %" PRIu32 ": %s", s->id, s->journal.why);
}

static int repair(struct faults *faults)
{
	struct cfs_fsck_shard *s = faults->shard;
	const char *text;
	json_t *value;
	int rc = cfs_meta_check(s->meta, false, note_fault, faults);

	if (rc <= 0)
		return rc;
	if (cfs_fsck_make_private(s))
		return cfs_fsck_fail_repair(s);
	rc = cfs_meta_check(s->meta, true, NULL, NULL);
	if (rc >= 0)
		rc = cfs_meta_check(s->meta, false, report_remaining, faults);
	if (rc < 0)
		return rc;
	if (cfs_fsck_store_state(s))
		return cfs_fsck_fail_repair(s);
	json_object_foreach(faults->texts, text, value) report_fault(s, CFS_FSCK_FIXED, text);
	s->fsck->totals->findings[CFS_FSCK_FIXED] += faults->unlisted;
	return 0;
}

int cfs_fsck_check_shard(struct cfs_fsck_shard *s)
{
	struct faults faults = { .shard = s, .texts = json_object() };
	int rc = s->fsck->params->repair && s->authoritative ?
			 repair(&faults) :
			 cfs_meta_check(s->meta, false, report_remaining, &faults);

	json_decref(faults.texts);
	if (rc >= 0)
		rc = cfs_fsck_check_extents(s);
	if (!rc && s->authoritative)
		cfs_fsck_find_garbage(s);
	return rc;
}
