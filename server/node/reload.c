// SPDX-License-Identifier: MIT
/* reload.c - see reload.h. */
#include "server/node/reload.h"

#include "base/escape.h"
#include "server/config/config_list.h"
#include "server/node/node_i.h"
#include "server/node/online_disks.h"

#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define WHY_BYTES 256u

static int make_absolute(const struct cfs_reload *r, char **path)
{
	char *full;

	if (!*path || (*path)[0] == '/' || !strncmp(*path, "nvme:", strlen("nvme:")))
		return 0;
	if (!r->cwd)
		return -ENOENT;
	if (asprintf(&full, "%s/%s", r->cwd, *path) < 0)
		return -ENOMEM;
	free(*path);
	*path = full;
	return 0;
}

int cfs_reload_init(struct cfs_reload *r, struct cfs_config *config, json_t *started)
{
	*r = (struct cfs_reload){ .config = config, .started = started };
	if (!config->file)
		return 0;
	r->cwd = getcwd(NULL, 0);
	r->file = strdup(config->file);
	return r->file ? make_absolute(r, &r->file) : -ENOMEM;
}

void cfs_reload_free(struct cfs_reload *r)
{
	while (r->n_old_paths)
		free(r->old_paths[--r->n_old_paths]);
	free((void *)r->old_paths);
	free(r->file);
	free(r->cwd);
}

/* ---- the server's list of targets ---- */

static int find_loaded(const struct cfs_reload *r, const char *path)
{
	for (unsigned i = 0; i < *r->n_targets; i++)
		if (!strcmp(r->targets[i].path, path))
			return (int)i;
	return -1;
}

static void forget(struct cfs_reload *r, unsigned index)
{
	struct cfs_config *c = r->config;

	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++)
		if (c->targets[i] == r->targets[index].path) {
			r->old_paths[r->n_old_paths++] = c->targets[i];
			c->targets[i] = NULL;
			c->poll[i] = 0;
			c->n_targets--;
		}
	for ((*r->n_targets)--; index < *r->n_targets; index++) {
		r->targets[index] = r->targets[index + 1];
		r->dev_flags[index] = r->dev_flags[index + 1];
	}
	r->targets[index] = (struct cfs_node_target){ .dev = NULL };
}

/* Takes @path, which is that of @target. */
static void remember(struct cfs_reload *r, const struct cfs_node_target *target, char *path,
		     uint32_t flags)
{
	struct cfs_config *c = r->config;
	unsigned slot = 0;

	CFS_ASSERT(*r->n_targets < CFS_NODE_TARGETS_MAX);
	while (c->targets[slot])
		slot++;
	c->targets[slot] = path;
	c->poll[slot] = flags;
	c->n_targets++;
	r->dev_flags[*r->n_targets] = flags;
	r->targets[(*r->n_targets)++] = *target;
}

/* ---- devices, each on the thread of its reactor ---- */

struct opening {
	struct cfs_loop *loop;
	struct cfs_node_target target;
	uint32_t flags;
	int rc;
};

static void open_device(void *arg)
{
	struct opening *o = arg;

	o->rc = cfs_dev_open(o->loop, o->target.path, o->flags, &o->target.dev);
}

static void close_device(void *dev)
{
	cfs_dev_close(dev);
}

/* The data reactor with the fewest targets, if there is one. */
static unsigned choose_reactor(const struct cfs_reload *r)
{
	const struct cfs_reactor_seams *seams;
	const unsigned count = cfs_data_threads_seams(r->threads, &seams);
	unsigned load[1 + CFS_DATA_REACTORS_MAX] = { 0 }, best = count;

	for (unsigned i = 0; i < *r->n_targets; i++)
		load[r->targets[i].reactor]++;
	for (unsigned i = count; i > 0; i--)
		if (load[i] <= load[best])
			best = i;
	return best;
}

static void detach(struct cfs_reload *r, unsigned index)
{
	const struct cfs_node_target *t = &r->targets[index];
	const enum cfs_detach_result result = cfs_node_detach_disk(r->node, t->path);

	if (result == CFS_DETACH_ABSENT)
		cfs_node_run(r->node, t->reactor, close_device, t->dev);
	if (result != CFS_DETACH_REFUSED)
		forget(r, index);
}

/* ---- following the file ---- */

static bool lists(const struct cfs_config *file, const char *path)
{
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++)
		if (file->targets[i] && !strcmp(file->targets[i], path))
			return true;
	return false;
}

