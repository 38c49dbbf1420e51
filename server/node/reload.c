// SPDX-License-Identifier: MIT
/* reload.c - see reload.h. */
#include "server/node/reload.h"

#include "base/escape.h"
#include "crypt/luks.h"
#include "server/config/config_list.h"
#include "server/node/drive_probe.h"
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
#define STEP_NS (10 * CFS_NSEC_PER_MSEC)
/* `claudefs target` repeats its request every 200 ms, for 30 s. */
#define PEEK_NS (3 * CFS_NSEC_PER_SEC)
#define OPEN_NS (15 * CFS_NSEC_PER_SEC)
#define REPLY_NS (5 * CFS_NSEC_PER_SEC)

enum slot_phase { SLOT_NEW, SLOT_PEEKING, SLOT_OPENING, SLOT_LOADING, SLOT_DONE };

/* The work on one [target.N] section. */
struct slot {
	unsigned number;
	enum slot_phase phase;
	struct cfs_drive_probe *probe;
	uint64_t deadline_ns; /* of the probe */
	struct cfs_opening *opening;
	struct cfs_node_target target;
	char *path; /* of that target, until it is attached */
	const char *replaced;
	bool tried, attached;
	char why[WHY_BYTES];
};

struct cfs_reload_pass {
	struct cfs_reload *reload;
	struct cfs_config file;
	struct stat file_stat;
	struct cfs_timer timer;
	struct slot slot;
	json_t *rows, *reply;
	bool ended;
};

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
	struct cfs_opening *opening = cfs_service_deferred(r->node->host.service, t->path);

	if (opening)
		cfs_opening_abandon(opening);
	else if (result == CFS_DETACH_ABSENT)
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

static struct cfs_clock *clock_of(const struct cfs_reload *r)
{
	return r->node->host.p.clock;
}

static const char *listed_path(const struct cfs_reload *r)
{
	return r->pass->file.targets[r->pass->slot.number];
}

static bool is_open(const struct cfs_reload *r, int at, struct cfs_target_status *ret_status)
{
	return at >= 0 && cfs_node_disk_status(r->node, r->targets[at].path, ret_status);
}

static enum slot_phase fail_slot(struct slot *s, const char *why)
{
	snprintf(s->why, sizeof(s->why), "%s", why);
	return SLOT_DONE;
}

static enum slot_phase begin_opening(struct cfs_reload *r, struct slot *s)
{
	const unsigned reactor = choose_reactor(r);
	struct cfs_loop *loop = reactor ? cfs_data_threads_loop(r->threads, reactor) : r->loop;

	s->tried = true;
	s->path = strdup(listed_path(r));
	s->target = (struct cfs_node_target){ .path = s->path, .reactor = reactor };
	cfs_drive_probe_put(s->probe);
	s->probe = cfs_drive_probe_open(loop, listed_path(r), r->pass->file.poll[s->number]);
	s->deadline_ns = cfs_clock_boot_ns(clock_of(r)) + OPEN_NS;
	return s->path && s->probe ? SLOT_OPENING : fail_slot(s, "out of memory");
}

static enum slot_phase begin_slot(struct cfs_reload *r, struct slot *s)
{
	const int at = find_loaded(r, listed_path(r));
	struct cfs_target_status status;

	if (at < 0)
		return begin_opening(r, s);
	if (is_open(r, at, &status) && !status.write_error && !status.dev_stat.gone)
		return SLOT_DONE;
	/* Another disk may have taken the name of one that has failed. */
	s->probe = cfs_drive_probe_start(CFS_PROBE_LABEL, listed_path(r), NULL);
	s->deadline_ns = cfs_clock_boot_ns(clock_of(r)) + PEEK_NS;
	return s->probe ? SLOT_PEEKING : fail_slot(s, "out of memory");
}

static enum slot_phase open_if_unused(struct cfs_reload *r, struct slot *s)
{
	const struct cfs_probed_drive *found = cfs_drive_probe_result(s->probe);
	const int at = find_loaded(r, listed_path(r));
	struct cfs_target_status status;

