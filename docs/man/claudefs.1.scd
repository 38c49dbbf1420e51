claudefs(1)

# NAME

claudefs - format, mount, inspect and check a ClaudeFS file system

# SYNOPSIS

*claudefs* _VERB_ [_OPTION_]... [_ARGUMENT_]...

*claudefs help* [_VERB_] lists the verbs or a verb's options, and *claudefs version* prints the
version. Below, a form with "..." after its verb lists further options of that verb. The guides in
docs/guide have the procedures and examples.

# OUTPUT

On a terminal, long lines break between words. A table that is too wide loses its less important
columns, and then the middle of long names. A pipe or a file always gets whole lines and all
columns, so add *| cat* to see everything. Scripts should prefer *--json*.

Names appear as UTF-8. Control characters, backslashes, characters that reorder text, and the
non-ASCII bytes of a name that is not UTF-8 appear as \\xHH. *trace*, *events*, *fsck* and *nfs*
keep backslashes, and show the others as question marks.

# ADDRESSES

The port of an address may be left out, and is then 9510. Wherever a command asks a server, it
also takes a comma-separated list, and uses the first that accepts the connection.

A command that is given no address takes it from the server configuration: _FILE_ of *--config*, or
else /etc/claudefs/claudefsd.conf. It asks this machine's server first, and then those in *members*
or *join*; *status* and *top* ask only the first. Without a configuration, or if another server
listens there and *--config* is not given, it asks 127.0.0.1:9510.

The credentials are those of *--tls*, else of the file that *--config* names, else of
*CLAUDEFS_TLS*. With none of these, the command uses those in /etc/claudefs/claudefsd.conf: for a
given address, only if that server requires TLS. The forms below show *--config*, *--tls* and
*--json* only once for each verb, although most actions take them.

On a client that *cluster join* has set up, commands ask the servers in /etc/claudefs/tls/servers,
and use the credentials in that directory for them and for any server that requires TLS. Plaintext
to another server gives a warning. A path in a mount, such as /mnt/data, stands for its servers.

# VERBS

*claudefs cluster init* --listen _HOST:PORT_ [_OPTION_]... _TARGET_...++
*claudefs cluster init* ... [--config _FILE_] [--state-dir _DIR_] [--advertise _HOST:PORT_]++
*claudefs cluster init* ... [--rack _NAME_] [--journal _DEVICE_] [--size _SIZE_] [--start] [--force]
	Sets up this server for a new cluster: formats up to 64 targets as *format* does, writes the
	configuration to _FILE_ (default /etc/claudefs/claudefsd.conf), and prints the next commands.
	*--start* also starts the server: with systemd and the default _FILE_ as the enabled unit
	claudefsd.service, otherwise as a daemon that logs to /var/log/claudefsd.log or _FILE_.log, and
	has its process ID in /run/claudefsd.pid or _FILE_.pid. *--listen*, *--advertise*,
	*--state-dir*, *--rack* and *--tls* set the keys of those names in *claudefsd.conf*(5), so
	*--tls* takes the server's credentials.

	The first target holds the metadata journal as well as file data. *--journal* names a further
	target that holds only the journal (*dedicated_journal*).

*claudefs cluster init* ... [--tls _DIR_ | --no-tls]
	Without *--tls*, it creates three directories beside _FILE_: the cluster's certificate
	authority in ca, this server's credentials in tls, and an admin's in admin. If ca exists,
	*--force* keeps it and issues new credentials from it. *--no-tls* sets up a plaintext server,
	to which anyone who can connect has full access.

*claudefs cluster init* ... --members _HOST_,... [--copies _N_] [--cluster _UUID_ | --token _TOKEN_]
	*--members* lists the 3, 5 or 7 founding servers, this one included, and *--copies* sets the
	number of replicas (default 2). The command prints what to run on each of the others, with
	*--token* if it has created the authority, and else with *--cluster* _UUID_ and either *--tls*
	or *--no-tls*. *--token* obtains the UUID and the credentials from the first server, which must
	be running, and writes them to the directory of *--tls* (default: tls beside _FILE_). A _TOKEN_
	of - is read from standard input. After a failure, the same machine can use the token again;
	options that differ from a configuration that it has already written need *--force*.

	A further founder takes the order of the members and the replica count from one that is
	running, and refuses other *--members* or *--copies*.

*claudefs cluster join* [--storage] [--first-id _N_] [_OPTION_]... _SERVER_ _TARGET_...++
*claudefs cluster join* --token _TOKEN_ [--tls _DIR_] _SERVER_ [_MOUNTPOINT_]
	The first form sets up a further server as *cluster init* does, but gets the members and the
	replica count from _SERVER_. *--storage* makes it a storage node. The second form gets a
	client's credentials, and mounts the file system if _MOUNTPOINT_ is given.

	The leader chooses the target IDs, from the next multiple of 16 above all that it has given
	out, so any number of nodes can join at once. *--first-id* sets them instead, and needs no
	leader.

	Targets that are those of a node of the cluster are not formatted, unless *--force* is given.
	The command then only writes that node's configuration again.

