/* SPDX-License-Identifier: MIT */
/* agent.h - what the agent's threads share: its options, and the ends that it knows. Thread-safe. */
#ifndef CFS_MIRROR_AGENT_H
#define CFS_MIRROR_AGENT_H

#include "base/list.h"
#include "tools/mirror-agent/site.h"

#include <pthread.h>
#include <stdatomic.h>

struct cfs_agent {
	const char *servers, *tls_dir;
	uint64_t local_id; /* the only mirror to serve, or 0 */
	struct claudefs *fs; /* for watching; it claims nothing */
	int exit_fd; /* readable once the agent is to exit */
	atomic_uint n_threads;
	pthread_mutex_t lock;
	struct cfs_list ends;
};

/* Its own thread adds and removes it. */
struct cfs_agent_end {
	struct cfs_list link;
	struct cfs_agent *agent;
	struct cfs_site site;
	atomic_bool accepts; /* it is a side 1 that this agent serves */
};

/* Opens a session, or logs why not. 0 or -errno. */
int cfs_agent_connect(const struct cfs_agent *agent, struct claudefs **ret_fs);
/*
 * Gives @site a new session that has claimed it, and thaws what a dead agent has left frozen. With
 * @preempts, it takes the end from another session.
 */
int cfs_agent_claim(const struct cfs_agent *agent, struct cfs_site *site, bool preempts);
/* Runs @run in a detached thread that n_threads counts, with a copy of @arg. False on failure. */
bool cfs_agent_spawn(struct cfs_agent *agent, void (*run)(void *arg), const void *arg, size_t size);

/* False if the end is already known. */
bool cfs_agent_add(struct cfs_agent_end *end);
void cfs_agent_remove(struct cfs_agent_end *end);
bool cfs_agent_knows(struct cfs_agent *agent, const struct cfs_site *site);
bool cfs_agent_has_ends(struct cfs_agent *agent);
/* Waits up to two seconds, because the end may be new. */
bool cfs_agent_find_side_1(struct cfs_agent *agent, uint64_t id, struct cfs_site *ret_site);

#endif
