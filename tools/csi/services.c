// SPDX-License-Identifier: MIT
/* services.c - see services.h. */
#include "tools/csi/services.h"

#include "base/log.h"
#include "base/version.h"
#include "tools/csi/config.h"
#include "tools/csi/controller/controller.h"
#include "tools/csi/node/node.h"

#include <registration.pb-c.h>

static enum grpc_code plugin_info(struct grpc_call *call, const void *request)
{
	Csi__PluginInfo reply = CSI__PLUGIN_INFO__INIT;

	(void)request;
	reply.name = csi_config.name;
	reply.vendor_version = CFS_VERSION;
	return grpc_reply(call, &reply.base);
}

static enum grpc_code plugin_features(struct grpc_call *call, const void *request)
{
	Csi__PluginFeature first = CSI__PLUGIN_FEATURE__INIT, second = first,
			   *list[] = { &first, &second };
	Csi__PluginFeatures reply = CSI__PLUGIN_FEATURES__INIT;
	Csi__PluginService service = CSI__PLUGIN_SERVICE__INIT;
	Csi__Expansion expansion = CSI__EXPANSION__INIT;

	(void)request;
	service.type = CSI__PLUGIN_SERVICE__TYPE__CONTROLLER_SERVICE;
	expansion.type = CSI__EXPANSION__TYPE__ONLINE;
	first.service = &service;
	second.volume_expansion = &expansion;
	reply.capabilities = list;
	reply.n_capabilities = CFS_ARRAY_SIZE(list);
	return grpc_reply(call, &reply.base);
}

/* Ready even while the servers are down: a restart would not help, and each call reports why. */
static enum grpc_code probe(struct grpc_call *call, const void *request)
{
	(void)request;
	return grpc_reply(call, NULL);
}

static enum grpc_code controller_features(struct grpc_call *call, const void *request)
{
	static const Csi__ControllerRpc__Type types[] = {
		CSI__CONTROLLER_RPC__TYPE__CREATE_DELETE_VOLUME,
		CSI__CONTROLLER_RPC__TYPE__GET_CAPACITY,
		CSI__CONTROLLER_RPC__TYPE__CREATE_DELETE_SNAPSHOT,
		CSI__CONTROLLER_RPC__TYPE__CLONE_VOLUME,
		CSI__CONTROLLER_RPC__TYPE__EXPAND_VOLUME,
		CSI__CONTROLLER_RPC__TYPE__SINGLE_NODE_MULTI_WRITER,
	};
	Csi__ControllerFeature features[CFS_ARRAY_SIZE(types)], *list[CFS_ARRAY_SIZE(types)];
	Csi__ControllerFeatures reply = CSI__CONTROLLER_FEATURES__INIT;
	Csi__ControllerRpc rpcs[CFS_ARRAY_SIZE(types)];

	(void)request;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(types); i++) {
		csi__controller_rpc__init(&rpcs[i]);
		csi__controller_feature__init(&features[i]);
		rpcs[i].type = types[i];
		features[i].rpc = &rpcs[i];
		list[reply.n_capabilities++] = &features[i];
	}
	reply.capabilities = list;
	return grpc_reply(call, &reply.base);
}

static enum grpc_code node_features(struct grpc_call *call, const void *request)
{
	static const Csi__NodeRpc__Type types[] = {
		CSI__NODE_RPC__TYPE__STAGE_UNSTAGE_VOLUME,
		CSI__NODE_RPC__TYPE__GET_VOLUME_STATS,
		CSI__NODE_RPC__TYPE__VOLUME_CONDITION,
		CSI__NODE_RPC__TYPE__SINGLE_NODE_MULTI_WRITER,
		CSI__NODE_RPC__TYPE__VOLUME_MOUNT_GROUP,
		CSI__NODE_RPC__TYPE__GET_VOLUME_HEALTH,
	};
	Csi__NodeFeature features[CFS_ARRAY_SIZE(types)], *list[CFS_ARRAY_SIZE(types)];
	Csi__NodeFeatures reply = CSI__NODE_FEATURES__INIT;
	Csi__NodeRpc rpcs[CFS_ARRAY_SIZE(types)];

	(void)request;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(types); i++) {
		csi__node_rpc__init(&rpcs[i]);
		csi__node_feature__init(&features[i]);
		rpcs[i].type = types[i];
		features[i].rpc = &rpcs[i];
		list[reply.n_capabilities++] = &features[i];
	}
	reply.capabilities = list;
	return grpc_reply(call, &reply.base);
}

static enum grpc_code node_info(struct grpc_call *call, const void *request)
{
	Csi__NodeInfo reply = CSI__NODE_INFO__INIT;

	(void)request;
	reply.node_id = csi_config.node_id;
	return grpc_reply(call, &reply.base);
}

static enum grpc_code registration_info(struct grpc_call *call, const void *request)
{
	Kubelet__Info reply = KUBELET__INFO__INIT;
	const char *version = "1.0.0";

	(void)request;
	reply.type = "CSIPlugin";
	reply.name = csi_config.name;
	reply.endpoint = csi_config.endpoint;
	reply.supported_versions = &version;
	reply.n_supported_versions = 1;
	return grpc_reply(call, &reply.base);
}

static enum grpc_code registration_status(struct grpc_call *call, const void *request)
{
	const Kubelet__Status *status = request;

	if (!status->plugin_registered)
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "the kubelet has refused the driver: %s", status->error);
	cfs_info("registered with the kubelet");
	return GRPC_OK;
}

const struct grpc_method csi_controller_methods[] = {
	{ &csi__identity__descriptor, "GetPluginInfo", plugin_info },
	{ &csi__identity__descriptor, "GetPluginCapabilities", plugin_features },
	{ &csi__identity__descriptor, "Probe", probe },
	{ &csi__controller__descriptor, "ControllerGetCapabilities", controller_features },
	{ &csi__controller__descriptor, "CreateVolume", csi_create_volume },
	{ &csi__controller__descriptor, "DeleteVolume", csi_delete_volume },
	{ &csi__controller__descriptor, "ControllerExpandVolume", csi_expand_volume },
	{ &csi__controller__descriptor, "ValidateVolumeCapabilities", csi_validate_volume },
	{ &csi__controller__descriptor, "GetCapacity", csi_get_capacity },
	{ &csi__controller__descriptor, "CreateSnapshot", csi_create_snapshot },
	{ &csi__controller__descriptor, "DeleteSnapshot", csi_delete_snapshot },
	{ 0 },
};

const struct grpc_method csi_node_methods[] = {
	{ &csi__identity__descriptor, "GetPluginInfo", plugin_info },
	{ &csi__identity__descriptor, "GetPluginCapabilities", plugin_features },
	{ &csi__identity__descriptor, "Probe", probe },
	{ &csi__node__descriptor, "NodeGetCapabilities", node_features },
	{ &csi__node__descriptor, "NodeGetInfo", node_info },
	{ &csi__node__descriptor, "NodeStageVolume", csi_stage },
	{ &csi__node__descriptor, "NodeUnstageVolume", csi_unstage },
	{ &csi__node__descriptor, "NodePublishVolume", csi_publish },
	{ &csi__node__descriptor, "NodeUnpublishVolume", csi_unpublish },
	{ &csi__node__descriptor, "NodeGetVolumeStats", csi_get_stats },
	{ &csi__node__descriptor, "NodeGetVolumeHealth", csi_get_health },
	{ &kubelet__registration__descriptor, "GetInfo", registration_info },
	{ &kubelet__registration__descriptor, "NotifyRegistrationStatus", registration_status },
	{ 0 },
};
