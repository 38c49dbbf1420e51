// SPDX-License-Identifier: MIT
/* backup.c - see backup.h. */
#include "server/member/backup.h"

#include "server/meta/history.h"
#include "server/meta/file.h"
#include "server/meta/level.h"
#include "server/meta/retention.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define IDLE_NS (15 * CFS_NSEC_PER_SEC)
#define TEXT_ENDED "the server has ended the backup"

struct request {
	struct cfs_backup *backup;
	const struct cfs_replica *replica;
	struct cfs_caller *caller;
	const struct cfs_msg_hdr *hdr;
	const struct cfs_member_req *body;
};

static void reply(const struct request *r, uint32_t status, const char *text)
{
	cfs_caller_reply(r->caller, r->hdr, status, text, (uint32_t)strlen(text));
}

/* ---- encryption ---- */

struct cfs_backup_piece {
	struct cfs_backup *backup; /* NULL once it has been answered */
	struct cfs_caller *caller;
	struct cfs_msg_hdr hdr;
	struct cfs_image_cipher cipher;
	uint64_t offset;
	uint32_t len;
	int rc;
	uint8_t plain[CFS_BODY_MAX], stored[CFS_BODY_MAX];
};
_Static_assert(CFS_BODY_MAX % CFS_FRAME_BYTES == 0, "a reply holds whole frames");

static void answer_piece(struct cfs_backup_piece *p, int rc)
{
	p->backup->piece = NULL;
	p->backup = NULL;
	if (rc)
		reply(&(struct request){ .caller = p->caller, .hdr = &p->hdr }, (uint32_t)-rc,
		      TEXT_ENDED);
	else
		cfs_caller_reply(p->caller, &p->hdr, 0, p->stored, p->len);
	cfs_caller_put(p->caller);
}

static void encrypt_piece(void *arg)
{
	struct cfs_backup_piece *p = arg;

	p->rc = cfs_image_encrypt(&p->cipher, p->offset, p->len, p->plain, p->stored);
	explicit_bzero(&p->cipher, sizeof(p->cipher));
}

static void piece_encrypted(void *arg)
{
	struct cfs_backup_piece *p = arg;

	if (p->backup)
		answer_piece(p, p->rc);
	free(p);
}

/* After 0, the request is answered later. */
static int start_piece(const struct request *r, uint64_t offset, uint32_t len)
{
	struct cfs_backup *b = r->backup;
	struct cfs_backup_piece *p;
	struct cfs_frames range;
	int rc;

	if (b->piece || offset % CFS_FRAME_BYTES)
		return -EINVAL;
	p = malloc(sizeof(*p));
	if (!p)
		return -ENOMEM;
	p->backup = b;
	p->caller = r->caller;
	p->hdr = *r->hdr;
	p->cipher = b->cipher;
	p->offset = offset;
	p->len = len;
	range = cfs_image_range(&b->cipher, offset, len);
	rc = cfs_meta_image_read(b->image, range.offset, p->plain, range.len);
	rc = rc ?: b->clock->ops->offload(b->clock, encrypt_piece, piece_encrypted, p);
	if (rc) {
		free(p);
		return rc;
	}
	r->caller->refs++;
	b->piece = p;
	return 0;
}

/* ---- requests ---- */

static uint64_t served_bytes(const struct cfs_backup *b)
{
	return b->cipher.stored_bytes ?: cfs_meta_image_bytes(b->image);
}

void cfs_backup_end(struct cfs_backup *b)
{
	if (!b->image)
		return;
	if (b->piece)
		answer_piece(b->piece, -ESTALE);
	explicit_bzero(&b->cipher, sizeof(b->cipher));
	cfs_timer_cancel(b->clock, &b->idle);
	cfs_meta_image_close(b->image);
	b->image = NULL;
}

static void on_idle(struct cfs_timer *timer)
{
	cfs_warn("a metadata backup was abandoned");
	cfs_backup_end(cfs_container_of(timer, struct cfs_backup, idle));
}

static void keep_alive(struct cfs_backup *b)
{
	b->idle.fn = on_idle;
	cfs_timer_set(b->clock, &b->idle, cfs_clock_boot_ns(b->clock) + IDLE_NS);
}

