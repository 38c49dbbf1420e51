// SPDX-License-Identifier: MIT
/* send.c - see send.h. */
#include "tools/mirror-agent/send.h"

#include "base/log.h"
#include "tools/mirror-agent/objects.h"
#include "tools/mirror-agent/repair.h"
#include "tools/mirror-agent/stages.h"
#include "tools/mirror-agent/translate.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>

enum {
	READ_ATTEMPTS = 4,
	REREAD_MS = 10000, /* from a round's first failed read until it gives up on any data */
	REREAD_PAUSE_MS = 1000,
	TURN_MS = 10000, /* of a round in a tree, so that a large one holds up no other volume */
};

struct sender {
	struct cfs_end *end;
	struct cfs_mirror mirror; /* with the point to send */
	struct cfs_repair *repair; /* or NULL */
	struct cfs_translation translation;
	bool omits; /* the shard leaves out what has other IDs than these */
	struct cfs_diff_ids ids;
	uint64_t until_ms; /* of its turn */
	bool suspended; /* no further page is fetched */
	_Atomic uint64_t failed_ms; /* when a read first failed, or 0 */
	struct cfs_stages stages;
};

static int fail_translation(struct cfs_end *end, const struct cfs_translation *t, int rc)
{
	const struct cfs_site_name name = cfs_site_name(&end->site, t->ino);

	if (rc == -ENOENT)
		return cfs_tunnel_fail(
			&end->tunnel,
			"%s: %s %u is not in the %s map; extend the map, or upgrade the servers",
			name.text, t->what, t->id, t->is_group ? "gid" : "uid");
	return cfs_tunnel_fail(&end->tunnel, "%s: cannot translate its %s: %s", name.text, t->what,
			       strerror(-rc));
}

/* Both buffers have room for a page. @ret_page refers to @translated. */
static int list_page(const struct sender *s, struct cfs_diff_cursor cursor, uint8_t *spare,
		     uint8_t *translated, struct cfs_page *ret_page)
{
	struct cfs_end *end = s->end;
	struct cfs_translation t = s->translation;
	unsigned repeats = 0;
	int rc;

	do
		rc = cfs_site_diff(&end->site, &s->mirror, &cursor, s->omits ? &s->ids : NULL,
				   spare, ret_page);
	while (cfs_end_awaits_check(end, &end->site, rc, &repeats));
	if (!rc) {
		rc = cfs_translate_page(&t, ret_page, translated);
		if (rc < 0)
			return fail_translation(end, &t, rc);
		rc = cfs_page_decode(ret_page, translated, (size_t)rc);
	}
	return cfs_end_check(end, rc, "list the changes");
}

static int load_page(const struct sender *s, struct cfs_diff_cursor cursor,
		     struct cfs_page_job *job)
{
	return list_page(s, cursor, job->spare, job->plain + sizeof(struct cfs_parcel_head),
			 &job->page);
}

/* Whether the shard still lists these records, wherever it ends its pages now. */
static bool is_current(const struct sender *s, struct cfs_page_job *job)
{
	struct cfs_page again = { .span.to = job->page.span.from };
	size_t at = sizeof(again.span);

	while (at < job->page.len && again.span.to.phase <= job->page.span.to.phase &&
	       again.span.to.phase != CFS_DIFF_END) {
		size_t len;

		if (list_page(s, again.span.to, job->spare, job->spare + CFS_PAGE_BYTES_MAX,
			      &again))
			return false;
		len = cfs_min(again.len - sizeof(again.span), job->page.len - at);
		if (memcmp(job->page.bytes + at, again.bytes + sizeof(again.span), len) != 0)
			return false;
		at += len;
	}
	return at == job->page.len;
}

static int fetch_page(void *arg, struct cfs_page_job *job)
{
	struct sender *s = arg;

	if (s->suspended)
		return -EAGAIN;
	job->suspends = false;
	job->repairs = s->repair && s->repair->next < s->repair->n;
	if (job->repairs)
		return cfs_repair_list(s->end, s->repair,
				       job->plain + sizeof(struct cfs_parcel_head), &job->page);
	if (load_page(s, s->stages.cursor, job))
		return -ECANCELED;
	s->suspended = job->suspends =
		job->page.span.to.phase != CFS_DIFF_END && cfs_agent_now_ms() >= s->until_ms;
	return 0;
}

