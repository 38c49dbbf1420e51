// SPDX-License-Identifier: MIT
/* end.c - see end.h. */
#include "tools/claudefs/mirror/end.h"

#include "base/boottime.h"
#include "base/escape.h"
#include "claudefs/ioctl.h"
#include "mirror_config/summary.h"
#include "tools/claudefs/volume/report.h"

#include <claudefs/wire_mirror_age.h>
#include <signal.h>
#include <unistd.h>

/* How long a waiting command tolerates each condition. Agents report contact every 10 s. */
enum { ERROR_SECONDS = 3, NO_AGENT_SECONDS = 15, SILENCE_SECONDS = 30 };

/* When each of these conditions was last absent. */
struct watch {
	uint64_t progress_ns, agent_ns, contact_ns;
};

static const int stop_signals[] = { SIGINT, SIGTERM, SIGHUP };
static volatile sig_atomic_t interrupted;

/* ---- requests ---- */

void end_close(const struct end *end)
{
	volume_close(&end->dir);
}

int end_open(struct end *end, const char *path)
{
	const int err = volume_open(path, &end->dir);

	end->path = path;
	return err ? err : end_query(end);
}

int end_open_whole(struct end *end, const char *path)
{
	const int err = end_open(end, path);

	return !err && end_is_member(end) ? EISNAM : err;
}

int end_query(struct end *end)
{
	const struct volume_request request = { .action = CFS_QUERY_MIRROR };
	struct cfs_mirror_rep rep;
	struct cfs_ioc_volume io;
	const uint8_t *texts = io.bytes + sizeof(rep);
	const int err = volume_call(end->dir, &request, &io);

	if (err)
		return err;
	cfs_words_convert(&rep, io.bytes, sizeof(rep));
	if (rep.error_len > CFS_MIRROR_ERROR_MAX || rep.config_len > CFS_MIRROR_CONFIG_MAX ||
	    sizeof(rep) + rep.error_len + rep.config_len > io.len)
		return EPROTO;
	if (!(rep.mirror.orders & CFS_ORDER_MEMBER) &&
	    cfs_mirror_config_decode(texts + rep.error_len, rep.config_len, &end->config))
		return EPROTO;
	end->state = rep.mirror;
	end->now_ns = rep.now_ns;
	memcpy(end->error, texts, rep.error_len);
	end->error[rep.error_len] = '\0';
	return 0;
}

void end_query_status(struct end *end)
{
	const struct volume_request request = { .action = CFS_QUERY_MIRROR_STATUS,
						.args.mirror_status.flags =
							CFS_MIRROR_STATUS_AGE |
							CFS_MIRROR_STATUS_MARK |
							CFS_MIRROR_STATUS_TREE };
	struct {
		struct cfs_mirror_status status;
		uint64_t age_ns;
		uint64_t mark;
		struct cfs_tree_status tree;
	} reply = { .status.data_ns = end->state.base.serial };
	struct cfs_ioc_volume io;

	if (!volume_call(end->dir, &request, &io) && io.len % sizeof(uint64_t) == 0)
		cfs_words_convert(&reply, io.bytes, cfs_min((size_t)io.len, sizeof(reply)));
	end->status = reply.status;
	end->tree = reply.tree;
	end->round_age_ns = reply.age_ns;
	end->incomplete = reply.mark & CFS_MIRROR_MARK_BASE;
}

static int control(struct end *end, enum cfs_mirror_verb verb, struct volume_request request)
{
	int err;

	request.action = CFS_CONTROL_MIRROR;
	request.args.mirror.verb = verb;
	err = volume_control(end->dir, &request, NULL);
	return err ? err : end_query(end);
}

static int store_config(struct end *end, enum cfs_mirror_verb verb, struct volume_request request)
{
	REPORT_TEXT *json = report_need(cfs_mirror_config_encode(&end->config));

	request.name = json;
	return strlen(json) > CFS_MIRROR_CONFIG_MAX ? EMSGSIZE : control(end, verb, request);
}

static int draw_id(uint64_t *ret_id)
{
	if (getentropy(ret_id, sizeof(*ret_id)))
		return errno;
	*ret_id |= 1; /* 0 means none */
	return 0;
}

int end_draw_identity(uint64_t *ret_id, uint8_t ret_secret[CFS_MIRROR_SECRET_BYTES])
{
	return getentropy(ret_secret, CFS_MIRROR_SECRET_BYTES) ? errno : draw_id(ret_id);
}

