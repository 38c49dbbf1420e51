/* SPDX-License-Identifier: MIT */
/*
 * mount.h - what a program that mounts ClaudeFS calls: options, the mount itself, where to ask for its state.
 * The only client header that tools need; it knows nothing of FUSE.
 */
#ifndef CFS_CLIENT_MOUNT_H
#define CFS_CLIENT_MOUNT_H

#include "net/link.h"
#include "client/core/tier.h"

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CFS_MOUNT_SERVERS_MAX	16u
/* Begins the error of a mount whose option `writer` is refused. The CSI driver looks for it. */
#define CFS_MOUNT_OTHER_WRITER	"the directory has another writer:"

enum cfs_mount_cache { CFS_CACHE_STRICT = 0, CFS_CACHE_NONE, CFS_CACHE_CTO };	/* NONE: ask the server every time; CTO: close-to-open */

enum { CFS_LOCAL_FLOCK = 1, CFS_LOCAL_POSIX = 2 };	/* locks of which other mounts do not know */

enum cfs_mount_atime {
	CFS_MOUNT_ATIME_DEFAULT,
	CFS_MOUNT_NOATIME,
	CFS_MOUNT_RELATIME,
	CFS_MOUNT_STRICTATIME,
};

struct cfs_mount_opts {
	char servers[CFS_MOUNT_SERVERS_MAX][256];	/* HOST:PORT */
	unsigned n_servers;
	const char *source;		/* the same as it was typed, for mountinfo; the caller's */
	char subdir[PATH_MAX];		/* of the file system, which is shown instead of its root; empty: the root */
	char mountpoint[PATH_MAX];
	char cachedir[PATH_MAX];	/* empty: a directory of our own below /var/cache/claudefs, or $TMPDIR */
	char tls[PATH_MAX];		/* directory of credentials (tls/creds.h); empty: in the clear */
	struct cfs_link_opts link;	/* without credentials */
	char logfile[PATH_MAX];		/* empty: stderr in the foreground, else below the run directory */
	uint64_t cache_bytes, dirty_bytes, cache_entries;
	uint32_t timeo_s;		/* softerr: calls fail with ETIMEDOUT after this */
	uint32_t workers_max;		/* threads that serve FUSE requests; 0: automatic */
	bool foreground, debug;
	bool ro, nosuid, nodev, noexec, sync, dirsync, nosymfollow, remount;	/* generic: from ro to remount */
	char contexts[2048];		/* SELinux options for the kernel, each after a comma */
	uint64_t given;			/* the options that were named, by their index in the table */
	enum cfs_tier_want syncfs;	/* mount as fuseblk (fuseblk.h) */
	bool flush_on_close;
	bool nowsync, wsync;		/* with neither, each volume's setting decides */
	bool no_local_reads;
	bool no_keep_cache;		/* nokeep_cache: a named cache directory is emptied, too */
	uint32_t umount_timeo_s;
	uint32_t writeback_delay_s;	/* 0: not given */
	bool allow_other;
	bool own_root;
	char writer[256];		/* the name of this node as the directory's only writer; empty: none */
	uint64_t writer_token;
	bool writer_resumes;
	bool netdev;			/* _netdev */
	bool softerr;
	bool no_through;		/* nothrough: leases of contended files are passed on instead */
	bool no_locklease;		/* nolocklease: each lock is the server's */
	enum cfs_mount_cache cache;
	enum { CFS_ENCRYPTION_OPTIONAL, CFS_ENCRYPTION_REQUIRED } encryption;	/* of the cache */
	enum cfs_mount_atime atime;
	unsigned local_lock;		/* CFS_LOCAL_ */
	enum cfs_tier_want uring, passthrough, bpf, persist;
	uint64_t pass_min, pass_max;	/* bytes of a named file that may be passed through; pass_min 0: all of them, at once */
	uint32_t persist_deaths;	/* of the daemon within a minute; with more the mount ends */
	/* how this program is called to go on with a mount (persist.h): NULL-terminated, argv[0] first; the caller's */
	const char *const *restart_argv;
	uint32_t metrics_port;		/* 0: none */
	char metrics_address[46];	/* numeric; the size is INET6_ADDRSTRLEN */
	uint64_t bpf_mem;		/* ceiling of the BPF tables, bytes; 0: only what an answering program needs */
};

/* the defaults; allow_other is on for root */
void cfs_mount_opts_init(struct cfs_mount_opts *o);
/**
 * cfs_mount_parse_options() - the text after -o: words separated by commas, as docs/man/mount.claudefs.8.scd lists them.
 * @sloppy: ignore unknown ones (mount -s)
 * @err: one line that says what is wrong, on failure
 * Return: 0 or -EINVAL.
 */
int cfs_mount_parse_options(struct cfs_mount_opts *o, const char *text, bool sloppy, char *err, size_t errlen);
/* The name of an option that makes every directory operation durable, or NULL. */
const char *cfs_mount_durable_option(const struct cfs_mount_opts *o);
/* strsep(3) for options: commas in a quoted value do not separate */
char *cfs_mount_next_option(char **at);
/** cfs_mount_parse_source() - "HOST[:PORT][,HOST[:PORT]...][:/[DIR]]"; [v6] in brackets. Keeps `text`. 0 or -EINVAL */
int cfs_mount_parse_source(struct cfs_mount_opts *o, const char *text, char *err, size_t errlen);

/**
 * cfs_mount_main() - mount. Unless o->foreground, returns in the caller when the mount answers (or failed), and the
 * mount is served by a child in a session of its own; in the foreground, returns when it was unmounted.
 * Errors are printed, one line. Call it before any thread is started.
 * Return: exit code: 0 or 1.
 */
int cfs_mount_main(const struct cfs_mount_opts *o);

/* was this program started to go on with a mount? Then nothing may look at its mount point before cfs_mount_main() */
bool cfs_mount_goes_on(void);

struct json_t;
/* The options that only a new mount can change, as an object that the caller owns */
struct json_t *cfs_mount_client_options(const struct cfs_mount_opts *o, bool given_only);
/* Copies the generic flags that were named for @from */
void cfs_mount_copy_given_flags(struct cfs_mount_opts *to, const struct cfs_mount_opts *from);

/* A second name of the control socket, by cfs_mount_connection(). Bind mounts and subdirectories are found through it */
#define CFS_CONTROL_ALIAS "connection:%u"

/**
 * cfs_mount_control_path() - the UNIX stream socket of the mount at `dir` (any spelling of its path): who sends it one line
 * (control.h), or ends his side, is sent one JSON document. Does not touch the mount itself, which might hang.
 * Return: 0, -ENAMETOOLONG, or -errno.
 */
int cfs_mount_control_path(const char *dir, char *path, size_t len);

#endif
