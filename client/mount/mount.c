// SPDX-License-Identifier: MIT
/*
 * mount.c - from options to a mount that answers, and back: start and end of everything in order.
 *
 * The main thread starts the parts, tells whoever waits that the mount answers, and sleeps until the kernel ends the
 * connection (umount) or a signal comes (lazy unmount). Then all data is flushed, unless write-back stalls, and the session closed.
 */
#define FUSE_USE_VERSION FUSE_MAKE_VERSION(3, 18)
#include "client/cache/numbering.h"
#include "client/fs/ahead/prefetch.h"
#include "client/fs/atime/queue.h"
#include "client/fs/fs.h"
#include "client/mount/atime_state.h"
#include "client/mount/mount_i.h"

#include "base/cond.h"
#include "base/escape.h"
#include "base/heap.h"
#include "base/log.h"
#include "base/manager.h"
#include "base/obstacle.h"
#include "base/stdnull.h"
#include "client/bpf/accel.h"
#include "client/bpf/bpf_maps.h"
#include "client/bpf/state.h"
#include "client/core/client.h"
#include "client/core/fhtab.h"
#include "client/core/path.h"
#include "client/core/persist.h"
#include "client/data/cachefile/cache_dir.h"
#include "crypt/luks.h"
#include "client/data/data.h"
#include "client/data/data_sync.h"
#include "client/data/cachefile/file_crcs.h"
#include "client/fs/parts.h"
#include "client/fuse/ops/fuse_fh.h"
#include "client/fuse/ops/fuse_ops.h"
#include "client/fuse/ops/fuse_sync.h"
#include "client/fuse/entries/inherited.h"
#include "client/fuse/kernel.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/caller/task.h"
#include "client/fuse/caller/task_wait.h"
#include "client/fuse/snapshot/frozen.h"
#include "client/mount/assemble.h"
#include "client/mount/attach/subdir.h"
#include "client/mount/attach/writer.h"
#include "client/mount/attach/unattached.h"
#include "client/mount/attach/utab.h"
#include "client/mount/backing_ops.h"
#include "client/mount/cache_place.h"
#include "client/mount/control/control.h"
#include "client/mount/drain.h"
#include "client/mount/fuseblk.h"
#include "client/mount/gates.h"
#include "client/mount/holder.h"
#include "client/mount/kernel_mount.h"
#include "client/mount/metrics.h"
#include "client/mount/observe.h"
#include "client/mount/periodic.h"
#include "client/mount/own_root.h"
#include "client/mount/probe/folio_probe.h"
#include "client/mount/snapshot/reclaim_guard.h"
#include "client/mount/snapshot/snapshot_root.h"
#include "client/mount/state.h"
#include "client/mount/takeover.h"
#include "client/mount/tiers.h"
#include "client/mount/watch.h"
#include "client/transport/state.h"
#include "client/transport/transport.h"

#include <errno.h>
#include <fuse3/fuse_lowlevel.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define INIT_MS		30000u
#define END_MS		30000u		/* for flushing at the end */
#define COPY_MS		1000u		/* for the kernel to end a connection that nothing uses */
#define FLUSH_MS	5000u		/* dirty data is written back after this */
#define DIRTY_MAX	(1ull << 30)
#define DATA_ENTRIES	4u		/* what is known of a closed file's data takes as much memory as so many names */
#define FDS_MAX		65536u
#define MAP_RETRY_MS	500
#define PREVIOUS_MS	10000u		/* for the previous client to release a resource */
#define TAKEOVER_MS	2000u		/* the same in a takeover, which goes on without it */
#define PREVIOUS_POLL_MS 20
#define QUIESCE_MS	500u		/* for requests in progress at an upgrade, which may depend on unread ones */
#define LEAVE_MS	5000u		/* for the NFS server's writes after that */

struct mounted {
	const struct cfs_mount_opts *o;
	struct cfs_mount_opts frozen_opts;	/* what `o` points to if the mount is to be frozen */
	struct cfs_attr frozen_root;	/* its root then; otherwise zeros */
	struct cfs_client *c;
	struct cfs_creds *creds;	/* NULL: in the clear */
	struct cfs_persist *persist;	/* c's, or NULL */
	struct cfs_watch watch;		/* where there is no holder */
	const char *servers[CFS_MOUNT_SERVERS_MAX];
	char name[CFS_NAME_MAX + 1];
	char cachedir[PATH_MAX];
	bool own_cachedir;		/* made by us: removed at the end */
	uint32_t connection;		/* cfs_mount_connection(); 0: not mounted */
	struct cfs_unattached unattached;
	struct cfs_drain drain;
	int signal_fd;
	char err[512];
};

/* what libfuse says is an error of ours to report; in the foreground with debug it goes to the log as well */
static char fuse_said[256];

static void fuse_log_fn(enum fuse_log_level level, const char *fmt, va_list ap)
{
	char line[256];
	size_t n;

	vsnprintf(line, sizeof(line), fmt, ap);
	n = strlen(line);
	while (n && (line[n - 1] == '\n' || line[n - 1] == ' '))
		line[--n] = 0;
	if (level <= FUSE_LOG_ERR)
		snprintf(fuse_said, sizeof(fuse_said), "%s", strncmp(line, "fuse: ", 6) ? line : line + 6);
	if (level <= FUSE_LOG_WARNING)
		cfs_warn("libfuse: %s", line);
	else
		cfs_debug("libfuse: %s", line);
}

CFS_PRINTF(3, 4)
static int fail(struct mounted *m, int rc, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(m->err, sizeof(m->err), fmt, ap);
	va_end(ap);
	return rc;
}