*claudefs format* [--size _SIZE_] [--force] [--yes] [--json] _PATH_++
*claudefs format* ... [--cluster _UUID_] [--target-id _N_]
	Formats a regular file, block device or NVMe namespace as an empty target, and prints a
	stable name for the configuration file. Specify a namespace by the name that *device ls*
	prints or by its character device (/dev/ngXnY).

	A device that is in use or mounted is always refused. Without *--force*, so is one that
	holds a target, a file system, a partition table, zones in use, or non-zero bytes at its
	start.

	*--size* creates a sparse file, and warns if its disk has less free space.
	_SIZE_ takes the units K, M, G and T. *--cluster* gives the
	UUID of the cluster to join; the default is a new cluster. *--target-id* sets the ID used in
	maps and logs (default 0), which must be unique in the cluster. *--yes* is accepted for
	scripts; the command never prompts.

*claudefs device ls* [--json] [_NAME_]...
	Lists this machine's NVMe namespaces and their properties, without modifying them. The write
	cache is "safe" if it is non-volatile or absent.

*claudefs device bench* [--destructive [--force]] [--seconds _N_] [--json] _NAME_
	Runs short workloads through the server's I/O back end, and prints rates, ratios and CPU
	time per request. An NVMe namespace is also measured with raw commands, which show the
	drive's limit, and through the kernel's block device. *--seconds* sets the length of each
	run (default 2). The benchmark only reads unless *--destructive* allows it to overwrite the
	device. A device that holds data also needs *--force*.

*claudefs mount* [-f] [-s] [-o _OPTIONS_] _SERVER_ _DIR_
	Mounts the file system from _SERVER_, a comma-separated list of HOST:PORT. The command
	returns when the mount responds, and the client continues in the background. *-f* keeps it
	in the foreground, and *-s* ignores unknown options. See *mount.claudefs*(8) for _OPTIONS_.
	If _SERVER_ is already mounted at _DIR_, the command says so and changes nothing. It then
	exits 0, or 32 with *-f* or if that mount has other options than those given.

*claudefs umount* [-f | -l] _DIR_
	Stores all dirty data, unmounts, and waits for the client to exit. If write-back stalls, it
	leaves _DIR_ mounted. *-f* unmounts regardless, and data that cannot be stored goes to the
	recovery directory. The exit status is 32 whenever data was not stored, including an earlier
	loss that no *fsync*(2) reported. *-l* detaches at once and reports nothing. A user's own mount
	is unmounted through *fusermount3*(1). See UNMOUNTING in *mount.claudefs*(8).

*claudefs sync* _DIR_
	Makes everything written to the mount that contains _DIR_ durable, on every kernel and for
	any user. Waits as *fsync*(2) does, and exits 1 if data could not be stored. Without
	*syncfs* (see *mount.claudefs*(8)), stores to a file that is still mapped need *msync*(2).

*claudefs warmup* [--jobs _N_] [--json] _PATH_...
	Fetches files and directory trees of one mount into its cache. Symbolic links are followed only
	as arguments. *--jobs* sets the number of parallel requests (1 to 32, default 8). Exits 1 if the
	files exceed three quarters of *cachesize*, or if one could not be fetched. Every user can warm
	up the files that they may read.

*claudefs info* [--json] _PATH_
	Shows a file's layout, the servers and targets that hold it, and how much of it is in S3,
	cached on this mount, or dirty. For a directory, it shows the layout that new files inherit.
	It needs only read permission, and reads no data. See docs/reference/observability.md.

*claudefs layout* get [--json] _PATH_ | set [--dry-run] _PATH_ _LAYOUT_
	Shows or sets how the new data of a regular file or directory is stored: *replicated*, or
	erasure-coded as *2+1*, *4+2* or *8+3* data and parity fragments. A renamed file keeps its
	layout. *set* warns if the metadata tolerates fewer, or if the layout survives fewer nodes or
	racks than replicas or the previous one. With *--dry-run* it only shows that.

	Only the owner and root may set a layout, and not on an immutable file. See
	docs/guide/erasure.md.

