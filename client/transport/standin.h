/* SPDX-License-Identifier: MIT */
/*
 * standin.h - who answers the kernel when a thread cannot.
 *
 * While no server answers, most of what is done for a dying caller is given up
 * (interrupt.h). What changes a file at the server must not be left halfway: the thread that is at
 * it goes on to the end (cfs_call_steadily()), and a stand-in, a thread of its own, gives the
 * kernel the answer, EIO. The thread's own answer, later, finds that nobody wants it. So a request
 * is answered once, by who comes first; and what the kernel spoke of may be gone before the thread
 * is through: the open file stays for as long (cfs_op_use()), the bytes of the request do not.
 */
#ifndef CFS_CLIENT_STANDIN_H
#define CFS_CLIENT_STANDIN_H

#include <stdbool.h>

struct cfs_client;
struct cfs_standin;
struct fuse_in_header;

int cfs_standin_start(struct cfs_client *c, struct cfs_standin **ret_s);
/* no thread serves any more */
void cfs_standin_stop(struct cfs_standin *s);

/*
 * Whether a request from a ring should get EINTR instead of being served. The kernel withdraws a
 * killed caller's request from /dev/fuse, but not from a ring. During an outage, each killed process
 * that had queued for one name or directory would then hold up the next one for seconds.
 */
bool cfs_standin_withdraws(struct cfs_client *c, const struct fuse_in_header *in);

#endif
