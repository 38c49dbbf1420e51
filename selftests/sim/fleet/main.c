// SPDX-License-Identifier: MIT
/* main.c - the fleet simulator's options, and its results as TAP; see fleet.h. */
#include "bucket.h"
#include "gray.h"
#include "lasting.h"
#include "script.h"
#include "operator.h"
#include "restart.h"

#include "selftests/lib/sim/small_limits.h"

#include <getopt.h>

#define SEEDS_PER_OTHER_MODE 8U

static const char usage[] =
	"usage: fleet [options]\n"
	"  --start N    the first seed (1)\n"
	"  --seeds N    how many seeds to run with faults (1, or 0 with the last five options)\n"
	"  --nodes N    3 to 50 nodes; by default the seed chooses\n"
	"  --s3         with an S3 tier; from 60 seeds on, each of its steps must see a crash\n"
	"  --operator   make mistakes with disks and state directories; fill disks every fourth seed\n"
	"               with --s3: clone the cluster, and damage, roll back and fill its bucket\n"
	"  --fill       only fill them, in every seed\n"
	"  --gray       hang and slow down disks and links, and step clocks\n"
	"  --split      split the placement groups meanwhile\n"
	"  --search     the operations search, on 1 to 24 nodes; from 1000 seeds, it must reach\n"
	"               every rare state\n"
	"  --basic      search with the full limits, and without the newer features\n"
	"  --small      shrink the limits of the product, as the search does\n"
	"  --any        the search, but in one seed of eight another mode with --small\n"
	"  --plain      never encrypt the bucket, as half of the seeds do\n"
	"  --replay     run each seed twice, and compare the events\n"
	"  --trace      print every event, and the servers' logs\n"
	"  --directed   run the directed tests of recovery\n"
	"  --scrub      run only those of the scrub\n"
	"  --restarts   test what restarts and power cuts list, and print the counts\n"
	"  --costs      test that costs do not grow from 5 to 50 nodes\n"
	"  --report     the same, and print them\n";

struct options {
	uint64_t start, seeds, nodes;
	bool s3, mistakes, fill, split, gray, search, replay, directed, scrub, costs, report;
	bool restarts, small, any;
};

static unsigned tests, failures;

static void result(bool ok, const char *text)
{
	failures += !ok;
	printf("%s %u - %s\n", ok ? "ok" : "not ok", ++tests, text);
	fflush(stdout);
}

static void run_seed(uint64_t seed, const struct options *o)
{
	static void (*const storms[2][2])(uint64_t, unsigned) = {
		{ scenario_storm, scenario_operator },
		{ scenario_bucket_storm, scenario_bucket_operator },
	};
	void (*const storm)(uint64_t, unsigned) = o->search ? scenario_search :
						  o->gray   ? scenario_gray :
						  o->split  ? scenario_split :
							      storms[o->s3][o->mistakes];
	char text[384];
	uint64_t hash;

	if (o->small || (o->search && !search_stays_basic))
		cfs_limits_shrink(seed);
	storm(seed, (unsigned)o->nodes);
	hash = cfs_sim_trace(world->sim);
	snprintf(text, sizeof(text),
		 "seed %" PRIu64 ": %u nodes, %u copies, %" PRIu64 " commits, %" PRIu64
		 " reads (%" PRIu64 " degraded), %" PRIu64 " faults, %" PRIu64 " commands, %" PRIu64
		 " approved stops, %" PRIu64 " pulls%s",
		 seed, world->shape.nodes, world->shape.copies, world->counts.commits,
		 world->counts.reads, world->counts.degraded_reads, world->counts.faults,
		 world->counts.commands, world->counts.approved_stops,
		 world->counts.requests[CFS_OP_OBJ_PULL],
		 o->s3	     ? bucket_storm_summary() :
		 o->mistakes ? operator_summary() :
		 o->gray     ? gray_summary() :
			       "");
	if (world->failed)
		cfs_limits_print();
	if (world->failed)
		printf("# to replay: fleet --trace --start %" PRIu64 " --nodes %u%s%s%s%s%s\n",
		       seed, world->shape.nodes, o->s3 ? " --s3" : "",
		       o->mistakes ? " --operator" : "",
		       o->search ? " --search" :
		       o->gray	 ? " --gray" :
		       o->split	 ? " --split" :
				   "",
		       search_stays_basic ? " --basic" : "", o->small ? " --small" : "");
	result(world_end(), text);
	if (!o->replay)
		return;
	storm(seed, (unsigned)o->nodes);
	result(hash == cfs_sim_trace(world->sim), "it replays exactly");
	world_end();
}

