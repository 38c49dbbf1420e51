// SPDX-License-Identifier: MIT
/*
 * fuse_pin.c - opening a file whose name is being replaced all the time.
 *
 * The kernel opens by node id what it looked up by name before. If the file was replaced in between, OPEN is answered
 * ESTALE, and the kernel looks the name up and tries again, once. So that it succeeds then, the process is remembered, and what its
 * next look-up finds is opened on its behalf before the answer: a pin, which keeps the file until the process has
 * opened it itself, or for PIN_MS. Small tables: with more processes than they hold, some get ESTALE.
 */
#include "client/bpf/accel.h"
#include "client/fuse/ops/fuse_fh.h"
#include "client/fuse/adapter.h"

#include <claudefs/wire_volume.h>
#include <stdlib.h>

#define STALE_MS	1000u
#define PIN_MS		2000u
#define CFS_PINS_MAX	64u

struct cfs_stale_opener {
	uint32_t pid;
	uint64_t since_ns;		/* 0: free */
};
struct cfs_pin {
	uint32_t pid;
	uint64_t since_ns;
	struct cfs_fh *fh;		/* NULL: free */
};

struct cfs_pins {
	pthread_mutex_t lock;
	bool any_stale;			/* atomic */
	struct cfs_stale_opener stale[CFS_PINS_MAX];
	struct cfs_pin pins[CFS_PINS_MAX];
};

int cfs_pins_create(struct cfs_pins **ret_pins)
{
	*ret_pins = calloc(1, sizeof(**ret_pins));
	return *ret_pins ? -pthread_mutex_init(&(*ret_pins)->lock, NULL) : -ENOMEM;
}

void cfs_pins_destroy(struct cfs_pins *pins)
{
	if (pins)
		pthread_mutex_destroy(&pins->lock);
	free(pins);
}

static bool expired(uint64_t since_ns, uint32_t ms)
{
	return cfs_boot_ns() - since_ns >= ms * CFS_NSEC_PER_MSEC;
}

void cfs_pin_stale(struct cfs_client *c, uint32_t pid)
{
	struct cfs_stale_opener *free_one = NULL;

	pthread_mutex_lock(&c->kernel->pins->lock);
	for (unsigned i = 0; i < CFS_PINS_MAX; i++) {
		struct cfs_stale_opener *s = &c->kernel->pins->stale[i];

		if (s->since_ns && s->pid == pid) {
			free_one = s;
			break;
		}
		if (!s->since_ns || expired(s->since_ns, STALE_MS))
			free_one = s;
	}
	if (free_one) {
		*free_one = (struct cfs_stale_opener){ .pid = pid, .since_ns = cfs_boot_ns() };
		__atomic_store_n(&c->kernel->pins->any_stale, true, __ATOMIC_RELEASE);
		cfs_accel_hold(c, true);
	}
	pthread_mutex_unlock(&c->kernel->pins->lock);
}

bool cfs_pin_wanted(struct cfs_client *c, uint32_t pid)
{
	bool found = false, any = false;

	if (cfs_likely(!__atomic_load_n(&c->kernel->pins->any_stale, __ATOMIC_ACQUIRE)))
		return false;
	pthread_mutex_lock(&c->kernel->pins->lock);
	for (unsigned i = 0; i < CFS_PINS_MAX; i++) {
		struct cfs_stale_opener *s = &c->kernel->pins->stale[i];

		if (s->since_ns && expired(s->since_ns, STALE_MS))
			s->since_ns = 0;
		any |= s->since_ns != 0;
		found |= s->since_ns && s->pid == pid;
	}
	__atomic_store_n(&c->kernel->pins->any_stale, any, __ATOMIC_RELEASE);
	cfs_accel_hold(c, any);
	pthread_mutex_unlock(&c->kernel->pins->lock);
	return found;
}

/*
 * The lock is held. stat(2) never releases its pin, so a process replaces the older of its two (link(2) and rename(2) look up
 * two files). Otherwise a free slot, or the oldest.
 */
static struct cfs_pin *slot_for(struct cfs_client *c, uint32_t pid)
{
	struct cfs_pin *best = c->kernel->pins->pins, *own = NULL;

	for (struct cfs_pin *p = c->kernel->pins->pins; p < c->kernel->pins->pins + CFS_PINS_MAX; p++) {
		if (p->fh && pid && p->pid == pid) {
			if (own)
				return own->since_ns < p->since_ns ? own : p;
			own = p;
		}
		if (best->fh && (!p->fh || p->since_ns < best->since_ns))
			best = p;
	}
	return best;
}

int cfs_pin(struct cfs_op *op, const struct cfs_attr *attr)
{
	uint32_t pid = op->tid;
	struct cfs_client *c = op->c;
	struct cfs_fh *fh = NULL, *replaced;
	struct cfs_pin *slot;
	/* A snapshot has no writer to wait for, and the first open checks that it still exists. */
	int err = cfs_ino_is_view(cfs_attr_ino(attr)) ? cfs_op_open_for(op, attr, &fh) : cfs_op_keep_for(op, attr, &fh);

	if (err)
		return err;
	pthread_mutex_lock(&c->kernel->pins->lock);
	slot = slot_for(c, pid);
	replaced = slot->fh;
	*slot = (struct cfs_pin){ .pid = pid, .fh = fh, .since_ns = cfs_boot_ns() };
	pthread_mutex_unlock(&c->kernel->pins->lock);
	if (replaced)
		cfs_fh_put(c, replaced);
	return 0;
}

/* pid: that process has opened what it wanted; all: everybody; else what has expired */
static void unpin(struct cfs_client *c, const uint32_t *pid, bool all)
{
	struct cfs_fh *gone[CFS_PINS_MAX];
	unsigned n = 0;

	pthread_mutex_lock(&c->kernel->pins->lock);
	for (unsigned i = 0; i < CFS_PINS_MAX; i++) {
		struct cfs_pin *p = &c->kernel->pins->pins[i];

		if (p->fh && (all || (pid ? p->pid == *pid : expired(p->since_ns, PIN_MS)))) {
			gone[n++] = p->fh;
			p->fh = NULL;
		}
		if (pid && c->kernel->pins->stale[i].pid == *pid)
			c->kernel->pins->stale[i].since_ns = 0;
	}
	pthread_mutex_unlock(&c->kernel->pins->lock);
	for (unsigned i = 0; i < n; i++)
		cfs_fh_put(c, gone[i]);
}

void cfs_pin_opened(struct cfs_client *c, uint32_t pid)
{
	if (cfs_unlikely(__atomic_load_n(&c->kernel->pins->any_stale, __ATOMIC_ACQUIRE)))
		unpin(c, &pid, false);
}

void cfs_pins_expire(struct cfs_client *c)
{
	unpin(c, NULL, false);
}

void cfs_pins_drop(struct cfs_client *c)
{
	unpin(c, NULL, true);
}