/* The open target at @path may only be replaced by another disk with its id. */
static int use_device(struct cfs_reload *r, const struct cfs_config *file, struct opening *o,
		      char why[WHY_BYTES])
{
	const char *spare[CFS_NODE_TARGETS_MAX] = { NULL }, *replaced = NULL;
	const int same_path = find_loaded(r, o->target.path);
	int rc;

	for (unsigned i = 0; i < *r->n_targets; i++)
		if ((int)i == same_path || !lists(file, r->targets[i].path))
			spare[i] = r->targets[i].path;
	rc = cfs_node_attach_disk(r->node, &o->target, spare,
				  *r->n_targets < CFS_NODE_TARGETS_MAX && same_path < 0, why,
				  WHY_BYTES, &replaced);
	if (rc) {
		cfs_node_run(r->node, o->target.reactor, close_device, o->target.dev);
		return rc;
	}
	if (replaced)
		forget(r, (unsigned)find_loaded(r, replaced));
	return 0;
}

static int attach(struct cfs_reload *r, const struct cfs_config *file, unsigned slot,
		  char why[WHY_BYTES])
{
	const unsigned reactor = choose_reactor(r);
	char *path = strdup(file->targets[slot]);
	struct opening o = { .loop = reactor ? cfs_data_threads_loop(r->threads, reactor) : r->loop,
			     .target = { .path = path, .reactor = reactor },
			     .flags = file->poll[slot],
			     .rc = -ENOMEM };

	if (path)
		cfs_node_run(r->node, reactor, open_device, &o);
	if (o.rc)
		snprintf(why, WHY_BYTES, "%s", strerror(-o.rc));
	else
		o.rc = use_device(r, file, &o, why);
	if (o.rc)
		free(path);
	else
		remember(r, &o.target, path, o.flags);
	return o.rc;
}

static bool is_unused_target(const char *path)
{
	struct cfs_store_peek peek;

	return !cfs_store_peek_at(path, &peek) && !peek.opened;
}

static json_t *follow_slot(struct cfs_reload *r, const struct cfs_config *file, unsigned slot)
{
	const char *path = file->targets[slot];
	json_t *row = json_pack("{s:i}", "section", (int)slot);
	char why[WHY_BYTES] = "it is missing or unreadable", text[2 * WHY_BYTES];
	struct cfs_target_status status;
	int at = find_loaded(r, path);
	const bool open = at >= 0 && cfs_node_disk_status(r->node, r->targets[at].path, &status);
	const bool sound = open && !status.write_error && !status.dev_stat.gone;

	/* Another disk may have taken the name of one that has failed. */
	if (at < 0 || (!sound && is_unused_target(path))) {
		if (at >= 0 && !open)
			detach(r, (unsigned)at);
		json_object_set_new(row, "attached", json_boolean(!attach(r, file, slot, why)));
		at = find_loaded(r, path);
	}
	json_object_set_new(row, "path", json_string(path));
	if (at >= 0 && cfs_node_disk_status(r->node, r->targets[at].path, &status))
		json_object_set_new(row, "id", json_integer(status.id));
	else
		json_object_set_new(row, "error", json_string(cfs_escape(why, text, sizeof(text))));
	return row;
}

static unsigned detach_unlisted(struct cfs_reload *r, const struct cfs_config *file)
{
	unsigned left = 0;

	for (unsigned i = *r->n_targets; i-- > 0;)
		if (!lists(file, r->targets[i].path))
			detach(r, i);
	for (unsigned i = 0; i < *r->n_targets; i++)
		left += !lists(file, r->targets[i].path);
	return left;
}

static json_t *follow(struct cfs_reload *r, const struct cfs_config *file, const struct stat *st)
{
	json_t *rows = json_array();
	unsigned unlisted;

	detach_unlisted(r, file);
	for (unsigned slot = 0; slot < CFS_NODE_TARGETS_MAX; slot++)
		if (file->targets[slot])
			json_array_append_new(rows, follow_slot(r, file, slot));
	unlisted = detach_unlisted(r, file);
	return json_pack("{s:I, s:I, s:o, s:i, s:i}", "config_device", (json_int_t)st->st_dev,
			 "config_inode", (json_int_t)st->st_ino, "targets", rows, "unlisted",
			 (int)unlisted, "closing", (int)cfs_node_disks_closing(r->node));
}

/* One reload forgets each old target once at most, and each new one. */
static int prepare(struct cfs_reload *r, struct cfs_config *file)
{
	char **paths = (char **)reallocarray(
		(void *)r->old_paths, r->n_old_paths + 2ul * CFS_NODE_TARGETS_MAX, sizeof(*paths));
	int rc = paths ? 0 : -ENOMEM;

	if (paths)
		r->old_paths = paths;
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX && !rc; i++)
		rc = make_absolute(r, &file->targets[i]);
	return rc;
}

