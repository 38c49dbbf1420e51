/* SPDX-License-Identifier: MIT */
/* proc.h - what the kernel says of a process or a thread. Any thread may ask. */
#ifndef CFS_BASE_PROC_H
#define CFS_BASE_PROC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/**
 * cfs_proc_status() - a line of /proc/TID/status.
 * @tid: of a thread or process, in our pid namespace; 0: one that is not seen from here
 * @key: how the line begins, with its colon
 * @value: the rest of it, cut at @len bytes
 * Return: false, and nothing in @value, if there is no such thread or line. Source: proc(5).
 */
bool cfs_proc_status(uint32_t tid, const char *key, char *value, size_t len);

/* Reads up to @size - 1 bytes of the thread's own @file in proc(5) as a string. False if none. */
bool cfs_proc_read(uint32_t tid, const char *file, char *buf, size_t size);

#endif
