/* SPDX-License-Identifier: MIT */
/* staged.h - the checker's model of staged objects (server/meta/staged.h). */
#ifndef CFS_SELFTESTS_SIM_STAGED_H
#define CFS_SELFTESTS_SIM_STAGED_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_meta;
struct object;
struct stats;

/* The log entry @index has staged @o, with these bytes. */
void staged_committed(struct object *o, const uint8_t *data, uint32_t len, uint64_t index);
/* A CFS_LOG_DESTAGED record was applied. */
void staged_destaged(const uint8_t *body, uint32_t len);
/* The state must count as many staged objects as the model. */
void staged_compare(const struct cfs_meta *m);
/* @server has answered a read of @o with @status. */
void staged_read_answered(const struct object *o, unsigned server, uint32_t status);
/* True if the log or a checkpoint may contain these bytes as part of a staged object. */
bool staged_bytes_in_log(const uint8_t *bytes, uint32_t len);
/* Call once the cluster is healthy and idle. */
void staged_check_drained(void);

/* Coverage over all seeds. The report prints the totals, and is true if every path ran. */
void staged_count_seed(const struct stats *st);
bool staged_report(void);

#endif
