// SPDX-License-Identifier: MIT
/*
 * arrange.c - see arrange.h.
 *
 * Members are paired by their ids, never by their names. A replica is deleted only if the other site
 * lists its id as removed. One that merely lacks a primary is reported, and at most renamed.
 *
 * The volumes in a nesting member are surveyed once that has joined, and get their replicas once it
 * has one. Each level of new volumes therefore takes a pass.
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

enum { ID_DIGITS = 16 };

/* The rows of one id. Either may be NULL. */
struct match {
	struct cfs_surveyed *source, *target;
};

/* The top and the nesting members of one site, at the start, in the order of their roots. */
struct holders {
	struct holder {
		uint64_t root;
		struct cfs_surveyed *row;
		struct holder *counterpart; /* at the other site, or NULL */
		size_t volumes; /* in it */
		bool touched;
	} *of;
	size_t n;
};

struct arranger {
	struct cfs_end *top;
	struct cfs_surveys *surveys;
	unsigned source, target; /* the sides of the primary and of the replica top */
	bool hides[2]; /* by side: a member may be unreachable, or be moving */
	struct holders holders[2]; /* by side */
	bool awaits_parent; /* a primary whose directory has no replica */
	bool has_dropped, awaits_drop; /* a replica; one that still has volumes */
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

static bool is_primary(const struct cfs_surveyed *row)
{
	return is_member(row) && row->item.role != CFS_MIRROR_REPLICA;
}

static bool is_move_copy(const struct cfs_surveyed *row)
{
	return !row->item.id && cfs_mirror_is_move_name(row->name, strlen(row->name));
}

static int by_root(const void *a, const void *b)
{
	const struct holder *first = a, *second = b;

	return (first->root > second->root) - (first->root < second->root);
}

static struct holder *find_holder(const struct arranger *a, unsigned side, uint64_t root)
{
	const struct holders *holders = &a->holders[side];

	return bsearch(&(struct holder){ .root = root }, holders->of, holders->n,
		       sizeof(*holders->of), by_root);
}

/* The directory at the other site that corresponds to that of @row, or NULL. */
static struct holder *other_parent(const struct arranger *a, unsigned side,
				   const struct cfs_surveyed *row)
{
	const struct holder *parent = find_holder(a, side, row->parent);

	return parent ? parent->counterpart : NULL;
}

/* The volume at the other site that has the place of @row, or NULL. */
static struct cfs_surveyed *find_namesake(const struct arranger *a, unsigned side,
					  const struct cfs_surveyed *row)
{
	const struct cfs_tree_survey *survey = &a->surveys->of[!side];
	const struct holder *parent = other_parent(a, side, row);

	for (struct cfs_surveyed *other = survey->rows + 1;
	     parent && other < survey->rows + survey->n; other++)
		if (other->parent == parent->root && strcmp(other->name, row->name) == 0 &&
		    !is_removed(other))
			return other;
	return NULL;
}

static struct cfs_member_path path_of(const struct arranger *a, unsigned side,
				      const struct cfs_surveyed *row)
{
	struct cfs_member_path path;

	memcpy(path.text, row->name, sizeof(path.text));
	for (unsigned left = CFS_AUTO_DEPTH_MAX; left; left--) {
		const struct holder *parent = find_holder(a, side, row->parent);
		const size_t len = parent ? strlen(parent->row->name) : 0,
			     below = strlen(path.text);

		if (!len || len + 1 + below >= sizeof(path.text))
			break;
		row = parent->row;
		memmove(path.text + len + 1, path.text, below + 1);
		memcpy(path.text, row->name, len);
		path.text[len] = '/';
	}
	return path;
}

static void add_problem(const struct arranger *a, unsigned side, const struct cfs_surveyed *row,
			const char *text)
{
	cfs_problems_add(&a->result->problems, path_of(a, side, row).text, "%s", text);
}

/* A volume has come, gone or got another name in the directory @root. */
static void touch(const struct arranger *a, unsigned side, uint64_t root)
{
	struct holder *holder = find_holder(a, side, root);

	if (holder && holder->row != a->surveys->of[side].rows)
		holder->touched = true;
	else
		a->result->touched = true;
}

/* Whether @first is of an earlier round than @second, and they are not just about to agree. */
static bool is_behind(const struct cfs_surveyed *first, const struct cfs_surveyed *second)
{
	return first->item.serial < second->item.serial &&
	       !((first->item.flags | second->item.flags) & CFS_TREE_UNFINISHED);
}

/*
 * A change in a nesting member that has yet to give way would count as divergent. One that is newer
 * than its restored primary must keep its volumes until an administrator has decided.
 */
static bool postpones(const struct arranger *a, uint64_t target_dir)
{
	const struct holder *dir = find_holder(a, a->target, target_dir);
	const struct cfs_surveyed *other = dir && dir->counterpart ? dir->counterpart->row : NULL;
	const bool waits =
		dir && (is_primary(dir->row) ? !other || is_primary(other) :
					       is_primary(other) && is_behind(other, dir->row));

	a->result->postponed |= waits;
	return waits;
}

/* The copy of a survey no longer has the hash of the original. */
static void note_edit(const struct arranger *a, unsigned side)
{
	if (side)
		a->surveys->peer_hash = 0;
}

/* @ret_value may be NULL. */
static int request_value(const struct arranger *a, unsigned side, const struct cfs_surveyed *row,
			 struct cfs_task_head head, const char *text, uint64_t *ret_value)
{
	struct cfs_tree_task task = { .head = head };

