// SPDX-License-Identifier: MIT
/* replace.c - `replace SERVER`: renames an open file with dirty data over "library", and crashes. */
#include "check.h"

int main(int argc, char **argv)
{
	struct claudefs_file *file;
	struct claudefs *fs;
	uint64_t ino;

	REQUIRE(argc, 2);
	base_config.servers = argv[1];
	fs = connect_with(&base_config);
	file = create_file(fs, "library.new", &ino);
	REQUIRE(claudefs_write(file, &root, "new", 3, 0), 3);
	REQUIRE(claudefs_rename(fs, &root, ROOT, "library.new", ROOT, "library", 0), 0);
	_exit(0);
}