*claudefs volume* create [--shard _N_] _DIR_ | ls [--json] [_DIR_] | rm _DIR_++
*claudefs volume* auto [--depth _N_ | --off] _DIR_ | nowsync|pack [--off] _DIR_++
*claudefs volume* move [--yes] [--force] --shard _N_ _DIR_
	A volume is a tree with its own snapshots, trash, and user and group quotas. *create* makes
	_DIR_, or converts an existing directory while it is in use. *ls* lists the volumes at and below
	_DIR_, and *rm* removes an empty one. See docs/guide/volumes.md for this verb and the next six.

	*move* copies a volume to another shard while it is in use, and then switches to the copy. It
	first says what becomes stale, and asks unless *--yes* is given. *--force* allows it to delete
	the volume's snapshots and trash. Repeat an interrupted move, or cancel it by naming the
	volume's present shard. See docs/guide/shards.md.

	A new volume goes to the least loaded metadata shard, or to that of *--shard*. A converted
	directory stays on its shard. *auto* makes each new directory below _DIR_ a volume, down to
	*--depth* levels (1 to 7, default 1), until *--off*.

	*nowsync* makes default mounts behave in the volume _DIR_ as if they had that option (see
	*mount.claudefs*(8)). When *--off* returns, the pending operations are durable.

	*pack* makes the servers move the data of cold files of up to 4 KiB below _DIR_ from the
	metadata into shared objects, in the background. Metadata backups then no longer contain that
	data. *--off* stops it, and leaves packed files as they are.

	The volumes below _DIR_ inherit *nowsync*, *pack* and the trash, unless they have a setting of
	their own. The commands name those that they skip.

	In these verbs, a _TIME_ is a number with the unit *s*, *m*, *h*, *d* or *w*. In JSON, times are
	seconds since 1970, and a name that is not UTF-8 is escaped, and repeated in hexadecimal under
	its key with the suffix _\_hex_.

*claudefs du* [--json] [_DIR_]...
	Shows the allocated bytes, files and directories below each _DIR_, without walking it. It
	first writes back the mount's dirty data. Snapshots and the trash are shown
	separately. _pending\_bytes_ and _pending\_inodes_ of *--json* are trees that are being
	cloned or freed.

*claudefs quota* set [--bytes _SIZE_] [--inodes _N_] _DIR_ | get|ls [--json] [_DIR_]++
*claudefs quota* set|get ... [--user _USER_ | --group _GROUP_ | --default]
	*set* limits what is below _DIR_, or with *--user* or *--group* what that owner has in the
	volume _DIR_. *0* or *none* removes a limit. *get* shows the usage and limits of one owner, or
	of _DIR_ and the limited directories above it. *ls* lists the limited directories at and below
	_DIR_ with their snapshots and trash, and the users and groups of its volume. Users see only
	their own usage. *--default* is the limit of each subdirectory of _DIR_ that has none of its
	own. After adding or lowering a limit, *set* returns once all shards keep to it.

*claudefs snapshot* create _DIR_ [_NAME_] | rm _DIR_ _NAME_... | ls [--json] [_DIR_]++
*claudefs snapshot* diff _PATH_ _NAME_ [_LATER_] | restore [--to _NEW_] [--force] _PATH_ _NAME_++
*claudefs snapshot* schedule [--every _TIME_ --keep _N_] [_DIR_] | allow _DIR_ [_POLICY_]
	A snapshot is a read-only image of a directory, in _DIR_/.snap/_NAME_. *create* and *rm*
	are *mkdir*(1) and *rmdir*(1) there, for the directory's owner and root. *ls* lists those
	at and below _DIR_, with the data that no file, trash entry or later snapshot has. It also
	lists the copies of _DIR_ in the snapshots above it, in JSON as _containing_.

	*allow* shows or sets which users may take snapshots at and below _DIR_: none (*admin*), those
	who own both the directory and its volume (*volume-owners*), or the *owners* of any directory.
	Only an administrator deletes an administrator's snapshots and rules.

	*diff* lists what was added (+), removed (-) or changed (M) at and below _PATH_ since the
	snapshot, or up to the snapshot _LATER_. *restore* brings _PATH_ back from it, with *--to*
	under another name. For both, the snapshot may belong to a directory above _PATH_.

	*restore* overwrites only with *--force*. It then takes a snapshot named
	before-restore-..., replaces what differs, and removes what is newer. Snapshots, quotas and
	nested volumes stay. This is not atomic, so stop the tree's writers first. It exits 1 after
	naming what it could not restore with its owner. SIGINT and SIGTERM stop it. If the command
	ends in another way, the server goes on, and the same command waits for the result.

	The before-restore snapshot stays until you delete it. It is taken of the directory that has
	_NAME_. If the caller may not do that, if that directory has automatic volumes, or if *--to*
	leads out of it, it is taken of the restored directory, or of the restored file's directory.
	Root takes it as that directory's owner if possible, unless _NAME_ is an administrator's.

	*schedule* takes a snapshot every _TIME_, and keeps the last _N_. *--keep 0* ends the rule
	with that interval. Without options, it lists the rules at and below _DIR_. Rules of
	readable directories above that cover _DIR_ are noted on standard error, except with *--json*.

*claudefs clone* [--json] _SOURCE_ _COPY_
	Copies a file or tree as *cp -a* does, but shares its data. _COPY_ must be a new name on the
	same mount, and appears atomically. _SOURCE_ may be in a snapshot, and must not contain
	another volume or a mount point. SIGINT, SIGTERM and SIGHUP cancel the clone.

