/* SPDX-License-Identifier: MIT */
/* signals.h - lets a command that is told to end leave a tidy state first. */
#ifndef CFS_TOOLS_VOLUME_SIGNALS_H
#define CFS_TOOLS_VOLUME_SIGNALS_H

/* From now on SIGINT, SIGTERM and SIGHUP are only noted, unless they are ignored. */
void signals_catch(void);
bool signals_caught(void);
/* Restores their actions, and raises the one that was noted. */
void signals_release(void);

#endif