	task.head.row = (uint64_t)(row - a->surveys->of[side].rows);
	snprintf(task.text, sizeof(task.text), "%s", text);
	return cfs_task_request(a->top, a->surveys, side, &task, ret_value);
}

static int request(const struct arranger *a, unsigned side, const struct cfs_surveyed *row,
		   struct cfs_task_head head, const char *text)
{
	return request_value(a, side, row, head, text, NULL);
}

static void fail(const struct arranger *a, unsigned side, const struct cfs_surveyed *row,
		 const char *what, int rc)
{
	const char *why = rc == -EXDEV ? "it contains other volumes" : cfs_site_strerror(rc);

	cfs_problems_add(&a->result->problems, path_of(a, side, row).text, "cannot %s: %s", what,
			 why);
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
	add_problem(a, side, row, text);
}

static const char in_move[] =
	"it is being moved, or has a mirror of its own: finish that move, or remove that mirror";

/* ---- matching ---- */

static int find_holders(struct arranger *a, unsigned side)
{
	const struct cfs_tree_survey *survey = &a->surveys->of[side];
	struct holders *holders = &a->holders[side];

	holders->of = calloc(survey->n, sizeof(*holders->of));
	if (!holders->of)
		return -ENOMEM;
	for (struct cfs_surveyed *row = survey->rows; row < survey->rows + survey->n; row++)
		if (row == survey->rows || cfs_surveyed_nests(row))
			holders->of[holders->n++] =
				(struct holder){ .root = row->item.root, .row = row };
	qsort(holders->of, holders->n, sizeof(*holders->of), by_root);
	for (const struct cfs_surveyed *row = survey->rows + 1; row < survey->rows + survey->n;
	     row++) {
		struct holder *parent = find_holder(a, side, row->parent);

		if (parent && !is_removed(row))
			parent->volumes++;
	}
	return 0;
}

static void link_holders(const struct arranger *a, struct match match)
{
	struct holder *source =
		match.source ? find_holder(a, a->source, match.source->item.root) : NULL;
	struct holder *target =
		match.target ? find_holder(a, a->target, match.target->item.root) : NULL;

	if (!source || !target)
		return;
	source->counterpart = target;
	target->counterpart = source;
}

static void note_unseen(struct arranger *a, unsigned side)
{
	const struct cfs_tree_survey *survey = &a->surveys->of[side];

	for (const struct cfs_surveyed *row = survey->rows + 1; row < survey->rows + survey->n;
	     row++) {
		a->hides[side] |= row->item.flags & CFS_SURVEY_UNREACHABLE || is_move_copy(row);
		if (!(row->item.flags & CFS_SURVEY_UNREACHABLE))
			continue;
		a->result->has_unreachable = true;
		cfs_problems_add(&a->result->problems, path_of(a, side, row).text,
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

	link_holders(a, (struct match){ sources->rows, targets->rows });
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
		link_holders(a, match);
		s += match.source != NULL;
		t += match.target != NULL;
	}
}

static void admit(struct arranger *a, struct cfs_surveyed *row)
{
	uint64_t id = 0, orders = 0;
	int rc = row->item.flags & CFS_SURVEY_NESTED ? -ENOTDIR :
		 getentropy(&id, sizeof(id))	     ? -errno :
						       0;

	id = id >> 1 | 1;
	if (!rc)
		rc = request_value(a, a->source, row,
				   (struct cfs_task_head){ .kind = CFS_TASK_JOIN, .id = id }, "",
				   &orders);
	if (rc == -ENOTDIR || rc == -EEXIST) {
		add_problem(a, a->source, row,
			    rc == -EEXIST ?
				    in_move :
				    "only the volumes directly in the directory are mirrored");
	} else if (rc && rc != -ENOENT) {
		fail(a, a->source, row, "mirror it", rc);
	} else if (!rc) {
		row->item = (struct cfs_tree_item){ .root = row->item.root,
						    .id = id,
						    .role = CFS_MIRROR_PRIMARY,
						    .orders = orders };
		a->result->unfinished |= cfs_surveyed_nests(row);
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
	touch(a, a->target, row->parent);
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
	const struct cfs_surveyed *namesake = *row->name ? find_namesake(a, a->target, row) : NULL;
	const struct holder *parent = other_parent(a, a->target, row);
	int rc;

	if (!*row->name || !parent || (namesake && !is_member(namesake)))
		return;
	if (!namesake && request(a, a->source, parent->row,
				 (struct cfs_task_head){ .kind = CFS_TASK_LOOK_UP }, row->name))
		return;
	rc = postpones(a, row->parent) ? 0 : set_aside(a, row);
	if (rc)
		fail(a, a->target, row, "free the name of a former replica", rc);
}

static bool is_named_member(const struct cfs_surveyed *row)
{
	return row && row->item.role && *row->name;
}

static bool is_paired(const struct match *m)
{
	return is_named_member(m->source) && is_named_member(m->target);
}

/* A replica whose new name is in use steps aside at first, so that volumes can trade names. */
static void follow_names(struct arranger *a, bool is_last)
{
	for (const struct match *m = a->matches; m < a->matches + a->n_matches; m++) {
		int rc;

		if (!is_paired(m) || strcmp(m->source->name, m->target->name) == 0 ||
		    postpones(a, m->target->parent))
			continue;
		if (is_primary(m->source) && is_primary(m->target)) {
			a->result->postponed = true; /* A new ctime would count as divergent. */
			continue;
		}
		rc = rename_target(a, m->target, m->source->name);
		if (rc == -EEXIST && !is_last && find_namesake(a, a->target, m->target))
			set_aside(a, m->target);
		else if (rc && is_last)
			fail(a, a->source, m->source, "rename its replica", rc);
	}
}

/* ---- members without a counterpart ---- */

static void forget(const struct arranger *a, unsigned side, const struct cfs_surveyed *removed)
{
	request(a, side, removed, (struct cfs_task_head){ .kind = CFS_TASK_FORGET }, "");
}

/* Whether CFS_TASK_DROP could change anything about a member that has snapshots or volumes. */
static bool needs_emptying(const struct arranger *a, unsigned side, const struct cfs_surveyed *row)
{
	if (!(cfs_end_side(a->top, side)->mirror.agent & CFS_AGENT_LEVEL_6))
		return is_primary(row);
	return !cfs_surveyed_is_emptied(row);
}

/* Users must be able to use its name again at a site that is being promoted. */
static void leave(struct arranger *a, unsigned side, struct cfs_surveyed *row, bool has_volumes)
{
	const uint64_t flags = row->item.flags;
	const bool lingers = !has_volumes && !(flags & CFS_TREE_SNAPSHOTS) &&
			     (flags & CFS_TREE_PREVIOUS || needs_emptying(a, side, row));

	a->result->lingers |= lingers;
	annotate(
		a, side, row,
		has_volumes ?
			"its primary was removed; it stays as long as it has volumes" :
		lingers ?
			"its primary was removed; it stays until moved files have arrived" :
			"its primary was removed; it stays until its snapshots and trash are deleted");
	if (!lingers && side == a->target && !strstr(row->name, ASIDE_INFIX) &&
	    cfs_end_side(a->top, a->source)->mirror.role == CFS_MIRROR_FROZEN)
		set_aside(a, row);
}

/* Returns whether the replica is gone. */
static bool drop(struct arranger *a, unsigned side, struct cfs_surveyed *row, bool keeps_all)
{
	const struct holder *own = find_holder(a, side, row->item.root);
	struct holder *parent = find_holder(a, side, row->parent);
	const bool has_volumes = own && own->volumes;
	const bool stays =
		row->item.flags & (CFS_TREE_SNAPSHOTS | CFS_TREE_PREVIOUS) || has_volumes;
	int rc = -ENOTEMPTY;

	if (side == a->target && !keeps_all && postpones(a, row->parent))
		return false;
	if (!stays || needs_emptying(a, side, row))
		rc = request(a, side, row,
			     (struct cfs_task_head){ .kind = CFS_TASK_DROP, .flags = keeps_all },
			     "");
	a->awaits_drop |= has_volumes;
	if (rc == -ENOTEMPTY)
		leave(a, side, row, has_volumes);
	else if (rc == -EAGAIN)
		a->result->unfinished = true;
	else if (rc)
		fail(a, side, row, "delete the replica", rc);
	if (rc)
		return false;
	*row->name = '\0';
	note_edit(a, side);
	touch(a, side, row->parent);
	if (parent)
		parent->volumes--;
	a->has_dropped = true;
	return true;
}

/*
 * A restored site may have a member whose removal the other has since forgotten. The other might
 * also have lost it, so its files stay in a snapshot.
 */
static void resolve_alone(struct arranger *a, unsigned side, struct cfs_surveyed *row)
{
	const struct holder *parent = find_holder(a, side, row->parent);
	const bool is_orphaned = row->item.flags & CFS_TREE_ORPHANED;
	const bool is_outdated =
		side == a->target && row->item.serial && parent && parent->counterpart &&
		(!parent->row->item.serial || is_behind(parent->row, parent->counterpart->row)) &&
		cfs_end_side(a->top, side)->mirror.agent & CFS_AGENT_LEVEL_6;

	if (a->hides[!side])
		return;
	if (is_orphaned || is_outdated)
		drop(a, side, row, !is_orphaned);
	else if (is_primary(row))
		annotate(
			a, side, row,
			"only this site has it, so it is not mirrored until this site is promoted");
	else
		blame(a, side, row,
		      "the other site lacks it, and has no record of its removal: restore it there, or run claudefs mirror remove --force on this copy");
}

/* @row, on @side, has been removed at the other site, whose record is @removed. */
static bool follow_removal(struct arranger *a, unsigned side, struct cfs_surveyed *row,
			   const struct cfs_surveyed *removed)
{
	const bool is_gone = is_member(row) ? drop(a, side, row, false) : !a->hides[side];

	if (is_gone)
		forget(a, !side, removed);
	return is_gone;
}

/* Afterwards the match has only members, and a source alone is one that needs a replica. */
static void resolve(struct arranger *a, struct match *m)
{
	struct cfs_surveyed *source = m->source, *target = m->target;

	if (is_paired(m))
		return;
	*m = (struct match){ .source = NULL };
	if (is_member(source) && (!*source->name || is_member(target))) {
		const bool names_source = *source->name || !target;

		add_problem(a, names_source ? a->source : a->target, names_source ? source : target,
			    "it is no longer in the directory at one site: see lost+found");
		return;
	}
	if (is_removed(target) && is_primary(source))
		forget(a, a->target,
		       target); /* the removal was one of the changes that a resync gave up */
	else if (is_removed(target))
		follow_removal(a, a->source, source, target);
	else if (is_member(source) && !is_primary(source))
		resolve_alone(a, a->source, source);
	if (is_primary(source))
		m->source = source;
	if (is_removed(source))
		follow_removal(a, a->target, target, source);
	else if (is_member(target))
		resolve_alone(a, a->target, target);
	if (is_member(target))
		free_name(a, target);
}

static bool has_nesting(const struct match *m)
{
	return (m->source && cfs_surveyed_nests(m->source)) ||
	       (m->target && cfs_surveyed_nests(m->target));
}

/* Nesting members go last, because a replica is deleted only after the volumes in it. */
static void resolve_all(struct arranger *a)
{
	const struct cfs_tree_survey *targets = &a->surveys->of[a->target];

	/* A volume that never joined may have the name of one of the primary's files. */
	for (struct cfs_surveyed *row = targets->rows + 1;
	     row < targets->rows + targets->n && !row->item.id; row++)
		if (!row->item.flags && !is_move_copy(row) && !find_namesake(a, a->target, row))
			free_name(a, row);
	for (struct match *m = a->matches; m < a->matches + a->n_matches; m++)
		if (!has_nesting(m))
			resolve(a, m);
	for (struct match *m = a->matches; m < a->matches + a->n_matches; m++)
		if (has_nesting(m))
			resolve(a, m);
	a->result->unfinished |= a->awaits_drop && a->has_dropped;
}

/* ---- pairs ---- */

static void add_pair(const struct arranger *a, const struct cfs_surveyed *source,
		     const struct cfs_tree_item *target)
{
	struct cfs_pair *pair = &a->result->pairs[a->result->n++];

	*pair = (struct cfs_pair){ .id = source->item.id, .path = path_of(a, a->source, source) };
	pair->ends[a->source] = source->item;
	pair->ends[a->target] = *target;
}

/* An earlier attempt may have left the volume. ENOENT: its name is free now. */
static int adopt(struct arranger *a, struct cfs_surveyed *row, struct cfs_task_head head)
{
	int rc;

	head.kind = CFS_TASK_JOIN;
	rc = request(a, a->target, row, head, "");
	if (rc != -ENOTEMPTY)
		return rc;
	rc = set_aside(a, row);
	return rc ? rc : -ENOENT;
}

/* Only a lost site can have made such a volume. */
static bool is_in_removed(const struct arranger *a, const struct cfs_surveyed *source)
{
	for (unsigned left = CFS_AUTO_DEPTH_MAX; left; left--) {
		const struct holder *parent = find_holder(a, a->source, source->parent);

		if (!parent)
			break;
		source = parent->row;
		if (source->item.flags & CFS_TREE_ORPHANED)
			return true;
	}
	return false;
}

static void add_replica(struct arranger *a, const struct cfs_surveyed *source)
{
	struct cfs_surveyed *namesake = find_namesake(a, a->source, source);
	const struct holder *parent = other_parent(a, a->source, source);
	const bool nests = cfs_surveyed_nests(source);
	struct cfs_tree_item replica = { .root = namesake ? namesake->item.root : 0,
					 .role = CFS_MIRROR_REPLICA };
	const struct cfs_task_head head = { .kind = CFS_TASK_CREATE,
					    .id = source->item.id,
					    .flags = CFS_JOIN_REPLICA |
						     (nests ? CFS_JOIN_NESTING : 0) };
	int rc = -ENOENT;

	if (is_in_removed(a, source)) {
		annotate(
			a, a->source, source,
			"it is not mirrored, because its directory was removed: move it elsewhere");
		return;
	}
	if (!parent) { /* that is getting its replica in this pass, or is a problem itself */
		a->awaits_parent = true;
		return;
	}
	if ((namesake && namesake->item.flags & CFS_SURVEY_UNREACHABLE) ||
	    postpones(a, parent->root))
		return;
	if (a->hides[a->target] && source->item.serial)
		rc = -EEXIST; /* its replica may be there, under an earlier name */
	else if (namesake)
		rc = adopt(a, namesake, head);
	if (rc == -EEXIST) {
		cfs_problems_add(&a->result->problems, path_of(a, a->source, source).text,
				 "its replica: %s", in_move);
		return;
	}
	if (rc == -ENOENT) {
		rc = request_value(a, a->target, parent->row, head, source->name, &replica.root);
		touch(a, a->target, parent->root);
	}
	if (rc) {
		fail(a, a->source, source, "create its replica", rc);
		return;
	}
	add_pair(a, source, &replica);
	a->result->unfinished |= nests;
}

/* The volume that a pair's replica is in must be the replica of its primary's. */
static void pair_up(const struct arranger *a, const struct match *m)
{
	const struct holder *parent = other_parent(a, a->source, m->source);

	if (parent && parent->root != m->target->parent)
		add_problem(
			a, a->source, m->source,
			"its replica is in another directory: run claudefs mirror remove --force on both");
	else
		add_pair(a, m->source, &m->target->item);
}

static void arrange(struct arranger *a)
{
	struct cfs_arrangement *result = a->result;

	note_unseen(a, a->source);
	note_unseen(a, a->target);
	match_members(a);
	admit_new(a);
	resolve_all(a);
	follow_names(a, false);
	follow_names(a, true);
	for (const struct match *m = a->matches; m < a->matches + a->n_matches; m++) {
		if (m->target)
			pair_up(a, m);
		else if (m->source)
			add_replica(a, m->source);
	}
	if (a->awaits_parent && !result->unfinished && !result->postponed && !result->problems.n)
		cfs_problems_add(&result->problems, "", "its directory has no replica");
	for (struct cfs_pair *pair = result->pairs; pair < result->pairs + result->n; pair++) {
		const struct holder *replica =
			find_holder(a, a->target, pair->ends[a->target].root);

		pair->touched = replica && replica->touched;
	}
	qsort(result->pairs, result->n, sizeof(*result->pairs), cfs_pair_compare);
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

	CFS_ASSERT(source <= 1);
	*ret = (struct cfs_arrangement){ .pairs = calloc(surveys->of[source].n,
							 sizeof(*ret->pairs)) };
	if (a.matches && ret->pairs && !find_holders(&a, 0) && !find_holders(&a, 1))
		arrange(&a);
	else
		cfs_end_check(top, -ENOMEM, "pair the volumes");
	free(a.holders[0].of);
	free(a.holders[1].of);
	free(a.matches);
	return top->tunnel.state == CFS_TUNNEL_OPEN ? 0 : -ECANCELED;
}
