// SPDX-License-Identifier: MIT
/*
 * s3_files.c - `claudefs s3 evict|pin|unpin|where`. Each pass walks the trees and sends their inode
 * numbers to the leader. Passes repeat until one finds nothing pending. Eviction does not wait for
 * what has been written since the first pass.
 */
#include "s3_verbs.h"

#include "base/boottime.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/inode_number.h"

#include <claudefs/wire_shard.h>
#include <errno.h>
#include <fts.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum figure {
	FLASH_ONLY,
	CACHED,
	EVICTED,
	PINNED,
	DAMAGED,
	UNVERIFIED,
	PENDING_BYTES,
	PENDING,
	PIN_NEEDS,
	UNWRITABLE,
	FIGURES
};
static const char *const keys[FIGURES] = { "flash_only_bytes", "cached_bytes",	"evicted_bytes",
					   "pinned_bytes",     "damaged_bytes", "unverified_bytes",
					   "pending_bytes",    "pending",	"pin_needs_bytes",
					   "unwritable_bytes" };

struct pass {
	const struct s3_cluster *cluster;
	uint64_t files, figures[FIGURES];
	uint64_t pinnable_bytes; /* of the last reply */
	const uint64_t *tickets; /* by shard, from the first pass; or NULL */
	uint64_t ret_tickets[CFS_SHARDS_MAX];
	bool uploading;
	bool one_shard; /* volumes on other shards are skipped */
	uint32_t count;
	struct {
		struct cfs_s3_req head;
		cfs_le64 inodes[CFS_S3_INODES_MAX];
	} req;
};

static int send_inodes(struct pass *p)
{
	const uint32_t shard = cfs_le32_to_cpu(p->req.head.shard) % CFS_SHARDS_MAX;

	p->req.head.ticket = cfs_cpu_to_le64(p->tickets ? p->tickets[shard] : 0);
	for (p->req.head.off = 0; p->count;) {
		json_t *reply = NULL;
		uint32_t done;

		if (s3_call(p->cluster, &p->req.head,
			    sizeof(p->req.head) + p->count * sizeof(p->req.inodes[0]), &reply))
			return CMD_FAIL;
		p->req.head.index = 0;
		for (enum figure f = 0; f < FIGURES; f++)
			p->figures[f] += s3_number(reply, keys[f]);
		p->ret_tickets[shard] = s3_number(reply, "ticket");
		p->uploading |= json_is_true(json_object_get(reply, "uploading"));
		p->pinnable_bytes = s3_number(reply, "pinnable_bytes");
		done = (uint32_t)cfs_min(s3_number(reply, "inodes"), (uint64_t)p->count);
		p->req.head.off = cfs_cpu_to_le64(s3_number(reply, "off"));
		p->count -= done;
		memmove(p->req.inodes, p->req.inodes + done, p->count * sizeof(p->req.inodes[0]));
		json_decref(reply);
	}
	return CMD_OK;
}

static int visit(struct pass *p, FTS *walk, FTSENT *entry)
{
	uint64_t ino;

	switch (entry->fts_info) {
	case FTS_DNR:
	case FTS_ERR:
	case FTS_NS:
		if (entry->fts_errno == ENOENT && entry->fts_level)
			return CMD_OK;
		return cmd_fail(CMD_FAIL, "s3", "%s: %s", entry->fts_path,
				strerror(entry->fts_errno));
	case FTS_D:
	case FTS_F:
		break;
	default:
		return CMD_OK;
	}
	if (entry->fts_statp->st_dev != p->cluster->device) {
		fts_set(walk, entry, FTS_SKIP);
		return entry->fts_level ? CMD_OK :
					  cmd_fail(CMD_FAIL, "s3", "%s: not on the mount %s",
						   entry->fts_path, p->cluster->mount);
	}
	ino = inode_number(AT_FDCWD, entry->fts_accpath, 0, entry->fts_statp->st_ino);
	if (p->one_shard && entry->fts_level &&
	    cfs_le32_to_cpu(p->req.head.shard) != cfs_shard_of(ino)) {
		fts_set(walk, entry, FTS_SKIP);
		return CMD_OK;
	}
	if (cfs_le32_to_cpu(p->req.head.shard) != cfs_shard_of(ino) && send_inodes(p))
		return CMD_FAIL;
	p->req.head.shard = cfs_cpu_to_le32(cfs_shard_of(ino));
	p->files += entry->fts_info == FTS_F;
	p->req.inodes[p->count++] = cfs_cpu_to_le64(ino);
	return p->count == CFS_S3_INODES_MAX ? send_inodes(p) : CMD_OK;
}

