// SPDX-License-Identifier: MIT
/* export.c - an EXPORT block: its configuration, and its connection to the cluster. */
#include "client/nfs/fsal_i.h"

#include "client/nfs/devices.h"

#include <export_mgr.h>
#include <mdcache_ext.h>
#include <netdb.h>
#include <nfs_core.h>
#include <nfs_init.h>
#include <sys/random.h>

enum { TEXT_MAX = 4096, WRITEBACK_MS = 5000 };

struct options {
	char *servers, *tls_dir, *cache_dir, *data_servers;
	uint64_t cache_bytes, dirty_bytes;
};

static struct config_item option_items[] = {
	CONF_ITEM_NOOP("Name"),
	CONF_MAND_STR("Servers", 1, TEXT_MAX, NULL, options, servers),
	CONF_ITEM_STR("TLS_Dir", 1, TEXT_MAX, NULL, options, tls_dir),
	CONF_ITEM_STR("Cache_Dir", 1, TEXT_MAX, NULL, options, cache_dir),
	CONF_ITEM_UI64("Cache_Size", 0, UINT64_MAX, 0, options, cache_bytes),
	CONF_ITEM_UI64("Dirty_Size", 0, UINT64_MAX, 0, options, dirty_bytes),
	CONF_ITEM_STR("Data_Servers", 1, TEXT_MAX, NULL, options, data_servers),
	CONFIG_EOL,
};

static struct config_block option_block = {
	.dbus_interface_name = "org.ganesha.nfsd.config.fsal.claudefs-export%d",
	.blk_desc = { .name = "FSAL",
		      .type = CONFIG_BLOCK,
		      .u.blk = { .init = noop_conf_init,
				 .params = option_items,
				 .commit = noop_conf_commit } },
	CFS_NFS_CONFIG_MEMORY
};

static struct cfs_nfs_export *export_of(struct fsal_export *base)
{
	return container_of(base, struct cfs_nfs_export, base);
}

/* Ganesha looks up the export's root once the export is complete, and can take upcalls. */
static fsal_status_t lookup_path(struct fsal_export *base, const char *path,
				 struct fsal_obj_handle **ret_obj, struct fsal_attrlist *ret_attrs)
{
	const struct cfs_nfs_export *export = export_of(base);
	struct claudefs_attr attr;
	int rc = cfs_nfs_upcalls_start(export);

	if (!rc && export->top.path) {
		*ret_obj = cfs_nfs_top_create(ret_attrs);
		return cfs_nfs_status(0);
	}
	if (!rc)
		rc = claudefs_getattr(export->fs, &cfs_nfs_root, CLAUDEFS_ROOT_INO, &attr);
	if (!rc)
		*ret_obj = cfs_nfs_object_create(&attr, ret_attrs);
	return cfs_nfs_status(rc);
}

static fsal_status_t get_usage(struct fsal_export *base, struct fsal_obj_handle *obj,
			       fsal_dynamicfsinfo_t *ret_info)
{
	struct cfs_nfs_export *export = export_of(base);
	struct claudefs_usage usage;
	const int rc =
		claudefs_statfs_at(export->fs, &cfs_nfs_root, cfs_nfs_ino_in(export, obj), &usage);

	if (!rc)
		*ret_info = (fsal_dynamicfsinfo_t){ .total_bytes = usage.total_bytes,
						    .free_bytes = usage.free_bytes,
						    .avail_bytes = usage.available_bytes,
						    .total_files = usage.total_inodes,
						    .free_files = usage.free_inodes,
						    .avail_files = usage.free_inodes,
						    .maxread = CFS_NFS_IO_MAX,
						    .maxwrite = CFS_NFS_IO_MAX,
						    .time_delta = { .tv_nsec = 1 } };
	return cfs_nfs_status(rc);
}

/* Ganesha goes on to release all state. Its clients will reclaim that only after a shutdown. */
static void prepare_unexport(struct fsal_export *base)
{
	if (admin_shutdown)
		claudefs_leave_locks(export_of(base)->fs);
	cfs_nfs_upcalls_stop(export_of(base)->upcalls);
}

static void destroy(struct cfs_nfs_export *export)
{
	char why[TEXT_MAX];

	cfs_nfs_devices_destroy(export->devices);
	if (claudefs_disconnect(export->fs, why, sizeof(why)))
		LogCrit(COMPONENT_FSAL, "claudefs: %s", why);
	cfs_nfs_upcalls_destroy(export->upcalls);
	cfs_nfs_data_server_destroy(export->data_server);
	free_export_ops(&export->base);
	free(export->top.path);
	free(export);
}

static void release(struct fsal_export *base)
{
	prepare_unexport(base);
	fsal_detach_export(base->fsal, &base->exports);
	destroy(export_of(base));
}

static void init_ops(struct export_ops *ops)
{
	ops->prepare_unexport = prepare_unexport;
	ops->release = release;
	ops->lookup_path = lookup_path;
	ops->get_fs_dynamic_info = get_usage;
	ops->get_write_verifier = cfs_nfs_get_write_verifier;
	cfs_nfs_handle_ops(ops);
	cfs_nfs_state_ops(ops);
	cfs_nfs_layout_export_ops(ops);
}

