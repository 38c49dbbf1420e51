// SPDX-License-Identifier: MIT
/* cmd_cluster.c - `claudefs cluster`: its options and its table of verbs. */
#include "tools/claudefs/cmd.h"

#include "tools/claudefs/admin_call.h"
#include "base/size.h"
#include "cluster_verbs.h"
#include "tools/claudefs/cert/join_token.h"
#include "setup_address.h"

#include <getopt.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define VERB "cluster"

static const struct option options[] = {
	{ "listen", required_argument, NULL, 'l' }, { "advertise", required_argument, NULL, 'a' },
	{ "config", required_argument, NULL, 'c' }, { "state-dir", required_argument, NULL, 'd' },
	{ "size", required_argument, NULL, 's' },   { "rack", required_argument, NULL, 'r' },
	{ "tls", required_argument, NULL, 't' },    { "no-tls", no_argument, NULL, 'p' },
	{ "force", no_argument, NULL, 'f' },	    { "members", required_argument, NULL, 'm' },
	{ "copies", required_argument, NULL, 'n' }, { "cluster", required_argument, NULL, 'u' },
	{ "storage", no_argument, NULL, 'o' },	    { "first-id", required_argument, NULL, 'i' },
	{ "token", required_argument, NULL, 'k' },  { "start", no_argument, NULL, 'g' },
	{ "yes", no_argument, NULL, 'y' },	    { "finalize", no_argument, NULL, 'F' },
	{ "shard", required_argument, NULL, 'S' },  { "no-s3", no_argument, NULL, 'N' },
	{ "help", no_argument, NULL, 'h' },	    { 0 },
};

static int usage(int code);

static int init(struct cmd_cluster_args *args)
{
	return args->token ? cmd_cluster_init_with_token(args) : cmd_cluster_init(args);
}

static int join(struct cmd_cluster_args *args)
{
	if (args->token)
		return cmd_cluster_join_with_token(args);
	return args->n_operands < 2 ? usage(CMD_USAGE) : cmd_cluster_join(args);
}

static int enable(struct cmd_cluster_args *args)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_ENABLE_ERASURE) };
	const char *server;

	if (strcmp(args->operands[0], "erasure") != 0)
		return cmd_fail(CMD_USAGE, VERB, "the only feature to enable is erasure");
	server = cmd_find_cluster(VERB, &args->access,
				  args->n_operands > 1 ? args->operands[1] : NULL);
	return server ? cmd_admin_call(VERB, server, &req, "", NULL) : CMD_FAIL;
}

static int finalize(struct cmd_cluster_args *args)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_FINALIZE) };
	const char *server =
		cmd_find_cluster(VERB, &args->access, args->n_operands ? args->operands[0] : NULL);

	if (!server || cmd_admin_call(VERB, server, &req, "not finalized: ", NULL))
		return CMD_FAIL;
	puts("the cluster uses the current formats; older servers can no longer join it");
	return CMD_OK;
}

