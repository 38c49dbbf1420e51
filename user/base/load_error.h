/* SPDX-License-Identifier: MIT */
/*
 * load_error.h - why the kernel refused a BPF program or a module. Its errno rarely tells, so these
 * functions look at the machine. Call them after a failure: they explain, and never decide whether
 * to try. Each writes one line of at most 100 bytes. No state; any thread.
 */
#ifndef CFS_BASE_LOAD_ERROR_H
#define CFS_BASE_LOAD_ERROR_H

#include <stdbool.h>
#include <stddef.h>

/* Return: whether @capability, such as CAP_SYS_ADMIN, is in the effective set. */
bool cfs_has_capability(unsigned capability);

/* Return: whether this process lacks CAP_SYS_ADMIN in the initial user namespace; then sets @why. */
bool cfs_explain_privileges(char *why, size_t size);

/**
 * cfs_explain_bpf() - explain a failure to load or attach a BPF object.
 * @error: the negative errno
 * @since: the first mainline kernel that accepts the object, such as "6.13"
 *
 * Return: true if @why names a cause: privileges, missing BTF, the kernel's age, lockdown or a
 * security policy. Otherwise @why only quotes @error, and the verifier's log may say more.
 */
bool cfs_explain_bpf(int error, const char *since, char *why, size_t size);

/**
 * cfs_explain_module() - explain a failure to load the ClaudeFS module @name.
 * @error: the negative errno of finit_module(2), or -ENOPKG if the module is not installed
 *
 * Return: true if @why names a cause; otherwise it only quotes @error.
 */
bool cfs_explain_module(const char *name, int error, char *why, size_t size);

#endif
