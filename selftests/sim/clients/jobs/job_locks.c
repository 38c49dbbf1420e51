// SPDX-License-Identifier: MIT
/* job_locks.c - transactions on a locked file, with a journal beside it as SQLite has. */
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define SHARED_DATABASES 2u
#define DATABASE_CELLS 8u
#define STEPS_MAX 8u

struct database {
	struct file *file;
	enum lock_call call;
	struct cfs_list holders;
};

struct holder {
	struct cfs_list link;
	struct database *database;
	struct handle handle;
	short type;
	bool revoked; /* another process has got a conflicting lock */
	bool has_read;
	uint64_t values[DATABASE_CELLS];
};

/* Those after the shared ones are each used from one seat. */
static struct database databases[SHARED_DATABASES + SEATS_MAX];

void set_up_locks(struct process *p)
{
	for (unsigned i = 0; uses(USE_LOCKS) && i < SHARED_DATABASES + n_seats; i++) {
		databases[i].file = add_file(p, tree.dirs[i % DIRS], FILE_LOCKED, DATABASE_CELLS);
		databases[i].call = one_in(3) ? BY_FLOCK : BY_FCNTL;
		cfs_list_init(&databases[i].holders);
	}
}

static bool may_be_revoked(const struct holder *holder)
{
	return was_exposed(holder->handle.open.process->mount, EXPOSED_LOCKS,
			   holder->handle.locked_ns);
}

/* A grant that an outage has delayed may itself be the one that was revoked. */
static void check_exclusion(const struct holder *newcomer)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &newcomer->database->holders) {
		struct holder *other = cfs_list_entry(pos, struct holder, link);

		if (other->revoked || (other->type == F_RDLCK && newcomer->type == F_RDLCK) ||
		    may_be_revoked(newcomer))
			continue;
		if (!may_be_revoked(other))
			fail("%s is also locked by m%u", other->handle.file->name,
			     other->handle.open.process->mount->id);
		note("takes the lock on %s from m%u", other->handle.file->name,
		     other->handle.open.process->mount->id);
		other->revoked = true;
		reach(SAW_REVOKED_LOCK);
	}
}

static bool acquire(struct holder *holder)
{
	struct handle *h = &holder->handle;
	const uint64_t asked_ns = now();
	const bool wait = !one_in(4);
	const int err = sys_lock(&h->open, holder->database->call, holder->type, wait);

	if (err == EINTR && wait && h->open.process->signalled) {
		reach(SAW_INTERRUPTED_LOCK);
		return false;
	}
	if ((err == EAGAIN && !wait) || !file_succeeded(h, err))
		return false;
	h->locked_ns = asked_ns;
	check_exclusion(holder);
	cfs_list_add_tail(&holder->database->holders, &holder->link);
	return true;
}

/* A write can outlast its killed caller, and thus that process's lock. It can also be lost. */
static bool may_change_late(const struct database *database, unsigned cell, uint64_t value)
{
	const struct change *change = database->file->cells[cell].newest;

	for (const struct change *c = change; c; c = c->older)
		if (c->stored_ns == NEVER && c->mount->cache_is_damaged)
			return true;
	while (change && change->value != value)
		change = change->older;
	return change && change->end_ns == NEVER;
}

/* Nobody else changes the file while the lock is held. */
static bool read_again(struct holder *holder)
{
	uint64_t values[DATABASE_CELLS];

	if (!file_read(&holder->handle, 0, DATABASE_CELLS, values))
		return false;
	for (unsigned i = 0; holder->has_read && !may_be_revoked(holder) && i < DATABASE_CELLS; i++)
		if (values[i] != holder->values[i] &&
		    !may_change_late(holder->database, i, values[i]))
			fail("%s has changed under a lock", holder->handle.file->name);
	memcpy(holder->values, values, sizeof(values));
	holder->has_read = true;
	return true;
}

static bool check_fenced(const struct holder *holder, bool was_revoked, bool ok)
{
	if (ok && was_revoked)
		fail("%s succeeds after the lock on %s was lost", holder->handle.open.process->call,
		     holder->handle.file->name);
	return ok;
}

static bool use_journal(const struct holder *holder)
{
	static unsigned n_journals;
	const struct handle *h = &holder->handle;
	struct process *p = h->open.process;
	const bool fenced = holder->revoked;
	struct open_file journal;
	char name[NAME_BYTES];
	int err;

	snprintf(name, sizeof(name), "journal%u", n_journals++);
	if (!check_fenced(holder, fenced,
			  file_succeeded(h, sys_create(p, h->file->dir, name, &journal))))
		return false;
	err = sys_close(&journal);
	if (!err)
		err = sys_remove(p, h->file->dir, name, false);
	return may_lose_intents(h->locked_ns) ? !err : file_succeeded(h, err);
}

/* As SQLite does after its commit, which an error would turn into a failure. */
static bool downgrade(struct holder *holder)
{
	struct open_file *open = &holder->handle.open;

	holder->type = F_RDLCK;
	return succeeded(open->process, sys_lock(open, holder->database->call, F_RDLCK, false),
			 holder->handle.file->name);
}

static bool step(struct holder *holder)
{
	struct handle *h = &holder->handle;
	const unsigned first = pick(DATABASE_CELLS);
	const bool revoked = holder->revoked;

	if (holder->database->call == BY_FCNTL && one_in(8))
		return check_fenced(
			holder, revoked,
			file_succeeded(h, sys_lock(&h->open, BY_FCNTL, holder->type, false)));
	if (holder->type == F_RDLCK || one_in(3))
		return read_again(holder);
	h->open.process->in_child = holder->database->call == BY_FLOCK && one_in(2);
	if (one_in(4))
		return use_journal(holder);
	if (one_in(4))
		return file_sync(h); /* on a clean file it needs no server, and cannot know */
	holder->has_read = false;
	return check_fenced(holder, revoked,
			    file_write(h, first, 1 + pick(DATABASE_CELLS - first)));
}

/* Returns false if the file is to be closed, which also releases the lock. */
static bool transact(struct holder *holder)
{
	struct handle *h = &holder->handle;
	bool ok = true;

	holder->type = one_in(4) ? F_RDLCK : F_WRLCK;
	holder->revoked = holder->has_read = false;
	if (!acquire(holder))
		return one_in(2);
	for (unsigned n = 1 + pick(STEPS_MAX); ok && n && think(h->open.process); n--)
		ok = step(holder);
	h->open.process->in_child = false;
	if (ok && holder->type == F_WRLCK && !h->open.process->dying && one_in(2))
		ok = downgrade(holder) && read_again(holder);
	cfs_list_del(&holder->link);
	if (!ok || one_in(4) ||
	    !file_succeeded(h, sys_lock(&h->open, holder->database->call, F_UNLCK, false)))
		return false;
	h->locked_ns = 0;
	return one_in(2);
}

void job_transaction(struct process *p)
{
	const unsigned index =
		one_in(3) ? SHARED_DATABASES + p->mount->seat : pick(SHARED_DATABASES);
	struct holder holder = { .database = &databases[index] };

	if (!file_open(p, holder.database->file, O_RDWR, &holder.handle))
		return;
	while (transact(&holder) && think(p))
		;
	file_close(&holder.handle);
}
