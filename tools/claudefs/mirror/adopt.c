// SPDX-License-Identifier: MIT
/* adopt.c - gives a promoted end the other site's settings; see wire_mirror_settings.h. */
#include "claudefs/ioctl.h"
#include "tools/claudefs/mirror/actions.h"
#include "tools/claudefs/mirror/move.h"

#include <claudefs/wire_mirror_settings.h>

enum { TEXT_SIZE = 160 };

static void describe(const struct cfs_offer *offer, char ret_text[TEXT_SIZE])
{
	static const char *const names[CFS_OFFER_KINDS] = {
		[CFS_OFFER_TRASH] = "the trash setting",
		[CFS_OFFER_BYTES] = "the quota of bytes",
		[CFS_OFFER_INODES] = "the quota of inodes",
		[CFS_OFFER_DEFAULT] = "the default quota",
		[CFS_OFFER_USER] = "the quota of user ",
		[CFS_OFFER_GROUP] = "the quota of group ",
		[CFS_OFFER_POLICY] = "the snapshot policy",
		[CFS_OFFER_SCHEDULE] = "the snapshot schedule for every ",
		[CFS_OFFER_NOWSYNC] = "the nowsync setting",
		[CFS_OFFER_PACK] = "the packing setting",
		[CFS_OFFER_OUTER_QUOTA] = "the quota of a directory above it",
		[CFS_OFFER_OUTER_SCHEDULE] = "the snapshot schedule of a directory above it",
		[CFS_OFFER_UNMAPPED] = "a quota or schedule of the unmapped ID ",
	};
	struct cell detail = {};

	if (offer->kind == CFS_OFFER_USER || offer->kind == CFS_OFFER_GROUP)
		detail = report_owner((uint32_t)offer->key, offer->kind == CFS_OFFER_GROUP);
	else if (offer->kind == CFS_OFFER_SCHEDULE)
		detail = report_duration(offer->key);
	else if (offer->kind == CFS_OFFER_UNMAPPED)
		snprintf(detail.text, sizeof(detail.text), "%" PRIu64, offer->value.first);
	snprintf(ret_text, TEXT_SIZE, "%s%s", names[offer->kind], detail.text);
}

static void leave_out(struct adoption *adoption, const char *path, const struct cfs_offer *offer,
		      const char *reason)
{
	json_t *row = report_need(json_object());
	char setting[TEXT_SIZE];

	describe(offer, setting);
	args_fail(path, "warning: %s was not taken from the other site: %s", setting, reason);
	report_set_name(row, "path", path);
	report_set_name(row, "setting", setting);
	report_set_name(row, "reason", reason);
	json_array_append_new(adoption->omitted, row);
}

/* The path from the end's root. */
static int locate(const struct end *end, const struct cfs_setting_item *item,
		  char ret_path[CFS_ROW_PATH_MAX + 1])
{
	const struct volume_request request = {
		.action = CFS_QUERY_MIRROR_PATH,
		.args.mirror_path = { .ino = item->ino, .live_dir = true },
	};
	const size_t head = sizeof(struct cfs_rows_rep);
	struct cfs_ioc_volume io;
	const int err = item->ino == item->root ? 0 : volume_call(end->dir, &request, &io);

	*ret_path = '\0';
	if (!err && item->ino != item->root && io.len > head)
		snprintf(ret_path, CFS_ROW_PATH_MAX + 1, "%.*s", (int)(io.len - head),
			 io.bytes + head);
	return err;
}

static int record(const struct end *end, const struct cfs_setting_item *item, bool declined)
{
	const struct volume_request request = {
		.action = CFS_CONTROL_MIRROR,
		.args.mirror.verb = CFS_MIRROR_ADOPTED,
		.args.mirror.adopted = { .place = { .ino = item->ino,
						    .kind = item->offer.kind,
						    .key = item->offer.key },
					 .declined = declined },
	};

	return volume_control(end->dir, &request, nullptr);
}

static int apply(const struct end *end, const char *below, const struct cfs_setting_item *item)
{
	struct volume_request request = {};
	VOLUME_FD dir = move_open_below(end->dir, below);

	request.action = cfs_offer_request(&item->offer, &request.args);
	return dir < 0 ? errno : volume_control(dir, &request, nullptr) ?: record(end, item, false);
}

static bool is_in_scope(enum adoption_scope scope, const struct cfs_setting_item *item)
{
	switch (scope) {
	case ADOPT_TRASH:
		return item->offer.kind == CFS_OFFER_TRASH && cfs_setting_follows(item);
	case ADOPT_LIFTED:
		return cfs_offer_limits_rounds(item->offer.kind) && item->adopted.is_set &&
		       cfs_setting_follows(item);
	case ADOPT_ALL:
		break;
	}
	return item->offer.kind < CFS_OFFER_KINDS;
}

/* Unless the value is the site's own, it is the mirror's from now on. */
static int decline(struct adoption *adoption, const struct end *end, const char *path,
		   const struct cfs_setting_item *item)
{
	const struct cfs_offer *offer = &item->offer;
	const bool can_travel = offer->kind < CFS_OFFER_OUTER_QUOTA;

	if (offer->value.is_set && !cfs_setting_satisfies(&item->present, &offer->value))
		leave_out(adoption, path, offer,
			  can_travel ? "this site has its own" :
				       "it cannot travel, so set it here");
	if (!can_travel || item->is_own || cfs_setting_satisfies(&item->adopted, &offer->value))
		return 0;
	return record(end, item, true);
}

static void adopt_item(struct adoption *adoption, const struct end *end,
		       const struct cfs_setting_item *item)
{
	const struct cfs_offer *offer = &item->offer;
	const bool applies = offer->kind < CFS_OFFER_OUTER_QUOTA && cfs_setting_follows(item) &&
			     !cfs_setting_satisfies(&item->present, &offer->value);
	char below[CFS_ROW_PATH_MAX + 1];

	if (!is_in_scope(adoption->scope, item) || (!applies && adoption->scope != ADOPT_ALL))
		return;
	int err = locate(end, item, below);
	REPORT_TEXT *path = report_join(end->path, below, "");

	if (!err)
		err = applies ? apply(end, below, item) : decline(adoption, end, path, item);
	adoption->adopted += applies && !err;
	if (!err || err == ENOENT || adoption->scope == ADOPT_TRASH)
		return;
	leave_out(adoption, path, offer,
		  err == EALREADY ? "a directory above it is packed" : args_explain(err));
	adoption->has_failed |= err != EALREADY;
}

int mirror_adopt(void *adoption, struct end *end)
{
	struct volume_request request = { .action = CFS_QUERY_MIRROR_SETTINGS,
					  .args.mirror_settings.offers = true };
	struct cfs_settings_rep rep;
	struct cfs_ioc_volume io;

	static_assert(sizeof(rep) <= sizeof(io.bytes));
	do {
		const int err = volume_call(end->dir, &request, &io);

		if (err)
			return err == EINVAL ? 0 : err; /* below format level 6 */
		cfs_words_convert(&rep, io.bytes, sizeof(rep));
		for (uint64_t i = 0; i < rep.n && i < CFS_SETTING_ITEMS_MAX; i++)
			adopt_item(adoption, end, &rep.items[i]);
		request.args.mirror_settings.from = rep.next;
	} while (rep.next.ino);
	return 0;
}
