// SPDX-License-Identifier: MIT
/*
 * maptrace SEED OPERATIONS FILE PEER - runs a random program of reads, writes and mappings on FILE,
 * and prints one line for each operation with its result. PEER is the same file on another mount.
 * Two mounts behave alike if they give the same trace for the same seed.
 *
 * The program avoids only what POSIX leaves unspecified: stores beyond the end of the file in its
 * last page, and private copies of pages that a truncation removes.
 */
#include "prog.h"

#include <limits.h>
#include <setjmp.h>
#include <sys/sendfile.h>

#define KIB ((uint64_t)1024)
#define MIB (1024 * KIB)
#define DENSE_BYTES (10 * MIB) /* most operations stay below this offset */
#define SPARSE_BYTES (64 * MIB)
#define LARGE_BYTES (4 * MIB)
#define HUGE_BYTES (2 * MIB)
#define SLOT_BYTES (16 * MIB)
#define SLOTS 4u
#define BURST 300u /* scattered writes or stores in one operation */
#define CHILD_OPERATIONS 12u

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25
#endif

/* An address range for one mapping, which may have been split and have gaps. */
struct slot {
	char *base;
	uint64_t off, len; /* len 0: unused */
	bool shared, split;
};

/* Whole pages of a slot. */
struct span {
	struct slot *slot;
	char *at;
	uint64_t off, len;
};

static struct slot slots[SLOTS];
static const char *path, *peer_path;
static uint64_t random_state, page_bytes;
static char buffer[LARGE_BYTES];
static sigjmp_buf at_fault;
static bool in_child;
static int fd;

static void run(uint64_t operations);

static uint64_t below(uint64_t n)
{
	return rnd_below(&random_state, n);
}

static uint64_t min_of(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t file_bytes(void)
{
	return (uint64_t)fstat_of(fd).st_size;
}

static uint64_t hash_of(const char *bytes, uint64_t len)
{
	uint64_t hash = len, word = 0;

	for (uint64_t at = 0; at < len; at += sizeof(word)) {
		memcpy(&word, bytes + at, len - at < sizeof(word) ? len - at : sizeof(word));
		hash = (hash ^ word) * 0x100000001b3ull + (hash >> 32);
	}
	return hash;
}

static void print_result(int64_t result)
{
	if (result < 0)
		printf(": %s", strerrorname_np(errno));
	else
		printf(": %" PRId64, result);
}

/* ---- descriptors ---- */

static uint64_t pick_length(void)
{
	return 1 + below(below(6) ? 20 * KIB : LARGE_BYTES);
}

static void write_to(int to, uint64_t off, uint64_t len)
{
	const uint64_t word = rnd_next(&random_state) | 1;

	for (uint64_t at = 0; at < len; at += sizeof(word))
		memcpy(buffer + at, &(uint64_t){ word + (at << 8) }, sizeof(word));
	printf(" %" PRIu64 "+%" PRIu64, off, len);
	print_result(pwrite(to, buffer, len, (off_t)off));
}

static void read_from(int from, uint64_t off, uint64_t len)
{
	const ssize_t n = pread(from, buffer, len, (off_t)off);

	printf(" %" PRIu64 "+%" PRIu64, off, len);
	print_result(n);
	printf(" %" PRIx64, hash_of(buffer, n > 0 ? (uint64_t)n : 0));
}

static void op_write(void)
{
	const uint64_t off = below(DENSE_BYTES);

	write_to(fd, off, pick_length());
}

/* Aligned, so that the page cache below a gate gets its largest folios. */
static void op_write_large(void)
{
	write_to(fd, below(DENSE_BYTES / HUGE_BYTES) * HUGE_BYTES, LARGE_BYTES);
}

static void op_write_sparse(void)
{
	for (unsigned i = 0; i < BURST; i++) {
		const uint64_t word = rnd_next(&random_state);

		IS(pwrite(fd, &word, sizeof(word), (off_t)below(SPARSE_BYTES)), sizeof(word));
	}
}

static void op_read(void)
{
	const uint64_t off = below(DENSE_BYTES);

	read_from(fd, off, pick_length());
}

static void op_sendfile(void)
{
	const int copy = (int)OK(memfd_create("copy", 0));
	off_t off = (off_t)below(DENSE_BYTES);

	print_result(sendfile(copy, fd, &off, 1 + below(32 * KIB)));
	read_from(copy, 0, sizeof(buffer));
	OK(close(copy));
}

static void op_truncate(void)
{
	const uint64_t size = below(2 * DENSE_BYTES);
	const uint64_t end = (size + page_bytes - 1) / page_bytes * page_bytes;

	/* The parent's private copies are out of reach. */
	if (in_child && size < file_bytes())
		return;
	for (const struct slot *s = slots; s < slots + SLOTS; s++) {
		const uint64_t kept = min_of(s->len, end > s->off ? end - s->off : 0);

		if (!s->shared && kept < s->len)
			(void)madvise(s->base + kept, s->len - kept, MADV_DONTNEED);
	}
	printf(" %" PRIu64, size);
	print_result(ftruncate(fd, (off_t)size));
}

static void op_punch(void)
{
	const uint64_t off = below(DENSE_BYTES), len = 1 + below(LARGE_BYTES);

	printf(" %" PRIu64 "+%" PRIu64, off, len);
	print_result(
		fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)off, (off_t)len));
}

