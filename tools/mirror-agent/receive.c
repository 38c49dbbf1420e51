// SPDX-License-Identifier: MIT
/* receive.c - see receive.h. */
#include "tools/mirror-agent/receive.h"

#include "base/log.h"
#include "client/core/client.h"
#include "client/lib/call.h"
#include "tools/mirror-agent/objects.h"
#include "tools/mirror-agent/repair.h"
#include "tools/mirror-agent/stages.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>

enum { PROGRESS_MS = 500 };

struct receiver {
	struct cfs_end *end;
	uint32_t settings; /* of the root */
	bool drops_settings; /* a move that gives every file those */
	bool keeps_base; /* CFS_MIRROR_KEEP has succeeded */
	uint64_t progress_ms; /* when the primary was last told */
	struct cfs_stages stages;
};

static int receive_parcel(struct cfs_tunnel *tunnel, struct cfs_page_job *job)
{
	size_t plain_len;
	int len;

	if (cfs_tunnel_peek(tunnel, -1) != CFS_TUNNEL_PARCEL_ZSTD)
		return cfs_tunnel_receive(tunnel, CFS_TUNNEL_PARCEL, job->plain, CFS_PARCEL_MAX);
	len = cfs_tunnel_receive(tunnel, CFS_TUNNEL_PARCEL_ZSTD, job->spare, CFS_PARCEL_MAX);
	if (len < 0)
		return len;
	plain_len = ZSTD_decompress(job->plain, CFS_PARCEL_MAX, job->spare, (size_t)len);
	return ZSTD_isError(plain_len) ? -EPROTO : (int)plain_len;
}

static int check_settings(const struct receiver *r, const struct cfs_page *page)
{
	for (unsigned i = 0; i < page->n_records; i++) {
		const struct cfs_diff_inode *in = (const void *)(page->records[i] + 1);

		if (cfs_le16_to_cpu(page->records[i]->kind) == CFS_DIFF_REC_INODE &&
		    (S_ISREG(cfs_le32_to_cpu(in->mode)) || S_ISDIR(cfs_le32_to_cpu(in->mode))) &&
		    cfs_le32_to_cpu(in->settings) != r->settings)
			return cfs_tunnel_fail(
				&r->end->tunnel,
				"it has layouts, pins or automatic volumes, which a move from before the upgrade would lose; "
				"cancel the move, and start it again");
	}
	return 0;
}

static bool is_suspended(struct cfs_end *end)
{
	uint64_t word;

	if (!end->suspended && cfs_tunnel_peek(&end->tunnel, -1) == CFS_TUNNEL_SUSPEND)
		end->suspended = !cfs_tunnel_receive_words(&end->tunnel, CFS_TUNNEL_SUSPEND, &word,
							   sizeof(word));
	return end->suspended;
}

static int fetch_page(void *arg, struct cfs_page_job *job)
{
	const struct receiver *r = arg;
	int len;

	if (is_suspended(r->end))
		return -EAGAIN;
	len = receive_parcel(&r->end->tunnel, job);
	if (len < 0 || cfs_parcel_decode(&job->page, job->plain, (size_t)len) ||
	    memcmp(&job->page.span.from, &r->stages.cursor, sizeof(r->stages.cursor)) != 0)
		return cfs_tunnel_reject(&r->end->tunnel, "page");
	return r->drops_settings ? check_settings(r, &job->page) : 0;
}

static void write_and_verify(const struct receiver *r, struct cfs_page_job *job)
{
	const enum cfs_pool_id layout = (r->settings & CFS_IF_LAYOUT_MASK) >> CFS_IF_LAYOUT_SHIFT;
	struct cfs_end *end = r->end;
	uint64_t ino;

	job->map_epoch = job->page.n_pieces ? cfs_client_map_epoch(end->site.fs->c) : 0;
	if (!job->page.n_pieces ||
	    cfs_end_check(end, cfs_objects_write(&end->site, &job->page, layout),
			  "store the replica's data"))
		return;
	if (cfs_objects_read(&end->site, &job->page, job->spare, &ino))
		cfs_tunnel_fail(&end->tunnel, "cannot read the replica's new data back");
	else if (!cfs_parcel_matches(&job->page, job->spare))
		cfs_tunnel_fail(&end->tunnel, "the replica's new data differs from what was sent");
}

/* Returns the result of reserving space. Other failures stop the tunnel. */
static int store_data(const struct receiver *r, struct cfs_page_job *job)
{
	const int rc = cfs_objects_reserve(&r->end->site, &job->page);

	job->reserved = !rc;
	if (!rc)
		write_and_verify(r, job);
	return rc;
}

static void store_page(void *arg, struct cfs_page_job *job)
{
	store_data(arg, job);
}

