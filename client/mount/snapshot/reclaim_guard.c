// SPDX-License-Identifier: MIT
/* reclaim_guard.c - see reclaim_guard.h. */
#include "client/mount/snapshot/reclaim_guard.h"

#include "base/addr.h"
#include "base/boottime.h"
#include "base/log.h"
#include "base/machine.h"
#include "client/core/client.h"
#include "net/socket.h"

#include <claudefs/wire_volume.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/utsname.h>
#include <unistd.h>

#define AFFECTED "this kernel may deadlock in reclaim, and "
#define ASKED_NODES_MAX 16u
#define ASK_MS 1000u /* for each */

bool cfs_reclaim_deadlock_is_fixed(const char *release)
{
	/* "fuse: fix readahead reclaim deadlock" is in 6.19, and in these stable releases. */
	static const struct {
		unsigned long minor, patch;
	} backports[] = { { 6, 120 }, { 12, 64 }, { 18, 3 } };
	char *at;
	const unsigned long major = strtoul(release, &at, 10);
	const unsigned long minor = *at == '.' ? strtoul(at + 1, &at, 10) : 0;
	const unsigned long patch = *at == '.' ? strtoul(at + 1, &at, 10) : 0;

	if (major != 6)
		return major > 6;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(backports); i++)
		if (minor == backports[i].minor)
			return patch >= backports[i].patch;
	return minor >= 19;
}

static bool is_kernel_fixed(void)
{
	struct utsname name;

	return !uname(&name) && cfs_reclaim_deadlock_is_fixed(name.release);
}

/* Resolving the path needs threads. Other mounts must stay free to write back in reclaim. */
static bool names_snapshot(const char *subdir)
{
	return strstr(subdir, "/" CFS_SNAPDIR_NAME "/") != NULL;
}

void cfs_reclaim_guard_raise(const char *subdir)
{
	if (names_snapshot(subdir) && !is_kernel_fixed() && prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0))
		cfs_debug("PR_SET_IO_FLUSHER: %s", strerror(errno));
}

/* Connecting a datagram socket sends nothing. */
static bool is_own_address(const char *address)
{
	struct cfs_addr addr;
	bool local;
	int fd;

	if (cfs_addr_parse(address, false, &addr, 1) < 1)
		return false;
	fd = socket(addr.ss.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	local = !connect(fd, (const struct sockaddr *)&addr.ss, addr.len) &&
		cfs_socket_is_local(fd);
	close(fd);
	return local;
}

static bool has_boot(struct cfs_client *c, uint32_t node, uint32_t boot)
{
	const uint64_t by_ns = cfs_boot_ns() + ASK_MS * CFS_NSEC_PER_MSEC;
	struct cfs_hello_rep rep = { 0 };
	struct cfs_rpc_conn *conn = NULL;

	if (!cfs_rpc_connect(c->nodes.addr[node], cfs_client_link(c), ASK_MS, &conn))
		cfs_rpc_hello(conn, CFS_ROLE_WORKER, 0, c->cluster, &rep, -1, by_ns);
	cfs_rpc_close(conn);
	return cfs_le32_to_cpu(rep.boot) == boot;
}

/*
 * Only the server can say that it runs in another network namespace. A large cluster is not asked:
 * there another server answers the READ, which releases the one that waits for it.
 */
static bool has_server_on_this_machine(struct cfs_client *c)
{
	const uint32_t n_nodes = __atomic_load_n(&c->nodes.n, __ATOMIC_ACQUIRE);
	const uint32_t boot = n_nodes <= ASKED_NODES_MAX ? cfs_machine_boot() : 0;

	for (uint32_t i = 0; i < n_nodes; i++)
		if (is_own_address(c->nodes.addr[i]) || (boot && has_boot(c, i, boot)))
			return true;
	return false;
}

const char *cfs_reclaim_guard_obstacle(struct cfs_client *c, const char *subdir)
{
	if (is_kernel_fixed())
		return NULL;
	if (!names_snapshot(subdir))
		return AFFECTED "the path reaches " CFS_SNAPDIR_NAME " through a symbolic link";
	if (prctl(PR_GET_IO_FLUSHER, 0, 0, 0, 0) != 1)
		return AFFECTED "PR_SET_IO_FLUSHER was refused: it needs CAP_SYS_RESOURCE";
	return has_server_on_this_machine(c) ? AFFECTED "a server runs on this machine" : NULL;
}
