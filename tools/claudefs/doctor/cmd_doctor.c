/* SPDX-License-Identifier: MIT */
/*
 * cmd_doctor.c - `claudefs doctor`: what this machine offers, what ClaudeFS uses of it, and why
 * not. Each line comes from asking the kernel, never from its version number.
 */
#include "bug_report.h"
#include "firewall.h"
#include "site.h"
#include "tools/claudefs/options.h"
#include "tools/claudefs/table.h"
#include "tools/claudefs/terminal.h"

#include "base/escape.h"
#include "base/load_error.h"
#include "base/obstacle.h"
#include "client/bpf/bpf_maps.h"
#include "client/bpf/kmod.h"
#include "client/mount/cache_place.h"
#include "client/mount/fuse_probe.h"
#include "client/mount/fuseblk.h"
#include "client/mount/observe.h"
#include "client/mount/tiers.h"

#include <dirent.h>
#include <errno.h>
#include <jansson.h>
#include <liburing.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "net/probe.h"
#include "sched/sched.h"
#include "server/offline/offline.h"
#include "tools/claudefs/mount/fast_paths.h"

#define TEXT_MAX 288
#define LINES_MAX 30
#define PAGE_COLUMNS 100
#define PAGE_COLUMNS_MIN 60
#define LABEL_COLUMNS 9
#define FEATURE_COLUMNS 19 /* with USED and the gaps, the three make a page */
#define KERNEL_COLUMNS 26
#define NOTE_COLUMNS 45
#define HAS_EXPIRE_ONLY (1ull << 35) /* FUSE_HAS_EXPIRE_ONLY, which Debian 12's headers lack */

struct line {
	char feature[24];
	char kernel[TEXT_MAX]; /* what the kernel says */
	const char *used; /* "yes", "no" */
	char note[TEXT_MAX]; /* what it gives, or why it is not used */
	bool required;
};

struct report {
	struct line lines[LINES_MAX];
	unsigned n;
};

static struct line *add(struct report *r, const char *feature, bool used, const char *note)
{
	struct line *l = &r->lines[r->n++];

	CFS_ASSERT(r->n <= LINES_MAX);
	snprintf(l->feature, sizeof(l->feature), "%s", feature);
	l->used = used ? "yes" : "no";
	snprintf(l->note, sizeof(l->note), "%s", note);
	return l;
}

static bool dir_has(const char *path, const char *prefix)
{
	DIR *d = opendir(path);
	struct dirent *e;
	bool found = false;

	while (d && !found && (e = readdir(d)))
		found = e->d_name[0] != '.' && !strncmp(e->d_name, prefix, strlen(prefix));
	if (d)
		closedir(d);
	return found;
}

struct fuse_probe {
	int err;
	struct cfs_tier_env env;
};

static struct fuse_probe probe_fuse(void)
{
	struct fuse_probe p = { .env.no_start = true };

	p.err = geteuid() ? EPERM : -cfs_fuse_probe(&p.env);
	return p;
}

/* Adds what enables a feature, by the reason for which it is missing. */
static void describe(struct line *l, const char *gives, const char *why)
{
	const char *remedy = cmd_fast_path_remedy(why);

	if (remedy)
		snprintf(l->note, TEXT_MAX, "%s (%s)", gives, remedy);
	else
		snprintf(l->note, TEXT_MAX, "%s", gives);
}

/* @missing: why there is no passthrough at all, or NULL */
static void check_gate(struct report *r, const char *missing)
{
	char why[TEXT_MAX] = "this is a time namespace";
	const int fd =
		missing || cfs_kmod_other_clock() ? -1 : cfs_kmod_open_gate(why, sizeof(why));
	const char *says = fd >= 0 ? "yes" : missing ?: why;
	struct line *l = add(r, "gate", fd >= 0, "");

	snprintf(l->kernel, TEXT_MAX, "%s", says);
	describe(l, "passthrough for ordinary files", says);
	if (fd >= 0)
		close(fd);
}

