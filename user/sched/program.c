/* SPDX-License-Identifier: MIT */
/* program.c - see program_i.h. */
#include "sched/program_i.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/load_error.h"
#include "base/log.h"
#include "claudefs/sched_shared.h"
#include "sched/sysfs_i.h"

#define SCHED_EXT_DIR "/sys/kernel/sched_ext/"

uint64_t cfs_sched_hotplug_count(void)
{
	char line[32];

	cfs_sysfs_line(AT_FDCWD, SCHED_EXT_DIR "hotplug_seq", line, sizeof(line));
	return strtoull(line, NULL, 10);
}

int cfs_sched_check_machine(char *why, size_t size)
{
	char state[32], line[128];

	if (!CFS_HAVE_BPF) {
		snprintf(why, size, "built without BPF (clang or bpftool was missing)");
		return -EOPNOTSUPP;
	}
	if (!cfs_sysfs_line(AT_FDCWD, SCHED_EXT_DIR "state", state, sizeof(state))) {
		snprintf(why, size,
			 "this kernel has no sched_ext (Linux 6.12 with CONFIG_SCHED_CLASS_EXT)");
		return -EOPNOTSUPP;
	}
	if (strcmp(state, "disabled")) {
		cfs_sysfs_line(AT_FDCWD, SCHED_EXT_DIR "root/ops", line, sizeof(line));
		snprintf(why, size, "another sched_ext scheduler is loaded: %s%s",
			 line[0] ? line : state,
			 strcmp(line, "claudefs_meta") ? "" :
							 " (only one server can have sched = ext)");
		return -EBUSY;
	}
	if (cfs_sysfs_line(AT_FDCWD, "/sys/devices/system/cpu/isolated", line, sizeof(line))) {
		snprintf(why, size, "the kernel refuses sched_ext with isolcpus= (CPUs %s)", line);
		return -EOPNOTSUPP;
	}
	return 0;
}

#if CFS_HAVE_BPF
#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include "meta_sched.skel.h"

#define SCX_ECODE_ACT_RESTART (1ull << 48)

struct cfs_sched_program {
	struct bpf_object *object;
	struct bpf_link *link;
};

CFS_PRINTF(2, 0) static int log_libbpf(enum libbpf_print_level level, const char *fmt, va_list ap)
{
	char *text, *rest;

	if (level == LIBBPF_DEBUG || vasprintf(&text, fmt, ap) < 0)
		return 0;
	for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
		cfs_debug("%s", line);
	free(text);
	return 0;
}

static void explain_refusal(int error, char *why, size_t size)
{
	if (error == -EPERM && cfs_explain_privileges(why, size))
		snprintf(why, size, "loading it needs CAP_SYS_ADMIN, or CAP_BPF and CAP_PERFMON");
	else if (!cfs_explain_bpf(error, "6.12", why, size))
		snprintf(why, size,
			 "the kernel refuses it: %s (claudefsd --log-level debug shows why)",
			 strerror(-error));
}

int cfs_sched_program_load(char *why, size_t size, struct cfs_sched_program **ret_program)
{
	/* The name prefixes the map of the global variables. The skeleton would insist on its own. */
	const struct bpf_object_open_opts options = { .sz = sizeof(options),
						      .object_name = "cfs_scx" };
	struct cfs_sched_program *program;
	libbpf_print_fn_t old_print;
	size_t elf_size;
	const void *elf = meta_sched_bpf__elf_bytes(&elf_size);
	int rc = cfs_sched_check_machine(why, size);

	if (rc)
		return rc;
	program = calloc(1, sizeof(*program));
	if (!program) {
		snprintf(why, size, "out of memory");
		return -ENOMEM;
	}
	old_print = libbpf_set_print(log_libbpf);
	program->object = bpf_object__open_mem(elf, elf_size, &options);
	rc = program->object ? bpf_object__load(program->object) : -errno;
	libbpf_set_print(old_print);
	if (rc) {
		explain_refusal(rc, why, size);
		cfs_sched_program_destroy(program);
		return rc;
	}
	*ret_program = program;
	return 0;
}

int cfs_sched_program_mark(struct cfs_sched_program *program, int thread_pidfd)
{
	const uint32_t mark = 1;

	return bpf_map_update_elem(bpf_object__find_map_fd_by_name(program->object, "cfs_scx_meta"),
				   &thread_pidfd, &mark, BPF_ANY);
}

int cfs_sched_program_attach(struct cfs_sched_program *program, char *why, size_t size)
{
	const struct bpf_map *ops = bpf_object__find_map_by_name(program->object, "cfs_scx_ops");
	int rc;

	program->link = bpf_map__attach_struct_ops(ops);
	if (program->link) /* the kernel reports most failures only through ops.exit() */
		return cfs_sched_program_state(program, why, size) == CFS_SCHED_ENDED ? -EINVAL : 0;
	rc = -errno;
	if (!cfs_sched_check_machine(why, size))
		explain_refusal(rc, why, size);
	return rc;
}

enum cfs_sched_program_state cfs_sched_program_state(const struct cfs_sched_program *program,
						     char *why, size_t size)
{
	const int fd = bpf_object__find_map_fd_by_name(program->object, "cfs_scx_exit");
	const uint32_t key = 0;
	struct cfs_sched_exit info;

	/* The first copy may have been taken while the value was being written. */
	if (bpf_map_lookup_elem(fd, &key, &info) || !info.kind ||
	    bpf_map_lookup_elem(fd, &key, &info))
		return CFS_SCHED_RUNNING;
	snprintf(why, size, "the kernel ended it: %.*s", (int)sizeof(info.text), info.text);
	return info.code & SCX_ECODE_ACT_RESTART ? CFS_SCHED_INTERRUPTED : CFS_SCHED_ENDED;
}

void cfs_sched_program_destroy(struct cfs_sched_program *program)
{
	if (!program)
		return;
	bpf_link__destroy(program->link);
	bpf_object__close(program->object);
	free(program);
}

#else /* Loading always fails, so there is no program for the other functions. */

int cfs_sched_program_load(char *why, size_t size, struct cfs_sched_program **ret_program)
{
	(void)ret_program;
	return cfs_sched_check_machine(why, size);
}

int cfs_sched_program_mark(struct cfs_sched_program *program, int thread_pidfd)
{
	(void)program;
	(void)thread_pidfd;
	return -EOPNOTSUPP;
}

int cfs_sched_program_attach(struct cfs_sched_program *program, char *why, size_t size)
{
	(void)program;
	return cfs_sched_check_machine(why, size);
}

enum cfs_sched_program_state cfs_sched_program_state(const struct cfs_sched_program *program,
						     char *why, size_t size)
{
	(void)program;
	cfs_sched_check_machine(why, size);
	return CFS_SCHED_ENDED;
}

void cfs_sched_program_destroy(struct cfs_sched_program *program)
{
	(void)program;
}
#endif
