// SPDX-License-Identifier: MIT
/* extents.c - checks a file's extents right after an entry that has rearranged them. */
#include "witness.h"

static void on_finding(void *arg, const char *finding)
{
	fail("entry %" PRIu64 " leaves the state unsound: %s", *(const uint64_t *)arg, finding);
}

void extents_check(struct cfs_meta *m, uint64_t index)
{
	if (cfs_meta_check(m, false, on_finding, &index))
		fail("entry %" PRIu64 ": the state cannot be checked", index);
	check_contents(m);
}

static bool is_purging(struct cfs_meta *m)
{
	struct cfs_meta_stat stat;

	return !cfs_meta_stat(m, &stat) && stat.purging;
}

void extents_shortened(const struct apply *a, const struct inode *in, uint64_t size)
{
	struct cfs_extent kept[ENTRY_EXTENTS_MAX + 1];
	int count;

	if (!size || !is_purging(a->m))
		return;
	count = cfs_meta_file_extents(a->m, in->ino, 0, kept, CFS_ARRAY_SIZE(kept));
	reach_if(true, RARE_SHORTENED_IN_STEPS);
	reach_if(count > 0 && count <= (int)W->extras.entry_extents, RARE_SHORTENED_TO_FEW_EXTENTS);
	W->extents_rearranged = true;
}

void extents_relocated(uint64_t ino, uint64_t off, const uint8_t *bytes, uint32_t len)
{
	struct inode *in = inode_of(ino);

	if (!in || !in->exists || off + len > in->size || !memcmp(content(in) + off, bytes, len))
		return;
	/* With volumes, the piece may be a snapshot's. */
	reach_if(!W->volumes.on, RARE_COMPACTION_OVERTAKEN);
	W->extents_rearranged = true;
}