static bool is_in_path(const char *program)
{
	for (const char *dir = getenv("PATH") ?: ""; *dir; dir += *dir == ':') {
		const int len = (int)strcspn(dir, ":");
		char path[PATH_MAX];

		snprintf(path, sizeof(path), "%.*s/%s", len, dir, program);
		if (!access(path, X_OK))
			return true;
		dir += len;
	}
	return false;
}

/* Why an ordinary user cannot mount, or NULL. */
static const char *user_obstacle(void)
{
	if (access("/dev/fuse", R_OK | W_OK))
		return "no access to /dev/fuse";
	return is_in_path("fusermount3") ? NULL : "no fusermount3";
}

static void check_fuse(struct report *r)
{
	struct fuse_probe p = probe_fuse();
	const bool user_mounts = geteuid() && !user_obstacle();
	struct line *l = add(r, "fuse", !p.err || user_mounts,
			     user_mounts ? "every mount (sudo claudefs doctor shows its features)" :
			     p.err == EPERM ? "needed to mount (sudo claudefs doctor)" :
			     p.err	    ? "needed to mount (modprobe fuse)" :
					      "every mount");
	const char *obstacle = p.err == EACCES ? cfs_security_obstacle() : NULL;
	bool expires;

	l->required = true;
	if (obstacle)
		snprintf(l->note, TEXT_MAX, "needed to mount: %s", obstacle);
	else if (p.err && !geteuid() && (p.err == EPERM || p.err == ENOENT))
		snprintf(l->note, TEXT_MAX,
			 "needed to mount (%sdocker run --device /dev/fuse --cap-add SYS_ADMIN)",
			 p.err == ENOENT ? "modprobe fuse, or " : "");
	if (p.err == EPERM && geteuid())
		snprintf(l->kernel, TEXT_MAX, "%s", user_obstacle() ?: "through fusermount3");
	else if (p.err)
		snprintf(l->kernel, TEXT_MAX, "%s", strerror(p.err));
	else
		snprintf(l->kernel, TEXT_MAX, "protocol 7.%u", p.env.minor);
	l = add(r, "fuse notify epoch", false,
		"not used: it detaches mounts below the entries that it drops");
	snprintf(l->kernel, TEXT_MAX, "%s",
		 p.err		   ? "not known" :
		 p.env.minor >= 44 ? "yes" :
				     "no (needs 7.44)");
	expires = !p.err && (p.env.flags & HAS_EXPIRE_ONLY);
	l = add(r, "fuse expire entries", expires,
		expires ?
			"invalidates directory entries without dropping them" :
			"a mount on a regular file can be detached when other clients change its directory");
	snprintf(l->kernel, TEXT_MAX, "%s", p.err ? "not known" : expires ? "yes" : "no");
	for (int i = 0; i < CFS_TIERS; i++) {
		const char *gives = cfs_all_tiers[i]->gives;
		char feature[24], why[TEXT_MAX] = "";
		int rc =
			p.err ? -p.err : cfs_tier_probe(cfs_all_tiers[i], &p.env, why, sizeof(why));

		if (!rc && i == CFS_TIER_PASSTHROUGH && cfs_explain_privileges(why, sizeof(why)))
			rc = -EPERM;
		snprintf(feature, sizeof(feature), "tier %s", cfs_tier_name(i));
		l = add(r, feature, !rc, "");
		describe(l, gives, why);
		snprintf(l->kernel, TEXT_MAX, "%s",
			 p.err	? "not known" :
			 why[0] ? why :
			 rc	? strerror(-rc) :
				  "yes");
		if (i == CFS_TIER_PASSTHROUGH && !rc && cfs_cache_place_is_stacked())
			snprintf(l->note, TEXT_MAX,
				 "not with the default cache directory, which is on a stacked file "
				 "system such as overlayfs (mount with -o cachedir=DIR)");
		if (i == CFS_TIER_PASSTHROUGH)
			check_gate(r, rc ? l->kernel : NULL);
	}
}

static void check_syncfs(struct report *r)
{
	char why[TEXT_MAX] = "yes";
	int rc = cfs_fuseblk_probe(why, sizeof(why));
	struct line *l = add(
		r, "syncfs", !rc,
		!rc ? "sync(2), syncfs(2) and umount(2) wait for dirty data" :
		      "sync(2) and syncfs(2) flush nothing: use fsync, claudefs sync or -o flush_on_close");

	snprintf(l->kernel, TEXT_MAX, "%s", why);
}

