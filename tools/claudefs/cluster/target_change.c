// SPDX-License-Identifier: MIT
/*
 * target_change.c - see target_change.h.
 *
 * Adding: the leader reserves an id, the disk is formatted, the configuration is replaced, and the
 * server reloads it. A dead disk is replaced likewise, under its own id. A live one is replaced by
 * adding the new disk, removing the old target, and dropping its section once it is empty.
 *
 * Each step leaves a trace that a repetition finds: the reservation in the map, a label that no
 * server has opened, a note in the section. The configuration only ever gains formatted disks.
 */
#include "target_change.h"

#include "base/boottime.h"
#include "base/escape.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/node_operand.h"
#include "tools/claudefs/cluster/preview.h"
#include "dev/nvme.h"
#include "local_server.h"
#include "tools/claudefs/cmd_offline.h"
#include "unit_sandbox.h"

#include <inttypes.h>
#include <jansson.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define VERB "target"
#define NO_SECTION (-1)
#define PAUSE_US 200000u
#define DRAIN_PAUSE_US 1000000u
#define STEP_NS (30 * CFS_NSEC_PER_SEC)
#define BUSY_NS (2 * CFS_NSEC_PER_SEC) /* for which a new device may be held by others */
#define PROGRESS_NS (10 * CFS_NSEC_PER_SEC)
#define STALL_NS (3600 * CFS_NSEC_PER_SEC) /* of a drain */

struct change {
	const struct cmd_target_change *args;
	struct cmd_local_server server;
	char note[32];
	int section; /* of the new disk */
	long long id; /* of the new disk, once it is in the configuration */
};

/* ---- what there is ---- */

static long long number(const json_t *row, const char *key)
{
	return json_integer_value(json_object_get(row, key));
}

static bool is_up(const json_t *row)
{
	return json_is_true(json_object_get(row, "up"));
}

static bool is_placed(const json_t *row, const char *placement)
{
	const char *text = json_string_value(json_object_get(row, "placement"));

	return text && !strcmp(text, placement);
}

static long long groups_on(const json_t *row)
{
	return number(row, "groups") + number(row, "moving");
}

static bool is_same_device(const char *a, const char *b)
{
	struct cfs_nvme_ns ns_a, ns_b;
	struct stat st_a, st_b;

	if (!strcmp(a, b))
		return true;
	if (cfs_dev_is_nvme(a) && cfs_dev_is_nvme(b))
		return !cfs_nvme_identify(a, &ns_a) && !cfs_nvme_identify(b, &ns_b) &&
		       !strcmp(ns_a.name, ns_b.name);
	if (stat(a, &st_a) || stat(b, &st_b))
		return false;
	if (S_ISBLK(st_a.st_mode) && S_ISBLK(st_b.st_mode))
		return st_a.st_rdev == st_b.st_rdev;
	return st_a.st_dev == st_b.st_dev && st_a.st_ino == st_b.st_ino;
}

static int section_of_device(const struct change *c, const char *device)
{
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		const char *path = cmd_local_path(&c->server, i);

		if (path && is_same_device(path, device))
			return (int)i;
	}
	return NO_SECTION;
}

static int section_of_id(const struct change *c, long long id)
{
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++)
		if (cmd_local_id(&c->server, i) == id)
			return (int)i;
	return NO_SECTION;
}

static int take_free_section(struct change *c)
{
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX && c->section == NO_SECTION; i++)
		if (!c->server.file.config.targets[i])
			c->section = (int)i;
	if (c->section != NO_SECTION)
		return CMD_OK;
	return cmd_fail(CMD_FAIL, VERB,
			"a server has at most %u targets: remove one, and take it out of %s",
			CFS_NODE_TARGETS_MAX, c->server.file.path);
}

