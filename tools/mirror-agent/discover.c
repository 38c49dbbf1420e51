// SPDX-License-Identifier: MIT
/* discover.c - see discover.h. */
#include "tools/mirror-agent/discover.h"

#include "base/log.h"
#include "tools/mirror-agent/dial.h"
#include "tools/mirror-agent/wait.h"

#include <claudefs/wire_shard.h>
#include <errno.h>
#include <inttypes.h>

enum { END_POLL_MS = 200, SHARD_POLL_MS = 250, PROBE_MS = 500 };

struct shard {
	struct cfs_agent *agent;
	uint32_t id;
};

static atomic_bool watched[CFS_SHARDS_MAX];

static void attend(struct cfs_agent_end *end, struct cfs_dialer *dialer,
		   const struct cfs_site_record *record)
{
	struct cfs_mirror_config config;
	struct cfs_site site = end->site;

	if (cfs_mirror_config_decode(record->config, record->config_len, &config)) {
		cfs_err("mirror %016" PRIx64 ": its configuration is invalid", site.id);
		return;
	}
	if (config.local != (end->agent->local_id != 0))
		return;
	end->accepts = record->mirror.side;
	if ((record->mirror.agent && record->mirror.agent != dialer->session) ||
	    record->mirror.orders & CFS_ORDER_RESTORED)
		return;
	if (!record->mirror.side)
		cfs_dial(dialer, end, record, &config);
	else if (record->mirror.role == CFS_MIRROR_FROZEN &&
		 !cfs_agent_claim(end->agent, &site, false))
		claudefs_disconnect(site.fs, NULL, 0);
}

static void watch_end(void *arg)
{
	struct cfs_dialer dialer = { .address = 0 };
	struct cfs_agent_end *end = arg;
	struct cfs_site_record record;
	int rc;

	if (!cfs_agent_add(end))
		return;
	do {
		rc = cfs_site_read(&end->site, &record);
		if (!rc)
			attend(end, &dialer, &record);
	} while (rc != -ENOKEY && cfs_agent_sleep(end->agent->exit_fd, END_POLL_MS));
	cfs_agent_remove(end);
}

static int scan_shard(const struct shard *shard)
{
	struct cfs_agent *agent = shard->agent;
	struct cfs_site sites[CFS_MIRRORS_MAX];
	const int n = cfs_site_list(agent->fs, shard->id, sites);

	for (int i = 0; i < n; i++) {
		const struct cfs_agent_end end = { .agent = agent, .site = sites[i] };

		if ((!agent->local_id || agent->local_id == end.site.id) &&
		    !cfs_agent_knows(agent, &end.site))
			cfs_agent_spawn(agent, watch_end, &end, sizeof(end));
	}
	return cfs_min(n, 0);
}

static void watch_shard(void *arg)
{
	const struct shard *shard = arg;
	int rc = 0;

	do {
		const int before = rc;

		rc = scan_shard(shard);
		if (rc && rc != before && rc != -ESTALE)
			cfs_warn("cannot list the mirrors of shard %u: %s", shard->id,
				 cfs_site_strerror(rc));
	} while (rc != -ESTALE && cfs_agent_sleep(shard->agent->exit_fd, SHARD_POLL_MS));
	watched[shard->id] = false;
}

static void probe(const struct shard *shard)
{
	if (watched[shard->id] || !cfs_site_has_shard(shard->agent->fs, shard->id))
		return;
	watched[shard->id] = true;
	if (!cfs_agent_spawn(shard->agent, watch_shard, shard, sizeof(*shard)))
		watched[shard->id] = false;
}

/* A new shard usually follows an existing one. The other numbers are tried less often. */
static void watch_cluster(void *arg)
{
	enum { FULL_PROBE_EVERY = 20 };
	struct shard *shard = arg;
	unsigned pass = 0;

	do {
		for (shard->id = 0; shard->id < CFS_SHARDS_MAX; shard->id++)
			if (!pass || !shard->id || watched[shard->id - 1])
				probe(shard);
		pass = (pass + 1) % FULL_PROBE_EVERY;
	} while (cfs_agent_sleep(shard->agent->exit_fd, PROBE_MS));
}

bool cfs_discover_start(struct cfs_agent *agent)
{
	const struct shard first = { .agent = agent };

	return cfs_agent_spawn(agent, watch_cluster, &first, sizeof(first));
}
