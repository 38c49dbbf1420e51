// SPDX-License-Identifier: MIT
/* s3.c - see s3.h. */
#include "server/cluster/s3.h"

#include <claudefs/wire_s3.h>

#include "server/cluster/cluster.h"
#include "server/cluster/nodes/encryption.h"
#include "server/member/forward.h"
#include "server/member/load.h"
#include "server/s3/cluster_key.h"
#include "server/s3/locate.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEY_NOTE "prefix-is-encrypted" /* an empty file in the state directory */

uint32_t cfs_cluster_s3_mode(const struct cfs_cluster_node *n)
{
	return !n->host->p.bucket ? 0 : n->host->p.s3.mode == CFS_S3_CACHE ? 1 : 2;
}

/* A metadata server that has reported another mode, or with @or_silent nothing yet; or NULL. */
static const char *other_mode(const struct cfs_cluster_node *n, bool or_silent)
{
	for (uint32_t i = 0; n->host->map && i < n->host->map->n_nodes; i++) {
		const struct cfs_map_node *node = &n->host->map->nodes[i];
		const struct cfs_roster_entry *entry;
		uint32_t mode;

		if (!node->metadata || !strcmp(node->addr, n->host->advertise))
			continue;
		entry = cfs_roster_find(&n->membership->roster, node->addr);
		mode = entry ? cfs_le32_to_cpu(entry->report.facts.s3_mode) : 0;
		if (entry ? mode && mode != cfs_cluster_s3_mode(n) : or_silent)
			return node->addr;
	}
	return NULL;
}

static bool all_share_mode(void *node)
{
	return !other_mode(node, true);
}

static bool find_key_holder(void *node, const char **ret_name)
{
	*ret_name = cfs_encryption_key_holder(node);
	return cfs_encryption_is_known(node);
}

static bool had_data_key(void *node)
{
	return !faccessat(((struct cfs_cluster_node *)node)->host->state_fd, KEY_NOTE, F_OK, 0);
}

/* A failure is repeated at the next call. */
void cfs_cluster_s3_note_key(struct cfs_cluster_node *n)
{
	const int dir = n->host->state_fd;
	struct cfs_envelope envelope;
	uint64_t tag;

	if (!n->tier || dir < 0)
		return;
	tag = cfs_prefix_key_tag(n->host->p.bucket, &envelope);
	if (tag == CFS_KEY_TAG_NONE || tag == n->noted_key_tag)
		return;
	if (tag == CFS_KEY_TAG_PLAIN) {
		if (cfs_tier_has_access(n->tier) &&
		    (!unlinkat(dir, KEY_NOTE, 0) || errno == ENOENT))
			n->noted_key_tag = tag;
	} else if (!mknodat(dir, KEY_NOTE, S_IFREG | 0600, 0) || errno == EEXIST) {
		n->noted_key_tag = tag;
	}
}

bool cfs_cluster_s3_is_tiered(const struct cfs_cluster_node *n)
{
	return n->tier && n->host->p.s3.mode == CFS_S3_TIERED && !other_mode(n, false);
}

static double flash_share(void *node)
{
	return cfs_replica_flash_share(((struct cfs_cluster_node *)node)->root);
}

static uint64_t shards_digest(void *node)
{
	const struct cfs_shard_table *t =
		&cfs_directory_view(((struct cfs_cluster_node *)node)->host->directory)->table;
	uint64_t digest = 0;

	for (uint32_t i = 1; i < t->n_shards; i++)
		digest = cfs_hash_u64(cfs_hash_u64(digest + t->shards[i].journals.n_unknown) +
				      2 * t->shards[i].life + cfs_shard_exists(&t->shards[i]));
	return digest;
}

/* A later life than the table knows may be that of a shard which a restore has left out. */
static bool was_removed(void *node, struct cfs_shard_ref shard)
{
	const struct cfs_directory *d = ((struct cfs_cluster_node *)node)->host->directory;

	return cfs_directory_view(d)->table.shards[shard.id].life >= shard.life &&
	       cfs_directory_is_gone(d, shard);
}

