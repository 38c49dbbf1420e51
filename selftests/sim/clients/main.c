// SPDX-License-Identifier: MIT
/* main.c - the client simulator's options. It runs each seed in a child process, and prints TAP. */
#include <ftw.h>
#include <getopt.h>
#include <limits.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "selftests/lib/sim/small_limits.h"
#include "selftests/sim/clients/world.h"

#define SEED_CPU_S 120u /* a seed that takes longer is in an endless loop */
#define COVERAGE_SEEDS 500u /* so many must reach every state */
#define EXIT_USAGE 2

static struct {
	uint64_t start, seeds, minutes;
	bool replay;
} search = { .start = 1, .seeds = 10 };

static unsigned n_tests, n_failed;

CFS_NORETURN static void usage(int status)
{
	FILE *out = status ? stderr : stdout;

	fputs("usage: clientsim [options]\n"
	      "  --seed N           run this seed alone\n"
	      "  --start N          the first seed (default 1)\n"
	      "  --seeds N          run N seeds (default 10)\n"
	      "  --minutes N        run seeds for N minutes of CPU time\n"
	      "  --with FEATURE     enable it in every seed\n"
	      "  --without FEATURE  disable it in every seed\n"
	      "  --only             disable all features that no --with names\n"
	      "  --replay           run each seed twice, and compare the events\n"
	      "  --trace            print every call, message and log line\n"
	      "features:",
	      out);
	for (enum feature feature = 0; feature < FEATURES; feature++)
		fprintf(out, "%s%s", feature % 6 ? " " : "\n  ", feature_name(feature));
	fputc('\n', out);
	exit(status);
}

CFS_NORETURN static void refuse(const char *argument, const char *problem)
{
	fprintf(stderr, "clientsim: \"%s\" %s; see --help\n", argument, problem);
	exit(EXIT_USAGE);
}

static uint64_t parse_number(const char *text)
{
	char *end;
	const long long number = strtoll(text, &end, 10);

	if (*end || number <= 0)
		refuse(text, "is not a positive number");
	return (uint64_t)number;
}

static feature_set parse_feature(const char *name)
{
	for (enum feature feature = 0; feature < FEATURES; feature++)
		if (!strcmp(name, feature_name(feature)))
			return feature_bit(feature);
	refuse(name, "is not a feature");
}

static void parse_options(int argc, char **argv)
{
	static const struct option options[] = {
		{ "seed", required_argument, NULL, 's' },
		{ "start", required_argument, NULL, 'b' },
		{ "seeds", required_argument, NULL, 'n' },
		{ "minutes", required_argument, NULL, 'm' },
		{ "with", required_argument, NULL, '+' },
		{ "without", required_argument, NULL, '-' },
		{ "only", no_argument, NULL, 'o' },
		{ "replay", no_argument, NULL, 'r' },
		{ "trace", no_argument, NULL, 't' },
		{ "help", no_argument, NULL, 'h' },
		{ 0 },
	};

	for (int option; (option = getopt_long(argc, argv, "h", options, NULL)) != -1;) {
		switch (option) {
		case 's':
			search.start = parse_number(optarg);
			search.seeds = 1;
			break;
		case 'b':
			search.start = parse_number(optarg);
			break;
		case 'n':
			search.seeds = parse_number(optarg);
			break;
		case 'm':
			search.minutes = parse_number(optarg);
			break;
		case '+':
			world.options.with |= parse_feature(optarg);
			break;
		case '-':
			world.options.without |= parse_feature(optarg);
			break;
		case 'o':
			world.options.without = ~(feature_set)0;
			break;
		case 'r':
			search.replay = true;
			break;
		case 't':
			world.options.trace = true;
			break;
		default:
			usage(option == 'h' ? EXIT_SUCCESS : EXIT_USAGE);
		}
	}
	if (optind < argc)
		refuse(argv[optind], "is not an option");
}