	if (!found || found->peek_error || found->peek.opened)
		return fail_slot(s, "it is missing or unreadable");
	if (at >= 0 && !is_open(r, at, &status))
		detach(r, (unsigned)at);
	return begin_opening(r, s);
}

/* An open target with the same path may only be replaced by another disk with its id. */
static enum slot_phase begin_loading(struct cfs_reload *r, struct slot *s)
{
	const struct cfs_probed_drive *found = cfs_drive_probe_result(s->probe);
	const char *spare[CFS_NODE_TARGETS_MAX] = { NULL };
	const int same_path = find_loaded(r, listed_path(r));
	const bool may_add = *r->n_targets < CFS_NODE_TARGETS_MAX && same_path < 0;
	int rc;

	if (!found || found->peek_error)
		return fail_slot(s, found ? found->why : "it does not answer");
	if (r->config->luks_required && !found->facts.on_luks)
		return fail_slot(s, "it " CFS_TEXT_NOT_ON_LUKS);
	for (unsigned i = 0; i < *r->n_targets; i++)
		if ((int)i == same_path || !lists(&r->pass->file, r->targets[i].path))
			spare[i] = r->targets[i].path;
	if (cfs_node_admit_disk(r->node, &found->peek, spare, may_add, s->why, sizeof(s->why),
				&s->replaced))
		return SLOT_DONE;
	rc = cfs_drive_probe_take(s->probe, r->node->host.service, &s->target);
	if (rc)
		return fail_slot(s, strerror(-rc));
	s->opening = cfs_opening_begin(r->node->host.service, &s->target, true);
	return s->opening ? SLOT_LOADING : fail_slot(s, "out of memory");
}

static enum slot_phase attach(struct cfs_reload *r, struct slot *s)
{
	if (!cfs_opening_is_ready(s->opening))
		return fail_slot(s, "it does not answer");
	s->attached = !cfs_service_attach_opening(r->node->host.service, s->opening, s->why,
						  sizeof(s->why));
	s->opening = NULL;
	if (s->attached && s->replaced)
		forget(r, (unsigned)find_loaded(r, s->replaced));
	if (s->attached)
		remember(r, &s->target, s->path, r->pass->file.poll[s->number]);
	return SLOT_DONE;
}

static bool waits_for_drive(const struct cfs_reload *r, const struct slot *s)
{
	if (s->opening)
		return !cfs_opening_is_ready(s->opening) && !cfs_opening_is_stalled(s->opening);
	return s->probe && !cfs_drive_probe_result(s->probe) &&
	       cfs_clock_boot_ns(clock_of(r)) < s->deadline_ns;
}

static json_t *describe_slot(const struct cfs_reload *r, const struct slot *s)
{
	json_t *row = json_pack("{s:i}", "section", (int)s->number);
	struct cfs_target_status status;
	char text[2 * WHY_BYTES];

	if (s->tried)
		json_object_set_new(row, "attached", json_boolean(s->attached));
	json_object_set_new(row, "path", json_string(listed_path(r)));
	if (is_open(r, find_loaded(r, listed_path(r)), &status))
		json_object_set_new(row, "id", json_integer(status.id));
	else
		json_object_set_new(row, "error",
				    json_string(cfs_escape(s->why, text, sizeof(text))));
	return row;
}

/* False while it waits for the drive. */
static bool follow_slot(struct cfs_reload *r, struct slot *s)
{
	static enum slot_phase (*const steps[])(struct cfs_reload *, struct slot *) = {
		[SLOT_NEW] = begin_slot,
		[SLOT_PEEKING] = open_if_unused,
		[SLOT_OPENING] = begin_loading,
		[SLOT_LOADING] = attach,
	};

	for (; s->phase != SLOT_DONE; s->phase = steps[s->phase](r, s))
		if (waits_for_drive(r, s))
			return false;
	json_array_append_new(r->pass->rows, describe_slot(r, s));
	return true;
}

