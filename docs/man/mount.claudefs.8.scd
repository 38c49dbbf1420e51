mount.claudefs(8)

# NAME

mount.claudefs - mount a ClaudeFS file system

# SYNOPSIS

*mount* -t claudefs [-o _OPTIONS_] _SERVER_[,_SERVER_...]:/[_SUBDIR_] _DIR_

# DESCRIPTION

The helper that *mount*(8) calls. _SERVER_ is HOST:PORT; the port defaults to 9510. With _SUBDIR_ only that directory is mounted (root only). In *fstab*(5):

```
127.0.0.1:9510:/  /mnt/data  claudefs  _netdev,nofail  0  0
```

# OPTIONS

*ro*, *rw*
	Read-only or read-write (default).

*nosuid*, *suid*, *nodev*, *dev*, *noexec*, *exec*, *sync*, *async*, *dirsync*, *nosymfollow*, *symfollow*
	As *mount*(8) says. Who is not root always has nosuid and nodev.

*remount*
	Changes the flags above, except *dirsync*, on a live mount (root only). *remount,ro* stores dirty data first, and fails if it
	cannot. A different value for any option below is an error.

*syncfs=*_auto_|_on_|_off_
	Whether *sync*(2) and *syncfs*(2) make the mount's data durable. That needs root, Linux 6.18 and a loop device, which holds no
	data and is released with the mount. The mount table then shows the type fuseblk.claudefs instead of fuse.claudefs, and the
	source without a trailing slash. _on_ fails where this is impossible, and _auto_ (default) falls back to _off_. With _off_ both
	calls return without flushing, and write-back starts when a file is closed. *claudefs status* shows which applies.

*flush_on_close*, *noflush_on_close*
	Whether *close*(2) of a file opened for writing waits until its data is durable, as on NFS. Default: *noflush_on_close*.

*writeback_delay=*_SECONDS_
	How long data may stay dirty before write-back starts, from 1 to 3600. Default: 5. If it is given, closing a file does not
	start write-back, even without *syncfs*.

*umount_timeo=*_SECONDS_
	How long an unmount or *remount,ro* waits for write-back that makes no progress. Default: 30.

*allow_other*
	Other users than the one who mounts may use it; on by default for root.

*cachedir=*_DIR_, *cachesize=*_SIZE_
	Where file data is cached locally, and how much at most. The directory belongs to the mount alone
	and is emptied when it starts and ends. If another client holds it, as one does for a moment after its unmount,
	the mount waits up to 10 s and then fails. Default: a new one below /var/cache/claudefs (for who is not root, $TMPDIR); half
	of what is free there, but 64M to 16G.

	*cachesize* bounds the disk blocks of the cache files. When it is reached or the disk is full, writes are synchronous. Data that
	cannot be written back is kept in the recovery directory, _DIR_/recovered/TIME-INODE-N/{path,ranges,data}. The client never
	deletes that, so a default cache directory then remains after the unmount.

*dirtysize=*_SIZE_
	Written data that has not reached the servers yet; writers wait beyond it. Default: a quarter of *cachesize*, at most 1G.

*cache_entries=*_N_
	Names and attributes remembered, at most (default 1M), and a quarter as many closed files' data. This and *cachesize* bound the
	client's memory: some 250 bytes for each, and an eighth of *cachesize*, 256 MiB at most, for the contents of small files.

*tls=*_DIR_
	Speak only TLS, with the credentials in _DIR_, an absolute path (*claudefs cert issue*, docs/security.md). They are read again for
	each new connection, so renewing them takes no new mount. A server that refuses them counts as one that does not answer.

*hard*, *softerr*
	What happens when no server answers: *hard* (default) waits until one does, though SIGKILL and other signals end a
	waiting call after two seconds; *softerr* fails calls with ETIMEDOUT after *timeo*.

*timeo=*_SECONDS_
	For *softerr*. Default: 60.

*cache=strict*, *cache=none*
	*strict* (default) caches under leases: every client always sees the latest state. *none* asks the server every
	time.

