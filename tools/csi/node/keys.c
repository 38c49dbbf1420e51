// SPDX-License-Identifier: MIT
/* keys.c - copies the credentials of staged volumes from the index to the node. */
#include "base/log.h"
#include "tools/csi/config.h"
#include "tools/csi/node/node.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TRUST_BYTES CFS_MIB

struct csi_path csi_state_path(const char *id, const char *file)
{
	CFS_ASSERT(csi_is_id(id));
	return csi_path("%s/%s/%s", csi_config.run_dir, id, file);
}

/* The mounter cannot see this pod's secret, so a link would not do. */
static int copy_trust(const char *id, const char *file)
{
	char *pem = malloc(TRUST_BYTES);
	int rc = pem ? csi_read_file(csi_path("%s/%s", csi_config.tls, file).text, pem,
				     TRUST_BYTES) :
		       -ENOMEM;

	if (rc >= 0)
		rc = csi_write_file(csi_state_path(id, file).text, pem);
	free(pem);
	return rc;
}

/* The key and the certificate share a file, so they change together. */
static int install(const struct csi_record *record)
{
	int rc = copy_trust(record->id, "ca.crl");

	if (rc == -ENOENT)
		unlink(csi_state_path(record->id, "ca.crl").text);
	else if (rc)
		return rc;
	if (symlink("tls.key", csi_state_path(record->id, "tls.crt").text) && errno != EEXIST)
		return -errno;
	rc = copy_trust(record->id, "ca.crt");
	return rc ?: csi_write_file(csi_state_path(record->id, "tls.key").text, record->pem);
}

static struct csi_path rights_of(const struct csi_record *record)
{
	return csi_path("%s %s", record->read_only ? "ro" : "rw", record->path);
}

/* Connects unless *@fs is set. The caller disconnects. */
static enum grpc_code read_record(struct grpc_call *call, struct claudefs **fs, const char *id,
				  struct csi_record *ret_record)
{
	enum grpc_code code =
		*fs ? GRPC_OK :
		      csi_fs_connect(call, csi_config.tls, CLAUDEFS_CONNECT_READ_ONLY, fs);

	code = code ?: csi_index_read(call, *fs, id, ret_record);
	if (code)
		return code;
	if (ret_record->state != CSI_READY && csi_is_static(id))
		return grpc_fail(call, GRPC_NOT_FOUND,
				 "the controller does not offer %s: add it to staticVolumes", id);
	if (ret_record->state == CSI_DELETED)
		return grpc_fail(call, GRPC_NOT_FOUND, "%s has been deleted", id);
	if (ret_record->state != CSI_READY || !ret_record->path[0])
		return grpc_fail(call, GRPC_NOT_FOUND, "%s is not a volume of this cluster", id);
	if (csi_config.tls && !ret_record->pem[0])
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "%s has no certificate: give the controller a CA", id);
	return GRPC_OK;
}

enum grpc_code csi_read_record(struct grpc_call *call, const char *id,
			       struct csi_record *ret_record)
{
	struct claudefs *fs = NULL;
	const enum grpc_code code = read_record(call, &fs, id, ret_record);

	claudefs_disconnect(fs, NULL, 0);
	return code;
}

enum grpc_code csi_fetch_keys(struct grpc_call *call, const char *id, struct csi_record *ret_record)
{
	const enum grpc_code code = csi_read_record(call, id, ret_record);
	int rc;

	if (code)
		return code;
	rc = csi_make_dir(csi_state_path(id, "").text);
	if (!rc && csi_config.tls)
		rc = install(ret_record) ?:
					   csi_write_file(csi_state_path(id, "rights").text,
							  rights_of(ret_record).text);
	return csi_local_status(call, rc, csi_config.run_dir);
}

/* A certificate with other rights would end the client's session, and strand its dirty data. */
static enum grpc_code renew(struct grpc_call *call, struct claudefs **fs, const char *id)
{
	struct csi_record record;
	char rights[PATH_MAX];
	CSI_CLAIM(claim);
	const enum grpc_code code =
		read_record(call, fs, id, &record) ?: csi_claim(call, id, &claim);

	if (code || csi_read_file(csi_state_path(id, "rights").text, rights, sizeof(rights)) < 0)
		return code;
	if (strcmp(rights, rights_of(&record).text))
		return grpc_fail(call, GRPC_FAILED_PRECONDITION,
				 "its path or access has changed: stop all its pods on this node");
	return csi_local_status(call, install(&record), csi_config.run_dir);
}

enum grpc_code csi_renew_keys(struct grpc_call *call)
{
	DIR *dir = csi_config.tls ? opendir(csi_config.run_dir) : NULL;
	enum grpc_code code = GRPC_OK;
	struct claudefs *fs = NULL;

	if (!dir)
		return csi_local_status(call, csi_config.tls ? -errno : 0, csi_config.run_dir);
	for (const struct dirent *entry; !code && (entry = readdir(dir));) {
		if (!csi_is_id(entry->d_name) || !renew(call, &fs, entry->d_name))
			continue;
		if (fs)
			cfs_warn("the certificate of %s is not renewed: %s", entry->d_name,
				 call->error);
		else
			code = GRPC_UNAVAILABLE;
	}
	claudefs_disconnect(fs, NULL, 0);
	closedir(dir);
	return code;
}
