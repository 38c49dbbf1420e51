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

struct cfs_client;
struct cfs_standin;

int cfs_standin_start(struct cfs_client *c, struct cfs_standin **ret_s);
/* no thread serves any more */
void cfs_standin_stop(struct cfs_standin *s);

#endif
