// SPDX-License-Identifier: MIT
/*
 * space.c - who may use the cluster's free space. Runs on the shard's thread.
 *
 *   pool      = free space - what is kept for deletions - fallocate reservations   (df shows this)
 *   available = pool - space grants - recent commits that free space may not show yet
 *
 * Reservations are replicated state. Grants live only in the leader: clients report them with
 * every heartbeat, and to a new leader in RECLAIM. Data that is on its way counts twice, as used
 * space and as grant, so a shortage of `available` alone makes a request wait and not fail.
 */
#include "placement/map.h"
#include "server/meta/file.h"
#include "server/leader/admit/access.h"
#include "server/meta/staged.h"

#include <linux/falloc.h>
#include <stdckdint.h>

#define SHARE_MAX (128 * CFS_MIB) /* of one session's unused grant */
#define SHARE_MIN (256ull << 10) /* below this, writers ask for each write */
#define SHARE_DIVISOR 4u /* all unused grants together take this part of the pool */
#define GRANT_MAX (1ull << 43) /* of one session; keeps the sum from overflowing */
#define REPORT_LAG_NS (1250 * CFS_NSEC_PER_MSEC) /* other servers report once a second */
#define TIER_WAIT_NS (900 * CFS_NSEC_PER_SEC)
#define RECALL_NS CFS_NSEC_PER_SEC /* shares stay 0 for this long after a shortage */
#define SHARD_NEWS_NS (1500 * CFS_NSEC_PER_MSEC)
#define LIMIT_EVERY_NS (20 * CFS_NSEC_PER_MSEC)
#define COVERED_PART 64u /* of the state's limit is left to data that clients have accepted */
#define RANGE_BYTES_MAX (CFS_RESERVE_INODES * 8192ull) /* of state, if each is a long symlink */

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

static uint64_t set_aside(const struct cfs_shard *s)
{
	return shard_space_kept(s) + cfs_meta_reserved(s->p.meta) + s->space.budget.others_reserved;
}

uint64_t space_pool_of(const struct cfs_shard *s, uint64_t free_bytes)
{
	return minus(free_bytes, set_aside(s));
}

uint64_t space_pool(const struct cfs_shard *s)
{
	return s->state_full ? 0 : space_pool_of(s, s->space_free);
}

bool cfs_shard_state_is_full(uint64_t used_bytes, uint64_t limit_bytes)
{
	return used_bytes >= limit_bytes - limit_bytes / COVERED_PART;
}

void space_sample_state(struct cfs_shard *s)
{
	struct shard_space *sp = &s->space;

	if (!sp->state_ns || s->space_ns == s->now_ns ||
	    s->now_ns - sp->state_ns >= LIMIT_EVERY_NS) {
		sp->state_ns = s->now_ns;
		sp->state_dir_full = !cfs_meta_room(s->p.meta);
		sp->state_limit = s->p.state_limit ? s->p.state_limit(s->p.arg) : UINT64_MAX;
	}
	sp->state_used = cfs_meta_size(s->p.meta).used_bytes + s->op_bytes;
	s->state_full =
		sp->state_dir_full || cfs_shard_state_is_full(sp->state_used, sp->state_limit);
}

static uint64_t state_headroom(const struct cfs_shard *s)
{
	return s->space.state_dir_full ? 0 : minus(s->space.state_limit, s->space.state_used);
}

static void age_commits(struct cfs_shard *s)
{
	struct shard_space *sp = &s->space;
	uint64_t age_ns = s->now_ns - sp->window_ns;

	if (sp->budget.stale)
		sp->window_ns = s->now_ns;
	if (age_ns < REPORT_LAG_NS || sp->budget.stale)
		return;
	sp->windows[1] = age_ns < 2 * REPORT_LAG_NS ? sp->windows[0] : 0;
	sp->windows[0] = 0;
	sp->window_ns = s->now_ns;
}

void space_sampled(struct cfs_shard *s)
{
	age_commits(s);
	s->space.unseen = s->space.remote || s->space.budget.limited ?
				  s->space.windows[0] + s->space.windows[1] :
				  0;
}

