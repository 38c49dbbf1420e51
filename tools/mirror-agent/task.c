// SPDX-License-Identifier: MIT
/* task.c - see task.h. */
#include "tools/mirror-agent/task.h"

#include "base/escape.h"
#include "tools/mirror-agent/drop.h"
#include "tools/mirror-agent/settings.h"
#include "tools/mirror-agent/wait.h"

#include <errno.h>
#include <stdio.h>

enum { JOIN_ATTEMPTS = 10, JOIN_PAUSE_MS = 50 };
enum { ERRNO_MAX = 4095, JOIN_FLAGS = CFS_JOIN_REPLICA | CFS_JOIN_NESTING };

static const struct claudefs_caller superuser = { .struct_size = sizeof(superuser) };

static struct cfs_site member_of(const struct cfs_end *top, const struct cfs_surveyed *row)
{
	return (struct cfs_site){ top->site.fs, row->item.root, row->item.id };
}

static int join(const struct cfs_end *top, uint64_t root, uint64_t id, uint64_t flags)
{
	const struct cfs_site volume = { .fs = top->site.fs, .root = root };
	const struct cfs_site_request request = { .args.mirror.join = {
							  .tree = top->site.root,
							  .id = id,
							  .side = top->own.mirror.side,
							  .flags = flags & JOIN_FLAGS } };

	return cfs_site_control(&volume, CFS_MIRROR_JOIN, request, NULL);
}

/* The leader decides whether a primary nests. */
static int admit(const struct cfs_end *top, uint64_t root, const struct cfs_task_head *head,
		 uint64_t *ret_orders)
{
	const struct cfs_site member = { top->site.fs, root, head->id };
	struct cfs_site_record record;
	int rc = join(top, root, head->id, head->flags);

	/* It may be about to go. */
	for (unsigned left = JOIN_ATTEMPTS; rc == -EBUSY && left; left--) {
		cfs_agent_sleep(top->tunnel.stop_fd, JOIN_PAUSE_MS);
		rc = join(top, root, head->id, head->flags);
	}
	if (!rc)
		rc = cfs_site_read(&member, &record);
	if (!rc)
		*ret_orders = record.mirror.orders;
	return rc == -ENOKEY ? -ENOENT : rc;
}

/* Only a lookup follows a junction to its root. */
static int create(const struct cfs_end *top, const struct cfs_site *dir,
		  const struct cfs_tree_task *task, uint64_t *ret_root)
{
	struct claudefs_attr attr = { .ino = 0 };
	int rc = cfs_site_new_volume(dir, task->text);

	if (!rc)
		rc = claudefs_lookup(dir->fs, &superuser, dir->root, task->text, &attr);
	*ret_root = attr.ino;
	return rc ? rc : join(top, *ret_root, task->head.id, task->head.flags | CFS_JOIN_REPLICA);
}

/*
 * Only its agent may rename the volumes in a replica, and remove them without a trash entry. A round
 * that has failed on the name of one would keep it from being renamed, and so fail again.
 */
static int claim_parent(const struct cfs_end *top, const struct cfs_surveyed *row)
{
	const struct cfs_site parent = { .fs = top->site.fs, .root = row->parent };
	struct cfs_site_record record;

	if (!parent.root)
		return -ENOENT;
	if (parent.root == top->site.root)
		return 0;
	const int rc = cfs_site_control(&parent, CFS_MIRROR_CLAIM, cfs_site_claim(0, true), NULL) ?:
			       cfs_site_read(&parent, &record);

	return rc || record.mirror.work != CFS_MIRROR_BROKEN ? rc : cfs_drop_work(&parent);
}

static int rename_volume(const struct cfs_end *top, struct cfs_surveyed *row, const char *name)
{
	int rc = claim_parent(top, row);

	if (!rc)
		rc = claudefs_rename(top->site.fs, &superuser, row->parent, row->name, row->parent,
				     name, CLAUDEFS_RENAME_NOREPLACE);
	if (!rc)
		snprintf(row->name, sizeof(row->name), "%.*s", (int)CFS_NAME_MAX, name);
	return rc;
}

static int blame(const struct cfs_site *member, const char *text)
{
	char error[CFS_MIRROR_ERROR_MAX];
	struct cfs_site_request request = { .name = cfs_escape_message(text, error,
								       sizeof(error)) };
	struct cfs_site_record record;
	int rc = cfs_site_read(member, &record);

	if (rc || strcmp(record.error, error) == 0)
		return rc;
	request.name_len = strlen(error);
	rc = cfs_site_control(member, CFS_MIRROR_CLAIM, cfs_site_claim(0, true), NULL);
	return rc ? rc : cfs_site_control(member, CFS_MIRROR_REPORT, request, NULL);
}

