/* SPDX-License-Identifier: MIT */
/* firewall.h - asks firewalld and ufw whether they admit a server's port, for `claudefs doctor`. */
#ifndef CFS_TOOLS_FIREWALL_H
#define CFS_TOOLS_FIREWALL_H

#include <stdbool.h>

struct cmd_firewall {
	const char *name; /* NULL: neither is active */
	bool has_rule; /* for the port itself; a wider rule or another zone is not recognized */
	char remedy[128];
};

/* Runs firewall-cmd up to three times, for at most 5 s each. */
struct cmd_firewall cmd_firewall_probe(unsigned port);

#endif
