// SPDX-License-Identifier: MIT
/* nfs_mount.c - whether a mount can be exported, and its fsid. */
#include "nfs_i.h"

#include "claudefs/types.h"
#include "client/mount/kernel_mount.h"
#include "tools/claudefs/inode_number.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <gnutls/crypto.h>
#include <jansson.h>
#include <string.h>
#include <sys/stat.h>

static const char *unsuitable_option(const json_t *options)
{
	const char *cache = json_string_value(json_object_get(options, "cache"));
	const char *local_lock = json_string_value(json_object_get(options, "local_lock"));

	if (!cache || !strcmp(cache, "cto"))
		return "mounted with cache=cto, but an export needs cache=strict";
	/* Without the page cache, knfsd misplaces what is appended to a file during a READ. */
	if (!strcmp(cache, "none"))
		return "mounted with cache=none, but an export needs cache=strict";
	if (json_is_true(json_object_get(options, "nowsync")))
		return "mounted with nowsync, but NFS requires durable directory operations";
	if (!local_lock || strcmp(local_lock, "none"))
		return "mounted with local_lock, but an export needs cluster-wide locks";
	return NULL;
}

/* Part of every file handle that NFS clients hold: the derivation must never change. */
static const char *derive_fsid(const char *dir, const uint8_t cluster[16], char *fsid)
{
	uint8_t input[24], digest[32];
	struct statx st;
	uint64_t ino;

	if (statx(AT_FDCWD, dir, AT_STATX_DONT_SYNC, STATX_INO, &st))
		return strerror(errno);
	if (!S_ISDIR(st.stx_mode))
		return "not a directory";
	/* The kernel has no number for the file system's root until it has fetched attributes. */
	ino = htole64(st.stx_ino ? inode_number(AT_FDCWD, dir, 0, st.stx_ino) : CFS_INO_ROOT);
	memcpy(input, cluster, 16);
	memcpy(input + 16, &ino, sizeof(ino));
	if (gnutls_hash_fast(GNUTLS_DIG_SHA256, input, sizeof(input), digest))
		return "GnuTLS offers no SHA-256";
	cmd_print_uuid(fsid, digest);
	return NULL;
}

const char *cmd_nfs_examine(const char *dir, struct nfs_mount *ret_mount)
{
	struct cfs_mount_entry entry;
	const char *why, *text;
	uint8_t cluster[16];
	json_t *status;

	if (cfs_mount_find(dir, &entry))
		return "not a ClaudeFS mount point";
	if (entry.owner)
		return "mounted by a user other than root";
	if (cmd_query_mount(dir, "status", &status))
		return "its ClaudeFS client does not answer";
	text = json_string_value(json_object_get(status, "cluster"));
	if (!text || cmd_parse_uuid(text, cluster))
		why = "its ClaudeFS client names no cluster";
	else
		why = unsuitable_option(json_object_get(status, "options"));
	if (!why)
		why = derive_fsid(dir, cluster, ret_mount->fsid);
	text = json_string_value(json_object_get(
		json_object_get(json_object_get(status, "tiers"), "persist"), "state"));
	ret_mount->persistent = text && !strcmp(text, "on");
	json_decref(status);
	return why;
}
