// SPDX-License-Identifier: MIT
/* download.c - see meta_i.h. */
#include "tools/claudefs/meta/meta_i.h"

#include "base/boottime.h"
#include "rpc/conn.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define KEEP_ALIVE_S 4 /* The leader waits for 15 s. */
#define POLL_MIN_US 1000u
#define POLL_MAX_US 250000u
#define BUSY_MAX_NS (3600 * CFS_NSEC_PER_SEC)
#define BUSY_PAUSE_US 500000u
#define UNCOMMITTED "the file is written, but does not count as the latest backup: "

static uint32_t shard_of(const struct meta_download *d)
{
	return cfs_le32_to_cpu(d->source.head.shard);
}

/* Expects @len bytes in @buf, which has space for `refusal` too. The caller holds the lock. */
static int request(struct meta_download *d, uint64_t offset, uint8_t *buf, uint32_t len)
{
	const struct cfs_member_req req = { .member = cfs_cpu_to_le64(offset),
					    .action = cfs_cpu_to_le32(CFS_MEMBER_BACKUP_READ),
					    .value = cfs_cpu_to_le32(d->token),
					    .addr = { (char)shard_of(d),
						      d->is_direct ? CFS_BACKUP_IS_HERE : 0 } };
	uint32_t got = 0;

	if (d->status)
		return d->status;
	d->status = cmd_link_call(&d->link, CFS_OP_MEMBER, &req, sizeof(req), buf,
				  cfs_max(len, (uint32_t)sizeof(d->refusal)), &got);
	if (d->status > 0)
		snprintf(d->refusal, sizeof(d->refusal), "%.*s", (int)got, (char *)buf);
	else if (!d->status && got != len)
		d->status = -EPROTO;
	return d->status;
}

/* For a reply of at most one byte, which goes to @ret_byte unless that is NULL. */
static int request_short(struct meta_download *d, uint64_t offset, uint8_t *ret_byte)
{
	uint8_t buf[sizeof(d->refusal)];
	const int rc = request(d, offset, buf, ret_byte != NULL);

	if (!rc && ret_byte)
		*ret_byte = buf[0];
	return rc;
}

/* The leader closes an image that nobody asks for. */
static void *keep_open(void *arg)
{
	struct meta_download *d = arg;
	struct timespec due;
	uint8_t ignored;

	pthread_mutex_lock(&d->lock);
	while (d->is_open) {
		clock_gettime(CLOCK_MONOTONIC, &due);
		due.tv_sec += KEEP_ALIVE_S;
		if (pthread_cond_clockwait(&d->ended, &d->lock, CLOCK_MONOTONIC, &due) &&
		    d->is_open)
			request_short(d, CFS_BACKUP_POLL, &ignored);
	}
	pthread_mutex_unlock(&d->lock);
	return NULL;
}

/* The caller holds the lock. */
static int end_image(struct meta_download *d, uint64_t how)
{
	if (!d->is_open)
		return d->status;
	d->is_open = false;
	pthread_cond_signal(&d->ended);
	return request_short(d, how, NULL);
}

/* It takes as long as the leader needs to read its state once. The caller holds the lock. */
static int await_verdict(struct meta_download *d)
{
	uint8_t verified;

	for (unsigned us = POLL_MIN_US; !request_short(d, CFS_BACKUP_POLL, &verified);
	     us = cfs_min(2 * us, POLL_MAX_US)) {
		if (verified) {
			end_image(d, CFS_BACKUP_DISCARDED);
			return 0;
		}
		usleep(us);
	}
	return d->status;
}

static int report(const struct meta_download *d, const char *prefix)
{
	if (d->status > 0)
		return cmd_fail(CMD_FAIL, d->shards->verb, "%s%s: %s", prefix, d->addr, d->refusal);
	return cmd_fail_server(d->shards->verb, d->addr, d->status);
}

static int read_remote(struct cfs_backup_source *source, uint64_t offset, uint8_t *buf,
		       uint32_t len)
{
	struct meta_download *d = cfs_container_of(source, struct meta_download, source);
	int rc;

	pthread_mutex_lock(&d->lock);
	rc = request(d, offset, buf, len);
	if (!rc && offset + len == cfs_le64_to_cpu(source->head.bytes))
		rc = await_verdict(d);
	if (rc)
		report(d, "");
	pthread_mutex_unlock(&d->lock);
	return rc ? CFS_OFFLINE_FAILED : 0;
}

static cfs_le64 field(const json_t *reply, const char *key)
{
	return cfs_cpu_to_le64((uint64_t)json_integer_value(json_object_get(reply, key)));
}

static void take_reply(struct meta_download *d, const json_t *reply)
{
	if (!shard_of(d))
		snprintf(d->addr, sizeof(d->addr), "%s",
			 json_string_value(json_object_get(reply, "address")) ?: "");
	d->token = (uint32_t)cfs_le64_to_cpu(field(reply, "token"));
	d->generation = (uint32_t)cfs_le64_to_cpu(field(reply, "generation"));
	d->retained = json_is_true(json_object_get(reply, "retained"));
	sscanf(json_string_value(json_object_get(reply, "key")) ?: "", "%16[0-9a-f]", d->key);
	d->source.head.bytes = field(reply, "bytes");
	d->source.head.mark =
		(struct cfs_mark_rec){ field(reply, "founded_ns"), field(reply, "index"),
				       field(reply, "time_ns") };
}