*claudefs rm* -r|--recursive [-f|--force] [--json] _PATH_...
	Removes each tree at once; the server frees it in the background. For a user who does not
	own all its directories, it walks the tree as *rm -r* does. It follows no symbolic link, and
	refuses a tree that contains a mount point, a snapshot, another volume or an immutable file.
	The volumes of a tree of *volume auto --depth* are removed with it, one after the other.
	With *--force*, a missing _PATH_ is not an error.

*claudefs trash* on [--keep _TIME_] _VOLUME_ | off _VOLUME_ | empty _PATH_++
*claudefs trash* ls [--since _TIME_] [--json] [_PATH_]++
*claudefs trash* restore [--since _TIME_] [--to _NEW_] _PATH_
	*on* makes a volume keep removed files for _TIME_ (default 7d), space permitting. After *off*,
	the entries stay until they expire. The other actions apply to what was removed at and below
	_PATH_, with *--since* only in the last _TIME_, and for users other than root only to their own
	files. Each action includes the volumes below.

	*restore* puts a file or tree back as it was removed, with owners, modes and hard links, or with
	*--to* under a new name. For a directory that exists, it undoes the last removal of its direct
	entries. *--since* adds what was deleted from the tree earlier in that _TIME_. A user also gets
	other users' files, from removed directories that the user owned, or shared through a group. It
	overwrites nothing, and exits 1 if anything is missing. *empty* deletes the entries for good.

*claudefs mirror* add --replica --address _HOST_[:_PORT_][,...] _VOLUME_++
*claudefs mirror* add --to _TOKENFILE_ [_SETTING_]... _VOLUME_++
*claudefs mirror* set [--interval _TIME_] [--bandwidth _SIZE_] [--address _LIST_] _VOLUME_++
*claudefs mirror* set [--uid-map _FILE_] [--gid-map _FILE_] _VOLUME_++
*claudefs mirror* ls|status [--json] [_DIR_] | sync [--restart] _VOLUME_++
*claudefs mirror* pause|resync _VOLUME_ | promote|remove|resume [--force] _VOLUME_
	Mirrors a volume, or a directory of volumes, to another cluster (docs/guide/mirror.md). At the
	second site, *add --replica* creates an empty, read-only volume and prints a secret token, which
	includes the *--address* of that site's agents. At the first site, *add --to* reads the token
	from a file, or with *-* from standard input.

	The first site's settings apply in both directions: *--interval* between rounds (default 1m),
	*--bandwidth* in bytes per second (default 0, no limit), and *--uid-map* and *--gid-map*. Each
	line of a map has an ID at the first site, the ID at the second site, and a count. Once files
	have been sent, *set* can only extend a map.

	*sync* waits for a new round; *--restart* gives up an unfinished one first. *promote*, on the
	replica, swaps the roles and loses nothing. It then applies the other site's quotas, trash and
	schedules. With *--force* it needs neither the peer nor an agent, and keeps the last complete
	round. With *--json*, its keys *snapshots* and *omitted_settings* list what it otherwise prints.

	*resync*, on the end that gives way, saves its files in a snapshot and makes it the replica. A
	*promote* or *resync* that fails or is interrupted withdraws its order, and so does *pause*.
	*remove* makes one end an ordinary, writable volume; a replica needs *--force*. *resume --force*
	reconnects the end of a restored cluster.

*claudefs status* [--all | --json | --links] [--config _FILE_] [--tls _DIR_] [_SERVER_|_MOUNTPOINT_]
	Summarizes the state of a server or a local mount. Lines that begin
	with *!* report problems. *--all* prints the full state, including sessions, leases and
	counters, and *--json* prints the same as JSON. For a mount, the line _served_ counts the
	use of its fast paths, and _opens_ the opens of each data path. For a server,
	_garbage\_pending_ is true until the uncommitted objects of ended sessions have been deleted.

	The lines _links_ count the connections by transport, cipher and offload: a server's incoming
	ones, or a mount's to its servers. *--links* lists up to 256 of them, each with the reason
	why it does not use RDMA. A certificate that is confined to a directory cannot query a
	server, only its own mount.

	On a mount that root has made, an ordinary user gets the state without the counters of
	requests, the options and the links. It names no file, user or job.

*claudefs events* [--since _TIME_] [--follow] [--json] [--config _FILE_] [--tls _DIR_] [_SERVER_]
	Prints the cluster's elections, failures, evictions, administrators' commands, and changes of
	health and of volumes, oldest first. *--since* takes an age such as 30m or 7d, or a local time
	such as "2027-03-01 14:30". *--follow* goes on printing new events, through another server if
	this one fails. *--json* prints one object per line. See docs/reference/observability.md.

