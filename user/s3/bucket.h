/* SPDX-License-Identifier: MIT */
/*
 * bucket.h - the object store interface: the only way that server logic reaches S3.
 *
 * Implementations: libcurl on a reactor of its own (s3/client.h), and the simulator's.
 */
#ifndef CFS_S3_BUCKET_H
#define CFS_S3_BUCKET_H

#include "base/clock.h"
#include "crypt/envelope.h"

#include <stddef.h>
#include <sys/uio.h>

#define CFS_BUCKET_KEY_MAX 128u /* with the NUL; below the configured prefix */
#define CFS_BUCKET_LIST_MAX 1000u
#define CFS_BUCKET_DELETE_MAX 1000u
#define CFS_BUCKET_WHY_MAX 200u

enum cfs_bucket_verb {
	CFS_BUCKET_PUT,
	CFS_BUCKET_GET,
	CFS_BUCKET_DELETE, /* succeeds if the key is missing */
	CFS_BUCKET_LIST,
	CFS_BUCKET_VERBS,
};

/* Why a request is made, which explains the bill. */
enum cfs_bucket_purpose {
	CFS_BUCKET_FOR_CONTROL, /* the owner, fencing tokens and probes */
	CFS_BUCKET_FOR_READ,
	CFS_BUCKET_FOR_PROMOTION,
	CFS_BUCKET_FOR_UPLOAD,
	CFS_BUCKET_FOR_REPACK,
	CFS_BUCKET_FOR_VERIFY, /* of a blob, before its flash copies are dropped */
	CFS_BUCKET_FOR_POINT,
	CFS_BUCKET_FOR_AUDIT,
	CFS_BUCKET_FOR_DELETION,
	CFS_BUCKET_PURPOSES,
};

/* What a failure says about free space. */
enum cfs_bucket_space {
	CFS_BUCKET_SPACE_UNKNOWN,
	CFS_BUCKET_MAYBE_FULL, /* an internal error, as from MinIO when its disk fills during a PUT */
	CFS_BUCKET_FULL, /* no space, or the quota is reached */
};

struct cfs_bucket_name {
	char text[CFS_BUCKET_KEY_MAX];
};

struct cfs_bucket_entry {
	char key[CFS_BUCKET_KEY_MAX];
	uint64_t size;
	bool archived; /* its storage class needs a restore before a GET */
};

/* Owned by the caller, with everything that it points to, until done() has been called. */
struct cfs_bucket_req {
	enum cfs_bucket_verb verb;
	enum cfs_bucket_purpose purpose;
	/* Letters, digits and "-._/". LIST: the prefix of the keys, which may be empty. */
	char key[CFS_BUCKET_KEY_MAX];
	union {
		/* The store verifies a digest of the body before it acknowledges. */
		struct {
			const struct iovec *iov;
			unsigned iovcnt;
			/* -EEXIST if the key exists, also if an attempt of this request stored it */
			bool exclusive;
			bool lasting; /* gets the configured storage class */
		} put;
		struct {
			uint8_t *buf;
			uint64_t offset;
			size_t len; /* above 0 */
			size_t got; /* result: less than len only where the object ends */
			uint64_t size; /* result: of the whole object */
		} get;
		/* With a count, the keys are `key` followed by each name. It fails if any of them does. */
		struct {
			const struct cfs_bucket_name *names;
			unsigned count; /* up to CFS_BUCKET_DELETE_MAX */
			unsigned gone; /* result of a failure: at least the first so many are deleted */
		} del;
		/* In byte order. Keys that this interface could not have written are skipped. */
		struct {
			char after[CFS_BUCKET_KEY_MAX]; /* empty: from the start */
			struct cfs_bucket_entry *entries;
			unsigned max; /* 1 to CFS_BUCKET_LIST_MAX */
			unsigned count; /* result: at least 1 if `more` */
			bool more; /* result */
		} list;
	};
	/*
	 * Failures that may pass are retried with backoff for this long; a GET or LIST that fails
	 * slowly, for longer. 0: one attempt. While the store accepts other requests, queuing and
	 * throttling do not count, except for a DELETE, and for a PUT of CFS_BUCKET_FOR_CONTROL.
	 */
	uint32_t retry_ms;
	/*
	 * The buffer has cfs_bucket_padded() bytes, so that encryption needs no second one. The body of
	 * such a PUT is undefined while it runs, and after its success.
	 */
	bool padded;
	/* For the key `owner`, or NULL: a prefix that has no data key gets this one. */
	const struct cfs_envelope *data_key;
	/* An application waits for it: it is not queued behind other requests. */
	bool urgent;
	struct cfs_clock *reply_to;
	/* Runs on the thread of reply_to, never inside submit(). */
	void (*done)(struct cfs_bucket_req *req);
	/*
	 * Result: 0; -ENOENT, no such key (not: no such bucket); -EEXIST; -ERANGE, the object ends
	 * at or before the offset; -EACCES, wrong credentials, region or clock; -ENXIO, no such
	 * bucket; -ECANCELED; -EIO, anything else. A failed PUT or DELETE may have taken effect.
	 */
	int rc;
	enum cfs_bucket_space space; /* with -EIO */
	bool deferred; /* with -EIO: the store works, but took too long; decide anew, and repeat it */
	char why[CFS_BUCKET_WHY_MAX]; /* with rc: one line of printable text, without credentials */

	/* private to the implementation */
	struct cfs_mail mail;
	struct cfs_bucket *bucket;
	struct {
		size_t len;
		void (*done)(struct cfs_bucket_req *req);
	} scoped; /* scoped.h */
};

/* Has space for the frames that hold any range of @len bytes. */
static inline size_t cfs_bucket_padded(size_t len)
{
	return (len / CFS_FRAME_PAYLOAD + 2) * CFS_FRAME_BYTES;
}

struct cfs_bucket_usage {
	uint64_t requests[CFS_BUCKET_VERBS], bytes_sent, bytes_received;
};

struct cfs_bucket_stat {
	uint64_t requests[CFS_BUCKET_VERBS]; /* attempts */
	uint64_t failures; /* attempts that failed, except with -ENOENT, -EEXIST or -ERANGE */
	uint64_t throttled; /* those of them that were told to slow down */
	uint64_t bytes_sent, bytes_received; /* of objects */
	struct cfs_bucket_usage purposes[CFS_BUCKET_PURPOSES]; /* the parts of these totals */
	bool versioned; /* at the last PUT: the bucket keeps what is deleted */
	bool encrypted; /* by this program, with a key file */
	struct cfs_envelope data_key; /* of the prefix; zeros unless it is in use */
	const char *credentials; /* their source, for messages; owned by the bucket */
	char warning[256]; /* about the credentials or the key, or empty */
};

struct cfs_bucket;

/* All may be called from any thread. */
struct cfs_bucket_ops {
	/* Callers bound the number of their requests. */
	void (*submit)(struct cfs_bucket *bucket, struct cfs_bucket_req *req);
	/* Ends all requests, and all later ones, promptly with -ECANCELED. */
	void (*shutdown)(struct cfs_bucket *bucket);
	void (*stat)(const struct cfs_bucket *bucket, struct cfs_bucket_stat *ret_stat);
};

struct cfs_bucket {
	const struct cfs_bucket_ops *ops;
};

static inline void cfs_bucket_submit(struct cfs_bucket *bucket, struct cfs_bucket_req *req)
{
	bucket->ops->submit(bucket, req);
}

#endif