static void check_observe(struct report *r)
{
	char why[TEXT_MAX] = "";
	int rc = cfs_observe_probe(why, sizeof(why));
	struct line *l = add(r, "bpf observing", !rc,
			     rc ? "top and trace show the client's own view" :
				  "the kernel's view in top and trace");

	if (!rc)
		snprintf(l->kernel, TEXT_MAX, "yes");
	else if (rc == -EOPNOTSUPP || !cfs_explain_bpf(rc, "6.12", l->kernel, TEXT_MAX))
		snprintf(l->kernel, TEXT_MAX, "%s", why);
}

static void check_tables(struct report *r)
{
	struct cfs_bpf_maps *maps = NULL;
	char why[TEXT_MAX] = "";
	const bool used = !cfs_bpf_maps_create(NULL, 0, &maps, why, sizeof(why)) && !why[0];
	struct line *l = add(r, "bpf tables", used, "a mount's tables in the BPF file system");

	cfs_bpf_maps_destroy(maps);
	if (used || !cfs_explain_privileges(l->kernel, TEXT_MAX))
		snprintf(l->kernel, TEXT_MAX, "%s", used ? "yes" : why);
}

static void check_io_uring(struct report *r)
{
	struct io_uring_params params = { .flags = IORING_SETUP_SINGLE_ISSUER |
						   IORING_SETUP_DEFER_TASKRUN };
	struct io_uring ring;
	struct line *l;
	int rc = io_uring_queue_init_params(8, &ring, &params);
	bool plain = false;

	if (!rc) {
		io_uring_queue_exit(&ring);
	} else if (!io_uring_queue_init(8, &ring, 0)) {
		plain = true;
		io_uring_queue_exit(&ring);
	}
	l = add(r, "io_uring", !rc || plain, "the server's network and disk");
	if (rc && !plain)
		snprintf(l->note, TEXT_MAX,
			 "needed by the server, but not by mounts or the library: %s",
			 cfs_io_uring_strerror(rc));
	l->required = true;
	snprintf(l->kernel, TEXT_MAX, "%s",
		 !rc   ? "yes, deferred task work" :
		 plain ? "yes, older" :
			 strerror(-rc));
}

static void check_callers(struct report *r)
{
	const char *obstacle = cfs_callers_obstacle();
	struct line *l =
		add(r, "callers", !obstacle, "a client sees the programs that use its mount");

	snprintf(l->kernel, TEXT_MAX, "%s", obstacle ? "not all" : "yes");
	if (obstacle)
		snprintf(l->note, TEXT_MAX, "a client here %s: " CFS_UNSEEN_CALLERS_COST, obstacle);
}

static void check_security(struct report *r)
{
	const char *obstacle = cfs_mount_obstacle();
	struct line *l = add(r, "security module", false,
			     "neither SELinux nor AppArmor restricts this process");

	snprintf(l->kernel, TEXT_MAX, "%s", obstacle ? "enforcing" : "none");
	if (obstacle)
		snprintf(l->note, TEXT_MAX, "if a mount or io_uring is denied: %s", obstacle);
}

static unsigned server_port(const char *path)
{
	struct cfs_config config;
	unsigned long port = 0;
	char why[TEXT_MAX];

	if (!cfs_config_init(&config) &&
	    !cfs_config_read(&config, path ?: CMD_DEFAULT_CONFIG, why, sizeof(why))) {
		const char *colon = strrchr(config.listen ?: "", ':');

		port = colon && !strchr(colon, ']') ? strtoul(colon + 1, NULL, 10) : 0;
	}
	cfs_config_free(&config);
	return port && port <= UINT16_MAX ? (unsigned)port : CFS_DEFAULT_PORT;
}

static void check_firewall(struct report *r, const char *path)
{
	const unsigned port = server_port(path);
	const struct cmd_firewall f = cmd_firewall_probe(port);
	struct line *l = add(r, "firewall", f.has_rule, "neither firewalld nor ufw is active");

	snprintf(l->kernel, TEXT_MAX, "%s", f.name ?: "not involved");
	if (f.has_rule)
		snprintf(l->note, TEXT_MAX, "a rule admits TCP port %u", port);
	else if (f.name)
		snprintf(l->note, TEXT_MAX,
			 "found no rule for TCP port %u, which a server needs (%s)", port,
			 f.remedy);
}

