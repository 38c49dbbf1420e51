// SPDX-License-Identifier: MIT
/* cluster_setup.c - `claudefs cluster init` and `join`: choose the UUID and the target ids. */
#include "cluster_verbs.h"

#include "tools/claudefs/admin_call.h"
#include "tools/claudefs/cert/server_name.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/cmd_offline.h"
#include "tools/claudefs/node_probe.h"
#include "placement/map.h"
#include "setup_address.h"
#include "setup_founders.h"
#include "setup_reinstall.h"
#include "setup_start.h"
#include "setup_tls.h"

#include <claudefs/wire_join.h>
#include <claudefs/wire_recover.h>
#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#define VERB "cluster"
#define SKIPPED_NODES_MIN 1024u
#define SKIPPED_NODES_RANDOM 4096u
#define SHELL_SAFE "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+.,:/@%"

void cmd_print_word(const char *word)
{
	if (!word[strspn(word, SHELL_SAFE)]) {
		printf(" %s", word);
		return;
	}
	fputs(" '", stdout);
	for (; *word; word++) {
		if (*word == '\'')
			fputs("'\\''", stdout);
		else
			putchar(*word);
	}
	putchar('\'');
}

static void print_option(const char *name, const char *value)
{
	if (!value)
		return;
	cmd_print_word(name);
	cmd_print_word(value);
}

static void print_config(const struct cmd_setup *s)
{
	print_option("--config", strcmp(s->config, CMD_DEFAULT_CONFIG) == 0 ? NULL : s->config);
}

static int start_or_say_how(const struct cmd_cluster_args *args)
{
	const struct cmd_setup *s = &args->setup;

	printf("Wrote %s.\n", s->config);
	if (s->start)
		return cmd_setup_start(s->config);
	puts("\nStart the server:");
	if (strcmp(s->config, CMD_DEFAULT_CONFIG) == 0) {
		puts("  systemctl enable --now claudefsd");
		return CMD_OK;
	}
	fputs("  claudefsd --daemon", stdout);
	print_option("--config", s->config);
	putchar('\n');
	return CMD_OK;
}

/* ---- init ---- */

/* Prints the command that writes credentials to @ret_dir. */
static void print_issue(const struct cmd_new_tls *tls, const char *role, unsigned number,
			char ret_dir[PATH_MAX])
{
	snprintf(ret_dir, PATH_MAX, "%s/%.8s%u", tls->base, role, number);
	fputs("  claudefs cert issue", stdout);
	cmd_print_word(tls->dirs[CMD_TLS_CA]);
	printf(" %s %s%u", role, role, number);
	cmd_print_word(ret_dir);
	putchar('\n');
}

/* Without a token, the command is complete in itself, so the first server need not be running. */
static void print_cluster_options(const struct cmd_setup *s)
{
	char uuid[37], list[CFS_NODE_MEMBERS_MAX * CMD_ADDRESS_BYTES];
	int len = 0;

	for (unsigned i = 0; i < s->n_members; i++)
		len += snprintf(list + len, sizeof(list) - (size_t)len, "%s%s", i ? "," : "",
				s->members[i]);
	cmd_print_uuid(uuid, s->cluster);
	print_option("--cluster", uuid);
	print_option("--members", list);
	if (s->copies)
		printf(" --copies %u", s->copies);
	print_option("--tls", s->tls);
	if (!s->tls)
		cmd_print_word("--no-tls");
}

static void print_founder(const struct cmd_cluster_args *args, const char *member,
			  const char *token)
{
	const struct cmd_setup *s = &args->setup;

	printf("  claudefs cluster %s", token ? "join" : "init");
	if (token)
		print_option("--token", token);
	else
		print_cluster_options(s);
	print_option("--listen", member);
	print_config(s);
	print_option("--state-dir", s->state_dir);
	if (s->start)
		cmd_print_word("--start");
	print_option("--size", args->size_text);
	if (s->rack)
		fputs(" --rack RACK", stdout);
	print_option("--journal", s->journal);
	if (token)
		cmd_print_word(cmd_setup_self(s));
	for (unsigned i = s->journal ? 1 : 0; i < s->n_targets; i++)
		cmd_print_word(s->targets[i]);
	putchar('\n');
}

static int print_founders(const struct cmd_cluster_args *args, unsigned position)
{
	const struct cmd_setup *s = &args->setup;
	char token[CFS_TOKEN_TEXT_BYTES];

	puts(s->new_tls ?
		     "Within an hour, set up each other server, with its own targets. A token works once:" :
		     "Set up and start each other server, with its own targets:");
	for (unsigned i = 0; i < s->n_members; i++) {
		if (i == position)
			continue;
		if (s->new_tls &&
		    cmd_new_tls_token(s->new_tls, CFS_CERT_SERVER,
				      cmd_cert_name_of_address(s->members[i]).text, token))
			return CMD_FAIL;
		print_founder(args, s->members[i], s->new_tls ? token : NULL);
	}
	return CMD_OK;
}

