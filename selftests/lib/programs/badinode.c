/* SPDX-License-Identifier: MIT */
/*
 * badinode.c - `badinode NUMBER nlink|size|name STATE_DIR CLUSTER`: damages an inode in the metadata of a server that is not
 * running: a link count that is wrong, which can be mended, a size beyond all files, of which nobody knows what it was, or its
 * only directory entry, which is deleted. For an added shard, STATE_DIR is the directory of its member.
 */
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/meta/meta_i.h"
#include "server/meta/volume/volume_i.h"

static int delete_entry(struct cfs_tx *t, const struct cfs_inode *in)
{
	MDB_val v;

	for (uint64_t cookie = 0; !cfs_ms_next_pair(t, CFS_KEY_DENTRY, in->parent, &cookie, &v); cookie++)
		if (cfs_get_le64(v.mv_data) == in->ino)
			return cfs_ms_del_pair(t, CFS_KEY_DENTRY, in->parent, cookie);
	return ENOENT;
}

int main(int argc, char **argv)
{
	struct cfs_meta_params p = { .map_bytes = CFS_GIB };
	char path[4096], why[256] = "";
	const char *uuid;
	struct cfs_inode in;
	struct cfs_meta *m;
	struct cfs_tx t;

	if (argc != 5)
		errx(2, "usage: badinode NUMBER nlink|size|name STATE_DIR CLUSTER");
	uuid = argv[4];
	for (unsigned i = 0; i < sizeof(p.cluster); i++, uuid += 2) {
		uuid += *uuid == '-';
		if (sscanf(uuid, "%2hhx", &p.cluster[i]) != 1)
			errx(2, "%s is no uuid", argv[4]);
	}
	p.shard = cfs_shard_of(strtoull(argv[1], NULL, 0));
	snprintf(path, sizeof(path), "%s/shard%u", argv[3], (unsigned)p.shard);
	p.path = path;
	if (cfs_meta_open(&p, &m, why, sizeof(why)))
		errx(1, "%s: %s", path, why);
	if (cfs_ms_state_begin(m, &t) || cfs_ms_inode_get(&t, strtoull(argv[1], NULL, 0), &in))
		errx(1, "no inode %s", argv[1]);
	if (!strcmp(argv[2], "nlink"))
		in.nlink += 3;
	else if (!strcmp(argv[2], "size"))
		in.size = CFS_FILE_SIZE_MAX + 1;
	else if (delete_entry(&t, &in))
		errx(1, "inode %s has no single entry", argv[1]);
	if (cfs_ms_inode_put(&t, &in) || cfs_ms_state_commit(m, &t))
		errx(1, "cannot write");
	cfs_meta_close(m);
	return 0;
}