static uint64_t number_of(const FTSENT *entry)
{
	return entry->fts_info == FTS_F || entry->fts_info == FTS_D ? entry->fts_statp->st_ino : 0;
}

/* Files that were created one after the other are neighbours in a blob, and share a GET. */
static int by_creation(const FTSENT **a, const FTSENT **b)
{
	return (number_of(*a) > number_of(*b)) - (number_of(*a) < number_of(*b));
}

static int run_pass(struct pass *p, char *const *paths)
{
	FTS *walk = fts_open(paths, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, by_creation);
	FTSENT *entry;
	int rc = CMD_OK;

	if (!walk)
		return cmd_fail(CMD_FAIL, "s3", "%s: %s", paths[0], strerror(errno));
	while (!rc && (entry = fts_read(walk)))
		rc = visit(p, walk, entry);
	fts_close(walk);
	return rc ? rc : send_inodes(p);
}

static void print_result(const struct pass *p, bool json)
{
	char text[PENDING_BYTES][32];

	if (json) {
		printf("{\"schema\":1,\"files\":%" PRIu64, p->files);
		for (enum figure f = 0; f < PENDING_BYTES; f++)
			printf(",\"%s\":%" PRIu64, keys[f], p->figures[f]);
		puts("}");
		return;
	}
	for (enum figure f = 0; f < PENDING_BYTES; f++)
		cmd_human(p->figures[f], text[f], sizeof(text[f]));
	printf("%" PRIu64
	       " file%s: %s only on flash, %s on flash and in S3, %s only in S3; %s pinned\n",
	       p->files, p->files == 1 ? "" : "s", text[FLASH_ONLY], text[CACHED], text[EVICTED],
	       text[PINNED]);
	if (p->figures[UNVERIFIED])
		printf("%s could not be checked in the bucket: see claudefs health\n",
		       text[UNVERIFIED]);
}

static int fail_damaged(uint64_t bytes)
{
	char text[32];

	fflush(stdout);
	return cmd_fail(CMD_FAIL, "s3",
			"%s are only in missing or corrupt blobs: see claudefs health",
			cmd_human(bytes, text, sizeof(text)));
}

static int stalled(enum cfs_s3_action action, uint64_t pending_bytes, bool targets_down)
{
	const char *cause = targets_down ? "the pin stays, but targets are down; " :
					   "the pin stays, but flash may be too small; ";
	char text[32];

	return cmd_fail(CMD_FAIL, "s3", "%s have been pending for %u s: %ssee claudefs health",
			cmd_human(pending_bytes, text, sizeof(text)), S3_STALL_SECONDS,
			action == CFS_S3_PIN ? cause : "");
}

/* Without a message: 0, a status or -errno. */
static int probe_leader(const struct s3_cluster *cluster)
{
	const struct cfs_s3_req req = { .action = cfs_cpu_to_le32(CFS_S3_WHERE) };
	char reply[1024], leader[CFS_ADDR_BYTES];
	uint32_t len = 0;
	const int rc = cmd_call_server(cluster->server, CFS_OP_S3, &req, sizeof(req), reply,
				       sizeof(reply), &len);

	if (rc != CFS_E_NOTLEADER || !len)
		return rc;
	snprintf(leader, sizeof(leader), "%.*s", (int)len, reply);
	return cmd_call_server(leader, CFS_OP_S3, &req, sizeof(req), reply, sizeof(reply), &len);
}

