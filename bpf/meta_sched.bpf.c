/* SPDX-License-Identifier: GPL-2.0 */
/*
 * meta_sched.bpf.c - a sched_ext scheduler for a whole machine: the server's metadata threads run
 * first, and all other threads share the rest by weight. See docs/internals/scheduler.md.
 *
 * Each CPU has a FIFO queue for metadata threads and a queue in order of virtual time for the
 * others. A struct cpu is written under that CPU's run queue lock, except for its atomic counters.
 * Other CPUs read it without a lock, and a stale value costs them only a worse placement.
 */
#include "bpf/sched_ext.h"
#include "claudefs/sched_shared.h"

#define MS 1000000ull
#define CPUS_MAX 8192u /* the largest CONFIG_NR_CPUS */

#define META_SLICE_NS (1 * MS)
#define FAIR_SLICE_NS (3 * MS)

/* While other threads wait, metadata gets META_RATIO times their CPU time, after one burst. */
#define META_RATIO 4u
#define META_BURST_NS (20 * MS)
#define META_DEBT_MAX_NS (30 * MS)
#define SATURATED_NS (100 * MS) /* a CPU counts as saturated for so long after a burst */

/* Virtual time passes as real time does for a thread of NICE_0_WEIGHT. */
#define NICE_0_WEIGHT 1000u
#define IDLE_WEIGHT 3u
#define SLEEP_CREDIT_NS (3 * MS) /* of virtual time */
#define PREEMPT_LEAD_NS (1 * MS) /* of virtual time */
#define OVERRUN_MAX_NS (32 * MS) /* the CPU time that a thread may be ahead of its share */

#define BALANCE_WAIT_NS (16 * MS) /* a thread looks for a better CPU after waiting so long in all */
#define BALANCE_SAMPLES 8
#define STEAL_ATTEMPTS 16 /* on this NUMA node, and as many on the others */
#define BLOCKED_NS (16 * MS) /* a CPU that has not scheduled for so long loses its queued threads */

/* The kernel's watchdog ends a scheduler that lets a thread wait for 30 s. */
#define STARVED_NS (2000 * MS)
#define RESCUE_PERIOD_NS (250 * MS)
#define RESCUE_GAP_NS (8 * MS)
#define RESCUE_SCAN_MAX 4096u

enum thread_class {
	CLASS_NONE, /* of a CPU: it is idle, or runs a real-time thread */
	CLASS_META,
	CLASS_FAIR,
	CLASSES,
};

struct thread {
	__u64 vtime; /* on the clock of `cpu` */
	__u64 queued_ns; /* when it was queued; 0 while it runs or sleeps */
	__u64 waited_ns; /* since it last looked for a better CPU */
	__u32 cpu;
	__u32 weight;
	enum thread_class class;
	enum thread_class counted; /* how it counts in the load of `cpu` */
	__u32 selected_cpu;
	bool selected; /* ops.select_cpu() has chosen selected_cpu for this wakeup */
	bool selected_idle;
	bool displaced; /* a real-time thread has just taken its CPU */
	bool has_vtime;
};

struct cpu {
	__u64 clock; /* follows the smallest virtual time of its runnable threads */
	__u64 since_ns; /* meta_debt_ns and running_vtime are as of this time */
	__u64 meta_debt_ns;
	__u64 saturated_until_ns;
	__u64 running_vtime;
	__u32 running_weight;
	enum thread_class running;
	__u32 load; /* atomic: the weights of its runnable fair threads */
	__u32 n_meta; /* atomic: its runnable metadata threads */
	bool left_waiting; /* fair threads were runnable when the last thread stopped */
	bool ran_meta; /* the last thread was a metadata thread */
	__u32 next_peer;
	__u64 next_peer_ns;
	__u64 next_rescue_ns;
	/* Loop variables. The verifier would follow each value of a local one through the loop. */
	__u64 oldest_ns;
	__u32 budget;
} __attribute__((aligned(64)));

/* For bpftool. */
struct class_stats {
	__u64 runs;
	__u64 waited_ns;
	__u64 preemptions; /* that threads of the class have caused */
	__u64 steals;
	__u64 rescues;
	__u64 stateless; /* enqueues of threads whose state could not be allocated */
};

