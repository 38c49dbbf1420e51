// SPDX-License-Identifier: MIT
/*
 * upcall.c - turns the library's lease recalls into Ganesha's invalidation upcalls.
 *
 * An upcall takes locks that Ganesha holds during calls to the library, so the callbacks only queue
 * for a thread. Coherence does not wait for it: of what it invalidates, Ganesha trusts only a
 * directory's parent, for at most a second. A full queue therefore drops recalls.
 */
#include "client/nfs/fsal_i.h"

enum { QUEUE_MAX = 4096 };

struct cfs_nfs_upcalls {
	const struct fsal_up_vector *ganesha;
	uint64_t fs_id;
	pthread_t thread;
	pthread_mutex_t lock; /* a leaf */
	pthread_cond_t changed;
	bool running;
	unsigned head, n;
	uint64_t inodes[QUEUE_MAX];
};

static void recall_inode(void *arg, uint64_t ino, enum claudefs_cause cause)
{
	struct cfs_nfs_upcalls *upcalls = arg;

	if (cause != CLAUDEFS_CAUSE_RECALL)
		return;
	pthread_mutex_lock(&upcalls->lock);
	if (upcalls->running && upcalls->n < QUEUE_MAX)
		upcalls->inodes[(upcalls->head + upcalls->n++) % QUEUE_MAX] = ino;
	pthread_cond_signal(&upcalls->changed);
	pthread_mutex_unlock(&upcalls->lock);
}

static void recall_entry(void *arg, uint64_t dir, const char *name, enum claudefs_cause cause)
{
	recall_inode(arg, dir, cause);
}

static void invalidate(const struct cfs_nfs_upcalls *upcalls, uint64_t ino)
{
	struct cfs_nfs_fh fh = { .fs_id = htole64(upcalls->fs_id), .ino = htole64(ino) };
	struct gsh_buffdesc key = { &fh, cfs_nfs_key_size(&fh) };
	const fsal_status_t status =
		upcalls->ganesha->invalidate(upcalls->ganesha, &key, FSAL_UP_INVALIDATE_CACHE);

	LogDebug(COMPONENT_FSAL_UP, "claudefs: invalidated inode %" PRIu64 ": %s", ino,
		 msg_fsal_err(status.major));
}

static void *deliver(void *arg)
{
	struct cfs_nfs_upcalls *upcalls = arg;

	SetNameFunction("claudefs_up");
	pthread_mutex_lock(&upcalls->lock);
	while (upcalls->running) {
		const uint64_t ino = upcalls->inodes[upcalls->head];

		if (!upcalls->n) {
			pthread_cond_wait(&upcalls->changed, &upcalls->lock);
			continue;
		}
		upcalls->head = (upcalls->head + 1) % QUEUE_MAX;
		upcalls->n--;
		pthread_mutex_unlock(&upcalls->lock);
		invalidate(upcalls, ino);
		pthread_mutex_lock(&upcalls->lock);
	}
	pthread_mutex_unlock(&upcalls->lock);
	return NULL;
}

struct cfs_nfs_upcalls *cfs_nfs_upcalls_create(struct claudefs_upcalls *ret_callbacks)
{
	struct cfs_nfs_upcalls *upcalls = cfs_nfs_need(calloc(1, sizeof(*upcalls)));

	pthread_mutex_init(&upcalls->lock, NULL);
	pthread_cond_init(&upcalls->changed, NULL);
	*ret_callbacks = (struct claudefs_upcalls){ .struct_size = sizeof(*ret_callbacks),
						    .arg = upcalls,
						    .invalidate_entry = recall_entry,
						    .invalidate_inode = recall_inode };
	return upcalls;
}

int cfs_nfs_upcalls_start(const struct cfs_nfs_export *export)
{
	struct cfs_nfs_upcalls *upcalls = export->upcalls;
	int err = 0;

	pthread_mutex_lock(&upcalls->lock);
	if (!upcalls->ganesha) {
		upcalls->ganesha = export->base.up_ops;
		upcalls->fs_id = export->fs_id;
		err = pthread_create(&upcalls->thread, NULL, deliver, upcalls);
		upcalls->running = !err;
	}
	pthread_mutex_unlock(&upcalls->lock);
	return -err;
}

void cfs_nfs_upcalls_stop(struct cfs_nfs_upcalls *upcalls)
{
	bool was_running;

	pthread_mutex_lock(&upcalls->lock);
	was_running = upcalls->running;
	upcalls->running = false;
	pthread_cond_signal(&upcalls->changed);
	pthread_mutex_unlock(&upcalls->lock);
	if (was_running)
		pthread_join(upcalls->thread, NULL);
}

void cfs_nfs_upcalls_destroy(struct cfs_nfs_upcalls *upcalls)
{
	if (!upcalls)
		return;
	pthread_cond_destroy(&upcalls->changed);
	pthread_mutex_destroy(&upcalls->lock);
	free(upcalls);
}
