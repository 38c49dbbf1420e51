// SPDX-License-Identifier: MIT
/* flaws.c - names the files of an end that are damaged, or were not copied exactly. */
#include "claudefs/ioctl.h"
#include "rpc/codec.h"
#include "tools/claudefs/mirror/actions.h"
#include "tools/claudefs/mirror/tree.h"

enum { NAMED_MAX = 1000, TEXT_SIZE = 128 };

/* The files of one kind. */
struct flaws {
	enum flaw_output output;
	const char *label;
	uint64_t count;
	json_t *files;
};

/* The absolute path in the cluster, or else the inode's number. */
static void name_file(const struct end *end, uint64_t ino, char ret_name[CFS_ROW_PATH_MAX])
{
	struct volume_request request = { .action = CFS_QUERY_MIRROR_PATH,
					  .args.mirror_path.ino = ino };
	const size_t head = sizeof(struct cfs_rows_rep);
	struct cfs_ioc_volume io;
	int err;

	do
		err = volume_call(end->dir, &request, &io);
	while (!err && (request.args.mirror_path.cursor = cfs_get_le64(io.bytes)));
	if (!err && io.len > head)
		snprintf(ret_name, CFS_ROW_PATH_MAX, "%.*s", (int)(io.len - head), io.bytes + head);
	else
		snprintf(ret_name, CFS_ROW_PATH_MAX, "inode %" PRIu64, cfs_ino_live(ino));
}

/* Adds their names to @row, and lists them in @ret_text. */
static void name_omissions(uint64_t omissions, json_t *row, char ret_text[TEXT_SIZE])
{
	static const struct {
		enum cfs_omission omission;
		const char *key, *text;
	} kinds[] = {
		{ CFS_OMIT_OWNER, "owner", "owner" },
		{ CFS_OMIT_GROUP, "group", "group" },
		{ CFS_OMIT_ACL, "acl", "ACL entry" },
		{ CFS_OMIT_CAPABILITY, "capability", "capability" },
	};
	json_t *keys = report_need(json_array());
	char *end = stpcpy(ret_text, "unmapped");

	for (size_t i = 0; i < CFS_ARRAY_SIZE(kinds); i++) {
		if (!(omissions & kinds[i].omission))
			continue;
		end = stpcpy(stpcpy(end, json_array_size(keys) ? ", " : " "), kinds[i].text);
		json_array_append_new(keys, json_string(kinds[i].key));
	}
	json_object_set_new(row, "unmapped", keys);
}

/* A file without @omissions is damaged. */
static void add_file(struct flaws *flaws, const struct end *end, uint64_t ino, uint64_t omissions)
{
	char name[CFS_ROW_PATH_MAX], text[TEXT_SIZE] = "reading it fails";
	json_t *row;

	if (++flaws->count > NAMED_MAX)
		return;
	row = report_need(json_object());
	name_file(end, ino, name);
	report_set_name(row, "path", name);
	if (omissions)
		name_omissions(omissions, row, text);
	json_array_append_new(flaws->files, row);
	if (flaws->output == FLAWS_WARN)
		args_fail(name, "it is %s: %s", flaws->label, text);
	if (flaws->output == FLAWS_PRINT) {
		printf("%s:      (%s) ", flaws->label, text);
		report_path(name);
	}
}

/* A thorough search may read the whole shard, which thousands of members cannot each do. */
static int find_damaged(const struct end *end, struct flaws *flaws)
{
	const bool thorough = flaws->output == FLAWS_WARN && !end_is_member(end);
	struct volume_request request = {
		.action = CFS_QUERY_MIRROR_DAMAGE,
		.args.mirror_damage.flags = CFS_DAMAGE_FILES | (thorough ? CFS_DAMAGE_THOROUGH : 0),
	};
	struct cfs_damage_rep rep;
	struct cfs_ioc_volume io;

	_Static_assert(sizeof(rep) <= sizeof(io.bytes), "the reply fits");
	do {
		const int err = volume_call(end->dir, &request, &io);

		if (err)
			return err;
		cfs_words_convert(&rep, io.bytes, sizeof(rep));
		for (uint64_t i = 0; i < rep.n && i < CFS_DAMAGE_ITEMS_MAX; i++)
			add_file(flaws, end, rep.items[i].ino, 0);
		request.args.mirror_damage.from_ino = rep.ino;
		request.args.mirror_damage.from_offset = rep.off;
	} while (request.args.mirror_damage.from_ino);
	return 0;
}

static int find_inexact(const struct end *end, struct flaws *flaws)
{
	struct volume_request request = { .action = CFS_QUERY_MIRROR_INEXACT };
	struct cfs_inexact_rep rep;
	struct cfs_ioc_volume io;

	_Static_assert(sizeof(rep) <= sizeof(io.bytes), "the reply fits");
	do {
		const int err = volume_call(end->dir, &request, &io);

		if (err)
			return err;
		cfs_words_convert(&rep, io.bytes, sizeof(rep));
		for (uint64_t i = 0; i < rep.n && i < CFS_INEXACT_ITEMS_MAX; i++)
			add_file(flaws, end, rep.items[i].ino, rep.items[i].omissions);
		request.args.list.cursor = rep.cursor;
	} while (rep.cursor);
	return 0;
}

static void conclude(const struct flaws *flaws, const char *path)
{
	if (flaws->count > NAMED_MAX && flaws->output == FLAWS_WARN)
		args_fail(path, "%" PRIu64 " more files are %s", flaws->count - NAMED_MAX,
			  flaws->label);
	if (flaws->count > NAMED_MAX && flaws->output == FLAWS_PRINT)
		printf("%s:      %" PRIu64 " more files\n", flaws->label, flaws->count - NAMED_MAX);
}

struct search {
	struct flaws damaged, inexact;
};

static int search_end(void *arg, struct end *end)
{
	struct search *search = arg;
	const int err = find_damaged(end, &search->damaged);

	return err ? err : find_inexact(end, &search->inexact);
}

void mirror_report_flaws(struct end *end, enum flaw_output output, json_t *result)
{
	struct search s = { { output, "damaged", 0, report_need(json_array()) },
			    { output, "inexact", 0, report_need(json_array()) } };
	const int err = search_end(&s, end);

	if (end_is_top(end))
		tree_each_member(end, search_end, &s);
	if (err)
		args_fail(end->path, "cannot look for damaged files: %s; see claudefs health",
			  args_explain(err));
	conclude(&s.damaged, end->path);
	conclude(&s.inexact, end->path);
	json_object_set_new(result, "damaged_files", json_integer((json_int_t)s.damaged.count));
	json_object_set_new(result, "files", s.damaged.files);
	json_object_set_new(result, "inexact_files", json_integer((json_int_t)s.inexact.count));
	json_object_set_new(result, "inexact", s.inexact.files);
}