struct {
	__uint(type, BPF_MAP_TYPE_TASK_STORAGE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, int);
	__type(value, struct thread);
} cfs_scx_threads SEC(".maps");

/* The loader gives each metadata thread an entry. */
struct {
	__uint(type, BPF_MAP_TYPE_TASK_STORAGE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, int);
	__type(value, __u32);
} cfs_scx_meta SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(map_flags, BPF_F_MMAPABLE); /* aligns the values to cache lines */
	__uint(max_entries, CPUS_MAX);
	__type(key, __u32);
	__type(value, struct cpu);
} cfs_scx_cpus SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, CLASSES);
	__type(key, __u32); /* enum thread_class */
	__type(value, struct class_stats);
} cfs_scx_stats SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, 1);
	__type(key, __u32);
	__type(value, struct cfs_sched_exit);
} cfs_scx_exit SEC(".maps");

/* Hints for CPUs that look for work. Enqueueing sets a CPU's bit, and the CPU clears it lazily. */
enum hint {
	HINT_QUEUED, /* it has queued threads */
	HINT_META_QUEUED, /* one of its metadata threads waits for another */
	HINTS,
};

static struct {
	__u64 bits;
} __attribute__((aligned(64))) hints[HINTS][CPUS_MAX / 64];

static __u16 nodes[CPUS_MAX]; /* the NUMA node plus 1, once the CPU has dispatched */
static __u32 n_cpus;

#define count(which, counter)                                                          \
	do {                                                                           \
		const __u32 key = which;                                               \
		struct class_stats *stats = bpf_map_lookup_elem(&cfs_scx_stats, &key); \
                                                                                       \
		if (stats)                                                             \
			stats->counter;                                                \
	} while (0)

static __always_inline struct thread *thread_of(struct task_struct *p)
{
	return bpf_task_storage_get(&cfs_scx_threads, p, NULL, 0);
}

/* The memory is charged to the server's cgroup without reclaim, so this can fail at any time. */
static __always_inline struct thread *thread_create(struct task_struct *p)
{
	return bpf_task_storage_get(&cfs_scx_threads, p, NULL, BPF_LOCAL_STORAGE_GET_F_CREATE);
}

static __always_inline struct cpu *cpu_of(__u32 cpu)
{
	return bpf_map_lookup_elem(&cfs_scx_cpus, &cpu);
}

/* An array index whose bound the verifier can see. */
static __always_inline __u64 bounded(__u64 cpu)
{
	barrier_var(cpu);
	return cpu % CPUS_MAX;
}

static __always_inline __u32 node_of(__u32 cpu)
{
	return nodes[bounded(cpu)];
}

static __always_inline __u64 queue_of(__u32 cpu, enum thread_class class)
{
	return (__u64) class << 32 | cpu;
}

static __always_inline bool is_queued(__u32 cpu, enum thread_class class)
{
	return scx_bpf_dsq_nr_queued(queue_of(cpu, class)) > 0;
}

static __always_inline __u64 slice_of(enum thread_class class)
{
	return class == CLASS_META ? META_SLICE_NS : FAIR_SLICE_NS;
}

static __always_inline bool before(__u64 a, __u64 b)
{
	return (__s64)(a - b) < 0;
}

static __always_inline __u64 elapsed(__u64 since_ns, __u64 now)
{
	return before(now, since_ns) ? 0 : now - since_ns;
}

static __always_inline bool has_hint(enum hint hint, __u32 cpu)
{
	return hints[hint][bounded(cpu) / 64].bits >> cpu % 64 & 1;
}

static __always_inline void set_hint(enum hint hint, __u32 cpu, bool value)
{
	__u64 *word = &hints[hint][bounded(cpu) / 64].bits;

	if (has_hint(hint, cpu) == value)
		return;
	if (value)
		__sync_fetch_and_or(word, 1ull << cpu % 64);
	else
		__sync_fetch_and_and(word, ~(1ull << cpu % 64));
}

/* ---- accounting ---- */

