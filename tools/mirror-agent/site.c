// SPDX-License-Identifier: MIT
/* site.c - see site.h. */
#include "tools/mirror-agent/site.h"

#include "base/escape.h"
#include "client/fs/volume.h"
#include "client/lib/call.h"

#include <claudefs/wire_mirror_age.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <xxhash.h>

static bool is_polled(enum cfs_volume_action action)
{
	return action == CFS_QUERY_MIRROR_DIFF || action == CFS_QUERY_MIRROR_RANGES ||
	       action == CFS_QUERY_MIRROR_MEMBERS;
}

/* Returns the length of the reply. */
static int ask(const struct cfs_site *site, enum cfs_volume_action action,
	       const struct cfs_site_request *request, void *ret_reply, size_t size)
{
	const struct cfs_volume_caller caller = {
		.flags = CFS_VOLUME_PRIVILEGED | CFS_VOLUME_ADMIN |
			 (is_polled(action) ? CFS_VOLUME_POLLS : 0),
	};
	const struct cfs_volume_req req = {
		.ino = cfs_cpu_to_le64(site->root),
		.source = cfs_cpu_to_le64(request->source),
		.args = cfs_volume_args_convert(request->args),
		.action = cfs_cpu_to_le32(action),
		.name_len = cfs_cpu_to_le32((uint32_t)request->name_len),
	};
	const struct claudefs_caller self = { .struct_size = sizeof(self),
					      .cancel = request->cancel };
	struct cfs_lib_call call;
	struct iovec reply;
	int rc = cfs_lib_begin(&call, site->fs, &self);

	if (rc < 0)
		return rc;
	call.op.timeout_ms = request->cancel ? UINT32_MAX : 0;
	call.op.map_epoch = request->map_epoch;
	rc = -cfs_fs_volume(&call.op, &caller, &req, request->name, &reply);
	if (!rc)
		rc = reply.iov_len > size ? -EPROTO : (int)reply.iov_len;
	if (rc > 0)
		memcpy(ret_reply, reply.iov_base, reply.iov_len);
	cfs_lib_end(&call);
	return rc;
}

bool cfs_site_has_shard(struct claudefs *fs, uint32_t shard)
{
	const cfs_le32 body = cfs_cpu_to_le32(shard);
	struct cfs_op_req req = { .opcode = CFS_OP_SHARD_ROUTE,
				  .fixed = &body,
				  .fixed_len = sizeof(body) };
	struct cfs_lib_call call;
	bool found;

	if (!shard)
		return true;
	if (!cfs_mds_responsive(&fs->c->mds[0]) || cfs_lib_begin_anonymous(&call, fs))
		return false;
	found = !cfs_op_call(&call.op, &req);
	cfs_lib_end(&call);
	return found;
}

struct rows {
	struct cfs_rows_rep head;
	char bytes[CFS_ROWS_BYTES_MAX];
};

/* Advances the cursor, and returns the length of what follows the head. */
static int ask_rows(const struct cfs_site *site, enum cfs_volume_action action,
		    struct cfs_site_request *request, struct rows *ret_rows)
{
	const int len = ask(site, action, request, ret_rows, sizeof(*ret_rows));

	if (len < (int)sizeof(ret_rows->head))
		return len < 0 ? len : -EPROTO;
	request->args.list.cursor = cfs_le64_to_cpu(ret_rows->head.cursor);
	return len - (int)sizeof(ret_rows->head);
}

int cfs_site_rows(const struct cfs_site *site, enum cfs_volume_action action, cfs_site_row_fn *fn,
		  void *arg)
{
	struct cfs_site_request request = { .args.list.cursor = 0 };
	struct cfs_volume_row row;
	struct rows rows;
	int rc;

	do {
		const int len = ask_rows(site, action, &request, &rows);

		rc = cfs_min(len, 0);
		for (size_t at = 0; !rc && at + sizeof(row) <= (size_t)len;) {
			const char *path = rows.bytes + at + sizeof(row);

			memcpy(&row, rows.bytes + at, sizeof(row));
			at += cfs_align_up(sizeof(row) + cfs_le16_to_cpu(row.path_len) +
						   cfs_le16_to_cpu(row.name_len),
					   8);
			rc = at > (size_t)len ? -EPROTO : fn(arg, &row, path);
		}
	} while (!rc && request.args.list.cursor);
	return rc;
}

struct ends {
	struct claudefs *fs;
	struct cfs_site *sites;
	unsigned n;
};