/* A move discards its original, so it must copy everything. */
static bool may_lose_data(const struct cfs_end *end)
{
	return !end->config.local;
}

/* After a failed read. It may pause. */
static bool reads_again(struct sender *s, unsigned attempts)
{
	uint64_t unset = 0;

	if (attempts < READ_ATTEMPTS)
		return true;
	atomic_compare_exchange_strong(&s->failed_ms, &unset, cfs_agent_now_ms());
	if (!may_lose_data(s->end) || cfs_agent_now_ms() >= s->failed_ms + REREAD_MS)
		return false;
	cfs_agent_sleep(-1, REREAD_PAUSE_MS);
	return s->end->tunnel.state == CFS_TUNNEL_OPEN;
}

/* Compaction may have replaced an object since the page was listed. */
static int read_data(struct sender *s, struct cfs_page_job *job)
{
	const struct cfs_diff_page span = job->page.span;
	struct cfs_end *end = s->end;
	struct cfs_site_name name;
	uint64_t ino = 0;
	int rc;

	for (unsigned attempt = 1;; attempt++) {
		rc = cfs_objects_read(&end->site, &job->page, cfs_parcel_data(&job->page), &ino);
		if (rc != -ESTALE && rc != -EIO)
			return cfs_end_check(end, rc, "read the primary's data");
		if (!reads_again(s, attempt))
			break;
		if (is_current(s, job))
			continue;
		if (load_page(s, span.from, job) ||
		    memcmp(&span, &job->page.span, sizeof(span)) != 0)
			return cfs_tunnel_stop(&end->tunnel);
	}
	if (may_lose_data(end))
		rc = cfs_objects_salvage(&end->site, &job->page, &ino);
	name = cfs_site_name(&end->site, ino);
	if (!rc) {
		cfs_warn("mirror %016" PRIx64 ": cannot read %s; the replica gets it as damaged",
			 end->site.id, name.text);
		return 0;
	}
	return cfs_tunnel_fail(&end->tunnel, "cannot read %s: %s; see claudefs health", name.text,
			       strerror(EIO));
}

static void pack_page(void *arg, struct cfs_page_job *job)
{
	struct sender *s = arg;

	if (job->repairs ? cfs_repair_read(s->end, &job->page) : read_data(s, job))
		return;
	if (s->end->config.local)
		cfs_objects_keep_pools(&job->page);
	else if (!job->zstd)
		job->zstd = ZSTD_createCCtx();
	job->plain_len = cfs_parcel_seal(&job->page);
	job->packed_len =
		job->zstd ? cfs_parcel_compress(job->zstd, job->spare, job->plain, job->plain_len) :
			    0;
}

static void note_omissions(struct sender *s, const struct cfs_page *page)
{
	struct cfs_inexact_item items[CFS_PAGE_RECORDS_MAX];
	struct cfs_site_request request = { .name = items };
	size_t n = 0;
	int rc;

	for (unsigned i = 0; i < page->n_records; i++) {
		const struct cfs_diff_rec *rec = page->records[i];
		const struct cfs_diff_inode *in = (const void *)(rec + 1);
		const uint32_t flags = cfs_le16_to_cpu(rec->kind) == CFS_DIFF_REC_INODE ?
					       cfs_le32_to_cpu(in->flags) :
					       0;
		const uint32_t omissions = flags >> CFS_DIFF_OMISSIONS_SHIFT;

		if (omissions || flags & CFS_DIFF_WAS_INEXACT)
			items[n++] =
				(struct cfs_inexact_item){ cfs_le64_to_cpu(rec->other), omissions };
	}
	if (!n)
		return;
	request.name_len = n * sizeof(items[0]);
	cfs_words_convert(items, items, request.name_len);
	rc = cfs_site_control(&s->end->site, CFS_MIRROR_NOTE, request, NULL);
	if (rc)
		cfs_end_refused(s->end, CFS_MIRROR_NOTE, rc, 0);
}

