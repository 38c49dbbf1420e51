// SPDX-License-Identifier: MIT
/* unit_sandbox.c - see unit_sandbox.h. The settings come from systemd, so that drop-ins count. */
#include "unit_sandbox.h"

#include "dev/nvme.h"
#include "tools/claudefs/access.h"
#include "tools/claudefs/cmd.h"

#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SETTINGS_BYTES 8192u
#define SHOW_SETTINGS                                                           \
	"systemctl show -p UnitFileState,ProtectHome,ProtectSystem,PrivateTmp," \
	"ReadWritePaths,BindPaths claudefsd 2>/dev/null"

static const struct {
	const char *dir, *setting;
} closed_places[] = {
	{ "/home", "ProtectHome=yes" },	    { "/root", "ProtectHome=yes" },
	{ "/run/user", "ProtectHome=yes" }, { "/tmp", "PrivateTmp=yes" },
	{ "/var/tmp", "PrivateTmp=yes" },   { "/etc", "ProtectSystem=full" },
	{ "/usr", "ProtectSystem=full" },   { "/boot", "ProtectSystem=full" },
};

bool cmd_unit_applies(const char *config)
{
	return strcmp(config, CMD_DEFAULT_CONFIG) == 0 && !access("/run/systemd/system", F_OK);
}

static bool is_within(const char *path, const char *dir)
{
	const size_t len = strlen(dir);

	return strncmp(path, dir, len) == 0 && (!path[len] || path[len] == '/');
}

/* Resolves the links in the part of @path that exists. */
static bool resolve(const char *path, char ret_path[PATH_MAX])
{
	char copy[PATH_MAX], *part = copy;
	size_t len;

	snprintf(copy, sizeof(copy), "%s", path);
	for (unsigned depth = 0; depth < PATH_MAX / 2; depth++, part = dirname(part)) {
		if (!realpath(part, ret_path))
			continue;
		if (!depth)
			return true;
		len = strlen(ret_path);
		snprintf(ret_path + len, PATH_MAX - len, "/%s",
			 path + (strcmp(part, ".") != 0 ? strlen(part) + (part[1] != 0) : 0));
		return true;
	}
	return false;
}

/* The result is empty if systemd cannot be asked. */
static void read_settings(char ret_settings[SETTINGS_BYTES])
{
	/* NOLINTNEXTLINE(bugprone-command-processor): a constant command */
	FILE *pipe = popen(SHOW_SETTINGS, "re");

	ret_settings[pipe ? fread(ret_settings, 1, SETTINGS_BYTES - 1, pipe) : 0] = 0;
	if (pipe)
		pclose(pipe);
}

/* Every path in @settings is an exception to the sandbox. This overwrites them. */
static bool is_excepted(const char *path, char *settings)
{
	for (const char *word; (word = strsep(&settings, "=: \n"));) {
		word += strspn(word, "-+");
		if (*word == '/' && is_within(path, word))
			return true;
	}
	return false;
}

static const char *closing_setting(const char *path)
{
	for (size_t i = 0; i < CFS_ARRAY_SIZE(closed_places); i++)
		if (is_within(path, closed_places[i].dir))
			return closed_places[i].setting;
	return NULL;
}

int cmd_unit_check_path(const char *verb, const char *config, bool enables, const char *path)
{
	char resolved[PATH_MAX], settings[SETTINGS_BYTES];
	const char *setting;

	if (!cmd_unit_applies(config) || cfs_dev_is_nvme(path) || !resolve(path, resolved))
		return CMD_OK;
	setting = closing_setting(resolved);
	if (!setting)
		return CMD_OK;
	read_settings(settings);
	if (!enables && !strstr(settings, "UnitFileState=enabled"))
		return CMD_OK;
	if (!strstr(settings, setting) || is_excepted(resolved, settings))
		return CMD_OK;
	return cmd_fail(CMD_FAIL, verb,
			"claudefsd.service cannot write to %s, because it has %s: choose another "
			"place, such as /srv",
			resolved, setting);
}
