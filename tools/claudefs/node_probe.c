// SPDX-License-Identifier: MIT
/* node_probe.c - see node_probe.h. */
#include "node_probe.h"

#include "base/obstacle.h"
#include "cmd.h"
#include "placement/map.h"
#include "rpc/conn.h"
#include "rpc/connect_error.h"

#include <jansson.h>
#include <string.h>

#define PROBING_NS (15 * CFS_NSEC_PER_SEC)

json_t *cmd_unreachable_line(const char *addr, int err)
{
	return json_sprintf("cannot reach %s: %s%s", addr, cmd_server_strerror(err),
			    cfs_connect_hint(addr, err));
}

static int probe(const char *addr, const uint8_t cluster[16])
{
	struct cmd_link link;
	const int rc = cmd_link_open(&link, addr, CFS_ROLE_ADMIN);

	if (rc)
		return rc;
	cfs_rpc_close(link.conn);
	return memcmp(link.cluster, cluster, sizeof(link.cluster)) != 0 ? -CFS_CONNECT_E_CLUSTER :
									  0;
}

void cmd_probe_nodes(const struct cfs_map *map, const uint8_t cluster[16], json_t *lines)
{
	const uint64_t end_ns = cfs_boot_ns() + PROBING_NS;
	bool up[CFS_MAP_NODES_MAX] = { false };
	uint32_t node;

	for (uint32_t i = 0; i < map->n_targets; i++)
		up[map->targets[i].node] |= map->targets[i].up;
	for (node = 0; node < map->n_nodes && cfs_boot_ns() < end_ns; node++) {
		const int rc = up[node] ? probe(map->nodes[node].addr, cluster) : 0;

		if (rc)
			json_array_append_new(lines,
					      cmd_unreachable_line(map->nodes[node].addr, rc));
	}
	if (node < map->n_nodes)
		json_array_append_new(lines,
				      json_sprintf("%u more servers were not tried within 15 s",
						   map->n_nodes - node));
}

void cmd_warn_of_unreachable(const char *verb, const struct cfs_map *map, const uint8_t cluster[16])
{
	json_auto_t *lines = json_array();

	cmd_probe_nodes(map, cluster, lines);
	for (size_t i = 0; i < json_array_size(lines); i++)
		cmd_fail(CMD_OK, verb, "warning: %s", json_string_value(json_array_get(lines, i)));
}
