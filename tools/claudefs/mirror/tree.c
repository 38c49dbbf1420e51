// SPDX-License-Identifier: MIT
/* tree.c - see tree.h. */
#include "tools/claudefs/mirror/tree.h"

#include "mirror_config/summary.h"
#include "tools/claudefs/volume/report.h"

#include <fcntl.h>

/* Only the directory's own shard answers. */
static int each_volume(int dir, volume_row_fn *fn, void *arg)
{
	const int err =
		volume_list(dir, &(struct volume_request){ .action = CFS_QUERY_VOLUMES }, fn, arg);

	return err ? err :
		     volume_list(dir, &(struct volume_request){ .action = CFS_QUERY_JUNCTIONS }, fn,
				 arg);
}

static int check_depth(void *arg, const struct volume_row *row)
{
	(void)arg;
	return strchr(row->path, '/') ? EXDEV : 0;
}

int tree_examine(const struct end *dir, bool *ret_is_tree)
{
	struct volume_totals totals;
	const int err = volume_totals(dir->dir, false, &totals);

	if (err)
		return err;
	*ret_is_tree = (totals.volumes || totals.flags & CFS_TOTALS_AUTO_VOLUMES) &&
		       !(totals.flags & CFS_TOTALS_VOLUME && totals.volume == CFS_INO_ROOT);
	return *ret_is_tree ? each_volume(dir->dir, check_depth, NULL) : 0;
}

static int open_at(const struct end *dir, const char *name, struct end *ret)
{
	ret->dir = openat(dir->dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	return ret->dir < 0 ? errno : end_query(ret);
}

struct iteration {
	const struct end *top;
	tree_member_fn *fn;
	void *arg;
	int code;
};

static int visit(void *arg, const struct volume_row *row)
{
	struct iteration *it = arg;
	REPORT_TEXT *path = report_row_path(it->top->path, row, false);
	MIRROR_END(member);
	int err;

	if (!*row->path || strchr(row->path, '/'))
		return 0;
	member.path = path;
	err = open_at(it->top, row->path, &member);
	if (!err && end_is_member(&member))
		err = it->fn(it->arg, &member);
	if (err != ENOKEY && err != ENOENT && end_fail(&member, err))
		it->code = CMD_FAIL;
	return 0;
}

int tree_each_member(const struct end *top, tree_member_fn *fn, void *arg)
{
	struct iteration it = { top, fn, arg, CMD_OK };
	const int err = each_volume(top->dir, visit, &it);

	return err ? end_fail(top, err) : it.code;
}

int tree_open_top(const struct end *volume, struct end *ret_top)
{
	const int err = open_at(volume, "..", ret_top);

	if (err || !end_is_top(ret_top))
		return err ? err : ENOKEY;
	end_query_status(ret_top);
	return ret_top->tree.tree ? 0 : EIO;
}

void tree_inherit(struct end *member)
{
	struct cfs_mirror *m = &member->state;
	const uint64_t origin_ns = cfs_mirror_lag_origin_ns(m);
	MIRROR_END(top);
	uint64_t lag_ns;

	if (!end_is_member(member) || tree_open_top(member, &top))
		return;
	m->agent = top.state.agent;
	m->seconds = top.state.seconds;
	m->contact_ns = top.state.contact_ns;
	m->orders |= top.state.orders & CFS_ORDER_PAUSE;
	lag_ns = top.now_ns - cfs_mirror_lag_origin_ns(&top.state);
	if (!m->next.serial && m->work == CFS_MIRROR_IDLE && !*member->error)
		lag_ns -= top.tree.pass_ns;
	if (m->base.serial)
		member->now_ns = origin_ns + cfs_min(member->now_ns - origin_ns, lag_ns);
}

/* The top may have been promoted by force meanwhile. */
int tree_rejoin(struct end *end)
{
	struct volume_request request = { .action = CFS_CONTROL_MIRROR,
					  .args.mirror.verb = CFS_MIRROR_JOIN };
	MIRROR_END(top);
	const int err = tree_open_top(end, &top);
	const bool is_replica =
		end->state.orders & CFS_ORDER_GUARDED && top.state.role == CFS_MIRROR_REPLICA;

	if (err)
		return err;
	request.args.mirror.join = (struct cfs_mirror_join_args){
		.tree = top.tree.tree,
		.id = end->config.member,
		.side = top.state.side,
		.flags = CFS_JOIN_MOVED | (is_replica ? CFS_JOIN_REPLICA : 0),
	};
	return volume_control(end->dir, &request, NULL);
}
