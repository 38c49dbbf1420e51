// SPDX-License-Identifier: MIT
/*
 * enrol.c - tells each anchored volume the quotas and settings above its junction; see junction.h.
 *
 * A new volume has its list from the start. After any other change, and when either shard has a new
 * leader, a *scan* finds the junctions in question, and their lists are sent until the child confirms
 * them. It does that once the quotas' homes know its usage, and its own junctions below are confirmed.
 *
 * A message names the child's leadership, and that leader ignores an older one after a newer one. So
 * a late message cannot bring back an old list.
 *
 * Both copies of a moving volume have junctions, and quotas of their own. The volumes behind them join
 * the new quotas one by one, so they leave the old ones only when the move has ended.
 */
#include "base/limit.h"
#include "server/leader/admit/slices.h"
#include "server/leader/volume/junction.h"

CFS_LIMIT(SCAN_MAX, 2048u, 1); /* junctions in one step */
CFS_LIMIT(ITEMS_MAX, 256u, 1); /* of one message */
#define HERITAGE_WORDS (sizeof(struct cfs_heritage) / sizeof(cfs_le64))
#define ITEM_WORDS_MAX (2 + CFS_QUOTAS_MAX + HERITAGE_WORDS)
#define MESSAGE_WORDS_MAX 4096u
CFS_LIMIT(RECORDS_MAX, 256u, 1); /* in progress; each may have a barrier */
#define RETRY_TICKS 4u
#define ALL_SHARDS UINT64_MAX

/* A junction whose volume has not confirmed its list. There are no more of these than junctions. */
struct unconfirmed {
	struct cfs_hnode node; /* by root */
	struct cfs_list link;
	struct cfs_junction_site site;
	uint64_t tag; /* of the last message with the present list, or 0 */
	bool decided; /* It knows its own settings (volume/inherit.h). */
	bool awaits_move; /* It has answered, but the list is repeated until the move has ended. */
};

struct enrol_peer {
	/* as a child */
	struct cfs_list unconfirmed; /* in the order of their turns */
	uint64_t n_unconfirmed, n_unsent; /* the latter in this pass */
	uint64_t leadership, tag, due_ns;
	/* as a parent */
	uint64_t life, stamp; /* of its newest message */
};

struct scan {
	uint64_t shards; /* a mask of children; 0: none is wanted */
	uint64_t top; /* 0: anywhere */
	uint64_t cursor;
};

struct shard_enrol {
	struct cfs_htable unconfirmed;
	struct scan scan, next_scan;
	uint64_t roots[RECORDS_MAX_FULL]; /* with a record in progress */
	unsigned n_roots;
	struct enrol_peer peers[CFS_SHARDS_MAX];
};

/* ---- the parent ---- */

static void forget(struct shard_enrol *e, struct unconfirmed *u)
{
	e->peers[cfs_shard_of(u->site.root)].n_unconfirmed--;
	cfs_htable_del(&e->unconfirmed, &u->node);
	cfs_list_del(&u->link);
	free(u);
}

static bool remember(struct shard_enrol *e, const struct cfs_junction_site *site)
{
	struct unconfirmed *u =
		cfs_htable_find(&e->unconfirmed, site->root, struct unconfirmed, node);
	struct enrol_peer *peer = &e->peers[cfs_shard_of(site->root)];

	if (!u) {
		u = calloc(1, sizeof(*u));
		if (!u)
			return false;
		cfs_htable_add(&e->unconfirmed, &u->node, site->root);
		cfs_list_add_tail(&peer->unconfirmed, &u->link);
		peer->n_unconfirmed++;
	}
	u->site = *site;
	u->tag = 0;
	u->awaits_move = u->decided = false;
	return true;
}

static void scan_step(struct cfs_shard *s)
{
	struct shard_enrol *e = s->peers->enrol;
	struct scan *scan = &e->scan;
	struct cfs_junction_site site;

	if (!scan->shards) {
		*scan = e->next_scan;
		e->next_scan = (struct scan){ .shards = 0 };
	}
	for (unsigned left = SCAN_MAX; left && scan->shards; left--) {
		const int rc = cfs_meta_next_site(s->p.meta, scan->cursor, &site);
		const uint64_t shard = rc ? 0 : cfs_shard_of(site.root);

		if (rc == ENOENT)
			scan->shards = 0;
		if (rc)
			return;
		if (!(scan->shards >> shard & 1)) {
			scan->cursor = (shard + 1) << CFS_INO_SHARD_SHIFT;
			continue;
		}
		if ((!scan->top || cfs_meta_is_below(s->p.meta, site.ino, scan->top, false)) &&
		    !remember(e, &site))
			return;
		scan->cursor = site.root + 1;
	}
}

