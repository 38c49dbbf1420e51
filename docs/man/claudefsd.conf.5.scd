claudefsd.conf(5)

# NAME

claudefsd.conf - configuration of the ClaudeFS server

# DESCRIPTION

An INI file of at most 1 MiB: sections in brackets, _key_ = _value_ below them. An unknown key, an
invalid value and a duplicate key are errors, reported with file and line.

- Sections, keys and keywords such as *off* are case-insensitive. Any line may be indented.
- A comment starts with # or ; at the beginning of a line or after white space.
- A value in single or double quotes is taken literally. There are no escape sequences.
  Outside quotes, a no-break space counts as a space.
- A backslash at the end of a line joins the next line, without its indentation. The lists *members*
  and *join* also continue on indented lines.
- A _SIZE_ is a number of bytes, or a number with a unit: 16M, 16MiB, 16 mb, 1.5G. All units are
  powers of 1024.

If the value of *state_dir*, *tls* or *path* names an existing file when its quotes and # comment
are included, as a directory "/x # fast disk" does, the server uses that file and prints a warning.
Quote the whole name, or rename the file.

# [server]

*listen* = _HOST:PORT_
	The address to listen on: [_V6_]:_PORT_ for IPv6, \*:_PORT_ for all IPv4 and IPv6 addresses.
	Without *tls*, anyone who can reach the address has full access, and the server warns at
	startup unless it is a loopback address. Default: 127.0.0.1:9510.

*advertise* = _HOST:PORT_
	The address that clients and other servers connect to, at most 55 bytes. Default: that of
	*listen* or, for a wildcard, this machine's first IPv4 address that is not loopback.

*tls* = _DIRECTORY_
	The server's credentials, as written by *claudefs cert issue*: ca.crt, tls.crt, tls.key and,
	optionally, ca.crl. All connections then use TLS 1.3, and mounts, commands and other servers
	need a certificate from an authority in ca.crt (docs/guide/security.md). SIGHUP reloads the files.
	The server adds the cluster's revocations to ca.crl and to revoked.crl in *state_dir*, and
	redeems the join tokens of an authority in the directory ca beside this one.
	Default: none; nothing is authenticated or encrypted.

*tls_migration* = off | accept | connect
	Moves a running plaintext cluster to TLS, one server at a time. It needs *tls*. With *accept*
	and *connect* the server takes both plaintext and TLS connections; it reaches other servers in
	plaintext with *accept*, and with TLS with *connect*. Restart all servers with *accept*, then
	all with *connect*, give the clients their credentials, and remove the key. Until then plaintext
	clients have full access, and *claudefs health* warns. Default: off.

*transport* = auto | tcp | rdma
	With *auto*, connections use RDMA where it works, unless *tls* is set. With *rdma* they use
	it even then, although RDMA payloads are not encrypted. Both fall back to TCP. See
	docs/guide/network.md. Default: auto.

*ktls* = on | off
	Let the kernel encrypt TLS connections where it can. Otherwise GnuTLS does. Default: on.

*zerocopy* = on | off
	Send large payloads without copying them, where the connection allows it. Default: on.

*mptcp* = on | off
	Use Multipath TCP, and plain TCP with peers that lack it. MPTCP connections cannot use kTLS.
	See docs/guide/network.md. Default: off.

*rdma_traffic_class* = _NUMBER_
	The type of service, from 0 to 255, of RDMA links to this server; clients follow it. On
	RoCE it is four times the DSCP plus the ECN bits, so 106 is DSCP 26. Default: 0, which
	keeps the default of each client's host.

*busy_poll_us* = _NUMBER_
	Poll the network device for up to this many microseconds before sleeping, from 0 to 1000.
	This trades CPU time for latency, and needs Linux 6.9. Default: 0, no polling.

*role* = metadata | storage
	A storage node holds file data and added shards, but not shard 0, and needs *join*. Default:
	metadata.

*dedicated_journal* = on | off
	Keep file data off the target with this metadata server's journal. The cluster drains that
	target as soon as the server has another one that works. After turning this off, *claudefs
	target add* _ID_ ends the drain. *claudefs cluster init --journal* turns it on. Default: off.

*rack* = _NAME_
	The node's failure domain: 1 to 23 letters, digits, dots, dashes or underscores. The replicas
	of an object are spread over as many racks as possible. Default: none, which makes the node
	a rack of its own.

*state_dir* = _DIRECTORY_
	The directory for the working copy of the metadata, and for the addresses of the cluster's
	metadata servers, which a storage node keeps too. It is created with mode 0700. Default:
	/var/lib/claudefs.

*key_file* = _FILE_
	Encrypt the S3 bucket and metadata backups with this key from *claudefs key create*. All servers
	need the same one. It is refused for a prefix that has been used without it. See
	docs/guide/encryption.md. Default: none.

