// SPDX-License-Identifier: MIT
/*
 * arrange.c - see arrange.h.
 *
 * Members are paired by their ids, never by their names. A replica is deleted only if the other site
 * lists its id as removed. One that merely lacks a primary is reported, and at most renamed.
 */
#include "tools/mirror-agent/arrange.h"

#include <claudefs/wire_shard.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ASIDE_INFIX ".former-"

enum { ID_DIGITS = 16, MOVE_NAME_LEN = sizeof(CFS_MIRROR_MOVE_PREFIX) - 1 + ID_DIGITS };

/* The rows of one id. Either may be NULL. */
struct match {
	struct cfs_surveyed *source, *target;
};

struct arranger {
	struct cfs_end *top;
	struct cfs_surveys *surveys;
	unsigned source, target; /* the sides of the primary and of the replica top */
	bool hides[2]; /* by side: a member may be unreachable, or be moving */
	struct match *matches;
	size_t n_matches;
	struct cfs_arrangement *result;
};

void cfs_problems_add(struct cfs_problems *problems, const char *name, const char *format, ...)
{
	va_list args;
	int len;

	if (problems->n++)
		return;
	len = snprintf(problems->first, sizeof(problems->first),
		       "%s: ", *name ? name : "one without a name");
	va_start(args, format);
	vsnprintf(problems->first + len, sizeof(problems->first) - (size_t)len, format, args);
	va_end(args);
}

int cfs_pair_compare(const void *a, const void *b)
{
	const struct cfs_pair *first = a, *second = b;

	return (first->id > second->id) - (first->id < second->id);
}

/* ---- rows ---- */

static bool is_removed(const struct cfs_surveyed *row)
{
	return row && row->item.id && !row->item.role;
}

static bool is_member(const struct cfs_surveyed *row)
{
	return row && row->item.role;
}

static bool is_move_copy(const struct cfs_surveyed *row)
{
	return !row->item.id && strlen(row->name) == MOVE_NAME_LEN &&
	       !memcmp(row->name, CFS_MIRROR_MOVE_PREFIX, sizeof(CFS_MIRROR_MOVE_PREFIX) - 1);
}

static struct cfs_surveyed *find_name(const struct arranger *a, unsigned side, const char *name)
{
	const struct cfs_tree_survey *survey = &a->surveys->of[side];

	for (size_t i = 1; i < survey->n; i++)
		if (strcmp(survey->rows[i].name, name) == 0 && !is_removed(&survey->rows[i]))
			return &survey->rows[i];
	return NULL;
}

/* The copy of a survey no longer has the hash of the original. */
static void note_edit(const struct arranger *a, unsigned side)
{
	if (side)
		a->surveys->peer_hash = 0;
}

static int request(const struct arranger *a, unsigned side, const struct cfs_surveyed *row,
		   struct cfs_task_head head, const char *text)
{
	struct cfs_tree_task task = { .head = head };

	task.head.row = row ? (uint64_t)(row - a->surveys->of[side].rows) : 0;
	snprintf(task.text, sizeof(task.text), "%s", text);
	return cfs_task_request(a->top, a->surveys, side, &task, NULL);
}

static void fail(const struct arranger *a, const char *name, const char *what, int rc)
{
	const char *why = rc == -EXDEV ? "it contains other volumes" : cfs_site_strerror(rc);

	cfs_problems_add(&a->result->problems, name, "cannot %s: %s", what, why);
}

static void annotate(const struct arranger *a, unsigned side, const struct cfs_surveyed *row,
		     const char *text)
{
	request(a, side, row, (struct cfs_task_head){ .kind = CFS_TASK_BLAME }, text);
}

static void blame(const struct arranger *a, unsigned side, const struct cfs_surveyed *row,
		  const char *text)
{
	annotate(a, side, row, text);
	cfs_problems_add(&a->result->problems, row->name, "%s", text);
}

static const char in_move[] =
	"it is being moved, or has a mirror of its own: finish that move, or remove that mirror";

/* ---- matching ---- */

