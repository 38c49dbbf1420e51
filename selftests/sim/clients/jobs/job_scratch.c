// SPDX-License-Identifier: MIT
/*
 * job_scratch.c - switches `nowsync` of the second directory's volume on and off. While no volume
 * has the setting, a default mount neither has nor starts an asynchronous operation.
 */
#include "client/fs/intents.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define AIM_POLLS 2000u

static uint64_t durable_since_ns; /* NEVER while the setting may be on */

/* A mount that was cut off for long learns only later that its delegations have ended. */
static bool is_bound(const struct mount *mount)
{
	return mount->by_volume && mount->ready && !mount->crashed &&
	       !was_exposed(mount, EXPOSED_DIRTY, 0);
}

WRAP(bool, cfs_intents_add, struct cfs_client *client, struct cfs_new_intent *intent)
{
	const uint64_t begin_ns = now();
	const bool added = __real_cfs_intents_add(client, intent);

	if (added && is_nfsd_thread(current->id))
		fail("an operation of the kernel's NFS server is asynchronous");
	if (!added || !is_bound(current->mount))
		return added;
	if (durable_since_ns <= begin_ns)
		fail("an operation in directory %" PRIu64 " of a durable volume is asynchronous",
		     intent->dirs[0]);
	reach(SAW_VOLUME_INTENT);
	return true;
}

static const struct mount *find_pending(void)
{
	for (unsigned seat = 0; seat < n_seats; seat++) {
		uint64_t pending = 0, lost;

		if (mounts[seat] && is_bound(mounts[seat]))
			cfs_intents_unstored(mounts[seat]->client, &pending, &lost);
		if (pending)
			return mounts[seat];
	}
	return NULL;
}

static bool set_nowsync(struct process *p, bool enable)
{
	const struct cfs_volume_req req = { .action = cfs_cpu_to_le32(CFS_CONTROL_NOWSYNC),
					    .ino = cfs_cpu_to_le64(tree.dirs[1]),
					    .args.nowsync.enable = cfs_cpu_to_le64(enable) };
	struct iovec reply;

	note("turns nowsync %s", enable ? "on" : "off");
	const int err = sys_volume(p, req, "", &reply);

	/* After an upgrade, settings change only when all shards have sorted out their own. */
	return (err != EINPROGRESS || !uses(USE_FINALIZE)) && succeeded(p, err, "nowsync");
}

static void turn_off(struct process *p)
{
	const struct mount *late;

	for (unsigned i = 0; i < AIM_POLLS && !world.ending && !find_pending(); i++)
		task_sleep(5 * MS);
	if (find_pending())
		reach(SAW_SWITCH_WITH_PENDING);
	if (!set_nowsync(p, false))
		return;
	durable_since_ns = now();
	late = find_pending();
	if (late)
		fail("m%u has pending operations in a volume that was made durable", late->id);
}

void job_scratch(struct process *p)
{
	while (think(p)) {
		durable_since_ns = NEVER;
		if (!set_nowsync(p, true)) /* It may still take effect, at any time. */
			return;
		task_sleep(between(0, one_in(4) ? 20 * SECOND : 2 * SECOND));
		turn_off(p);
		task_sleep(between(0, 4 * SECOND));
		p->dying = false;
	}
}
