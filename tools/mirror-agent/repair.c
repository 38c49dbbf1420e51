// SPDX-License-Identifier: MIT
/* repair.c - see repair.h. The message is `n` and the ranges, as words. */
#include "tools/mirror-agent/repair.h"

#include "base/log.h"
#include "tools/mirror-agent/objects.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

static size_t message_size(uint64_t n)
{
	return offsetof(struct cfs_repair, ranges) + n * sizeof(struct cfs_mirror_range);
}

/* A sync must not miss damage that was found just before it. */
static int find_lost(struct cfs_end *end, struct cfs_repair *repair)
{
	const struct cfs_mirror *own = &end->own.mirror, *peer = &end->peer.mirror;
	const bool syncs =
		own->syncs_asked > own->syncs_done || peer->syncs_asked > peer->syncs_done;
	struct cfs_damage_rep rep = { .ino = 0 };

	do {
		const int rc = cfs_site_damage(&end->site, syncs ? CFS_DAMAGE_THOROUGH : 0, &rep);

		if (rc)
			return cfs_end_check(end, rc, "list the damaged files");
		for (uint64_t i = 0; i < rep.n && repair->n < CFS_REPAIR_RANGES_MAX; i++)
			repair->ranges[repair->n++] = rep.items[i].range;
	} while (rep.ino && repair->n < CFS_REPAIR_RANGES_MAX &&
		 end->tunnel.state == CFS_TUNNEL_OPEN);
	return 0;
}

int cfs_repair_ask(struct cfs_end *end)
{
	struct cfs_repair *repair;
	size_t size;
	int rc;

	repair = malloc(sizeof(*repair));
	if (!repair)
		return cfs_end_check(end, -ENOMEM, "list the damaged files");
	repair->n = 0;
	rc = end->own.mirror.base.serial ? find_lost(end, repair) : 0;
	if (repair->n)
		cfs_warn("mirror %016" PRIx64 ": asking the primary for %" PRIu64 " lost extents",
			 end->site.id, repair->n);
	size = message_size(repair->n);
	cfs_words_convert(repair, repair, size);
	if (!rc)
		rc = cfs_tunnel_send(&end->tunnel, CFS_TUNNEL_REPAIR, repair, size);
	free(repair);
	return rc;
}

static int decode(struct cfs_tunnel *tunnel, struct cfs_repair *repair)
{
	const int len = cfs_tunnel_receive(tunnel, CFS_TUNNEL_REPAIR, repair,
					   message_size(CFS_REPAIR_RANGES_MAX));

	if (len < (int)message_size(0) || (size_t)len % sizeof(uint64_t))
		return cfs_tunnel_reject(tunnel, "list of lost ranges");
	cfs_words_convert(repair, repair, (size_t)len);
	if (repair->n > CFS_REPAIR_RANGES_MAX || (size_t)len != message_size(repair->n))
		return cfs_tunnel_reject(tunnel, "list of lost ranges");
	repair->next = 0;
	return 0;
}

int cfs_repair_receive(struct cfs_end *end, struct cfs_repair **ret_repair)
{
	struct cfs_repair *repair;
	int rc;

	*ret_repair = NULL;
	repair = malloc(sizeof(*repair));
	if (!repair)
		return cfs_end_check(end, -ENOMEM, "repair the replica");
	rc = decode(&end->tunnel, repair);
	if (!rc && repair->n)
		*ret_repair = repair;
	else
		free(repair);
	return rc;
}

int cfs_repair_list(struct cfs_end *end, struct cfs_repair *repair, uint8_t *buf,
		    struct cfs_page *ret_page)
{
	const uint64_t n = cfs_min(repair->n - repair->next, (uint64_t)CFS_DAMAGE_ITEMS_MAX);
	struct cfs_mirror_range *first = &repair->ranges[repair->next];
	struct cfs_diff_cursor to = { .ino = n };
	unsigned repeats = 0;
	int rc;

	do
		rc = cfs_site_ranges(&end->site, &end->own.mirror, first, (unsigned)n, buf,
				     ret_page);
	while (cfs_end_awaits_check(end, &end->site, rc, &repeats));
	if (!rc)
		to = ret_page->span.to;
	if (rc || to.ino > n || (to.ino < n && to.at > first[to.ino].len))
		return cfs_end_check(end, rc ? rc : -EPROTO, "list the replica's lost data");
	if (to.ino < n) {
		first[to.ino].off += to.at;
		first[to.ino].len -= to.at;
	}
	repair->next += to.ino;
	memset(&ret_page->span, 0, sizeof(ret_page->span));
	memset(buf, 0, sizeof(ret_page->span));
	return 0;
}

/* Drops the lost pieces, and all those of the file @ino. Each record of a repair is a piece. */
static int drop_unreadable(struct cfs_page *page, uint64_t ino)
{
	size_t len = sizeof(page->span);

	for (unsigned i = 0; i < page->n_pieces; i++) {
		const size_t size = cfs_diff_rec_size(page->pieces[i]);

		if (page->lost[i] || cfs_le64_to_cpu(page->pieces[i]->other) == ino)
			continue;
		memmove(page->bytes + len, page->pieces[i], size);
		len += size;
	}
	return cfs_page_decode(page, page->bytes, len);
}

int cfs_repair_read(struct cfs_end *end, struct cfs_page *page)
{
	unsigned pieces;
	int rc;

	/* Dropping a piece moves the data of the others, so they are read again. */
	do {
		uint64_t ino = 0;

		pieces = page->n_pieces;
		rc = cfs_objects_salvage(&end->site, page, &ino);
		if (!rc || (rc == -EIO && ino))
			rc = drop_unreadable(page, ino);
	} while (!rc && page->n_pieces < pieces);
	return cfs_end_check(end, rc, "read the primary's data");
}
