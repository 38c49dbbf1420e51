// SPDX-License-Identifier: MIT
/* status_links.c - see status_links.h. */
#include "status_links.h"

#include "cmd.h"
#include "table.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#define OFFLOADS_BYTES 128u

static const char *text(const json_t *object, const char *key, const char *absent)
{
	const char *value = json_string_value(json_object_get(object, key));

	return value ? value : absent;
}

static const char *offloads(const json_t *link, char ret_names[OFFLOADS_BYTES])
{
	const json_t *offload = json_object_get(link, "offload");
	size_t len = 0;

	ret_names[0] = 0;
	for (size_t i = 0; i < json_array_size(offload) && len < OFFLOADS_BYTES; i++) {
		const char *name = json_string_value(json_array_get(offload, i));

		len += (size_t)snprintf(ret_names + len, OFFLOADS_BYTES - len, "%s%s", i ? " " : "",
					name ? name : "?");
	}
	return ret_names;
}

void status_print_link_counts(const json_t *root)
{
	const json_t *counts = json_object_get(root, "link_counts");

	for (size_t i = 0; i < json_array_size(counts); i++) {
		const json_t *kind = json_array_get(counts, i);
		char names[OFFLOADS_BYTES];

		offloads(kind, names);
		printf("links     %lld %s, %s%s%s\n",
		       (long long)json_integer_value(json_object_get(kind, "count")),
		       text(kind, "transport", "?"), text(kind, "cipher", "plaintext"),
		       *names ? ", " : "", names);
	}
}

static const char *no_rdma(const json_t *links, size_t index, const char *key, const char *absent)
{
	return text(json_object_get(json_array_get(links, index), "no_rdma"), key, absent);
}

static void explain_reasons(const json_t *links)
{
	for (size_t i = 0; i < json_array_size(links); i++) {
		const char *reason = no_rdma(links, i, "reason", "");
		size_t first = 0;

		while (strcmp(no_rdma(links, first, "reason", ""), reason))
			first++;
		if (*reason && first == i)
			printf("%s: %s\n", reason, no_rdma(links, i, "text", "?"));
	}
}

void status_print_links(const json_t *root)
{
	static const struct table_column columns[] = {
		{ "PEER", 21, TABLE_LEFT },
		{ "USE", 8, TABLE_LEFT },
		{ "ROLE", 6, TABLE_OPTIONAL },
		{ "NAME", 12, TABLE_ELIDE },
		{ "TRANSPORT", 9, TABLE_LEFT },
		{ "CIPHER", 11, TABLE_LEFT },
		{ "NO_RDMA", 13, TABLE_OPTIONAL },
		{ "OFFLOAD", 0, TABLE_WRAP },
		{ 0 },
	};
	const json_t *links = json_object_get(root, "links");
	const long long omitted = json_integer_value(json_object_get(root, "links_omitted"));

	table_begin(columns);
	for (size_t i = 0; i < json_array_size(links); i++) {
		const json_t *link = json_array_get(links, i);
		char names[OFFLOADS_BYTES];

		TABLE_ROW(text(link, "peer", "?"), text(link, "use", "?"), text(link, "role", "-"),
			  text(link, "name", "-"), text(link, "transport", "?"),
			  text(link, "cipher", "plaintext"), no_rdma(links, i, "reason", "-"),
			  offloads(link, names));
	}
	table_end();
	if (omitted)
		printf("and %lld more\n", omitted);
	explain_reasons(links);
}

void status_print_unreachable(const json_t *root)
{
	const json_t *servers = json_object_get(root, "unreachable");

	for (size_t i = 0; i < json_array_size(servers); i++) {
		const json_t *server = json_array_get(servers, i);

		fputs("! cannot reach ", stdout);
		cmd_print_text(text(server, "address", "?"));
		fputs(": ", stdout);
		cmd_print_text(text(server, "reason", "?"));
		putchar('\n');
	}
}

void status_print_storage_wait(const json_t *root)
{
	const json_t *wait = json_object_get(root, "storage_wait");
	const json_t *targets = json_object_get(wait, "targets");
	const long long omitted = json_integer_value(json_object_get(wait, "targets_omitted"));
	const bool reads = json_is_true(json_object_get(wait, "reads"));
	const bool writes = json_is_true(json_object_get(wait, "writes"));
	const char *const calls = !writes ? "reads" : reads ? "reads and writes" : "writes";

	if (!reads && !writes)
		return;
	if (!json_array_size(targets)) {
		printf("! %s have just waited for targets that are now up or removed: if they go "
		       "on waiting, check the network\n",
		       calls);
		return;
	}
	printf("! %s wait for targets that are down:", calls);
	for (size_t i = 0; i < json_array_size(targets); i++) {
		const json_t *target = json_array_get(targets, i);

		printf("%s %lld of ", i ? "," : "",
		       (long long)json_integer_value(json_object_get(target, "id")));
		cmd_print_text(text(target, "address", "?"));
	}
	if (omitted)
		printf(", and %lld more", omitted);
	puts("\n! bring them back, or give their data up with claudefs target remove --force");
}
