// SPDX-License-Identifier: MIT
/*
 * pods.c - see node.h. The mount table no longer connects a pod with its volume once their client
 * has ended, so each target has a file RUN-DIR/ID/pod-HASH with its path.
 */
#include "tools/csi/node/node.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#define PREFIX "pod-"

static struct csi_path note_path(const char *id, const char *target)
{
	const uint64_t hash = XXH64(target, strlen(target), 0);

	return csi_state_path(id, csi_path(PREFIX "%016" PRIx64, hash).text);
}

int csi_note_pod(const char *id, const char *target)
{
	return csi_write_file(note_path(id, target).text, target);
}

void csi_forget_pod(const char *id, const char *target)
{
	if (csi_is_id(id))
		unlink(note_path(id, target).text);
}

/* In doubt, it is. */
static bool is_published(const char *note)
{
	struct csi_mount mount;
	char target[PATH_MAX];
	const int rc = csi_read_file(note, target, sizeof(target));

	if (rc < 0)
		return rc != -ENOENT;
	return csi_mount_find(target, &mount) || mount.kind != CSI_UNMOUNTED;
}

bool csi_has_pods(const char *id)
{
	DIR *dir = csi_is_id(id) ? opendir(csi_state_path(id, "").text) : NULL;
	const struct dirent *entry;
	bool found = false;

	if (!dir)
		return csi_is_id(id) && errno != ENOENT;
	while (!found && (entry = readdir(dir)))
		found = !strncmp(entry->d_name, PREFIX, strlen(PREFIX)) &&
			is_published(csi_state_path(id, entry->d_name).text);
	closedir(dir);
	return found;
}