*local_lock=*_none_|_flock_|_posix_|_all_
	Locks that the kernel keeps for this mount alone, as of *nfs*(5): other mounts do not see them. For files that no other mount locks,
	or that nobody writes: locks cost nothing then, and with _posix_ or _all_ a file opened for reading is closed without a request. Default:
	_none_, all locks are valid everywhere.

*persist*[=_auto_|_on_|_off_]
	The mount outlives its process: when that is killed or crashes another one goes on with all open files and locks, and *claudefs
	upgrade* replaces it. Needs Linux 6.16; *on* (the same as *persist* alone) fails elsewhere, *auto* mounts without. Excludes *uring=on* and
	*passthrough=on*, which are off then; writes go through to the servers.
	In a service that keeps descriptors (_claudefs-mount@.service_) it outlives all of its processes. Default: off.

*persist_deaths=*_N_
	With more deaths of its process within a minute the mount ends. Default: 5.

*through*, *nothrough*
	Whether writes of a file that several mounts write at the same time go through to the servers one by one (default), or
	the right to write it is always passed from one mount to the next. Persistent mounts always do the latter.

*locklease*, *nolocklease*
	Whether this mount grants the locks (fcntl, flock) of a file by itself as long as no other mount asks for one there (default), or asks
	the servers for each. Persistent mounts always do the latter.

*uring=*, *passthrough=*, *bpf=*
	*auto* (default), *on* or *off*: how the kernel and the mount work together, see docs/tiers.md. *auto* uses what works on this
	machine; with *on* the mount fails, and says why, if it does not. *claudefs status* shows what is used, *claudefs tier*
	switches a tier off and on in a live mount.

*pass_min=*_SIZE_, *pass_max=*_SIZE_
	How long a file with a name must be, and may be, for the kernel to read and write it by itself; needs *passthrough=on* and the kernel
	module claudefs_gate. Default: 64K, 256M. See docs/passthrough.md.

*metrics=*_PORT_
	Serve metrics for Prometheus on 127.0.0.1 at this port, as /metrics. docs/observability.md lists them.

*bpf_mem=*_SIZE_
	Ceiling of the kernel memory for the tables of names and attributes that BPF programs answer from (default 64M). Named
	explicitly, the tables are kept where no program can answer from them, too, for looking at: docs/observability.md.

*workers_max=*_N_
	Threads that serve the kernel's requests, at most, from 2 to 4096. Up to 64 that finish what a killed process began come on
	top. Default: 64.

*log=*_FILE_
	Append the log to _FILE_. Default: /run/claudefs/_MOUNTPOINT_.log, with - for each / in between; in the foreground, standard
	error.

*debug*
	Log more, for developers.

A _SIZE_ is a number with an optional unit in powers of 1024, such as 16M, 16MiB or 1.5T.

The SELinux options *context*, *fscontext*, *defcontext* and *rootcontext* go to the kernel. The other generic options of
*mount*(8), such as relatime, lazytime, \_netdev, nofail and those that begin with x- or X-, are accepted and have no effect on
the client. An unknown option is an error, or ignored with *-s*. The helper also takes *-f*, *-n*, *-v* and *-N*.

# UNMOUNTING

The client writes back its dirty data when the mount ends. After *umount_timeo* without progress it moves the rest to the recovery
directory, names the files in its log, and exits 32.

*claudefs umount*, and *umount*(8) with the installed helper
	Wait for write-back first. If it stalls, they name the files, fail, and leave the mount in place. *umount*(8) can skip the
	helper for a bind mount or an ordinary user's mount.

*umount*(2), and *umount*(8) without the helper
	Wait for write-back only with *syncfs*. The kernel gives them no way to report a failure.

SIGTERM, SIGINT or SIGHUP to the client
	Detaches the mount and gives open files 30 seconds. The client's exit status tells whether the final write-back succeeded.

# EXIT STATUS

As *mount*(8): 0 success, 1 wrong use, 2 system error, 32 the mount failed.

# SEE ALSO

*claudefs*(1), *claudefsd*(8)
