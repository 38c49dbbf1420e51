/* SPDX-License-Identifier: MIT */
/*
 * members.c - the servers of a Raft group: each tells all others once a second where it answers and what part it has.
 *
 * Who belongs to the group is in Raft's log, and nowhere else. What a server is told when it starts counts as long as its log is empty: then
 * it asks there. If nobody has a log, all of them begin one together. If the others have been in use, either it is not in their
 * list, and waits until it is added. Or it is: then it has lost its disk, and with it what it had promised to keep. It joins again
 * (cfs_raft_log_rejoin()), and gets its replicas back (server/recovery). Or it was added, and ended before it was told anything: then it goes on.
 */
#include "server/cluster/nodes/members_i.h"

#include "server/cluster/nodes/encryption.h"

#include <claudefs/wire_recover.h>
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define REPORT_NS CFS_NSEC_PER_SEC
#define TELL_NS (10 * CFS_NSEC_PER_SEC) /* for whom we wait */

static uint64_t now(const struct node_members *ms)
{
	return cfs_clock_boot_ns(ms->n->host->p.clock);
}

bool cfs_member_is_here(const struct node_members *ms, const struct member *m)
{
	return m == ms->m || (m->heard_ns && now(ms) < m->heard_ns + CFS_MEMBER_AWAY_NS);
}

const char *cfs_member_address(const struct node_members *ms, const struct member *m)
{
	return m->said[0] && (!m->role || cfs_member_is_here(ms, m)) ? m->said : m->addr;
}

bool cfs_member_follows(const struct node_members *ms, const struct member *m, uint32_t generation)
{
	return m == ms->m || (cfs_member_is_here(ms, m) &&
			      (!m->list || m->list >= cfs_generation_first_number(generation)));
}

/* An older release knows no generations, and would replace its log with ours. A recovery makes all others learners. */
static bool is_shielded(const struct cfs_cluster_node *n, const struct member *m)
{
	const uint32_t generation = n->host->map ? cfs_generation_of(n->host->map->epoch) : 0;

	if (!generation)
		return false;
	if (m && m->role == CFS_RAFT_VOTER &&
	    n->members->list) /* else the role is that of the configuration file */
		return false;
	return !m || !cfs_member_follows(n->members, m, generation);
}

const char *cfs_members_route(const struct cfs_cluster_node *n, uint64_t id, const char *addr)
{
	const struct member *m = n->members ? cfs_member_find(n->members, id) : NULL;

	if (is_shielded(n, m))
		return NULL;
	return m && m->role && cfs_member_is_here(n->members, m) ? m->said : addr;
}

/* ---- who there is -------------------------------------------------------------------------------- */

static void forget(struct node_members *ms, unsigned i)
{
	memmove(&ms->m[i], &ms->m[i + 1], (--ms->count - i) * sizeof(ms->m[0]));
}

/* the one with this number, or with this address and no number yet, or a new one; NULL: there are strangers enough */
static struct member *know(struct node_members *ms, uint64_t id, const char *addr)
{
	struct member *m = NULL;

	for (unsigned i = 0; i < ms->count && !m; i++)
		if (ms->m[i].id ? ms->m[i].id == id : !strcmp(ms->m[i].addr, addr))
			m = &ms->m[i];
	if (!m) {
		if (ms->count == CFS_ARRAY_SIZE(ms->m))
			return NULL;
		m = &ms->m[ms->count++];
		memset(m, 0, sizeof(*m));
		snprintf(m->addr, sizeof(m->addr), "%s", addr);
	}
	m->id = id;
	return m;
}

