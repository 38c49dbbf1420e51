// SPDX-License-Identifier: MIT
/* daemon.c - chooses a mount's kernel, and connects the adapter as client/mount/mount.c does. */
#include <sys/stat.h>
#include <sys/timerfd.h>

#include "client/data/data.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/task.h"
#include "client/fuse/caller/task_wait.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/ops/fuse_ops.h"
#include "client/mount/assemble.h"
#include "client/mount/tiers.h"
#include "client/transport/state.h"
#include "client/transport/transport.h"
#include "selftests/sim/clients/linux/linux_i.h"

constexpr uint64_t COMMON_FLAGS = FUSE_ASYNC_READ | FUSE_POSIX_LOCKS | FUSE_ATOMIC_O_TRUNC |
				  FUSE_EXPORT_SUPPORT | FUSE_BIG_WRITES | FUSE_DONT_MASK |
				  FUSE_FLOCK_LOCKS | FUSE_DO_READDIRPLUS | FUSE_PARALLEL_DIROPS |
				  FUSE_POSIX_ACL | FUSE_MAX_PAGES | FUSE_HANDLE_KILLPRIV_V2;
constexpr uint64_t HAS_EXPIRE_ONLY = 1ull << 35;
constexpr uint64_t ALLOWS_DIRECT_MMAP = 1ull << 36;
constexpr uint64_t RECENT_FLAGS = FUSE_INIT_EXT | HAS_EXPIRE_ONLY | ALLOWS_DIRECT_MMAP;

static const struct lx_version versions[] = {
	{ .name = "5.14", .protocol_minor = 34, .copies_writeback = true },
	{ .name = "6.12",
	  .protocol_minor = 41,
	  .init_flags = RECENT_FLAGS,
	  .copies_writeback = true,
	  .drops_before_direct_write = true,
	  .keeps_mode_after_write = true },
	{ .name = "7.3",
	  .protocol_minor = 45,
	  .init_flags = RECENT_FLAGS,
	  .prunes = true,
	  .drops_before_direct_write = true,
	  .keeps_mode_after_write = true,
	  .zeroes_gaps = true },
	{ .name = "7.4 with large folios",
	  .protocol_minor = 45,
	  .init_flags = RECENT_FLAGS,
	  .prunes = true,
	  .drops_before_direct_write = true,
	  .keeps_mode_after_write = true,
	  .zeroes_gaps = true,
	  .has_large_folios = true },
};

static struct lx_kernel *boot(void)
{
	struct lx_kernel *kernel = zeroed(sizeof(*kernel));

	kernel->version = &versions[pick(CFS_ARRAY_SIZE(versions))];
	kernel->daemon_is_root = !uses(USE_USER_MOUNTS) || one_in(2);
	kernel->tick_ns = one_in(2) ? MS : 10 * MS;
	for (enum lx_place place = 0; place < LX_PLACES; place++)
		kernel->delay_one_in[place] = 2u << 2 * pick(4);
	kernel->read_ahead_pages = LX_PAGES >> pick(5);
	kernel->attr_version = 1;
	kernel->timer_fd = -1;
	cfs_list_init(&kernel->inodes);
	cfs_list_init(&kernel->dentries);
	lx_device_init(kernel);
	return kernel;
}

const struct lx_version *lx_version_of(const struct mount *mount)
{
	return mount->kernel->version;
}

bool lx_daemon_is_root(void)
{
	return lx_kernel()->daemon_is_root;
}

struct lx_stall lx_latest_stall(void)
{
	return lx_kernel()->stall;
}

/* ---- the client ---- */

void lx_create_client(const struct cfs_client_opts *opts)
{
	struct mount *mount = current->mount;
	enum cfs_tier_want wanted[CFS_TIERS];

	mount->kernel = boot();
	note("runs Linux %s%s", lx_version()->name, lx_daemon_is_root() ? "" : ", not as root");
	CFS_ASSERT(!cfs_client_create(opts, &mount->client));
	mount->client->sees_callers = true;
	for (unsigned i = 0; i < CFS_TIERS; i++)
		wanted[i] = CFS_TIER_WANT_OFF;
	cfs_tiers_init(mount->client, cfs_all_tiers, wanted);
}

static void inval_pages(void *client, uint64_t ino, int64_t off, int64_t len)
{
	cfs_notify_pages(client, ino, off, len);
}

void lx_set_data_params(struct cfs_data_params *params)
{
	/* A client that is not root cannot probe the kernel. */
	params->large_folios = lx_version()->has_large_folios || !lx_daemon_is_root();
	params->inval_pages = inval_pages;
	params->is_blocked = cfs_task_is_blocked;
	params->were_starved = cfs_tasks_were_starved;
}

static void negotiate(void)
{
	const uint64_t flags = COMMON_FLAGS | lx_version()->init_flags;
	const struct fuse_init_in in = { .major = FUSE_KERNEL_VERSION,
					 .minor = lx_version()->protocol_minor,
					 .max_readahead = LX_FILE_BYTES,
					 .flags = (uint32_t)flags,
					 .flags2 = (uint32_t)(flags >> 32) };
	struct fuse_init_out out;

	CFS_ASSERT(!lx_call(FUSE_INIT, lx_kernel()->root, lx_iovec(&in, sizeof(in)),
			    lx_buffer(&out, sizeof(out))));
}

void lx_mount(void)
{
	struct cfs_client *client = current->mount->client;
	char name[] = "claudefs", *argv[] = { name, nullptr };
	struct fuse_args args = FUSE_ARGS_INIT(1, argv);
	struct fuse_lowlevel_ops ops;

	cfs_fuse_ops(&ops);
	client->kernel->se = fuse_session_new(&args, &ops, sizeof(ops), client);
	client->kernel->device = LX_DEVICE_MINOR;
	client->sizing.engines = 0;
	CFS_ASSERT(client->kernel->se);
	CFS_ASSERT(!cfs_transport_create(client, lx_kernel()->device_fd, 0,
					 &client->requests->transport));
	lx_kernel()->root =
		lx_inode_new(FUSE_ROOT_ID, &(struct fuse_attr){ .ino = 1, .mode = S_IFDIR });
	negotiate();
}

/* ---- the periodic timer of client/fuse/entries/suspend.c ---- */

WRAP(int, timerfd_create, int clock, int flags)
{
	if (!lx_is_current())
		return __real_timerfd_create(clock, flags);
	lx_kernel()->timer_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
	return lx_kernel()->timer_fd;
}

bool lx_is_timer(int fd)
{
	return lx_is_current() && fd == lx_kernel()->timer_fd;
}

WRAP(int, timerfd_settime, int fd, int flags, const struct itimerspec *times,
     struct itimerspec *ret_old)
{
	if (!lx_is_timer(fd))
		return __real_timerfd_settime(fd, flags, times, ret_old);
	lx_kernel()->timer_interval_ns = (uint64_t)times->it_interval.tv_nsec;
	return 0;
}

ssize_t lx_timer_read(void *bytes, size_t size)
{
	task_sleep(lx_kernel()->timer_interval_ns);
	memset(bytes, 0, size);
	return (ssize_t)size;
}
