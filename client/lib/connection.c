// SPDX-License-Identifier: MIT
/* connection.c - connect and disconnect: starts and stops the client's modules in order. */
#include "client/lib/connection.h"

#include "base/addr.h"
#include "base/cond.h"
#include "base/escape.h"
#include "client/core/path.h"
#include "client/data/cachefile/cache_dir.h"
#include "client/data/data_sync.h"
#include "client/data/writeback/detach.h"
#include "client/lib/abi.h"
#include "client/lib/acl.h"
#include "client/lib/call.h"
#include "client/lib/cancel.h"
#include "client/lib/front.h"
#include "client/lib/identity.h"
#include "client/lib/process.h"
#include "client/lib/stored.h"
#include "client/lib/temp_cache.h"
#include "client/lib/upcall.h"

#include <claudefs/wire_writer.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
	WRITEBACK_MS = 5000,
	DISCONNECT_MS = 30000,
	CACHE_ENTRIES = 1000000,
	CACHE_ENTRIES_MIN = 256,
	ENTRIES_PER_FILE =
		4, /* the data state of a closed file takes the memory of so many names */
};

#define CACHE_ENTRIES_MAX (1ull << 32)
#define CACHE_BYTES_MIN (16ull << 20)
#define DEFAULT_CACHE_BYTES_MIN (64ull << 20)
#define DEFAULT_CACHE_BYTES_MAX (16ull << 30)
#define RESERVE_BYTES_MAX (4ull << 30)
#define DIRTY_BYTES_MIN (1ull << 20)
#define DEFAULT_DIRTY_BYTES_MAX (1ull << 30)

struct message {
	char text[2 * PATH_MAX];
};

CFS_PRINTF(3, 4)
static int fail(struct message *why, int rc, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(why->text, sizeof(why->text), format, args);
	va_end(args);
	return rc;
}

static int report(int rc, const struct message *why, char *error, size_t error_size)
{
	if (rc && error && error_size)
		snprintf(error, error_size, "%s", why->text[0] ? why->text : strerror(-rc));
	return rc;
}

/* ---- connecting ---- */

static int import_config(struct claudefs *fs, struct claudefs_config *config,
			 const struct claudefs_config *given, struct message *why)
{
	int rc = cfs_abi_import(config, sizeof(*config), given,
				CFS_ABI_SIZE_THROUGH(struct claudefs_config, upcalls));

	if (!rc && config->upcalls)
		rc = cfs_abi_import(&fs->upcalls, sizeof(fs->upcalls), config->upcalls,
				    CFS_ABI_SIZE_THROUGH(struct claudefs_upcalls,
							 invalidate_inode));
	if (rc == -E2BIG || fs->upcalls.reserved)
		return fail(why, -E2BIG, "the configuration needs a newer libclaudefs");
	if (rc)
		return fail(why, rc, "struct_size of the configuration or its upcalls is not set");
	if (config->cache_bytes && config->cache_bytes < CACHE_BYTES_MIN)
		return fail(why, -EINVAL, "cache_bytes must be at least 16 MiB");
	if (!config->cache_entries)
		config->cache_entries = CACHE_ENTRIES;
	if (config->cache_entries < CACHE_ENTRIES_MIN || config->cache_entries > CACHE_ENTRIES_MAX)
		return fail(why, -EINVAL, "cache_entries must be from 256 to 2^32");
	if (config->flags & ~(CLAUDEFS_CONNECT_READ_ONLY | CLAUDEFS_CONNECT_SHORT_LEASE |
			      CLAUDEFS_CONNECT_DIRECT_READS | CLAUDEFS_CONNECT_PROXY_LOCKS))
		return fail(why, -EINVAL, "flags has a flag that this libclaudefs lacks");
	fs->read_only = config->flags & CLAUDEFS_CONNECT_READ_ONLY;
	fs->short_lease = fs->read_only || (config->flags & CLAUDEFS_CONNECT_SHORT_LEASE);
	fs->direct_reads = config->flags & CLAUDEFS_CONNECT_DIRECT_READS;
	fs->proxy_locks = config->flags & CLAUDEFS_CONNECT_PROXY_LOCKS;
	return 0;
}

