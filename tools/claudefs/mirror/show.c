// SPDX-License-Identifier: MIT
/* show.c - `claudefs mirror ls` and `status`. Neither shows the secret. */
#include "base/escape.h"
#include "mirror_config/summary.h"
#include "tools/claudefs/mirror/actions.h"
#include "tools/claudefs/mirror/tree.h"
#include "tools/claudefs/terminal.h"

static const char *state_name(const struct end *end)
{
	const struct cfs_mirror *m = &end->state;

	if (m->orders & CFS_ORDER_RESTORED)
		return "restored";
	if (m->orders & CFS_ORDER_ADOPT)
		return "unfinished";
	if (m->orders & CFS_ORDER_PAUSE)
		return "paused";
	if (*end->error)
		return "error";
	if (!m->agent)
		return "no-agent";
	if (m->orders & (CFS_ORDER_PROMOTE | CFS_ORDER_RESYNC))
		return m->orders & CFS_ORDER_PROMOTE ? "promoting" : "resyncing";
	if (m->work != CFS_MIRROR_IDLE)
		return m->work == CFS_MIRROR_RECEIVING ? "receiving" : "reverting";
	if (!m->peer)
		return "new";
	return m->next.serial ? "sending" : "idle";
}

static const char *kind_name(const struct end *end)
{
	return end_is_top(end) ? "tree" : end_is_member(end) ? "member" : "volume";
}

static struct cell time_span(uint64_t seconds)
{
	static const uint64_t units[] = { 86400, 3600, 60, 1 };
	struct cell cell;

	for (size_t i = 0; units[i] > 1; i++) {
		if (seconds < units[i])
			continue;
		snprintf(cell.text, sizeof(cell.text), "%u%c %u%c", (unsigned)(seconds / units[i]),
			 "dhm"[i], (unsigned)(seconds % units[i] / units[i + 1]), "hms"[i]);
		return cell;
	}
	snprintf(cell.text, sizeof(cell.text), "%us", (unsigned)seconds);
	return cell;
}

struct cell mirror_lag(const struct end *end)
{
	if (!end->state.rounds && !end->state.base.serial)
		return (struct cell){ "-" };
	return time_span(cfs_mirror_lag_seconds(&end->state, end->now_ns));
}

/* Only then is the round as large as the volume. */
static bool is_first_copy(const struct cfs_mirror *m)
{
	return m->next.serial && !m->base.serial;
}

/* Extrapolates the mean rate so far. 0: there is no estimate. */
static uint64_t seconds_left(const struct end *end)
{
	const struct cfs_mirror *m = &end->state;
	double seconds;

	if (!is_first_copy(m) || !end->round_age_ns || !m->round_bytes ||
	    m->round_bytes >= m->next.bytes || !m->agent || *end->error ||
	    m->orders & (CFS_ORDER_PAUSE | CFS_ORDER_RESTORED))
		return 0;
	seconds = (double)end->round_age_ns / CFS_NSEC_PER_SEC *
		  (double)(m->next.bytes - m->round_bytes) / (double)m->round_bytes;
	return seconds < UINT32_MAX ? (uint64_t)seconds + 1 : 0;
}

static void add_progress(json_t *object, const struct end *end)
{
	const uint64_t seconds = seconds_left(end);

	json_object_set_new(object, "round_total_bytes",
			    is_first_copy(&end->state) ?
				    json_integer((json_int_t)end->state.next.bytes) :
				    json_null());
	json_object_set_new(object, "eta_seconds",
			    seconds ? json_integer((json_int_t)seconds) : json_null());
}

static void print_progress(const struct end *end)
{
	const uint64_t total = end->state.next.bytes, done = cfs_min(end->state.round_bytes, total);
	const uint64_t seconds = seconds_left(end);

	printf("first copy:   %s of %s (%u%%)", cell_bytes(done).text, cell_bytes(total).text,
	       total ? (unsigned)(100.0 * (double)done / (double)total) : 100);
	if (seconds)
		printf(", about %s left", time_span(seconds).text);
	putchar('\n');
}

static void add_numbers(json_t *object, const struct end *end)
{
	const struct cfs_mirror *m = &end->state;
	const struct {
		const char *key;
		uint64_t value;
	} numbers[] = {
		{ "side", m->side },
		{ "term", m->term },
		{ "interval_seconds", m->seconds },
		{ "lag_seconds", cfs_mirror_lag_seconds(m, end->now_ns) },
		{ "data_time_ns", end->status.data_ns },
		{ "held_bytes", end->status.held_bytes },
		{ "contact_time_ns", m->contact_ns },
		{ "round_time_ns", m->round_ns },
		{ "bytes", m->base.bytes },
		{ "inodes", m->base.inodes },
		{ "rounds", m->rounds },
		{ "round_bytes", m->round_bytes },
		{ "link_bytes", m->link_bytes },
	};

	for (size_t i = 0; i < CFS_ARRAY_SIZE(numbers); i++)
		json_object_set_new(object, numbers[i].key,
				    json_integer((json_int_t)numbers[i].value));
}

static void add_settings(json_t *object, const struct end *end)
{
	static const char *const public_keys[] = { "addresses", "bandwidth", "uid_map", "gid_map",
						   "local" };
	REPORT_TEXT *text = report_need(cfs_mirror_config_encode(&end->config));
	json_auto_t *config = report_need(json_loads(text, 0, NULL));

	for (size_t i = 0; i < CFS_ARRAY_SIZE(public_keys); i++)
		json_object_set(object, public_keys[i], json_object_get(config, public_keys[i]));
}

