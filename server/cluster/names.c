// SPDX-License-Identifier: MIT
/* names.c - see names.h. The file has one line "ADDRESS HOST" for each node. */
#include "server/cluster/names.h"

#include "server/cluster/cluster.h"

#include <errno.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FILE_NAME "names"
#define TICK_NS CFS_NSEC_PER_SEC
#define ANNOUNCE_NS (10 * CFS_NSEC_PER_SEC)
#define FORGET_NS (3 * ANNOUNCE_NS) /* of silence, for a node that is not in the map */
#define RECEIVERS_MAX CFS_CONTACTS_MAX
#define DIGITS "0123456789"
#define HOST_CHARACTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-_"

struct name {
	struct cfs_node_name_req said;
	char shown[CFS_NODE_NAME_BYTES]; /* empty: the address */
	uint64_t heard_ns;
};

struct receiver {
	struct cfs_peer_call call;
	char addr[CFS_ADDR_BYTES];
	uint64_t told_ns; /* 0: it has not answered */
	bool calling;
};

struct cfs_names {
	struct cfs_cluster_node *node;
	struct cfs_timer timer;
	struct cfs_node_name_req own;
	struct receiver receivers[RECEIVERS_MAX];
	bool dirty; /* the file is outdated */
	unsigned count;
	struct name *items; /* at most CFS_ROSTER_MAX */
};

static uint64_t now(const struct cfs_names *names)
{
	return cfs_clock_boot_ns(names->node->host->p.clock);
}

/* A number would be taken for an ID, and a leading dash for an option. */
static bool is_host_name(const char *text)
{
	return strnlen(text, CFS_HOST_NAME_BYTES) < CFS_HOST_NAME_BYTES &&
	       !text[strspn(text, HOST_CHARACTERS)] && text[strspn(text, DIGITS ".")] &&
	       *text != '-' && strcmp(text, "localhost") != 0 &&
	       strncmp(text, "localhost.", strlen("localhost.")) != 0;
}

static bool is_address(const char addr[CFS_ADDR_BYTES])
{
	size_t len = 0;

	while (len < CFS_ADDR_BYTES && addr[len] > ' ' && addr[len] <= '~')
		len++;
	return len < CFS_ADDR_BYTES && !addr[len] && strchr(addr, ':');
}

/* The host name does not lead to such an address, and there is no other host to tell it from. */
static bool is_loopback(const char *addr)
{
	static const char *const prefixes[] = { "127.", "[::1]:", "localhost:" };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(prefixes); i++)
		if (!strncmp(addr, prefixes[i], strlen(prefixes[i])))
			return true;
	return false;
}

static struct name *find(const struct cfs_names *names, const char *addr)
{
	for (unsigned i = 0; i < names->count; i++)
		if (!strcmp(names->items[i].said.addr, addr))
			return &names->items[i];
	return NULL;
}

static const char *port_of(const struct name *name)
{
	return strrchr(name->said.addr, ':');
}

static void choose_shown(const struct cfs_names *names, struct name *name)
{
	unsigned same_host = 0, same_port = 0;

	for (const struct name *other = names->items; other < names->items + names->count;
	     other++) {
		if (other == name || strcmp(other->said.host, name->said.host) != 0)
			continue;
		same_host++;
		same_port += !strcmp(port_of(other), port_of(name));
	}
	snprintf(name->shown, sizeof(name->shown), "%s%.6s", name->said.host,
		 same_host ? port_of(name) : "");
	if (same_port)
		name->shown[0] = 0;
}

static void host_changed(struct cfs_names *names, const char *host)
{
	for (unsigned i = 0; i < names->count; i++)
		if (!strcmp(names->items[i].said.host, host))
			choose_shown(names, &names->items[i]);
	names->dirty = true;
}

static void forget(struct cfs_names *names, struct name *name)
{
	const struct cfs_node_name_req said = name->said;

	*name = names->items[--names->count];
	host_changed(names, said.host);
}

static void learn(struct cfs_names *names, const struct cfs_node_name_req *said, uint64_t heard_ns)
{
	struct name *name = find(names, said->addr), *items;

	if (name && !strcmp(name->said.host, said->host)) {
		name->heard_ns = heard_ns;
		return;
	}
	if (name)
		forget(names, name);
	if (!said->host[0] || names->count == CFS_ROSTER_MAX)
		return;
	items = reallocarray(names->items, names->count + 1, sizeof(*items));
	if (!items)
		return;
	names->items = items;
	items[names->count++] = (struct name){ .said = *said, .heard_ns = heard_ns };
	host_changed(names, said->host);
}

uint32_t cfs_names_receive(struct cfs_names *names, const void *body, uint32_t len)
{
	struct cfs_node_name_req said;

	if (len != sizeof(said))
		return CFS_E_PROTO;
	memcpy(&said, body, sizeof(said));
	if (!is_address(said.addr) || (said.host[0] && !is_host_name(said.host)))
		return CFS_E_PROTO;
	learn(names, &said, now(names));
	return 0;
}

