claudefs(1)

# NAME

claudefs - format, mount, inspect and check a ClaudeFS file system

# SYNOPSIS

*claudefs* format [--size _SIZE_] [--force] [--yes] [--cluster _UUID_] [--target-id _N_] [--json] _PATH_++
*claudefs* device ls [--json] [_NAME_]...++
*claudefs* device bench [--destructive [--force]] [--seconds _N_] [--json] _NAME_++
*claudefs* mount [-f] [-s] [-o _OPTIONS_] _SERVER_ _DIR_++
*claudefs* umount [-f | -l] _DIR_++
*claudefs* sync _DIR_++
*claudefs* status [--all | --json] [--tls _DIR_] [_HOST:PORT_ | _MOUNTPOINT_]++
*claudefs* member ls [--json] [--tls _DIR_] [_HOST:PORT_]++
*claudefs* member add [--tls _DIR_] _TARGET_@_HOST:PORT_ [_HOST:PORT_]++
*claudefs* member remove [--tls _DIR_] _TARGET_ [_HOST:PORT_]++
*claudefs* member copies [--tls _DIR_] _N_ [_HOST:PORT_]++
*claudefs* cert init [--days _N_] _CA_++
*claudefs* cert issue [--days _N_] _CA_ server|admin|client _NAME_ _DIR_++
*claudefs* cert revoke _CA_ _NAME_++
*claudefs* cert ls [--json] _CA_++
*claudefs* tier [--json] _MOUNTPOINT_ [_NAME_ on|off]++
*claudefs* upgrade _MOUNTPOINT_++
*claudefs* top [--once] [--interval _SECONDS_] [--json] [--tls _DIR_] _MOUNTPOINT_|_HOST:PORT_++
*claudefs* trace [--count _N_] [--json] _PATH_|_PID_++
*claudefs* doctor [--json]++
*claudefs* fsck [--repair] [--json] --config _FILE_

# VERBS

*format* _PATH_
	Makes a regular file, a block device or an NVMe namespace an empty target. An NVMe namespace is given by the name that
	*device ls* prints, or by its character device (/dev/ngXnY). Refuses one that is in use or mounted, and, unless *--force*
	is given, one that holds a target, a file system, a partition table, zones in use, or any bytes that are not zeros at its
	beginning. Prints the name to be used in the configuration: one that does not change from start to start. *--size* (with
	K, M, G or T) creates a sparse file. *--cluster* joins an existing cluster by its uuid; without it, a new one begins.
	*--target-id* is the target's number in its cluster (default 0), by which maps and logs call it: no two may have the same.
	*--yes* is accepted for scripts: nothing is asked.

*device ls* [_NAME_]...
	Lists this machine's NVMe namespaces: their stable names, how they are reached (pcie, tcp, rdma, loop), model, size, block
	size, zones, the bytes that a write may have to survive a power cut whole or not at all, whether their write cache
	forgets when power fails (safe: it does not, or there is none), wear, temperature, and who uses them or what they
	hold. Reads only.

*device bench* _NAME_
	Puts short loads on a device through the server's own back end and, for an NVMe namespace, beside it by bare commands,
	which is the drive's own limit, and through the kernel's block device; prints rates, ratios and the processor's time for
	each request. Reads only, unless *--destructive* says that what the device holds may be lost; and even then refuses one
	that holds something, unless *--force* is given as well.

*mount* _SERVER_ _DIR_
	Mounts the file system that _SERVER_ (HOST:PORT; several, separated by commas) serves. Returns when
	the mount answers, and stays in the background; *-f* stays in the foreground, *-s* ignores options
	that are not known. The options are those of *mount.claudefs*(8).

*umount* [*-f* | *-l*] _DIR_
	Stores all dirty data, unmounts, and waits for the client to end. If write-back makes no progress for *umount_timeo* (30
	seconds), it names the files, exits 32 and leaves _DIR_ mounted. *-f* unmounts regardless, and data that cannot be stored goes
	to the recovery directory. The exit status is 32 whenever data was not stored, including an earlier loss that no *fsync*(2)
	reported. *-l* detaches at once and reports nothing. A user's own mount is unmounted through *fusermount3*(1). See UNMOUNTING in
	*mount.claudefs*(8).

