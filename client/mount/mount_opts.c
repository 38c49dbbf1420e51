// SPDX-License-Identifier: MIT
/* mount_opts.c - what can be said after -o, the source of a mount, and where its control socket is. Pure text. */
#include "client/mount/mount.h"
#include "client/mount/control/run_dir.h"

#include "base/addr.h"
#include "base/base.h"
#include "base/hash.h"
#include "base/size.h"
#include "client/core/sizing.h"
#include "obs/http.h"

#include <arpa/inet.h>
#include <claudefs/root_node.h>
#include <ctype.h>
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define ESCAPED_MAX	80u	/* longer mount points are known by a hash */
#define NAME_CHARACTERS	"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

enum opt_kind { O_FLAG, O_FLAG_OFF, O_TIER_FLAG, O_SIZE, O_COUNT, O_METRICS, O_PATH, O_NAME, O_CACHE,
		O_LOCAL_LOCK, O_ENCRYPTION, O_TRANSPORT, O_TIER };

static const char *const tier_wants[] = { [CFS_TIER_WANT_AUTO] = "auto", [CFS_TIER_WANT_ON] = "on",
					  [CFS_TIER_WANT_OFF] = "off", NULL };

/* what options of a kind may say, in the order of their enum */
static const char *const *const words[] = {
	[O_CACHE] = (const char *const[]){ [CFS_CACHE_STRICT] = "strict", [CFS_CACHE_NONE] = "none",
					   [CFS_CACHE_CTO] = "cto", NULL },
	[O_LOCAL_LOCK] = (const char *const[]){ "none", [CFS_LOCAL_FLOCK] = "flock", [CFS_LOCAL_POSIX] = "posix",
						[CFS_LOCAL_FLOCK | CFS_LOCAL_POSIX] = "all", NULL },
	[O_ENCRYPTION] = (const char *const[]){ "optional", "required", NULL },
	[O_TRANSPORT] = cfs_transport_names,
	[O_TIER] = tier_wants, [O_TIER_FLAG] = tier_wants,
};