static void run_fill(uint64_t seed, const struct options *o)
{
	char text[80];

	if (o->small)
		cfs_limits_shrink(seed);
	scenario_fill(seed);
	snprintf(text, sizeof(text),
		 "seed %" PRIu64 ": filled and emptied, with %" PRIu64 " faults", seed,
		 world->counts.faults);
	if (world->failed) {
		cfs_limits_print();
		printf("# to replay: fleet --trace --fill --start %" PRIu64 "%s\n", seed,
		       o->small ? " --small" : "");
	}
	result(world_end(), text);
}

/* The other modes reach code that the search does not, but their seeds cost three times as much. */
static void run_any(uint64_t seed, const struct options *o)
{
	static const struct options others[] = {
		{ .small = true },
		{ .small = true, .split = true },
		{ .small = true, .gray = true },
		{ .small = true, .s3 = true },
		{ .small = true, .mistakes = true },
		{ .small = true, .mistakes = true, .s3 = true },
		{ .small = true, .fill = true },
	};
	struct options mode = { .search = true };

	if (seed % SEEDS_PER_OTHER_MODE == 0)
		mode = others[seed / SEEDS_PER_OTHER_MODE % CFS_ARRAY_SIZE(others)];
	mode.nodes = o->nodes;
	mode.replay = o->replay;
	(mode.fill ? run_fill : run_seed)(seed, &mode);
}

static void run_move_tests(uint64_t seed)
{
	scenario_previous_holders_down(seed);
	result(world_end(), "an object on previous holders that are down is not reported missing");
	scenario_clean_and_move(seed);
	result(world_end(), "a group that is cleaned and moved at once leaves no stray");
	scenario_uncommitted_replica(seed);
	result(world_end(), "health waits for the replicas of uncommitted objects");
	scenario_commit_after_loss(seed);
	result(world_end(), "a commit is refused after the loss of its object's only disk");
	scenario_commit_after_departure(seed);
	result(world_end(), "and after a move from down targets, but not after a restart");
	scenario_read_of_missing_object(seed);
	result(world_end(), "health reports a missing object once a read has failed");
	scenario_misread_during_drain(seed, true);
	result(world_end(), "a drain goes on around an unreadable object, and keeps it");
	scenario_misread_during_drain(seed, false);
	result(world_end(), "it also keeps one that is not committed yet");
	scenario_corrupt_abandoned_write(seed);
	result(world_end(), "a corrupt object that is never committed keeps no group dirty");
	scenario_frequent_elections(seed);
	result(world_end(), "elections postpone neither garbage collection nor a rebuild");
	scenario_misread_upload(seed);
	result(world_end(), "a recovery point waits for each unreadable object, across elections");
	scenario_backup_ages_out(seed);
	result(world_end(), "health says that a backup has aged out after eight days");
	scenario_repeated_pull(seed);
	result(world_end(), "failed pulls are repeated while their group's repair goes on");
}

static void run_scrub_tests(uint64_t seed)
{
	scenario_scrub_after_fill(seed);
	result(world_end(), "the scrub of a target that has just been filled goes on");
	scenario_drive_budget(seed);
	result(world_end(), "each drive scrubs within its budget, and health reports a delay");
}

static void run_restart_tests(uint64_t seed)
{
	result(measure_restarts(seed), "a restart lists nothing, however many objects there are");
	scenario_missed_changes(seed);
	result(world_end(), "it lists only the group in which the server has missed a commit");
	scenario_no_witness(seed);
	result(world_end(), "targets that have all been restarted do not vouch for each other");
	scenario_stray_after_restart(seed);
	result(world_end(), "digests that agree delete no stray");
	scenario_power_cut(seed);
	result(world_end(), "after a power cut the shards count, and a rebuild does not wait");
}

static bool parse_number(const char *text, uint64_t min, uint64_t max, uint64_t *ret)
{
	char *end;

	errno = 0;
	*ret = strtoull(text, &end, 10);
	if (*text >= '0' && *text <= '9' && !*end && !errno && *ret >= min && *ret <= max)
		return true;
	fprintf(stderr, "fleet: '%s' is not a number from %" PRIu64 " to %" PRIu64 "\n", text, min,
		max);
	return false;
}

