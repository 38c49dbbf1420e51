// SPDX-License-Identifier: MIT
/*
 * shard_scaling.c - simulates 1, 8 and 64 shards, and measures the state of idle volumes.
 * docs/internals/shards.md describes the model. It prints `name value` lines.
 *
 * Each shard has its own virtual CPU, which advances by the thread CPU time that the real code takes.
 */
#include "selftests/lib/c/federation.h"

#include "server/meta/file.h"

#include <stdlib.h>
#include <time.h>

#define CLIENTS 1000u /* with CFS_SHARDS_MAX shards; fewer shards get their share */
#define CREATES 512u /* of each client, FED_SLOTS at a time */
#define ROUND_TRIP_NS 100000u
#define COMMIT_NS 200000u
#define SETTLE_NS 10000000u /* between LMDB commits */
#define IDLE_VOLUMES 100000u
#define IDLE_SECONDS 600u
#define QUEUE_MAX 1024u

struct writer {
	struct fed_session *session;
	uint64_t root;
	unsigned started;
};

struct event {
	uint64_t due_ns;
	struct writer *writer; /* NULL: an entry is committed */
	uint32_t slot;
};

/* Delays are constant, so each queue is ordered by time. */
struct queue {
	struct event events[QUEUE_MAX];
	unsigned head, tail;
};

struct result {
	double rate; /* the sum over the shards and the runs */
	uint64_t creates, messages, entries, cpu_ns;
	uint64_t remote_volumes, volume_messages;
};

struct cpu {
	struct fed_shard *shard;
	struct writer *writers[QUEUE_MAX / FED_SLOTS];
	unsigned n_writers;
	struct queue requests, commits;
	uint64_t now_ns, settled_ns;
	struct result *result;
};

static uint64_t thread_ns(void)
{
	struct timespec now;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
	return (uint64_t)now.tv_sec * CFS_NSEC_PER_SEC + (uint64_t)now.tv_nsec;
}

static void push(struct queue *q, struct event event)
{
	CFS_ASSERT(q->tail - q->head < QUEUE_MAX);
	q->events[q->tail++ % QUEUE_MAX] = event;
}

static uint64_t due_ns(const struct queue *q)
{
	return q->head == q->tail ? UINT64_MAX : q->events[q->head % QUEUE_MAX].due_ns;
}

static void request(struct cpu *cpu, struct writer *w, uint32_t slot)
{
	if (w->started++ < CREATES)
		push(&cpu->requests, (struct event){ cpu->now_ns + ROUND_TRIP_NS, w, slot });
}

static void handle(struct cpu *cpu, const struct event *event)
{
	struct writer *w = event->writer;
	uint8_t body[FED_BODY_MAX];
	char name[32];

	if (!w) {
		cpu->result->entries += fake_log_commit(&cpu->shard->log);
		return;
	}
	snprintf(name, sizeof(name), "file.%u.%u", event->slot,
		 (unsigned)++w->session->seq[event->slot]);
	fed_transmit(w->session, CFS_OP_MKNODE, event->slot, body,
		     body_mknode(body, w->root, name, S_IFREG | 0644, CFS_MK_LEASE));
	cpu->result->messages++;
}

static void collect_replies(struct cpu *cpu, struct writer *w)
{
	struct fake_sent *m;

	while ((m = fake_conn_take(w->session->conn))) {
		CFS_ASSERT(cfs_le16_to_cpu(m->hdr.opcode) == CFS_OP_MKNODE && !m->hdr.status);
		cpu->result->messages++;
		cpu->result->creates++;
		request(cpu, w, (uint32_t)cfs_le64_to_cpu(m->hdr.tag));
		fake_sent_free(m);
	}
}

/* False when all creates are done. */
static bool run_event(struct cpu *cpu)
{
	struct queue *q =
		due_ns(&cpu->commits) <= due_ns(&cpu->requests) ? &cpu->commits : &cpu->requests;
	uint64_t spent_ns;

	if (q->head == q->tail)
		return false;
	cpu->now_ns = cfs_max(cpu->now_ns, due_ns(q));
	spent_ns = thread_ns();
	handle(cpu, &q->events[q->head++ % QUEUE_MAX]);
	if (cpu->now_ns - cpu->settled_ns >= SETTLE_NS) {
		cpu->settled_ns = cpu->now_ns;
		assert_int_equal(cfs_meta_settle(cpu->shard->meta), 0);
	}
	spent_ns = thread_ns() - spent_ns;
	cpu->now_ns += spent_ns;
	cpu->result->cpu_ns += spent_ns;
	while (cpu->commits.tail - cpu->commits.head < cpu->shard->log.n)
		push(&cpu->commits, (struct event){ .due_ns = cpu->now_ns + COMMIT_NS });
	for (unsigned i = 0; i < cpu->n_writers; i++)
		collect_replies(cpu, cpu->writers[i]);
	return true;
}

/* Creates involve no other shard, so the CPUs can be simulated one after the other. */
static void run_shard(struct fed_shard *shard, struct writer *writers, unsigned n,
		      struct result *result)
{
	struct cpu cpu = { .shard = shard, .result = result };
	const uint64_t before = result->creates;

