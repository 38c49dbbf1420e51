/* SPDX-License-Identifier: MIT */
/* pki.h - an authority in a directory of its own, for tests of TLS. Whatever goes wrong ends the program. */
#ifndef CFS_SELFTESTS_PKI_H
#define CFS_SELFTESTS_PKI_H

#include <limits.h>

#include "tls/ca.h"

struct pki {
	char dir[PATH_MAX / 2];
	char why[CFS_CREDS_WHY_MAX];
	struct cfs_ca *ca;
	struct cfs_creds *server, *client; /* of these names and roles */
};

struct pki *pki_create(void);
void pki_destroy(struct pki *pki);
/* of something below its directory; valid until the fourth call from now */
const char *pki_path(const struct pki *pki, const char *name);
/* into the directory `name`, valid for so many seconds from now */
void pki_issue(struct pki *pki, enum cfs_cert_role role, const char *name, time_t seconds);
struct cfs_creds *pki_open(struct pki *pki, const char *name);
/* mode: "w" or "a" */
void pki_copy(const char *from, const char *to, const char *mode);
/* ... and the server has read the new list */
void pki_revoke(struct pki *pki, const char *name);

#endif
