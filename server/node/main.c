/* SPDX-License-Identifier: MIT */
/*
 * main.c - claudefsd: signals, devices, network and scheduler around one struct cfs_node; started anew when the device of
 * a journal went away and came back. Without the one that has the journal it waits, without others it serves.
 */
#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/backoff.h"
#include "base/boottime.h"
#include "base/escape.h"
#include "base/log.h"
#include "base/machine.h"
#include "base/manager.h"
#include "base/obstacle.h"
#include "crypt/key_file.h"
#include "crypt/luks.h"
#include "ring/loop.h"
#include "server/member/host.h"
#include "server/s3/crypt/bucket.h"
#include "server/node/config_probe.h"
#include "server/node/creds_reload.h"
#include "sched/sched.h"
#include "server/config/config_list.h"
#include "server/node/disks.h"
#include "server/node/node.h"
#include "server/meta/db/numa.h"
#include "server/raft/raft_log.h"
#include "server/node/data_threads.h"
#include "obs/http.h"
#include "server/node/metrics.h"
#include "server/node/options.h"
#include "server/node/process.h"
#include "server/node/reload.h"
#include "server/node/roll_call.h"
#include "server/node/twins.h"
#include "server/node/trim.h"
#include "server/node/watch.h"
#include "tls/creds.h"

#define RING_ENTRIES	128u	/* at least: it follows the load */
#define CACHE_PART	8u	/* of the memory, at most, for all targets' read buffers and cached headers */
#define SLOW_START_NS	(2 * CFS_NSEC_PER_SEC)	/* longer ones are told */
#define PEERS_LOOK_NS	(2 * CFS_NSEC_PER_SEC)
#define RETIRE_MAX_NS	CFS_NSEC_PER_SEC
#define REBUILDS_MAX	3u
#define REBUILDS_PERIOD_NS	(3600 * CFS_NSEC_PER_SEC)
#define STOP_MAX_NS	(10 * CFS_NSEC_PER_SEC)
#define RETURN_PAUSE_US	1000000u	/* between two looks for a device that is gone */
#define RESTART_MIN_NS	CFS_NSEC_PER_SEC
#define RESTART_MAX_NS	(30 * CFS_NSEC_PER_SEC)

struct server {
	struct cfs_process process;
	struct cfs_config config;
	struct cfs_creds *creds;	/* NULL: in the clear */
	struct cfs_creds_reload creds_reload;
	struct cfs_loop *loop;
	struct cfs_clock *clock;
	struct cfs_net *net, *local_net;
	struct cfs_data_threads *threads;
	struct cfs_bucket *bucket;
	struct cfs_node_target targets[CFS_NODE_TARGETS_MAX];
	unsigned n_targets;
	struct cfs_raft_member members[CFS_NODE_MEMBERS_MAX];
	uint32_t dev_flags[CFS_NODE_TARGETS_MAX];
	const char *journal;		/* path of the target that has it; NULL before the first start */
	struct cfs_node *node;
	struct cfs_server_metrics *metrics;
	struct cfs_sched *sched;
	struct cfs_timer peers_look;
	struct cfs_watch watch;
	struct cfs_trim trim;
	struct cfs_reload reload;
	struct cfs_watchdog watchdog;
	int error;			/* of the node's failure, or 0 */
	uint64_t serving_ns;		/* since when this start serves; 0: it does not */
	uint64_t restart_pause_ns;
	bool restarts;			/* another start follows this stop */
	bool started, failed, stopped;
	bool has_served;		/* a target was in use before this start */
	bool again;			/* a device is back, or the state is damaged: start anew */
	unsigned rebuilds;
	uint64_t rebuilds_until_ns;
	char host_name[HOST_NAME_MAX + 1];
	char why[1024];
};

static volatile sig_atomic_t want_stop, want_reopen;
static struct cfs_loop *signal_loop;

/* Who started this server may be the one to start the others, so it must not wait for them. */
static void on_peers_look(struct cfs_timer *t)
{
	struct server *s = cfs_container_of(t, struct server, peers_look);

	if (!cfs_node_awaits_peers(s->node) || cfs_process_write_pid(&s->process, s->config.pid_file)) {
		cfs_timer_set(s->clock, t, cfs_clock_boot_ns(s->clock) + PEERS_LOOK_NS);
		return;
	}
	cfs_manager_notify("READY=1");
	cfs_watchdog_start(&s->watchdog, s->clock);
	if (s->process.to_parent)
		cfs_process_serving(&s->process);
}

