/* SPDX-License-Identifier: MIT */
/* progress.h - a progress bar on one line of the terminal at stderr. */
#ifndef CFS_TOOLS_PROGRESS_H
#define CFS_TOOLS_PROGRESS_H

#include <stdint.h>

void progress_draw(uint64_t done_bytes, uint64_t total_bytes, double seconds);
void progress_erase(void);

#endif
