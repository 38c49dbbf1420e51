// SPDX-License-Identifier: MIT
/* shares.c - see shares.h. */
#include "server/store/shares.h"

#include "base/hash.h"

#include <errno.h>
#include <stdlib.h>

/* Exists while its client holds or wants a buffer. */
struct cfs_share {
	uint64_t client;
	uint32_t held;
	uint32_t at_drive; /* bytes, by drive_charge() */
	struct cfs_share *next; /* in its bucket, or among the unused */
	struct cfs_list turn; /* in `waiting`, while it has requests */
	struct cfs_list requests;
};

void cfs_shares_init(struct cfs_shares *shares, uint32_t pool, uint32_t share_max)
{
	*shares = (struct cfs_shares){ .pool = pool, .share_max = share_max };
	cfs_list_init(&shares->waiting);
}

static void free_chain(struct cfs_share *share)
{
	for (struct cfs_share *next; share; share = next) {
		next = share->next;
		free(share);
	}
}

void cfs_shares_exit(struct cfs_shares *shares)
{
	free_chain(shares->unused);
	for (unsigned i = 0; i < CFS_SHARE_BUCKETS; i++)
		free_chain(shares->buckets[i]);
}

static struct cfs_share **find(struct cfs_shares *shares, uint64_t client)
{
	struct cfs_share **link = &shares->buckets[cfs_hash_u64(client) % CFS_SHARE_BUCKETS];

	while (*link && (*link)->client != client)
		link = &(*link)->next;
	return link;
}

static struct cfs_share *find_or_add(struct cfs_shares *shares, uint64_t client)
{
	struct cfs_share **link = find(shares, client), *share = shares->unused;

	if (*link)
		return *link;
	if (share)
		shares->unused = share->next;
	else
		share = malloc(sizeof(*share));
	if (!share)
		return NULL;
	*share = (struct cfs_share){ .client = client };
	cfs_list_init(&share->requests);
	*link = share;
	return share;
}

static void drop_if_idle(struct cfs_shares *shares, struct cfs_share *share)
{
	if (share->held || !cfs_list_empty(&share->requests))
		return;
	*find(shares, share->client) = share->next;
	share->next = shares->unused;
	shares->unused = share;
}

static bool may_take(const struct cfs_shares *shares, const struct cfs_share *share)
{
	if (!share->held)
		return shares->in_use < 2 * shares->pool;
	return share->held < shares->share_max && shares->in_use + share->held < shares->pool &&
	       share->at_drive < CFS_SHARE_DRIVE_BYTES;
}

int cfs_shares_take(struct cfs_shares *shares, uint64_t client, struct cfs_list *request,
		    struct cfs_share **ret_share)
{
	struct cfs_share *share = find_or_add(shares, client);

	if (!share)
		return -ENOMEM;
	if (!may_take(shares, share)) {
		if (cfs_list_empty(&share->requests))
			cfs_list_add_tail(&shares->waiting, &share->turn);
		cfs_list_add_tail(&share->requests, request);
		return -EAGAIN;
	}
	share->held++;
	shares->in_use++;
	*ret_share = share;
	return 0;
}

void cfs_shares_give(struct cfs_shares *shares, struct cfs_share *share)
{
	CFS_ASSERT(share->held && shares->in_use);
	share->held--;
	shares->in_use--;
	drop_if_idle(shares, share);
}

static uint32_t drive_charge(uint32_t bytes)
{
	return cfs_min(bytes, CFS_SHARE_DRIVE_BYTES / 2);
}

void cfs_share_read_begins(struct cfs_share *share, uint32_t bytes)
{
	share->at_drive += drive_charge(bytes);
}

void cfs_share_read_ends(struct cfs_share *share, uint32_t bytes)
{
	share->at_drive -= drive_charge(bytes);
}

/* Only clients that hold a buffer are passed over, so the search is bounded by the pool. */
struct cfs_list *cfs_shares_next(struct cfs_shares *shares)
{
	struct cfs_list *pos;

	if (shares->in_use >= 2 * shares->pool)
		return NULL;
	cfs_list_for_each(pos, &shares->waiting) {
		struct cfs_share *share = cfs_list_entry(pos, struct cfs_share, turn);
		struct cfs_list *request = share->requests.next;

		if (!may_take(shares, share))
			continue;
		cfs_list_del(request);
		cfs_list_del(&share->turn);
		if (!cfs_list_empty(&share->requests))
			cfs_list_add_tail(&shares->waiting, &share->turn);
		drop_if_idle(shares, share);
		return request;
	}
	return NULL;
}
