// SPDX-License-Identifier: MIT
/* backup_file.c - see backup_file.h. */
#include "server/offline/backup_file.h"

#include "crypt/image.h"
#include "server/offline/console.h"
#include "server/offline/new_file.h"
#include "server/cluster/nodes/lineage.h"
#include "server/meta/history.h"
#include "server/meta/file.h"
#include "server/meta/level.h"
#include "server/meta/scrub.h"

#include <claudefs/wire_shard.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

static int fail_file(const struct cfs_console *console, const char *path)
{
	return cfs_console_fail(console, "%s: %s", path, strerror(errno));
}

static uint32_t version_for(const struct cfs_backup_head *head)
{
	return head->shard ? CFS_BACKUP_VERSION_SHARD : CFS_BACKUP_VERSION;
}

static XXH3_state_t *hash_head(const struct cfs_backup_head *head)
{
	XXH3_state_t *hash = XXH3_createState();

	if (hash) {
		XXH3_128bits_reset(hash);
		XXH3_128bits_update(hash, head, sizeof(*head));
	}
	return hash;
}

static XXH128_canonical_t checksum(const XXH3_state_t *hash)
{
	XXH128_canonical_t sum;

	XXH128_canonicalFromHash(&sum, XXH3_128bits_digest(hash));
	return sum;
}

static int fail_code(const struct cfs_console *console, const char *path, int rc)
{
	return rc ? cfs_console_fail(console, "%s: %s", path, strerror(-rc)) : 0;
}

static int copy_image(struct cfs_backup_source *source, FILE *out, const char *path,
		      XXH3_state_t *hash)
{
	const uint64_t bytes = cfs_le64_to_cpu(source->head.bytes);
	uint8_t *buf = malloc(CFS_BODY_MAX);
	int rc = buf ? 0 : fail_file(source->console, path);

	for (uint64_t offset = 0; buf && !rc && offset < bytes; offset += CFS_BODY_MAX) {
		const uint32_t len = (uint32_t)cfs_min(bytes - offset, (uint64_t)CFS_BODY_MAX);

		rc = source->read(source, offset, buf, len);
		if (rc)
			break;
		XXH3_128bits_update(hash, buf, len);
		if (fwrite(buf, len, 1, out) != 1)
			rc = fail_file(source->console, path);
	}
	free(buf);
	return rc;
}

/* ---- writing ---- */

/* Reads as much of the head as there is. False if the file exists, and is no backup or empty. */
static bool read_replaced(const char *path, struct cfs_backup_head *head)
{
	struct stat st;
	int fd;

	memset(head, 0, sizeof(*head));
	if (lstat(path, &st))
		return true;
	if (!S_ISREG(st.st_mode) || !st.st_size)
		return S_ISREG(st.st_mode);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	if (read(fd, head, sizeof(*head)) < 0)
		head->magic[0] = 0;
	close(fd);
	return !memcmp(head->magic, CFS_BACKUP_MAGIC, sizeof(head->magic));
}

static int examine_replaced(const struct cfs_console *console, const char *path,
			    struct cfs_backup_head *ret_head)
{
	if (read_replaced(path, ret_head))
		return 0;
	return cfs_console_fail(
		console, "%s exists and is not a metadata backup: choose another name", path);
}

/* Only the later of two backups keeps its objects, so the slower must not take its place. */
static int check_not_overtaken(const struct cfs_backup_source *source, const char *path,
			       const struct cfs_backup_head *before)
{
	struct cfs_backup_head now;

	if (examine_replaced(source->console, path, &now))
		return CFS_OFFLINE_FAILED;
	if (!memcmp(&now, before, sizeof(now)) ||
	    cfs_le64_to_cpu(now.mark.index) <= cfs_le64_to_cpu(source->head.mark.index))
		return 0;
	return cfs_console_fail(source->console, "a later backup has been saved as %s meanwhile",
				path);
}

static int write_backup(struct cfs_backup_source *source, FILE *out, const char *path)
{
	XXH3_state_t *hash;
	int rc;

	memcpy(source->head.magic, CFS_BACKUP_MAGIC, sizeof(source->head.magic));
	source->head.version = cfs_cpu_to_le32(version_for(&source->head));
	hash = hash_head(&source->head);
	if (!hash || fwrite(&source->head, sizeof(source->head), 1, out) != 1)
		rc = fail_file(source->console, path);
	else
		rc = copy_image(source, out, path, hash);
	if (!rc) {
		const XXH128_canonical_t sum = checksum(hash);

		if (fwrite(&sum, sizeof(sum), 1, out) != 1 || fflush(out) || fsync(fileno(out)))
			rc = fail_file(source->console, path);
	}
	XXH3_freeState(hash);
	return rc;
}

