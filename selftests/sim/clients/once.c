// SPDX-License-Identifier: MIT
/* once.c - see once.h. */
#include "selftests/sim/clients/once.h"

#include "base/crc32c.h"
#include "base/list.h"
#include "rpc/opname.h"
#include "selftests/sim/clients/caches.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/files.h"
#include "server/leader/request/request.h"

struct mutation {
	struct cfs_list link;
	uint16_t opcode;
	uint32_t body_size, body_crc;
	bool is_ambiguous; /* another request is identical */
	struct cfs_log_rec applied_as; /* its session is 0 until then */
};

/* Those whose caller has given up or crashed stay, because they may still be applied. */
static struct cfs_list mutations = { &mutations, &mutations };

bool is_applied_once(uint16_t opcode)
{
	return opcode >= CFS_OP_SETATTR && opcode <= CFS_OP_COPY;
}

static struct mutation *find(uint16_t opcode, uint32_t body_size, uint32_t body_crc)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &mutations) {
		struct mutation *m = cfs_list_entry(pos, struct mutation, link);

		if (m->opcode == opcode && m->body_size == body_size && m->body_crc == body_crc)
			return m;
	}
	return NULL;
}

static struct mutation *add(const struct cfs_call *call)
{
	struct mutation *m = zeroed(sizeof(*m)), *twin;

	m->opcode = call->opcode;
	for (unsigned i = 0; i < call->n_body; i++) {
		m->body_size += call->body[i].iov_len;
		m->body_crc =
			cfs_crc32c(m->body_crc, call->body[i].iov_base, call->body[i].iov_len);
	}
	twin = find(m->opcode, m->body_size, m->body_crc);
	if (twin)
		twin->is_ambiguous = m->is_ambiguous = true;
	cfs_list_add_tail(&mutations, &m->link);
	return m;
}

/* This is the client's outermost loop of retries, which also outlasts an eviction. */
WRAP(int, cfs_call_again, struct cfs_client *client, struct cfs_call *call)
{
	struct mutation *m = is_applied_once(call->opcode) ? add(call) : NULL;
	const int status = __real_cfs_call_again(client, call);

	if (m && status >= 0) {
		cfs_list_del(&m->link);
		free(m);
	}
	faults_delay_reply();
	return status;
}

/* A record has no effect if its session has ended, or if it has to be logged again. */
static bool has_taken_slot(struct cfs_meta *meta, const struct cfs_log_rec *record)
{
	static uint8_t reply[CFS_BODY_MAX];
	uint32_t status, size;

	return !cfs_meta_slot(meta, cfs_le64_to_cpu(record->session), cfs_le32_to_cpu(record->slot),
			      cfs_le64_to_cpu(record->seq), &status, reply, &size) &&
	       !status;
}

static void check_record(struct cfs_meta *meta, const struct cfs_log_rec *record, const void *body)
{
	const uint16_t opcode = cfs_le16_to_cpu(record->opcode);
	const uint32_t size = cfs_le32_to_cpu(record->body_len);
	struct mutation *m = find(opcode, size, cfs_crc32c(0, body, size));
	const struct cfs_log_rec *first;
	char name[16];

	if (!m || m->is_ambiguous || !has_taken_slot(meta, record))
		return;
	first = &m->applied_as;
	if (first->session && (first->session != record->session || first->slot != record->slot ||
			       first->seq != record->seq))
		fail("%s is applied in session %" PRIu64 ", and again in session %" PRIu64,
		     cfs_op_name(opcode, name), cfs_le64_to_cpu(first->session),
		     cfs_le64_to_cpu(record->session));
	m->applied_as = *record;
	reach(SAW_COUNTED_MUTATION);
}

static void audit_commit(const uint8_t *body, uint32_t size)
{
	struct shard_commit commit;

	for (commit_first_of(&commit, body, size); commit_next(&commit);)
		file_audit(cfs_le64_to_cpu(commit.item.ino));
}

void once_check_entry(struct cfs_meta *meta, const void *entry, size_t size)
{
	const uint8_t *bytes = entry;
	struct cfs_log_hdr hdr;
	size_t at = sizeof(hdr);

	memcpy(&hdr, bytes, sizeof(hdr));
	for (unsigned n = cfs_le16_to_cpu(hdr.n); n; n--) {
		struct cfs_log_rec record;

		CFS_ASSERT(at + sizeof(record) <= size);
		memcpy(&record, bytes + at, sizeof(record));
		at += sizeof(record);
		if (is_applied_once(cfs_le16_to_cpu(record.opcode)))
			check_record(meta, &record, bytes + at);
		if (cfs_le16_to_cpu(record.opcode) == CFS_OP_COMMIT)
			audit_commit(bytes + at, cfs_le32_to_cpu(record.body_len));
		else if (is_applied_once(cfs_le16_to_cpu(record.opcode)))
			caches_audit(meta, cfs_get_le64(bytes + at));
		if (cfs_le16_to_cpu(record.opcode) == CFS_OP_RENAME)
			caches_audit(meta, cfs_get_le64(bytes + at + sizeof(cfs_le64)));
		at += cfs_align_up(cfs_le32_to_cpu(record.body_len), 8) +
		      cfs_le16_to_cpu(record.n_holders) * sizeof(cfs_le64);
	}
}
