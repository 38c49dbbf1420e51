/* SPDX-License-Identifier: MIT */
/*
 * precompiled.h - the system headers that nearly every source reads. gcc's sanitized build parses
 * them once. The other builds do not use this file, so they still notice a missing include.
 */
#ifndef CFS_PRECOMPILED_H
#define CFS_PRECOMPILED_H

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#endif
