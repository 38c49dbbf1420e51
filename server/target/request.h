/* SPDX-License-Identifier: MIT */
/*
 * request.h - work on a reactor, and operations on a local store from any reactor.
 *
 * A request runs on the store's home reactor and completes on the one that submitted it. It goes by
 * mail if they differ. For a store on the main reactor, a data reactor verifies the checksums, and
 * first tries each read itself.
 */
#ifndef CFS_SERVER_TARGET_REQUEST_H
#define CFS_SERVER_TARGET_REQUEST_H

#include "dev/nvme.h"
#include "base/list.h"
#include "placement/digest.h"
#include "server/target/service.h"

struct cfs_local_target;

struct cfs_clock *cfs_reactor_clock(const struct cfs_reactor *r);
struct cfs_peers *cfs_reactor_peers(const struct cfs_reactor *r);
/* From the main reactor: calls @fn on @r, and waits for it. */
void cfs_reactor_run(struct cfs_reactor *r, void (*fn)(void *arg), void *arg);
/*
 * Reads that wait for the bucket have their own connections, so that they delay no other call. Each
 * hop has its own too: calls that wait for further calls must not use up the credits of those.
 */
enum cfs_relay_hop { CFS_HOP_FIRST, CFS_HOP_LAST, CFS_RELAY_HOPS };
/* Only on cfs_service_bulk(). */
struct cfs_peers *cfs_reactor_relay_peers(const struct cfs_reactor *r, enum cfs_relay_hop hop);
/* The newest map, or NULL. Valid until the next call on this reactor. */
struct cfs_map *cfs_reactor_map(struct cfs_reactor *r);
/* NULL if this node has no such target. */
struct cfs_local_target *cfs_reactor_target(const struct cfs_reactor *r, uint32_t id);

/* The first member of heap-allocated work. A reactor is busy while it has any. */
struct cfs_job {
	struct cfs_list link;
	struct cfs_reactor *reactor;
	void (*release)(struct cfs_job *job); /* frees what the job owns; may be NULL */
};
/* @size zeroed bytes, or NULL. */
void *cfs_job_new(struct cfs_reactor *r, size_t size, void (*release)(struct cfs_job *job));
void cfs_job_free(struct cfs_job *job);

enum cfs_request_type {
	CFS_REQUEST_WRITE, /* `write` */
	CFS_REQUEST_REPAIR, /* the same, but it replaces a corrupt replica and leaves space free */
	CFS_REQUEST_READ, /* `read`; after a success, cfs_request_release() */
	CFS_REQUEST_REREAD, /* verifies a replica that was corrupt; EAGAIN: none is due */
	CFS_REQUEST_DELETE, /* `batch`: oids, count */
	CFS_REQUEST_LIST, /* `batch`: oids, lens and cursor are filled in; count is the most, then the result */
	CFS_REQUEST_PROBE, /* `batch`: oids, count; states is filled in */
	CFS_REQUEST_DIGEST, /* `digest` */
	CFS_REQUEST_LOCATE, /* `locate` */
	CFS_REQUEST_PULL, /* `write`: oid, len */
	CFS_REQUEST_STAGED, /* `staged`; needs no target */
	CFS_REQUEST_ACCESS, /* `access`; needs no target */
	CFS_REQUEST_RECALL, /* `recall`; needs no target */
};

/* The status of a request that must not be answered, because the node stops. */
#define CFS_REQUEST_UNANSWERED ECONNABORTED

/* The caller's memory until done(), which may be called before cfs_request_submit() returns. */
struct cfs_request {
	enum cfs_request_type type;
	struct cfs_local_target *target;
	uint64_t epoch; /* of the map that the sender acts on; 0: none */
	void (*done)(struct cfs_request *r);
	uint32_t status; /* 0, errno or CFS_E_* */
	union {
		struct cfs_store_write write;
		struct cfs_store_read read;
		struct {
			struct cfs_staged_query query;
			uint8_t *data; /* the caller's CFS_STAGE_LARGE_MAX bytes */
			uint32_t len;
		} staged;
		struct {
			struct cfs_oid oid;
			struct cfs_store_place place;
			struct cfs_nvme_access nvme;
		} locate;
		struct {
			uint32_t pg, slot;
			struct cfs_digest *result; /* the caller's */
		} digest;
		struct cfs_access_query access;
		struct cfs_recall_query recall;
	};
	struct {
		struct cfs_oid *oids;
		uint32_t *lens;
		uint8_t *states; /* enum cfs_replica_state */
		uint32_t count;
		uint64_t cursor;
		enum cfs_list_filter filter;
		bool only_readable; /* a list omits corrupt replicas */
		bool committed; /* see CFS_DELETE_COMMITTED */
	} batch;
	/* private */
	struct cfs_reactor *origin, *executor;
	struct cfs_store *reader; /* the origin's, if that has the read's buffer */
	struct cfs_mail mail;
	struct cfs_store_delete deletion;
	struct cfs_list change_link;
	uint64_t admitted_epoch;
	void (*released)(struct cfs_request *r);
};

void cfs_request_submit(struct cfs_reactor *origin, struct cfs_request *r);
/* Returns the buffer of a read to its store. The request is in use until @released. */
void cfs_request_release(struct cfs_request *r, void (*released)(struct cfs_request *r));

/* A wire status as 0 or -errno: -ENOENT no object, -EBADMSG corrupt, -ESTALE an old map. */
int cfs_status_errno(uint32_t status);

#endif