*claudefs health* [--json] [--config _FILE_] [--tls _DIR_] [_SERVER_ | _MOUNTPOINT_]
	Reports the cluster's health, and the failures that it can still survive. Every server in the
	quorum gives the leader's report. docs/reference/cluster.md has the states, and
	docs/guide/troubleshooting.md the messages.

	An ordinary user who names a mount and no credentials gets a summary from that mount, which
	names no file, client or user. If the user names nothing and may not read this machine's
	credentials, *health* and *status* ask the mount of the working directory, or else the first.
	Root gets that summary too, if this machine's credentials are not those of the mount's cluster.

*claudefs node* ls [--json] [--config _FILE_] [--tls _DIR_] [_SERVER_]++
*claudefs node* add|drain [--dry-run] _NODE_ | remove [--dry-run] [--force] _NODE_ [_SERVER_]++
*claudefs node* ok-to-stop _NODE_ [_SERVER_]
	Lists or changes the nodes of a cluster. _SERVER_ is the address of any of them.
	_NODE_ is a name from *ls*, with or without its domain; an address, or a name that resolves to
	it, with or without its port; or an ID, which is that of the node's first target when it joined.

	*add* admits a node that was started with *join* in its configuration. *drain* moves a node's
	data to the others, and *add* _NODE_ undoes that. *remove* drains it and then forgets it. Keep
	it running until *ls* omits it or shows it as _waiting_; if it is down, the other replicas are
	used. *--force* abandons data whose only replicas are on a down node. A running node gives up
	only the data that it cannot read.

	A change of nodes, targets, members or shards that lowers the fault tolerance warns, proceeds
	and exits 0. *--dry-run* prints the resulting capacity and tolerance, and changes nothing.
	docs/reference/cluster.md says which changes are refused.

	Changes are idempotent, print only warnings, and return before the data has moved. *ok-to-stop*
	exits 0 if all data stays available without that node, and otherwise 1 with the reason.

*claudefs node* maintenance [--for _TIME_] _NODE_ on|off [_SERVER_]
	Keeps the node's targets from being rebuilt elsewhere while they are down, until *off* or
	for *--for* _TIME_: a number with s, m, h or d. Default: 1h; at most 7d.

*claudefs target* add [--dry-run] [--size _SIZE_] [--force] _DEVICE_ [_SERVER_]++
*claudefs target* replace [--dry-run] [--size _SIZE_] [--force] [--abandon] _ID_ _DEVICE_ [_SERVER_]
	Run on a server. Formats _DEVICE_, chooses its ID, puts it into the configuration file
	(*--config*), and has the running server use it. Repeat the command if it is interrupted.
	*--size* and *--force* are those of *format*. Write a file name that is a number as ./5.

	*replace* gives a dead disk's ID to the new one. A disk that works is drained first, and the
	new one gets a new ID; the command returns when the old disk can be taken out. *--abandon*
	skips the drain, and gives up data that only the old disk has. If the drain has begun, it
	gives up only what the disk cannot read; without it, the command exits 1 when only such data
	is left. A journal disk is replaced while its server is stopped. See docs/reference/drives.md.

*claudefs target* ls [--json] [--config _FILE_] [--tls _DIR_] [_SERVER_]++
*claudefs target* add|drain _ID_ | remove [--force] _ID_ | weight _ID_ _SIZE_|auto [_SERVER_]
	The same as *node*, for targets. *ls* shows each one's device, if its server has reported
	it, and _failing_ for one that is up but fails its writes. *add* undoes *drain* or *remove*.
	A removed target stays listed while its server has it.
	*weight* gives a target the share of data that one of _SIZE_ would get; *auto* is its size.
	An _ID_ can also be given as _NODE_:_DEVICE_, or as a _NODE_ that has one target.

*claudefs shard* ls [--json] [--config _FILE_] [--tls _DIR_] [_SERVER_]++
*claudefs shard* add [--dry-run] [--members 3|5 | --nodes _NODE_,...] [_SERVER_]++
*claudefs shard* drain [--cancel] _ID_ | remove [--force] _ID_ | abandon _ID_ [_SERVER_]
	*ls* lists the metadata shards. *add* starts one on the least loaded nodes, or on three or
	five given ones, and waits up to 60 s for it. After *drain* a shard gets no new volumes.
	*remove* needs a shard without volumes; *--force* gives up one that has no quorum, and
	destroys its volumes. *abandon* destroys the journals of a shard that a recovered shard 0
	does not know, and the data that only they refer to. See docs/guide/shards.md and
	docs/guide/recovery.md.

*claudefs client* [--config _FILE_] [--tls _DIR_] ls [--json] | evict _ID_ [_SERVER_]
	*ls* lists the clients' sessions. On a terminal and with *--json*, it also says whether each
	reports access times. *evict* closes a client's sessions on all shards. See
	docs/guide/monitoring.md.

*claudefs member* ls [--json] [--config _FILE_] [--tls _DIR_] [_SERVER_]++
*claudefs member* [--dry-run] add _ID_@_HOST:PORT_ | remove _NODE_ | copies _N_ [_SERVER_]
	*ls* shows the metadata servers as the addressed one sees them, and needs no quorum. *add* and
	*remove* are those of *node*. *copies* raises the number of replicas of each object.

