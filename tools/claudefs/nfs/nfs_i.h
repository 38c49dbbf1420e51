/* SPDX-License-Identifier: MIT */
/*
 * nfs_i.h - the parts of `claudefs nfs`. Functions that return an int return an exit code, and have
 * printed a message if that is not CMD_OK.
 */
#ifndef CFS_TOOLS_NFS_I_H
#define CFS_TOOLS_NFS_I_H

#include "tools/claudefs/cmd.h"

#define NFS_XATTR_MODULE "claudefs_nfsd"

enum {
	NFS_PATH_BYTES = 1024, /* nfs-utils' limit */
	NFS_CLIENT_BYTES = 256,
	NFS_CLIENTS_MAX = 64,
	NFS_FSID_BYTES = 37,
	NFS_TEXT_BYTES = 256,
};

struct nfs_export {
	char dir[NFS_PATH_BYTES];
	char fsid[NFS_FSID_BYTES];
	bool read_only, no_root_squash, security_label;
	unsigned n_clients;
	char clients[NFS_CLIENTS_MAX][NFS_CLIENT_BYTES];
};

/* nfs_table.c: one file for each export in /etc/exports.d. */

/* "claudefs nfs: SUBJECT: message", with the subject made printable. Returns CMD_FAIL. */
int cmd_nfs_fail(const char *subject, const char *fmt, ...) CFS_PRINTF(2, 3);
/* False if @client is not a name, address, network or netgroup, or if the list is full. */
bool cmd_nfs_add_client(struct nfs_export *export, const char *client);
void cmd_nfs_options(const struct nfs_export *export, char text[NFS_TEXT_BYTES]);
/* Excludes other instances of the command until this process ends. */
int cmd_nfs_lock(void);
/* The caller frees @ret_exports. */
int cmd_nfs_load(struct nfs_export **ret_exports, size_t *ret_n);
int cmd_nfs_save(const struct nfs_export *export);
int cmd_nfs_delete(const struct nfs_export *export);
/* Replaces a small file atomically and durably. */
int cmd_nfs_write_file(const char *path, const char *text);
/* Whether the server exports @dir now, or without @exact, any part of its file system. */
bool cmd_nfs_is_active(const char *dir, bool exact);

/* nfs_server.c: the host's NFS server. */

/* Loads the kernel modules. That for user xattrs is optional. */
int cmd_nfs_check_server(void);
bool cmd_nfs_offers_xattrs(void);
bool cmd_nfs_server_runs(void);
int cmd_nfs_publish(const struct nfs_export *export);
/* Removes the clients of @export that @kept lacks. @kept may be NULL. */
int cmd_nfs_withdraw(const struct nfs_export *export, const struct nfs_export *kept);
/* Makes the server close the files and release the locks that it has on the mount at @dir. */
void cmd_nfs_revoke(const char *dir);
bool cmd_nfs_grants_delegations(void);
int cmd_nfs_disable_delegations(void);
int cmd_nfs_restore_delegations(void);

/* nfs_mount.c: the exported mount. */

struct nfs_mount {
	char fsid[NFS_FSID_BYTES];
	bool persistent;
};

/* NULL if the mount at @dir can be exported, otherwise the reason. */
const char *cmd_nfs_examine(const char *dir, struct nfs_mount *ret_mount);

#endif