static void want_scan(struct cfs_shard *s, uint64_t shards, uint64_t top)
{
	struct scan *next = &s->peers->enrol->next_scan;

	next->top = !next->shards || next->top == top ? top : 0;
	next->shards |= shards;
}

static void enrol_changed(struct cfs_shard *s, uint64_t dir)
{
	if (cfs_meta_has_junctions(s->p.meta, dir))
		want_scan(s, ALL_SHARDS, dir);
}

/* Starts the scans for what the applied entries have changed. */
static void follow_changes(struct cfs_shard *s)
{
	const uint64_t top = cfs_meta_take_changed_tree(s->p.meta);

	if (!top)
		return;
	inherit_restart(s);
	want_scan(s, ALL_SHARDS, top == CFS_MANY_TREES ? 0 : top);
}

/* The child may have been restored. */
void enrol_note_leader(struct cfs_shard *s, uint64_t shard, uint64_t leadership)
{
	struct enrol_peer *peer = &s->peers->enrol->peers[shard];

	if (peer->leadership != leadership)
		want_scan(s, 1ull << shard, 0);
	peer->leadership = leadership;
}

static bool is_confirmed(struct cfs_shard *s, uint64_t dir)
{
	struct shard_enrol *e = s->peers->enrol;
	const struct unconfirmed *u;
	uint64_t anchored;

	follow_changes(s);
	if (!inherit_is_done(s) && cfs_meta_has_nested_volumes(s->p.meta, dir))
		return false;
	if (!cfs_meta_has_junctions(s->p.meta, dir))
		return true;
	if (e->scan.shards || e->next_scan.shards)
		return false;
	anchored = cfs_meta_anchored_root(s->p.meta, dir);
	cfs_htable_for_each(u, &e->unconfirmed, node)
		if (u->site.anchored == anchored && !u->awaits_move &&
		    (anchored == dir || cfs_meta_is_below(s->p.meta, u->site.ino, dir, false)))
			return false;
	return true;
}

static bool children_have_decided(const struct shard_enrol *e)
{
	const struct unconfirmed *u;

	cfs_htable_for_each(u, &e->unconfirmed, node)
		if (!u->decided)
			return false;
	return !e->scan.shards && !e->next_scan.shards;
}

/* Return: the number of words, or 0 if the junction or its shard is gone. */
static uint32_t encode_item(struct cfs_shard *s, struct unconfirmed *u, cfs_le64 *words)
{
	const uint64_t root = u->site.root;
	struct cfs_junction_site site;
	const bool inherits = cfs_meta_level(s->p.meta) >= CFS_LEVEL_6;
	struct cfs_quota_list list;
	struct cfs_heritage heritage;

	if (cfs_meta_next_site(s->p.meta, root, &site) || site.root != root ||
	    peer_is_gone(s, cfs_shard_of(root), site.life) ||
	    cfs_meta_quotas_above(s->p.meta, site.ino, &list) ||
	    cfs_meta_heritage(s->p.meta, site.ino, &heritage))
		return 0;
	u->site = site;
	words[0] = cfs_cpu_to_le64(root);
	words[1] = cfs_cpu_to_le64(list.n | (site.moving ? CFS_ENROL_ADDS : 0) |
				   (inherits ? CFS_ENROL_INHERITS : 0));
	memcpy(words + 2, list.dirs, list.n * sizeof(*words));
	cfs_words_convert(words + 2 + list.n, &heritage, sizeof(heritage));
	return 2 + list.n + (inherits ? (uint32_t)HERITAGE_WORDS : 0);
}

static void send_lists(struct cfs_shard *s, uint32_t shard)
{
	struct shard_enrol *e = s->peers->enrol;
	struct enrol_peer *peer = &e->peers[shard];
	cfs_le64 words[MESSAGE_WORDS_MAX];
	struct cfs_junction_msg msg = { .kind = CFS_JUNCTION_ENROL,
					.shard = shard,
					.id = ++s->peers->next_tag,
					.floor = cfs_meta_applied(s->p.meta),
					.request = peer->leadership,
					.tail = (const uint8_t *)words };
	uint32_t n_words = 0;

	if (!peer->n_unsent || peer->n_unsent > peer->n_unconfirmed)
		peer->n_unsent = peer->n_unconfirmed;
	for (unsigned n = 0;
	     peer->n_unsent && n < ITEMS_MAX && n_words + ITEM_WORDS_MAX <= MESSAGE_WORDS_MAX;
	     n++) {
		struct unconfirmed *u =
			cfs_list_first(&peer->unconfirmed, struct unconfirmed, link);
		const uint32_t added = encode_item(s, u, words + n_words);

		peer->n_unsent--;
		if (!added) {
			forget(e, u);
			continue;
		}
		n_words += added;
		msg.life = u->site.life;
		u->tag = msg.id;
		cfs_list_del(&u->link);
		cfs_list_add_tail(&peer->unconfirmed, &u->link);
	}
	if (!n_words)
		return;
	msg.tail_len = n_words * (uint32_t)sizeof(words[0]);
	peer->tag = msg.id;
	peer->due_ns = s->now_ns + RETRY_TICKS * s->tick_ns;
	peer_send(s, &msg);
}