/* ---- the parts ---------------------------------------------------------------------------- */
static int open_creds(struct mounted *m)
{
	const struct cfs_mount_opts *o = m->o;
	size_t n = strlen(o->mountpoint);
	char real[PATH_MAX];

	if (!o->tls[0])
		return 0;
	/* they are read for each connection, which would wait for itself */
	if (realpath(o->tls, real) && !strncmp(real, o->mountpoint, n) && (!real[n] || real[n] == '/'))
		return fail(m, -EINVAL, "option 'tls=%s': the mount would hide this directory", o->tls);
	return cfs_creds_open(o->tls, CFS_CERT_CLIENT, m->err, &m->creds);
}

static int make_client(struct mounted *m)
{
	const struct cfs_mount_opts *o = m->o;
	struct cfs_client_opts co = {
		.servers = m->servers, .n_servers = o->n_servers, .name = m->name, .softerr = o->softerr,
		.timeo_ms = o->timeo_s * 1000, .cache_none = o->cache == CFS_CACHE_NONE, .cache_cto = o->cache == CFS_CACHE_CTO,
		.local_flock = o->local_lock & CFS_LOCAL_FLOCK,
		.local_posix = o->local_lock & CFS_LOCAL_POSIX,
		.no_through = o->no_through, .no_locklease = o->no_locklease, .writer_token = o->writer_token,
		.flush_on_close = o->flush_on_close, .umount_timeo_ms = o->umount_timeo_s * 1000,
		.delay_given = o->writeback_delay_s, .nowsync = o->nowsync,
		.volume_nowsync = !o->nowsync && !cfs_mount_durable_option(o),
		.noatime = o->atime == CFS_MOUNT_NOATIME,
		.cache_entries = o->cache_entries, .bpf = o->bpf != CFS_TIER_WANT_OFF,
	};
	const enum cfs_tier_want want[CFS_TIERS] = {
		[CFS_TIER_URING] = o->uring, [CFS_TIER_PASSTHROUGH] = o->passthrough, [CFS_TIER_BPF] = o->bpf,
		[CFS_TIER_PERSIST] = m->persist ? o->persist : CFS_TIER_WANT_OFF,
	};
	enum cfs_tier_want wanted[CFS_TIERS];
	char host[64] = "";
	int rc;

	for (unsigned i = 0; i < o->n_servers; i++)
		m->servers[i] = o->servers[i];
	gethostname(host, sizeof(host) - 1);
	snprintf(m->name, sizeof(m->name), "%s:%.180s", host, o->mountpoint);
	rc = open_creds(m);
	if (rc)
		return rc;
	co.link = o->link;
	co.link.creds = m->creds;
	rc = cfs_client_create(&co, &m->c);
	if (!rc) /* with hidepid, /proc hides the processes of other users */
		m->c->sees_callers = cfs_task_proc_is_own() && (!o->allow_other || !access("/proc/1/status", R_OK));
	if (rc)
		return fail(m, rc, "out of memory");
	memcpy(wanted, want, sizeof(wanted));
	if (m->persist)	/* requests in rings die with their process; backing files are known to nobody after it */
		wanted[CFS_TIER_URING] = wanted[CFS_TIER_PASSTHROUGH] = CFS_TIER_WANT_OFF;
	cfs_tiers_init(m->c, cfs_all_tiers, wanted);
	m->c->persist = m->persist;
	if (m->persist)
		m->c->oid_seq = &m->persist->head->oid_seq;
	return 0;
}

static void inval_pages(void *arg, uint64_t ino, int64_t off, int64_t len)
{
	cfs_notify_pages(arg, ino, off, len);
}

static void ahead(void *arg, uint64_t ino)
{
	cfs_accel_ahead(arg, ino);
}

static void changing(void *arg, uint64_t ino, bool begin)
{
	if (begin)
		cfs_busy_begin(arg, ino);
	else
		cfs_busy_end(arg, ino);
}

static void adopt_opens(void *arg, uint64_t ino)
{
	(void)cfs_inode_is_open(arg, ino);
}

static void fill_maps(struct cfs_client *c)
{
	int rc = cfs_accel_fill(c);

	if (!rc)
		cfs_accel_take_fusectl(c, cfs_watch_open_fusectl(c->kernel->device));
	/* a directory that would push everything else out of the maps is not worth fetching */
	if (!rc)
		cfs_prefetch_allow_whole(c,
			cfs_bpf_maps_max_entries(c->bpf->maps, CFS_BPF_NAMES) / 2);
	else
		cfs_warn("BPF: the maps cannot be filled: %s", strerror(-rc));
}

/* *ret_fd is set if the directory has no name of its own */
static int make_cachedir(struct mounted *m, int *ret_fd)
{
	int rc;

	if (m->c->takeover) {
		snprintf(m->cachedir, sizeof(m->cachedir), "%s", m->persist->head->cachedir);
		m->own_cachedir = m->persist->head->own_cachedir;
		return 0;
	}
	if (m->o->cachedir[0]) {
		snprintf(m->cachedir, sizeof(m->cachedir), "%s", m->o->cachedir);
		if (mkdir(m->cachedir, 0700) && errno != EEXIST)
			return fail(m, -errno, "cannot make %s: %s", m->cachedir, strerror(errno));
		rc = cfs_cache_dir_choose(m->o->cachedir, m->cachedir);
		return !rc ? 0 : fail(m, rc, "cache directory %s: %s", m->o->cachedir,
				      rc == -EACCES ? "it is shared, and no private subdirectory can be used; name another one" : strerror(-rc));
	}
	rc = cfs_cache_place_create(m->cachedir);
	if (rc < 0)
		return fail(m, rc, "cannot make a cache directory in %s: %s; name another one with -o cachedir", m->cachedir, strerror(-rc));
	m->own_cachedir = !rc;
	*ret_fd = rc;
	return 0;
}

