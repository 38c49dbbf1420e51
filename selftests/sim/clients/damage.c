// SPDX-License-Identifier: MIT
/* damage.c - see damage.h. */
#include "selftests/sim/clients/damage.h"

#include <unistd.h>

#include "client/data/data.h"
#include "selftests/sim/clients/cluster.h"
#include "selftests/sim/clients/faults.h"
#include "server/store/store.h"

#define LENGTH_MAX_NS (15 * SECOND)
#define PAUSE_NS (15 * SECOND) /* between refusals, because a recall retries for only a minute */
#define SEARCH_TRIES 8u

static uint64_t misreads_until_ns, refusals_until_ns;
static uint32_t refusing_targets; /* a bit for each */
static uint64_t n_wrong_reads, failed_write_ns;

static uint64_t draw_end_ns(void)
{
	return now() + faults_last(between(100 * MS, LENGTH_MAX_NS));
}

static void flip_bit(uint8_t *bytes, size_t size)
{
	const unsigned bit = pick(size * 8);

	bytes[bit / 8] ^= 1u << bit % 8;
}

/* ---- links ---- */

void damage_inject_noise(struct mount *mount)
{
	note("m%u has a link that inverts bits", mount->id);
	mount->noisy_until_ns = draw_end_ns();
}

/* The simulated network verifies no checksum of a header or body, so servers get those intact. */
void damage_message(struct mount *mount, enum direction direction, const struct cfs_msg_hdr *hdr,
		    uint8_t *bytes)
{
	const size_t head_size = sizeof(*hdr) + cfs_le32_to_cpu(hdr->body_len);
	const size_t payload_size = cfs_le32_to_cpu(hdr->payload_len);

	if (now() >= mount->noisy_until_ns)
		return;
	if (payload_size && one_in(3)) {
		trace("a bit of that payload is wrong");
		flip_bit(bytes + head_size, payload_size);
		reach(direction == TO_MOUNT ? SAW_WRONG_READ_REPLY : SAW_WRONG_WRITE_REQUEST);
		if (direction == TO_MOUNT)
			n_wrong_reads++;
		else
			failed_write_ns = now();
	} else if (direction == TO_MOUNT && one_in(32)) {
		trace("a bit of that message is wrong");
		flip_bit(bytes, head_size);
		reach(SAW_WRONG_MESSAGE);
		mount->reset_ns = now();
	}
}

/* ---- drives ---- */

void damage_inject_misreads(struct mount *mount)
{
	(void)mount;
	note("drives misread");
	misreads_until_ns = draw_end_ns();
}

/* The words of a cell ascend in equal steps. Damage to other records is for the drive search. */
static bool is_file_data(const uint64_t words[static 3])
{
	return words[0] < words[1] && words[1] - words[0] == words[2] - words[1];
}

int damage_misread(const struct cfs_sim_disk *disk, uint64_t offset, uint8_t *bytes, size_t size)
{
	uint64_t words[3];

	if (now() >= misreads_until_ns || !cluster_serves_from(disk) || !one_in(3))
		return 0;
	for (unsigned i = 0; i < SEARCH_TRIES; i++) {
		const size_t at = cfs_align_down(pick(size - sizeof(words)), sizeof(words[0]));

		memcpy(words, bytes + at, sizeof(words));
		if (!is_file_data(words))
			continue;
		trace("a drive misreads a bit at %" PRIu64, offset + at);
		flip_bit(bytes + at, sizeof(words));
		reach(SAW_MISREAD);
		n_wrong_reads++;
		break;
	}
	return 0;
}

void damage_inject_refusals(struct mount *mount)
{
	(void)mount;
	if (refusals_until_ns && now() < refusals_until_ns + PAUSE_NS)
		return;
	refusing_targets = one_in(2) ? UINT32_MAX : pick(1u << (SERVERS_MAX + STORAGE_NODES));
	refusals_until_ns = draw_end_ns();
	note("the targets of the mask %#x refuse objects until %.3f", refusing_targets,
	     in_seconds(refusals_until_ns));
}

void damage_inject_long_refusals(struct mount *mount)
{
	const uint64_t length_ns = faults_last(between(60 * SECOND, 100 * SECOND));

	(void)mount;
	refusing_targets = UINT32_MAX;
	refusals_until_ns = cfs_max(refusals_until_ns, now() + length_ns);
	faults_expose_dirty(length_ns);
	note("all targets refuse objects until %.3f", in_seconds(refusals_until_ns));
}

bool damage_refuses_object(struct cfs_store *store)
{
	struct cfs_store_stat stat;

	if (now() >= refusals_until_ns)
		return false;
	cfs_store_stat(store, &stat);
	if (!(refusing_targets >> stat.target_id & 1))
		return false;
	reach(SAW_REFUSED_WRITE);
	failed_write_ns = now();
	return true;
}

/* ---- cache files ---- */

void damage_inject_cache_loss(struct mount *mount)
{
	if (!mount->ready || is_pod(mount))
		return;
	note("m%u loses cache files", mount->id);
	mount->cache_is_damaged = true;
	for (const struct kernel_inode *inode = mount->inodes; inode; inode = inode->next) {
		char name[NAME_BYTES];

		snprintf(name, sizeof(name), "%016" PRIx64, inode->ino);
		if (!one_in(4) && !unlinkat(cfs_data_cachedir(mount->client), name, 0))
			reach(SAW_DELETED_CACHE_FILE);
	}
}

/* ---- errors ---- */

uint64_t damage_wrong_reads(void)
{
	return n_wrong_reads;
}

static bool stores_data(const char *call)
{
	static const char *const calls[] = { "write",	  "fsync",	     "syncfs", "copy",
					     "fallocate", "truncate",	     "remove", "rename",
					     "seek",	  "truncating open", "chattr" };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(calls); i++)
		if (!strcmp(call, calls[i]))
			return true;
	return false;
}

/* A call that would destroy stored data fails if it finds a closed file of its job lost. */
static bool may_keep_old_data(const struct process *p)
{
	struct cfs_data_stat stat;

	if (strcmp(p->call, "truncate") != 0 && strcmp(p->call, "truncating open") != 0 &&
	    strcmp(p->call, "write") != 0)
		return false;
	cfs_data_stat(p->mount->client, &stat);
	return stat.files_lost && was_exposed(p->mount, EXPOSED_DIRTY, p->asked_ns);
}

/* A read fails only if all replicas have failed, and a write-back after several attempts. */
bool damage_explains(const struct process *p)
{
	const uint32_t n_replicas = loses_servers() ? 1 : uses(USE_CODING) ? 2 : cluster_copies();

	if (p->mount->cache_is_damaged && (stores_data(p->call) || !strcmp(p->call, "close")))
		return true;
	if (may_keep_old_data(p))
		return true;
	if (!strcmp(p->call, "read") || !strcmp(p->call, "warm"))
		return n_wrong_reads - p->wrong_reads >= n_replicas;
	if (!strcmp(p->call, "close")) /* it reports the last write-back, however old that is */
		return failed_write_ns;
	return stores_data(p->call) && failed_write_ns && p->asked_ns < failed_write_ns + SECOND;
}
