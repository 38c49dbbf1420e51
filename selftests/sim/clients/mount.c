// SPDX-License-Identifier: MIT
/* mount.c - see mount.h. It follows client/mount/mount.c. */
#include "selftests/sim/clients/mount.h"

#include <sys/stat.h>

#include "client/core/path.h"
#include "client/data/cachefile/file_crcs.h"
#include "client/data/data.h"
#include "client/data/data_i.h"
#include "client/data/data_sync.h"
#include "client/fs/fs.h"
#include "client/fs/parts.h"
#include "client/mount/assemble.h"
#include "client/mount/periodic.h"
#include "selftests/sim/clients/cluster.h"
#include "selftests/sim/clients/kernel.h"
#include "selftests/sim/clients/linux/linux.h"
#include "selftests/sim/clients/task.h"

#define UNMOUNT_MS 30000u
#define LONG_TIMEOUT_MS 3600000u

struct mount *mounts[SEATS_MAX];
unsigned n_seats;

static void changing(void *client, uint64_t ino, bool begin)
{
	if (begin)
		cfs_busy_begin(client, ino);
	else
		cfs_busy_end(client, ino);
}

static bool sometimes(unsigned n)
{
	return uses(USE_OPTIONS) && one_in(n);
}

static struct cfs_sizing draw_sizing(void)
{
	struct cfs_sizing sizing = cfs_sizing_here();

	if (sometimes(3))
		sizing.senders = 0;
	if (sometimes(3))
		sizing.write_buffers = 1 + pick(4);
	if (sometimes(3))
		sizing.extent_bytes = 0;
	if (sometimes(2) || uses(USE_LOST_CACHE)) /* An open file survives its deletion. */
		sizing.cache_descriptors = 1 + pick(2);
	return sizing;
}

static void start_data(struct cfs_client *client)
{
	const struct cfs_sizing sizing = draw_sizing();
	const bool has_least_cache = uses(USE_SMALL_LIMITS) && one_in(3);
	struct cfs_data_params params = {
		.cachedir = current->mount->cachedir,
		.keep_cache = uses(USE_UNMOUNTS),
		.sizing = &sizing,
		.file_crcs = sometimes(2) ? cfs_file_crcs : NULL,
		.cluster = client->cluster,
		.large_folios = current->mount->id % 3 == 2,
		.cache_bytes = has_least_cache ? 0 : 64 * CFS_MIB,
		.dirty_bytes = has_least_cache ? 0 : 16 * CFS_MIB,
		.flush_ms = client->o.delay_given ? 30000 : 5000,
		.inodes = client->o.cache_entries / 4,
		.inval_pages = kernel_inval_pages,
		.is_blocked = kernel_is_blocked,
		.changing = changing,
		.path = cfs_client_path,
		.dirtied = cfs_client_path_written,
		.arg = client,
	};

	if (uses(USE_KERNEL))
		lx_set_data_params(&params);
	CFS_ASSERT(!mkdir(params.cachedir, 0700) || errno == EEXIST);
	CFS_ASSERT(!cfs_data_start(client, &params));
	/* The files are far smaller than the least limit that a mount accepts. */
	if (uses(USE_DIRTY_LIMIT))
		cfs_data_ctx_of(client)->p.dirty_bytes = between(16, 128) * CFS_KIB;
	if (uses(USE_BULK))
		cfs_data_ctx_of(client)->sizing.bulk_bytes = between(1, 8) * CFS_KIB;
	client->data_started = true;
}

void mount_set_timeout(const struct mount *mount)
{
	if (mount->client)
		mount->client->o.timeo_ms =
			world.has_faults && !world.ending ? mount->timeout_ms : LONG_TIMEOUT_MS;
}

static size_t draw_cache_entries(void)
{
	if (!uses(USE_SMALL_CACHE))
		return 4096;
	return uses(USE_SMALL_LIMITS) ? 256 >> pick(4) : 256;
}

/* False if the cluster did not answer in time. */
static bool start_session(struct mount *mount)
{
	const struct cfs_fs_params params = { .front = &kernel_front,
					      .gate = zeroed(sizeof(*params.gate)) };
	const struct cfs_client_opts opts = {
		.servers = server_addresses,
		.n_servers = n_servers,
		.name = is_gateway(mount) ? "gateway" : cfs_sim_node_name(mount->machine),
		.softerr = mount->timeout_ms != 0,
		.no_locklease = is_gateway(mount) || sometimes(6),
		.no_through = sometimes(8),
		.cache_none = sometimes(10),
		.flush_on_close = sometimes(8),
		.writer_token = is_pod(mount) ? 1 + mount->id : 0,
		.link = { .transport = CFS_TRANSPORT_TCP },
		.nowsync = mount->nowsync && !mount->by_volume,
		.volume_nowsync = mount->by_volume,
		.delay_given = one_in(4),
		.umount_timeo_ms = UNMOUNT_MS,
		.cache_entries = draw_cache_entries(),
	};
	char why[512] = "";

	if (uses(USE_KERNEL))
		lx_create_client(&opts);
	else
		CFS_ASSERT(!cfs_fs_assemble(&opts, &params, &mount->client));
	mount_set_timeout(mount);
	mount->client->threads.signals_wait = true;
	mount->client->fs->has_syncfs = one_in(2);
	if (!(uses(USE_KERNEL) ? cfs_client_start : cfs_fs_start)(mount->client, why, sizeof(why)))
		return true;
	note("cannot mount: %s", why);
	cfs_fs_stop(mount->client);
	return false;
}

