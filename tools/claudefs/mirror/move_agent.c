// SPDX-License-Identifier: MIT
/* move_agent.c - the agent of a move, which ends with the command. */
#include "tools/claudefs/mirror/move.h"
#include "tools/claudefs/cluster/setup_start.h"
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/report.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define AGENT "claudefs-mirror"

static json_t *mount_status(const char *path)
{
	REPORT_TEXT *dir = place_resolve(path);
	json_t *status = NULL;

	while (dir && place_ascend(dir))
		if (!cmd_query_mount(dir, "status", &status))
			return status;
	return NULL;
}

static char *server_list(const json_t *servers)
{
	char *list = NULL;
	size_t len;
	FILE *out = report_need(open_memstream(&list, &len));

	for (size_t i = 0; i < json_array_size(servers); i++)
		fprintf(out, "%s%s", i ? "," : "", json_string_value(json_array_get(servers, i)));
	fclose(out);
	return report_need(list);
}

static CFS_NORETURN void run_agent(const json_t *status, uint64_t mirror)
{
	const char *tls =
		json_string_value(json_object_get(json_object_get(status, "options"), "tls"));
	char path[PATH_MAX], id[17];

	snprintf(id, sizeof(id), "%016" PRIx64, mirror);
	execlp(cmd_find_program(AGENT, path), AGENT, "--local", id, "--tls", tls ? tls : "",
	       server_list(json_object_get(status, "servers")), (char *)NULL);
	_exit(args_status(AGENT, errno));
}

pid_t move_agent_start(const char *path, uint64_t mirror)
{
	json_t *status = mount_status(path);
	const pid_t parent = getpid(), agent = status ? fork() : -1;

	if (!agent) {
		if (prctl(PR_SET_PDEATHSIG, SIGTERM) || getppid() != parent)
			_exit(CMD_FAIL);
		run_agent(status, mirror);
	}
	if (agent < 0)
		args_fail(path, "cannot start " AGENT ": %s",
			  status ? args_explain(errno) : "the mount does not answer");
	json_decref(status);
	return agent;
}

void move_agent_stop(pid_t agent)
{
	kill(agent, SIGTERM);
	waitpid(agent, NULL, 0);
}
