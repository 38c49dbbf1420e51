// SPDX-License-Identifier: MIT
/* bit_error.c - see bit_error.h. */
#include "server/store/bit_error.h"

#include "base/crc32c.h"

#define CRC32C_POLYNOMIAL 0x82f63b78u /* It is bit-reversed, as the checksum is. */
#define NO_BIT UINT32_MAX

/* Returns the bit of @len bytes that changes their checksum by @syndrome, or NO_BIT. */
static uint32_t locate_bit(uint32_t syndrome, uint32_t len)
{
	uint32_t change = 1;

	for (uint32_t bit = len * 8; bit-- > 0;) {
		change = change >> 1 ^ (change & 1 ? CRC32C_POLYNOMIAL : 0);
		if (change == syndrome)
			return bit;
	}
	return NO_BIT;
}

/* The bytes from @from to @end are examined, and @sectors begins a sector. */
static bool has_blank_sector(const uint8_t *sectors, uint32_t from, uint32_t end)
{
	for (uint32_t at = from; at < end; at += CFS_DISK_SECTOR)
		if (cfs_bytes_zero(sectors + at, cfs_min(end - at, CFS_DISK_SECTOR)))
			return true;
	return false;
}

static uint32_t locate_body_bit(const struct cfs_disk_rec *rec)
{
	const uint32_t len = cfs_le32_to_cpu(rec->body_len);
	const uint32_t crc = cfs_crc32c(0, cfs_rec_body(rec), len);

	if (has_blank_sector((const uint8_t *)rec, CFS_DISK_SECTOR, sizeof(*rec) + len))
		return NO_BIT;
	return locate_bit(crc ^ cfs_le32_to_cpu(rec->body_crc), len);
}

static bool object_has_bit_error(const struct cfs_disk_rec *rec)
{
	const uint8_t *data = cfs_obj_data(rec), *tail = (const uint8_t *)rec + CFS_DISK_TAIL_OFF;
	const uint32_t len = cfs_le32_to_cpu(rec->body_len);
	const uint32_t bad = (uint32_t)cfs_obj_data_check(rec, data, 0, len);
	const uint32_t from = bad * CFS_CRC_BLOCK, end = cfs_min(from + CFS_CRC_BLOCK, len);
	const uint32_t tail_len = end == len ? cfs_rec_tail(rec) : 0;
	uint32_t crc;

	if (end < len && cfs_obj_data_check(rec, data + end, end, len - end) >= 0)
		return false;
	if (has_blank_sector(data, from, end - tail_len) || has_blank_sector(tail, 0, tail_len))
		return false;
	crc = cfs_crc32c(cfs_crc32c(0, data + from, end - tail_len - from), tail, tail_len);
	return locate_bit(crc ^ cfs_le32_to_cpu(cfs_rec_crcs(rec)[bad]), end - from) != NO_BIT;
}

/* The pack does not hold the object that @ent of its valid table names. */
static bool packed_has_bit_error(const struct cfs_disk_rec *pack, const struct cfs_disk_ent *ent)
{
	const struct cfs_disk_rec *rec = cfs_pack_place(pack, ent);

	if (!rec)
		return false;
	if (cfs_pack_header_ok(pack, ent))
		return object_has_bit_error(rec);
	/* The segment's salt shows that the header's sector was written. */
	return __builtin_popcountll(rec->salt ^ pack->salt) <= 1;
}

static bool pack_has_bit_error(const struct cfs_disk_rec *pack)
{
	const struct cfs_disk_ent *ents = cfs_rec_body(pack), *bad = NULL;

	for (uint32_t i = 0; i < cfs_rec_ents(pack); i++) {
		if (cfs_pack_holds(pack, &ents[i]))
			continue;
		if (bad)
			return false;
		bad = &ents[i];
	}
	return bad && packed_has_bit_error(pack, bad);
}

bool cfs_rec_has_bit_error(const struct cfs_disk_rec *rec)
{
	if (rec->type == CFS_REC_OBJECT)
		return object_has_bit_error(rec);
	if (rec->type == CFS_REC_PACK && cfs_pack_table_ok(rec))
		return pack_has_bit_error(rec);
	return locate_body_bit(rec) != NO_BIT;
}

bool cfs_rec_is_one_sector(const struct cfs_disk_rec *rec)
{
	return cfs_le32_to_cpu(rec->body_len) <= CFS_DISK_SECTOR - sizeof(*rec);
}

bool cfs_rec_correct_body(struct cfs_disk_rec *rec)
{
	const uint32_t bit = cfs_rec_is_one_sector(rec) ? locate_body_bit(rec) : NO_BIT;

	if (bit == NO_BIT)
		return false;
	((uint8_t *)(rec + 1))[bit / 8] ^= (uint8_t)(1U << bit % 8);
	return true;
}
