claudefsd.conf(5)

# NAME

claudefsd.conf - configuration of the ClaudeFS server

# DESCRIPTION

An INI file of at most 1 MiB: sections in brackets, _key_ = _value_ below them. An unknown key, an invalid value and a key
given twice are errors that name file and line.

- Sections, keys and keywords such as *off* are case-insensitive. Any line may be indented.
- A comment starts with # or ; at the beginning of a line or after white space.
- A value in single or double quotes is taken literally. There are no escape sequences.
- A backslash at the end of a line joins the next line, without its indentation. The lists *members* and *join* also continue on
  indented lines.
- A _SIZE_ is a number of bytes, or a number with a unit: 16M, 16MiB, 16 mb, 1.5G. All units are powers of 1024.

If the value of *state_dir*, *tls* or *path* names an existing file when its quotes and # comment are included, as a directory
"/x # fast disk" does, the server uses that file and prints a warning. Quote the whole name, or rename the file.

# [server]

*listen* = _HOST:PORT_
	Where to listen; [_V6_]:_PORT_ for IPv6, \*:_PORT_ for all IPv4 and IPv6 addresses. Default: 127.0.0.1:9510. Without *tls*, 0.0.0.0:9510 serves everybody who can reach it.

*advertise* = _HOST:PORT_
	What clients and other servers are told to connect to, at most 55 bytes. Default: made from *listen*; when that
	is a wildcard, the first IPv4 address of this machine that is not loopback.

*tls* = _DIRECTORY_
	A server's credentials, as *claudefs cert issue* writes them: ca.crt, tls.crt, tls.key and, optionally, ca.crl. Every connection is
	TLS 1.3 then, and mounts, commands and other servers need a certificate of an authority in ca.crt (docs/security.md). SIGHUP reads
	them again. Default: none; nothing is authenticated or encrypted.

*state_dir* = _DIRECTORY_
	Where the working copy of the metadata lives. Default: /var/lib/claudefs.

*pid_file* = _FILE_
	Default: none.

*log_file* = _FILE_
	Default: standard error.

*log_level* = error | warning | info | debug
	Default: info.

*metrics_port* = _NUMBER_
	Serve metrics for Prometheus on 127.0.0.1 at this port, as /metrics. Default: none. docs/observability.md lists them.

*sched* = auto | ext | off
	The server's own scheduler, see claudefsd(8). Default: auto.

*lease_ms* = _NUMBER_
	How long a client may trust what it caches without hearing from the server, in milliseconds, from 1000 to
	300000. A client that is silent for longer, and in somebody's way, loses its session. Default: 10000.

*checkpoint_bytes* = _SIZE_
	Take a checkpoint of the metadata after this much log at the latest, from 1M to 16G; bounds the log on the target
	and the time to start after a crash. Default: no such limit. It is taken after an eighth of the metadata's size in any case, but
	not before 16M; and when the log takes as much room on the target as the metadata, but not before 128M.

*compact* = on | off
	Give back the room that files hold which are written over in small pieces, by writing what is left of their objects anew. It costs
	writes in the background; docs/store.md has figures. Default: on.

*balance* = on | off
	When one target is fuller than another by a tenth of its size, as after a drive or server was added, move files in the background until all are about as
	full. Objects that several files share stay. Default: on.

*scrub_hours* = _N_
	Read every object on the targets once in so many hours, to find what has rotted, from 0 (never) to 8784. What is damaged is named in the log, and
	made anew from another server's copy, if there is one. Default: 168, a week.

# [cluster]

For several servers that are one cluster, see docs/cluster.md. Without it a server begins as a cluster by itself.

All of this is for a server whose first target is still empty. From then on the cluster itself knows who its members are, and how many copies it
keeps: *claudefs member* changes that while it runs, and what stands here does not count any more. It is still good to keep *join* or *members* in
the file: should the target be lost, the empty one in its place asks there.

*members* = _TARGET_@_HOST:PORT_ ...
	The servers that begin a cluster together, the same on all of them: three, five or seven, with the number of the first target of each (*claudefs format --target-id*)
	and the address by which clients and the others reach it (*advertise*).

*copies* = _NUMBER_
	On how many servers each object is kept: at most one less than there are. Default: 2.

*join* = _HOST:PORT_ ...
	Instead of the two: some servers of a cluster that there is. This one asks there, and waits until *claudefs member add* makes it a member.

# [target.N]

N is from 0 to 15 and only tells sections apart; a target knows its own number, which *claudefs format* gave it.

*path* = _PATH_
	A regular file, block device or NVMe namespace made by *claudefs format*; best by the name that it printed:
	nvme:eui._HEX_, nvme:nguid._HEX_ or nvme:serial._SERIAL_._NSID_ for a namespace, a link below /dev/disk/by-id for
	other drives. A namespace is driven by NVMe commands of the server's own (Linux 5.19); older kernels go through its
	block device. When a target's device goes away, or is not there at the start, the target is degraded: what it holds cannot be
	read, new data goes to the others, until the device is back. Without the first target, which has the journal, nothing is
	served: a running server waits for it, none starts. A target that is added later, of the same cluster (*claudefs format --cluster*) and with a number of its
	own, takes new data from the next start on, by its size; what there is moves to it in the background (*balance*).

*poll* = off | iopoll | sqpoll | both
	For NVMe namespaces: how the server and the kernel learn of each other's work. With *iopoll* the server's thread looks for
	completions by itself while requests are under way, without interrupts; the drive's driver must have polling queues for that
	(nvme.poll_queues=_N_ when it is loaded, nr_poll_queues=_N_ when a drive is connected over a network), or the server does
	not start. With *sqpoll* a thread of the kernel takes the requests, without system calls, and keeps a CPU busy until 0.1 s after
	the last one. Both cost CPU time for latency. Default: off.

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
