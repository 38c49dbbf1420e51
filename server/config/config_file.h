/* SPDX-License-Identifier: MIT */
/* config_file.h - the syntax of claudefsd.conf(5). config.c gives the entries their meaning. */
#ifndef CFS_SERVER_CONFIG_CONFIG_FILE_H
#define CFS_SERVER_CONFIG_CONFIG_FILE_H

#include <stdbool.h>
#include <stddef.h>

/* The strings are borrowed for the duration of the callback. */
struct cfs_config_entry {
	const char *section, *key; /* in lower case */
	const char *value; /* continuation lines joined, comments and quotes removed */
	const char *literal; /* the first line's value, with # and quotes as ordinary characters */
	bool is_list; /* another item follows a closing quote, or on an indented line */
	unsigned line;
};

/* Returns NULL, or what is wrong with the entry. */
typedef const char *cfs_config_entry_fn(void *arg, const struct cfs_config_entry *entry);

/* Called for each header, so also for a section without entries. @name is in lower case. */
typedef void cfs_config_section_fn(void *arg, const char *name);

/**
 * cfs_config_file_read() - call @fn for each entry of a file of at most 1 MiB, until one is refused.
 * Return: 0, or -EINVAL or another -errno with one line in @errbuf.
 */
int cfs_config_file_read(const char *path, cfs_config_section_fn *on_section,
			 cfs_config_entry_fn *fn, void *arg, char *errbuf, size_t errlen);

#endif