/* ---- signals ---------------------------------------------------------------------------------- */

static void on_signal(int sig)
{
	int saved = errno;

	if (sig == SIGHUP)
		want_reopen = 1;
	else
		want_stop = 1;
	if (signal_loop)
		cfs_loop_stop(signal_loop);
	errno = saved;
}

static bool is_stop_wanted(void)
{
	return want_stop;
}

static void catch_signals(void)
{
	struct sigaction sa = { .sa_handler = on_signal, .sa_flags = SA_RESTART };

	sigemptyset(&sa.sa_mask);
	sigaction(SIGTERM, &sa, NULL);
	sigaction(SIGINT, &sa, NULL);
	sigaction(SIGHUP, &sa, NULL);
	signal(SIGPIPE, SIG_IGN);
}

/* ---- the node -------------------------------------------------------------------------------- */

static void on_started(void *arg, int err, const char *why)
{
	struct server *s = arg;

	s->started = !err;
	s->failed = err != 0;
	s->error = err;
	if (err)
		snprintf(s->why, sizeof(s->why), "%s", why);
	cfs_loop_stop(s->loop);
}

/* A state that is damaged again and again needs an administrator. */
static bool may_rebuild(struct server *s)
{
	const uint64_t now_ns = cfs_clock_boot_ns(s->clock);

	if (now_ns >= s->rebuilds_until_ns) {
		s->rebuilds_until_ns = now_ns + REBUILDS_PERIOD_NS;
		s->rebuilds = 0;
	}
	return ++s->rebuilds <= REBUILDS_MAX;
}

static void on_failed(void *arg, int err, const char *why)
{
	struct server *s = arg;

	s->failed = err != CFS_HOST_REBUILDS || !may_rebuild(s);
	s->again = !s->failed;
	if (s->again)
		cfs_err("%s", why);
	else if (err == -ESTALE || err == CFS_HOST_REBUILDS)	/* these say all */
		snprintf(s->why, sizeof(s->why), "%s", why);
	else
		snprintf(s->why, sizeof(s->why), "%s: %s", why, strerror(err < 0 ? -err : err));
	s->error = err;
	cfs_loop_stop(s->loop);
}

static void on_back(void *arg)
{
	struct server *s = arg;

	cfs_info("a target's device is back");
	s->again = true;
	cfs_loop_stop(s->loop);
}

static void watch_targets(struct server *s)
{
	s->watch = (struct cfs_watch){ .clock = s->clock, .node = s->node, .loop = s->loop, .threads = s->threads,
				       .targets = s->targets, .dev_flags = s->dev_flags, .n_targets = s->n_targets,
				       .back = on_back, .arg = s };
	cfs_watch_start(&s->watch);
}

static void on_targets_changing(void *arg, bool begins)
{
	struct server *s = arg;

	if (begins)
		cfs_watch_stop(&s->watch);
	else
		watch_targets(s);
}

static struct json_t *on_reload_targets(void *arg, char *why, size_t len)
{
	struct server *s = arg;
	struct cfs_reload *r = &s->reload;

	if (!s->watch.clock) /* the server starts or stops, or a reload is under way */
		return NULL;
	r->node = s->node;
	r->loop = s->loop;
	r->threads = s->threads;
	r->targets = s->targets;
	r->dev_flags = s->dev_flags;
	r->n_targets = &s->n_targets;
	r->changing = on_targets_changing;
	r->arg = s;
	return cfs_reload_targets(r, why, len);
}

static int on_shard_thread(void *arg, uint32_t shard, struct cfs_reactor_seams *ret)
{
	return cfs_data_threads_shard(((struct server *)arg)->threads, shard, ret);
}

static void on_stopped(void *arg)
{
	((struct server *)arg)->stopped = true;
}

