/* SPDX-License-Identifier: MIT */
/*
 * suspend.h - when the machine wakes up, the kernel is made to forget what it was told. The timeouts of names and attributes count
 * ticks, which stand still in suspend, while leases end by the boot-time clock: the kernel would go on answering what others may have
 * changed since. And what a recall need not tell it, as its time was over, it may still have.
 */
#ifndef CFS_CLIENT_SUSPEND_H
#define CFS_CLIENT_SUSPEND_H

struct cfs_client;
struct cfs_suspend;

/* a thread that waits for the end of a suspend, and meanwhile looks for other late timeouts (replies.h). 0 or -errno */
int cfs_suspend_create(struct cfs_client *c, struct cfs_suspend **ret_s);
/* before what sends notifications goes. NULL: nothing */
void cfs_suspend_destroy(struct cfs_suspend *s);

/* what it does then; also for tests */
void cfs_suspend_ended(struct cfs_client *c);

#endif
