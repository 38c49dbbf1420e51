/* SPDX-License-Identifier: MIT */
/* kmod.h - what the tiers share that use a kernel module of ours (bpf/kmod). Any thread. */
#ifndef CFS_CLIENT_KMOD_H
#define CFS_CLIENT_KMOD_H

#include <stdbool.h>
#include <stddef.h>

/* 0, or -ENOENT with the cause in why */
int cfs_kmod_load(const char *name, char *why, size_t len);
/* Loads claudefs_gate and checks its interface's version. Return: its open device, or -errno with the cause in why */
int cfs_kmod_open_gate(char *why, size_t len);
/* deadlines are compared with the kernel's own boot-time clock: is ours another, as in a time namespace? */
bool cfs_kmod_other_clock(void);

#endif
