/* SPDX-License-Identifier: MIT */
/*
 * interrupt.h - signals of those whom the client serves.
 *
 * The kernel sends one INTERRUPT for any signal, and none when a fatal signal follows. Only an
 * answer then releases the caller. Programs do not expect EINTR from files, so on a mount an
 * interrupted request keeps waiting until the stand-in (standin.h) finds its caller dying and
 * abandons it. In the library an interrupt is a cancellation, and abandons the call by itself.
 */
#ifndef CFS_CLIENT_INTERRUPT_H
#define CFS_CLIENT_INTERRUPT_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct cfs_thread;

/*
 * An INTERRUPT was read, about the request with this number: a thread serves it, or it waits for a
 * thread, or is still being read. Those that wait for locks are others' business (fs/locks.h).
 */
void cfs_interrupt(struct cfs_client *c, uint64_t unique);
/* did one come, lately? For who has a request that no thread serves */
bool cfs_interrupt_came(struct cfs_client *c, uint64_t unique);
/* The same for a request that this thread may have served so far, however long ago the INTERRUPT came. */
bool cfs_interrupt_pending(struct cfs_client *c, uint64_t unique);
/* this thread serves a request from now on */
void cfs_interrupt_watch(struct cfs_thread *t, uint64_t unique);
/* another thread's request is interrupted, if it has this number */
void cfs_interrupt_tell(struct cfs_thread *t, uint64_t unique);
/* The same, and its waits end once they have lasted CFS_SILENT_MS. */
void cfs_interrupt_abandon(struct cfs_thread *t, uint64_t unique);
/* While @heed is set, any signal ends this thread's waits. The caller must undo what was sent. */
void cfs_interrupt_heed(struct cfs_thread *t, bool heed);
/* True if the calls for the request being served may be given up. */
bool cfs_interrupted(const struct cfs_thread *t);
/* t->intr_fd was emptied by one wait, and is to end the next one, too */
void cfs_interrupt_again(struct cfs_thread *t);

#endif
