// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Authorisation at the leader, where it takes a failover, a recall or an old state: sessions stay
 * with their principal, and a confined client gets no lease, delegation or hard link from outside.
 * security/roles.sh has every opcode for every role.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/unit/server/meta/intent_batch.h"
#include "server/meta/atime.h"
#include "server/meta/meta_i.h"
#include "tls/creds.h"

enum { ROOT = CFS_INO_ROOT, REG = S_IFREG | 0644, DIR = S_IFDIR | 0755 };

static const struct cfs_identity tenant = { .role = CFS_CERT_CLIENT,
					    .rights = { .principal = 1, .dir = "/t/in" } };
static const struct cfs_identity stranger = { .role = CFS_CERT_CLIENT, .rights.principal = 2 };

static struct {
	struct world *w;
	struct client *admin, *tenant;
	uint64_t above, in, out, file, secret;
	_Alignas(8) char buf[4096];
} f;

static int setup(void **state)
{
	(void)state;
	f.w = world_new();
	f.admin = client_new(f.w, "admin");
	f.tenant = client_new_as(f.w, "tenant", &tenant);
	f.above = client_create(f.admin, ROOT, "t", DIR, 0, NULL);
	f.in = client_create(f.admin, f.above, "in", DIR, 0, NULL);
	f.out = client_create(f.admin, f.above, "out", DIR, 0, NULL);
	f.file = client_create(f.admin, f.in, "file", REG, 0, NULL);
	f.secret = client_create(f.admin, f.out, "secret", REG, 0, NULL);
	return 0;
}

static void no_finding(void *arg, const char *finding)
{
	(void)arg;
	fail_msg("%s", finding);
}

static int teardown(void **state)
{
	(void)state;
	assert_int_equal(cfs_meta_check(f.w->meta, false, no_finding, NULL), 0);
	world_free(f.w);
	return 0;
}

static uint32_t change(struct client *c, enum cfs_opcode opcode, size_t len)
{
	const uint64_t tag = client_send(c, opcode, 0, f.buf, len);

	world_answer_all(f.w, CFS_BRKR_OPEN);
	return client_reply(c, tag, NULL);
}

static void link_to(uint64_t ino, uint64_t dir, const char *name)
{
	assert_int_equal(change(f.admin, CFS_OP_LINK, body_link(f.buf, ino, dir, name)), 0);
}

static void unlink_in(uint64_t dir, const char *name)
{
	assert_int_equal(
		change(f.admin, CFS_OP_UNLINK, body_unlink(f.buf, dir, name, false, 0, false)), 0);
}

static void move(uint64_t from, const char *name, uint64_t to)
{
	assert_int_equal(
		change(f.admin, CFS_OP_RENAME, body_rename(f.buf, from, name, to, name, 0)), 0);
}

static unsigned reclaim(struct client *c, uint64_t ino, uint8_t mode, uint32_t flags)
{
	struct {
		struct cfs_lease_list list;
		struct cfs_lease_item item;
	} rep;

	assert_int_equal(client_call(c, CFS_OP_RECLAIM, -1, f.buf,
				     body_lease(f.buf, ino, mode, 1, flags), &rep, sizeof(rep)),
			 0);
	return rep.item.mode;
}

static void end_grace(void)
{
	reclaim(f.admin, ROOT, CFS_LEASE_NONE, CFS_RECLAIM_LAST);
	reclaim(f.tenant, f.in, CFS_LEASE_NONE, CFS_RECLAIM_LAST);
}

/* After a failover, so that no lease counts. */
static bool has_name_inside(uint64_t ino)
{
	struct cfs_attr_rep rep;

	world_new_leader(f.w);
	end_grace();
	return !client_getattr(f.tenant, ino, &rep);
}

static void test_session_stays_with_its_principal(void **state)
{
	struct client *thief = client_new_as(f.w, "tenant", &stranger); /* with the same nonce */
	const uint64_t own = thief->id;
	struct cfs_attr_rep rep;

	(void)state;
	assert_int_not_equal(own, f.tenant->id);
	thief->id = f.tenant->id;
	client_connect(thief, CFS_ROLE_WORKER);
	assert_int_equal(client_getattr(thief, f.in, &rep), CFS_E_BADSESSION);
	world_new_leader(f.w);
	assert_int_equal(client_call(thief, CFS_OP_SESSION_CLOSE, -1, NULL, 0, NULL, 0),
			 CFS_E_BADSESSION);
	client_heartbeat(f.tenant);
	thief->id = own;
}