static void note_unseen(struct arranger *a, unsigned side)
{
	const struct cfs_tree_survey *survey = &a->surveys->of[side];

	for (const struct cfs_surveyed *row = survey->rows + 1; row < survey->rows + survey->n;
	     row++) {
		a->hides[side] |= row->item.flags & CFS_SURVEY_UNREACHABLE || is_move_copy(row);
		if (!(row->item.flags & CFS_SURVEY_UNREACHABLE))
			continue;
		a->result->has_unreachable = true;
		cfs_problems_add(&a->result->problems, row->name,
				 "shard %u of the %s site does not answer",
				 cfs_shard_of(row->item.root), side ? "second" : "first");
	}
}

static struct cfs_surveyed *first_member(const struct cfs_tree_survey *survey)
{
	struct cfs_surveyed *row = survey->rows + 1;

	while (row < survey->rows + survey->n && !row->item.id)
		row++;
	return row;
}

static void match_members(struct arranger *a)
{
	const struct cfs_tree_survey *sources = &a->surveys->of[a->source],
				     *targets = &a->surveys->of[a->target];
	struct cfs_surveyed *s = first_member(sources), *t = first_member(targets);

	for (;;) {
		const bool has_s = s < sources->rows + sources->n,
			   has_t = t < targets->rows + targets->n;
		const struct match match = {
			has_s && (!has_t || s->item.id <= t->item.id) ? s : NULL,
			has_t && (!has_s || t->item.id <= s->item.id) ? t : NULL
		};

		if (!has_s && !has_t)
			return;
		a->matches[a->n_matches++] = match;
		s += match.source != NULL;
		t += match.target != NULL;
	}
}

static void admit(struct arranger *a, struct cfs_surveyed *row)
{
	uint64_t id = 0;
	int rc = row->item.flags & CFS_SURVEY_NESTED ? -ENOTDIR :
		 getentropy(&id, sizeof(id))	     ? -errno :
						       0;

	id = id >> 1 | 1;
	if (!rc)
		rc = request(a, a->source, row,
			     (struct cfs_task_head){ .kind = CFS_TASK_JOIN, .id = id }, "");
	if (rc == -ENOTDIR || rc == -EEXIST) {
		cfs_problems_add(&a->result->problems, row->name, "%s",
				 rc == -EEXIST ?
					 in_move :
					 "only the volumes directly in the directory are mirrored");
	} else if (rc && rc != -ENOENT) {
		fail(a, row->name, "mirror it", rc);
	} else if (!rc) {
		row->item = (struct cfs_tree_item){ .root = row->item.root,
						    .id = id,
						    .role = CFS_MIRROR_PRIMARY };
		note_edit(a, a->source);
		a->matches[a->n_matches++] = (struct match){ .source = row };
	}
}

static void admit_new(struct arranger *a)
{
	const struct cfs_tree_survey *survey = &a->surveys->of[a->source];
	const struct cfs_surveyed *end = first_member(survey);

	for (struct cfs_surveyed *row = survey->rows + 1; row < end; row++)
		if (!(row->item.flags & CFS_SURVEY_UNREACHABLE) && !is_move_copy(row))
			admit(a, row);
}

/* ---- names ---- */

static int rename_target(struct arranger *a, struct cfs_surveyed *row, const char *name)
{
	const int rc =
		request(a, a->target, row, (struct cfs_task_head){ .kind = CFS_TASK_RENAME }, name);

	if (rc)
		return rc;
	memmove(row->name, name, strlen(name) + 1);
	note_edit(a, a->target);
	a->result->touched = true;
	return 0;
}

static int set_aside(struct arranger *a, struct cfs_surveyed *row)
{
	const int kept = (int)(CFS_NAME_MAX - ID_DIGITS - (sizeof(ASIDE_INFIX) - 1));
	char name[CFS_NAME_MAX + 1];

	snprintf(name, sizeof(name), "%.*s" ASIDE_INFIX "%016" PRIx64, kept, row->name,
		 row->item.id ? row->item.id : row->item.root);
	return rename_target(a, row, name);
}

