/* SPDX-License-Identifier: MIT */
/* pem.c - the files of keys and certificates; see tls_i.h. */
#include "tls/tls_i.h"

#include <fcntl.h>
#include <limits.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PEM_MAX_BYTES (16 << 20)

static int fail_errno(char *why, const char *dir, const char *name)
{
	int err = errno;

	return cfs_pem_fail(why, -err, dir, name, strerror(err));
}

void cfs_pem_free(gnutls_datum_t *pem)
{
	if (pem->data)
		explicit_bzero(pem->data, pem->size);
	gnutls_free(pem->data);
	*pem = (gnutls_datum_t){ 0 };
}

int cfs_pem_append(gnutls_datum_t *pem, const gnutls_datum_t *more)
{
	unsigned size;
	uint8_t *grown =
		ckd_add(&size, pem->size, more->size) ? nullptr : gnutls_realloc(pem->data, size);

	if (!grown)
		return -ENOMEM;
	CFS_ASSERT(more->data);
	memcpy(grown + pem->size, more->data, more->size);
	*pem = (gnutls_datum_t){ grown, size };
	return 0;
}

int cfs_pem_read(const char *dir, const char *name, bool secret, char why[CFS_CREDS_WHY_MAX],
		 gnutls_datum_t *ret_pem)
{
	char path[PATH_MAX];
	struct stat st;

	errno = ENAMETOOLONG;
	if (snprintf(path, sizeof(path), "%s/%s", dir, name) >= PATH_MAX || stat(path, &st) ||
	    eaccess(path, R_OK))
		return fail_errno(why, dir, name);
	if (!S_ISREG(st.st_mode) || !st.st_size || st.st_size > PEM_MAX_BYTES)
		return cfs_pem_fail(why, -EINVAL, dir, name, "not a file of 1 byte to 16 MiB");
	if (secret && st.st_mode & S_IRWXO)
		return cfs_pem_fail(why, -EACCES, dir, name,
				    "everybody can get at this key: chmod o= it");
	return gnutls_load_file(path, ret_pem) ?
		       cfs_pem_fail(why, -EIO, dir, name, "it cannot be read") :
		       0;
}

static bool write_all(int fd, const gnutls_datum_t *pem)
{
	for (ssize_t at = 0, n; at < pem->size; at += n) {
		n = write(fd, pem->data + at, pem->size - (size_t)at);
		if (n < 0)
			return false;
	}
	return true;
}

int cfs_pem_write(const char *dir, const char *name, bool secret, const gnutls_datum_t *pem,
		  char why[CFS_CREDS_WHY_MAX])
{
	char temp[PATH_MAX];
	int fd, dirfd, rc = 0;

	if (pem->size > PEM_MAX_BYTES)
		return cfs_pem_fail(why, -EFBIG, dir, name, "it would have more than 16 MiB");
	errno = ENAMETOOLONG;
	fd = snprintf(temp, sizeof(temp), "%s/.%s.XXXXXX", dir, name) < PATH_MAX ?
		     mkostemp(temp, O_CLOEXEC) :
		     -1;
	if (fd < 0)
		return fail_errno(why, dir, name);
	dirfd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dirfd < 0 || !write_all(fd, pem) || fchmod(fd, secret ? 0600 : 0644) || fsync(fd) ||
	    renameat(AT_FDCWD, temp, dirfd, name) || fsync(dirfd)) {
		rc = fail_errno(why, dir, name);
		unlink(temp);
	}
	if (dirfd >= 0)
		close(dirfd);
	close(fd);
	return rc;
}