/* The leader recognizes the predecessors of a gateway by this name, so a restart must keep it. */
static void name_session(char name[CLAUDEFS_NAME_MAX + 1])
{
	const nfs_core_parameter_t *core = &nfs_param.core_param;
	char host[HOST_NAME_MAX + 1] = "", address[INET6_ADDRSTRLEN] = "";

	gethostname(host, sizeof(host) - 1);
	getnameinfo((const struct sockaddr *)&core->bind_addr, sizeof(core->bind_addr), address,
		    sizeof(address), NULL, 0, NI_NUMERICHOST);
	snprintf(name, CLAUDEFS_NAME_MAX + 1, "%.160s:ganesha.nfsd[%s:%u/%u]",
		 nfs_param.nfsv4_param.server_owner ?: host, address, core->port[P_NFS],
		 op_ctx->ctx_export->export_id);
}

static int connect_cluster(struct cfs_nfs_export *export, const struct options *options,
			   const struct claudefs_upcalls *callbacks)
{
	char name[CLAUDEFS_NAME_MAX + 1];
	const struct claudefs_config config = { .struct_size = sizeof(config),
						.servers = options->servers,
						.tls_dir = options->tls_dir,
						.name = name,
						.flags = CLAUDEFS_CONNECT_PROXY_LOCKS,
						.cache_dir = options->cache_dir,
						.cache_bytes = options->cache_bytes,
						.dirty_bytes = options->dirty_bytes,
						/* The default would write back at each close. */
						.writeback_ms = WRITEBACK_MS,
						.upcalls = callbacks };
	struct claudefs_info info;
	uint64_t halves[2];
	char why[TEXT_MAX];
	int rc;

	name_session(name);
	claudefs_set_log(CLAUDEFS_LOG_WARNING, NULL);
	rc = claudefs_connect(&config, why, sizeof(why), &export->fs);
	if (rc) {
		LogCrit(COMPONENT_FSAL, "claudefs: %s", why);
		return rc;
	}
	claudefs_get_info(export->fs, &info);
	memcpy(halves, info.cluster_id, sizeof(halves));
	export->fs_id = le64toh(halves[0] ^ halves[1]);
	return 0;
}

static int refuse(int rc, const char *why)
{
	LogCrit(COMPONENT_FSAL, "claudefs: %s", why);
	return rc;
}

/* A Ganesha that started without the export would call its handles stale, so it waits. */
static int attach(struct cfs_nfs_export *export, const struct options *options)
{
	const char *path = CTX_FULLPATH(op_ctx);
	const bool is_starting = cfs_nfs_is_starting();
	struct claudefs_upcalls callbacks;
	int rc;

	export->upcalls = cfs_nfs_upcalls_create(&callbacks);
	if (is_starting)
		cfs_nfs_startup_begin();
	while ((rc = connect_cluster(export, options, &callbacks)) && is_starting) {
		/* Only a new start reads a corrected configuration. */
		if (rc == -EINVAL || rc == -ENOENT || rc == -ENOTDIR || rc == -EACCES)
			LogFatal(COMPONENT_FSAL,
				 "claudefs: exiting, so that NFS clients wait for %s", path);
		cfs_nfs_startup_pause();
	}
	if (rc)
		return rc;
	rc = cfs_nfs_top_bind(export, path);
	if (rc)
		LogCrit(COMPONENT_FSAL, "claudefs: cannot export %s until it is a directory: %s",
			path, strerror(-rc));
	if (is_starting)
		cfs_nfs_startup_end();
	return 0;
}

static int start(struct cfs_nfs_export *export, const struct options *options)
{
	int rc = 0;

	if (CFS_NFS_CACHES_DIRECTORIES)
		return refuse(-EINVAL, "set Dir_Chunk = 0 in the MDCACHE block: "
				       "cached directories would hide changes by other clients");
	if (getrandom(&export->instance, sizeof(export->instance), 0) < 0)
		return refuse(-EIO, "getrandom(2) failed");
	if (options->data_servers)
		rc = cfs_nfs_devices_create(options->data_servers, &export->devices);
	if (rc)
		return refuse(rc, rc == -EINVAL ? "Data_Servers must list 1 to 64 different "
						  "IPV4-ADDRESS[:PORT], separated by commas" :
						  "cannot start a thread");
	cfs_nfs_expire_clients_at_once();
	rc = attach(export, options);
	if (rc)
		return rc;
	rc = cfs_nfs_data_server_create(export);
	return rc ? refuse(rc, "a DS block or another export has the number of this Export_Id") : 0;
}

fsal_status_t cfs_nfs_create_export(struct fsal_module *module, void *parse_node,
				    struct config_error_type *errors,
				    const struct fsal_up_vector *up_ops)
{
	struct cfs_nfs_export *export = cfs_nfs_need(calloc(1, sizeof(*export)));
	struct options options = { .servers = NULL };
	int rc = -EINVAL;

	fsal_export_init(&export->base);
	init_ops(&export->base.exp_ops);
	export->base.fsal = module;
	export->base.up_ops = up_ops;
	if (!load_config_from_node(parse_node, &option_block, &options, true, errors))
		rc = start(export, &options);
	free(options.servers);
	free(options.tls_dir);
	free(options.cache_dir);
	free(options.data_servers);
	if (rc) {
		destroy(export);
		return fsalstat(ERR_FSAL_BAD_INIT, -rc);
	}
	cfs_nfs_wrap_access(&export->base);
	fsal_attach_export(module, &export->base.exports);
	op_ctx->fsal_export = &export->base;
	return cfs_nfs_status(0);
}
