/* SPDX-License-Identifier: MIT */
/* lane: gate,long */
/* timeout: 900 */
/*
 * main.c - the simulator: see docs/internals/simulation.md. Without arguments it proves, for a fixed set of seeds, that a
 * server and several clients under faults keep the promises of docs/internals/lease-protocol.md: linearizable metadata, each request exactly
 * once, exclusive leases, durability, no rotten byte, no leak; and that a seed replays exactly. TAP on stdout.
 */
#include "sim_i.h"
#include "selftests/lib/c/lane.h"

#include <getopt.h>
#include <time.h>

/* The gate runs these with sanitizers, and the seeds of gate.seeds without. */
#define DEFAULT_SEEDS	by_lane(1, 60)
#define FULL_SEEDS	by_lane(0, 6)
#define CLUSTER_SEEDS	by_lane(0, 8)	/* of three servers */
#define SNAPSHOT_SEEDS	by_lane(1, 6)	/* one for each fault of liveness.c */
#define SNAPSHOT_MS	500u
#define VOLUME_SEEDS	by_lane(1, 6)
#define VOLUME_MS	1500u
#define VOLUME_COVERAGE	200u	/* so many seeds must reach every event of volumes.h */
#define POWERCUT_SEEDS	by_lane(0, 4)
#define POWERCUT_MS	2000u

static double seconds(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (double)ts.tv_sec + (double)ts.tv_nsec / 1e9;
}

static void usage(FILE *f)
{
	fputs("usage: sim [options]\n"
	      "      --seed N      run this seed alone\n"
	      "      --seeds N     run N seeds (default: 60, then a few with --full and --powercut)\n"
	      "      --start N     the first of them (default 1)\n"
	      "      --nodes N     servers, 1 to 5 (default 1)\n"
	      "      --clients N   2 to 5 (default: by the seed)\n"
	      "      --ms N        virtual milliseconds of bad weather (default: by the seed)\n"
	      "      --full        disks are full at times\n"
	      "      --powercut    nothing but power cuts, every few milliseconds; the state is checked after each\n"
	      "      --snapshots   aim a fault at a snapshot transfer; needs --nodes 3 or more\n"
	      "      --volumes     add xattrs, COPY, FALLOCATE, snapshots, volumes, quotas, clones and trash\n"
	      "      --disk KIND   plain, zoned or atomic (default: by the seed)\n"
	      "      --basic       none of the optional faults and workloads, which the seed chooses otherwise\n"
	      "      --trace       tell everything\n", f);
}

static const struct option opts[] = {
	{ "seed", required_argument, NULL, 's' }, { "seeds", required_argument, NULL, 'n' },
	{ "start", required_argument, NULL, 'b' }, { "nodes", required_argument, NULL, 'N' },
	{ "clients", required_argument, NULL, 'c' }, { "ms", required_argument, NULL, 'm' },
	{ "steps", required_argument, NULL, 'm' }, { "full", no_argument, NULL, 'f' },
	{ "powercut", no_argument, NULL, 'p' }, { "disk", required_argument, NULL, 'd' },
	{ "snapshots", no_argument, NULL, 'S' }, { "volumes", no_argument, NULL, 'V' },
	{ "basic", no_argument, NULL, 'B' },
	{ "trace", no_argument, NULL, 't' }, { "help", no_argument, NULL, 'h' }, { 0 },
};

static struct stats nowsync_total;

static void count_nowsync(const struct stats *st)
{
	nowsync_total.delegations += st->delegations;
	nowsync_total.delegation_recalls += st->delegation_recalls;
	nowsync_total.intents += st->intents;
	nowsync_total.grace_batches += st->grace_batches;
	nowsync_total.intents_abandoned += st->intents_abandoned;
	nowsync_total.fsyncs += st->fsyncs;
}

/* prints the totals; true if every part of the protocol ran */
static bool report_nowsync(void)
{
	const struct stats *st = &nowsync_total;

	printf("# nowsync: %" PRIu64 " delegations, %" PRIu64 " recalls with pending intents, %" PRIu64 " intents applied, %" PRIu64
	       " lost with a session, %" PRIu64 " batches in a grace period, %" PRIu64 " fsyncs\n", st->delegations,
	       st->delegation_recalls, st->intents, st->intents_abandoned, st->grace_batches, st->fsyncs);
	return st->delegations && st->delegation_recalls && st->intents && st->intents_abandoned &&
	       st->grace_batches && st->fsyncs;
}

