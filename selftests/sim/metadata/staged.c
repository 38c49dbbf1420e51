// SPDX-License-Identifier: MIT
/* staged.c - see staged.h. */
#include "sim_i.h"

#include "server/meta/staged.h"

static struct stats total;

void staged_committed(struct object *o, const uint8_t *data, uint32_t len, uint64_t index)
{
	if (len != o->len || memcmp(data, o->bytes, len) != 0)
		fail("entry %" PRIu64 " stages other bytes than the client sent", index);
	o->staged = true;
	o->staged_index = index;
	W->n_staged++;
	W->st.staged++;
}

void staged_destaged(const uint8_t *body, uint32_t len)
{
	for (uint32_t i = 0; i < len / sizeof(struct cfs_oid); i++) {
		struct cfs_oid oid;
		struct object *o;

		cfs_copy_elem(&oid, body, i);
		o = object_of(&oid);
		if (!o || !o->staged_index) {
			fail("DESTAGED names an object that was never staged");
			return;
		}
		W->n_staged -= o->staged;
		o->staged = false;
	}
}

void staged_compare(const struct cfs_meta *m)
{
	if (cfs_meta_staged_count(m) != W->n_staged)
		fail("the state has %u staged objects, the model %u", cfs_meta_staged_count(m),
		     W->n_staged);
}

void staged_read_answered(const struct object *o, unsigned server, uint32_t status)
{
	const struct server *s = &W->servers[server];

	if (!o->staged)
		return;
	if (status == CFS_E_NOOBJECT)
		fail("server %u denies the object that entry %" PRIu64 " staged", server,
		     o->staged_index);
	if (status || !s->node || !s->started ||
	    cfs_store_has(s->node->root->journal_target.store, &o->oid))
		return;
	W->st.staged_reads++;
	/* Neither its store nor its state has the object, so the leader supplied it. */
	if (W->n_servers > 1 && s->node->root->meta &&
	    cfs_meta_applied(s->node->root->meta) < o->staged_index)
		W->st.staged_forwarded++;
}

bool staged_bytes_in_log(const uint8_t *bytes, uint32_t len)
{
	for (unsigned i = 0; i < W->n_objects; i++) {
		const struct object *o = &W->objects[i];

		if (o->in_commit && memmem(o->bytes, o->len, bytes, len))
			return true;
	}
	return false;
}

void staged_check_drained(void)
{
	if (W->n_staged)
		fail("%u objects stay staged", W->n_staged);
	for (unsigned i = 0; i < W->n_servers && !W->failed; i++)
		if (W->servers[i].node && W->servers[i].node->root->meta)
			staged_compare(W->servers[i].node->root->meta);
}

void staged_count_seed(const struct stats *st)
{
	total.staged += st->staged;
	total.staged_reads += st->staged_reads;
	total.staged_forwarded += st->staged_forwarded;
	total.staged_refused += st->staged_refused;
}

bool staged_report(void)
{
	printf("# staging: %" PRIu64 " objects, %" PRIu64 " refused, %" PRIu64
	       " reads, of which %" PRIu64 " through a follower from the leader\n",
	       total.staged, total.staged_refused, total.staged_reads, total.staged_forwarded);
	return total.staged && total.staged_refused && total.staged_reads && total.staged_forwarded;
}