void cfs_members_refresh(struct node_members *ms)
{
	struct cfs_raft_peer peers[CFS_RAFT_SERVERS_MAX];
	unsigned n;

	n = cfs_raft_log_members(ms->n->root->raft, peers, &ms->list);
	if (!n)
		return;
	for (unsigned i = ms->count; i-- > 0;) {
		ms->m[i].role = CFS_RAFT_NONE;
		for (unsigned k = 0; k < n; k++)
			if (peers[k].id == ms->m[i].id)
				ms->m[i].role = peers[k].role;
		if (i && !ms->m[i].role && !cfs_member_is_here(ms, &ms->m[i]))
			forget(ms, i);
	}
	for (unsigned k = 0; k < n; k++) {
		struct member *m = know(ms, peers[k].id, peers[k].address);

		if (!m)
			continue; /* strangers are in its place for some seconds */
		m->role = peers[k].role;
		m->match = peers[k].match;
		snprintf(m->addr, sizeof(m->addr), "%s", peers[k].address);
	}
}

/* the servers of the configuration may all be gone */
static void know_contacts(struct node_members *ms)
{
	const struct cfs_contacts *contacts = &ms->n->contacts;

	for (unsigned i = 0; i < contacts->count; i++) {
		bool known = false;

		for (unsigned k = 0; k < ms->count; k++)
			known |= !strcmp(ms->m[k].addr, contacts->all[i]);
		if (!known)
			know(ms, 0, contacts->all[i]);
	}
}

int cfs_members_init(struct cfs_cluster_node *n, char *errbuf, size_t errlen)
{
	struct node_members *ms = calloc(1, sizeof(*ms));
	bool listed = n->host->p.n_members < 2 || cfs_raft_log_last(n->root->raft);

	if (!ms)
		return -ENOMEM;
	CFS_ASSERT(n->host->p.n_members <= CFS_NODE_MEMBERS_MAX &&
		   n->host->p.n_join <= CFS_NODE_MEMBERS_MAX);
	n->members = ms;
	ms->n = n;
	ms->count = 1;
	ms->m[0].id = (uint64_t)n->root->journal_target.id + 1;
	snprintf(ms->m[0].addr, sizeof(ms->m[0].addr), "%s", n->host->advertise);
	snprintf(ms->m[0].said, sizeof(ms->m[0].said), "%s", n->host->advertise);
	for (unsigned i = 0; i < n->host->p.n_members; i++) {
		if (n->host->p.members[i].id == ms->m[0].id)
			listed |= !strcmp(n->host->p.members[i].address, n->host->advertise);
		else
			know(ms, n->host->p.members[i].id, n->host->p.members[i].address)->role =
				CFS_RAFT_VOTER;
	}
	for (unsigned i = 0; i < n->host->p.n_join; i++)
		if (strcmp(n->host->p.join[i], n->host->advertise))
			know(ms, 0, n->host->p.join[i]);
	if (!cfs_raft_log_last(n->root->raft))
		know_contacts(ms);
	if (n->host->p.n_join && ms->count == 1 && !cfs_raft_log_last(n->root->raft)) {
		snprintf(errbuf, errlen,
			 "[cluster] join names only this server, %s: whom is it to ask?",
			 n->host->advertise);
		return -EINVAL;
	}
	if (listed)
		return 0;
	snprintf(errbuf, errlen,
		 "none of the members is this server: %s, whose first target is number %" PRIu32,
		 n->host->advertise, n->root->journal_target.id);
	return -EINVAL;
}

void cfs_members_stop(struct cfs_cluster_node *n)
{
	if (n->members)
		cfs_timer_cancel(n->host->p.clock, &n->members->timer);
}

void cfs_members_free(struct cfs_cluster_node *n)
{
	cfs_members_stop(n);
	free(n->members);
	n->members = NULL;
}

/* ---- the first start ------------------------------------------------------------------------------ */

/*
 * What the others make of us, when enough of them agree on who is who. A majority of the voters is enough to know that we are in no list: if there were a
 * later one, some of them would have it. All of them have to be here if we are in it: one may have been in a term that we voted in.
 *
 * But a learner with a term in its journal (`own_term`) has lost nothing: it ended before it was told anything. It must not wait for all: one may be
 * lost for good, and that one keeps its vote until we can have it. Voters had a log: one that has only a term lost its disk, and ended when it
 * had begun to rejoin.
 */