	assert_int_equal(cfs_meta_group(shard->meta, true), 0);
	for (struct writer *w = writers; w < writers + n; w++) {
		if (w->session->on != shard)
			continue;
		for (uint32_t slot = 0; slot < FED_SLOTS; slot++)
			request(&cpu, w, slot);
		cpu.writers[cpu.n_writers++] = w;
	}
	while (run_event(&cpu))
		;
	CFS_ASSERT(result->creates - before == (uint64_t)cpu.n_writers * CREATES);
	CFS_ASSERT(cfs_list_empty(&shard->fed->network));
	result->rate += (double)(result->creates - before) * 1e9 / (double)cpu.now_ns;
	assert_int_equal(cfs_meta_group(shard->meta, false), 0);
}

struct run {
	struct federation *fed;
	struct result *result;
	unsigned n_writers, next_shard;
	struct writer writers[CLIENTS];
};

/* Each client makes its own volume in one automatic directory on shard 0. */
static void start_run(struct run *run, unsigned n_shards)
{
	struct federation *f = run->fed = fed_new(n_shards);
	const uint64_t home = fed_auto_dir(f, CFS_INO_ROOT, "home");

	run->next_shard = 0;
	run->n_writers = (CLIENTS * n_shards + CFS_SHARDS_MAX - 1) / CFS_SHARDS_MAX;
	for (unsigned i = 0; i < run->n_writers; i++) {
		struct writer *w = &run->writers[i];
		char name[32];

		snprintf(name, sizeof(name), "client.%u", i);
		*w = (struct writer){ .session = fed_session(&f->shards[0], FED_CURRENT, NULL) };
		w->root = fed_result(fed_make(w->session, home, name, S_IFDIR | 0755));
		if (cfs_shard_of(w->root))
			w->session = fed_session(fed_at(f, w->root)->on, FED_CURRENT, NULL);
	}
	run->result->remote_volumes += cfs_meta_shards(f->shards[0].meta)->junctions;
	run->result->volume_messages += f->sent;
}

static void run_next_shard(struct run *run, unsigned n_shards)
{
	if (!run->fed)
		start_run(run, n_shards);
	run_shard(&run->fed->shards[run->next_shard++], run->writers, run->n_writers, run->result);
	if (run->next_shard == n_shards) {
		fed_free(run->fed);
		run->fed = NULL;
	}
}

static void print_result(unsigned n, const struct result *r, const struct result *single)
{
	const double creates = (double)r->creates;

	printf("creates_per_s_%u %.0f\n", n, r->rate * n / CFS_SHARDS_MAX);
	printf("linearity_%u %.3f\n", n, r->rate / single->rate);
	printf("cpu_ns_per_create_%u %.0f\n", n, (double)r->cpu_ns / creates);
	printf("messages_per_create_%u %.3f\n", n, (double)r->messages / creates);
	printf("entries_per_create_%u %.3f\n", n, (double)r->entries / creates);
	if (r->remote_volumes)
		printf("shard_messages_per_volume_%u %.3f\n", n,
		       (double)r->volume_messages / (double)r->remote_volumes);
}

/* The sizes take turns, and the smaller ones are repeated, so all see the same machine. */
static void measure_scaling(void)
{
	static const unsigned sizes[] = { 1, 8, CFS_SHARDS_MAX };
	static struct result results[CFS_ARRAY_SIZE(sizes)];
	static struct run runs[CFS_ARRAY_SIZE(sizes)];

	for (unsigned turn = 0; turn < CFS_SHARDS_MAX; turn++) {
		for (size_t i = 0; i < CFS_ARRAY_SIZE(sizes); i++) {
			runs[i].result = &results[i];
			run_next_shard(&runs[i], sizes[i]);
		}
	}
	for (size_t i = 0; i < CFS_ARRAY_SIZE(sizes); i++)
		print_result(sizes[i], &results[i], &results[0]);
}

static uint64_t idle_ns_per_second(struct federation *f)
{
	uint64_t start_ns;

	fed_run_ms(f, IDLE_SECONDS * 1000ull); /* the new leaders' audit ends */
	start_ns = thread_ns();
	fed_run_ms(f, IDLE_SECONDS * 1000ull);
	return (thread_ns() - start_ns) / IDLE_SECONDS;
}

/* The state includes the junctions on shard 0. */
static void measure_idle_volumes(void)
{
	struct federation *f = fed_new(2);
	const uint64_t home = fed_mkdir(f, CFS_INO_ROOT, "home");
	uint64_t bytes = 0;
	char name[32];

	for (unsigned i = 0; i < f->n_shards; i++)
		assert_int_equal(cfs_meta_group(f->shards[i].meta, true), 0);
	for (unsigned i = 1; i <= IDLE_VOLUMES; i++) {
		snprintf(name, sizeof(name), "user.%u", i);
		fed_volume(f, home, name, 1);
		if (i == 1 || i == IDLE_VOLUMES)
			printf("idle_cpu_ns_per_s_%u %llu\n", i,
			       (unsigned long long)idle_ns_per_second(f));
	}
	for (unsigned i = 0; i < f->n_shards; i++) {
		assert_int_equal(cfs_meta_settle(f->shards[i].meta), 0);
		bytes += cfs_meta_size(f->shards[i].meta).used_bytes;
	}
	printf("idle_volume_bytes %.0f\n", (double)bytes / IDLE_VOLUMES);
	fed_free(f);
}

int main(int argc, char **argv)
{
	if (argc > 1) {
		fprintf(stderr, "%s: takes no arguments\n", argv[0]);
		return 2;
	}
	setenv("CMOCKA_TEST_ABORT", "1", 1); /* or a failed assertion prints nothing */
	measure_scaling();
	measure_idle_volumes();
	return 0;
}
