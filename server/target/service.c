// SPDX-License-Identifier: MIT
/* service.c - the target service's reactors and life cycle; see service.h. */
#include "server/target/service_i.h"

#include "base/log.h"
#include "server/store/reader.h"
#include "server/store/remote.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ROOM_POLL_NS (250 * CFS_NSEC_PER_MSEC)
#define READER_CACHE_MIN (64 * CFS_MIB) /* less would leave a client one large buffer */
#define NEARLY_FULL_PART 16u

/* ---- reactors ---- */

struct cfs_clock *cfs_reactor_clock(const struct cfs_reactor *r)
{
	return r->clock;
}

struct cfs_peers *cfs_reactor_peers(const struct cfs_reactor *r)
{
	return r->peers;
}

struct cfs_peers *cfs_reactor_relay_peers(const struct cfs_reactor *r, enum cfs_relay_hop hop)
{
	return r->relay_peers[hop];
}

struct cfs_reactor *cfs_service_main(struct cfs_service *s)
{
	return s->reactors;
}

struct cfs_reactor *cfs_service_bulk(struct cfs_service *s)
{
	return &s->reactors[s->p.n_data];
}

struct cfs_reactor *cfs_service_next_worker(struct cfs_service *s)
{
	return s->p.n_data ? &s->reactors[1 + s->next_reactor++ % s->p.n_data] : s->reactors;
}

struct cfs_reactor *cfs_target_worker(const struct cfs_local_target *t)
{
	return cfs_reactor_is_main(t->home) ? cfs_service_bulk(t->service) : t->home;
}

struct cfs_local_target *cfs_reactor_target(const struct cfs_reactor *r, uint32_t id)
{
	for (unsigned i = 0; i < r->n_targets; i++)
		if (r->targets[i]->id == id)
			return r->targets[i];
	return NULL;
}

void cfs_service_set_map(struct cfs_service *s, struct cfs_map *map)
{
	pthread_mutex_lock(&s->map_lock);
	cfs_map_put(s->map);
	s->map = cfs_map_get(map);
	atomic_store(&s->epoch, map->epoch);
	pthread_mutex_unlock(&s->map_lock);
}

void cfs_service_set_label(struct cfs_service *s, const struct cfs_node_label *label)
{
	pthread_mutex_lock(&s->map_lock);
	s->label = *label;
	pthread_mutex_unlock(&s->map_lock);
}

struct cfs_node_label cfs_service_label(struct cfs_service *s)
{
	struct cfs_node_label label;

	pthread_mutex_lock(&s->map_lock);
	label = s->label;
	pthread_mutex_unlock(&s->map_lock);
	return label;
}

struct cfs_map *cfs_reactor_map(struct cfs_reactor *r)
{
	struct cfs_service *s = r->service;

	if (atomic_load(&s->epoch) != (r->map ? r->map->epoch : 0)) {
		cfs_map_put(r->map);
		pthread_mutex_lock(&s->map_lock);
		r->map = cfs_map_get(s->map);
		pthread_mutex_unlock(&s->map_lock);
	}
	return r->map;
}

void *cfs_job_new(struct cfs_reactor *r, size_t size, void (*release)(struct cfs_job *job))
{
	struct cfs_job *job = calloc(1, size);

	if (job) {
		job->reactor = r;
		job->release = release;
		cfs_list_add_tail(&r->jobs, &job->link);
	}
	return job;
}

void cfs_job_free(struct cfs_job *job)
{
	cfs_list_del(&job->link);
	if (job->release)
		job->release(job);
	free(job);
}

/* A step of starting or stopping, which the main reactor waits for. */
struct step {
	void (*fn)(struct step *step);
	struct cfs_reactor *reactor;
	const char *busy;
};

static void run_step(void *arg)
{
	struct step *step = arg;

	step->fn(step);
}

static void run_on(struct cfs_reactor *r, struct step *step)
{
	step->reactor = r;
	cfs_remote_run(&(struct cfs_remote){ r->service->reactors->clock, r->clock }, run_step,
		       step);
}

/* Runs @fn on the data reactors and then on the main one, or until it finds one busy. */
static const char *run_everywhere(struct cfs_service *s, void (*fn)(struct step *step))
{
	struct step step = { .fn = fn };

	for (unsigned i = s->n_reactors; i-- > 0 && !step.busy;)
		run_on(&s->reactors[i], &step);
	return step.busy;
}

