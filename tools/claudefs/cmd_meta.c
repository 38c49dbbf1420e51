// SPDX-License-Identifier: MIT
/* cmd_meta.c - `claudefs meta`: its options, and the verbs that ask a running cluster. */
#include "cmd.h"
#include "options.h"

#include "admin_call.h"
#include "cmd_offline.h"
#include "crypt/frames.h"
#include "recover.h"
#include "rpc/codec.h"
#include "rpc/conn.h"

#include <claudefs/wire_recover.h>
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <libgen.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define VERB "meta"

/* ---- the leader's image ---- */

struct download {
	struct cfs_backup_source source;
	const char *verb;
	struct cmd_link link;
	char addr[CFS_ADDR_BYTES];
	uint32_t token;
	char key[CFS_KEY_ID_CHARS + 1]; /* the id of the one that encrypts the image, or empty */
};

static int request_bytes(struct download *d, uint64_t offset, uint8_t *buf, uint32_t *len)
{
	const struct cfs_member_req req = { .member = cfs_cpu_to_le64(offset),
					    .action = cfs_cpu_to_le32(CFS_MEMBER_BACKUP_READ),
					    .value = cfs_cpu_to_le32(d->token),
					    .addr = {
						    (char)cfs_le32_to_cpu(d->source.head.shard) } };

	return cmd_link_call(&d->link, CFS_OP_MEMBER, &req, sizeof(req), buf, *len, len);
}

static int read_remote(struct cfs_backup_source *source, uint64_t offset, uint8_t *buf,
		       uint32_t len)
{
	struct download *d = cfs_container_of(source, struct download, source);
	uint32_t got = len;
	const int rc = request_bytes(d, offset, buf, &got);

	if (!rc && got == len)
		return 0;
	if (rc > 0)
		cmd_fail(CMD_FAIL, d->verb, "%s: %.*s", d->addr, (int)got, (char *)buf);
	else
		cmd_fail_server(d->verb, d->addr, rc ? rc : -EPROTO);
	return CFS_OFFLINE_FAILED;
}

static cfs_le64 field(const json_t *reply, const char *key)
{
	return cfs_cpu_to_le64((uint64_t)json_integer_value(json_object_get(reply, key)));
}

/* @server relays the image of an added shard. */
static int download_open(struct download *d, bool for_lost, const char *server, uint32_t shard)
{
	const char *verb = for_lost ? VERB " lost" : VERB " backup";
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_BACKUP_OPEN),
					    .value = cfs_cpu_to_le32(
						    for_lost ? CFS_BACKUP_FOR_LOST : 0),
					    .addr = { (char)shard } };
	struct cfs_backup_head *head = &d->source.head;
	const char *addr;
	json_t *reply;
	int rc;

	*d = (struct download){ .source = { .console = cmd_console(verb), .read = read_remote },
				.verb = verb };
	if (cmd_admin_call(verb, server, &req, "", &reply))
		return CMD_FAIL;
	head->shard = cfs_cpu_to_le32(shard);
	addr = shard ? server : json_string_value(json_object_get(reply, "address"));
	snprintf(d->addr, sizeof(d->addr), "%s", addr ? addr : "");
	d->token = (uint32_t)cfs_le64_to_cpu(field(reply, "token"));
	sscanf(json_string_value(json_object_get(reply, "key")) ?: "", "%16[0-9a-f]", d->key);
	head->bytes = field(reply, "bytes");
	head->mark = (struct cfs_mark_rec){ field(reply, "founded_ns"), field(reply, "index"),
					    field(reply, "time_ns") };
	json_decref(reply);
	rc = cmd_link_open(&d->link, d->addr, CFS_ROLE_ADMIN);
	if (rc)
		return cmd_fail_server(verb, d->addr, rc);
	memcpy(head->cluster, d->link.cluster, sizeof(head->cluster));
	return CMD_OK;
}

static void download_close(struct download *d, bool saved)
{
	uint8_t text[256];
	uint32_t len = sizeof(text);

	request_bytes(d, saved ? CFS_BACKUP_SAVED : CFS_BACKUP_DISCARDED, text, &len);
	cfs_rpc_close(d->link.conn);
}

/* The added shards, one bit each. */
struct shard_set {
	uint64_t all, up;
	char leader[CFS_ADDR_BYTES]; /* of shard 0 */
	bool encrypted; /* the image of shard 0 is */
	const char *config; /* the file that names the key, for `lost` */
};