*encryption* = optional | required
	With *required*, refuse a target or state directory that is not on LUKS2. Default: optional.
	A cluster whose founders all have it requires it of every node; see also *cluster enable
	encryption* in *claudefs*(1).

*pid_file* = _FILE_
	The server writes its process ID there while it serves. Default: none.

*log_file* = _FILE_
	The log is appended to it, and SIGHUP reopens it. A new log has mode 0600, and so has one that
	was open to everybody. Default: standard error.

*log_level* = error | warning | info | debug
	Default: info.

*metrics_port* = _NUMBER_
	Serve Prometheus metrics at /metrics and a status page at /status on this port
	(docs/guide/monitoring.md). Default: none.

*metrics_address* = _ADDRESS_
	The IP address for *metrics_port*, which has no authentication. Default: 127.0.0.1.

*metrics_jobs* = on | off
	Whether *metrics_port* shows the busiest users and jobs. Default: off.

*sched* = auto | ext | off
	ext schedules the whole machine, metadata first; see *claudefsd*(8). Default: auto, which
	means off.

*data_threads* = _NUMBER_
	The number of threads that serve file data, from 0 to 64. With 0 the metadata thread does
	it. Default: one for each target or for every four cores, whichever is more, but fewer than
	the cores, and at least one. A cgroup's CPU quota counts as the number of cores.

*meta_numa_node* = _NUMBER_
	Keep the metadata in the memory of this NUMA node, which may be CXL memory without CPUs
	(docs/guide/tuning.md). Default: none.

*background_rate* = _SIZE_
	The bytes per second for compaction and for the leader's scans, from 4M to 1024G. If it is
	set, backfill and scrub of all drives count against it too. It is eight times as much while
	no client uses the node. SIGHUP reloads it. Default: 128M.

*drive_rate* = _SIZE_
	The bytes per second that backfill and scrub may read and write on each drive, from 4M to
	1024G. It is eight times as much while no client uses the node. SIGHUP reloads it. Default:
	256M, or *background_rate* if that is more.

*lease_ms* = _NUMBER_
	The lease time in milliseconds, from 1000 to 300000: how long a client may use its cache
	without hearing from the server. A client that is silent for longer loses what other clients
	need: dirty files after 7 lease times, and its whole session after 93. Default: 10000.

	Give all servers the same value. Clients adopt a new one when they reconnect. When you lower
	it, a client that is stopped or cut off at that moment can use its cache until its previous
	lease ends.

*checkpoint_bytes* = _SIZE_
	The maximum amount of log between metadata checkpoints, from 1M to 16G. It bounds the log on
	the target and the recovery time after a crash. Default: no limit.

	Independently of this key, the server takes a checkpoint when the log reaches an eighth of
	the metadata's size (at least 16M), or occupies as much space on the target as the metadata
	(at least 128M).

*compact* = on | off
	Reclaim the space left by small overwrites, by rewriting the live data of fragmented
	objects. This costs background writes; see docs/reference/drives.md. Default: on.

*pack_after_seconds* = _N_
	In a tree of *claudefs volume pack*, pack the small files that have not changed for _N_ to
	twice _N_ seconds. _N_ is at least 1. Nothing is packed with *compact* = off. Default: 3600.

*balance* = on | off
	Move data in the background until each target's share follows its weight, as after adding a
	drive or node. The leader's setting applies. Rebuilding and draining continue when it is off.
	Default: on.

*scrub_hours* = _N_
	Verify the checksums of every object once in _N_ hours, from 0 (never) to 8784. Corrupt
	objects are logged, and repaired from another server's replica if one exists. Default: 168,
	one week.

# [cluster]

This section configures a cluster of several servers (docs/reference/cluster.md). Without it, the
server starts a single-server cluster.

Except for *down_out_seconds*, the keys apply only while the server's first target is empty. After
that they are part of the cluster's metadata, and *claudefs node*, *member* and *cluster enable*
change them. Keep *join* or *members* in the file anyway: a node asks those servers, and the ones
that it remembers in *state_dir*, when it knows of no others or they have moved.

*members* = _TARGET_@_HOST:PORT_ ...
	The three, five or seven initial servers; the list must be the same on all of them. _TARGET_
	is the ID of a server's first target (*claudefs format --target-id*), and _HOST:PORT_ is its
	*advertise* address.

*copies* = _NUMBER_
	The number of replicas of each object, at most the number of *members*. Default: 2.
	A new cluster takes the value of the member with the lowest target ID.

*join* = _HOST:PORT_ ...
	Servers of an existing cluster, instead of *members* and *copies*. This server contacts them
	and waits until *claudefs node add* admits it.

*down_out_seconds* = _NUMBER_
	How long a target may be down before its data is rebuilt on others, from 0 to 2592000
	(30 days). The leader's setting applies. A shortage of space that stored data has not caused
	must last this long before trash expires early. Default: 600.