/* a target whose device is not there or hangs is left out; the node finds out whether it can do without */
static int open_targets(struct server *s)
{
	bool hung[CFS_NODE_TARGETS_MAX];
	unsigned there = 0;

	cfs_twins_configure((const char *const *)s->config.targets, CFS_NODE_TARGETS_MAX);
	cfs_roll_call(&s->config, &want_stop, hung);
	if (want_stop)
		return cfs_process_complain(&s->process, "stopped while starting");
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		const char *path = s->config.targets[i];
		struct cfs_dev *dev = NULL;
		bool failed, on_luks;
		int rc;

		if (!path)
			continue;
		rc = hung[i] ? -ENODEV : cfs_dev_open(s->loop, path, s->config.poll[i], &dev);
		if (rc == -EBUSY)
			return cfs_process_complain(&s->process, "target %s is in use by another process", path);
		if (rc == -ENOLCK)
			return cfs_process_complain(&s->process, "target %s: poll = iopoll needs polling queues, and its driver has none: "
					   "load it with nvme.poll_queues=N, or connect with nr_poll_queues=N", path);
		if (rc && (s->config.n_targets == 1 || !cfs_target_is_broken(rc)))
			return cfs_process_complain(&s->process, "cannot open target %s: %s", path, strerror(-rc));
		failed = rc && rc != -ENOENT && rc != -ENXIO && rc != -ENODEV;
		if (failed)
			cfs_err("cannot open target %s: %s", path, strerror(-rc));
		else if (rc && !hung[i])
			cfs_warn("target %s: its device is not there: %s", path, strerror(-rc));
		there += !rc;
		s->dev_flags[s->n_targets] = s->config.poll[i];
		on_luks = dev && cfs_is_on_luks(path);
		s->targets[s->n_targets++] = (struct cfs_node_target){
			.dev = dev, .path = path, .failed = failed, .facts.on_luks = on_luks
		};
		if (dev && s->config.luks_required && !on_luks)
			return cfs_process_complain(&s->process, "target %s " CFS_TEXT_NOT_ON_LUKS,
						    path);
	}
	if (!there)
		return cfs_process_complain(&s->process, "not one of the %u targets is there", s->config.n_targets);
	return 0;
}

static int open_state_dir(struct server *s)
{
	const char *dir = s->config.state_dir;

	if (s->config.luks_required && !cfs_is_on_luks(dir))
		return cfs_process_complain(&s->process, "state directory %s " CFS_TEXT_NOT_ON_LUKS,
					    dir);
	if (s->config.storage) {	/* without a shard it can do without, and warns */
		(void)mkdir(dir, 0700);
		return 0;
	}
	if (mkdir(dir, 0700) && errno != EEXIST)
		return cfs_process_complain(&s->process, "cannot create state directory %s: %s", dir, strerror(errno));
	if (access(dir, R_OK | W_OK | X_OK))
		return cfs_process_complain(&s->process, "cannot use state directory %s: %s", dir, strerror(errno));
	return 0;
}

/* the node reports what is wrong with a target */
static int start_threads(struct server *s, const struct cfs_node_params *node)
{
	struct cfs_data_threads_params p = { .count = s->config.data_threads, .link = s->config.link,
					     .sched = s->sched, .targets = s->targets, .dev_flags = s->dev_flags, .n_targets = s->n_targets };
	struct cfs_disks disks = { .count = 0 };
	int rc;

	for (unsigned i = 0; i < s->n_targets; i++) {
		cfs_disks_add(&disks, &s->targets[i]);
		p.stays[i] = disks.items[i].error;
		s->has_served |= !disks.items[i].error && disks.items[i].peek.opened;
	}
	for (unsigned i = 0; i < s->n_targets; i++) {
		s->targets[i].may_be_late = s->has_served && !disks.items[i].peek.has_journal;
		s->targets[i].is_start_cancelled = is_stop_wanted;
	}
	rc = node->storage ? -ENOENT : cfs_disks_find_journal(&disks, node, s->why, sizeof(s->why));
	if (rc >= 0) {
		p.stays[rc] = true;
		p.journal = &s->targets[rc];
	}
	rc = cfs_data_threads_start(&p, &s->threads, s->why, sizeof(s->why));
	return rc ? cfs_process_complain(&s->process, "%s", s->why) : 0;
}

static int open_bucket(struct server *s)
{
	struct cfs_s3_options options = s->config.s3.store;
	struct cfs_bucket_stat stat;

	if (!s->config.s3.enabled)
		return 0;
	if (s->has_served && cfs_config_uses_s3(&s->config))
		options.keys_policy = CFS_S3_KEYS_MAY_BE_LATE;
	if (cfs_crypt_bucket_open(&options, s->config.key_file, true, s->why, sizeof(s->why),
				  &s->bucket)) {
		if (cfs_config_uses_s3(&s->config))
			return cfs_process_complain(&s->process, "[s3] %s", s->why);
		cfs_warn("this storage node cannot run shards: [s3] %s", s->why);
		return 0;
	}
	s->bucket->ops->stat(s->bucket, &stat);
	cfs_info("S3 credentials from %s", stat.credentials);
	if (stat.warning[0])
		cfs_warn("%s", stat.warning);
	return 0;
}