static const struct opt {
	const char *name;
	enum opt_kind kind;
	size_t at;
	uint64_t min, max;
} opts[] = {
#define AT(field) offsetof(struct cfs_mount_opts, field)
	{ "ro", O_FLAG, AT(ro), 0, 0 },
	{ "rw", O_FLAG_OFF, AT(ro), 0, 0 },
	{ "nosuid", O_FLAG, AT(nosuid), 0, 0 },
	{ "suid", O_FLAG_OFF, AT(nosuid), 0, 0 },
	{ "nodev", O_FLAG, AT(nodev), 0, 0 },
	{ "dev", O_FLAG_OFF, AT(nodev), 0, 0 },
	{ "noexec", O_FLAG, AT(noexec), 0, 0 },
	{ "exec", O_FLAG_OFF, AT(noexec), 0, 0 },
	{ "sync", O_FLAG, AT(sync), 0, 0 },
	{ "async", O_FLAG_OFF, AT(sync), 0, 0 },
	{ "dirsync", O_FLAG, AT(dirsync), 0, 0 },
	{ "nosymfollow", O_FLAG, AT(nosymfollow), 0, 0 },
	{ "symfollow", O_FLAG_OFF, AT(nosymfollow), 0, 0 },
	{ "remount", O_FLAG, AT(remount), 0, 0 },
	{ "syncfs", O_TIER, AT(syncfs), 0, 0 },
	{ "flush_on_close", O_FLAG, AT(flush_on_close), 0, 0 },
	{ "noflush_on_close", O_FLAG_OFF, AT(flush_on_close), 0, 0 },
	{ "nowsync", O_FLAG, AT(nowsync), 0, 0 },
	{ "wsync", O_FLAG, AT(wsync), 0, 0 },
	{ "umount_timeo", O_COUNT, AT(umount_timeo_s), 1, 86400 },
	{ "writeback_delay", O_COUNT, AT(writeback_delay_s), 1, 3600 },
	{ "allow_other", O_FLAG, AT(allow_other), 0, 0 },
	{ "softerr", O_FLAG, AT(softerr), 0, 0 },
	{ "hard", O_FLAG_OFF, AT(softerr), 0, 0 },
	{ "debug", O_FLAG, AT(debug), 0, 0 },
	{ "cachedir", O_PATH, AT(cachedir), 0, 0 },
	{ "keep_cache", O_FLAG_OFF, AT(no_keep_cache), 0, 0 },
	{ "nokeep_cache", O_FLAG, AT(no_keep_cache), 0, 0 },
	{ "encryption", O_ENCRYPTION, AT(encryption), 0, 0 },
	{ "tls", O_PATH, AT(tls), 0, 0 },
	{ "transport", O_TRANSPORT, AT(link.transport), 0, 0 },
	{ "ktls", O_FLAG_OFF, AT(link.no_ktls), 0, 0 },
	{ "noktls", O_FLAG, AT(link.no_ktls), 0, 0 },
	{ "zerocopy", O_FLAG_OFF, AT(link.no_zero_copy), 0, 0 },
	{ "nozerocopy", O_FLAG, AT(link.no_zero_copy), 0, 0 },
	{ "local_reads", O_FLAG_OFF, AT(no_local_reads), 0, 0 },
	{ "nolocal_reads", O_FLAG, AT(no_local_reads), 0, 0 },
	{ "mptcp", O_FLAG, AT(link.mptcp), 0, 0 },
	{ "nomptcp", O_FLAG_OFF, AT(link.mptcp), 0, 0 },
	{ "log", O_PATH, AT(logfile), 0, 0 },
	{ "cachesize", O_SIZE, AT(cache_bytes), 1 << 20, 1ull << 50 },
	{ "dirtysize", O_SIZE, AT(dirty_bytes), 1 << 20, 1ull << 50 },
	{ "cache_entries", O_SIZE, AT(cache_entries), 256, 1ull << 32 },
	{ "timeo", O_COUNT, AT(timeo_s), 1, 86400 },
	{ "workers_max", O_COUNT, AT(workers_max), 2, 4096 },
	{ "cache", O_CACHE, AT(cache), 0, 0 },
	{ "local_lock", O_LOCAL_LOCK, AT(local_lock), 0, 0 },
	{ "nothrough", O_FLAG, AT(no_through), 0, 0 },
	{ "through", O_FLAG_OFF, AT(no_through), 0, 0 },
	{ "nolocklease", O_FLAG, AT(no_locklease), 0, 0 },
	{ "locklease", O_FLAG_OFF, AT(no_locklease), 0, 0 },
	{ "uring", O_TIER, AT(uring), 0, 0 },
	{ "passthrough", O_TIER, AT(passthrough), 0, 0 },
	{ "pass_min", O_SIZE, AT(pass_min), 0, 1ull << 50 },
	{ "pass_max", O_SIZE, AT(pass_max), 0, 1ull << 50 },
	{ "bpf", O_TIER, AT(bpf), 0, 0 },
	{ "persist", O_TIER_FLAG, AT(persist), 0, 0 },
	{ "persist_deaths", O_COUNT, AT(persist_deaths), 1, 4000 },
	{ "metrics", O_METRICS, AT(metrics_port), 1, 65535 },
	{ "bpf_mem", O_SIZE, AT(bpf_mem), 1 << 16, 1ull << 36 },
	{ "own_root", O_FLAG, AT(own_root), 0, 0 },
	{ "writer", O_NAME, AT(writer), 0, 0 },
	{ "writer_token", O_SIZE, AT(writer_token), 1, 1ull << 62 },
	{ "writer_resume", O_FLAG, AT(writer_resumes), 0, 0 },
#undef AT
};
_Static_assert(CFS_ARRAY_SIZE(opts) <= 64, "cfs_mount_opts.given has a bit for each option");

