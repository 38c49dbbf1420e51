/* SPDX-License-Identifier: MIT */
/*
 * sharedfile.c - many processes on several mounts use one file at the same time, as the ranks of a parallel program or the writers
 * of one log do: nothing is lost, nothing is torn, and what was acknowledged is what all see.
 *
 *	sharedfile [--procs N] [--rounds N] [--only SCENARIO] [--gates] MOUNT...      --gates: files may be passed through
 *	sharedfile --log FILE --id N --acked FILE --seconds N      appends lines with O_DSYNC, notes each number when it was acknowledged
 *	sharedfile --check-log FILE ID:ACKED-FILE...                every noted line is there once, all lines are whole
 *
 * Process i works on mount i modulo their number.
 */
#include "prog.h"
#include "rounds.h"
#include "selftests/lib/c/lane.h"

#include <getopt.h>
#include <sched.h>
#include <stdatomic.h>
#include <sys/prctl.h>

#define LIMIT_SECONDS slow(120)
#define PROCS_MAX ROUNDS_PROCS_MAX
#define MOUNTS_MAX 8
#define LINE_MAX_BYTES 3000u

static const char *mounts[MOUNTS_MAX];
static unsigned n_mounts, n_procs = 4, n_rounds = 500, seconds = 3;
static bool gates;
static char name[64];	/* of this scenario's file */

static struct shared {
	atomic_ullong acked[PROCS_MAX];
	/* who is in a write(2), which one, and what was acknowledged before it began */
	atomic_ullong writing[PROCS_MAX], before[PROCS_MAX][PROCS_MAX];
	atomic_uint done, bad;
	atomic_bool stop;
	struct rounds rounds;
} *shared;

static unsigned step(unsigned id)
{
	return rounds_step(&shared->rounds, id, n_procs);
}

static const char *on(unsigned mount)
{
	static char ring[8][2300];
	static unsigned next;
	char *p = ring[next++ % 8];

	snprintf(p, sizeof(ring[0]), "%s/%s", mounts[mount], name);
	return p;
}

static void everybody(void (*run)(unsigned id, const char *path))
{
	pid_t pids[PROCS_MAX];

	fflush(stdout);
	for (unsigned i = 0; i < n_procs; i++) {
		pids[i] = fork();
		if (!pids[i]) {
			prctl(PR_SET_PDEATHSIG, SIGKILL);
			run(i, on(i % n_mounts));
			_exit(0);
		}
		OK(pids[i]);
	}
	for (unsigned i = 0; i < n_procs; i++)
		REAP(rounds_next_exit());
}

static void create(off_t size)
{
	int fd = (int)OK(open(on(0), O_CREAT | O_RDWR, 0644));

	OK(ftruncate(fd, size));
	OK(close(fd));
}

/* ---- lines ------------------------------------------------------------------------------------------- */
/* "id seq length xxx...\n" */
static unsigned make_line(char *buf, unsigned id, unsigned seq)
{
	unsigned len = 32 + (id * 7919 + seq * 104729) % (seq % 4 ? 200 : LINE_MAX_BYTES - 32);
	int n = sprintf(buf, "%03u %08u %05u ", id, seq, len);

	memset(buf + n, 'a' + (int)((id + seq) % 26), len - (unsigned)n - 1);
	buf[len - 1] = '\n';
	return len;
}

/* the file has whole lines only; next[id] follows the last one's seq (strict: each is one more than the one before) */
static uint64_t check_lines(const char *path, unsigned *next, bool strict)
{
	static char line[LINE_MAX_BYTES + 1], want[LINE_MAX_BYTES + 1];
	FILE *f = fopen(path, "r");
	uint64_t n = 0, off = 0;

	EXPECT(f);
	while (fgets(line, sizeof(line), f)) {
		unsigned id, seq, len;

		if (sscanf(line, "%u %u %u", &id, &seq, &len) != 3 || id >= PROCS_MAX || make_line(want, id, seq) != len ||
		    strlen(line) != len || memcmp(line, want, len))
			die("%s: line %llu at %llu is torn: %.40s", path, (unsigned long long)n, (unsigned long long)off, line);
		if (strict ? seq != next[id] : seq < next[id])
			die("%s: line %llu: process %u wrote %u, expected %u", path, (unsigned long long)n, id, seq, next[id]);
		next[id] = seq + 1;
		off += len;
		n++;
	}
	EXPECT(!ferror(f) && feof(f));
	fclose(f);
	return n;
}

