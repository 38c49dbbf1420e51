// SPDX-License-Identifier: MIT
/* rdma_direct.c - see rdma_direct.h. */
#include "net/rdma/rdma_direct.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/boottime.h"
#include "net/header.h"
#include "net/rdma/rdma_memlock.h"
#include "net/rdma/rdma_policy.h"

#define STALL_NS (2 * CFS_NSEC_PER_SEC) /* inside a message, until interrupts count */
#define POLL_MAX_NS CFS_NSEC_PER_SEC /* ppoll's clock stops during suspend; deadlines do not */

void cfs_rdma_direct_init(struct cfs_rdma_direct *r, struct cfs_direct *anchor,
			  const struct cfs_link_opts *link)
{
	*r = (struct cfs_rdma_direct){ .anchor = anchor,
				       .forbidden = cfs_rdma_forbidden(link),
				       .obstacle = CFS_NO_RDMA_USE,
				       .requested = link && link->transport == CFS_TRANSPORT_RDMA };
}

/* The libraries are loaded last, and only if they are of use. */
static enum cfs_no_rdma find_obstacle(struct cfs_rdma_direct *r, bool offered)
{
	if (!cfs_rdma_peer_host(r->anchor->fd, &r->connector.host))
		return CFS_NO_RDMA_LOOPBACK;
	if (!offered)
		return cfs_rdma_has_module() ? CFS_NO_RDMA_NOT_OFFERED : CFS_NO_RDMA_MODULE;
	if (cfs_rdma_has_module() && !cfs_rdma_memlock_suffices())
		return CFS_NO_RDMA_MEMORY;
	return cfs_rdma_missing();
}

/*
 * A connection without a session is too short to gain. It still loads the libraries, before any
 * request with a deadline would have to.
 */
void cfs_rdma_direct_enable(struct cfs_rdma_direct *r, struct cfs_rdma_welcome welcome)
{
	enum cfs_no_rdma obstacle;

	if (r->phase != CFS_RDMA_OFF || r->forbidden)
		return;
	obstacle = find_obstacle(r, welcome.offered);
	if (!welcome.has_session)
		return;
	r->obstacle = obstacle;
	if (!obstacle)
		r->phase = CFS_RDMA_IDLE;
	else if (r->requested)
		cfs_rdma_note_outcome(&r->connector.host, CFS_RDMA_CONNECTOR, obstacle);
}

static void leave(struct cfs_rdma_direct *r, int err)
{
	if (r->link)
		cfs_rdma_connector_left(&r->connector, r->link, err);
	cfs_rdma_link_destroy(r->link);
	cfs_rdma_attempt_cancel(r->attempt);
	r->link = NULL;
	r->attempt = NULL;
	r->phase = CFS_RDMA_OFF;
}

/* Replies that the owner has not looked for are no stall. */
void cfs_rdma_direct_close(struct cfs_rdma_direct *r)
{
	if (r->link)
		(void)cfs_rdma_link_poll(r->link);
	leave(r, 0);
}

struct cfs_link_info cfs_rdma_direct_describe(const struct cfs_rdma_direct *r)
{
	struct cfs_link_info info;

	if (r->phase >= CFS_RDMA_SWITCHING)
		return CFS_RDMA_LINK_INFO;
	info = cfs_direct_describe(r->anchor);
	info.no_rdma = r->forbidden ?: r->obstacle;
	if (!info.no_rdma) {
		info.latest_no_rdma = cfs_rdma_outcome_variable(&r->connector.host);
		info.no_rdma = *info.latest_no_rdma;
	}
	return info;
}

int cfs_rdma_direct_break(struct cfs_rdma_direct *r, int err)
{
	leave(r, err == -EINTR ? 0 : err);
	return cfs_direct_break(r->anchor, err);
}

/* Passes on the result of a call on the anchor. */
static int checked(struct cfs_rdma_direct *r, int rc)
{
	if (r->anchor->err)
		cfs_rdma_direct_break(r, r->anchor->err);
	return rc;
}

/* ---- moving to RDMA ---- */

static void request(struct cfs_rdma_direct *r, uint16_t opcode, enum cfs_rdma_phase next,
		    uint64_t deadline_ns)
{
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, opcode);
	if (!checked(r, cfs_direct_send(r->anchor, &hdr, NULL, 0, NULL, 0, deadline_ns)))
		r->phase = next;
}

