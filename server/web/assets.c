// SPDX-License-Identifier: MIT
/* assets.c - see assets.h. The paths are relative to the top of the tree. */
#include "server/web/assets.h"

#define EMBED(symbol, path)                                                               \
	__asm__(".pushsection .rodata\n.globl " #symbol "\n.hidden " #symbol "\n" #symbol \
		": .incbin \"" path "\"\n.byte 0\n.popsection")

EMBED(cfs_web_html, "server/web/status.html");
EMBED(cfs_web_css, "server/web/status.css");
EMBED(cfs_web_js, "server/web/status.js");
