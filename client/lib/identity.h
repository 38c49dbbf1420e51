/* SPDX-License-Identifier: MIT */
/* identity.h - who the process is to the host, and who else can use its credentials. */
#ifndef CFS_LIB_IDENTITY_H
#define CFS_LIB_IDENTITY_H

struct cfs_creds;

/* Warns on standard error, once in a process, if other users can read an unconfined key. */
void cfs_identity_check_key(const char *tls_dir, struct cfs_creds *creds);

#endif
