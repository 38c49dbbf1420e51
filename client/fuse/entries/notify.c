// SPDX-License-Identifier: MIT
/* notify.c - see notify.h. */
#define FUSE_USE_VERSION FUSE_MAKE_VERSION(3, 18)
#include "client/fuse/entries/notify.h"

#include "base/hash.h"
#include "base/log.h"
#include "claudefs/bpf_shared.h"
#include "client/core/baseline.h"
#include "client/core/client.h"
#include "client/fuse/entries/kept_listings.h"
#include "client/fuse/kernel.h"
#include "client/fuse/entries/replies.h"
#include "client/fuse/snapshot/frozen.h"

#include <errno.h>
#include <fuse3/fuse_lowlevel.h>
#include <linux/fuse.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#define NOTIFY_PRUNE	9		/* enum fuse_notify_code; libfuse lacks it */
#define INHERITED_POLL_US 200u

static uint64_t *attr_until(struct cfs_client *c, uint64_t ino)
{
	return &c->gate->attr_until[cfs_bpf_hash(ino) % CFS_BPF_ATTR_UNTIL];
}

static uint64_t *word_of(uint64_t bits[CFS_KERNEL_PAGES], uint64_t ino, uint64_t *ret_bit)
{
	uint64_t h = cfs_hash_u64(ino);

	*ret_bit = 1ull << (h & 63);
	return &bits[(h >> 6) % CFS_KERNEL_PAGES];
}

void cfs_kernel_has_attr(struct cfs_client *c, const struct cfs_attr *attr, uint64_t until_ns)
{
	cfs_lease_raise(attr_until(c, cfs_attr_ino(attr)), until_ns);
	cfs_lease_raise(&c->gate->home_until[cfs_bpf_hash(cfs_attr_governor(attr)) % CFS_BPF_BUSY], until_ns);
}

uint64_t cfs_kernel_attrs_until(struct cfs_client *c, uint64_t dir)
{
	return __atomic_load_n(&c->gate->home_until[cfs_bpf_hash(dir) % CFS_BPF_BUSY], __ATOMIC_SEQ_CST);
}

void cfs_kernel_has_pages(struct cfs_client *c, uint64_t ino)
{
	uint64_t bit, *p = word_of(c->kernel->pages, ino, &bit);

	if (!(__atomic_load_n(p, __ATOMIC_SEQ_CST) & bit))
		__atomic_or_fetch(p, bit, __ATOMIC_SEQ_CST);
}

void cfs_kernel_has_acl(struct cfs_client *c, uint64_t ino)
{
	uint64_t bit, *word = word_of(c->kernel->acls, ino, &bit);

	__atomic_or_fetch(word, bit, __ATOMIC_SEQ_CST);
}

bool cfs_kernel_may_have_old_acl(struct cfs_client *c, const struct cfs_attr *attr)
{
	uint64_t bit;
	const uint64_t *word = word_of(c->kernel->acls, cfs_attr_ino(attr), &bit);

	return cfs_le32_to_cpu(attr->flags) & CFS_IF_ACL || __atomic_load_n(word, __ATOMIC_SEQ_CST) & bit;
}

void cfs_kernel_has_all(struct cfs_client *c, uint64_t until_ns)
{
	for (size_t i = 0; i < CFS_KERNEL_PAGES; i++)
		__atomic_store_n(&c->kernel->pages[i], UINT64_MAX, __ATOMIC_SEQ_CST);
	cfs_lease_raise(&c->kernel->inherited_until_ns, cfs_boot_ns() + CFS_UNSEEN_REPLY_NS);
	for (size_t i = 0; i < CFS_BPF_ATTR_UNTIL; i++)
		cfs_lease_raise(&c->gate->attr_until[i], until_ns);
	for (size_t i = 0; i < CFS_BPF_BUSY; i++) {
		cfs_lease_raise(&c->gate->home_until[i], until_ns);
		cfs_lease_raise(&c->gate->name_until[i], until_ns);
	}
}

void cfs_notify_check(const char *what, int rc)
{
	/* ENOENT: the kernel does not have it; ENOTDIR: not a directory any more; ENOTCONN, ENODEV: unmounted */
	if (rc && rc != -ENOENT && rc != -ENOTDIR && rc != -ENOTCONN && rc != -ENODEV && rc != -ENOSYS)
		cfs_warn("the kernel refused to forget %s: %s", what, strerror(-rc));
}