static void test_no_lease_above(void **state)
{
	struct cfs_entry_rep entry;
	struct cfs_attr_rep attr;

	(void)state;
	assert_int_equal(client_lookup(f.tenant, ROOT, "t", &entry), 0);
	assert_int_equal(entry.valid, 0);
	assert_int_equal(client_getattr(f.tenant, f.above, &attr), 0);
	assert_int_equal(attr.valid, 0);
	assert_int_equal(client_lookup(f.tenant, f.above, "in", &entry), 0);
	assert_int_equal(cfs_le32_to_cpu(entry.valid), CFS_V_ATTR);
	assert_int_equal(client_lookup(f.tenant, f.above, "out", &entry), EACCES);
	assert_int_equal(client_lookup(f.tenant, f.above, "absent", &entry), EACCES);
	assert_int_equal(client_call(f.admin, CFS_OP_MKNODE, 0, f.buf,
				     body_mknode(f.buf, f.above, "new", DIR, 0), NULL, 0),
			 0);
	client_no_break(f.tenant);
}

static void test_grace_gives_nothing_outside(void **state)
{
	static struct batch batch;
	struct cfs_reserve_rep range;
	struct cfs_attr_rep rep;

	(void)state;
	assert_int_equal(client_call(f.tenant, CFS_OP_RESERVE, 0, NULL, 0, &range, sizeof(range)),
			 0);
	world_new_leader(f.w);
	batch_create(&batch, f.out, "x", cfs_le64_to_cpu(range.first), REG);
	assert_int_equal(client_call(f.tenant, CFS_OP_INTENTS, 1, batch.body, batch.len, NULL, 0),
			 ESTALE);
	assert_int_equal(reclaim(f.tenant, f.secret, CFS_LEASE_EXCL, 0), CFS_LEASE_NONE);
	assert_int_equal(reclaim(f.tenant, f.above, CFS_LEASE_SHARED, 0), CFS_LEASE_NONE);
	assert_int_equal(reclaim(f.tenant, f.file, CFS_LEASE_EXCL, 0), CFS_LEASE_EXCL);
	end_grace();
	assert_int_equal(client_getattr(f.tenant, f.secret, &rep), ENOENT);
}

static void test_grace_gives_no_write_access(void **state)
{
	static const struct cfs_identity who[] = {
		{ .role = CFS_CERT_CLIENT, .rights = { .principal = 3, .read_only = true } },
		{ .role = CFS_CERT_CLIENT, .rights = { .principal = 4, .root_squash = true } },
	};
	struct client *reader = client_new_as(f.w, "reader", &who[0]);
	struct client *squashed = client_new_as(f.w, "squashed", &who[1]);

	(void)state;
	world_new_leader(f.w);
	assert_int_equal(reclaim(reader, f.file, CFS_LEASE_EXCL, 0), CFS_LEASE_SHARED);
	assert_int_equal(reclaim(squashed, f.secret, CFS_LEASE_EXCL, 0), CFS_LEASE_SHARED);
}

static void test_open_file_moves_out(void **state)
{
	struct cfs_open_rep rep;
	uint64_t tag;

	(void)state;
	tag = client_send(f.tenant, CFS_OP_OPEN, -1, f.buf,
			  body_open(f.buf, f.file, CFS_LEASE_EXCL, CFS_OPEN_KEEP));
	world_answer_all(f.w, 0);
	assert_int_equal(client_reply(f.tenant, tag, NULL), 0);
	move(f.in, "file", f.out);
	assert_int_equal(change(f.tenant, CFS_OP_COMMIT, body_commit(f.buf, f.file, "dirty")), 0);
	assert_int_equal(client_open(f.tenant, f.file, CFS_LEASE_SHARED, 0, &rep), 0);
	assert_int_equal(cfs_le64_to_cpu(rep.attr.size), 5);
	assert_int_equal(change(f.tenant, CFS_OP_LINK, body_link(f.buf, f.file, f.in, "back")),
			 ENOENT);
	assert_false(has_name_inside(f.file));
	assert_int_equal(change(f.tenant, CFS_OP_COMMIT, body_commit(f.buf, f.file, "late")),
			 EBUSY);
}

static void test_hard_links(void **state)
{
	(void)state;
	link_to(f.file, f.out, "backup");
	assert_true(has_name_inside(f.file));
	link_to(f.secret, f.out, "twin");
	assert_false(has_name_inside(f.secret));
	link_to(f.secret, f.in, "one");
	link_to(f.secret, f.in, "two");
	unlink_in(f.in, "one");
	assert_true(has_name_inside(f.secret));
	move(f.in, "two", f.out);
	assert_false(has_name_inside(f.secret));
	move(f.out, "twin", f.in);
	assert_true(has_name_inside(f.secret));
	unlink_in(f.in, "file");
	assert_false(has_name_inside(f.file));
}