bool s3_evicted_bytes(const char *path, uint64_t *ret_bytes)
{
	char *const paths[] = { (char *)(uintptr_t)path, NULL };
	struct s3_cluster cluster;
	struct pass pass = { .cluster = &cluster,
			     .one_shard = true,
			     .req.head.action = cfs_cpu_to_le32(CFS_S3_WHERE) };
	const int rc = s3_find_mount(path, &cluster) ? -ENOENT : probe_leader(&cluster);

	if (rc != EOPNOTSUPP && ((rc && rc != CFS_E_GRACE) || run_pass(&pass, paths)))
		return false;
	*ret_bytes = pass.figures[EVICTED];
	return true;
}

static int refuse_impossible_pin(const struct s3_cluster *cluster, char *const *paths)
{
	struct pass pass = { .cluster = cluster, .req.head.action = cfs_cpu_to_le32(CFS_S3_WHERE) };
	const int rc = run_pass(&pass, paths);
	char needed[32], left[32];

	if (!rc && pass.figures[UNWRITABLE])
		return cmd_fail(
			CMD_FAIL, "s3",
			"%s cannot return to flash while their targets are down: see claudefs health",
			cmd_human(pass.figures[UNWRITABLE], needed, sizeof(needed)));
	if (rc || !pass.figures[EVICTED] || pass.figures[PIN_NEEDS] <= pass.pinnable_bytes)
		return rc;
	return cmd_fail(CMD_FAIL, "s3", "that needs %s of flash, but only %s can still be pinned",
			cmd_human(pass.figures[PIN_NEEDS], needed, sizeof(needed)),
			cmd_human(pass.pinnable_bytes, left, sizeof(left)));
}

int s3_files(enum cfs_s3_action action, char *const *paths, bool json)
{
	struct s3_progress progress = { 0 };
	uint64_t tickets[CFS_SHARDS_MAX] = { 0 };
	struct s3_cluster cluster;
	struct pass pass;
	size_t n_paths = 0;
	int rc = s3_find_mount(paths[0], &cluster);

	while (paths[n_paths])
		n_paths++;
	if (!rc && !cluster.mount[0])
		rc = cmd_fail(CMD_FAIL, "s3", "%s: %s", paths[0], strerror(ENOENT));
	if (!rc)
		rc = s3_sync(&cluster);
	if (!rc && action == CFS_S3_PIN)
		rc = refuse_impossible_pin(&cluster, paths);
	for (cfs_le64 id = s3_command_id(n_paths); !rc; id = 0) {
		const uint64_t start_ns = cfs_boot_ns();

		pass = (struct pass){ .cluster = &cluster,
				      .tickets = tickets,
				      .req.head.action = cfs_cpu_to_le32(action),
				      .req.head.index = id };
		rc = run_pass(&pass, paths);
		if (rc || !pass.figures[PENDING])
			break;
		for (unsigned shard = 0; shard < CFS_SHARDS_MAX; shard++)
			tickets[shard] = tickets[shard] ? tickets[shard] : pass.ret_tickets[shard];
		if (!s3_progress(&progress, pass.figures[PENDING_BYTES],
				 action == CFS_S3_EVICT && pass.uploading)) {
			s3_progress_end(&progress);
			return stalled(action, progress.pending, pass.figures[UNWRITABLE]);
		}
		/* A long pass is followed by a pause of up to a second. */
		usleep(S3_POLL_US +
		       (unsigned)(cfs_min(cfs_boot_ns() - start_ns, (uint64_t)CFS_NSEC_PER_SEC) /
				  1200));
	}
	s3_progress_end(&progress);
	if (rc)
		return rc;
	print_result(&pass, json);
	return pass.figures[DAMAGED] ? fail_damaged(pass.figures[DAMAGED]) : CMD_OK;
}
