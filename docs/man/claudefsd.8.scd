claudefsd(8)

# NAME

claudefsd - the ClaudeFS server

# SYNOPSIS

*claudefsd* [--config _FILE_] [--listen _HOST:PORT_] [--target _PATH_]... [--state-dir _DIR_] [_OPTION_]...

# DESCRIPTION

*claudefsd* stores the metadata and file data of a ClaudeFS cluster and serves them to clients
(*mount.claudefs*(8)). It stores them on _targets_: regular files, block devices or NVMe namespaces
prepared with *claudefs format*. Everything it acknowledges is durable on a target.

The state directory holds a working copy of the metadata. The server rebuilds it from the target if
it is lost, or cannot be trusted after a machine crash. It needs no backup, but it needs space for
about twice the size of the metadata.

# OPTIONS

*-c*, *--config* _FILE_
	Read the configuration from _FILE_; see *claudefsd.conf*(5). Other options override it.

*--listen* _ADDRESS_, *--advertise* _ADDRESS_, *--state-dir* _DIR_, *--tls* _DIR_++
*--log-file* _FILE_, *--log-level* _LEVEL_, *--metrics-port* _PORT_, *--pid-file* _FILE_
	Set the keys of those names in *claudefsd.conf*(5).

*--target* _PATH_
	A formatted file, block device or NVMe namespace (nvme:...). May be repeated. Replaces the
	targets in the configuration file.

*--sched* auto | ext | off
	With ext, the server schedules the whole machine through sched_ext (Linux 6.12 or newer),
	or refuses to start. This is for dedicated servers, and for one server per machine. auto
	(default) and off leave scheduling to the kernel. *claudefs status* shows the state and
	its reason.

	Metadata threads run first, but leave a fifth of a CPU to threads that wait for it. All
	other threads share the rest by nice value and SCHED_IDLE. Real-time policies, CPU
	affinity and cpusets still apply. The cgroup settings cpu.max, cpu.weight and cpu.idle,
	and autogroups, have no effect on any program; the log and the status warn of a cpu.max.

	The scheduler returns after a CPU hotplug. After an error, the kernel's watchdog or
	SysRq-S, the kernel's scheduler takes over until the server is restarted.

*--foreground*
	Stay in the foreground. This is the default.

*--daemon*
	Run in the background. The command exits 0 once the server is serving or, on its first start
	in a cluster, has waited 2 s for the other servers. If startup fails before that, it prints
	a one-line error and exits 1. The systemd unit becomes ready at the same point.

*--print*
	The same as *--check-config*, and print the effective value of every key as a configuration
	file. It contains no secret. A key that has no value, or an automatic one, is a comment.

*--check-config*
	Validate the configuration and exit. Targets that do not belong together are an error. A
	target that cannot be opened, or a set of which none is formatted, gives a warning, so that
	a configuration can be checked before its disks exist. Without *--config* or *--target*, it
	checks /etc/claudefs/claudefsd.conf.

	With an [s3] section, also write, read and delete a
	small object under the prefix, and name a wrong key, secret, bucket, region or clock, a store
	that ignores conditional writes, or a prefix that belongs to another cluster. The server may
	be running.

*-h*, *--help*; *-V*, *--version*
	Print the usage or the version, and exit.

# SIGNALS

SIGTERM, SIGINT
	Close all connections, write the state and exit 0 within 10 seconds. Clients wait for the
	server to return.

SIGHUP
	Reopen the log file, reload *background_rate*, *drive_rate* and the TLS credentials, and
	close connections that those no longer allow. Log a warning for each other key that has
	changed since the start, and so is not applied. While the files of the credentials hang,
	the server goes on with the old ones.

SIGKILL
	No acknowledged operation is lost.

# SERVICE MANAGER

Under *systemd*(1) with Type=notify, the server reports when it is ready and when it is stopping,
and sends watchdog notifications, if they are enabled, once it is ready. Until then it extends the
start timeout by 10 minutes every 10 s, so it can wait for its peers until it is stopped. Only a
start that blocks for 10 minutes times out. While it applies a long log, it feeds the watchdog, and
shows its progress in the log and in *systemctl status*.

After a failure for lack of space or memory, and after an I/O error of a journal that has worked,
the server starts again by itself. The pause grows from 1 s to 30 s. With *--daemon*, a failure of
the first start ends it.

claudefsd.service reads environment variables, such as S3 credentials, from
_/etc/claudefs/claudefsd.env_ if that file exists. After any other failure, systemd starts the
server again every 5 s, without limit, so stop the unit before you repair the server.

The service cannot see /home, /root, /run/user or the machine's /tmp and /var/tmp, and cannot write
to /etc, /usr or /boot. *claudefs* refuses to put a target or a state directory there, unless a
drop-in for the unit allows it.

# EXIT STATUS

0 after SIGTERM or SIGINT, 1 on an error, 2 on a usage error. An error is reported in one log line,
and during startup also on standard error.

# SEE ALSO

*claudefsd.conf*(5), *claudefs*(1), *mount.claudefs*(8)
