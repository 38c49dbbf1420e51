// SPDX-License-Identifier: MIT
/* fence.c - see fence.h. */
#include "server/cluster/nodes/fence.h"

#include "server/cluster/cluster.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LINGER_NS (3 * CFS_NSEC_PER_SEC) /* longer than a pause between attempts to connect */

struct fence_file {
	uint8_t cluster[16];
	cfs_le32 generation, inverted;
};

/* False if there is no log, or an empty one. */
static bool log_generation(const struct cfs_cluster_node *n, uint32_t *ret)
{
	struct cfs_raft_stat raft = { 0 };

	if (n->root->raft)
		cfs_raft_log_stat(n->root->raft, &raft);
	*ret = cfs_generation_of(raft.last_term);
	return raft.last;
}

uint32_t cfs_fence_generation(const struct cfs_cluster_node *n)
{
	uint32_t generation;

	log_generation(n, &generation);
	if (n->host->map)
		generation = cfs_max(generation, cfs_generation_of(n->host->map->epoch));
	return cfs_max(generation, n->lineage.generation);
}

uint32_t cfs_fence_read(int state_fd, const uint8_t cluster[16])
{
	const int fd = openat(state_fd, CFS_FENCE_FILE, O_RDONLY | O_CLOEXEC);
	struct fence_file file;
	const bool whole = fd >= 0 && read(fd, &file, sizeof(file)) == sizeof(file);

	if (fd >= 0)
		close(fd);
	if (!whole || file.inverted != ~file.generation ||
	    memcmp(file.cluster, cluster, sizeof(file.cluster)) != 0)
		return 0;
	return cfs_le32_to_cpu(file.generation);
}

static void write_file(const struct cfs_host *host, uint32_t generation)
{
	const int fd = openat(host->state_fd, CFS_FENCE_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	struct fence_file file = { .generation = cfs_cpu_to_le32(generation),
				   .inverted = cfs_cpu_to_le32(~generation) };

	memcpy(file.cluster, host->cluster, sizeof(file.cluster));
	if (fd < 0 || write(fd, &file, sizeof(file)) != sizeof(file) || fsync(fd) ||
	    fsync(host->state_fd))
		cfs_warn("cannot write %s/" CFS_FENCE_FILE ": %s", host->state_dir,
			 strerror(errno));
	if (fd >= 0)
		close(fd);
}

static bool is_superseded(const struct cfs_cluster_node *n, uint32_t by)
{
	uint32_t own;

	return log_generation(n, &own) && own < by;
}

static int refuse(struct cfs_host *host)
{
	snprintf(host->why, sizeof(host->why), "this server " CFS_FENCE_TEXT);
	return -ESTALE;
}

int cfs_fence_check_log(struct cfs_cluster_node *n)
{
	const uint32_t noted = cfs_fence_read(n->host->state_fd, n->host->cluster);

	return is_superseded(n, cfs_max(noted, n->lineage.generation)) ? refuse(n->host) : 0;
}

bool cfs_fence_meet(struct cfs_cluster_node *n, uint32_t generation)
{
	struct cfs_lineage *l = &n->lineage;

	if (l->fenced_by || !generation || !is_superseded(n, generation))
		return l->fenced_by;
	write_file(n->host, generation);
	l->fenced_by = generation;
	l->generation = cfs_max(l->generation, generation); /* for the labels */
	l->fenced_ns = cfs_clock_boot_ns(n->host->p.clock);
	cfs_raft_log_stop(n->root->raft);
	n->root->raft_leads = false;
	cfs_cluster_leadership(n);
	return true;
}

void cfs_fence_tick(struct cfs_cluster_node *n)
{
	if (n->lineage.fenced_by &&
	    cfs_clock_boot_ns(n->host->p.clock) > n->lineage.fenced_ns + LINGER_NS)
		cfs_host_fail(n->host, refuse(n->host), n->host->why);
}
