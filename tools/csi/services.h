/* SPDX-License-Identifier: MIT */
/* services.h - the methods of each role, and those by which the driver describes itself. */
#ifndef CFS_CSI_SERVICES_H
#define CFS_CSI_SERVICES_H

#include "tools/csi/grpc/call.h"

extern const struct grpc_method csi_controller_methods[], csi_node_methods[];

#endif
