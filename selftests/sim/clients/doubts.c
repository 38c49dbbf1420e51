// SPDX-License-Identifier: MIT
/* doubts.c - see doubts.h. */
#include "selftests/sim/clients/doubts.h"

#include "selftests/sim/clients/cluster.h"
#include "selftests/sim/clients/faults.h"
#include "server/meta/meta.h"
#include "server/store/store.h"

#define WAIT_NS (5 * SECOND) /* for a mutation, and then for the bad news */
#define MUTATIONS_MAX 4u /* one of the next so many is hit */

static uint64_t armed_until_ns;
static unsigned appends_to_skip;

static void prevent_retry(void *mount)
{
	reach(SAW_CUT_IN_DOUBT);
	faults_cut_off(mount, !one_in(4));
}

void doubts_see_bad_news(struct mount *mount)
{
	if (now() >= mount->in_doubt_until_ns)
		return;
	mount->in_doubt_until_ns = 0;
	after(faults_last(between(0, 2 * MS)), prevent_retry, mount);
}

static void strike(void *arg)
{
	struct mount *mount = arg;

	if (mount->crashed || mount->link != LINK_UP)
		return;
	note("m%u is left in doubt", mount->id);
	if (!one_in(4))
		mount->in_doubt_until_ns = now() + faults_last(WAIT_NS);
	if (!one_in(4) && faults_depose_leader()) {
		reach(SAW_DEPOSED_IN_DOUBT);
		return;
	}
	mount->reset_ns = now();
	cluster_reset_connections(mount);
}

/* The mount whose mutation of shard 0 is the first record of @entry, or NULL. */
static struct mount *find_requester(const struct cfs_journal_entry *entry)
{
	struct {
		struct cfs_log_hdr hdr;
		struct cfs_log_rec first;
	} head;

	if (entry->len < sizeof(head))
		return NULL;
	memcpy(&head, entry->data, sizeof(head));
	if (cfs_le32_to_cpu(head.hdr.magic) != CFS_LOG_MAGIC ||
	    cfs_le32_to_cpu(head.first.slot) == CFS_SLOT_NONE)
		return NULL;
	for (unsigned seat = 0; seat < n_seats; seat++)
		if (mounts[seat]->ready && cfs_mds_session(mounts[seat]->client->mds) ==
						   cfs_le64_to_cpu(head.first.session))
			return mounts[seat];
	return NULL;
}

WRAP(void, cfs_journal_append, struct cfs_journal *journal, struct cfs_journal_append *append)
{
	struct mount *mount =
		now() < armed_until_ns && append->n ? find_requester(append->entries) : NULL;

	if (mount && appends_to_skip) {
		appends_to_skip--;
	} else if (mount) {
		armed_until_ns = 0;
		after(0, strike, mount);
	}
	__real_cfs_journal_append(journal, append);
}

void doubts_inject(struct mount *mount)
{
	(void)mount;
	armed_until_ns = now() + faults_last(WAIT_NS);
	appends_to_skip = pick(MUTATIONS_MAX * n_servers);
}