static int print_first_client(const struct cmd_setup *s, const char *address)
{
	char token[CFS_TOKEN_TEXT_BYTES];

	if (cmd_new_tls_token(s->new_tls, CFS_CERT_CLIENT, "client1", token))
		return CMD_FAIL;
	printf("Then set up a client, and mount the file system:\n"
	       "  claudefs cluster join --token %s",
	       token);
	cmd_print_word(address);
	puts(" /mnt/data");
	return CMD_OK;
}

static void print_mount(const struct cmd_setup *s, const char *address)
{
	char dir[PATH_MAX], option[PATH_MAX + 8];

	if (s->new_tls) {
		puts("Mount the file system; for another machine, copy the credentials there:");
		print_issue(s->new_tls, "client", 1, dir);
	} else {
		puts(s->tls ?
			     "Mount the file system; other machines need client credentials instead:" :
			     "Mount the file system:");
	}
	fputs("  claudefs mount", stdout);
	if (s->tls) {
		snprintf(option, sizeof(option), "tls=%s", s->new_tls ? dir : s->tls);
		print_option("-o", option);
	}
	cmd_print_word(address);
	puts(" /mnt");
}

static void print_administration(const struct cmd_setup *s, const char *address)
{
	fputs("Check the cluster, on any server:\n  claudefs health", stdout);
	print_config(s);
	if (s->new_tls) {
		fputs("\nFor each further machine, this prints its set-up command:\n"
		      "  claudefs cert token",
		      stdout);
		print_config(s);
		puts(" server|client NAME");
		return;
	}
	fputs("\nTo add a server later, run there:\n  claudefs cluster join --start", stdout);
	print_option("--tls", s->tls);
	cmd_print_word(address);
	puts(" TARGET");
}

/* Afterwards `tls` is absolute, as a mount needs it, or NULL. */
static int choose_tls(struct cmd_cluster_args *args)
{
	static struct cmd_new_tls new_tls;
	static char absolute[PATH_MAX];
	struct cmd_setup *s = &args->setup;
	const char *given = s->tls;

	if (args->no_tls)
		return given ? cmd_fail(CMD_USAGE, VERB, "--tls and --no-tls exclude each other") :
			       CMD_OK;
	if (given) {
		s->tls = absolute;
		return cmd_setup_absolute(given, absolute, sizeof(absolute));
	}
	if (args->has_cluster)
		return cmd_fail(
			CMD_USAGE, VERB,
			"--cluster needs --tls DIR, with credentials from the cluster's authority, or --no-tls");
	s->new_tls = &new_tls;
	s->tls = new_tls.dirs[CMD_TLS_SERVER];
	return cmd_new_tls_plan(&new_tls, s->config);
}

static int find_position(const struct cmd_setup *s, unsigned *ret_position)
{
	const char *self = cmd_setup_self(s);

	if (s->n_members < 3 || s->n_members % 2 == 0)
		return cmd_fail(CMD_USAGE, VERB, "--members takes 3, 5 or 7 addresses");
	if (s->copies > s->n_members)
		return cmd_fail(CMD_USAGE, VERB, "--copies: %u members allow at most %u",
				s->n_members, s->n_members);
	for (unsigned i = 0; i < s->n_members; i++) {
		if (strcmp(s->members[i], self) == 0) {
			*ret_position = i;
			return CMD_OK;
		}
	}
	return cmd_fail(CMD_USAGE, VERB, "--members must include this server, %s (see --advertise)",
			self);
}

static int set_up_founder(struct cmd_cluster_args *args)
{
	struct cmd_setup *s = &args->setup;
	char address[CMD_ADDRESS_BYTES];
	unsigned position = 0;
	int rc = CMD_OK;

	if (s->n_members)
		rc = find_position(s, &position);
	else if (s->copies || args->has_cluster)
		rc = cmd_fail(CMD_USAGE, VERB, "--copies and --cluster need --members");
	if (!rc)
		rc = choose_tls(args);
	if (!rc && !args->has_cluster)
		rc = cmd_exit_code(cfs_offline_new_uuid(cmd_console(VERB), s->cluster));
	s->first_id = cmd_setup_first_id(position);
	if (!rc)
		rc = cmd_setup_server(s, address);
	if (rc)
		return rc;
	if (s->new_tls)
		printf("Certificate authority (keep it secret): %s\nThis server's credentials: %s\n"
		       "An admin's credentials, for --tls or $CLAUDEFS_TLS: %s\n",
		       s->new_tls->dirs[CMD_TLS_CA], s->tls, s->new_tls->dirs[CMD_TLS_ADMIN]);
	if (s->new_tls)
		puts("Back up the certificate authority: no other server has it, and adding or revoking a machine needs it.");
	if (strcmp(address, cmd_setup_self(s)) != 0)
		printf("Clients will connect to %s; the key advertise in %s changes that.\n",
		       address, s->config);
	rc = start_or_say_how(args);
	if (s->n_members && !args->has_cluster && print_founders(args, position))
		return CMD_FAIL;
	if (s->n_members && s->new_tls) {
		if (print_first_client(s, address))
			return CMD_FAIL;
	} else if (!args->token) {
		print_mount(s, address);
	}
	if (!args->has_cluster)
		print_administration(s, address);
	return rc;
}

