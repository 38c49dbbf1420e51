/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * Proves of cfs_clock_post(): mail from several threads reaches a sleeping loop complete and in each
 * sender's order; no wake-up is lost between two loops; the simulator keeps the order and drops the
 * mail of a crashed node without touching it.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/base.h"
#include "ring/loop.h"
#include "selftests/lib/sim/sim.h"

#define SENDERS 3u
#define LETTERS 2000u
#define BOUNCES 500u

struct sender {
	struct cfs_clock *to;
	unsigned received;
};

struct letter {
	struct cfs_mail mail;
	struct sender *from;
	unsigned number;
};

static void receive(struct cfs_mail *mail)
{
	struct letter *l = cfs_container_of(mail, struct letter, mail);

	assert_int_equal(l->number, l->from->received++);
	free(l);
}

static struct letter *send_letter(struct sender *s, unsigned number)
{
	struct letter *l = malloc(sizeof(*l));

	CFS_ASSERT(l);
	*l = (struct letter){ .mail.fn = receive, .from = s, .number = number };
	cfs_clock_post(s->to, &l->mail);
	return l;
}

static void *send_all(void *sender)
{
	for (unsigned i = 0; i < LETTERS; i++)
		send_letter(sender, i);
	return NULL;
}

static void test_threads(void **state)
{
	struct sender senders[SENDERS + 1];
	pthread_t threads[SENDERS];
	struct cfs_loop *loop;

	(void)state;
	assert_int_equal(cfs_loop_create(8, &loop), 0);
	for (unsigned i = 0; i <= SENDERS; i++)
		senders[i] = (struct sender){ .to = cfs_loop_clock(loop) };
	send_all(&senders[SENDERS]);
	assert_int_equal(senders[SENDERS].received, 0);
	for (unsigned i = 0; i < SENDERS; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, send_all, &senders[i]), 0);
	for (unsigned i = 0; i <= SENDERS; i++)
		while (senders[i].received < LETTERS)
			assert_int_equal(cfs_loop_turn(loop, UINT64_MAX), 0);
	for (unsigned i = 0; i < SENDERS; i++)
		pthread_join(threads[i], NULL);
	cfs_loop_destroy(loop);
}

struct ball {
	struct cfs_mail mail;
	struct cfs_loop *loops[2];
	pthread_barrier_t barrier;
	unsigned bounces;
};

static void bounce(struct cfs_mail *mail)
{
	struct ball *b = cfs_container_of(mail, struct ball, mail);

	if (++b->bounces < BOUNCES) {
		cfs_clock_post(cfs_loop_clock(b->loops[b->bounces % 2]), mail);
		return;
	}
	cfs_loop_stop(b->loops[0]);
	cfs_loop_stop(b->loops[1]);
}

static void play(struct ball *b, unsigned side)
{
	CFS_ASSERT(!cfs_loop_create(8, &b->loops[side]));
	pthread_barrier_wait(&b->barrier);
	if (side)
		cfs_clock_post(cfs_loop_clock(b->loops[0]), &b->mail);
	CFS_ASSERT(!cfs_loop_run(b->loops[side]));
	pthread_barrier_wait(&b->barrier);
	cfs_loop_destroy(b->loops[side]);
}

static void *play_second(void *ball)
{
	play(ball, 1);
	return NULL;
}

static void test_two_loops(void **state)
{
	struct ball b = { .mail.fn = bounce };
	pthread_t thread;

	(void)state;
	pthread_barrier_init(&b.barrier, NULL, 2);
	assert_int_equal(pthread_create(&thread, NULL, play_second, &b), 0);
	play(&b, 0);
	pthread_join(thread, NULL);
	pthread_barrier_destroy(&b.barrier);
	assert_int_equal(b.bounces, BOUNCES);
}

static void test_simulator(void **state)
{
	struct cfs_sim_node *node;
	struct cfs_sim *sim;
	struct letter *lost;
	struct sender s;

	(void)state;
	assert_int_equal(cfs_sim_create(1, NULL, &sim), 0);
	assert_int_equal(cfs_sim_node_create(sim, "n", &node), 0);
	s = (struct sender){ .to = cfs_sim_node_clock(node) };
	send_all(&s);
	assert_int_equal(s.received, 0);
	cfs_sim_run(sim, CFS_NSEC_PER_SEC);
	assert_int_equal(s.received, LETTERS);

	lost = send_letter(&s, LETTERS);
	cfs_sim_node_crash(node, CFS_SIM_KILL);
	free(lost);
	free(send_letter(&s, LETTERS));
	cfs_sim_node_unwind(node);
	cfs_sim_node_restart(node);
	cfs_sim_run(sim, 2 * CFS_NSEC_PER_SEC);
	assert_int_equal(s.received, LETTERS);
	cfs_sim_destroy(sim);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_threads),
		cmocka_unit_test(test_two_loops),
		cmocka_unit_test(test_simulator),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