static int import_link(const struct claudefs_config *config, struct cfs_link_opts *link,
		       struct message *why)
{
	static const enum cfs_transport_choice transports[] = {
		[CLAUDEFS_TRANSPORT_AUTO] = CFS_TRANSPORT_AUTO,
		[CLAUDEFS_TRANSPORT_TCP] = CFS_TRANSPORT_TCP,
		[CLAUDEFS_TRANSPORT_RDMA] = CFS_TRANSPORT_RDMA,
	};

	if (config->transport >= CFS_ARRAY_SIZE(transports))
		return fail(why, -EINVAL, "transport must be a CLAUDEFS_TRANSPORT_* value");
	if (config->net_flags & ~(CLAUDEFS_NET_NO_KTLS | CLAUDEFS_NET_NO_ZEROCOPY |
				  CLAUDEFS_NET_MPTCP | CLAUDEFS_NET_NO_LOCAL_READS))
		return fail(why, -EINVAL, "net_flags has a flag that this libclaudefs lacks");
	/* RDMA devices and registered memory are process-wide, and do not survive a fork. */
	link->transport =
		cfs_process_fork_depth() ? CFS_TRANSPORT_TCP : transports[config->transport];
	link->no_ktls = config->net_flags & CLAUDEFS_NET_NO_KTLS;
	link->no_zero_copy = config->net_flags & CLAUDEFS_NET_NO_ZEROCOPY;
	link->mptcp = config->net_flags & CLAUDEFS_NET_MPTCP;
	return 0;
}

/* Returns the number of servers. */
static int parse_servers(struct claudefs *fs, const char *list, struct message *why)
{
	if (!list)
		return fail(why, -EINVAL, "no servers are configured");
	for (int n = 0; n < CFS_LIB_SERVERS_MAX; n++) {
		const size_t len = strcspn(list, ",");
		char word[sizeof(fs->addresses[0])] = "";

		memcpy(word, list, cfs_min(len, sizeof(word) - 1));
		if (!len || len >= sizeof(word) || strpbrk(word, "/ \t\n") ||
		    cfs_addr_full(word, fs->addresses[n], sizeof(fs->addresses[n])))
			return fail(why, -EINVAL, "server %d of the list is not HOST[:PORT]",
				    n + 1);
		fs->servers[n] = fs->addresses[n];
		if (!list[len])
			return n + 1;
		list += len + 1;
	}
	return fail(why, -EINVAL, "more than %d servers are configured", CFS_LIB_SERVERS_MAX);
}

static int create_client(struct claudefs *fs, const struct claudefs_config *config,
			 struct message *why)
{
	const struct cfs_fs_params params = { .front = &cfs_lib_front, .gate = &fs->gate };
	const int n_servers = parse_servers(fs, config->servers, why);
	char host[64] = "", name[CFS_NAME_MAX + 1];
	struct cfs_client_opts opts = {
		.servers = fs->servers,
		.n_servers = (unsigned)n_servers,
		.name = config->name ? config->name : name,
		.job = config->job,
		.softerr = config->timeout_ms,
		.timeo_ms = config->timeout_ms,
		.delay_given = config->writeback_ms,
		.umount_timeo_ms = config->disconnect_ms ? config->disconnect_ms : DISCONNECT_MS,
		.cache_entries = config->cache_entries,
		.guest = true,
		.no_locklease = fs->proxy_locks, /* The servers must know each lock. */
		.gateway = fs->proxy_locks,
	};
	int rc = n_servers < 0 ? n_servers : import_link(config, &opts.link, why);

	if (!rc)
		rc = cfs_acl_cache_create(&fs->acls);
	if (!rc && fs->upcalls.store)
		rc = cfs_stored_create(config->cache_entries, &fs->stored);
	if (!rc && config->tls_dir)
		rc = cfs_creds_open(config->tls_dir, CFS_CERT_CLIENT, why->text, &fs->creds);
	if (rc)
		return rc;
	if (fs->creds)
		cfs_identity_check_key(config->tls_dir, fs->creds);
	gethostname(host, sizeof(host) - 1);
	snprintf(name, sizeof(name), "%s:%.160s[%u]", host, program_invocation_short_name, fs->pid);
	opts.link.creds = fs->creds;
	rc = cfs_fs_assemble(&opts, &params, &fs->c);
	if (rc)
		return rc;
	fs->c->short_lease = fs->short_lease;
	return cfs_jobs_create_with(fs->c, CFS_DETACHED_MAX, &fs->detached);
}

