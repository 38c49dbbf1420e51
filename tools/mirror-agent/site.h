/* SPDX-License-Identifier: MIT */
/* site.h - the agent's requests to its own cluster (wire_mirror.h). 0 or -errno; any thread. */
#ifndef CFS_MIRROR_SITE_H
#define CFS_MIRROR_SITE_H

#include "tools/mirror-agent/page.h"

#include <claudefs/claudefs.h>
#include <claudefs/wire_mirror_settings.h>
#include <claudefs/wire_mirror_tree.h>

/* One end, as reached through one session. */
struct cfs_site {
	struct claudefs *fs;
	uint64_t root, id;
};

struct cfs_site_record {
	struct cfs_mirror mirror;
	uint64_t now_ns, config_hash;
	char error[CFS_MIRROR_ERROR_MAX + 1];
	size_t config_len;
	char config[CFS_MIRROR_CONFIG_MAX];
};

/* The fields of cfs_volume_req, in host order. */
struct cfs_site_request {
	uint64_t source;
	union cfs_volume_args args;
	const void *name;
	size_t name_len;
	uint64_t map_epoch; /* of the objects that it names (see COMMIT in wire.h); or 0 */
	/* For one that waits for clients: it has no timeout, and ends with -EINTR. Or NULL. */
	struct claudefs_cancel *cancel;
};

static inline struct cfs_site_request cfs_site_claim(uint64_t peer, bool preempt)
{
	return (struct cfs_site_request){
		.args.mirror.claim = { .knows_trees = true, .peer = peer, .preempt = preempt }
	};
}

/* For the requests that concern a whole shard. */
static inline struct cfs_site cfs_site_of_shard(struct claudefs *fs, uint32_t shard)
{
	return (struct cfs_site){ .fs = fs,
				  .root = (uint64_t)shard << CFS_INO_SHARD_SHIFT | CFS_INO_ROOT };
}

/* @path is not terminated. An error ends the listing, and is returned. */
typedef int cfs_site_row_fn(void *arg, const struct cfs_volume_row *row, const char *path);
int cfs_site_rows(const struct cfs_site *site, enum cfs_volume_action action, cfs_site_row_fn *fn,
		  void *arg);

bool cfs_site_has_shard(struct claudefs *fs, uint32_t shard);
/* Returns the number of ends on a shard. -ESTALE: the shard does not exist. */
int cfs_site_list(struct claudefs *fs, uint32_t shard, struct cfs_site ret_ends[CFS_MIRRORS_MAX]);
/* Whether a request is likely to be answered. */
bool cfs_site_is_responsive(const struct cfs_site *site);
uint64_t cfs_site_session(const struct cfs_site *site);
bool cfs_site_is_agent(const struct cfs_site *site, const struct cfs_mirror *mirror);

/* -ENOKEY: the end has been removed. Without an id, any end of that volume will do. */
int cfs_site_read(const struct cfs_site *site, struct cfs_site_record *ret_record);
int cfs_site_status(const struct cfs_site *site, struct cfs_mirror_status *ret_status);
/* Returns 1 if the round in progress may lack a client's data, 0 if not, or -errno. */
int cfs_site_round_is_marked(const struct cfs_site *site);
/*
 * @ret_result may be NULL. A failure that concerns one inode is returned too, and sets it. The
 * snapshots of a directory that a page deletes are rescued first.
 */
int cfs_site_control(const struct cfs_site *site, enum cfs_mirror_verb verb,
		     struct cfs_site_request request, struct cfs_mirror_result *ret_result);
/*
 * Reads the page at @cursor into @buf, which has CFS_PAGE_BYTES_MAX bytes. @ids may be NULL.
 * -EINPROGRESS, also for ranges and members: see cfs_end_awaits_check().
 */
int cfs_site_diff(const struct cfs_site *site, const struct cfs_mirror *mirror,
		  const struct cfs_diff_cursor *cursor, const struct cfs_diff_ids *ids,
		  uint8_t *buf, struct cfs_page *ret_page);

/* The same for the data that @n ranges have in the base. */
int cfs_site_ranges(const struct cfs_site *site, const struct cfs_mirror *mirror,
		    const struct cfs_mirror_range *ranges, unsigned n, uint8_t *buf,
		    struct cfs_page *ret_page);
/* Replaces @rep, at first zeros, by the next part of the list. @flags: enum cfs_damage_flag. */
int cfs_site_damage(const struct cfs_site *site, uint64_t flags, struct cfs_damage_rep *rep);

/* The same for the members of @tree on the shard of @site. */
int cfs_site_members(const struct cfs_site *site, uint64_t tree, struct cfs_tree_rep *rep);
int cfs_site_settings(const struct cfs_site *site, struct cfs_mirror_settings_args args,
		      struct cfs_settings_rep *ret_rep);
bool cfs_site_is_at_level_6(const struct cfs_site *site);
/* A CONTROL for a setting of the directory site->root. */
int cfs_site_set(const struct cfs_site *site, enum cfs_volume_action action,
		 union cfs_volume_args args);
/* The top that the end belongs to, or 0. */
int cfs_site_tree(const struct cfs_site *site, uint64_t *ret_tree);
/* Makes a volume in the root, which only an administrator can enter. */
int cfs_site_new_volume(const struct cfs_site *site, const char *name);

struct cfs_site_name {
	char text[CFS_MIRROR_ERROR_MAX / 2];
};

/* For messages: the end of an inode's path, not escaped, or else its number. */
struct cfs_site_name cfs_site_name(const struct cfs_site *site, uint64_t ino);
/* Names a client because of which a lossless freeze is refused, if the leader knows one. */
bool cfs_site_lost_writer(const struct cfs_site *site, struct cfs_site_name *ret_name);
/* Static text for an error of these requests. */
const char *cfs_site_strerror(int rc);

#endif
