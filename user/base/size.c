/* SPDX-License-Identifier: MIT */
/* size.c - see size.h. */
#include "base/size.h"

#include "base/base.h"

#include <errno.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#define DIGITS "0123456789"
#define SPACES " \t\n\v\f\r"

/* Returns the unit's size in bytes, or 0 if @text is not a unit. */
static uint64_t parse_unit(const char *text)
{
	static const char prefixes[] = "KkMmGgTtPpEe";
	const char *prefix = *text ? strchr(prefixes, *text) : NULL;
	uint64_t unit = 1;

	if (prefix) {
		unit <<= 10 * ((prefix - prefixes) / 2 + 1);
		text++;
		text += *text == 'i' || *text == 'I';
	}
	text += *text == 'b' || *text == 'B';
	return text[strspn(text, SPACES)] ? 0 : unit;
}

int cfs_size_parse(const char *text, uint64_t *ret_bytes)
{
	uint64_t unit, bytes = 0, fraction_bytes = 0;
	size_t n_whole, n_fraction = 0;
	const char *fraction, *suffix;

	text += strspn(text, SPACES);
	text += *text == '+';
	n_whole = strspn(text, DIGITS);
	fraction = text + n_whole;
	if (*fraction == '.') {
		n_fraction = strspn(++fraction, DIGITS);
		if (!n_fraction)
			return -EINVAL;
	}
	suffix = fraction + n_fraction;
	unit = parse_unit(suffix + strspn(suffix, SPACES));
	if (!unit || n_whole + n_fraction == 0 || (n_fraction && unit == 1))
		return -EINVAL;

	for (size_t i = 0; i < n_whole; i++)
		if (ckd_mul(&bytes, bytes, 10) || ckd_add(&bytes, bytes, text[i] - '0'))
			return -ERANGE;
	if (ckd_mul(&bytes, bytes, unit))
		return -ERANGE;
	/* Starting at the last digit keeps this exact and below 10 units, which fit in 64 bits. */
	while (n_fraction--)
		fraction_bytes = (fraction_bytes + (fraction[n_fraction] - '0') * unit) / 10;
	*ret_bytes = bytes + fraction_bytes;
	return 0;
}

const char *cfs_size_text(uint64_t bytes, char *buf, size_t len)
{
	static const char *const units[] = { "B", "KiB", "MiB", "GiB", "TiB", "PiB" };
	double v = (double)bytes;
	size_t u = 0;

	while (v >= 1024 && u + 1 < CFS_ARRAY_SIZE(units)) {
		v /= 1024;
		u++;
	}
	snprintf(buf, len, u ? "%.1f %s" : "%.0f %s", v, units[u]);
	return buf;
}