/* A directory without a name is a private tmpfs. A takeover keeps the directory that was checked. */
static int check_cache_encryption(struct mounted *m, int unnamed_fd)
{
	if (m->o->encryption != CFS_ENCRYPTION_REQUIRED || m->c->takeover || unnamed_fd ||
	    cfs_protection_of(m->cachedir) != CFS_PROTECTION_NONE)
		return 0;
	return fail(m, -EPERM,
		    "cache directory %s " CFS_TEXT_NOT_ON_LUKS
		    "; name one on LUKS2 or tmpfs with -o cachedir", m->cachedir);
}

/*
 * umount(2) returns before the client has exited, so the next mount can find a resource still taken. Pauses before
 * retry number @attempt; false when the time is up.
 */
static bool await_previous(const struct mounted *m, const char *resource, unsigned attempt)
{
	if (attempt * PREVIOUS_POLL_MS >= (m->c->takeover ? TAKEOVER_MS : PREVIOUS_MS))
		return false;
	if (!attempt)
		cfs_info("waiting for %s, which another process holds", resource);
	poll(NULL, 0, PREVIOUS_POLL_MS);
	return true;
}

static int start_data(struct mounted *m)
{
	struct cfs_data_params p = { .cachedir = m->cachedir, .cache_fd = m->c->takeover ? m->persist->cache_fd : 0,
				     .inherited = m->c->takeover != NULL,
				     .large_folios = cfs_folios_may_be_large(),
				     .dirty_bytes = m->o->dirty_bytes,
				     .flush_ms = m->o->writeback_delay_s ? m->o->writeback_delay_s * 1000 : FLUSH_MS,
				     .inodes = m->o->cache_entries / DATA_ENTRIES,
				     .inval_pages = inval_pages, .is_blocked = cfs_task_is_blocked, .were_starved = cfs_tasks_were_starved,
				     .ahead = ahead, .changing = changing, .arg = m->c,
				     .opens = &m->c->opens, .adopt_opens = adopt_opens,
				     .path = cfs_client_path, .dirtied = cfs_client_path_written,
				     .gates = m->persist ? NULL : &cfs_gates_ops,
				     .backing = m->persist || m->o->passthrough == CFS_TIER_WANT_OFF ? NULL : &cfs_backing_ops,
				     .cluster = m->c->cluster, .keep_cache = m->o->cachedir[0] && !m->o->no_keep_cache,
				     .cto = m->o->cache == CFS_CACHE_CTO, .sync = m->o->sync, .file_crcs = m->o->tls[0] || m->o->link.no_zero_copy ? NULL : cfs_file_crcs,
				     .local_reads = !geteuid() && !m->o->no_local_reads,
				     .pass_min = m->o->pass_min, .pass_max = m->o->pass_max,
				     .takeover = m->persist ? &cfs_persist_data_ops : NULL };
	int rc = make_cachedir(m, &p.cache_fd) ?: check_cache_encryption(m, p.cache_fd);

	if (rc)
		return rc;
	if (m->persist && !m->c->takeover) {
		snprintf(m->persist->head->cachedir, sizeof(m->persist->head->cachedir), "%s", m->cachedir);
		m->persist->head->own_cachedir = m->own_cachedir;
	}
	p.cache_bytes = cfs_cache_place_limit(m->cachedir, p.cache_fd, m->o->cache_bytes);
	if (!p.dirty_bytes)
		p.dirty_bytes = cfs_min(DIRTY_MAX, p.cache_bytes / 4);
	rc = cfs_data_start(m->c, &p);
	for (unsigned i = 0; rc == -EBUSY && !p.cache_fd && await_previous(m, "cache directory", i); i++)
		rc = cfs_data_start(m->c, &p);
	if (rc)
		return fail(m, rc, "cache directory %s: %s", m->cachedir, rc != -EBUSY ? strerror(-rc) :
			    "another mount uses it, perhaps one that was unmounted here and not yet in some container; name another one");
	__atomic_store_n(&m->c->data_started, true, __ATOMIC_RELEASE);
	return 0;
}

/* a word for libfuse's option parser: commas and backslashes are its own */
static void append_escaped(char *out, size_t len, const char *text)
{
	size_t n = strlen(out);

	for (; *text && n + 3 < len; text++) {
		if (*text == ',' || *text == '\\')
			out[n++] = '\\';
		out[n++] = *text;
	}
	out[n] = 0;
}

static int new_session(struct mounted *m)
{
	const struct cfs_mount_opts *o = m->o;
	char text[8192] = "default_permissions,subtype=claudefs,fsname=";
	char contexts[sizeof(o->contexts)], *at = contexts, *word;
	char *argv[] = { (char *)"claudefs", (char *)"-o", text, NULL };
	struct fuse_args args = FUSE_ARGS_INIT(3, argv);
	struct fuse_lowlevel_ops ops;
	struct cfs_client *c = m->c;

	/* `mount -a` knows by the very words of fstab that it is mounted already */
	append_escaped(text, sizeof(text), o->source);
#define ADD(word) strncat(text, "," word, sizeof(text) - strlen(text) - 1)
	if (o->allow_other)
		ADD("allow_other");
	if (o->ro)
		ADD("ro");
	if (!geteuid() && !o->nosuid)
		ADD("suid");
	if (!geteuid() && !o->nodev)
		ADD("dev");
	if (o->noexec)
		ADD("noexec");
	if (o->sync)
		ADD("sync");
	if (o->dirsync)
		ADD("dirsync");
	if (o->nosymfollow)
		ADD("nosymfollow");
	ADD("noatime");
	strcpy(contexts, o->contexts);
	while ((word = cfs_mount_next_option(&at))) {
		if (*word)
			ADD("");
		append_escaped(text, sizeof(text), word);
	}
#undef ADD
	fuse_set_log_func(fuse_log_fn);
	cfs_fuse_ops(&ops);
	c->kernel->se = fuse_session_new(&args, &ops, sizeof(ops), c);
	fuse_opt_free_args(&args);
	if (!c->kernel->se)
		return fail(m, -EINVAL, "libfuse refuses the options: %s", fuse_said);
	fuse_said[0] = 0;
	return 0;
}

