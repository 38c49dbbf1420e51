// SPDX-License-Identifier: MIT
/* scrub.c - a target is filled between its last published status and its scrub's next listing. */
#include "script.h"

#include "server/target/service_i.h"

#define OBJECTS 16U

void scenario_scrub_after_fill(uint64_t seed)
{
	const struct shape shape = { .nodes = 3, .metadata = 3, .copies = 2 };
	struct file file = { .len = OBJECT_BYTES_MAX };
	struct cfs_placement group;
	struct cfs_local_target *t;
	uint64_t period_ns, passes;
	uint32_t id;

	world_begin(seed, &shape);
	script_begin();
	if (world->failed || !cfs_map_locate(world->map, 0, &group))
		return;
	id = group.holders[0].target;
	t = cfs_reactor_target(cfs_service_main(server_of(id)->node->host.service), id);
	period_ns = t->service->p.scrub_ms * MS;
	for (unsigned i = 0; i < OBJECTS; i++)
		if (script_write(&world->clients[1], &file, 0, 1))
			fail("an object cannot be written");
	/* An empty target is listed 16 times in a period. Its status is held back for two of those. */
	for (const uint64_t end_ns = now() + period_ns / 8; now() < end_ns;) {
		t->status.store.live_bytes = 0;
		cfs_sim_step(world->sim);
	}
	passes = t->scrub_passes;
	run_for(4 * period_ns);
	if (t->scrub_passes < passes + 2)
		fail("the scrub of a target that has just been filled stalls");
}
