// SPDX-License-Identifier: MIT
/* cmd_cluster.c - `claudefs cluster`: its options and its table of verbs. */
#include "tools/claudefs/cmd.h"

#include "base/version.h"
#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cluster/upgrade_check.h"
#include "tools/claudefs/options.h"
#include "cluster_verbs.h"
#include "tools/claudefs/cert/join_token.h"
#include "setup_address.h"

#include <claudefs/wire_setup.h>
#include <jansson.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define VERB "cluster"

/* The journal goes on the first target. @first is the operand where the others begin. */
static int take_targets(struct cmd_cluster_args *args, unsigned first)
{
	struct cmd_setup *s = &args->setup;

	if (s->journal && s->storage)
		return cmd_fail(CMD_USAGE, VERB, "--journal: a storage node has no journal");
	if (args->n_operands <= first)
		return cmd_fail(CMD_USAGE, VERB, "a server needs a TARGET for file data");
	if (s->journal)
		s->targets[s->n_targets++] = s->journal;
	for (unsigned i = first; i < args->n_operands; i++) {
		if (s->n_targets == CFS_NODE_TARGETS_MAX)
			return cmd_fail(CMD_USAGE, VERB, "a server has at most %u targets",
					CFS_NODE_TARGETS_MAX);
		s->targets[s->n_targets++] = args->operands[i];
	}
	return CMD_OK;
}

static int init(struct cmd_cluster_args *args)
{
	if (take_targets(args, 0))
		return CMD_USAGE;
	if (args->token)
		return cmd_cluster_init_with_token(args);
	if (!args->setup.listen)
		return cmd_fail(CMD_USAGE, VERB, "--listen HOST:PORT is required");
	return cmd_cluster_init(args);
}

static int join(struct cmd_cluster_args *args)
{
	const bool is_server = !args->token || args->token->role == CFS_CERT_SERVER;

	if (is_server && take_targets(args, 1))
		return CMD_USAGE;
	return args->token ? cmd_cluster_join_with_token(args) : cmd_cluster_join(args);
}

static int enable(struct cmd_cluster_args *args)
{
	struct cfs_member_req req = { 0 };
	struct cmd_request request = { .opcode = CFS_OP_MEMBER, .body = &req, .len = sizeof(req) };
	const char *server;

	if (strcmp(args->operands[0], "erasure") == 0) {
		req.action = cfs_cpu_to_le32(CFS_MEMBER_ENABLE_ERASURE);
	} else if (strcmp(args->operands[0], "encryption") == 0) {
		req.action = cfs_cpu_to_le32(CFS_MEMBER_ENABLE_ENCRYPTION);
	} else {
		return cmd_fail(CMD_USAGE, VERB,
				"the features to enable are erasure and encryption");
	}
	server = cmd_find_cluster(VERB, &args->access,
				  args->n_operands > 1 ? args->operands[1] : NULL);
	return server ? cmd_leader_call(VERB, server, &request, "", NULL) : CMD_FAIL;
}

static int refuse_older_voter(json_t *node)
{
	const char *name = json_string_value(json_object_get(node, "name"));
	const char *address, *role, *version;
	json_int_t id;
	int up;

	if (json_unpack(node, "{s:I, s:s, s:s, s:s, s:b}", "id", &id, "address", &address, "role",
			&role, "version", &version, "up", &up))
		return CMD_OK;
	if (!up || strcmp(role, "voter") != 0 || strverscmp(version, CFS_VERSION) >= 0)
		return CMD_OK;
	return cmd_fail(
		CMD_FAIL, VERB,
		"not finalized: node %lld (%s) runs an older release: upgrade and restart it", id,
		name ? name : address);
}

/*
 * An older leader would report success at its own highest format level, and any voter can become
 * the leader. A current leader checks the other nodes itself.
 */
static int check_voters(const char *server)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_LIST) };
	json_t *nodes = NULL;
	int rc = cmd_admin_call(VERB, server, &req, "not finalized: ", &nodes);

	for (size_t i = 0; !rc && i < json_array_size(nodes); i++)
		rc = refuse_older_voter(json_array_get(nodes, i));
	json_decref(nodes);
	return rc;
}

static int finalize(struct cmd_cluster_args *args)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_FINALIZE) };
	const struct cmd_request request = {
		.opcode = CFS_OP_MEMBER,
		.body = &req,
		.len = sizeof(req),
		.if_unanswered =
			"no answer, but the finalization may still take effect: do not "
			"start an older release; see claudefs health, and repeat the command",
	};
	const char *server =
		cmd_find_cluster(VERB, &args->access, args->n_operands ? args->operands[0] : NULL);

	/* check_voters() advises a rolling upgrade, which not every cluster can have. */
	if (!server || cmd_check_upgrade(VERB, server, "not finalized: ") || check_voters(server) ||
	    cmd_leader_call(VERB, server, &request, "not finalized: ", NULL))
		return CMD_FAIL;
	puts("the cluster uses the current formats; older servers can no longer join it");
	return CMD_OK;
}

