// SPDX-License-Identifier: MIT
/* outdated.c - see outdated.h. */
#include "server/node/outdated.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/version.h"

#include <stdio.h>
#include <string.h>

/* A hard mount retries for ever, so its host stays listed, and is logged only once. */
#define LISTED_NS (600 * CFS_NSEC_PER_SEC)

static bool is_listed(const struct cfs_outdated_host *host, uint64_t now_ns)
{
	return host->refused_ns && now_ns < host->refused_ns + LISTED_NS;
}

bool cfs_outdated_refuses(struct cfs_outdated *o, const char *peer, uint32_t flags, uint64_t now_ns)
{
	struct cfs_outdated_host refused = { .version = flags >> CFS_HELLO_VERSION_SHIFT,
					     .refused_ns = now_ns };
	struct cfs_outdated_host *unused = NULL;
	char text[CFS_VERSION_TEXT_BYTES];
	const char *port;

	if (refused.version >= CFS_PREVIOUS_VERSION_CODE)
		return false;
	port = strrchr(peer, ':') ?: peer + strlen(peer);
	snprintf(refused.name, sizeof(refused.name), "%.*s", (int)(port - peer), peer);
	for (struct cfs_outdated_host *host = o->hosts; host < o->hosts + CFS_OUTDATED_MAX;
	     host++) {
		if (!is_listed(host, now_ns)) {
			unused = unused ?: host;
		} else if (host->version == refused.version && !strcmp(host->name, refused.name)) {
			host->refused_ns = now_ns;
			return true;
		}
	}
	if (unused) {
		*unused = refused;
		cfs_warn("a client of release %s on %s is refused: upgrade it",
			 cfs_version_text(refused.version, text), refused.name);
	}
	return true;
}

void cfs_outdated_notes(const struct cfs_outdated *o, uint64_t now_ns, struct cfs_notes *notes)
{
	const struct cfs_outdated_host *last = NULL;
	char text[CFS_VERSION_TEXT_BYTES];
	unsigned count = 0;

	for (const struct cfs_outdated_host *host = o->hosts; host < o->hosts + CFS_OUTDATED_MAX;
	     host++) {
		if (!is_listed(host, now_ns))
			continue;
		count++;
		if (!last || host->refused_ns > last->refused_ns)
			last = host;
	}
	if (last)
		cfs_notes_add(notes, CFS_NOTE_WARNING,
			      "it has refused a client of release %s on %s: upgrade it%s",
			      cfs_version_text(last->version, text), last->name,
			      count > 1 ? ", and the others in its log" : "");
}
