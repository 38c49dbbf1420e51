// SPDX-License-Identifier: MIT
/* subject.c - an identity as the subject of a certificate, in both directions. */
#include <gnutls/crypto.h>
#include <string.h>

#include "tls/tls_i.h"

/* Organizational units. Others than those with the prefix are the site's own. */
#define UNIT_PREFIX "claudefs-"
#define UNIT_READ_ONLY "read-only"
#define UNIT_ROOT_SQUASH "root-squash"
#define UNIT_DIR "dir:"
#define UNIT_BYTES (sizeof(UNIT_PREFIX UNIT_DIR) + CFS_RIGHTS_DIR_MAX)
#define UNITS_MAX 16u

bool cfs_rights_dir_valid(const char *dir)
{
	static const char allowed[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_@";

	if (*dir != '/' || strlen(dir) > CFS_RIGHTS_DIR_MAX)
		return false;
	while (*dir == '/') {
		const size_t len = strspn(++dir, allowed);

		if (len <= 2 && strspn(dir, ".") == len)
			return false;
		dir += len;
	}
	return !*dir;
}

/* The text is the peer's, and becomes printable ASCII. Returns a GnuTLS code. */
static int attribute(gnutls_x509_crt_t crt, const char *oid, unsigned index, char *text,
		     size_t size)
{
	size_t len = size;
	int code = gnutls_x509_crt_get_dn_by_oid(crt, oid, index, 0, text, &len);

	if (!code && len >= size)
		code = GNUTLS_E_SHORT_MEMORY_BUFFER;
	if (code)
		len = 0;
	for (size_t i = 0; i < len; i++)
		if (text[i] < ' ' || text[i] > '~')
			text[i] = '?';
	text[len] = 0;
	return code;
}

static bool take_unit(struct cfs_identity *who, const char *unit)
{
	struct cfs_rights *rights = &who->rights;

	if (!strcmp(unit, UNIT_READ_ONLY)) {
		rights->read_only = true;
	} else if (!strcmp(unit, UNIT_ROOT_SQUASH)) {
		rights->root_squash = true;
	} else if (!strncmp(unit, UNIT_DIR, strlen(UNIT_DIR))) {
		unit += strlen(UNIT_DIR);
		if (rights->dir[0] || !cfs_rights_dir_valid(unit))
			return false;
		memcpy(rights->dir, unit, strlen(unit) + 1);
	} else {
		if (who->role)
			return false;
		who->role = cfs_cert_role_parse(unit);
		return who->role;
	}
	return true;
}

/* False if a unit is unreadable or unknown: it might be a restriction. */
static bool take_units(struct cfs_identity *who, gnutls_x509_crt_t crt)
{
	char unit[UNIT_BYTES];

	for (unsigned i = 0; i <= UNITS_MAX; i++) {
		const int code = attribute(crt, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, i, unit,
					   sizeof(unit));

		if (code)
			return code == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE;
		if (unit[0] == '#') /* GnuTLS gives what it cannot decode in hexadecimal */
			return false;
		if (!strncasecmp(unit, UNIT_PREFIX, strlen(UNIT_PREFIX)) &&
		    !take_unit(who, unit + strlen(UNIT_PREFIX)))
			return false;
	}
	return false;
}

static uint64_t principal_of(gnutls_x509_crt_t crt)
{
	uint8_t digest[32];
	gnutls_datum_t subject;
	uint64_t principal = 0;

	if (gnutls_x509_crt_get_raw_dn(crt, &subject))
		return 0;
	if (!gnutls_hash_fast(GNUTLS_DIG_SHA256, subject.data, subject.size, digest))
		memcpy(&principal, digest, sizeof(principal));
	gnutls_free(subject.data);
	return le64toh(principal);
}

struct cfs_identity cfs_cert_identity(gnutls_x509_crt_t crt)
{
	struct cfs_identity who = { .expires = gnutls_x509_crt_get_expiration_time(crt),
				    .rights.principal = principal_of(crt) };

	(void)attribute(crt, GNUTLS_OID_X520_COMMON_NAME, 0, who.name, sizeof(who.name));
	if (!take_units(&who, crt) || !who.rights.principal ||
	    (who.role != CFS_CERT_CLIENT && cfs_rights_restrict(&who.rights)))
		who.role = CFS_CERT_NONE;
	return who;
}

static int add_unit(gnutls_x509_crt_t crt, const char *word, const char *value)
{
	char unit[UNIT_BYTES];
	const int len = snprintf(unit, sizeof(unit), UNIT_PREFIX "%s%s", word, value);

	return gnutls_x509_crt_set_dn_by_oid(crt, GNUTLS_OID_X520_ORGANIZATIONAL_UNIT_NAME, 0, unit,
					     (unsigned)len);
}

int cfs_cert_set_units(gnutls_x509_crt_t crt, const struct cfs_identity *who)
{
	int code = add_unit(crt, cfs_cert_role_name(who->role), "");

	if (!code && who->rights.read_only)
		code = add_unit(crt, UNIT_READ_ONLY, "");
	if (!code && who->rights.root_squash)
		code = add_unit(crt, UNIT_ROOT_SQUASH, "");
	if (!code && who->rights.dir[0])
		code = add_unit(crt, UNIT_DIR, who->rights.dir);
	return code;
}
