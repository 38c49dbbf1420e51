// SPDX-License-Identifier: MIT
/*
 * layout.c - the metadata server's side of pNFS files layouts (RFC 8881, section 13).
 *
 * A layout names one data server for the whole file: striping would move the file's lease between
 * gateways. Every data server is a coherent client of the cluster, so layouts are never recalled.
 */
#include "client/nfs/fsal_i.h"

#include "client/nfs/devices.h"

#include <pnfs_utils.h>

enum { STRIPE_UNIT = 1 << 30, BODY_MAX = 256 };

static nfsstat4 layoutget(struct fsal_obj_handle *obj, XDR *body,
			  const struct fsal_layoutget_arg *arg, struct fsal_layoutget_res *res)
{
	const struct gsh_buffdesc fh = { &cfs_nfs_object(obj)->fh, sizeof(struct cfs_nfs_fh) };
	const struct cfs_nfs_devices *devices = cfs_nfs_export()->devices;
	struct pnfs_deviceid id = DEVICE_ID_INIT_ZERO(FSAL_ID_EXPERIMENTAL);
	const uint16_t server_number = (uint16_t)arg->export_id;
	struct sockaddr_in address;

	if (arg->type != LAYOUT4_NFSV4_1_FILES)
		return NFS4ERR_UNKNOWN_LAYOUTTYPE;
	if (res->segment.io_mode != LAYOUTIOMODE4_READ && res->segment.io_mode != LAYOUTIOMODE4_RW)
		return NFS4ERR_BADIOMODE;
	if (!devices || !cfs_nfs_devices_choose(devices, obj->fileid, &address))
		return NFS4ERR_LAYOUTUNAVAILABLE;
	/* The address is the device's identifier, which so keeps its meaning across restarts. */
	id.device_id2 = address.sin_port;
	id.device_id4 = address.sin_addr.s_addr;
	res->segment.offset = 0;
	res->segment.length = NFS4_UINT64_MAX;
	/* Not returned on close: Linux would end its session with the data server each time. */
	res->last_segment = true;
	return CFS_NFS_ENCODE_FILE_LAYOUT(body, &id, STRIPE_UNIT, 0, 0, &server_number, 1, &fh);
}

static nfsstat4 layoutreturn(struct fsal_obj_handle *obj, XDR *body,
			     const struct fsal_layoutreturn_arg *arg)
{
	return NFS4_OK;
}

/* The data server's writes have already set the size and the times in the cluster. */
static nfsstat4 layoutcommit(struct fsal_obj_handle *obj, XDR *body,
			     const struct fsal_layoutcommit_arg *arg,
			     struct fsal_layoutcommit_res *res)
{
	struct claudefs_attr attr;
	const int rc = claudefs_getattr(cfs_nfs_fs(), &cfs_nfs_root, obj->fileid, &attr);

	if (rc)
		return posix2nfs4_error(-rc);
	res->size_supplied = true;
	res->new_size = attr.size;
	res->commit_done = true;
	return NFS4_OK;
}

void cfs_nfs_layout_ops(struct fsal_obj_ops *ops)
{
	ops->layoutget = layoutget;
	ops->layoutreturn = layoutreturn;
	ops->layoutcommit = layoutcommit;
}

static void layout_types(struct fsal_export *export, int32_t *ret_count,
			 const layouttype4 **ret_types)
{
	static const layouttype4 files = LAYOUT4_NFSV4_1_FILES;

	*ret_count = container_of(export, struct cfs_nfs_export, base)->devices ? 1 : 0;
	*ret_types = &files;
}

static uint32_t block_size(struct fsal_export *export)
{
	return CFS_NFS_IO_MAX;
}

static uint32_t max_segments(struct fsal_export *export)
{
	return 1;
}

static size_t layout_size(struct fsal_export *export)
{
	return BODY_MAX;
}

void cfs_nfs_layout_export_ops(struct export_ops *ops)
{
	ops->fs_layouttypes = layout_types;
	ops->fs_layout_blocksize = block_size;
	ops->fs_maximum_segments = max_segments;
	ops->fs_loc_body_size = layout_size;
}

static nfsstat4 getdeviceinfo(struct fsal_module *module, XDR *body,
			      const layouttype4 type CFS_NFS_NOTIFICATIONS,
			      const struct pnfs_deviceid *id)
{
	const fsal_multipath_member_t host = { .proto = IPPROTO_TCP,
					       .addr = ntohl(id->device_id4),
					       .port = ntohs(id->device_id2) };
	/* One stripe, with index 0, into a list of one server. */
	uint32_t words[] = { 1, 0, 1 };

	if (type != LAYOUT4_NFSV4_1_FILES)
		return NFS4ERR_UNKNOWN_LAYOUTTYPE;
	if (!host.port || id->device_id1 || id->devid)
		return NFS4ERR_NOENT;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(words); i++)
		if (!xdr_uint32_t(body, &words[i]))
			return NFS4ERR_TOOSMALL;
	return FSAL_encode_v4_multipath(body, 1, &host);
}

static size_t device_size(struct fsal_module *module)
{
	return BODY_MAX;
}

void cfs_nfs_layout_module_ops(struct fsal_ops *ops)
{
	ops->getdeviceinfo = getdeviceinfo;
	ops->fs_da_addr_size = device_size;
}
