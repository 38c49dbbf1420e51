// SPDX-License-Identifier: MIT
/* import.c - builds an LMDB file from the records of an export; see export.h. */
#include "server/meta/db/db.h"
#include "server/meta/db/export.h"

#include <stdlib.h>

#define FIRST_MAP_BYTES (64 * CFS_MIB)

struct cfs_import {
	MDB_env *env;
};

int cfs_import_open(const char *path, struct cfs_import **ret_import)
{
	struct cfs_import *import = calloc(1, sizeof(*import));
	int rc = import ? mdb_env_create(&import->env) : ENOMEM;

	if (!rc)
		rc = mdb_env_set_mapsize(import->env, FIRST_MAP_BYTES);
	if (!rc)
		rc = mdb_env_open(import->env, path, MDB_NOSYNC | MDB_NOLOCK, 0600);
	if (rc) {
		cfs_import_close(import);
		return cfs_ms_db_err(rc);
	}
	*ret_import = import;
	return 0;
}

void cfs_import_close(struct cfs_import *import)
{
	if (import && import->env)
		mdb_env_close(import->env);
	free(import);
}

/* Appending fills the pages, and fails for a key that is not the last one. */
static int put(MDB_txn *txn, MDB_dbi dbi, MDB_val key, MDB_val value)
{
	const int rc = mdb_put(txn, dbi, &(MDB_val){ key.mv_size, key.mv_data },
			       &(MDB_val){ value.mv_size, value.mv_data }, MDB_APPEND);

	return rc == MDB_KEYEXIST ? mdb_put(txn, dbi, &key, &value, 0) : rc;
}

/* Returns LMDB's code. */
static int apply_records(MDB_txn *txn, const uint8_t *bytes, size_t len)
{
	MDB_dbi dbi;
	int rc = mdb_dbi_open(txn, NULL, 0, &dbi);

	for (size_t at = 0; !rc && at < len;) {
		cfs_le16 key_field;
		cfs_le32 value_field;
		MDB_val key, value;
		bool deleted;

		if (len - at < CFS_RECORD_HEAD_BYTES)
			return EBADMSG;
		memcpy(&key_field, bytes + at, sizeof(key_field));
		memcpy(&value_field, bytes + at + sizeof(key_field), sizeof(value_field));
		at += CFS_RECORD_HEAD_BYTES;
		deleted = cfs_le32_to_cpu(value_field) == CFS_RECORD_DELETED;
		key.mv_size = cfs_le16_to_cpu(key_field);
		value.mv_size = deleted ? 0 : cfs_le32_to_cpu(value_field);
		if (!key.mv_size || key.mv_size > CFS_KEY_MAX ||
		    key.mv_size + value.mv_size > len - at)
			return EBADMSG;
		key.mv_data = (void *)(bytes + at);
		value.mv_data = (void *)(bytes + at + key.mv_size);
		at += key.mv_size + value.mv_size;
		rc = deleted ? mdb_del(txn, dbi, &key, NULL) : put(txn, dbi, key, value);
		rc = rc == MDB_NOTFOUND ? 0 : rc;
	}
	return rc;
}

int cfs_import_apply(struct cfs_import *import, const uint8_t *bytes, size_t len)
{
	return cfs_import_into(import->env, bytes, len);
}

int cfs_import_into(MDB_env *env, const uint8_t *bytes, size_t len)
{
	for (;;) {
		MDB_envinfo info;
		MDB_txn *txn;
		int rc = mdb_txn_begin(env, NULL, 0, &txn);

		if (rc)
			return cfs_ms_db_err(rc);
		rc = apply_records(txn, bytes, len);
		if (rc)
			mdb_txn_abort(txn);
		else
			rc = mdb_txn_commit(txn);
		if (rc != MDB_MAP_FULL)
			return cfs_ms_db_err(rc);
		rc = mdb_env_info(env, &info) ?: mdb_env_set_mapsize(env, 2 * info.me_mapsize);
		if (rc)
			return cfs_ms_db_err(rc);
	}
}