/* A shard whose leader lacks the key must not send its metadata. */
static int check_encryption(const struct download *d, struct shard_set *set)
{
	if (!d->source.head.shard)
		set->encrypted = d->key[0];
	if (set->encrypted && !d->key[0])
		return cmd_fail(CMD_FAIL, d->verb,
				"the leader of shard %" PRIu32 " has no key_file",
				cfs_le32_to_cpu(d->source.head.shard));
	return CMD_OK;
}

/* Older servers have no list, and their map has one shard. */
static int find_shards(const char *verb, struct shard_set *set)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_SHARD_LIST) };
	struct cfs_map *map;
	json_t *rows = NULL;
	int rc;

	if (cmd_fetch_map(verb, set->leader, &map))
		return CMD_FAIL;
	rc = map->shards > 1 ? cmd_admin_call(verb, set->leader, &req, "", &rows) : CMD_OK;
	cfs_map_put(map);
	for (size_t i = 1; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		const uint64_t bit = 1ull << cfs_le64_to_cpu(field(row, "id")) % CFS_SHARDS_MAX;

		set->all |= bit;
		set->up |= json_is_true(json_object_get(row, "up")) ? bit : 0;
	}
	json_decref(rows);
	return rc;
}

static int fail_shard(const char *verb, const struct shard_set *set, uint32_t shard)
{
	return cmd_fail(CMD_FAIL, verb, "incomplete: shard %" PRIu32 " is not covered%s", shard,
			set->up >> shard & 1 ? "" : ", because it has no leader");
}

static int save_shard(const char *server, uint32_t shard, const char *path, struct shard_set *set)
{
	char when[32], size[32];
	struct download d;
	int rc;

	if (download_open(&d, false, server, shard))
		return CMD_FAIL;
	memcpy(set->leader, d.addr, sizeof(d.addr));
	rc = check_encryption(&d, set) ?: cmd_exit_code(cfs_backup_save(&d.source, path));
	download_close(&d, !rc);
	if (!rc && shard) {
		cmd_print_text(path);
		fputs(": ", stdout);
	}
	if (!rc)
		printf("saved %s of metadata, up to log entry %" PRIu64 " of %s%s%s\n",
		       cmd_human(cfs_le64_to_cpu(d.source.head.bytes), size, sizeof(size)),
		       cfs_le64_to_cpu(d.source.head.mark.index),
		       cfs_offline_time_text(cfs_le64_to_cpu(d.source.head.mark.time_ns), when),
		       d.key[0] ? ", encrypted with key " : "", d.key);
	return rc;
}

/* Only its last component, so that a wrong path or a missing mount is still reported. */
static void make_parent(const char *path)
{
	char parent[PATH_MAX];

	snprintf(parent, sizeof(parent), "%s", path);
	(void)mkdir(dirname(parent), 0755); /* creating the file reports a failure */
}

static int backup(const char *server, const char *path)
{
	struct shard_set set = { 0 };
	char name[PATH_MAX + 16];
	int rc = CMD_OK;

	make_parent(path);
	if (save_shard(server, 0, path, &set) || find_shards(VERB " backup", &set))
		return CMD_FAIL;
	for (uint32_t i = 1; i < CFS_SHARDS_MAX; i++) {
		snprintf(name, sizeof(name), "%s.shard%" PRIu32, path, i);
		fflush(stdout);
		if (set.all >> i & 1 &&
		    (!(set.up >> i & 1) || save_shard(set.leader, i, name, &set)))
			rc = fail_shard(VERB " backup", &set, i);
	}
	return rc;
}

/* ---- meta lost ---- */

/* Return: 0, a status or -errno. */
static int list_page(struct cmd_link *link, struct cfs_obj_list_req *req,
		     struct cfs_lost_files *files)
{
	static uint8_t body[CFS_BODY_MAX];
	struct cfs_obj_list_entry entry;
	struct cfs_obj_list_rep rep;
	struct cfs_cursor c;
	uint32_t len;
	int rc = cmd_link_call(link, CFS_OP_OBJ_LIST, req, sizeof(*req), body, sizeof(body), &len);

	if (rc)
		return rc;
	cfs_cursor_init(&c, body, len);
	cfs_take_struct(&c, &rep);
	while (!rc && !c.err && c.left) {
		cfs_take_struct(&c, &entry);
		rc = cfs_lost_files_add(files, &entry.oid);
	}
	req->cursor = rep.cursor;
	return rc ? rc : cfs_cursor_end(&c);
}

