// SPDX-License-Identifier: MIT
/* index.c - see index.h. */
#include "tools/csi/index.h"

#include "tools/csi/config.h"
#include "tools/csi/local.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>
#include <sys/stat.h>

#define ATTRIBUTE "user.claudefs.csi"
#define RECORD_BYTES 8192u
#define RECORD_FORMAT "{s:i,s:s,s:s,s:s,s:I,s:I,s:b,s:s,s:I,s:I}"
#define FENCED "fenced" /* an optional member */
#define TIMEOUT_MS 20000u

const struct claudefs_caller csi_caller = { .struct_size = sizeof(csi_caller), .umask = 022 };

bool csi_is_static(const char *id)
{
	return !strncmp(id, CSI_STATIC_PREFIX, strlen(CSI_STATIC_PREFIX));
}

bool csi_is_volume_id(const char *text)
{
	return csi_is_id(text) && (csi_is_static(text) ||
				   !strncmp(text, CSI_VOLUME_PREFIX, strlen(CSI_VOLUME_PREFIX)));
}

enum grpc_code csi_fs_connect(struct grpc_call *call, const char *tls_dir, uint64_t flags,
			      struct claudefs **ret_fs)
{
	const struct claudefs_config config = {
		.struct_size = sizeof(config),
		.timeout_ms = TIMEOUT_MS,
		.servers = csi_config.servers,
		.tls_dir = tls_dir,
		.cache_bytes = 16 * CFS_MIB,
		.cache_entries = 16384,
		.transport = CLAUDEFS_TRANSPORT_TCP,
		.flags = flags,
	};
	char why[GRPC_ERROR_BYTES];

	if (claudefs_connect(&config, why, sizeof(why), ret_fs))
		return grpc_fail(call, GRPC_UNAVAILABLE, "%s", why);
	return GRPC_OK;
}

int csi_fs_find(struct claudefs *fs, const char *path, uint64_t *ret_ino)
{
	struct claudefs_attr attr = { 0 };
	const int rc = claudefs_walk(fs, &csi_caller, CLAUDEFS_ROOT_INO, path,
				     CLAUDEFS_WALK_NOFOLLOW, &attr);

	*ret_ino = attr.ino;
	return rc;
}

static enum grpc_code find_index(struct grpc_call *call, struct claudefs *fs, uint64_t *ret_dir)
{
	const struct csi_path path = csi_path("%s/index", csi_config.root);
	const int rc = csi_fs_find(fs, path.text, ret_dir);

	if (rc == -ENOENT)
		return grpc_fail(call, GRPC_UNAVAILABLE,
				 "%s does not exist: no controller has run with this --root",
				 path.text);
	return csi_status(call, rc, path.text);
}

#define COPY(array, text) memccpy(array, text, 0, sizeof(array))

static bool parse(const char *text, size_t size, struct csi_record *record)
{
	json_auto_t *json = json_loadb(text, size, 0, NULL);
	const char *path, *source, *parameters, *pem;
	int state;

	if (json_unpack(json, RECORD_FORMAT, "state", &state, "path", &path, "source", &source,
			"parameters", &parameters, "bytes", &record->bytes, "created",
			&record->created_s, "read_only", &record->read_only, "pem", &pem, "issued",
			&record->issued_s, "issuer", &record->issuer))
		return false;
	if (state < CSI_CREATING || state > CSI_DELETED || (*path && !cfs_rights_dir_valid(path)) ||
	    (*source && !csi_is_id(source)))
		return false;
	record->state = state;
	record->fenced = json_is_true(json_object_get(json, FENCED));
	return COPY(record->path, path) && COPY(record->source, source) &&
	       COPY(record->parameters, parameters) && COPY(record->pem, pem);
}

enum grpc_code csi_index_read(struct grpc_call *call, struct claudefs *fs, const char *id,
			      struct csi_record *ret_record)
{
	struct claudefs_attr attr;
	char text[RECORD_BYTES];
	uint64_t dir;
	const enum grpc_code code = find_index(call, fs, &dir);
	int rc;

	*ret_record = (struct csi_record){ .state = CSI_ABSENT };
	if (code || !csi_is_id(id))
		return code;
	COPY(ret_record->id, id);
	rc = claudefs_lookup(fs, &csi_caller, dir, id, &attr);
	if (!rc)
		rc = claudefs_getxattr(fs, &csi_caller, attr.ino, ATTRIBUTE, text, sizeof(text));
	if (rc == -ENOENT || rc == -ENODATA)
		return GRPC_OK;
	if (rc >= 0 && !parse(text, (size_t)rc, ret_record))
		return grpc_fail(call, GRPC_INTERNAL, "the record %s/index/%s is corrupt",
				 csi_config.root, id);
	return csi_status(call, rc, id);
}

static int store(struct claudefs *fs, uint64_t dir, const struct csi_record *record)
{
	json_auto_t *json =
		json_pack(RECORD_FORMAT, "state", record->state, "path", record->path, "source",
			  record->source, "parameters", record->parameters, "bytes", record->bytes,
			  "created", record->created_s, "read_only", record->read_only, "pem",
			  record->pem, "issued", record->issued_s, "issuer", record->issuer);
	char text[RECORD_BYTES];
	struct claudefs_attr attr;
	size_t size;
	int rc;

	if (record->fenced && json_object_set_new(json, FENCED, json_true()))
		return -ENOMEM;
	size = json_dumpb(json, text, sizeof(text), JSON_COMPACT);
	if (!size || size > sizeof(text))
		return -ENOMEM;
	rc = claudefs_lookup(fs, &csi_caller, dir, record->id, &attr);
	if (rc == -ENOENT)
		rc = claudefs_mknod(fs, &csi_caller, dir, record->id, S_IFREG | 0600, 0, 0, &attr);
	return rc ?: claudefs_setxattr(fs, &csi_caller, attr.ino, ATTRIBUTE, text, size, 0);
}

enum grpc_code csi_index_write(struct grpc_call *call, struct claudefs *fs,
			       const struct csi_record *record)
{
	uint64_t dir;
	const enum grpc_code code = find_index(call, fs, &dir);
	int rc;

	if (code)
		return code;
	if (record->state != CSI_ABSENT)
		return csi_status(call, store(fs, dir, record), record->id);
	rc = claudefs_unlink(fs, &csi_caller, dir, record->id);
	return csi_status(call, rc == -ENOENT ? 0 : rc, record->id);
}

enum grpc_code csi_index_list(struct grpc_call *call, struct claudefs *fs,
			      void (*visit)(const char *id))
{
	struct claudefs_dirent entries[64];
	struct claudefs_dir *dir = NULL;
	uint64_t ino, cookie = 0;
	const enum grpc_code code = find_index(call, fs, &ino);
	int rc;

	if (code)
		return code;
	rc = claudefs_opendir(fs, &csi_caller, ino, &dir);
	while (dir && (rc = claudefs_readdir(dir, &csi_caller, cookie, 0, entries,
					     CFS_ARRAY_SIZE(entries))) > 0) {
		for (int i = 0; i < rc; i++)
			if (csi_is_id(entries[i].name))
				visit(entries[i].name);
		cookie = entries[rc - 1].cookie;
	}
	claudefs_closedir(dir);
	return csi_status(call, rc, "listing the index");
}
