// SPDX-License-Identifier: MIT
/* deletion.c - deletes keys in batches, each after a comparison of the fencing tokens. */
#include "server/s3/tier_i.h"

#include "base/hash.h"
#include "server/meta/generation.h"
#include "server/meta/scrub.h"

bool cfs_deletion_add(struct tier_deletion *d, const char key[CFS_BUCKET_KEY_MAX])
{
	if (d->count == CFS_ARRAY_SIZE(d->names))
		return false;
	memcpy(d->names[d->count++].text, key, CFS_BUCKET_KEY_MAX);
	return true;
}

static bool is_confirmed(struct cfs_s3_tier *t, const struct tier_deletion *d)
{
	uint64_t hash = 0;

	if (d->is_confirmed)
		return true;
	for (unsigned i = 0; i < d->count; i++)
		hash = cfs_hash64(d->names[i].text, strlen(d->names[i].text), hash);
	return cfs_meta_confirms(t->meta, CFS_VERDICT_UNNEEDED_KEYS, hash, d->count);
}

bool cfs_deletion_submit(struct cfs_s3_tier *t, struct tier_deletion *d)
{
	if (!is_confirmed(t, d) || !cfs_claim_is_fresh(t))
		return false;
	d->gone = d->call.req.rc && d->count > 1 ? d->gone + d->call.req.del.gone : 0;
	d->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_DELETE,
					       .purpose = CFS_BUCKET_FOR_DELETION };
	if (d->count == 1) {
		memcpy(d->call.req.key, d->names[0].text, CFS_BUCKET_KEY_MAX);
	} else {
		d->call.req.del.names = d->names + d->gone;
		d->call.req.del.count = d->count - d->gone;
	}
	cfs_tier_call(t, &d->call);
	return true;
}

/* A full bucket may have no space for a token, and must be freed all the same. */
bool cfs_deletion_is_allowed(const struct cfs_s3_tier *t)
{
	return (t->term.holds_token || tier_full_for(t, 0)) && !cfs_meta_holds_deletion(t->meta);
}