int end_add(struct end *end, uint64_t id, unsigned side, uint64_t seconds)
{
	struct volume_request request = { .args.mirror.add.id = id,
					  .args.mirror.add.side = side,
					  .args.mirror.add.interval_s = seconds };
	const int err = draw_id(&request.args.mirror.add.self);

	if (end_is_top(end))
		request.args.mirror.add.move = CFS_MIRROR_TOP;
	else if (end->state.orders & CFS_ORDER_GUARDED)
		request.args.mirror.add.move = CFS_MIRROR_GUARDED_COPY;
	else if (end->config.local)
		request.args.mirror.add.move = side ? CFS_MIRROR_MOVE_COPY : CFS_MIRROR_LOSSLESS;
	return err ? err : store_config(end, CFS_MIRROR_ADD, request);
}

int end_configure(struct end *end, uint64_t seconds)
{
	return store_config(end, CFS_MIRROR_CONFIGURE,
			    (struct volume_request){ .args.mirror.configure.interval_s = seconds });
}

int end_order(struct end *end, uint64_t set, uint64_t clear)
{
	return control(end, CFS_MIRROR_ORDER,
		       (struct volume_request){ .args.mirror.order.set = set,
						.args.mirror.order.clear = clear });
}

static int rescue(const struct end *end, uint64_t dir)
{
	const struct volume_request request = { .action = CFS_CONTROL_MIRROR,
						.args.mirror.verb = CFS_MIRROR_RESCUE,
						.args.mirror.rescue.dir = dir };

	return volume_control(end->dir, &request, NULL);
}

int end_undo(struct end *end, enum cfs_mirror_verb verb)
{
	struct volume_request request = { .action = CFS_CONTROL_MIRROR, .args.mirror.verb = verb };
	uint32_t waited_us = 0;

	for (;;) {
		union cfs_control_rep step = { .mirror.progress = 0 };
		const int err = volume_control(end->dir, &request, &step);

		request.args.mirror.undo.progress = step.mirror.progress;
		if (err == EAGAIN && volume_retry(&waited_us))
			continue;
		if (!err && step.mirror.error == ENOTEMPTY && !rescue(end, step.mirror.ino))
			continue;
		if (err || step.mirror.error)
			return err ? err : (int)step.mirror.error;
		if (step.mirror.progress == CFS_UNDO_DONE)
			return verb == CFS_MIRROR_REMOVE ? 0 : end_query(end);
	}
}

/* ---- waiting for the agents ---- */

static void note_signal(int number)
{
	interrupted = number;
}

/* A second signal ends the program, in case the withdrawal hangs. */
static void catch_signals(struct sigaction ret_saved[CFS_ARRAY_SIZE(stop_signals)])
{
	const struct sigaction action = { .sa_handler = note_signal,
					  .sa_flags = (int)SA_RESETHAND };

	interrupted = 0;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(stop_signals); i++)
		if (!sigaction(stop_signals[i], NULL, &ret_saved[i]) &&
		    ret_saved[i].sa_handler != SIG_IGN)
			sigaction(stop_signals[i], &action, NULL);
}

static void restore_signals(const struct sigaction saved[CFS_ARRAY_SIZE(stop_signals)])
{
	for (size_t i = 0; i < CFS_ARRAY_SIZE(stop_signals); i++)
		sigaction(stop_signals[i], &saved[i], NULL);
}

static int check_agents(const struct end *end, const struct cfs_mirror *before, struct watch *watch)
{
	const struct cfs_mirror *state = &end->state;
	const uint64_t now_ns = cfs_boot_ns();

	if (!cfs_mirror_error_stops_rounds(end->error) ||
	    (state->next.serial == before->next.serial && state->round_bytes > before->round_bytes))
		watch->progress_ns = now_ns;
	if (state->agent)
		watch->agent_ns = now_ns;
	if (state->contact_ns != before->contact_ns || state->work == CFS_MIRROR_REVERTING)
		watch->contact_ns = now_ns;
	if (state->orders & CFS_ORDER_PAUSE)
		return ECANCELED;
	if (now_ns - watch->progress_ns > ERROR_SECONDS * CFS_NSEC_PER_SEC)
		return EREMOTEIO;
	if (now_ns - watch->agent_ns > NO_AGENT_SECONDS * CFS_NSEC_PER_SEC)
		return EUNATCH;
	return now_ns - watch->contact_ns > SILENCE_SECONDS * CFS_NSEC_PER_SEC ? EHOSTUNREACH : 0;
}