int cmd_cluster_init(struct cmd_cluster_args *args)
{
	if (args->has_cluster)
		return cmd_founders_agree(&args->setup) ?: set_up_founder(args);
	return set_up_founder(args) ?: cmd_founders_expect_none(&args->setup);
}

/* ---- join ---- */

struct id_survey {
	uint64_t wanted, n_wanted; /* the range given by --first-id */
	uint64_t end; /* above every id in use */
	bool conflict;
};

static void note_ids(struct id_survey *ids, uint64_t first, uint64_t n)
{
	ids->end = cfs_max(ids->end, first + n);
	ids->conflict |= first < ids->wanted + ids->n_wanted && ids->wanted < first + n;
}

/* The status also lists servers that wait to be added, whose targets are not in the map yet. */
static int read_status(struct cmd_setup *s, const char *server, char *buf, struct id_survey *ids)
{
	json_t *root, *members = NULL, *tls = NULL;
	const char *uuid = NULL;
	uint32_t len = 0;
	int rc = cmd_ask_server(server, buf, CFS_BODY_MAX, &len);

	if (rc)
		return cmd_fail_server(VERB, server, rc);
	root = json_loadb(buf, len, 0, NULL);
	if (json_unpack(root, "{s:{s:s}, s?o, s?o}", "node", "cluster", &uuid, "members", &members,
			"tls", &tls) ||
	    cmd_parse_uuid(uuid, s->cluster))
		rc = cmd_fail(CMD_FAIL, VERB, "%s: its status has no cluster UUID", server);
	else if (json_is_object(tls) && !s->tls)
		rc = cmd_fail(CMD_USAGE, VERB,
			      "%s uses TLS: give this server's credentials with --tls", server);
	for (size_t i = 0; i < json_array_size(members); i++) {
		int n = 1;
		json_int_t first = 0;

		json_unpack(json_array_get(members, i), "{s?I, s?i}", "target", &first, "targets",
			    &n);
		note_ids(ids, (uint32_t)first, n > 1 ? (uint64_t)n : 1);
	}
	json_decref(root);
	return rc;
}

/* A full list stays as it is. */
static int add_server(struct cmd_setup *s, const char *given)
{
	char address[CMD_ADDRESS_BYTES];
	const int rc = cmd_setup_address("SERVER", given, address);

	for (unsigned i = 0; !rc && i < s->n_join; i++)
		if (strcmp(s->join[i], address) == 0)
			return CMD_OK;
	if (!rc && s->n_join < CFS_NODE_MEMBERS_MAX)
		memcpy(s->join[s->n_join++], address, sizeof(address));
	return rc;
}

static int take_servers(struct cmd_setup *s, const char *list)
{
	char *copy = strdup(list), *rest = copy;
	int rc = copy ? CMD_OK : cmd_fail(CMD_FAIL, VERB, "out of memory");

	while (!rc && rest)
		rc = add_server(s, strsep(&rest, ","));
	free(copy);
	return rc;
}

/* The new node can then start while the server that it was told of is down. */
static int add_metadata_servers(struct cmd_setup *s, const struct cfs_map *map)
{
	int rc = CMD_OK;

	for (uint32_t i = 0; !rc && map->n_nodes > 1 && i < map->n_nodes; i++)
		if (map->nodes[i].metadata && !map->nodes[i].leaving)
			rc = add_server(s, map->nodes[i].addr);
	return rc;
}

/* Nodes that joined in the history that a recovery has lost have the next ids, and may be down. */
static void skip_lost_ids(struct id_survey *ids)
{
	uint16_t random = 0;

	(void)!getrandom(&random, sizeof(random), 0);
	ids->end +=
		(uint64_t)(SKIPPED_NODES_MIN + random % SKIPPED_NODES_RANDOM) * CFS_TARGET_ID_BLOCK;
}

static int read_map(struct cmd_setup *s, const char *server, struct id_survey *ids)
{
	struct cfs_map *map = NULL;
	int rc = cmd_fetch_map(VERB, server, &map);

	if (rc)
		return rc;
	for (uint32_t i = 0; i < map->n_targets; i++)
		note_ids(ids, map->targets[i].id, 1);
	if (cfs_generation_of(map->epoch))
		skip_lost_ids(ids);
	cmd_warn_of_unreachable(VERB, map, s->cluster);
	rc = add_metadata_servers(s, map);
	if (!rc && !s->force)
		rc = cmd_setup_recognize(s, map);
	cfs_map_put(map);
	return rc;
}

