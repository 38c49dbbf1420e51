// SPDX-License-Identifier: MIT
/*
 * schedule.c - the rules by which the leader takes and expires snapshots.
 *
 * From format level 3 on they run on elapsed time. The wall clock only stretches or shortens an
 * interval by a tenth, which aligns the snapshots with its multiples, and never hastens an expiry.
 */
#include "server/meta/volume/volume_i.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#define SECONDS_MAX (3660ull * 86400)
#define ALIGN_DIVISOR 10u

/* The name depends only on the rule, so that the footprint and the record agree on it. */
static uint32_t make_name(char name[CFS_NAME_MAX], uint64_t seconds, uint64_t due_s)
{
	static const struct {
		uint32_t seconds;
		char letter;
	} units[] = { { 86400, 'd' }, { 3600, 'h' }, { 60, 'm' }, { 1, 's' } };
	const time_t due = (time_t)due_s;
	struct tm tm = { 0 };
	unsigned unit = 0;

	while (seconds % units[unit].seconds)
		unit++;
	gmtime_r(&due, &tm);
	return (uint32_t)snprintf(name, CFS_NAME_MAX,
				  "auto-%" PRIu64 "%c-%04d%02d%02dT%02d%02d%02dZ",
				  seconds / units[unit].seconds, units[unit].letter,
				  tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday, tm.tm_hour,
				  tm.tm_min, tm.tm_sec);
}

int cfs_ms_schedule_decode(const MDB_val *v, struct cfs_schedule *ret)
{
	*ret = (struct cfs_schedule){ 0 };
	return cfs_ms_words_decode(
		v, ret, v->mv_size < sizeof(*ret) ? CFS_SCHEDULE_LEVEL_2_BYTES : sizeof(*ret),
		NULL);
}

int cfs_ms_schedule_get(struct cfs_tx *t, struct cfs_schedule_state *s)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_SCHEDULE, s->dir, s->seconds);
	rc = cfs_ms_db_get(t, &k, &v);
	s->rule = (struct cfs_schedule){ 0 };
	return rc ? rc : cfs_ms_schedule_decode(&v, &s->rule);
}

static int rule_put(struct cfs_tx *t, const struct cfs_schedule_state *s)
{
	return cfs_ms_put_pair(t, CFS_KEY_SCHEDULE, s->dir, s->seconds, &s->rule,
			       cfs_ms_level_3(t) ? sizeof(s->rule) : CFS_SCHEDULE_LEVEL_2_BYTES,
			       NULL);
}

/* A rule from before format level 3 belongs to the directory's owner. */
struct cfs_taker cfs_ms_schedule_taker(struct cfs_tx *t, const struct cfs_schedule_state *s)
{
	struct cfs_taker taker = { .admin = s->rule.author == CFS_AUTHOR_ADMIN,
				   .managed = true,
				   .uid = (uint32_t)s->rule.uid };
	struct cfs_inode dir;

	if (s->rule.author == CFS_AUTHOR_UNKNOWN && !cfs_ms_inode_get(t, s->dir, &dir)) {
		taker.uid = dir.uid;
		taker.admin = !dir.uid;
	}
	return taker;
}

/* ---- taking ---- */

static int decode(struct cfs_tx *t, const uint8_t *body, uint32_t len,
		  struct cfs_schedule_state *ret, struct cfs_entry_name *ret_name)
{
	struct cfs_scheduled req;
	int rc = cfs_ms_req_fixed(body, len, &req, sizeof(req));

	if (rc)
		return rc;
	ret->dir = cfs_le64_to_cpu(req.dir);
	ret->seconds = cfs_le64_to_cpu(req.seconds);
	rc = cfs_ms_schedule_get(t, ret);
	if (rc)
		return rc;
	ret_name->len =
		make_name(ret_name->bytes, ret->seconds, (uint32_t)cfs_le64_to_cpu(req.due_s));
	return cfs_ms_level_3(t) ? cfs_ms_snapdir_free_name(t, ret->dir, ret_name) : 0;
}