const char *cfs_node_name(const struct cfs_cluster_node *n, const char *addr)
{
	const struct name *name = n->names && addr ? find(n->names, addr) : NULL;

	return name && name->shown[0] ? name->shown : addr;
}

json_t *cfs_node_name_json(const struct cfs_cluster_node *n, const char *addr)
{
	const char *name = cfs_node_name(n, addr);

	return name == addr ? json_null() : json_string(name);
}

static void load(struct cfs_names *names)
{
	char path[PATH_MAX];
	FILE *file;

	snprintf(path, sizeof(path), "%s/" FILE_NAME, names->node->host->state_dir);
	file = fopen(path, "re");
	if (!file)
		return;
	for (unsigned i = 0; i < CFS_ROSTER_MAX; i++) {
		struct cfs_node_name_req said = { .addr = "" };

		if (fscanf(file, "%55s %71s", said.addr, said.host) != 2)
			break;
		if (is_address(said.addr) && is_host_name(said.host))
			learn(names, &said, 0);
	}
	fclose(file);
	names->dirty = false;
}

/* The file is a cache of the announcements, so it is not synced and a failure is not reported. */
static void store(struct cfs_names *names)
{
	char path[PATH_MAX], draft[PATH_MAX];
	FILE *file;

	names->dirty = false;
	snprintf(path, sizeof(path), "%s/" FILE_NAME, names->node->host->state_dir);
	snprintf(draft, sizeof(draft), "%s/" FILE_NAME ".new", names->node->host->state_dir);
	file = fopen(draft, "we");
	if (!file)
		return;
	for (unsigned i = 0; i < names->count; i++)
		fprintf(file, "%s %s\n", names->items[i].said.addr, names->items[i].said.host);
	if (fclose(file) || rename(draft, path))
		unlink(draft);
}

static bool is_mapped(const struct cfs_map *map, const char *addr)
{
	for (uint32_t i = 0; i < map->n_nodes; i++)
		if (!strcmp(map->nodes[i].addr, addr))
			return true;
	return false;
}

static void forget_departed(struct cfs_names *names, const struct cfs_map *map)
{
	for (unsigned i = names->count; i--;) {
		struct name *name = &names->items[i];

		if ((!name->heard_ns || now(names) > name->heard_ns + FORGET_NS) &&
		    !is_mapped(map, name->said.addr))
			forget(names, name);
	}
}

static void announced(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct receiver *to = cfs_container_of(call, struct receiver, call);

	(void)reply;
	to->calling = false;
	if (err)
		to->told_ns = 0;
}

static void announce(struct cfs_names *names, struct receiver *to, const char *addr)
{
	if (to->calling || !strcmp(addr, names->own.addr) ||
	    (to->told_ns && now(names) < to->told_ns + ANNOUNCE_NS && !strcmp(to->addr, addr)))
		return;
	snprintf(to->addr, sizeof(to->addr), "%s", addr);
	to->call = (struct cfs_peer_call){ .opcode = CFS_OP_NODE_NAME,
					   .body = &names->own,
					   .body_len = sizeof(names->own),
					   .done = announced };
	to->calling = !cfs_peer_call(names->node->host->peers, addr, &to->call);
	to->told_ns = to->calling ? now(names) : 0;
}

static void tick(struct cfs_timer *timer)
{
	struct cfs_names *names = cfs_container_of(timer, struct cfs_names, timer);
	const struct cfs_cluster_node *n = names->node;
	const struct cfs_map *map = n->host->map;
	unsigned told = 0;

	cfs_timer_set(n->host->p.clock, timer, now(names) + TICK_NS);
	for (unsigned i = 0; !map && i < n->contacts.count; i++)
		announce(names, &names->receivers[i], n->contacts.all[i]);
	for (uint32_t i = 0; map && i < map->n_nodes && told < RECEIVERS_MAX; i++)
		if (map->nodes[i].metadata)
			announce(names, &names->receivers[told++], map->nodes[i].addr);
	learn(names, &names->own, now(names));
	if (map)
		forget_departed(names, map);
	if (names->dirty && !n->host->p.storage)
		store(names);
}

struct cfs_names *cfs_names_new(struct cfs_cluster_node *n)
{
	struct cfs_names *names = calloc(1, sizeof(*names));

	if (names) {
		names->node = n;
		names->timer.fn = tick;
	}
	return names;
}

void cfs_names_start(struct cfs_names *names)
{
	const struct cfs_host *host = names->node->host;
	const char *name = names->node->host_name;

	if (!name)
		return;
	snprintf(names->own.addr, sizeof(names->own.addr), "%s", host->advertise);
	if (is_address(names->own.addr) && !is_loopback(names->own.addr) && is_host_name(name))
		snprintf(names->own.host, sizeof(names->own.host), "%s", name);
	if (!host->p.storage)
		load(names);
	tick(&names->timer);
}

void cfs_names_close(struct cfs_names *names)
{
	if (names)
		cfs_timer_cancel(names->node->host->p.clock, &names->timer);
}

void cfs_names_free(struct cfs_names *names)
{
	cfs_names_close(names);
	if (names)
		free(names->items);
	free(names);
}
