mount.claudefs(8)

# NAME

mount.claudefs - mount a ClaudeFS file system

# SYNOPSIS

*mount* -t claudefs [-o _OPTIONS_] _SERVER_[,_SERVER_...]:/[_SUBDIR_] _DIR_

# DESCRIPTION

*mount*(8) calls this helper to mount a ClaudeFS file system. _SERVER_ is HOST:PORT; the port
defaults to 9510. With _SUBDIR_, only that directory is mounted (root only). In *fstab*(5):

```
127.0.0.1:9510:/  /mnt/data  claudefs  _netdev,nofail  0  0
```

If root mounts the whole file system, *findmnt*(8) shows *[/.claudefs]* after the source, unless it
is given *-v*. That name stands for the root directory, and is not part of any path.

# OPTIONS

docs/guide/tuning.md says which options suit which workload.

*ro*, *rw*
	Read-only or read-write (default).

*nosuid*, *suid*, *nodev*, *dev*, *noexec*, *exec*
	See *mount*(8). Non-root mounts always have nosuid and nodev.

*sync*, *async*, *dirsync*, *nosymfollow*, *symfollow*
	See *mount*(8).

*remount*
	Changes the flags above, except *dirsync*, on a live mount (root only). *remount,ro* stores
	dirty data first, and fails if it cannot. A different value for any option below is an
	error.

*syncfs=*_auto_|_on_|_off_
	Whether *sync*(2) and *syncfs*(2) make the mount's data durable. That needs root, Linux 6.18
	and a loop device, which holds no data and is released with the mount. The mount table then
	shows the type fuseblk.claudefs instead of fuse.claudefs, and the source without a trailing
	slash. _on_ fails where this is impossible, and _auto_ (default) falls back to _off_. With
	_off_ both calls return without flushing, and write-back starts when a file is closed.
	*claudefs status* shows which applies.

*writer=*_NAME_, *writer_token=*_NUMBER_, *writer_resume*
	Makes this mount the only writer of its directory, among the mounts with these options, as
	the CSI driver does for ReadWriteOnce volumes. _NUMBER_ is random, and new for each mount.
	The mount fails, and names the other node, while another writer is mounted or has been silent
	for less than seven lease times. A mount that has been replaced gets EROFS for every change,
	and *deposed* in its status. With *writer_resume*, a mount presents the number of an earlier
	one, and fails if that has been replaced.

*own_root*
	Gives the root directory of a new file system to the user who mounts, so that an ordinary
	user can write to a server of their own. The mount fails if the directory has ever been
	changed and is not theirs. An ordinary user needs *fusermount3*(1) and a passwd entry, or a
	user namespace. IDs are stored as that namespace sees them, so it should keep the user's own
	(*unshare -mc --keep-caps*).

*flush_on_close*, *noflush_on_close*
	Whether *close*(2) of a file opened for writing waits until its data is durable, as on NFS.
	Default: *noflush_on_close*.

*wsync*, *nowsync*
	With *nowsync*, create, mkdir, symlink, mknod, unlink, rmdir, changes of attributes and renames
	within a directory return before they are durable, in directories that no other client uses. A
	crash leaves a prefix of them (docs/guide/tuning.md). Excludes *sync*, *dirsync*, *persist* and
	*cache=none*.

	With *wsync* or one of those four options, these operations are durable in every volume. By
	default they are durable except in a volume that *claudefs volume nowsync* has marked. After
	*remount,wsync* or *remount,sync*, a mount ignores that mark until it is unmounted.

*writeback_delay=*_SECONDS_
	How long data may stay dirty before write-back starts, from 1 to 3600. Default: 5. Unless it
	is given, write-back also starts within a second of a file's last close.

*umount_timeo=*_SECONDS_
	How long an unmount or *remount,ro* waits for write-back that makes no progress.
	Default: 30.

*allow_other*
	Allows access by users other than the mount's owner. On by default for root.

*cachedir=*_DIR_
	The directory for cached file data, which is kept for the next mount. If it is another user's,
	is writable by others or holds other files, its subdirectory claudefs-_UID_ is used instead.
	If another client holds it, as one does briefly after its unmount, the mount waits
	up to 10 s and then fails. Default: a temporary directory under /var/cache/claudefs, or
	under $TMPDIR for non-root users. If that is not writable, /var/tmp and /dev/shm are tried,
	and then, for root, a private tmpfs, whose recovery directory ends with the mount. A new
	mount removes the temporary directories that killed clients have left in the same place,
	unless that is on a network file system.

	Data that cannot be written back is kept in the recovery directory, _DIR_/recovered. The client
	never deletes that, so a default cache directory then remains after the unmount.

*encryption=*_optional_|_required_
	With _required_, the mount fails unless its cache directory is on LUKS2 or in memory. Default:
	_optional_.