static bool one(unsigned test, uint64_t seed, const struct options *o, struct stats *st, uint64_t *hash)
{
	double begin = seconds();
	bool ok = world_run(seed, o, st, hash);

	printf("%s %u - seed %" PRIu64 ": %" PRIu64 " entries, %" PRIu64 " replies, %" PRIu64 " cached answers, %" PRIu64 " data reads, %"
	       PRIu64 " written through, %" PRIu64 " locks, %" PRIu64 " under %" PRIu64 " leases, %" PRIu64 " objects moved, %" PRIu64 " recalls, %" PRIu64 "+%" PRIu64 " crashes, %" PRIu64 " fenced, %" PRIu64 " put off, %" PRIu64 " mended, %.1f s\n", ok ? "ok" : "not ok", test, seed, st->entries,
	       st->replies, st->cached, st->data_reads, st->through, st->locks, st->locks_here, st->lock_leases, st->moved, st->breaks, st->crashes, st->powers, st->fenced, st->put_off,
	       st->mended, seconds() - begin);
	count_nowsync(st);
	staged_count_seed(st);
	if (!ok) {
		printf("# to replay: make sim SEED=%" PRIu64 " ARGS=\"--nodes %u", seed, o->servers);
		if (o->clients)
			printf(" --clients %u", o->clients);
		if (o->ms)
			printf(" --ms %u", o->ms);
		if (o->disk)
			printf(" --disk %s", disk_kind_names[o->disk]);
		printf("%s%s%s%s%s\"\n", o->basic ? " --basic" : "", o->volumes ? " --volumes" : "", o->full ? " --full" : "", o->powercut ? " --powercut" : "", o->snapshots ? " --snapshots" : "");
	}
	fflush(stdout);
	return ok;
}

int main(int argc, char **argv)
{
	struct options o = { .servers = 1 };
	uint64_t seed = 0, start = 1, seeds = 0, hash, again;
	struct stats st;
	unsigned test = 0, failed = 0;
	bool bad = false, covered;
	int c;

	while ((c = getopt_long(argc, argv, "h", opts, NULL)) != -1) {
		uint64_t v = optarg ? strtoull(optarg, NULL, 0) : 0;

		switch (c) {
		case 's': seed = v; break;
		case 'n': seeds = v; break;
		case 'b': start = v; break;
		case 'N': o.servers = (unsigned)v; break;
		case 'c': o.clients = (unsigned)v; break;
		case 'm': o.ms = (unsigned)v; break;
		case 'f': o.full = true; break;
		case 'd':
			o.disk = DISK_KINDS - 1;
			while (o.disk && strcmp(optarg, disk_kind_names[o.disk]))
				o.disk--;
			bad |= !o.disk;
			break;
		case 'p': o.powercut = true; break;
		case 'S': o.snapshots = true; break;
		case 'V': o.volumes = true; break;
		case 'B': o.basic = true; break;
		case 't': o.trace = true; break;
		case 'h': usage(stdout); return 0;
		default: usage(stderr); return 2;
		}
	}
	if (bad || optind < argc || o.servers < (o.snapshots ? 3 : 1) || o.servers > NODES_MAX || (o.clients && (o.clients < 2 || o.clients > CLIENTS_MAX))) {
		usage(stderr);
		return 2;
	}
	cfs_log_init("sim", o.trace ? NULL : "/dev/null", CFS_LOG_INFO);
	if (seed) {
		start = seed;
		seeds = 1;
	}
	for (uint64_t i = 0; i < (seeds ? seeds : DEFAULT_SEEDS); i++) {
		failed += !one(++test, start + i, &o, &st, &hash);
		if (i || seed)
			continue;
		world_run(start, &o, &st, &again);
		failed += again != hash;
		printf("%s %u - seed %" PRIu64 " replays exactly\n", again == hash ? "ok" : "not ok", ++test, start);
	}
	if (!seeds) {
		o.full = true;
		for (seed = 1; seed <= FULL_SEEDS; seed++)
			failed += !one(++test, seed, &o, &st, &hash);
		o.full = false;
		o.servers = 3;
		for (seed = 1; seed <= CLUSTER_SEEDS; seed++)
			failed += !one(++test, seed, &o, &st, &hash);
		o.snapshots = true;
		o.ms = SNAPSHOT_MS;
		for (seed = 1; seed <= SNAPSHOT_SEEDS; seed++)
			failed += !one(++test, seed, &o, &st, &hash);
		o.snapshots = false;
		o.servers = 1;
		o.volumes = true;
		o.ms = VOLUME_MS;
		for (seed = 1; seed <= VOLUME_SEEDS; seed++)
			failed += !one(++test, seed, &o, &st, &hash);
		volumes_report();
		o.volumes = false;
		o.powercut = true;
		o.ms = POWERCUT_MS;
		for (seed = 1; seed <= POWERCUT_SEEDS; seed++)
			failed += !one(++test, seed, &o, &st, &hash);
	}
	covered = o.volumes && volumes_report();
	if (o.volumes && seeds >= VOLUME_COVERAGE) {
		failed += !covered;
		printf("%s %u - the seeds exercise every part of volumes\n", covered ? "ok" : "not ok", ++test);
	}
	covered = report_nowsync();
	if (!seeds && by_lane(false, true)) {
		failed += !covered;
		printf("%s %u - the seeds exercise every part of nowsync\n", covered ? "ok" : "not ok", ++test);
	}
	covered = staged_report();
	if (!seeds && by_lane(false, true)) {
		failed += !covered;
		printf("%s %u - the seeds exercise every part of staging\n", covered ? "ok" : "not ok", ++test);
	}
	printf("1..%u\n", test);
	return failed != 0;
}
