// SPDX-License-Identifier: MIT
/* config.c - see config.h. */
#include "tools/csi/config.h"

#include "base/version.h"
#include "client/mount/mount.h"
#include "tls/ca.h"
#include "tools/csi/check.h"

#include <err.h>
#include <getopt.h>
#include <stdlib.h>
#include <string.h>

#define EXIT_USAGE 2
#define ROOT_MAX 128u /* leaves space for a volume's path in a certificate */

struct csi_config csi_config = {
	.name = "claudefs",
	.root = "/kubernetes",
	.run_dir = "/run/claudefs-csi",
	.cache_dir = "/var/cache/claudefs-csi",
	.certificate_s = 90 * CFS_DAY_S,
	.period_s = 300,
};

static const char usage[] =
	"Usage: claudefs-csi controller|node|mounter [OPTION]...\n"
	"       claudefs-csi probe [--endpoint SOCKET | --run-dir DIR]\n"
	"The Kubernetes CSI driver of ClaudeFS.\n"
	"  --run-dir DIR            keys and the mounter's socket (/run/claudefs-csi)\n"
	"  --help, --version\n"
	"Controller and node:\n"
	"  --endpoint SOCKET        where to serve CSI; required\n"
	"  --servers HOST[,HOST]    the metadata servers; required\n"
	"  --root PATH              the driver's directory in ClaudeFS (/kubernetes)\n"
	"  --name NAME              the driver's name in Kubernetes (claudefs)\n"
	"  --period SECONDS         between renewal and cleanup passes (300)\n"
	"Controller:\n"
	"  --ca DIR                 the CA that signs the volumes' certificates\n"
	"  --certificate-seconds N  their lifetime (90 days)\n"
	"  --static NAME=PATH[:ro]  offer a directory as the volume static-NAME\n"
	"Node:\n"
	"  --node-id NAME           this node; required\n"
	"  --tls DIR                credentials that can read ROOT/index\n"
	"  --registration SOCKET    a socket in the kubelet's plugins_registry\n"
	"  --fencing new|all|off    which ReadWriteOnce volumes get one writing node (new)\n"
	"  --cache-dir DIR          the clients' caches (/var/cache/claudefs-csi)\n";

static const struct option options[] = {
	{ "run-dir", required_argument, NULL, 'd' },
	{ "endpoint", required_argument, NULL, 'e' },
	{ "servers", required_argument, NULL, 's' },
	{ "root", required_argument, NULL, 'r' },
	{ "name", required_argument, NULL, 'n' },
	{ "period", required_argument, NULL, 'p' },
	{ "ca", required_argument, NULL, 'a' },
	{ "certificate-seconds", required_argument, NULL, 'l' },
	{ "static", required_argument, NULL, 'S' },
	{ "node-id", required_argument, NULL, 'i' },
	{ "tls", required_argument, NULL, 't' },
	{ "registration", required_argument, NULL, 'g' },
	{ "cache-dir", required_argument, NULL, 'c' },
	{ "fencing", required_argument, NULL, 'f' },
	{ "help", no_argument, NULL, 'h' },
	{ "version", no_argument, NULL, 'V' },
	{ 0 },
};

static uint64_t seconds(const char *option)
{
	uint64_t value;

	if (!csi_parse_number(optarg, 10, INT32_MAX, &value) || !value)
		errx(EXIT_USAGE, "--%s needs a positive number of seconds", option);
	return value;
}

/* Some of these paths become mount options. */
static const char *local_path(const char *option)
{
	if (!csi_is_path(optarg) || strpbrk(optarg, ",\""))
		errx(EXIT_USAGE, "--%s needs a plain absolute path without commas or quotes",
		     option);
	return optarg;
}

static enum csi_fencing fencing(void)
{
	static const char *const words[] = { [CSI_FENCE_NEW] = "new",
					     [CSI_FENCE_ALL] = "all",
					     [CSI_FENCE_OFF] = "off" };

	for (enum csi_fencing choice = 0; choice < CFS_ARRAY_SIZE(words); choice++)
		if (!strcmp(optarg, words[choice]))
			return choice;
	errx(EXIT_USAGE, "--fencing needs new, all or off");
}

