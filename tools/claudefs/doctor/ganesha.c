// SPDX-License-Identifier: MIT
/* ganesha.c - see ganesha.h. */
#include "tools/claudefs/doctor/ganesha.h"

#include "base/escape.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CONFIG_DIR "/etc/ganesha"
#define CONFIG CONFIG_DIR "/ganesha.conf"

enum { FILES_MAX = 4096, WORD_BYTES = 256, GRACE_MIN_S = 90 };

struct settings {
	bool has_module, has_scope;
	char owner[WORD_BYTES]; /* from which Ganesha derives a missing scope */
	const char *harmful; /* the key of a setting, or nullptr */
	glob_t files; /* the main file, and those that are included */
};

static bool is(const char *word, const char *expected)
{
	return !strcasecmp(word, expected);
}

static const char *harmful_key(const char *key, const char *value)
{
	if (is(key, "Graceless") && (is(value, "true") || is(value, "yes") || is(value, "on")))
		return "Graceless";
	if (is(key, "Grace_Period") && strtol(value, nullptr, 0) < GRACE_MIN_S)
		return "Grace_Period";
	/* The records of fs_ng can be under the host's name. */
	if (is(key, "RecoveryBackend") && (is(value, "none") || is(value, "fs_ng")))
		return "RecoveryBackend";
	if (is(key, "RecoveryRoot") && !strncmp(value, "/run/", strlen("/run/")))
		return "RecoveryRoot";
	return nullptr;
}

static void note(struct settings *s, const char *key, const char *value)
{
	char pattern[PATH_MAX];

	s->has_module |= is(key, "Name") && is(value, "CLAUDEFS");
	s->has_scope |= is(key, "Server_Scope");
	s->harmful = s->harmful ?: harmful_key(key, value);
	if (is(key, "Server_Owner"))
		snprintf(s->owner, sizeof(s->owner), "%s", value);
	if ((!is(key, "%include") && !is(key, "%dir")) || s->files.gl_pathc >= FILES_MAX)
		return;
	snprintf(pattern, sizeof(pattern), "%s%s%s", *value == '/' ? "" : CONFIG_DIR "/", value,
		 is(key, "%dir") && !strchr(value, '*') ? "/*" : "");
	(void)glob(pattern, GLOB_APPEND, nullptr, &s->files);
}

/* Each word counts as the value of the one before. */
static void read_file(struct settings *s, const char *path)
{
	FILE *file = fopen(path, "re");
	char line[PATH_MAX], key[WORD_BYTES] = "";

	while (file && fgets(line, sizeof(line), file)) {
		char *rest = line;

		line[strcspn(line, "#")] = '\0';
		for (const char *word; (word = strtok_r(rest, " \t\r\n=;{}\"'", &rest));) {
			note(s, key, word);
			snprintf(key, sizeof(key), "%s", word);
		}
	}
	if (file)
		fclose(file);
}

void doctor_check_ganesha(json_t *warnings)
{
	struct settings s = {};

	gethostname(s.owner, sizeof(s.owner) - 1);
	(void)glob(CONFIG, 0, nullptr, &s.files);
	for (size_t i = 0; i < s.files.gl_pathc; i++)
		read_file(&s, s.files.gl_pathv[i]);
	globfree(&s.files);
	cfs_make_printable(s.owner);
	if (s.has_module && !s.has_scope)
		json_array_append_new(
			warnings,
			json_sprintf(
				"NFS clients lose their locks if another machine replaces this "
				"gateway: set Server_Scope = \"%s_NFS-Ganesha\" in the NFSv4 block of " CONFIG,
				s.owner));
	if (s.has_module && s.harmful)
		json_array_append_new(
			warnings,
			json_sprintf(
				"NFS clients can lose their locks when this gateway restarts or is "
				"replaced: remove %s from " CONFIG,
				s.harmful));
}
