/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * Proves of claudefsd's configuration: the documented keys are read, what is wrong is refused in
 * one line that names file and line, options win over the file, and an address that nobody can
 * connect to is not told to clients.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "dev/nvme.h"
#include "server/config/config.h"

static char path[64];
static char err[512];

static int read_text(struct cfs_config *c, const char *text)
{
	int fd;

	strcpy(path, "/tmp/claudefs-config.XXXXXX");
	fd = mkstemp(path);
	assert_true(fd >= 0);
	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	close(fd);
	assert_int_equal(cfs_config_init(c), 0);
	err[0] = 0;
	int rc = cfs_config_read(c, path, err, sizeof(err));
	unlink(path);
	return rc;
}

static void all_keys(void **state)
{
	struct cfs_config c;

	(void)state;
	assert_int_equal(
		read_text(
			&c,
			"; comment\n[server]\nlisten = 10.0.0.1:9511\nadvertise = [fd00::1]:9511\n"
			"state_dir = /s/d\npid_file=/p\nlog_file = /l\nlog_level = debug\nlease_ms = 2000\nscrub_hours = 0\n"
			"checkpoint_bytes = 64M\ncompact = off\nbalance = off\n\n[target.0]\npath = /dev/a\n[target.3]\npath = /dev/b\n"),
		0);
	assert_string_equal(c.listen, "10.0.0.1:9511");
	assert_string_equal(c.state_dir, "/s/d");
	assert_string_equal(c.pid_file, "/p");
	assert_string_equal(c.log_file, "/l");
	assert_int_equal(c.log_level, CFS_LOG_DEBUG);
	assert_int_equal(c.lease_ms, 2000);
	assert_int_equal(c.scrub_hours, 0);
	assert_int_equal(c.checkpoint_bytes, 64 << 20);
	assert_true(c.no_compact);
	assert_true(c.no_balance);
	assert_int_equal(c.n_targets, 2);
	assert_string_equal(c.targets[0], "/dev/a");
	assert_string_equal(c.targets[3], "/dev/b");
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), 0);
	assert_string_equal(c.advertise, "[fd00::1]:9511");
	cfs_config_free(&c);
}

static void defaults(void **state)
{
	struct cfs_config c;

	(void)state;
	assert_int_equal(read_text(&c, "[target.0]\npath = /dev/a\n"), 0);
	assert_string_equal(c.listen, "127.0.0.1:9510");
	assert_int_equal(c.lease_ms, 10000);
	assert_int_equal(c.scrub_hours, 168);
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), 0);
	assert_null(strstr(c.advertise, "0.0.0.0"));	/* nobody connects to that */
	assert_non_null(strstr(c.advertise, ":9510"));
	cfs_config_free(&c);
	assert_int_equal(read_text(&c, "[server]\nlisten = 127.0.0.1:1\n"), 0);
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), -EINVAL);
	assert_non_null(strstr(err, "no target"));
	cfs_config_free(&c);
}

static void members(void **state)
{
	static const struct {
		const char *text, *say;		/* NULL: it is right */
	} of[] = {
		{ "members = 0@a:1, 4@b:1,5@c:1\n", NULL },
		{ "members = 0@a:1 4@b:1 5@c:1\ncopies = 1\n", NULL },
		{ "members = 0@a:1 4@b:1\n", "3, 5 or 7" },
		{ "members = 0@a:1 4@b:1 5@c:1 6@d:1\n", "3, 5 or 7" },
		{ "members = 0@a:1 4@b:1 5@c:1\ncopies = 4\n", "at most 3" },
		{ "members = 0@a:2 4@b:1 5@c:1\n", "none of them is this server" },
		{ "copies = 2\n", "claudefs member copies 2" },
		{ "join = b:1\ncopies = 2\n", "leave them out" },
	};
	char text[256];

	(void)state;
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(of); i++) {
		struct cfs_config c;
		int rc;

		snprintf(text, sizeof(text), "[server]\nlisten = a:1\n[target.0]\npath = /a\n[cluster]\n%s", of[i].text);
		assert_int_equal(read_text(&c, text), 0);
		rc = cfs_config_check(&c, err, sizeof(err));
		assert_int_equal(rc, of[i].say ? -EINVAL : 0);
		if (of[i].say)
			assert_non_null(strstr(err, of[i].say));
		else
			assert_true(c.n_members == 3 && c.members[1].id == 5 && c.copies == (i ? 1 : 2));
		cfs_config_free(&c);
	}
}