static void take_verdicts(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	struct shard_enrol *e = s->peers->enrol;
	struct enrol_peer *peer = &e->peers[msg->shard];
	const uint32_t item_len = 2 * sizeof(cfs_le64);

	if (!peer->tag || msg->id != peer->tag)
		return;
	enrol_note_leader(s, msg->shard, msg->value);
	for (uint32_t at = 0; at + item_len <= msg->tail_len; at += item_len) {
		const uint64_t verdict = cfs_get_le64(msg->tail + at + sizeof(cfs_le64));
		struct unconfirmed *u = cfs_htable_find(
			&e->unconfirmed, cfs_get_le64(msg->tail + at), struct unconfirmed, node);

		if (!u || u->tag != msg->id)
			continue;
		const bool confirmed = verdict != CFS_AUDIT_PENDING && verdict != CFS_AUDIT_DECIDED;

		u->decided = verdict != CFS_AUDIT_PENDING;
		u->awaits_move = confirmed && u->site.moving;
		if (confirmed && !u->awaits_move)
			forget(e, u);
	}
	peer->tag = peer->due_ns = 0;
	if (peer->n_unsent)
		send_lists(s, (uint32_t)msg->shard);
}

/* ---- the child ---- */

static uint64_t *find_record(struct shard_enrol *e, uint64_t root)
{
	for (unsigned i = 0; i < e->n_roots; i++)
		if (e->roots[i] == root)
			return &e->roots[i];
	return NULL;
}

/* `value` of the record tells whether it is the repetition. */
static void log_list(struct cfs_shard *s, const struct cfs_junction_msg *record)
{
	uint8_t body[CFS_JUNCTION_HEAD_BYTES + sizeof(((struct cfs_quota_list *)NULL)->dirs)];
	struct shard_enrol *e = s->peers->enrol;
	struct shard_op *op;

	if (e->n_roots == RECORDS_MAX)
		return;
	op = record_new(s, CFS_LOG_ENROL, body, cfs_junction_encode(record, body));
	if (!op)
		return;
	op->status = EAGAIN; /* unless it is applied */
	e->roots[e->n_roots++] = record->root;
	request_schedule(s, op);
}

static bool homes_know(struct cfs_shard *s, const struct cfs_quota_list *list)
{
	for (uint32_t i = 0; i < list->n; i++) {
		const uint64_t dir = cfs_le64_to_cpu(list->dirs[i]);

		if (cfs_shard_of(dir) != s->p.shard && !borrower_is_known(s, dir))
			return false;
	}
	return true;
}

struct item {
	uint64_t root;
	bool adds, inherits;
	struct cfs_quota_list list;
	struct cfs_heritage heritage;
};

static enum cfs_audit_verdict verify(struct cfs_shard *s, uint64_t parent, struct item *item)
{
	const int rc = cfs_meta_find_anchor(s->p.meta, parent, item->root);
	struct cfs_quota_list old, *list = &item->list;

	if (rc)
		return rc == ENOENT ? CFS_AUDIT_MISSING : CFS_AUDIT_PENDING;
	if (item->inherits &&
	    !inherit_offer(s, &(struct cfs_inheritance){ item->root, item->heritage }))
		return CFS_AUDIT_PENDING;
	if (find_record(s->peers->enrol, item->root) ||
	    cfs_meta_enrolled(s->p.meta, item->root, &old))
		return CFS_AUDIT_PENDING;
	for (uint32_t i = 0; item->adds && i < old.n && list->n < CFS_QUOTAS_MAX; i++)
		if (!cfs_quota_list_has(list, old.dirs[i]))
			list->dirs[list->n++] = old.dirs[i];
	if (list->n != old.n || memcmp(list->dirs, old.dirs, old.n * sizeof(old.dirs[0]))) {
		log_list(s,
			 &(struct cfs_junction_msg){ .kind = CFS_JUNCTION_ENROL,
						     .shard = parent,
						     .root = item->root,
						     .tail = (const uint8_t *)list->dirs,
						     .tail_len = list->n * sizeof(list->dirs[0]) });
		return CFS_AUDIT_PENDING;
	}
	if (homes_know(s, list) && is_confirmed(s, item->root))
		return CFS_AUDIT_PRESENT;
	/* Junctions below may lead back to the parent, and wait there until that has decided. */
	return item->heritage.undecided ? CFS_AUDIT_DECIDED : CFS_AUDIT_PENDING;
}

