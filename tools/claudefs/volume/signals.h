/* SPDX-License-Identifier: MIT */
/* signals.h - lets a command that is told to end leave a tidy state first. */
#ifndef CFS_TOOLS_VOLUME_SIGNALS_H
#define CFS_TOOLS_VOLUME_SIGNALS_H

/* From now on SIGINT, SIGTERM, SIGHUP and SIGPIPE are only noted, unless they are ignored. */
void signals_catch(void);
bool signals_caught(void);
/* Restores their actions, and raises the one that was noted. */
void signals_release(void);
/*
 * Between those calls, this makes SIGKILL act as SIGTERM does: a child in a process group of its
 * own returns, and carries out the rest of the command. The caller passes signals on to it, and
 * ends as it does. Returns 0 or an errno.
 */
int signals_survive_kill(void);

#endif