/* who waits for a server wants to know for what it waited */
static void tell_slow_start(const struct server *s, uint64_t begun_ns, uint64_t held_ns)
{
	uint64_t now = cfs_clock_boot_ns(s->clock);

	if (now - begun_ns > SLOW_START_NS)
		cfs_info("this start took %.1f s: %.1f s to open the targets, %.1f s to read them and the state",
			 (double)(now - begun_ns) / 1e9, (double)(held_ns - begun_ns) / 1e9, (double)(now - held_ns) / 1e9);
}

/* 0, or CFS_EXIT_FAILED after the line was said */
static int start(struct server *s)
{
	struct cfs_node_params p = {
		.listen = s->config.listen,
		.advertise = s->config.advertise,
		.state_dir = s->config.state_dir,
		.targets = s->targets,
		.lease_ms = s->config.lease_ms,
		.boot = cfs_machine_boot(),
		.leases_max = cfs_process_leases_max(),
		.checkpoint_bytes = s->config.checkpoint_bytes,
		.no_compact = s->config.no_compact, .no_balance = s->config.no_balance, .scrub_ms = s->config.scrub_hours * 3600000ull,
		.storage = s->config.storage, .rack = s->config.rack, .erasure = s->config.erasure,
		.pack_after_ms = s->config.pack_after_seconds * 1000ull,
		.down_out_ms = s->config.down_out_seconds * 1000ull, .background_rate = s->config.background_rate,
		.drive_rate = s->config.drive_rate,
		.dedicated_journal = s->config.dedicated_journal,
		.key_file = s->config.key_file,
		.luks_required = s->config.luks_required,
		.state_on_luks = cfs_is_on_luks(s->config.state_dir),
		.started = on_started,
		.failed = on_failed,
		.reload_targets = on_reload_targets,
		.shard_thread = on_shard_thread,
		.remembers_members = true,
		.arg = s,
	};
	uint64_t begun_ns, held_ns;
	int rc;

	for (unsigned i = 0; i < s->config.n_members; i++)
		s->members[i] = (struct cfs_raft_member){ .id = s->config.members[i].id, .address = s->config.members[i].addr };
	p.members = s->members;
	p.n_members = s->config.n_members;
	p.join = (const char *const *)s->config.join;
	p.n_join = s->config.n_join;
	p.copies = s->config.copies;
	rc = cfs_dev_loop_create(RING_ENTRIES, (const char *const *)s->config.targets, CFS_NODE_TARGETS_MAX,
				 &s->loop);
	if (rc)
		return cfs_process_complain(&s->process, "cannot set up io_uring: %s", cfs_io_uring_strerror(rc));
	signal_loop = s->loop;
	s->clock = cfs_loop_clock(s->loop);
	cfs_watchdog_starting(&s->watchdog, s->clock);
	begun_ns = cfs_clock_boot_ns(s->clock);
	rc = open_state_dir(s);
	if (rc)
		return rc;
	rc = open_targets(s);
	if (rc)
		return rc;
	held_ns = cfs_clock_boot_ns(s->clock);
	rc = cfs_net_create(s->loop, &s->config.link, &s->net);
	if (!rc)
		rc = cfs_net_loopback_create(s->loop, &s->local_net);
	if (rc)
		return cfs_process_complain(&s->process, "cannot set up the network: %s", strerror(-rc));
	rc = cfs_sched_start(s->config.sched, s->why, sizeof(s->why), &s->sched);
	if (rc)
		return cfs_process_complain(&s->process, "no scheduler: %s", s->why);
	rc = start_threads(s, &p);
	if (!rc)
		rc = open_bucket(s);
	if (rc)
		return rc;
	p.n_data = cfs_data_threads_seams(s->threads, &p.data);
	if (s->config.meta_numa_node >= 0 && cfs_meta_bind_node(s->config.meta_numa_node, s->why, sizeof(s->why)))
		return cfs_process_complain(&s->process, "%s", s->why);
	p.sched = s->sched;
	p.loop = s->loop;
	p.creds = s->creds;
	p.bucket = s->bucket;
	p.s3 = s->config.s3.policy;
	p.tls_migration = s->config.link.migration != CFS_TLS_MIGRATION_OFF;
	p.clock = s->clock;
	p.net = s->net;
	p.local_net = s->local_net;
	p.n_targets = s->n_targets;
	p.target_cache_bytes = cfs_machine_memory() / CACHE_PART / s->n_targets;
	rc = cfs_node_create(&p, &s->node);
	if (rc)
		return cfs_process_complain(&s->process, "cannot start: %s", strerror(-rc));
	gethostname(s->host_name, sizeof(s->host_name) - 1);
	cfs_node_set_host_name(s->node, s->host_name);
	s->peers_look.fn = on_peers_look;
	cfs_timer_set(s->clock, &s->peers_look, cfs_clock_boot_ns(s->clock) + PEERS_LOOK_NS);
	while (!rc && !s->started && !s->failed && !want_stop)
		rc = cfs_loop_run(s->loop);
	cfs_timer_cancel(s->clock, &s->peers_look);
	if (rc)
		return cfs_process_complain(&s->process, "io_uring failed: %s", strerror(-rc));
	if (s->failed)
		return cfs_process_complain(&s->process, "%s", s->why);
	if (want_stop)
		return cfs_process_complain(&s->process, "stopped while starting");
	tell_slow_start(s, begun_ns, held_ns);
	for (unsigned i = 0; i < s->n_targets; i++)
		if (s->targets[i].dev && s->targets[i].dev == cfs_node_journal_dev(s->node))
			s->journal = s->targets[i].path;
	if (s->config.metrics_port) {
		const char *address = s->config.metrics_address ?: CFS_HTTP_LOOPBACK;

		rc = cfs_server_metrics_start(address, s->config.metrics_port, s->loop, &s->metrics);
		if (rc)
			return cfs_process_complain(&s->process, "cannot serve metrics on %s:%u: %s", address, s->config.metrics_port, strerror(-rc));
	}
	watch_targets(s);
	rc = cfs_process_write_pid(&s->process, s->config.pid_file);
	if (rc)
		return cfs_process_complain(&s->process, "cannot write %s: %s", s->config.pid_file, strerror(-rc));
	return 0;
}