static bool others_decide(const struct node_members *ms, uint64_t own_term,
			  enum cfs_replica_beginning *ret_how)
{
	const struct member *newest = NULL;
	unsigned agree = 0;

	for (unsigned i = 1; i < ms->count; i++)
		if (cfs_member_is_here(ms, &ms->m[i]) && (!newest || ms->m[i].list > newest->list))
			newest = &ms->m[i];
	for (unsigned i = 1; newest && i < ms->count; i++)
		agree += cfs_member_is_here(ms, &ms->m[i]) && ms->m[i].list == newest->list &&
			 ms->m[i].says_role == CFS_RAFT_VOTER;
	if (!newest)
		return false;
	if (newest->says_ours == CFS_RAFT_NONE) {
		*ret_how = CFS_REPLICA_JOINS;
		return agree > newest->voters / 2u;
	}
	if (newest->says_ours == CFS_RAFT_LEARNER && own_term) {
		*ret_how = CFS_REPLICA_GOES_ON;
		return true;
	}
	*ret_how = CFS_REPLICA_REJOINS;
	if (agree > newest->voters / 2u) /* a voter that has lost its log too remembers no term */
		agree += newest->empty_voters;
	return agree + (newest->says_ours == CFS_RAFT_VOTER) >= newest->voters;
}

static bool has_any_log(const struct node_members *ms)
{
	for (unsigned i = 1; i < ms->count; i++)
		if (ms->m[i].list)
			return true;
	return false;
}

static void meet(struct node_members *ms, uint64_t own_term)
{
	void (*met)(void *arg, enum cfs_replica_beginning how, uint64_t term) = ms->met;
	enum cfs_replica_beginning how = CFS_REPLICA_FOUNDS;
	const char *evidence = cfs_lineage_earlier_life(ms->n);
	const struct member *silent = NULL;
	uint64_t term = 0;
	bool used = false, missing = ms->n->host->p.n_join > 0; /* who joins begins nothing */

	for (unsigned i = 1; i < ms->count; i++) {
		if (!cfs_member_is_here(ms, &ms->m[i])) {
			silent = &ms->m[i];
			missing |= silent->role != CFS_RAFT_NONE;
		}
		used |= (ms->m[i].flags & CFS_TARGETS_USED) != 0;
		term = cfs_max(term, ms->m[i].term);
	}
	if (used ? others_decide(ms, own_term, &how) : !missing && !evidence) {
		ms->met = NULL;
		met(ms->n->arg, how, term);
	} else if (now(ms) >= ms->told_ns + TELL_NS) {
		ms->told_ns = now(ms);
		if (evidence && !silent && !has_any_log(ms))
			cfs_err("no metadata server has a journal, but %s shows that this file system exists: put the disks with the journals back; "
				"to start from nothing, format all disks with a new UUID",
				evidence);
		cfs_info("the log on %s is empty: waiting for the other servers%s%s",
			 ms->n->root->journal_target.path, silent ? ", among them " : "",
			 silent ? silent->addr : "");
	}
}

bool cfs_members_awaited(const struct cfs_cluster_node *n)
{
	return n->members && n->members->met;
}

void cfs_members_meet(struct cfs_cluster_node *n,
		      void (*met)(void *arg, enum cfs_replica_beginning how, uint64_t term))
{
	n->members->met = met;
	cfs_members_start(n);
}

/* ---- telling and hearing --------------------------------------------------------------------------- */

static uint8_t empty_voters(const struct node_members *ms, const struct member *except)
{
	uint8_t count = 0;

	for (const struct member *m = ms->m + 1; m < ms->m + ms->count; m++) {
		if (m == except || m->role != CFS_RAFT_VOTER)
			continue;
		if (!cfs_member_is_here(ms, m))
			return 0;
		count += !m->list;
	}
	return count;
}

