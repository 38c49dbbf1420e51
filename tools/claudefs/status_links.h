/* SPDX-License-Identifier: MIT */
/* status_links.h - the connections of a status document, as text. */
#ifndef CFS_TOOLS_STATUS_LINKS_H
#define CFS_TOOLS_STATUS_LINKS_H

struct json_t;

/* One line for each kind of connection. */
void status_print_link_counts(const struct json_t *root);
/* A table with one line for each connection. */
void status_print_links(const struct json_t *root);
/* One line for each server that a mount cannot connect to. */
void status_print_unreachable(const struct json_t *root);
/* The targets for which a mount's calls wait, and what ends the wait. */
void status_print_storage_wait(const struct json_t *root);

#endif
