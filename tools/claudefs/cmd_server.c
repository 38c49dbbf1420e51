/* SPDX-License-Identifier: MIT */
/* cmd_server.c - one question to a server, on an ADMIN connection of its own; see cmd.h. */
#include "cmd.h"

#include "access.h"
#include "base/addr.h"
#include "base/obstacle.h"
#include "rpc/codec.h"
#include "rpc/conn.h"
#include "rpc/connect_error.h"
#include "tls/creds.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TIMEOUT_MS 5000u

static struct cfs_creds *creds; /* of this process; NULL: in the clear */
static const char *spare_dir; /* see cmd_use_tls_on_demand() */

static void close_creds(void)
{
	cfs_creds_close(creds);
	creds = NULL;
}

int cmd_use_tls(const char *verb, const char *dir)
{
	char why[CFS_CREDS_WHY_MAX];
	int rc;

	dir = dir ?: getenv("CLAUDEFS_TLS");
	if (!dir || !*dir)
		return CMD_OK;
	close_creds();
	rc = cfs_creds_open(dir, CFS_CERT_CLIENT, why, &creds);
	if (rc)
		return cmd_fail(CMD_FAIL, verb, "%s%s", why,
				rc == -EACCES && geteuid() ? ": run this as root" : "");
	atexit(close_creds);
	return CMD_OK;
}

void cmd_use_tls_on_demand(const char *dir)
{
	spare_dir = *dir ? dir : NULL;
}

static bool load_spare(void)
{
	char why[CFS_CREDS_WHY_MAX];

	if (creds || !spare_dir || cfs_creds_open(spare_dir, CFS_CERT_CLIENT, why, &creds))
		return false;
	atexit(close_creds);
	return true;
}

/* A hung mount must not hang the command, so a path is told by its form where that is possible. */
bool cmd_names_mount(const char *text)
{
	struct statx st;

	if (strchr(text, '/') || strchr(text, ':'))
		return strchr(text, '/');
	return !statx(AT_FDCWD, text, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, 0, &st) ||
	       errno != ENOENT;
}

static int connect_one(const char *addr, size_t len, struct cfs_rpc_conn **ret_conn)
{
	const struct cfs_link_opts link = { .creds = creds, .transport = CFS_TRANSPORT_TCP };
	char name[256], full[300];
	int rc;

	if (!len || len >= sizeof(name))
		return -CFS_CONNECT_E_ADDRESS;
	snprintf(name, sizeof(name), "%.*s", (int)len, addr);
	rc = cfs_addr_full(name, full, sizeof(full));
	return rc ? rc :
		    cfs_connect_cause(full, cfs_rpc_connect(full, &link, TIMEOUT_MS, ret_conn));
}

static uint64_t deadline_ns(void)
{
	return cfs_boot_ns() + TIMEOUT_MS * CFS_NSEC_PER_MSEC;
}

static int greet(struct cmd_link *link, uint32_t role)
{
	struct cfs_hello_rep hello;
	const int rc = cfs_rpc_hello(link->conn, role, 0, NULL, &hello, -1, deadline_ns());

	if (rc)
		cfs_rpc_close(link->conn);
	else
		memcpy(link->cluster, hello.cluster, sizeof(link->cluster));
	if (rc && !cfs_greeting_cause(rc))
		return -EPROTO;
	return cfs_greeting_cause(rc);
}

/*
 * A server that hangs or is going down still accepts connections. The error is the last server's,
 * unless an earlier one has a TLS error, which says more.
 */
int cmd_link_open(struct cmd_link *link, const char *addr, uint32_t role)
{
	int error = -ENOTCONN;

	for (;;) {
		const size_t len = strcspn(addr, ",");
		const int rc = connect_one(addr, len, &link->conn) ?: greet(link, role);

		if (!rc || rc == -CFS_TLS_E_REQUIRED)
			return rc;
		if (cfs_tls_is_error(rc) || !cfs_tls_is_error(error))
			error = rc;
		if (!addr[len])
			return error;
		addr += len + 1;
	}
}

int cmd_link_call(struct cmd_link *link, uint16_t opcode, const void *req, uint32_t req_len,
		  void *buf, uint32_t max, uint32_t *ret_len)
{
	struct iovec body = { (void *)(uintptr_t)req, req_len };
	struct cfs_rpc_reply r = { .body = buf, .body_max = max };
	struct cfs_msg_hdr hdr;
	int rc;

	cfs_hdr_init(&hdr, opcode);
	rc = cfs_rpc_call(link->conn, &hdr, &body, req_len ? 1 : 0, NULL, 0, &r, -1, deadline_ns());
	if (rc)
		return rc;
	rc = (int)cfs_le32_to_cpu(r.hdr.status);
	*ret_len = r.body_len;
	return rc == EACCES && !r.body_len ? -CMD_E_CONFINED : rc; /* others carry their reason */
}

static int call_addr(const char *addr, uint16_t opcode, const void *req, uint32_t req_len,
		     char *buf, uint32_t max, uint32_t *ret_len)
{
	struct cmd_link link;
	int rc = cmd_link_open(&link, addr, CFS_ROLE_ADMIN);

	if (rc)
		return rc;
	rc = cmd_link_call(&link, opcode, req, req_len, buf, max, ret_len);
	cfs_rpc_close(link.conn);
	return rc;
}

int cmd_call_server(const char *addr, uint16_t opcode, const void *req, uint32_t req_len, char *buf,
		    uint32_t max, uint32_t *ret_len)
{
	const int rc = call_addr(addr, opcode, req, req_len, buf, max, ret_len);

	if (rc != -CFS_TLS_E_REQUIRED || !load_spare())
		return rc;
	return call_addr(addr, opcode, req, req_len, buf, max, ret_len);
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
	return cfs_connect_strerror(err);
}

int cmd_fail_server(const char *verb, const char *addr, int err)
{
	return cmd_fail(CMD_FAIL, verb, "%s: %s%s", addr, cmd_server_strerror(err),
			cfs_connect_hint(addr, err));
}