/* The io_uring workers of a metadata thread write its journal. */
static bool is_meta(struct task_struct *p)
{
	const struct io_worker *worker;
	struct task_struct *owner;
	bool marked;

	if (!(p->flags & PF_IO_WORKER))
		return bpf_task_storage_get(&cfs_scx_meta, p, NULL, 0);
	worker = p->worker_private;
	owner = bpf_task_from_pid(BPF_CORE_READ(worker, wq, task, pid));
	if (!owner)
		return false;
	marked = bpf_task_storage_get(&cfs_scx_meta, owner, NULL, 0);
	bpf_task_release(owner);
	return marked;
}

static void uncount(struct thread *t)
{
	struct cpu *c = cpu_of(t->cpu);

	if (c && t->counted == CLASS_META)
		__sync_fetch_and_sub(&c->n_meta, 1);
	else if (c && t->counted == CLASS_FAIR)
		__sync_fetch_and_sub(&c->load, t->weight);
	t->counted = CLASS_NONE;
}

static __always_inline enum thread_class class_of(struct task_struct *p, const struct thread *t)
{
	return t->class == CLASS_META || is_meta(p) ? CLASS_META : CLASS_FAIR;
}

static __always_inline __u32 weight_of(const struct task_struct *p)
{
	return p->policy == SCHED_IDLE ? IDLE_WEIGHT : p->scx.weight * (NICE_0_WEIGHT / 100);
}

/* Takes the thread out of its CPU's load, and updates its class and weight. */
static void classify(struct task_struct *p, struct thread *t)
{
	uncount(t);
	t->class = class_of(p, t);
	t->weight = weight_of(p);
}

static __always_inline __u64 to_vtime(__u64 ns, __u32 weight)
{
	return ns * NICE_0_WEIGHT / (weight ?: 1);
}

/*
 * Adds an uncounted thread to a CPU's load. It keeps its distance from the clock, within bounds.
 * A new thread starts with a debt of one slice, or forking would be a way to get more time.
 */
static void join(struct thread *t, struct cpu *c, __u32 cpu)
{
	const struct cpu *old = cpu_of(t->cpu);
	const __s64 lag_max = (__s64)to_vtime(OVERRUN_MAX_NS, t->weight);
	__s64 lag = (__s64)to_vtime(FAIR_SLICE_NS, t->weight);

	if (old && t->has_vtime)
		lag = (__s64)(t->vtime - old->clock);
	if (lag < -(__s64)SLEEP_CREDIT_NS)
		lag = -(__s64)SLEEP_CREDIT_NS;
	if (lag > lag_max)
		lag = lag_max;
	t->vtime = c->clock + (__u64)lag;
	t->has_vtime = true;
	t->cpu = cpu;
	t->counted = t->class;
	if (t->class == CLASS_META)
		__sync_fetch_and_add(&c->n_meta, 1);
	else
		__sync_fetch_and_add(&c->load, t->weight);
}

/* A leaky bucket: metadata threads fill it, and fair threads and idle time drain it. */
static __u64 meta_debt(const struct cpu *c, __u64 now)
{
	const __u64 ns = elapsed(c->since_ns, now), debt = c->meta_debt_ns;

	if (c->running == CLASS_META)
		return debt + ns < META_DEBT_MAX_NS ? debt + ns : META_DEBT_MAX_NS;
	if (c->running == CLASS_NONE && c->left_waiting)
		return debt;
	return debt > ns * META_RATIO ? debt - ns * META_RATIO : 0;
}

/* It is the turn of the CPU's fair threads. */
static __always_inline bool is_throttled(const struct cpu *c, __u64 now)
{
	return c->load && meta_debt(c, now) > META_BURST_NS;
}

static __always_inline __u64 running_vtime(const struct cpu *c, __u64 now)
{
	return c->running_vtime + to_vtime(elapsed(c->since_ns, now), c->running_weight);
}

static __always_inline void advance_clock(struct cpu *c, __u64 vtime)
{
	if (before(c->clock, vtime))
		c->clock = vtime;
}