static int start_transport(struct mounted *m, int fd)
{
	struct cfs_client *c = m->c;
	const int rc = cfs_transport_create(c, fd, m->o->workers_max, &c->requests->transport);

	return rc ? rc : cfs_transport_start(c->requests->transport);
}

/* With io_uring the kernel would hold its request until the rings exist, which is after mount(2) */
static int serve_early(void *arg, int fd)
{
	struct mounted *m = arg;

	if (m->o->uring == CFS_TIER_WANT_ON)
		return fail(m, -EOPNOTSUPP, "option 'uring=on': the SELinux policy reads a label during the mount");
	cfs_info("the SELinux policy reads a label during the mount: uring is off");
	m->c->tiers.t[CFS_TIER_URING].want = CFS_TIER_WANT_OFF;
	return start_transport(m, fd);
}

/* libfuse says nothing if fusermount3 failed, which has printed its own message */
static int fail_to_mount(struct mounted *m)
{
	const char *why = fuse_said[0] ? fuse_said : strerror(errno);
	const char *obstacle = !fuse_said[0] || strstr(why, strerror(EACCES)) ? cfs_mount_obstacle() : NULL;

	return fail(m, -EIO, "cannot mount at %s: %s%s%s", m->o->mountpoint, why, obstacle ? "; " : "", obstacle ?: "");
}

static int mount_session(void *arg)
{
	struct mounted *m = arg;

	return fuse_session_mount(m->c->kernel->se, m->o->mountpoint) ? fail_to_mount(m) : 0;
}

/* A subdirectory is no FUSE root anyway, and SELinux gives rootcontext only to the FUSE root. */
static void choose_root(struct mounted *m)
{
	int rc;

	if (geteuid() || m->o->subdir[0] || strstr(m->o->contexts, "rootcontext="))
		return;
	rc = cfs_unattached_probe(&m->unattached, m->o->mountpoint);
	if (rc)
		cfs_info("path walks will be slower, because mounts cannot be moved here: %s",
			 strerror(-rc));
	else
		cfs_root_set_state(m->c, CFS_ROOT_UNATTACHED);
}

static int show_root(struct mounted *m)
{
	int rc = cfs_unattached_descend(&m->unattached);

	cfs_root_set_state(m->c, CFS_ROOT_HIDDEN);
	if (!rc && m->o->netdev)
		cfs_utab_mark_netdev(m->o->source, m->o->mountpoint);
	if (!rc)
		rc = cfs_unattached_attach(&m->unattached);
	return rc ? fail(m, rc, "cannot mount at %s: %s", m->o->mountpoint, strerror(-rc)) : 0;
}

/* as fuseblk where that makes syncfs(2) durable. The /dev/fuse descriptor or -errno */
static int attach(struct mounted *m)
{
	const struct cfs_mount_opts *o = m->o;
	struct cfs_client *c = m->c;
	const struct cfs_fuseblk_early early = { serve_early, m };
	int fd = -1;

	choose_root(m);
	m->err[0] = 0;	/* serve_early() reports through it */
	c->fs->has_syncfs = o->syncfs != CFS_TIER_WANT_OFF && !cfs_fuseblk_mount(o, &early, &m->unattached, c->mount->syncfs_why, sizeof(c->mount->syncfs_why), &fd);
	if (c->fs->has_syncfs)
		return fd;
	if (m->err[0])
		return -EIO;
	if (c->requests->transport)
		return fail(m, -EIO, "%s: %s", o->mountpoint, c->mount->syncfs_why);
	if (o->syncfs == CFS_TIER_WANT_ON)
		return fail(m, -EOPNOTSUPP, "option 'syncfs=on': %s", c->mount->syncfs_why);
	if (o->syncfs == CFS_TIER_WANT_AUTO)
		cfs_info("syncfs(2) will not flush this mount: %s", c->mount->syncfs_why);
	return cfs_unattached_make(&m->unattached, mount_session, m) ?: fuse_session_fd(c->kernel->se);
}

/* unless the mount point shows something else by now */
static void detach(struct mounted *m, int flags)
{
	uint32_t there = 0;
	int rc = cfs_mount_connection(m->o->mountpoint, &there);

	if (!rc && there == m->connection)
		rc = cfs_mount_unmount(m->o->mountpoint, MNT_DETACH | flags);
	if (rc)
		cfs_warn("umount %s: %s", m->o->mountpoint, strerror(-rc));
	m->connection = 0;
}

static int mount_fuse(struct mounted *m)
{
	const struct cfs_mount_opts *o = m->o;
	struct cfs_client *c = m->c;
	int rc = new_session(m), fd = rc ? rc : attach(m);

	if (fd < 0)
		return fd;
	if (m->persist)
		m->persist->fuse_fd = fd;
	if (m->unattached.mountpoint)
		m->connection = m->unattached.connection;
	else
		rc = cfs_mount_connection(o->mountpoint, &m->connection);
	if (!rc && m->persist)
		*cfs_persist_connection(m->persist) = m->connection;
	__atomic_store_n(&c->kernel->device, m->connection, __ATOMIC_RELEASE);
	if (!rc && !c->requests->transport)
		rc = start_transport(m, fd);
	if (rc)
		return fail(m, rc, "cannot serve %s: %s", o->mountpoint, strerror(-rc));
	return 0;
}