*keep_cache*, *nokeep_cache*
	With *keep_cache* (default), clean data stays in a named *cachedir* after an unmount or a
	crash, and the next mount uses it if the files have not changed. *nokeep_cache* empties the
	directory at mount and unmount.

*cachesize=*_SIZE_
	The limit on the disk blocks of the cache files. When it is reached or the disk is full,
	writes are synchronous. Values below 32M are raised to 32M. Default: half of the free space
	in *cachedir*, at least 64M. A cache on tmpfs is memory: its default is at most an eighth
	of what the client's cgroup allows, and a value above half of that is lowered.

*dirtysize=*_SIZE_
	The limit on dirty data, beyond which writers wait. The client uses at least 8M and at most
	half of *cachesize*. Default: a quarter of *cachesize*, at most 1G.

*cache_entries=*_N_
	The limit on cached directory entries and attributes. The client also caches the data of up
	to a quarter as many closed files. Listings, extended attributes and symbolic links take up
	to 64 bytes more for each entry. Default: one for each 4 KiB of the memory that the client's
	cgroup allows, within 65536 to 32M. That is 1.5 million files with 24 GiB.

	This option and *cachesize* bound the client's memory. Each entry takes up to 300 bytes, with
	its share of the closed files, and the contents of small files take an eighth of *cachesize*,
	within 16 MiB to 64 MiB. Read-ahead takes up to a quarter of *cachesize*, and the extents of
	large files a sixteenth, but each at most 1/64 of memory. With TLS, each connection of an active
	thread adds up to 0.6 MiB.

*tls=*_DIR_
	Requires TLS, with the credentials in _DIR_, an absolute path (*claudefs cert issue*,
	docs/guide/security.md). They are reread for each new connection, so renewal needs no remount. A
	server that refuses them is treated as down.

	On a client that *claudefs cluster join* has set up, the default is /etc/claudefs/tls for
	the servers in /etc/claudefs/tls/servers, and for any server that requires TLS. Other
	servers are mounted without TLS, after a warning. On a server, the default is likewise the
	credentials in /etc/claudefs/claudefsd.conf, but there is no warning.

*transport=*auto|tcp|rdma
	With *auto* (default), connections use RDMA where it works, unless *tls* is set. With *rdma*
	they use it even then, although RDMA payloads are not encrypted. Both fall back to TCP. See
	docs/guide/network.md.

*ktls*, *noktls*
	Whether the kernel encrypts TLS connections where it can (default). Otherwise GnuTLS does.

*mptcp*, *nomptcp*
	Whether to use Multipath TCP, and plain TCP with servers that lack it. Default: off. See
	docs/guide/network.md. *claudefs status --links* shows what each connection uses.

*hard*, *softerr*
	The behavior when no metadata server responds, or the targets with a file's data are down or
	unreachable. With *hard* (default), calls wait indefinitely, but a signal can kill the caller.
	With *softerr*, calls fail with ETIMEDOUT within 5 seconds after *timeo*, also if they wait for
	a file that another mount cannot store. In both modes, *statfs*(2) of the mount point repeats
	its last result after one second.

	With *softerr*, the write-back of a shared mapping can time out on a persistent mount, or when
	the cache is full. The stores are then lost, and *msync*(2) reports that.
	docs/reference/writeback.md describes outages, and the calls that cannot be killed.

*timeo=*_SECONDS_
	The timeout for *softerr*. Default: 60.

*cache=strict*, *cache=cto*, *cache=none*
	*strict* (default) caches under leases, so every client sees the latest state. *none* sends
	every metadata operation to the server and bypasses the page cache; the client still caches
	file data under leases.

	*cto* lets the kernel read cached files and write new files by passthrough, without the module
	claudefs_gate. Their data then has close-to-open consistency, as in *nfs*(5), and *msync*(2)
	does not make it durable. See docs/reference/passthrough.md.

*local_lock=*_none_|_flock_|_posix_|_all_
	The lock types that the kernel handles locally, as in *nfs*(5). Local locks cost nothing,
	but other mounts do not see them, so use them only for files that no other mount locks or
	that are never written. With _all_, closing a file opened for reading sends no FLUSH
	request. Default: _none_; all locks are cluster-wide.

*persist*[=_auto_|_on_|_off_]
	Keeps the mount alive when the client process crashes or is killed. A new process takes over
	all open files and locks, and *claudefs upgrade* can replace the process. Under a service
	with a file descriptor store (_claudefs-mount@.service_), the mount survives the loss of all
	its processes. Default: off.

	This needs Linux 6.9. On older kernels *on*, or *persist* alone, fails, and *auto* mounts
	without it. Writes on a persistent mount are synchronous, except those of the kernel's NFS
	server. *uring* and *passthrough* are off, and setting either to *on* is an error.

