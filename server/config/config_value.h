/* SPDX-License-Identifier: MIT */
/* config_value.h - parsers for configuration values. Each returns NULL, or what is wrong. */
#ifndef CFS_SERVER_CONFIG_CONFIG_VALUE_H
#define CFS_SERVER_CONFIG_CONFIG_VALUE_H

#include <stdbool.h>
#include <stdint.h>

/* A number from @min to @max. With @size, anything that cfs_size_parse() accepts. */
const char *cfs_config_number(uint64_t *dst, const char *value, uint64_t min, uint64_t max,
			      bool size);
/* A numeric IPv4 or IPv6 address. */
const char *cfs_config_ip(const char *value);
/* "on" or "off". */
const char *cfs_config_switch(bool *ret_off, const char *value);

#endif