static int wait_for_init(struct mounted *m)
{
	struct cfs_client *c = m->c;
	struct timespec until = cfs_cond_after(INIT_MS);
	bool left = true;

	pthread_mutex_lock(&c->lock);
	while (!c->requests->ready && left)
		left = cfs_cond_wait(&c->cond, &c->lock, &until);
	pthread_mutex_unlock(&c->lock);
	return !left ? fail(m, -ETIMEDOUT, "the kernel does not begin to use %s", m->o->mountpoint) : 0;
}

static int check_root(struct mounted *m)
{
	struct cfs_ino_req body = { .ino = cfs_cpu_to_le64(CFS_INO_ROOT) };
	struct iovec iov = { &body, sizeof(body) };
	struct cfs_attr_rep rep;
	struct cfs_call call = { .opcode = CFS_OP_GETATTR, .body = &iov, .n_body = 1, .rep = &rep, .rep_max = sizeof(rep),
				 .timeout_ms = INIT_MS };
	int rc;

	/* a server that has started anew waits a lease and a bit for the sessions of before (docs/internals/lease-protocol.md) */
	call.timeout_ms += m->c->lease_ms + m->c->lease_ms / 4;
	rc = cfs_call(m->c, &call);

	if (!rc && (call.rep_len != sizeof(rep) || !S_ISDIR(cfs_le32_to_cpu(rep.attr.mode))))
		rc = -EPROTO;
	if (rc)
		return fail(m, rc, "%s does not show its root directory: %s", m->servers[0],
			    strerror(rc < 0 ? -rc : rc < 512 ? rc : EIO));
	m->c->kernel->root_permissions = (struct cfs_root_permissions){
		.mode = cfs_le32_to_cpu(rep.attr.mode),
		.uid = cfs_le32_to_cpu(rep.attr.uid),
		.gid = cfs_le32_to_cpu(rep.attr.gid),
	};
	cfs_fs_statfs_prime(m->c);
	return 0;
}

/* who ends the connection when we are killed and cannot. The mount does without where it has to */
static void watch_connection(struct mounted *m)
{
	int rc;

	if (!m->watch.pid)	/* there is a holder, or it has been said */
		return;
	rc = cfs_watch_connection(&m->watch, m->connection);
	if (rc)
		cfs_warn("nobody can abort the kernel's connection if this process is killed: %s", strerror(-rc));
}

/* ---- the whole ------------------------------------------------------------------------------- */
/* cache files and connections need more than the usual 1024 */
static void raise_fd_limit(void)
{
	struct rlimit r;

	if (getrlimit(RLIMIT_NOFILE, &r) || r.rlim_cur >= FDS_MAX)
		return;
	r.rlim_cur = cfs_min(r.rlim_max, (rlim_t)FDS_MAX);
	if (setrlimit(RLIMIT_NOFILE, &r))
		cfs_warn("no more than %llu files can be open: %s", (unsigned long long)r.rlim_cur, strerror(errno));
}

/* On a read-only superblock the kernel refuses to open for writing, and does not invalidate atime. */
static void prepare_frozen(struct mounted *m)
{
	m->c->mount->opens_why = cfs_snapshot_root_prepare(m->c, m->o, &m->frozen_root);
	if (m->c->mount->opens_why)
		return;
	m->frozen_opts = *m->o;
	m->frozen_opts.ro = true;
	m->o = &m->frozen_opts;
}

/* a mount that was not there */
static int begin(struct mounted *m)
{
	int rc = cfs_client_start(m->c, m->err, sizeof(m->err));
	char connection[16];

	if (!rc) {
		cfs_reach_survey(m->c);
		rc = start_data(m);
	}
	if (!rc && m->persist)
		cfs_takeover_share_hashes(m->c);
	if (!rc && (m->o->writer[0] || m->o->writer_token || m->o->writer_resumes))
		rc = cfs_mount_become_writer(m->c, m->o, m->err, sizeof(m->err));
	if (!rc && m->o->own_root)
		rc = cfs_mount_own_root(m->c, m->err, sizeof(m->err));
	if (!rc && m->o->subdir[0])
		prepare_frozen(m);
	if (!rc)
		rc = mount_fuse(m);
	if (!rc)
		rc = wait_for_init(m);
	if (!rc)
		watch_connection(m);
	if (!rc)
		rc = check_root(m);
	if (rc || !m->persist)
		return rc;
	if (!cfs_root_is_plain(m->c))
		m->persist->head->version |= CFS_PST_VERSION_HIDDEN_ROOT;
	snprintf(connection, sizeof(connection), "%u", m->connection);
	m->persist->head->life = m->persist->head->limited_life = 1;
	if (cfs_tier_ready(m->c, CFS_TIER_PERSIST))
		rc = cfs_holder_tell(m->persist->holder, CFS_HOLDER_CACHE, NULL, cfs_data_cachedir(m->c));
	if (!rc && cfs_tier_ready(m->c, CFS_TIER_PERSIST))
		rc = cfs_holder_tell(m->persist->holder, CFS_HOLDER_FD, connection, m->persist->fuse_fd);
	return rc ? fail(m, rc, "the holder has gone") : 0;
}

