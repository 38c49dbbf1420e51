/* SPDX-License-Identifier: MIT */
/*
 * status_summary.c - what `claudefs status` tells people: is all well, is there room, and what is not as it should be. Made from the document
 * that --json prints, of which an older or newer server may lack parts: what is not there is left out.
 */
#include "base/obstacle.h"
#include "cmd.h"
#include "health_print.h"
#include "status_links.h"
#include "status_summary.h"
#include "tls/creds.h"
#include "tools/claudefs/mount/fast_paths.h"

#include <jansson.h>
#include <string.h>

static const char *size(json_int_t bytes, char buf[32])
{
	return cmd_human((uint64_t)bytes, buf, 32);
}

static void print_time(json_int_t ms)
{
	long long s = ms / 1000;

	if (s < 120)
		printf("%lld s", s);
	else if (s < 7200)
		printf("%lld min", s / 60);
	else if (s < 172800)
		printf("%lld h", s / 3600);
	else
		printf("%lld days", s / 86400);
}

static void print_tls(json_t *root)
{
	const char *name, *role;
	json_int_t expires;
	char date[16];

	if (json_unpack(root, "{s:{s:s, s:s, s:I}}", "tls", "name", &name, "role", &role, "expires", &expires)) {
		puts("tls       off: nothing is authenticated or encrypted");
		return;
	}
	printf("tls       as %s %s, until %s\n", role, name, cmd_date(expires, date));
	if (expires < time(NULL) + CFS_CERT_RENEW_S)
		puts("! its certificate has less than 30 days left, and its connections end with it: renew it (claudefs cert issue)");
}

/* ---- a server ------------------------------------------------------------------------------------ */
static void print_target(json_t *t)
{
	json_int_t id = 0, total = 0, free_bytes = 0, objects = 0, rotten = 0, missing = 0, atomic = -1;
	const char *path = "", *state = "up";
	int full = 0, lost = 0;
	char a[32], b[32];

	json_unpack(t, "{s?I, s?s, s?s, s?I, s?I, s?I, s?I}", "id", &id, "path", &path, "state", &state, "total_bytes", &total, "free_bytes",
		    &free_bytes, "objects", &objects, "checksum_errors", &rotten);
	json_unpack(t, "{s?{s?I, s?b}}", "below", "missing_bytes", &missing, "full", &full);
	json_unpack(t, "{s?{s?b}}", "zones", "journal_lost", &lost);
	json_unpack(t, "{s?{s?I}}", "atomic", "journal_bytes", &atomic);
	printf("target %-2lld %s: %s, %s free of %s, %lld objects", (long long)id, state, path, size(free_bytes, a), size(total, b),
	       (long long)objects);
	if (atomic > 0)
		printf(", atomic writes up to %s", size(atomic, a));
	puts(atomic ? "" : ", no atomic writes");
	if (strcmp(state, "up"))
		printf("! target %lld: its device does not answer\n", (long long)id);
	if (rotten)
		printf("! target %lld: %lld records did not match their checksums; the server's log names them\n", (long long)id, (long long)rotten);
	if (full)
		printf("! target %lld: the backing file system lacks free space for the %s that the store may still grow by\n", (long long)id,
		       size(missing, a));
	if (lost)
		printf("! target %lld: a part of its journal is lost until the next checkpoint\n", (long long)id);
}

