// SPDX-License-Identifier: MIT
/*
 * outages.c - drives, nodes and racks that leave and return, and resources that run short. None of
 * these destroys anything, so any number of them may come together, whatever the redundancy.
 */
#include "search.h"

#include "server/recovery/owners.h"
#include "server/store/journal_i.h"

#include <fcntl.h>
#include <sys/statvfs.h>

#define TICK_NS (50 * MS)
#define OTHER_FILES_BYTES (1ULL << 40)

/* When each fault ends; 0: there is none. A node's own outage ends at its `back_ns`. */
static struct {
	struct node_faults {
		uint64_t drive_ns[DISKS_MAX], absent_drive_ns, full_state_ns, slow_link_ns;
		uint64_t full_journal_ns, broken_link_ns;
		const struct server *link_peer;
	} nodes[SERVERS_MAX];
	uint64_t bucket_ns;
} ends;

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
bool __real_cfs_meta_room(struct cfs_meta *meta);
bool __wrap_cfs_meta_room(struct cfs_meta *meta);
int __real_fallocate64(int fd, int mode, off_t offset, off_t len);
int __wrap_fallocate64(int fd, int mode, off_t offset, off_t len);
int __real_statvfs64(const char *path, struct statvfs *ret_fs);
int __wrap_statvfs64(const char *path, struct statvfs *ret_fs);
void __real_cfs_journal_append(struct cfs_journal *j, struct cfs_journal_append *a);
void __wrap_cfs_journal_append(struct cfs_journal *j, struct cfs_journal_append *a);

/* A real journal is full only at the end of a segment, and few seeds write so much. */
void __wrap_cfs_journal_append(struct cfs_journal *j, struct cfs_journal_append *a)
{
	const struct server *s = server_of(cfs_le32_to_cpu(j->st->sb.target_id));
	struct cfs_jreq *request = (struct cfs_jreq *)(void *)a->priv;

	if (!world->shape.search || !ends.nodes[s->index].full_journal_ns) {
		__real_cfs_journal_append(j, a);
		return;
	}
	*request = (struct cfs_jreq){ .j = j, .kind = CFS_JK_APPEND };
	cfs_jreq_finish_later(request, -ENOSPC);
}

bool __wrap_cfs_meta_room(struct cfs_meta *meta)
{
	if (!world->shape.search)
		return __real_cfs_meta_room(meta);
	for_each_server(s)
	{
		for (uint32_t shard = 0; ends.nodes[s->index].full_state_ns && shard < SHARDS;
		     shard++)
			if (member_of(s, shard) && member_of(s, shard)->replica.meta == meta)
				return false;
	}
	return true;
}

/* To reserve space in the state directories would take a tenth of a seed's time. */
int __wrap_fallocate64(int fd, int mode, off_t offset, off_t len)
{
	return world->shape.search && mode == FALLOC_FL_KEEP_SIZE ?
		       0 :
		       __real_fallocate64(fd, mode, offset, len);
}