static bool take_item(struct cfs_cursor *cur, struct item *ret)
{
	const uint8_t *head = cur->left ? cfs_take(cur, 2 * sizeof(cfs_le64), "item") : NULL;
	const uint64_t word = head ? cfs_get_le64(head + sizeof(cfs_le64)) : 0;
	const uint64_t n = word & ~(CFS_ENROL_ADDS | CFS_ENROL_INHERITS);
	const void *dirs;

	if (!head || n > CFS_QUOTAS_MAX)
		return false;
	dirs = n ? cfs_take(cur, n * sizeof(cfs_le64), "quotas") : head;
	ret->root = cfs_get_le64(head);
	ret->adds = word & CFS_ENROL_ADDS;
	ret->inherits = word & CFS_ENROL_INHERITS;
	ret->heritage = (struct cfs_heritage){ 0 };
	if (ret->inherits) {
		const void *heritage = cfs_take(cur, sizeof(ret->heritage), "heritage");

		if (!heritage)
			return false;
		cfs_words_convert(&ret->heritage, heritage, sizeof(ret->heritage));
	}
	return dirs && cfs_quota_list_decode(dirs, n * sizeof(cfs_le64), &ret->list);
}

static void answer_lists(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	struct enrol_peer *peer = &s->peers->enrol->peers[msg->shard];
	cfs_le64 verdicts[ITEMS_MAX_FULL][2];
	struct cfs_cursor cur;
	struct item item;
	uint32_t n = 0;

	if (s->grace || msg->life < peer->life ||
	    (msg->life == peer->life && msg->floor < peer->stamp))
		return;
	peer->life = msg->life;
	peer->stamp = msg->floor;
	cfs_cursor_init(&cur, msg->tail, msg->request == s->peers->leadership ? msg->tail_len : 0);
	for (; n < ITEMS_MAX && take_item(&cur, &item); n++) {
		verdicts[n][0] = cfs_cpu_to_le64(item.root);
		verdicts[n][1] = cfs_cpu_to_le64(verify(s, msg->shard, &item));
	}
	peer_send(s, &(struct cfs_junction_msg){ .kind = CFS_JUNCTION_ENROLLED,
						 .shard = msg->shard,
						 .life = msg->life,
						 .id = msg->id,
						 .value = s->peers->leadership,
						 .tail = (const uint8_t *)verdicts,
						 .tail_len = n * (uint32_t)sizeof(verdicts[0]) });
}

void enrol_receive(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	if (msg->kind == CFS_JUNCTION_ENROL)
		answer_lists(s, msg);
	else
		take_verdicts(s, msg);
}

/* ---- applied records and requests ---- */

static void note_joined(struct cfs_shard *s, uint64_t root, bool is_new)
{
	struct cfs_quota_list list;

	if (cfs_meta_enrolled(s->p.meta, root, &list))
		return;
	for (uint32_t i = 0; i < list.n; i++)
		if (cfs_shard_of(cfs_le64_to_cpu(list.dirs[i])) != s->p.shard)
			borrower_joined(s, cfs_le64_to_cpu(list.dirs[i]), is_new);
}

/*
 * Requests that were admitted without the new quotas may follow the record in the log. The record is
 * therefore repeated behind them, and the usage is reported only then.
 */
static void list_logged(struct cfs_shard *s, struct cfs_junction_msg *record, uint32_t status)
{
	struct shard_enrol *e = s->peers->enrol;

	*find_record(e, record->root) = e->roots[e->n_roots - 1];
	e->n_roots--;
	if (status)
		return;
	note_joined(s, record->root, false);
	if (record->value)
		return;
	enrol_changed(s, record->root);
	record->value = true;
	log_list(s, record);
}