/* of a group of several servers */
static void print_members(json_t *root)
{
	const char *role = "?", *leader = "", *addr, *part;
	json_t *members = NULL, *m;
	json_int_t heard;
	size_t i, count = 0;
	int here;

	json_unpack(root, "{s?o, s?{s?s, s?s}}", "members", &members, "raft", "role", &role, "leader_address", &leader);
	if (!json_array_size(members))
		return;
	json_array_foreach(members, i, m) {
		part = "";
		json_unpack(m, "{s?s}", "part", &part);
		if (!strcmp(json_string_value(json_object_get(m, "address")) ?: "", leader))
			leader = json_string_value(json_object_get(m, "name")) ?: leader;
		count += strcmp(part, "none") && strcmp(part, "waiting");
	}
	printf("cluster   %zu server%s, led by %s\n", count, count == 1 ? "" : "s",
	       !strcmp(role, "leader") ? "this one" : *leader ? leader : "no server at present");
	json_array_foreach(members, i, m) {
		addr = "?", part = "", heard = -1, here = 1;
		json_unpack(m, "{s?s, s?s, s?b, s?I}", "address", &addr, "part", &part, "here", &here, "heard_ms", &heard);
		addr = json_string_value(json_object_get(m, "name")) ?: addr;
		if (!strcmp(part, "leaving"))
			printf("! server %s is being removed: keep it running until its data has moved\n", addr);
		if (here)
			continue;
		printf("! server %s has not responded", addr);
		if (heard >= 0) {
			printf(" for ");
			print_time(heard);
		}
		putchar('\n');
	}
}

static void print_scheduler(json_t *root)
{
	const char *state = NULL, *warning = NULL;

	json_unpack(root, "{s?{s?s, s?s}}", "node", "scheduler", &state, "scheduler_warning", &warning);
	if (state)
		printf("scheduler %s\n", state);
	if (warning)
		printf("! scheduler: %s\n", warning);
}

static void print_atimes_since(json_int_t since)
{
	char date[16];

	printf("atime     accesses are recorded since %s\n", cmd_date(since, date));
}

static void print_server_atimes(json_t *root)
{
	json_int_t since;

	if (!json_unpack(root, "{s:{s:I}}", "node", "atimes_since", &since) && since)
		print_atimes_since(since);
}

void status_print_server(const char *addr, json_t *root)
{
	json_int_t uptime = 0, total = 0, free_bytes = 0, sessions = 0, inodes = 0, data = 0;
	const char *state = "?";
	json_t *targets = NULL, *t;
	char a[32], b[32];
	int grace = 0;
	size_t i;

	json_unpack(root, "{s?{s?s, s?I}}", "node", "state", &state, "uptime_ms", &uptime);
	json_unpack(root, "{s?{s?I, s?I}}", "space", "total_bytes", &total, "free_bytes", &free_bytes);
	json_unpack(root, "{s?{s?b, s?I, s?I, s?I}}", "shard", "grace", &grace, "sessions", &sessions, "inodes", &inodes, "data_bytes", &data);
	json_unpack(root, "{s?o}", "targets", &targets);
	printf("server    %s: %s, up ", addr, state);
	print_time(uptime);
	putchar('\n');
	print_members(root);
	health_print(json_object_get(root, "health"));
	printf("space     %s free of %s\n", size(free_bytes, a), size(total, b));
	printf("contents  %lld files and directories, %s of data\n", (long long)inodes, size(data, a));
	printf("mounts    %lld\n", (long long)sessions);
	print_server_atimes(root);
	print_scheduler(root);
	print_tls(root);
	status_print_link_counts(root);
	json_array_foreach(targets, i, t)
		print_target(t);
	if (grace)
		puts("! grace period: the server waits for clients to reconnect");
}

/* ---- a mount ------------------------------------------------------------------------------------- */
static long long tier_counter(const json_t *tiers, const char *tier, const char *counter)
{
	return json_integer_value(json_object_get(json_object_get(tiers, tier), counter));
}

static void print_fast_path_use(const json_t *tiers)
{
	long long hits = tier_counter(tiers, "bpf", "lookup_hit") + tier_counter(tiers, "bpf", "getattr_hit") +
			 tier_counter(tiers, "bpf", "getxattr_hit") + tier_counter(tiers, "bpf", "statx_hit") +
			 tier_counter(tiers, "bpf", "open_hit");
	long long opens = tier_counter(tiers, "passthrough", "all_opens");
	long long requests = tier_counter(tiers, "uring", "requests");

	if (hits || opens || requests)
		printf("served    %lld BPF hits, %lld passthrough opens, %lld io_uring requests\n", hits, opens, requests);
}

