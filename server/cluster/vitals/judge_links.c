// SPDX-License-Identifier: MIT
/*
 * judge_links.c - the verdicts on ports and links; see judge.h.
 *
 * A bad probe counts against both ends. A port is blamed if its probes of several peers, or theirs of
 * it, are nearly all bad. What remains is the fault of a single link, in one direction.
 */
#include "server/cluster/vitals/judge.h"

#define LINK_RAISE_NS (CFS_DAMPER_RAISE_NS + 4 * CFS_NSEC_PER_SEC) /* a port is blamed sooner */
#define BAD_PER_GOOD 3u
#define BUSY_LOSSY_PPM (5 * CFS_LOSSY_PPM) /* a full queue drops packets, too */
#define LOSS_RATIO 4u /* between a lossy port and the better half of the others' links */
#define LOSS_DECAY 0.85 /* each second */
#define LOSSES_MIN 2.5 /* fewer are chance */
#define TURNS 8u /* of a busy thread, that a large probe may take */
/* A node that moves this much has the bandwidth, and its probes only wait in a queue. */
#define BUSY_BYTES_PER_S (2ull * CFS_PROBE_BYTES * 1000000 / CFS_SLOW_TRANSFER_US)

static uint32_t peer_of(const struct cfs_link_sample *sample)
{
	return cfs_le32_to_cpu(sample->vitals.peer);
}

const struct cfs_judged_port *cfs_judged_port(const struct cfs_judged_node *n)
{
	for (enum cfs_direction d = 0; n && d < CFS_DIRECTIONS; d++)
		if (n->ports[d].damper.raised)
			return &n->ports[d];
	return NULL;
}

bool cfs_judge_has_bad_link(const struct cfs_judge *j, uint32_t node, const uint32_t *peer)
{
	for (const struct cfs_judged_link *l = j->links; l < j->links + j->n_links; l++) {
		const uint32_t from = l->evidence.from, to = peer_of(&l->evidence);

		if (l->damper.raised && (from == node || to == node) &&
		    (!peer || from == *peer || to == *peer))
			return true;
	}
	return false;
}

/* ---- samples ---- */

static bool lag_explains(const struct cfs_judged_node *n, const struct cfs_link_vitals *vitals)
{
	return vitals->large_us && cfs_le32_to_cpu(vitals->large_us) / TURNS < n->lag_us;
}

/* Whether the node's load explains that a probe took so long. */
static bool is_busy(const struct cfs_judged_node *n, const struct cfs_link_vitals *vitals)
{
	return n->traffic > BUSY_BYTES_PER_S || lag_explains(n, vitals);
}

static enum cfs_link_fault classify(const struct cfs_judge *j, const struct cfs_link_vitals *vitals,
				    bool busy)
{
	const uint32_t large_us = cfs_le32_to_cpu(vitals->large_us);

	if (cfs_le32_to_cpu(vitals->outcome) >= CFS_PROBE_NO_ANSWER)
		return CFS_LINK_CUT;
	if (cfs_le32_to_cpu(vitals->outcome) == CFS_PROBE_NO_LARGE)
		return CFS_LINK_NO_LARGE;
	if (cfs_le32_to_cpu(vitals->loss_ppm) >= (busy ? BUSY_LOSSY_PPM : CFS_LOSSY_PPM))
		return CFS_LINK_LOSSY;
	return !busy && large_us > CFS_SLOW_TRANSFER_US && j->usual_transfer_us &&
			       large_us / CFS_JUDGE_RATIO > j->usual_transfer_us ?
		       CFS_LINK_SLOW :
		       CFS_LINK_OK;
}

static bool is_steady(const struct cfs_judge *j, const struct cfs_judged_node *n)
{
	return cfs_judge_is_alive(j, n) &&
	       j->now_ns >= cfs_judged_steady_ns(n) + CFS_JUDGE_FRESH_NS;
}

/* A TLS handshake is itself large, so a link that drops large packets soon seems cut. */
static void keep_evidence(struct cfs_link_sample *evidence, const struct cfs_damper *damper,
			  struct cfs_link_sample sample)
{
	if (sample.fault == CFS_LINK_CUT && evidence->fault == CFS_LINK_NO_LARGE &&
	    (damper->raised || damper->run))
		sample.fault = CFS_LINK_NO_LARGE;
	*evidence = sample;
}

static void count_for_port(struct cfs_judged_port *port, uint32_t peer,
			   struct cfs_link_sample sample)
{
	struct cfs_port_tally *t = &port->tally;

	if (!t->good && !t->bad)
		t->peer = peer;
	t->several |= t->peer != peer;
	if (!sample.fault) {
		t->good++;
		return;
	}
	if (!t->bad++)
		t->bad_peer = peer;
	t->several_bad |= t->bad_peer != peer;
	keep_evidence(&port->evidence, &port->damper, sample);
}