/* Accounts for the time since the last call. @t is the running thread, if there is one. */
static void charge(struct cpu *c, struct thread *t, __u64 now)
{
	if (t && c->running == CLASS_FAIR) {
		t->vtime = c->running_vtime = running_vtime(c, now);
		if (c->load == t->weight)
			advance_clock(c, t->vtime);
	}
	c->meta_debt_ns = meta_debt(c, now);
	if (c->meta_debt_ns > META_BURST_NS)
		c->saturated_until_ns = now + SATURATED_NS;
	c->since_ns = now;
}

/* ---- placement ---- */

#define COST_BLOCKED (1ull << 48)

/* What a CPU would be like for an uncounted thread; smaller is better. */
static __u64 cost_of(const struct cpu *c, const struct thread *t, bool waking, __u64 now)
{
	const __u64 load = (__u64)c->load + t->weight;

	if (t->class == CLASS_META)
		return c->n_meta;
	if (before(now, c->saturated_until_ns) || (waking && c->n_meta))
		return load * (META_RATIO + 1);
	return load;
}

static __always_inline bool is_pinned(struct task_struct *p)
{
	/* Running a BPF program disables the migration of the current thread once. */
	return p->nr_cpus_allowed == 1 || p->migration_disabled > (p == bpf_get_current_task_btf());
}

/*
 * Chooses among busy CPUs: @home, or the best of a sample. A fair thread that has used up its
 * slice also moves to a CPU that is just as good, so that uneven shares rotate.
 */
static __u32 choose_busy_cpu(struct task_struct *p, struct thread *t, __u32 home, bool waking)
{
	const struct cpu *c = cpu_of(home);
	const __u64 now = bpf_ktime_get_ns();
	const struct cpumask *online;
	__u32 best = home;
	__u64 best_cost;
	bool blocked;
	int i;

	if (!c)
		return home;
	blocked = waking ? c->running == CLASS_NONE : t->displaced;
	if (t->class == CLASS_META) {
		if (!blocked && !c->n_meta)
			return home;
	} else if (!(waking && (blocked || c->n_meta)) && t->waited_ns < BALANCE_WAIT_NS) {
		return home;
	}
	t->waited_ns = 0;
	best_cost = blocked ? COST_BLOCKED : cost_of(c, t, waking, now);
	best_cost += t->class == CLASS_FAIR && !waking;
	online = scx_bpf_get_online_cpumask();
	bpf_for(i, 0, BALANCE_SAMPLES)
	{
		const __u32 cpu = bpf_cpumask_any_and_distribute(p->cpus_ptr, online);
		__u64 cost;

		c = cpu_of(cpu);
		if (!c || cpu == home || c->running == CLASS_NONE)
			continue;
		cost = cost_of(c, t, waking, now);
		if (node_of(cpu) != node_of(home))
			cost += cost / 4;
		if (cost < best_cost) {
			best = cpu;
			best_cost = cost;
		}
	}
	scx_bpf_put_cpumask(online);
	return best;
}

/* A synchronous wakeup is not passed on: it would choose the waker's CPU over an idle one. */
SEC("struct_ops/select_cpu")
__s32 BPF_PROG(cfs_scx_select, struct task_struct *p, __s32 prev_cpu, __u64 wake_flags)
{
	struct thread *t = thread_of(p);
	bool idle = false;
	__s32 cpu = scx_bpf_select_cpu_dfl(p, prev_cpu, 0, &idle);

	if (!t)
		return cpu;
	classify(p, t);
	if (!idle)
		cpu = (__s32)choose_busy_cpu(p, t, (__u32)prev_cpu, true);
	t->selected = true;
	t->selected_cpu = (__u32)cpu;
	t->selected_idle = idle;
	return cpu;
}

static __s32 claim_idle_cpu_on_node(struct task_struct *p, __u32 home, const struct cpumask *idle)
{
	int i;

	bpf_for(i, 0, (int)n_cpus)
	{
		const __u32 cpu = (home + (__u32)i) % n_cpus;

		if (node_of(cpu) == node_of(home) && bpf_cpumask_test_cpu(cpu, idle) &&
		    bpf_cpumask_test_cpu(cpu, p->cpus_ptr) &&
		    scx_bpf_test_and_clear_cpu_idle((__s32)cpu))
			return (__s32)cpu;
	}
	return -1;
}

