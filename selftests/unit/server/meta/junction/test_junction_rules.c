// SPDX-License-Identifier: MIT
/* lane: gate */
/* parallel: yes */
/* What clients may do at, above and below a junction, and that the state's check covers junctions. */
#include "selftests/lib/c/federation.h"

#include "server/meta/junction/junction_i.h"
#include "server/meta/path_walk.h"
#include "server/meta/rewrite_i.h"
#include "server/meta/volume/kept.h"
#include "tls/creds.h"

#include <linux/fs.h>

#define expect(request, status) assert_int_equal(fed_wait(request), status)

static uint64_t first_listed(struct fed_session *c, uint64_t dir)
{
	expect(fed_inode_op(c, CFS_OP_READDIR, dir), 0);
	return cfs_get_le64(c->reply.bytes + sizeof(struct cfs_readdir_rep) +
			    offsetof(struct cfs_dirent, ino));
}

static struct fed_session *exchange(struct fed_session *c, uint64_t dir, const char *from,
				    const char *to)
{
	uint8_t body[FED_BODY_MAX];

	fed_start(c, CFS_OP_RENAME, body, body_rename(body, dir, from, dir, to, RENAME_EXCHANGE));
	return c;
}

static void test_junction_itself(void **state)
{
	struct federation *f = *state;
	struct fed_session *c = f->shards[0].admin;
	const uint64_t dir = fed_auto_dir(f, CFS_INO_ROOT, "d"), root = fed_volume(f, dir, "v", 1);
	uint64_t junction;

	expect(fed_lookup(c, dir, "v"), 0);
	junction = cfs_le64_to_cpu(c->reply.attr.ino);
	assert_int_equal(cfs_le64_to_cpu(c->reply.attr.size), root);
	assert_int_equal(first_listed(c, dir), root);
	expect(fed_lookup(c, junction, "f"), EREMOTE);
	expect(fed_inode_op(c, CFS_OP_READDIR, junction), EREMOTE);
	expect(fed_make(c, junction, "f", S_IFREG), EREMOTE);
	expect(fed_make(c, cfs_ino_in_slot(junction, CFS_SLOT_SNAPDIR), "s", S_IFDIR), EREMOTE);
	expect(fed_inode_op(c, CFS_OP_DELEGATE, junction), EBUSY);
	expect(fed_make(c, root, "f", S_IFREG), EXDEV);
	fed_verify(f);
}

static void test_ancestors(void **state)
{
	struct federation *f = *state;
	struct fed_session *c = f->shards[0].admin;
	const uint64_t top = fed_mkdir(f, CFS_INO_ROOT, "top"), dir = fed_auto_dir(f, top, "d");
	uint64_t root;

	expect(fed_inode_op(c, CFS_OP_DELEGATE, dir), EBUSY);
	expect(fed_inode_op(c, CFS_OP_DELEGATE, top), 0);
	fed_mkdir(f, dir, "local");
	assert_false(c->recalled & CFS_BRK_DELEGATION);
	root = fed_mkdir(f, dir, "v");
	assert_true(c->recalled & CFS_BRK_DELEGATION);
	expect(fed_inode_op(c, CFS_OP_DELEGATE, top), EBUSY);
	expect(fed_rename(c, dir, "v", "v"), 0);
	fed_mkdir(f, CFS_INO_ROOT, "plain");
	expect(exchange(c, CFS_INO_ROOT, "top", "plain"), 0);
	expect(exchange(c, CFS_INO_ROOT, "top", "plain"), 0);
	expect(fed_remove(c, dir, "v", false), EISDIR);
	expect(fed_control(c, CFS_CONTROL_REMOVE, CFS_INO_ROOT, "top", 0), EBUSY);

	expect(fed_inode_op(fed_at(f, root), CFS_OP_DELEGATE, root), 0);
	expect(fed_remove(c, dir, "v", true), 0);
	assert_true(fed_at(f, root)->recalled & CFS_BRK_DELEGATION);
	expect(fed_rename(c, CFS_INO_ROOT, "top", "other"), 0);
	fed_verify(f);
	assert_true(fed_at(f, root)->recalled & CFS_BRK_DIR);
}