/* could we? Then wait until the one before has gone. Nothing outside of this process is touched before that */
static int await_turn(struct mounted *m)
{
	struct cfs_pst_head *h = m->persist->head;
	char text[CFS_HOLDER_TEXT_MAX] = "";
	int rc = new_session(m);

	if (!rc)
		rc = cfs_transport_create(m->c, m->persist->fuse_fd, m->o->workers_max, &m->c->requests->transport);
	if (rc)
		return fail(m, rc, "cannot serve %s: %s", m->o->mountpoint, strerror(-rc));
	rc = cfs_takeover_init(m->c, text, sizeof(text));
	if (rc) {
		cfs_holder_tell(m->persist->holder, CFS_HOLDER_NO, text[0] ? text : strerror(-rc), -1);
		return fail(m, rc, "cannot take over %s: %s", m->o->mountpoint, text[0] ? text : strerror(-rc));
	}
	rc = cfs_holder_tell(m->persist->holder, CFS_HOLDER_READY, NULL, -1);
	if (!rc && cfs_holder_hear(m->persist->holder, -1, text, sizeof(text)) != CFS_HOLDER_GO)
		rc = -ECANCELED;
	if (rc)
		return fail(m, rc, "it is not our turn to serve %s", m->o->mountpoint);
	cfs_inherited_next_life(m->c);
	h->upgrades += text[0] == 'U';
	h->deaths += text[0] != 'U';
	cfs_fhtab_set_life(m->c->fs->fhtab, h->life);
	cfs_info("%s: process %u goes on with the mount: the one before %s", m->o->mountpoint, h->life,
		 text[0] == 'U' ? "has left" : "died");
	return 0;
}

/*
 * Where data is, before anybody is promised any. While no server can be asked nobody could be answered either; but the kernel may end
 * the connection, or somebody us.
 */
static int await_map(struct mounted *m)
{
	struct pollfd p[2] = { { .fd = m->signal_fd, .events = POLLIN }, { .fd = m->persist->fuse_fd, .events = 0 } };
	int rc;

	while ((rc = cfs_client_map_refresh(m->c)) && !(poll(p, 2, MAP_RETRY_MS) > 0))
		cfs_warn("cannot fetch the cluster map: %s", strerror(rc < 0 ? -rc : rc < 512 ? rc : EPROTO));
	return 0;
}

/* a mount whose daemon died, or leaves */
static int go_on(struct mounted *m)
{
	int rc = await_turn(m);

	if (m->persist->head->version & CFS_PST_VERSION_HIDDEN_ROOT)
		cfs_root_set_state(m->c, CFS_ROOT_HIDDEN);
	m->c->mount->opens_why = cfs_snapshot_root_conflict(m->o);
	/* not by the mount point, which may lead to another mount after a lazy unmount */
	if (!rc)
		m->connection = *cfs_persist_connection(m->persist);
	m->c->fs->has_syncfs = m->connection >> CFS_MINOR_BITS != 0;	/* only fuseblk has a block device */
	__atomic_store_n(&m->c->kernel->device, m->connection, __ATOMIC_RELEASE);
	if (!rc)
		rc = start_data(m);
	/* a recall asks what is open: so that is known before the servers know of us */
	if (!rc)
		rc = cfs_takeover_inherit(m->c);
	if (!rc)
		rc = cfs_client_start(m->c, m->err, sizeof(m->err));
	if (!rc)
		rc = await_map(m);
	/* before the first request is read: what is being served would come again, too */
	if (!rc)
		rc = cfs_takeover_resume(m->c);
	if (!rc)
		rc = cfs_transport_start(m->c->requests->transport);
	return rc;
}

/* A mount keeps its numbering for life, so a successor takes the saved one. */
static void set_numbering(struct mounted *m, enum cfs_numbering numbering)
{
	uint8_t *saved = m->persist ? (uint8_t *)m->persist->head + CFS_PST_NUMBERING_OFF : NULL;

	if (saved && m->persist->takeover)
		numbering = *saved;
	else if (saved)
		*saved = (uint8_t)numbering;
	cfs_numbering_set(numbering);
	m->c->mount->shows_snapshot = numbering == CFS_NUMBERING_SNAPSHOT;
	if (m->c->mount->shows_snapshot)
		__atomic_store_n(&m->c->o.noatime, true, __ATOMIC_RELAXED);
}

/* The kernel's walk decides whether a path leads into a snapshot. It has one such inode by now, whose number it fetches again. */
static int number_snapshot(struct mounted *m)
{
	struct statx root;
	uint64_t ino;

	if (statx(AT_FDCWD, m->o->mountpoint, AT_STATX_DONT_SYNC, STATX_INO, &root))
		return -errno;
	ino = cfs_st_ino(CFS_NUMBERING_COMPACT, root.stx_ino);	/* it is its own inverse */
	if (m->frozen_root.ino && ino != cfs_attr_ino(&m->frozen_root))
		return -ESTALE;	/* the path has changed since the client's own walk */
	if (cfs_ino_slot(ino) < CFS_SLOT_FIRST)
		return 0;
	set_numbering(m, CFS_NUMBERING_SNAPSHOT);
	if (m->frozen_root.ino && cfs_frozen_start(m->c, &m->frozen_root))
		return -ENOMEM;
	cfs_accel_ahead(m->c, ino);
	return statx(AT_FDCWD, m->o->mountpoint, AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &root) ? -errno : 0;
}

static int show_subdir(struct mounted *m)
{
	int rc = cfs_mount_subdir(m->o->mountpoint, m->o->subdir);

	if (!rc)
		rc = number_snapshot(m);
	return !rc ? 0 : fail(m, rc, "cannot mount the directory %s: %s", m->o->subdir,
			      rc == -EPERM ? "only root may do that, others mount the whole file system" : strerror(-rc));
}

