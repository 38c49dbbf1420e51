/* SPDX-License-Identifier: MIT */
/* assets.h - the files of the status page, as strings. */
#ifndef CFS_SERVER_WEB_ASSETS_H
#define CFS_SERVER_WEB_ASSETS_H

extern const char cfs_web_html[], cfs_web_css[], cfs_web_js[];

#endif