static int add_end(void *arg, const struct cfs_volume_row *row, const char *path)
{
	struct ends *ends = arg;

	(void)path;
	if (ends->n < CFS_MIRRORS_MAX)
		ends->sites[ends->n++] =
			(struct cfs_site){ ends->fs, cfs_le64_to_cpu(row->info.mirror.root),
					   cfs_le64_to_cpu(row->info.mirror.id) };
	return 0;
}

int cfs_site_list(struct claudefs *fs, uint32_t shard, struct cfs_site ret_ends[CFS_MIRRORS_MAX])
{
	const struct cfs_site site = cfs_site_of_shard(fs, shard);
	struct ends ends = { .fs = fs, .sites = ret_ends };
	const int rc = cfs_site_rows(&site, CFS_QUERY_MIRRORS, add_end, &ends);

	return rc ? rc : (int)ends.n;
}

bool cfs_site_is_responsive(const struct cfs_site *site)
{
	return cfs_mds_responsive(cfs_mds_of(site->fs->c, site->root));
}

uint64_t cfs_site_session(const struct cfs_site *site)
{
	return cfs_mds_session(cfs_mds_of(site->fs->c, site->root));
}

bool cfs_site_is_agent(const struct cfs_site *site, const struct cfs_mirror *mirror)
{
	return mirror->agent == cfs_site_session(site);
}

int cfs_site_read(const struct cfs_site *site, struct cfs_site_record *ret_record)
{
	struct cfs_mirror_rep rep;
	char reply[sizeof(rep) + CFS_MIRROR_ERROR_MAX + CFS_MIRROR_CONFIG_MAX];
	const int len =
		ask(site, CFS_QUERY_MIRROR, &(struct cfs_site_request){ 0 }, reply, sizeof(reply));

	if (len == -ENOENT || len == -ESTALE)
		return -ENOKEY;
	if (len < (int)sizeof(rep))
		return len < 0 ? len : -EPROTO;
	cfs_words_convert(&rep, reply, sizeof(rep));
	if (rep.error_len > CFS_MIRROR_ERROR_MAX || rep.config_len > CFS_MIRROR_CONFIG_MAX ||
	    sizeof(rep) + rep.error_len + rep.config_len > (size_t)len || rep.mirror.side > 1)
		return -EPROTO;
	if (site->id && rep.mirror.id != site->id)
		return -ENOKEY;
	ret_record->mirror = rep.mirror;
	ret_record->now_ns = rep.now_ns;
	memcpy(ret_record->error, reply + sizeof(rep), rep.error_len);
	ret_record->error[rep.error_len] = '\0';
	ret_record->config_len = rep.config_len;
	memcpy(ret_record->config, reply + sizeof(rep) + rep.error_len, rep.config_len);
	ret_record->config_hash = XXH3_64bits(ret_record->config, rep.config_len) | 1;
	return 0;
}

int cfs_site_status(const struct cfs_site *site, struct cfs_mirror_status *ret_status)
{
	const int len = ask(site, CFS_QUERY_MIRROR_STATUS, &(struct cfs_site_request){ 0 },
			    ret_status, sizeof(*ret_status));

	if (len != (int)sizeof(*ret_status))
		return len < 0 ? len : -EPROTO;
	cfs_words_convert(ret_status, ret_status, sizeof(*ret_status));
	return 0;
}

int cfs_site_round_is_marked(const struct cfs_site *site)
{
	struct {
		struct cfs_mirror_status status;
		cfs_le64 marks;
	} reply = { .marks = 0 };
	const int len = ask(site, CFS_QUERY_MIRROR_STATUS,
			    &(struct cfs_site_request){ .args.mirror_status.flags =
								CFS_MIRROR_STATUS_MARK },
			    &reply, sizeof(reply));

	if (len < 0)
		return len;
	return (cfs_le64_to_cpu(reply.marks) & CFS_MIRROR_MARK_NEXT) != 0;
}

/* Returns whether a snapshot of the directory has moved. */
static bool rescue(const struct cfs_site *site, uint64_t dir)
{
	const struct cfs_site_request request = { .args.mirror = { .verb = CFS_MIRROR_RESCUE,
								   .rescue.dir = dir } };
	union cfs_control_rep rep;

	return ask(site, CFS_CONTROL_MIRROR, &request, &rep, sizeof(rep)) >= 0;
}

int cfs_site_control(const struct cfs_site *site, enum cfs_mirror_verb verb,
		     struct cfs_site_request request, struct cfs_mirror_result *ret_result)
{
	union cfs_control_rep rep;
	int len;