/* 0 deletes the key. */
static void set_link_count(uint64_t ino, uint64_t dir, uint64_t count)
{
	const cfs_le64 value = cfs_cpu_to_le64(count);
	struct cfs_key k;
	struct cfs_tx t;

	cfs_key_u64x2(&k, CFS_KEY_LINK, ino, dir);
	assert_int_equal(cfs_meta_settle(f.w->meta), 0);
	assert_int_equal(cfs_ms_state_begin(f.w->meta, &t), 0);
	assert_int_equal(
		count ? cfs_ms_db_put(&t, &k, &value, sizeof(value)) : cfs_ms_db_del(&t, &k), 0);
	assert_int_equal(cfs_ms_state_commit(f.w->meta, &t), 0);
}

static void test_older_hard_links_are_recorded(void **state)
{
	const struct cfs_readdir_req listing = { .dir = cfs_cpu_to_le64(f.in),
						 .max_bytes = cfs_cpu_to_le32(4096) };
	struct cfs_entry_rep entry;

	(void)state;
	link_to(f.file, f.out, "backup");
	set_link_count(f.file, f.in, 0);
	assert_false(has_name_inside(f.file));
	assert_int_equal(client_lookup(f.tenant, f.in, "file", &entry), CFS_E_GRACE);
	assert_int_equal(client_lookup(f.tenant, f.in, "file", &entry), 0);
	assert_true(has_name_inside(f.file));

	set_link_count(f.file, f.in, 0);
	assert_int_equal(client_call(f.tenant, CFS_OP_READDIR, -1, &listing, sizeof(listing), NULL,
				     0),
			 CFS_E_GRACE);
	assert_int_equal(
		client_call(f.tenant, CFS_OP_READDIR, -1, &listing, sizeof(listing), NULL, 0), 0);
	assert_true(has_name_inside(f.file));
}

static void ignore_finding(void *arg, const char *finding)
{
	(void)arg;
	assert_non_null(strstr(finding, "hard links are recorded"));
}

static void test_fsck_removes_a_false_link(void **state)
{
	(void)state;
	link_to(f.secret, f.out, "twin");
	set_link_count(f.secret, f.in, 1);
	assert_int_equal(cfs_meta_check(f.w->meta, true, ignore_finding, NULL), 1);
	assert_false(has_name_inside(f.secret));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static cfs_le64 atime_of(uint64_t ino)
{
	struct cfs_attr attr;

	assert_int_equal(cfs_meta_getattr(f.w->meta, ino, &attr), 0);
	return attr.atime.sec;
}

static void test_access_times(void **state)
{
	static const struct cfs_identity reader = {
		.role = CFS_CERT_CLIENT, .rights = { .principal = 3, .read_only = true }
	};
	const uint64_t inos[] = { f.file, f.secret, f.in };
	struct cfs_atime_item items[CFS_ARRAY_SIZE(inos)], stored[CFS_ARRAY_SIZE(inos)];
	struct client *read_only;

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(inos); i++) {
		const struct cfs_setattr_req req = { .ino = cfs_cpu_to_le64(inos[i]),
						     .valid = cfs_cpu_to_le32(CFS_SA_ATIME) };

		memcpy(f.buf, &req, sizeof(req));
		assert_int_equal(change(f.admin, CFS_OP_SETATTR, sizeof(req)), 0);
		items[i] = (struct cfs_atime_item){ .ino = req.ino };
	}
	read_only = client_new_as(f.w, "reader", &reader);
	assert_int_equal(client_call(f.tenant, CFS_OP_ATIMES, -1, items, sizeof(items) - 1, NULL,
				     0),
			 CFS_E_PROTO);
	assert_int_equal(atime_of(f.file), 0);

	assert_int_equal(client_call(f.tenant, CFS_OP_ATIMES, -1, items, sizeof(items), NULL, 0),
			 0);
	assert_int_not_equal(atime_of(f.file), 0);
	assert_int_equal(atime_of(f.secret), 0);
	assert_int_equal(atime_of(f.in), 0);
	assert_int_equal(client_call(f.tenant, CFS_OP_ATIMES, -1, items, sizeof(items), stored,
				     sizeof(stored)),
			 0);
	assert_int_equal(stored[0].atime.sec, atime_of(f.file));
	assert_int_equal(stored[1].ino, 0);
	assert_int_equal(client_call(read_only, CFS_OP_ATIMES, -1, items, sizeof(items), NULL, 0),
			 0);
	assert_int_not_equal(atime_of(f.secret), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_access_times, setup, teardown),
		TEST(test_session_stays_with_its_principal),
		TEST(test_no_lease_above),
		TEST(test_grace_gives_nothing_outside),
		TEST(test_grace_gives_no_write_access),
		TEST(test_open_file_moves_out),
		TEST(test_hard_links),
		TEST(test_older_hard_links_are_recorded),
		TEST(test_fsck_removes_a_false_link),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
