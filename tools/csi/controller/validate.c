// SPDX-License-Identifier: MIT
/* validate.c - ValidateVolumeCapabilities. */
#include "tools/csi/controller/controller.h"

enum grpc_code csi_validate_volume(struct grpc_call *call, const void *message)
{
	const Csi__ValidateRequest *request = message;
	Csi__ValidateReply reply = CSI__VALIDATE_REPLY__INIT;
	Csi__Confirmed confirmed = CSI__CONFIRMED__INIT;
	enum grpc_code code = csi_require(call, "volume_id", request->volume_id);
	struct csi_record record;

	if (!request->n_volume_capabilities)
		return csi_require(call, "volume_capabilities", "");
	code = code ?: csi_store_open(call);
	code = code ?: csi_index_read(call, csi_fs, request->volume_id, &record);
	if (code)
		return code;
	if (record.state != CSI_READY || !record.path[0])
		return grpc_fail(call, GRPC_NOT_FOUND, "%.128s does not exist in this cluster",
				 request->volume_id);
	confirmed.volume_capabilities = request->volume_capabilities;
	confirmed.n_volume_capabilities = request->n_volume_capabilities;
	if (csi_check_capabilities(call, request->volume_capabilities,
				   request->n_volume_capabilities))
		reply.message = call->error;
	else
		reply.confirmed = &confirmed;
	return grpc_reply(call, &reply.base);
}
