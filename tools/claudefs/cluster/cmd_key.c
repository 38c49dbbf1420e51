// SPDX-License-Identifier: MIT
/* cmd_key.c - `claudefs key`: the key that encrypts the bucket and metadata backups. */
#include "crypt/key_file.h"
#include "tools/claudefs/access.h"
#include "tools/claudefs/cmd_offline.h"
#include "tools/claudefs/options.h"

#include <string.h>

static const char usage[] =
	"Usage: claudefs key create FILE\n"
	"       claudefs key change [--config FILE] NEW_FILE\n"
	"create writes a new key for key_file in claudefsd.conf(5), which encrypts the\n"
	"S3 bucket and metadata backups. It never overwrites a file.\n"
	"change makes the key in NEW_FILE the current one of this server and of its\n"
	"bucket, without uploading the data again. Run it on every server. The servers\n"
	"can keep running, and an interrupted change can be repeated.\n"
	"  --config FILE  the server's (default: " CMD_DEFAULT_CONFIG ")\n";

static int create(const char *path)
{
	struct cfs_keyring ring CFS_KEYRING_WIPED = { .count = 1 };
	const int rc = cfs_cipher_key_generate(ring.keys) ?: cfs_key_file_write(path, &ring, false);

	if (rc)
		return cmd_fail(CMD_FAIL, "key create", "%s: %s", path,
				rc == -EEXIST ? "it exists, and is never overwritten" :
						strerror(-rc));
	printf("Created key %s in ", ring.keys->id);
	cmd_print_text(path);
	puts("\nBack up this file now, outside the cluster and its bucket. Without it, nobody\n"
	     "can read the bucket or the metadata backups that it encrypts.");
	return CMD_OK;
}

static int change(const char *config_path, const char *new_file)
{
	static const char verb[] = "key change";
	struct cfs_config config;
	int rc = cmd_load_config(verb, config_path, &config);

	if (!rc && !config.key_file)
		rc = cmd_fail(CMD_FAIL, verb, "%s has no key_file", config_path);
	if (!rc)
		rc = cmd_exit_code(cfs_offline_change_key(cmd_console(verb), &config, new_file));
	if (!rc)
		puts("Run this command on every server. Earlier metadata backups still need the old\n"
		     "key, which stays in the key file.");
	cfs_config_free(&config);
	return rc;
}

int cmd_key(int argc, char **argv)
{
	enum { CREATE, CHANGE };
	static const struct cmd_action actions[] = {
		[CREATE] = { "create", "", 1, 1 },
		[CHANGE] = { "change", "config", 1, 1 },
		{ 0 },
	};
	const char *config = CMD_DEFAULT_CONFIG;
	const struct cmd_option options[] = { { "config", .letter = 'c', .text = &config }, { 0 } };
	const struct cmd_syntax syntax = { "key", usage, options, .actions = actions };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);

	if (!*line.operands[0])
		return cmd_misuse(&syntax, "the file name is empty");
	return line.action == CREATE ? create(line.operands[0]) : change(config, line.operands[0]);
}