int cfs_backup_check_path(const struct cfs_console *console, const char *path)
{
	struct cfs_backup_head replaced;
	struct cfs_new_file file;

	if (examine_replaced(console, path, &replaced) ||
	    fail_code(console, path, cfs_new_file_open(&file, path)))
		return CFS_OFFLINE_FAILED;
	cfs_new_file_close(&file);
	return 0;
}

int cfs_backup_save(struct cfs_backup_source *source, const char *path)
{
	struct cfs_backup_head replaced;
	struct cfs_new_file file;
	int rc;

	if (examine_replaced(source->console, path, &replaced) ||
	    fail_code(source->console, path, cfs_new_file_open(&file, path)))
		return CFS_OFFLINE_FAILED;
	rc = write_backup(source, file.stream, path);
	rc = rc ?: check_not_overtaken(source, path, &replaced);
	rc = rc ?: fail_code(source->console, path, cfs_new_file_rename(&file, path));
	rc = rc ?: fail_code(source->console, path, cfs_new_file_sync_directory(&file));
	cfs_new_file_close(&file);
	return rc;
}

struct state_source {
	struct cfs_backup_source source;
	struct cfs_meta_image *image;
	struct cfs_image_cipher cipher;
};

static int fail_state(const struct cfs_backup_source *source, int rc)
{
	return cfs_console_fail(source->console, "cannot read the metadata: %s", strerror(-rc));
}

/* The last read fails unless the whole state is right. */
static int read_pages(const struct state_source *s, uint64_t offset, uint8_t *buf, size_t len)
{
	int rc = cfs_meta_image_read(s->image, offset, buf, len);

	if (rc || offset + len < cfs_meta_image_bytes(s->image))
		return rc;
	do
		rc = cfs_meta_image_verify(s->image);
	while (rc == -EAGAIN);
	return rc;
}

static int read_state(struct cfs_backup_source *source, uint64_t offset, uint8_t *buf, uint32_t len)
{
	const int rc =
		read_pages(cfs_container_of(source, struct state_source, source), offset, buf, len);

	return rc ? fail_state(source, rc) : 0;
}

static int encrypt_state(struct cfs_backup_source *source, uint64_t offset, uint8_t *buf,
			 uint32_t len)
{
	const struct state_source *s = cfs_container_of(source, struct state_source, source);
	const struct cfs_frames range = cfs_image_range(&s->cipher, offset, len);
	static uint8_t plain[CFS_BODY_MAX];
	int rc = read_pages(s, range.offset, plain, range.len);

	rc = rc ?: cfs_image_encrypt(&s->cipher, offset, len, plain, buf);
	return rc ? fail_state(source, rc) : 0;
}

static int begin_encryption(struct state_source *s, const char *key_file)
{
	char why[CFS_KEY_WHY_MAX];

	if (cfs_image_cipher_create(key_file, cfs_meta_image_bytes(s->image), why, &s->cipher))
		return cfs_console_fail(s->source.console, "%s", why);
	s->source.head.bytes = cfs_cpu_to_le64(s->cipher.stored_bytes);
	s->source.read = encrypt_state;
	return 0;
}

static struct cfs_mark_rec mark_of(struct cfs_meta *meta)
{
	return cfs_mark_encode(&(struct cfs_mark){
		cfs_meta_founded_ns(meta), cfs_meta_applied(meta), cfs_meta_time_ns(meta) });
}

static int open_source(struct state_source *s, struct cfs_meta *meta, const uint8_t cluster[16],
		       uint32_t shard)
{
	const int rc = cfs_meta_image_open(meta, &s->image);

	if (rc)
		return fail_state(&s->source, rc);
	s->source.read = read_state;
	memcpy(s->source.head.cluster, cluster, sizeof(s->source.head.cluster));
	s->source.head.shard = cfs_cpu_to_le32(shard);
	s->source.head.mark = mark_of(meta);
	s->source.head.bytes = cfs_cpu_to_le64(cfs_meta_image_bytes(s->image));
	return 0;
}

int cfs_backup_save_state(const struct cfs_recover_params *params, struct cfs_meta *meta,
			  const uint8_t cluster[16], uint32_t shard, const char *path)
{
	struct state_source s = { .source.console = params->console };
	int rc = open_source(&s, meta, cluster, shard);

	if (rc)
		return rc;
	if (params->config->key_file && cfs_meta_level(meta) >= CFS_LEVEL_4)
		rc = begin_encryption(&s, params->config->key_file);
	rc = rc ?: cfs_backup_save(&s.source, path);
	cfs_meta_image_close(s.image);
	return rc;
}

