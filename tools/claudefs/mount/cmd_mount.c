/* SPDX-License-Identifier: MIT */
/*
 * cmd_mount.c - `claudefs mount SERVER DIR`, and the same program as mount.claudefs, which mount(8)
 * calls with SOURCE DIR [-sfnv] [-N ns] [-t type] [-o options]. Exit codes are mount(8)'s.
 */
#include "tools/claudefs/access.h"
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/options.h"
#include "remount.h"

#include "client/mount/fuseblk.h"
#include "client/mount/holder.h"
#include "client/mount/kernel_mount.h"
#include "client/mount/mount.h"
#include "client/mount/mount_rights.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#define OPTIONS_MAX 16
#define MOUNT_OK 0
#define MOUNT_USAGE 1
#define MOUNT_SYSERR 2
#define MOUNT_FAIL 32

static const char usage[] =
	"Usage: claudefs mount [-f] [-s] [-o OPTION[,OPTION]...]\n"
	"           SERVER[:PORT][,SERVER...][:/[SUBDIR]] DIR\n"
	"Mounts the file system that SERVER serves at DIR; unmount with umount(8).\n"
	"  -f          stay in the foreground\n"
	"  -o OPTIONS  ro, remount, allow_other, own_root, cachedir=DIR, cachesize=SIZE,\n"
	"              dirtysize=SIZE, cache_entries=N, hard, softerr, timeo=SECONDS,\n"
	"              cache=strict|cto|none, nowsync, persist, tls=DIR,\n"
	"              metrics=[ADDRESS:]PORT: see mount.claudefs(8)\n"
	"  -s          ignore options that are not known\n";

struct request {
	const char *source, *dir, *namespace;
	const char *options[OPTIONS_MAX + 1]; /* The last one is for the default credentials. */
	unsigned n_options;
	bool sloppy, fake;
};

static bool add_options(const char *text, void *arg)
{
	struct request *r = arg;

	if (r->n_options == OPTIONS_MAX + (cfs_mount_goes_on() ? 1u : 0u)) {
		cmd_fail(MOUNT_USAGE, "mount", "more than %d -o options", OPTIONS_MAX);
		return false;
	}
	r->options[r->n_options++] = text;
	return true;
}

static void parse(int argc, char **argv, bool helper, struct request *r, struct cfs_mount_opts *o)
{
	const char *type;
	const struct cmd_option options[] = {
		{ .letter = 'o', .parse = add_options, .arg = r },
		{ .letter = 's', .flag = &r->sloppy },
		{ .letter = 'f', .flag = helper ? &r->fake : &o->foreground },
		/* The table ends here unless mount(8) is the caller. */
		{ .letter = helper ? 'r' : 0, .flag = &o->ro },
		{ .letter = 'N', .text = &r->namespace },
		{ .letter = 't', .text = &type },
		{ .letter = 'n' },
		{ .letter = 'v' },
		{ .letter = 'w' },
		{ 0 },
	};
	const struct cmd_syntax syntax = { "mount", usage, options,
					   .operands_min = 2, .operands_max = 2,
					   .usage_status = MOUNT_USAGE };
	const struct cmd_line line = cmd_parse(argc, argv, &syntax);

	r->source = line.operands[0];
	r->dir = line.operands[1];
}

static bool share_a_server(const struct cfs_mount_opts *a, const struct cfs_mount_opts *b)
{
	for (unsigned i = 0; i < a->n_servers; i++)
		for (unsigned k = 0; k < b->n_servers; k++)
			if (!strcmp(a->servers[i], b->servers[k]))
				return true;
	return false;
}

/* A source can be written with or without ports, and with any of the servers in any order. */
static bool has_source(const struct cfs_mount_opts *o, const struct cfs_mount_entry *entry)
{
	struct cfs_mount_opts existing;
	char shown[PATH_MAX];

	cfs_fuseblk_source(o->source, shown);
	if (!strcmp(entry->source, entry->fuseblk ? shown : o->source))
		return true;
	cfs_mount_opts_init(&existing);
	return !cfs_mount_parse_source(&existing, entry->source, NULL, 0) &&
	       !strcmp(existing.subdir, o->subdir) && share_a_server(&existing, o);
}

static bool is_there(const struct cfs_mount_opts *o, struct cfs_mount_entry *ret_entry)
{
	struct statfs fs;

	if (cfs_mount_goes_on() || cfs_mount_find(o->mountpoint, ret_entry) ||
	    !has_source(o, ret_entry))
		return false;
	/* The kernel may answer stat(2) from its cache after the client has died. */
	return !statfs(o->mountpoint, &fs) || errno != ENOTCONN;
}

