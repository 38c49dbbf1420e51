// SPDX-License-Identifier: MIT
/* backup.c - see backup.h. */
#include "server/member/backup.h"

#include "base/file.h"
#include "base/limit.h"
#include "server/meta/history.h"
#include "server/meta/file.h"
#include "server/meta/retention.h"
#include "server/meta/scrub.h"

#include <errno.h>
#include <jansson.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define IDLE_NS (15 * CFS_NSEC_PER_SEC)
CFS_LIMIT(CHECK_STEPS, 16u, 1); /* of 256 KiB, in one job of a helper thread */
#define GROWTH_BYTES_MIN (8 * CFS_MIB) /* the file has reserved so much */
#define TEXT_SLOW "the backup is filling its state directory: choose a faster destination"
#define TEXT_ENDED "the server has ended the backup"
#define TEXT_DAMAGED "its metadata is damaged: repeat the command when it has recovered"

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

static void propose(const struct cfs_replica *replica, enum cfs_retention_kind kind, uint64_t value)
{
	const struct cfs_retention_step step = { .kind = cfs_cpu_to_le64(kind),
						 .value = cfs_cpu_to_le64(value) };

	(void)cfs_shard_propose(replica->shard, CFS_LOG_RETENTION, &step,
				offsetof(struct cfs_retention_step, oids));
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

/* ---- verification ---- */

struct cfs_backup_check {
	pthread_mutex_t lock; /* The helper thread reads under it, so the backup can end any time. */
	struct cfs_backup *backup; /* NULL once it has ended */
	struct cfs_meta_image *image;
	int rc;
};

static void check_pages(void *arg)
{
	struct cfs_backup_check *c = arg;

	for (unsigned i = 0; i < CHECK_STEPS && c->rc == -EAGAIN; i++) {
		pthread_mutex_lock(&c->lock);
		c->rc = c->backup ? cfs_meta_image_verify(c->image) : -ECANCELED;
		pthread_mutex_unlock(&c->lock);
	}
}

static void pages_checked(void *arg)
{
	struct cfs_backup_check *c = arg;
	struct cfs_backup *b = c->backup;
	int rc = c->rc;

	if (b && rc == -EAGAIN) {
		rc = b->clock->ops->offload(b->clock, check_pages, pages_checked, c);
		if (!rc)
			return;
		rc = -ENOMEM;
	}
	pthread_mutex_destroy(&c->lock);
	free(c);
	if (!b)
		return;
	if (rc)
		cfs_warn("a metadata backup has failed its verification: %s", strerror(-rc));
	if (rc == -EUCLEAN)
		cfs_meta_suspect(b->replica->meta);
	b->check = NULL;
	b->verdict = rc;
}

static int start_check(struct cfs_backup *b)
{
	b->check = malloc(sizeof(*b->check));
	if (!b->check)
		return -ENOMEM;
	*b->check = (struct cfs_backup_check){ PTHREAD_MUTEX_INITIALIZER, b, b->image, -EAGAIN };
	pages_checked(b->check);
	return 0;
}

static void cancel_check(struct cfs_backup *b)
{
	pthread_mutex_lock(&b->check->lock);
	b->check->backup = NULL;
	pthread_mutex_unlock(&b->check->lock);
	b->check = NULL;
}

/* ---- requests ---- */

static uint64_t served_bytes(const struct cfs_backup *b)
{
	return b->cipher.stored_bytes ?: cfs_meta_image_bytes(b->image);
}

void cfs_backup_end(struct cfs_backup *b)
{
	cfs_key_poll_end(&b->key);
	if (!b->image)
		return;
	if (b->piece)
		answer_piece(b->piece, -ESTALE);
	if (b->check)
		cancel_check(b);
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

static void fail_image(const struct request *r, int rc)
{
	cfs_backup_end(r->backup);
	reply(r, (uint32_t)-rc,
	      rc == -EUCLEAN ? TEXT_DAMAGED :
	      rc == -EDQUOT  ? TEXT_SLOW :
			       strerror(-rc));
}

static void open_image(const struct request *r)
{
	struct cfs_backup *b = r->backup;
	struct cfs_meta *meta = r->replica->meta;
	const bool retains = cfs_le32_to_cpu(r->body->value) != CFS_BACKUP_FOR_LOST;
	const char *key_file = r->replica->host->p.key_file;
	char why[CFS_KEY_WHY_MAX];
	int rc;

	if (b->image) {
		reply(r, EBUSY, "another backup is running, or was interrupted in the last 15 s");
		return;
	}
	if (retains && !cfs_meta_retention_has_begun(meta)) {
		propose(r->replica, CFS_RETENTION_BEGIN, 0);
		reply(r, EAGAIN, "");
		return;
	}
	if (key_file && !cfs_key_poll(&b->key, b->clock, key_file)) {
		reply(r, EAGAIN, "");
		return;
	}
	if (b->key.rc) {
		reply(r, ENOKEY, b->key.why);
		cfs_backup_end(b);
		return;
	}
	rc = cfs_meta_image_open(meta, &b->image);
	if (rc) {
		fail_image(r, rc);
		return;
	}
	if (key_file && cfs_image_cipher_of_key(&b->key.key, served_bytes(b), why, &b->cipher)) {
		cfs_backup_end(b);
		reply(r, ENOKEY, why);
		return;
	}
	cfs_key_poll_end(&b->key);
	b->sent = false;
	b->verdict = -EAGAIN;
	b->token = (uint32_t)b->clock->ops->random(b->clock);
	keep_alive(b);
	cfs_host_reply_json(r->caller, r->hdr,
			    json_pack("{s:I, s:s, s:I, s:I, s:I, s:I, s:I, s:b, s:s%}", "token",
				      (json_int_t)b->token, "address", r->replica->host->advertise,
				      "bytes", (json_int_t)served_bytes(b), "founded_ns",
				      (json_int_t)cfs_meta_founded_ns(meta), "index",
				      (json_int_t)cfs_meta_applied(meta), "time_ns",
				      (json_int_t)cfs_meta_time_ns(meta), "generation",
				      (json_int_t)cfs_generation_of(r->replica->raft_term),
				      "retained", retains, "key", b->cipher.envelope.key_id,
				      (size_t)(key_file ? CFS_KEY_ID_CHARS : 0)));
}

static void poll_image(const struct request *r)
{
	const uint8_t verified = !r->backup->verdict;

	if (!verified && r->backup->verdict != -EAGAIN) {
		fail_image(r, r->backup->verdict);
		return;
	}
	keep_alive(r->backup);
	cfs_caller_reply(r->caller, r->hdr, 0, &verified, sizeof(verified));
}

static void close_image(const struct request *r)
{
	cfs_backup_end(r->backup);
	reply(r, 0, "");
}

static void read_piece(const struct request *r, uint64_t offset)
{
	struct cfs_backup *b = r->backup;
	const uint64_t left = served_bytes(b) - offset;
	const uint32_t len = (uint32_t)cfs_min(left, (uint64_t)CFS_BODY_MAX);
	const bool encrypts = b->cipher.stored_bytes;
	int rc = encrypts ? start_piece(r, offset, len) :
			    cfs_meta_image_read(b->image, offset, r->replica->host->scratch, len);

	if (rc) {
		fail_image(r, rc);
		return;
	}
	keep_alive(b);
	if (!encrypts)
		cfs_caller_reply(r->caller, r->hdr, 0, r->replica->host->scratch, len);
	if (len < left || b->sent)
		return;
	b->sent = true;
	rc = start_check(b);
	if (rc)
		b->verdict = rc;
}

/* The image's pages cannot be reused, so the file grows. It may take half of the free space. */
static bool takes_too_much_space(const struct cfs_backup *b)
{
	const uint64_t growth_bytes =
		cfs_meta_size(b->replica->meta).file_bytes - cfs_meta_image_bytes(b->image);

	return !b->sent && growth_bytes > GROWTH_BYTES_MIN &&
	       growth_bytes > cfs_fs_free_bytes(b->replica->shard_dir);
}

/* The image stays valid when this server loses its leadership. */
static void read_image(const struct request *r)
{
	const uint64_t offset = cfs_le64_to_cpu(r->body->member);
	const struct cfs_backup *b = r->backup;

	if (!b->image || cfs_le32_to_cpu(r->body->value) != b->token)
		reply(r, ESTALE, TEXT_ENDED);
	else if (takes_too_much_space(b))
		fail_image(r, -EDQUOT);
	else if (offset == CFS_BACKUP_POLL)
		poll_image(r);
	else if (offset >= served_bytes(b))
		close_image(r);
	else
		read_piece(r, offset);
}

/* The command repeats the request until the state shows the record. Any leader can answer it. */
static void commit(const struct request *r)
{
	struct cfs_meta *meta = r->replica->meta;
	const struct cfs_retention state = cfs_meta_retention(meta);
	const uint64_t index = cfs_le64_to_cpu(r->body->member);

	if (cfs_le32_to_cpu(r->body->value) != cfs_generation_of(r->replica->raft_term) ||
	    index > cfs_meta_applied(meta)) {
		reply(r, ESTALE, "the metadata has been recovered or restored meanwhile");
	} else if (!state.since_ns || index < state.floor) {
		reply(r, ESTALE,
		      state.aged ? "it has aged out meanwhile: repeat the command" :
				   "a later one has been saved meanwhile");
	} else if (index == state.floor) {
		reply(r, 0, "");
	} else {
		propose(r->replica, CFS_RETENTION_SAVED, index);
		reply(r, EAGAIN, "");
	}
}

void cfs_backup_serve(struct cfs_backup *b, const struct cfs_replica *replica,
		      struct cfs_caller *caller, const struct cfs_msg *msg)
{
	const struct request r = { b, replica, caller, &msg->hdr, msg->body };
	const uint32_t action = cfs_le32_to_cpu(r.body->action);

	b->clock = replica->host->p.clock;
	b->replica = replica;
	if (action == CFS_MEMBER_BACKUP_OPEN)
		open_image(&r);
	else if (action == CFS_MEMBER_BACKUP_COMMIT)
		commit(&r);
	else
		read_image(&r);
}
