// SPDX-License-Identifier: MIT
/* lane: gate */
/* Confinement and root squash for QUERY, CONTROL and snapshots; a clone of a delegated file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/meta/meta_i.h"
#include "server/meta/rollback/rollback.h"
#include "server/meta/volume/volume.h"
#include "server/leader/shard_i.h"
#include "tls/creds.h"

#include <errno.h>
#include <sys/stat.h>

enum { ROOT = CFS_INO_ROOT, REG = S_IFREG | 0600, DIR = S_IFDIR | 0755 };

static const struct cfs_identity confined = { .role = CFS_CERT_CLIENT,
					      .rights = { .principal = 1, .dir = "/in" } };
static const struct cfs_identity squashed = { .role = CFS_CERT_CLIENT,
					      .rights = { .principal = 2, .root_squash = true } };

static struct {
	struct world *w;
	struct client *admin, *tenant, *nobody;
	uint64_t in, out, file, secret;
	union {
		struct cfs_attr attr;
		struct cfs_rows_rep rows;
	} rep;
	_Alignas(8) char buf[1024];
} f;

static void let_owners_take_snapshots(void)
{
	const struct cfs_volume_req req = {
		.ino = cfs_cpu_to_le64(ROOT),
		.args.snapshot_policy.policy = cfs_cpu_to_le64(CFS_SNAP_POLICY_OWNERS),
		.action = cfs_cpu_to_le32(CFS_CONTROL_SNAPSHOT_POLICY),
		.flags = cfs_cpu_to_le32(CFS_VOLUME_PRIVILEGED | CFS_VOLUME_ADMIN),
	};

	assert_int_equal(client_call(f.admin, CFS_OP_CONTROL, 0, &req, sizeof(req), NULL, 0), 0);
}

static int setup(void **state)
{
	(void)state;
	f.w = world_new();
	f.admin = client_new(f.w, "admin");
	f.tenant = client_new_as(f.w, "tenant", &confined);
	f.nobody = client_new_as(f.w, "nobody", &squashed);
	let_owners_take_snapshots();
	f.in = client_create(f.admin, ROOT, "in", DIR, 0, NULL);
	f.out = client_create(f.admin, ROOT, "out", DIR, 0, NULL);
	f.file = client_create(f.admin, f.in, "file", REG, 0, NULL);
	f.secret = client_create(f.admin, f.out, "secret", REG, 0, NULL);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	world_free(f.w);
	return 0;
}

static uint32_t request(struct client *c, enum cfs_opcode opcode, size_t len)
{
	const uint64_t tag = client_send(c, opcode, cfs_op_mutates(opcode) ? 0 : -1, f.buf, len);
	struct fake_sent *reply;
	uint32_t status;

	world_answer_all(f.w, 0);
	status = client_reply(c, tag, &reply);
	memcpy(&f.rep, reply->body,
	       cfs_min(sizeof(f.rep), (size_t)cfs_le32_to_cpu(reply->hdr.body_len)));
	fake_sent_free(reply);
	return status;
}

/* As root on that client, who claims every right. */
static uint32_t call(struct client *c, enum cfs_volume_action action, uint64_t dir, uint64_t source,
		     const char *name)
{
	const struct cfs_volume_req req = {
		.ino = cfs_cpu_to_le64(dir),
		.source = cfs_cpu_to_le64(source),
		.args.schedule.interval_s = cfs_cpu_to_le64(3600),
		.action = cfs_cpu_to_le32(action),
		.flags = cfs_cpu_to_le32(CFS_VOLUME_PRIVILEGED | CFS_VOLUME_ADMIN),
		.name_len = cfs_cpu_to_le32((uint32_t)strlen(name)),
	};

	stpcpy(mempcpy(f.buf, &req, sizeof(req)), name);
	return request(c, action < CFS_CONTROL_VOLUME ? CFS_OP_QUERY : CFS_OP_CONTROL,
		       sizeof(req) + strlen(name));
}

static uint32_t rows(struct client *c, enum cfs_volume_action action, uint64_t dir)
{
	assert_int_equal(call(c, action, dir, 0, ""), 0);
	return cfs_le32_to_cpu(f.rep.rows.n);
}