*sync* _DIR_
	Makes everything written to the mount that contains _DIR_ durable, on every kernel and for any user. Waits as *fsync*(2) does,
	and exits 1 if data could not be stored. Without *syncfs* (see *mount.claudefs*(8)), stores to a file that is still mapped
	need *msync*(2).

*status*
	Asks a server (by default 127.0.0.1:9510) or a mount on this machine for its state, and tells the main things in some
	lines; those that begin with *!* tell what is not as it should be. *--all* prints everything, with sessions, leases and
	counters, *--json* the same for scripts. For a mount, the line _served_ counts the use of its fast paths. For a server,
	_garbage\_pending_ is true until the uncommitted objects of ended sessions have been deleted.

*member* *ls* | *add* _TARGET_@_HOST:PORT_ | *remove* _TARGET_ | *copies* _N_
	The servers of a cluster, each called by the number of its first target. The last argument is any of them (default 127.0.0.1:9510). *add* makes a
	server a member that was started with *join* in its configuration. *remove* has others copy what a server holds; it has to run until *ls* does not show it any
	more, unless it is lost: then the other copies are used. *copies* keeps each object on more servers than before. Each says nothing when it is done or, for *remove*
	and *copies*, when it is decided; the same command again does no harm.

*cert* *init* | *issue* | *revoke* | *ls*
	A certificate authority for one cluster, in the directory _CA_. *init* makes it, for 20 years or _N_ days. *issue* writes credentials
	to _DIR_, valid for 3 years or _N_ days, and replaces those that are there. *revoke* puts all certificates issued to _NAME_ so far into
	_CA_/ca.crl, which takes effect where it is copied to. *ls* lists all that were issued. See docs/security.md.

*tier* _MOUNTPOINT_
	Shows by which tiers a mount answers (docs/tiers.md), or switches one, *uring*, *passthrough* or *bpf*, off or on while the
	mount is in use. Only root and who mounted may do that.

*upgrade* _MOUNTPOINT_
	Replaces the process of a mount that was made with *-o persist* by the program that is installed now. Open files, locks and
	requests that wait stay. If the new program cannot take over, it says why, exits 1, and all stays as it is. Only root and
	who mounted may do that.

*top* _MOUNTPOINT_|_HOST:PORT_
	Shows what a mount or a server is doing, each second or _SECONDS_: requests by operation with percentiles of their latencies; of a mount:
	who answered them, leases, the hottest files; of a server: the log, leases, data. Ends with q; with *--once* after the first interval. *--json* prints one object a line.
	While it looks at a mount, BPF programs count in the kernel, where there is BPF; else the client's own counters are shown, and why.

*trace* _PATH_|_PID_
	Prints requests as they end: of a whole mount (its mount point), about one file or directory or its name, or of a process: time, process,
	operation, inode, name, latency, result. What the kernel answers from its own caches makes no request. Only root and who
	mounted may look, for both. docs/observability.md tells more.

*doctor*
	Lists what this kernel offers, what of it is used, and why not. Every line comes from asking the
	kernel. Exits 1 when something that is needed is missing.

*fsck*
	Checks a stopped server's data: the metadata by itself, every object's checksums, and one against the
	other, both ways. Files that have lost data are named. *--repair* mends what can be mended without guessing: wrong
	counts, objects that nothing refers to. Of several servers it checks one, and mends nothing, as the others have what it lacks. Never run against a running server: the target's lock refuses it.

# ENVIRONMENT

*CLAUDEFS_TLS*
	The default of *--tls*: the directory of credentials with which *status*, *top* and *member* talk to servers. Changing
	the members takes those of an admin or a server.

# EXIT STATUS

0 on success, 1 on failure, 2 on wrong use. *mount* exits as *mount*(8) says, *fsck* as *fsck*(8):
0 clean, 1 errors corrected, 4 errors left, 8 operational error, 16 wrong use.

# SEE ALSO

*claudefsd*(8), *claudefsd.conf*(5), *mount.claudefs*(8)