static void add_static(char *text)
{
	const char *name = strsep(&text, "="), *path = strsep(&text, ":");

	if (!path || !csi_is_plain_name(name) || !cfs_rights_dir_valid(path) ||
	    (text && strcmp(text, "ro")))
		errx(EXIT_USAGE, "--static needs NAME=/PATH[:ro]: see claudefs-csi(8)");
	if (csi_config.n_statics == CSI_STATICS_MAX)
		errx(EXIT_USAGE, "at most %u static volumes are supported", CSI_STATICS_MAX);
	for (unsigned i = 0; i < csi_config.n_statics; i++)
		if (!strcmp(csi_config.statics[i].name, name))
			errx(EXIT_USAGE, "--static %s is given twice", name);
	csi_config.statics[csi_config.n_statics++] = (struct csi_static){ name, path, text };
}

static void take_option(int letter, const char *option)
{
	switch (letter) {
	case 'd':
		csi_config.run_dir = local_path(option);
		break;
	case 'e':
		csi_config.endpoint = local_path(option);
		break;
	case 's':
		csi_config.servers = optarg;
		break;
	case 'r':
		csi_config.root = optarg;
		break;
	case 'n':
		csi_config.name = optarg;
		break;
	case 'p':
		csi_config.period_s = seconds(option);
		break;
	case 'a':
		csi_config.ca = local_path(option);
		break;
	case 'l':
		csi_config.certificate_s = seconds(option);
		break;
	case 'S':
		add_static(optarg);
		break;
	case 'i':
		csi_config.node_id = optarg;
		break;
	case 't':
		csi_config.tls = local_path(option);
		break;
	case 'g':
		csi_config.registration = local_path(option);
		break;
	case 'c':
		csi_config.cache_dir = local_path(option);
		break;
	case 'f':
		csi_config.fencing = fencing();
		break;
	case 'h':
		fputs(usage, stdout);
		exit(0);
	case 'V':
		puts("claudefs-csi " CFS_VERSION);
		exit(0);
	default:
		exit(EXIT_USAGE);
	}
}

static bool contains(const char *dir, const char *path)
{
	const size_t length = strlen(dir);

	return !strncmp(dir, path, length) && (!path[length] || path[length] == '/');
}

static void check_driver(const struct csi_config *config)
{
	struct cfs_mount_opts mount;
	char why[256] = "give the directory with --root";

	if (!config->endpoint || !config->servers)
		errx(EXIT_USAGE, "--endpoint and --servers are required");
	cfs_mount_opts_init(&mount);
	if (strchr(config->servers, '/') ||
	    cfs_mount_parse_source(&mount, config->servers, why, sizeof(why)))
		errx(EXIT_USAGE, "--servers: %s", why);
	if (config->role == CSI_NODE && !config->node_id)
		errx(EXIT_USAGE, "--node-id is required");
	if (config->role == CSI_NODE ? config->ca || config->n_statics :
				       config->tls || config->registration)
		errx(EXIT_USAGE, "an option belongs to another role: see --help");
	if (!cfs_rights_dir_valid(config->root) || strlen(config->root) > ROOT_MAX)
		errx(EXIT_USAGE,
		     "--root needs a path below /, of up to %u letters, digits and .-_@", ROOT_MAX);
	if (config->certificate_s < 10 * config->period_s)
		errx(EXIT_USAGE, "--certificate-seconds must be at least ten times --period");
	for (unsigned i = 0; i < config->n_statics; i++)
		if (contains(config->root, config->statics[i].path) ||
		    contains(config->statics[i].path, config->root))
			errx(EXIT_USAGE,
			     "--static %s overlaps %s, which holds other volumes and their keys",
			     config->statics[i].name, config->root);
}

void csi_config_parse(int argc, char **argv)
{
	static const char *const roles[CSI_ROLES] = { "controller", "node", "mounter", "probe" };
	int letter, index = 0;

	while ((letter = getopt_long(argc, argv, "h", options, &index)) != -1)
		take_option(letter, options[index].name);
	while (csi_config.role < CSI_ROLES &&
	       (argc - optind != 1 || strcmp(argv[optind], roles[csi_config.role])))
		csi_config.role++;
	if (csi_config.role == CSI_ROLES)
		errx(EXIT_USAGE, "name one role: controller, node, mounter or probe");
	if (csi_config.role == CSI_CONTROLLER || csi_config.role == CSI_NODE)
		check_driver(&csi_config);
}
