/* SPDX-License-Identifier: MIT */
/*
 * config_file.c - see config_file.h. inih parses sections, keys and comment lines. It has no
 * quoting and limits a line to 200 bytes, so values are taken from the original text.
 */
#include "server/config/config_file.h"

#include <ctype.h>
#include <errno.h>
#include <ini.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILE_MAX_BYTES (1u << 20)
#define NAME_MAX_BYTES 64
#define BLANKS " \t\v\f"
#define NO_BREAK_SPACE "\xc2\xa0" /* in text pasted from a web page */
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

struct parser {
	cfs_config_section_fn *on_section;
	cfs_config_entry_fn *fn;
	void *arg;
	char *line, *next, *end; /* in text */
	unsigned line_number;
	unsigned n_consumed; /* following lines that belong to the last value */
	unsigned error_line;
	char error[256];
	size_t value_len;
	bool is_list;
	char text[FILE_MAX_BYTES + 2]; /* each line ends with a NUL */
	char value[FILE_MAX_BYTES + 2];
};

/* The length in bytes of the blank that starts @text, or 0. */
static size_t blank_len(const char *text)
{
	if (!strncmp(text, NO_BREAK_SPACE, strlen(NO_BREAK_SPACE)))
		return strlen(NO_BREAK_SPACE);
	return *text && strchr(BLANKS, *text);
}

static char *skip_blanks(char *text)
{
	while (blank_len(text))
		text += blank_len(text);
	return text;
}

static size_t trimmed_len(const char *text, size_t len)
{
	while (len && isspace((unsigned char)text[len - 1]))
		len--;
	return len;
}

/* Neither "[fd00::1]:9510" nor "host:9510" does, although "[section]" and "key: value" do. */
static bool starts_entry(char *text)
{
	char *end = text;

	if (*text == '[') {
		end = strchr(text, ']');
		return !end || end[1] != ':';
	}
	while (isalnum((unsigned char)*end) || *end == '_' || *end == '-')
		end++;
	end = skip_blanks(end);
	return *end == '=' || (*end == ':' && !isdigit((unsigned char)end[1]));
}

/* Quotes count only at the start of a value, or of an item that follows a quoted one. */
static const char *append_line(struct parser *p, char *text, char *quote, bool *ret_backslash)
{
	size_t quoted_len = p->value_len;
	bool may_quote = true, closed = false, after_blank = blank_len(text);

	for (text = skip_blanks(text); *text; text++) {
		if (!*quote && after_blank && (*text == '#' || *text == ';'))
			break;
		after_blank = blank_len(text);
		p->is_list |= closed && !after_blank;
		if (*text == *quote) {
			if (!blank_len(text + 1) && !strchr(",#;\\", text[1]))
				return "unexpected text after the closing quote";
			*quote = 0;
			quoted_len = p->value_len;
			may_quote = after_blank = closed = true;
		} else if (!*quote && may_quote && (*text == '"' || *text == '\'')) {
			*quote = *text;
		} else if (!*quote && blank_len(text) > 1) {
			p->value[p->value_len++] = ' ';
			text += blank_len(text) - 1;
		} else {
			may_quote = may_quote && (after_blank || *text == ',');
			p->value[p->value_len++] = *text;
		}
	}
	p->value_len = quoted_len + trimmed_len(p->value + quoted_len, p->value_len - quoted_len);
	*ret_backslash = p->value_len > quoted_len && p->value[p->value_len - 1] == '\\';
	p->value_len -= *ret_backslash;
	return NULL;
}

static const char *read_value(struct parser *p, char *first)
{
	bool backslash = false;
	char quote = 0;
	const char *why = append_line(p, first, &quote, &backslash);

	for (char *line = p->next; !why && line < p->end;
	     line += strlen(line) + 1, p->n_consumed++) {
		char *text = skip_blanks(line);

		if (!*text || *text == '#' || *text == ';')
			continue;
		if (starts_entry(text) || (text == line && !backslash))
			break;
		if (!backslash && p->value_len) {
			p->value[p->value_len++] = ' ';
			p->is_list = true;
		}
		why = append_line(p, text, &quote, &backslash);
	}
	p->value[p->value_len] = 0;
	if (!why && quote)
		why = "the closing quote is missing";
	if (!why && backslash)
		why = "no continuation line follows the backslash";
	return why;
}

static const char *cut_literal(char *text)
{
	size_t len = 0;

	while (text[len] && !(isspace((unsigned char)text[len]) && text[len + 1] == ';'))
		len++;
	text[trimmed_len(text, len)] = 0;
	return text + strspn(text, BLANKS);
}