static void count_for_link(struct cfs_judge *j, struct cfs_link_sample sample)
{
	struct cfs_judged_link *l = j->links;

	while (l < j->links + j->n_links &&
	       (l->evidence.from != sample.from || l->evidence.vitals.peer != sample.vitals.peer))
		l++;
	if (l == j->links + j->n_links) {
		if (!sample.fault || j->n_links == CFS_JUDGE_LINKS_MAX)
			return;
		j->links[j->n_links++] = (struct cfs_judged_link){ .evidence = sample };
	}
	if (sample.fault)
		keep_evidence(&l->evidence, &l->damper, sample);
	cfs_damper_note(&l->damper, sample.fault, j->now_ns, LINK_RAISE_NS);
}

static void note_transfer(struct cfs_judged_node *n, const struct cfs_link_vitals *vitals)
{
	const uint32_t transfer_us = cfs_le32_to_cpu(vitals->large_us);

	if (transfer_us && (!n->next_best_us || transfer_us < n->next_best_us))
		n->next_best_us = transfer_us;
}

/* ---- packet loss ---- */

/* A low rate shows only in the sum of a port's probes. */
static void count_losses(const struct cfs_judge *j, struct cfs_judged_node *n, uint32_t peer,
			 const struct cfs_link_vitals *vitals)
{
	struct cfs_loss_tally *t = &n->losses[(cfs_judge_position(j, peer) - (peer > n->id)) % 2];

	t->packets += cfs_le16_to_cpu(vitals->packets);
	t->lost = cfs_max(t->lost + (int16_t)cfs_le16_to_cpu(vitals->lost), 0.0);
}

/* The port's rate if it is too high with both halves of the peers; otherwise 0. */
static uint32_t spread_loss_ppm(const struct cfs_judge *j, const struct cfs_judged_node *n)
{
	const struct cfs_loss_tally *a = &n->losses[0], *b = &n->losses[1];
	const double ppm = 1e6 * (a->lost + b->lost) / cfs_max(a->packets + b->packets, 1.0);

	if (ppm / LOSS_RATIO < j->usual_loss_ppm)
		return 0;
	for (const struct cfs_loss_tally *t = a; t <= b; t++)
		if (t->lost < LOSSES_MIN || 1e6 * t->lost < t->packets * CFS_LOSSY_PPM / 2)
			return 0;
	return ppm >= (cfs_judged_port(n) ? CFS_LOSSY_PPM / 2 : CFS_LOSSY_PPM) ?
		       (uint32_t)cfs_min(ppm, 1e6) :
		       0;
}

/* The traffic of @peer is no excuse, or no port in a busy cluster would be slow. */
static struct cfs_link_sample sample_for_port(const struct cfs_judge *j,
					      const struct cfs_judged_node *n,
					      const struct cfs_judged_node *peer,
					      struct cfs_link_sample sample)
{
	const uint32_t loss_ppm = spread_loss_ppm(j, n);

	if (loss_ppm)
		sample.vitals.loss_ppm = cfs_cpu_to_le32(loss_ppm);
	sample.fault = classify(j, &sample.vitals, is_busy(n, &sample.vitals));
	if (sample.fault == CFS_LINK_SLOW && lag_explains(peer, &sample.vitals))
		sample.fault = CFS_LINK_OK;
	if (loss_ppm && sample.fault < CFS_LINK_LOSSY)
		sample.fault = CFS_LINK_LOSSY;
	return sample;
}

static bool suspects_are_few(const struct cfs_judge *j);

void cfs_judge_take_link(struct cfs_judge *j, const struct cfs_map *map,
			 struct cfs_judged_node *from, const struct cfs_link_vitals *vitals)
{
	struct cfs_judged_node *to = cfs_judge_meet(j, map, cfs_le32_to_cpu(vitals->peer));
	struct cfs_link_sample sample = { .from = from->id, .vitals = *vitals }, at_port;

	if (!to || to == from)
		return;
	if (cfs_le32_to_cpu(vitals->outcome) < CFS_PROBE_NO_ANSWER)
		cfs_judge_note_alive(j, to);
	note_transfer(from, vitals);
	note_transfer(to, vitals);
	if (cfs_le32_to_cpu(vitals->large_us) > cfs_le32_to_cpu(from->next_worst.vitals.large_us))
		from->next_worst = sample;
	if (!is_steady(j, from) || !is_steady(j, to))
		return;
	if (!cfs_judged_port(to))
		count_losses(j, from, to->id, vitals);
	if (!cfs_judged_port(from))
		count_losses(j, to, from->id, vitals);
	at_port = sample_for_port(j, from, to, sample);
	if (!at_port.fault || !cfs_judged_port(to))
		count_for_port(&from->ports[CFS_OUTBOUND], to->id, at_port);
	at_port = sample_for_port(j, to, from, sample);
	if (!at_port.fault || !cfs_judged_port(from))
		count_for_port(&to->ports[CFS_INBOUND], from->id, at_port);
	sample.fault = classify(j, vitals, is_busy(from, vitals) || is_busy(to, vitals));
	if ((sample.fault == CFS_LINK_SLOW || sample.fault == CFS_LINK_LOSSY) &&
	    (spread_loss_ppm(j, from) || spread_loss_ppm(j, to) || !suspects_are_few(j)))
		sample.fault = CFS_LINK_OK;
	if (!cfs_judged_port(from) && !cfs_judged_port(to))
		count_for_link(j, sample);
}