static int parse_shard(const char *text, uint32_t *ret_shard)
{
	struct cfs_member_req req;

	if (!cmd_admin_parse_id(text, &req) || cfs_le64_to_cpu(req.member) > CFS_SHARDS_MAX)
		return cmd_fail(CMD_USAGE, VERB, "--shard takes an id from claudefs shard ls");
	*ret_shard = (uint32_t)cfs_le64_to_cpu(req.member) - 1;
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

static const struct verb {
	const char *name;
	int (*run)(struct cmd_cluster_args *args);
	const char *options; /* the letters, from the table above, of those that it takes */
	unsigned operands_min, operands_max;
} verbs[] = {
	{ "init", init, "lacdsrtpfmnukg", 1, UINT_MAX },
	{ "join", join, "lacdsrtfoikg", 1, UINT_MAX },
	{ "enable", enable, "tc", 1, 2 },
	{ "finalize", finalize, "tc", 0, 1 },
	{ "recover", recover, "cyFNS", 0, 0 },
	{ "rejoin", rejoin, "cyf", 0, 0 },
	{ "accept", accept_recovery, "tcyf", 0, 1 },
};

static int usage(int code)
{
	fputs("Usage: claudefs cluster init --listen HOST:PORT [OPTION]... TARGET...\n"
	      "       claudefs cluster join --listen HOST:PORT [OPTION]... SERVER TARGET...\n"
	      "       claudefs cluster join --token TOKEN [--tls DIR] SERVER [MOUNTPOINT]\n"
	      "       claudefs cluster enable erasure [--config FILE] [--tls DIR] [SERVER]\n"
	      "       claudefs cluster finalize [--config FILE] [--tls DIR] [SERVER]\n"
	      "       claudefs cluster recover [--config FILE] [--shard N] [--yes] [--finalize] [--no-s3]\n"
	      "       claudefs cluster rejoin [--config FILE] [--yes] [--force]\n"
	      "       claudefs cluster accept [--config FILE] [--tls DIR] [--yes] [--force] [SERVER]\n"
	      "Formats this server's targets and writes its configuration, for a new cluster (init)\n"
	      "or for the running cluster of SERVER (join). Prints the next commands.\n"
	      "enable allows erasure-coded layouts, which older clients cannot read.\n"
	      "finalize ends an upgrade: newer formats are used, and there is no way back.\n"
	      "recover makes this stopped server the only voter, after a majority is lost for good.\n"
	      "rejoin lets a former voter return after that; accept lets the cluster delete again.\n"
	      "  --listen HOST:PORT       the address to listen on\n"
	      "  --advertise HOST:PORT    the address that others connect to, if different\n"
	      "  --config FILE            default: " CMD_DEFAULT_CONFIG "\n"
	      "  --state-dir DIR          default: /var/lib/claudefs\n"
	      "  --size SIZE              create absent targets as sparse files of this size\n"
	      "  --rack NAME              the server's failure domain\n"
	      "  --tls DIR                the server's credentials (claudefs cert issue)\n"
	      "  --token TOKEN|-          obtain them with a join token (claudefs cert token)\n"
	      "  --start                  also start the server, and add one that joins\n"
	      "  --force                  overwrite the configuration and what the targets hold;\n"
	      "                           rejoin, accept: go on although that may lose data\n"
	      "init, which without --tls creates ca/, tls/ and admin/ beside the configuration:\n"
	      "  --no-tls                 no TLS: anyone who can connect has full access\n"
	      "  --members HOST:PORT,...  the 3, 5 or 7 founding servers, this one included\n"
	      "  --copies N               replicas of each object (default 2)\n"
	      "  --cluster UUID           as printed on the first server\n"
	      "join:\n"
	      "  --storage                hold data only, and no metadata\n"
	      "  --first-id N             the first target's id (default: above those in use)\n",
	      code == CMD_OK ? stdout : stderr);
	return code;
}

static int parse_members(struct cmd_setup *s, char *list)
{
	static char addresses[CFS_NODE_MEMBERS_MAX][CMD_ADDRESS_BYTES];

	s->n_members = 0;
	while (list) {
		const char *given = strsep(&list, ",");
		char *member;

		if (s->n_members == CFS_NODE_MEMBERS_MAX)
			return cmd_fail(CMD_USAGE, VERB, "--members takes 3, 5 or 7 addresses");
		member = addresses[s->n_members];
		if (cmd_setup_address("--members", given, member))
			return CMD_USAGE;
		for (unsigned i = 0; i < s->n_members; i++)
			if (strcmp(s->members[i], member) == 0)
				return cmd_fail(CMD_USAGE, VERB, "--members: %s is given twice",
						member);
		s->members[s->n_members++] = member;
	}
	return CMD_OK;
}

static int parse_number(const char *what, const char *text, uint32_t min, uint32_t max,
			uint32_t *ret)
{
	uint64_t value = 0;

	if (text[strspn(text, "0123456789")] || cfs_size_parse(text, &value) || value < min ||
	    value > max)
		return cmd_fail(CMD_USAGE, VERB, "%s takes a number from %u to %u", what, min, max);
	*ret = (uint32_t)value;
	return CMD_OK;
}

static int parse_path(const char *what, const char *text, const char **ret)
{
	*ret = text;
	return *text ? CMD_OK : cmd_fail(CMD_USAGE, VERB, "%s: the path is empty", what);
}

static int parse_option(struct cmd_cluster_args *args, int option, char *value)
{
	static char listen[CMD_ADDRESS_BYTES], advertise[CMD_ADDRESS_BYTES];
	static struct cfs_token token;
	struct cmd_setup *s = &args->setup;

	switch (option) {
	case 'l':
		s->listen = listen;
		return cmd_setup_address("--listen", value, listen);
	case 'a':
		s->advertise = advertise;
		return cmd_setup_address("--advertise", value, advertise);
	case 'c':
		return parse_path("--config", value, &s->config);
	case 'd':
		return parse_path("--state-dir", value, &s->state_dir);
	case 't':
		return parse_path("--tls", value, &s->tls);
	case 's':
		args->size_text = value;
		if (cfs_size_parse(value, &s->size) || s->size > INT64_MAX)
			return cmd_fail(CMD_USAGE, VERB, "--size takes a size, such as 8G");
		return CMD_OK;
	case 'r':
		s->rack = value;
		if (!*value || !cfs_rack_valid(value))
			return cmd_fail(CMD_USAGE, VERB,
					"--rack takes 1 to %u characters of A-Z a-z 0-9 . _ -",
					CFS_RACK_BYTES - 1);
		return CMD_OK;
	case 'k':
		args->token = &token;
		return cmd_token_parse(value, &token);
	case 'g':
		args->start = true;
		return CMD_OK;
	case 'f':
		s->force = args->recover.force = true;
		return CMD_OK;
	case 'p':
		args->no_tls = true;
		return CMD_OK;
	case 'm':
		return parse_members(s, value);
	case 'n':
		return parse_number("--copies", value, 1, CFS_NODE_MEMBERS_MAX, &s->copies);
	case 'u':
		args->has_cluster = true;
		if (cmd_parse_uuid(value, s->cluster))
			return cmd_fail(CMD_USAGE, VERB, "--cluster takes a UUID");
		return CMD_OK;
	case 'y':
		args->recover.yes = true;
		return CMD_OK;
	case 'F':
		args->recover.finalize = true;
		return CMD_OK;
	case 'S':
		return parse_shard(value, &args->recover.shard);
	case 'N':
		args->recover.no_s3 = true;
		return CMD_OK;
	case 'o':
		s->storage = true;
		return CMD_OK;
	case 'i':
		args->has_first_id = true;
		return parse_number("--first-id", value, 0, UINT32_MAX - 1, &s->first_id);
	default:
		return usage(CMD_USAGE);
	}
}

int cmd_cluster(int argc, char **argv)
{
	struct cmd_cluster_args args = { .setup.config = CMD_DEFAULT_CONFIG };
	bool given[CFS_ARRAY_SIZE(options)] = { false };
	const struct verb *verb = NULL;
	int option, index = 0;

	while ((option = getopt_long(argc, argv, "h", options, &index)) != -1) {
		if (option == 'h')
			return usage(CMD_OK);
		if (parse_option(&args, option, optarg))
			return CMD_USAGE;
		cmd_access_option(&args.access, option);
		given[index] = true;
	}
	for (size_t i = 0; optind < argc && i < CFS_ARRAY_SIZE(verbs); i++)
		if (strcmp(argv[optind], verbs[i].name) == 0)
			verb = &verbs[i];
	if (!verb)
		return usage(CMD_USAGE);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(options); i++)
		if (given[i] && !strchr(verb->options, options[i].val))
			return cmd_fail(CMD_USAGE, VERB, "%s does not take --%s", verb->name,
					options[i].name);
	args.operands = argv + optind + 1;
	args.n_operands = (unsigned)(argc - optind - 1);
	if (args.n_operands < verb->operands_min || args.n_operands > verb->operands_max)
		return usage(CMD_USAGE);
	return verb->run(&args);
}
