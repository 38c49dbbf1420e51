// SPDX-License-Identifier: MIT
/* record.c - the short trace of a seed, and the rare states that all seeds have reached. */
#include "search.h"

#include "selftests/lib/c/states.h"

#include <stdarg.h>

#define LINES_MAX 64U

static const char *const rare_names[RARE_STATES] = {
	[RARE_NEARLY_FULL] = "a cluster that starts over 90 % full",
	[RARE_GRANT_REFUSED] = "a refused space grant",
	[RARE_FREE_SPACE_WRITTEN] = "all free space written",
	[RARE_COMMANDS_OVERLAP] = "a command while data moves",
	[RARE_COMMAND_UNDONE_WHILE_MOVING] = "a command undone while data moves",
	[RARE_COMMAND_DOES_NOT_FIT] = "a command refused for a lack of space",
	[RARE_NODE_REMOVED] = "a node that has left the map",
	[RARE_FILE_ON_ADDED_SHARD] = "a file on an added shard",
	[RARE_WIDEST_CODE] = "an 8+3 object",
	[RARE_COMMIT_AFTER_MOVE] = "a commit after its group has moved",
	[RARE_ONLY_IN_SNAPSHOT] = "a file that only a snapshot keeps",
	[RARE_ONLY_IN_BUCKET] = "a read of an evicted object",
	[RARE_TRASH_RESTORED] = "a file restored from the trash",
	[RARE_TRASH_EXPIRED_EARLY] = "trash that expires for space",
	[RARE_TRASH_IN_PASSING_SHORTAGE] = "trash during a shortage that an outage causes",
	[RARE_RACK_DOWN] = "a rack that is down",
	[RARE_MISREAD_WHILE_MOVING] = "a misread while data moves",
	[RARE_LOSS_WITHDRAWN] = "data_lost withdrawn",
	[RARE_REST_WITH_LOST_DATA] = "recovery finished around lost data",
	[RARE_STOP_WHILE_MOVING] = "an approved stop while data moves",
	[RARE_DRIVE_REPLACED] = "a replaced drive",
	[RARE_TOLERANCE_LOWERED] = "a command that lowers the tolerance",
	[RARE_NODE_GIVEN_UP] = "a destroyed node that is removed by force",
	[RARE_RACK_TOLERATED] = "the failure of a rack that health tolerates",
	[RARE_TWO_FAILURES_TOLERATED] = "two failures that health tolerates",
	[RARE_COMPACTION_WHILE_MOVING] = "compaction while data moves",
	[RARE_COMPACTED_FILE_READ] = "a read of compacted data",
	[RARE_DRAIN_ABANDONED] = "a drain that only --abandon ends",
	[RARE_DRIVE_ABANDONED] = "a working drive that is abandoned",
	[RARE_REBUILD_BLOCKED] = "a rebuild that does not fit",
	[RARE_EXPIRY_IN_OUTAGE] = "trash that expires during a lasting outage",
	[RARE_STAGED_WITHOUT_LEADER] = "a staged object whose shard has no leader",
	[RARE_STAGED_WITH_HOLDER_DOWN] = "a staged object whose target is down",
	[RARE_STAGED_WHILE_MOVING] = "a staged object while data moves",
	[RARE_SLOW_LINK_WHILE_MOVING] = "a slow link while data moves",
	[RARE_SLOW_LEADER] = "a leader behind a slow link",
	[RARE_APPROVAL_DURING_FAULT] = "an approved stop during a fault",
	[RARE_QUESTION_DURING_RECOVERY] = "ok-to-stop for a source of a recovery",
	[RARE_QUESTION_AT_END_OF_RECOVERY] = "ok-to-stop for the last objects of a recovery",
	[RARE_COMMIT_BEFORE_REPAIR] = "a late commit of an object that lacks a replica",
	[RARE_COMMIT_AFTER_REPAIR] = "a late commit of an object that has been repaired",
	[RARE_POINT_KEEPS_DEAD_BLOB] = "a dead blob that a recovery point keeps",
	[RARE_OLDER_POINT_KEEPS_DEAD_BLOB] = "a dead blob that only the older point needs",
	[RARE_MOVE_WITHOUT_SHARD] = "an object that has to move while its shard is down",
	[RARE_EVICTION_OF_TRUNCATED_BLOB] = "an eviction that meets a truncated blob",
	[RARE_EVICTION_OF_OVERWRITTEN_BLOB] = "an eviction that meets a wrong blob header",
	[RARE_DAMAGED_STATE] = "a damaged state on the leader of shard 0",
	[RARE_DAMAGED_STATE_OF_ADDED_SHARD] = "a damaged state on the leader of an added shard",
	[RARE_COMMIT_AFTER_LOSS] = "a refused commit of an object whose drive was lost",
	[RARE_UNCHECKED_COMMIT_AFTER_LOSS] = "such a commit by a client of 0.5",
	[RARE_MANY_MISSED_WRITES] = "a target that misses more writes than a digest decodes",
	[RARE_STRAY_DELETED] = "the deletion of a live object's stray replica",
};

static unsigned seeds_reaching[RARE_STATES];
static struct {
	bool reached[RARE_STATES];
	unsigned n_lines;
	struct line {
		uint64_t ns;
		char text[240];
	} first, last[LINES_MAX];
} record;

void record_begin(void)
{
	memset(&record, 0, sizeof(record));
}

void note(const char *format, ...)
{
	struct line *line = &record.last[record.n_lines % LINES_MAX];
	va_list args;

	if (world->failed)
		return;
	line->ns = now();
	va_start(args, format);
	vsnprintf(line->text, sizeof(line->text), format, args);
	va_end(args);
	trace("event: %s", line->text);
	if (!record.n_lines)
		record.first = *line;
	record.n_lines++;
}

static void print_line(const struct line *line)
{
	printf("#   %7.3f s  %s\n", (double)line->ns / SECOND, line->text);
}

void record_print(void)
{
	const unsigned omitted = record.n_lines - cfs_min(record.n_lines, LINES_MAX);

	if (omitted)
		print_line(&record.first);
	for (unsigned i = omitted; i < record.n_lines; i++)
		print_line(&record.last[i % LINES_MAX]);
}

void reach_if(bool condition, enum rare_state state)
{
	seeds_reaching[state] += condition && !record.reached[state];
	record.reached[state] |= condition;
}

void record_report_states(void)
{
	for (enum rare_state state = 0; state < RARE_STATES; state++)
		cfs_state_reached(rare_names[state], record.reached[state]);
}

void search_print_reached(void)
{
	for (enum rare_state state = 0; state < RARE_STATES; state++)
		printf("# %5u seeds: %s\n", seeds_reaching[state], rare_names[state]);
}

bool search_has_reached_all(void)
{
	for (enum rare_state state = 0; state < RARE_STATES; state++)
		if (!seeds_reaching[state])
			return false;
	return true;
}
