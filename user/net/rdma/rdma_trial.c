// SPDX-License-Identifier: MIT
/*
 * rdma_trial.c - a link's trial; see rdma_link.h. It is an ordinary request with lent buffers, so
 * the acceptor makes one RDMA READ and one RDMA WRITE.
 */
#include <pthread.h>
#include <sys/mman.h>

#include "net/header.h"
#include "net/rdma/rdma_link_i.h"

/* All trials share these. The source stays zero, and nothing reads the sink. */
static struct {
	uint8_t source[CFS_RDMA_TRIAL_BYTES], sink[CFS_RDMA_TRIAL_BYTES];
} *buffers;

static void map_buffers(void)
{
	buffers = mmap(NULL, sizeof(*buffers), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS,
		       -1, 0);
}

/* An acceptor's reply is done when the connector's device has acknowledged it. */
static void sent(struct cfs_rdma_out *out)
{
	struct cfs_rdma_link *link = cfs_container_of(out, struct cfs_rdma_link, trial_out);

	if (link->side == CFS_RDMA_ACCEPTOR)
		link->trial = CFS_RDMA_TRIAL_PASSED;
}

static int send_payload(struct cfs_rdma_link *link)
{
	struct cfs_rdma_out *out = &link->trial_out;

	*out = (struct cfs_rdma_out){ .payload = buffers->source, .done = sent };
	if (link->side == CFS_RDMA_CONNECTOR) {
		cfs_hdr_init(&out->hdr, CFS_OP_RDMA_TRIAL);
		out->lent = true;
		out->sink = (struct iovec){ buffers->sink, sizeof(buffers->sink) };
	} else {
		cfs_hdr_init_reply(&out->hdr, &link->rx.first.hdr, 0);
	}
	cfs_hdr_seal(&out->hdr, "", 0, CFS_RDMA_TRIAL_BYTES);
	link->trial = CFS_RDMA_TRIAL_SENDING;
	cfs_rdma_link_send(link, out);
	return cfs_rdma_link_poll(link);
}

/* Returns 1 when the peer's payload has arrived. Any other message is left for the driver. */
static int receive_payload(struct cfs_rdma_link *link)
{
	if (link->trial != CFS_RDMA_TRIAL_RECEIVING) {
		struct cfs_msg_hdr hdr;
		const int rc = cfs_rdma_link_header(link, &hdr);

		if (rc <= 0)
			return rc;
		if (cfs_le16_to_cpu(hdr.opcode) != CFS_OP_RDMA_TRIAL)
			return 0;
		if (hdr.body_len || cfs_le32_to_cpu(hdr.payload_len) != CFS_RDMA_TRIAL_BYTES)
			return rdma_fail(link, -EPROTO);
		link->trial = CFS_RDMA_TRIAL_RECEIVING;
		cfs_rdma_link_place(link, NULL, buffers->sink);
	}
	return cfs_rdma_link_finish(link);
}

static int run_as_connector(struct cfs_rdma_link *link)
{
	const int rc = link->trial ? receive_payload(link) : send_payload(link);

	if (rc <= 0)
		return rc;
	link->trial = CFS_RDMA_TRIAL_PASSED;
	return 0;
}

static int run_as_acceptor(struct cfs_rdma_link *link)
{
	const int rc = link->trial < CFS_RDMA_TRIAL_SENDING ? receive_payload(link) : 0;

	return rc > 0 ? send_payload(link) : rc;
}

int cfs_rdma_link_run_trial(struct cfs_rdma_link *link)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	int rc;

	pthread_once(&once, map_buffers);
	if (buffers == MAP_FAILED)
		return -ENOMEM;
	rc = cfs_rdma_link_poll(link);
	if (rc)
		return rc;
	rc = link->side == CFS_RDMA_CONNECTOR ? run_as_connector(link) : run_as_acceptor(link);
	return link->lacks_memory ? -ENOMEM : rc;
}

enum cfs_rdma_trial cfs_rdma_link_trial(const struct cfs_rdma_link *link)
{
	return link->trial;
}
