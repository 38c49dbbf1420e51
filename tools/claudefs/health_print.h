/* SPDX-License-Identifier: MIT */
/* health_print.h - the health report as text, for `claudefs health` and `claudefs status`. */
#ifndef CFS_TOOLS_HEALTH_PRINT_H
#define CFS_TOOLS_HEALTH_PRINT_H

struct json_t;

/* Prints nothing for NULL, and omits the parts that @report lacks. */
void health_print(struct json_t *report);

#endif