static void print_size(int of)
{
	const struct stat st = fstat_of(of);

	printf(" %lld bytes in %lld blocks", (long long)st.st_size, (long long)st.st_blocks);
}

static void op_fsync(void)
{
	print_result(fsync(fd));
	print_size(fd);
}

/* Mappings outlive the descriptor that they were made from. */
static void op_reopen(void)
{
	const int old = fd;

	fd = (int)OK(open(path, O_RDWR));
	print_result(close(old));
}

static int open_peer(void)
{
	OK(fsync(fd)); /* other mounts need not see stores before this */
	return (int)OK(open(peer_path, O_RDWR));
}

static void op_peer(void)
{
	const int peer = open_peer();
	const uint64_t off = below(DENSE_BYTES), len = pick_length();

	if (below(2))
		write_to(peer, off, len);
	else
		read_from(peer, off, len);
	OK(close(peer));
	print_result((int64_t)file_bytes()); /* plain mappings learn a new size only now */
}

/* ---- mappings ---- */

static void clear(struct slot *s)
{
	OK(munmap(s->base, SLOT_BYTES));
	s->len = 0;
}

static void map_slot(struct slot *s)
{
	const uint64_t unit = below(3) ? HUGE_BYTES : page_bytes;
	const int prot = below(5) ? PROT_READ | PROT_WRITE : PROT_READ;
	const int populate = below(8) ? 0 : MAP_POPULATE;

	clear(s);
	s->off = below(DENSE_BYTES / 2 / unit + 1) * unit;
	s->len = (1 + below(SLOT_BYTES / 2 / unit)) * unit;
	s->shared = below(3);
	s->split = false;
	printf(" [%td = %s %" PRIu64 "+%" PRIu64 " prot %d%s]", s - slots,
	       s->shared ? "shared" : "private", s->off, s->len, prot,
	       populate ? " populated" : "");
	EXPECT(mmap(s->base, s->len, prot,
		    MAP_FIXED | populate | (s->shared ? MAP_SHARED : MAP_PRIVATE), fd,
		    (off_t)s->off) == s->base);
}

static struct slot *pick_slot(void)
{
	struct slot *s = &slots[below(SLOTS)];

	if (!s->len)
		map_slot(s);
	return s;
}

static struct span pick_span(uint64_t max_bytes)
{
	struct slot *s = pick_slot();
	const uint64_t skip = below(s->len / page_bytes) * page_bytes;
	const uint64_t len =
		(1 + below(min_of(s->len - skip, max_bytes) / page_bytes)) * page_bytes;

	printf(" slot %td, %" PRIu64 "+%" PRIu64, s - slots, s->off + skip, len);
	return (struct span){ s, s->base + skip, s->off + skip, len };
}

static struct span pick_whole(void)
{
	struct slot *s = pick_slot();

	printf(" slot %td", s - slots);
	return (struct span){ s, s->base, s->off, s->len };
}

static void op_mmap(void)
{
	map_slot(&slots[below(SLOTS)]);
}

static void op_munmap(void)
{
	const struct span span = pick_span(below(2) ? page_bytes : HUGE_BYTES / 4);

	span.slot->split = true;
	print_result(munmap(span.at, span.len));
}

static void op_mprotect(void)
{
	static const int prots[] = { PROT_NONE, PROT_READ, PROT_READ | PROT_WRITE,
				     PROT_READ | PROT_WRITE };
	const struct span span = below(2) ? pick_whole() : pick_span(HUGE_BYTES);
	const int prot = prots[below(N_OF(prots))];

	span.slot->split |= span.len < span.slot->len;
	printf(" prot %d", prot);
	print_result(mprotect(span.at, span.len, prot));
}