*claudefs cluster enable erasure* [_SERVER_]
	Allows erasure-coded layouts in a cluster that was not made by *cluster init*. Upgrade all
	clients first: older ones get EIO when they read erasure-coded data.

*claudefs cluster enable encryption* [_SERVER_]
	Refuses, from then on, every node that lacks *encryption = required* in *claudefsd.conf*(5).
	Every node must be up with that setting. It cannot be undone. *cluster join* then checks the
	drives, and writes the setting.

*claudefs cluster finalize* [_SERVER_]
	Ends an upgrade: the cluster starts to use the current formats, and refuses older servers
	from then on. Every node must be up and upgraded. Clients of release 0.5 keep working.

*claudefs cluster* recover [--shard _N_] [--yes] [--no-s3]++
*claudefs cluster* rejoin [--yes] [--force] | accept [--yes] [--force] [_SERVER_]
	*recover* makes this stopped metadata server the only voter, after a majority is lost for good.
	Changes that had not reached it are lost. It refuses while a quorum or a server with newer
	metadata answers. Former voters are fenced when they return: *rejoin* saves such a server's
	metadata in its state directory, discards it, and keeps the file data. No data is deleted until
	*accept*.

	With *--shard*, *recover* acts on that added shard instead of shard 0.

	*rejoin* needs *--force* if files were changed on that server after the recovery, or its
	metadata cannot be saved. *accept* needs it while a metadata server has not rejoined, or a
	node that is not a member has data.

	All three ask for confirmation, unless *--yes* is given. *--no-s3* does not compare the
	metadata with the bucket. See docs/guide/recovery.md.

*claudefs key* create _FILE_ | change [--config _FILE_] _NEW_FILE_
	*create* writes a new key for *key_file* in *claudefsd.conf*(5), and never overwrites a file.
	Back it up. *change* makes the key in _NEW_FILE_ the current one of this server and of its
	bucket, without uploading the data again. Run it on every server. See docs/guide/encryption.md.

*claudefs meta* backup [--config _FILE_] [--tls _DIR_] _FILE_ [_SERVER_]++
*claudefs meta* restore [--yes] [--no-s3] _FILE_ | lost [--json | --null] [_SERVER_]
	*backup* saves a consistent, checksummed image of a running cluster's metadata, without file
	data. It replaces no other file than an earlier backup. *restore* puts an image onto this
	server's targets, while all metadata servers are stopped, and refuses a damaged or foreign
	one. Its options and the next steps are those of *cluster recover*. Under TLS, *backup* and
	*lost* need the certificate of an admin or a server.

	With *key_file*, the server encrypts the image. *lost* must then run on a server, and
	decrypts the image in its state directory.

	*lost* names every file whose data is on no running target, or is known to be corrupt, and
	exits 1 if there is one. It prints a line for each hard link, snapshot and trash entry.
	*--null* prints the lost files of the live tree unescaped, each followed by a null byte, for
	*rsync --from0 --files-from*. The other lines then go to standard error.

	*backup* saves each added shard as _FILE_.shardN, and *restore* takes one file at a time.
	*backup* and *lost* exit 1 if a shard has no leader for 30 s. See docs/guide/recovery.md.

*claudefs cert* init [--days _N_] _CA_ | ls [--json] [_CA_]++
*claudefs cert* issue [--days _N_] _CA_ _ROLE_ _NAME_ _DIR_++
*claudefs cert* token [--uses _N_] [--seconds _N_] [--days _N_] [_CA_] _ROLE_ _NAME_++
*claudefs cert* issue|token ... [--read-only] [--root-squash] [--confine _PATH_]++
*claudefs cert* revoke [--force] [--config _FILE_] [--tls _DIR_] _NAME_ | _CA_ _NAME_ [_SERVER_]++
*claudefs cert* publish [_CA_|_LISTS_ [_SERVER_]]
	Manages a cluster's certificate authority in the directory _CA_. *init* creates it, valid
	for 20 years or _N_ days. *issue* writes credentials to _DIR_, valid for 3 years or _N_
	days, and replaces existing ones. *ls* lists all issued certificates. Where _CA_ is optional,
	the default is the directory ca beside the server's configuration. See docs/guide/security.md.

	*token* makes a single-use join token for such a certificate, valid for one hour or *--seconds*
	(at most 7 days). On a terminal it prints the command for the new machine, and otherwise only
	the token. With *--uses*, up to _N_ clients (at most 10000) can use it.

	*revoke* cancels the tokens of _NAME_, and adds all certificates issued to it so far to
	_CA_/ca.crl. It then publishes that list if _SERVER_, *--config* or *--tls* is given, or if this
	machine's server trusts _CA_. *publish* sends the list, or the PEM file _LISTS_, to all nodes
	and prints each one's result: _stored_, _pending_ while it is down, _revoked_ or _refused_. Both
	exit 1 if a node refuses the list or none takes it.

	For *revoke*, _NAME_ may also be a node as *node ls* shows it. A name that could mean two
	servers is refused. With *--force*, _NAME_ is always that of a certificate.

	_ROLE_ is *server*, *admin* or *client*, and only a client can have restrictions. *--read-only*
	refuses all changes, *--root-squash* refuses requests as user or group 0, and *--confine* limits
	the client to the files below _PATH_, an absolute path within the file system.