static uint64_t promised(const struct cfs_shard *s)
{
	return s->space.granted + s->space.reserving;
}

/*
 * What data can cost the pool: objects may fill only half of a small segment, and all replicas may
 * go to the fullest servers. This limits dirty data on a nearly full cluster, not its capacity.
 */
static uint64_t worst_case(const struct cfs_shard *s, uint64_t bytes)
{
	return bytes * 2 * (s->space.remote ? s->space.replicas : 1);
}

/* What this shard may promise of the pool. */
static uint64_t own_pool(const struct cfs_shard *s)
{
	const struct cfs_budget *budget = &s->space.budget;

	return cfs_min(space_pool(s), budget->limited ?
					      minus(budget->limit, cfs_meta_reserved(s->p.meta)) :
					      UINT64_MAX);
}

static uint64_t committed(const struct cfs_shard *s)
{
	return s->space.reserving + worst_case(s, s->space.granted + s->space.unseen);
}

static uint64_t available(const struct cfs_shard *s)
{
	return minus(own_pool(s), committed(s));
}

static void note_wanted(struct cfs_shard *s, uint64_t bytes)
{
	struct shard_space *sp = &s->space;

	if (bytes <= space_pool(s) &&
	    (bytes >= sp->wanted || s->now_ns > sp->wanted_ns + RECALL_NS)) {
		sp->wanted = bytes;
		sp->wanted_ns = s->now_ns;
	}
}

/* Is `need` available? The cached sample of free space may say yes, only a new one no. */
static bool have(struct cfs_shard *s, uint64_t need)
{
	shard_space(s);
	if (available(s) >= need)
		return true;
	s->space_ns = 0;
	shard_space(s);
	return available(s) >= need;
}

/* A slow link may carry many blobs for minutes before the first one frees any flash. */
static bool waits_for_tier(struct cfs_shard *s, struct shard_sess *sess, uint64_t wait_ns)
{
	if (!sess->space_wait.since_ns || s->now_ns - sess->space_wait.moved_ns > 2 * wait_ns)
		sess->tier_wait_ns = s->now_ns;
	return s->p.tier_is_evicting && s->now_ns - sess->tier_wait_ns < TIER_WAIT_NS &&
	       s->p.tier_is_evicting(s->p.arg);
}

/* No target has reported yet, so nothing says that the cluster is full. */
static bool awaits_reports(const struct cfs_shard *s)
{
	return s->space.remote && !s->space_total;
}

/* A request finds too little space. True if it should be repeated, which a full cluster limits. */
static bool worth_waiting(struct cfs_shard *s, struct shard_sess *sess, uint64_t need,
			  bool only_promised)
{
	/* idle clients return their grants with the next heartbeat */
	uint64_t wait_ns = cfs_max(SHARD_ROOM_WAIT_MS * CFS_NSEC_PER_MSEC, s->lease_ns / 2);
	const struct cfs_patience *waited = &sess->space_wait;
	/* another shard may have freed space just before this request */
	const bool early = s->space.budget.limited &&
			   (!waited->since_ns || s->now_ns < waited->since_ns + SHARD_NEWS_NS ||
			    s->now_ns > waited->moved_ns + 2 * wait_ns);

	if (awaits_reports(s) && !s->state_full)
		return true;
	/* Trash expires only until the shortage ends, which would not satisfy a larger request. */
	if ((!only_promised ||
	     (waited->since_ns && s->now_ns > waited->since_ns + SHARD_NEWS_NS)) &&
	    need <= s->space_total / SPACE_SHORT_PART)
		cfs_shard_space_is_awaited(s);
	/* A larger budget may be on its way, which needs no eviction. */
	if (s->state_full ||
	    (!(early && only_promised) && !cfs_shard_room_coming(s) && !only_promised && !early)) {
		sess->space_wait = (struct cfs_patience){ 0 };
		return false;
	}
	s->space.recall_until_ns = s->now_ns + RECALL_NS;
	if (waits_for_tier(s, sess, wait_ns) && waited->since_ns &&
	    s->now_ns - waited->since_ns > wait_ns) {
		sess->space_wait = (struct cfs_patience){ s->now_ns - wait_ns, s->now_ns };
		return true;
	}
	if (s->space.freed_ns > sess->space_wait.moved_ns)
		cfs_patience_moved(&sess->space_wait, s->space.freed_ns);
	if (cfs_patience(&sess->space_wait, s->now_ns, wait_ns))
		return true;
	if (s->space.budget.limited) /* the next request waits for news again */
		sess->space_wait = (struct cfs_patience){ 0 };
	return false;
}

