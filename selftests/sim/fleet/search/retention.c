// SPDX-License-Identifier: MIT
/*
 * retention.c - trash and snapshots. The model gives data up before it sends a request that may
 * release it, and counts on new protection only after the answer.
 */
#include "search.h"

#include <sys/stat.h>

void retention_set_trash(struct volume *v, uint64_t seconds)
{
	const struct cfs_volume_req req = { .args.trash.keep_s = cfs_cpu_to_le64(seconds) };

	for_each_file(f)
	{
		if (f->volume == v)
			f->expires_ns = cfs_min(f->expires_ns, f->trashed_ns + seconds * SECOND);
	}
	v->trash_seconds = files_control(v, CFS_CONTROL_TRASH, req, 0) ? 0 : seconds;
}

static void empty_trash(const struct volume *v)
{
	const union cfs_control_rep *rep = script_reply();
	struct cfs_volume_req req = { .args.trash_drop.cursor = 0 };

	for_each_file(f)
	{
		if (f->volume == v && f->state == FILE_TRASHED)
			files_set_state(f, FILE_GONE);
	}
	while (!files_control(v, CFS_CONTROL_TRASH_DROP, req, 0) && rep->trash_drop.cursor)
		req.args.trash_drop.cursor = rep->trash_drop.cursor;
}

static void restore_oldest(const struct volume *v)
{
	const struct cfs_rows_rep *rows = script_reply();
	const struct cfs_volume_row *row = (const void *)(rows + 1);
	struct cfs_volume_req req = { .source = cfs_cpu_to_le64(v->ino),
				      .name_len = cfs_cpu_to_le32(NAME_BYTES) };

	if (files_control(v, CFS_QUERY_TRASH, (struct cfs_volume_req){ 0 }, 0) || !rows->n)
		return;
	req.args.undelete.entry = row->info.trash_entry.id;
	for_each_file(f)
	{
		if (f->state != FILE_TRASHED ||
		    f->ino != cfs_le64_to_cpu(row->info.trash_entry.ino))
			continue;
		note("a file is restored from the trash");
		f->named = true;
		files_set_state(f, FILE_GONE);
		if (!files_control(v, CFS_CONTROL_UNDELETE, req, (uint32_t)(f - search.files)))
			files_set_state(f, FILE_COMMITTED);
		reach_if(f->state == FILE_COMMITTED, RARE_TRASH_RESTORED);
		return;
	}
}

void event_trash(void)
{
	static const uint64_t times[] = { 0, 5, 86400, 86400 };
	const uint64_t seconds = times[pick(CFS_ARRAY_SIZE(times))];
	struct volume *v = files_any_volume();

	if (!v)
		return;
	if (pick(2)) {
		restore_oldest(v);
	} else if (pick(4)) {
		note("volume %td keeps its trash for %" PRIu64 " s", v - search.volumes, seconds);
		retention_set_trash(v, seconds);
	} else {
		note("the trash of volume %td is emptied", v - search.volumes);
		empty_trash(v);
	}
}

static cfs_le64 snapdir_of(const struct volume *v)
{
	return cfs_cpu_to_le64(cfs_ino_in_slot(v->ino, CFS_SLOT_SNAPDIR));
}

static void take_snapshot(struct volume *v, uint32_t name)
{
	const struct cfs_mknode_req req = { .dir = snapdir_of(v),
					    .mode = cfs_cpu_to_le32(S_IFDIR | 0755),
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };

	note("volume %td gets snapshot %u", v - search.volumes, name);
	v->snapshots[name] = true;
	if (files_ask(client_of(v), CFS_OP_MKNODE, &req, sizeof(req), name))
		return;
	for_each_file(f)
	{
		if (f->volume == v && f->state == FILE_COMMITTED)
			f->snapshots |= 1U << name;
	}
}

static void delete_snapshot(struct volume *v, uint32_t name)
{
	const struct cfs_unlink_req req = { .dir = snapdir_of(v),
					    .rmdir = true,
					    .pad = { CFS_SNAP_BY_ROOT },
					    .name_len = cfs_cpu_to_le32(NAME_BYTES) };
	uint32_t status;

	note("snapshot %u of volume %td is deleted", name, v - search.volumes);
	for_each_file(f)
	{
		if (f->volume != v || !f->snapshots)
			continue;
		f->snapshots &= ~(1U << name);
		files_set_state(f, f->state);
	}
	status = files_ask(client_of(v), CFS_OP_UNLINK, &req, sizeof(req), name);
	v->snapshots[name] = status == ESTALE;
	if (status && status != ESTALE && status != ENOENT)
		fail("the deletion of a snapshot ends with status %u", status);
}

void event_snapshot(void)
{
	const uint32_t name = pick(SNAPSHOTS_MAX);
	struct volume *v = files_any_volume();

	if (v && v->snapshots[name])
		delete_snapshot(v, name);
	else if (v)
		take_snapshot(v, name);
}

void retention_release(struct volume *v)
{
	empty_trash(v);
	for (uint32_t name = 0; name < SNAPSHOTS_MAX; name++)
		if (v->snapshots[name])
			delete_snapshot(v, name);
}
