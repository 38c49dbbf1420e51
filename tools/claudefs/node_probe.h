/* SPDX-License-Identifier: MIT */
/* node_probe.h - tries whether this machine can connect to the nodes that are up. */
#ifndef CFS_TOOLS_NODE_PROBE_H
#define CFS_TOOLS_NODE_PROBE_H

#include <stdint.h>

struct cfs_map;
struct json_t;

/* A new line of text for an error of cmd_link_open(), with a remedy if there is one. */
struct json_t *cmd_unreachable_line(const char *addr, int err);
/* Appends such a line to @lines for each node that fails. No attempt begins after 15 s. */
void cmd_probe_nodes(const struct cfs_map *map, const uint8_t cluster[16], struct json_t *lines);
/* The same, as warnings on standard error. */
void cmd_warn_of_unreachable(const char *verb, const struct cfs_map *map,
			     const uint8_t cluster[16]);

#endif