bool cfs_notify_prune(struct cfs_client *c, uint64_t ino)
{
	const struct {
		struct fuse_out_header head;
		uint32_t count, padding;	/* struct fuse_notify_prune_out */
		uint64_t spare;
		uint64_t nodeid;
	} msg = { .head = { .len = sizeof(msg), .error = NOTIFY_PRUNE }, .count = 1, .nodeid = ino };

	return c->kernel->se && !cfs_baseline_forced() && write(fuse_session_fd(c->kernel->se), &msg, sizeof(msg)) == sizeof(msg);
}

static int inval_inode(struct cfs_client *c, uint64_t ino, int64_t off, int64_t len)
{
	return fuse_lowlevel_notify_inval_inode(c->kernel->se, cfs_node_of_ino(c, ino), off, len);
}

bool cfs_kernel_has_inode(struct cfs_client *c, uint64_t ino)
{
	if (cfs_frozen_of(c))	/* it uses no inode that can move or lose its name */
		return false;
	cfs_size_invalidating(c, ino);
	return c->kernel->se && !inval_inode(c, ino, -1, 0);
}

void cfs_notify_void_replies(struct cfs_client *c, uint64_t ino)
{
	cfs_kernel_has_inode(c, ino);
}

void cfs_notify_uncache_attr(struct cfs_client *c, uint64_t ino)
{
	cfs_dcache_drop_attr(c->dcache, ino);
	cfs_reply_barrier(c);
	cfs_notify_attr(c, ino);
}

void cfs_notify_attr(struct cfs_client *c, uint64_t ino)
{
	struct cfs_reply_search reply = { .ino = ino };
	int rc;

	if (cfs_frozen_of(c))
		return;
	cfs_kept_listing_drop(c, ino);
	cfs_size_invalidating(c, ino);
	if (!c->kernel->se || !cfs_dcache_kernel_keeps(c->dcache, __atomic_load_n(attr_until(c, ino), __ATOMIC_SEQ_CST)))
		return;
	cfs_count(c, inval_inode);
	/* A new inode exists only once the thread that looked it up has run. Until then, the kernel can be told nothing of it. */
	while (cfs_replies_find(c, &reply))
		while ((reply.forced || inval_inode(c, ino, -1, 0) == -ENOENT) && cfs_reply_pause(c, &reply))
			;
	while ((rc = inval_inode(c, ino, -1, 0)) == -ENOENT &&
	       cfs_boot_ns() < __atomic_load_n(&c->kernel->inherited_until_ns, __ATOMIC_SEQ_CST))
		usleep(INHERITED_POLL_US);
	cfs_notify_check("attributes", rc);
}

/*
 * FUSE_NOTIFY_STORE of the last byte, without the byte: the kernel first raises its size, then locks the page and
 * finds that the byte cannot be read (EFAULT), so that no content is touched.
 */
void cfs_notify_grown(struct cfs_client *c, uint64_t ino, uint64_t size)
{
	static void *const nowhere = (void *)(uintptr_t)8;	/* below mmap_min_addr: nothing is ever mapped there */
	struct {
		struct fuse_out_header head;
		struct fuse_notify_store_out store;
	} msg = {
		.head = { .len = sizeof(msg) + 1, .error = FUSE_NOTIFY_STORE },
		.store = { .nodeid = ino, .offset = size - 1, .size = 1 },
	};
	struct iovec iov[2] = { { &msg, sizeof(msg) }, { nowhere, 1 } };

	if (!c->kernel->se || !size)
		return;
	cfs_count(c, grown);
	if (writev(fuse_session_fd(c->kernel->se), iov, 2) < 0 && errno != EFAULT)
		cfs_notify_check("that a file is shorter", -errno);
}

void cfs_notify_pages(struct cfs_client *c, uint64_t ino, int64_t off, int64_t len)
{
	uint64_t bit, *word = word_of(c->kernel->pages, ino, &bit);

	if (!c->kernel->se || cfs_frozen_of(c))
		return;
	if (off < 0 || !(__atomic_load_n(word, __ATOMIC_SEQ_CST) & bit)) {
		cfs_notify_attr(c, ino);
		return;
	}
	cfs_count(c, inval_inode);
	cfs_size_invalidating(c, ino);
	cfs_notify_check("pages", inval_inode(c, ino, off, len));
}