	request.args.mirror.verb = verb;
	do {
		rep = (union cfs_control_rep){ 0 };
		len = ask(site, CFS_CONTROL_MIRROR, &request, &rep, sizeof(rep));
	} while (len >= 0 && cfs_le64_to_cpu(rep.mirror.error) == ENOTEMPTY &&
		 rescue(site, cfs_le64_to_cpu(rep.mirror.ino)));
	if (ret_result)
		cfs_words_convert(ret_result, &rep, sizeof(rep));
	return len < 0 ? len : -(int)cfs_le64_to_cpu(rep.mirror.error);
}

int cfs_site_diff(const struct cfs_site *site, const struct cfs_mirror *mirror,
		  const struct cfs_diff_cursor *cursor, const struct cfs_diff_ids *ids,
		  uint8_t *buf, struct cfs_page *ret_page)
{
	struct {
		struct cfs_diff_cursor cursor;
		struct cfs_diff_ids ids;
	} words;
	const struct cfs_site_request request = {
		.args.mirror_diff.base_serial = mirror->base.serial,
		.args.mirror_diff.next_serial = mirror->next.serial,
		.name = &words,
		.name_len = ids ? sizeof(words) : sizeof(words.cursor),
	};
	int len;

	cfs_words_convert(&words.cursor, cursor, sizeof(*cursor));
	if (ids)
		cfs_words_convert(&words.ids, ids, sizeof(*ids));
	len = ask(site, CFS_QUERY_MIRROR_DIFF, &request, buf, CFS_PAGE_BYTES_MAX);
	return len < 0 ? len : cfs_page_decode(ret_page, buf, (size_t)len);
}

int cfs_site_ranges(const struct cfs_site *site, const struct cfs_mirror *mirror,
		    const struct cfs_mirror_range *ranges, unsigned n, uint8_t *buf,
		    struct cfs_page *ret_page)
{
	struct cfs_mirror_range words[CFS_DAMAGE_ITEMS_MAX];
	const struct cfs_site_request request = {
		.args.mirror_ranges = { .takes_inline = 1, .base_serial = mirror->base.serial },
		.name = words,
		.name_len = n * sizeof(words[0]),
	};
	int len;

	CFS_ASSERT(n <= CFS_DAMAGE_ITEMS_MAX);
	cfs_words_convert(words, ranges, request.name_len);
	len = ask(site, CFS_QUERY_MIRROR_RANGES, &request, buf, CFS_PAGE_BYTES_MAX);
	return len < 0 ? len : cfs_page_decode(ret_page, buf, (size_t)len);
}

int cfs_site_damage(const struct cfs_site *site, uint64_t flags, struct cfs_damage_rep *rep)
{
	const struct cfs_site_request request = { .args.mirror_damage.from_ino = rep->ino,
						  .args.mirror_damage.from_offset = rep->off,
						  .args.mirror_damage.flags = flags };
	const size_t head = offsetof(struct cfs_damage_rep, items);
	const int len = ask(site, CFS_QUERY_MIRROR_DAMAGE, &request, rep, sizeof(*rep));

	if (len < (int)head)
		return len < 0 ? len : -EPROTO;
	cfs_words_convert(rep, rep, (size_t)len);
	return rep->n == ((size_t)len - head) / sizeof(rep->items[0]) ? 0 : -EPROTO;
}

int cfs_site_members(const struct cfs_site *site, uint64_t tree, struct cfs_tree_rep *rep)
{
	const struct cfs_site_request request = { .args.mirror_members = {
							  .tree = tree, .cursor = rep->cursor } };
	const size_t head = offsetof(struct cfs_tree_rep, items);
	const int len = ask(site, CFS_QUERY_MIRROR_MEMBERS, &request, rep, sizeof(*rep));

	if (len < (int)head)
		return len < 0 ? len : -EPROTO;
	cfs_words_convert(rep, rep, (size_t)len);
	return rep->n == ((size_t)len - head) / sizeof(rep->items[0]) ? 0 : -EPROTO;
}

int cfs_site_settings(const struct cfs_site *site, struct cfs_mirror_settings_args args,
		      struct cfs_settings_rep *ret_rep)
{
	const struct cfs_site_request request = { .args.mirror_settings = args };
	const size_t head = offsetof(struct cfs_settings_rep, items);
	const int len = ask(site, CFS_QUERY_MIRROR_SETTINGS, &request, ret_rep, sizeof(*ret_rep));