void enrol_op_done(struct cfs_shard *s, const struct shard_op *op)
{
	struct cfs_junction_msg msg;

	if (op->opcode == CFS_LOG_SLICE)
		slices_record_done(s, op);
	if (op->opcode == CFS_LOG_INHERIT)
		inherit_record_done(s, op);
	if ((op->opcode != CFS_LOG_ENROL && !peer_is_record(op)) ||
	    !cfs_junction_decode(op->body, op->len, &msg))
		return;
	if (op->opcode == CFS_LOG_ENROL)
		list_logged(s, &msg, op->status);
	else if (!op->status && msg.kind == CFS_JUNCTION_CREATE)
		note_joined(s, op->peer_result, true);
	else if (!op->status && msg.kind == CFS_JUNCTION_ATTACH)
		enrol_changed(s, msg.dir);
}

/* 0 for any other request than a CONTROL. */
static uint32_t action_of(const struct shard_op *op)
{
	const size_t action_at = offsetof(struct cfs_volume_req, action);

	return op->opcode == CFS_OP_CONTROL && op->len >= sizeof(struct cfs_volume_req) ?
		       cfs_get_le32((const uint8_t *)op->body + action_at) :
		       0;
}

static bool is_limit_result(const struct shard_op *op, const void *reply, uint32_t len,
			    struct cfs_limit_result *ret)
{
	if (action_of(op) != CFS_CONTROL_LIMIT_DIR || len != sizeof(*ret))
		return false;
	cfs_words_convert(ret, reply, sizeof(*ret));
	return true;
}

void enrol_limit_applied(struct cfs_shard *s, const struct shard_op *op, const void *reply,
			 uint32_t len)
{
	struct cfs_limit_result result;

	if (is_limit_result(op, reply, len, &result) && result.enrols)
		enrol_changed(s, cfs_get_le64(op->body));
}

/* Whether the request has changed what directories inherit, and some of those may still lack it. */
static bool awaits_heirs(struct cfs_shard *s, const struct shard_op *op)
{
	const uint32_t action = action_of(op);
	const bool has_plain_heirs =
		action == CFS_CONTROL_LIMIT_DEFAULT || action == CFS_CONTROL_CLONE_FINISH;

	if (cfs_meta_level(s->p.meta) < CFS_LEVEL_6 ||
	    (!has_plain_heirs && action != CFS_CONTROL_TRASH && action != CFS_CONTROL_NOWSYNC &&
	     action != CFS_CONTROL_PACK))
		return false;
	follow_changes(s);
	inherit_step(s);
	if (has_plain_heirs && !inherit_is_done(s))
		return true;
	return action != CFS_CONTROL_CLONE_FINISH && !is_confirmed(s, cfs_get_le64(op->body));
}

bool enrol_delays(struct cfs_shard *s, const struct shard_op *op, uint32_t status,
		  const void *reply, uint32_t len)
{
	struct cfs_limit_result result;
	struct slice_waiter waiter;
	uint64_t dir, key;
	bool settled;

	if (status || !s->peers)
		return false;
	if (!is_limit_result(op, reply, len, &result) || !result.awaited)
		return awaits_heirs(s, op);
	dir = cfs_get_le64(op->body);
	key = cfs_hash_u64(cfs_hash_u64(dir) + (op->sess ? op->sess->id : 0));
	waiter = slices_wait(s, key);
	settled = lender_is_settled(s, dir, &waiter);
	if (!settled || !is_confirmed(s, dir))
		return true;
	slices_end_wait(s, key);
	return false;
}

/* ---- leadership ---- */

void enrol_tick(struct cfs_shard *s)
{
	struct shard_enrol *e = s->peers->enrol;

	slices_tick(s);
	follow_changes(s);
	inherit_step(s);
	scan_step(s);
	if (inherit_is_done(s) && cfs_meta_is_undecided(s->p.meta) && children_have_decided(e))
		inherit_decide(s);
	for (uint32_t shard = 0; e->unconfirmed.n && shard < CFS_SHARDS_MAX; shard++)
		if (e->peers[shard].n_unconfirmed && s->now_ns >= e->peers[shard].due_ns)
			send_lists(s, shard);
}

int enrol_start(struct cfs_shard *s)
{
	struct shard_enrol *e = calloc(1, sizeof(*e));

	s->peers->enrol = e;
	if (!e)
		return -ENOMEM;
	for (unsigned shard = 0; shard < CFS_SHARDS_MAX; shard++)
		cfs_list_init(&e->peers[shard].unconfirmed);
	want_scan(s, ALL_SHARDS, 0);
	inherit_restart(s);
	return slices_start(s, s->peers->leadership);
}

void enrol_stop(struct cfs_shard *s)
{
	struct shard_enrol *e = s->peers->enrol;
	struct unconfirmed *u;

	slices_stop(s);
	if (!e)
		return;
	cfs_htable_for_each(u, &e->unconfirmed, node)
		forget(e, u);
	cfs_htable_free(&e->unconfirmed);
	free(e);
}