static void follow_plan(struct cfs_rdma_direct *r, uint64_t deadline_ns)
{
	const struct cfs_rdma_plan plan = cfs_rdma_connector_plan(&r->connector, cfs_boot_ns());

	if (plan.fault) {
		cfs_le32 fault = cfs_cpu_to_le32(plan.fault);
		const struct iovec body = { &fault, sizeof(fault) };
		struct cfs_msg_hdr hdr;

		cfs_hdr_init(&hdr, CFS_OP_RDMA_FAULT);
		if (checked(r, cfs_direct_send(r->anchor, &hdr, &body, 1, NULL, 0, deadline_ns)))
			return;
	}
	if (plan.ask)
		request(r, CFS_OP_RDMA_OFFER, CFS_RDMA_ASKED, deadline_ns);
}

static void advance(struct cfs_rdma_direct *r, uint64_t deadline_ns)
{
	if (r->attempt && cfs_rdma_attempt_is_over(r->attempt)) {
		r->link = cfs_rdma_connector_finish(&r->connector, r->attempt);
		r->attempt = NULL;
		r->phase = CFS_RDMA_IDLE;
		if (r->link)
			request(r, CFS_OP_RDMA_SWITCH, CFS_RDMA_SWITCHING, deadline_ns);
	}
	if (r->phase == CFS_RDMA_IDLE)
		follow_plan(r, deadline_ns);
	else if (r->link && cfs_rdma_connector_must_leave(&r->connector, r->link))
		cfs_rdma_direct_break(r, -ECONNRESET);
}

static bool is_awaited_reply(const struct cfs_rdma_direct *r, const struct cfs_msg_hdr *hdr)
{
	const uint16_t opcode = cfs_le16_to_cpu(hdr->opcode);

	return (r->phase == CFS_RDMA_ASKED && opcode == CFS_OP_RDMA_OFFER) ||
	       (r->phase == CFS_RDMA_SWITCHING && opcode == CFS_OP_RDMA_SWITCH);
}

static int take_reply(struct cfs_rdma_direct *r, const struct cfs_direct_wait *wait,
		      const struct cfs_msg_hdr *hdr)
{
	struct cfs_rdma_offer body;
	const int rc = cfs_direct_recv_rest(r->anchor, wait, (struct iovec){ &body, sizeof(body) },
					    (struct iovec){ 0 });

	if (rc)
		return rc;
	if (r->phase == CFS_RDMA_SWITCHING) {
		r->phase = CFS_RDMA_ON;
		return 0;
	}
	r->attempt = cfs_rdma_connector_begin(&r->connector, hdr, &body);
	r->phase = r->attempt ? CFS_RDMA_CONNECTING : CFS_RDMA_IDLE;
	return 0;
}

/* ---- waiting ---- */

/* After the switch, the anchor delivers only its end, possibly with a TLS alert. */
static int anchor_error(struct cfs_rdma_direct *r)
{
	const struct cfs_direct_wait at_once = { .deadline_ns = 0, .interrupt_fd = -1 };
	struct cfs_direct_watch *watch = r->anchor->watch;
	struct cfs_msg_hdr hdr;
	int rc;

	if (r->phase != CFS_RDMA_ON)
		return -ECONNRESET;
	r->anchor->watch = NULL;
	rc = cfs_direct_recv_header(r->anchor, &at_once, &hdr);
	r->anchor->watch = watch;
	return rc ? r->anchor->err : -EPROTO;
}

/* Returns 0 after any event of the link or the anchor, -ETIMEDOUT, or -EINTR. */
static int poll_once(struct cfs_rdma_direct *r, int interrupt_fd, uint64_t ns)
{
	struct pollfd fds[] = {
		{ .fd = cfs_rdma_link_completion_fd(r->link), .events = POLLIN },
		{ .fd = cfs_rdma_link_manager_fd(r->link), .events = POLLIN },
		{ .fd = r->anchor->fd, .events = r->phase == CFS_RDMA_ON ? POLLIN : POLLRDHUP },
		{ .fd = interrupt_fd, .events = POLLIN },
	};
	const struct timespec ts = { (time_t)(ns / CFS_NSEC_PER_SEC),
				     (long)(ns % CFS_NSEC_PER_SEC) };
	const int n = ppoll(fds, CFS_ARRAY_SIZE(fds), &ts, NULL);

	if (n < 0 && errno != EINTR && errno != EAGAIN)
		r->hangup = -errno;
	else if (n <= 0)
		return -ETIMEDOUT;
	else if (fds[0].revents)
		cfs_rdma_link_notified(r->link);
	else if (fds[2].revents)
		r->hangup = anchor_error(r);
	else if (fds[1].revents)
		r->hangup = cfs_rdma_link_manage(r->link);
	else
		return -EINTR;
	return 0;
}