static int recover(struct cmd_cluster_args *args)
{
	args->recover.config = args->access.config;
	return cmd_cluster_recover(&args->recover);
}

static int rejoin(struct cmd_cluster_args *args)
{
	args->recover.config = args->access.config;
	return cmd_cluster_rejoin(&args->recover);
}

static int accept_recovery(struct cmd_cluster_args *args)
{
	const char *server =
		cmd_find_cluster(VERB, &args->access, args->n_operands ? args->operands[0] : NULL);

	return server ? cmd_cluster_accept(server, &args->recover) : CMD_FAIL;
}

enum action { INIT, JOIN, ENABLE, FINALIZE, RECOVER, REJOIN, ACCEPT };

#define SETUP_OPTIONS "listen advertise state-dir size journal rack tls token start force "

static const struct cmd_action actions[] = {
	[INIT] = { "init", SETUP_OPTIONS "no-tls members copies cluster", 0, CMD_ANY_NUMBER },
	[JOIN] = { "join", SETUP_OPTIONS "storage first-id", 1, CMD_ANY_NUMBER },
	[ENABLE] = { "enable", "tls", 1, 2 },
	[FINALIZE] = { "finalize", "tls", 0, 1 },
	[RECOVER] = { "recover", "yes no-s3 shard", 0, 0 },
	[REJOIN] = { "rejoin", "yes force", 0, 0 },
	[ACCEPT] = { "accept", "tls yes force", 0, 1 },
	{ 0 },
};

static int (*const handlers[])(struct cmd_cluster_args *args) = {
	[INIT] = init,	     [JOIN] = join,	[ENABLE] = enable,	    [FINALIZE] = finalize,
	[RECOVER] = recover, [REJOIN] = rejoin, [ACCEPT] = accept_recovery,
};

static const char usage[] =
	"Usage: claudefs cluster init --listen HOST[:PORT] [OPTION]... TARGET...\n"
	"       claudefs cluster join [OPTION]... SERVER TARGET...\n"
	"       claudefs cluster join --token TOKEN [--tls DIR] SERVER [MOUNTPOINT]\n"
	"       claudefs cluster enable erasure|encryption [--tls DIR] [SERVER]\n"
	"       claudefs cluster finalize [--tls DIR] [SERVER]\n"
	"       claudefs cluster recover [--shard N] [--yes] [--no-s3]\n"
	"       claudefs cluster rejoin [--yes] [--force]\n"
	"       claudefs cluster accept [--tls DIR] [--yes] [--force] [SERVER]\n"
	"init sets up a cluster's first server, and join each further server or client.\n"
	"enable allows erasure codes, or requires LUKS2.\n"
	"finalize ends an upgrade: newer formats are used, and there is no way back.\n"
	"recover makes this stopped server the only voter, after a majority is lost.\n"
	"rejoin lets a former voter return after that; accept allows deleting again.\n"
	"  --listen HOST[:PORT]     the address to listen on; join finds it by itself\n"
	"  --advertise HOST[:PORT]  the address that others connect to, if different\n"
	"  --config FILE            default: " CMD_DEFAULT_CONFIG "\n"
	"  --state-dir DIR          default: /var/lib/claudefs\n"
	"  --journal DEVICE         a target for the journal, which gets no file data\n"
	"  --size SIZE              create absent targets as sparse files of this size\n"
	"  --rack NAME              the server's failure domain\n"
	"  --tls DIR                the server's credentials (claudefs cert issue)\n"
	"  --token TOKEN|-          obtain them with a join token (claudefs cert token)\n"
	"  --start                  also start the server, and add one that joins\n"
	"  --force                  overwrite the configuration and the targets;\n"
	"                           rejoin, accept: go on although that may lose data\n"
	"init, which without --tls creates ca/, tls/ and admin/ beside the configuration:\n"
	"  --no-tls                 no TLS: anyone who can connect has full access\n"
	"  --members HOST,...       the 3, 5 or 7 founding servers, this one included\n"
	"  --copies N               replicas of each object (default 2)\n"
	"  --cluster UUID           as printed on the first server\n"
	"join:\n"
	"  --storage                hold data only, and no metadata\n"
	"  --first-id N             the first target's id (default: the cluster chooses)\n";