static uint32_t snapshot(struct client *c, uint64_t dir)
{
	return request(c, CFS_OP_MKNODE,
		       body_mknode(f.buf, cfs_ino_in_slot(dir, CFS_SLOT_SNAPDIR), "s", DIR, 0));
}

static uint32_t delete_snapshot(struct client *c, uint64_t dir)
{
	return request(c, CFS_OP_UNLINK,
		       body_unlink(f.buf, cfs_ino_in_slot(dir, CFS_SLOT_SNAPDIR), "s", true, 0,
				   false));
}

static uint32_t slot_of_new_snapshot(struct client *c, uint64_t dir)
{
	assert_int_equal(snapshot(c, dir), 0);
	return cfs_ino_slot(cfs_le64_to_cpu(f.rep.attr.ino));
}

static uint32_t open_in(struct client *c, uint64_t ino, uint32_t slot, enum cfs_lease_mode want)
{
	return request(c, CFS_OP_OPEN, body_open(f.buf, cfs_ino_in_slot(ino, slot), want, 0));
}

static void only_an_administrator_sets_policy(void **state)
{
	(void)state;
	for (enum cfs_volume_action a = CFS_CONTROL_VOLUME; a <= CFS_CONTROL_TRASH; a++) {
		assert_int_equal(call(f.tenant, a, f.in, 0, ""), EPERM);
		assert_int_equal(call(f.nobody, a, f.in, 0, ""), EPERM);
		assert_int_equal(call(f.admin, a, f.in, 0, ""), 0);
		while (cfs_meta_volumes(f.w->meta)->converting) {
			fake_clock_advance_ms(&f.w->clock, 1);
			world_settle(f.w);
		}
	}
}

static void a_tenant_sees_only_its_own_snapshots(void **state)
{
	const uint32_t whole = slot_of_new_snapshot(f.admin, ROOT);
	const uint32_t own = slot_of_new_snapshot(f.tenant, f.in);

	(void)state;
	assert_int_equal(open_in(f.tenant, f.file, own, CFS_LEASE_SHARED), 0);
	assert_int_equal(open_in(f.tenant, f.file, own, CFS_LEASE_EXCL), EROFS);
	assert_int_equal(open_in(f.admin, f.secret, whole, CFS_LEASE_SHARED), 0);
	assert_int_equal(open_in(f.tenant, f.secret, whole, CFS_LEASE_SHARED), ENOENT);
	assert_int_equal(open_in(f.tenant, f.secret, own, CFS_LEASE_SHARED), ENOENT);
	assert_int_equal(snapshot(f.tenant, f.out), EACCES);
	assert_int_not_equal(delete_snapshot(f.tenant, ROOT), 0);
	assert_int_equal(rows(f.tenant, CFS_QUERY_SNAPSHOTS, f.in), 1);
	assert_int_equal(rows(f.admin, CFS_QUERY_SNAPSHOTS, ROOT), 2);
	assert_int_equal(call(f.tenant, CFS_CONTROL_CLONE, f.in, cfs_ino_in_slot(f.secret, own),
			      ""),
			 ENOENT);
	assert_int_equal(call(f.tenant, CFS_CONTROL_CLONE, f.in, cfs_ino_in_slot(f.file, own), ""),
			 0);
}