/* A limit applies to a new volume below it, in whichever order they arrive. */
static void test_quota_races_create(void **state)
{
	struct federation *f = *state;
	struct fed_session *c = f->shards[0].admin, *other = fed_session(c->on, FED_CURRENT, NULL);
	const uint64_t dir = fed_auto_dir(f, CFS_INO_ROOT, "d");
	bool was_running = true;

	for (unsigned steps = 0; was_running; steps++) {
		uint64_t root;

		f->next_place = 1;
		fed_make(c, dir, "v", S_IFDIR);
		for (unsigned i = 0; i < steps; i++)
			fed_step(f);
		was_running = c->busy;
		fed_control(other, CFS_CONTROL_LIMIT_DIR, CFS_INO_ROOT, "", 2);
		root = fed_result(c);
		expect(other, 0);
		expect(fed_make(fed_at(f, root), root, "f", S_IFREG), EDQUOT);
		fed_verify(f);
		expect(fed_remove(c, dir, "v", true), 0);
		expect(fed_control(c, CFS_CONTROL_LIMIT_DIR, CFS_INO_ROOT, "", 0), 0);
	}
}

static void test_shard_down(void **state)
{
	struct federation *f = *state;
	struct fed_session *c = fed_session(&f->shards[0], FED_CURRENT, NULL);
	const uint64_t dir = fed_auto_dir(f, CFS_INO_ROOT, "d");

	fed_volume(f, dir, "v", 1);
	f->shards[1].cut_off = true;
	fed_remove(c, dir, "v", true);
	fed_volume(f, dir, "elsewhere", 2);
	f->next_place = 1;
	assert_int_equal(cfs_shard_of(fed_mkdir(f, dir, "automatic")), 0);
	assert_true(c->busy);
	expect(c, EHOSTDOWN);
	expect(fed_remove(c, dir, "v", true), EHOSTDOWN);
	expect(fed_control(c, CFS_CONTROL_NEW_VOLUME, dir, "w", 1), EHOSTDOWN);
	expect(fed_control(c, CFS_CONTROL_NEW_VOLUME, dir, "w", 9), ENXIO);
	f->shards[1].cut_off = false;
	fed_verify(f);
	expect(fed_remove(c, dir, "v", true), 0);
}

static void test_confinement(void **state)
{
	static const char *const paths[] = { "/a",	 "/a/v",  "/a/v/in", "/a/v/in/back",
					     "/a/v/out", "/a/vv", "/ab" };
	struct federation *f = *state;
	const uint64_t a = fed_mkdir(f, CFS_INO_ROOT, "a"), v = fed_volume(f, a, "v", 1),
		       in = fed_mkdir(f, v, "in");
	const uint64_t dirs[] = { a,
				  v,
				  in,
				  fed_volume(f, in, "back", 0),
				  fed_mkdir(f, v, "out"),
				  fed_volume(f, a, "vv", 1),
				  fed_volume(f, CFS_INO_ROOT, "ab", 1) };
	/* A row for each confinement. w: writable; p: on the path to it; -: hidden. */
	static const char *const access[] = { "wwwwww-", "pwwww--", "ppww---", "pppw---",
					      "pp--w--", "p----w-", "------w" };
	static struct cfs_identity who[CFS_ARRAY_SIZE(paths)];

	for (size_t i = 0; i < CFS_ARRAY_SIZE(paths); i++) {
		const char name[] = { (char)('0' + i), '\0' };

		who[i].rights.principal = i + 1;
		snprintf(who[i].rights.dir, sizeof(who[i].rights.dir), "%s", paths[i]);
		for (size_t k = 0; k < CFS_ARRAY_SIZE(dirs); k++) {
			struct fed_session *c =
				fed_session(fed_at(f, dirs[k])->on, FED_CURRENT, &who[i]);
			const char may = access[i][k];

			expect(fed_inode_op(c, CFS_OP_GETATTR, dirs[k]), may == '-' ? EACCES : 0);
			expect(fed_make(c, dirs[k], name, S_IFREG), may == 'w' ? 0 : EACCES);
		}
	}
}

