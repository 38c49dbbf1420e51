/* SPDX-License-Identifier: MIT */
/*
 * roster.h - the latest NODE_REPORT of every node. Each metadata server keeps one, so a new leader
 * knows at once which nodes are up. Metadata reactor only.
 */
#ifndef CFS_SERVER_CLUSTER_ROSTER_H
#define CFS_SERVER_CLUSTER_ROSTER_H

#include "base/base.h"
#include "base/clock.h"
#include "placement/map.h"
#include "server/member/notes.h"
#include "server/meta/level.h"

#include <claudefs/wire_setup.h>
#include <claudefs/wire_targets.h>

#define CFS_REPORT_EVERY_NS (500 * CFS_NSEC_PER_MSEC)
#define CFS_NODE_DOWN_NS (1500 * CFS_NSEC_PER_MSEC) /* without a report */
#define CFS_REPORT_TARGETS_MAX (CFS_MEMBER_TARGETS_MAX + CFS_EXTRA_TARGETS_MAX)
#define CFS_ROSTER_MAX (CFS_MAP_NODES_MAX + 64u)

struct cfs_report {
	struct cfs_node_report head;
	struct cfs_target_report targets[CFS_REPORT_TARGETS_MAX];
	struct cfs_node_facts facts; /* all zero from a node of format level 1 */
	struct cfs_extra_target extra[CFS_EXTRA_TARGETS_MAX]; /* their `report` is in `targets` */
	struct cfs_notes notes;
};

struct cfs_roster_entry {
	struct cfs_report report;
	uint64_t heard_ns, since_ns; /* the last report; the first after a silence */
	enum cfs_verdict verdict; /* of this server, if it leads. A refused node is down. */
	uint64_t withheld; /* a bit for each target of the report: see vitals/quarantine.h */
	bool disconnected; /* since its last report */
	uint64_t damage_seen[CFS_REPORT_TARGETS_MAX]; /* what this leader has passed on to recovery */
};

struct cfs_roster {
	struct cfs_clock *clock;
	uint64_t patient_until_ns; /* silence means nothing: we have just started, or were stalled */
	unsigned count;
	struct cfs_roster_entry *entries[CFS_ROSTER_MAX]; /* ordered by address */
};

/* What the reports say of a map's nodes and targets, by index. NULL: nothing. */
struct cfs_survey {
	struct cfs_roster_entry *nodes[CFS_MAP_NODES_MAX];
	const struct cfs_target_report *targets[CFS_MAP_TARGETS_MAX];
};

enum cfs_node_liveness { CFS_LIVE_UNKNOWN, CFS_LIVE_DOWN, CFS_LIVE_UP };

static inline uint32_t cfs_report_targets(const struct cfs_report *report)
{
	return cfs_le32_to_cpu(report->head.n_targets);
}

static inline bool cfs_report_has(const struct cfs_report *report, uint32_t flag)
{
	return cfs_le32_to_cpu(report->head.flags) & flag;
}

static inline uint32_t cfs_report_copies(const struct cfs_report *report)
{
	return cfs_le32_to_cpu(report->head.flags) >> CFS_REPORT_COPIES_SHIFT &
	       CFS_REPORT_COPIES_MASK;
}

static inline enum cfs_level cfs_report_level(const struct cfs_report *report)
{
	return report->facts.level ? (enum cfs_level)cfs_le16_to_cpu(report->facts.level) :
				     CFS_LEVEL_1;
}

/* Whether no leader has ever accepted its disks. A node of format level 1 cannot tell. */
static inline bool cfs_report_is_blank(const struct cfs_report *report)
{
	return !report->facts.mark.founded_ns;
}

/* The free space of a state directory in one byte: MiB, with 3 bits of mantissa below 5 of exponent. */
static inline uint8_t cfs_state_free_code(uint64_t bytes)
{
	uint64_t mantissa = cfs_min(bytes, (uint64_t)1 << 50) / CFS_MIB;
	unsigned exponent = 1;

	for (; mantissa >> 4; exponent++)
		mantissa /= 2;
	return (uint8_t)(mantissa < 8 ? 1 : exponent << 3 | (mantissa - 8));
}

