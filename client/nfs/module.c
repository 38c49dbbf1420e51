// SPDX-License-Identifier: MIT
/* module.c - registers the FSAL when Ganesha loads it. */
#include "client/nfs/fsal_i.h"

#include <FSAL/fsal_init.h>

static struct fsal_module module = {
	.fs_info = {
		.maxfilesize = INT64_MAX,
		.maxlink = UINT32_MAX,
		.maxnamelen = CLAUDEFS_NAME_MAX,
		.maxpathlen = CLAUDEFS_PATH_MAX,
		.maxread = CFS_NFS_IO_MAX,
		.maxwrite = CFS_NFS_IO_MAX,
		.supported_attrs = CFS_NFS_SUPPORTED_ATTRS,
		.no_trunc = true,
		.chown_restricted = true,
		.case_preserving = true,
		.link_support = true,
		.link_supports_permission_checks = true,
		.symlink_support = true,
		.lock_support = true,
		.unique_handles = true,
		.cansettime = true,
		.homogenous = true,
		.xattr_support = true,
		.readdir_plus = true,
		.compliant_eof_behavior = true,
		.pnfs_mds = true,
		.pnfs_ds = true,
		/* Other clients of the cluster could not recall them. */
		.delegations = FSAL_OPTION_NO_DELEGATIONS,
		/* Ganesha remembers a directory's parent until an upcall, or to the next second. */
		.expire_time_parent = 0,
	},
};

static MODULE_INIT void load(void)
{
	if (cfs_nfs_admission_init()) {
		LogCrit(COMPONENT_FSAL, "claudefs: cannot create a thread-specific key");
		return;
	}
	if (register_fsal(&module, "CLAUDEFS", FSAL_MAJOR_VERSION, FSAL_MINOR_VERSION,
			  FSAL_ID_EXPERIMENTAL))
		return; /* Ganesha has logged the reason */
	module.m_ops.create_export = cfs_nfs_create_export;
	module.m_ops.fsal_pnfs_ds_ops = cfs_nfs_data_server_ops;
	cfs_nfs_layout_module_ops(&module.m_ops);
	cfs_nfs_init_object_ops();
	if (CFS_NFS_LOCK_HOLDER_TOO_LONG)
		cfs_nfs_shorten_lock_holder();
}

static MODULE_FINI void unload(void)
{
	cfs_nfs_startup_fini();
	cfs_nfs_unwrap_access();
	cfs_nfs_admission_fini();
	if (unregister_fsal(&module))
		LogCrit(COMPONENT_FSAL, "claudefs: the FSAL is unloaded while in use");
}
