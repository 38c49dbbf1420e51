// SPDX-License-Identifier: MIT
/* setup.c - `claudefs mirror add` and `set`. Options are checked before anything changes. */
#include "mirror_config/token.h"
#include "tools/claudefs/mirror/actions.h"
#include "tools/claudefs/mirror/tree.h"
#include "tools/claudefs/volume/create.h"

#include <unistd.h>

enum { DEFAULT_SECONDS = 60, BANDWIDTH_MIN = 64 << 10, INPUT_BYTES_MAX = 64 << 10 };

struct input {
	size_t len;
	char text[INPUT_BYTES_MAX + 1];
};

/* "-" is standard input. */
static int read_input(const char *path, struct input *input)
{
	FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
	int err;

	input->len = 0;
	if (!file)
		return args_status(path, errno);
	input->len = fread(input->text, 1, sizeof(input->text), file);
	err = ferror(file) ? errno : input->len > INPUT_BYTES_MAX ? EFBIG : 0;
	if (file != stdin)
		fclose(file);
	return args_status(path, err);
}

static int read_token(const char *path, uint64_t *ret_id, struct cfs_mirror_config *ret_config)
{
	struct input input;

	if (strstr(path, CFS_MIRROR_TOKEN_PREFIX))
		return args_misuse(
			"--to takes a file, or - for standard input: a token is a secret");
	if (read_input(path, &input))
		return CMD_FAIL;
	if (cfs_mirror_token_parse(input.text, input.len, ret_id, ret_config))
		return args_fail(
			path,
			"not an intact token: copy the output of claudefs mirror add --replica");
	return CMD_OK;
}

static int read_map(const char *path, bool in_use, struct cfs_idmap *map)
{
	struct cfs_idmap parsed;
	struct input input;
	char why[256];

	if (!path)
		return CMD_OK;
	if (read_input(path, &input))
		return CMD_FAIL;
	if (cfs_idmap_parse(input.text, input.len, &parsed, why, sizeof(why)))
		return args_fail(path, "%s", why);
	if (in_use && !cfs_idmap_extends(&parsed, map))
		return args_fail(
			path,
			"files have been sent with the present map, so it can only be extended");
	*map = parsed;
	return CMD_OK;
}

/* Changes end->config and *@seconds. */
static int apply_options(const struct args *args, struct end *end, uint64_t *seconds)
{
	const bool in_use = end->state.rounds || end->state.base.serial || end->state.next.serial;
	struct cfs_mirror_config *config = &end->config;

	if (end->state.side &&
	    (args->interval || args->bandwidth || args->uid_map || args->gid_map))
		return args_misuse(
			"set the interval, the bandwidth and the maps at the end that is added with --to");
	if ((args->interval && !args_duration("--interval", args->interval, seconds)) ||
	    (args->bandwidth && !args_size("--bandwidth", args->bandwidth, &config->bandwidth)))
		return CMD_USAGE;
	if (config->bandwidth && config->bandwidth < BANDWIDTH_MIN)
		return args_misuse(
			"--bandwidth is in bytes per second: at least 64K, or 0 for no limit");
	if (args->address && cfs_mirror_config_set_addresses(config, args->address))
		return args_misuse(
			"--address takes up to %u of HOST[:PORT] or [IPV6][:PORT], separated by commas",
			CFS_MIRROR_ADDRESSES_MAX);
	if (read_map(args->uid_map, in_use, &config->uids))
		return CMD_FAIL;
	return read_map(args->gid_map, in_use, &config->gids);
}

static int refuse_add(const struct end *end, int err)
{
	switch (err) {
	case ENOTDIR:
		return args_fail(
			end->path,
			"only a volume other than / can be mirrored: see claudefs volume create");
	case EEXIST:
		return args_fail(end->path, "it is mirrored already: see claudefs mirror status");
	case EXDEV:
		return args_fail(end->path, "it has got a nested volume meanwhile: try again");
	case ENOTEMPTY:
		return args_fail(end->path, "a replica must start empty: choose a new path");
	case EBUSY:
		return args_fail(
			end->path,
			"a conversion, clone or removal is running in it: try again later");
	case EMLINK:
		return args_fail(end->path, "its shard has reached the limit of %u mirrors",
				 CFS_MIRRORS_MAX);
	default:
		return end_fail(end, err);
	}
}