/* a member that has moved reports to its contacts (heartbeat.c), and its first target tells who it is */
static const char *whereabouts(const struct node_members *ms, const struct member *m)
{
	const struct cfs_roster *roster = &ms->n->membership->roster;

	for (unsigned i = 0; m->role && !cfs_member_is_here(ms, m) && i < roster->count; i++) {
		const struct cfs_report *r = &roster->entries[i]->report;

		if (cfs_roster_is_fresh(roster, roster->entries[i]) &&
		    !cfs_report_has(r, CFS_REPORT_STORAGE) &&
		    cfs_le32_to_cpu(r->targets[0].id) == m->id - 1)
			return r->head.addr;
	}
	return cfs_member_address(ms, m);
}

static void tell(const struct node_members *ms, const struct member *to,
		 const struct cfs_raft_stat *st)
{
	const struct member *self = &ms->m[0];
	bool has_log = cfs_raft_log_last(ms->n->root->raft) != 0;
	struct cfs_targets_msg msg = {
		.member = cfs_cpu_to_le64(self->id),
		.term = cfs_cpu_to_le64(st->term),
		.flags = cfs_cpu_to_le32(
			(st->used || ms->n->lineage.earlier_life ? CFS_TARGETS_USED : 0) |
			(cfs_encryption_is_required(ms->n) ? CFS_TARGETS_ENCRYPTED : 0) |
			(has_log || ms->met ? 0 : CFS_TARGETS_WAITS)),
		.list = cfs_cpu_to_le64(ms->list),
		.role = (uint8_t)self->role,
		.yours = (uint8_t)to->role,
		.empty_voters = empty_voters(ms, to),
	};
	const unsigned n_targets = self->role ? 0 :
						cfs_min(cfs_service_n_targets(ms->n->host->service),
							CFS_MEMBER_TARGETS_MAX);
	uint8_t body[sizeof(msg) + CFS_MEMBER_TARGETS_MAX * sizeof(struct cfs_target_info) +
		     CFS_MEMBERS_LISTED_MAX * sizeof(struct cfs_member_info)];
	struct cfs_member_info members[CFS_MEMBERS_LISTED_MAX] = { 0 };
	struct cfs_builder b;

	for (unsigned i = 0; i < ms->count; i++) {
		msg.voters = (uint8_t)(msg.voters + (ms->m[i].role == CFS_RAFT_VOTER));
		if (to->role || !ms->list || !ms->m[i].role)
			continue;
		members[msg.n_members].id = cfs_cpu_to_le64(ms->m[i].id);
		snprintf(members[msg.n_members++].addr, sizeof(members[0].addr), "%s",
			 ms->m[i].addr);
	}
	snprintf(msg.addr, sizeof(msg.addr), "%s", self->said);
	cfs_builder_init(&b, body, sizeof(body));
	msg.n = cfs_cpu_to_le32(n_targets);
	cfs_put_struct(&b, &msg);
	for (unsigned i = 0; i < n_targets; i++) {
		struct cfs_target_status target;

		cfs_service_status(ms->n->host->service, i, &target);
		cfs_put_struct(&b, &(struct cfs_target_info){ .id = cfs_cpu_to_le32(target.id) });
	}
	cfs_put(&b, members, msg.n_members * sizeof(members[0]), "members");
	CFS_ASSERT(cfs_builder_ok(&b) == 0);
	cfs_peer_post(ms->n->host->peers, whereabouts(ms, to), CFS_OP_TARGETS, body,
		      (uint32_t)b.len, NULL, 0);
}
_Static_assert(CFS_ARRAY_SIZE(((struct node_members *)0)->m) <= CFS_MEMBERS_LISTED_MAX,
	       "all members can be listed");

