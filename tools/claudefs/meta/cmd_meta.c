// SPDX-License-Identifier: MIT
/* cmd_meta.c - the options of `claudefs meta`. */
#include "tools/claudefs/meta/meta_i.h"

#include "tools/claudefs/options.h"
#include "tools/claudefs/recover.h"

#define VERB "meta"

static const char usage[] =
	"Usage: claudefs meta backup [--config FILE] [--tls DIR] FILE [SERVER]\n"
	"       claudefs meta restore [--config FILE] [--yes] [--no-s3] FILE\n"
	"       claudefs meta lost [--config FILE] [--tls DIR] [--json | --null] [SERVER]\n"
	"backup saves a consistent image of a running cluster's metadata, without file\n"
	"data.\n"
	"restore puts it onto this server's targets, while all metadata servers are\n"
	"stopped.\n"
	"Each added shard is saved as FILE.shardN, and restored from that on any stopped\n"
	"node.\n"
	"lost names all files whose data is missing or known to be corrupt, also in\n"
	"snapshots and the trash, and exits with 1 if there are any.\n"
	"" CMD_ACCESS_HELP RECOVER_HELP "  --json         print the list as JSON\n"
	"  --null         print the lost files for rsync --from0 --files-from, and the\n"
	"                 rest of the list to standard error\n";

int cmd_meta(int argc, char **argv)
{
	enum { BACKUP, RESTORE, LOST };
	static const struct cmd_action actions[] = {
		[BACKUP] = { "backup", "tls", 1, 2 },
		[RESTORE] = { "restore", "yes no-s3", 1, 1 },
		[LOST] = { "lost", "tls json null", 0, 1 },
		{ 0 },
	};
	struct recover_options restore = { 0 };
	struct cmd_access access = { 0 };
	bool json = false, null = false;
	const struct cmd_option options[] = {
		{ "config", .letter = 'c', .text = &access.config },
		{ "tls", .text = &access.tls },
		{ "yes", .flag = &restore.yes },
		{ "no-s3", .flag = &restore.no_s3 },
		{ "json", .flag = &json },
		{ "null", .flag = &null },
		{ 0 },
	};
	const struct cmd_syntax syntax = { VERB, usage, options, .actions = actions };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);
	const char *server;

	restore.config = access.config;
	if (line.action == RESTORE)
		return cmd_meta_restore(&restore, line.operands[0]);
	if (line.action == BACKUP && !*line.operands[0])
		return cmd_misuse(&syntax, "FILE is empty");
	if (json && null)
		return cmd_misuse(&syntax, "--json and --null exclude each other");
	server = cmd_find_cluster(VERB, &access, line.optional);
	if (!server)
		return CMD_FAIL;
	return line.action == BACKUP ? meta_backup(server, line.operands[0]) :
				       meta_lost(server, access.config, json, null);
}