/* A repeated mount succeeds without a second client, unless the first cannot stand in for it. */
static int keep_existing(const struct cfs_mount_opts *o, const struct cfs_mount_entry *entry,
			 bool helper)
{
	/* `mount -a` does not recognize a subdirectory, a hidden root or an abbreviated source. */
	const bool maybe_mount_all = helper && (o->subdir[0] || entry->root_hidden || strlen(o->source) > NAME_MAX);

	if (!cmd_mount_has_options(o, entry))
		return cmd_fail(maybe_mount_all ? MOUNT_OK : MOUNT_FAIL, "mount",
				"%s is already mounted with other options: unmount it first",
				o->mountpoint);
	if (maybe_mount_all)
		return MOUNT_OK;
	return cmd_fail(o->foreground ? MOUNT_FAIL : MOUNT_OK, "mount", "%s is already mounted",
			o->mountpoint);
}

/* how this program is called to go on with a mount that outlives it: all that was said, with the mount point spelled out. To be freed */
static const char **restart_args(const struct cfs_mount_opts *o, const char *const *options, unsigned n_options, bool sloppy,
				 const char *source)
{
	const char **v = calloc(2 * n_options + 10, sizeof(*v));
	unsigned n = 0;

	if (!v)
		return NULL;
	v[n++] = "claudefs";
	v[n++] = "mount";
	if (o->foreground)
		v[n++] = "-f";
	if (sloppy)
		v[n++] = "-s";
	for (unsigned i = 0; i < n_options; i++) {
		v[n++] = "-o";
		v[n++] = options[i];
	}
	if (o->ro) {
		v[n++] = "-o";
		v[n++] = "ro";
	}
	v[n++] = source;
	v[n++] = o->mountpoint;
	return v;
}

/* shared by both ways of calling: positional arguments may stand before or after the options */
static int run(int argc, char **argv, bool helper)
{
	struct cfs_mount_opts *o = calloc(1, sizeof(*o));
	struct request r = { 0 };
	char err[256] = "", dir[PATH_MAX], tls_option[PATH_MAX + sizeof("tls=")];
	const char *tls, **again = NULL;
	struct cfs_mount_entry entry;
	struct stat st;
	int rc;

	if (!o)
		return cmd_fail(MOUNT_SYSERR, "mount", "out of memory");
	cfs_mount_opts_init(o);
	parse(argc, argv, helper, &r, o);
	if (r.namespace && !cmd_enter_namespace("mount", r.namespace)) {
		rc = MOUNT_SYSERR;
		goto out;
	}
	for (unsigned i = 0; i < r.n_options; i++) {
		if (cfs_mount_parse_options(o, r.options[i], r.sloppy, err, sizeof(err))) {
			rc = cmd_fail(MOUNT_USAGE, "mount", "%s", err);
			goto out;
		}
	}
	if (o->remount) {	/* without stat(2), which would wait for a server */
		if (!realpath(r.dir, o->mountpoint))
			rc = cmd_fail(MOUNT_FAIL, "mount", "%s: %s", r.dir, strerror(errno));
		else
			rc = r.fake || cmd_remount("mount", o, !helper) ? MOUNT_OK : MOUNT_FAIL;
		goto out;
	}
	if (cfs_mount_parse_source(o, r.source, err, sizeof(err))) {
		rc = cmd_fail(MOUNT_USAGE, "mount", "%s", err);
		goto out;
	}
	/* A holder passes them to its daemons, but a service manager repeats the first command. */
	tls = o->tls[0] || getenv(CFS_HOLDER_ENV) ? NULL : cfs_hold_credentials() ?: cmd_mount_credentials(r.source);
	if (tls) {
		snprintf(o->tls, sizeof(o->tls), "%s", tls);
		snprintf(tls_option, sizeof(tls_option), "tls=%s", tls);
		r.options[r.n_options++] = tls_option;	/* for its successor */
	}
	if (cfs_mount_fit_rights(o, err, sizeof(err))) {
		rc = cmd_fail(MOUNT_FAIL, "mount", "%s", err);
		goto out;
	}
	if (cfs_mount_goes_on()) {	/* looking there would wait for us */
		snprintf(dir, sizeof(dir), "%s", r.dir);
	} else if (!realpath(r.dir, dir) || stat(dir, &st)) {
		rc = cmd_fail(MOUNT_FAIL, "mount", "%s: %s%s", r.dir, strerror(errno),
			      errno == ENOTCONN ? ": its client has died; run umount -l" : "");
		goto out;
	} else if (!S_ISDIR(st.st_mode)) {
		rc = cmd_fail(MOUNT_FAIL, "mount", "%s: is not a directory", dir);
		goto out;
	}
	snprintf(o->mountpoint, sizeof(o->mountpoint), "%s", dir);
	if (is_there(o, &entry)) {
		rc = keep_existing(o, &entry, helper);
		goto out;
	}
	again = restart_args(o, r.options, r.n_options, r.sloppy, r.source);
	if (!again) {
		rc = cmd_fail(MOUNT_SYSERR, "mount", "out of memory");
		goto out;
	}
	o->restart_argv = again;
	rc = r.fake || !cfs_mount_main(o) ? MOUNT_OK : MOUNT_FAIL;
out:
	free(again);
	free(o);
	return rc;
}

int cmd_mount(int argc, char **argv)
{
	return run(argc, argv, false);
}

int cmd_mount_helper(int argc, char **argv)
{
	return run(argc, argv, true);
}