static void report(struct cfs_timer *t)
{
	struct node_members *ms = cfs_container_of(t, struct node_members, timer);
	struct cfs_raft_stat st;

	cfs_members_refresh(ms);
	cfs_raft_log_stat(ms->n->root->raft, &st);
	for (unsigned i = 1; i < ms->count; i++)
		tell(ms, &ms->m[i], &st);
	if (ms->count > 1)
		cfs_timer_set(ms->n->host->p.clock, t, now(ms) + REPORT_NS);
	if (ms->met) {
		meet(ms, st.term);
		return;
	}
	cfs_members_tend(ms);
}

void cfs_members_start(struct cfs_cluster_node *n)
{
	struct node_members *ms = n->members;

	if (ms->count < 2 || cfs_timer_armed(&ms->timer))
		return;
	ms->timer.fn = report;
	cfs_timer_set(n->host->p.clock, &ms->timer, now(ms));
}

/* the others have gone on without us */
static void note_removal(struct node_members *ms, const struct member *m)
{
	if (ms->told_gone || !ms->list || m->list <= ms->list || m->says_role != CFS_RAFT_VOTER ||
	    m->says_ours != CFS_RAFT_NONE)
		return;
	ms->told_gone = true;
	cfs_warn("this server has been removed from the cluster: it can be stopped");
}

static bool is_address(const char *addr)
{
	return addr[0] && memchr(addr, 0, CFS_RAFT_ADDR_MAX + 1);
}

/* a member tells who the others are: who is in no list asks them, too */
static void note_others(struct node_members *ms, const void *others, unsigned count)
{
	struct cfs_member_info o;

	for (unsigned i = 0; i < count && !ms->list; i++) {
		cfs_copy_elem(&o, others, i);
		if (o.id && is_address(o.addr))
			know(ms, cfs_le64_to_cpu(o.id), o.addr);
	}
}

/* a member may come back at another address; but while it answers at the old one, this is somebody who has taken its number */
static bool is_impostor(struct node_members *ms, const struct member *m, const char *addr)
{
	if (!m->role || !cfs_member_is_here(ms, m) || !strcmp(m->said, addr))
		return false;
	if (now(ms) >= ms->told_ns + TELL_NS) {
		ms->told_ns = now(ms);
		cfs_warn("%s and %s both have a target %" PRIu64
			 ": the second one is not listened to",
			 m->said, addr, m->id - 1);
	}
	return true;
}

bool cfs_members_is_impostor(const struct cfs_cluster_node *n, uint64_t id, const char *addr)
{
	struct node_members *ms = n->members;
	const struct member *m = cfs_member_find(ms, id);

	return m && is_impostor(ms, m, addr);
}

/* A removed server that boots again has an old list, and none of the disks that have its ids now. */
static bool is_former_holder(const struct node_members *ms, const struct member *m,
			     const struct cfs_targets_msg *msg)
{
	const struct cfs_map *map = ms->n->host->map;
	const uint64_t list = cfs_le64_to_cpu(msg->list);
	const struct cfs_roster_entry *entry;

	if (!m->role || !map || !list || list >= ms->list || !strcmp(m->addr, msg->addr) ||
	    !strcmp(m->said, msg->addr))
		return false;
	entry = cfs_roster_find(&ms->n->membership->roster, msg->addr);
	return !entry || !(cfs_report_is_blank(&entry->report) ||
			   cfs_report_has_known_disk(map, &entry->report));
}