*erasure* = on | off
	Allow erasure-coded layouts (docs/guide/erasure.md). Default: off;
	*claudefs cluster init* turns it on.

# [target.N]

N is from 0 to 63 and only distinguishes the sections. A target's ID is set by *claudefs format*.
*claudefs target add* and *replace* write these sections themselves. A section without a *path* is
ignored, with a warning.

*path* = _PATH_
	A regular file, block device or NVMe namespace prepared with *claudefs format*. Prefer the
	stable name that it printed: nvme:eui._HEX_, nvme:nguid._HEX_ or nvme:serial._SERIAL_._NSID_
	for a namespace, or a link under /dev/disk/by-id for other drives. From Linux 5.19 the
	server sends NVMe commands directly to a namespace; on older kernels it uses the block
	device.

	While a device is missing, at startup or later, its target is degraded: its objects cannot
	be read, and new data goes to the other targets. The first target holds the journal. Without
	it, a running server waits and serves nothing, and a stopped server does not start.

*poll* = off | iopoll | sqpoll | both
	Polling for an NVMe namespace, which trades CPU time for latency. Default: off.

	With *iopoll* the server's thread polls for completions while requests are in flight,
	without interrupts. The driver must have poll queues, or the server does not start: load it
	with nvme.poll_queues=_N_, or connect a fabrics drive with nr_poll_queues=_N_.

	With *sqpoll* a kernel thread picks up requests without system calls. It keeps a CPU busy
	until 0.1 s after the last request.

# [s3]

This section adds an S3 tier (docs/guide/s3.md). It must be the same on all metadata servers;
a storage node needs it only to run shards. Credentials come from the *AWS_\** variables, an AWS
profile, or the role of the pod or instance (docs/guide/s3.md).

*endpoint* = http[s]://_HOST_[:_PORT_]
	Required. HTTPS needs TLS 1.2 or newer and is always verified. Redirects are not followed.
	*http_proxy*, *https_proxy* and *no_proxy* apply.

*bucket* = _NAME_
	Required. An existing bucket. Directory buckets (S3 Express One Zone) are not supported.

*prefix* = _TEXT_
	The start of all keys: up to 254 letters, digits and "-.\_/". A final slash is implied.

*region* = _NAME_
	The region in signatures. Default: *AWS_REGION*, *AWS_DEFAULT_REGION* or us-east-1.

*mode* = cache | tiered
	Upload all data and keep recovery points, or upload only cold data. Default: cache.

*upload_seconds* = _NUMBER_
	How long data waits for a blob to fill, from 0 to 86400. Default: 30.

*cold_seconds* = _NUMBER_
	In tiered mode, how long data stays on flash without being read. Default: 604800 (7 days).

*checkpoint_seconds* = _NUMBER_
	In cache mode, the interval between recovery points. Default: 300.

*high_percent*, *low_percent* = _NUMBER_
	The use of flash at which eviction starts (at most 95), and stops. Defaults: 80 and 70.

*blob_size* = _SIZE_
	The data in one blob, from 4M to 64M. Default: 64M.

*buffer_size* = _SIZE_
	The server's memory for uploads, reads and recovery points, however many shards it leads;
	at least *blob_size* plus 160M. With the default *blob_size*, 512M allow four uploads at a
	time, 1G eight, and 2G sixteen. More than sixteen also need two *connections* each.
	Default: 512M.

*addressing* = auto | path | virtual
	*auto*, the default, puts the bucket into the host name if the endpoint is below
	amazonaws.com and the bucket's name is one lower-case DNS label.

*ca_file* = _PATH_
	The absolute path of a PEM file with the only CAs to trust. Default: *AWS_CA_BUNDLE*, or
	the system's.

*credentials_file* = _PATH_, *profile* = _NAME_
	The absolute path of an AWS credentials file, and its section. Either overrides the
	environment.

*encryption* = AES256 | aws:kms | aws:kms:dsse
	The server-side encryption to request for new objects. Default: the bucket's.

*kms_key_id* = _ID_
	The ID, alias or ARN of a KMS key. Makes aws:kms the default of *encryption*.

*storage_class* = _NAME_
	The storage class of new blobs, such as INTELLIGENT_TIERING. Archive classes are refused.
	Default: the bucket's.

*versioned* = on | off
	*on* ends the warning about a bucket that keeps versions. Set it once a lifecycle rule
	expires them. Default: off.

*connections* = _NUMBER_
	Concurrent requests, from 2 to 256. Those beyond the default of 32 take up to 1 MiB each, in
	addition to *buffer_size*.

*timeout* = _NUMBER_
	Seconds to connect, or to stay below 1 KiB/s, from 1 to 3600. Default: 30.

# EXAMPLE

```
[server]
listen = 0.0.0.0:9510
state_dir = /var/lib/claudefs

[target.0]
path = nvme:eui.0025385b71b00a01
```

# SEE ALSO

*claudefsd*(8), *claudefs*(1)
