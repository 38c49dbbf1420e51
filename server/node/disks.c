// SPDX-License-Identifier: MIT
/* disks.c - see disks.h. */
#include "server/node/disks.h"

#include "base/uuid.h"
#include "server/node/drive_health.h"
#include "server/node/node_i.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define ABSENT_NOTES_MAX (CFS_NODE_NOTES_MAX / 2)
#define REFUSE(error, ...) (snprintf(why, len, __VA_ARGS__), (error))
#define for_each_readable(d, disks)                                                              \
	for (const struct cfs_disk *(d) = (disks)->items; (d) < (disks)->items + (disks)->count; \
	     (d)++)                                                                              \
		if (!(d)->error)

void cfs_disks_add(struct cfs_disks *disks, const struct cfs_node_target *target)
{
	struct cfs_disk *d = &disks->items[disks->count++];

	*d = (struct cfs_disk){ .path = target->path, .error = -ENODEV };
	if (target->dev)
		d->error = cfs_store_peek(target->dev, &d->peek, d->why, sizeof(d->why));
}

/* ---- whether they belong together ---- */

static int check_pair(const struct cfs_disk *a, const struct cfs_disk *b, char *why, size_t len)
{
	const uint64_t a_founded = a->peek.label.mark.founded_ns,
		       b_founded = b->peek.label.mark.founded_ns;

	if (memcmp(a->peek.cluster, b->peek.cluster, sizeof(a->peek.cluster)) != 0)
		return REFUSE(-EMEDIUMTYPE,
			      "%s belongs to another cluster than %s: take the wrong one out of "
			      "the configuration, or format it with --cluster and --target-id",
			      b->path, a->path);
	if (a->peek.target_id == b->peek.target_id)
		return REFUSE(-EEXIST,
			      "%s and %s both are target %" PRIu32
			      ": take the copy out of the configuration, or format the new one "
			      "with an unused --target-id",
			      a->path, b->path, a->peek.target_id);
	if (a_founded && b_founded && a_founded != b_founded)
		return REFUSE(-EMEDIUMTYPE,
			      "%s and %s belong to different file systems with the same UUID: "
			      "take the wrong one out of the configuration, or format it",
			      a->path, b->path);
	return 0;
}

static int refuse_blank(const struct cfs_disks *disks, const struct cfs_disk *blank, char *why,
			size_t len)
{
	char uuid[CFS_UUID_TEXT_BYTES];

	for_each_readable(d, disks)
	{
		cfs_uuid_text(uuid, d->peek.cluster);
		return REFUSE(-EMEDIUMTYPE,
			      "%s is not a ClaudeFS target: check the path, or for a new disk run "
			      "'claudefs format --cluster %s --target-id ID %s'",
			      blank->path, uuid, blank->path);
	}
	return REFUSE(-EMEDIUMTYPE,
		      "%s is not a ClaudeFS target: run 'claudefs format %s' to make it one, with "
		      "--cluster and --target-id if it replaces a disk of a cluster",
		      blank->path, blank->path);
}

int cfs_disks_check_readable(const struct cfs_disks *disks, char *why, size_t len)
{
	int rc = 0;

	for (const struct cfs_disk *d = disks->items; d < disks->items + disks->count; d++) {
		if (d->error == -EMEDIUMTYPE)
			return refuse_blank(disks, d, why, len);
		if (d->error)
			rc = REFUSE(d->error, "%s: %s", d->path,
				    d->why[0] ? d->why : strerror(-d->error));
	}
	return rc;
}

static bool has_served(const struct cfs_disks *disks)
{
	for_each_readable(d, disks)
	{
		if (d->peek.opened)
			return true;
	}
	return false;
}

