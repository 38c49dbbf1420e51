/* SPDX-License-Identifier: MIT */
/*
 * offline.h - all that the command does to targets and metadata without a running server: format,
 * fsck, backups, forced recovery and restore. Calls block, and are for one thread, except
 * that several threads may save or open images, and look for lost files, of different shards.
 *
 * Unless stated otherwise, a function returns 0 or, after a line on its console, one of the two
 * errors below. Configurations have passed cfs_config_check().
 */
#ifndef CFS_SERVER_OFFLINE_OFFLINE_H
#define CFS_SERVER_OFFLINE_OFFLINE_H

#include "dev/dev.h"
#include "placement/map.h"
#include "server/config/config.h"
#include "server/offline/spill_set.h"

#include <claudefs/backup.h>
#include <claudefs/wire_shard.h>
#include <errno.h>
#include <limits.h>

#define CFS_OFFLINE_FAILED (-ECANCELED)
#define CFS_OFFLINE_USAGE (-EINVAL) /* the value of an option is wrong */

enum cfs_console_line {
	CFS_CONSOLE_RESULT,
	CFS_CONSOLE_ERROR, /* also a warning */
	CFS_CONSOLE_DETAIL, /* of the error that follows */
	CFS_CONSOLE_WAITING, /* only for a user who is watching */
};

struct cfs_console {
	void (*print)(enum cfs_console_line kind, const char *line);
	/* Of one transfer from S3 at a time. */
	void (*progress)(uint64_t pending_bytes);
	void (*progress_end)(void);
};

/* "2027-03-01 12:00:00 UTC". Returns @text. */
const char *cfs_offline_time_text(uint64_t time_ns, char text[32]);

/* ---- probes. They print nothing, and a server may be running ---- */

struct cfs_target_identity {
	uint8_t cluster[16];
	uint32_t target_id;
	uint64_t incarnation;
	bool opened; /* by a server, since it was formatted */
};
struct cfs_target;
/* Whether the map's target with the ID of @disk is on another disk now. */
bool cfs_offline_is_replaced(const struct cfs_target_identity *disk,
			     const struct cfs_target *target);
/* Both return 0 or -errno. */
int cfs_offline_identify(struct cfs_dev *dev, struct cfs_target_identity *ret_identity);
int cfs_offline_identify_at(const char *path, struct cfs_target_identity *ret_identity);
/* 1 if a target still has the signature of an earlier use; 0 if not; or -errno. */
int cfs_offline_foreign_signature(const char *path, char *ret_type, size_t size);
/*
 * Reads the cluster of @target, and appends ",HOST:PORT" to @list for each of its metadata servers
 * that the state directory remembers. Return: 0 or -errno.
 */
int cfs_offline_find_cluster(const char *target, const char *state_dir, char *list, size_t size,
			     uint8_t ret_cluster[16]);
/* Tries the bucket. Return: 0 with a warning or "" in @why, or -errno with one line there. */
int cfs_offline_probe_s3(const struct cfs_config *config, char *why, size_t len);

/* ---- formatting, in steps, so that several targets are checked before one is written ---- */

/* The caller sets `console` and `path`, and zeroes the rest. */
struct cfs_new_target {
	const struct cfs_console *console;
	const char *path;
	char name[PATH_MAX]; /* for the configuration: absolute, and stable across reboots */
	struct cfs_loop *loop;
	struct cfs_dev *dev;
	bool dry_run; /* an absent file is only checked, and `dev` stays NULL */
	bool created, formatted;
};

int cfs_offline_new_uuid(const struct cfs_console *console, uint8_t uuid[16]);
/*
 * Opens the target exclusively, as a new sparse file of @size bytes if it is absent. Refuses one
 * that holds data unless @force is set. Call cfs_new_target_close() after a failure too.
 */
int cfs_new_target_open(struct cfs_new_target *t, uint64_t size, bool force);
/* The check that @force skips. */
int cfs_new_target_check_empty(const struct cfs_new_target *t);
int cfs_new_target_format(struct cfs_new_target *t, const uint8_t cluster[16], uint32_t id);
/* @undo removes a file that was created, or erases the label that was written. */
void cfs_new_target_close(struct cfs_new_target *t, bool undo);

/* ---- fsck ---- */

