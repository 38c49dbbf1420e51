// SPDX-License-Identifier: MIT
/* intent.c - see intent.h. */
#include "server/meta/ops/intent.h"

#include "server/meta/meta_i.h"

#include <claudefs/wire_trash.h>
#include <linux/fs.h>

static bool decode_mknode(struct cfs_intent_view *v)
{
	struct cfs_mknode_req req;
	const char *name, *target;

	if (cfs_ms_req_mknode(v->body, v->len, &req, &name, &target))
		return false;
	v->mode = cfs_le32_to_cpu(req.mode);
	v->opened = S_ISREG(v->mode) && (cfs_le32_to_cpu(req.flags) & CFS_MK_LEASE);
	return cfs_le64_to_cpu(req.dir) == v->dir && !(cfs_le32_to_cpu(req.flags) & CFS_MK_TMPFILE);
}

static bool decode_unlink(struct cfs_intent_view *v)
{
	struct cfs_unlink_req req;

	if (cfs_ms_req_unlink(v->body, v->len, &req, &v->name))
		return false;
	v->name_len = cfs_le32_to_cpu(req.name_len);
	v->victim = cfs_le64_to_cpu(req.hint_ino);
	v->victim_open = cfs_unlink_is_open(&req);
	v->rmdir = req.rmdir;
	return cfs_le64_to_cpu(req.dir) == v->dir && v->victim == v->ino;
}

static bool decode_rename(struct cfs_intent_view *v)
{
	struct cfs_rename_req req;
	struct cfs_cred unused;

	if (cfs_ms_req_rename(v->body, v->len, &req, &v->name, &v->new_name, &unused))
		return false;
	v->name_len = cfs_le32_to_cpu(req.old_len);
	v->new_len = cfs_le32_to_cpu(req.new_len);
	v->victim = cfs_le64_to_cpu(req.hint_ino);
	v->victim_open = req.hint_open;
	return cfs_le64_to_cpu(req.old_dir) == v->dir && req.new_dir == req.old_dir &&
	       !(cfs_le32_to_cpu(req.flags) & ~(uint32_t)RENAME_NOREPLACE) && v->victim != v->ino;
}

static bool decode_setattr(const struct cfs_intent_view *v)
{
	struct cfs_setattr_req req;

	return !cfs_ms_req_fixed(v->body, v->len, &req, sizeof(req)) &&
	       cfs_le64_to_cpu(req.ino) == v->ino &&
	       !(cfs_le32_to_cpu(req.valid) &
		 (CFS_SA_SIZE | CFS_SA_IMMUTABLE | CFS_SA_MUTABLE | CFS_SA_LAYOUT));
}

static bool decode(struct cfs_intent_view *v)
{
	if (!v->ino || cfs_le32_to_cpu(v->time.nsec) >= CFS_NSEC_PER_SEC ||
	    cfs_le64_to_cpu(v->time.sec) > INT64_MAX / 2)
		return false;
	switch (v->opcode) {
	case CFS_OP_MKNODE:
		return decode_mknode(v);
	case CFS_OP_UNLINK:
		return decode_unlink(v);
	case CFS_OP_RENAME:
		return decode_rename(v);
	case CFS_OP_SETATTR:
		return decode_setattr(v);
	default:
		return false;
	}
}

void cfs_intents_begin(struct cfs_intent_iter *iter, const uint8_t *body, uint32_t len)
{
	struct cfs_intents_req req = { .n = 0 };

	cfs_cursor_init(&iter->cur, body, len);
	cfs_take_struct(&iter->cur, &req);
	iter->left = cfs_le32_to_cpu(req.n);
	if (iter->left > CFS_INTENTS_MAX)
		cfs_cursor_fail(&iter->cur, "number of intents");
}

bool cfs_intents_next(struct cfs_intent_iter *iter, struct cfs_intent_view *ret_intent)
{
	struct cfs_intent head;

	if (!iter->left || !cfs_take_struct(&iter->cur, &head))
		return false;
	*ret_intent = (struct cfs_intent_view){
		.opcode = cfs_le32_to_cpu(head.opcode),
		.dir = cfs_le64_to_cpu(head.dir),
		.ino = cfs_le64_to_cpu(head.ino),
		.time = head.time,
		.len = cfs_le32_to_cpu(head.len),
		.body = cfs_take(&iter->cur, cfs_le32_to_cpu(head.len), "intent"),
	};
	if (!ret_intent->body || !decode(ret_intent))
		return false;
	iter->left--;
	return true;
}

int cfs_intents_check(const uint8_t *body, uint32_t len)
{
	struct cfs_intent_iter iter;
	struct cfs_intent_view intent;

	cfs_intents_begin(&iter, body, len);
	while (cfs_intents_next(&iter, &intent))
		;
	return iter.left || cfs_cursor_end(&iter.cur) ? CFS_E_PROTO : 0;
}
