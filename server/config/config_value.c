// SPDX-License-Identifier: MIT
/* config_value.c - see config_value.h. */
#include "server/config/config_value.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/size.h"

const char *cfs_config_number(uint64_t *dst, const char *value, uint64_t min, uint64_t max,
			      bool size)
{
	static char why[96];
	uint64_t v = 0;
	int rc = cfs_size_parse(value, &v);

	if (rc == -EINVAL || (!size && value[strspn(value, "0123456789")]))
		return size ? "a size such as 16M or 1.5GiB is needed" : "a number is needed";
	if (rc || v > max || v < min) {
		snprintf(why, sizeof(why), "it must be from %" PRIu64 " to %" PRIu64, min, max);
		return why;
	}
	*dst = v;
	return NULL;
}

const char *cfs_config_switch(bool *ret_off, const char *value)
{
	if (strcasecmp(value, "on") && strcasecmp(value, "off"))
		return "it must be on or off";
	*ret_off = !strcasecmp(value, "off");
	return NULL;
}

const char *cfs_config_ip(const char *value)
{
	struct in6_addr addr;

	if (inet_pton(AF_INET, value, &addr) == 1 || inet_pton(AF_INET6, value, &addr) == 1)
		return NULL;
	return "not an IP address, such as 0.0.0.0 or ::1";
}