static void joins(void **state)
{
	struct cfs_config c;

	(void)state;
	assert_int_equal(read_text(&c, "[server]\nlisten = a:1\n[target.0]\npath = /a\n[cluster]\njoin = b:1, c:2\n"), 0);
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), 0);
	assert_int_equal(c.n_join, 2);
	assert_string_equal(c.join[1], "c:2");
	assert_int_equal(c.n_members, 0);
	cfs_config_free(&c);
}

static void path_forms(void **state)
{
	static const char *const forms[][2] = {
		{ "state_dir = /x # it's fast", "/x" },
		{ "state_dir = /x\t; fast\r\n", "/x" },
		{ "state_dir\xc2\xa0= /x", "/x" },
		{ "state_dir =\xc2\xa0/x\xc2\xa0", "/x" },
		{ "\xc2\xa0state_dir = /x\xc2\xa0# fast", "/x" },
		{ "state_dir =\xc2\xa0'/x\xc2\xa0y'\xc2\xa0# fast", "/x\xc2\xa0y" },
		{ "state_dir = /voil\xc3\xa0", "/voil\xc3\xa0" },
		{ "state_dir = /x#1;2", "/x#1;2" },
		{ "state_dir = /bob's \"x\" y", "/bob's \"x\" y" },
		{ "state_dir = \"/x # y ; z \" # fast", "/x # y ; z " },
		{ "state_dir='/x\\'", "/x\\" },
		{ "  lease_ms = 2000\n    STATE_DIR: /X\n  [target.0]\n  path = /a", "/X" },
		{ "state_dir = /x/\\\n    y\n", "/x/y" },
		{ "state_dir =\n    /x\n", "/x" },
	};
	struct cfs_config c;
	char text[4096];

	(void)state;
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(forms); i++) {
		snprintf(text, sizeof(text), "\xef\xbb\xbf [ Server ] # here\n# %0300d\n%s", 0, forms[i][0]);
		if (read_text(&c, text))
			fail_msg("%s", err);
		assert_string_equal(c.state_dir, forms[i][1]);
		cfs_config_free(&c);
	}
	snprintf(text, sizeof(text), "[server]\nstate_dir = /%03000d\ncheckpoint_bytes = 1.5 GiB\ncompact = OFF\nsched = Off\n", 0);
	assert_int_equal(read_text(&c, text), 0);
	assert_int_equal(strlen(c.state_dir), 3001);
	assert_int_equal(c.checkpoint_bytes, 1536u << 20);
	assert_true(c.no_compact);
	cfs_config_free(&c);
}

static void list_forms(void **state)
{
	static const char *const forms[] = {
		"a:1 \\\n  b:2 \\\n[fd00::1]:3",
		"a:1, # first\n  b:2,\n  # x:9\n\n  [fd00::1]:3",
		"a:1\xc2\xa0 b:2\n\xc2\xa0[fd00::1]:3",
		"\n\ta:1\n\tb:2\n\t[fd00::1]:3",
		"\"a:1\", 'b:2', \"[fd00::1]:3\"",
		"\"a:1 b:2\n  [fd00::1]:3\"",
	};
	struct cfs_config c;
	char text[256];

	(void)state;
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(forms); i++) {
		snprintf(text, sizeof(text), "[cluster]\njoin = %s\n  copies = 2\n", forms[i]);
		if (read_text(&c, text))
			fail_msg("%s", err);
		assert_int_equal(c.n_join, 3);
		assert_string_equal(c.join[0], "a:1");
		assert_string_equal(c.join[1], "b:2");
		assert_string_equal(c.join[2], "[fd00::1]:3");
		assert_int_equal(c.copies, 2);
		cfs_config_free(&c);
	}
}