/*
 * Any node relays an added shard, also one that is still electing. That of its own leader is best:
 * no node then carries them all.
 */
static int connect_relay(struct meta_download *d)
{
	int rc;

	memcpy(d->addr, d->shards->leaders[shard_of(d)], sizeof(d->addr));
	if (d->addr[0] && !cmd_link_open(&d->link, d->addr, CFS_ROLE_ADMIN))
		return CMD_OK;
	memcpy(d->addr, d->shards->leaders[0], sizeof(d->addr));
	rc = cmd_link_open(&d->link, d->addr, CFS_ROLE_ADMIN);
	return rc ? cmd_fail_server(d->shards->verb, d->addr, rc) : CMD_OK;
}

/* A relay would lose the image at a handover, and is kept only if its holder is out of reach. */
static void bypass_relay(struct meta_download *d, const char *holder)
{
	struct cmd_link link;

	if (!holder || cmd_link_open(&link, holder, CFS_ROLE_ADMIN))
		return;
	cfs_rpc_close(d->link.conn);
	d->link = link;
	d->is_direct = true;
}

static const char *server_to_ask(const struct meta_download *d)
{
	return shard_of(d) ? d->addr : d->shards->server;
}

static bool is_busy(int status)
{
	return status == EBUSY;
}

/* A leader serves one image at a time. `meta lost` takes hours, so it waits for a backup to end. */
static int request_image(const struct meta_download *d, const struct cfs_member_req *req,
			 bool waits, json_t **ret_reply)
{
	const uint64_t end_ns = cfs_boot_ns() + BUSY_MAX_NS;

	*ret_reply = NULL;
	for (bool is_first = true; waits && cfs_boot_ns() < end_ns; is_first = false) {
		if (cmd_admin_try(d->shards->verb, server_to_ask(d), req, is_busy, ret_reply))
			return CMD_FAIL;
		if (*ret_reply)
			return CMD_OK;
		if (is_first)
			cmd_fail(CMD_OK, d->shards->verb,
				 "waiting for a backup of shard %" PRIu32 " to end", shard_of(d));
		usleep(BUSY_PAUSE_US);
	}
	return cmd_admin_call(d->shards->verb, server_to_ask(d), req, "", ret_reply);
}

static int open_image(struct meta_download *d, bool for_lost)
{
	const struct cfs_member_req req = { .action = cfs_cpu_to_le32(CFS_MEMBER_BACKUP_OPEN),
					    .value = cfs_cpu_to_le32(
						    for_lost ? CFS_BACKUP_FOR_LOST : 0),
					    .addr = { (char)shard_of(d) } };
	json_t *reply;
	int rc;

	if (request_image(d, &req, for_lost, &reply))
		return CMD_FAIL;
	take_reply(d, reply);
	if (shard_of(d))
		bypass_relay(d, json_string_value(json_object_get(reply, "address")));
	json_decref(reply);
	rc = shard_of(d) ? 0 : cmd_link_open(&d->link, d->addr, CFS_ROLE_ADMIN);
	return rc ? cmd_fail_server(d->shards->verb, d->addr, rc) : CMD_OK;
}

int meta_download_open(struct meta_download *d, const struct meta_shards *shards, uint32_t shard,
		       bool for_lost)
{
	int rc;

	*d = (struct meta_download){ .source = { .console = shards->console,
						 .head.shard = cfs_cpu_to_le32(shard),
						 .read = read_remote },
				     .shards = shards,
				     .lock = PTHREAD_MUTEX_INITIALIZER,
				     .ended = PTHREAD_COND_INITIALIZER,
				     .is_open = true };
	if (shard && connect_relay(d))
		return CMD_FAIL;
	if (open_image(d, for_lost)) {
		if (shard)
			cfs_rpc_close(d->link.conn);
		return CMD_FAIL;
	}
	memcpy(d->source.head.cluster, d->link.cluster, sizeof(d->link.cluster));
	/* A shard whose leader lacks the key must not send its metadata. */
	if (shards->encrypted && !d->key[0])
		rc = cmd_fail(CMD_FAIL, shards->verb,
			      "the leader of shard %" PRIu32 " has no key_file", shard);
	else if (pthread_create(&d->keeper, NULL, keep_open, d))
		rc = cmd_fail(CMD_FAIL, shards->verb, "cannot start a thread");
	else
		return CMD_OK;
	end_image(d, CFS_BACKUP_DISCARDED);
	cfs_rpc_close(d->link.conn);
	return rc;
}

int meta_download_commit(struct meta_download *d)
{
	const struct cfs_member_req req = { .member = d->source.head.mark.index,
					    .action = cfs_cpu_to_le32(CFS_MEMBER_BACKUP_COMMIT),
					    .value = cfs_cpu_to_le32(d->generation),
					    .addr = { (char)shard_of(d) } };

	return d->retained ?
		       cmd_admin_call(d->shards->verb, server_to_ask(d), &req, UNCOMMITTED, NULL) :
		       CMD_OK;
}

void meta_download_close(struct meta_download *d)
{
	pthread_mutex_lock(&d->lock);
	d->status = 0; /* A leader that has only been slow may still have the image. */
	end_image(d, CFS_BACKUP_DISCARDED);
	pthread_mutex_unlock(&d->lock);
	pthread_join(d->keeper, NULL);
	cfs_rpc_close(d->link.conn);
}