static int start_session(struct claudefs *fs, struct claudefs_cancel *cancel, struct message *why)
{
	const struct claudefs_caller caller = { .struct_size = sizeof(caller), .cancel = cancel };
	struct cfs_lib_call call;
	int rc = cfs_lib_begin(&call, fs, &caller);

	if (rc)
		return rc;
	rc = cfs_fs_start(fs->c, why->text, sizeof(why->text));
	cfs_lib_end(&call);
	cfs_lib_quiesce(fs);
	return rc;
}

/* Returns the descriptor of a temporary directory, or 0 for the @given one or none. */
static int make_cache_dir(struct claudefs *fs, const char *given, struct message *why)
{
	int rc;

	if (!given) {
		cfs_temp_cache_sweep();
		rc = cfs_temp_cache_create(fs->cache_dir);
		fs->temporary_cache_dir = rc > 0;
		if (rc < 0 && rc != -EMFILE) {
			fs->cache_dir[0] = 0;
			return 0;
		}
	} else if ((!mkdir(given, 0700) || errno == EEXIST) && realpath(given, fs->cache_dir)) {
		rc = cfs_cache_dir_choose(fs->cache_dir, fs->cache_dir);
	} else {
		rc = -errno;
	}
	if (rc >= 0)
		return rc;
	return fail(why, rc, "cannot create the cache directory %s: %s",
		    given ? given : fs->cache_dir, strerror(-rc));
}

static uint64_t default_cache_bytes(const char *dir)
{
	uint64_t bytes = DEFAULT_CACHE_BYTES_MAX;
	struct statvfs sv;

	if (!statvfs(dir, &sv))
		bytes = cfs_min(bytes, (uint64_t)sv.f_bavail * sv.f_frsize / 2);
	return cfs_max(bytes, DEFAULT_CACHE_BYTES_MIN);
}

/* What the caches of all processes together leave free in a temporary directory. */
static uint64_t reserve_bytes(const char *dir)
{
	struct statvfs sv;

	return statvfs(dir, &sv) ?
		       0 :
		       cfs_min((uint64_t)sv.f_blocks * sv.f_frsize / 4, RESERVE_BYTES_MAX);
}

static int start_data(struct claudefs *fs, const struct claudefs_config *config,
		      struct message *why)
{
	struct cfs_data_params params = {
		.cachedir = fs->cache_dir,
		.sizing = &fs->c->sizing,
		.detach = &cfs_cancel_detach_ops,
		.cache_bytes = config->cache_bytes,
		.dirty_bytes = config->dirty_bytes,
		.flush_ms = config->writeback_ms ? config->writeback_ms : WRITEBACK_MS,
		.inodes = config->cache_entries / ENTRIES_PER_FILE,
		.inval_pages = fs->upcalls.invalidate_inode ? cfs_lib_inval_data : NULL,
		.local_reads = !geteuid() && !(config->net_flags & CLAUDEFS_NET_NO_LOCAL_READS),
		.path = cfs_client_path,
		.dirtied = cfs_client_path_written,
		.arg = fs->c,
	};
	int rc = make_cache_dir(fs, config->cache_dir, why);