int cfs_disks_check(const struct cfs_disks *disks, char *why, size_t len)
{
	int rc = 0;

	for (const struct cfs_disk *a = disks->items; a < disks->items + disks->count && !rc; a++) {
		/* Before the first start, a blank disk is a mistake and not a failure. */
		if (a->error == -EMEDIUMTYPE && !has_served(disks))
			return refuse_blank(disks, a, why, len);
		if (a->error && (disks->count == 1 || !cfs_target_is_broken(a->error)))
			return REFUSE(a->error, "%s: %s", a->path,
				      a->why[0] ? a->why : strerror(-a->error));
		for (const struct cfs_disk *b = disks->items; b < a && !a->error && !rc; b++)
			rc = b->error ? 0 : check_pair(b, a, why, len);
	}
	return rc;
}

/* ---- the journal ---- */

static bool is_labelled(const struct cfs_disk *d)
{
	return d->peek.label.role >= CFS_LABEL_STORAGE;
}

static bool has_journal(const struct cfs_disk *d)
{
	if (!is_labelled(d))
		return d->peek.has_journal;
	return d->peek.label.role == CFS_LABEL_METADATA &&
	       d->peek.label.journal_target == d->peek.target_id;
}

static bool is_listed(const struct cfs_disk *d, const struct cfs_node_params *p)
{
	for (unsigned i = 0; i < p->n_members; i++)
		if (p->members[i].id == (uint64_t)d->peek.target_id + 1 &&
		    !strcmp(p->members[i].address, p->advertise ? p->advertise : p->listen))
			return true;
	return false;
}

/* Of disks without labels: the one that the configuration names, or else the lowest id. */
static const struct cfs_disk *prefer(const struct cfs_disk *a, const struct cfs_disk *b,
				     const struct cfs_node_params *p)
{
	if (!a || is_listed(a, p) != is_listed(b, p))
		return a && is_listed(a, p) ? a : b;
	return a->peek.target_id < b->peek.target_id ? a : b;
}

static const struct cfs_disk *with_id(const struct cfs_disks *disks, uint32_t id)
{
	for_each_readable(d, disks)
	{
		if (d->peek.target_id == id)
			return d;
	}
	return NULL;
}

static const char *unreadable_path(const struct cfs_disks *disks)
{
	for (unsigned i = 0; i < disks->count; i++)
		if (disks->items[i].error)
			return disks->items[i].path;
	return NULL;
}

/* No disk has a journal. Whether one may be founded is for lineage.h to say. */
static int place_journal(const struct cfs_disks *disks, const struct cfs_node_params *p, char *why,
			 size_t len)
{
	const char *unreadable = unreadable_path(disks);
	const struct cfs_disk *unused = NULL, *witness = NULL;
	char id[32] = "its target id";

	for_each_readable(d, disks)
	{
		const struct cfs_disk *named = with_id(disks, d->peek.label.journal_target);

		if (d->peek.label.role == CFS_LABEL_METADATA && named && !is_labelled(named))
			return (int)(named - disks->items);
		if (d->peek.label.role == CFS_LABEL_METADATA)
			witness = d;
		else if (!is_labelled(d) || d->peek.has_journal)
			unused = prefer(unused, d, p);
	}
	if (unused && !witness && !unreadable)
		return (int)(unused - disks->items);
	if (unused && is_listed(unused, p))
		return (int)(unused - disks->items);
	if (witness)
		snprintf(id, sizeof(id), "--target-id %" PRIu32,
			 witness->peek.label.journal_target);
	if (unreadable)
		return REFUSE(-ENODEV,
			      "there is no start without the target that has the journal, and %s "
			      "is missing or unreadable: put it back or, in a cluster, format a "
			      "replacement with %s",
			      unreadable, id);
	if (witness)
		return REFUSE(-ENODEV,
			      "target %" PRIu32
			      " has the journal that %s belongs to, and is not in "
			      "the configuration: put it back or, in a cluster, format a "
			      "replacement with %s",
			      witness->peek.label.journal_target, witness->path, id);
	return REFUSE(-EINVAL, "%s belongs to a storage node: set role = storage, or format it",
		      disks->items[0].path);
}