*persist_deaths=*_N_
	The mount ends if its process dies more than _N_ times in a minute. Default: 5.

*uring=*, *passthrough=*, *bpf=*
	The fast paths between the kernel and the client (docs/guide/tuning.md). *auto*
	(default) uses one if it works on this machine, *on* fails the mount with the reason if it
	does not, and *off* disables it. *claudefs status* shows which are in use, and *claudefs
	fastpath* switches *passthrough* and *bpf* on a live mount.

*pass_min=*_SIZE_, *pass_max=*_SIZE_
	The size range of existing files that the kernel reads and writes by passthrough
	(docs/reference/passthrough.md). With *pass_min=0*, every new file is passed through too,
	however many turn out to be small. The module claudefs_gate then also takes files that are
	below 1 MiB or not cached, which is usually slower. Default: 64K, and no upper limit.

*metrics=*[_ADDRESS_:]_PORT_
	Serves Prometheus metrics at /metrics (docs/reference/observability.md). _ADDRESS_ is an IPv4
	address, or an IPv6 address in brackets; 0.0.0.0 stands for all interfaces. The page has no
	authentication. Default: 127.0.0.1.

*bpf_mem=*_SIZE_
	The limit on kernel memory for the BPF maps of entries, attributes and opens. If the
	option is given, the maps are maintained for inspection even where no BPF program can answer
	from them (docs/reference/observability.md). Default: 64M.

*log=*_FILE_
	Appends the log to _FILE_. Default: /run/claudefs/_MOUNTPOINT_.log, with each inner /
	replaced by -; in the foreground, standard error. An ordinary user's log and control socket
	are in $XDG_RUNTIME_DIR/claudefs, or else in claudefs-_UID_ in /tmp, $TMPDIR or /dev/shm.
	The socket and a new log have mode 0600, and so has a log that was open to everybody.

*relatime*, *noatime*
	Whether opening a file for reading moves its access time, about once a day. Default: *relatime*.
	*atime* and *strictatime* mean the same. A remount does not change this, and the mount table
	always shows noatime. See docs/guide/purge.md.

A _SIZE_ is a number with an optional unit in powers of 1024, such as 16M, 16MiB or 1.5T.

The SELinux options *context*, *fscontext*, *defcontext* and *rootcontext* go to the kernel. The
other generic options of *mount*(8), such as nodiratime, lazytime, \_netdev, nofail and those that
begin with x- or X-, are accepted and have no effect on the client. An unknown option is an error,
or ignored with *-s*. The helper also takes *-f*, *-n*, *-v* and *-N*.

# DIAGNOSTIC OPTIONS

These isolate a fault or measure one mechanism. Ordinary mounts do not need them.

*through*, *nothrough*
	How to write a file that several mounts write concurrently. *through* (default) sends each
	write to the servers. *nothrough* always passes the exclusive lease from mount to mount, as
	persistent mounts do regardless of this option.

*locklease*, *nolocklease*
	With *locklease* (default), the client grants a file's fcntl and flock locks itself until
	another mount requests one. *nolocklease* sends every lock request to the servers, as
	persistent mounts do regardless of this option.

*local_reads*, *nolocal_reads*
	Whether a mount by root reads targets on the same machine from their devices. Default: on. See
	docs/internals/client-data.md.

*zerocopy*, *nozerocopy*
	Whether large payloads are sent without a copy where the connection allows it (default).

*workers_max=*_N_
	The maximum number of threads that serve kernel requests, from 2 to 4096. Up to 128 more serve
	killed processes, *close*(2) and other calls that must not wait. Default: one for each 8 MiB of
	memory and 8 file descriptors, at least 64. A mount that uses several metadata shards allows
	eight times as many, up to 4096.

*debug*
	Enables debug logging.

# UNMOUNTING

The client writes back its dirty data when the mount ends. After *umount_timeo* without progress it
moves the rest to the recovery directory, names the files in its log, and exits 32.

To unmount every ClaudeFS mount, run *umount -a -t fuse.claudefs,fuseblk.claudefs*. The kernel lists
mounts under these two types, so *-t claudefs* matches none.

*claudefs umount*, and *umount*(8) with the installed helper
	Wait for write-back first. If it stalls, they name the files, fail, and leave the mount in
	place. *umount*(8) can skip the helper for a bind mount or an ordinary user's mount.

*umount*(2), and *umount*(8) without the helper
	Wait for write-back only with *syncfs*. The kernel gives them no way to report a failure.

SIGTERM, SIGINT or SIGHUP to the client
	Detaches the mount and gives open files 30 seconds. The client's exit status tells whether
	the final write-back succeeded.

# EXIT STATUS

As for *mount*(8): 0 success, 1 usage error, 2 system error, 32 mount failure.

# SEE ALSO

*claudefs*(1), *claudefsd*(8)
