/* SPDX-License-Identifier: MIT */
/* xml.h - reads the XML documents of S3 and STS, with bounds and without entities. */
#ifndef CFS_S3_XML_H
#define CFS_S3_XML_H

#include <expat.h>

#define CFS_XML_TEXT_MAX 8200u /* more than a session token or an encoded key */

/* Reports the end of each element below the root, with its text. */
struct cfs_xml_walker {
	const char *root;
	/* Children of the root have depth 1. Returns NULL, or what is wrong. */
	const char *(*element)(struct cfs_xml_walker *w, unsigned depth, const char *name,
			       const char *text);
	XML_Parser parser;
	const char *defect;
	unsigned depth;
	size_t text_len;
	char text[CFS_XML_TEXT_MAX];
};

/* Returns NULL, or what is wrong with the document. */
const char *cfs_xml_walk(struct cfs_xml_walker *w, const char *xml, size_t len);

#endif
