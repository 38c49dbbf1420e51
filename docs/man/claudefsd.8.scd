claudefsd(8)

# NAME

claudefsd - the ClaudeFS server

# SYNOPSIS

*claudefsd* [--config _FILE_] [--listen _HOST:PORT_] [--target _PATH_]... [--state-dir _DIR_] [_OPTION_]...

# DESCRIPTION

Keeps the metadata and the file data of a ClaudeFS cluster on its _targets_, regular files or block devices
made by *claudefs format*, and serves them to clients (*mount.claudefs*(8)). What it answered is durable on
the target. The state directory holds a working copy of the metadata that is made anew from the target
when it is lost, or when it cannot be trusted after a crash of the machine: it needs no backup, but room for
about twice the metadata.

# OPTIONS

*-c*, *--config* _FILE_
	Read _FILE_ first, see *claudefsd.conf*(5). Options win over it.

*--listen* _HOST:PORT_
	Where to listen. Default: 127.0.0.1:9510.

*--advertise* _HOST:PORT_
	What clients and other servers are told to connect to. Default: the address of *--listen*, or, when that
	is 0.0.0.0 or [::], the first address of this machine.

*--target* _PATH_
	A formatted file, block device or NVMe namespace (nvme:...). May be repeated; replaces the targets of the configuration file.

*--state-dir* _DIR_
	Where the working copy of the metadata lives. Created, mode 0700, if absent. Default:
	/var/lib/claudefs.

*--tls* _DIR_
	Speak only TLS, with the credentials in _DIR_; see *tls* in *claudefsd.conf*(5).

*--log-file* _FILE_
	Append the log to _FILE_ instead of writing it to standard error. SIGHUP opens it anew.

*--log-level* _LEVEL_
	error, warning, info (the default) or debug.

*--metrics-port* _PORT_
	Serve metrics for Prometheus on 127.0.0.1 at this port.

*--sched* auto | ext | off
	Put the server's threads under a scheduler of its own (sched_ext, Linux 6.13 or newer), in which metadata goes before
	completions of I/O and those before bulk work. auto, the default, does so where the kernel can; ext does not
	start without; off leaves it. Threads of other programs are not touched, and go first: where those take
	all CPUs for 0.5 s, and after any error, the server's threads go back to the kernel's default class. *claudefs status* says what is,
	and why.

*--pid-file* _FILE_
	Write the process id to _FILE_ while serving.

*--foreground*
	Stay in the foreground. This is the default.

*--daemon*
	Go to the background. The command returns 0 when the server serves; when it cannot, its one line of error
	is printed and the status is 1.

*--check-config*
	Say whether the configuration is right, and exit.

*-h*, *--help*; *-V*, *--version*
	What they say.

# SIGNALS

SIGTERM and SIGINT end the server: it closes its connections, writes its state and exits with 0 within 10
seconds. Clients wait for it to come back. SIGHUP opens the log file anew, reads the credentials again, and ends
connections that they no longer allow. SIGKILL loses nothing that was
acknowledged.

# SERVICE MANAGER

Started by *systemd*(1) with Type=notify, it says when it serves and when it stops, and keeps the watchdog fed
if one is asked for.

# EXIT STATUS

0 after a signal asked it to end; 1 on an error, which is one line in the log, and on standard error while
it starts; 2 on wrong use.

# SEE ALSO

*claudefsd.conf*(5), *claudefs*(1), *mount.claudefs*(8)