static void check_sched(struct report *r)
{
	char why[TEXT_MAX] = "";
	const bool possible =
		!cfs_explain_privileges(why, sizeof(why)) && cfs_sched_possible(why, sizeof(why));
	const bool at_work = strstr(why, "claudefs_meta");
	struct line *l = add(
		r, "sched_ext", possible || at_work,
		"only with claudefsd --sched ext, for dedicated servers: it schedules the whole machine, "
		"metadata first");

	snprintf(l->kernel, TEXT_MAX, "%s", at_work ? "yes, at work" : possible ? "yes" : why);
}

static void check_nvme(struct report *r)
{
	const bool have = dir_has("/dev", "ng");
	struct line *l;

	l = add(r, "nvme passthrough", have,
		have ? "NVMe passthrough commands: claudefs device ls" :
		       "needs an NVMe drive and its driver (modprobe nvme)");
	snprintf(l->kernel, TEXT_MAX, "%s", have ? "generic devices present" : "no /dev/ng*");
}

/* the names of the RDMA devices, as many as fit; false: there is none */
static bool rdma_devices(char names[TEXT_MAX])
{
	DIR *d = opendir("/sys/class/infiniband");
	struct dirent *e;
	size_t len = 0;

	while (d && (e = readdir(d)) && len + strlen(e->d_name) + 2 <= TEXT_MAX)
		if (e->d_name[0] != '.')
			len = (size_t)(stpcpy(stpcpy(names + len, len ? " " : ""), e->d_name) -
				       names);
	if (d)
		closedir(d);
	return len;
}

static void check_network(struct report *r)
{
	static const struct {
		const char *feature;
		const char *gives; /* NULL: ClaudeFS does not use it */
		const char *instead;
	} uses[CFS_NET_FEATURES] = {
		[CFS_NET_KTLS] = { "ktls", "with the option tls, the kernel encrypts",
				   "GnuTLS encrypts" },
		[CFS_NET_MPTCP] = { "mptcp", "with mptcp = on, and -o mptcp", "plain TCP" },
		[CFS_NET_SEND_ZC] = { "zero-copy send", "large payloads on plaintext connections",
				      "payloads are copied" },
		[CFS_NET_NAPI] = { "napi busy polling", "on a server with busy_poll_us = N",
				   "servers wait for interrupts" },
		[CFS_NET_ZERO_COPY_RECEIVE] = { "zero-copy receive", NULL, "reported only" },
		[CFS_NET_DEVMEM_TCP] = { "device-memory tcp", NULL, "reported only" },
	};
	char devices[TEXT_MAX] = "no devices";
	bool have = rdma_devices(devices);
	struct line *l = add(
		r, "rdma", have,
		have ? "by default; with TLS only if transport is rdma" :
		       "TCP; soft-RoCE can emulate a device (rdma link add rxe0 type rxe netdev DEVICE)");

	snprintf(l->kernel, TEXT_MAX, "%s", devices);
	for (enum cfs_net_feature i = 0; i < CFS_NET_FEATURES; i++) {
		const struct cfs_net_probe p = cfs_net_probe(i);
		const bool used = p.available && uses[i].gives;

		l = add(r, uses[i].feature, used, "");
		snprintf(l->kernel, TEXT_MAX, "%s", p.available ? "yes" : "no");
		snprintf(l->note, TEXT_MAX, "%s%s%s%s", used ? uses[i].gives : uses[i].instead,
			 p.detail[0] ? ": " : "", p.detail,
			 strstr(p.detail, "net.mptcp.enabled is") ?
				 " (sysctl net.mptcp.enabled=1)" :
				 "");
	}
}