static int obtain_ids(struct cmd_setup *s)
{
	struct cfs_member_req req = { .member = cfs_cpu_to_le64((uint64_t)s->first_id + 1),
				      .action = cfs_cpu_to_le32(CFS_MEMBER_NEW_IDS),
				      .value = cfs_cpu_to_le32(s->n_targets) };
	json_auto_t *reply = NULL;
	uint8_t nonce[16];
	json_int_t first;

	if (cmd_exit_code(cfs_offline_new_uuid(cmd_console(VERB), nonce)))
		return CMD_FAIL;
	cmd_print_uuid(req.addr, nonce);
	if (cmd_admin_call(VERB, s->servers, &req, "", &reply))
		return CMD_FAIL;
	if (json_unpack(reply, "{s:I}", "id", &first) || first < s->first_id ||
	    first > UINT32_MAX - s->n_targets)
		return cmd_fail_server(VERB, s->servers, -EPROTO);
	s->first_id = (uint32_t)first;
	return CMD_OK;
}

static int ask_cluster(struct cmd_setup *s, const char *server, bool has_first_id)
{
	struct id_survey ids = { .wanted = s->first_id, .n_wanted = s->n_targets };
	char *buf = malloc(CFS_BODY_MAX);
	uint64_t first, next_free;
	int rc =
		buf ? read_status(s, server, buf, &ids) : cmd_fail(CMD_FAIL, VERB, "out of memory");

	if (!rc)
		rc = read_map(s, server, &ids);
	free(buf);
	if (rc || s->keeps_targets)
		return rc;
	next_free = (ids.end + CFS_TARGET_ID_BLOCK - 1) / CFS_TARGET_ID_BLOCK * CFS_TARGET_ID_BLOCK;
	if (has_first_id && ids.conflict)
		return cmd_fail(CMD_FAIL, VERB,
				"--first-id %u: an id is in use; those from %llu are free",
				s->first_id, (unsigned long long)next_free);
	first = has_first_id ? s->first_id : next_free;
	if (first + s->n_targets > UINT32_MAX)
		return cmd_fail(CMD_FAIL, VERB,
				"target ids must be below %u: choose a lower --first-id",
				UINT32_MAX);
	s->first_id = (uint32_t)first;
	s->obtain_ids = has_first_id ? NULL : obtain_ids;
	s->servers = server;
	return CMD_OK;
}

/* The node is a member still, so it only has to start. */
static int finish_reinstall(const struct cmd_cluster_args *args)
{
	const struct cmd_setup *s = &args->setup;

	printf("These are the targets of node %u. They keep their data.\n", s->first_id);
	if (!s->lacks_journal)
		return start_or_say_how(args);
	printf("Wrote %s.\nThe journal's disk is missing. Replace it, and then start the server:\n"
	       "  claudefs target replace",
	       s->config);
	print_config(s);
	printf(" %u DEVICE\n", s->first_id);
	return CMD_OK;
}

static int join_as_founder(struct cmd_cluster_args *args)
{
	const struct cmd_setup *s = &args->setup;

	if (s->storage || args->has_first_id)
		return cmd_fail(CMD_USAGE, VERB,
				"%s is a founding member, so --storage and --first-id do not apply",
				cmd_setup_self(s));
	args->has_cluster = true;
	args->no_tls = !s->tls;
	return set_up_founder(args);
}

int cmd_cluster_join(struct cmd_cluster_args *args)
{
	struct cmd_setup *s = &args->setup;
	char address[CMD_ADDRESS_BYTES];
	const char *server = args->operands[0];
	int rc = take_servers(s, server);

	if (!rc)
		rc = cmd_use_tls(VERB, s->tls);
	if (!rc)
		rc = cmd_founders_learn(s, server);
	if (!rc && s->n_members) {
		s->n_join = 0;
		return join_as_founder(args);
	}
	if (!rc && !s->listen)
		rc = cmd_setup_choose_listen(s);
	if (!rc)
		rc = ask_cluster(s, server, args->has_first_id);
	if (!rc)
		rc = cmd_setup_server(s, address);
	if (rc)
		return rc;
	if (s->keeps_targets)
		return finish_reinstall(args);
	if (start_or_say_how(args))
		return CMD_FAIL;
	if (s->start)
		return cmd_setup_add_node(address, server);
	fputs("Add it to the cluster:\n  claudefs node add", stdout);
	print_option("--tls", s->tls); /* a server's certificate includes an admin's rights */
	cmd_print_word(address);
	cmd_print_word(server);
	putchar('\n');
	return CMD_OK;
}
