// SPDX-License-Identifier: MIT
/* config.c - see config.h. */
#include "mirror_config/config.h"

#include "base/hex.h"

#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The length of the name, the IPv4 address or the bracketed IPv6 address at @text, or 0. */
static size_t host_length(const char *text)
{
	const bool bracketed = *text == '[';
	size_t len = bracketed;

	while (text[len] && (isalnum((unsigned char)text[len]) ||
			     strchr(bracketed ? ":.%-_" : ".-_", text[len])))
		len++;
	if (!bracketed)
		return len;
	return len > 1 && text[len] == ']' ? len + 1 : 0;
}

/* Appends the address at @text. Returns what follows it, or NULL. */
static const char *take_address(struct cfs_mirror_config *config, const char *text)
{
	const size_t len = host_length(text);
	unsigned long port = CFS_MIRROR_PORT;
	char *end = NULL;

	if (text[len] == ':' && isdigit((unsigned char)text[len + 1]))
		port = strtoul(text + len + 1, &end, 10);
	if (!len || len > CFS_MIRROR_ADDRESS_SIZE - sizeof(":65535") || !port ||
	    port > UINT16_MAX || config->n_addresses == CFS_MIRROR_ADDRESSES_MAX)
		return NULL;
	snprintf(config->addresses[config->n_addresses++], CFS_MIRROR_ADDRESS_SIZE, "%.*s:%lu",
		 (int)len, text, port);
	return end ? end : text + len;
}

int cfs_mirror_config_set_addresses(struct cfs_mirror_config *config, const char *list)
{
	struct cfs_mirror_config changed = *config;

	changed.n_addresses = 0;
	while ((list = take_address(&changed, list)) && *list == ',')
		list++;
	if (!list || *list)
		return -EINVAL;
	*config = changed;
	return 0;
}

void cfs_mirror_config_format_addresses(const struct cfs_mirror_config *config,
					char ret_list[CFS_MIRROR_ADDRESSES_SIZE])
{
	char *end = ret_list;

	*end = '\0';
	for (unsigned i = 0; i < config->n_addresses; i++)
		end = stpcpy(stpcpy(end, i ? "," : ""), config->addresses[i]);
}

static bool decode_addresses(const json_t *list, struct cfs_mirror_config *config)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *text = json_string_value(json_array_get(list, i));
		const char *rest = text ? take_address(config, text) : NULL;

		if (!rest || *rest)
			return false;
	}
	return !list || json_is_array(list);
}

static bool decode_map(const json_t *list, struct cfs_idmap *map)
{
	if (!list)
		return true;
	if (!json_is_array(list) || json_array_size(list) > CFS_IDMAP_RANGES_MAX)
		return false;
	for (; map->n < json_array_size(list); map->n++) {
		json_int_t first, second, count;

		if (json_unpack(json_array_get(list, map->n), "[III!]", &first, &second, &count) ||
		    (uint64_t)(first | second | count) > UINT32_MAX)
			return false;
		map->ranges[map->n] = (struct cfs_id_range){ { (uint32_t)first, (uint32_t)second },
							     (uint32_t)count };
	}
	return cfs_idmap_is_valid(map);
}

int cfs_mirror_config_decode(const void *json, size_t len, struct cfs_mirror_config *ret_config)
{
	json_auto_t *root = json_loadb(json, len, JSON_REJECT_DUPLICATES, NULL);
	json_t *addresses = NULL, *uids = NULL, *gids = NULL;
	struct cfs_mirror_config config = { .local = false };
	json_int_t bandwidth = 0, member = 0;
	const char *secret;
	int local = 0;

	if (json_unpack(root, "{s:s,s?o,s?I,s?o,s?o,s?b,s?I}", "secret", &secret, "addresses",
			&addresses, "bandwidth", &bandwidth, "uid_map", &uids, "gid_map", &gids,
			"local", &local, "member", &member))
		return -EINVAL;
	if (!cfs_hex_decode(secret, sizeof(config.secret), config.secret) || bandwidth < 0 ||
	    member < 0 || !decode_addresses(addresses, &config) ||
	    !decode_map(uids, &config.uids) || !decode_map(gids, &config.gids))
		return -EINVAL;
	config.bandwidth = (uint64_t)bandwidth;
	config.local = local;
	config.member = (uint64_t)member;
	*ret_config = config;
	return 0;
}

static bool encode_map(json_t *root, const char *key, const struct cfs_idmap *map)
{
	json_auto_t *list = json_array();

	for (const struct cfs_id_range *r = map->ranges; r < map->ranges + map->n; r++)
		if (json_array_append_new(list,
					  json_pack("[III]", (json_int_t)r->first[0],
						    (json_int_t)r->first[1], (json_int_t)r->count)))
			return false;
	return !map->n || !json_object_set(root, key, list);
}

char *cfs_mirror_config_encode(const struct cfs_mirror_config *config)
{
	char secret[2 * CFS_MIRROR_SECRET_BYTES + 1];
	json_auto_t *addresses = json_array();
	json_auto_t *root = NULL;

	for (unsigned i = 0; i < config->n_addresses; i++)
		if (json_array_append_new(addresses, json_string(config->addresses[i])))
			return NULL;
	cfs_hex_encode(config->secret, sizeof(config->secret), secret);
	root = json_pack("{s:s,s:O,s:I,s:b}", "secret", secret, "addresses", addresses, "bandwidth",
			 (json_int_t)config->bandwidth, "local", config->local);
	if (!root || !encode_map(root, "uid_map", &config->uids) ||
	    !encode_map(root, "gid_map", &config->gids))
		return NULL;
	if (config->member &&
	    json_object_set_new(root, "member", json_integer((json_int_t)config->member)))
		return NULL;
	return json_dumps(root, JSON_COMPACT);
}

bool cfs_mirror_is_move_name(const char *name, size_t len)
{
	const size_t prefix_len = strlen(CFS_MIRROR_MOVE_PREFIX);

	return len == prefix_len + 2 * sizeof(uint64_t) &&
	       !memcmp(name, CFS_MIRROR_MOVE_PREFIX, prefix_len);
}

bool cfs_mirror_has_move_name(const char *path, size_t len)
{
	size_t start = 0;

	for (size_t end = 0; end <= len; end++) {
		if (end < len && path[end] != '/')
			continue;
		if (cfs_mirror_is_move_name(path + start, end - start))
			return true;
		start = end + 1;
	}
	return false;
}