static void refused(void **state)
{
	static const struct {
		const char *text, *say;
		int line;
	} bad[] = {
		{ "[server]\nlisten = 1.2.3.4\n", "host:port", 2 },
		{ "[server]\nstate_dir = \xe2\x80\x9c/x\xe2\x80\x9d\n", "typographic quotes", 2 },
		{ "[server]\nlisten = 1.2.3.4:70000\n", "port", 2 },
		{ "[server]\nlisten = fd00::1:9510\n", "[v6]:port", 2 },
		{ "[server]\n\nlisten = a:9 b\n", "port", 3 },
		{ "[server]\nfoo = 1\n", "unknown key", 2 },
		{ "[sever]\nlisten = a:1\n", "unknown section", 2 },
		{ "[target.x]\npath = /a\n", "unknown section", 2 },
		{ "[target.64]\npath = /a\n", "unknown section", 2 },
		{ "[target.0]\nsize = 4\n", "unknown key", 2 },
		{ "[target.0]\npath =\n", "a path is needed", 2 },
		{ "[target.0]\npath = nvme:eui.1\npoll = on\n", "off, iopoll, sqpoll or both", 3 },
		{ "[target.0]\npoll = off\npoll = off\n", "twice", 3 },
		{ "listen = a:1\n", "section", 1 },
		{ "[server]\nlease_ms = 5\n", "from 1000", 2 },
		{ "[server]\nlease_ms = 10s\n", "number", 2 },
		{ "[server]\nlease_ms = -1\n", "number", 2 },
		{ "[server]\ncheckpoint_bytes = 1T\n", "from", 2 },
		{ "[server]\ncheckpoint_bytes = 1,5G\n", "a size", 2 },
		{ "[server]\nlease_ms = 2K\n", "number", 2 },
		{ "[server]\nstate_dir = \"/x\nlisten = a:1\n", "closing quote", 2 },
		{ "[server]\nstate_dir = \"/x\"y\n", "closing quote", 2 },
		{ "[server]\nstate_dir = /x \\\nlisten = a:1\n", "backslash", 2 },
		{ "[server]\nstate_dir = /x\n  compact off\n", "indented", 2 },
		{ "[server]\nstate_dir = '/x' y\n", "one value", 2 },
		{ "[server]\nstate_dir = # none\n", "a path is needed", 2 },
		{ "[server]\nlisten = a:1\nLISTEN = b:1\n", "twice", 3 },
		{ "[server]\nnonsense\nfoo = 1\n", "neither", 2 },
		{ "[target.0]\npath = /a\n[target.00]\npath = /b\n", "twice", 4 },
		{ "[cluster]\r\njoin = a:1\r\n\r\n  b:1\r\nfoo = 1\r\n", "unknown key", 5 },
		{ "[server]\ncompact = no\n", "on or off", 2 },
		{ "[server]\ncheckpoint_bytes = 1K\n", "from", 2 },
		{ "[server]\ncheckpoint_bytes = 99999999999G\n", "from", 2 },
		{ "[server]\nlog_level = loud\n", "debug", 2 },
		{ "[server]\nlisten = a:1\nlisten = b:1\n", "twice", 3 },
		{ "[server]\nlisten = a:1\nnonsense\n", "neither", 3 },
		{ "[server\nlisten = a:1\n", "", 1 },
		{ "[cluster]\nmembers = a:1 b:1 c:1\n", "TARGET@HOST:PORT", 2 },
		{ "[cluster]\nmembers = 0@a:1 1@b:1 1@c:1\n", "twice", 2 },
		{ "[cluster]\nmembers = 0@a:1 1@b:1 2@a:1\n", "twice", 2 },
		{ "[cluster]\nmembers = 0@a:1 1@b:1 2@c\n", "host:port", 2 },
		{ "[cluster]\nmembers = 0@a:1 1@a:2 2@a:3 3@a:4 4@a:5 5@a:6 6@a:7 7@a:8\n", "7 members", 2 },
		{ "[cluster]\ncopies = 0\n", "from 1 to 7", 2 },
		{ "[server]\nrole = both\n", "metadata or storage", 2 },
		{ "[server]\nrack = a b\n", "letters, digits", 2 },
		{ "[server]\ndata_threads = 65\n", "from 0 to 64", 2 },
		{ "[server]\nbackground_rate = 1K\n", "must be from", 2 },
		{ "[cluster]\ndown_out_seconds = 10m\n", "a number is needed", 2 },
		{ "[cluster]\nerasure = 4+2\n", "on or off", 2 },
	};
	struct cfs_config c;

	(void)state;
	for (unsigned i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		char where[96];

		assert_int_equal(read_text(&c, bad[i].text), -EINVAL);
		snprintf(where, sizeof(where), "%s:%d: ", path, bad[i].line);
		if (strncmp(err, where, strlen(where)) || !strstr(err, bad[i].say) ||
		    strchr(err, '\n'))
			fail_msg("%s -> %s", bad[i].text, err);
		cfs_config_free(&c);
	}
	assert_int_equal(cfs_config_init(&c), 0);
	assert_int_equal(cfs_config_read(&c, "/does/not/exist", err, sizeof(err)), -ENOENT);
	assert_non_null(strstr(err, "/does/not/exist"));
	cfs_config_free(&c);
}

