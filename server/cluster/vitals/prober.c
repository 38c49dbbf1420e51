// SPDX-License-Identifier: MIT
/* prober.c - see prober.h. */
#include "server/cluster/vitals/prober.h"

#include "rpc/codec.h"
#include "tls/creds.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define DEADLINE_MS 2000u
#define ROUND_SECONDS 20u
#define RATE_MIN 4u /* probes a second */
#define RATE_MAX 16u
#define FOLLOW_UPS 12u /* enough for a verdict to change */
#define FOLLOW_UPS_AT_ONCE 2u /* in one tick */
#define LISTED_MAX 16u
#define HISTORY 8 /* seconds that the loss rate covers, roughly */
#define LOSSES_MIN 4 /* fewer are chance */
#define BURST_MIN 2 /* packets */

struct link {
	struct cfs_prober *prober;
	uint32_t peer;
	char addr[CFS_ADDR_BYTES];
	struct cfs_peer_call call;
	bool calling, unreported, suspicious;
	bool bad_dates; /* the last handshake failed for a certificate's dates */
	unsigned follow_ups;
	uint64_t began_ns, sent_ns, reached_ns, counted_ns;
	struct cfs_link_vitals next, last;
	struct cfs_packet_counts ours, theirs;
	double packets, losses; /* decaying sums */
};

struct cfs_prober {
	struct cfs_host *host;
	struct cfs_peers *peers;
	uint32_t offset, credit;
	unsigned n_links;
	struct link *links[CFS_MAP_NODES_MAX];
};

static uint64_t now(const struct cfs_prober *p)
{
	return cfs_clock_boot_ns(p->host->p.clock);
}

/* ---- one probe ---- */

/* The count of lost packets falls when a retransmission proves needless. */
static void add_increase(struct cfs_packet_counts *known, struct cfs_packet_counts current,
			 int64_t *packets, int64_t *lost)
{
	if (current.sent < known->sent) /* a new connection */
		*known = (struct cfs_packet_counts){ 0 };
	*packets += current.sent - known->sent;
	*lost += (int64_t)current.lost - known->lost;
	*known = current;
}

static cfs_le16 saturated(int64_t count)
{
	return cfs_cpu_to_le16((uint16_t)cfs_max(cfs_min(count, INT16_MAX), -INT16_MAX));
}

/*
 * A full queue drops dozens of packets at once, now and then, but a faulty link drops some in probe
 * after probe. So a large loss counts only as far as the probe before has confirmed it.
 */
static int64_t without_burst(const struct link *l, int64_t packets, int64_t lost)
{
	const int64_t previous = (int16_t)cfs_le16_to_cpu(l->last.lost);
	const int64_t harmless = cfs_max(packets * CFS_LOSSY_PPM / 1000000, BURST_MIN);

	return cfs_min(lost, cfs_max(harmless, 2 * previous));
}

static void count_packets(struct link *l, const struct cfs_msg *reply)
{
	const double seconds = (double)(now(l->prober) - l->counted_ns) / CFS_NSEC_PER_SEC;
	/* What was sent again during an outage says nothing about the link now. */
	const bool counts = cfs_le32_to_cpu(l->last.outcome) == CFS_PROBE_ANSWERED;
	const double kept = counts ? cfs_max(1 - seconds / HISTORY, 0.0) : 0;
	struct cfs_link_probe_rep rep = { 0 };
	int64_t packets = 0, lost = 0;

	if (cfs_le32_to_cpu(reply->hdr.body_len) >= sizeof(rep))
		memcpy(&rep, reply->body, sizeof(rep));
	add_increase(&l->ours, cfs_peer_packets(l->prober->peers, l->addr), &packets, &lost);
	add_increase(&l->theirs,
		     (struct cfs_packet_counts){ cfs_le32_to_cpu(rep.sent_packets),
						 cfs_le32_to_cpu(rep.lost_packets) },
		     &packets, &lost);
	if (!counts)
		packets = lost = 0;
	lost = without_burst(l, packets, lost);
	l->next.packets = saturated(packets);
	l->next.lost = saturated(lost);
	l->packets = l->packets * kept + (double)packets;
	l->losses = cfs_max(l->losses * kept + (double)lost, 0.0);
	l->counted_ns = now(l->prober);
}

