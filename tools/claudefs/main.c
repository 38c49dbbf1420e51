/* SPDX-License-Identifier: MIT */
/*
 * main.c - the `claudefs` command: one table of verbs. Called as mount.claudefs it is the
 * helper of mount(8), as umount.fuse.claudefs that of umount(8).
 */
#include "cmd.h"

#include <stdlib.h>
#include <string.h>

#include "base/escape.h"
#include "base/version.h"

static const struct verb {
	const char *name; /* NULL: help is the heading of a group */
	int (*run)(int argc, char **argv);
	const char *help;
} verbs[] = {
	{ .help = "Setup" },
	{ "cluster", cmd_cluster, "create, join, finalize or recover a cluster" },
	{ "format", cmd_format, "make a file, block device or NVMe namespace a ClaudeFS target" },
	{ "device", cmd_device, "list NVMe namespaces, or benchmark a device" },
	{ "cert", cmd_cert, "issue, list and revoke certificates and join tokens" },
	{ "key", cmd_key, "create or change the key that encrypts the bucket and backups" },
	{ "doctor", cmd_doctor, "check this machine's kernel features" },
	{ .help = "Mounts" },
	{ "mount", cmd_mount, "mount a file system" },
	{ "umount", cmd_umount, "write back dirty data and unmount" },
	{ "sync", cmd_sync, "make everything written to a mount durable" },
	{ "warmup", cmd_warmup, "fetch files into a mount's cache" },
	{ "fastpath", cmd_tier, "show a mount's fast paths, or switch one on or off" },
	{ "upgrade", cmd_upgrade, "replace a persistent mount's client with the installed program" },
	{ "nfs", cmd_nfs, "export a mount through the kernel's NFS server" },
	{ .help = "Files and volumes" },
	{ "volume", cmd_volume, "create, list and remove volumes" },
	{ "info", cmd_info, "show how and where a file is stored, and how much of it is cached" },
	{ "du", cmd_du, "show the size of a directory tree, without walking it" },
	{ "quota", cmd_quota, "limit the bytes and inodes of a directory, a user or a group" },
	{ "snapshot", cmd_snapshot, "take, list, compare, restore and schedule snapshots" },
	{ "clone", cmd_clone, "copy a file or a tree without copying its data" },
	{ "rm", cmd_rm, "remove a tree at once" },
	{ "trash", cmd_trash, "retain removed files, and restore them" },
	{ "mirror", cmd_mirror, "mirror a volume to another cluster; fail over and back" },
	{ "layout", cmd_layout, "show or set how new data is stored: replicated or erasure-coded" },
	{ .help = "Cluster administration" },
	{ "node", cmd_node, "list, add, drain and remove nodes; ask whether one can stop" },
	{ "target", cmd_target, "list, add, replace, drain, remove and weight targets" },
	{ "shard", cmd_shard, "list, add, drain and remove metadata shards" },
	{ "member", cmd_member, "list the metadata servers; raise the number of replicas" },
	{ "client", cmd_client, "list the clients of a cluster, or evict one" },
	{ "s3", cmd_s3, "show the S3 tier; flush, evict or pin data; restore from a bucket" },
	{ "meta", cmd_meta, "back up or restore the metadata; list files with lost data" },
	{ "fsck", cmd_fsck, "check a stopped server's metadata and objects" },
	{ .help = "Monitoring" },
	{ "status", cmd_status, "show the state of a server or of a mount" },
	{ "health", cmd_health, "check a cluster: servers, replicas, damaged files, recovery" },
	{ "events", cmd_events, "show a cluster's elections, failures, evictions and commands" },
	{ "top", cmd_top, "show the live activity of a mount or a server" },
	{ "trace", cmd_trace, "print the requests of a mount, a file or a process as they happen" },
	{ "bench", cmd_bench, "check a deployment: measure a directory for one minute" },
};

static void usage(FILE *f)
{
	fprintf(f, "Usage: claudefs VERB [OPTION]... [ARG]...\n");
	for (size_t i = 0; i < CFS_ARRAY_SIZE(verbs); i++) {
		if (verbs[i].name)
			fprintf(f, "  %-9s %s\n", verbs[i].name, verbs[i].help);
		else
			fprintf(f, "%s:\n", verbs[i].help);
	}
	fprintf(f, "\n'claudefs help VERB' lists a verb's options, and 'claudefs version'\n"
		   "prints the version. The server is claudefsd(8).\n");
}

int main(int argc, char **argv)
{
	const char *self = strrchr(argv[0], '/') ? strrchr(argv[0], '/') + 1 : argv[0];
	char shown[80];

	if (!strncmp(self, "mount.", 6))
		return cmd_mount_helper(argc, argv);
	if (!strncmp(self, "umount.", 7))
		return cmd_umount_helper(argc, argv);
	if (argc < 2) {
		usage(stderr);
		return CMD_USAGE;
	}
	if (!strcmp(argv[1], "help") && argc > 2 && argv[2][0] != '-') {
		static char help[] = "--help";

		memmove(argv + 1, argv + 2, (size_t)(argc - 2) * sizeof(*argv));
		argv[argc - 1] = help;
	}
	if (!strcmp(argv[1], "--help") || !strcmp(argv[1], "-h") || !strcmp(argv[1], "help")) {
		usage(stdout);
		return CMD_OK;
	}
	if (!strcmp(argv[1], "--version") || !strcmp(argv[1], "version")) {
		printf("claudefs %s\n", CFS_VERSION);
		return CMD_OK;
	}
	for (size_t i = 0; i < CFS_ARRAY_SIZE(verbs); i++)
		if (verbs[i].name && !strcmp(argv[1], verbs[i].name))
			return verbs[i].run(argc - 1, argv + 1);
	fprintf(stderr, "claudefs: unknown verb '%s' (see claudefs --help)\n",
		cfs_escape(argv[1], shown, sizeof(shown)));
	return CMD_USAGE;
}
