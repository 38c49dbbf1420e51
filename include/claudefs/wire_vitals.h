/* SPDX-License-Identifier: MIT */
/*
 * wire_vitals.h - measurements of drives, links and clocks. Nothing here is stored.
 */
#ifndef CLAUDEFS_WIRE_VITALS_H
#define CLAUDEFS_WIRE_VITALS_H

#include <claudefs/wire.h>

/* From a node or a client. It has no body, and its reply has a payload as long as its own. */
#define CFS_OP_LINK_PROBE 141
#define CFS_PROBE_BYTES (128u << 10)
struct cfs_link_probe_rep {
	cfs_le32 sent_packets, lost_packets; /* by the responder on this connection; they wrap */
};

/*
 * From every node to every metadata server, once a second. The body is struct cfs_vitals_head, its
 * drives, its links, and the le32 ids of its unreached nodes.
 */
#define CFS_OP_VITALS 142
#define CFS_VITALS_DRIVES_MAX 64u
#define CFS_VITALS_LINKS_MAX 32u
#define CFS_VITALS_UNREACHED_MAX 32u /* a full list stands for all nodes */
struct cfs_vitals_head {
	cfs_le64 real_ns;
	cfs_le64 traffic; /* bytes of objects per second, in both directions */
	cfs_le32 node; /* id */
	cfs_le32 challenge; /* the one that this message answers, or 0 */
	cfs_le16 n_drives, n_links;
	cfs_le16 n_unreached; /* members of its Raft groups that it has not reached since then */
	cfs_le16 lag_ms; /* how late its main thread has lately run its timers */
};
_Static_assert(sizeof(struct cfs_vitals_head) == 32, "cfs_vitals_head");

struct cfs_drive_vitals {
	cfs_le32 target;
	cfs_le32 flags; /* CFS_DRIVE_* */
	cfs_le32 waiting_ms; /* the age of its oldest request */
	cfs_le32 latency_us; /* the mean since the last message; 0: nothing has completed */
	cfs_le32 cost_us[2]; /* likewise, of reads and of writes: see server/store/gauge.h */
};
_Static_assert(sizeof(struct cfs_drive_vitals) == 24, "cfs_drive_vitals");
#define CFS_DRIVE_HUNG 1u
#define CFS_DRIVE_PROVED 2u /* it has completed a durable write that began after the challenge */

enum cfs_probe_outcome { CFS_PROBE_ANSWERED, CFS_PROBE_NO_LARGE, CFS_PROBE_NO_ANSWER };
struct cfs_link_vitals {
	cfs_le32 peer; /* id */
	cfs_le32 outcome; /* enum cfs_probe_outcome */
	cfs_le32 small_us, large_us; /* round trips; large_us 0: not measured */
	cfs_le32 loss_ppm; /* over the last seconds, in both directions */
	cfs_le16 packets, lost; /* of this probe alone; signed, as a loss may be revoked */
};
_Static_assert(sizeof(struct cfs_link_vitals) == 24, "cfs_link_vitals");

/* Only the leader's reply has a body. */
struct cfs_vitals_rep {
	cfs_le64 shunned; /* a bit for each drive of the message: no journal on it should lead */
	cfs_le32 challenge; /* not 0: the node is to prove its drives and links; for ok-to-stop */
	cfs_le32 pad;
};

/*
 * From a client to the leader of shard 0, on its callback connection. The status ERANGE says that
 * its clock seems wrong, and asks for another message soon. Without that connection it goes to any
 * node, as a worker's request, and from there to the metadata servers as struct cfs_relayed_vitals.
 */
#define CFS_OP_CLIENT_VITALS 143
#define CFS_COMPLAINTS_MAX 5u
enum cfs_path_fault { CFS_PATH_OK, CFS_PATH_SLOW, CFS_PATH_NO_LARGE, CFS_PATH_CUT };
struct cfs_path_vitals {
	cfs_le32 target; /* one of the node's */
	cfs_le32 fault; /* enum cfs_path_fault */
};
struct cfs_client_vitals {
	cfs_le64 session, real_ns;
	cfs_le32 own_link; /* enum cfs_path_fault: what all of its paths have in common */
	cfs_le32 n_paths;
	struct cfs_path_vitals paths[CFS_COMPLAINTS_MAX];
};
_Static_assert(sizeof(struct cfs_client_vitals) == 64, "cfs_client_vitals");

struct cfs_relayed_vitals {
	struct cfs_client_vitals vitals;
	cfs_le32 confined; /* not 0: its certificate is limited to a directory */
	char name[68]; /* terminated */
};
_Static_assert(sizeof(struct cfs_relayed_vitals) == 136, "cfs_relayed_vitals");

#endif