static void *mount_main(void *arg)
{
	struct cfs_periodic periodic = { 0 };
	struct mount *mount = arg;

	while (!start_session(mount))
		task_sleep(10 * SECOND);
	start_data(mount->client);
	if (uses(USE_KERNEL))
		lx_mount();
	mount->ready = true;
	task_wake(mount);
	while (mount->periodic) {
		const uint64_t pause_ns = (uint64_t)cfs_periodic_run(mount->client, &periodic) * MS;

		if (mount->periodic)
			task_wait(&mount->periodic, task_clock() + pause_ns);
	}
	return NULL;
}

void mount_start(unsigned seat)
{
	static unsigned n_mounts;
	struct mount *mount = zeroed(sizeof(*mount));
	char name[16];

	CFS_ASSERT(n_mounts < MOUNTS_MAX);
	mount->id = n_mounts++;
	mount->seat = seat;
	mount->predecessor = mounts[seat];
	mount->nowsync = uses(USE_NOWSYNC) && !one_in(4);
	mount->by_volume = uses(USE_SCRATCH) && mount->nowsync && !one_in(4);
	snprintf(name, sizeof(name), "m%u", mount->id);
	CFS_ASSERT(!cfs_sim_node_create(world.sim, name, &mount->machine));
	mount->clock = cfs_sim_node_clock(mount->machine);
	/* The files of a crashed client stay open in this process, and its directory locked. */
	mount->cachedir = current ? current->mount->cachedir : cfs_sim_node_name(mount->machine);
	if (uses(USE_SOFTERR) && !is_pod(mount) && !one_in(4))
		mount->timeout_ms = (uint32_t)between(CFS_SILENT_MS, 20000 >> pick(3));
	mounts[seat] = mount;
	mount->periodic = task_start(mount, mount_main, mount);
}

bool mount_stop(void)
{
	struct mount *mount = current->mount;
	struct cfs_client *client = mount->client;
	const bool drained = !one_in(3) && cfs_fs_drain(client);
	const pthread_t periodic = mount->periodic->id;
	bool stored;

	mount->periodic = NULL;
	task_wake(&mount->periodic);
	pthread_join(periodic, NULL);
	cfs_fh_close_all(client);
	cfs_session_rest(client);
	stored = !cfs_data_stop(client, one_in(3) ? 0 : UNMOUNT_MS);
	if (drained && !stored)
		fail("an unmount loses data after it has stored all");
	client->data_started = false;
	cfs_fs_stop(client);
	stored &= !cfs_data_loss_seq(client);
	mount_count_states();
	mount->ready = false;
	mount->client = NULL;
	cfs_data_free(client);
	cfs_fs_destroy(client);
	return stored;
}

void mount_await_ready(void)
{
	while (!current->mount->ready)
		task_wait(current->mount, NEVER);
}

void mount_count_states(void)
{
	struct cfs_client *client = current->mount->client;
	uint64_t *reached = world.results->reached;
	struct cfs_data_stat data;

	cfs_data_stat(client, &data);
	reached[SAW_WRITE_THROUGH] += data.writes_through;
	reached[SAW_RANGE_WRITE] += data.writes_in_ranges;
	reached[SAW_RECOVERED_FILE] += data.files_recovered;
	reached[SAW_LOST_FILE] += data.files_lost;
	reached[SAW_READ_AHEAD] += data.bytes_read_ahead_used != 0;
	reached[SAW_RETAINED_DATA] += data.bytes_kept != 0;
	reached[SAW_RESTORED_CACHE] += data.bytes_restored != 0;
	reached[SAW_SENDER] += data.objects_by_senders;
	reached[SAW_DRAFT] += data.bytes_drafted / CFS_KIB;
	reached[SAW_INTENT] += client->n.intents;
	reached[SAW_RECLAIM] += client->n.reclaims;
	reached[SAW_EVICTION] += client->n.sessions_lost;
	reached[SAW_SECOND_SHARD] += cfs_client_sharded(client);
}