static const char *const ignored[] = {
	/* generic options without an effect here */
	"diratime", "nodiratime", "norelatime", "nostrictatime",
	"lazytime", "nolazytime", "iversion", "noiversion", "mand", "nomand", "silent", "loud",
	/* for mount(8) itself */
	"defaults", "auto", "noauto", "user", "nouser", "users", "nousers", "owner", "noowner", "group", "nogroup",
	"_netdev", "nofail", "comment", "helper", "uhelper",
	/* from the mount table, in a remount */
	"default_permissions", "user_id", "group_id", "blksize", "seclabel", NULL,
};

static const char *const contexts[] = { "context", "fscontext", "defcontext", "rootcontext", NULL };

void cfs_mount_opts_init(struct cfs_mount_opts *o)
{
	memset(o, 0, sizeof(*o));
	o->cache_entries = cfs_sizing_here().cache_entries;
	o->persist = CFS_TIER_WANT_OFF;
	o->persist_deaths = 5;
	o->pass_min = 64 << 10;
	o->pass_max = 1ull << 50;
	strcpy(o->metrics_address, CFS_HTTP_LOOPBACK);
	o->timeo_s = 60;
	o->umount_timeo_s = 30;
	o->allow_other = geteuid() == 0;
	o->nosuid = o->nodev = geteuid() != 0;
}

static int parse_number(const char *text, bool sizes, uint64_t min, uint64_t max, uint64_t *ret)
{
	uint64_t v = 0;
	int rc;

	text += *text == '+';
	rc = sizes || !text[strspn(text, "0123456789")] ? cfs_size_parse(text, &v) : -EINVAL;
	if (rc)
		return rc;
	if (v < min || v > max)
		return -ERANGE;
	*ret = v;
	return 0;
}

/* [ADDRESS:]PORT, with an IPv6 address in brackets */
static int parse_metrics(struct cfs_mount_opts *o, const struct opt *opt, const char *text)
{
	char address[sizeof(o->metrics_address)] = CFS_HTTP_LOOPBACK;
	const char *colon = strrchr(text, ':');
	const bool ipv6 = colon && *text == '[' && colon[-1] == ']';
	struct in6_addr binary;
	uint64_t port;
	int rc;

	if (colon) {
		const size_t len = (size_t)(colon - text) - (ipv6 ? strlen("[]") : 0);

		if (len >= sizeof(address))
			return -EINVAL;
		memcpy(address, text + ipv6, len);
		address[len] = 0;
	}
	if (inet_pton(ipv6 ? AF_INET6 : AF_INET, address, &binary) != 1)
		return -EINVAL;
	rc = parse_number(colon ? colon + 1 : text, false, opt->min, opt->max, &port);
	if (rc)
		return rc;
	memcpy(o->metrics_address, address, sizeof(address));
	o->metrics_port = (uint32_t)port;
	return 0;
}

static int parse_word(const char *text, const char *const *list, unsigned *ret)
{
	for (unsigned i = 0; list[i]; i++) {
		if (!strcmp(text, list[i])) {
			*ret = i;
			return 0;
		}
	}
	return -EINVAL;
}

/* "a, b or c" */
static const char *say_words(const char *const *list, char *buf, size_t len)
{
	size_t n = 0;

	for (unsigned i = 0; list[i] && n < len; i++)
		n += (size_t)snprintf(buf + n, len - n, "%s%s", !i ? "" : list[i + 1] ? ", " : " or ", list[i]);
	return buf;
}

