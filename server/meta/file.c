// SPDX-License-Identifier: MIT
/* file.c - see file.h. db/ sees only commits, so an open group of entries is committed first. */
#include "server/meta/file.h"

#include "server/meta/meta_i.h"

struct cfs_meta_size cfs_meta_size(const struct cfs_meta *m)
{
	return cfs_db_size(&m->db);
}

bool cfs_meta_room(struct cfs_meta *m)
{
	return cfs_db_has_room(&m->db);
}

int cfs_meta_checkpoint(struct cfs_meta *m, int fd)
{
	return cfs_db_copy(&m->db, fd);
}

int cfs_meta_image_open(struct cfs_meta *m, struct cfs_meta_image **ret_image)
{
	const int rc = cfs_meta_settle(m);

	return rc ? rc : cfs_db_image_open(&m->db, ret_image);
}

int cfs_meta_image_open_compact(struct cfs_meta *m, struct cfs_meta_image **ret_image)
{
	const int rc = cfs_meta_settle(m);

	return rc ? rc : cfs_db_image_open_compact(&m->db, ret_image);
}

int cfs_meta_export_open(struct cfs_meta *m, struct cfs_export **ret_export)
{
	const int rc = cfs_meta_settle(m);

	return rc ? rc : cfs_export_open(&m->db, ret_export);
}

int cfs_meta_export_changes(struct cfs_meta *m, struct cfs_export *e, struct cfs_records *records,
			    size_t until_bytes)
{
	const int rc = cfs_meta_settle(m);

	return rc ? rc : cfs_export_changes(e, records, until_bytes);
}

bool cfs_meta_can_shrink(const struct cfs_meta *m)
{
	return cfs_db_can_shrink(&m->db);
}

int cfs_meta_shrink_begin(struct cfs_meta *m)
{
	return cfs_meta_settle(m) ?: cfs_db_shrink_begin(&m->db);
}

int cfs_meta_shrink_step(struct cfs_meta *m, struct cfs_clock *clock)
{
	return cfs_meta_settle(m) ? -EAGAIN : cfs_db_shrink_step(&m->db, clock);
}
