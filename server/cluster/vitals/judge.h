/* SPDX-License-Identifier: MIT */
/*
 * judge.h - decides from all nodes' vitals which drives, ports, links and clocks are faulty.
 *
 * A part is slow only if it is so by an absolute limit and also far slower than its peers, so an
 * overloaded cluster has no slow part. Every metadata server has a judge, and a new leader therefore
 * knows the verdicts. It does no I/O. Main reactor only.
 *
 *   judge.c        nodes, drives and clocks
 *   judge_links.c  ports, which are all links of one node, and single links
 */
#ifndef CFS_SERVER_CLUSTER_VITALS_JUDGE_H
#define CFS_SERVER_CLUSTER_VITALS_JUDGE_H

#include "placement/map.h"
#include "server/cluster/vitals/damper.h"
#include "server/cluster/vitals/message.h"
#include "server/store/gauge.h"

#define CFS_JUDGE_FRESH_NS (3 * CFS_NSEC_PER_SEC)
#define CFS_JUDGE_RATIO 10u /* between a slow part and the median of its peers */
#define CFS_JUDGE_LINKS_MAX 256u
#define CFS_CLOCK_SKEW_NS (2 * CFS_NSEC_PER_SEC)

/* In the order of their harm. */
enum cfs_impairment { CFS_SOUND, CFS_SLOW, CFS_UNUSABLE };
enum cfs_link_fault { CFS_LINK_OK, CFS_LINK_SLOW, CFS_LINK_LOSSY, CFS_LINK_NO_LARGE, CFS_LINK_CUT };
enum cfs_direction { CFS_OUTBOUND, CFS_INBOUND, CFS_DIRECTIONS }; /* who probes */

struct cfs_judged_drive {
	uint32_t target;
	uint32_t waiting_ms, latency_us, cost_us[CFS_IO_CLASSES]; /* the last that were measured */
	uint32_t slow_us; /* the latency when it was last found slow */
	bool proved; /* for the node's `challenge` */
	uint32_t stalled; /* a bit for each of the last reports in which no request had completed */
	struct cfs_damper slow[CFS_IO_CLASSES], stalls, hung;
};

struct cfs_link_sample {
	uint32_t from;
	enum cfs_link_fault fault;
	struct cfs_link_vitals vitals;
};

struct cfs_judged_port {
	struct cfs_damper damper;
	struct cfs_link_sample evidence; /* the last bad one */
	struct cfs_port_tally { /* since the damper's last observation */
		unsigned good, bad;
		uint32_t peer, bad_peer; /* the first of each */
		bool several, several_bad;
	} tally;
};

struct cfs_loss_tally {
	double packets, lost; /* decaying sums */
};

struct cfs_judged_node {
	uint32_t id;
	uint64_t heard_ns; /* its last vitals */
	uint64_t alive_ns, alive_since_ns; /* these, or an answer to somebody's probe */
	uint64_t traffic;
	uint32_t lag_us;
	uint64_t overloaded_ns; /* when that lag last sufficed to make probes time out */
	int64_t offset_ns; /* its clock, less this server's */
	struct cfs_damper clock;
	struct cfs_judged_port ports[CFS_DIRECTIONS];
	struct cfs_loss_tally
		losses[2]; /* with each half of its peers, so one link shows in one only */
	uint32_t best_us, next_best_us; /* its fastest transfer in a second; 0: none */
	struct cfs_link_sample worst, next_worst; /* likewise, of its own probes */
	uint32_t challenge; /* the last that it has answered */
	unsigned n_unreached, n_drives;
	uint32_t unreached[CFS_VITALS_UNREACHED_MAX];
	struct cfs_judged_drive drives[CFS_VITALS_DRIVES_MAX];
};

struct cfs_judged_link {
	struct cfs_damper damper;
	struct cfs_link_sample evidence;
};

/* It starts zeroed. Others only read it. */
struct cfs_judge {
	uint64_t now_ns; /* of the last call that changed it */
	unsigned n_nodes, n_links;
	struct cfs_judged_node *nodes[CFS_MAP_NODES_MAX]; /* ordered by id */
	struct cfs_judged_link links[CFS_JUDGE_LINKS_MAX]; /* that have had a bad sample lately */
	uint32_t usual_cost_us[CFS_IO_CLASSES], usual_transfer_us, usual_stalls,
		usual_loss_ppm; /* medians */
	int64_t usual_offset_ns;
	uint64_t clock_spread_ns;
	struct cfs_damper clock_split; /* no majority of the clocks agrees */
};

void cfs_judge_clear(struct cfs_judge *j);
/*
 * Since when a failed probe says something about the node's link. Before, it was starting or
 * overloaded, and a handover would only move the overload to the next leader.
 */
uint64_t cfs_judged_steady_ns(const struct cfs_judged_node *n);
/* @msg has been decoded. What it says of nodes that @map lacks is ignored. */
void cfs_judge_take(struct cfs_judge *j, const struct cfs_map *map,
		    const struct cfs_vitals_msg *msg, uint64_t now_ns, uint64_t real_ns);
/* Once a second. */
void cfs_judge_tick(struct cfs_judge *j, const struct cfs_map *map, uint64_t now_ns);

/* These return NULL if there is none, and accept NULL. */
struct cfs_judged_node *cfs_judge_node(const struct cfs_judge *j, uint32_t id);
const struct cfs_judged_drive *cfs_judged_drive(const struct cfs_judged_node *n, uint32_t target);
/* The faulty direction of its port. */
const struct cfs_judged_port *cfs_judged_port(const struct cfs_judged_node *n);

bool cfs_judge_is_alive(const struct cfs_judge *j, const struct cfs_judged_node *n);
enum cfs_impairment cfs_drive_impairment(const struct cfs_judged_drive *d);
/* That of its drive or of its node's port, whichever is worse. */
enum cfs_impairment cfs_judge_target(const struct cfs_judge *j, const struct cfs_map *map,
				     const struct cfs_target *t);
/* Whether a journal on the target should leave the leadership to others. */
bool cfs_judge_shuns(const struct cfs_judge *j, const struct cfs_map *map,
		     const struct cfs_target *t);
/* Whether a faulty link joins the node and @peer, or any other if that is NULL. */
bool cfs_judge_has_bad_link(const struct cfs_judge *j, uint32_t node, const uint32_t *peer);

/* Between the two files. */
/* The index that the node has or would get. */
unsigned cfs_judge_position(const struct cfs_judge *j, uint32_t id);
/* Creates it if @map has it. */
struct cfs_judged_node *cfs_judge_meet(struct cfs_judge *j, const struct cfs_map *map, uint32_t id);
void cfs_judge_note_alive(const struct cfs_judge *j, struct cfs_judged_node *n);
/* The lower median, which sorts @values; 0 if there are none. */
int64_t cfs_judge_median(int64_t *values, size_t count);
void cfs_judge_take_link(struct cfs_judge *j, const struct cfs_map *map,
			 struct cfs_judged_node *from, const struct cfs_link_vitals *vitals);
void cfs_judge_links_tick(struct cfs_judge *j);

#endif
