// SPDX-License-Identifier: MIT
/* status_links.c - see status_links.h. */
#include "status_links.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

static const char *text(const json_t *object, const char *key, const char *absent)
{
	const char *value = json_string_value(json_object_get(object, key));

	return value ? value : absent;
}

static void print_offload(const json_t *link, const char *separator)
{
	const json_t *offload = json_object_get(link, "offload");

	for (size_t i = 0; i < json_array_size(offload); i++) {
		const char *name = json_string_value(json_array_get(offload, i));

		printf("%s%s", i ? " " : separator, name ? name : "?");
	}
	putchar('\n');
}

void status_print_link_counts(const json_t *root)
{
	const json_t *counts = json_object_get(root, "link_counts");

	for (size_t i = 0; i < json_array_size(counts); i++) {
		const json_t *kind = json_array_get(counts, i);

		printf("links     %lld %s, %s",
		       (long long)json_integer_value(json_object_get(kind, "count")),
		       text(kind, "transport", "?"), text(kind, "cipher", "plaintext"));
		print_offload(kind, ", ");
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
	const json_t *links = json_object_get(root, "links");
	const long long omitted = json_integer_value(json_object_get(root, "links_omitted"));

	printf("%-21s %-8s %-6s %-12s %-9s %-11s %-13s %s\n", "PEER", "USE", "ROLE", "NAME",
	       "TRANSPORT", "CIPHER", "NO_RDMA", "OFFLOAD");
	for (size_t i = 0; i < json_array_size(links); i++) {
		const json_t *link = json_array_get(links, i);

		printf("%-21s %-8s %-6s %-12s %-9s %-11s %-13s", text(link, "peer", "?"),
		       text(link, "use", "?"), text(link, "role", "-"), text(link, "name", "-"),
		       text(link, "transport", "?"), text(link, "cipher", "plaintext"),
		       no_rdma(links, i, "reason", "-"));
		print_offload(link, " ");
	}
	if (omitted)
		printf("and %lld more\n", omitted);
	explain_reasons(links);
}