static void print_tables(json_t *root)
{
	static const char prefix[] = "no tables: ";
	const char *tables = NULL, *maps = NULL, *why = "";

	if (json_unpack(root, "{s:{s?s, s?s, s?s}}", "bpf", "tables", &tables, "maps", &maps, "why", &why))
		return;
	if (!strncmp(why, prefix, strlen(prefix)))
		why += strlen(prefix);
	if (tables)
		printf("tables    %s\n", tables);
	else if (maps)
		printf("tables    none, only %s: %s\n", maps, why);
	else
		printf("tables    none: %s\n", why);
}

static void print_opens(const json_t *root)
{
	const json_t *opens = json_object_get(root, "opens");
	const char *mode = json_string_value(json_object_get(json_object_get(root, "options"), "cache"));
	const char *kind, *separator = " (";
	json_t *count;

	if (mode && !strcmp(mode, "cto"))
		puts("cache     cto: close-to-open consistency, as NFS, for files that are passed through");
	if (!opens)
		return;
	printf("opens     %lld passthrough", tier_counter(root, "opens", "passthrough"));
	json_object_foreach(json_object_get(root, "passthrough_opens"), kind, count) {
		if (!json_integer_value(count))
			continue;
		printf("%s%lld %s", separator, (long long)json_integer_value(count), kind);
		separator = ", ";
	}
	printf("%s, %lld page cache, %lld direct", *separator == ',' ? ")" : "", tier_counter(root, "opens", "cached"),
	       tier_counter(root, "opens", "direct"));
	if (json_object_get(opens, "bpf"))
		printf(", %lld by BPF", tier_counter(root, "opens", "bpf"));
	putchar('\n');
}

static void print_mount_shards(json_t *shards)
{
	json_t *row;
	size_t i;

	if (json_array_size(shards) < 2)
		return;
	json_array_foreach(shards, i, row) {
		const char *state = "?", *leader = "?";
		int shard = 0, responsive = 0;

		json_unpack(row, "{s?i, s?s, s?s, s?b}", "shard", &shard, "state", &state, "leader", &leader, "responsive", &responsive);
		if (responsive)
			printf("shard %-3d %s, served by %s\n", shard, state, leader);
		else
			printf("shard %-3d not responding\n", shard);
	}
}

static void print_mount_atimes(json_t *root)
{
	json_int_t since = 0, dropped = 0;
	const char *why = NULL;

	json_unpack(root, "{s:{s?s, s?I, s?I}}", "atime", "why", &why, "since", &since, "dropped",
		    &dropped);
	if (why)
		printf("atime     accesses are not recorded: %s\n", why);
	else if (since)
		print_atimes_since(since);
	if (dropped)
		printf("! %lld accesses were not recorded, because their queue was full\n",
		       (long long)dropped);
}

static void print_denials(json_t *root)
{
	const char *dir = "/";
	json_int_t denied = 0;
	int squashed = 0;

	json_unpack(root, "{s:{s?s, s?b, s?I}}", "tls", "directory", &dir, "root_squash", &squashed, "denied", &denied);
	if (denied && strcmp(dir, "/"))
		printf("! %lld requests were denied: the certificate is confined to what is at %s now%s. "
		       "If a directory was moved, move it back, or issue a certificate for its new path\n",
		       (long long)denied, dir, squashed ? ", and squashes root" : "");
}

static void print_losses(json_t *root)
{
	const char *cachedir = json_string_value(json_object_get(root, "cachedir"));
	const long long losses = tier_counter(root, "data", "files_lost");

	if (!losses)
		return;
	printf("! dirty data could not be stored %lld times: the mount's log names the files, whose data is in ", losses);
	cmd_print_text(cachedir ? cachedir : "CACHEDIR");
	puts("/recovered");
}