/* The directory's own files and attributes are mirrored too, so it must be a volume itself. */
static int prepare_tree(struct end *end)
{
	struct volume_totals totals;
	bool is_tree = false;
	int err = tree_examine(end, &is_tree);

	if (err == EXDEV)
		return args_fail(
			end->path,
			"it has volumes that are not directly in it or in another volume's root: mirror their directories instead");
	if (!err && is_tree)
		err = volume_totals(end->dir, false, &totals);
	if (err || !is_tree)
		return end_fail(end, err);
	end->state.orders = CFS_ORDER_TOP;
	return totals.flags & CFS_TOTALS_VOLUME ?
		       CMD_OK :
		       volume_create(&(const struct args){ .path = end->path });
}

static int add_primary(const struct args *args)
{
	uint64_t id = 0, seconds = DEFAULT_SECONDS;
	MIRROR_END(end);
	int code, err = end_open(&end, args->path);

	if (err != ENOKEY)
		return refuse_add(&end, err ? err : EEXIST);
	code = read_token(args->to, &id, &end.config);
	if (!code)
		code = apply_options(args, &end, &seconds);
	if (!code)
		code = prepare_tree(&end);
	if (code)
		return code;
	err = end_add(&end, id, 0, seconds);
	return err ? refuse_add(&end, err) : mirror_result(args, &end, 0);
}

static int print_token(const struct args *args, const struct end *end)
{
	char token[CFS_MIRROR_TOKEN_SIZE];

	cfs_mirror_token_format(end->state.id, &end->config, token);
	if (!args->json)
		puts(token);
	return report_result(args, json_pack("{s:s}", "token", token), end->path);
}

/* Repeating it only updates the addresses. */
static int store_replica(const struct args *args, struct end *end)
{
	int err = end_open(end, args->path);
	uint64_t id = 0;

	if (err == ENOKEY) {
		err = end_draw_identity(&id, end->config.secret);
		return err ? err : end_add(end, id, 1, DEFAULT_SECONDS);
	}
	if (err || !end->state.side || end->config.local || end_is_member(end))
		return err ? err : EEXIST;
	err = -cfs_mirror_config_set_addresses(&end->config, args->address);
	return err ? err : end_configure(end, 0);
}

static int add_replica(const struct args *args)
{
	const bool missing = access(args->path, F_OK) && errno == ENOENT;
	uint64_t seconds;
	MIRROR_END(end);
	int code, err;

	if (!args->address)
		return args_misuse(
			"--replica needs --address, where the other site reaches this site's agents");
	end.state.side = 1;
	code = apply_options(args, &end, &seconds);
	if (!code && missing)
		code = volume_create_private(&(const struct args){ .path = args->path });
	if (code)
		return code;
	err = store_replica(args, &end);
	if (err && missing)
		rmdir(args->path);
	if (err == ENOTDIR)
		return args_fail(args->path,
				 "a replica must be an empty volume: choose a new path");
	return err ? refuse_add(&end, err) : print_token(args, &end);
}

int mirror_add(const struct args *args)
{
	if (args->replica == (args->to != NULL))
		return args_misuse(
			"add needs either --replica or --to (see claudefs mirror --help)");
	return args->to ? add_primary(args) : add_replica(args);
}

int mirror_set(const struct args *args)
{
	uint64_t seconds = 0;
	MIRROR_END(end);
	int code;

	if (!args->address && !args->interval && !args->bandwidth && !args->uid_map &&
	    !args->gid_map)
		return args_misuse("set needs a setting to change (see claudefs mirror --help)");
	code = end_fail(&end, end_open_whole(&end, args->path));
	if (!code)
		code = apply_options(args, &end, &seconds);
	return code ? code : mirror_result(args, &end, end_configure(&end, seconds));
}
