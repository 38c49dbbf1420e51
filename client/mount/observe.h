/* SPDX-License-Identifier: MIT */
/*
 * observe.h - seeing what a mount does: its BPF maps and tables (bpf_maps.h, for as long as the mount answers; c->bpf->maps is for
 * whoever fills them), counters and times of every request, and the connections of `claudefs top` and `claudefs trace`.
 *
 * There are two views of requests. The client's own counts and times them in its workers: always there. The kernel's, by BPF programs,
 * sees all that the mount was asked, the waiting, and what a BPF program answered; it costs every FUSE request on the
 * machine something and is attached only while somebody is connected. Where it cannot be had the first one stands in, and
 * says why. A connection that breaks, however, takes its programs with it.
 *
 * start, refresh, disconnect and stop are the main thread's, connect the control thread's.
 */
#ifndef CFS_CLIENT_OBSERVE_H
#define CFS_CLIENT_OBSERVE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_client;
struct cfs_mds;
struct cfs_mount_opts;

/*
 * The mount answers, its tiers are probed but not started. Makes the maps, of a size that an answering program can use if one is going
 * to be loaded, or if the user names a size; with bpf=off none. Never fails: c->bpf->why then says what is missing.
 */
void cfs_observe_start(struct cfs_client *c, const struct cfs_mount_opts *o);
/* Updates what bpftool shows. Returns the milliseconds until the next call, or -1 if none is needed */
int cfs_observe_refresh(struct cfs_client *c);
/* ends all connections; no new ones come */
void cfs_observe_disconnect(struct cfs_client *c);
/* the tiers are stopped, the transport is gone */
void cfs_observe_stop(struct cfs_client *c);

/* the session's state, number or deadline has changed; c->lock is held */
void cfs_observe_session(struct cfs_mds *m);

/* can the kernel's view be had here? 0, and nothing in why or why there are no tables; or -errno and one line in why. Needs no mount and leaves nothing behind */
int cfs_observe_probe(char *why, size_t len);

/* ---- connections (observe_conn.c) ----------------------------------------------------------------------- */
struct cfs_observe_want {
	bool trace;			/* requests as they end; else a sample of all counters for each line received */
	uint32_t pid;			/* of trace: 0 any */
	uint64_t ino;			/* of trace: 0 any */
	uint64_t dir;			/* the directory that names it, for requests that ask by name; 0: not known */
	uint64_t name_sum;		/* cfs_bpf_event_sum() of that name */
};

/*
 * Serve a connection of the control socket until it breaks, on a thread of its own. Lines of JSON (docs/reference/observability.md).
 * Return: 0: fd is taken; -EBUSY: as many as may be; or -errno.
 */
int cfs_observe_connect(struct cfs_client *c, int fd, const struct cfs_observe_want *want);

#endif