json_t *mirror_describe(struct end *end)
{
	const struct cfs_mirror *m = &end->state;
	json_t *object;

	tree_inherit(end);
	object = report_need(json_pack(
		"{s:o,s:s,s:s,s:b,s:b,s:b,s:b}", "id", json_sprintf("%016" PRIx64, m->id), "role",
		cfs_mirror_role_name(m), "state", state_name(end), "agent", m->agent != 0, "paused",
		!!(m->orders & CFS_ORDER_PAUSE), "promoting", !!(m->orders & CFS_ORDER_PROMOTE),
		"resyncing", !!(m->orders & CFS_ORDER_RESYNC)));

	report_set_name(object, "error", end->error);
	end_query_status(end);
	json_object_set_new(object, "kind", json_string(kind_name(end)));
	json_object_set_new(object, "incomplete", json_boolean(end->incomplete));
	add_numbers(object, end);
	add_progress(object, end);
	add_settings(object, end);
	return object;
}

int mirror_result(const struct args *args, struct end *end, int err)
{
	return err ? end_fail(end, err) : report_result(args, mirror_describe(end), end->path);
}

static int print_row(void *arg, const struct volume_row *row)
{
	struct report *report = arg;
	REPORT_TEXT *path = report_row_path(report->args->path, row, false);
	MIRROR_END(end);
	const int err = end_open(&end, path);

	if (err) /* not mirrored, just removed, or covered by another mount */
		return err == ENOKEY || err == ENOENT || err == ENOTTY ? 0 : err;
	if (report->args->json) {
		report_json(report, mirror_describe(&end), path);
		return 0;
	}
	tree_inherit(&end);
	REPORT_ROW(report, path, cfs_mirror_role_name(&end.state), state_name(&end),
		   mirror_lag(&end).text, report_duration(end.state.seconds).text);
	return 0;
}

int mirror_list(const struct args *args)
{
	static const struct table_column columns[] = {
		{ "ROLE", 8, TABLE_LEFT }, { "STATE", 10, TABLE_LEFT },
		{ "LAG", 8, TABLE_RIGHT }, { "INTERVAL", 8, TABLE_RIGHT },
		{ "PATH", 0, TABLE_PATH }, { 0 },
	};
	struct report report = { .args = args, .key = "mirrors", .columns = columns };
	MIRROR_END(top);
	const int err = end_open(&top, args->path);

	if (err && err != ENOKEY)
		return end_fail(&top, err);
	return report_list(&report, CFS_QUERY_VOLUMES, print_row);
}

static void print_map(const char *name, const struct cfs_idmap *map)
{
	for (const struct cfs_id_range *r = map->ranges; r < map->ranges + map->n; r++)
		printf("%s map:      %u %u %u\n", name, r->first[0], r->first[1], r->count);
}

static void print_settings(const struct end *end)
{
	char addresses[CFS_MIRROR_ADDRESSES_SIZE];

	cfs_mirror_config_format_addresses(&end->config, addresses);
	if (*addresses)
		printf("%-13s %s\n", end->state.side ? "reached at:" : "connects to:", addresses);
	printf("interval:     %s\n", report_duration(end->state.seconds).text);
	if (end->config.bandwidth)
		printf("bandwidth:    %s/s\n", cell_bytes(end->config.bandwidth).text);
	print_map("uid", &end->config.uids);
	print_map("gid", &end->config.gids);
}

int mirror_status(const struct args *args)
{
	MIRROR_END(end);
	const struct cfs_mirror *m = &end.state;
	const int err = end_open(&end, args->path);
	json_auto_t *result = NULL;

	if (err)
		return end_fail(&end, err);
	result = mirror_describe(&end);
	if (args->json) {
		mirror_report_flaws(&end, FLAWS_SILENT, result);
		return report_result(args, json_incref(result), end.path);
	}
	terminal_wrap();
	printf("mirror:       %016" PRIx64 "\n", m->id);
	if (end_is_top(&end) || end_is_member(&end))
		printf("kind:         %s a directory of volumes\n",
		       end_is_top(&end) ? "all of" : "a member of");
	printf("role:         %s\n", cfs_mirror_role_name(m));
	printf("state:        %s\n", state_name(&end));
	if (m->orders & (CFS_ORDER_PROMOTE | CFS_ORDER_RESYNC))
		printf("pending:      %s\n", m->orders & CFS_ORDER_PROMOTE ? "promote" : "resync");
	if (m->orders & CFS_ORDER_RESTORED)
		printf("note:         %s\n", cfs_mirror_restored_text(end.config.local));
	else if (m->orders & CFS_ORDER_ADOPT)
		puts("note:         " CFS_MIRROR_UNFINISHED_TEXT);
	if (*end.error) {
		char text[4 * sizeof(end.error)];

		printf("last error:   %s\n", cfs_escape_message(end.error, text, sizeof(text)));
	}
	printf("lag:          %s\n", mirror_lag(&end).text);
	printf("data as of:   %s%s\n", report_time(end.status.data_ns).text,
	       end.incomplete ? " (incomplete: it may lack a client's data)" : "");
	printf("last contact: %s\n", report_time(m->contact_ns).text);
	if (!end_is_top(&end)) { /* A top counts only the rounds of its own files. */
		printf("rounds:       %" PRIu64 "\n", m->rounds);
		printf("%s round:   %s of file data\n", m->next.serial ? "this" : "last",
		       cell_bytes(m->round_bytes).text);
	}
	if (is_first_copy(m))
		print_progress(&end);
	printf("link traffic: %s\n", cell_bytes(m->link_bytes).text);
	printf("held space:   %s\n", cell_bytes(end.status.held_bytes).text);
	print_settings(&end);
	fflush(stdout);
	mirror_report_flaws(&end, FLAWS_PRINT, result);
	return CMD_OK;
}
