// SPDX-License-Identifier: MIT
/* job_gateway.c - NFS clients whose locks outlive their gateway, and mounts that want those locks. */
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define NFS_CLIENTS 3u
#define GUARDED_FILES 2u
#define RECLAIM_TRIES 20u
#define RESTART_MAX_NS (250 * SECOND) /* Locks are held for 300 s. */

struct nfs_client {
	uint64_t ino; /* of the file that it has locked, or 0 */
	short type;
	uint64_t locked_ns;
	uint64_t orphaned_ns; /* when the gateway ended that had its lock last; else 0 */
	bool exposed; /* An earlier gateway may have lost the lock. */
	bool revoked; /* Another process has got a conflicting lock. */
};

static struct nfs_client clients[NFS_CLIENTS];
static uint64_t guarded[GUARDED_FILES];

void set_up_gateway(struct process *p)
{
	for (unsigned i = 0; uses(USE_GATEWAY) && i < GUARDED_FILES; i++) {
		struct open_file file;
		char name[NAME_BYTES];

		snprintf(name, sizeof(name), "guarded%u", i);
		CFS_ASSERT(!sys_create(p, CFS_INO_ROOT, name, &file));
		guarded[i] = file.inode->ino;
		CFS_ASSERT(!sys_close(&file));
	}
}

static bool may_be_lost(const struct nfs_client *client)
{
	const struct mount *gateway = mounts[GATEWAY_SEAT];

	return client->exposed || was_exposed(gateway, EXPOSED_SESSION, client->locked_ns) ||
	       (client->orphaned_ns && now() > client->orphaned_ns + RESTART_MAX_NS) ||
	       (gateway->outage_end_ns > client->locked_ns &&
		gateway->outage_end_ns > gateway->outage_begin_ns + RESTART_MAX_NS);
}

void gateway_ends(void)
{
	const struct mount *gateway = mounts[GATEWAY_SEAT];
	const bool was_silent = !faults_have_spared(gateway, now()) && gateway->outage_begin_ns;

	for (struct nfs_client *client = clients; client < clients + NFS_CLIENTS; client++) {
		client->exposed = may_be_lost(client);
		if (!client->orphaned_ns)
			client->orphaned_ns = was_silent ? gateway->outage_begin_ns : now();
	}
}

/* @p has just got a lock. A grant that an outage has delayed may be older than the others. */
static void check_exclusion(const struct process *p, uint64_t ino, short type)
{
	if (was_exposed(p->mount, EXPOSED_CLEAN, p->asked_ns))
		return;
	for (struct nfs_client *other = clients; other < clients + NFS_CLIENTS; other++) {
		if (other->ino != ino || (other->type == F_RDLCK && type == F_RDLCK))
			continue;
		if (!may_be_lost(other))
			fail("inode %" PRIu64 " is also locked by NFS client %td", ino,
			     other - clients);
		other->revoked = true;
	}
}

/* ---- the gateway ---- */

static void hold(struct nfs_client *client, const struct open_file *file, short type)
{
	*client = (struct nfs_client){ .ino = file->inode->ino,
				       .type = type,
				       .locked_ns = file->process->asked_ns };
}

/* As client/nfs/lock.c, it waits until the predecessor's session has ended. */
static int ask_until_inherited(const struct open_file *file, short type)
{
	int err = sys_reclaim_lock(file, type);

	for (unsigned n = 0; err == EAGAIN && n < RECLAIM_TRIES; n++) {
		task_sleep(SECOND);
		err = sys_reclaim_lock(file, type);
	}
	return err;
}

/* Returns whether @ret_file is open and locked. */
static bool reclaim(struct process *p, struct nfs_client *client, struct open_file *ret_file)
{
	const bool was_revoked = client->revoked;
	int err;

	if (!client->ino)
		return false;
	CFS_ASSERT(succeeded(p, sys_open(p, client->ino, O_RDWR, ret_file), "a guarded file"));
	err = ask_until_inherited(ret_file, client->type);
	note("NFS client %td reclaims inode %" PRIu64 ": %s", client - clients, client->ino,
	     strerror(err));
	if (!err && was_revoked)
		fail("a reclaim succeeds after another process had the lock");
	if (err && !may_be_lost(client) && faults_have_spared(p->mount, client->orphaned_ns))
		fail("a reclaim fails, although no fault has cost the lock");
	reach(err ? SAW_REFUSED_RECLAIM : SAW_INHERITED_LOCK);
	if (!err) {
		hold(client, ret_file, client->type);
		return true;
	}
	client->ino = 0;
	sys_close(ret_file);
	return false;
}

/* As reclaim(). */
static bool acquire(struct process *p, struct nfs_client *client, struct open_file *ret_file)
{
	const uint64_t opened_ns = now(), ino = guarded[pick(GUARDED_FILES)];
	const short type = one_in(3) ? F_RDLCK : F_WRLCK;
	int err;

	CFS_ASSERT(succeeded(p, sys_open(p, ino, O_RDWR, ret_file), "a guarded file"));
	err = sys_lock(ret_file, BY_FCNTL, type, false);
	if (!err) {
		check_exclusion(p, ino, type);
		hold(client, ret_file, type);
		return true;
	}
	if (err != EAGAIN && !was_exposed(p->mount, EXPOSED_CLEAN, opened_ns))
		succeeded(p, err, "a guarded file");
	sys_close(ret_file);
	return false;
}

static void release(struct nfs_client *client, struct open_file *file)
{
	client->ino = 0;
	sys_lock(file, BY_FCNTL, F_UNLCK, false);
	sys_close(file);
}

static void await_end_of_grace(struct mount *gateway)
{
	gateway->n_reclaimed++;
	task_wake(&gateway->n_reclaimed);
	while (gateway->n_reclaimed < NFS_CLIENTS)
		task_wait(&gateway->n_reclaimed, NEVER);
}

static void serve_nfs_client(struct process *p)
{
	struct nfs_client *client = &clients[p->mount->n_served++];
	struct open_file file;
	bool holds;

	p->ignores_signals = true;
	p->proxy_tag = 1 + (uint32_t)(client - clients);
	task_sleep(between(0, one_in(4) ? 90 * SECOND : SECOND));
	holds = reclaim(p, client, &file);
	await_end_of_grace(p->mount);
	while (think(p)) {
		if (!holds) {
			holds = acquire(p, client, &file);
		} else if (one_in(8)) {
			release(client, &file);
			holds = false;
		}
		task_sleep(between(0, 2 * SECOND));
	}
	if (holds)
		release(client, &file);
}

/* ---- the other mounts ---- */

static void try_locks(struct process *p)
{
	p->ignores_signals = true;
	while (think(p)) {
		const short type = one_in(3) ? F_RDLCK : F_WRLCK;
		const uint64_t ino = guarded[pick(GUARDED_FILES)];
		struct open_file file;

		CFS_ASSERT(succeeded(p, sys_open(p, ino, O_RDWR, &file), "a guarded file"));
		if (!sys_lock(&file, BY_FCNTL, type, false))
			check_exclusion(p, ino, type);
		sys_close(&file);
		task_sleep(between(0, 3 * SECOND));
	}
}

void start_guarded_locks(struct mount *mount)
{
	if (!is_gateway(mount))
		process_start(mount, try_locks);
	for (unsigned i = 0; is_gateway(mount) && i < NFS_CLIENTS; i++)
		process_start(mount, serve_nfs_client);
}
