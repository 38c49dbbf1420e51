// SPDX-License-Identifier: MIT
/* path_report.c - see path_report.h. */
#include "client/core/paths/path_report.h"

#include "base/log.h"
#include "client/core/client.h"
#include "client/core/jobs.h"

#include <errno.h>
#include <time.h>

#define CHECK_PAUSE_NS (3 * CFS_NSEC_PER_SEC)
/* Each check costs a handshake, and the leader may be doubted by all because it is overloaded. */
#define PAUSE_PER_SESSION_NS CFS_NSEC_PER_MSEC
#define REPORT_SOON_NS (5 * CFS_NSEC_PER_SEC)
#define REPORT_EVERY_NS (600 * CFS_NSEC_PER_SEC) /* 17 a second from 10,000 clients */
#define CLOCK_STEP_NS (500 * CFS_NSEC_PER_MSEC)

static struct cfs_client_vitals vitals_of(struct cfs_client *c, const struct cfs_path_findings *f)
{
	struct cfs_client_vitals vitals = { .session = cfs_cpu_to_le64(cfs_mds_session(c->mds)),
					    .own_link = cfs_cpu_to_le32(f->own_link),
					    .n_paths = cfs_cpu_to_le32(f->n_faulty) };
	struct timespec wall;

	clock_gettime(CLOCK_REALTIME, &wall);
	vitals.real_ns =
		cfs_cpu_to_le64((uint64_t)wall.tv_sec * CFS_NSEC_PER_SEC + (uint64_t)wall.tv_nsec);
	for (unsigned i = 0; i < f->n_faulty; i++)
		vitals.paths[i] = (struct cfs_path_vitals){ cfs_cpu_to_le32(f->faulty[i].target),
							    cfs_cpu_to_le32(f->faulty[i].fault) };
	return vitals;
}

/* ---- checking ---- */

static void check(struct cfs_client *c, void *arg)
{
	struct cfs_path_report *r = arg;
	const enum cfs_path_fault own_link = r->next.own_link;

	cfs_paths_check(c, &r->next);
	if (r->next.own_link == CFS_PATH_NO_LARGE && own_link != CFS_PATH_NO_LARGE)
		cfs_warn(
			"large messages to all servers time out: check this machine's MTU and link");
	if (cfs_paths_are_faulty(&r->next) && r->next.has_relay && !cfs_client_stopping(c) &&
	    !__atomic_load_n(&c->mds->connected, __ATOMIC_RELAXED)) {
		const struct cfs_client_vitals vitals = vitals_of(c, &r->next);

		cfs_paths_relay(c, r->next.relay, &vitals);
	}
	__atomic_store_n(&r->phase, CFS_PATHS_CHECKED, __ATOMIC_RELEASE);
}

static bool has_cause(const struct cfs_path_report *r, const struct cfs_client *c, uint64_t now_ns)
{
	const uint64_t doubted_ns = __atomic_load_n(&c->nodes.doubted_ns, __ATOMIC_RELAXED);

	return cfs_paths_are_faulty(&r->findings) ||
	       (doubted_ns && now_ns < doubted_ns + CFS_DOUBT_NS);
}

static void set_phase(struct cfs_path_report *r, enum cfs_path_phase phase)
{
	__atomic_store_n(&r->phase, phase, __ATOMIC_RELAXED);
}

void cfs_path_report_advance(struct cfs_path_report *r, struct cfs_client *c, uint32_t crowd)
{
	const uint64_t now_ns = cfs_boot_ns();

	switch (__atomic_load_n(&r->phase, __ATOMIC_ACQUIRE)) {
	case CFS_PATHS_IDLE:
		if (!has_cause(r, c, now_ns))
			break;
		r->check_ns = cfs_max(r->check_ns, now_ns + crowd * PAUSE_PER_SESSION_NS);
		set_phase(r, CFS_PATHS_WAITING);
		break;
	case CFS_PATHS_WAITING:
		if (now_ns < r->check_ns)
			break;
		set_phase(r, CFS_PATHS_CHECKING);
		if (!has_cause(r, c, now_ns) || cfs_jobs_submit(c->mds->jobs, check, r))
			set_phase(r, CFS_PATHS_IDLE);
		break;
	case CFS_PATHS_CHECKING:
		break;
	case CFS_PATHS_CHECKED:
		r->unsent |= cfs_paths_are_faulty(&r->findings) || cfs_paths_are_faulty(&r->next);
		r->findings = r->next;
		r->check_ns = now_ns + CHECK_PAUSE_NS;
		set_phase(r, CFS_PATHS_IDLE);
	}
}

/* ---- reporting ---- */

bool cfs_path_report_due(struct cfs_path_report *r, struct cfs_client *c,
			 struct cfs_client_vitals *ret)
{
	const uint64_t now_ns = cfs_boot_ns();
	uint64_t epoch_ns;

	if (!r->sent_ns) /* a brief session, or a crowd that reconnects, sends nothing yet */
		r->sent_ns = now_ns;
	if (!r->unsent && now_ns < r->sent_ns + REPORT_SOON_NS)
		return false;
	*ret = vitals_of(c, &r->findings);
	epoch_ns = cfs_le64_to_cpu(ret->real_ns) - now_ns;
	if (!r->unsent && now_ns < r->due_ns &&
	    epoch_ns - r->epoch_ns + CLOCK_STEP_NS < 2 * CLOCK_STEP_NS)
		return false;
	r->unsent = false;
	r->sent_ns = now_ns;
	r->due_ns = now_ns + REPORT_EVERY_NS;
	r->epoch_ns = epoch_ns;
	return true;
}

void cfs_path_report_answered(struct cfs_path_report *r, uint32_t status)
{
	if (status == ERANGE)
		r->due_ns = 0;
}

void cfs_path_report_disconnected(struct cfs_path_report *r)
{
	r->due_ns = r->sent_ns = 0;
}