static void append_lines(unsigned id, const char *path)
{
	int fd = (int)OK(open(path, O_WRONLY | O_APPEND));
	char buf[LINE_MAX_BYTES + 1];

	for (unsigned seq = 0; step(id) < n_rounds; seq++) {
		unsigned len = make_line(buf, id, seq);

		IS(write(fd, buf, len), len);
		shared->acked[id] = seq + 1;
	}
	OK(close(fd));
}

CHECK(append, "lines appended on all mounts: none lost, none torn, each process's in order")
{
	uint64_t lines = 0;

	create(0);
	everybody(append_lines);
	for (unsigned i = 0; i < n_procs; i++)
		lines += shared->acked[i];
	for (unsigned m = 0; m < n_mounts; m++) {
		unsigned next[PROCS_MAX] = { 0 };

		IS(check_lines(on(m), next, true), lines);
	}
	printf("# %llu lines\n", (unsigned long long)lines);
}

static void append_and_cut(unsigned id, const char *path)
{
	if (id) {
		append_lines(id, path);
		return;
	}
	for (unsigned i = 1; step(id) < n_rounds; i++) {
		usleep(3000);
		if (i % 10 == 0)
			OK(truncate(path, 0));
	}
}

CHECK(append_cut, "one cuts the file to nothing in between: what stays are whole lines, each process's in order")
{
	create(0);
	everybody(append_and_cut);
	for (unsigned m = 0; m < n_mounts; m++) {
		unsigned next[PROCS_MAX] = { 0 };

		check_lines(on(m), next, false);
		for (unsigned i = 1; i < n_procs; i++)
			EXPECT(!next[i] || next[i] == shared->acked[i]);
	}
}

static void append_and_unlink(unsigned id, const char *path)
{
	int fd = (int)OK(open(path, O_RDWR | O_APPEND));
	char buf[LINE_MAX_BYTES + 1];

	shared->done++;
	while (shared->done < n_procs)
		sched_yield();
	for (unsigned seq = 0; step(id) < n_rounds || (!id && seq <= 20); seq++) {
		unsigned len = make_line(buf, id, seq);

		IS(write(fd, buf, len), len);
		if (!id && seq == 20)
			OK(unlink(path));
		shared->acked[id] = seq + 1;
	}
	/* all have it open: it is there, and the same for everybody */
	shared->done++;
	while (shared->done < 2 * n_procs)
		sched_yield();
	snprintf(buf, sizeof(buf), "/proc/self/fd/%d", fd);
	{
		uint64_t size = (uint64_t)fstat_of(fd).st_size, want = 0;
		char line[LINE_MAX_BYTES + 1];

		for (unsigned i = 0; i < n_procs; i++)
			for (unsigned seq = 0; seq < shared->acked[i]; seq++)
				want += make_line(line, i, seq);
		IS(size, want);
	}
	OK(close(fd));
}

CHECK(append_unlinked, "its name is removed meanwhile: who has it open goes on, and loses nothing")
{
	create(0);
	everybody(append_and_unlink);
	for (unsigned m = 0; m < n_mounts; m++)
		EXPECT(access(on(m), F_OK) == -1 && errno == ENOENT);
}

/* ---- records side by side -------------------------------------------------------------------------------- */
static unsigned record, rounds;

