/* SPDX-License-Identifier: MIT */
/*
 * index.h - ROOT/index in ClaudeFS: one record for each volume and snapshot, named by its ID.
 *
 * The controller writes the records and the nodes read them. Every path that the driver mounts or
 * deletes comes from a record, never from a request. A record is JSON in an extended attribute of an
 * empty file, so that an update is atomic and needs no space for data.
 */
#ifndef CFS_CSI_INDEX_H
#define CFS_CSI_INDEX_H

#include "tls/rights.h"
#include "tools/csi/check.h"
#include "tools/csi/status.h"

#include <claudefs/claudefs.h>

#define CSI_STATIC_PREFIX "static-"
#define CSI_VOLUME_PREFIX "vol-"
#define CSI_PEM_BYTES 3072u

/* These values are stored. */
enum csi_state {
	CSI_ABSENT = 0,
	CSI_CREATING = 1, /* no caller has been told its ID, and no node can mount it */
	CSI_READY = 2,
	CSI_DELETED = 3, /* snapshots, the trash or an unfinished removal still need the volume */
};

struct csi_record {
	char id[CSI_ID_MAX + 1];
	enum csi_state state;
	char path[CFS_RIGHTS_DIR_MAX + 1]; /* what a node mounts; empty for a snapshot */
	char source[CSI_ID_MAX + 1]; /* the ID that it was made from, or empty */
	char parameters[96];
	long long bytes;
	long long created_s; /* while it is being created: of the last progress */
	int read_only;
	bool fenced; /* it was created for one node, by release 0.5 or later */
	char pem[CSI_PEM_BYTES]; /* a key and its certificate; empty without TLS */
	long long issued_s, issuer; /* the latter is a hash of the CA's certificate */
};

extern const struct claudefs_caller csi_caller;

bool csi_is_static(const char *id);
/* By its form alone. */
bool csi_is_volume_id(const char *text);
enum grpc_code csi_fs_connect(struct grpc_call *call, const char *tls_dir, uint64_t flags,
			      struct claudefs **ret_fs);
/* Returns 0 or -errno. Follows no symbolic link in the last component. */
int csi_fs_find(struct claudefs *fs, const char *path, uint64_t *ret_ino);

/* An unknown or malformed ID gives the state CSI_ABSENT. */
enum grpc_code csi_index_read(struct grpc_call *call, struct claudefs *fs, const char *id,
			      struct csi_record *ret_record);
/* The state CSI_ABSENT removes the record. */
enum grpc_code csi_index_write(struct grpc_call *call, struct claudefs *fs,
			       const struct csi_record *record);
enum grpc_code csi_index_list(struct grpc_call *call, struct claudefs *fs,
			      void (*visit)(const char *id));

#endif
