// SPDX-License-Identifier: MIT
/* drop.c - see drop.h. */
#include "tools/mirror-agent/drop.h"

#include "base/escape.h"
#include "base/log.h"
#include "tools/mirror-agent/step.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <inttypes.h>

enum { DROP_MS = 5000 };

/* The member keeps a snapshot unless it has not changed since its point @serial. */
static int give_way(const struct cfs_site *member, const struct cfs_mirror *m, uint64_t serial)
{
	const struct cfs_resync_name name = cfs_step_resync_name();
	const struct cfs_site_request order = { .args.mirror.order.set = CFS_ORDER_RESYNC };
	const struct cfs_site_request yield = {
		.args.mirror.point = { .serial = serial, .term = m->term },
		.name = name.text,
		.name_len = strlen(name.text),
	};
	int rc = cfs_site_control(member, CFS_MIRROR_CLAIM, cfs_site_claim(0, true), nullptr);

	if (!rc)
		rc = cfs_site_control(member, CFS_MIRROR_ORDER, order, nullptr);
	if (!rc && m->role == CFS_MIRROR_REPLICA)
		rc = cfs_drop_work(member);
	else if (!rc)
		rc = cfs_site_control(member, CFS_MIRROR_FREEZE, (struct cfs_site_request){},
				      nullptr);
	return rc ?: cfs_site_control(member, CFS_MIRROR_YIELD, yield, nullptr);
}

/* A second DISCARD would start the work again. */
static int discard(const struct cfs_site *member, bool keeps_all)
{
	const struct cfs_site_request request = { .args.mirror.discard.orphaned = true };
	struct cfs_mirror_status status;
	struct cfs_site_record record;
	const struct cfs_mirror *m = &record.mirror;
	int rc = cfs_site_read(member, &record) ?: cfs_site_status(member, &status);

	if (rc || m->orders & CFS_ORDER_RESTORED)
		return rc ?: -EKEYREVOKED;
	if (m->work == CFS_MIRROR_REVERTING && !m->base.epoch && !status.data_ns)
		return 0;
	if (m->role != CFS_MIRROR_REPLICA || keeps_all)
		rc = give_way(member, m, keeps_all ? 0 : m->base.serial);
	return rc ?: cfs_site_control(member, CFS_MIRROR_DISCARD, request, nullptr);
}

int cfs_drop_work(const struct cfs_site *member)
{
	const uint64_t until_ms = cfs_agent_now_ms() + DROP_MS;
	struct cfs_mirror_result result = { .progress = CFS_UNDO_MORE };
	int rc = 0;

	while (!rc && result.progress != CFS_UNDO_DONE) {
		const struct cfs_site_request request = { .args.mirror.undo.progress =
								  result.progress };

		rc = cfs_agent_now_ms() < until_ms ?
			     cfs_site_control(member, CFS_MIRROR_REVERT, request, &result) :
			     -EAGAIN;
	}
	return rc;
}

/* It stays a replica to the end, so nothing can be written to it and lost. */
int cfs_drop_member(const struct cfs_end *top, const struct cfs_surveyed *row, bool keeps_all)
{
	static const struct claudefs_caller superuser = { .struct_size = sizeof(superuser) };
	const struct cfs_site member = { top->site.fs, row->item.root, row->item.id };
	const bool was_emptied = cfs_surveyed_is_emptied(row);
	char name[4 * sizeof(row->name)];
	int rc = was_emptied ? 0 : discard(&member, keeps_all) ?: cfs_drop_work(&member);

	if (!rc)
		rc = claudefs_rmdir(member.fs, &superuser, row->parent, row->name);
	if (!rc)
		cfs_info("mirror %016" PRIx64
			 ": deleted the replica %s, as its primary was removed",
			 top->site.id, cfs_escape(row->name, name, sizeof(name)));
	const bool may_have_previous =
		top->is_at_level_6 && (!was_emptied || row->item.flags & CFS_TREE_PREVIOUS);

	return rc == -EBUSY && may_have_previous ? -ENOTEMPTY : rc;
}

static bool has_previous(const struct cfs_tree_survey *survey)
{
	for (size_t i = 0; i < survey->n; i++)
		if (survey->rows[i].item.flags & CFS_TREE_PREVIOUS)
			return true;
	return false;
}

/* An end that misses the request only keeps its points for longer. */
int cfs_drop_previous(struct cfs_end *top, struct cfs_surveys *surveys, bool all)
{
	const struct cfs_site_request request = { .args.mirror.age.all = all };
	struct cfs_tree_survey *survey = &surveys->of[top->own.mirror.side];
	int rc = 0;

	if (top->is_at_level_6 &&
	    (top->own.mirror.role == CFS_MIRROR_REPLICA || has_previous(survey)) &&
	    cfs_survey_take(top, &surveys->flusher, CFS_FLUSH_NONE, survey))
		return -ECANCELED;
	for (size_t i = 0; i < survey->n && top->tunnel.state == CFS_TUNNEL_OPEN; i++) {
		const struct cfs_tree_item *item = &survey->rows[i].item;

		if (item->flags & CFS_TREE_PREVIOUS)
			rc = cfs_end_attempt(top, item->root, CFS_MIRROR_AGE, request) ?: rc;
	}
	top->previous_rc = rc;
	return 0;
}