struct call {
	struct step step;
	void (*fn)(void *arg);
	void *arg;
};

static void run_call(struct step *step)
{
	const struct call *call = cfs_container_of(step, struct call, step);

	call->fn(call->arg);
}

void cfs_reactor_run(struct cfs_reactor *r, void (*fn)(void *arg), void *arg)
{
	struct call call = { .step.fn = run_call, .fn = fn, .arg = arg };

	run_on(r, &call.step);
}

void cfs_service_run(struct cfs_service *s, unsigned reactor, void (*fn)(void *arg), void *arg)
{
	cfs_reactor_run(&s->reactors[reactor], fn, arg);
}

/* ---- starting ---- */

bool cfs_reactor_init(struct cfs_reactor *r, struct cfs_service *s,
		      const struct cfs_reactor_seams *seams)
{
	r->service = s;
	r->clock = seams->clock;
	r->net = seams->net;
	cfs_list_init(&r->jobs);
	cfs_list_init(&r->conns);
	r->opstat = cfs_server_opstat_new();
	return r->opstat;
}

struct cfs_service *cfs_service_new(const struct cfs_service_params *p)
{
	struct cfs_service *s = calloc(1, sizeof(*s));

	if (!s)
		return NULL;
	CFS_ASSERT(p->n_data <= CFS_DATA_REACTORS_MAX && p->n_targets <= CFS_NODE_TARGETS_MAX);
	s->p = *p;
	cfs_list_init(&s->openings);
	pthread_mutex_init(&s->map_lock, NULL);
	cfs_link_table_init(&s->links);
	s->heat = cfs_heat_new();
	while (s->n_reactors <= p->n_data) {
		const struct cfs_reactor_seams *seams =
			s->n_reactors ? &p->data[s->n_reactors - 1] : &p->main;

		if (!cfs_reactor_init(&s->reactors[s->n_reactors++], s, seams) || !s->heat) {
			cfs_service_free(s);
			return NULL;
		}
	}
	return s;
}

struct visit {
	struct step step;
	void (*fn)(void *arg, const struct cfs_node_target *target);
	void *arg;
	const struct cfs_node_target *target;
};

static void visit_device(struct step *step)
{
	const struct visit *v = cfs_container_of(step, struct visit, step);

	v->fn(v->arg, v->target);
}

void cfs_service_visit_devices(struct cfs_service *s,
			       void (*fn)(void *arg, const struct cfs_node_target *target),
			       void *arg)
{
	struct visit v = { .step.fn = visit_device, .fn = fn, .arg = arg };

	for (v.target = s->p.targets; v.target < s->p.targets + s->p.n_targets; v.target++)
		run_on(&s->reactors[v.target->reactor], &v.step);
}

/* The exceptions concern the configuration, this program or the machine, and not one drive. */
bool cfs_target_is_broken(int err)
{
	return err && err != -EBUSY && err != -ENOLCK && err != -EPROTONOSUPPORT &&
	       err != -ENOMEM && err != -EMFILE && err != -ENFILE;
}

void cfs_service_insert_target(struct cfs_service *s, struct cfs_local_target *t)
{
	unsigned at = s->n_targets++;

	CFS_ASSERT(at < CFS_NODE_TARGETS_MAX);
	for (; at > s->n_fixed && s->targets[at - 1]->id > t->id; at--)
		s->targets[at] = s->targets[at - 1];
	s->targets[at] = t;
}

static int open_target(struct cfs_service *s, const struct cfs_node_target *config,
		       struct cfs_opening *opening, const struct cfs_node_target *first,
		       char *errbuf, size_t errlen)
{
	struct cfs_target_status status;
	struct cfs_local_target *t = NULL;
	char why[256];
	const bool dispensable = s->n_absent + 1 < s->p.n_targets && config != first;
	const bool may_be_late = dispensable && config->may_be_late;
	int rc = opening ? cfs_opening_await(opening, may_be_late, config->is_start_cancelled) : 0;

	if (rc == -EINTR) {
		cfs_opening_defer(opening);
		snprintf(errbuf, errlen, "stopped while starting: target %s is not loaded yet",
			 config->path);
		return rc;
	}
	if (rc == -ETIMEDOUT) {
		cfs_err("target %s hangs: serving without it until it is loaded", config->path);
		cfs_opening_defer(opening);
		s->absent[s->n_absent++] = config->path;
		return 0;
	}
	rc = cfs_opening_end(opening, &t, why, sizeof(why));
	if (!rc) {
		cfs_target_snapshot(t, &status);
		memcpy(s->cluster, status.store.cluster, sizeof(s->cluster));
		cfs_service_insert_target(s, t);
		return 0;
	}
	if (dispensable && cfs_target_is_broken(rc)) {
		if (config->dev)
			cfs_err("target %s is not used: %s", config->path, why);
		s->absent[s->n_absent++] = config->path;
		return 0;
	}
	snprintf(errbuf, errlen, "%s: %s", config->path, why);
	return rc;
}