static void op_madvise(void)
{
	static const int advices[] = { MADV_DONTNEED,	MADV_DONTNEED,	    MADV_REMOVE,
				       MADV_REMOVE,	MADV_WILLNEED,	    MADV_PAGEOUT,
				       MADV_COLD,	MADV_POPULATE_READ, MADV_POPULATE_WRITE,
				       MADV_HUGEPAGE,	MADV_HUGEPAGE,	    MADV_NOHUGEPAGE,
				       MADV_SEQUENTIAL, MADV_RANDOM,	    MADV_COLLAPSE };
	const int advice = advices[below(N_OF(advices))];
	const bool whole = advice == MADV_HUGEPAGE || advice == MADV_COLLAPSE;
	const struct span span = whole ? pick_whole() : pick_span(below(2) ? page_bytes : MIB);
	const int result = madvise(span.at, span.len, advice);

	span.slot->split |=
		advice == MADV_NOHUGEPAGE || advice == MADV_SEQUENTIAL || advice == MADV_RANDOM;
	printf(" advice %d", advice);
	if (advice != MADV_COLLAPSE) /* whether that works depends on the file system */
		print_result(result);
}

/* Resizes a slot's mapping in place, or moves it to the next slot. */
static void op_mremap(void)
{
	struct slot *from = pick_slot(), *to = &slots[(from - slots + below(2)) % SLOTS];
	const uint64_t len = (1 + below(SLOT_BYTES / 2 / page_bytes)) * page_bytes;
	const int flags = to == from ? 0 : MREMAP_MAYMOVE | MREMAP_FIXED;

	if (from->split) /* the result would depend on which areas the kernel has merged */
		map_slot(from);
	if (to != from)
		clear(to);
	printf(" slot %td to %td, %" PRIu64 " bytes", from - slots, to - slots, len);
	if (mremap(from->base, from->len, len, flags, to->base) == MAP_FAILED) {
		print_result(-1);
		clear(from);
		return;
	}
	*to = (struct slot){ to->base, from->off, len, from->shared, false };
	if (to != from)
		clear(from);
}

static void on_fault(int sig)
{
	siglongjmp(at_fault, sig);
}

/* The next two return 0 or the signal. */
static int load(const char *at, uint64_t *ret_word)
{
	const int sig = sigsetjmp(at_fault, 0);

	if (!sig)
		*ret_word = *(const volatile uint64_t *)at;
	return sig;
}

static int store(char *at, uint64_t word)
{
	const int sig = sigsetjmp(at_fault, 0);

	if (!sig && word & 1)
		*(volatile uint64_t *)at = word;
	else if (!sig) /* may fault as a load first */
		__atomic_add_fetch((uint64_t *)at, word, __ATOMIC_SEQ_CST);
	return sig;
}

static uint64_t pick_word(struct span span)
{
	return below(span.len / sizeof(uint64_t)) * sizeof(uint64_t);
}

/* One word of each page; for a page that cannot be read, the signal. */
static void print_pages(struct span span, uint64_t column)
{
	uint64_t hash = 0, signals = 0;

	for (uint64_t at = column; at < span.len; at += page_bytes) {
		uint64_t word = 0;
		const int sig = load(span.at + at, &word);

		hash = hash * 31 + word + (uint64_t)sig;
		signals += sig != 0;
	}
	printf(": %" PRIx64 ", %" PRIu64 " signals", hash, signals);
}

static void op_load(void)
{
	const struct span span = below(4) ? pick_span(HUGE_BYTES) : pick_whole();

	print_pages(span, below(4) ? 0 : pick_word(span) % page_bytes);
}

static void op_store(void)
{
	const struct span span = pick_whole();
	const uint64_t size = file_bytes(), n = below(4) ? 1 + below(8) : BURST;
	const uint64_t end = (size + page_bytes - 1) / page_bytes * page_bytes;
	int signals = 0;

	for (uint64_t i = 0; i < n; i++) {
		const uint64_t at = below(span.len / page_bytes) * page_bytes;

		if (span.off + at + sizeof(uint64_t) <= size || span.off + at >= end)
			signals += store(span.at + at, rnd_next(&random_state));
	}
	printf(": %" PRIu64 " stores, signals add up to %d", n, signals);
}

/* A system call whose buffer is a mapped page of the same file, but not the same page. */
static void op_transfer(void)
{
	const struct span span = pick_span(page_bytes);
	const uint64_t other = span.off + page_bytes + below(MIB);
	uint64_t word;

	if (span.off + span.len > file_bytes() || load(span.at, &word))
		return;
	if (below(2))
		print_result(pwrite(fd, span.at, span.len, (off_t)other));
	else
		print_result(pread(fd, span.at, span.len, (off_t)other));
}

static void op_msync(void)
{
	const struct span span = pick_span(SLOT_BYTES);

	print_result(msync(span.at, span.len, MS_SYNC));
}