static int set_up(struct mounted *m)
{
	sigset_t set;
	int rc;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &set, NULL); /* inherited by every thread: only the descriptor sees them */
	signal(SIGPIPE, SIG_IGN);
	raise_fd_limit();
	if (!cfs_snapshot_root_conflict(m->o))
		cfs_reclaim_guard_raise(m->o->subdir);
	m->signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
	if (m->signal_fd < 0)
		return fail(m, -errno, "signalfd: %s", strerror(errno));
	rc = make_client(m);
	if (!rc)
		set_numbering(m, CFS_NUMBERING_COMPACT);
	if (!rc && m->persist)
		rc = cfs_holder_watch_me(m->persist->holder);
	if (!rc)
		rc = m->persist && m->persist->takeover ? go_on(m) : begin(m);
	if (!rc)
		cfs_observe_start(m->c, m->o);
	/* people may want to see what could be answered where nothing can answer */
	if (!rc && m->c->bpf->maps && (cfs_tier_ready(m->c, CFS_TIER_BPF) || m->o->bpf_mem))
		fill_maps(m->c);
	if (!rc)
		rc = cfs_tiers_start(m->c, m->err, sizeof(m->err));
	if (!rc && cfs_rings_awaited(m->c))
		rc = fail(m, -EIO, "io_uring has stopped working: mount with uring=off");
	/* the kernel answers nobody, us included, until the tiers are there */
	if (!rc && m->o->subdir[0] && !m->c->takeover)
		rc = show_subdir(m);
	if (!rc && m->unattached.mountpoint)
		rc = show_root(m);
	if (rc)
		return rc;
	if (m->o->metrics_port) {
		rc = cfs_metrics_start(m->c, m->o, &m->c->mount->metrics);
		for (unsigned i = 0; rc == -EADDRINUSE && await_previous(m, "metrics port", i); i++)
			rc = cfs_metrics_start(m->c, m->o, &m->c->mount->metrics);
		if (rc && m->c->takeover)
			cfs_warn("option 'metrics=%u': %s (on %s)", m->o->metrics_port,
				 strerror(-rc), m->o->metrics_address);
		else if (rc)
			return fail(m, rc, "option 'metrics=%u': %s (on %s)", m->o->metrics_port,
				    strerror(-rc), m->o->metrics_address);
	}
	rc = cfs_control_start(m->c, m->o, m->connection, &m->drain, &m->c->mount->control);
	if (rc)
		cfs_warn("no control socket: %s", strerror(-rc));
	return 0;
}

static void upgrade_is(struct cfs_client *c, enum cfs_upgrade state, const char *text)
{
	pthread_mutex_lock(&c->lock);
	c->persist->upgrade = state;
	snprintf(c->persist->refused, sizeof(c->persist->refused), "%s", text);
	pthread_cond_broadcast(&c->cond);
	pthread_mutex_unlock(&c->lock);
}

/* the holder said something, or has gone. True: we are to leave */
static bool hear_holder(struct mounted *m)
{
	char text[CFS_HOLDER_TEXT_MAX];

	switch (cfs_holder_hear(m->persist->holder, 0, text, sizeof(text))) {
	case CFS_HOLDER_LEAVE:
		upgrade_is(m->c, CFS_UPGRADE_LEAVING, "");
		return true;
	case CFS_HOLDER_NO:
		upgrade_is(m->c, CFS_UPGRADE_REFUSED, text);
		break;
	case 0:
		cfs_warn("the holder has gone: the mount goes on, and ends with this process");
		__atomic_store_n(&m->persist->alone, true, __ATOMIC_RELEASE);
		upgrade_is(m->c, CFS_UPGRADE_REFUSED, "the holder of the mount has gone");
		break;
	}
	return false;
}

/*
 * Unmounted here: the kernel ends the connection, unless files are open still, which get a while, or another mount namespace has a copy
 * of the mount, for which nobody waits.
 */
static void await_end(struct mounted *m, struct pollfd *end)
{
	uint64_t since = cfs_boot_ns(), now = since;

	while (now < since + END_MS * CFS_NSEC_PER_MSEC && (now < since + COPY_MS * CFS_NSEC_PER_MSEC || cfs_fh_any(m->c))) {
		if (poll(end, 1, 100) > 0)
			break;
		now = cfs_boot_ns();
	}
}

/* true: another process is to go on */
static bool serve(struct mounted *m)
{
	struct pollfd p[3] = { { .fd = m->signal_fd, .events = POLLIN },
			       { .fd = cfs_transport_end_fd(m->c->requests->transport), .events = POLLIN },
			       { .fd = m->persist ? m->persist->holder : -1, .events = POLLIN } };
	struct signalfd_siginfo si;
	struct cfs_periodic periodic = { 0 };

	cfs_heap_bound();
	while (!p[1].revents) {
		if (poll(p, 3, cfs_periodic_run(m->c, &periodic)) < 0 && errno != EINTR)
			break;
		if (p[2].revents && hear_holder(m))
			return true;
		if (p[2].revents && __atomic_load_n(&m->persist->alone, __ATOMIC_ACQUIRE))
			p[2].fd = -1;
		if (!(p[0].revents & POLLIN) || read(m->signal_fd, &si, sizeof(si)) != sizeof(si))
			continue;
		cfs_info("signal %u: unmounting", si.ssi_signo);
		detach(m, 0);
		await_end(m, &p[1]);
		break;
	}
	return false;
}

/*
 * The next one is ready: finish what was begun, bounded, and end. The kernel and the servers are told nothing, and all that the next one
 * needs stays; what is still unanswered comes again.
 */
static void leave(struct mounted *m)
{
	struct cfs_client *c = m->c;

	cfs_control_stop(c->mount->control);
	cfs_observe_disconnect(c);
	cfs_metrics_stop(c->mount->metrics);
	if (!cfs_transport_quiesce(c->requests->transport, QUIESCE_MS))
		cfs_warn("requests that take long are left to the next process");
	/* Spares NFS clients' writes from depending on the next program (client/fuse/caller/knfsd.h) */
	if (!cfs_data_drain(c, LEAVE_MS))
		cfs_warn("NFS clients have to resend data that could not be stored");
	cfs_atime_flush(c);
	cfs_tiers_stop(c);
	cfs_observe_stop(c);
	cfs_info("left to the next process");
	_exit(CFS_EXIT_LEFT);
}