/* Prefers @home, and then its NUMA node. Negative if no CPU is idle. */
static __always_inline __s32 claim_idle_cpu(struct task_struct *p, __u32 home)
{
	const struct cpumask *idle;
	__s32 cpu = -1;

	if (select_idle_cpu(p, (__s32)home, &cpu))
		return cpu;
	idle = scx_bpf_get_idle_cpumask();
	if (bpf_cpumask_intersects(idle, p->cpus_ptr))
		cpu = claim_idle_cpu_on_node(p, home, idle);
	scx_bpf_put_idle_cpumask(idle);
	return cpu >= 0 ? cpu : scx_bpf_pick_idle_cpu(p->cpus_ptr, 0);
}

static __u32 choose_cpu(struct task_struct *p, struct thread *t, bool waking, bool *ret_idle)
{
	const __u32 home = (__u32)scx_bpf_task_cpu(p);
	const bool selected = t->selected && t->selected_cpu == home;
	__s32 cpu;

	t->selected = false;
	*ret_idle = selected && t->selected_idle;
	if (selected)
		return home;
	classify(p, t);
	if (is_pinned(p) && p->nr_cpus_allowed > 1)
		return home;
	cpu = claim_idle_cpu(p, home);
	*ret_idle = cpu >= 0;
	if (cpu >= 0)
		return (__u32)cpu;
	return is_pinned(p) ? home : choose_busy_cpu(p, t, home, waking);
}

static bool preempts(struct task_struct *p, const struct thread *t, const struct cpu *c,
		     bool waking, __u64 now)
{
	if (c->running != CLASS_FAIR)
		return false;
	if (t->class == CLASS_META)
		return c->n_meta == 1 && !is_throttled(c, now);
	return waking && !c->n_meta && p->policy != SCHED_IDLE && p->policy != SCHED_BATCH &&
	       before(t->vtime + PREEMPT_LEAD_NS, running_vtime(c, now));
}

/*
 * A thread without state queues like a new one of nice 0. In the local queue, two such threads
 * would keep the CPU from all others.
 */
static void enqueue_stateless(struct task_struct *p, const struct cpu *c, __u32 cpu)
{
	count(CLASS_FAIR, stateless++);
	dsq_insert_vtime(p, queue_of(cpu, CLASS_FAIR), FAIR_SLICE_NS, c->clock + FAIR_SLICE_NS);
	set_hint(HINT_QUEUED, cpu, true);
}

SEC("struct_ops/enqueue")
void BPF_PROG(cfs_scx_enqueue, struct task_struct *p, __u64 enq_flags)
{
	const bool waking = enq_flags & SCX_ENQ_WAKEUP;
	const __u64 now = bpf_ktime_get_ns();
	struct thread *t = thread_create(p);
	bool idle = false, preempt, remote;
	const __u32 cpu = t ? choose_cpu(p, t, waking, &idle) : (__u32)scx_bpf_task_cpu(p);
	struct cpu *c = cpu_of(cpu);

	if (!c) {
		dsq_insert(p, SCX_DSQ_LOCAL, FAIR_SLICE_NS, 0);
		return;
	}
	if (!t) {
		enqueue_stateless(p, c, cpu);
		return;
	}
	join(t, c, cpu);
	t->queued_ns = now;
	t->displaced = false;
	remote = cpu != (__u32)scx_bpf_task_cpu(p);
	preempt = preempts(p, t, c, waking, now);
	if (preempt)
		count(t->class, preemptions++);

	/* The local queue is the fast path, for a thread that is certain to be next. */
	if (!remote && waking &&
	    (preempt ? t->class == CLASS_META || !is_queued(cpu, CLASS_FAIR) :
		       idle && !has_hint(HINT_QUEUED, cpu))) {
		dsq_insert(p, SCX_DSQ_LOCAL, slice_of(t->class), preempt ? SCX_ENQ_PREEMPT : 0);
		return;
	}
	if (t->class == CLASS_META)
		dsq_insert(p, queue_of(cpu, CLASS_META), META_SLICE_NS, 0);
	else
		dsq_insert_vtime(p, queue_of(cpu, CLASS_FAIR), FAIR_SLICE_NS, t->vtime);
	set_hint(HINT_QUEUED, cpu, true);
	if (t->class == CLASS_META && c->n_meta > 1)
		set_hint(HINT_META_QUEUED, cpu, true);
	/* Not SCX_KICK_IDLE: the CPU may become idle before the thread is in its queue. */
	if (preempt || remote || idle)
		scx_bpf_kick_cpu((__s32)cpu, preempt ? SCX_KICK_PREEMPT : 0);
}