static int find_obstacle(struct cfs_tx *t, const struct cfs_schedule_state *s,
			 struct cfs_inode *ret_dir)
{
	const struct cfs_taker taker = cfs_ms_schedule_taker(t, s);

	return cfs_ms_snapdir_may_take(t, s->dir, &taker, ret_dir);
}

int cfs_ms_scheduled_taker(struct cfs_tx *t, const uint8_t *body, uint32_t len, uint64_t *ret_dir,
			   struct cfs_taker *ret_taker)
{
	struct cfs_schedule_state s;
	struct cfs_entry_name name;
	const int rc = decode(t, body, len, &s, &name);

	if (rc)
		return rc;
	*ret_dir = s.dir;
	*ret_taker = cfs_ms_schedule_taker(t, &s);
	return 0;
}

/* A rule that is bound to fail pauses no writer. */
int cfs_ms_fp_scheduled(struct cfs_tx *t, const uint8_t *body, uint32_t len,
			struct cfs_footprint *fp)
{
	struct cfs_schedule_state s;
	struct cfs_inode dir;
	int rc = decode(t, body, len, &s, &fp->name);

	if (!rc)
		rc = find_obstacle(t, &s, &dir);
	return rc ? rc : cfs_ms_snapdir_footprint(t, s.dir, fp->name.bytes, fp->name.len, true, fp);
}

static void plan_next(const struct cfs_tx *t, struct cfs_schedule_state *s)
{
	const uint64_t interval = s->seconds * CFS_NSEC_PER_SEC, leeway = interval / ALIGN_DIVISOR;
	const uint64_t now = cfs_ms_elapsed_ns(t);
	struct cfs_schedule *rule = &s->rule;
	uint64_t wait = interval - cfs_ts_ns(t->now) % interval;

	if (rule->last_ns) {
		wait += wait < interval / 2 ? interval : 0;
		wait = cfs_min(cfs_max(wait, interval - leeway), interval + leeway);
	}
	rule->last_ns = cfs_ts_ns(t->now);
	rule->expiry_ns = rule->ran_ns ? rule->ran_ns + interval : now;
	rule->ran_ns = now;
	rule->due_ns = now + wait;
}

int cfs_ms_op_scheduled(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_schedule_state s;
	struct cfs_entry_name name;
	struct cfs_taker taker;
	struct cfs_inode dir;
	uint64_t epoch, slot;
	int rc = decode(t, body, len, &s, &name);

	if (rc || cfs_ms_elapsed_ns(t) < s.rule.due_ns)
		return rc ? rc : EALREADY;
	taker = cfs_ms_schedule_taker(t, &s);
	rc = cfs_ms_snapdir_find(t, s.dir, name.bytes, name.len, &epoch, &slot);
	if (rc == ENOENT && cfs_ms_is_orphaned(t, s.dir)) {
		s.rule.keep -= s.rule.keep != 0; /* the others expire as if it had been taken */
		rc = 0;
	} else if (rc == ENOENT) {
		rc = find_obstacle(t, &s, &dir);
		if (!rc)
			rc = cfs_ms_snapdir_take(t, &dir, name.bytes, name.len, s.seconds, &taker,
						 &epoch);
		if (!rc && cfs_ms_covers(t, &dir))
			rc = cfs_ms_cover_begin(t, epoch);
	}
	if (rc)
		return rc;
	cfs_ms_note_change(t);
	plan_next(t, &s);
	return rule_put(t, &s);
}

/* ---- setting ---- */

static int count_rules(struct cfs_tx *t, uint64_t dir, uint32_t *ret_count)
{
	MDB_val v;
	int rc;

	*ret_count = 0;
	for (uint64_t seconds = 0; !(rc = cfs_ms_next_pair(t, CFS_KEY_SCHEDULE, dir, &seconds, &v));
	     seconds++)
		++*ret_count;
	return cfs_ms_optional(rc);
}