/* Waits for an event and polls the link. Any error but -ETIMEDOUT and -EINTR has broken it. */
static int await(struct cfs_rdma_direct *r, int interrupt_fd, uint64_t deadline_ns)
{
	struct cfs_direct_watch *watch = r->anchor->watch;
	const uint64_t slice_ns = watch ? CFS_DIRECT_WATCH_MS * CFS_NSEC_PER_MSEC : POLL_MAX_NS;
	const uint64_t since_ns = cfs_boot_ns();
	int rc = r->hangup;

	for (uint64_t now = since_ns; !rc;) {
		rc = poll_once(r, interrupt_fd,
			       now < deadline_ns ? cfs_min(deadline_ns - now, slice_ns) : 0);
		if (!rc) {
			rc = cfs_rdma_link_poll(r->link);
			break;
		}
		now = cfs_boot_ns();
		if (rc == -EINTR || now >= deadline_ns)
			return rc;
		rc = watch ? watch->quiet(watch, now - since_ns) : 0;
	}
	return rc ? cfs_rdma_direct_break(r, rc) : 0;
}

/* ---- sending ---- */

struct sending {
	struct cfs_rdma_out out;
	bool done;
};

static void sent(struct cfs_rdma_out *out)
{
	cfs_container_of(out, struct sending, out)->done = true;
}

static bool fits(const struct iovec *body, unsigned n_body, uint32_t payload_len)
{
	size_t room = CFS_BODY_MAX;

	if (n_body > CFS_DIRECT_PARTS_MAX || payload_len > CFS_PAYLOAD_MAX)
		return false;
	for (unsigned i = 0; i < n_body; i++) {
		if (body[i].iov_len > room)
			return false;
		room -= body[i].iov_len;
	}
	return true;
}

static int transmit(struct cfs_rdma_direct *r, struct cfs_rdma_out out, uint64_t deadline_ns)
{
	struct sending s = { .out = out };
	int rc;

	s.out.lent = r->lent;
	s.out.sink = r->sink;
	s.out.done = sent;
	cfs_rdma_link_send(r->link, &s.out);
	rc = cfs_rdma_link_poll(r->link);
	while (!rc && !s.done)
		rc = await(r, -1, deadline_ns);
	return rc ? cfs_rdma_direct_break(r, rc) : 0;
}

int cfs_rdma_direct_send(struct cfs_rdma_direct *r, struct cfs_msg_hdr *hdr,
			 const struct iovec *body, unsigned n_body, const void *payload,
			 uint32_t payload_len, uint64_t deadline_ns)
{
	advance(r, deadline_ns);
	if (r->phase < CFS_RDMA_SWITCHING)
		return checked(r, cfs_direct_send(r->anchor, hdr, body, n_body, payload,
						  payload_len, deadline_ns));
	if (!fits(body, n_body, payload_len))
		return -EMSGSIZE;
	cfs_hdr_seal_iov(hdr, body, n_body, payload_len);
	return transmit(r, (struct cfs_rdma_out){ .hdr = *hdr, .body = body, .payload = payload },
			deadline_ns);
}

/* The registration pins the page cache, so the mapping need not last. NULL if that fails. */
static struct ibv_mr *expose_file(struct cfs_rdma_direct *r, const struct cfs_file_range *range)
{
	const size_t skip = range->off % (size_t)sysconf(_SC_PAGESIZE);
	struct ibv_mr *mr;
	struct stat st;
	uint8_t *map;

	if (range->len <= CFS_RDMA_INLINE_MAX || fstat(range->fd, &st) ||
	    (uint64_t)st.st_size < range->off + range->len)
		return NULL;
	map = mmap(NULL, skip + range->len, PROT_READ, MAP_SHARED, range->fd,
		   (off_t)(range->off - skip));
	if (map == MAP_FAILED)
		return NULL;
	mr = cfs_rdma_link_expose(r->link, map + skip, range->len);
	munmap(map, skip + range->len);
	return mr;
}