/* The table learns of a shard's first blob only seconds later, so every added shard counts. */
static bool may_have_blobs(void *node)
{
	struct cfs_meta *meta = ((struct cfs_cluster_node *)node)->root->meta;
	const struct cfs_s3_state *tier = cfs_meta_tier(meta);
	struct cfs_shard_table table;

	if (tier->blob_bytes || !tier->epoch)
		return tier->blob_bytes;
	if (cfs_shard_table_read(meta, &table))
		return true;
	for (uint32_t i = 1; i < table.n_shards; i++)
		if (cfs_shard_may_have_files(&table.shards[i]))
			return true;
	return false;
}

struct lookup {
	struct cfs_job job;
	struct cfs_cluster_node *node;
	struct cfs_locate *locate;
	struct cfs_raft_read confirm;
	struct cfs_shard_call call;
	struct cfs_peer_call leader_call;
	struct cfs_locate_req req;
};

struct cfs_meta *cfs_cluster_s3_state(const struct cfs_cluster_node *n)
{
	return n->host->phase == CFS_HOST_SERVING && !n->root->restoring ? n->root->meta : NULL;
}

static int answer_as_leader(struct cfs_cluster_node *n, struct cfs_locate *locate)
{
	const int rc = cfs_cluster_s3_state(n) ?
			       cfs_locate_as_leader(n->root->meta, n->tier, locate) :
			       -EAGAIN;

	return rc || n->tier ? rc : -EIO;
}

static void shard_answered(struct cfs_shard_call *call, const struct cfs_msg *reply)
{
	struct lookup *l = cfs_container_of(call, struct lookup, call);

	l->locate->done(l->locate, cfs_locate_take_reply(l->locate, reply));
	cfs_job_free(&l->job);
}

static void ask_shard(const struct cfs_host *host, uint32_t shard, struct cfs_locate *locate)
{
	const bool absent = cfs_directory_lacks(host->directory, shard);
	struct lookup *l = absent ? NULL : cfs_job_new(host->reactor, sizeof(*l), NULL);

	if (!l) {
		locate->done(locate, absent ? -ENOENT : -EAGAIN);
		return;
	}
	l->locate = locate;
	l->req = cfs_locate_request(locate);
	l->call = (struct cfs_shard_call){ .shard = shard,
					   .opcode = CFS_OP_SHARD_LOCATE,
					   .body = &l->req,
					   .body_len = sizeof(l->req),
					   .done = shard_answered };
	if (!cfs_directory_call(host->directory, &l->call))
		shard_answered(&l->call, NULL);
}

static void leadership_confirmed(struct cfs_raft_read *confirm, int err)
{
	struct lookup *l = cfs_container_of(confirm, struct lookup, confirm);

	l->locate->done(l->locate, err ? -EAGAIN : answer_as_leader(l->node, l->locate));
	cfs_job_free(&l->job);
}

static void confirm_and_answer(struct cfs_cluster_node *n, struct cfs_locate *locate)
{
	struct lookup *l = cfs_job_new(n->host->reactor, sizeof(*l), NULL);

	if (!l) {
		locate->done(locate, -EAGAIN);
		return;
	}
	l->node = n;
	l->locate = locate;
	l->confirm.done = leadership_confirmed;
	if (cfs_raft_log_read(n->root->raft, &l->confirm))
		leadership_confirmed(&l->confirm, 0);
}

static void leader_answered(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct lookup *l = cfs_container_of(call, struct lookup, leader_call);

	l->locate->done(l->locate, err || cfs_locate_take_reply(l->locate, reply) ? -EREMOTE : 0);
	cfs_job_free(&l->job);
}

static void ask_leader(const struct cfs_host *host, struct cfs_locate *locate)
{
	struct lookup *l = cfs_job_new(host->reactor, sizeof(*l), NULL);
	int rc;

	if (!l) {
		locate->done(locate, -EREMOTE);
		return;
	}
	l->locate = locate;
	l->req = cfs_locate_request(locate);
	l->leader_call = (struct cfs_peer_call){ .opcode = CFS_OP_SHARD_LOCATE,
						 .body = &l->req,
						 .body_len = sizeof(l->req),
						 .done = leader_answered };
	rc = cfs_peer_call(host->peers, locate->leader, &l->leader_call);
	if (rc)
		leader_answered(&l->leader_call, rc, NULL);
}

/*
 * Blobs never change, so any state's location will do. Only the leader can say that there is none.
 * A storage node never declares a blob damaged, because nothing verifies which bucket it uses.
 */