static int may_add_rule(struct cfs_tx *t, uint64_t dir, const struct cfs_taker *taker)
{
	uint32_t rules;
	const int rc = count_rules(t, dir, &rules);

	if (rc || rules >= CFS_DIR_SCHEDULES_MAX ||
	    cfs_ms_volumes(t)->schedules >= cfs_schedules_max(t->m->st.level))
		return rc ? rc : EMLINK;
	if (taker->admin || rules)
		return 0;
	return cfs_ms_owned_below(t, CFS_OWNED_SCHEDULED_DIR, taker->uid,
				  CFS_USER_SCHEDULED_DIRS_MAX);
}

static int set_rule(struct cfs_tx *t, const struct cfs_inode *dir, const struct cfs_taker *caller,
		    const struct cfs_taker *taker, struct cfs_schedule_state *s, bool is_new)
{
	int rc = cfs_ms_taker_allowed(t, dir, caller);

	if (!rc && is_new)
		rc = may_add_rule(t, dir->ino, caller);
	if (rc)
		return rc;
	cfs_ms_volumes(t)->schedules += is_new;
	s->rule.author = taker->admin ? CFS_AUTHOR_ADMIN : CFS_AUTHOR_USER;
	s->rule.uid = taker->admin ? 0 : taker->uid;
	s->rule.expiry_ns = cfs_ms_elapsed_ns(t);
	rc = rule_put(t, s);
	if (rc || taker->admin)
		return rc;
	return cfs_ms_owned_add(t, CFS_OWNED_SCHEDULED_DIR, taker->uid, dir->ino);
}

int cfs_ms_control_schedule(struct cfs_tx *t, const struct cfs_volume_call *call,
			    struct cfs_inode *dir, union cfs_control_rep *rep)
{
	const struct cfs_schedule_args *args = &call->args.schedule;
	const struct cfs_taker taker = { .admin = call->caller.admin, .uid = call->caller.uid };
	const struct cfs_taker user = { .uid = (uint32_t)args->uid };
	struct cfs_schedule_state s = { .dir = dir->ino, .seconds = args->interval_s };
	int rc;

	(void)rep;
	if (!call->caller.privileged && call->caller.uid != dir->uid)
		return EPERM;
	if (!args->interval_s || args->interval_s > SECONDS_MAX ||
	    args->keep >= CFS_DIR_SNAPSHOTS_MAX)
		return EINVAL;
	rc = cfs_ms_schedule_get(t, &s);
	if (rc < 0 || (rc && !args->keep))
		return rc;
	if (s.rule.author == CFS_AUTHOR_ADMIN && !taker.admin)
		return EPERM;
	s.rule.keep = args->keep;
	if (args->keep)
		return set_rule(t, dir, &taker, taker.admin && args->as_user ? &user : &taker, &s,
				rc == ENOENT);
	cfs_ms_volumes(t)->schedules--;
	return cfs_ms_del_pair(t, CFS_KEY_SCHEDULE, s.dir, s.seconds);
}

int cfs_ms_schedules_drop(struct cfs_tx *t, uint64_t dir)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);
	uint64_t seconds = 0;
	MDB_val v;
	int rc = 0;

	while (!rc && s->schedules &&
	       !(rc = cfs_ms_next_pair(t, CFS_KEY_SCHEDULE, dir, &seconds, &v))) {
		s->schedules--;
		rc = cfs_ms_del_pair(t, CFS_KEY_SCHEDULE, dir, seconds);
	}
	return cfs_ms_optional(rc);
}

/* ---- for the leader ---- */

bool cfs_meta_next_schedule(struct cfs_meta *m, struct cfs_schedule_state *s)
{
	struct cfs_tx *t;
	struct cfs_key k;
	MDB_val key, v;

	cfs_key_u64x2(&k, CFS_KEY_SCHEDULE, s->dir, s->seconds);
	if (cfs_ms_state_rd(m, &t) || cfs_ms_db_seek(t, &k, 1, &key, &v) || key.mv_size != k.len ||
	    cfs_ms_schedule_decode(&v, &s->rule))
		return false;
	s->dir = cfs_key_get_u64(key.mv_data, 1);
	s->seconds = cfs_key_get_u64(key.mv_data, CFS_KEY_ID_LEN);
	return s->seconds;
}