/* ---- budget.h ---- */
void cfs_shard_set_budget(struct cfs_shard *s, const struct cfs_budget *budget)
{
	s->space.budget = *budget;
}

struct cfs_claim cfs_shard_claim(struct cfs_shard *s)
{
	const uint64_t reserved = cfs_meta_reserved(s->p.meta);

	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	if (s->space.unseen)
		shard_space(s);
	return (struct cfs_claim){ .claimed = reserved + committed(s),
				   .reserved = reserved,
				   .wanted = s->now_ns < s->space.wanted_ns + RECALL_NS ?
						     s->space.wanted :
						     0,
				   .limit = s->space.budget.limit };
}

bool cfs_shard_give_way(struct cfs_shard *s)
{
	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	s->space.recall_until_ns = s->now_ns + RECALL_NS;
	return cfs_shard_room_coming(s);
}

/* The trash does not expire early while dead objects wait for a target, so its return ends that. */
static void follow_targets(struct cfs_shard *s, const struct cfs_map *map)
{
	uint32_t n_up = 0;

	for (uint32_t i = 0; i < map->n_targets; i++)
		n_up += map->targets[i].up;
	if (n_up > s->space.n_up && s->dead_again_ns)
		s->dead_again_ns = s->now_ns;
	s->space.n_up = n_up;
}

void cfs_shard_set_map(struct cfs_shard *s, struct cfs_map *map)
{
	late_follow_map(s, map);
	follow_targets(s, map);
	s->map_epoch = map->epoch;
	s->space.replicas = cfs_map_replicas(map);
	s->space.remote = map->n_nodes > 1;
}

/* ---- grants ---- */
void space_set_grant(struct cfs_shard *s, struct shard_sess *sess, uint64_t bytes)
{
	bytes = cfs_min(bytes, GRANT_MAX);
	s->space.granted += bytes - sess->granted;
	sess->granted = bytes;
}

static uint64_t share(const struct cfs_shard *s)
{
	uint64_t bytes =
		cfs_min(own_pool(s) / worst_case(s, SHARE_DIVISOR) / s->sessions.n, SHARE_MAX);

	return bytes < SHARE_MIN || s->now_ns < s->space.recall_until_ns ? 0 : bytes;
}

struct cfs_grant_rep space_grant(struct cfs_shard *s, struct shard_sess *sess,
				 const struct cfs_grant_req *req)
{
	uint64_t unused = cfs_min(cfs_le64_to_cpu(req->unused), GRANT_MAX), more = 0;
	uint64_t need = minus(cfs_min(cfs_le64_to_cpu(req->need), GRANT_MAX), unused);
	enum cfs_grant_verdict verdict = CFS_GRANT_OK;

	space_set_grant(s, sess, cfs_min(cfs_le64_to_cpu(req->used), GRANT_MAX) + unused);
	if (s->grace) /* not every grant of the previous leader is known yet */
		verdict = CFS_GRANT_LATER;
	else if (!have(s, worst_case(s, need)))
		verdict = worth_waiting(s, sess, 1, space_pool(s) >= worst_case(s, need + unused)) ?
				  CFS_GRANT_LATER :
				  CFS_GRANT_FULL;
	else if (need)
		sess->space_wait = (struct cfs_patience){ 0 };
	if (verdict != CFS_GRANT_OK)
		note_wanted(s, worst_case(s, need));
	if (!s->grace)
		more = cfs_min(cfs_max(need, minus(share(s), unused)),
			       available(s) / worst_case(s, 1));
	space_set_grant(s, sess, sess->granted + more);
	return (struct cfs_grant_rep){ .more = cfs_cpu_to_le64(more),
				       .share = cfs_cpu_to_le64(share(s)),
				       .verdict = cfs_cpu_to_le32(verdict) };
}

