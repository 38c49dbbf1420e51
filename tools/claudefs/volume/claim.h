/* SPDX-License-Identifier: MIT */
/* claim.h - the Kubernetes claim for which the CSI driver has created a volume. */
#ifndef CFS_TOOLS_VOLUME_CLAIM_H
#define CFS_TOOLS_VOLUME_CLAIM_H

#include <stddef.h>

/* An extended attribute of ROOT/volumes/NAME, with the value NAMESPACE/NAME. */
#define VOLUME_CLAIM_ATTRIBUTE "user.claudefs.csi.claim"

struct volume_claim {
	char text[63 + 1 + 253 + 1]; /* empty: none */
};

/* Empty unless the @size bytes at @value are two Kubernetes names, and so safe to print. */
struct volume_claim volume_claim_parse(const char *value, size_t size);
/* Through a mount. Empty after an error. */
struct volume_claim volume_claim_read(const char *path);
/* @path, followed by the claim if there is one. The caller frees it. NULL: no memory. */
char *volume_claim_label(const char *path, const struct volume_claim *claim);

#endif