static void finish(struct link *l, enum cfs_probe_outcome outcome)
{
	const double loss_ppm = 1e6 * l->losses / cfs_max(l->packets, l->losses + 1);
	const bool suspicious = outcome != CFS_PROBE_ANSWERED ||
				cfs_le32_to_cpu(l->next.large_us) > CFS_SLOW_TRANSFER_US ||
				loss_ppm >= CFS_LOSSY_PPM;

	l->next.outcome = cfs_cpu_to_le32(outcome);
	l->next.loss_ppm = cfs_cpu_to_le32(l->losses >= LOSSES_MIN ? (uint32_t)loss_ppm : 0);
	l->last = l->next;
	l->calling = false;
	l->unreported = true;
	if (outcome == CFS_PROBE_ANSWERED)
		l->reached_ns = l->began_ns;
	if (suspicious != l->suspicious ||
	    (outcome == CFS_PROBE_ANSWERED && loss_ppm >= CFS_LOSSY_PPM))
		l->follow_ups = FOLLOW_UPS;
	l->suspicious = suspicious;
}

static void send_probe(struct link *l, uint32_t bytes,
		       void (*done)(struct cfs_peer_call *call, int err, struct cfs_msg *reply))
{
	int rc = -ENOMEM;

	l->call = (struct cfs_peer_call){ .opcode = CFS_OP_LINK_PROBE,
					  .payload = bytes ? calloc(1, bytes) : NULL,
					  .payload_len = bytes,
					  .done = done };
	l->sent_ns = now(l->prober);
	if (!bytes || l->call.payload)
		rc = cfs_peer_call(l->prober->peers, l->addr, &l->call);
	l->calling = !rc;
	/* That is the pause after a failed connection, which says nothing new. */
	if (rc && rc != -ENOMEM && rc != -ENOTCONN && rc != -EHOSTUNREACH)
		finish(l, CFS_PROBE_NO_ANSWER);
}

static void large_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct link *l = cfs_container_of(call, struct link, call);

	if (!err) {
		l->next.large_us = cfs_vitals_us(now(l->prober) - l->sent_ns);
		count_packets(l, reply);
	}
	finish(l, !err		    ? CFS_PROBE_ANSWERED :
		  err == -ETIMEDOUT ? CFS_PROBE_NO_LARGE :
				      CFS_PROBE_NO_ANSWER);
}

static void small_done(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct link *l = cfs_container_of(call, struct link, call);
	const uint32_t bytes = l->prober->host->p.probe_bytes;

	l->bad_dates = err == -CFS_TLS_E_EXPIRED || err == -CFS_TLS_E_OWN_EXPIRED;
	if (err) {
		finish(l, CFS_PROBE_NO_ANSWER);
		return;
	}
	l->next.small_us = cfs_vitals_us(now(l->prober) - l->sent_ns);
	if (reply->hdr.status) /* an earlier release */
		finish(l, CFS_PROBE_ANSWERED);
	else
		send_probe(l, bytes ? bytes : CFS_PROBE_BYTES, large_done);
}

static void probe(struct link *l)
{
	if (!l || l->calling)
		return;
	l->began_ns = now(l->prober);
	l->follow_ups -= l->follow_ups > 0;
	l->next = (struct cfs_link_vitals){ .peer = cfs_cpu_to_le32(l->peer) };
	send_probe(l, 0, small_done);
}

void cfs_prober_serve(struct cfs_caller *caller, const struct cfs_msg *msg)
{
	const struct cfs_packet_counts packets = cfs_conn_packets(caller->conn);
	const struct cfs_link_probe_rep rep = { cfs_cpu_to_le32(packets.sent),
						cfs_cpu_to_le32(packets.lost) };
	const uint32_t bytes = cfs_min(cfs_le32_to_cpu(msg->hdr.payload_len), CFS_PROBE_BYTES);
	void *payload = bytes ? calloc(1, bytes) : NULL;
	struct cfs_send send = { .body = &rep,
				 .body_len = sizeof(rep),
				 .payload = payload,
				 .payload_len = payload ? bytes : 0,
				 .payload_done = payload ? free : NULL,
				 .payload_arg = payload };

	cfs_hdr_init_reply(&send.hdr, &msg->hdr, 0);
	cfs_caller_send(caller, &send);
}

/* ---- whom to probe ---- */

/* NULL if out of memory. */
static struct link *link_to(struct cfs_prober *p, const struct cfs_map_node *peer)
{
	struct link *l = NULL;

	for (unsigned i = 0; i < p->n_links && !l; i++)
		if (p->links[i]->peer == peer->id)
			l = p->links[i];
	if (!l && p->n_links < CFS_MAP_NODES_MAX && (l = calloc(1, sizeof(*l)))) {
		l->prober = p;
		l->peer = peer->id;
		p->links[p->n_links++] = l;
	}
	if (l && !l->calling)
		memcpy(l->addr, peer->addr, sizeof(l->addr));
	return l;
}

