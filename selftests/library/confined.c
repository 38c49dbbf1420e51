// SPDX-License-Identifier: MIT
/*
 * confined.c - `confined SERVER TLS_DIR`: a client that is confined to /teams/red opens its directory
 * `data`. Then /teams is renamed on the mount `a`, and every call there must fail with EACCES.
 */
#include "check.h"

int main(int argc, char **argv)
{
	struct claudefs_dirent entries[8];
	struct claudefs_attr attr = { .ino = ROOT }, found;
	struct claudefs_dir *dir;
	struct claudefs *fs;

	REQUIRE(argc, 3);
	base_config.servers = argv[1];
	base_config.tls_dir = argv[2];
	fs = connect_with(&base_config);
	REQUIRE(claudefs_lookup(fs, &root, attr.ino, "teams", &attr), 0);
	REQUIRE(claudefs_lookup(fs, &root, attr.ino, "red", &attr), 0);
	REQUIRE(claudefs_lookup(fs, &root, attr.ino, "data", &attr), 0);
	REQUIRE(claudefs_opendir(fs, &root, attr.ino, &dir), 0);
	REQUIRE(rename("a/teams", "a/groups"), 0);
	EXPECT(claudefs_readdir(dir, &root, 0, 0, entries, ARRAY_SIZE(entries)), -EACCES);
	EXPECT(claudefs_lookup(fs, &root, attr.ino, "file", &found), -EACCES);
	EXPECT(claudefs_mkdir(fs, &root, attr.ino, "new", 0755, NULL), -EACCES);
	REQUIRE(rename("a/groups", "a/teams"), 0);
	EXPECT(claudefs_lookup(fs, &root, attr.ino, "file", &found), 0);
	end_test("the library gets errors while the directory is out of reach");
	REQUIRE(claudefs_closedir(dir), 0);
	REQUIRE(claudefs_disconnect(fs, NULL, 0), 0);
	return end_program();
}