static void reopen_log(struct server *s)
{
	int rc;

	if (!s->config.log_file)
		return;
	rc = cfs_process_log(&s->process, s->config.log_file);
	if (rc)
		cfs_err("cannot open %s anew: %s", s->config.log_file, strerror(-rc));
	else
		cfs_info("log file opened anew");
}

static void on_hangup(struct server *s)
{
	want_reopen = 0;
	reopen_log(s);
	if (s->creds)
		cfs_creds_reload_request(&s->creds_reload);
	cfs_reload_config(&s->reload, s->node);
}

static int serve(struct server *s)
{
	struct cfs_sched_status sched;
	int rc;

	cfs_sched_status(s->sched, &sched);
	cfs_info("claudefsd %s serving on %s%s, scheduler %s", CFS_VERSION, s->config.listen, s->creds ? " with TLS" : "",
		 sched.state);
	cfs_manager_notify("READY=1");
	if (s->restarts)
		cfs_manager_notify("STATUS=");
	cfs_watchdog_start(&s->watchdog, s->clock);
	s->serving_ns = cfs_boot_ns();
	cfs_trim_start(&s->trim, s->clock);
	cfs_process_serving(&s->process);
	while (!want_stop && !s->failed && !s->again) {
		rc = cfs_loop_run(s->loop);
		if (rc)
			return cfs_process_complain(&s->process, "io_uring failed: %s", strerror(-rc));
		if (want_reopen)
			on_hangup(s);
		cfs_server_metrics_serve(s->metrics, s->node, s->config.metrics_jobs);
	}
	if (s->failed)
		return cfs_process_complain(&s->process, "%s", s->why);
	cfs_info(want_stop ? "stopping" : "starting anew");
	return 0;
}

/* has one of the devices that were opened gone since, so that it explains a failure? A node that serves fails for the journal's only */
static bool lost_device(const struct server *s)
{
	if (s->journal && !cfs_watch_present(s->journal))
		return true;
	for (unsigned i = 0; i < s->n_targets; i++) {
		const struct cfs_node_target *t = &s->targets[i];

		if (t->dev && (!s->started || t->path == s->journal) && (t->dev->stat.gone || !cfs_watch_present(t->path)))
			return true;
	}
	return false;
}