static int read_range(const struct cfs_file_range *range, uint8_t *to)
{
	for (size_t at = 0; at < range->len;) {
		const ssize_t n =
			pread(range->fd, to + at, range->len - at, (off_t)(range->off + at));

		if (n > 0)
			at += (size_t)n;
		else if (!n || errno != EINTR)
			return n ? -errno : -ENODATA;
	}
	return 0;
}

int cfs_rdma_direct_send_file(struct cfs_rdma_direct *r, struct cfs_msg_hdr *hdr,
			      const struct iovec *body, unsigned n_body,
			      const struct cfs_file_range *payload, uint64_t deadline_ns)
{
	struct cfs_rdma_out out = { .body = body };
	uint8_t *copy;
	int rc;

	advance(r, deadline_ns);
	if (r->phase < CFS_RDMA_SWITCHING)
		return checked(r, cfs_direct_send_file(r->anchor, hdr, body, n_body, payload,
						       deadline_ns));
	if (!fits(body, n_body, payload->len))
		return -EMSGSIZE;
	cfs_hdr_seal_iov(hdr, body, n_body, payload->len);
	out.hdr = *hdr;
	out.source = expose_file(r, payload);
	if (out.source)
		return transmit(r, out, deadline_ns);
	r->lent = false;
	out.payload = copy = malloc(payload->len ?: 1);
	rc = copy ? read_range(payload, copy) : -ENOMEM;
	rc = rc ? cfs_rdma_direct_break(r, rc) : transmit(r, out, deadline_ns);
	free(copy);
	return rc;
}

/* ---- receiving ---- */

int cfs_rdma_direct_recv_header(struct cfs_rdma_direct *r, const struct cfs_direct_wait *wait,
				struct cfs_msg_hdr *ret_hdr)
{
	int rc;

	while (r->phase != CFS_RDMA_ON) {
		rc = cfs_direct_recv_header(r->anchor, wait, ret_hdr);
		if (rc || !is_awaited_reply(r, ret_hdr))
			return checked(r, rc);
		rc = take_reply(r,
				&(struct cfs_direct_wait){ .deadline_ns = wait->deadline_ns,
							   .interrupt_fd = wait->interrupt_fd },
				ret_hdr);
		if (rc)
			return checked(r, rc);
	}
	while (!(rc = cfs_rdma_link_header(r->link, &r->hdr))) {
		rc = await(r, wait->interrupt_fd, wait->nonblocking ? 0 : wait->deadline_ns);
		if (rc)
			return rc == -ETIMEDOUT && wait->nonblocking && r->link ? -EAGAIN : rc;
	}
	*ret_hdr = r->hdr;
	return rc < 0 ? cfs_rdma_direct_break(r, rc) : 0;
}

static int finish(struct cfs_rdma_direct *r, const struct cfs_direct_wait *wait, void *body,
		  void *payload)
{
	int rc;

	cfs_rdma_link_place(r->link, body, payload);
	while (!(rc = cfs_rdma_link_finish(r->link))) {
		rc = await(r, -1, cfs_min(cfs_boot_ns() + STALL_NS, wait->deadline_ns));
		if (rc == -ETIMEDOUT && r->link)
			rc = await(r, wait->interrupt_fd, wait->deadline_ns);
		if (rc)
			break;
	}
	return rc < 0 ? cfs_rdma_direct_break(r, rc) : 0;
}

int cfs_rdma_direct_recv_rest(struct cfs_rdma_direct *r, const struct cfs_direct_wait *wait,
			      struct iovec body, struct iovec payload)
{
	if (r->phase != CFS_RDMA_ON)
		return checked(r, cfs_direct_recv_rest(r->anchor, wait, body, payload));
	if (cfs_le32_to_cpu(r->hdr.body_len) > body.iov_len ||
	    cfs_le32_to_cpu(r->hdr.payload_len) > payload.iov_len)
		return cfs_rdma_direct_break(r, -EPROTO);
	return finish(r, wait, body.iov_base, payload.iov_base);
}

int cfs_rdma_direct_discard_rest(struct cfs_rdma_direct *r, const struct cfs_direct_wait *wait)
{
	if (r->phase != CFS_RDMA_ON)
		return checked(r, cfs_direct_discard_rest(r->anchor, wait));
	return finish(r, wait, NULL, NULL);
}
