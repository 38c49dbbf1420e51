// SPDX-License-Identifier: MIT
/* move.c - `move SERVER`: writes and closes "library.copy", removes "library", and crashes. */
#include "check.h"

int main(int argc, char **argv)
{
	struct claudefs_file *file;
	struct claudefs *fs;
	uint64_t ino;

	REQUIRE(argc, 2);
	base_config.servers = argv[1];
	base_config.writeback_ms = 3600000;
	fs = connect_with(&base_config);
	file = create_file(fs, "library.copy", &ino);
	REQUIRE(claudefs_write(file, &root, "copy", 4, 0), 4);
	REQUIRE(claudefs_close(file), 0);
	REQUIRE(claudefs_unlink(fs, &root, ROOT, "library"), 0);
	_exit(0);
}
