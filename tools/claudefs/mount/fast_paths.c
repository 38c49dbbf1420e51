// SPDX-License-Identifier: MIT
/* fast_paths.c - see fast_paths.h. */
#include "tools/claudefs/mount/fast_paths.h"

#include "base/base.h"
#include "base/version.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ENABLE_URING "/sys/module/fuse/parameters/enable_uring"
#define URING_COMMAND "echo Y | tee " ENABLE_URING
#define ANSWER_MS 30000

const char *cmd_fast_path_remedy(const char *why)
{
	static const struct {
		const char *reason, *step;
	} remedies[] = {
		{ "enable_uring=N", URING_COMMAND },
		{ "claudefs_gate is not loaded", "modprobe claudefs_gate" },
		{ "claudefs_fuse is not loaded", "modprobe claudefs_fuse" },
		{ "is not installed", "install claudefs-fuse-dkms and the kernel's headers" },
		{ "was built",
		  "dkms build --force claudefs-fuse/1." CFS_VERSION ", then dkms install --force" },
		{ "enrolled key", "enroll DKMS's key with mokutil --import" },
		{ "CAP_SYS_ADMIN", "become root" },
		{ "needs 6.14", "boot Linux 6.14 or later" },
	};

	for (size_t i = 0; i < CFS_ARRAY_SIZE(remedies); i++)
		if (strstr(why, remedies[i].reason))
			return remedies[i].step;
	return NULL;
}

void cmd_print_fast_paths(json_t *tiers)
{
	static const char *const names[] = { "uring", "passthrough", "bpf" };
	const char *step = NULL, *gain = NULL;
	unsigned n_on = 0;

	fputs("fast      ", stdout);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(names); i++) {
		const char *state = "", *why = "";

		json_unpack(json_object_get(tiers, names[i]), "{s?s, s?s}", "state", &state, "why",
			    &why);
		if (!strcmp(state, "on"))
			printf("%s%s", n_on++ ? ", " : "", names[i]);
		if (!step) {
			step = cmd_fast_path_remedy(why);
			gain = strcmp(state, "on") ? names[i] : "more passthrough";
		}
	}
	if (!n_on)
		fputs("none", stdout);
	if (step)
		printf("; for %s: %s, and mount again", gain, step);
	else if (n_on < CFS_ARRAY_SIZE(names))
		fputs("; the next lines say why others are off", stdout);
	putchar('\n');
}

static bool uring_is_off(void)
{
	const int device = open("/dev/fuse", O_RDWR | O_CLOEXEC); /* which loads the module */
	FILE *file = fopen(ENABLE_URING, "re");
	const bool off = file && fgetc(file) == 'N';

	if (file)
		fclose(file);
	if (device >= 0)
		close(device);
	return off && !access(ENABLE_URING, W_OK);
}

static void write_line(const char *path, const char *line)
{
	FILE *file = fopen(path, "we");

	if (file)
		fprintf(file, "%s\n", line);
	if (file && !fclose(file))
		printf("Wrote %s.\n", path);
	else
		fprintf(stderr, "claudefs: cannot write %s: %s\n", path, strerror(errno));
}

void cmd_offer_uring(void)
{
	struct pollfd input = { .fd = STDIN_FILENO, .events = POLLIN };
	char answer[8] = "";

	if (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO) || !uring_is_off())
		return;
	fputs("Enable FUSE over io_uring on this machine, now and at each boot? [y/N] ", stdout);
	fflush(stdout);
	if (poll(&input, 1, ANSWER_MS) <= 0 || !fgets(answer, sizeof(answer), stdin))
		putchar('\n');
	if (*answer != 'y' && *answer != 'Y')
		return;
	write_line(ENABLE_URING, "Y");
	/* The first serves a module that is loaded later, and the second a kernel that has FUSE by then. */
	write_line("/etc/modprobe.d/claudefs-uring.conf", "options fuse enable_uring=1");
	write_line("/etc/tmpfiles.d/claudefs-uring.conf", "w " ENABLE_URING " - - - - Y");
}

void cmd_suggest_uring(void)
{
	if (uring_is_off())
		puts("To let later mounts use FUSE over io_uring: " URING_COMMAND);
}