/* the device of the journal went away: nothing can be served, but it may be put back. false: told to stop */
static bool wait_for_journal(struct server *s)
{
	if (!s->journal)
		return !want_stop;
	if (!cfs_watch_present(s->journal)) {
		cfs_err("target %s: its device is gone: not serving until it is back", s->journal);
		cfs_manager_notify("STATUS=waiting for the device of a target");
	}
	while (!want_stop && !cfs_watch_present(s->journal)) {
		usleep(RETURN_PAUSE_US);	/* nothing else runs; a signal ends it early */
		cfs_watchdog_pat(&s->watchdog);
		if (want_reopen)
			on_hangup(s);
	}
	return !want_stop;
}

/*
 * Whether the node has failed for a reason that may pass. A device that has never worked for this
 * process is more likely a mistake, and whoever waits for --daemon needs an answer.
 */
static bool failure_may_pass(const struct server *s, bool served)
{
	if (!s->failed || want_stop || (s->process.to_parent && s->process.err_fd >= 0))
		return false;
	return s->error == -ENOSPC || s->error == -EDQUOT || s->error == -ENOMEM ||
	       (served && (s->error == -EIO || s->error == -ETIMEDOUT));
}

/* The pause doubles, until the node has served for the longest one. False: told to stop. */
static bool pause_after_failure(struct server *s)
{
	char status[sizeof(s->why) + 64];
	uint64_t end_ns;

	if (s->serving_ns && cfs_boot_ns() > s->serving_ns + RESTART_MAX_NS)
		s->restart_pause_ns = 0;
	s->restart_pause_ns = cfs_backoff_next(s->restart_pause_ns, RESTART_MIN_NS, RESTART_MAX_NS);
	end_ns = cfs_boot_ns() + s->restart_pause_ns;
	cfs_warn("the server starts again in %u s",
		 (unsigned)(s->restart_pause_ns / CFS_NSEC_PER_SEC));
	snprintf(status, sizeof(status), "STATUS=about to start again: %s", s->why);
	cfs_manager_notify(status);
	while (!want_stop && cfs_boot_ns() < end_ns) {
		cfs_manager_extend_timeout();
		usleep(RETURN_PAUSE_US);
		if (want_reopen)
			on_hangup(s);
	}
	return !want_stop;
}

/* bounded; what does not end in time is left as a crash would leave it, which loses nothing */
static void stop(struct server *s)
{
	uint64_t deadline;

	cfs_server_metrics_stop(s->metrics);
	s->metrics = NULL;
	cfs_reload_cancel(&s->reload);
	cfs_watch_stop(&s->watch);
	if (s->node) {
		deadline = cfs_clock_boot_ns(s->clock) + RETIRE_MAX_NS;
		while (cfs_node_retire(s->node) && cfs_clock_boot_ns(s->clock) < deadline)
			if (cfs_loop_turn(s->loop, CFS_NSEC_PER_MSEC))
				break;
		deadline = cfs_clock_boot_ns(s->clock) + STOP_MAX_NS;
		cfs_node_stop(s->node, on_stopped);
		while (!s->stopped && cfs_clock_boot_ns(s->clock) < deadline)
			if (cfs_loop_turn(s->loop, 50 * CFS_NSEC_PER_MSEC))
				break;
		if (!s->stopped) {
			const char *busy = cfs_node_busy(s->node);

			cfs_err("not stopped after 10 s (%s): ending as after a crash",
				busy ? busy : "nothing is busy");
			cfs_process_remove_pid(&s->process);
			_exit(CFS_EXIT_FAILED);
		}
	}
	cfs_watchdog_stop(&s->watchdog);
	if (s->restarts) /* the watchdog stays armed, and closing a large state takes minutes */
		cfs_manager_extend_timeout();
	if (s->net)
		s->net->ops->close(s->net);
	if (s->local_net)
		s->local_net->ops->close(s->local_net);
	cfs_node_destroy(s->node);
	cfs_crypt_bucket_close(s->bucket);
	s->bucket = NULL;
	cfs_data_threads_stop(s->threads);
	s->threads = NULL;
	for (unsigned i = 0; i < s->n_targets; i++)
		if (!s->targets[i].reactor)
			cfs_dev_close(s->targets[i].dev);
	cfs_trim_stop(&s->trim);
	cfs_sched_stop(s->sched);
	s->sched = NULL;
	signal_loop = NULL;
	if (s->loop)
		cfs_loop_destroy(s->loop);
	s->node = NULL;
	s->net = s->local_net = NULL;
	s->loop = NULL;
	s->n_targets = 0;
	memset(s->targets, 0, sizeof(s->targets));
	s->started = s->failed = s->stopped = s->again = false;
}

