// SPDX-License-Identifier: MIT
/*
 * faulty_agent.c - linked into claudefs-mirror by mk/mirror.mk, to inject faults. In the working
 * directory, a file `stop-after-VERB` makes the agent stop itself once, when that request has
 * succeeded. While a file `corrupt` exists, it stores wrong data. While `refuse-OFFER` or
 * `refuse-AGE` exists, that request fails.
 */
#include "tools/mirror-agent/objects.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>

__typeof__(cfs_site_control) __real_cfs_site_control, __wrap_cfs_site_control;
__typeof__(cfs_objects_write) __real_cfs_objects_write, __wrap_cfs_objects_write;

#define TRIGGER(verb) [CFS_MIRROR_##verb] = "stop-after-" #verb

static const char *const triggers[CFS_MIRROR_VERBS] = {
	TRIGGER(SNAPSHOT), TRIGGER(BEGIN),  TRIGGER(RECEIVE),	TRIGGER(COMMIT),
	TRIGGER(ADVANCE),  TRIGGER(FREEZE), TRIGGER(HAND_OVER), TRIGGER(TAKE_OVER),
	TRIGGER(YIELD),	   TRIGGER(REVERT),
};

int __wrap_cfs_site_control(const struct cfs_site *site, enum cfs_mirror_verb verb,
			    struct cfs_site_request request, struct cfs_mirror_result *ret_result)
{
	if ((verb == CFS_MIRROR_OFFER && !access("refuse-OFFER", F_OK)) ||
	    (verb == CFS_MIRROR_AGE && !access("refuse-AGE", F_OK)))
		return -ENOSPC;
	const int rc = __real_cfs_site_control(site, verb, request, ret_result);

	if (!rc && triggers[verb] && !unlink(triggers[verb]))
		raise(SIGSTOP);
	return rc;
}

int __wrap_cfs_objects_write(const struct cfs_site *site, const struct cfs_page *page,
			     enum cfs_pool_id layout)
{
	const bool corrupt = !access("corrupt", F_OK);
	int rc;

	cfs_parcel_data(page)[0] ^= corrupt;
	rc = __real_cfs_objects_write(site, page, layout);
	cfs_parcel_data(page)[0] ^= corrupt;
	return rc;
}
