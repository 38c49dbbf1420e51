// SPDX-License-Identifier: MIT
/* agent.c - see agent.h. */
#include "tools/mirror-agent/agent.h"

#include "base/log.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

enum {
	CLUSTER_TIMEOUT_MS = 15000,
	DISCONNECT_MS = 2000,
	CACHE_ENTRIES = 256,
	FIND_MS = 2000,
	FIND_POLL_MS = 20,
	THREADS_MAX = 16384,
};

int cfs_agent_connect(const struct cfs_agent *agent, struct claudefs **ret_fs)
{
	const struct claudefs_config config = {
		.struct_size = sizeof(config),
		.timeout_ms = CLUSTER_TIMEOUT_MS,
		.disconnect_ms = DISCONNECT_MS,
		.servers = agent->servers,
		.tls_dir = agent->tls_dir,
		.cache_entries = CACHE_ENTRIES,
		.flags =
			CLAUDEFS_CONNECT_SHORT_LEASE, /* a dead agent's claim ends with its lease */
	};
	char why[512];
	const int rc = claudefs_connect(&config, why, sizeof(why), ret_fs);

	if (rc)
		cfs_err("%s", why);
	return rc;
}

int cfs_agent_claim(const struct cfs_agent *agent, struct cfs_site *site, bool preempts)
{
	const struct cfs_site_request none = { 0 };
	struct cfs_site_record record;
	int rc = cfs_agent_connect(agent, &site->fs);

	if (rc)
		return rc;
	rc = cfs_site_control(site, CFS_MIRROR_CLAIM, cfs_site_claim(0, preempts), NULL);
	if (!rc)
		rc = cfs_site_read(site, &record);
	if (!rc && record.mirror.role == CFS_MIRROR_FROZEN)
		rc = cfs_site_control(site, CFS_MIRROR_THAW, none, NULL);
	if (rc && rc != -EBUSY && rc != -ENOKEY && rc != -ENOENT)
		cfs_err("mirror %016" PRIx64 ": cannot claim it: %s", site->id,
			cfs_site_strerror(rc));
	if (rc)
		claudefs_disconnect(site->fs, NULL, 0);
	return rc;
}

struct task {
	struct cfs_agent *agent;
	void (*run)(void *arg);
	max_align_t arg[];
};

static void *task_main(void *arg)
{
	struct task *task = arg;
	struct cfs_agent *agent = task->agent;

	task->run(task->arg);
	free(task);
	agent->n_threads--;
	return NULL;
}

bool cfs_agent_spawn(struct cfs_agent *agent, void (*run)(void *arg), const void *arg, size_t size)
{
	struct task *task = agent->n_threads < THREADS_MAX ? malloc(sizeof(*task) + size) : NULL;
	pthread_t thread;

	if (!task)
		return false;
	*task = (struct task){ .agent = agent, .run = run };
	memcpy(task->arg, arg, size);
	agent->n_threads++;
	if (pthread_create(&thread, NULL, task_main, task)) {
		cfs_err("cannot start a thread");
		agent->n_threads--;
		free(task);
		return false;
	}
	pthread_detach(thread);
	return true;
}

/* With a @root of 0 it finds the end that accepts connections. */
static const struct cfs_agent_end *find_locked(struct cfs_agent *agent, uint64_t id, uint64_t root)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &agent->ends) {
		const struct cfs_agent_end *end = cfs_list_entry(pos, struct cfs_agent_end, link);

		if (end->site.id == id && (root ? end->site.root == root : end->accepts))
			return end;
	}
	return NULL;
}

static bool find(struct cfs_agent *agent, uint64_t id, uint64_t root, struct cfs_site *ret_site)
{
	const struct cfs_agent_end *end;

	pthread_mutex_lock(&agent->lock);
	end = find_locked(agent, id, root);
	if (end)
		*ret_site = end->site;
	pthread_mutex_unlock(&agent->lock);
	return end != NULL;
}

bool cfs_agent_add(struct cfs_agent_end *end)
{
	struct cfs_agent *agent = end->agent;
	bool is_new;

	pthread_mutex_lock(&agent->lock);
	is_new = !find_locked(agent, end->site.id, end->site.root);
	if (is_new)
		cfs_list_add_tail(&agent->ends, &end->link);
	pthread_mutex_unlock(&agent->lock);
	return is_new;
}

void cfs_agent_remove(struct cfs_agent_end *end)
{
	pthread_mutex_lock(&end->agent->lock);
	cfs_list_del(&end->link);
	pthread_mutex_unlock(&end->agent->lock);
}

bool cfs_agent_knows(struct cfs_agent *agent, const struct cfs_site *site)
{
	struct cfs_site found;

	return find(agent, site->id, site->root, &found);
}

bool cfs_agent_has_ends(struct cfs_agent *agent)
{
	bool any;

	pthread_mutex_lock(&agent->lock);
	any = !cfs_list_empty(&agent->ends);
	pthread_mutex_unlock(&agent->lock);
	return any;
}

bool cfs_agent_find_side_1(struct cfs_agent *agent, uint64_t id, struct cfs_site *ret_site)
{
	const uint64_t until_ms = cfs_agent_now_ms() + FIND_MS;

	while (!find(agent, id, 0, ret_site))
		if (cfs_agent_now_ms() >= until_ms ||
		    !cfs_agent_sleep(agent->exit_fd, FIND_POLL_MS))
			return false;
	return true;
}