void status_print_mount(json_t *root)
{
	json_int_t left = 0, names = 0, attrs = 0, dirs = 0, cached = 0, dirty = 0, lost = 0, fetched, local;
	const char *dir = "", *state = "?", *leader = "?", *no_syncfs = NULL, *opens_why = NULL, *unseen, *key;
	json_t *tiers = NULL, *t;
	char a[32], b[32];

	json_unpack(root, "{s?s, s?s, s?s, s?I, s?I, s?o}", "mountpoint", &dir, "state", &state, "leader", &leader, "lease_left_ms", &left,
		    "sessions_lost", &lost, "tiers", &tiers);
	json_unpack(root, "{s?{s?I, s?I, s?I}}", "cache", "directories", &dirs, "names", &names, "attributes", &attrs);
	json_unpack(root, "{s?{s?I, s?I}}", "data", "cached_bytes", &cached, "dirty_bytes", &dirty);
	printf("mount     %s: %s, served by %s\n", dir, state, leader);
	print_mount_shards(json_object_get(root, "shards"));
	printf("cached    %lld directories, %lld entries, %lld attributes, %s of data\n", (long long)dirs, (long long)names, (long long)attrs,
	       size(cached, a));
	printf("dirty     %s\n", size(dirty, b));
	if (!json_unpack(root, "{s:{s:I, s:I}}", "data", "read_net_bytes", &fetched, "read_local_bytes", &local))
		printf("fetched   %s from local devices, %s from servers\n", size(local, a), size(fetched - local, b));
	if (!json_unpack(root, "{s:{s?s}}", "syncfs", "why", &no_syncfs) && !no_syncfs)
		puts("syncfs    durable");
	else if (no_syncfs)
		printf("syncfs    flushes nothing (%s): use fsync, claudefs sync or -o flush_on_close\n", no_syncfs);
	if (json_is_true(json_object_get(json_object_get(root, "snapshot"), "deleted")))
		puts("snapshot  deleted: unmount it");
	else if (!json_unpack(root, "{s:{s?s}}", "snapshot", "why", &opens_why) && !opens_why)
		puts("snapshot  the kernel opens files by itself, and caches without timeouts");
	else if (opens_why)
		printf("snapshot  opens go to the client: %s\n", opens_why);
	print_mount_atimes(root);
	if (!json_unpack(root, "{s:{s:s}}", "callers", "why", &unseen))
		printf("callers   the client %s: " CFS_UNSEEN_CALLERS_COST "\n", unseen);
	if (json_is_true(json_object_get(json_object_get(root, "nowsync"), "enabled")) ||
	    tier_counter(root, "nowsync", "operations"))
		printf("nowsync   %lld operations, %lld pending, %lld lost, %lld recalls\n",
		       tier_counter(root, "nowsync", "operations"), tier_counter(root, "nowsync", "pending"),
		       tier_counter(root, "nowsync", "lost"), tier_counter(root, "nowsync", "recalls"));
	print_scheduler(root);
	print_tls(root);
	print_denials(root);
	status_print_link_counts(root);
	cmd_print_fast_paths(tiers);
	json_object_foreach(tiers, key, t) {
		const char *is = "?", *why = "";

		json_unpack(t, "{s?s, s?s}", "state", &is, "why", &why);
		printf("fastpath  %s: %s%s%s\n", key, is, *why ? ", " : "", why);
	}
	print_fast_path_use(tiers);
	print_tables(root);
	print_opens(root);
	status_print_unreachable(root);
	status_print_storage_wait(root);
	print_losses(root);
	if (!left && !strcmp(state, "live"))
		puts("! the lease has expired: the server does not answer, and nothing is served from caches");
	if (lost)
		printf("! the server evicted this client %lld times: see its log for dirty data that was not stored\n", (long long)lost);
}
