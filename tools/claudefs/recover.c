// SPDX-License-Identifier: MIT
/* recover.c - see recover.h. It confirms, and leaves the work to server/offline. */
#include "recover.h"

#include "admin_call.h"
#include "cmd.h"
#include "cmd_offline.h"
#include "survey.h"

#include <claudefs/wire_recover.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct invocation {
	struct cfs_recover_params params; /* first, for invocation_of() */
	struct cfs_config config;
	const char *verb;
	bool yes;
};

static int confirm(const char *verb, bool yes)
{
	char line[16];

	fflush(stdout);
	if (yes)
		return CMD_OK;
	if (!isatty(STDIN_FILENO))
		return cmd_fail(CMD_FAIL, verb, "nothing was changed: add --yes to go on");
	fputs("Type yes to go on: ", stderr);
	if (fgets(line, sizeof(line), stdin) && !strcmp(line, "yes\n"))
		return CMD_OK;
	return cmd_fail(CMD_FAIL, verb, "nothing was changed");
}

static const struct invocation *invocation_of(const struct cfs_recover_params *params)
{
	return (const struct invocation *)params;
}

static int on_confirm(const struct cfs_recover_params *params)
{
	const struct invocation *call = invocation_of(params);

	return confirm(call->verb, call->yes) ? CFS_OFFLINE_FAILED : 0;
}

static int on_ask_node(const struct cfs_recover_params *params, const char *addr,
		       const uint8_t cluster[16], struct cfs_node_survey *ret_node)
{
	return cmd_survey_node(invocation_of(params)->verb, addr, cluster, ret_node) ?
		       CFS_OFFLINE_FAILED :
		       0;
}

static int on_ask_shard(const struct cfs_recover_params *params, const char *server,
			struct cfs_shard_survey *ret_shard)
{
	return cmd_survey_shard(invocation_of(params)->verb, server, params->shard, ret_shard) ?
		       CFS_OFFLINE_FAILED :
		       0;
}

/* Free `config` in any case. */
static int prepare(struct invocation *call, const char *verb, const struct recover_options *options,
		   uint32_t shard)
{
	const char *path = options->config ? options->config : CMD_DEFAULT_CONFIG;

	*call = (struct invocation){ .verb = verb, .yes = options->yes };
	call->params = (struct cfs_recover_params){ .console = cmd_console(verb),
						    .config = &call->config,
						    .shard = shard,
						    .force = options->force,
						    .no_s3 = options->no_s3,
						    .confirm = on_confirm,
						    .ask_node = on_ask_node,
						    .ask_shard = on_ask_shard };
	umask(077);
	setvbuf(stdout, NULL, _IOLBF, 0);
	cfs_log_init("claudefs", NULL, CFS_LOG_ERR);
	if (cmd_load_config_to_write(verb, path, &call->config))
		return CMD_FAIL;
	if (call->config.storage && !shard)
		return cmd_fail(CMD_FAIL, verb,
				"%s is for a storage node: run this on a metadata server", path);
	return cmd_use_tls(verb, call->config.tls);
}

static int recover(const char *verb, const struct recover_options *options, uint32_t shard,
		   const char *backup)
{
	struct invocation call;
	int rc = prepare(&call, verb, options, shard);

	if (!rc)
		rc = cmd_exit_code(cfs_offline_recover(&call.params, backup));
	cfs_config_free(&call.config);
	return rc;
}

int cmd_cluster_recover(const struct recover_options *options)
{
	return recover("cluster recover", options, options->shard, NULL);
}

int cmd_meta_restore(const struct recover_options *options, const char *path)
{
	return recover("meta restore", options, cfs_backup_peek_shard(path), path);
}

int cmd_cluster_rejoin(const struct recover_options *options)
{
	struct invocation call;
	int rc = prepare(&call, "cluster rejoin", options, 0);

	if (!rc)
		rc = cmd_exit_code(cfs_offline_rejoin(&call.params));
	cfs_config_free(&call.config);
	return rc;
}

int cmd_cluster_accept(const char *server, const struct recover_options *options)
{
	static const char verb[] = "cluster accept";
	struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_ACCEPT),
				      .member = cfs_cpu_to_le64(options->force) };

	if (cmd_admin_call(verb, server, &req, "", NULL))
		return CMD_FAIL;
	puts("All data that the recovered metadata does not refer to will be deleted, also on nodes "
	     "that return later.");
	req.value = cfs_cpu_to_le32(1);
	if (confirm(verb, options->yes) || cmd_admin_call(verb, server, &req, "", NULL))
		return CMD_FAIL;
	puts("The recovery is accepted.");
	return CMD_OK;
}