static void stride(unsigned id, const char *path)
{
	int fd = (int)OK(open(path, O_RDWR));
	uint8_t *buf = malloc(record);

	for (unsigned i = 0; i < rounds; i++) {
		off_t off = (off_t)(i * n_procs + id) * record;

		pattern_fill(buf, id, (uint64_t)off, record);
		IS(pwrite(fd, buf, record, off), record);
	}
	OK(close(fd));
	free(buf);
}

static void run_stride(unsigned bytes, unsigned n)
{
	uint8_t *buf = malloc(bytes), *want = malloc(bytes);

	record = bytes;
	rounds = n;
	create(0);
	everybody(stride);
	for (unsigned m = 0; m < n_mounts; m++) {
		int fd = (int)OK(open(on(m), O_RDONLY));

		IS(fstat_of(fd).st_size, (off_t)n * n_procs * bytes);
		for (unsigned i = 0; i < n * n_procs; i++) {
			IS(pread(fd, buf, bytes, (off_t)i * bytes), bytes);
			pattern_fill(want, i % n_procs, (uint64_t)i * bytes, bytes);
			if (memcmp(buf, want, bytes))
				die("record %u of process %u, read on mount %u, is wrong", i, i % n_procs, m);
		}
		OK(close(fd));
	}
	free(buf);
	free(want);
}

CHECK(stride_4k, "records of 4 KiB by all in turns") { run_stride(4096, by_lane(60, 200)); }
CHECK(stride_64k, "records of 64 KiB by all in turns") { run_stride(65536, by_lane(20, 60)); }
CHECK(stride_1m, "records of 1 MiB by all in turns") { run_stride(1 << 20, by_lane(3, 12)); }
CHECK(stride_odd, "records of 47,008 bytes, which end within pages") { run_stride(47008, by_lane(20, 60)); }
CHECK(stride_small, "records of 132 bytes, many of all in one page") { run_stride(132, 100); }

/* ---- who never stops ----------------------------------------------------------------------------------------- */
enum { ROUNDS_PER_VISIT = 128, VISIT_PAUSE_US = 1500000 };	/* so seldom that the file does not count as contended */

/*
 * Those on the first mount write byte by byte, all in one page, which one of them thereby has locked nearly always. One on another mount writes
 * now and then, and must get its turn long before the server loses patience with the first mount, whose processes would get an error then.
 */
static void pieces(unsigned id, const char *path)
{
	int fd = (int)OK(open(path, O_RDWR));

	for (unsigned i = 0; id % n_mounts == 0 && !atomic_load(&shared->stop); i++)
		IS(pwrite(fd, "p", 1, (i * n_procs + id) % 4000), 1);
	for (unsigned i = 0; id == 1 && i <= n_rounds / ROUNDS_PER_VISIT; i++) {
		usleep(VISIT_PAUSE_US);
		IS(pwrite(fd, "v", 1, 8192 + (off_t)i), 1);
	}
	if (id == 1)
		atomic_store(&shared->stop, true);
	OK(close(fd));
}

CHECK(pieces, "one mount writes byte by byte without a pause, another one now and then")
{
	create(100000);
	everybody(pieces);
}

/* ---- the same bytes ---------------------------------------------------------------------------------------- */
enum { OVER = 65536 };
#define OVER_AT (2 * (off_t)getpagesize()) /* the kernel splits a write that starts inside a page */

/* what a write's words are: its number and whose it is */
static uint64_t word_of(unsigned id, uint64_t n)
{
	return n << 8 | id;
}

static uint64_t word_at(const uint8_t *buf, unsigned at)
{
	uint64_t v;

	memcpy(&v, buf + at, sizeof(v));
	return v;
}

/* does one write's word change into another's within this one? Some kernels copy byte by byte */
static bool at_seam(const uint8_t *buf, unsigned at)
{
	uint64_t before, after, v = word_at(buf, at);

	if (!at || at + 8 == OVER)
		return false;
	before = word_at(buf, at - 8);
	after = word_at(buf, at + 8);
	for (unsigned k = 8; k < 64; k += 8) {
		uint64_t low = (1ull << k) - 1;

		if (v == ((before & low) | (after & ~low)) || v == ((after & low) | (before & ~low)))
			return true;
	}
	return false;
}