static void a_tenant_stays_inside(void **state)
{
	(void)state;
	assert_int_equal(call(f.admin, CFS_CONTROL_TRASH, ROOT, 0, ""), 0);
	assert_int_equal(call(f.tenant, CFS_CONTROL_CLONE, f.in, f.secret, ""), ENOENT);
	assert_int_equal(call(f.tenant, CFS_CONTROL_CLONE, f.in, ROOT, ""), ENOENT);
	assert_int_equal(call(f.tenant, CFS_CONTROL_REMOVE, f.out, 0, "secret"), EACCES);
	assert_int_not_equal(call(f.tenant, CFS_CONTROL_REMOVE, ROOT, 0, "out"), 0);
	assert_int_equal(request(f.admin, CFS_OP_UNLINK,
				 body_unlink(f.buf, f.out, "secret", false, 0, false)),
			 0);
	for (enum cfs_volume_action a = CFS_QUERY_TOTALS; a <= CFS_QUERY_TRASH; a++) {
		assert_int_not_equal(call(f.tenant, a, ROOT, 0, ""), 0);
		assert_int_equal(call(f.tenant, a, f.out, 0, ""), EACCES);
	}
	assert_int_equal(call(f.tenant, CFS_QUERY_USERS, f.in, 0, ""), EACCES);
	assert_int_equal(rows(f.tenant, CFS_QUERY_TRASH, f.in), 0);
	assert_int_equal(call(f.tenant, CFS_CONTROL_TRASH_DROP, f.in, 0, ""), 0);
	assert_int_equal(rows(f.admin, CFS_QUERY_TRASH, ROOT), 1);
}

static void squashed_root_is_nobody(void **state)
{
	const uint32_t slot = slot_of_new_snapshot(f.admin, f.out);

	(void)state;
	assert_int_equal(snapshot(f.nobody, f.in), EPERM);
	assert_int_equal(delete_snapshot(f.nobody, f.out), EPERM);
	assert_int_equal(open_in(f.nobody, f.secret, slot, CFS_LEASE_SHARED), EACCES);
	assert_int_equal(call(f.nobody, CFS_CONTROL_SCHEDULE, f.in, 0, ""), EPERM);
	assert_int_equal(call(f.nobody, CFS_CONTROL_REMOVE, ROOT, 0, "in"), EACCES);
	assert_int_equal(call(f.nobody, CFS_CONTROL_CLONE, f.in, f.secret, ""), EACCES);
	assert_int_equal(call(f.admin, CFS_CONTROL_TRASH, ROOT, 0, ""), 0);
	assert_int_equal(request(f.admin, CFS_OP_UNLINK,
				 body_unlink(f.buf, f.in, "file", false, 0, false)),
			 0);
	assert_int_equal(rows(f.nobody, CFS_QUERY_TRASH, ROOT), 0);
	assert_int_equal(rows(f.nobody, CFS_QUERY_USERS, ROOT), 0);
}

static void a_clone_recalls_the_delegation_above_a_file(void **state)
{
	(void)state;
	memcpy(f.buf, &(struct cfs_ino_req){ cfs_cpu_to_le64(f.in) }, sizeof(struct cfs_ino_req));
	assert_int_equal(request(f.admin, CFS_OP_DELEGATE, sizeof(struct cfs_ino_req)), 0);
	assert_int_equal(f.w->shard->leases.delegations, 1);
	assert_int_equal(call(f.admin, CFS_CONTROL_CLONE, f.out, f.file, ""), 0);
	assert_int_equal(f.w->shard->leases.delegations, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static void test_rollback(void **state)
{
	struct cfs_rollback job;
	uint64_t id = 0, inner, outer;

	(void)state;
	assert_int_equal(snapshot(f.admin, f.out), 0);
	outer = cfs_le64_to_cpu(f.rep.attr.ino);
	assert_int_equal(call(f.tenant, CFS_CONTROL_ROLLBACK, f.out, outer, ""), EACCES);
	assert_int_equal(call(f.tenant, CFS_CONTROL_ROLLBACK, f.in, outer, ""), EXDEV);
	assert_int_equal(snapshot(f.admin, f.in), 0);
	inner = cfs_le64_to_cpu(f.rep.attr.ino);
	assert_int_equal(call(f.nobody, CFS_CONTROL_ROLLBACK, f.in, inner, ""), 0);
	assert_true(cfs_meta_next_rollback(f.w->meta, &id, &job));
	assert_true(job.uid && !job.privileged);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_rollback, setup, teardown),
		TEST(only_an_administrator_sets_policy),
		TEST(a_tenant_sees_only_its_own_snapshots),
		TEST(a_tenant_stays_inside),
		TEST(squashed_root_is_nobody),
		TEST(a_clone_recalls_the_delegation_above_a_file),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