static void copy_targets(struct step *step)
{
	struct cfs_reactor *r = step->reactor;

	r->n_targets = r->service->n_targets;
	for (unsigned i = 0; i < r->n_targets; i++)
		r->targets[i] = r->service->targets[i];
}

int cfs_service_open(struct cfs_service *s, const struct cfs_node_target *first, char *errbuf,
		     size_t errlen)
{
	struct cfs_opening *openings[CFS_NODE_TARGETS_MAX] = { NULL };
	int rc = 0;

	for (unsigned i = 0; i < s->p.n_targets; i++)
		openings[i] = cfs_opening_begin(s, &s->p.targets[i], false);
	if (first)
		rc = open_target(s, first, openings[first - s->p.targets], first, errbuf, errlen);
	s->n_fixed = first != NULL;
	for (unsigned i = 0; i < s->p.n_targets; i++) {
		if (&s->p.targets[i] == first)
			continue;
		if (rc && openings[i] && !cfs_opening_is_ready(openings[i]))
			cfs_opening_defer(openings[i]); /* the stop waits for it, with a limit */
		else if (rc)
			cfs_opening_cancel(openings[i]);
		else
			rc = open_target(s, &s->p.targets[i], openings[i], first, errbuf, errlen);
	}
	run_everywhere(s, copy_targets);
	for (unsigned i = 0; i < s->n_reactors && !rc; i++) {
		struct cfs_reactor *r = &s->reactors[i];
		struct cfs_peers_params peers = { .clock = r->clock,
						  .net = r->net,
						  .local_net = i ? NULL : s->p.local_net,
						  .local_addr = s->p.advertise,
						  .local_listen = s->p.local_listen,
						  .data = true };

		memcpy(peers.cluster, s->cluster, sizeof(peers.cluster));
		rc = cfs_peers_create(&peers, &r->peers);
		for (unsigned hop = 0; r == cfs_service_bulk(s) && hop < CFS_RELAY_HOPS && !rc;
		     hop++)
			rc = cfs_peers_create(&peers, &r->relay_peers[hop]);
	}
	return rc;
}

/* A store on a data reactor cannot ask the metadata whether deletions are about to free space. */
static void poll_room(struct cfs_timer *timer)
{
	struct cfs_service *s = cfs_container_of(timer, struct cfs_service, room_timer);
	bool any = false, nearly_full = false;

	for (unsigned i = 0; i < s->n_targets; i++) {
		struct cfs_target_status status;

		if (cfs_reactor_is_main(s->targets[i]->home))
			continue;
		cfs_target_snapshot(s->targets[i], &status);
		any = true;
		nearly_full |=
			status.store.free_bytes < status.store.total_bytes / NEARLY_FULL_PART;
	}
	atomic_store(&s->room_coming, !nearly_full || s->p.hooks->room_coming(s->p.arg));
	if (any)
		cfs_timer_set(s->p.main.clock, timer,
			      cfs_clock_boot_ns(s->p.main.clock) + ROOM_POLL_NS);
}

void cfs_service_publish_targets(struct cfs_service *s)
{
	run_everywhere(s, copy_targets);
	poll_room(&s->room_timer);
}

/* The data reactors divide the memory of the journal's target among them. */
static void open_reader(struct cfs_reactor *r)
{
	const struct cfs_service *s = r->service;
	struct cfs_store_params p = { .clock = r->clock };

	for (const struct cfs_node_target *t = s->p.targets; t < s->p.targets + s->p.n_targets; t++)
		if (s->n_fixed && t->dev == s->targets[0]->dev && t->readers)
			p.dev = t->readers[r - s->reactors - 1];
	p.cache_bytes = cfs_max(s->p.cache_bytes / s->p.n_data,
				cfs_min(s->p.cache_bytes, READER_CACHE_MIN));
	if (p.dev)
		r->journal_reader = cfs_store_reader_open(s->targets[0]->store, &p);
}