static bool parse_options(int argc, char **argv, struct options *o)
{
	static const struct option options[] = { { "start", required_argument, NULL, 's' },
						 { "seeds", required_argument, NULL, 'n' },
						 { "nodes", required_argument, NULL, 'N' },
						 { "s3", no_argument, NULL, '3' },
						 { "operator", no_argument, NULL, 'o' },
						 { "fill", no_argument, NULL, 'f' },
						 { "split", no_argument, NULL, 'S' },
						 { "gray", no_argument, NULL, 'g' },
						 { "search", no_argument, NULL, 'O' },
						 { "plain", no_argument, NULL, 'P' },
						 { "basic", no_argument, NULL, 'B' },
						 { "small", no_argument, NULL, 'm' },
						 { "any", no_argument, NULL, 'A' },
						 { "replay", no_argument, NULL, 'p' },
						 { "trace", no_argument, NULL, 't' },
						 { "directed", no_argument, NULL, 'd' },
						 { "scrub", no_argument, NULL, 'u' },
						 { "restarts", no_argument, NULL, 'R' },
						 { "costs", no_argument, NULL, 'c' },
						 { "report", no_argument, NULL, 'r' },
						 { "help", no_argument, NULL, 'h' },
						 { 0 } };
	int c;

	while ((c = getopt_long(argc, argv, "h", options, NULL)) != -1) {
		if (c == 'h') {
			fputs(usage, stdout);
			exit(0);
		}
		if (c == '?' || (c == 's' && !parse_number(optarg, 0, UINT64_MAX, &o->start)) ||
		    (c == 'n' && !parse_number(optarg, 1, UINT32_MAX, &o->seeds)) ||
		    (c == 'N' && !parse_number(optarg, 1, NODES_MAX, &o->nodes)))
			return false;
		o->s3 |= c == '3';
		o->mistakes |= c == 'o';
		o->fill |= c == 'f';
		o->split |= c == 'S';
		o->gray |= c == 'g';
		o->search |= c == 'O';
		o->small |= c == 'm';
		o->any |= c == 'A';
		o->replay |= c == 'p';
		o->directed |= c == 'd';
		o->scrub |= c == 'u';
		o->costs |= c == 'c' || c == 'r';
		o->restarts |= c == 'R';
		o->report |= c == 'r';
		bucket_stays_plain |= c == 'P';
		search_stays_basic |= c == 'B';
		tracing |= c == 't';
	}
	if (optind < argc)
		fprintf(stderr, "fleet: unexpected argument '%s'; see --help\n", argv[optind]);
	else if (o->any + o->search + o->split + o->gray + (o->s3 || o->mistakes || o->fill) > 1)
		fputs("fleet: --any, --search, --split and --gray go with no other kind of seed\n",
		      stderr);
	else if (o->nodes && o->nodes < 3 && !o->search && (o->nodes > 1 || !o->mistakes || o->s3))
		fputs("fleet: --nodes takes 3 to 50, or 1 with --operator\n", stderr);
	else
		return true;
	return false;
}

int main(int argc, char **argv)
{
	struct options o = { .start = 1 };

	if (!parse_options(argc, argv, &o))
		return 2;
	if (!o.seeds && !o.directed && !o.scrub && !o.costs && !o.restarts)
		o.seeds = 1;
	cfs_log_init("fleet", tracing ? NULL : "/dev/null", CFS_LOG_INFO);
	for (uint64_t i = 0; i < o.seeds; i++) {
		if (o.any)
			run_any(o.start + i, &o);
		else if (!o.fill)
			run_seed(o.start + i, &o);
		if (o.fill || (o.mistakes && (o.start + i) % 4 == 0))
			run_fill(o.start + i, &o);
	}
	cfs_limits_restore();
	if (o.s3 && !o.mistakes && o.seeds >= 60) {
		const char *missed = bucket_storm_missed_step();

		if (missed)
			printf("# no crash during: %s\n", missed);
		result(!missed, "a server has crashed at each stage of each step");
	}
	if (o.search && o.seeds >= 25)
		search_print_reached();
	if (o.search && o.seeds >= 1000)
		result(search_has_reached_all(), "the search has reached every rare state");
	if (o.directed) {
		scenario_repair_order(o.start);
		result(world_end(), "the least redundant groups are repaired first");
		scenario_quiet_restart(o.start);
		result(world_end(), "an election or a restart causes no probe");
		scenario_collision(o.start);
		result(world_end(), "a map's log entry is not taken for a client's");
		run_move_tests(o.start);
		scenario_rebuild_first(o.start);
		result(world_end(), "a drain waits for a rebuild");
	}
	if (o.directed || o.scrub)
		run_scrub_tests(o.start);
	if (o.restarts)
		run_restart_tests(o.start);
	if (o.costs)
		result(measure_costs(o.report), "costs do not grow with the cluster");
	printf("1..%u\n", tests);
	return failures != 0;
}
