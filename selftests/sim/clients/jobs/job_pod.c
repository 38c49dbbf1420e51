// SPDX-License-Identifier: MIT
/* job_pod.c - the single writer of a directory, which is started again while the old one lives. */
#include "client/mount/attach/writer.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define DIRECTORY "claimed"
#define TAKEOVER_MAX_NS (100 * SECOND) /* Others wait 70 s for a silent writer. */

struct pod {
	const struct mount *mount;
	uint64_t claimed_ns; /* when its latest claim began */
	uint64_t granted_ns; /* 0: not yet */
	bool replaced; /* A claim that began after its grant has been granted. */
	bool outdated; /* The pod that made that claim has synced a record. */
};

/* The content of the pods' file. */
struct record {
	uint64_t serial;
	uint64_t mount_id;
};

static struct pod pods[MOUNTS_MAX];
static uint64_t file_ino, last_serial, synced_serial;

void set_up_pod(struct process *p)
{
	struct open_file file;
	uint64_t dir;

	if (!uses(USE_POD))
		return;
	CFS_ASSERT(!sys_mkdir(p, CFS_INO_ROOT, DIRECTORY, &dir));
	CFS_ASSERT(!sys_create(p, dir, "record", &file));
	file_ino = file.inode->ino;
	CFS_ASSERT(!sys_close(&file));
}

static bool precedes(const struct pod *older, const struct pod *newer)
{
	return older->granted_ns && older->granted_ns < newer->claimed_ns;
}

static void check_grant(const struct pod *pod)
{
	for (struct pod *other = pods; other < pods + MOUNTS_MAX; other++) {
		if (!precedes(other, pod) || other->replaced)
			continue;
		if (!was_exposed(other->mount, EXPOSED_DIRTY, other->claimed_ns))
			fail("replaces the writer m%u, which is well", other->mount->id);
		other->replaced = true;
		reach(SAW_REPLACED_WRITER);
	}
}

static void check_refusal(const struct pod *pod)
{
	const uint64_t since_ns = pod->claimed_ns - cfs_min(pod->claimed_ns, TAKEOVER_MAX_NS);

	reach(SAW_REFUSED_WRITER);
	for (const struct pod *other = pods; other < pods + MOUNTS_MAX; other++)
		if (other != pod && other->mount && !other->replaced &&
		    (!other->mount->silent_ns || other->mount->silent_ns > since_ns))
			return;
	if (faults_have_spared(pod->mount, since_ns))
		fail("is refused, although every other writer has long been silent");
}

static bool claim(struct pod *pod)
{
	struct cfs_client *client = pod->mount->client;
	struct cfs_mount_opts opts = { .subdir = DIRECTORY,
				       .writer_token = client->o.writer_token };
	char why[512] = "";
	int rc;

	snprintf(opts.writer, sizeof(opts.writer), "node%u", pod->mount->id);
	pod->claimed_ns = now();
	rc = cfs_mount_become_writer(client, &opts, why, sizeof(why));
	note("claims the directory: %s", rc ? why : "granted");
	if (rc == -EBUSY)
		check_refusal(pod);
	else if (rc && !was_exposed(pod->mount, EXPOSED_SESSION, 0)) /* A real mount would end. */
		fail("%s", why);
	if (rc)
		return false;
	check_grant(pod);
	pod->granted_ns = now();
	return true;
}

static void check_record(const struct open_file *file)
{
	const uint64_t least_serial = synced_serial;
	struct record record;

	if (sys_read(file, &record, sizeof(record), 0))
		return;
	if (record.serial < least_serial)
		fail("reads record %" PRIu64 ", but %" PRIu64 " was synced", record.serial,
		     least_serial);
	if (record.serial && pods[record.mount_id].outdated)
		fail("m%" PRIu64 " has overwritten its successor's record", record.mount_id);
}

static int write_record(const struct pod *pod, const struct open_file *file)
{
	const struct record record = { ++last_serial, pod->mount->id };
	const bool was_replaced = pod->replaced;
	int err = sys_write(file, &record, sizeof(record), 0);

	if (!err && one_in(2))
		return 0;
	if (!err)
		err = sys_fsync(file);
	if (was_replaced && !err)
		fail("syncs a record after it was replaced");
	if (was_replaced)
		reach(SAW_FENCED_WRITER);
	if (err)
		return err;
	synced_serial = cfs_max(synced_serial, record.serial);
	for (struct pod *other = pods; other < pods + MOUNTS_MAX; other++)
		other->outdated |= precedes(other, pod);
	return 0;
}

static int use_file(struct process *p, const struct pod *pod)
{
	struct open_file file;
	int err = sys_open(p, file_ino, O_RDWR, &file);

	if (err)
		return err;
	if (!was_exposed(p->mount, EXPOSED_CLEAN, pod->claimed_ns) && think(p))
		check_record(&file);
	while (!err && think(p) && !one_in(20)) {
		err = write_record(pod, &file);
		task_sleep(between(0, 2 * SECOND));
	}
	sys_close(&file);
	return err;
}

void job_pod(struct process *p)
{
	struct pod *pod = &pods[p->mount->id];

	p->ignores_signals = true;
	pod->mount = p->mount;
	while (think(p) && !claim(pod))
		task_sleep(between(SECOND, 10 * SECOND));
	while (think(p)) {
		if (use_file(p, pod) == EROFS &&
		    !was_exposed(p->mount, EXPOSED_DIRTY, pod->claimed_ns))
			fail("is fenced, although it has never been silent for long");
		task_sleep(between(0, SECOND));
	}
}

void check_pod(struct process *p)
{
	struct open_file file;

	if (!uses(USE_POD))
		return;
	CFS_ASSERT(!sys_open(p, file_ino, O_RDONLY, &file));
	check_record(&file);
	sys_close(&file);
}