/* A volume that is no member may be the very primary, while it moves or is unreachable. */
static void free_name(struct arranger *a, struct cfs_surveyed *row)
{
	const struct cfs_surveyed *namesake =
		*row->name ? find_name(a, a->source, row->name) : NULL;
	int rc;

	if (!*row->name || (namesake && !is_member(namesake)))
		return;
	if (!namesake && request(a, a->source, NULL,
				 (struct cfs_task_head){ .kind = CFS_TASK_LOOK_UP }, row->name))
		return;
	rc = set_aside(a, row);
	if (rc)
		fail(a, row->name, "free the name of a former replica", rc);
}

static bool is_paired(const struct match *m)
{
	return is_member(m->source) && is_member(m->target) && *m->source->name && *m->target->name;
}

/* A replica whose new name is in use steps aside at first, so that volumes can trade names. */
static void follow_names(struct arranger *a, bool is_last)
{
	for (const struct match *m = a->matches; m < a->matches + a->n_matches; m++) {
		int rc;

		if (!is_paired(m) || strcmp(m->source->name, m->target->name) == 0)
			continue;
		rc = rename_target(a, m->target, m->source->name);
		if (rc == -EEXIST && !is_last && find_name(a, a->source, m->target->name))
			set_aside(a, m->target);
		else if (rc && is_last)
			fail(a, m->source->name, "rename its replica", rc);
	}
}

/* ---- members without a counterpart ---- */

static void forget(const struct arranger *a, unsigned side, const struct cfs_surveyed *removed)
{
	request(a, side, removed, (struct cfs_task_head){ .kind = CFS_TASK_FORGET }, "");
}

/* Returns whether the replica is gone. */
static bool drop(struct arranger *a, unsigned side, struct cfs_surveyed *row)
{
	const int rc =
		row->item.flags & CFS_TREE_SNAPSHOTS ?
			-ENOTEMPTY :
			request(a, side, row, (struct cfs_task_head){ .kind = CFS_TASK_DROP }, "");

	if (rc == -ENOTEMPTY)
		annotate(
			a, side, row,
			"its primary was removed; it stays until its snapshots and trash are deleted");
	else if (rc == -EAGAIN)
		a->result->unfinished = true;
	else if (rc)
		fail(a, row->name, "delete the replica", rc);
	if (rc)
		return false;
	*row->name = '\0';
	note_edit(a, side);
	a->result->touched = true;
	return true;
}

static void report_alone(const struct arranger *a, unsigned side, const struct cfs_surveyed *row)
{
	if (a->hides[!side])
		return;
	blame(a, side, row,
	      "the other site lacks it, and has not removed it: restore it there, or run claudefs mirror remove --force on this copy");
}

/* @row, on @side, has been removed at the other site, whose record is @removed. */
static bool follow_removal(struct arranger *a, unsigned side, struct cfs_surveyed *row,
			   const struct cfs_surveyed *removed)
{
	const bool is_gone = is_member(row) ? drop(a, side, row) : !a->hides[side];

	if (is_gone)
		forget(a, !side, removed);
	return is_gone;
}

static bool is_primary(const struct cfs_surveyed *row)
{
	return is_member(row) && row->item.role != CFS_MIRROR_REPLICA;
}

/* Afterwards the match has only members, and a source alone is one that needs a replica. */
static void resolve(struct arranger *a, struct match *m)
{
	struct cfs_surveyed *source = m->source, *target = m->target;

	if (is_paired(m))
		return;
	*m = (struct match){ .source = NULL };
	if (is_member(source) && (!*source->name || is_member(target))) {
		cfs_problems_add(&a->result->problems,
				 *source->name || !target ? source->name : target->name,
				 "it is no longer in the directory at one site: see lost+found");
		return;
	}
	if (is_removed(target) && is_primary(source))
		forget(a, a->target,
		       target); /* the removal was one of the changes that a resync gave up */
	else if (is_removed(target))
		follow_removal(a, a->source, source, target);
	else if (is_member(source) && !is_primary(source))
		report_alone(a, a->source, source);
	if (is_primary(source))
		m->source = source;
	if (is_removed(source) && !is_primary(target))
		follow_removal(a, a->target, target, source);
	else if (is_member(target) && is_removed(source))
		blame(a, a->target, target,
		      "it was removed at the other site, but was a primary here too: check it, and then run claudefs mirror remove and rm -r on it");
	else if (is_member(target))
		report_alone(a, a->target, target);
	if (is_member(target))
		free_name(a, target);
}