/*
 * A rule without elapsed times runs once in each interval of the wall clock. If its last run seems
 * to be in the future, the snapshot's name tells whether this interval has one.
 */
bool cfs_meta_schedule_due(struct cfs_meta *m, const struct cfs_schedule_state *s, uint64_t wall_ns,
			   uint64_t elapsed_ns, uint64_t *ret_due_s, uint64_t *ret_late_ns)
{
	const uint64_t interval = s->seconds * CFS_NSEC_PER_SEC, now = wall_ns / interval;
	const uint64_t last = s->rule.last_ns / interval;
	char name[CFS_NAME_MAX];
	uint64_t epoch, slot;
	struct cfs_tx *t;

	*ret_due_s = wall_ns / CFS_NSEC_PER_SEC;
	if (s->rule.due_ns || (!s->rule.last_ns && s->rule.expiry_ns)) {
		const uint64_t due_ns = s->rule.due_ns ? s->rule.due_ns : s->rule.expiry_ns;

		*ret_late_ns = elapsed_ns - due_ns;
		return elapsed_ns >= due_ns;
	}
	*ret_late_ns = s->rule.last_ns && last < now ? wall_ns - (last + 1) * interval : 0;
	if (last <= now)
		return !s->rule.last_ns || last < now;
	*ret_due_s = now * s->seconds;
	return !cfs_ms_state_rd(m, &t) &&
	       cfs_ms_snapdir_find(t, s->dir, name, make_name(name, s->seconds, *ret_due_s), &epoch,
				   &slot) == ENOENT;
}

int cfs_meta_schedule_obstacle(struct cfs_meta *m, const struct cfs_schedule_state *s)
{
	struct cfs_inode dir;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = find_obstacle(t, s, &dir);
	return !rc && dir.flags & CFS_IF_AUTO_VOLUMES && !cfs_ms_level_3(t) ? EOPNOTSUPP : rc;
}

bool cfs_meta_schedule_is_protected(struct cfs_meta *m, const struct cfs_schedule_state *s)
{
	struct cfs_tx *t;

	return !cfs_ms_state_rd(m, &t) && cfs_ms_schedule_taker(t, s).admin;
}

/* A user's rule leaves an administrator's snapshots alone, and any rule those of a cover. */
static bool belongs_to(const struct cfs_snapshot *snap, const struct cfs_schedule_state *s,
		       bool admin)
{
	return snap->seconds == s->seconds && !(snap->uid & CFS_SNAP_COVERED) &&
	       (admin || !(snap->uid & CFS_SNAP_PROTECTED));
}

bool cfs_meta_schedule_surplus(struct cfs_meta *m, const struct cfs_schedule_state *s,
			       struct cfs_entry_name *ret_name)
{
	struct cfs_snapshot snap;
	struct cfs_dirsum sum;
	struct cfs_tail name;
	uint64_t count = 0;
	struct cfs_tx *t;
	bool admin;
	MDB_val v;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_dirsum_get(t, s->dir, &sum, NULL) ||
	    sum.snapshots <= s->rule.keep)
		return false;
	admin = cfs_ms_schedule_taker(t, s).admin;
	for (uint64_t epoch = 0;
	     count <= s->rule.keep && !cfs_ms_next_pair(t, CFS_KEY_DIR_SNAP, s->dir, &epoch, &v);
	     epoch++) {
		if (cfs_ms_snapshot_get(t, epoch, &snap, &name) || !belongs_to(&snap, s, admin) ||
		    name.len > CFS_NAME_MAX || count++)
			continue;
		ret_name->len = name.len;
		memcpy(ret_name->bytes, name.bytes, name.len);
	}
	return count > s->rule.keep;
}