static int list_target(struct cfs_lost_files *files, uint32_t index, uint32_t flags)
{
	struct cfs_obj_list_req req = { .target = cfs_cpu_to_le32(files->map->targets[index].id),
					.max = cfs_cpu_to_le32(CFS_OBJ_LIST_MAX | flags) };
	struct cmd_link link;
	int rc = cmd_link_open(&link, cfs_map_addr(files->map, index), CFS_ROLE_WORKER);

	if (rc)
		return rc;
	do
		rc = list_page(&link, &req, files);
	while (!rc && req.cursor);
	cfs_rpc_close(link.conn);
	return rc;
}

static int list_readable(struct cfs_lost_files *files, uint32_t index)
{
	static bool warned;
	const int rc = list_target(files, index, CFS_LIST_READABLE);

	if (rc != CFS_E_PROTO)
		return rc;
	if (!warned)
		cmd_fail(CMD_OK, VERB " lost",
			 "older servers, such as %s, do not list their corrupt replicas",
			 cfs_map_addr(files->map, index));
	warned = true;
	return list_target(files, index, 0);
}

static int ask_for_outsiders(const char *server, struct cfs_lost_files *files)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_OUTSIDERS) };
	json_t *addrs;

	if (cmd_admin_call(VERB " lost", server, &req, "", &addrs))
		return CMD_FAIL;
	files->outsiders = json_array_size(addrs);
	for (size_t i = 0; i < json_array_size(addrs); i++)
		cmd_fail(CMD_OK, VERB " lost",
			 "%s " CFS_OUTSIDER_TEXT ": run 'claudefs node add' for it",
			 json_string_value(json_array_get(addrs, i)));
	json_decref(addrs);
	return CMD_OK;
}

static int open_state(struct download *d, const char *config_path, struct cfs_meta **ret_meta)
{
	struct cfs_config config;
	int rc;

	if (!d->key[0])
		return cmd_exit_code(cfs_backup_open(&d->source, ret_meta));
	if (access(config_path, R_OK))
		return cmd_fail(
			CMD_FAIL, d->verb,
			"the metadata is encrypted: run this on a server, with its --config");
	d->source.config = &config;
	rc = cmd_load_config(d->verb, config_path, &config);
	rc = rc ?: cmd_exit_code(cfs_backup_open(&d->source, ret_meta));
	d->source.config = NULL;
	cfs_config_free(&config);
	return rc;
}

static int fetch_state(const char *server, uint32_t shard, struct shard_set *set,
		       struct cfs_meta **ret_meta)
{
	struct download d;
	int rc;

	if (download_open(&d, true, server, shard))
		return CMD_FAIL;
	rc = check_encryption(&d, set) ?: open_state(&d, set->config, ret_meta);
	memcpy(set->leader, d.addr, sizeof(d.addr));
	download_close(&d, false);
	return rc;
}

/* The targets are listed after the state was fetched, so that no new object seems lost. */
static int compare_with_targets(struct cfs_lost_files *files)
{
	const struct cfs_map *map = files->map;
	int rc;

	cfs_lost_files_free(files);
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const int listed = map->targets[i].up ? list_readable(files, i) : -EHOSTDOWN;

		files->listed[i] = !listed;
		if (files->stored.error)
			return cmd_fail(CMD_FAIL, VERB " lost",
					"cannot keep the list of objects in $TMPDIR: %s",
					strerror(-files->stored.error));
		if (listed)
			cmd_fail(CMD_OK, VERB " lost", "target %" PRIu32 " of %s is not available",
				 map->targets[i].id, cfs_map_addr(map, i));
	}
	rc = cfs_lost_files_report(files);
	return rc ? cmd_fail(CMD_FAIL, VERB " lost", "%s", strerror(-rc)) : CMD_OK;
}

static int compare_added_shards(struct shard_set *set, struct cfs_lost_files *files)
{
	int rc = find_shards(VERB " lost", set);

	for (uint32_t i = 1; i < CFS_SHARDS_MAX; i++) {
		if (!(set->all >> i & 1))
			continue;
		cfs_backup_close(files->meta);
		files->meta = NULL;
		files->shard = i;
		if (!(set->up >> i & 1) || fetch_state(set->leader, i, set, &files->meta) ||
		    compare_with_targets(files))
			rc = fail_shard(VERB " lost", set, i);
	}
	return rc;
}

/* The JSON array is printed row by row, because it may exceed the memory. */
struct rows {
	bool begun, incomplete;
};

static void print_row(void *arg, const struct cfs_lost_file *file)
{
	json_t *row = json_pack("{s:I, s:s, s:s?}", "inode", (json_int_t)file->ino, "state",
				file->state, "path", file->path ? file->name : NULL);
	struct rows *rows = arg;

	fputs(rows->begun ? ",\n " : "[\n ", stdout);
	rows->begun = true;
	rows->incomplete |= json_dumpf(row, stdout, 0) != 0;
	json_decref(row);
}

