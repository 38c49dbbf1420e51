/* SPDX-License-Identifier: MIT */
/* crc32c.c - see crc32c.h. ISA-L's crc32_iscsi does neither inversion: both are done here. */
#include "base/crc32c.h"

#include <isa-l.h>
#include <string.h>

#ifdef __x86_64__
#define SHORT_BYTES 256u

/* ISA-L's vector code has a high fixed cost, which headers and metadata records would each pay. */
__attribute__((target("sse4.2"))) static uint32_t crc_short(uint32_t crc, const unsigned char *p,
							    size_t len)
{
	uint64_t word;

	for (; len >= sizeof(word); p += sizeof(word), len -= sizeof(word)) {
		memcpy(&word, p, sizeof(word));
		crc = (uint32_t)__builtin_ia32_crc32di(crc, word);
	}
	for (; len; p++, len--)
		crc = __builtin_ia32_crc32qi(crc, *p);
	return crc;
}
#endif

uint32_t cfs_crc32c(uint32_t crc, const void *buf, size_t len)
{
	const unsigned char *p = buf;

	crc = ~crc;
#ifdef __x86_64__
	if (len < SHORT_BYTES && __builtin_cpu_supports("sse4.2"))
		return ~crc_short(crc, p, len);
#endif
	while (len) {	/* its length is an int */
		int n = len > (1 << 30) ? 1 << 30 : (int)len;

		/* the library's prototype lacks const; it only reads */
		crc = crc32_iscsi((unsigned char *)(uintptr_t)p, n, crc);
		p += n;
		len -= (size_t)n;
	}
	return ~crc;
}
