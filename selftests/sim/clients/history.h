/* SPDX-License-Identifier: MIT */
/*
 * history.h - the consistency contract for one value: a cell of a file, an entry or an attribute.
 *
 * A read must return the value of a change that no other change had replaced before the read began.
 * Once a read has shown the order of two concurrent changes, later reads must agree with it.
 * Every history starts with the value 0.
 */
#ifndef CFS_CLIENTSIM_HISTORY_H
#define CFS_CLIENTSIM_HISTORY_H

#include "selftests/sim/clients/mount.h"

#define ANY_VALUE UINT64_MAX /* the inode number of a create that has not returned */

struct change {
	struct change *older;
	uint64_t value;
	const struct mount *mount;
	uint64_t begin_ns;
	uint64_t end_ns; /* NEVER while it may still take effect */
	uint64_t stored_ns; /* since when the cluster is known to have it, or NEVER */
	bool audited; /* The servers' state has shown it after a COMMIT. */
	bool accepted; /* its call has succeeded, and no loss was reported since */
	bool contested; /* another mount may cause its loss */
	bool cancelled; /* its call has left this value alone */
	bool is_minimum; /* it may also have set a higher value, as a clock does */
	bool may_be_late; /* if it loses its lease, it may still replace later changes */
	const struct history *source; /* of a copy, which sets what a read of that could return */
	/* The rest is private to history.c. */
	uint64_t last_query;
	const struct change *winner; /* A read has shown that this concurrent change came later. */
	uint64_t beaten_ns; /* the end of that read */
};

struct history {
	struct change *newest;
};

/* A read by the current task's mount, or what a snapshot shows, or what the servers have stored. */
struct observation {
	uint64_t begin_ns, end_ns;
	enum { SEEN_LIVE, SEEN_IN_SNAPSHOT, SEEN_IN_MARKED_SNAPSHOT, SEEN_ON_SERVERS } where;
};

/* Before the call that makes the change. */
struct change *history_add(struct history *history, uint64_t value, bool contested);
/* After that call. A failed change may have taken effect, or do so later if its caller is dying. */
void change_end(struct change *change, int err, bool dying);
/* In place of that, if the call is known to have had no effect. */
void change_cancel(struct change *change);
/* The mount's changes that began at @from_ns or later, and ended by @to_ns, are durable. */
void history_stored(const struct history *history, uint64_t from_ns, uint64_t to_ns);
/* The servers' state shows @value, and must never go back to an earlier change. */
void history_audited(const struct history *history, uint64_t value);
/* The mount has reported that it lost changes. */
void history_lost(const struct history *history);
/* Fails the seed unless the contract allows @value. @what and @index name it in the message. */
void history_check(const struct history *history, const struct observation *seen, uint64_t value,
		   const char *what, unsigned index);

#endif