/* A disk that the server could not read at its start has no id, so it is found by elimination. */
static int find_old_section(const struct change *c, int *ret_section)
{
	const struct cmd_local_server *s = &c->server;
	unsigned unknown_paths = 0, unknown_ids = 0;
	int unknown = NO_SECTION;

	*ret_section = section_of_id(c, c->args->old_id);
	if (*ret_section != NO_SECTION)
		return CMD_OK;
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++)
		if (cmd_local_path(s, i) && cmd_local_id(s, i) == CMD_NO_ID) {
			unknown = (int)i;
			unknown_paths++;
		}
	for (size_t i = 0; i < json_array_size(s->targets); i++) {
		const json_t *row = json_array_get(s->targets, i);

		unknown_ids += number(row, "node") == s->node && !is_placed(row, "reserved") &&
			       section_of_id(c, number(row, "id")) == NO_SECTION;
	}
	if (unknown_paths == 1 && unknown_ids == 1)
		*ret_section = unknown;
	else if (unknown_paths && unknown_paths >= unknown_ids)
		return cmd_fail(CMD_FAIL, VERB,
				"%u disks of %s are unreadable: take that of target %" PRIu32
				" out of the file, and repeat the command",
				unknown_paths, s->file.path, c->args->old_id);
	return CMD_OK;
}

/* Sets `section` and `id` if the device is in the configuration. Refuses one that is there for good. */
static int find_earlier_work(struct change *c)
{
	const struct cmd_local_server *s = &c->server;
	const struct cmd_target_change *args = c->args;
	struct cfs_target_identity peek;
	unsigned section;
	bool ours;

	c->section = section_of_device(c, args->device);
	if (c->section == NO_SECTION || cfs_offline_identify_at(args->device, &peek) ||
	    memcmp(peek.cluster, s->cluster, sizeof(peek.cluster)) != 0)
		return CMD_OK;
	section = (unsigned)c->section;
	if (args->replaces && args->force && peek.opened && peek.target_id == args->old_id &&
	    (!s->running || cmd_local_id(s, section) == CMD_NO_ID))
		return CMD_OK; /* it is to be formatted in place, and no server has it */
	ours = cmd_config_has_note(&s->file, section, c->note) ||
	       json_is_true(json_object_get(cmd_local_section(s, section), "attached")) ||
	       (!peek.opened && (!args->replaces || peek.target_id == args->old_id));
	if (!ours)
		return cmd_fail(CMD_FAIL, VERB, "%s: is in use as target %" PRIu32, args->device,
				peek.target_id);
	c->id = peek.target_id;
	return CMD_OK;
}

/* ---- the new disk ---- */

/* The leader repeats a reservation until it has heard of the disk that took it. */
static int reserve_id(struct change *c, long long *ret_id)
{
	const uint64_t end_ns = cfs_boot_ns() + STEP_NS;

	for (;;) {
		json_t *reply = NULL;

		if (cmd_local_call(&c->server, CFS_MEMBER_TARGET_RESERVE, c->server.node, false,
				   &reply))
			return CMD_FAIL;
		*ret_id = number(reply, "id");
		json_decref(reply);
		if (section_of_id(c, *ret_id) == NO_SECTION)
			return CMD_OK;
		if (cfs_boot_ns() > end_ns)
			return cmd_fail(CMD_FAIL, VERB,
					"target %lld is not in use yet; see claudefs health",
					*ret_id);
		usleep(PAUSE_US);
	}
}

/* Whether an interrupted run has formatted it. */
static bool is_our_leftover(const struct change *c, struct cfs_dev *dev, long long id)
{
	struct cfs_target_identity peek;
	const json_t *row;

	if (cfs_offline_identify(dev, &peek) || peek.opened ||
	    memcmp(peek.cluster, c->server.cluster, sizeof(peek.cluster)) != 0)
		return false;
	row = cmd_local_target(&c->server, peek.target_id);
	return peek.target_id == id ||
	       (is_placed(row, "reserved") && number(row, "node") == c->server.node);
}