static void test_object_access(void **state)
{
	struct federation *f = *state;
	struct fed_session *c = f->shards[1].admin;
	const uint64_t file =
		fed_result(fed_make(c, fed_volume(f, CFS_INO_ROOT, "v", 1), "f", S_IFREG));
	const cfs_le32 len = cfs_cpu_to_le32(8192);
	struct cfs_access_req req = { .session = cfs_cpu_to_le64(c->id),
				      .principal = cfs_cpu_to_le64(
					      cfs_meta_session_principal(c->on->meta, c->id)),
				      .pos.ino = cfs_cpu_to_le64(file),
				      .dir = "/v" };
	struct {
		struct cfs_commit_req req;
		struct cfs_commit_item item;
		struct cfs_extent extent;
	} commit = { .req.n = cfs_cpu_to_le32(1),
		     .item = { .ino = req.pos.ino,
			       .size = cfs_cpu_to_le64(8192),
			       .n_extents = cfs_cpu_to_le32(1) },
		     .extent = { .len = len, .obj_len = len } };

	/* An object of shard 0 cannot become part of the file. */
	for (unsigned owner = 0; owner <= 1; owner++) {
		req.oid = commit.extent.oid =
			(struct cfs_oid){ cfs_cpu_to_le64(f->shards[owner].admin->id),
					  cfs_cpu_to_le64(1) };
		fed_start(c, CFS_OP_COMMIT, &commit, sizeof(commit));
		fed_wait(c);
		assert_int_equal(cfs_shard_access(c->on->shard, &req,
						  &(struct cfs_access_rep){ 0 }),
				 owner ? 0 : CFS_E_NOOBJECT);
	}
	snprintf(req.dir, sizeof(req.dir), "/v/other");
	assert_int_equal(cfs_shard_access(c->on->shard, &req, &(struct cfs_access_rep){ 0 }),
			 CFS_E_NOOBJECT);
}

static void test_root_squash(void **state)
{
	static const struct cfs_identity who = { .rights = { .principal = 1,
							     .root_squash = true } };
	struct federation *f = *state;
	const uint64_t dir = fed_auto_dir(f, CFS_INO_ROOT, "d");
	struct fed_session *c = fed_session(&f->shards[0], FED_CURRENT, &who);
	struct cfs_attr attr;

	f->next_place = 1;
	expect(fed_control(c, CFS_CONTROL_NEW_VOLUME, dir, "v", 1), EPERM);
	assert_int_equal(cfs_meta_getattr(f->shards[1].meta,
					  fed_result(fed_make(c, dir, "v", S_IFDIR)), &attr),
			 0);
	assert_int_equal(cfs_le32_to_cpu(attr.uid), 65534);
	assert_int_equal(cfs_le64_to_cpu(attr.dotdot), dir);
}

static void assert_is_v(void *arg, const char *path)
{
	++*(unsigned *)arg;
	assert_string_equal(path, "/d/v");
}

