/* SPDX-License-Identifier: MIT */
/*
 * precompiled.h - the headers that most sources read; see precompiled.mk.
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

#include "base/base.h"
#include "base/clock.h"
#include "base/htable.h"
#include "base/log.h"
#include "rpc/codec.h"

#include <claudefs/disk.h>
#include <claudefs/wire.h>
#include <claudefs/wire_map.h>
#include <claudefs/wire_volume.h>

#endif