/* An interrupt takes effect once the disk is in the configuration. */
static int format_and_configure(struct change *c, struct cfs_new_target *t, uint32_t id)
{
	const bool polled = c->server.file.config.poll[c->section];
	sigset_t deferred, old;
	int rc;

	sigemptyset(&deferred);
	sigaddset(&deferred, SIGINT);
	sigaddset(&deferred, SIGTERM);
	sigaddset(&deferred, SIGHUP);
	sigprocmask(SIG_BLOCK, &deferred, &old);
	rc = cmd_exit_code(cfs_new_target_format(t, c->server.cluster, id));
	if (!rc)
		rc = cmd_config_set_target(&c->server.file, (unsigned)c->section, t->name, c->note);
	if (!rc) {
		c->id = id;
		cmd_target_print(t, c->server.cluster, id);
	}
	if (!rc && polled)
		printf("[target.%d] no longer has a poll setting\n", c->section);
	sigprocmask(SIG_SETMASK, &old, NULL);
	return rc;
}

/* @id: as for install() */
static int check_result(const struct change *c, long long id, uint64_t size_bytes)
{
	const enum cfs_preview_action replacement =
		id == CMD_NO_ID ? CFS_MEMBER_MOVE_DISK : CFS_MEMBER_SWAP_DISK;
	const bool replaces = c->args->replaces;
	const uint64_t subject = replaces ? c->args->old_id : c->server.node;
	const struct cfs_member_req req = {
		.member = cfs_cpu_to_le64(subject + 1),
		.action = cfs_cpu_to_le32(replaces ? replacement : CFS_MEMBER_NEW_DISK),
		.value = cfs_cpu_to_le32(
			(uint32_t)cfs_min(size_bytes / CFS_MIB, (uint64_t)UINT32_MAX)),
	};

	return (c->args->dry_run ? cmd_dry_run : cmd_check_change)(VERB, c->server.servers, &req);
}

/* A dry run for a disk that an earlier run has installed. */
static int describe_repetition(const struct change *c)
{
	printf("%s is already target %lld, so the command would only finish an earlier run.\n"
	       "This was a dry run, and nothing has changed.\n",
	       c->args->device, c->id);
	return CMD_OK;
}

/* @id CMD_NO_ID: a new one. A dry run ends after the checks. */
static int install(struct change *c, long long id)
{
	struct cfs_new_target t = { .console = cmd_console(VERB),
				    .path = c->args->device,
				    .dry_run = c->args->dry_run };
	int rc = take_free_section(c);

	if (!rc)
		rc = cmd_unit_check_path(VERB, c->server.file.path, false, t.path);
	if (!rc)
		rc = cmd_exit_code(cfs_new_target_open(&t, c->args->size_bytes, true));
	if (!rc && t.dev)
		rc = cmd_config_check_name(t.name);
	if (!rc && t.dev && !c->args->force && !is_our_leftover(c, t.dev, id))
		rc = cmd_exit_code(cfs_new_target_check_empty(&t));
	if (!rc)
		rc = check_result(c, id, t.dev ? t.dev->info.size_bytes : c->args->size_bytes);
	if (!rc && !t.dry_run && id == CMD_NO_ID)
		rc = reserve_id(c, &id);
	if (!rc && !t.dry_run)
		rc = format_and_configure(c, &t, (uint32_t)id);
	cfs_new_target_close(&t, rc && !c->server.file.previous);
	return rc;
}

/* The server would not start with a disk that it cannot open. */
static int take_back(struct change *c, const char *error)
{
	const bool changed = c->server.file.previous;

	if (cmd_config_undo(&c->server.file))
		return CMD_FAIL;
	return cmd_fail(CMD_FAIL, VERB, "the server cannot use %s: %s; %s", c->args->device, error,
			changed ? "its configuration is unchanged" :
				  "correct that, or take the disk out of its configuration");
}

/* Under the same id, the leader may still be describing the old disk. */
static bool lists_new_device(const struct change *c, const json_t *row)
{
	const char *listed = json_string_value(json_object_get(row, "device"));
	const char *path = cmd_local_path(&c->server, (unsigned)c->section);
	char text[4 * CFS_DEVICE_NAME_BYTES];

	return !listed || strlen(path) >= CFS_DEVICE_NAME_BYTES ||
	       !strcmp(listed, cfs_escape(path, text, sizeof(text)));
}