	if (rc < 0)
		return rc;
	params.cache_fd = rc;
	if (fs->temporary_cache_dir)
		params.reserve_bytes = reserve_bytes(fs->cache_dir);
	if (!params.cache_bytes)
		params.cache_bytes = default_cache_bytes(fs->cache_dir);
	if (!params.dirty_bytes)
		params.dirty_bytes = cfs_min(DEFAULT_DIRTY_BYTES_MAX, params.cache_bytes / 4);
	if (params.dirty_bytes < DIRTY_BYTES_MIN || params.dirty_bytes > params.cache_bytes) {
		if (params.cache_fd)
			close(params.cache_fd);
		return fail(why, -EINVAL, "dirty_bytes must be from 1 MiB to the cache size");
	}
	rc = cfs_data_start(fs->c, &params);
	if (rc == -EMFILE)
		return fail(why, rc, "this process has too many open files");
	if (rc)
		return fail(why, rc, "cache directory %s: %s", fs->cache_dir,
			    rc == -EBUSY ? "another client uses it" : strerror(-rc));
	__atomic_store_n(&fs->c->data_started, true, __ATOMIC_RELEASE);
	return 0;
}

/* The data path must have stopped, or never started. */
static void destroy(struct claudefs *fs)
{
	cfs_jobs_destroy(fs->detached);
	if (fs->c) {
		cfs_fs_stop(fs->c);
		cfs_data_free(fs->c);
		cfs_fs_destroy(fs->c);
	}
	cfs_creds_close(fs->creds);
	cfs_acl_cache_destroy(fs->acls);
	cfs_stored_destroy(fs->stored);
	if (fs->temporary_cache_dir) {
		rmdir(fs->cache_dir); /* fails if it holds recovered data */
		cfs_temp_cache_sweep();
	}
	pthread_cond_destroy(&fs->inode_unlocked);
	pthread_mutex_destroy(&fs->lock);
	free(fs);
	cfs_process_remove_connection();
}

static int enter_root(struct claudefs *fs, const struct claudefs_config *config,
		      struct message *why)
{
	struct claudefs_caller caller = { .uid = 0 };
	struct claudefs_attr attr;
	char shown[PATH_MAX];
	int rc = config->root_caller ? cfs_lib_import_caller(&caller, config->root_caller) : 0;

	caller.struct_size = sizeof(caller);
	caller.cancel = config->cancel;
	if (!rc)
		rc = claudefs_walk(fs, &caller, CLAUDEFS_ROOT_INO, config->root, 0, &attr);
	if (!rc && S_ISDIR(attr.mode)) {
		fs->root = attr.ino;
		return 0;
	}
	rc = rc ? rc : -ENOTDIR;
	cfs_escape(config->root, shown, sizeof(shown));
	return fail(why, rc, "cannot use %s as the root: %s", shown, strerror(-rc));
}

int claudefs_connect(const struct claudefs_config *given, char *error, size_t error_size,
		     struct claudefs **ret_fs)
{
	struct message why = { .text = "" };
	struct claudefs_config config;
	struct claudefs *fs;
	int rc;

	if (cfs_upcall_running())
		return report(-EDEADLK, &why, error, error_size);
	fs = calloc(1, sizeof(*fs));
	if (!fs)
		return report(-ENOMEM, &why, error, error_size);
	cfs_process_add_connection();
	fs->pid = (uint32_t)getpid();
	fs->fork_depth = cfs_process_fork_depth();
	fs->root = CFS_INO_ROOT;
	pthread_mutex_init(&fs->lock, NULL);
	cfs_cond_init(&fs->inode_unlocked);
	cfs_list_init(&fs->inode_lockers);
	rc = import_config(fs, &config, given, &why);
	if (!rc)
		rc = create_client(fs, &config, &why);
	if (!rc)
		rc = start_session(fs, config.cancel, &why);
	if (!rc)
		rc = start_data(fs, &config, &why);
	if (rc) {
		destroy(fs);
		return report(cfs_tls_is_refusal(rc) ? -EKEYREJECTED : rc, &why, error, error_size);
	}
	cfs_thread_drop(fs->c); /* this thread may end, or outlive the connection */
	rc = config.root ? enter_root(fs, &config, &why) : 0;
	if (rc)
		claudefs_disconnect(fs, NULL, 0);
	else
		*ret_fs = fs;
	return report(rc, &why, error, error_size);
}

/* ---- disconnecting ---- */

/* Makes the requests of a disconnect fail if they outlast its timeout. */
struct watchdog {
	struct cfs_client *c;
	pthread_mutex_t lock;
	pthread_cond_t cond;
	bool done;
};