	if (len < (int)head)
		return len < 0 ? len : -EPROTO;
	cfs_words_convert(ret_rep, ret_rep, (size_t)len);
	return ret_rep->n == ((size_t)len - head) / sizeof(ret_rep->items[0]) ? 0 : -EPROTO;
}

bool cfs_site_is_at_level_6(const struct cfs_site *site)
{
	const struct cfs_mirror_settings_args none = { .offers = true, .from.ino = UINT64_MAX };
	struct cfs_settings_rep rep;

	return !cfs_site_settings(site, none, &rep);
}

int cfs_site_set(const struct cfs_site *site, enum cfs_volume_action action,
		 union cfs_volume_args args)
{
	union cfs_control_rep rep;
	const int len =
		ask(site, action, &(struct cfs_site_request){ .args = args }, &rep, sizeof(rep));

	return cfs_min(len, 0);
}

int cfs_site_tree(const struct cfs_site *site, uint64_t *ret_tree)
{
	const struct cfs_site_request request = { .args.mirror_status.flags =
							  CFS_MIRROR_STATUS_TREE };
	struct {
		struct cfs_mirror_status status;
		struct cfs_tree_status tree;
	} reply = { .tree.tree = 0 };
	const int len = ask(site, CFS_QUERY_MIRROR_STATUS, &request, &reply, sizeof(reply));

	*ret_tree = cfs_le64_to_cpu(reply.tree.tree);
	return cfs_min(len, 0);
}

int cfs_site_new_volume(const struct cfs_site *site, const char *name)
{
	const struct cfs_site_request request = {
		.args.new_volume = { .shard = CFS_VOLUME_ANY_SHARD,
				     .is_private = true,
				     .umask = S_IRWXG | S_IRWXO },
		.name = name,
		.name_len = strlen(name),
	};
	union cfs_control_rep rep = { 0 };
	const int len = ask(site, CFS_CONTROL_NEW_VOLUME, &request, &rep, sizeof(rep));

	return cfs_min(len, 0);
}

struct cfs_site_name cfs_site_name(const struct cfs_site *site, uint64_t ino)
{
	struct cfs_site_request request = { .source = ino };
	struct cfs_site_name name;
	struct rows rows;
	int len, shown;

	do
		len = ask_rows(site, CFS_QUERY_MIRROR_PATH, &request, &rows);
	while (len >= 0 && request.args.mirror_path.cursor);
	shown = cfs_min(len, (int)(sizeof(name.text) - sizeof("...")));
	if (len > 0)
		snprintf(name.text, sizeof(name.text), "%s%.*s", shown < len ? "..." : "", shown,
			 rows.bytes + len - shown);
	else
		snprintf(name.text, sizeof(name.text), "inode %" PRIu64, cfs_ino_live(ino));
	return name;
}

bool cfs_site_lost_writer(const struct cfs_site *site, struct cfs_site_name *ret_name)
{
	char reply[sizeof(cfs_le64) + CFS_NAME_MAX + 1] = { 0 }, escaped[CFS_NAME_MAX / 2];
	const int len = ask(site, CFS_QUERY_MIRROR_WRITER, &(struct cfs_site_request){ 0 }, reply,
			    sizeof(reply) - 1);

	if (len < (int)sizeof(cfs_le64))
		return false;
	snprintf(ret_name->text, sizeof(ret_name->text), "%" PRIu64 " (%s)", cfs_get_le64(reply),
		 cfs_escape(reply + sizeof(cfs_le64), escaped, sizeof(escaped)));
	return true;
}

const char *cfs_site_strerror(int rc)
{
	switch (-rc) {
	case ENOKEY:
		return "the mirror has been removed";
	case ESTALE:
		return "another agent has taken over, or the session has expired";
	case EKEYREVOKED:
		return "this end was restored from a backup; see claudefs mirror status there";
	case ETIMEDOUT:
		return "the cluster does not answer";
	case ENOTEMPTY:
		return "it must be removed, but has snapshots; delete them";
	case ENOPKG:
		return "it is packed here, so the primary's cluster needs release 0.5";
	case EBADMSG:
		return "it differs from the primary's copy";
	case ETXTBSY:
		return "a cache=cto mount has a file in it open for writing";
	case ENOLCK:
		return "a client has lost its lease before it stored its writes";
	case EMLINK:
		return "there are too many snapshots or links";
	default:
		return strerror(-rc);
	}
}