/* ---- reading ---- */

static int open_cipher(const struct cfs_backup_source *source, const uint8_t *first_piece,
		       struct cfs_image_cipher *cipher)
{
	const char *key_file = source->config ? source->config->key_file : NULL;
	char why[CFS_KEY_WHY_MAX];

	if (cfs_image_cipher_open(cipher, key_file, first_piece,
				  cfs_le64_to_cpu(source->head.bytes), why))
		return cfs_console_fail(source->console, "%s", why);
	if (key_file && !cipher->stored_bytes)
		cfs_console_warn(source->console,
				 "this backup is not encrypted, so the key cannot authenticate it");
	return 0;
}

struct extraction {
	struct cfs_image_cipher cipher;
	uint8_t piece[CFS_BODY_MAX], plain[CFS_BODY_MAX];
};

static int extract_pieces(struct cfs_backup_source *source, struct extraction *x, FILE *out,
			  const char *path)
{
	const uint64_t bytes = cfs_le64_to_cpu(source->head.bytes);

	for (uint64_t offset = 0; offset < bytes; offset += sizeof(x->piece)) {
		ssize_t len = (ssize_t)cfs_min(bytes - offset, (uint64_t)sizeof(x->piece));

		if (source->read(source, offset, x->piece, (uint32_t)len) ||
		    (!offset && open_cipher(source, x->piece, &x->cipher)))
			return CFS_OFFLINE_FAILED;
		if (x->cipher.stored_bytes)
			len = cfs_image_decrypt(&x->cipher, offset, (size_t)len, x->piece,
						x->plain);
		if (len <= 0)
			return cfs_console_fail(source->console,
						"the backup is damaged: it fails authentication");
		if (fwrite(x->cipher.stored_bytes ? x->plain : x->piece, (size_t)len, 1, out) != 1)
			return fail_file(source->console, path);
	}
	return fflush(out) ? fail_file(source->console, path) : 0;
}

/* Writes the LMDB file into a new file beside @path. After 0, the caller closes that. */
static int extract_image(struct cfs_backup_source *source, const char *path,
			 struct cfs_new_file *ret_file)
{
	struct extraction *x;
	int rc = fail_code(source->console, path, cfs_new_file_open(ret_file, path));

	if (rc)
		return rc;
	x = calloc(1, sizeof(*x));
	rc = x ? extract_pieces(source, x, ret_file->stream, path) :
		 fail_file(source->console, path);
	free(x);
	if (rc)
		cfs_new_file_close(ret_file);
	return rc;
}

/* Opens the extracted image as a state in the empty directory @dir. */
static int open_extracted(const struct cfs_backup_source *source, struct cfs_new_file *file,
			  const char *dir, struct cfs_meta **ret_meta)
{
	struct cfs_meta_params params = { .path = dir,
					  .map_bytes = CFS_GIB,
					  .shard = cfs_le32_to_cpu(source->head.shard) };
	char path[PATH_MAX + 16], why[512];
	struct cfs_mark_rec mark;

	snprintf(path, sizeof(path), "%s/data.mdb", dir);
	if (fail_code(source->console, path, cfs_new_file_rename(file, path)))
		return CFS_OFFLINE_FAILED;
	memcpy(params.cluster, source->head.cluster, sizeof(params.cluster));
	if (cfs_meta_open(&params, ret_meta, why, sizeof(why)))
		return cfs_console_fail(source->console, "%s", why);
	mark = mark_of(*ret_meta);
	if (!memcmp(&mark, &source->head.mark, sizeof(mark)))
		return 0;
	cfs_meta_close_unsealed(*ret_meta);
	*ret_meta = NULL;
	return cfs_console_fail(source->console, "the image contradicts its header");
}

static int unpack(struct cfs_backup_source *source, const char *dir, struct cfs_meta **ret_meta)
{
	char path[PATH_MAX + 16];
	struct cfs_new_file file;
	int rc;

	snprintf(path, sizeof(path), "%s/data.mdb", dir);
	if (extract_image(source, path, &file))
		return CFS_OFFLINE_FAILED;
	rc = open_extracted(source, &file, dir, ret_meta);
	cfs_new_file_close(&file);
	return rc;
}

int cfs_backup_copy_state(const struct cfs_console *console, struct cfs_meta *meta,
			  const uint8_t cluster[16], uint32_t shard, const char *dir,
			  struct cfs_meta **ret_copy)
{
	struct state_source s = { .source.console = console };
	const int rc = open_source(&s, meta, cluster, shard) ?: unpack(&s.source, dir, ret_copy);

