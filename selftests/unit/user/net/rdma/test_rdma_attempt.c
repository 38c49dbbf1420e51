// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * When a connection may use a link, and when it leaves one. The set-up thread and the policy are
 * real. This file replaces the link, the clock and the limit on locked memory.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/boottime.h"
#include "net/rdma/rdma_connector.h"
#include "net/rdma/rdma_memlock.h"
#include "net/rdma/rdma_policy.h"

#define HANG_MS 60000u

struct cfs_rdma_link {
	int manager_fd, completion_fd;
	atomic_bool established, disconnected, destroyed;
	_Atomic enum cfs_rdma_trial trial, next_trial;
	atomic_int trial_err;
	atomic_uint steps;
	bool transferring, stalled, lacks_memory;
};

static struct cfs_rdma_link fake;
static struct cfs_rdma_connector connector;
static _Atomic uint64_t clock_ns = CFS_NSEC_PER_SEC;
static pthread_t test_thread;
static bool has_memory;

/* ---- the replacements ---- */

uint64_t cfs_boot_ns(void)
{
	return clock_ns;
}

bool cfs_rdma_memlock_suffices(void)
{
	return has_memory;
}

enum cfs_no_rdma cfs_rdma_link_take_offer(const struct cfs_addr *host,
					  const struct cfs_msg_hdr *hdr, const void *body,
					  struct cfs_rdma_link **ret_link)
{
	(void)host, (void)hdr, (void)body;
	*ret_link = &fake;
	return CFS_NO_RDMA_NONE;
}

void cfs_rdma_link_destroy(struct cfs_rdma_link *link)
{
	if (link)
		CFS_ASSERT(!atomic_exchange(&link->destroyed, true));
}

int cfs_rdma_link_manage(struct cfs_rdma_link *link)
{
	eventfd_t count;

	CFS_ASSERT(link->steps || !pthread_equal(pthread_self(), test_thread));
	(void)eventfd_read(link->manager_fd, &count);
	link->steps++;
	return link->disconnected ? -ECONNRESET : 0;
}

void cfs_rdma_link_notified(struct cfs_rdma_link *link)
{
	eventfd_t count;

	(void)eventfd_read(link->completion_fd, &count);
}

int cfs_rdma_link_run_trial(struct cfs_rdma_link *link)
{
	CFS_ASSERT(!pthread_equal(pthread_self(), test_thread));
	link->trial = link->next_trial;
	return link->trial_err;
}

enum cfs_no_rdma cfs_rdma_link_failure(const struct cfs_rdma_link *link)
{
	(void)link;
	return CFS_NO_RDMA_REJECTED;
}

#define GETTER(type, field)                                          \
	type cfs_rdma_link_##field(const struct cfs_rdma_link *link) \
	{                                                            \
		return link->field;                                  \
	}

GETTER(int, manager_fd)
GETTER(int, completion_fd)
GETTER(bool, established)
GETTER(bool, transferring)
GETTER(bool, stalled)
GETTER(bool, lacks_memory)
GETTER(enum cfs_rdma_trial, trial)

/* ---- helpers ---- */

#define AWAIT(condition)                                         \
	for (unsigned waited_ms = 0; !(condition); usleep(1000)) \
	assert_true(waited_ms++ < HANG_MS)

/* Each test has a host of its own. */
static int set_up(void **state)
{
	static unsigned n_hosts;
	char addr[CFS_ADDR_MAX];

	(void)state;
	fake = (struct cfs_rdma_link){ .manager_fd = eventfd(0, EFD_NONBLOCK),
				       .completion_fd = eventfd(0, EFD_NONBLOCK),
				       .established = true,
				       .next_trial = CFS_RDMA_TRIAL_SENDING };
	connector = (struct cfs_rdma_connector){ 0 };
	has_memory = true;
	snprintf(addr, sizeof(addr), "192.0.2.%u:1", ++n_hosts);
	return cfs_addr_parse(addr, true, &connector.host, 1) == 1 ? 0 : -1;
}

static void pass_seconds(unsigned seconds)
{
	clock_ns += seconds * CFS_NSEC_PER_SEC;
}

static struct cfs_rdma_plan plan(void)
{
	return cfs_rdma_connector_plan(&connector, clock_ns);
}

static enum cfs_no_rdma reason(void)
{
	return *cfs_rdma_outcome_variable(&connector.host);
}

