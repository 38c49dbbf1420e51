// SPDX-License-Identifier: MIT
/* link.c - see link.h. */
#include "net/link.h"

#include <jansson.h>

const char *const cfs_transport_names[] = {
	[CFS_TRANSPORT_AUTO] = "auto",
	[CFS_TRANSPORT_TCP] = "tcp",
	[CFS_TRANSPORT_RDMA] = "rdma",
	NULL,
};

const char *const cfs_tls_migration_names[] = {
	[CFS_TLS_MIGRATION_OFF] = "off",
	[CFS_TLS_MIGRATION_ACCEPT] = "accept",
	[CFS_TLS_MIGRATION_CONNECT] = "connect",
	NULL,
};

json_t *cfs_link_info_json(const struct cfs_link_info *info)
{
	static const char *const kinds[] = {
		[CFS_LINK_TCP] = "tcp",
		[CFS_LINK_MPTCP] = "mptcp",
		[CFS_LINK_RDMA] = "rdma",
	};
	json_t *offload = json_array();

	if (info->ktls_send)
		json_array_append_new(offload, json_string("ktls_send"));
	if (info->ktls_receive)
		json_array_append_new(offload, json_string("ktls_receive"));
	if (info->zero_copy)
		json_array_append_new(offload, json_string("zero_copy"));
	if (info->registered_buffers)
		json_array_append_new(offload, json_string("registered_buffers"));
	return json_pack("{s:s, s:s?, s:o}", "transport", kinds[info->kind], "cipher", info->cipher,
			 "offload", offload);
}
