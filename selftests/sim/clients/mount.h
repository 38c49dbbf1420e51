/* SPDX-License-Identifier: MIT */
/* mount.h - a real client with a mount's parameters, on a simulated machine of its own. */
#ifndef CFS_CLIENTSIM_MOUNT_H
#define CFS_CLIENTSIM_MOUNT_H

#include "client/core/client.h"
#include "selftests/sim/clients/task.h"

#define SEATS_MAX 4u
#define MOUNTS_MAX 32u
#define GATEWAY_SEAT 0u

enum link_state { LINK_UP, LINK_DOWN, LINK_SENDS_ONLY, LINK_RECEIVES_ONLY };

enum direction { TO_MOUNT, FROM_MOUNT, DIRECTIONS };

/* What the faults allow the cluster to take from a mount. Each includes those before it. */
enum exposure {
	EXPOSED_CLEAN, /* the leases without dirty data */
	EXPOSED_DIRTY, /* the dirty files and delegations that another mount uses */
	EXPOSED_LOCKS, /* the locks that another mount asks for */
	EXPOSED_SESSION, /* everything */
	EXPOSURES,
};

struct mount {
	unsigned id; /* below MOUNTS_MAX */
	unsigned seat; /* its place in `mounts`, which a new mount takes after a crash */
	struct mount *predecessor; /* in that seat */
	struct cfs_sim_node *machine;
	struct cfs_clock *clock;
	struct cfs_client *client;
	bool nowsync, ready, crashed;
	bool by_volume; /* It is `nowsync` only where a volume says so. */
	bool unmounting; /* Its programs finish. */
	bool detached; /* They have, and the kernel has dropped its caches. */
	uint32_t timeout_ms; /* of softerr, while the faults last */
	bool has_timed_out; /* A call has, and its request may have been applied all the same. */
	unsigned n_releases; /* requests in progress that no process waits for */
	const char *cachedir;
	struct task *periodic;
	uint64_t last_request;
	struct kernel_inode *inodes;
	struct lx_kernel *kernel; /* with USE_KERNEL, in place of those */

	/* faults.c */
	enum link_state link;
	uint64_t outage_begin_ns, outage_end_ns; /* outages in quick succession count as one */
	uint64_t silent_ns; /* since when nothing passes its link; 0 while something does */
	uint64_t returned_ns; /* the end of its last silence that outlasted its lease */
	bool has_marks; /* When that began, its dirty files were safe from a failover. */
	uint64_t exposed_until_ns[EXPOSURES];
	uint64_t unknown_until_ns; /* a new leader may not know which files it has open */
	uint64_t lossy_until_ns, reset_ns, cache_full_until_ns;
	bool cache_is_damaged; /* From now on it may lose any dirty data, but must say so. */
	uint64_t evicted_ns; /* when the administrator last asked for that */
	uint64_t slow_until_ns, lag_ns[DIRECTIONS];

	uint64_t noisy_until_ns; /* damage.c */
	uint64_t in_doubt_until_ns; /* doubts.c: bad news until then may bring another fault */
	unsigned n_served, n_reclaimed; /* job_gateway.c: NFS clients */
};

extern struct mount *mounts[SEATS_MAX];
extern unsigned n_seats;

static inline bool is_gateway(const struct mount *mount)
{
	return uses(USE_GATEWAY) && mount->seat == GATEWAY_SEAT;
}

static inline bool is_pod(const struct mount *mount)
{
	return uses(USE_POD) && mount->seat == n_seats - 1;
}

/* Some tasks stand for the kernel's NFS server, which never syncs a directory. */
static inline bool is_nfsd_thread(uint32_t tid)
{
	return uses(USE_SCRATCH) && (tid & ~TASK_CHILD) % 5 == 0;
}

/* Starts a new mount in @seat. */
void mount_start(unsigned seat);
/* Applies the timeout of softerr that fits the phase of the seed. */
void mount_set_timeout(const struct mount *mount);
/*
 * Ends the current task's client, which has no open file and no request. False if it has ever
 * reported a loss. Another task must not use it afterwards.
 */
bool mount_stop(void);
/* Blocks the current task until its mount answers. */
void mount_await_ready(void);
/* Adds the counters of the current task's client to the states that were reached. */
void mount_count_states(void);

/* descriptors.c */
void descriptors_link_changed(const struct mount *mount);

#endif
