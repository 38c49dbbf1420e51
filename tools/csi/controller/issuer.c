// SPDX-License-Identifier: MIT
/* issuer.c - see issuer.h. */
#include "tools/csi/controller/issuer.h"

#include "base/hash.h"
#include "tls/ca.h"
#include "tools/csi/config.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static long long current_issuer(void)
{
	char pem[65536];
	const int size = csi_read_file(csi_path("%s/ca.crt", csi_config.ca).text, pem, sizeof(pem));

	return size < 0 ? 0 : (long long)cfs_hash64(pem, (size_t)size, 0);
}

bool csi_certificate_due(const struct csi_record *record)
{
	/* The age is unsigned, so a certificate from the future is due too. */
	const uint64_t age_s = (uint64_t)time(NULL) - (uint64_t)record->issued_s;

	return csi_config.ca &&
	       (age_s >= csi_config.certificate_s / 3 || record->issuer != current_issuer());
}

/* The subject depends only on the record, so a renewal keeps the client's session. */
static enum grpc_code sign(struct grpc_call *call, struct csi_record *record, const char *dir)
{
	const long long issuer = current_issuer();
	const time_t now = time(NULL);
	struct cfs_identity who = { .role = CFS_CERT_CLIENT,
				    .expires = now + (time_t)csi_config.certificate_s,
				    .rights.read_only = record->read_only };
	char why[CFS_CREDS_WHY_MAX];
	struct cfs_ca *ca = NULL;
	int rc;

	snprintf(who.name, sizeof(who.name), "%.64s", record->id);
	memcpy(who.rights.dir, record->path, sizeof(who.rights.dir));
	rc = cfs_ca_open_unrecorded(csi_config.ca, why, &ca) ?: cfs_ca_issue(ca, &who, dir);
	cfs_ca_close(ca);
	if (rc)
		return grpc_fail(call, GRPC_FAILED_PRECONDITION, "cannot issue a certificate: %s",
				 why);
	record->issued_s = now;
	record->issuer = issuer;
	return GRPC_OK;
}

struct csi_path csi_own_credentials(void)
{
	return csi_path("%s/controller.tls", csi_config.run_dir);
}

enum grpc_code csi_renew_own(struct grpc_call *call)
{
	static struct csi_record own = { .id = "csi-controller" };
	enum grpc_code code = GRPC_OK;

	pthread_mutex_lock(&mutex);
	if (csi_certificate_due(&own))
		code = sign(call, &own, csi_own_credentials().text);
	pthread_mutex_unlock(&mutex);
	return code;
}

/* A CA that has expired, or whose key does not match, must not replace working certificates. */
static enum grpc_code collect(struct grpc_call *call, const char *dir, char pem[CSI_PEM_BYTES])
{
	char why[CFS_CREDS_WHY_MAX];
	struct cfs_creds *creds;
	int rc;

	if (cfs_creds_open(dir, CFS_CERT_CLIENT, why, &creds))
		return grpc_fail(call, GRPC_FAILED_PRECONDITION, "the CA is unusable: %s", why);
	cfs_creds_close(creds);
	rc = csi_read_file(csi_path("%s/tls.key", dir).text, pem, CSI_PEM_BYTES);
	if (rc >= 0)
		rc = csi_read_file(csi_path("%s/tls.crt", dir).text, pem + rc,
				   CSI_PEM_BYTES - (size_t)rc);
	return csi_local_status(call, rc, dir);
}

enum grpc_code csi_issue(struct grpc_call *call, struct csi_record *record)
{
	const struct csi_path dir = csi_path("%s/issue.tls", csi_config.run_dir);
	enum grpc_code code;

	if (!csi_config.ca)
		return GRPC_OK;
	CFS_ASSERT(record->path[0]);
	pthread_mutex_lock(&mutex);
	code = sign(call, record, dir.text) ?: collect(call, dir.text, record->pem);
	csi_remove_dir(dir.text);
	pthread_mutex_unlock(&mutex);
	return code;
}
