/* SPDX-License-Identifier: MIT */
/* pki.c - see pki.h. */
#include "selftests/lib/c/pki.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

static void must(const struct pki *pki, int rc)
{
	if (rc < 0)
		fprintf(stderr, "pki: %s\n", pki->why);
	CFS_ASSERT(rc >= 0);
}

const char *pki_path(const struct pki *pki, const char *name)
{
	static char paths[4][PATH_MAX];
	static unsigned next;
	char *path = paths[next++ % 4];

	snprintf(path, PATH_MAX, "%s/%s", pki->dir, name);
	return path;
}

void pki_issue(struct pki *pki, enum cfs_cert_role role, const char *name, time_t seconds)
{
	struct cfs_identity who = { .role = role, .expires = time(NULL) + seconds };

	snprintf(who.name, sizeof(who.name), "%s", name);
	must(pki, cfs_ca_issue(pki->ca, &who, pki_path(pki, name)));
}

struct cfs_creds *pki_open(struct pki *pki, const char *name)
{
	struct cfs_creds *creds = NULL;

	must(pki, cfs_creds_open(pki_path(pki, name), CFS_CERT_CLIENT, pki->why, &creds));
	return creds;
}

void pki_copy(const char *from, const char *to, const char *mode)
{
	FILE *in = fopen(from, "r"), *out = fopen(to, mode);

	CFS_ASSERT(in && out);
	for (int c; (c = getc(in)) != EOF;)
		putc(c, out);
	CFS_ASSERT(!fclose(in) && !fclose(out));
}

void pki_revoke(struct pki *pki, const char *name)
{
	must(pki, cfs_ca_revoke(pki->ca, name));
	pki_copy(pki_path(pki, "ca.crl"), pki_path(pki, "server/ca.crl"), "w");
	must(pki, cfs_creds_reload(pki->server, pki->why));
}

struct pki *pki_create(void)
{
	struct pki *pki = calloc(1, sizeof(*pki));

	CFS_ASSERT(pki);
	snprintf(pki->dir, sizeof(pki->dir), "%s/pki.XXXXXX", getenv("T_DIR") ?: "/tmp");
	CFS_ASSERT(mkdtemp(pki->dir));
	must(pki, cfs_ca_create(pki->dir, time(NULL) + CFS_DAY_S, pki->why));
	must(pki, cfs_ca_open(pki->dir, pki->why, &pki->ca));
	pki_issue(pki, CFS_CERT_SERVER, "server", CFS_DAY_S);
	pki_issue(pki, CFS_CERT_CLIENT, "client", CFS_DAY_S);
	pki->server = pki_open(pki, "server");
	pki->client = pki_open(pki, "client");
	return pki;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
	(void)st, (void)type, (void)ftw;
	return remove(path);
}

void pki_destroy(struct pki *pki)
{
	if (!pki)
		return;
	cfs_creds_close(pki->client);
	cfs_creds_close(pki->server);
	cfs_ca_close(pki->ca);
	CFS_ASSERT(!nftw(pki->dir, remove_one, 8, FTW_DEPTH | FTW_PHYS));
	free(pki);
}
