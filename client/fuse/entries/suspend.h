/* SPDX-License-Identifier: MIT */
/*
 * suspend.h - makes the kernel forget timeouts that would outlast their leases. A timeout starts late if its caller is starved
 * (replies.h). It also counts ticks, which stand still in suspend while leases end by the boot-time clock. To cfs_replies_check(), a
 * suspend looks like a time in which no thread has run.
 */
#ifndef CFS_CLIENT_SUSPEND_H
#define CFS_CLIENT_SUSPEND_H

struct cfs_client;
struct cfs_suspend;

/* a thread that checks periodically, and at the end of a suspend. 0 or -errno */
int cfs_suspend_create(struct cfs_client *c, struct cfs_suspend **ret_s);
/* before what sends notifications goes. NULL: nothing */
void cfs_suspend_destroy(struct cfs_suspend *s);

#endif
