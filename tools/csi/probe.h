/* SPDX-License-Identifier: MIT */
/* probe.h - `claudefs-csi probe`: the command of the chart's probes. The image has no shell. */
#ifndef CFS_CSI_PROBE_H
#define CFS_CSI_PROBE_H

/*
 * Waits up to 10 s for the process at --endpoint, or without that for the mounter. Returns 0 or
 * -errno. The servers are not asked, because a restart would not bring them back.
 */
int csi_probe(void);

#endif