/* Rounded down by less than an eighth, or to 0 below 8 MiB. UINT64_MAX if the node has not said. */
static inline uint64_t cfs_report_state_free_bytes(const struct cfs_report *report)
{
	const unsigned code = report->facts.state_free;

	if (code < 8)
		return code ? 0 : UINT64_MAX;
	return (8 + (code & 7)) * CFS_MIB << ((code >> 3) - 1);
}

/* What a new member needs in its state directory, including the reserve that it keeps there. */
static inline uint64_t cfs_state_dir_need(uint64_t state_bytes)
{
	return state_bytes + state_bytes / 8 + 16 * CFS_MIB;
}

/* The length of its encoding up to the facts. */
static inline uint32_t cfs_report_bytes(const struct cfs_report *report)
{
	return (uint32_t)(sizeof(report->head) +
			  cfs_min(cfs_report_targets(report), CFS_MEMBER_TARGETS_MAX) *
				  sizeof(report->targets[0]));
}

static inline uint64_t cfs_report_inventory(const struct cfs_report *report, size_t index)
{
	return cfs_le64_to_cpu(index < CFS_MEMBER_TARGETS_MAX ?
				       report->facts.inventories[index] :
				       report->extra[index - CFS_MEMBER_TARGETS_MAX].inventory);
}

static inline const char *cfs_report_device(const struct cfs_report *report, size_t index)
{
	return index < CFS_MEMBER_TARGETS_MAX ?
		       report->facts.devices[index] :
		       report->extra[index - CFS_MEMBER_TARGETS_MAX].device;
}

/* Return: the length. */
uint32_t cfs_report_encode(const struct cfs_report *report, uint8_t out[sizeof(*report)]);
/* Checks untrusted bytes. Return: 0 or -EPROTO. */
[[nodiscard]] int cfs_report_decode(const void *body, uint32_t len, struct cfs_report *ret);
/* NULL if the report has no such target. */
const struct cfs_target_report *cfs_report_target(const struct cfs_report *report, uint32_t id);
/* Whether one of its targets is the very disk that @map has under that id. */
bool cfs_report_has_known_disk(const struct cfs_map *map, const struct cfs_report *report);

void cfs_roster_clear(struct cfs_roster *roster);
/* True if it says something new about who is there. That outdates every survey. */
bool cfs_roster_note(struct cfs_roster *roster, const struct cfs_report *report);
/* NULL if nobody has reported from there. */
struct cfs_roster_entry *cfs_roster_find(const struct cfs_roster *roster, const char *addr);

/* These accept NULL. */
static inline bool cfs_roster_withholds(const struct cfs_roster_entry *entry,
					const struct cfs_target_report *target)
{
	return entry && target && entry->withheld >> (target - entry->report.targets) & 1;
}

bool cfs_roster_is_fresh(const struct cfs_roster *roster, const struct cfs_roster_entry *entry);
enum cfs_node_liveness cfs_roster_node_live(const struct cfs_roster *roster,
					    const struct cfs_roster_entry *entry);
enum cfs_node_liveness cfs_roster_target_live(const struct cfs_roster *roster,
					      const struct cfs_roster_entry *entry,
					      const struct cfs_target_report *target);

/*
 * A report speaks for the node that has one of its targets. It may come from a new address, but only
 * while the old one is silent, and only with a disk of that node or with blank ones. Other disks
 * with those ids are of a machine that has been removed or replaced.
 */
void cfs_roster_survey(const struct cfs_roster *roster, const struct cfs_map *map,
		       struct cfs_survey *ret);

/*
 * The upper half of a target report's flags is the space that its disk has gained since the format.
 * It counts MiB, with 11 bits of mantissa below 5 of exponent. Released servers send zero.
 */
static inline uint32_t cfs_unused_space_flags(uint64_t bytes)
{
	uint64_t mantissa = cfs_min(bytes, (uint64_t)1 << 60) / CFS_MIB;
	uint32_t exponent = 0;

	for (; mantissa >> 11; exponent++)
		mantissa /= 2;
	return (exponent << 11 | (uint32_t)mantissa) << 16;
}

static inline uint64_t cfs_report_unused_bytes(const struct cfs_target_report *report)
{
	const uint32_t field = cfs_le32_to_cpu(report->flags) >> 16;

	return (field & 0x7ff) * CFS_MIB << (field >> 11);
}

#endif