static void start_targets(struct step *step)
{
	const struct cfs_service *s = step->reactor->service;

	if (!cfs_reactor_is_main(step->reactor))
		open_reader(step->reactor);
	cfs_progress_start(step->reactor);
	for (unsigned i = 0; i < s->n_targets; i++) {
		struct cfs_local_target *t = s->targets[i];

		if (t->home == step->reactor)
			cfs_relabel_start(t);
		if (cfs_target_worker(t) == step->reactor && cfs_scrub_start(t))
			cfs_err("target %s is not scrubbed: out of memory", t->path);
	}
}

void cfs_service_start(struct cfs_service *s)
{
	run_everywhere(s, start_targets);
	s->room_timer.fn = poll_room;
	poll_room(&s->room_timer);
}

/* ---- stopping ---- */

static void close_reactor(struct step *step)
{
	struct cfs_reactor *r = step->reactor;

	r->closed = true;
	cfs_timer_cancel(r->clock, &r->deadline_timer);
	cfs_data_conns_close(r);
	for (unsigned i = 0; i < r->service->n_targets; i++)
		if (cfs_target_worker(r->service->targets[i]) == r)
			cfs_scrub_close(r->service->targets[i]);
	if (r->peers)
		cfs_peers_close(r->peers);
	for (unsigned hop = 0; hop < CFS_RELAY_HOPS && r->relay_peers[hop]; hop++)
		cfs_peers_close(r->relay_peers[hop]);
}

void cfs_service_close(struct cfs_service *s)
{
	cfs_timer_cancel(s->p.main.clock, &s->room_timer);
	run_everywhere(s, close_reactor);
}

static bool has_connections(const struct cfs_reactor *r)
{
	for (unsigned hop = 0; hop < CFS_RELAY_HOPS && r->relay_peers[hop]; hop++)
		if (cfs_peers_busy(r->relay_peers[hop]))
			return true;
	return !cfs_list_empty(&r->conns) || (r->peers && cfs_peers_busy(r->peers));
}

static void check_busy(struct step *step)
{
	const struct cfs_reactor *r = step->reactor;

	if (has_connections(r))
		step->busy = "data connections are closing";
	else if (!cfs_list_empty(&r->jobs))
		step->busy = "object requests are under way";
	for (unsigned i = 0; i < r->service->n_targets; i++)
		if (r->service->targets[i]->home == r && r->service->targets[i]->stopping)
			step->busy = "the targets are finishing";
	for (const struct cfs_local_target *t = r->service->detached; t; t = t->next_detached)
		if (t->home == r && !atomic_load(&t->closed))
			step->busy = "a detached target is finishing";
}

const char *cfs_service_busy(struct cfs_service *s)
{
	if (cfs_service_is_loading(s))
		return "a target is still being loaded";
	return run_everywhere(s, check_busy);
}

static void stop_stores(struct step *step)
{
	const struct cfs_service *s = step->reactor->service;

	for (unsigned i = 0; i < s->n_targets; i++)
		if (s->targets[i]->home == step->reactor)
			cfs_target_stop(s->targets[i]);
}

void cfs_service_stop_stores(struct cfs_service *s)
{
	run_everywhere(s, stop_stores);
}

void cfs_service_abandon(struct cfs_service *s)
{
	for (struct cfs_reactor *r = s->reactors; r < s->reactors + s->n_reactors; r++) {
		struct cfs_list *pos, *next;

		cfs_list_for_each_safe(pos, next, &r->jobs)
			cfs_job_free(cfs_list_entry(pos, struct cfs_job, link));
	}
	for (unsigned i = 0; i < s->n_targets; i++) {
		s->targets[i]->stopping = s->targets[i]->stopped = false;
		if (s->targets[i]->n_reads)
			cfs_store_abandon_reads(s->targets[i]->store);
	}
}