static int work_on(const struct cfs_end *top, struct cfs_surveyed *row,
		   const struct cfs_tree_task *task, uint64_t *ret_value)
{
	const struct cfs_site member = member_of(top, row);
	struct claudefs_attr attr;

	switch (task->head.kind) {
	case CFS_TASK_JOIN:
		return admit(top, member.root, &task->head, ret_value);
	case CFS_TASK_CREATE:
		return create(top, &member, task, ret_value);
	case CFS_TASK_LOOK_UP:
		return claudefs_lookup(member.fs, &superuser, member.root, task->text, &attr);
	case CFS_TASK_RENAME:
		return rename_volume(top, row, task->text);
	case CFS_TASK_DROP:
		return !member.id	      ? -EINVAL :
		       claim_parent(top, row) ?:
						cfs_drop_member(top, row, task->head.flags != 0);
	case CFS_TASK_FORGET:
		return cfs_site_control(&member, CFS_MIRROR_FORGET, (struct cfs_site_request){ 0 },
					NULL);
	case CFS_TASK_BLAME:
		return blame(&member, task->text);
	default:
		return -EINVAL;
	}
}

/* The first row is the top. */
static bool names_valid_row(const struct cfs_task_head *head, const struct cfs_tree_survey *survey)
{
	if (head->row >= survey->n)
		return false;
	if (head->kind == CFS_TASK_CREATE || head->kind == CFS_TASK_LOOK_UP)
		return !head->row || cfs_surveyed_nests(&survey->rows[head->row]);
	return head->row;
}

/* Once the mirror is removed, or another agent has it, its volumes must be left alone. */
static int carry_out(struct cfs_end *top, struct cfs_surveys *surveys,
		     const struct cfs_tree_task *task, uint64_t *ret_value)
{
	struct cfs_tree_survey *survey = &surveys->of[top->own.mirror.side];
	struct cfs_site_record record;

	if (cfs_end_read(top, &record))
		return -ECANCELED;
	if (task->head.kind == CFS_TASK_SURVEY) {
		if (cfs_survey_take(top, &surveys->flusher, (enum cfs_flush)task->head.flags,
				    survey))
			return -ECANCELED;
		cfs_settings_lift(top, surveys);
		return 0;
	}
	if (!names_valid_row(&task->head, survey))
		return cfs_tunnel_reject(&top->tunnel, "task");
	return work_on(top, &survey->rows[task->head.row], task, ret_value);
}

/* ---- messages ---- */

int cfs_task_send(struct cfs_end *top, const struct cfs_tree_task *task)
{
	struct cfs_tree_task message = *task;

	cfs_words_convert(&message.head, &task->head, sizeof(task->head));
	return cfs_tunnel_send(&top->tunnel, CFS_TUNNEL_TASK, &message,
			       sizeof(task->head) + strlen(task->text));
}

int cfs_task_receive(struct cfs_end *top, struct cfs_tree_task *ret_task)
{
	const int len =
		cfs_tunnel_receive(&top->tunnel, CFS_TUNNEL_TASK, ret_task, sizeof(*ret_task) - 1);

	if (len < (int)sizeof(ret_task->head))
		return cfs_tunnel_reject(&top->tunnel, "task");
	cfs_words_convert(&ret_task->head, &ret_task->head, sizeof(ret_task->head));
	ret_task->text[(size_t)len - sizeof(ret_task->head)] = '\0';
	return 0;
}

static int ask_peer(struct cfs_end *top, struct cfs_surveys *surveys,
		    const struct cfs_tree_task *task, uint64_t *ret_value)
{
	const bool surveys_peer = task->head.kind == CFS_TASK_SURVEY;
	struct cfs_task_result result;
	struct cfs_tree_task message = *task;

	if (surveys_peer)
		message.head.id = surveys->peer_hash;
	if (cfs_task_send(top, &message) ||
	    cfs_tunnel_receive_words(&top->tunnel, CFS_TUNNEL_RESULT, &result, sizeof(result)))
		return -ECANCELED;
	if (result.error > ERRNO_MAX || result.error == ECANCELED || (surveys_peer && result.error))
		return cfs_tunnel_reject(&top->tunnel, "result");
	*ret_value = result.value;
	if (!surveys_peer || (!result.value && surveys->peer_hash))
		return -(int)result.error;
	if (cfs_survey_receive(top, result.value, &surveys->of[1]))
		return -ECANCELED;
	surveys->peer_hash = cfs_survey_hash(&surveys->of[1]);
	return 0;
}

int cfs_task_request(struct cfs_end *top, struct cfs_surveys *surveys, unsigned side,
		     const struct cfs_tree_task *task, uint64_t *ret_value)
{
	uint64_t value = 0;
	int rc = -ECANCELED;

	if (top->tunnel.state == CFS_TUNNEL_OPEN)
		rc = side ? ask_peer(top, surveys, task, &value) :
			    carry_out(top, surveys, task, &value);
	if (ret_value)
		*ret_value = value;
	return rc;
}

int cfs_task_serve(struct cfs_end *top, struct cfs_surveys *surveys,
		   const struct cfs_tree_task *task)
{
	struct cfs_tree_survey *survey = &surveys->of[1];
	struct cfs_task_result result = { .value = 0 };
	const int rc = carry_out(top, surveys, task, &result.value);
	const bool sends_rows = !rc && task->head.kind == CFS_TASK_SURVEY &&
				cfs_survey_hash(survey) != task->head.id;

	result.error = (uint64_t)-rc;
	if (sends_rows)
		result.value = survey->n;
	if (cfs_tunnel_send_words(&top->tunnel, CFS_TUNNEL_RESULT, &result, sizeof(result)))
		return -ECANCELED;
	return sends_rows ? cfs_survey_send(top, survey) : 0;
}