	cfs_meta_image_close(s.image);
	return rc;
}

/* The directory exists only while the state is being opened, which outlives its files. */
int cfs_backup_open(struct cfs_backup_source *source, struct cfs_meta **ret_meta)
{
	const char *parent = source->config ? source->config->state_dir : getenv("TMPDIR");
	struct cfs_new_file file;
	char dir[PATH_MAX];
	int rc;

	snprintf(dir, sizeof(dir), "%s/claudefs-XXXXXX", parent && *parent ? parent : "/var/tmp");
	if (extract_image(source, dir, &file))
		return CFS_OFFLINE_FAILED;
	if (mkdtemp(dir)) {
		rc = open_extracted(source, &file, dir, ret_meta);
		if (cfs_meta_discard(dir) || rmdir(dir))
			cfs_warn("%s has a copy of the metadata, and cannot be removed", dir);
	} else {
		rc = fail_file(source->console, dir);
	}
	cfs_new_file_close(&file);
	return rc;
}

void cfs_backup_close(struct cfs_meta *meta)
{
	cfs_meta_close_unsealed(meta);
}

struct file_source {
	struct cfs_backup_source source;
	const char *path;
	FILE *in;
	XXH3_state_t *hash;
};

static int refuse(const struct file_source *f, const char *fault)
{
	return ferror(f->in) ? fail_file(f->source.console, f->path) :
			       cfs_console_fail(f->source.console, "%s %s", f->path, fault);
}

/* The last read fails unless the whole file is right. */
static int read_file(struct cfs_backup_source *source, uint64_t offset, uint8_t *buf, uint32_t len)
{
	struct file_source *f = cfs_container_of(source, struct file_source, source);
	XXH128_canonical_t stored, sum;

	if (fread(buf, len, 1, f->in) != 1)
		return refuse(f, "is truncated");
	XXH3_128bits_update(f->hash, buf, len);
	if (offset + len < cfs_le64_to_cpu(source->head.bytes))
		return 0;
	if (fread(&stored, sizeof(stored), 1, f->in) != 1)
		return refuse(f, "is truncated");
	sum = checksum(f->hash);
	if (memcmp(&stored, &sum, sizeof(sum)) != 0 || fgetc(f->in) != EOF)
		return refuse(f, "is damaged: it does not match its checksum");
	return 0;
}

static int read_head(struct file_source *f)
{
	struct cfs_backup_head *head = &f->source.head;
	const size_t got = fread(head, 1, sizeof(*head), f->in);

	if (memcmp(head->magic, CFS_BACKUP_MAGIC, sizeof(head->magic)) != 0)
		return refuse(f, "is not a metadata backup");
	if (got < sizeof(*head))
		return refuse(f, "is truncated");
	if (cfs_le32_to_cpu(head->version) != version_for(head) ||
	    cfs_le32_to_cpu(head->shard) >= CFS_SHARDS_MAX || !head->bytes)
		return refuse(f, "is damaged, or was written by a newer release");
	f->hash = hash_head(head);
	return f->hash ? 0 : fail_file(f->source.console, f->path);
}

uint32_t cfs_backup_peek_shard(const char *path)
{
	struct cfs_backup_head head;
	struct stat st;
	const int fd =
		!stat(path, &st) && S_ISREG(st.st_mode) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	bool added;

	if (fd < 0)
		return 0;
	added = read(fd, &head, sizeof(head)) == sizeof(head) &&
		cfs_le32_to_cpu(head.version) == CFS_BACKUP_VERSION_SHARD;
	close(fd);
	return added ? cfs_le32_to_cpu(head.shard) : 0;
}

int cfs_backup_load(const struct cfs_recover_params *params, const char *path, const char *dir,
		    struct cfs_backup_head *ret_head, struct cfs_meta **ret_meta)
{
	struct file_source f = { .source = { .console = params->console,
					     .config = params->config,
					     .read = read_file },
				 .path = path,
				 .in = fopen(path, "re") };
	int rc;

	if (!f.in)
		return fail_file(params->console, path);
	rc = read_head(&f);
	if (!rc)
		rc = unpack(&f.source, dir, ret_meta);
	if (!rc && cfs_meta_verify(*ret_meta) == -EUCLEAN) {
		cfs_backup_close(*ret_meta);
		*ret_meta = NULL;
		rc = refuse(&f, "was taken from damaged metadata");
	}
	*ret_head = f.source.head;
	XXH3_freeState(f.hash);
	fclose(f.in);
	return rc;
}