static bool is_in_use(const struct change *c)
{
	const json_t *row = cmd_local_target(&c->server, c->id);
	struct cfs_target_identity peek;

	return c->server.running && cmd_local_id(&c->server, (unsigned)c->section) == c->id &&
	       is_up(row) && number(row, "node") == c->server.node && lists_new_device(c, row) &&
	       !cfs_offline_identify_at(c->args->device, &peek) && peek.opened;
}

static int await_use(struct change *c)
{
	const uint64_t start_ns = cfs_boot_ns();

	for (;;) {
		const char *error;

		if (cmd_local_reload(&c->server) ||
		    (c->server.running && cmd_local_list(&c->server)))
			return CMD_FAIL;
		if (is_in_use(c))
			return CMD_OK;
		error = json_string_value(json_object_get(
			cmd_local_section(&c->server, (unsigned)c->section), "error"));
		if (error && cfs_boot_ns() > start_ns + BUSY_NS)
			return take_back(c, error);
		if (cfs_boot_ns() > start_ns + STEP_NS)
			return cmd_fail(
				CMD_FAIL, VERB,
				"target %lld is not in use after 30 s: see the server's log, "
				"and repeat the command to go on",
				c->id);
		usleep(PAUSE_US);
	}
}

static int require_running(const struct change *c)
{
	if (c->server.running)
		return CMD_OK;
	return cmd_fail(CMD_FAIL, VERB, "%s is not running: start it, and repeat the command",
			c->server.self);
}

static int add(struct change *c)
{
	int rc = require_running(c);

	if (!rc && c->id == CMD_NO_ID && c->section != NO_SECTION &&
	    cmd_local_id(&c->server, (unsigned)c->section) != CMD_NO_ID)
		rc = cmd_fail(CMD_FAIL, VERB, "%s: is in use as target %lld", c->args->device,
			      cmd_local_id(&c->server, (unsigned)c->section));
	if (!rc && c->id == CMD_NO_ID)
		rc = install(c, CMD_NO_ID);
	if (c->args->dry_run)
		return rc || c->id == CMD_NO_ID ? rc : describe_repetition(c);
	if (!rc)
		rc = await_use(c);
	if (!rc)
		printf("target %lld is in use\n", c->id);
	return rc;
}

/* ---- the old disk ---- */

static void name_obstacle(const struct change *c)
{
	for (size_t i = 0; i < json_array_size(c->server.targets); i++) {
		const json_t *row = json_array_get(c->server.targets, i);
		const bool fails = json_is_true(json_object_get(row, "failing"));

		if ((is_up(row) && !fails) || !groups_on(row) ||
		    number(row, "id") == c->args->old_id)
			continue;
		printf("target %lld of node %lld is %s\n", number(row, "id"), number(row, "node"),
		       fails ? "failing too: its groups wait until you drain or replace it" :
			       "down: its groups wait until it is back or rebuilt");
		return;
	}
}

/* Only unreadable data is left. The request is repeated, because a new leader does not know it. */
static int end_damaged_drain(struct change *c)
{
	if (c->args->abandon)
		return cmd_local_call(&c->server, CFS_MEMBER_TARGET_REMOVE, c->args->old_id, true,
				      NULL);
	return cmd_fail(CMD_FAIL, VERB,
			"all readable data has left target %" PRIu32
			": restore or delete the files "
			"of 'claudefs meta lost' and repeat the command, or give the rest up with "
			"--abandon",
			c->args->old_id);
}

static int await_drain(struct change *c)
{
	const uint32_t id = c->args->old_id;
	uint64_t moved_ns = cfs_boot_ns(), told_ns = 0;
	long long left = -1;

	for (;;) {
		const json_t *row;

		if (cmd_local_list(&c->server))
			return CMD_FAIL;
		row = cmd_local_target(&c->server, id);
		if (!row || is_placed(row, "removed"))
			return CMD_OK;
		if (!is_placed(row, "removing"))
			return cmd_fail(CMD_FAIL, VERB, "target %" PRIu32 " was put back in use",
					id);
		if (groups_on(row) != left)
			moved_ns = cfs_boot_ns();
		left = groups_on(row);
		if (left && left == number(row, "damaged_groups") && end_damaged_drain(c))
			return CMD_FAIL;
		if (cfs_boot_ns() > moved_ns + STALL_NS)
			return cmd_fail(CMD_FAIL, VERB,
					"no group has left target %" PRIu32
					" for an hour: see claudefs health, and repeat the command",
					id);
		if (!told_ns || cfs_boot_ns() > told_ns + PROGRESS_NS) {
			printf("target %" PRIu32 "%s: %lld groups left to move\n", id,
			       is_up(row) ? "" : " is down", left);
			name_obstacle(c);
			told_ns = cfs_boot_ns();
		}
		usleep(DRAIN_PAUSE_US);
	}
}