int cfs_members_heard(struct cfs_cluster_node *n, const struct cfs_msg *msg)
{
	struct node_members *ms = n->members;
	struct cfs_targets_msg req;
	struct cfs_cursor c;
	const uint8_t *targets;
	const void *others;
	struct member *m;
	uint32_t count;

	cfs_cursor_init(&c, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
	cfs_take_struct(&c, &req);
	count = cfs_le32_to_cpu(req.n);
	if (!c.err && count > CFS_MEMBER_TARGETS_MAX)
		cfs_cursor_fail(&c, "number of targets");
	if (!c.err && (!req.member || !is_address(req.addr)))
		cfs_cursor_fail(&c, "name of the server");
	targets = cfs_take_array(&c, count, sizeof(struct cfs_target_info), "targets");
	others = cfs_take_array(&c, req.n_members, sizeof(struct cfs_member_info), "members");
	if (cfs_cursor_end(&c))
		return -EPROTO;
	m = know(ms, cfs_le64_to_cpu(req.member), req.addr);
	if (!m || is_impostor(ms, m, req.addr) || m == ms->m || is_former_holder(ms, m, &req))
		return 0;
	/* An empty log begins only after this message, so no entry reaches a plain drive. */
	if (cfs_le32_to_cpu(req.flags) & CFS_TARGETS_ENCRYPTED && !cfs_encryption_demand(n))
		return 0;
	memcpy(m->said, req.addr, sizeof(m->said));
	m->flags = cfs_le32_to_cpu(req.flags);
	m->term = cfs_le64_to_cpu(req.term);
	m->list = cfs_le64_to_cpu(req.list);
	m->voters = req.voters;
	m->empty_voters = req.empty_voters;
	m->says_role = req.role;
	m->says_ours = req.yours;
	m->heard_ns = now(ms);
	m->n_targets = count;
	for (uint32_t i = 0; i < count; i++)
		m->targets[i] = cfs_get_le32(targets + i * sizeof(struct cfs_target_info));
	note_others(ms, others, req.n_members);
	note_removal(ms, m);
	if (n->host->phase == CFS_HOST_SERVING)
		cfs_members_start(n);
	return 0;
}
_Static_assert(sizeof(((struct cfs_targets_msg *)0)->addr) == sizeof(((struct member *)0)->said),
	       "an address is as long as that of a member");

/* ---- for people ------------------------------------------------------------------------------------ */

static const char *part(const struct node_members *ms, const struct member *m)
{
	return cfs_member_is_leaving(ms, m) ? "leaving" :
	       m->role == CFS_RAFT_VOTER    ? "voter" :
	       m->role			    ? "learner" :
	       m->flags & CFS_TARGETS_WAITS ? "waiting" :
					      "none";
}

/* how many targets the map has on a server, and whether all their groups are clean */
static bool is_filled(const struct cfs_map *map, const struct member *m, int *ret_targets)
{
	const struct cfs_map_node *node = map ? cfs_map_node(map, (uint32_t)(m->id - 1)) : NULL;

	*ret_targets = 0;
	if (!node)
		return false;
	for (uint32_t i = 0; i < map->n_targets; i++)
		*ret_targets += &map->nodes[map->targets[i].node] == node;
	for (const struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		for (uint32_t row = 0; row < pool->n_pgs; row++)
			for (uint32_t slot = 0; pool->dirty[row] && slot < pool->width; slot++)
				if (&map->nodes[map->targets[pool->rows[row * pool->width + slot]]
							.node] == node)
					return false;
	return true;
}

json_t *cfs_members_json(const struct cfs_cluster_node *n)
{
	const struct node_members *ms = n->members;
	json_t *all = json_array();

	for (unsigned i = 0; ms->count > 1 && i < ms->count; i++) {
		const struct member *m = &ms->m[i];
		json_int_t heard = !i ? 0 :
				   m->heard_ns ?
					(json_int_t)((now(ms) - m->heard_ns) / CFS_NSEC_PER_MSEC) :
					-1;
		int targets;
		bool filled = is_filled(n->host->map, m, &targets);

		if (i && !m->role && !(m->flags & CFS_TARGETS_WAITS))
			continue; /* it was one once, and runs still */
		json_array_append_new(all,
				      json_pack("{s:I, s:I, s:s, s:s, s:b, s:I, s:i, s:b}", "id",
						(json_int_t)m->id, "target", (json_int_t)m->id - 1,
						"address", m->addr, "part", part(ms, m), "here",
						cfs_member_is_here(ms, m), "heard_ms", heard,
						"targets", targets, "filled", filled));
	}
	return all;
}