/* It is other files that fill a state directory, whatever the real file system holds. */
int __wrap_statvfs64(const char *path, struct statvfs *ret_fs)
{
	const int rc = __real_statvfs64(path, ret_fs);

	if (!rc && world->shape.search)
		ret_fs->f_blocks += OTHER_FILES_BYTES / ret_fs->f_frsize;
	return rc;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

/* Returns the time of its end. */
static uint64_t begin_fault(uint64_t for_ns)
{
	watch_now();
	world->counts.faults++;
	world->harmed_ns = now();
	search.faulty_until_ns = cfs_max(search.faulty_until_ns, now() + for_ns);
	return now() + for_ns;
}

/* Also forgets the fault. */
static bool has_ended(uint64_t *end_ns, uint64_t by_ns)
{
	if (!*end_ns || *end_ns > by_ns)
		return false;
	*end_ns = 0;
	return true;
}

/* A machine that has booted resets the connections that its peers still have. */
static void bring_back(struct server *s)
{
	for_each_server(other)
	{
		if (!s->node && other != s)
			cfs_sim_net_cut(s->machine, other->machine);
	}
	fault_end(s);
}

static void end_node_faults(struct server *s, uint64_t by_ns)
{
	const bool may_reconnect = s->node && search.with[WITH_DEPOSED_LEADERS];
	struct node_faults *faults = &ends.nodes[s->index];

	has_ended(&faults->full_state_ns, by_ns);
	has_ended(&faults->full_journal_ns, by_ns);
	if (has_ended(&faults->broken_link_ns, by_ns) && !s->isolated &&
	    !faults->link_peer->isolated)
		cfs_sim_net_partition(s->machine, faults->link_peer->machine, false);
	if (has_ended(&faults->slow_link_ns, by_ns)) {
		cfs_sim_net_lag(s->machine, 0);
		cfs_sim_net_port(s->machine, &(struct cfs_sim_port){ 0 });
	}
	for (unsigned disk = 0; disk < s->n_disks; disk++)
		if (has_ended(&faults->drive_ns[disk], by_ns))
			cfs_sim_disk_faults(s->disks[disk], &(struct cfs_sim_faults){ 0 });
	if (has_ended(&faults->absent_drive_ns, by_ns)) {
		s->n_wired = 0;
		outage_of_node(s, 0);
	}
	/* A start on a faulty drive is a matter for the search of a single store. */
	if ((may_reconnect || (!faults->drive_ns[0] && !faults->drive_ns[1])) &&
	    has_ended(&s->back_ns, by_ns))
		bring_back(s);
}

static void end_faults(uint64_t by_ns)
{
	for_each_server(s) end_node_faults(s, by_ns);
	if (has_ended(&ends.bucket_ns, by_ns)) {
		world->bucket->full = false;
		world->bucket->outage_until_ns = 0;
	}
}

static void tick(void *arg)
{
	cfs_sim_at(world->sim, now() + TICK_NS, tick, arg);
	end_faults(now());
}

void outages_begin(void)
{
	memset(&ends, 0, sizeof(ends));
	tick(NULL);
}

void outages_end(void)
{
	end_faults(UINT64_MAX);
	search.faulty_until_ns = cfs_min(search.faulty_until_ns, now());
}

void outage_of_node(struct server *s, uint64_t for_ns)
{
	s->back_ns = cfs_max(s->back_ns, begin_fault(for_ns));
	server_crash(s, pick(3) ? CFS_SIM_KILL : CFS_SIM_POWER);
}

/* Until a metadata server has joined, a missing drive could be the one with its journal. */
static bool may_have_journal(const struct server *s, uint32_t target)
{
	const bool joined =
		s->serving && s->node->host.map && cfs_map_node(s->node->host.map, s->index);

	return is_metadata(s) && (target == s->index || !joined);
}

/* A node runs on with its other drive, unless this one has the journal of shard 0. */
void outage_of_drive(uint32_t target, uint64_t for_ns)
{
	struct server *s = server_of(target);

	if (s->n_disks == 1 || s->n_wired || may_have_journal(s, target)) {
		outage_of_node(s, for_ns);
		return;
	}
	outage_of_node(s, 0);
	ends.nodes[s->index].absent_drive_ns = begin_fault(for_ns);
	memcpy(s->wired, s->disks, sizeof(s->disks));
	s->wired[target / DISK_ID_STEP] = NULL;
	s->n_wired = DISKS_MAX;
}

void outage_of_links(struct server *s, uint64_t for_ns)
{
	s->back_ns = cfs_max(s->back_ns, begin_fault(for_ns));
	s->isolated = true;
	cfs_sim_net_isolate(s->machine, true);
}

bool share_rack(const struct server *a, const struct server *b)
{
	return a == b || (a->rack[0] && !strcmp(a->rack, b->rack));
}

static uint32_t any_duration_ms(void)
{
	return 1 + pick(pick(2) ? 3000 : 10000);
}

void event_outage(void)
{
	struct server *s = !pick(5) && leader() ? leader() : any_server();
	const uint32_t ms = any_duration_ms(), target = s->index + pick(s->n_disks) * DISK_ID_STEP;
	const bool whole_rack = s->rack[0] && !pick(3), cut = !pick(4);

	if (s->n_disks > 1 && !pick(3)) {
		note("target %u is absent for %u ms", target, ms);
		outage_of_drive(target, ms * MS);
		return;
	}
	note("%snode %u is %s for %u ms", whole_rack ? "the rack of " : "", s->index,
	     cut ? "cut off" : "down", ms);
	reach_if(whole_rack, RARE_RACK_DOWN);
	for_each_server(other)
	{
		if (other == s || (whole_rack && share_rack(s, other)))
			(cut ? outage_of_links : outage_of_node)(other, ms * MS);
	}
}

void event_shortage(void)
{
	const struct server *s = any_server();
	const uint32_t ms = any_duration_ms(), disk = pick(s->n_disks), dice = pick(4);
	struct node_faults *faults = &ends.nodes[s->index];

	if (world->bucket && pick(2)) {
		note("the bucket is %s for %u ms", dice < 2 ? "full" : "down", ms);
		ends.bucket_ns = begin_fault(ms * MS);
		world->bucket->full = dice < 2;
		world->bucket->outage_until_ns = dice < 2 ? 0 : ends.bucket_ns;
	} else if (dice == 0) {
		event_reserve();
	} else if (dice == 1 && s->serving) {
		note("target %u completes no request for %u ms", s->index + disk * DISK_ID_STEP,
		     ms);
		faults->drive_ns[disk] = begin_fault(ms * MS);
		cfs_sim_disk_faults(s->disks[disk],
				    &(struct cfs_sim_faults){ .reads_hang = true,
							      .writes_hang = true });
	} else {
		note("the state directory of node %u is full for %u ms", s->index, ms);
		faults->full_state_ns = begin_fault(ms * MS);
	}
}

void event_slow_link(void)
{
	const struct server *s = !pick(3) && leader() ? leader() : any_server();
	const uint32_t ms = any_duration_ms(), lag_ms = pick(pick(3) ? 50 : 700);
	const struct cfs_sim_port port = { .bytes_per_s = 256 * CFS_KIB << pick(4),
					   .loss_ppm = pick(30000) };

	reach_if(s == leader(), RARE_SLOW_LEADER);
	reach_if(world->map->n_moves, RARE_SLOW_LINK_WHILE_MOVING);
	ends.nodes[s->index].slow_link_ns = begin_fault(ms * MS);
	if (pick(2)) {
		note("the messages of node %u take %u ms longer, for %u ms", s->index, lag_ms, ms);
		cfs_sim_net_lag(s->machine, lag_ms * MS);
	} else {
		note("the port of node %u passes %" PRIu64 " KiB/s and loses packets, for %u ms",
		     s->index, port.bytes_per_s >> 10, ms);
		cfs_sim_net_port(s->machine, &port);
	}
}

void event_full_journal(void)
{
	const struct server *s = !pick(3) && leader() ? leader() : any_server();
	const uint32_t ms = any_duration_ms();

	note("the journals of node %u are full for %u ms", s->index, ms);
	ends.nodes[s->index].full_journal_ns = begin_fault(ms * MS);
}

/* Two members lose each other, and others may restart meanwhile. */
void event_broken_link(void)
{
	const struct server *a = &world->servers[pick(world->shape.metadata)];
	const struct server *b = pick(4) && leader() ? leader() : any_server();
	struct node_faults *faults = &ends.nodes[a->index];
	const uint32_t ms = 1500 + pick(3000);

	if (a == b || faults->broken_link_ns)
		return;
	note("the link between nodes %u and %u is broken for %u ms", a->index, b->index, ms);
	faults->broken_link_ns = begin_fault(ms * MS);
	faults->link_peer = b;
	cfs_sim_net_partition(a->machine, b->machine, true);
	for (unsigned left = pick(4); left; left--) {
		struct server *s = &world->servers[pick(world->shape.metadata)];

		run_for((500 + pick(1000)) * MS);
		if (s == a || s == b)
			continue;
		note("node %u restarts", s->index);
		outage_of_node(s, 0);
	}
}

/* A leader is cut off, takes one more request, and meets its successor while it still writes it. */
void event_deposed_leader(void)
{
	struct user_file *f = files_any(FILE_COMMITTED);
	struct server *s = f ? leader_of(f->volume->shard) : NULL;
	const uint32_t cut_ms = 1400 + pick(800), hang_ms = 1500 + pick(1500);

	if (!s || world->shape.metadata == 1)
		return;
	note("the leader, node %u, is cut off for %u ms, and its drives hang", s->index, cut_ms);
	outage_of_links(s, cut_ms * MS);
	cfs_sim_net_partition(s->machine, client_of(f->volume)->machine, false);
	run_for((500 + pick(500)) * MS);
	for (unsigned disk = 0; disk < s->n_disks && s->serving; disk++) {
		ends.nodes[s->index].drive_ns[disk] = begin_fault(hang_ms * MS);
		cfs_sim_disk_faults(s->disks[disk],
				    &(struct cfs_sim_faults){ .writes_hang = true });
	}
	if (f->state == FILE_COMMITTED)
		files_remove(f);
	if (s->isolated)
		cfs_sim_net_isolate(s->machine, true);
}

static bool has_new_holder(const struct cfs_map *before, const struct cfs_map *map, uint32_t pg)
{
	struct cfs_placement was, is;

	if (!cfs_map_locate(before, pg, &was) || !cfs_map_locate(map, pg, &is))
		return false;
	for (uint32_t slot = 0; slot < cfs_min(was.width, is.width); slot++)
		if (was.holders[slot].target != is.holders[slot].target)
			return is.dirty;
	return false;
}

/*
 * The shard has been down since the map @before, so its objects cannot have followed their groups.
 * ok-to-stop and the deletion of stray replicas rely on a group that counts as intact.
 */
static void check_moved_groups(uint32_t shard, const struct cfs_map *before)
{
	const struct cfs_node *n = leader()->node;
	struct cfs_census census;

	cfs_recovery_census(n->cluster.recovery, &census);
	for_each_object(o)
	{
		const uint32_t pg = cfs_oid_pg(&o->oid);

		if (o->state != OBJECT_LIVE || cfs_oid_shard(&o->oid) != shard ||
		    !has_new_holder(before, n->host.map, pg))
			continue;
		reach_if(!census.uncounted, RARE_MOVE_WITHOUT_SHARD);
		if (cfs_recovery_is_intact(n->cluster.recovery, pg))
			fail("group %x counts as intact, but nobody has looked for " OID_FORMAT, pg,
			     OID_ARGS(o->oid));
	}
}

static void watch_moves(uint32_t shard, uint64_t until_ns)
{
	struct cfs_map *before;

	follow_map();
	before = cfs_map_get(world->map);
	event_drain();
	for (; now() < until_ns && !leader_of(shard) && !world->failed; run_for(250 * MS))
		if (leader() && leader()->node->host.map->epoch > before->epoch)
			check_moved_groups(shard, before);
	cfs_map_put(before);
}

/* An added shard loses its quorum, while shard 0 goes on and drains a node or rebuilds. */
void event_shard_outage(void)
{
	const struct volume *v = files_any_volume();
	const uint32_t ms = 6000 + pick(4000);
	unsigned members = 0, stopped = 0;

	if (!v || !v->shard)
		return;
	note("members of shard %u are down for %u ms", v->shard, ms);
	for_each_server(s) members += member_of(s, v->shard) != NULL;
	for (unsigned i = world->n_servers; i-- > 0 && 2 * stopped < members;) {
		struct server *s = &world->servers[i];

		if (!member_of(s, v->shard) || s == leader() || !truth_keeps_quorum(s))
			continue;
		outage_of_node(s, ms * MS);
		stopped++;
	}
	run_for(NOTICE_NS);
	if (2 * stopped >= members)
		watch_moves(v->shard, now() + ms * MS - NOTICE_NS);
}
