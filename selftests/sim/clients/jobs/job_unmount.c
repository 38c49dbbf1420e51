// SPDX-License-Identifier: MIT
/* job_unmount.c - ends a mount. Unless it has reported a loss, the servers then have all its data. */
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define POLL_NS (20 * MS)

void job_unmount(struct process *p)
{
	struct mount *mount = p->mount;
	bool stored;

	while (!programs_have_ended(mount) || mount->n_releases)
		task_sleep(POLL_NS);
	p->call = "unmount";
	p->asked_ns = now();
	note("unmounts");
	mount->detached = true;
	stored = mount_stop();
	note("has unmounted%s", stored ? "" : " after a loss");
	reach(stored ? SAW_CLEAN_UNMOUNT : SAW_LOSSY_UNMOUNT);
	for (unsigned i = 0; stored && i < tree.n_files; i++)
		file_stored(tree.files[i], 0, now());
	faults_replace(mount, stored);
}