/* only NVMe namespaces can be polled, and a target given as an option has nothing of the file's */
static void polling(void **state)
{
	struct cfs_config c;
	const char *why;

	(void)state;
	assert_int_equal(read_text(&c, "[target.2]\npoll = both\npath = nvme:eui.1\n[target.3]\npath = nvme:eui.2\n"), 0);
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), 0);
	assert_int_equal(c.poll[2], CFS_NVME_IOPOLL | CFS_NVME_SQPOLL);
	assert_int_equal(c.poll[3], 0);
	assert_int_equal(cfs_config_set(&c, "target", "/x", &why), 0);
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), 0);
	assert_int_equal(c.poll[2], 0);
	cfs_config_free(&c);
	assert_int_equal(read_text(&c, "[target.0]\npath = /dev/sda\npoll = iopoll\n"), 0);
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), -EINVAL);
	assert_non_null(strstr(err, "[target.0] poll = iopoll: /dev/sda is not an NVMe namespace"));
	cfs_config_free(&c);
	assert_int_equal(read_text(&c, "[target.0]\npath = /dev/sda\n[target.1]\npoll = sqpoll\n"), 0);
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), -EINVAL);
	assert_non_null(strstr(err, "[target.1] poll = sqpoll: the section has no path"));
	cfs_config_free(&c);
}

static void options_win(void **state)
{
	struct cfs_config c;
	const char *why;

	(void)state;
	assert_int_equal(
		read_text(
			&c,
			"[server]\nlisten = a:1\n[target.0]\npath = /dev/a\n[target.1]\npath = /dev/b\n"),
		0);
	assert_int_equal(cfs_config_set(&c, "listen", "b:2", &why), 0);
	assert_int_equal(cfs_config_set(&c, "target", "/x", &why), 0);
	assert_int_equal(cfs_config_set(&c, "target", "/y", &why), 0);
	assert_int_equal(cfs_config_set(&c, "listen", "b", &why), -EINVAL);
	assert_non_null(why);
	assert_string_equal(c.listen, "b:2");
	assert_int_equal(c.n_targets, 2);
	assert_string_equal(c.targets[0], "/x");
	assert_string_equal(c.targets[1], "/y");
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), 0);
	assert_string_equal(c.advertise, "b:2");
	for (unsigned i = 2; i < CFS_NODE_TARGETS_MAX; i++)
		assert_int_equal(cfs_config_set(&c, "target", "/z", &why), 0);
	assert_int_equal(cfs_config_set(&c, "target", "/z", &why), -EINVAL);
	cfs_config_free(&c);
	assert_int_equal(cfs_config_init(&c), 0);
	assert_int_equal(cfs_config_set(&c, "target", "/x", &why), 0);
	assert_int_equal(cfs_config_set(&c, "advertise", "0.0.0.0:9510", &why), 0);
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), -EINVAL);
	cfs_config_free(&c);
}

