// SPDX-License-Identifier: GPL-2.0
/*
 * fuse_answer.bpf.c - the program that answers lookups, attributes and read-only opens for a mount, in the kernel and in the
 * context of who asks: the struct_ops of bpf/kmod. The logic is fuse_answer.h; here are its maps and its surroundings.
 */
#include <linux/bpf.h>
#include <linux/fuse.h>
#include <linux/types.h>

#include <bpf/bpf_helpers.h>
#include <bpf/bpf_tracing.h>

#include "bpf/kmod/claudefs_fuse.h"
#include "bpf/maps.h"
#include "bpf/metadata.h"
#include "uapi/fuse_statx.h"

char LICENSE[] SEC("license") = "GPL";

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct cfs_bpf_gate);
} claudefs_gate SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__uint(map_flags, BPF_F_MMAPABLE);
	__type(key, __u32);
	__type(value, struct cfs_bpf_closes);
} claudefs_closes SEC(".maps");

extern __u8 *cfs_fuse_key(struct cfs_fuse_req *req, const __kernel_size_t rdwr_buf_size) __ksym;
extern __u8 *cfs_fuse_reply(struct cfs_fuse_req *req, const __kernel_size_t rdwr_buf_size) __ksym;

#define CFS_ANSWER_FN static __noinline
#define CFS_ANSWER_INLINE static __always_inline
#define cfs_now() bpf_ktime_get_boot_ns()
#ifdef __TARGET_ARCH_x86	/* loads stay in their order */
#define cfs_load(p) (*(volatile typeof(*(p)) *)(p))
#else
/*
 * BPF has no fence, but an exchange is fully ordered. One on the stack writes no cache line that
 * other CPUs use. It is in assembly because the compiler may drop an atomic on a private variable.
 */
static __always_inline void cfs_fence(void)
{
	__u64 word = 0, value = 0;

	asm volatile("%0 = xchg_64(%1 + 0, %0)" : "+r"(value) : "r"(&word) : "memory");
}

static __always_inline __u64 cfs_then_fence(__u64 value)
{
	cfs_fence();
	return value;
}

#define cfs_load(p) (cfs_fence(), cfs_then_fence(*(volatile typeof(*(p)) *)(p)))
#endif
#define cfs_key(req, size) ((void *)cfs_fuse_key(req, size))
#define cfs_room(req, size) ((void *)cfs_fuse_reply(req, size))
#define cfs_find_name(key) bpf_map_lookup_elem(&claudefs_names, key)
#define cfs_find_closes() bpf_map_lookup_elem(&claudefs_closes, &(__u32){ 0 })
#define cfs_find_long(key) bpf_map_lookup_elem(&claudefs_long_names, key)

static __always_inline struct cfs_bpf_attr *cfs_find_attr(__u64 ino)
{
	return bpf_map_lookup_elem(&claudefs_attrs, &ino);
}

static __always_inline struct cfs_bpf_dir *cfs_find_dir(__u64 ino)
{
	return bpf_map_lookup_elem(&claudefs_dirs, &ino);
}

const volatile __u32 cfs_root_hidden = 0;
const volatile __u32 cfs_sees_callers = 0;
const volatile __u64 cfs_pidns_dev = 0, cfs_pidns_ino = 0;	/* of the daemon; 0: the initial namespace */
const volatile __u32 cfs_open_sets = 1;
const volatile __u32 cfs_client_open_flags = ~0u;
const volatile __u32 cfs_open_reply_flags = 0;

static __always_inline struct cfs_bpf_open_set *cfs_find_open_set(__u64 ino)
{
	__u32 index = cfs_bpf_open_set_of(ino, cfs_open_sets);

	return bpf_map_lookup_elem(&claudefs_opens, &index);
}

/* BPF has a thread's number only in the initial PID namespace, and in the thread's own. */
static __always_inline __u32 cfs_caller(void)
{
	struct bpf_pidns_info ids;

	if (!cfs_sees_callers)
		return 0;
	if (!cfs_pidns_ino)
		return (__u32)bpf_get_current_pid_tgid();
	return bpf_get_ns_current_pid_tgid(cfs_pidns_dev, cfs_pidns_ino, &ids, sizeof(ids)) ? 0 : ids.pid;
}

#include "bpf/fuse_answer.h"

SEC("struct_ops/handle")
int BPF_PROG(claudefs_handle, struct cfs_fuse_req *req)
{
	__u32 zero = 0, stale = 0, op = req->opcode;
	struct cfs_bpf_ctl *c = bpf_map_lookup_elem(&claudefs_ctl, &zero);
	struct cfs_bpf_gate *g = bpf_map_lookup_elem(&claudefs_gate, &zero);
	struct cfs_bpf_stats *s = bpf_map_lookup_elem(&claudefs_stats, &zero);
	int r;

	if (!c || !g || !s || op >= CFS_BPF_OPS || !cfs_may_answer(req))
		return CFS_FUSE_PASS;
	r = cfs_answer(req, c, g, &stale);
	/* not atomic: a count may be lost when we are preempted here, nothing else */
	if (r <= 0)
		s->hit[op]++;
	else if (stale)
		s->stale[op]++;
	else
		s->miss[op]++;
	return r;
}

SEC(".struct_ops.link")
struct claudefs_fuse_ops claudefs_answer = { .handle = (void *)claudefs_handle, .abi = CFS_FUSE_ABI };