static void follow_up(struct cfs_prober *p)
{
	unsigned started = 0;

	for (unsigned i = p->n_links; i-- > 0;) {
		struct link *l = p->links[i];

		if (l->calling)
			continue;
		if (!cfs_map_node(p->host->map, l->peer)) {
			free(l);
			p->links[i] = p->links[--p->n_links];
		} else if (l->follow_ups && now(p) >= l->began_ns + CFS_NSEC_PER_SEC &&
			   started++ < FOLLOW_UPS_AT_ONCE) {
			probe(l);
		}
	}
}

void cfs_prober_tick(struct cfs_prober *p, const struct cfs_map_node *self)
{
	const struct cfs_map *map = p->host->map;
	const uint32_t others = map->n_nodes - 1;
	const uint32_t wanted = (others + ROUND_SECONDS - 1) / ROUND_SECONDS;

	p->credit += cfs_min(cfs_min(cfs_max(wanted, RATE_MIN), RATE_MAX), others);
	for (; others && p->credit >= CFS_PROBER_TICKS; p->credit -= CFS_PROBER_TICKS) {
		p->offset = p->offset % others + 1;
		probe(link_to(
			p,
			&map->nodes[((uint32_t)(self - map->nodes) + p->offset) % map->n_nodes]));
	}
	follow_up(p);
}

bool cfs_prober_reach(struct cfs_prober *p, const struct cfs_map_node *peer, uint64_t since_ns)
{
	struct link *l = link_to(p, peer);

	if (l && l->reached_ns >= since_ns)
		return true;
	probe(l);
	return false;
}

/* ---- results ---- */

void cfs_prober_collect(struct cfs_prober *p, struct cfs_vitals_msg *msg)
{
	uint16_t count = 0;

	for (unsigned i = 0; i < p->n_links && count < CFS_VITALS_LINKS_MAX; i++) {
		if (p->links[i]->unreported)
			msg->links[count++] = p->links[i]->last;
		p->links[i]->unreported = false;
	}
	msg->head.n_links = cfs_cpu_to_le16(count);
}

bool cfs_prober_has_bad_dates(const struct cfs_prober *p, uint32_t peer)
{
	for (unsigned i = 0; i < p->n_links; i++)
		if (p->links[i]->peer == peer)
			return p->links[i]->bad_dates;
	return false;
}

static uint64_t badness(const struct link *l)
{
	return (uint64_t)cfs_le32_to_cpu(l->last.outcome) << 32 | cfs_le32_to_cpu(l->last.large_us);
}

static int worst_first(const void *a, const void *b)
{
	const uint64_t x = badness(*(struct link *const *)a), y = badness(*(struct link *const *)b);

	return (x < y) - (x > y);
}

static json_t *measured(cfs_le32 us)
{
	return us ? json_integer(cfs_le32_to_cpu(us)) : json_null();
}

json_t *cfs_prober_json(const struct cfs_prober *p)
{
	struct link *sorted[CFS_MAP_NODES_MAX];
	json_t *all = json_object();

	for (unsigned i = 0; i < p->n_links; i++)
		sorted[i] = p->links[i];
	qsort(sorted, p->n_links, sizeof(struct link *), worst_first);
	for (unsigned i = 0; i < cfs_min(p->n_links, LISTED_MAX); i++) {
		const struct cfs_link_vitals *last = &sorted[i]->last;

		json_object_set_new(all, sorted[i]->addr,
				    json_pack("{s:b, s:o, s:o, s:f}", "answers", !last->outcome,
					      "small_us", measured(last->small_us), "large_us",
					      measured(last->large_us), "loss",
					      cfs_le32_to_cpu(last->loss_ppm) / 1e6));
	}
	return all;
}

/* ---- life ---- */

struct cfs_prober *cfs_prober_new(struct cfs_host *host)
{
	struct cfs_peers_params params = { .clock = host->p.clock,
					   .net = host->p.net,
					   .local_addr = host->advertise,
					   .local_listen = CFS_HOST_LOCAL_ADDR,
					   .quiet = true,
					   .deadline_ms = DEADLINE_MS };
	struct cfs_prober *p = calloc(1, sizeof(*p));

	memcpy(params.cluster, host->cluster, sizeof(params.cluster));
	if (!p || cfs_peers_create(&params, &p->peers)) {
		free(p);
		return NULL;
	}
	p->host = host;
	return p;
}

void cfs_prober_close(struct cfs_prober *p)
{
	if (p)
		cfs_peers_close(p->peers);
}

bool cfs_prober_busy(const struct cfs_prober *p)
{
	return p && cfs_peers_busy(p->peers);
}

void cfs_prober_free(struct cfs_prober *p)
{
	if (!p)
		return;
	cfs_peers_destroy(p->peers);
	while (p->n_links)
		free(p->links[--p->n_links]);
	free(p);
}
