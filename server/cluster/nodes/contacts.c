// SPDX-License-Identifier: MIT
/* contacts.c - see contacts.h. The file is text: the cluster's UUID, then one address a line. */
#include "server/cluster/nodes/contacts.h"

#include "base/uuid.h"
#include "server/raft/raft_log.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define RETRY_NS (600 * CFS_NSEC_PER_SEC)
#define FILE_BYTES (CFS_UUID_TEXT_BYTES + CFS_NODE_MEMBERS_MAX * CFS_ADDR_BYTES)

static void append(struct cfs_address_list *list, const char *addr)
{
	if (list->count < CFS_NODE_MEMBERS_MAX)
		snprintf(list->items[list->count++], CFS_ADDR_BYTES, "%s", addr);
}

static bool is_address(const char *text)
{
	size_t len = 0;

	while (text[len] > ' ' && text[len] <= '~')
		len++;
	return !text[len] && len < CFS_ADDR_BYTES && strchr(text, ':');
}

struct cfs_address_list cfs_contacts_read(const char *state_dir, const uint8_t cluster[16])
{
	char path[PATH_MAX], text[FILE_BYTES + 1] = "", uuid[CFS_UUID_TEXT_BYTES], *rest = text;
	struct cfs_address_list list = { .count = 0 };
	FILE *file;

	snprintf(path, sizeof(path), "%s/" CFS_CONTACTS_FILE, state_dir);
	file = fopen(path, "re");
	if (!file)
		return list;
	text[fread(text, 1, FILE_BYTES, file)] = 0;
	fclose(file);
	cfs_uuid_text(uuid, cluster);
	if (strcmp(strsep(&rest, "\n"), uuid) != 0)
		return list;
	while (rest) {
		const char *line = strsep(&rest, "\n");

		if (rest && is_address(line))
			append(&list, line);
	}
	return list;
}

static int store(const struct cfs_host *host, const struct cfs_address_list *list)
{
	char path[PATH_MAX], draft[PATH_MAX], uuid[CFS_UUID_TEXT_BYTES];
	FILE *file;
	int rc = 0;

	snprintf(path, sizeof(path), "%s/" CFS_CONTACTS_FILE, host->state_dir);
	snprintf(draft, sizeof(draft), "%s/" CFS_CONTACTS_FILE ".new", host->state_dir);
	file = fopen(draft, "we");
	if (!file)
		return -errno;
	cfs_uuid_text(uuid, host->cluster);
	fprintf(file, "%s\n", uuid);
	for (unsigned i = 0; i < list->count; i++)
		fprintf(file, "%s\n", list->items[i]);
	if (fflush(file) || fsync(fileno(file)) || rename(draft, path)) {
		rc = -errno;
		unlink(draft);
	}
	fclose(file);
	return rc;
}

static void add_contact(struct cfs_contacts *c, const struct cfs_host *host, const char *addr)
{
	for (unsigned i = 0; i < c->count; i++)
		if (!strcmp(c->all[i], addr))
			return;
	if (strcmp(addr, host->advertise) != 0)
		c->all[c->count++] = addr;
}

void cfs_contacts_load(struct cfs_contacts *c, struct cfs_host *host)
{
	struct cfs_node_params *p = &host->p;

	if (p->remembers_members)
		c->stored = c->loaded = cfs_contacts_read(host->state_dir, host->cluster);
	for (unsigned i = 0; i < p->n_members; i++) {
		snprintf(c->members.items[i], CFS_ADDR_BYTES, "%s", p->members[i].address);
		add_contact(c, host, c->members.items[i]);
	}
	for (unsigned i = 0; i < p->n_join; i++)
		add_contact(c, host, p->join[i]);
	for (unsigned i = 0; i < c->loaded.count; i++)
		add_contact(c, host, c->loaded.items[i]);
	if (!p->n_members && !p->n_join) {
		p->join = c->all;
		p->n_join = c->count;
	}
}

void cfs_contacts_update(struct cfs_contacts *c, const struct cfs_host *host)
{
	const uint64_t now_ns = cfs_clock_boot_ns(host->p.clock);
	struct cfs_address_list list = { .count = 0 };
	const struct cfs_map *map = host->map;
	int rc;

	/* A single server's map may have its previous address. */
	if (!host->p.remembers_members || !map || map->n_nodes < 2 || now_ns < c->retry_ns)
		return;
	for (const struct cfs_map_node *node = map->nodes; node < map->nodes + map->n_nodes; node++)
		if (node->metadata && strcmp(node->addr, host->advertise) != 0)
			append(&list, node->addr);
	if (!memcmp(&list, &c->stored, sizeof(list)))
		return;
	rc = store(host, &list);
	if (!rc) {
		c->stored = list;
		return;
	}
	c->retry_ns = now_ns + RETRY_NS;
	cfs_warn("cannot remember the cluster's members in %s: %s", host->state_dir, strerror(-rc));
}