static int remove_entry(const char *path, const struct stat *stat, int type, struct FTW *walk)
{
	(void)stat, (void)type, (void)walk;
	return remove(path);
}

/* The parent prints these, because a signal may have ended the seed. */
static void print_settings(void)
{
	world.features = world.results->features;
	printf("# features:");
	for (enum feature feature = 0; feature < FEATURES; feature++)
		if (uses(feature))
			printf(" %s", feature_name(feature));
	putchar('\n');
	if (uses(USE_SMALL_LIMITS)) {
		cfs_limits_shrink(world.seed);
		cfs_limits_print();
		cfs_limits_restore();
	}
	world.features = 0;
}

static bool run_seed(void)
{
	char dir[PATH_MAX];
	pid_t child;
	int status;

	snprintf(dir, sizeof(dir), "%s/claudefs-clientsim.XXXXXX", getenv("TMPDIR") ?: "/tmp");
	if (!mkdtemp(dir)) {
		perror(dir);
		exit(EXIT_FAILURE);
	}
	child = fork();
	if (!child) {
		setrlimit(RLIMIT_CPU, &(struct rlimit){ SEED_CPU_S, SEED_CPU_S });
		CFS_ASSERT(!chdir(dir));
		world_run();
		_exit(EXIT_SUCCESS);
	}
	CFS_ASSERT(child > 0 && waitpid(child, &status, 0) == child);
	nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
	if (WIFSIGNALED(status))
		printf("# FAILED: %s\n", strsignal(WTERMSIG(status)));
	if (status)
		print_settings();
	return !status;
}

/* The caller prints the rest of the line. */
static void begin_result(bool ok)
{
	n_tests++;
	n_failed += !ok;
	printf("%s %u - ", ok ? "ok" : "not ok", n_tests);
}

static void test_seed(void)
{
	const bool ok = run_seed();
	const uint64_t hash = world.results->hash;

	begin_result(ok);
	printf("seed %" PRIu64 "\n", world.seed);
	if (ok && search.replay) {
		begin_result(run_seed() && world.results->hash == hash);
		printf("seed %" PRIu64 " replays exactly\n", world.seed);
	}
}

static uint64_t cpu_seconds(void)
{
	struct rusage used;

	getrusage(RUSAGE_CHILDREN, &used);
	return (uint64_t)(used.ru_utime.tv_sec + used.ru_stime.tv_sec);
}

static void report_states(uint64_t n_seeds)
{
	const bool has_kernel = world.options.with & feature_bit(USE_KERNEL);
	const enum state end = has_kernel ? STATES : SAW_FUSE_REQUEST;
	bool all = true;

	for (enum state state = has_kernel ? SAW_FUSE_REQUEST : 0; state < end; state++) {
		printf("# %10" PRIu64 " %s\n", world.results->reached[state], state_names[state]);
		all &= world.results->reached[state] > 0;
	}
	printf("# %" PRIu64 " seeds, %u failed, %.0f virtual seconds, %" PRIu64 " CPU-seconds\n",
	       n_seeds, n_failed, in_seconds(world.results->virtual_ns), cpu_seconds());
	if (n_seeds >= COVERAGE_SEEDS && !(world.options.with & ~feature_bit(USE_KERNEL)) &&
	    !world.options.without) {
		begin_result(all);
		puts("the seeds reach every state");
	}
}

int main(int argc, char **argv)
{
	uint64_t n = 0;

	parse_options(argc, argv);
	setlinebuf(stdout);
	world.results = mmap(NULL, sizeof(*world.results), PROT_READ | PROT_WRITE,
			     MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	CFS_ASSERT(world.results != MAP_FAILED);
	for (; search.minutes ? cpu_seconds() < 60 * search.minutes : n < search.seeds; n++) {
		world.seed = search.start + n;
		test_seed();
	}
	if (n > 1)
		report_states(n);
	states_export();
	printf("1..%u\n", n_tests);
	return n_failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