static void propose(const struct request *r, enum cfs_retention_kind kind, uint64_t value)
{
	const struct cfs_retention_step step = { .kind = cfs_cpu_to_le64(kind),
						 .value = cfs_cpu_to_le64(value) };

	(void)cfs_shard_propose(r->replica->shard, CFS_LOG_RETENTION, &step,
				offsetof(struct cfs_retention_step, oids));
}

static void open_image(const struct request *r)
{
	struct cfs_backup *b = r->backup;
	struct cfs_meta *meta = r->replica->meta;
	const bool retains = cfs_le32_to_cpu(r->body->value) != CFS_BACKUP_FOR_LOST &&
			     cfs_meta_level(meta) >= CFS_LEVEL_4;
	const char *key_file = r->replica->host->p.key_file;
	char why[CFS_KEY_WHY_MAX];
	int rc;

	if (b->image) {
		reply(r, EBUSY, "another backup is running, or was interrupted in the last 15 s");
		return;
	}
	if (key_file && cfs_meta_level(meta) < CFS_LEVEL_4) {
		reply(r, ENOKEY, CFS_TEXT_KEY_NEEDS_LEVEL);
		return;
	}
	if (retains && !cfs_meta_retention_has_begun(meta)) {
		propose(r, CFS_RETENTION_BEGIN, 0);
		reply(r, EAGAIN, "");
		return;
	}
	rc = cfs_meta_image_open(meta, &b->image);
	if (rc) {
		reply(r, (uint32_t)-rc, strerror(-rc));
		return;
	}
	if (key_file && cfs_image_cipher_create(key_file, served_bytes(b), why, &b->cipher)) {
		cfs_backup_end(b);
		reply(r, ENOKEY, why);
		return;
	}
	b->index = retains ? cfs_meta_applied(meta) : 0;
	b->sent = false;
	b->token = (uint32_t)b->clock->ops->random(b->clock);
	keep_alive(b);
	cfs_host_reply_json(r->caller, r->hdr,
			    json_pack("{s:I, s:s, s:I, s:I, s:I, s:I, s:s%}", "token",
				      (json_int_t)b->token, "address", r->replica->host->advertise,
				      "bytes", (json_int_t)served_bytes(b), "founded_ns",
				      (json_int_t)cfs_meta_founded_ns(meta), "index",
				      (json_int_t)cfs_meta_applied(meta), "time_ns",
				      (json_int_t)cfs_meta_time_ns(meta), "key",
				      b->cipher.envelope.key_id,
				      (size_t)(key_file ? CFS_KEY_ID_CHARS : 0)));
}

/* The image stays valid when this server loses its leadership. */
static void read_image(const struct request *r)
{
	const uint64_t offset = cfs_le64_to_cpu(r->body->member);
	struct cfs_backup *b = r->backup;
	uint64_t bytes;
	uint32_t len;
	int rc = 0;

	if (!b->image || cfs_le32_to_cpu(r->body->value) != b->token) {
		reply(r, ESTALE, TEXT_ENDED);
		return;
	}
	bytes = served_bytes(b);
	len = (uint32_t)cfs_min(bytes - cfs_min(offset, bytes), (uint64_t)CFS_BODY_MAX);
	if (len && b->cipher.stored_bytes)
		rc = start_piece(r, offset, len);
	else if (len)
		rc = cfs_meta_image_read(b->image, offset, r->replica->host->scratch, len);
	b->sent |= !rc && len && offset + len == bytes;
	/* If this record is lost, the objects of the previous backup merely stay longer. */
	if (offset == CFS_BACKUP_SAVED && b->sent && b->index)
		propose(r, CFS_RETENTION_SAVED, b->index);
	if (rc || !len)
		cfs_backup_end(b);
	else
		keep_alive(b);
	if (rc)
		reply(r, (uint32_t)-rc, strerror(-rc));
	else if (!b->piece)
		cfs_caller_reply(r->caller, r->hdr, 0, r->replica->host->scratch, len);
}

void cfs_backup_serve(struct cfs_backup *b, const struct cfs_replica *replica,
		      struct cfs_caller *caller, const struct cfs_msg *msg)
{
	const struct request r = { b, replica, caller, &msg->hdr, msg->body };

	b->clock = replica->host->p.clock;
	if (cfs_le32_to_cpu(r.body->action) == CFS_MEMBER_BACKUP_OPEN)
		open_image(&r);
	else
		read_image(&r);
}