enum cfs_fsck_finding { CFS_FSCK_ERROR, CFS_FSCK_FIXED, CFS_FSCK_NOTE, CFS_FSCK_FINDINGS };
enum cfs_fsck_stage {
	CFS_FSCK_SCANNING, /* bytes of one target */
	CFS_FSCK_SCANNED, /* no numbers */
	CFS_FSCK_DELETING, /* objects; every few seconds */
};
#define CFS_FSCK_REPORTED_MAX 1000u /* findings; further ones are only counted */

struct cfs_fsck_params {
	const struct cfs_console *console;
	const struct cfs_config *config;
	bool repair, accept_rollback, no_s3, read_s3;
	void (*finding)(void *arg, enum cfs_fsck_finding kind, const char *printable_text);
	void (*progress)(void *arg, enum cfs_fsck_stage stage, uint64_t done, uint64_t total);
	void *arg;
};

struct cfs_fsck_totals {
	uint8_t cluster[16];
	uint64_t objects, extents, unreferenced_objects;
	uint64_t findings[CFS_FSCK_FINDINGS];
};

/* Sets @totals in any case. -EUCLEAN: damage that it has reported has ended the check early. */
int cfs_offline_fsck(const struct cfs_fsck_params *params, struct cfs_fsck_totals *totals);

/* ---- encryption ---- */

/* Makes the first key of @new_file the current one in the key file of @config, and in its bucket. */
int cfs_offline_change_key(const struct cfs_console *console, const struct cfs_config *config,
			   const char *new_file);

/* ---- metadata images ---- */

/* An image that is read once, in order. */
struct cfs_backup_source {
	const struct cfs_console *console;
	const struct cfs_config *config; /* whose key file opens an encrypted image; or NULL */
	struct cfs_backup_head head; /* magic and version need not be set */
	/* Fills @buf with all @len bytes, which is CFS_BODY_MAX except at the end. */
	int (*read)(struct cfs_backup_source *source, uint64_t offset, uint8_t *buf, uint32_t len);
};

struct cfs_meta;

/* Whether a backup could be saved there. It changes nothing. */
int cfs_backup_check_path(const struct cfs_console *console, const char *path);
/*
 * Replaces @path atomically, and only if it is absent, empty or a backup. An interruption leaves no
 * other file; see new_file.h.
 */
int cfs_backup_save(struct cfs_backup_source *source, const char *path);
/*
 * Opens the image as a state whose files are already unlinked. They are in the state directory of
 * the source's configuration, or without one in $TMPDIR or /var/tmp.
 */
int cfs_backup_open(struct cfs_backup_source *source, struct cfs_meta **ret_meta);
void cfs_backup_close(struct cfs_meta *meta);
/* The shard that the file claims to have; 0 if it cannot be read. No message. */
uint32_t cfs_backup_peek_shard(const char *path);

/* ---- files whose objects are on no target. These print no error, and return 0 or -errno ---- */

struct cfs_lost_file {
	uint64_t ino;
	const char *state; /* "lost", "unreachable", or "incomplete" for the copy of a move */
	const char *name; /* the escaped path, or "inode N" */
	const char *path; /* or NULL */
	bool restorable; /* it is lost, and a copy can be put at `path` */
};

/* The caller zeroes it, and sets the members up to `outsiders`. It uses five spill sets. */
struct cfs_lost_files {
	const struct cfs_console *console;
	struct cfs_meta *meta;
	uint32_t shard; /* of `meta`; the objects of others are ignored */
	const struct cfs_map *map;
	void (*found)(void *arg, const struct cfs_lost_file *file); /* NULL: a line is printed */
	void *arg;
	bool listed[CFS_MAP_TARGETS_MAX]; /* by index: all its objects have been added */
	bool outsiders; /* nodes that are not in the map may have any object */
	bool screened; /* only `suspects` can be lost */
	bool awaits_accept; /* the state that was screened does */
	struct cfs_spill_set suspects, stored;
	struct cfs_spill_set
		doubtful; /* listed by failing targets, which have not tried to read them */
	uint64_t lost, unreachable; /* names of files */
};

