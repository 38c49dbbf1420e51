/* SPDX-License-Identifier: MIT */
/* redact.h - removes secrets from text that is meant for other people. */
#ifndef CFS_TOOLS_DOCTOR_REDACT_H
#define CFS_TOOLS_DOCTOR_REDACT_H

#include <stdio.h>

/*
 * Copies @text, which it changes, to @out. It leaves out PEM blocks, join tokens, AWS key IDs, the
 * credentials and queries of URLs, and what follows a name such as `secret` and a '=' or ':'.
 * Control characters are escaped. Return: 0, or -ENOMEM without having written anything.
 */
int doctor_redact(char *text, FILE *out);

#endif