/* How many mapped bytes the kernel attributes to the file, by name and inode. */
static void op_maps(void)
{
	FILE *maps = fopen("/proc/self/maps", "re");
	const ino_t ino = fstat_of(fd).st_ino;
	char line[PATH_MAX + 128], tail[32];
	uint64_t bytes = 0;

	EXPECT(maps);
	snprintf(tail, sizeof(tail), " %llu ", (unsigned long long)ino);
	while (fgets(line, sizeof(line), maps)) {
		char *dash;
		const uint64_t from = strtoull(line, &dash, 16);

		if (strstr(line, path) && strstr(line, tail))
			bytes += strtoull(dash + 1, NULL, 16) - from;
	}
	OK(fclose(maps));
	print_result((int64_t)bytes);
}

/* The child exits with its mappings in place. */
static void op_fork(void)
{
	const uint64_t seed = rnd_next(&random_state);

	if (in_child)
		return;
	putchar('\n');
	REAP(CHILD({
		in_child = true;
		random_state = seed;
		run(CHILD_OPERATIONS);
	}));
	printf("exit");
}

/* ---- the program ---- */

static const struct operation {
	const char *name;
	void (*run)(void);
	unsigned weight;
} operations[] = {
	{ "write", op_write, 6 },
	{ "large write", op_write_large, 2 },
	{ "sparse writes", op_write_sparse, 1 },
	{ "read", op_read, 4 },
	{ "sendfile", op_sendfile, 1 },
	{ "truncate", op_truncate, 2 },
	{ "punch", op_punch, 3 },
	{ "fsync", op_fsync, 3 },
	{ "reopen", op_reopen, 1 },
	{ "peer", op_peer, 3 },
	{ "mmap", op_mmap, 5 },
	{ "munmap", op_munmap, 3 },
	{ "mprotect", op_mprotect, 3 },
	{ "madvise", op_madvise, 10 },
	{ "mremap", op_mremap, 3 },
	{ "load", op_load, 12 },
	{ "store", op_store, 12 },
	{ "transfer", op_transfer, 3 },
	{ "msync", op_msync, 2 },
	{ "maps", op_maps, 1 },
	{ "fork", op_fork, 2 },
};

static const struct operation *pick_operation(void)
{
	const struct operation *op = operations;
	uint64_t total = 0, pick;

	for (size_t i = 0; i < N_OF(operations); i++)
		total += operations[i].weight;
	for (pick = below(total); pick >= op->weight; op++)
		pick -= op->weight;
	return op;
}

static void run(uint64_t count)
{
	for (uint64_t i = 0; i < count; i++) {
		const struct operation *op = pick_operation();

		printf("%s%" PRIu64 " %s", in_child ? "\t" : "", i, op->name);
		op->run();
		putchar('\n');
	}
}

/* What the cluster has stored: each run of data, as the other mount finds it. */
static void print_stored(void)
{
	const int peer = open_peer();
	off_t from, to = 0;

	while ((from = lseek(peer, to, SEEK_DATA)) >= 0) {
		to = (off_t)min_of((uint64_t)OK(lseek(peer, from, SEEK_HOLE)),
				   (uint64_t)from + sizeof(buffer));
		printf("data");
		read_from(peer, (uint64_t)from, (uint64_t)(to - from));
		putchar('\n');
	}
	IS(errno, ENXIO);
	printf("stored");
	print_size(peer);
	putchar('\n');
}

static void reserve_slots(void)
{
	char *arena = mmap(NULL, (SLOTS + 1) * SLOT_BYTES, PROT_NONE,
			   MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	EXPECT(arena != MAP_FAILED);
	arena += HUGE_BYTES - (uintptr_t)arena % HUGE_BYTES;
	for (unsigned i = 0; i < SLOTS; i++) {
		slots[i].base = arena + i * SLOT_BYTES;
		clear(&slots[i]);
	}
}

int main(int argc, char **argv)
{
	const struct sigaction action = { .sa_handler = on_fault, .sa_flags = SA_NODEFER };

	if (argc != 5 || argv[3][0] != '/')
		die("usage: maptrace SEED OPERATIONS /FILE PEER");
	random_state = strtoull(argv[1], NULL, 10);
	path = argv[3];
	peer_path = argv[4];
	page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
	OK(sigaction(SIGBUS, &action, NULL));
	OK(sigaction(SIGSEGV, &action, NULL));
	fd = (int)OK(open(path, O_RDWR | O_CREAT | O_EXCL, 0600));
	OK(ftruncate(fd, (off_t)DENSE_BYTES));
	reserve_slots();
	run(strtoull(argv[2], NULL, 10));
	print_stored();
	return 0;
}
