// SPDX-License-Identifier: MIT
/* job_record_locks.c - processes lock, test, convert and unlock overlapping ranges of one file. */
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define BYTES 12u /* The last one stands for the rest of the file. */
#define STEPS_MAX 16u
#define PAUSE_MAX_NS (8 * SECOND) /* It lets a mount get the lock lease. */

enum strength : uint8_t { UNLOCKED, READING, WRITING };

/* It stays listed after its close, for the calls that began before. */
struct owner {
	struct owner *next;
	struct open_file file;
	const struct mount *mount;
	uint64_t opened_ns;
	bool is_in_doubt; /* A request may take effect at any time. */
	struct held {
		enum strength least, most; /* They differ during a request. */
		uint64_t raised_ns; /* `least` */
		uint64_t lowered_ns; /* `most` */
	} bytes[BYTES];
};

struct request {
	unsigned first, end;
	enum strength strength;
};

static struct owner *owners;
static uint64_t file_ino;

void set_up_record_locks(struct process *p)
{
	struct open_file file;

	if (!uses(USE_RECORD_LOCKS))
		return;
	CFS_ASSERT(!sys_create(p, tree.dirs[pick(DIRS)], "records", &file));
	file_ino = file.inode->ino;
	CFS_ASSERT(!sys_fsync(&file) && !sys_close(&file));
}

static bool conflict(enum strength a, enum strength b)
{
	return a && b && (a == WRITING || b == WRITING);
}

static bool may_be_revoked(const struct owner *owner)
{
	return was_exposed(owner->mount, EXPOSED_LOCKS, owner->opened_ns);
}

/* The request has met no lock that was held from @since_ns on. */
static void check_free(const struct owner *owner, struct request r, uint64_t since_ns)
{
	for (const struct owner *o = owners; o && !may_be_revoked(owner); o = o->next)
		for (unsigned i = r.first; o != owner && !may_be_revoked(o) && i < r.end; i++)
			if (conflict(o->bytes[i].least, r.strength) &&
			    o->bytes[i].raised_ns <= since_ns)
				fail("byte %u is also locked by m%u", i, o->mount->id);
}

/* The request has met one. The leader may know outdated locks of a mount that it cannot reach. */
static void check_taken(const struct owner *owner, struct request r, uint64_t since_ns)
{
	for (const struct owner *o = owners; o; o = o->next) {
		if (o->is_in_doubt || o->mount->crashed ||
		    !faults_have_spared(o->mount, o->opened_ns))
			return;
		for (unsigned i = r.first; o != owner && i < r.end; i++)
			if (conflict(o->bytes[i].most, r.strength) ||
			    o->bytes[i].lowered_ns >= since_ns)
				return;
	}
	fail("bytes %u to %u are refused, but nobody has them", r.first, r.end - 1);
}

static struct flock range_of(struct request r)
{
	static const short types[] = { F_UNLCK, F_RDLCK, F_WRLCK };

	return (struct flock){ .l_type = types[r.strength],
			       .l_start = r.first,
			       .l_len = r.end == BYTES ? 0 : r.end - r.first,
			       .l_pid = (pid_t)current->id };
}

static bool lock_succeeded(struct owner *owner, int err)
{
	owner->is_in_doubt |= err != 0;
	if (err == EIO && may_be_revoked(owner))
		return false;
	return succeeded(owner->file.process, err, "the records");
}

static bool test(struct owner *owner, struct request r)
{
	struct flock range = range_of(r);
	const uint64_t begin_ns = now();

	if (!lock_succeeded(owner, sys_test_lock(&owner->file, &range)))
		return false;
	if (range.l_type == F_UNLCK)
		check_free(owner, r, begin_ns);
	else
		check_taken(owner, r, begin_ns);
	return true;
}

static void begin_change(struct owner *owner, struct request r)
{
	for (struct held *held = owner->bytes + r.first; held < owner->bytes + r.end; held++) {
		held->least = cfs_min(held->least, r.strength);
		held->most = cfs_max(held->most, r.strength);
	}
}

static void settle(struct held *held, enum strength strength)
{
	if (strength > held->least)
		held->raised_ns = now();
	if (strength < held->most)
		held->lowered_ns = now();
	held->least = held->most = strength;
}

static bool change(struct owner *owner, struct request r)
{
	const struct process *p = owner->file.process;
	const struct flock range = range_of(r);
	const struct owner before = *owner;
	const bool wait = one_in(3);
	const uint64_t begin_ns = now();
	bool refused;
	int err;

	trace("sets bytes %u to %u to %u", r.first, r.end - 1, r.strength);
	begin_change(owner, r);
	err = sys_lock_range(&owner->file, &range, wait);
	refused = wait ? err == EDEADLK || (err == EINTR && p->signalled && !p->dying) :
			 err == EAGAIN;
	if (!refused && !lock_succeeded(owner, err))
		return false;
	if (!err)
		check_free(owner, r, now());
	else if (err != EINTR)
		check_taken(owner, r, begin_ns);
	for (unsigned i = r.first; i < r.end; i++)
		settle(&owner->bytes[i], err ? before.bytes[i].least : r.strength);
	if (err == EDEADLK)
		reach(SAW_DEADLOCK);
	if (!err && r.first && r.end < BYTES && before.bytes[r.first].least > r.strength &&
	    before.bytes[r.first - 1].least && before.bytes[r.end].least)
		reach(SAW_SPLIT_LOCK);
	return true;
}

static bool step(struct owner *owner)
{
	struct request r = { .first = pick(BYTES), .strength = pick(WRITING + 1) };

	r.end = r.first + 1 + pick(one_in(3) ? BYTES - r.first : cfs_min(BYTES - r.first, 2u));
	return r.strength && one_in(4) ? test(owner, r) : change(owner, r);
}

void job_record_locks(struct process *p)
{
	struct owner *owner = zeroed(sizeof(*owner));
	bool ok = true;

	*owner = (struct owner){ .mount = p->mount, .opened_ns = now() };
	if (!succeeded(p, sys_open(p, file_ino, O_RDWR, &owner->file), "the records")) {
		free(owner);
		return;
	}
	owner->next = owners;
	owners = owner;
	for (unsigned n = 1 + pick(STEPS_MAX); ok && n && think(p); n--)
		ok = step(owner);
	begin_change(owner, (struct request){ .end = BYTES });
	lock_succeeded(owner, sys_close(&owner->file));
	owner->is_in_doubt |= p->dying || (p->mount->timeout_ms && now() > p->asked_ns + SECOND);
	for (unsigned i = 0; i < BYTES; i++)
		settle(&owner->bytes[i], UNLOCKED);
	if (!world.ending && one_in(2))
		task_sleep(between(0, PAUSE_MAX_NS));
}