/* The reason of a failure also goes to stderr, in one line. A default file that cannot be read is skipped. */
static void check_s3(struct report *r, const char *path)
{
	struct cfs_config config;
	char why[512] = "out of memory";
	int rc = cfs_config_init(&config);

	if (!rc)
		rc = cfs_config_read(&config, path ?: CMD_DEFAULT_CONFIG, why, sizeof(why));
	if (cfs_config_uses_s3(&config) || (rc && path)) {
		struct line *l;

		rc = rc							 ?:
			     cfs_config_check(&config, why, sizeof(why)) ?:
			     cfs_offline_probe_s3(&config, why, sizeof(why));
		l = add(r, "s3", !rc,
			rc || why[0] ?
				why :
				"the bucket works, and the prefix is free or this cluster's");
		l->required = true;
		snprintf(l->kernel, TEXT_MAX, "not involved");
		cfs_make_printable(l->note);
		if (rc)
			cmd_fail(CMD_FAIL, "doctor", "s3: %s", why);
	}
	cfs_config_free(&config);
}

static const char *verdict_of(const struct doctor_site *site)
{
	if (json_array_size(site->problems))
		return "problems";
	return json_array_size(site->warnings) ? "warnings" : "ok";
}

static json_t *findings_json(const struct report *r, const struct doctor_site *site,
			     const char *release)
{
	json_t *list = json_array(), *root = json_pack("{s:i, s:s, s:o}", "schema", 1, "kernel",
						       release, "features", list);

	for (unsigned i = 0; i < r->n; i++) {
		const struct line *l = &r->lines[i];

		json_array_append_new(list,
				      json_pack("{s:s, s:s, s:b, s:b, s:s}", "feature", l->feature,
						"kernel", l->kernel, "used", l->used[0] == 'y',
						"required", l->required, "note", l->note));
	}
	json_object_set_new(root, "servers", json_pack("s?", site->servers));
	json_object_set_new(root, "health", json_pack("s?", site->health));
	json_object_set(root, "problems", site->problems);
	json_object_set(root, "warnings", site->warnings);
	json_object_set_new(root, "verdict", json_string(verdict_of(site)));
	return root;
}

/* how much of a cell's text goes on this line; a command in parentheses starts a new one */
static int cut(const char *text, size_t width)
{
	const char *blank;

	if (strlen(text) <= width)
		return (int)strlen(text);
	blank = memmem(text, width + 1, " (", 2) ?: memrchr(text, ' ', width + 1);
	return blank ? (int)(blank - text) : (int)width;
}

static int page_columns(void)
{
	const int columns = terminal_columns();

	return columns && columns < PAGE_COLUMNS ? cfs_max(columns, PAGE_COLUMNS_MIN) :
						   PAGE_COLUMNS;
}

/* Two of the cells continue on further rows, also in a pipe. */
static void print_row(const char *feature, const char *kernel, const char *used, const char *note)
{
	const size_t lacking = (size_t)(PAGE_COLUMNS - page_columns());

	do {
		const int kernel_len = cut(kernel, KERNEL_COLUMNS - lacking / 3);
		const int note_len = cut(note, NOTE_COLUMNS - (lacking - lacking / 3));
		char kernel_part[TEXT_MAX], note_part[TEXT_MAX];

		snprintf(kernel_part, sizeof(kernel_part), "%.*s", kernel_len, kernel);
		snprintf(note_part, sizeof(note_part), "%.*s", note_len, note);
		TABLE_ROW(feature, kernel_part, used, note_part);
		kernel += kernel_len + strspn(kernel + kernel_len, " ");
		note += note_len + strspn(note + note_len, " ");
		feature = used = "";
	} while (*kernel || *note);
}

/* JSON keeps the released name "tier NAME" of a fast path; the table shows NAME. */
static const char *table_name(const char *feature)
{
	static const char prefix[] = "tier ";

	return strncmp(feature, prefix, strlen(prefix)) ? feature : feature + strlen(prefix);
}

static void print_table(const struct report *r, const char *release)
{
	static const struct table_column columns[] = {
		{ "FEATURE", FEATURE_COLUMNS, TABLE_LEFT },
		{ "KERNEL SAYS", KERNEL_COLUMNS, TABLE_GAP },
		{ "USED", 4, TABLE_GAP },
		{ "NOTE", 0, TABLE_GAP },
		{ 0 },
	};

	printf("kernel %s\n", release);
	table_begin(columns);
	for (const struct line *l = r->lines; l < r->lines + r->n; l++)
		print_row(table_name(l->feature), l->kernel, l->used, l->note);
	table_end();
}