/* Other commands may change the configuration during a drain. */
static int drain(struct change *c)
{
	char path[PATH_MAX];
	int rc = cmd_local_call(&c->server, CFS_MEMBER_TARGET_REMOVE, c->args->old_id,
				c->args->abandon, NULL);

	memcpy(path, c->server.file.path, sizeof(path));
	cmd_config_close(&c->server.file);
	if (!rc)
		rc = await_drain(c);
	if (!rc)
		rc = cmd_config_open(&c->server.file, path);
	if (!rc)
		rc = cmd_local_reload(&c->server);
	return rc ? rc : require_running(c);
}

static int await_release(struct change *c, bool leaves_map)
{
	const uint64_t end_ns = cfs_boot_ns() + STEP_NS;
	const uint32_t id = c->args->old_id;

	for (;;) {
		if (cmd_local_reload(&c->server) || cmd_local_list(&c->server))
			return CMD_FAIL;
		if (!number(c->server.reload, "closing") &&
		    !(leaves_map && cmd_local_target(&c->server, id)))
			break;
		if (cfs_boot_ns() > end_ns)
			return cmd_fail(CMD_FAIL, VERB,
					"the server has not released the old disk after 30 s: see "
					"its log, and repeat the command to go on");
		usleep(PAUSE_US);
	}
	printf("the old disk of target %" PRIu32 " can be taken out\n", id);
	return CMD_OK;
}

static int replace_by_moving(struct change *c)
{
	int old_section = NO_SECTION, rc = add(c);

	if (c->args->dry_run)
		return rc;
	if (!rc && cmd_local_target(&c->server, c->args->old_id))
		rc = drain(c);
	if (!rc && cmd_local_target(&c->server, c->args->old_id))
		rc = find_old_section(c, &old_section);
	if (!rc && old_section != NO_SECTION)
		rc = cmd_config_set_target(&c->server.file, (unsigned)old_section, NULL, NULL);
	return rc ? rc : await_release(c, true);
}

/* The new disk takes the old one's section, and so its place in one step. */
static int take_old_section(struct change *c)
{
	const long long id = c->section == NO_SECTION ?
				     CMD_NO_ID :
				     cmd_local_id(&c->server, (unsigned)c->section);

	if (c->section == NO_SECTION)
		return find_old_section(c, &c->section);
	if (id == c->args->old_id ||
	    (id == CMD_NO_ID && section_of_id(c, c->args->old_id) == NO_SECTION))
		return CMD_OK;
	return cmd_fail(CMD_FAIL, VERB, "%s is in the configuration for another target",
			c->args->device);
}

static int replace_in_place(struct change *c)
{
	const uint32_t id = c->args->old_id;
	int rc = CMD_OK;

	if (c->id == CMD_NO_ID) {
		rc = take_old_section(c);
		if (!rc)
			rc = cmd_local_call(&c->server, CFS_MEMBER_TARGET_REPLACEABLE, id,
					    c->args->abandon, NULL);
		if (!rc)
			rc = install(c, id);
	}
	if (c->args->dry_run)
		return rc || c->id == CMD_NO_ID ? rc : describe_repetition(c);
	if (!rc && c->server.running)
		rc = await_use(c);
	if (rc)
		return rc;
	if (is_placed(cmd_local_target(&c->server, id), "drained"))
		printf("target %" PRIu32 " is drained: 'claudefs target add %" PRIu32
		       "' ends that\n",
		       id, id);
	if (!c->server.running) {
		printf("start the server, which rebuilds target %" PRIu32
		       "; restart it if it still waits for the old disk\n",
		       id);
		return CMD_OK;
	}
	printf("target %" PRIu32 " is in use, and is rebuilt from other replicas\n", id);
	return await_release(c, false);
}