static void network_keys(void **state)
{
	static const char *const bad[][2] = {
		{ "transport = udp", "auto, tcp or rdma" },
		{ "ktls = maybe", "on or off" },
		{ "zerocopy =", "on or off" },
		{ "mptcp = 2", "on or off" },
		{ "busy_poll_us = 1001", "from 0 to 1000" },
		{ "rdma_traffic_class = 256", "from 0 to 255" },
		{ "busy_poll_us = -1", "a number" },
		{ "tls_migration = on", "off, accept or connect" },
	};
	struct cfs_config c;
	const char *why;
	char text[64];

	(void)state;
	assert_int_equal(read_text(&c, "[server]\ntransport = RDMA\nktls = off\nzerocopy = off\nmptcp = on\n"
				       "busy_poll_us = 1000\ntls_migration = connect\n[target.0]\npath = /a\n"), 0);
	assert_int_equal(c.link.transport, CFS_TRANSPORT_RDMA);
	assert_true(c.link.no_ktls && c.link.no_zero_copy && c.link.mptcp);
	assert_int_equal(c.link.busy_poll_us, 1000);
	assert_int_equal(c.link.migration, CFS_TLS_MIGRATION_CONNECT);
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), -EINVAL);
	assert_non_null(strstr(err, "tls_migration = connect needs tls"));
	assert_int_equal(cfs_config_set(&c, "tls", "/t", &why), 0);
	assert_int_equal(cfs_config_check(&c, err, sizeof(err)), 0);
	cfs_config_free(&c);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		snprintf(text, sizeof(text), "[server]\n%s\n", bad[i][0]);
		assert_int_equal(read_text(&c, text), -EINVAL);
		assert_non_null(strstr(err, bad[i][1]));
		cfs_config_free(&c);
	}
}

static void exposure(void **state)
{
	static const struct {
		const char *listen;
		bool exposed;
	} cases[] = {
		{ "127.0.0.1:1", false }, { "127.9.0.1:1", false }, { "[::1]:1", false }, { "localhost:1", false },
		{ "[::ffff:127.0.0.1]:1", false }, { "0.0.0.0:1", true }, { "*:1", true }, { "[::]:1", true },
		{ "192.0.2.1:1", true }, { "127.example:1", true },
	};
	struct cfs_config c;
	const char *why;

	(void)state;
	assert_int_equal(cfs_config_init(&c), 0);
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		assert_int_equal(cfs_config_set(&c, "listen", cases[i].listen, &why), 0);
		assert_int_equal(cfs_config_is_exposed(&c), cases[i].exposed);
	}
	assert_int_equal(cfs_config_set(&c, "tls", "/t", &why), 0);
	assert_false(cfs_config_is_exposed(&c));
	cfs_config_free(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_keys), cmocka_unit_test(defaults), cmocka_unit_test(members), cmocka_unit_test(joins),
		cmocka_unit_test(path_forms), cmocka_unit_test(list_forms), cmocka_unit_test(refused),
		cmocka_unit_test(polling), cmocka_unit_test(options_win), cmocka_unit_test(network_keys),
		cmocka_unit_test(exposure),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
