claudefs-csi(8)

# NAME

claudefs-csi - the Kubernetes CSI driver of ClaudeFS

# SYNOPSIS

*claudefs-csi* controller|node|mounter [_OPTION_]...

*claudefs-csi* probe [--endpoint _SOCKET_ | --run-dir _DIR_]

# DESCRIPTION

The *controller* creates and deletes volumes and snapshots, and issues their certificates. The
*node* driver serves the kubelet. The *mounter* runs a node's clients, so that they outlive the
driver; it finds *claudefs*(1) in PATH. The program ships in the image that *make image* builds, and
the Helm chart starts all three roles. See docs/guide/kubernetes.md.

*probe* succeeds if the driver at _SOCKET_, or else the mounter, answers within 10 seconds.

# OPTIONS

*--run-dir* _DIR_
	For keys and the mounter's socket. A node driver and its mounter share it. Default:
	/run/claudefs-csi.

*--help*, *--version*
	Print the usage or the version.

## Controller and node

*--endpoint* _SOCKET_
	The absolute path of the UNIX socket for CSI. Required.

*--servers* _HOST_[:_PORT_][,...]
	The metadata servers. Required.

*--root* _PATH_
	The driver's directory in ClaudeFS, which the controller creates. Default: /kubernetes.

*--name* _NAME_
	The driver's name in Kubernetes. Default: claudefs.

*--period* _SECONDS_
	Between passes that renew certificates and remove emptied volumes, abandoned creations and
	unused caches. Default: 300.

## Controller

*--ca* _DIR_
	Has ca.key, ca.crt and ca.crl, and is only read. Without it, TLS is off.

*--certificate-seconds* _N_
	The lifetime of certificates, at least ten periods. Default: 90 days.

*--static* _NAME_=_PATH_[:ro]
	Offers an existing directory as the volume static-_NAME_; up to 256 times. _NAME_ has
	lower-case letters, digits and hyphens. _PATH_ has letters, digits and .-\_@, and must
	neither contain the root nor be in it.

## Node

*--node-id* _NAME_
	The node's name. Required.

*--tls* _DIR_
	Client credentials that can read _ROOT_/index. Without it, TLS is off.

*--registration* _SOCKET_
	A socket to create in the kubelet's directory plugins_registry.

*--fencing* *new*|*all*|*off*
	The ReadWriteOnce and ReadWriteOncePod volumes that get a single writing node: those that
	were created at format level 5, which is the default, all, or none.

*--cache-dir* _DIR_
	Has a cache directory for each volume. Default: /var/cache/claudefs-csi.

# STORAGE CLASS PARAMETERS

*inodes*
	A limit on files and directories, including the volume's top directory. Default: none.

*mode*
	The top directory's permissions, in octal. Default: 777. A clone has those of its source.

*layout*
	replicated, 2+1, 4+2 or 8+3, for new data. Default: inherited.

*shard*
	The metadata shard. Default: the least loaded one. A clone is on that of its source.

# MOUNT OPTIONS

Mounts have *nosuid*, *nodev*, *nokeep_cache*, and by default *cachesize=2G*. Each item of
mountOptions is one of these options of *mount.claudefs*(8):

ro, rw, nosuid, nodev, [no]exec, [a]sync, dirsync, nosymfollow, noatime, relatime, context,
syncfs, [no]flush_on_close, [no]wsync, writeback_delay, cache, cachesize, dirtysize, cache_entries,
local_lock, hard, softerr, timeo, transport, [no]ktls, [no]mptcp, persist, persist_deaths, uring,
passthrough, pass_min, pass_max, bpf, bpf_mem, workers_max, [no]local_reads, encryption, debug.

# SIGNALS

On SIGTERM or SIGINT, the controller and the node driver give running calls 10 seconds. The mounter
ends its clients, and waits up to 280 seconds for their write-back.

# EXIT STATUS

0 success, 1 failure, 2 usage error.

# SEE ALSO

*claudefs*(1), *mount.claudefs*(8), docs/guide/kubernetes.md
