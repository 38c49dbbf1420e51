// SPDX-License-Identifier: MIT
/* ganesha.c - see ganesha.h. */
#include "tools/claudefs/doctor/ganesha.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define CONFIG_DIR "/etc/ganesha"
#define CONFIG CONFIG_DIR "/ganesha.conf"

enum { FILES_MAX = 256, WORD_BYTES = 32 };

struct settings {
	bool has_module, has_scope, forgets_clients;
	char files[FILES_MAX][NAME_MAX + 1]; /* the main file, and those that are included */
	unsigned n_files;
};

static bool is(const char *word, const char *expected)
{
	return !strcasecmp(word, expected);
}

static void note(struct settings *s, const char *key, const char *value)
{
	s->has_module |= is(key, "Name") && is(value, "CLAUDEFS");
	s->has_scope |= is(key, "Server_Scope");
	s->forgets_clients |= (is(key, "RecoveryBackend") && is(value, "none")) ||
			      (is(key, "Graceless") &&
			       (is(value, "true") || is(value, "yes") || is(value, "on")));
	if (is(key, "%include") && s->n_files < FILES_MAX)
		snprintf(s->files[s->n_files++], sizeof(*s->files), "%s%s",
			 *value == '/' ? "" : CONFIG_DIR "/", value);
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
	struct settings s = { .files = { CONFIG }, .n_files = 1 };

	for (unsigned i = 0; i < s.n_files; i++)
		read_file(&s, s.files[i]);
	if (s.has_module && !s.has_scope)
		json_array_append_new(
			warnings,
			json_string("NFS clients lose their locks if another machine replaces this "
				    "gateway: set Server_Scope in the NFSv4 block of " CONFIG));
	if (s.has_module && s.forgets_clients)
		json_array_append_new(
			warnings,
			json_string(
				"NFS clients lose their locks when this gateway restarts: remove "
				"Graceless and RecoveryBackend from " CONFIG));
}