/*
 * One write's bytes; returns its word. But what is read through a gate may have parts of writes that are under way on the same mount
 * (docs/reference/passthrough.md): of processes of `mount` that were not told, before the read began, that theirs had ended. acked: what they had been
 * told; NULL: no gates
 */
static uint64_t uniform(const uint8_t *buf, unsigned mount, const uint64_t *acked)
{
	unsigned whole_at = 0;
	uint64_t whole = 0, v;

	for (unsigned i = 0; i < OVER; i += 8) {
		v = word_at(buf, i);
		if (acked && (v & 0xff) < n_procs && (v & 0xff) % n_mounts == mount && v >> 8 > acked[v & 0xff])
			continue;
		if (acked && v != whole && at_seam(buf, i))
			continue;
		if (whole && v != whole)
			die("torn: %llx at %u and %llx at %u, on mount %u", (unsigned long long)whole, whole_at, (unsigned long long)v,
			    i, mount);
		if (!whole)
			whole_at = i;
		whole = v;
	}
	return whole;
}

static void overwrite(unsigned id, const char *path)
{
	bool reads = id >= n_procs / 2;
	int fd = (int)OK(open(path, reads ? O_RDONLY | O_DIRECT : O_RDWR));
	uint64_t *buf = aligned_alloc(4096, OVER);

	for (uint64_t n = 1; step(id) < n_rounds; n++) {
		if (reads) {
			bool settled = shared->rounds.reached[id] > n_rounds / 2;
			uint64_t acked[PROCS_MAX];

			for (unsigned i = 0; i < n_procs; i++)
				acked[i] = shared->acked[i];
			/* until the file is known to be contended it is passed on, with as much of a write as there is */
			IS(pread(fd, buf, OVER, OVER_AT), OVER);
			if (settled)
				uniform((uint8_t *)buf, id % n_mounts, gates ? acked : NULL);
			continue;
		}
		for (unsigned i = 0; i < OVER / 8; i++)
			buf[i] = word_of(id, n);
		IS(pwrite(fd, buf, OVER, OVER_AT), OVER);
		shared->acked[id] = n;
	}
	free(buf);
	OK(close(fd));
}

CHECK(overlap, "the same 64 KiB are written and read by all: always one write's bytes, whole")
{
	uint8_t *buf = malloc(OVER);
	uint64_t first = 0, v;

	create(OVER_AT + OVER);
	everybody(overwrite);
	for (unsigned m = 0; m < n_mounts; m++) {
		int fd = (int)OK(open(on(m), O_RDONLY));

		IS(pread(fd, buf, OVER, OVER_AT), OVER);
		v = uniform(buf, m, NULL);
		EXPECT(!m || v == first);
		first = v;
		OK(close(fd));
	}
	EXPECT(first >> 8 == shared->acked[first & 0xff]); /* somebody's last one */
	free(buf);
}

/* the first moments of a file are others than those when it is known to be contended */
enum { NUMBERS_ROUNDS = 4 };

/*
 * What a read that begins now must find of `other`: what it has been told was written. But while a process of the same mount is writing in
 * that page, the page may be as it was before that write (docs/reference/semantics.md): what had been written when it began.
 */
static uint64_t must_find(unsigned id, unsigned other)
{
	uint64_t least = shared->acked[other];

	for (unsigned w = id % n_mounts; w < n_procs; w += n_mounts) {
		uint64_t n, then;

		do {
			n = shared->writing[w];
			then = n ? shared->before[w][other] : UINT64_MAX;
		} while (n != shared->writing[w]);
		if (then < least)
			least = then;
	}
	return least;
}

static void write_number(unsigned id, int fd, uint64_t n)
{
	for (unsigned i = 0; i < n_procs; i++)
		shared->before[id][i] = shared->acked[i];
	shared->writing[id] = n;
	IS(pwrite(fd, &n, 8, 100000 + id * 8), 8);
	shared->writing[id] = 0;
	shared->acked[id] = n;
}