static int refuse_journal(const struct change *c)
{
	const uint32_t id = c->args->old_id;

	if (c->server.only_voter)
		return cmd_fail(
			CMD_FAIL, VERB,
			"target %" PRIu32 " has the only journal: stop the server, copy the "
			"whole disk to the new one with dd, change its path in %s, and start "
			"the server",
			id, c->server.file.path);
	if (is_placed(cmd_local_target(&c->server, id), "journal"))
		return cmd_fail(
			CMD_FAIL, VERB,
			"target %" PRIu32
			" has the journal: once 'claudefs node ok-to-stop %" PRIu32
			"' agrees, stop the server, repeat this command, and start the server",
			id, id);
	return cmd_fail(CMD_FAIL, VERB,
			"target %" PRIu32 " has the journal: run 'claudefs target drain %" PRIu32
			"', wait until it is drained and 'claudefs node ok-to-stop %" PRIu32
			"' agrees, stop the server, repeat this command, start the server, and run "
			"'claudefs target add %" PRIu32 "'",
			id, id, id, id);
}

static int replace(struct change *c)
{
	const struct cmd_local_server *s = &c->server;
	const uint32_t id = c->args->old_id;
	const json_t *old = cmd_local_target(s, id);
	const bool journal = !s->storage && s->node == id;
	const int old_section = section_of_id(c, id);

	if (c->id != CMD_NO_ID && !journal && c->id != id &&
	    (!old || number(old, "node") == s->node))
		return replace_by_moving(c);
	if (!old || is_placed(old, "reserved"))
		return cmd_fail(CMD_FAIL, VERB,
				"there is no target %" PRIu32 "; see claudefs target ls", id);
	if (number(old, "node") != s->node)
		return cmd_fail(CMD_FAIL, VERB,
				"target %" PRIu32 " belongs to node %lld: run this on that server",
				id, number(old, "node"));
	if (c->id == id)
		return replace_in_place(c);
	if (journal && (s->running || s->only_voter || c->id != CMD_NO_ID))
		return refuse_journal(c);
	if (!journal && (is_placed(old, "removing") || is_placed(old, "removed")))
		return replace_by_moving(c);
	if (c->args->abandon || old_section == NO_SECTION || old_section == c->section)
		return replace_in_place(c);
	if (s->running)
		return is_up(old) ? replace_by_moving(c) : replace_in_place(c);
	if (!groups_on(old))
		return replace_in_place(c);
	return cmd_fail(CMD_FAIL, VERB,
			"target %" PRIu32
			" is readable and has data: start the server and repeat the "
			"command, so that it is drained first; or give it up with --abandon",
			id);
}

static int resolve_old(struct change *c, struct cmd_target_change *args)
{
	struct cfs_member_req req = { 0 };

	if (cmd_resolve_target(VERB, c->server.servers, args->old, &req))
		return CMD_FAIL;
	args->old_id = (uint32_t)(cfs_le64_to_cpu(req.member) - 1);
	snprintf(c->note, sizeof(c->note), "replace %" PRIu32, args->old_id);
	return CMD_OK;
}

int cmd_target_change(struct cmd_target_change *args)
{
	struct change c = { .args = args, .note = "add", .id = CMD_NO_ID };
	int rc = cmd_config_check_name(args->device);

	if (rc)
		return rc;
	setvbuf(stdout, NULL, _IOLBF, 0);
	rc = cmd_local_open(&c.server, &args->access, args->server);
	if (!rc && args->replaces)
		rc = resolve_old(&c, args);
	if (!rc)
		rc = find_earlier_work(&c);
	if (!rc)
		rc = args->replaces ? replace(&c) : add(&c);
	cmd_local_close(&c.server);
	return rc;
}
