/* SPDX-License-Identifier: MIT */
/*
 * status.h - turns an errno into a gRPC status, and into a message that is fit for a Kubernetes
 * event. Both functions return GRPC_OK unless @rc is negative.
 */
#ifndef CFS_CSI_STATUS_H
#define CFS_CSI_STATUS_H

#include "tools/csi/grpc/call.h"

/* For a result of libclaudefs. */
enum grpc_code csi_status(struct grpc_call *call, int rc, const char *what);
/* For a result of local.h or node/kernel.h. */
enum grpc_code csi_local_status(struct grpc_call *call, int rc, const char *what);
/* The cause alone, for such a result that is negative. */
const char *csi_local_cause(int rc);

#endif