static void test_paths(void **state)
{
	struct federation *f = *state;
	struct fed_session *c = f->shards[1].admin;
	const uint64_t root = fed_volume(f, fed_mkdir(f, CFS_INO_ROOT, "d"), "v", 1);
	const uint64_t file = fed_result(fed_make(c, root, "f", S_IFREG));
	const uint64_t snapshot = fed_mkdir(f, cfs_ino_in_slot(root, CFS_SLOT_SNAPDIR), "s");
	struct cfs_path_walk walk;
	const char *walked = "";
	unsigned calls = 0;
	char path[64];

	cfs_path_walk_init(&walk, file);
	while (cfs_path_walk_step(c->on->meta, &walk, &walked) == -EAGAIN)
		;
	assert_string_equal(walked, "/d/v/f");
	assert_int_equal(cfs_meta_path(c->on->meta, fed_result(fed_lookup(c, snapshot, "f")), path,
				       sizeof(path)),
			 0);
	assert_string_equal(path, "/d/v/.snap/s/f");
	expect(fed_control(c, CFS_CONTROL_TRASH, root, "", 1000), 0);
	expect(fed_remove(c, root, "f", false), 0);
	assert_int_equal(cfs_meta_path(c->on->meta, file, path, sizeof(path)), 0);
	assert_string_equal(path, "/d/v/f (in the trash)");
	fed_volume(f, CFS_INO_ROOT, "w", 1);
	assert_int_equal(cfs_meta_junctions(f->shards[0].meta, 1, 1, assert_is_v, &calls), 2);
	assert_int_equal(calls, 1);
	fed_verify(f);
}

static int delete_key(struct cfs_tx *t, const struct cfs_key *k, const MDB_val *v)
{
	(void)v;
	return cfs_ms_db_del(t, k);
}

static void test_repair(void **state)
{
	static const enum cfs_key_type lost[] = { CFS_KEY_JUNCTION, CFS_KEY_ANCHOR };
	struct federation *f = *state;
	const uint64_t root = fed_volume(f, CFS_INO_ROOT, "v", 1);
	char path[64];

	for (size_t i = 0; i < CFS_ARRAY_SIZE(lost); i++) {
		struct fed_shard *s = &f->shards[i];

		assert_int_equal(cfs_ms_for_each(s->meta, lost[i], 1, delete_key), 0);
		assert_true(cfs_meta_check(s->meta, true, NULL, NULL) > 0);
		fed_crash(s, true);
		fed_run_ms(f, 4ull * FED_LEASE_MS);
		fed_verify(f);
		assert_int_equal(cfs_meta_path(f->shards[1].meta, root, path, sizeof(path)), 0);
		assert_int_equal(fed_resolve(f, path), root);
	}
}

static void test_message_format(void **state)
{
	static const uint8_t golden[] = { [0] = 1,  [8] = 2,   [16] = 3,  [24] = 4,
					  [32] = 5, [40] = 6,  [48] = 7,  [56] = 8,
					  [64] = 9, [72] = 10, [80] = 't' };
	const struct cfs_junction_msg msg = { .kind = CFS_JUNCTION_CREATE,
					      .shard = 2,
					      .life = 3,
					      .to_life = 4,
					      .id = 5,
					      .floor = 6,
					      .root = 7,
					      .dir = 8,
					      .request = 9,
					      .value = 10,
					      .tail = (const uint8_t *)"t",
					      .tail_len = 1 };
	struct federation *f = *state;
	uint8_t bytes[sizeof(golden)];

	assert_int_equal(cfs_junction_encode(&msg, bytes), sizeof(golden));
	assert_memory_equal(bytes, golden, sizeof(golden));
	/* No kind of message changes anything if it is short, or names nothing that exists. */
	assert_int_equal(f->shards[1].ref.life, msg.to_life);
	for (bytes[0] = 0; bytes[0] <= CFS_JUNCTION_RECALL; bytes[0]++)
		for (uint32_t len = 0; len <= sizeof(bytes); len++)
			cfs_shard_receive(f->shards[1].shard, bytes, len);
	fed_verify(f);
	assert_int_equal(cfs_meta_shard_volumes(f->shards[1].meta), 0);
}

static int set_up(void **state)
{
	*state = fed_new(3);
	return 0;
}

static int tear_down(void **state)
{
	fed_free(*state);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_junction_itself, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_ancestors, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_quota_races_create, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_shard_down, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_confinement, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_object_access, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_root_squash, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_paths, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_repair, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_message_format, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