/* ---- dispatch ---- */

static bool take_from(__u32 cpu, enum thread_class class)
{
	if (!dsq_take_first(queue_of(cpu, class)))
		return false;
	count(class, steals++);
	return true;
}

static __always_inline bool any_hint(enum hint hint)
{
	int word;

	bpf_for(word, 0, (int)((n_cpus + 63) / 64))
	{
		if (hints[hint][bounded((__u64)word * 64) / 64].bits)
			return true;
	}
	return false;
}

/* Tries the CPUs that have the hint, either on this NUMA node or on the others. */
static __always_inline bool steal_from_nodes(struct cpu *c, __u32 self, enum hint hint, bool near)
{
	int i;

	c->budget = STEAL_ATTEMPTS;
	bpf_for(i, 1, (int)n_cpus)
	{
		const __u32 cpu = (self + (__u32)i) % n_cpus;

		if (!has_hint(hint, cpu) || (node_of(cpu) == node_of(self)) != near)
			continue;
		if (take_from(cpu, CLASS_META) ||
		    (hint == HINT_QUEUED && take_from(cpu, CLASS_FAIR)))
			return true;
		if (!--c->budget)
			break;
	}
	return false;
}

static __always_inline bool steal(struct cpu *c, __u32 self, enum hint hint)
{
	return any_hint(hint) &&
	       (steal_from_nodes(c, self, hint, true) || steal_from_nodes(c, self, hint, false));
}

/* Looks at one other CPU from time to time, and takes a thread if real-time threads block it. */
static bool relieve_peer(struct cpu *c, __u32 self, __u64 now)
{
	const struct cpu *peer;
	__u32 cpu;

	if (before(now, c->next_peer_ns))
		return false;
	c->next_peer_ns = now + BLOCKED_NS;
	cpu = (self + ++c->next_peer) % n_cpus;
	peer = cpu_of(cpu);
	if (!peer || cpu == self || peer->running != CLASS_NONE ||
	    elapsed(peer->since_ns, now) < BLOCKED_NS)
		return false;
	return take_from(cpu, CLASS_META) || take_from(cpu, CLASS_FAIR);
}

/* Weights alone could make a thread wait for minutes: SCHED_IDLE beside nice -20, for example. */
static bool rescue(struct cpu *c, __u32 cpu, __u64 now)
{
	struct task_struct *p;
	const struct thread *t;

	if (before(now, c->next_rescue_ns))
		return false;
	c->next_rescue_ns = now + RESCUE_PERIOD_NS;
	c->oldest_ns = now - STARVED_NS;
	c->budget = RESCUE_SCAN_MAX;
	bpf_for_each(scx_dsq, p, queue_of(cpu, CLASS_FAIR), 0)
	{
		t = thread_of(p);
		if (t && t->queued_ns && before(t->queued_ns, c->oldest_ns))
			c->oldest_ns = t->queued_ns;
		if (!--c->budget)
			break;
	}
	if (c->oldest_ns == now - STARVED_NS)
		return false;
	c->next_rescue_ns = now + RESCUE_GAP_NS;
	c->budget = RESCUE_SCAN_MAX;
	bpf_for_each(scx_dsq, p, queue_of(cpu, CLASS_FAIR), 0)
	{
		t = thread_of(p);
		if (t && t->queued_ns == c->oldest_ns) {
			count(CLASS_FAIR, rescues++);
			return dsq_take(&___it, p);
		}
		if (!--c->budget)
			break;
	}
	return false;
}