/* ---- requests that take space ---- */
static uint32_t shortage(struct cfs_shard *s, const struct shard_op *op, bool only_promised)
{
	return worth_waiting(s, op->sess, 1, only_promised) ? CFS_E_GRACE : ENOSPC;
}

static bool is_reserved(struct cfs_shard *s, const struct shard_commit *c)
{
	uint64_t ino = cfs_le64_to_cpu(c->item.ino), base = 0;
	struct cfs_attr attr;

	if (c->item.inline_len || cfs_meta_getattr(s->p.meta, ino, &attr))
		return false;
	if (cfs_le32_to_cpu(c->item.flags) & CFS_CI_APPEND)
		base = cfs_le64_to_cpu(attr.size);
	for (uint32_t i = 0; i < cfs_le32_to_cpu(c->item.n_extents); i++) {
		struct cfs_meta_usage use;
		struct cfs_extent e;
		uint64_t off;

		cfs_copy_elem(&e, c->extents, i);
		if (ckd_add(&off, base, cfs_le64_to_cpu(e.file_off)))
			return false;
		use = cfs_meta_usage(s->p.meta, ino, off, cfs_le32_to_cpu(e.len));
		if (use.reserved < cfs_le32_to_cpu(e.len))
			return false;
	}
	return true;
}

/* Staged objects take their space later, so there must be no doubt that all of them will get it. */
static bool cannot_stage(struct cfs_shard *s, const struct shard_op *op)
{
	struct shard_commit c;

	if (have(s, worst_case(s, (uint64_t)CFS_META_STAGED_MAX * CFS_STAGE_MAX)))
		return false;
	for (commit_first(&c, op); commit_next(&c);)
		if (cfs_le32_to_cpu(c.item.flags) & CFS_CI_STAGE)
			return true;
	return false;
}

/* The objects are stored already. Those that nothing covers must not have taken promised space. */
static uint32_t admit_commit(struct cfs_shard *s, const struct shard_op *op)
{
	struct shard_commit c;

	if (have(s, 1) || (!s->state_full && s->space_free >= set_aside(s) + promised(s)))
		return 0;
	for (commit_first(&c, op); commit_next(&c);) {
		if (!c.item.inline_len && !c.item.n_extents)
			continue;
		if (!state_headroom(s) ||
		    !(cfs_le32_to_cpu(c.item.flags) & CFS_CI_COVERED || is_reserved(s, &c)))
			return shortage(s, op, s->space_free >= set_aside(s));
	}
	return 0;
}

static uint32_t admit_fallocate(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_fallocate_req req;
	struct cfs_meta_usage use;
	uint64_t need;

	if (op->len != sizeof(req)) /* its footprint refuses it */
		return 0;
	memcpy(&req, op->body, sizeof(req));
	if (cfs_le32_to_cpu(req.mode) & ~(uint32_t)(FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE))
		return 0;
	if (s->state_full)
		return ENOSPC;
	need = cfs_le64_to_cpu(req.len);
	if (!have(s, need)) {
		use = cfs_meta_usage(s->p.meta, cfs_le64_to_cpu(req.ino), cfs_le64_to_cpu(req.off),
				     need);
		need -= use.reserved + use.written;
	}
	if (need > s->space_total && !awaits_reports(s))
		return ENOSPC;
	if (available(s) < need) {
		note_wanted(s, need);
		return worth_waiting(s, op->sess, need, space_pool(s) >= need) ? CFS_E_GRACE :
										 ENOSPC;
	}
	s->space.wanted = 0;
	op->sess->space_wait = (struct cfs_patience){ 0 };
	op->fallocate_bytes = need;
	s->space.reserving += need;
	return 0;
}

