/* SPDX-License-Identifier: MIT */
/*
 * lists.h - revocation lists that a server receives from the cluster (docs/guide/security.md).
 *
 * They add to those in ca.crl and stay in force across reloads. Thread-safe; calls may block.
 */
#ifndef CFS_TLS_LISTS_H
#define CFS_TLS_LISTS_H

#include "tls/creds.h"

/**
 * cfs_lists_restore() - put the lists in force that an earlier cfs_lists_save() left in @state_dir.
 * Return: 0, also if there are none; or -errno with @why.
 */
int cfs_lists_restore(struct cfs_creds *creds, const char *state_dir, char why[CFS_CREDS_WHY_MAX]);

/**
 * cfs_lists_adopt() - put untrusted lists in PEM in force, as far as they are acceptable.
 * @ret_changed: set in any case, since one list may be taken and another refused
 *
 * Return: 0 if all that they revoke is now revoked here. Otherwise, with @why: -EINVAL: malformed;
 * -EPERM: not signed by an authority in ca.crt; -ESTALE: a revocation in force is missing from
 * them; -CFS_TLS_E_REVOKED: they revoke our own certificate.
 */
int cfs_lists_adopt(struct cfs_creds *creds, const void *pem, size_t len,
		    char why[CFS_CREDS_WHY_MAX], bool *ret_changed);

/**
 * cfs_lists_save() - add the lists in force to ca.crl, and copy them to @state_dir.
 * @always: false: use @state_dir only if ca.crl cannot be written
 * Return: 0 if either place has them durably; or -errno with @why.
 */
int cfs_lists_save(struct cfs_creds *creds, const char *state_dir, bool always,
		   char why[CFS_CREDS_WHY_MAX]);

/* The lists in force as PEM text, which the caller frees. Empty: none. NULL: out of memory. */
char *cfs_lists_export(struct cfs_creds *creds);

/* Reads the file of lists @name in @dir into *@ret_pem, which the caller frees. -errno with @why. */
int cfs_lists_read(const char *dir, const char *name, char why[CFS_CREDS_WHY_MAX], char **ret_pem);
/* Whether an authority in ca.crt has signed one of these lists. */
bool cfs_lists_are_ours(struct cfs_creds *creds, const char *pem);

#endif