/* Returns false if the CPU's fair queue is empty. */
static bool first_vtime(__u32 cpu, __u64 *ret_vtime)
{
	struct task_struct *p;

	bpf_for_each(scx_dsq, p, queue_of(cpu, CLASS_FAIR), 0)
	{
		*ret_vtime = p->scx.dsq_vtime;
		return true;
	}
	return false;
}

/* Renews the running thread's slice, and wakes an idle CPU to steal the next thread. */
static void keep_running(struct task_struct *prev, const struct thread *t, __u32 cpu)
{
	struct task_struct *p;

	set_slice(prev, slice_of(t->class));
	if (!has_hint(HINT_QUEUED, cpu))
		return;
	bpf_for_each(scx_dsq, p, queue_of(cpu, CLASS_FAIR), 0)
	{
		const __s32 idle_cpu = scx_bpf_pick_idle_cpu(p->cpus_ptr, 0);

		if (idle_cpu >= 0)
			scx_bpf_kick_cpu(idle_cpu, 0);
		break;
	}
}

/* For a thread that gets or keeps a CPU. Its class and weight may have changed. */
static void start_running(struct task_struct *p, struct thread *t, struct cpu *c, __u32 cpu)
{
	if (t->cpu != cpu || t->counted != class_of(p, t) || t->weight != weight_of(p)) {
		classify(p, t);
		join(t, c, cpu);
	}
	c->running = t->class;
	c->ran_meta = t->class == CLASS_META;
	c->running_vtime = t->vtime;
	c->running_weight = t->weight;
}

/* @prev is not in a queue, even if it is runnable. It goes on if nothing is dispatched. */
SEC("struct_ops/dispatch")
void BPF_PROG(cfs_scx_dispatch, __s32 this_cpu, struct task_struct *prev)
{
	struct thread *t = prev && prev->scx.flags & SCX_TASK_QUEUED ? thread_of(prev) : NULL;
	const __u64 now = bpf_ktime_get_ns();
	const __u32 cpu = (__u32)this_cpu;
	struct cpu *c = cpu_of(cpu);
	bool fair_queued, meta_queued;
	__u64 vtime = 0;

	if (!c)
		return;
	if (!node_of(cpu))
		nodes[bounded(cpu)] = (__u16)(bpf_get_numa_node_id() + 1);
	if (prev && t) {
		charge(c, t, now);
		start_running(prev, t, c, cpu);
	}
	meta_queued = is_queued(cpu, CLASS_META);
	fair_queued = is_queued(cpu, CLASS_FAIR) && first_vtime(cpu, &vtime);
	set_hint(HINT_QUEUED, cpu, meta_queued || fair_queued);
	if (!meta_queued)
		set_hint(HINT_META_QUEUED, cpu, false);

	/* Unlike is_throttled(), this also sees threads without state, which add no load. */
	if (!(c->load || fair_queued) || meta_debt(c, now) <= META_BURST_NS) {
		if (meta_queued && dsq_take_first(queue_of(cpu, CLASS_META)))
			return;
		if (t && t->class == CLASS_META)
			goto keep;
		/* CPUs outside the server's cpuset would only contend for the queue's lock. */
		if (c->ran_meta && steal(c, cpu, HINT_META_QUEUED))
			return;
	}
	if (relieve_peer(c, cpu, now) || (fair_queued && rescue(c, cpu, now)))
		return;
	if (t && t->class == CLASS_FAIR && (!fair_queued || !before(vtime, t->vtime))) {
		advance_clock(c, t->vtime);
		goto keep;
	}
	if (fair_queued && dsq_take_first(queue_of(cpu, CLASS_FAIR))) {
		advance_clock(c, vtime);
		return;
	}
	if (meta_queued && dsq_take_first(queue_of(cpu, CLASS_META)))
		return;
	if (!t)
		steal(c, cpu, HINT_QUEUED);
keep:
	if (prev && t)
		keep_running(prev, t, cpu);
}

