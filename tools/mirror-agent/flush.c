// SPDX-License-Identifier: MIT
/* flush.c - see flush.h. The requests need no claim, so they use the agent's own session. */
#include "tools/mirror-agent/flush.h"

#include "tools/mirror-agent/wait.h"

#include <claudefs/wire_shard.h>
#include <errno.h>
#include <stdlib.h>

enum { POLL_MS = 5 };

_Static_assert(CFS_SHARDS_MAX <= 64, "a word has a bit for each shard");

struct cfs_tree_flush {
	struct claudefs *fs;
	struct cfs_site_request request;
	atomic_uint refs; /* the owner's, and one for each request */
	atomic_int results[CFS_SHARDS_MAX];
};

struct shard_flush {
	struct cfs_tree_flush *flush;
	uint32_t shard;
};

static void put(struct cfs_tree_flush *flush)
{
	if (--flush->refs)
		return;
	claudefs_cancel_destroy(flush->request.cancel);
	free(flush);
}

void cfs_flush_end(struct cfs_tree_flush *flush)
{
	if (!flush)
		return;
	claudefs_cancel_request(flush->request.cancel);
	put(flush);
}

static void flush_shard(void *arg)
{
	const struct shard_flush *own = arg;
	struct cfs_tree_flush *flush = own->flush;
	const struct cfs_site site = cfs_site_of_shard(flush->fs, own->shard);

	flush->results[own->shard] =
		cfs_site_control(&site, CFS_MIRROR_FLUSH, flush->request, NULL);
	put(flush);
}

struct cfs_tree_flush *cfs_flush_start(struct cfs_agent *agent, uint64_t tree, uint64_t shards,
				       bool lossless)
{
	struct cfs_tree_flush *flush = calloc(1, sizeof(*flush));

	if (!flush || claudefs_cancel_create(&flush->request.cancel)) {
		free(flush);
		return NULL;
	}
	flush->fs = agent->fs;
	flush->request.args.mirror.flush.tree = tree;
	flush->request.args.mirror.flush.lossless = lossless;
	flush->refs = 1;
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++) {
		const struct shard_flush own = { flush, shard };

		if (!(shards >> shard & 1))
			continue;
		flush->results[shard] = -EINPROGRESS;
		flush->refs++;
		if (cfs_agent_spawn(agent, flush_shard, &own, sizeof(own)))
			continue;
		flush->results[shard] = -EAGAIN;
		flush->refs--;
	}
	return flush;
}

void cfs_flush_wait(const struct cfs_tree_flush *flush, int wake_fd, uint64_t timeout_ms)
{
	const uint64_t until_ms = cfs_agent_now_ms() + timeout_ms;

	while (flush->refs > 1 && cfs_agent_now_ms() < until_ms &&
	       cfs_agent_sleep(wake_fd, POLL_MS))
		;
}

int cfs_flush_result(const struct cfs_tree_flush *flush, uint32_t shard)
{
	return flush ? flush->results[shard] : 0;
}