static void abort_requests(struct cfs_client *c)
{
	__atomic_store_n(&c->stopping, true, __ATOMIC_SEQ_CST);
}

static void *watchdog_main(void *arg)
{
	struct watchdog *dog = arg;
	const struct timespec until = cfs_cond_after(dog->c->o.umount_timeo_ms);

	pthread_mutex_lock(&dog->lock);
	while (!dog->done && cfs_cond_wait(&dog->cond, &dog->lock, &until))
		;
	if (!dog->done)
		abort_requests(dog->c);
	pthread_mutex_unlock(&dog->lock);
	return NULL;
}

struct unstored {
	unsigned n_dirty, n_lost, n_saved;
	char path[PATH_MAX]; /* of a lost file if there is one */
};

static void count_unstored(void *arg, const struct cfs_unstored *file)
{
	struct unstored *unstored = arg;

	if (!unstored->n_lost)
		cfs_escape(file->path, unstored->path, sizeof(unstored->path));
	unstored->n_lost += file->lost;
	unstored->n_saved += file->saved;
	unstored->n_dirty += !file->lost;
}

static int stop_data(struct claudefs *fs, struct message *why)
{
	struct unstored unstored = { .n_lost = 0 };
	struct cfs_client *c = fs->c;
	int rc;

	cfs_jobs_stop(fs->detached);
	cfs_fh_close_all(c);
	cfs_session_rest(c);
	cfs_data_unstored(c, count_unstored, &unstored);
	rc = cfs_data_stop(
		c, __atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE) ? 0 : c->o.umount_timeo_ms);
	__atomic_store_n(&c->data_started, false, __ATOMIC_RELEASE);
	if (!rc && !unstored.n_lost)
		return 0;
	if (!unstored.n_saved && !cfs_data_saved_files(c))
		return fail(why, -EIO, "data of %u file(s) was not stored, including %s",
			    unstored.n_lost + (rc ? unstored.n_dirty : 0), unstored.path);
	return fail(why, -EIO, "data of %u file(s) was not stored, including %s: see %s/recovered",
		    unstored.n_lost + (rc ? unstored.n_dirty : 0), unstored.path, fs->cache_dir);
}

static int stop_data_in_time(struct claudefs *fs, struct message *why)
{
	struct watchdog dog = { .c = fs->c, .lock = PTHREAD_MUTEX_INITIALIZER };
	pthread_t thread;
	bool watched;
	int rc;

	cfs_cond_init(&dog.cond);
	watched = cfs_fs_drain(fs->c) && !pthread_create(&thread, NULL, watchdog_main, &dog);
	if (!watched)
		abort_requests(fs->c);
	rc = stop_data(fs, why);
	pthread_mutex_lock(&dog.lock);
	dog.done = true;
	pthread_cond_signal(&dog.cond);
	pthread_mutex_unlock(&dog.lock);
	if (watched)
		pthread_join(thread, NULL);
	pthread_cond_destroy(&dog.cond);
	return rc;
}

void claudefs_get_info(struct claudefs *fs, struct claudefs_info *ret_info)
{
	*ret_info = (struct claudefs_info){ .loss_sequence = cfs_data_loss_seq(fs->c),
					    .lease_ms = __atomic_load_n(&fs->c->lease_ms,
									__ATOMIC_SEQ_CST) };
	ret_info->features |= CLAUDEFS_FEATURE_SINGLE_WRITERS;
	memcpy(ret_info->cluster_id, fs->c->cluster, sizeof(ret_info->cluster_id));
}

int claudefs_disconnect(struct claudefs *fs, char *error, size_t error_size)
{
	struct message why = { .text = "" };
	int rc;

	if (!fs)
		return 0;
	if (cfs_lib_is_inherited(fs))
		return report(fail(&why, -ENOTCONN, "the connection belongs to process %u",
				   fs->pid),
			      &why, error, error_size);
	rc = cfs_upcall_running() ? -EDEADLK : cfs_lib_quiesce(fs);
	if (rc) {
		fail(&why, rc, "cannot disconnect while a call is in progress");
	} else {
		rc = stop_data_in_time(fs, &why);
		destroy(fs);
	}
	return report(rc, &why, error, error_size);
}
