// SPDX-License-Identifier: MIT
/* guest.c ADDRESS TOKEN: prints what a server answers to a peer without a certificate. */
#include "net/link.h"
#include "base/version.h"
#include "rpc/codec.h"
#include "rpc/conn.h"
#include "tls/token.h"

#include <claudefs/wire_tls.h>
#include <stdio.h>
#include <stdlib.h>

#define OPCODES 128u
#define TIMEOUT_NS (60 * CFS_NSEC_PER_SEC)

static struct cfs_link_opts link_opts = { .transport = CFS_TRANSPORT_TCP };
static const char *address;

/* Whether a reply comes. @opcode 0: sends nothing. */
static bool is_answered(uint16_t opcode, const void *body, size_t len, uint32_t *ret_status)
{
	static char text[CFS_BODY_MAX];
	const struct iovec part = { (void *)body, len };
	const uint64_t deadline_ns = cfs_boot_ns() + TIMEOUT_NS;
	struct cfs_rpc_reply reply = { .body = text, .body_max = sizeof(text) };
	struct cfs_rpc_conn *conn = NULL;
	struct cfs_msg_hdr hdr;
	int rc;

	if (cfs_rpc_connect(address, &link_opts, 0, &conn))
		exit(1);
	cfs_hdr_init(&hdr, opcode);
	rc = opcode ? cfs_rpc_call(conn, &hdr, &part, 1, NULL, 0, &reply, -1, deadline_ns) :
		      cfs_rpc_recv(conn, &reply, -1, deadline_ns);
	cfs_rpc_close(conn);
	if (rc == -ETIMEDOUT)
		exit(1);
	*ret_status = cfs_le32_to_cpu(reply.hdr.status);
	return !rc;
}

int main(int argc, char **argv)
{
	static const char large[CFS_TOKEN_REQUEST_MAX + 1];
	const struct cfs_hello_req hello = { .version_min = cfs_cpu_to_le32(CFS_WIRE_VERSION),
					     .version_max = cfs_cpu_to_le32(CFS_WIRE_VERSION),
					     .role = cfs_cpu_to_le32(CFS_ROLE_ADMIN),
					     .flags = cfs_cpu_to_le32(CFS_VERSION_CODE
								      << CFS_HELLO_VERSION_SHIFT) };
	struct cfs_token token;
	unsigned answered = 0;
	uint32_t status = 0;

	if (argc != 3 || !cfs_token_parse(argv[2], &token) ||
	    cfs_creds_open_guest(&token, &link_opts.creds))
		return 2;
	address = argv[1];
	if (!is_answered(CFS_OP_ENROL, "{}", 2, &status) || status != EKEYREJECTED)
		return 1;
	for (uint16_t opcode = 1; opcode < OPCODES; opcode++)
		answered += opcode != CFS_OP_ENROL &&
			    is_answered(opcode, &hello, sizeof(hello), &status);
	printf("answered %u, large %s", answered,
	       is_answered(CFS_OP_ENROL, large, sizeof(large), &status) && status != CFS_E_PROTO ?
		       "read" :
		       "refused");
	printf(", idle %s\n", is_answered(0, NULL, 0, &status) ? "answered" : "closed");
	cfs_creds_close(link_opts.creds);
	return 0;
}
