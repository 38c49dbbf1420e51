// SPDX-License-Identifier: MIT
/* parent.c - applies the records of the shard that has the junction: intents and their decisions. */
#include "server/meta/junction/junction_i.h"

static int junction_get(struct cfs_tx *t, uint64_t root, struct cfs_inode *ret_in)
{
	struct cfs_junction junction;
	const int rc = cfs_ms_get_pair(t, CFS_KEY_JUNCTION, cfs_shard_of(root), root, &junction,
				       sizeof(junction));

	return rc ? rc : cfs_ms_required(cfs_ms_inode_get(t, junction.ino, ret_in));
}

static int expect_no_junction(struct cfs_tx *t, uint64_t root)
{
	struct cfs_inode in;
	const int rc = junction_get(t, root, &in);

	return rc ? cfs_ms_optional(rc) : EEXIST;
}

/* ---- intents ---- */

static int intent_get(struct cfs_tx *t, const struct cfs_junction_msg *msg,
		      struct cfs_junction_intent *ret)
{
	return cfs_ms_get_pair(t, CFS_KEY_INTENT, msg->shard, msg->id, ret, sizeof(*ret));
}

static int begin(struct cfs_tx *t, const struct cfs_junction_msg *msg)
{
	const struct cfs_junction_intent intent = { .life = msg->life, .root = msg->root };
	const uint64_t id = cfs_max(cfs_meta_intent_horizon(t->m) + 1, msg->floor);
	const cfs_le64 reply = cfs_cpu_to_le64(id);
	struct cfs_shards_state *s = &t->m->st.shards;
	int rc = msg->request == CFS_JUNCTION_ADOPT ? expect_no_junction(t, msg->root) : 0;

	if (rc || s->retired)
		return rc ? rc : ESHUTDOWN;
	s->last_intent = id;
	s->intents++;
	memcpy(t->rep, &reply, sizeof(reply));
	t->rep_len = sizeof(reply);
	rc = cfs_ms_put_pair(t, CFS_KEY_INTENT, msg->shard, id, &intent, sizeof(intent), NULL);
	return rc ? rc : cfs_ms_shards_store(t);
}

static int end(struct cfs_tx *t, const struct cfs_junction_msg *msg)
{
	struct cfs_junction_intent intent;
	int rc = intent_get(t, msg, &intent);

	if (rc)
		return rc;
	t->m->st.shards.intents--;
	rc = cfs_ms_del_pair(t, CFS_KEY_INTENT, msg->shard, msg->id);
	return rc ? rc : cfs_ms_shards_store(t);
}

/* ---- decisions ---- */

static int may_publish(struct cfs_tx *t, const struct cfs_junction_msg *msg)
{
	if (!msg->root || cfs_shard_of(msg->root) != msg->shard)
		return CFS_E_PROTO;
	return expect_no_junction(t, msg->root);
}

/* The replies of MKNODE and of CONTROL both begin with the new directory's number. */
static int publish(struct cfs_tx *t, const struct cfs_junction_msg *msg)
{
	int rc = cfs_ms_junction_add(t, msg->root, msg->life, cfs_get_le64(t->rep));

	if (!rc) /* a rename in the same entry must see it */
		rc = cfs_ms_totals_flush(t);
	return rc ? rc : cfs_ms_required(end(t, msg));
}

/* If the plan has changed, the request is applied without the intent, which is then aborted. */
int cfs_ms_op_decide(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_junction_intent intent;
	struct cfs_junction_plan plan;
	struct cfs_junction_msg msg;
	bool commits;
	int rc;

	if (!cfs_junction_decode(body, len, &msg))
		return CFS_E_PROTO;
	rc = cfs_ms_junction_plan(t, (uint16_t)msg.request, msg.tail, msg.tail_len, &plan);
	if (!rc)
		rc = intent_get(t, &msg, &intent);
	if (!rc && plan.kind == CFS_JUNCTION_CREATE)
		rc = may_publish(t, &msg);
	if (rc < 0 || rc == CFS_E_PROTO)
		return rc;
	commits = !rc && plan.digest == msg.value;
	t->remote_root = commits ? msg.root : 0;
	t->remote_owner = commits && t->m->st.level >= CFS_LEVEL_5 ? msg.dir : 0;
	rc = cfs_op_of((uint16_t)msg.request)->apply(t, msg.tail, msg.tail_len);
	t->remote_root = t->remote_owner = 0;
	if (rc || !commits)
		return rc;
	if (plan.kind == CFS_JUNCTION_CREATE)
		return publish(t, &msg);
	intent.removed = true;
	return cfs_ms_put_pair(t, CFS_KEY_INTENT, msg.shard, msg.id, &intent, sizeof(intent), NULL);
}

