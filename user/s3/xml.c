// SPDX-License-Identifier: MIT
/* xml.c - see xml.h. */
#include "s3/xml.h"

#include <limits.h>
#include <string.h>

#include "base/base.h"

#define DEPTH_MAX 16u

static void reject(struct cfs_xml_walker *w, const char *defect)
{
	if (!defect || w->defect)
		return;
	w->defect = defect;
	XML_StopParser(w->parser, XML_FALSE);
}

static void on_start(void *arg, const char *name, const char **attributes)
{
	struct cfs_xml_walker *w = arg;

	(void)attributes;
	if (!w->depth && strcmp(name, w->root))
		reject(w, "unexpected root element");
	if (++w->depth > DEPTH_MAX)
		reject(w, "elements nested too deeply");
	w->text_len = 0;
}

/* Longer text is cut. It is then still too long for every field that is used. */
static void on_text(void *arg, const char *text, int len)
{
	struct cfs_xml_walker *w = arg;
	const size_t n = cfs_min((size_t)len, sizeof(w->text) - 1 - w->text_len);

	memcpy(w->text + w->text_len, text, n);
	w->text_len += n;
}

static void on_end(void *arg, const char *name)
{
	struct cfs_xml_walker *w = arg;

	w->text[w->text_len] = 0;
	w->text_len = 0;
	if (!w->defect && --w->depth)
		reject(w, w->element(w, w->depth, name, w->text));
}

static void on_doctype(void *arg, const char *name, const char *system_id, const char *public_id,
		       int has_subset)
{
	(void)name, (void)system_id, (void)public_id, (void)has_subset;
	reject(arg, "document type declaration");
}

const char *cfs_xml_walk(struct cfs_xml_walker *w, const char *xml, size_t len)
{
	/* A store that keeps a slow reply alive sends blanks before the XML declaration. */
	for (; len && (*xml == ' ' || *xml == '\r' || *xml == '\n'); len--)
		xml++;
	if (!len || len > INT_MAX)
		return "no XML document";
	w->parser = XML_ParserCreate(NULL);
	if (!w->parser)
		return "out of memory";
	XML_SetUserData(w->parser, w);
	XML_SetElementHandler(w->parser, on_start, on_end);
	XML_SetCharacterDataHandler(w->parser, on_text);
	XML_SetStartDoctypeDeclHandler(w->parser, on_doctype);
	if (XML_Parse(w->parser, xml, (int)len, XML_TRUE) != XML_STATUS_OK && !w->defect)
		w->defect = "malformed XML";
	XML_ParserFree(w->parser);
	return w->defect;
}