static void print_finding(const char *label, const char *text)
{
	char *escaped = cmd_escape(text);

	for (const char *rest = escaped; *rest; label = "") {
		const size_t len = terminal_words(rest, page_columns() - LABEL_COLUMNS);

		printf("%-*s%.*s\n", LABEL_COLUMNS, label, (int)len, rest);
		rest += len + strspn(rest + len, " ");
	}
	free(escaped);
}

static void print_findings(const char *label, const json_t *lines)
{
	for (size_t i = 0; i < json_array_size(lines); i++)
		print_finding(label, json_string_value(json_array_get(lines, i)) ?: "");
}

static void print_verdict(const struct doctor_site *site)
{
	const size_t problems = json_array_size(site->problems);
	const size_t warnings = json_array_size(site->warnings);

	putchar('\n');
	print_finding("servers", site->servers ?: "none was checked");
	if (site->health)
		print_finding("health", site->health);
	print_findings("warning", site->warnings);
	print_findings("problem", site->problems);
	if (problems)
		printf("verdict  not ready: %zu problem%s\n", problems, problems == 1 ? "" : "s");
	else if (warnings)
		printf("verdict  ready, with %zu warning%s\n", warnings, warnings == 1 ? "" : "s");
	else
		puts("verdict  ready: nothing that ClaudeFS needs is missing");
}

/* Returns the exit status, which only these decide. */
static int add_missing_features(const struct report *r, json_t *problems)
{
	int rc = CMD_OK;

	for (const struct line *l = r->lines; l < r->lines + r->n; l++) {
		if (!l->required || l->used[0] == 'y')
			continue;
		json_array_append_new(problems, json_sprintf("%s: %s", l->feature, l->note));
		rc = CMD_FAIL;
	}
	return rc;
}

static const char usage[] =
	"Usage: claudefs doctor [--config FILE] [--json] [--report FILE]\n"
	"Checks this machine's kernel, mounts and servers, and ends with a verdict.\n"
	"As root it loads the installed ClaudeFS kernel modules, as a mount does.\n"
	"  --config FILE  the server's configuration, whose [s3] section is tried too\n"
	"                 (default: " CMD_DEFAULT_CONFIG ")\n"
	"  --json         print the findings as JSON\n"
	"  --report FILE  also write versions, configuration, health, events and recent\n"
	"                 logs for a bug report, without keys, tokens or credentials\n"
	"Exits 1 if this machine lacks a needed feature. For the cluster's state, scripts\n"
	"use claudefs health.\n";

int cmd_doctor(int argc, char **argv)
{
	const char *config = NULL, *report_path = NULL;
	bool json = false;
	const struct cmd_option options[] = {
		{ "config", .text = &config },
		{ "json", .flag = &json },
		{ "report", .text = &report_path },
		{ 0 },
	};
	const struct cmd_syntax syntax = { "doctor", usage, options,
					   .operands_max = CMD_ANY_NUMBER };
	struct report r = { .n = 0 };
	struct doctor_site site;
	struct utsname un;
	json_t *findings;
	int rc;

	cmd_parse(argc, argv, &syntax);
	uname(&un);
	check_fuse(&r);
	check_syncfs(&r);
	check_observe(&r);
	check_tables(&r);
	check_io_uring(&r);
	check_callers(&r);
	check_security(&r);
	check_sched(&r);
	check_nvme(&r);
	check_network(&r);
	check_firewall(&r, config);
	check_s3(&r, config);
	doctor_site_check(&site, config);
	rc = add_missing_features(&r, site.problems);
	findings = findings_json(&r, &site, un.release);
	if (json) {
		json_dumpf(findings, stdout, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
		putchar('\n');
	} else {
		print_table(&r, un.release);
		print_verdict(&site);
	}
	fflush(stdout);
	if (report_path && doctor_write_report(report_path, &site, findings))
		rc = CMD_FAIL;
	json_decref(findings);
	doctor_site_free(&site);
	return rc;
}
