// SPDX-License-Identifier: MIT
/* notes.c - see notes.h. */
#include "server/member/notes.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static bool is_printable(char c)
{
	return c >= ' ' && c <= '~';
}

static struct cfs_node_note *slot_for(struct cfs_notes *notes, enum cfs_note_severity severity)
{
	struct cfs_node_note *mildest = notes->items;

	if (notes->count < CFS_NODE_NOTES_MAX)
		return &notes->items[notes->count++];
	for (uint32_t i = 1; i < notes->count; i++)
		if (notes->items[i].severity <= mildest->severity)
			mildest = &notes->items[i];
	return mildest->severity < severity ? mildest : NULL;
}

void cfs_notes_add(struct cfs_notes *notes, enum cfs_note_severity severity, const char *format,
		   ...)
{
	struct cfs_node_note *note = slot_for(notes, severity);
	va_list args;

	if (!note)
		return;
	*note = (struct cfs_node_note){ .severity = (uint8_t)severity };
	va_start(args, format);
	vsnprintf(note->text, sizeof(note->text), format, args);
	va_end(args);
	for (char *c = note->text; *c; c++)
		if (!is_printable(*c))
			*c = '?';
}

bool cfs_note_valid(const struct cfs_node_note *note)
{
	size_t len = 0;

	while (len < sizeof(note->text) && is_printable(note->text[len]))
		len++;
	return len < sizeof(note->text) && !note->text[len] && note->severity <= CFS_NOTE_DEGRADED;
}