static int set_opt(struct cfs_mount_opts *o, const struct opt *opt, const char *value, char *err, size_t errlen)
{
	void *field = (char *)o + opt->at;
	char said[64];
	uint64_t v = 0;
	int rc = 0;

	if ((opt->kind == O_FLAG || opt->kind == O_FLAG_OFF) && value) {
		snprintf(err, errlen, "option '%s' takes no value", opt->name);
		return -EINVAL;
	}
	if (opt->kind >= O_SIZE && (!value || !*value)) {
		snprintf(err, errlen, "option '%s' needs a value", opt->name);
		return -EINVAL;
	}
	o->given |= 1ull << (opt - opts);
	switch (opt->kind) {
	case O_FLAG:
	case O_FLAG_OFF:
		if (field == &o->wsync || field == &o->nowsync)	/* the last one counts */
			o->wsync = o->nowsync = false;
		*(bool *)field = opt->kind == O_FLAG;
		break;
	case O_SIZE:
		rc = parse_number(value, true, opt->min, opt->max, field);
		break;
	case O_COUNT:
		rc = parse_number(value, false, opt->min, opt->max, &v);
		if (!rc)
			*(uint32_t *)field = (uint32_t)v;
		break;
	case O_METRICS:
		rc = parse_metrics(o, opt, value);
		break;
	case O_PATH:
		if (*value != '/' || strlen(value) >= PATH_MAX)
			rc = -EINVAL;
		else
			strcpy(field, value);
		break;
	case O_NAME:
		if (strlen(value) >= sizeof(o->writer) || value[strspn(value, NAME_CHARACTERS)])
			rc = -EINVAL;
		else
			strcpy(field, value);
		break;
	case O_CACHE:
	case O_LOCAL_LOCK:
	case O_ENCRYPTION:
	case O_TRANSPORT:
	case O_TIER:
	case O_TIER_FLAG:
		rc = parse_word(value ? value : "on", words[opt->kind], field);
		break;
	}
	if (rc == -ERANGE)
		snprintf(err, errlen, "option '%s=%s': must be %llu to %llu", opt->name, value,
			 (unsigned long long)opt->min, (unsigned long long)opt->max);
	else if (rc && words[opt->kind])
		snprintf(err, errlen, "option '%s=%s': must be %s", opt->name, value, say_words(words[opt->kind], said, sizeof(said)));
	else if (rc)
		snprintf(err, errlen, "option '%s=%s': %s", opt->name, value,
			 opt->kind == O_METRICS ? "must be PORT, IPV4:PORT or [IPV6]:PORT" :
			 opt->kind == O_NAME ? "must be at most 255 letters, digits and .-_" :
			 opt->kind == O_PATH ? "must be an absolute path" : "not a number");
	return rc ? -EINVAL : 0;
}

static int add_context(struct cfs_mount_opts *o, const char *name, const char *value, char *err, size_t errlen)
{
	size_t n = strlen(o->contexts), left = sizeof(o->contexts) - n;

	if (value && *value && (size_t)snprintf(o->contexts + n, left, ",%s=%s", name, value) < left)
		return 0;
	snprintf(err, errlen, "option '%s' %s", name, value && *value ? "is too long" : "needs a value");
	return -EINVAL;
}

/* These are not in the table, because a remount must not compare them. */
static bool parse_atime(struct cfs_mount_opts *o, const char *word)
{
	if (!strcmp(word, "noatime"))
		o->atime = CFS_MOUNT_NOATIME;
	else if (!strcmp(word, "relatime") || !strcmp(word, "atime"))
		o->atime = CFS_MOUNT_RELATIME;
	else if (!strcmp(word, "strictatime"))
		o->atime = CFS_MOUNT_STRICTATIME;
	else
		return false;
	return true;
}

static int parse_option(struct cfs_mount_opts *o, char *word, bool sloppy, char *err, size_t errlen)
{
	char *value = strchr(word, '=');
	unsigned index;

	if (!*word || !strncasecmp(word, "x-", 2))
		return 0;
	if (value)
		*value++ = 0;
	for (size_t i = 0; i < sizeof(opts) / sizeof(opts[0]); i++)
		if (!strcmp(word, opts[i].name))
			return set_opt(o, &opts[i], value, err, errlen);
	if (!parse_word(word, contexts, &index))
		return add_context(o, word, value, err, errlen);
	o->netdev |= !strcmp(word, "_netdev");
	if (parse_atime(o, word) || sloppy || !parse_word(word, ignored, &index))
		return 0;
	snprintf(err, errlen, "unknown option '%s' (see mount.claudefs(8))", word);
	return -EINVAL;
}