/* ---- reconciliation ---- */

static int attach(struct cfs_tx *t, const struct cfs_junction_msg *msg)
{
	const struct cfs_volume_call call = { .ino = msg->dir,
					      .args.new_volume.is_private = !msg->root,
					      .args.new_volume.umask = msg->root ? 022 : 077,
					      .name = (const char *)msg->tail,
					      .name_len = msg->tail_len };
	struct cfs_junction_intent intent;
	int rc = intent_get(t, msg, &intent);

	if (!rc)
		rc = cfs_ms_may_attach(t, call.ino, call.name, call.name_len);
	if (!rc && msg->root)
		rc = may_publish(t, msg);
	if (rc)
		return rc;
	t->remote_root = msg->root;
	rc = cfs_ms_mkdir(t, &call);
	t->remote_root = 0;
	return rc || !msg->root ? rc : publish(t, msg);
}

static int mark(struct cfs_tx *t, const struct cfs_junction_msg *msg)
{
	struct cfs_inode in;
	int rc = junction_get(t, msg->root, &in);

	if (rc || !msg->value == !(in.flags & CFS_IF_DANGLING))
		return rc;
	in.flags ^= CFS_IF_DANGLING;
	t->m->st.shards.dangling += (uint64_t)(msg->value ? 1 : -1);
	cfs_ms_inode_touch(t, &in);
	rc = cfs_ms_inode_put(t, &in);
	return rc ? rc : cfs_ms_shards_store(t);
}

static int dispatch(struct cfs_tx *t, const struct cfs_junction_msg *msg)
{
	switch (msg->kind) {
	case CFS_JUNCTION_BEGIN:
		return begin(t, msg);
	case CFS_JUNCTION_END:
		return end(t, msg);
	case CFS_JUNCTION_ATTACH:
		return attach(t, msg);
	case CFS_JUNCTION_MARK:
		return mark(t, msg);
	case CFS_JUNCTION_TRANSIT:
		return cfs_ms_transit_step(t, msg);
	default:
		return CFS_E_PROTO;
	}
}

int cfs_ms_op_junction(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_junction_msg msg;
	int rc = cfs_junction_decode(body, len, &msg) ? cfs_ms_volumes_ready(t) : CFS_E_PROTO;

	if (!rc)
		rc = dispatch(t, &msg);
	if (!rc)
		cfs_ms_note_change(t);
	return rc;
}

/* ---- footprints ---- */

static int touch_entry(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
		       struct cfs_footprint *fp)
{
	const int rc = cfs_ms_dent_name_check(name, len);

	if (rc)
		return rc;
	memcpy(fp->name.bytes, name, len);
	cfs_ms_fp_name_key(t, fp, dir, name, len);
	cfs_ms_fp_break_name(fp, dir, fp->name.bytes, len);
	return 0;
}

static int touch_junction(struct cfs_tx *t, uint64_t root, struct cfs_footprint *fp)
{
	struct cfs_dirsum sum;
	struct cfs_tail name;
	struct cfs_inode in;
	int rc = junction_get(t, root, &in);

	if (!rc)
		rc = cfs_ms_dirsum_get(t, in.ino, &sum, &name);
	if (rc)
		return rc;
	cfs_ms_fp_key(fp, in.ino, 0, true);
	cfs_ms_fp_break_inode(fp, &in, CFS_BRK_ATTR, CFS_LEASE_NONE);
	return touch_entry(t, in.parent, name.bytes, name.len, fp);
}

int cfs_ms_fp_junction(struct cfs_tx *t, const uint8_t *body, uint32_t len,
		       struct cfs_footprint *fp)
{
	struct cfs_junction_msg msg;
	int rc;

	if (!cfs_junction_decode(body, len, &msg))
		return CFS_E_PROTO;
	if (msg.kind != CFS_JUNCTION_ATTACH)
		return msg.kind == CFS_JUNCTION_MARK ? touch_junction(t, msg.root, fp) : 0;
	rc = touch_entry(t, msg.dir, (const char *)msg.tail, msg.tail_len, fp);
	return rc ? rc : cfs_ms_pin_ancestors(t, msg.dir, fp);
}
