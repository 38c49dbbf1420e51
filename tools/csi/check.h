/* SPDX-License-Identifier: MIT */
/* check.h - validates the fields of requests. No I/O. */
#ifndef CFS_CSI_CHECK_H
#define CFS_CSI_CHECK_H

#include "tools/csi/grpc/call.h"

#include <csi.pb-c.h>

#define CSI_ID_MAX 128u
#define CSI_OPTIONS_BYTES 1024u

/* Whether @text is safe as a file name and in a mount option. The driver's own IDs are. */
bool csi_is_id(const char *text);
/* From 1 to 63 lower-case letters, digits and hyphens. */
bool csi_is_plain_name(const char *text);
/* Absolute, at most 1,024 bytes, and without empty, "." or ".." components. */
bool csi_is_path(const char *text);
bool csi_parse_number(const char *text, int base, uint64_t max, uint64_t *ret_value);

enum grpc_code csi_require(struct grpc_call *call, const char *field, const char *value);

struct csi_access {
	char options[CSI_OPTIONS_BYTES + sizeof(",ro")]; /* each after a comma */
	bool read_only, no_exec, no_symlinks, one_node, one_pod, has_group;
	uint32_t group;
};

enum grpc_code csi_check_capability(struct grpc_call *call, const Csi__Capability *capability,
				    struct csi_access *ret_access);
enum grpc_code csi_check_capabilities(struct grpc_call *call, Csi__Capability *const *capabilities,
				      size_t count);

/* Whether each of them is ReadWriteOnce or ReadWriteOncePod. */
bool csi_allow_one_node(Csi__Capability *const *capabilities, size_t count);

/* Of a storage class. */
struct csi_parameters {
	uint64_t inodes, mode, shard;
	int layout; /* enum claudefs_layout; -1: inherited */
	const char *claim_namespace, *claim_name; /* borrowed from the request; may be empty */
};

/* Whether a sidecar has added the parameter. */
bool csi_is_metadata(const Csi__Pair *pair);
enum grpc_code csi_check_parameters(struct grpc_call *call, const Csi__CreateRequest *request,
				    struct csi_parameters *ret_parameters);

#endif