static void fold_name(char folded[NAME_MAX_BYTES], const char *name)
{
	size_t len = 0;

	for (name += strspn(name, BLANKS NO_BREAK_SPACE); name[len] && len < NAME_MAX_BYTES - 1;
	     len++)
		folded[len] = (char)(strchr(NO_BREAK_SPACE, name[len]) ?
					     ' ' :
					     tolower((unsigned char)name[len]));
	folded[trimmed_len(folded, len)] = 0;
}

/* Credentials get pasted into [s3] under any key, into a URL, or into the wrong section. */
static bool may_be_secret(const struct cfs_config_entry *entry)
{
	static const char *const words[] = { "secret", "key", "token", "pass" };
	bool secret = !strcmp(entry->section, "s3") ||
		      (strstr(entry->value, "://") && strchr(entry->value, '@'));

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		secret |= strstr(entry->key, words[i]) != NULL;
	return secret;
}

static int on_entry(void *user, const char *section, const char *key, const char *truncated_value)
{
	struct parser *p = user;
	char folded_section[NAME_MAX_BYTES], folded_key[NAME_MAX_BYTES];
	struct cfs_config_entry entry = { .section = folded_section,
					  .key = folded_key,
					  .value = p->value,
					  .line = p->line_number };
	char *first = p->line + strcspn(p->line, "=:") + 1;
	const char *why;

	(void)truncated_value;
	fold_name(folded_section, section);
	fold_name(folded_key, key);
	p->value_len = 0;
	p->is_list = false;
	why = read_value(p, first);
	entry.is_list = p->is_list;
	entry.literal = cut_literal(first);
	if (!why)
		why = p->fn(p->arg, &entry);
	if (!why)
		return 1;
	p->error_line = entry.line;
	if (may_be_secret(&entry))
		snprintf(p->error, sizeof(p->error), "[%.30s] %.30s: %s", section, key, why);
	else
		snprintf(p->error, sizeof(p->error), "[%.30s] %.30s = %.60s: %s", section, key,
			 p->value, why);
	return 0;
}

/* inih reports a section only with its entries. */
static void report_section(const struct parser *p)
{
	char name[NAME_MAX_BYTES], folded[NAME_MAX_BYTES];

	snprintf(name, sizeof(name), "%.*s", (int)strcspn(p->line + 1, "]"), p->line + 1);
	fold_name(folded, name);
	p->on_section(p->arg, folded);
}

/* Gives inih each line without its indentation, and continuation lines as empty ones. */
static char *next_line(char *buf, int size, void *stream)
{
	struct parser *p = stream;

	if (p->error_line || p->next >= p->end)
		return NULL;
	p->line = skip_blanks(p->next);
	p->next += strlen(p->next) + 1;
	p->line_number++;
	if (!p->n_consumed && *p->line == '[')
		report_section(p);
	snprintf(buf, (size_t)size, "%.*s\n", p->n_consumed ? 0 : size - 3, p->line);
	p->n_consumed -= p->n_consumed > 0;
	return buf;
}

static int load(struct parser *p, const char *path)
{
	FILE *file = fopen(path, "re");
	size_t len;
	int rc;

	if (!file)
		return -errno;
	len = fread(p->text, 1, FILE_MAX_BYTES + 1, file);
	rc = ferror(file) ? -errno : 0;
	fclose(file);
	if (rc)
		return rc;
	if (len > FILE_MAX_BYTES)
		return -EFBIG;
	if (strlen(p->text) != len)
		return -EILSEQ;
	p->next = p->text;
	p->end = p->text + len;
	if (!strncmp(p->text, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)))
		p->next += strlen(BYTE_ORDER_MARK);
	for (char *c = p->next; c < p->end; c++) {
		if (*c == '\r' && c[1] == '\n')
			*c = ' ';
		else if (*c == '\r' || *c == '\n')
			*c = 0;
	}
	return 0;
}

int cfs_config_file_read(const char *path, cfs_config_section_fn *on_section,
			 cfs_config_entry_fn *fn, void *arg, char *errbuf, size_t errlen)
{
	struct parser *p = calloc(1, sizeof(*p));
	int rc = p ? load(p, path) : -ENOMEM, line = 0;

	if (!rc) {
		p->on_section = on_section;
		p->fn = fn;
		p->arg = arg;
		line = ini_parse_stream(next_line, p, on_entry, p);
		rc = line < 0 ? -ENOMEM : 0;
	}
	if (rc) {
		snprintf(errbuf, errlen, "cannot read %s: %s", path,
			 rc == -EILSEQ ? "it contains NUL bytes: save it as UTF-8 text" :
					 strerror(-rc));
	} else if (line) {
		snprintf(errbuf, errlen, "%s:%d: %s", path, line,
			 (unsigned)line == p->error_line ? p->error :
							   "neither [section] nor key = value");
		rc = -EINVAL;
	}
	free(p);
	return rc;
}