*claudefs s3* status|flush [--json] [--config _FILE_] [--tls _DIR_] [_SERVER_ | _MOUNTPOINT_]
	*status* shows the S3 tier of a cluster: the upload backlog, where
	the data is, the blobs, errors, and the age of the recovery point. It adds up the requests
	and bytes of all servers by purpose, each since its start, and names the servers that give
	no figures. In JSON that sum is _traffic_, and _activity_ is the leader's own.
	*flush* uploads all data
	and, in cache mode, makes a recovery point. Given a mount, it syncs that first. It
	uploads again what the bucket has lost, and exits 1 if that data is not on flash.

*claudefs s3* where|evict|pin|unpin _PATH_...
	*where* shows how much of these files and trees is on flash, and in S3. *evict* moves them
	off flash, except for what is pinned. *pin* brings them to flash and keeps them there; new
	files inherit the pin of their directory. *unpin* lets them be evicted again. Like *flush*,
	these wait until the work is done, and give up after 120 s without progress, or 15 minutes
	while uploads are under way. They check
	each blob in the bucket, and exit 1 if data is only in a missing or corrupt one.

	A snapshot holds no pins: *pin* refuses it, and *unpin* changes nothing. A file loses its pin
	in the trash.

*claudefs s3 take-over* [--force] [--abandon-key] [_SERVER_ | _MOUNTPOINT_]
	Resumes uploads and deletions after the cluster has found that its metadata is not the newest
	for the bucket, or that its prefix is empty. It fences all other copies of the cluster, uploads
	again what is missing and still on flash, and deletes unknown blobs. Without *--force*, it
	changes nothing and exits 1.

	It refuses a prefix that would leave the cluster's blobs under two data keys, or partly
	plain. *--abandon-key* accepts that, and gives up the data that is only in S3.

*claudefs s3 restore* --config _FILE_ [--list] [--point _ID_] [--json]++
*claudefs s3 restore* ... --take-over [--size _SIZE_] [--force] [--no-owner-check]
	Rebuilds the file system from the newest recovery point in its bucket, as a single server with a
	new cluster UUID. _FILE_ is that server's configuration, with the old [s3] section and without
	*members* or *join* (docs/guide/s3.md). *--list* lists the points, and *--point* chooses one.
	*--size* creates absent targets as sparse files.

	Without *--take-over*, it changes nothing, names the point, and exits 1. With it, the old
	cluster loses the prefix, and the new one deletes what was stored after the point.

	It first checks for 25 s whether the old cluster is running, and refuses if so.
	*--no-owner-check* skips that check; *--force* does not.

	It refuses a target or state directory that is not empty, and a point whose blobs are
	missing; it names the first 100 affected files. If the cluster required encryption, it also
	refuses a server without *encryption = required*. *--force* overrides these refusals. An
	interrupted restore can be repeated.

*claudefs nfs export* [--read-only] [--no-root-squash] [--security-label] [--json] _DIR_ _CLIENT_...
	Exports the mount at _DIR_ through the kernel's NFS server, now and after a reboot, to at most
	64 clients. A _CLIENT_ is a host, _ADDRESS_/_BITS_, a name pattern or @_NETGROUP_, as in
	*exports*(5). Exporting _DIR_ again replaces its clients and options. Root is mapped to nobody
	unless *--no-root-squash* is given. *--security-label* passes SELinux labels on. A mount with
	*cache=cto*, *cache=none*, *nowsync* or *local_lock* is refused.

	The command writes /etc/exports.d/claudefs-_FSID_.exports and leaves other exports alone. It
	sets fs.leases-enable to 0 for the whole host, also in /etc/sysctl.d/90-claudefs-nfs.conf, and
	loads the module claudefs_nfsd if that is installed. See docs/guide/nfs.md.

*claudefs nfs unexport* _DIR_
	Removes the export and revokes its clients' open files and locks. The last one restores
	fs.leases-enable.

*claudefs nfs ls*
	Lists the exports, each with what keeps clients from using it, if anything.

*claudefs fastpath* [--json] _MOUNTPOINT_ [_NAME_ on|off]
	Shows the fast paths that a mount uses, or switches *passthrough* or *bpf* on or off on a
	live mount. Changing *uring* needs a new mount. Restricted
	to root and the mount's owner. See docs/guide/tuning.md.