/* ---- pairs ---- */

static void add_pair(const struct arranger *a, const struct cfs_surveyed *source,
		     const struct cfs_tree_item *target)
{
	struct cfs_pair *pair = &a->result->pairs[a->result->n++];

	*pair = (struct cfs_pair){ .id = source->item.id, .name = source->name };
	pair->ends[a->source] = source->item;
	pair->ends[a->target] = *target;
}

/* An earlier attempt may have left the volume. ENOENT: its name is free now. */
static int adopt(struct arranger *a, struct cfs_surveyed *row, uint64_t id)
{
	const struct cfs_task_head head = { .kind = CFS_TASK_JOIN,
					    .id = id,
					    .flags = CFS_JOIN_REPLICA };
	int rc = request(a, a->target, row, head, "");

	if (rc != -ENOTEMPTY)
		return rc;
	rc = set_aside(a, row);
	return rc ? rc : -ENOENT;
}

static void add_replica(struct arranger *a, const struct cfs_surveyed *source)
{
	struct cfs_surveyed *namesake = find_name(a, a->target, source->name);
	struct cfs_tree_item replica = { .root = namesake ? namesake->item.root : 0,
					 .role = CFS_MIRROR_REPLICA };
	struct cfs_tree_task task = { .head = { .kind = CFS_TASK_CREATE, .id = source->item.id } };
	int rc = -ENOENT;

	if (namesake && namesake->item.flags & CFS_SURVEY_UNREACHABLE)
		return;
	if (a->hides[a->target] && source->item.serial)
		rc = -EEXIST; /* its replica may be there, under an earlier name */
	else if (namesake)
		rc = adopt(a, namesake, source->item.id);
	if (rc == -EEXIST) {
		cfs_problems_add(&a->result->problems, source->name, "its replica: %s", in_move);
		return;
	}
	if (rc == -ENOENT) {
		memcpy(task.text, source->name, sizeof(source->name));
		rc = cfs_task_request(a->top, a->surveys, a->target, &task, &replica.root);
		a->result->touched = true;
	}
	if (rc)
		fail(a, source->name, "create its replica", rc);
	else
		add_pair(a, source, &replica);
}

int cfs_arrange(struct cfs_end *top, struct cfs_surveys *surveys, unsigned source,
		struct cfs_arrangement *ret)
{
	struct arranger a = {
		.top = top,
		.surveys = surveys,
		.source = source,
		.target = !source,
		.result = ret,
		.matches = calloc(surveys->of[0].n + surveys->of[1].n, sizeof(*a.matches)),
	};

	*ret = (struct cfs_arrangement){ .pairs = calloc(surveys->of[source].n,
							 sizeof(*ret->pairs)) };
	if (!a.matches || !ret->pairs) {
		free(a.matches);
		return cfs_end_check(top, -ENOMEM, "pair the volumes");
	}
	note_unseen(&a, source);
	note_unseen(&a, !source);
	match_members(&a);
	admit_new(&a);
	for (size_t i = 0; i < a.n_matches; i++)
		resolve(&a, &a.matches[i]);
	follow_names(&a, false);
	follow_names(&a, true);
	for (const struct match *m = a.matches; m < a.matches + a.n_matches; m++) {
		if (m->target)
			add_pair(&a, m->source, &m->target->item);
		else if (m->source)
			add_replica(&a, m->source);
	}
	free(a.matches);
	qsort(ret->pairs, ret->n, sizeof(*ret->pairs), cfs_pair_compare);
	return top->tunnel.state == CFS_TUNNEL_OPEN ? 0 : -ECANCELED;
}