static void leave_slot(struct cfs_reload *r, struct slot *s)
{
	cfs_drive_probe_put(s->probe);
	if (s->opening) {
		cfs_opening_abandon(s->opening);
		r->old_paths[r->n_old_paths++] = s->path;
	} else if (!s->attached) {
		if (s->target.dev)
			cfs_node_run(r->node, s->target.reactor, close_device, s->target.dev);
		free(s->path);
	}
	*s = (struct slot){ .number = s->number + 1 };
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

void cfs_reload_cancel(struct cfs_reload *r)
{
	struct cfs_reload_pass *pass = r->pass;

	if (!pass)
		return;
	cfs_timer_cancel(clock_of(r), &pass->timer);
	leave_slot(r, &pass->slot);
	json_decref(pass->rows);
	json_decref(pass->reply);
	cfs_config_free(&pass->file);
	free(pass);
	r->pass = NULL;
}

static void follow(struct cfs_reload *r)
{
	const uint64_t now_ns = cfs_clock_boot_ns(clock_of(r));
	struct cfs_reload_pass *pass = r->pass;
	const struct stat *st = &pass->file_stat;
	unsigned unlisted;

	for (; pass->slot.number < CFS_NODE_TARGETS_MAX; leave_slot(r, &pass->slot))
		if (listed_path(r) && !follow_slot(r, &pass->slot)) {
			cfs_timer_set(clock_of(r), &pass->timer, now_ns + STEP_NS);
			return;
		}
	unlisted = detach_unlisted(r, &pass->file);
	pass->reply =
		json_pack("{s:I, s:I, s:O, s:i, s:i}", "config_device", (json_int_t)st->st_dev,
			  "config_inode", (json_int_t)st->st_ino, "targets", pass->rows, "unlisted",
			  (int)unlisted, "closing", (int)cfs_node_disks_closing(r->node));
	pass->ended = true;
	cfs_timer_set(clock_of(r), &pass->timer, now_ns + REPLY_NS);
	r->changing(r->arg, false);
}

static void on_timer(struct cfs_timer *timer)
{
	const struct cfs_reload_pass *pass = cfs_container_of(timer, struct cfs_reload_pass, timer);

	if (pass->ended)
		cfs_reload_cancel(pass->reload);
	else
		follow(pass->reload);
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

static bool begin_pass(struct cfs_reload *r, char *why, size_t len)
{
	struct cfs_reload_pass *pass = calloc(1, sizeof(*pass));

	if (!pass)
		return false;
	r->pass = pass;
	pass->reload = r;
	pass->timer.fn = on_timer;
	pass->rows = json_array();
	if (cfs_config_init(&pass->file) || cfs_config_read(&pass->file, r->file, why, len))
		return false;
	if (!pass->file.n_targets) {
		snprintf(why, len, "%s has no target", r->file);
		return false;
	}
	if (stat(r->file, &pass->file_stat) || prepare(r, &pass->file))
		return false;
	r->changing(r->arg, true);
	detach_unlisted(r, &pass->file);
	follow(r);
	return true;
}

static bool file_has_changed(const struct cfs_reload *r)
{
	const struct stat *was = &r->pass->file_stat;
	struct stat is;

	return stat(r->file, &is) || is.st_ino != was->st_ino ||
	       is.st_ctim.tv_sec != was->st_ctim.tv_sec ||
	       is.st_ctim.tv_nsec != was->st_ctim.tv_nsec;
}

json_t *cfs_reload_targets(struct cfs_reload *r, char *why, size_t len)
{
	char detail[PATH_MAX + WHY_BYTES] = "out of memory";
	json_t *reply = NULL;

	if (!r->file || r->config->targets_set) {
		snprintf(why, len,
			 "the server was started with --target, so its disks cannot change");
		return NULL;
	}
	if (r->pass && r->pass->ended && file_has_changed(r))
		cfs_reload_cancel(r);
	if (r->pass || begin_pass(r, detail, sizeof(detail))) {
		if (!r->pass->ended)
			return NULL;
		reply = json_incref(r->pass->reply);
	}
	if (!reply) {
		cfs_err("the targets are not reloaded: %s", detail);
		snprintf(why, len, "the server cannot use its configuration file: see its log");
	}
	cfs_reload_cancel(r);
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