*claudefs upgrade* _MOUNTPOINT_
	Replaces the client process of a *-o persist* mount with the installed program. Open files,
	locks and pending requests are preserved. If the new program cannot take over, the command
	prints the reason, exits 1 and changes nothing. Restricted to root and the mount's owner.

*claudefs top* [--once] [--interval _SECONDS_] [--json] [_MOUNTPOINT_ | _SERVER_]++
*claudefs top* ... [--cluster] [--config _FILE_] [--tls _DIR_]
	Shows the requests of a mount or a server by operation, with latency percentiles, every second
	or every _SECONDS_. Press q to quit. *--once* exits after one interval, and *--json* prints one
	object per line.

	With *--cluster* it shows the cluster's throughput, and the 20 busiest clients, users and
	jobs (docs/guide/monitoring.md). With TLS, that takes an admin's certificate.

	Watching a mount is restricted to root and the mount's owner.

*claudefs trace* [--count _N_] [--json] _PATH_|_PID_
	Prints requests as they complete. A mount point selects the whole mount, another _PATH_ the
	requests about that inode or its directory entry, and _PID_ those of one process. *--count*
	exits after _N_ lines. Calls served from the kernel's caches make no request and do not appear.
	Restricted to root and the mount's owner. See docs/reference/observability.md.

*claudefs doctor* [--config _FILE_] [--json] [--report _FILE_]
	Probes the running kernel and lists its features, which of them are used, and why the others are
	not. Exits 1 if a required feature is missing. It needs root to try the fast paths, and loads
	the installed ClaudeFS kernel modules, as a mount does.

	It names a sysctl, seccomp filter, SELinux or AppArmor policy that is a likely obstacle, and
	the remedy. It says whether a client here could see its callers, as *status* does for a mount
	(JSON: _callers.why_), and whether firewalld or ufw has a rule for the server's port.

	If _FILE_ (default /etc/claudefs/claudefsd.conf) has an [s3] section, it also tries the
	bucket, as *claudefsd --check-config* does.

	It asks up to 16 mounts of this machine which servers they cannot reach. If _FILE_, *cluster
	join* or a mount names servers, it reports their health and connects to each node that is up.
	It warns if *updatedb*(8) would walk the mounts. The last line is a verdict on all of this
	(JSON: _verdict_ is ok, warnings or problems). These checks do not change the exit status.

	*--report* also writes a text file for a bug report: versions, these findings, the
	configuration file, the status of the server and the mounts, the events of 30 days, and the last
	256 KiB of each log. It copies no credentials, and cuts each line where a key, token or
	password seems to begin.

*claudefs bench* [--seconds _N_] [--jobs _N_] [--size _SIZE_] [--json] _DIR_
	Measures writes, reads, fsync and metadata operations in a temporary directory below _DIR_, for
	*--seconds* (default 60) with *--jobs* threads (1 to 64, default 4). It writes at most *--size*
	(default 8G) and a quarter of the free space. Exits 1 if an operation fails or returns wrong
	data.

*claudefs fsck* [--repair [--accept-rollback]] [--no-s3 | --read-s3] [--json] [--config _FILE_]
	Checks the stopped server of *--config*, by default that of /etc/claudefs/claudefsd.conf: the
	consistency of the metadata, the checksums of every object, and the references between the two
	in both directions. It names the files that have lost data. *--repair* fixes unambiguous errors
	on every shard: wrong counts, unreferenced objects, and files without a name, which it links
	below _/lost+found_. It repairs a copy of the shard's metadata, which needs free space in the
	state directory and on the journal's target. An added shard is skipped, with a note, unless its
	journal is known to be the only current one. Clients may stay mounted: what an open session has
	written but not committed is kept. In a cluster, *fsck* checks one server and refuses
	*--repair*, because the other servers hold the missing data. The target's lock prevents a check
	of a running server.

	A single server refuses to start if its journal is older than its other disks or its state
	directory. *--repair --accept-rollback* makes that journal count, and deletes all data that
	was written after it. The same holds for the journal of an added shard.

	With data in S3, it also compares the presence, size and index of every blob with the
	metadata. *--read-s3* downloads all live data as well and verifies its checksums. *--no-s3*
	does not contact the store. *fsck* never changes the bucket.

# ENVIRONMENT

*CLAUDEFS_TLS*
	The default for *--tls*: the credentials directory that commands use to
	connect to servers. Membership changes need admin or server credentials.

# EXIT STATUS

0 on success, 1 on failure, 2 on a usage error. *mount* follows *mount*(8). *umount* exits 32 if
data was not stored. *fsck* follows *fsck*(8): 0 clean, 1 errors corrected, 4 errors left, 8
operational error, 16 usage error. *health* exits 0 if the cluster is healthy, 1 if it is degraded
or its state is not yet known, and 2 if it is unavailable, data is lost, or no server can be asked.

# SEE ALSO

*claudefs-mirror*(8), *claudefsd*(8), *claudefsd.conf*(5), *mount.claudefs*(8)