static int add_member(struct cmd_setup *s, const char *given)
{
	static char addresses[CFS_NODE_MEMBERS_MAX][CMD_ADDRESS_BYTES];
	char *member;

	if (s->n_members == CFS_NODE_MEMBERS_MAX)
		return cmd_fail(CMD_USAGE, VERB, "--members takes 3, 5 or 7 addresses");
	member = addresses[s->n_members];
	if (cmd_setup_address("--members", given, member))
		return CMD_USAGE;
	for (unsigned i = 0; i < s->n_members; i++)
		if (strcmp(s->members[i], member) == 0)
			return cmd_fail(CMD_USAGE, VERB, "--members: %s is given twice", member);
	s->members[s->n_members++] = member;
	return CMD_OK;
}

static bool parse_members(const char *text, void *arg)
{
	struct cmd_setup *s = arg;
	char *list = strdup(text), *rest = list;
	int rc = list ? CMD_OK : cmd_fail(CMD_FAIL, VERB, "out of memory");

	s->n_members = 0;
	while (!rc && rest)
		rc = add_member(s, strsep(&rest, ","));
	free(list);
	return !rc;
}

/* @text is in argv, where the token is overwritten. */
static bool parse_token(const char *text, void *arg)
{
	static struct cfs_token token;
	struct cmd_cluster_args *args = arg;

	args->token = &token;
	return !cmd_token_parse((char *)text, &token);
}

static bool parse_uuid(const char *text, void *uuid)
{
	if (!cmd_parse_uuid(text, uuid))
		return true;
	cmd_fail(CMD_USAGE, VERB, "--cluster takes a UUID");
	return false;
}

static int check_path(const char *option, const char *path)
{
	return path && !*path ? cmd_fail(CMD_USAGE, VERB, "%s: the path is empty", option) : CMD_OK;
}

/* Afterwards the addresses have their ports. */
static int check_values(struct cmd_setup *s)
{
	static char listen[CMD_ADDRESS_BYTES], advertise[CMD_ADDRESS_BYTES];

	if (check_path("--config", s->config) || check_path("--state-dir", s->state_dir) ||
	    check_path("--tls", s->tls) || check_path("--journal", s->journal))
		return CMD_USAGE;
	if (s->rack && (!*s->rack || !cfs_rack_valid(s->rack)))
		return cmd_fail(CMD_USAGE, VERB,
				"--rack takes 1 to %u characters of A-Z a-z 0-9 . _ -",
				CFS_RACK_BYTES - 1);
	if ((s->listen && cmd_setup_address("--listen", s->listen, listen)) ||
	    (s->advertise && cmd_setup_address("--advertise", s->advertise, advertise)))
		return CMD_USAGE;
	s->listen = s->listen ? listen : NULL;
	s->advertise = s->advertise ? advertise : NULL;
	return CMD_OK;
}

int cmd_cluster(int argc, char **argv)
{
	struct cmd_cluster_args args = { .token = NULL };
	struct cmd_setup *s = &args.setup;
	uint64_t copies = 0, first_id = 0, shard = 0;
	const struct cmd_option options[] = {
		{ "listen", .text = &s->listen },
		{ "advertise", .text = &s->advertise },
		{ "state-dir", .text = &s->state_dir },
		{ "journal", .text = &s->journal },
		{ "size", .size = &s->size, .text = &args.size_text },
		{ "rack", .text = &s->rack },
		{ "no-tls", .flag = &args.no_tls },
		{ "force", .flag = &s->force },
		{ "members", .parse = parse_members, .arg = s },
		{ "copies", .number = &copies, .min = 1, .max = CFS_NODE_MEMBERS_MAX },
		{ "cluster", .parse = parse_uuid, .arg = s->cluster, .flag = &args.has_cluster },
		{ "storage", .flag = &s->storage },
		{ "first-id", .number = &first_id, .max = UINT32_MAX - 1,
		  .flag = &args.has_first_id },
		{ "token", .parse = parse_token, .arg = &args },
		{ "start", .flag = &s->start },
		{ "yes", .flag = &args.recover.yes },
		{ "shard", .number = &shard, .max = CFS_SHARDS_MAX - 1 },
		{ "no-s3", .flag = &args.recover.no_s3 },
		CMD_ACCESS_OPTIONS(&args.access),
		{ 0 },
	};
	const struct cmd_syntax syntax = { VERB, usage, options, .actions = actions };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);

	s->config = args.access.config ? args.access.config : CMD_DEFAULT_CONFIG;
	s->tls = args.access.tls;
	s->copies = (uint32_t)copies;
	s->first_id = (uint32_t)first_id;
	args.recover.shard = (uint32_t)shard;
	args.recover.force = s->force;
	args.operands = line.operands;
	args.n_operands = (unsigned)line.count;
	return check_values(s) ? CMD_USAGE : handlers[line.action](&args);
}
