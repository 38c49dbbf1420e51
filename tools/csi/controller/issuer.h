/* SPDX-License-Identifier: MIT */
/*
 * issuer.h - the certificates of the controller and of each volume. One is due after a third of its
 * lifetime, or when the CA changes. Without --ca, none ever is. Thread-safe.
 */
#ifndef CFS_CSI_ISSUER_H
#define CFS_CSI_ISSUER_H

#include "tools/csi/index.h"
#include "tools/csi/local.h"

struct csi_path csi_own_credentials(void);
enum grpc_code csi_renew_own(struct grpc_call *call);

bool csi_certificate_due(const struct csi_record *record);
/* Puts a new key, and a certificate that is confined to its path, into @record. */
enum grpc_code csi_issue(struct grpc_call *call, struct csi_record *record);

#endif