static void send_page(void *arg, struct cfs_page_job *job)
{
	struct sender *s = arg;

	if (s->omits && s->end->tunnel.state == CFS_TUNNEL_OPEN)
		note_omissions(s, &job->page);
	if (job->packed_len)
		cfs_tunnel_send(&s->end->tunnel, CFS_TUNNEL_PARCEL_ZSTD, job->spare,
				job->packed_len);
	else
		cfs_tunnel_send(&s->end->tunnel, CFS_TUNNEL_PARCEL, job->plain, job->plain_len);
	if (job->suspends)
		cfs_tunnel_send_words(&s->end->tunnel, CFS_TUNNEL_SUSPEND, &(uint64_t){ 0 },
				      sizeof(uint64_t));
}

static void prepare_maps(struct sender *s)
{
	const struct cfs_end *end = s->end;

	s->translation = (struct cfs_translation){ .uids = &end->config.uids,
						   .gids = &end->config.gids,
						   .from_side = (unsigned)s->mirror.side };
	s->omits = end->config.uids.n || end->config.gids.n;
	if (s->omits)
		cfs_translate_ids(&s->translation, &s->ids);
}

static int begin(struct sender *s)
{
	struct cfs_end *end = s->end;
	struct cfs_site_record record;

	if (cfs_repair_receive(end, &s->repair) ||
	    cfs_end_control(end, CFS_MIRROR_SNAPSHOT, (struct cfs_site_request){ 0 }, NULL) ||
	    cfs_end_read(end, &record))
		return -ECANCELED;
	s->mirror = record.mirror;
	return cfs_tunnel_send_words(&end->tunnel, CFS_TUNNEL_BEGIN, &s->mirror.next,
				     sizeof(s->mirror.next));
}

static int send_mark(struct cfs_end *end)
{
	const int rc = cfs_site_round_is_marked(&end->site);
	const uint64_t mark = rc > 0;

	if (cfs_end_check(end, rc, "read the mirror's status"))
		return -ECANCELED;
	return cfs_tunnel_send_words(&end->tunnel, CFS_TUNNEL_MARK, &mark, sizeof(mark));
}

static void await_commit(struct cfs_end *end)
{
	struct cfs_round_progress progress = { .committed = false };

	while (!progress.committed && !cfs_tunnel_receive_words(&end->tunnel, CFS_TUNNEL_PROGRESS,
								&progress, sizeof(progress))) {
		end->round_bytes = progress.bytes;
		end->progressed = true;
	}
}

/* A straggler sends only one page, because another lane has its share of the link by now. */
static uint64_t end_of_turn(const struct cfs_mirror *m, uint64_t start_ms)
{
	const uint64_t now_ms = cfs_agent_now_ms();

	if (!(m->orders & (CFS_ORDER_TOP | CFS_ORDER_MEMBER)))
		return UINT64_MAX;
	return now_ms - start_ms < CFS_STRAGGLER_MS ? now_ms + TURN_MS : now_ms;
}

int cfs_round_send(struct cfs_end *end, bool resume)
{
	const uint64_t start_ms = cfs_agent_now_ms();
	struct sender s = {
		.end = end,
		.mirror = end->own.mirror,
		.stages = { .tunnel = &end->tunnel,
			    .arg = &s,
			    .fetch = fetch_page,
			    .process = pack_page,
			    .deliver = send_page },
	};
	int rc = 0;

	prepare_maps(&s);
	if (resume)
		s.stages.cursor = end->peer.mirror.cursor;
	else
		rc = begin(&s);
	if (!rc)
		rc = send_mark(end);
	if (!rc) {
		s.until_ms = end_of_turn(&s.mirror, start_ms);
		cfs_stages_start(&s.stages);
		await_commit(end);
		rc = cfs_stages_finish(&s.stages);
	}
	free(s.repair);
	end->suspended = s.suspended;
	if (rc || s.suspended)
		return rc;
	return cfs_end_control(end, CFS_MIRROR_ADVANCE,
			       (struct cfs_site_request){ .args.mirror.point.serial =
								  s.mirror.next.serial },
			       NULL);
}
