/* SPDX-License-Identifier: MIT */
/* cmd_server.c - one question to a server, on an ADMIN connection of its own; see cmd.h. */
#include "cmd.h"

#include "base/addr.h"
#include "rpc/codec.h"
#include "rpc/conn.h"
#include "tls/creds.h"

#include <stdlib.h>

#define TIMEOUT_MS 5000u

static struct cfs_creds *creds; /* of this process; NULL: in the clear */

static void close_creds(void)
{
	cfs_creds_close(creds);
}

int cmd_use_tls(const char *verb, const char *dir)
{
	char why[CFS_CREDS_WHY_MAX];

	dir = dir ?: getenv("CLAUDEFS_TLS");
	if (!dir || !*dir)
		return CMD_OK;
	if (cfs_creds_open(dir, CFS_CERT_CLIENT, why, &creds))
		return cmd_fail(CMD_FAIL, verb, "%s", why);
	atexit(close_creds);
	return CMD_OK;
}

int cmd_call_server(const char *addr, uint16_t opcode, const void *req, uint32_t req_len, char *buf,
		    uint32_t max, uint32_t *ret_len)
{
	uint64_t deadline = cfs_boot_ns() + TIMEOUT_MS * CFS_NSEC_PER_MSEC;
	struct iovec body = { (void *)(uintptr_t)req, req_len };
	struct cfs_rpc_reply r = { .body_max = max };
	struct cfs_rpc_conn *conn = NULL;
	struct cfs_hello_rep hello;
	struct cfs_msg_hdr hdr;
	char full[300];
	int rc;

	r.body = buf;
	rc = cfs_addr_full(addr, full, sizeof(full));
	if (!rc)
		rc = cfs_rpc_connect(full,
				     &(struct cfs_link_opts){ .creds = creds,
							      .transport = CFS_TRANSPORT_TCP },
				     TIMEOUT_MS, &conn);
	if (rc)
		return rc;
	rc = cfs_rpc_hello(conn, CFS_ROLE_ADMIN, 0, NULL, &hello, -1, deadline);
	if (!rc) {
		cfs_hdr_init(&hdr, opcode);
		rc = cfs_rpc_call(conn, &hdr, &body, req_len ? 1 : 0, NULL, 0, &r, -1, deadline);
	}
	if (!rc) {
		rc = (int)cfs_le32_to_cpu(r.hdr.status);
		*ret_len = r.body_len;
		if (rc == EACCES && !r.body_len) /* other refusals carry their reason */
			rc = -CMD_E_CONFINED;
	}
	cfs_rpc_close(conn);
	return rc;
}

int cmd_ask_server(const char *addr, char *buf, uint32_t max, uint32_t *ret_len)
{
	int rc = cmd_call_server(addr, CFS_OP_STATUS, NULL, 0, buf, max, ret_len);

	return rc > 0 ? -EPROTO : rc;
}

const char *cmd_server_strerror(int err)
{
	if (err == -CMD_E_CONFINED)
		return "a certificate that is confined to a directory may not query the servers: "
		       "ask the mount (claudefs status MOUNTPOINT), or use other credentials";
	return cfs_tls_strerror(err);
}

int cmd_fail_server(const char *verb, const char *addr, int err)
{
	return cmd_fail(CMD_FAIL, verb, "%s: %s%s", addr, cmd_server_strerror(err),
			err == -ECONNREFUSED ? ": is claudefsd running?" : "");
}