json_t *cfs_reload_targets(struct cfs_reload *r, char *why, size_t len)
{
	char detail[PATH_MAX + WHY_BYTES] = "out of memory";
	struct cfs_config file;
	json_t *reply = NULL;
	struct stat st;

	if (!r->file || r->config->targets_set) {
		snprintf(why, len,
			 "the server was started with --target, so its disks cannot change");
		return NULL;
	}
	if (!cfs_config_init(&file) && !cfs_config_read(&file, r->file, detail, sizeof(detail))) {
		if (!file.n_targets)
			snprintf(detail, sizeof(detail), "%s has no target", r->file);
		else if (!stat(r->file, &st) && !prepare(r, &file))
			reply = follow(r, &file, &st);
	}
	if (!reply) {
		cfs_err("the targets are not reloaded: %s", detail);
		snprintf(why, len, "the server cannot use its configuration file: see its log");
	}
	cfs_config_free(&file);
	return reply;
}

/* ---- the other keys ---- */

static void report_unapplied(struct cfs_node *node, const char *section, const char *key,
			     const char *remedy)
{
	cfs_warn("reload: [%s] %s has changed, and is not applied: %s", section, key, remedy);
	if (node)
		cfs_event(cfs_events_source(&node->cluster), CFS_EVENT_COMMAND,
			  "reload: [%s] %s is not applied: %s", section, key, remedy);
}

/* With @only_lost, those that @other lacks altogether. */
static void report_keys(struct cfs_node *node, json_t *list, const json_t *other, bool only_lost)
{
	const char *name, *key;
	json_t *section, *value;

	json_object_foreach(list, name, section)
	{
		json_object_foreach(section, key, value)
		{
			const json_t *was = json_object_get(json_object_get(other, name), key);
			const bool founding = !strcmp(key, "members") || !strcmp(key, "copies");

			if (!strncmp(name, "target.", strlen("target.")) ||
			    !strcmp(key, "background_rate") || !strcmp(key, "drive_rate"))
				continue;
			if (was ? !only_lost && !json_equal(value, was) : !json_is_null(value))
				report_unapplied(
					node, name, key,
					founding ? "use claudefs node, or claudefs member copies" :
						   "restart the server");
		}
	}
}

/* `claudefs target` changes these while the server runs, so the comparison is with those in use. */
static void report_targets(const struct cfs_reload *r, struct cfs_node *node,
			   struct cfs_config *file)
{
	const struct cfs_config *c = r->config;

	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		unsigned k = 0;
		char name[24];

		if (!file->targets[i] || make_absolute(r, &file->targets[i]))
			continue;
		while (k < CFS_NODE_TARGETS_MAX &&
		       (!c->targets[k] || strcmp(c->targets[k], file->targets[i]) != 0))
			k++;
		snprintf(name, sizeof(name), "target.%u", i);
		if (k == CFS_NODE_TARGETS_MAX)
			report_unapplied(node, name, "path",
					 "use claudefs target add, or restart the server");
		else if (c->poll[k] != file->poll[i])
			report_unapplied(node, name, "poll", "restart the server");
	}
	for (unsigned k = 0; k < CFS_NODE_TARGETS_MAX; k++)
		if (c->targets[k] && !lists(file, c->targets[k]))
			cfs_warn(
				"reload: the path %s is no longer listed, and stays in use: see claudefs target remove",
				c->targets[k]);
}

void cfs_reload_config(struct cfs_reload *r, struct cfs_node *node)
{
	char why[PATH_MAX + WHY_BYTES] = "out of memory";
	struct cfs_config file, *c = r->config;
	json_auto_t *list = NULL;

	if (!r->file)
		return;
	if (cfs_config_init(&file) || cfs_config_read(&file, r->file, why, sizeof(why))) {
		cfs_err("the rates are not reloaded: %s", why);
		cfs_config_free(&file);
		return;
	}
	if (cfs_config_has_empty_target(&file, why, sizeof(why)))
		cfs_warn("reload: %s", why);
	if (file.background_rate != c->background_rate || file.drive_rate != c->drive_rate) {
		c->background_rate = file.background_rate;
		c->drive_rate = file.drive_rate;
		if (node)
			cfs_tasks_set_rates(&node->tasks, c->background_rate, c->drive_rate);
		cfs_info("background_rate and drive_rate have been reloaded");
	}
	list = cfs_config_list(&file);
	if (r->started) {
		report_keys(node, list, r->started, false);
		report_keys(node, r->started, list, true);
	}
	if (!c->targets_set)
		report_targets(r, node, &file);
	cfs_config_free(&file);
}