/* The thread may have been stolen, or queued by the kernel itself, as exiting threads are. */
SEC("struct_ops/running")
void BPF_PROG(cfs_scx_running, struct task_struct *p)
{
	const __u32 cpu = (__u32)scx_bpf_task_cpu(p);
	const __u64 now = bpf_ktime_get_ns();
	struct thread *t = thread_of(p);
	struct cpu *c = cpu_of(cpu);
	__u64 waited_ns;

	if (!c)
		return;
	charge(c, NULL, now);
	if (!t) {
		c->running = CLASS_FAIR;
		c->running_vtime = c->clock;
		c->running_weight = NICE_0_WEIGHT;
		return;
	}
	start_running(p, t, c, cpu);
	waited_ns = t->queued_ns ? elapsed(t->queued_ns, now) : 0;
	t->waited_ns += waited_ns;
	t->queued_ns = 0;
	t->selected = t->displaced = false;
	count(t->class, runs++);
	count(t->class, waited_ns += waited_ns);
	if (p->scx.slice > slice_of(t->class))
		set_slice(p, slice_of(t->class));
	/* A metadata thread that arrived during the context switch found nothing to preempt. */
	if (t->class == CLASS_FAIR && c->n_meta && !is_throttled(c, now) &&
	    is_queued(cpu, CLASS_META))
		scx_bpf_kick_cpu((__s32)cpu, SCX_KICK_PREEMPT);
}

SEC("struct_ops/stopping")
void BPF_PROG(cfs_scx_stopping, struct task_struct *p, bool runnable)
{
	struct cpu *c = cpu_of((__u32)scx_bpf_task_cpu(p));
	struct thread *t = thread_of(p);

	if (!c)
		return;
	charge(c, t, bpf_ktime_get_ns());
	c->running = CLASS_NONE;
	if (t && !runnable)
		uncount(t);
	c->left_waiting = c->load;
	/* With a slice left it would wait in the local queue, where no CPU can steal it. */
	if (runnable && p->scx.slice) {
		if (t)
			t->displaced = true;
		set_slice(p, 0);
	}
}

SEC("struct_ops/quiescent")
void BPF_PROG(cfs_scx_quiescent, struct task_struct *p, __u64 deq_flags)
{
	struct thread *t = thread_of(p);

	if (!t)
		return;
	uncount(t);
	t->selected = false;
}

/* An error would fail the fork. Without memory, ops.enqueue() tries again. */
SEC("struct_ops.s/init_task")
__s32 BPF_PROG(cfs_scx_init_task, struct task_struct *p, struct scx_init_task_args *args)
{
	thread_create(p);
	return 0;
}

SEC("struct_ops.s/init")
__s32 BPF_PROG(cfs_scx_init)
{
	int cpu;

	n_cpus = scx_bpf_nr_cpu_ids();
	bpf_for(cpu, 0, (int)n_cpus)
	{
		if (scx_bpf_create_dsq(queue_of((__u32)cpu, CLASS_META), -1) ||
		    scx_bpf_create_dsq(queue_of((__u32)cpu, CLASS_FAIR), -1))
			return -ENOMEM;
	}
	return 0;
}

SEC("struct_ops/exit")
void BPF_PROG(cfs_scx_ended, struct scx_exit_info *info)
{
	const __u32 key = 0;
	struct cfs_sched_exit *e = bpf_map_lookup_elem(&cfs_scx_exit, &key);

	if (!e)
		return;
	bpf_probe_read_kernel_str(e->text, sizeof(e->text), info->msg);
	if (!e->text[0])
		bpf_probe_read_kernel_str(e->text, sizeof(e->text), info->reason);
	e->code = (__u64)info->exit_code;
	__sync_lock_test_and_set(&e->kind, info->kind); /* last: the loader polls it */
}

SEC(".struct_ops.link")
struct sched_ext_ops cfs_scx_ops = {
	.select_cpu = (void *)cfs_scx_select,
	.enqueue = (void *)cfs_scx_enqueue,
	.dispatch = (void *)cfs_scx_dispatch,
	.running = (void *)cfs_scx_running,
	.stopping = (void *)cfs_scx_stopping,
	.quiescent = (void *)cfs_scx_quiescent,
	.init_task = (void *)cfs_scx_init_task,
	.init = (void *)cfs_scx_init,
	.exit = (void *)cfs_scx_ended,
	.name = "claudefs_meta",
};

char _license[] SEC("license") = "GPL";