static int send_progress(struct receiver *r, bool committed)
{
	const struct cfs_round_progress progress = { r->end->round_bytes, committed };

	r->progress_ms = cfs_agent_now_ms();
	r->end->progressed = true;
	return cfs_tunnel_send_words(&r->end->tunnel, CFS_TUNNEL_PROGRESS, &progress,
				     sizeof(progress));
}

/* After a failure some objects may be in use, so only garbage collection can delete them. */
static void submit(struct receiver *r, const struct cfs_page_job *job)
{
	const struct cfs_page *page = &job->page;
	const struct cfs_site_request request = { .args.mirror.receive.data_bytes = page->data_len,
						  .name = page->bytes,
						  .name_len = page->len,
						  .map_epoch = job->map_epoch };

	if (cfs_end_control(r->end, CFS_MIRROR_RECEIVE, request, NULL))
		return;
	cfs_objects_report_lost(&r->end->site, page);
	r->end->round_bytes += page->data_len;
	if (cfs_agent_now_ms() >= r->progress_ms + PROGRESS_MS)
		send_progress(r, false);
}

static bool has_lost_data(const struct cfs_page *page)
{
	for (unsigned i = 0; i < page->n_pieces; i++)
		if (page->lost[i])
			return true;
	return false;
}

/* Even a new file may be the successor of one that this round deletes, so all of the base stays. */
static void keep_base(struct receiver *r)
{
	struct cfs_end *end = r->end;
	int rc;

	if (r->keeps_base || !end->own.mirror.base.serial)
		return;
	rc = cfs_site_control(&end->site, CFS_MIRROR_KEEP, (struct cfs_site_request){ 0 }, NULL);
	r->keeps_base = !rc;
	if (rc)
		cfs_tunnel_fail(&end->tunnel,
				"the primary has unreadable data, and the replica cannot keep its "
				"older files in a snapshot: %s",
				cfs_site_strerror(rc));
	else
		cfs_warn("mirror %016" PRIx64 ": the primary has unreadable data; the older files "
			 "stay in .snap/" CFS_MIRROR_KEPT_PREFIX "* until you delete it",
			 end->site.id);
}

static void apply_page(void *arg, struct cfs_page_job *job)
{
	struct receiver *r = arg;
	struct cfs_end *end = r->end;

	/* The earlier pages have returned their grants by now. */
	if (!job->reserved && end->tunnel.state == CFS_TUNNEL_OPEN)
		cfs_end_check(end, store_data(r, job), "store the replica's data");
	if (end->tunnel.state == CFS_TUNNEL_OPEN && has_lost_data(&job->page))
		keep_base(r);
	if (end->tunnel.state == CFS_TUNNEL_OPEN)
		submit(r, job);
	else
		cfs_objects_delete(&end->site, &job->page);
	if (job->reserved)
		cfs_objects_release(&end->site, &job->page);
}

static int begin(struct cfs_end *end)
{
	struct cfs_site_request request = {
		.args.mirror.begin.term = end->peer.mirror.term,
		.args.mirror.begin.base_serial = end->own.mirror.base.serial,
	};
	struct cfs_mirror_point point;

	if (cfs_repair_ask(end) ||
	    cfs_tunnel_receive_words(&end->tunnel, CFS_TUNNEL_BEGIN, &point, sizeof(point)))
		return -ECANCELED;
	request.args.mirror.begin.next_serial = point.serial;
	request.args.mirror.begin.bytes = point.bytes;
	request.args.mirror.begin.inodes = point.inodes;
	return cfs_end_control(end, CFS_MIRROR_BEGIN, request, NULL);
}

int cfs_round_receive(struct cfs_end *end, bool resume)
{
	struct receiver r = {
		.end = end,
		.progress_ms = cfs_agent_now_ms(),
		.stages = { .tunnel = &end->tunnel,
			    .arg = &r,
			    .fetch = fetch_page,
			    .process = store_page,
			    .deliver = apply_page },
	};
	struct cfs_mirror_status status;
	uint64_t mark = 0;

	r.drops_settings =
		end->config.local && !cfs_site_status(&end->site, &status) && !status.move;
	if (cfs_end_check(end, cfs_objects_settings(&end->site, &r.settings),
			  "read the replica's layout"))
		return -ECANCELED;
	if (resume)
		r.stages.cursor = end->own.mirror.cursor;
	else if (begin(end))
		return -ECANCELED;
	if (cfs_tunnel_receive_words(&end->tunnel, CFS_TUNNEL_MARK, &mark, sizeof(mark)))
		return -ECANCELED;
	cfs_stages_start(&r.stages);
	if (cfs_stages_finish(&r.stages))
		return -ECANCELED;
	if (!end->suspended &&
	    cfs_end_control(
		    end, CFS_MIRROR_COMMIT,
		    (struct cfs_site_request){
			    .args.mirror.commit = { .keeps_previous = true, .marked = mark } },
		    NULL))
		return -ECANCELED;
	return send_progress(&r, true);
}