int cfs_disks_find_journal(const struct cfs_disks *disks, const struct cfs_node_params *p,
			   char *why, size_t len)
{
	const struct cfs_disk *found = NULL;

	for_each_readable(d, disks)
	{
		if (!has_journal(d))
			continue;
		if (found && (is_labelled(found) || is_labelled(d)))
			return REFUSE(-EEXIST,
				      "%s and %s both have a journal: take the other server's disk "
				      "out of the configuration",
				      found->path, d->path);
		found = prefer(found, d, p);
	}
	return found ? (int)(found - disks->items) : place_journal(disks, p, why, len);
}

static int check_storage(const struct cfs_disks *disks, char *why, size_t len)
{
	for_each_readable(d, disks)
	{
		if (is_labelled(d) && has_journal(d))
			return REFUSE(-EINVAL,
				      "%s has the journal of metadata server %" PRIu32
				      ", but this node has role = storage: correct the "
				      "configuration, or format the disk",
				      d->path, d->peek.target_id);
	}
	return 0;
}

/* ---- the node ---- */

static void add_disk(void *disks, const struct cfs_node_target *target)
{
	cfs_disks_add(disks, target);
}

int cfs_disks_open(struct cfs_node *n)
{
	struct cfs_disks disks = { .count = 0 };
	int rc;

	cfs_service_visit_devices(n->host.service, add_disk, &disks);
	rc = cfs_disks_check(&disks, n->host.why, sizeof(n->host.why));
	if (rc)
		return rc;
	rc = n->host.p.storage ?
		     check_storage(&disks, n->host.why, sizeof(n->host.why)) :
		     cfs_disks_find_journal(&disks, &n->host.p, n->host.why, sizeof(n->host.why));
	if (rc < 0)
		return rc;
	for_each_readable(d, &disks) cfs_lineage_note_disk(&n->cluster, d->path, &d->peek);
	return cfs_service_open(n->host.service, n->host.p.storage ? NULL : &n->host.p.targets[rc],
				n->host.why, sizeof(n->host.why));
}

static void note_absent(const struct cfs_service *service, struct cfs_notes *notes)
{
	const char *path;

	for (unsigned i = 0; i < ABSENT_NOTES_MAX && (path = cfs_service_absent(service, i)); i++) {
		const struct cfs_drive_facts facts = cfs_service_drive_facts(service, path);

		cfs_notes_add(
			notes, CFS_NOTE_DEGRADED,
			"%s%s is missing or unreadable%s: put it back, replace it, or take it "
			"out of the configuration",
			cfs_service_absent(service, ABSENT_NOTES_MAX) ? "among other targets, " :
									"target ",
			path, cfs_serial_remark(&facts).text);
	}
}

void cfs_disks_notes(struct cfs_node *n, struct cfs_notes *notes)
{
	note_absent(n->host.service, notes);
	for (unsigned i = 0; i < cfs_service_n_targets(n->host.service); i++) {
		struct cfs_target_status t;

		cfs_service_status(n->host.service, i, &t);
		if (t.write_error && !t.dev_stat.gone)
			cfs_notes_add(
				notes, CFS_NOTE_DEGRADED,
				"target %" PRIu32
				" cannot be written (%s): replace %s%s, or repair it and restart this server",
				t.id, strerror(-t.write_error), t.path,
				cfs_serial_remark(&t.facts).text);
		if (t.dev_stat.gone && t.facts.serial[0])
			cfs_notes_add(notes, CFS_NOTE_DEGRADED,
				      "the drive of target %" PRIu32
				      " is gone: put %s%s back, or replace it",
				      t.id, t.path, cfs_serial_remark(&t.facts).text);
		cfs_drive_health_note(&t, notes);
		if (t.verifying)
			cfs_notes_add(notes, CFS_NOTE_UNKNOWN,
				      "target %" PRIu32
				      " is verifying replicas that may be corrupt",
				      t.id);
	}
}