static void locate_blob(void *node, struct cfs_locate *locate)
{
	struct cfs_cluster_node *n = node;
	const uint32_t shard = cfs_locate_shard(locate);
	const bool may_ask = n->host->p.bucket && !locate->bad_blob;

	if (shard && (n->tier || may_ask))
		ask_shard(n->host, shard, locate);
	else if (n->tier && !locate->hot && cfs_cluster_s3_state(n) &&
		 !cfs_locate_is_lost(n->root->meta, locate) &&
		 !cfs_locate_in(n->root->meta, locate) &&
		 (locate->ino || locate->objects->blob != locate->bad_blob))
		locate->done(locate, 0);
	else if (n->root->raft_leads && cfs_cluster_s3_state(n))
		confirm_and_answer(n, locate);
	else if (!cfs_cluster_leader_addr(n, locate->leader))
		locate->done(locate, -EAGAIN);
	else if (may_ask && (locate->hot || n->host->p.storage))
		ask_leader(n->host, locate);
	else
		locate->done(locate, -EREMOTE);
}

void cfs_cluster_s3_locate(struct cfs_cluster_node *n, struct cfs_caller *caller,
			   const struct cfs_msg *msg)
{
	if (n->tier && cfs_cluster_s3_state(n))
		cfs_locate_serve(n->root->meta, n->tier, caller, msg);
	else
		cfs_caller_reply(caller, &msg->hdr, CFS_E_GRACE, NULL, 0);
}

int cfs_cluster_s3_open(struct cfs_cluster_node *n)
{
	static const struct cfs_tier_shards shards = { shards_digest, was_removed, may_have_blobs };
	/* A storage node uses its bucket only for reads and for added shards. */
	struct cfs_bucket *bucket = n->host->p.storage ? NULL : n->host->p.bucket;
	const struct cfs_recall_params recall = {
		.reactor = cfs_service_bulk(n->host->service),
		.main_clock = n->host->p.clock,
		.bucket = n->host->p.bucket,
		.cache_bytes = n->host->p.bucket ? cfs_s3_cache_bytes(&n->host->p.s3) : 0,
		.address = n->host->advertise,
		.locate = locate_blob,
		.arg = n,
	};
	const struct cfs_tier_params tier = { .clock = n->host->p.clock,
					      .service = n->host->service,
					      .peers = n->host->peers,
					      .bucket = bucket,
					      .reactor = n->host->reactor,
					      .flash_share = flash_share,
					      .shards = &shards,
					      .policy = n->host->p.s3,
					      .all_share_mode = all_share_mode,
					      .find_key_holder = find_key_holder,
					      .had_data_key = had_data_key,
					      .arg = n,
					      .address = n->host->advertise };
	const struct cfs_probe_params probe = { .clock = n->host->p.clock,
						.bucket = n->host->p.bucket,
						.cluster = n->host->cluster,
						.address = n->host->advertise };

	n->standby.probe = probe.bucket ? cfs_probe_new(&probe) : NULL;
	n->recall = cfs_recall_new(&recall);
	n->tier = bucket ? cfs_tier_new(&tier) : NULL;
	if (!n->recall || (bucket && !n->tier) || (probe.bucket && !n->standby.probe))
		return -ENOMEM;
	if (n->host->p.storage)
		cfs_recall_enable(n->recall);
	return 0;
}

bool cfs_cluster_s3_has_data(const struct cfs_cluster_node *n)
{
	struct cfs_shard_table table;
	bool found = cfs_meta_tier(n->root->meta)->blob_bytes;

	if (found || !cfs_meta_tier(n->root->meta)->epoch ||
	    cfs_shard_table_read(n->root->meta, &table))
		return found;
	for (uint32_t i = 1; i < table.n_shards; i++)
		found |= table.shards[i].has_blobs != 0;
	return found;
}

bool cfs_cluster_s3_can_start(struct cfs_cluster_node *n)
{
	if (n->tier || n->host->p.offline || !cfs_cluster_s3_has_data(n))
		return true;
	snprintf(n->host->why, sizeof(n->host->why),
		 "the file system has data in S3, but the configuration has no [s3] section");
	return false;
}

void cfs_cluster_s3_applied(struct cfs_cluster_node *n)
{
	if (cfs_meta_tier(n->root->meta)->epoch)
		cfs_recall_enable(n->recall);
}

