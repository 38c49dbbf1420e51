// SPDX-License-Identifier: MIT
/* numa.c - see numa.h. */
#include "server/meta/db/numa.h"

#include "base/base.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <numa.h>
#include <numaif.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

int cfs_meta_bind_node(int node, char *errbuf, size_t errlen)
{
	struct bitmask *mask;
	int rc;

	if (numa_available() < 0) {
		snprintf(errbuf, errlen, "meta_numa_node: NUMA policies are not available here");
		return -EOPNOTSUPP;
	}
	if (node < 0 || !numa_bitmask_isbitset(numa_nodes_ptr, (unsigned)node)) {
		snprintf(errbuf, errlen,
			 "meta_numa_node: node %d does not exist; the highest is %d", node,
			 numa_max_node());
		return -ENODEV;
	}
	mask = numa_allocate_nodemask();
	numa_bitmask_setbit(mask, (unsigned)node);
	rc = set_mempolicy(MPOL_PREFERRED, mask->maskp, mask->size + 1) ? -errno : 0;
	numa_free_nodemask(mask);
	if (rc)
		snprintf(errbuf, errlen, "meta_numa_node: cannot use node %d: %s", node,
			 rc == -EINVAL ? "it has no memory that this process may use" :
					 strerror(-rc));
	return rc;
}

/* The node of a page of the file, or -1 if the page is not in memory. */
static int node_of(int fd, off_t off, size_t page)
{
	void *at = mmap(NULL, page, PROT_READ, MAP_SHARED, fd, off);
	unsigned char resident = 0;
	int node = -1;

	if (at == MAP_FAILED)
		return -1;
	if (mincore(at, page, &resident) || !(resident & 1) || madvise(at, page, MADV_RANDOM) ||
	    get_mempolicy(&node, NULL, 0, at, MPOL_F_NODE | MPOL_F_ADDR))
		node = -1;
	munmap(at, page);
	return node;
}

static void find_majority(const int *nodes, struct cfs_meta_placement *ret)
{
	for (unsigned i = 0; i < ret->resident; i++) {
		unsigned same = 0;

		for (unsigned k = i; k < ret->resident; k++)
			same += nodes[k] == nodes[i];
		if (same > ret->on_node) {
			ret->on_node = same;
			ret->node = nodes[i];
		}
	}
}

int cfs_meta_placement(const char *dir, struct cfs_meta_placement *ret)
{
	const size_t page = (size_t)sysconf(_SC_PAGESIZE);
	int nodes[CFS_META_PLACEMENT_SAMPLES] = { 0 };
	uint64_t pages, samples;
	char path[PATH_MAX];
	struct stat st;
	int fd, rc;

	*ret = (struct cfs_meta_placement){ .node = -1 };
	snprintf(path, sizeof(path), "%s/data.mdb", dir);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	rc = fstat(fd, &st) ? -errno : 0;
	pages = rc ? 0 : (uint64_t)st.st_size / page;
	samples = cfs_min(pages, (uint64_t)CFS_META_PLACEMENT_SAMPLES);
	for (uint64_t i = 0; i < samples; i++) {
		const int node = node_of(fd, (off_t)(i * pages / samples * page), page);

		if (node >= 0)
			nodes[ret->resident++] = node;
	}
	close(fd);
	find_majority(nodes, ret);
	return rc;
}