/* each has a number of its own, all in one page; whoever reads one finds what was acknowledged, or newer */
static void poll_numbers(unsigned id, const char *path)
{
	int fd = (int)OK(open(path, O_RDWR));
	uint64_t last[PROCS_MAX] = { 0 };

	for (uint64_t n = 1, v; step(id) < n_rounds; n++) {
		unsigned other = (unsigned)((id + n) % n_procs);
		uint64_t least;

		if (other == id) {
			write_number(id, fd, n);
			continue;
		}
		least = must_find(id, other);
		IS(pread(fd, &v, 8, 100000 + other * 8), 8);
		if (v < least || v < last[other])
			die("process %u reads %llu of %u, which had written %llu; before %llu", id, (unsigned long long)v, other,
			    (unsigned long long)least, (unsigned long long)last[other]);
		last[other] = v;
	}
	OK(close(fd));
}

CHECK(numbers, "each writes numbers next to the others', and reads theirs: never older than acknowledged, never back")
{
	for (unsigned i = 0; i < NUMBERS_ROUNDS; i++) {
		memset(shared, 0, sizeof(*shared));
		create(200000);
		everybody(poll_numbers);
		OK(unlink(on(0)));
	}
}

/*
 * One maps the file and stores, the others write(2) in other pages. (Not in the same ones: a page that was stored to is written back whole,
 * with what it had of the others' bytes.)
 */
#define MAPPED (32 * (size_t)getpagesize())

static off_t mapped_at(uint64_t n, unsigned id)
{
	return (off_t)((n % 16 * 2 + (id ? 1 : 0)) * (size_t)getpagesize() + id * 8);
}

static void mapped(unsigned id, const char *path)
{
	int fd = (int)OK(open(path, O_RDWR));
	volatile uint64_t *map = NULL;

	if (!id) {
		map = mmap(NULL, MAPPED, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
		EXPECT(map != MAP_FAILED);
	}
	for (uint64_t n = 1; step(id) < n_rounds; n++) {
		off_t off = mapped_at(n, id);

		if (map) {
			map[off / 8] = n;
			usleep(5000);
		} else {
			IS(pwrite(fd, &n, 8, off), 8);
		}
		shared->acked[id] = n;
	}
	if (map)
		OK(msync((void *)(uintptr_t)map, MAPPED, MS_SYNC));
	OK(close(fd));
}

CHECK(mapping, "one stores through a mapping, the others write to pages between: nobody's bytes are lost")
{
	create(MAPPED);
	everybody(mapped);
	for (unsigned m = 0; m < n_mounts; m++) {
		int fd = (int)OK(open(on(m), O_RDONLY));

		for (unsigned id = 0; id < n_procs; id++)
			for (uint64_t n = shared->acked[id], k = 0; k < 16 && n; k++, n--) {
				uint64_t v;

				IS(pread(fd, &v, 8, mapped_at(n, id)), 8);
				if (v != n)
					die("mount %u: process %u wrote %llu, there is %llu", m, id, (unsigned long long)n,
					    (unsigned long long)v);
			}
		OK(close(fd));
	}
}

/* ---- a log that survives ------------------------------------------------------------------------------------ */
static int write_log(const char *path, unsigned id, const char *acked)
{
	int fd = (int)OK(open(path, O_WRONLY | O_APPEND | O_DSYNC)), note = (int)OK(open(acked, O_WRONLY | O_CREAT | O_APPEND, 0644));
	double end = now_s() + seconds;
	char buf[LINE_MAX_BYTES + 1], text[16];

	for (unsigned seq = 0; now_s() < end; seq++) {
		unsigned len = make_line(buf, id, seq);
		int n;

		if (write(fd, buf, len) != (ssize_t)len)
			return 1;	/* the mount was killed */
		n = sprintf(text, "%08u\n", seq);
		IS(write(note, text, (size_t)n), n);
	}
	return 0;
}

static int check_log(char **arg)
{
	unsigned next[PROCS_MAX] = { 0 };
	uint64_t lines = check_lines(arg[0], next, true);

	printf("# %llu lines\n", (unsigned long long)lines);
	for (arg++; *arg; arg++) {
		unsigned id = (unsigned)atoi(*arg), seq, n = 0;
		FILE *f = fopen(strchr(*arg, ':') + 1, "r");

		EXPECT(f && id < PROCS_MAX);
		while (fscanf(f, "%u", &seq) == 1)
			n = seq + 1;
		fclose(f);
		printf("# process %u: %u acknowledged, %u there\n", id, n, next[id]);
		EXPECT(n);
		/* one more may have been written and not answered */
		EXPECT(next[id] == n || next[id] == n + 1);
	}
	return 0;
}

static bool run_one(const struct check *c, unsigned n)
{
	double t0 = now_s();
	int status = 0;
	pid_t pid;

	snprintf(name, sizeof(name), "shared.%s", c->name);
	memset(shared, 0, sizeof(*shared));
	fflush(stdout);
	pid = fork();
	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		alarm(LIMIT_SECONDS);
		c->run();
		fflush(stdout);
		_exit(0);
	}
	waitpid(pid, &status, 0);
	if (WIFSIGNALED(status))
		printf("# %s\n", WTERMSIG(status) == SIGALRM ? "took too long" : strsignal(WTERMSIG(status)));
	printf("%s %u - %u mounts: %s: %s\n# %.1f s\n", status ? "not ok" : "ok", n, n_mounts, c->name, c->what, now_s() - t0);
	unlink(on(0));
	return status == 0;
}