/* start and serve, again when the devices of targets came back, or after a failure that may pass */
static int run(struct server *s)
{
	bool served = false, lost, retries;
	int rc;

	do {
		s->serving_ns = 0;
		rc = start(s);
		if (!rc)
			rc = serve(s);
		served |= !rc || s->started;
		lost = served && !want_stop && (s->again || lost_device(s));
		retries = !lost && failure_may_pass(s, served);
		s->restarts = lost || retries;
		if (!s->restarts)
			cfs_manager_notify("STOPPING=1");
		stop(s);
	} while (retries ? pause_after_failure(s) : lost && wait_for_journal(s));
	cfs_process_remove_pid(&s->process);
	return lost ? 0 : rc;	/* lost, and told to stop while it waited */
}

static int check(struct server *s)
{
	const int rc = cfs_config_probe_targets(&s->config, s->why, sizeof(s->why));
	struct cfs_keyring ring CFS_KEYRING_WIPED = { 0 };

	if (rc < 0 || cfs_config_check_luks(&s->config, s->why, sizeof(s->why)) ||
	    (s->config.key_file && cfs_key_file_read(s->config.key_file, &ring, s->why)))
		return cfs_process_complain(&s->process, "%s", s->why);
	if (rc)
		cfs_print_line(STDERR_FILENO, "claudefsd: warning: %s", s->why);
	if (cfs_config_uses_s3(&s->config)) {
		char source[sizeof(s->why)];

		if (cfs_config_probe_s3(&s->config, source, s->why, sizeof(s->why)))
			return cfs_process_complain(&s->process, "[s3] %s", s->why);
		cfs_print_line(STDERR_FILENO, "claudefsd: [s3] credentials from %s", source);
		if (s->why[0])
			cfs_print_line(STDERR_FILENO, "claudefsd: warning: %s", s->why);
	}
	return 0;
}

int main(int argc, char **argv)
{
	static struct server s;
	struct cfs_process *p = &s.process;
	struct cfs_options o = { 0 };
	int rc;

	cfs_process_init(p);
	if (cfs_config_init(&s.config)) {
		rc = cfs_process_complain(p, "out of memory");
		goto out;
	}
	rc = cfs_options_read(p, argc, argv, &s.config, &o);
	if (rc >= 0)
		goto out;
	if (s.config.tls && cfs_creds_open(s.config.tls, CFS_CERT_SERVER, s.why, &s.creds)) {
		rc = cfs_process_complain(p, "%s", s.why);
		goto out;
	}
	s.config.link.creds = s.creds;
	s.creds_reload.creds = s.creds;
	s.creds_reload.dir = s.config.tls;
	if (o.check) {
		rc = check(&s);
		if (!rc && o.print)
			cfs_config_print(&s.config, stdout);
		else if (!rc)
			puts("the configuration is right");
		goto out;
	}
	rc = cfs_reload_init(&s.reload, &s.config, o.file);
	if (rc) {
		rc = cfs_process_complain(p, "cannot make paths absolute: %s", strerror(-rc));
		goto out;
	}
	umask(077);
	if (o.daemon) {
		rc = cfs_process_daemonize(p);
		if (rc) {
			rc = cfs_process_complain(p, "cannot go to the background: %s", strerror(-rc));
			goto out;
		}
	}
	if (s.config.log_file) {
		rc = cfs_process_log(p, s.config.log_file);
		if (rc) {
			rc = cfs_process_complain(p, "cannot open log file %s: %s", s.config.log_file, strerror(-rc));
			goto out;
		}
	}
	cfs_log_init("claudefsd", NULL, s.config.log_level);
	catch_signals();
	cfs_process_raise_limits();
	rc = run(&s);
	if (!rc)
		cfs_info("stopped");
out:
	cfs_process_exit(p);
	if (!cfs_creds_reload_end(&s.creds_reload))
		_exit(rc);	/* its thread still uses the credentials and GnuTLS */
	cfs_creds_close(s.creds);
	cfs_reload_free(&s.reload);
	json_decref(o.file);
	cfs_config_free(&s.config);
	return rc;
}