/* ---- once a second ---- */

static bool looks_bad(const struct cfs_port_tally *t)
{
	return t->several_bad && t->bad >= BAD_PER_GOOD * t->good;
}

static bool is_suspect(const struct cfs_judged_node *n)
{
	for (const struct cfs_judged_port *p = n->ports; p < n->ports + CFS_DIRECTIONS; p++)
		if (p->damper.raised || p->damper.run || looks_bad(&p->tally))
			return true;
	return false;
}

/* With half of the ports suspect, it is the network or the load. */
static bool suspects_are_few(const struct cfs_judge *j)
{
	unsigned alive = 0, suspects = 0;

	for (unsigned i = 0; i < j->n_nodes; i++) {
		alive += cfs_judge_is_alive(j, j->nodes[i]);
		suspects += cfs_judge_is_alive(j, j->nodes[i]) && is_suspect(j->nodes[i]);
	}
	return 2 * suspects < alive;
}

/* Bad probes take longer than good ones, so a tally waits for a second peer. */
static void judge_port(const struct cfs_judge *j, struct cfs_judged_port *port, bool may_blame)
{
	const struct cfs_port_tally *t = &port->tally;

	if (!t->several && (t->bad || !t->good)) {
		if (t->good)
			port->tally = (struct cfs_port_tally){ 0 };
		return;
	}
	cfs_damper_note(&port->damper, looks_bad(t) && (may_blame || port->damper.raised),
			j->now_ns, CFS_DAMPER_RAISE_NS);
	port->tally = (struct cfs_port_tally){ 0 };
}

static bool concerns_links(const struct cfs_judge *j, uint32_t id)
{
	const struct cfs_judged_node *n = cfs_judge_node(j, id);

	return cfs_judge_is_alive(j, n) && !cfs_judged_port(n);
}

static double loss_ppm_of(const struct cfs_loss_tally *t)
{
	return cfs_min(1e6 * t->lost / cfs_max(t->packets, 1.0), 1e6);
}

/* One lossy port raises only one half of each other node's tally. Congestion raises both. */
static uint32_t usual_loss_ppm(const struct cfs_judge *j)
{
	int64_t rates[CFS_MAP_NODES_MAX];
	size_t count = 0;

	for (unsigned i = 0; i < j->n_nodes; i++) {
		const struct cfs_judged_node *n = j->nodes[i];

		if (cfs_judge_is_alive(j, n))
			rates[count++] = (int64_t)cfs_min(loss_ppm_of(&n->losses[0]),
							  loss_ppm_of(&n->losses[1]));
	}
	return (uint32_t)cfs_judge_median(rates, count);
}

void cfs_judge_links_tick(struct cfs_judge *j)
{
	const bool may_blame = suspects_are_few(j);
	int64_t transfers[CFS_MAP_NODES_MAX];
	size_t count = 0;

	for (unsigned i = 0; i < j->n_nodes; i++) {
		struct cfs_judged_node *n = j->nodes[i];

		for (struct cfs_judged_port *p = n->ports; p < n->ports + CFS_DIRECTIONS; p++) {
			if (cfs_judge_is_alive(j, n))
				judge_port(j, p, may_blame);
			else
				*p = (struct cfs_judged_port){ 0 };
		}
		for (struct cfs_loss_tally *t = n->losses; t < n->losses + 2; t++)
			*t = (struct cfs_loss_tally){ t->packets * LOSS_DECAY,
						      t->lost * LOSS_DECAY };
		n->best_us = n->next_best_us ? n->next_best_us : n->best_us;
		n->worst = n->next_worst.vitals.large_us ? n->next_worst : n->worst;
		n->next_best_us = 0;
		n->next_worst = (struct cfs_link_sample){ 0 };
		if (n->best_us && cfs_judge_is_alive(j, n))
			transfers[count++] = n->best_us;
	}
	j->usual_loss_ppm = usual_loss_ppm(j);
	j->usual_transfer_us = (uint32_t)cfs_judge_median(transfers, count);
	for (unsigned i = j->n_links; i-- > 0;) {
		struct cfs_judged_link *l = &j->links[i];

		if (cfs_damper_is_idle(&l->damper, j->now_ns) ||
		    !concerns_links(j, l->evidence.from) ||
		    !concerns_links(j, peer_of(&l->evidence)))
			*l = j->links[--j->n_links];
	}
}