int main(int argc, char **argv)
{
	static const struct option opts[] = {
		{ "procs", required_argument, NULL, 'p' }, { "seconds", required_argument, NULL, 's' },
		{ "only", required_argument, NULL, 'o' }, { "log", required_argument, NULL, 'l' },
		{ "id", required_argument, NULL, 'i' }, { "acked", required_argument, NULL, 'a' },
		{ "check-log", no_argument, NULL, 'c' }, { "gates", no_argument, NULL, 'g' },
		{ "rounds", required_argument, NULL, 'r' }, { 0 },
	};
	const char *log = NULL, *acked = NULL, *only = NULL;
	unsigned n = 0, failed = 0, id = 0;
	bool check = false;
	int c;

	while ((c = getopt_long(argc, argv, "", opts, NULL)) != -1) {
		switch (c) {
		case 'p': n_procs = (unsigned)atoi(optarg); break;
		case 's': seconds = (unsigned)atoi(optarg); break;
		case 'r': n_rounds = (unsigned)atoi(optarg); break;
		case 'o': only = optarg; break;
		case 'l': log = optarg; break;
		case 'i': id = (unsigned)atoi(optarg); break;
		case 'a': acked = optarg; break;
		case 'c': check = true; break;
		case 'g': gates = true; break;
		default: return 2;
		}
	}
	if (log && acked)
		return write_log(log, id, acked);
	if (check && optind < argc)
		return check_log(argv + optind);
	n_mounts = (unsigned)(argc - optind);
	if (!n_mounts || n_mounts > MOUNTS_MAX || n_procs < 1 || n_procs > PROCS_MAX) {
		fprintf(stderr, "usage: sharedfile [--procs N] [--rounds N] [--only SCENARIO] [--gates] MOUNT...\n");
		return 2;
	}
	for (unsigned i = 0; i < n_mounts; i++)
		mounts[i] = argv[optind + (int)i];
	shared = mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (shared == MAP_FAILED)
		die("out of memory");
	for (struct check *k = check_first; k; k = k->next)
		if (!only || !strcmp(only, k->name))
			failed += !run_one(k, ++n);
	printf("1..%u\n", n);
	return failed || !n;
}