char *cfs_mount_next_option(char **at)
{
	char *word = *at, *end = word ? word + strcspn(word, "=,") : NULL;

	if (end && !strncmp(end, "=\"", 2) && strchr(end + 2, '"'))
		*at = strchr(end + 2, '"');
	strsep(at, ",");
	return word;
}

int cfs_mount_parse_options(struct cfs_mount_opts *o, const char *text, bool sloppy, char *err, size_t errlen)
{
	char *copy = strdup(text), *at = copy, *word;
	int rc = copy ? 0 : -ENOMEM;

	while (!rc && (word = cfs_mount_next_option(&at)))
		rc = parse_option(o, word, sloppy, err, errlen);
	free(copy);
	return rc;
}

static bool is_generic(const struct opt *opt)
{
	return opt->at >= offsetof(struct cfs_mount_opts, ro) && opt->at <= offsetof(struct cfs_mount_opts, remount);
}

static json_t *value_of(const struct cfs_mount_opts *o, const struct opt *opt)
{
	const void *field = (const char *)o + opt->at;

	switch (opt->kind) {
	case O_FLAG:
	case O_FLAG_OFF:
		return json_boolean(*(const bool *)field == (opt->kind == O_FLAG));
	case O_SIZE:
		return json_integer((json_int_t)*(const uint64_t *)field);
	case O_COUNT:
	case O_METRICS:
		return json_integer(*(const uint32_t *)field);
	case O_PATH:
	case O_NAME:
		return json_string(field);
	default:
		return json_string(words[opt->kind][*(const unsigned *)field]);
	}
}

json_t *cfs_mount_client_options(const struct cfs_mount_opts *o, bool given_only)
{
	json_t *all = json_object();

	for (size_t i = 0; i < CFS_ARRAY_SIZE(opts); i++)
		if (!is_generic(&opts[i]) && (!given_only || o->given >> i & 1))
			json_object_set_new(all, opts[i].name, value_of(o, &opts[i]));
	if (json_object_get(all, "metrics"))
		json_object_set_new(all, "metrics_address", json_string(o->metrics_address));
	return all;
}

const char *cfs_mount_durable_option(const struct cfs_mount_opts *o)
{
	return o->wsync ? "wsync" : o->sync ? "sync" : o->dirsync ? "dirsync" :
	       o->cache == CFS_CACHE_NONE ? "cache=none" : o->persist != CFS_TIER_WANT_OFF ? "persist" : NULL;
}

void cfs_mount_copy_given_flags(struct cfs_mount_opts *to, const struct cfs_mount_opts *from)
{
	for (size_t i = 0; i < CFS_ARRAY_SIZE(opts); i++)
		if (is_generic(&opts[i]) && from->given >> i & 1)
			memcpy((char *)to + opts[i].at, (const char *)from + opts[i].at, sizeof(bool));
}

/* one HOST[:PORT] with the port filled in */
static int parse_server(struct cfs_mount_opts *o, const char *text, char *err, size_t errlen)
{
	const char *port = NULL, *close = strchr(text, ']');
	bool ok = *text && !strchr(text, '/') && !strchr(text, ' ');

	if (*text == '[') {
		ok = ok && close && (!close[1] || close[1] == ':');
		port = ok && close[1] ? close + 2 : NULL;
	} else if (strchr(text, ':')) {
		port = strchr(text, ':') + 1;
		ok = ok && port - 1 > text && !strchr(port, ':');
	}
	if (ok && port)
		ok = *port && strspn(port, "0123456789") == strlen(port) && strlen(port) <= 5 && atoi(port) > 0 &&
		     atoi(port) < 65536;
	if (!ok || o->n_servers == CFS_MOUNT_SERVERS_MAX ||
	    cfs_addr_full(text, o->servers[o->n_servers], sizeof(o->servers[0]))) {
		snprintf(err, errlen, ok ? "too many servers, or a name that is too long: '%s'" :
			 "'%s' is not HOST or HOST:PORT", text);
		return -EINVAL;
	}
	o->n_servers++;
	return 0;
}