/* The cluster map in a state of shard 0, for cfs_map_put(). */
int cfs_offline_read_map(struct cfs_meta *meta, struct cfs_map **ret_map);
/*
 * Screening narrows the search to the objects that a quick test does not find. It walks `meta`, and
 * @test passes those to cfs_lost_files_suspect(), at once or later. The report may then use a later
 * state, and leaves out whatever that no longer has.
 */
int cfs_lost_files_screen(struct cfs_lost_files *l,
			  int (*test)(void *arg, const struct cfs_oid *object), void *arg);
int cfs_lost_files_suspect(struct cfs_lost_files *l, const struct cfs_oid *object);
/* Returns 1 if a report may have any line, 0 if not, or -errno. */
int cfs_lost_files_end_screening(struct cfs_lost_files *l);
int cfs_lost_files_add(struct cfs_lost_files *l, const struct cfs_oid *stored);
int cfs_lost_files_add_doubtful(struct cfs_lost_files *l, const struct cfs_oid *stored);
int cfs_lost_files_report(struct cfs_lost_files *l);
/* Of its spill sets: 0 or -errno. */
int cfs_lost_files_error(const struct cfs_lost_files *l);
void cfs_lost_files_free(struct cfs_lost_files *l);

/* ---- forced recovery (docs/internals/recovery.md) ---- */

struct cfs_recover_peer {
	char addr[CFS_ADDR_BYTES];
	uint64_t id, last_term, last_index; /* last_index 0: it has no log of shard 0 */
	bool has_leader, leads, rejoining, can_be_fenced;
};

/* What a node says of itself. Zeros if it is down, or of another cluster. */
struct cfs_node_survey {
	struct cfs_recover_peer peer;
	uint64_t mark_index, mark_time_ns;
	uint32_t generation;
	struct cfs_map *map; /* a reference for the caller, or NULL */
};

/* What the leader of shard 0 says of an added shard. */
struct cfs_shard_survey {
	bool exists, has_unknown_journals;
	uint64_t life;
	unsigned n_members;
	struct cfs_surveyed_member {
		char addr[CFS_ADDR_BYTES];
		bool runs, votes;
		uint64_t applied;
	} members[CFS_SHARD_MEMBERS_MAX];
};

struct cfs_recover_params {
	const struct cfs_console *console;
	const struct cfs_config *config; /* of a metadata server, unless `shard` is set */
	uint32_t shard;
	bool force, no_s3;
	/* These return as the functions here do. Their results start zeroed. */
	int (*confirm)(const struct cfs_recover_params *params);
	int (*ask_node)(const struct cfs_recover_params *params, const char *addr,
			const uint8_t cluster[16], struct cfs_node_survey *ret_node);
	int (*ask_shard)(const struct cfs_recover_params *params, const char *server,
			 struct cfs_shard_survey *ret_shard);
};

/* Makes this server the shard's only voter, with its own journal or, if not NULL, with @backup. */
int cfs_offline_recover(const struct cfs_recover_params *params, const char *backup);
/* Discards a journal of shard 0 that another server's recovery has replaced. */
int cfs_offline_rejoin(const struct cfs_recover_params *params);

/* ---- restoring a single server from the recovery points in its bucket ---- */

struct cfs_restore_point {
	uint32_t shard;
	uint64_t id;
	const char *error; /* if not NULL, why the following members are unknown */
	uint64_t time_ms, metadata_bytes;
	uint8_t cluster[16];
};

struct cfs_restore_params {
	const struct cfs_console *console;
	const struct cfs_config *config; /* with an [s3] section */
	uint64_t point_ids[CFS_SHARDS_MAX]; /* 0: the newest */
	uint64_t size_bytes; /* of the targets that are absent; 0: not given */
	bool force, no_owner_check;
	bool take_over; /* otherwise it only chooses the point of shard 0 */
};

struct cfs_restore_result {
	unsigned n_points;
	struct cfs_restore_point points[CFS_SHARDS_MAX]; /* in the order of their shards */
	uint8_t cluster[16]; /* the new one */
	uint64_t lost_files, lost_bytes;
};

typedef void cfs_restore_point_fn(void *arg, const struct cfs_restore_point *point);
/* Shard by shard, the newest first. */
int cfs_offline_list_points(const struct cfs_restore_params *params, cfs_restore_point_fn *found,
			    void *arg);
int cfs_offline_restore(const struct cfs_restore_params *params,
			struct cfs_restore_result *ret_result);

#endif