static struct cfs_rdma_attempt *begin(void)
{
	struct cfs_rdma_attempt *attempt;

	assert_true(plan().ask);
	attempt = cfs_rdma_connector_begin(&connector, NULL, NULL);
	assert_non_null(attempt);
	return attempt;
}

/* The start of a second step shows that the first is complete. */
static void await_first_step(void)
{
	AWAIT(fake.steps);
	eventfd_write(fake.manager_fd, 1);
	AWAIT(fake.steps > 1);
}

static struct cfs_rdma_attempt *pass_trial(void)
{
	struct cfs_rdma_attempt *attempt = begin();

	await_first_step();
	assert_false(cfs_rdma_attempt_is_over(attempt));
	fake.next_trial = CFS_RDMA_TRIAL_PASSED;
	eventfd_write(fake.completion_fd, 1);
	AWAIT(cfs_rdma_attempt_is_over(attempt));
	return attempt;
}

static void expect_no_link(struct cfs_rdma_attempt *attempt, enum cfs_no_rdma why)
{
	AWAIT(cfs_rdma_attempt_is_over(attempt));
	assert_int_equal(reason(), why);
	assert_null(cfs_rdma_connector_finish(&connector, attempt));
	AWAIT(fake.destroyed);
}

static void stall(const struct cfs_rdma_connector *c)
{
	cfs_rdma_connector_left(c, &(struct cfs_rdma_link){ .stalled = true }, 0);
}

/* ---- attempts ---- */

static void a_link_is_used_only_after_its_trial(void **state)
{
	(void)state;
	assert_ptr_equal(cfs_rdma_connector_finish(&connector, pass_trial()), &fake);
	assert_false(fake.destroyed);
}

static void a_silent_trial_fails_and_is_reported_once(void **state)
{
	struct cfs_rdma_attempt *attempt = begin();

	(void)state;
	await_first_step();
	pass_seconds(CFS_RDMA_TRIAL_TIMEOUT_S);
	expect_no_link(attempt, CFS_NO_RDMA_NO_LARGE);
	assert_int_equal(plan().fault, CFS_RDMA_FAULT_NO_LARGE);
	assert_false(plan().ask);
	pass_seconds(CFS_RDMA_PAUSE_MIN_S);
	assert_int_equal(plan().fault, CFS_RDMA_FAULT_NONE);
	assert_true(plan().ask);
}

static void a_silent_peer_is_unreachable(void **state)
{
	struct cfs_rdma_attempt *attempt;

	(void)state;
	fake.established = false;
	attempt = begin();
	await_first_step();
	pass_seconds(CFS_RDMA_CONNECT_TIMEOUT_S);
	expect_no_link(attempt, CFS_NO_RDMA_UNREACHABLE);
}

static void a_trial_without_memory_does_not_blame_the_fabric(void **state)
{
	(void)state;
	fake.trial_err = -ENOMEM;
	expect_no_link(begin(), CFS_NO_RDMA_MEMORY);
	assert_int_equal(plan().fault, CFS_RDMA_FAULT_NONE);
}

static void a_cancelled_attempt_is_no_failure(void **state)
{
	struct cfs_rdma_attempt *attempt = begin();

	(void)state;
	await_first_step();
	cfs_rdma_attempt_cancel(attempt);
	AWAIT(fake.destroyed);
	assert_true(plan().ask);
}

static void a_disconnect_voids_a_trial(void **state)
{
	struct cfs_rdma_attempt *attempt = pass_trial();

	(void)state;
	fake.disconnected = true;
	expect_no_link(attempt, CFS_NO_RDMA_NONE);
}

static void a_device_lost_in_a_trial_is_tried_again_after_a_pause(void **state)
{
	struct cfs_rdma_attempt *attempt = begin();

	(void)state;
	await_first_step();
	fake.disconnected = true;
	eventfd_write(fake.manager_fd, 1);
	expect_no_link(attempt, CFS_NO_RDMA_NO_LARGE);
	assert_false(plan().ask);
	pass_seconds(CFS_RDMA_PAUSE_MIN_S);
	assert_true(plan().ask);
}

static void a_stall_voids_an_earlier_trial(void **state)
{
	struct cfs_rdma_attempt *attempt = pass_trial();

	(void)state;
	stall(&connector);
	expect_no_link(attempt, CFS_NO_RDMA_STALLED);
}