/* The leading slash keeps rsync from taking a name for a comment. */
static void print_for_rsync(void *arg, const struct cfs_lost_file *file)
{
	(void)arg;
	if (file->restorable)
		fwrite(file->path, strlen(file->path) + 1, 1, stdout);
	else
		fprintf(stderr, "%s: %s\n", file->state, file->name);
}

static int lost(const char *server, const char *config, bool json, bool null)
{
	struct rows rows = { .begun = false };
	struct cfs_lost_files files = { .console = cmd_console(VERB " lost"),
					.found = json ? print_row : NULL,
					.arg = &rows };
	struct shard_set set = { .config = config ?: CMD_DEFAULT_CONFIG };
	struct cfs_map *map = NULL;
	int rc = CMD_FAIL;

	if (null)
		files.found = print_for_rsync;
	if (fetch_state(server, 0, &set, &files.meta) || ask_for_outsiders(server, &files))
		goto out;
	rc = cfs_offline_read_map(files.meta, &map);
	files.map = map;
	rc = rc ? cmd_fail(CMD_FAIL, VERB " lost", "%s", strerror(-rc)) :
		  compare_with_targets(&files);
	if (rc)
		goto out;
	rc = compare_added_shards(&set, &files);
	if (json)
		puts(rows.begun ? "\n]" : "[]");
	if (rows.incomplete || fflush(stdout) || ferror(stdout))
		rc = cmd_fail(CMD_FAIL, VERB " lost", "cannot write the list, so it is incomplete");
	if (files.lost && cfs_generation_of(map->epoch))
		cmd_fail(CMD_OK, VERB " lost",
			 "the recovered metadata does not know nodes that joined later: start all "
			 "of them before you delete these files");
out:
	cfs_lost_files_free(&files);
	cfs_map_put(map);
	cfs_backup_close(files.meta);
	return rc || files.lost || files.unreachable ? CMD_FAIL : CMD_OK;
}

/* ---- options ---- */

static const char usage[] =
	"Usage: claudefs meta backup [--config FILE] [--tls DIR] FILE [SERVER]\n"
	"       claudefs meta restore [--config FILE] [--yes] [--finalize] [--no-s3] FILE\n"
	"       claudefs meta lost [--config FILE] [--tls DIR] [--json | --null] [SERVER]\n"
	"backup saves a consistent image of a running cluster's metadata, without file\n"
	"data.\n"
	"restore puts it onto this server's targets, while all metadata servers are\n"
	"stopped.\n"
	"Each added shard is saved as FILE.shardN, and restored from that on any stopped\n"
	"node.\n"
	"lost names all files whose data is missing or known to be corrupt, also in\n"
	"snapshots and the trash, and exits with 1 if there are any.\n"
	"" CMD_ACCESS_HELP RECOVER_HELP "  --json         print the list as JSON\n"
	"  --null         print the lost files for rsync --from0 --files-from, and the\n"
	"                 rest of the list to standard error\n";

int cmd_meta(int argc, char **argv)
{
	enum { BACKUP, RESTORE, LOST };
	static const struct cmd_action actions[] = {
		[BACKUP] = { "backup", "tls", 1, 2 },
		[RESTORE] = { "restore", "yes finalize no-s3", 1, 1 },
		[LOST] = { "lost", "tls json null", 0, 1 },
		{ 0 },
	};
	struct recover_options restore = { 0 };
	struct cmd_access access = { 0 };
	bool json = false, null = false;
	const struct cmd_option options[] = {
		{ "config", .letter = 'c', .text = &access.config },
		{ "tls", .text = &access.tls },
		{ "yes", .flag = &restore.yes },
		{ "finalize", .flag = &restore.finalize },
		{ "no-s3", .flag = &restore.no_s3 },
		{ "json", .flag = &json },
		{ "null", .flag = &null },
		{ 0 },
	};
	const struct cmd_syntax syntax = { VERB, usage, options, .actions = actions };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);
	const char *server;

	restore.config = access.config;
	if (line.action == RESTORE)
		return cmd_meta_restore(&restore, line.operands[0]);
	if (line.action == BACKUP && !*line.operands[0])
		return cmd_misuse(&syntax, "FILE is empty");
	if (json && null)
		return cmd_misuse(&syntax, "--json and --null exclude each other");
	server = cmd_find_cluster(VERB, &access, line.optional);
	if (!server)
		return CMD_FAIL;
	return line.action == BACKUP ? backup(server, line.operands[0]) :
				       lost(server, access.config, json, null);
}
