/* SPDX-License-Identifier: MIT */
/* actions.h - the parts of `claudefs mirror`. Actions return the exit code. */
#ifndef CFS_TOOLS_MIRROR_ACTIONS_H
#define CFS_TOOLS_MIRROR_ACTIONS_H

#include "tools/claudefs/mirror/end.h"
#include "tools/claudefs/volume/report.h"

/* setup.c */
int mirror_add(const struct args *args);
int mirror_set(const struct args *args);

/* cmd_mirror.c: as mirror_describe(), with warnings about incomplete and flawed data. */
json_t *mirror_describe_with_flaws(struct end *end);

/* promote.c */
int mirror_promote(const struct args *args);

/* adopt.c */
enum adoption_scope {
	ADOPT_ALL,
	ADOPT_TRASH, /* without messages */
	ADOPT_LIFTED, /* the quotas that a former primary has had */
};

struct adoption {
	enum adoption_scope scope;
	uint64_t adopted;
	bool has_failed;
	json_t *omitted; /* the settings that it has warned about; may be NULL */
};
/* A tree_member_fn for any end, with a struct adoption. Returns an errno. */
int mirror_adopt(void *adoption, struct end *end);

/* flaws.c */
enum flaw_output { FLAWS_SILENT, FLAWS_WARN, FLAWS_PRINT };
/* Names the files that lack data or were not copied exactly, also in @result. */
void mirror_report_flaws(struct end *end, enum flaw_output output, json_t *result);

/* show.c */
int mirror_list(const struct args *args);
int mirror_status(const struct args *args);
/* Explains @err, or else with --json prints the end's status. */
int mirror_result(const struct args *args, struct end *end, int err);
/* The status as an object, which the caller owns. */
json_t *mirror_describe(struct end *end);
/* Such as "3m 20s", or "-" before the first round. */
struct cell mirror_lag(const struct end *end);

#endif