/* Until @syncs are done and @orders are cleared. */
static int await_agents(struct end *end, uint64_t syncs, uint64_t orders)
{
	const uint64_t start_ns = cfs_boot_ns();
	struct watch watch = { start_ns, start_ns, start_ns };
	struct cfs_mirror before = end->state;
	int err = 0;

	while (!err && (end->state.syncs_done < syncs || end->state.orders & orders)) {
		err = interrupted ? EINTR : check_agents(end, &before, &watch);
		if (err)
			break;
		before = end->state;
		usleep(VOLUME_POLL_US);
		err = end_query(end);
	}
	return err;
}

int end_sync(struct end *end, bool restart)
{
	const struct volume_request request = {
		.args.mirror.order.set = restart ? CFS_ORDER_RESTART : 0,
		.args.mirror.order.syncs = 1,
	};
	struct sigaction saved[CFS_ARRAY_SIZE(stop_signals)];
	int err;

	if (end->state.orders & CFS_ORDER_RESTORED)
		return EKEYREVOKED;
	if (end->state.orders & CFS_ORDER_PAUSE)
		return ECANCELED;
	catch_signals(saved);
	err = control(end, CFS_MIRROR_ORDER, request);
	if (!err)
		err = await_agents(end, end->state.syncs_asked, 0);
	restore_signals(saved);
	return err;
}

/* Keeps end->error, which explains the failure. */
static void withdraw(struct end *end, enum cfs_mirror_order order)
{
	struct end after = *end;
	const int err = end_order(&after, 0, order);

	if (err && err != ENOKEY)
		args_fail(end->path, "the order could not be withdrawn: %s", args_explain(err));
	end->state = after.state;
}

int end_change_role(struct end *end, enum cfs_mirror_order order)
{
	const uint64_t goal = order == CFS_ORDER_PROMOTE ? CFS_MIRROR_PRIMARY : CFS_MIRROR_REPLICA;
	const uint64_t former = end->state.role;
	struct sigaction saved[CFS_ARRAY_SIZE(stop_signals)];
	int err;

	if (end->state.orders & CFS_ORDER_RESTORED)
		return EKEYREVOKED;
	if (end->state.orders & CFS_ORDER_PAUSE)
		return ECANCELED;
	catch_signals(saved);
	err = end_order(end, order, 0);
	if (!err || err == EINTR) {
		err = err ? err : await_agents(end, 0, order);
		if (err)
			withdraw(end, order);
	}
	restore_signals(saved);
	if (end->state.role != goal)
		return err ? err : EIDRM;
	return former == goal ? err : 0;
}

/* ---- messages ---- */

static const char *explain(const struct end *end, int err)
{
	switch (err) {
	case ENOKEY:
		return "not the root of a mirrored volume: see claudefs mirror ls";
	case EISNAM:
		return "it is mirrored with its directory: run the command there";
	case ECANCELED:
		return "the mirror is paused: run claudefs mirror resume";
	case EKEYREVOKED:
		return cfs_mirror_restored_text(end->config.local);
	case EUNATCH:
		return end->state.side ?
			       "no agent serves it, or the peer is unreachable: check claudefs-mirror at both sites" :
			       "no agent serves it: start claudefs-mirror at this site";
	case EHOSTUNREACH:
		return "the peer is unreachable: check the link, and claudefs-mirror at the other site; after a power cut, try again in a minute";
	case EINTR:
		return "interrupted: see claudefs mirror status";
	case EIDRM:
		return "another command has withdrawn the order: see claudefs mirror status";
	case ENODATA:
		return "the replica has no complete round yet, so there is nothing to promote";
	case ENOTEMPTY:
		return "a directory that must be deleted has snapshots: see claudefs snapshot ls";
	case ETXTBSY:
		return "a cache=cto mount has a file in it open for writing: close that, and try again";
	case ENOLCK:
		return "a client has lost its lease before it stored its writes: let it reconnect, and try again";
	case EMSGSIZE:
		return "the identity maps and addresses are too long: merge some ranges";
	default:
		return NULL;
	}
}

int end_fail(const struct end *end, int err)
{
	char escaped[4 * sizeof(end->error)];
	const char *text = err == EREMOTEIO ?
				   cfs_escape_message(end->error, escaped, sizeof(escaped)) :
				   explain(end, err);

	return text ? args_fail(end->path, "%s", text) : args_admin_status(end->path, err);
}