static void *end_watch(void *arg)
{
	struct cfs_client *c = arg;
	uint64_t until = cfs_boot_ns() + (END_MS + 5000) * CFS_NSEC_PER_MSEC;

	/* whoever still waits for a server that does not come back is told so */
	while (!__atomic_load_n(&c->mount->end_done, __ATOMIC_ACQUIRE)) {
		if (cfs_boot_ns() >= until)
			__atomic_store_n(&c->stopping, true, __ATOMIC_SEQ_CST);
		poll(NULL, 0, 100);
	}
	return NULL;
}

/* if workers waited for a server until end_watch() told them to end, another END_MS will not help */
static uint32_t flush_ms(struct cfs_client *c)
{
	return __atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE) ? 0 : END_MS;
}

/* after an unmount or an abort the number may belong to another mount */
static bool is_connected(const struct mounted *m)
{
	struct pollfd p = { .fd = fuse_session_fd(m->c->kernel->se) };

	return m->connection && poll(&p, 1, 0) <= 0;
}

static int tear_down(struct mounted *m)
{
	struct cfs_client *c = m->c;
	json_t *report = NULL;
	bool watched = false;
	pthread_t watch;
	int rc = 0;

	if (m->persist)
		cfs_holder_tell(m->persist->holder, CFS_HOLDER_END, NULL, -1);
	cfs_unattached_discard(&m->unattached);
	if (c) {
		__atomic_store_n(&c->ending, true, __ATOMIC_RELAXED);
		cfs_control_stop(c->mount->control);
		cfs_observe_disconnect(c);
		cfs_metrics_stop(c->mount->metrics);
		if (!cfs_fuse_final_drain(c))
			__atomic_store_n(&c->stopping, true, __ATOMIC_SEQ_CST);
		watched = !pthread_create(&watch, NULL, end_watch, c);
		cfs_drain_join(&m->drain);
		cfs_tiers_stop(c);
		cfs_transport_destroy(c->requests->transport);
		c->requests->transport = NULL;
		cfs_rings_destroy(c);
		cfs_observe_stop(c);
		cfs_takeover_stop(c);
		cfs_fh_drop_all(c);
		cfs_session_rest(c);
		report = cfs_drain_report(c);
		if (cfs_has_data(c)) {
			rc = cfs_data_stop(c, flush_ms(c));
			cfs_drain_note_stop(c, report);
		}
		__atomic_store_n(&c->data_started, false, __ATOMIC_RELEASE);
		if (rc)
			cfs_err("data that was written could not be saved");
		cfs_client_stop(c);
		cfs_data_free(c);	/* breaks were under way until now */
		cfs_gates_destroy(c);	/* its session told them of each new deadline */
		if (c->kernel->se) {
			if (!c->takeover && is_connected(m))	/* no worker is left to answer DESTROY */
				detach(m, c->fs->has_syncfs ? MNT_FORCE : 0);
			fuse_session_destroy(c->kernel->se);
			c->kernel->se = NULL;
		}
		__atomic_store_n(&c->mount->end_done, true, __ATOMIC_RELEASE);
		if (watched)
			pthread_join(watch, NULL);
		cfs_client_destroy(c);
	}
	cfs_creds_close(m->creds);
	cfs_watch_end(&m->watch);
	cfs_persist_close(m->persist);
	if (m->own_cachedir)
		rmdir(m->cachedir);
	if (m->signal_fd >= 0)
		close(m->signal_fd);
	cfs_drain_exit(&m->drain, report, !rc, m->cachedir);
	return rc;
}

/* A background mount has succeeded. See cfs_mount_main() for why it detaches only now. */
static void leave_caller(const struct mounted *m, int report)
{
	char unreachable[1024];

	if (cfs_reach_describe(m->c, unreachable, sizeof(unreachable)))
		cfs_print_line(STDERR_FILENO, "claudefs: warning: %s", unreachable);
	setsid();
	cfs_stdnull(STDERR_FILENO);
	if (write(report, "", 1) != 1)
		cfs_warn("whoever called mount has gone");
}

int cfs_mount_run(const struct cfs_mount_opts *o, int report, struct cfs_persist *persist)
{
	struct mounted m = { .o = o, .signal_fd = -1, .unattached.fd = -1, .persist = persist };
	bool quiet = persist && persist->takeover;
	int rc = persist ? 0 : cfs_watch_start(&m.watch, report), rc2;

	if (rc)
		cfs_warn("no process can be started beside this one: %s", strerror(-rc));
	rc = set_up(&m);
	if (rc) {
		if (!m.err[0])
			fail(&m, rc, "%s", strerror(rc < 0 ? -rc : EIO));
		if (report >= 0)
			dprintf(report, "%s", m.err);
		else if (quiet)
			cfs_err("%s", m.err);
		else
			cfs_print_line(STDERR_FILENO, "claudefs: %s", m.err);
	} else {
		if (!quiet)
			cfs_mount_atime_warn(m.c, o);
		if (!quiet)
			cfs_info("%s is mounted at %s", o->servers[0], o->mountpoint);
		if (persist && !quiet)
			cfs_holder_tell(persist->holder, CFS_HOLDER_MOUNTED, NULL, -1);
		else if (o->foreground)
			cfs_manager_notify("READY=1");
		if (report >= 0)
			leave_caller(&m, report);
	}
	if (report >= 0)
		close(report);
	if (!rc && serve(&m))
		leave(&m);
	rc2 = tear_down(&m);
	cfs_info("%s is unmounted", o->mountpoint);
	return rc || rc2 ? 1 : 0;
}