static void free_reactor(struct step *step)
{
	struct cfs_reactor *r = step->reactor;

	cfs_store_reader_close(r->journal_reader);
	for (unsigned i = 0; i < r->service->n_targets; i++)
		if (r->service->targets[i]->home == r)
			cfs_target_close(r->service->targets[i]);
	for (struct cfs_local_target *t = r->service->detached; t; t = t->next_detached)
		if (t->home == r && !atomic_load(&t->closed))
			cfs_detached_close(t);
	cfs_peers_destroy(r->peers);
	for (unsigned hop = 0; hop < CFS_RELAY_HOPS; hop++)
		cfs_peers_destroy(r->relay_peers[hop]);
	cfs_map_put(r->map);
	cfs_server_opstat_free(r->opstat);
}

void cfs_service_free(struct cfs_service *s)
{
	if (!s)
		return;
	cfs_service_cancel_openings(s);
	run_everywhere(s, free_reactor);
	for (unsigned i = 0; i < CFS_SHARDS_MAX; i++)
		if (s->guests[i].opstat) {
			cfs_map_put(s->guests[i].map);
			cfs_server_opstat_free(s->guests[i].opstat);
		}
	for (unsigned i = 0; i < s->n_targets; i++)
		cfs_target_free(s->targets[i]);
	for (struct cfs_local_target *t = s->detached, *next; t; t = next) {
		next = t->next_detached;
		cfs_target_free(t);
	}
	cfs_map_put(s->map);
	pthread_mutex_destroy(&s->map_lock);
	cfs_link_table_destroy(&s->links);
	cfs_heat_free(s->heat);
	free(s);
}

/* ---- status ---- */

const uint8_t *cfs_service_cluster(const struct cfs_service *s)
{
	return s->cluster;
}

unsigned cfs_service_n_targets(const struct cfs_service *s)
{
	return s->n_targets;
}

void cfs_service_status(struct cfs_service *s, unsigned index, struct cfs_target_status *ret)
{
	if (cfs_reactor_is_main(s->targets[index]->home))
		cfs_target_publish(s->targets[index]);
	cfs_target_snapshot(s->targets[index], ret);
	ret->facts = cfs_service_drive_facts(s, ret->path);
}

struct cfs_drive_facts cfs_service_drive_facts(const struct cfs_service *s, const char *path)
{
	for (unsigned i = 0; i < s->n_watched; i++)
		if (s->watched[i].path == path)
			return s->watched[i].facts;
	return (struct cfs_drive_facts){ .size_bytes = 0 };
}

void cfs_service_watch(struct cfs_service *s, const struct cfs_node_target *targets, unsigned count)
{
	s->watched = targets;
	s->n_watched = count;
}

struct cfs_store *cfs_service_store(struct cfs_service *s, unsigned index)
{
	return index < s->n_targets && cfs_reactor_is_main(s->targets[index]->home) ?
		       s->targets[index]->store :
		       NULL;
}

const char *cfs_service_absent(const struct cfs_service *s, unsigned index)
{
	return index < s->n_absent ? s->absent[index] : NULL;
}

uint64_t cfs_service_count(const struct cfs_service *s, enum cfs_service_counter counter)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < s->n_reactors; i++)
		sum += s->reactors[i].counters[counter];
	for (unsigned i = 0; i < CFS_SHARDS_MAX; i++)
		sum += s->guests[i].counters[counter];
	return sum;
}

struct cfs_link_table *cfs_service_links(struct cfs_service *s)
{
	return &s->links;
}

uint64_t cfs_service_scrub_passes(const struct cfs_service *s)
{
	uint64_t passes = UINT64_MAX;

	for (unsigned i = 0; i < s->n_targets; i++)
		passes = cfs_min(passes, (uint64_t)atomic_load(&s->targets[i]->scrub_passes));
	return s->n_targets ? passes : 0;
}

struct json_t *cfs_service_opstat_json(const struct cfs_service *s)
{
	struct cfs_server_opstat *stats[1 + CFS_DATA_REACTORS_MAX + CFS_SHARDS_MAX];
	unsigned count = s->n_reactors;

	for (unsigned i = 0; i < s->n_reactors; i++)
		stats[i] = s->reactors[i].opstat;
	for (unsigned i = 0; i < CFS_SHARDS_MAX; i++)
		if (s->guests[i].opstat)
			stats[count++] = s->guests[i].opstat;
	return cfs_server_opstat_json(stats, count);
}
