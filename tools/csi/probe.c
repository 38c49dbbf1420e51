// SPDX-License-Identifier: MIT
/* probe.c - see probe.h. */
#include "tools/csi/probe.h"

#include "tools/csi/config.h"
#include "tools/csi/local.h"
#include "tools/csi/mounter.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#define WAIT_MS 10000

/* An HTTP/2 server sends its settings unasked, and the mounter refuses an empty request. */
int csi_probe(void)
{
	CSI_FD fd = csi_config.endpoint ? csi_connect(csi_config.endpoint, SOCK_STREAM) :
					  csi_mounter_connect();
	char byte;

	if (fd < 0)
		return fd;
	if (!csi_config.endpoint && shutdown(fd, SHUT_WR))
		return -errno;
	if (!csi_await_input(fd, WAIT_MS))
		return -ETIMEDOUT;
	return read(fd, &byte, 1) == 1 ? 0 : -ECONNRESET;
}