static void note_credentials(const struct cfs_bucket *bucket, struct cfs_notes *notes)
{
	struct cfs_bucket_stat stat;

	bucket->ops->stat(bucket, &stat);
	if (stat.warning[0])
		cfs_notes_add(notes, CFS_NOTE_WARNING, "%s", stat.warning);
}

void cfs_cluster_s3_notes(struct cfs_cluster_node *n, struct cfs_notes *notes)
{
	char why[CFS_BUCKET_WHY_MAX];

	if (n->tier && n->host->p.s3.mode == CFS_S3_TIERED && other_mode(n, false))
		cfs_notes_add(notes, CFS_NOTE_WARNING, "its [s3] mode is tiered, but %s has cache",
			      other_mode(n, false));
	if (n->host->p.bucket)
		note_credentials(n->host->p.bucket, notes);
	if (n->recall && cfs_recall_failure(n->recall, why))
		cfs_notes_add(notes, CFS_NOTE_WARNING, "reads of evicted data fail: %s", why);
}

static bool has_note(const struct cfs_notes *notes, const char *start)
{
	for (uint32_t i = 0; i < notes->count; i++)
		if (strncmp(notes->items[i].text, start, strlen(start)) == 0)
			return true;
	return false;
}

enum cfs_s3_access cfs_cluster_s3_access(const struct cfs_cluster_node *n, const char *addr,
					 const struct cfs_notes *notes)
{
	if (strcmp(addr, n->host->advertise) == 0) {
		if (!n->tier || cfs_tier_lacks_access(n->tier))
			return CFS_S3_ACCESS_FAILS;
		return cfs_tier_has_access(n->tier) ? CFS_S3_ACCESS_WORKS :
						      CFS_S3_ACCESS_UNVERIFIED;
	}
	if (has_note(notes, CFS_TIER_TEXT_NO_ACCESS) || has_note(notes, CFS_TEXT_NO_S3_SECTION))
		return CFS_S3_ACCESS_FAILS;
	return has_note(notes, CFS_TIER_TEXT_UNVERIFIED) ? CFS_S3_ACCESS_UNVERIFIED :
							   CFS_S3_ACCESS_WORKS;
}

void cfs_s3_serve(const struct cfs_replica *r, struct cfs_s3_tier *tier, struct cfs_caller *caller,
		  const struct cfs_msg *msg)
{
	const struct cfs_shard_table *table = &cfs_directory_view(r->host->directory)->table;
	const char *why = r->host->p.bucket ? "" : "the leader's configuration has no [s3] section";
	uint32_t status = r->host->p.bucket ? CFS_E_GRACE : EOPNOTSUPP;
	json_t *reply = NULL;

	if (tier)
		status = cfs_tier_command(tier, msg->body, cfs_le32_to_cpu(msg->hdr.body_len),
					  &reply, &why);
	if (status) {
		cfs_caller_reply(caller, &msg->hdr, status, why, (uint32_t)strlen(why));
		return;
	}
	for (uint64_t i = table->n_shards; i-- > r->id + 1;)
		if (cfs_shard_may_have_files(&table->shards[i]))
			json_object_set_new(reply, "next_shard", json_integer((json_int_t)i));
	cfs_host_reply_json(caller, &msg->hdr, reply);
}

void cfs_cluster_s3_command(struct cfs_cluster_node *n, struct cfs_caller *caller,
			    const struct cfs_msg *msg, bool is_admin)
{
	static const char denied[] = "that takes the certificate of an admin or a server";
	struct cfs_s3_req req = { 0 };
	char leader[CFS_ADDR_BYTES];

	if (cfs_le32_to_cpu(msg->hdr.body_len) >= sizeof(req))
		memcpy(&req, msg->body, sizeof(req));
	if (!is_admin && cfs_le32_to_cpu(req.action) != CFS_S3_STATUS) {
		cfs_caller_reply(caller, &msg->hdr, EACCES, denied, sizeof(denied) - 1);
	} else if (!cfs_replica_leads(n->root)) {
		cfs_cluster_leader_addr(n, leader);
		cfs_caller_reply(caller, &msg->hdr, CFS_E_NOTLEADER, leader,
				 (uint32_t)strlen(leader));
	} else if (req.shard && n->tier) {
		cfs_forward(n->host, cfs_le32_to_cpu(req.shard), caller, msg);
	} else {
		cfs_s3_serve(n->root, n->tier, caller, msg);
	}
}