/* findmnt(8) appends a mount's root to its source. */
static void strip_hidden_root(char *source)
{
	char *suffix = strrchr(source, '[');

	if (suffix && !strcmp(suffix, "[/" CFS_ROOT_NODE_NAME "]"))
		*suffix = 0;
}

int cfs_mount_parse_source(struct cfs_mount_opts *o, const char *text, char *err, size_t errlen)
{
	char *copy = strdup(text), *at = copy, *word, *path;
	int rc = copy ? 0 : -ENOMEM;

	o->n_servers = 0;
	o->source = text;
	if (copy)
		strip_hidden_root(copy);
	path = copy ? strchr(copy, '/') : NULL;
	if (path && (path == copy || path[-1] != ':' || strlen(path) >= sizeof(o->subdir))) {
		snprintf(err, errlen, "'%s' is not SERVER[,SERVER...]:/[DIR]", text);
		rc = -EINVAL;
	} else if (path) {
		path[-1] = 0;
		strcpy(o->subdir, path[strspn(path, "/")] ? path : "");
	} else if (copy && *copy && copy[strlen(copy) - 1] == ':') {	/* as the mount table shows it (fuseblk.h) */
		copy[strlen(copy) - 1] = 0;
	}
	while (!rc && (word = strsep(&at, ",")))
		rc = parse_server(o, word, err, errlen);
	free(copy);
	return rc;
}

/* ---- the control socket ----------------------------------------------------------------------- */
/* absolute, without symlinks in what leads to it; the last component is not looked at */
static int canonical(const char *dir, char *out, size_t len)
{
	char copy[PATH_MAX], real[PATH_MAX], *slash, *last;
	size_t n = strlen(dir);

	if (!n || n >= sizeof(copy))
		return -ENAMETOOLONG;
	strcpy(copy, dir);
	while (n > 1 && copy[n - 1] == '/')
		copy[--n] = 0;
	slash = strrchr(copy, '/');
	last = slash ? slash + 1 : copy;
	if (!strcmp(last, ".") || !strcmp(last, "..") || !*last) {
		if (!realpath(copy, real))
			return -errno;
		return (size_t)snprintf(out, len, "%s", real) >= len ? -ENAMETOOLONG : 0;
	}
	if (slash == copy)
		strcpy(real, "/");
	else if (slash)
		*slash = 0;
	if (slash != copy && !realpath(slash ? copy : ".", real))
		return -errno;
	n = (size_t)snprintf(out, len, "%s%s%s", real, real[1] ? "/" : "", last);
	return n >= len ? -ENAMETOOLONG : 0;
}

int cfs_mount_control_path(const char *dir, char *path, size_t len)
{
	char full[PATH_MAX], name[ESCAPED_MAX + 8], base[CFS_RUN_DIR_MAX];
	size_t n = 0;
	int rc = canonical(dir, full, sizeof(full));

	if (rc)
		return rc;
	for (const char *p = full + 1; *p && n < ESCAPED_MAX; p++) {
		if (*p == '/')
			name[n++] = '-';
		else if (isalnum((unsigned char)*p) || *p == '.' || *p == '_')
			name[n++] = *p;
		else
			n += (size_t)snprintf(name + n, sizeof(name) - n, "\\x%02x", (unsigned char)*p);
	}
	name[n] = 0;
	if (n >= ESCAPED_MAX)
		snprintf(name, sizeof(name), "%016llx", (unsigned long long)cfs_hash64(full, strlen(full), 0));
	/* anybody may ask root's mounts */
	if ((size_t)snprintf(path, len, CFS_RUN_DIR_OF_ROOT "/%s.sock", name) < len && !access(path, F_OK))
		return 0;
	cfs_run_dir(base);
	if ((size_t)snprintf(path, len, "%s/%s.sock", base, name) >= len)
		return -ENAMETOOLONG;
	return 0;
}