static bool sets_xattr(const struct shard_op *op)
{
	struct cfs_setxattr_req req;

	if (op->len < sizeof(req)) /* its footprint refuses it */
		return false;
	memcpy(&req, op->body, sizeof(req));
	return !(cfs_le32_to_cpu(req.flags) & CFS_XATTR_REMOVE);
}

static struct cfs_volume_req control_of(const struct shard_op *op)
{
	struct cfs_volume_req req = { .action = 0 };

	if (op->opcode == CFS_OP_CONTROL && op->len >= sizeof(req))
		memcpy(&req, op->body, sizeof(req));
	return req;
}

static bool receives_page(const struct cfs_volume_req *req)
{
	return cfs_le32_to_cpu(req->action) == CFS_CONTROL_MIRROR &&
	       cfs_le64_to_cpu(req->args.mirror.verb) == CFS_MIRROR_RECEIVE;
}

/* A mirror's agent has a grant for the data of its pages. */
static bool adds_inodes(const struct shard_op *op)
{
	const struct cfs_volume_req req = control_of(op);

	return cfs_le32_to_cpu(req.action) == CFS_CONTROL_CLONE || receives_page(&req);
}

uint32_t space_admit(struct cfs_shard *s, struct shard_op *op)
{
	if (!s->p.space)
		return 0;
	space_op_done(s, op); /* it starts again after waiting for a key */
	shard_space(s);
	switch (op->opcode) {
	case CFS_OP_RESERVE:
		/* Intents cannot be refused. Without a range the client creates synchronously. */
		if (state_headroom(s) < cfs_min(RANGE_BYTES_MAX, s->space.state_limit / 2))
			return ENOSPC;
		__attribute__((fallthrough));
	case CFS_OP_MKNODE:
		return s->state_full || s->space_free < set_aside(s) ? shortage(s, op, false) : 0;
	case CFS_OP_COMMIT:
		return cannot_stage(s, op) ? EMSGSIZE : admit_commit(s, op);
	case CFS_OP_FALLOCATE:
		return admit_fallocate(s, op);
	case CFS_OP_LINK:
	case CFS_OP_COPY:
		return s->state_full ? ENOSPC : 0;
	case CFS_OP_CONTROL:
		return s->state_full && adds_inodes(op) ? ENOSPC : 0;
	case CFS_OP_SETXATTR:
		return s->state_full && sets_xattr(op) ? ENOSPC : 0;
	default:
		return 0;
	}
}

static uint64_t commit_bytes(const struct shard_op *op)
{
	struct shard_commit c;
	struct cfs_extent e;
	uint64_t bytes = 0;

	for (commit_first(&c, op); commit_next(&c);) {
		bytes += cfs_le32_to_cpu(c.item.inline_len) + CFS_ALLOC_BLOCK;
		for (uint32_t i = 0; i < cfs_le32_to_cpu(c.item.n_extents); i++) {
			cfs_copy_elem(&e, c.extents, i);
			bytes += cfs_min(cfs_le32_to_cpu(e.len), CFS_OBJECT_MAX);
		}
	}
	return bytes;
}

void space_committed(struct cfs_shard *s, const struct shard_op *op)
{
	const struct cfs_volume_req req = control_of(op);
	uint64_t bytes = op->opcode == CFS_OP_COMMIT ? commit_bytes(op) : 0;

	if (receives_page(&req))
		bytes = op->len + cfs_min(cfs_le64_to_cpu(req.args.mirror.receive.data_bytes),
					  (uint64_t)CFS_PAGE_DATA_MAX);
	age_commits(s);
	s->space.windows[0] += bytes;
	s->space.unseen += bytes;
	if (bytes && op->sess) /* these count twice only until the targets report them */
		cfs_patience_moved(&op->sess->space_wait, s->now_ns);
}

void space_op_done(struct cfs_shard *s, struct shard_op *op)
{
	if (op->opcode != CFS_OP_FALLOCATE)
		return;
	s->space.reserving -= op->fallocate_bytes;
	op->fallocate_bytes = 0;
}