static void a_released_client_switches_without_a_trial(void **state)
{
	struct cfs_rdma_attempt *attempt;

	(void)state;
	fake.next_trial = CFS_RDMA_TRIAL_NONE;
	attempt = cfs_rdma_attempt_begin(&fake, CFS_RDMA_ACCEPT, &connector.host);
	await_first_step();
	assert_ptr_equal(cfs_rdma_attempt_take(attempt), &fake);
}

/* ---- links in use ---- */

static void one_stall_ends_the_idle_links_to_its_host(void **state)
{
	struct cfs_rdma_connector sibling = connector, other = { 0 };

	(void)state;
	assert_false(cfs_rdma_connector_must_leave(&sibling, &fake));
	stall(&connector);
	assert_true(cfs_rdma_connector_must_leave(&sibling, &fake));
	assert_false(cfs_rdma_connector_must_leave(&other, &fake));
	fake.transferring = true;
	assert_false(cfs_rdma_connector_must_leave(&sibling, &fake));
	cfs_rdma_connector_left(&sibling, &fake, -ECONNRESET);
	assert_int_equal(reason(), CFS_NO_RDMA_STALLED);
}

static void repeated_stalls_lengthen_the_pause(void **state)
{
	static const unsigned pauses_s[] = { 1, 4, 16, 64, 256, 600, 600 };

	(void)state;
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(pauses_s); i++) {
		stall(&connector);
		stall(&connector); /* another link of the same age */
		pass_seconds(pauses_s[i] - 1);
		assert_false(plan().ask);
		pass_seconds(1);
		assert_true(plan().ask);
	}
	pass_seconds(CFS_RDMA_PAUSE_FORGET_S + 1);
	stall(&connector);
	pass_seconds(1);
	assert_true(plan().ask);
}

static void little_locked_memory_means_tcp(void **state)
{
	(void)state;
	fake.lacks_memory = fake.transferring = true;
	assert_true(cfs_rdma_connector_must_leave(&connector, &fake));
	has_memory = false;
	assert_false(plan().ask);
	assert_int_equal(reason(), CFS_NO_RDMA_MEMORY);
	has_memory = true;
	pass_seconds(CFS_RDMA_PAUSE_MIN_S);
	assert_true(plan().ask);
}

static void a_server_lists_recent_faults_of_the_fabric(void **state)
{
	struct cfs_rdma_faults faults;
	struct cfs_addr host;

	(void)state;
	assert_int_equal(cfs_addr_parse("192.0.2.200:1", true, &host, 1), 1);
	cfs_rdma_note_outcome(&connector.host, CFS_RDMA_ACCEPTOR, CFS_NO_RDMA_DEVICE);
	cfs_rdma_note_outcome(&host, CFS_RDMA_ACCEPTOR, CFS_NO_RDMA_NO_LARGE);
	faults = cfs_rdma_faults();
	assert_int_equal(faults.count, 1);
	assert_string_equal(faults.first, "192.0.2.200");
	pass_seconds(CFS_RDMA_FAULT_FORGET_S + 1);
	assert_int_equal(cfs_rdma_faults().count, 0);
	cfs_rdma_note_outcome(&host, CFS_RDMA_ACCEPTOR, CFS_NO_RDMA_NO_LARGE);
	assert_int_equal(cfs_rdma_faults().count, 1);
	cfs_rdma_note_outcome(&host, CFS_RDMA_ACCEPTOR, CFS_NO_RDMA_NONE);
	assert_int_equal(cfs_rdma_faults().count, 0);
}

#define TEST(name) cmocka_unit_test_setup(name, set_up)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_link_is_used_only_after_its_trial),
		TEST(a_silent_trial_fails_and_is_reported_once),
		TEST(a_silent_peer_is_unreachable),
		TEST(a_trial_without_memory_does_not_blame_the_fabric),
		TEST(a_cancelled_attempt_is_no_failure),
		TEST(a_disconnect_voids_a_trial),
		TEST(a_device_lost_in_a_trial_is_tried_again_after_a_pause),
		TEST(a_stall_voids_an_earlier_trial),
		TEST(a_released_client_switches_without_a_trial),
		TEST(one_stall_ends_the_idle_links_to_its_host),
		TEST(repeated_stalls_lengthen_the_pause),
		TEST(little_locked_memory_means_tcp),
		TEST(a_server_lists_recent_faults_of_the_fabric),
	};

	test_thread = pthread_self();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
