/* SPDX-License-Identifier: MIT */
/* config.h - the command line of claudefs-csi(8). Constant once it is parsed. */
#ifndef CFS_CSI_CONFIG_H
#define CFS_CSI_CONFIG_H

#include "base/base.h"

#define CSI_STATICS_MAX 256u

enum csi_role { CSI_CONTROLLER, CSI_NODE, CSI_MOUNTER, CSI_PROBE, CSI_ROLES };

/* Which volumes with a single-node access mode get a single writer. */
enum csi_fencing { CSI_FENCE_NEW, CSI_FENCE_ALL, CSI_FENCE_OFF };

struct csi_static {
	const char *name, *path;
	bool read_only;
};

extern struct csi_config {
	enum csi_role role;
	enum csi_fencing fencing;
	const char *name, *endpoint, *servers, *root, *run_dir, *cache_dir, *node_id;
	const char *ca, *tls, *registration; /* may be NULL */
	uint64_t certificate_s, period_s;
	struct csi_static statics[CSI_STATICS_MAX];
	unsigned n_statics;
} csi_config;

/* Exits after --help or an error. */
void csi_config_parse(int argc, char **argv);

#endif
