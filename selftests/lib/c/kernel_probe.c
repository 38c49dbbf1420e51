// SPDX-License-Identifier: MIT
/* kernel_probe.c - see kernel_probe.h */
#include "kernel_probe.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <fcntl.h>
#include <liburing.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/mount.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <uapi/fuse_new.h>
#include <unistd.h>

#include "base/compat.h"

/* These have no flag in INIT. A wrong guess fails or skips a test, and never passes one. */
enum { MINOR_STATX = 39, MINOR_EPOCH = 44, MINOR_SYNCFS = 45 };
enum { BIT_HAS_EXPIRE_ONLY = 35, BIT_DIRECT_IO_ALLOW_MMAP = 36 };

/* A FUSE connection whose superblock is mounted nowhere, and what the kernel offered in INIT. */
struct connection {
	int device, context;
	uint32_t minor;
	uint64_t flags, unique;
};

static bool close_if_open(int fd)
{
	if (fd < 0)
		return false;
	close(fd);
	return true;
}

static bool set_option(const struct connection *c, const char *key, const char *value)
{
	return !syscall(SYS_fsconfig, c->context, FSCONFIG_SET_STRING, key, value, 0);
}

/* minor and flags stay 0 where FUSE cannot be mounted */
static struct connection connection_open(void)
{
	struct connection c = {
		.device = open("/dev/fuse", O_RDWR | O_CLOEXEC | O_NONBLOCK),
		.context = (int)syscall(SYS_fsopen, "fuse", FSOPEN_CLOEXEC),
	};
	struct {
		struct fuse_in_header header;
		struct fuse_init_in init;
		char space[FUSE_MIN_READ_BUFFER];
	} request = { 0 };
	char fd[16];

	snprintf(fd, sizeof(fd), "%d", c.device);
	if (!set_option(&c, "fd", fd) || !set_option(&c, "rootmode", "40000") ||
	    !set_option(&c, "user_id", "0") || !set_option(&c, "group_id", "0") ||
	    syscall(SYS_fsconfig, c.context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) ||
	    read(c.device, &request, sizeof(request)) < 0)
		return c;
	c.minor = request.init.minor;
	c.flags = (uint64_t)request.init.flags2 << 32 | request.init.flags;
	c.unique = request.header.unique;
	return c;
}

static bool accepts_backing_file(const struct connection *c)
{
	/* max_stack_depth follows flags2, and is newer than Debian 12's linux/fuse.h */
	enum { STACK_DEPTH_WORD = offsetof(struct fuse_init_out, flags2) / sizeof(uint32_t) + 1 };
	struct {
		struct fuse_out_header header;
		union {
			struct fuse_init_out init;
			uint32_t words[STACK_DEPTH_WORD + 1];
		};
	} reply = {
		.header = { .len = sizeof(reply), .unique = c->unique },
		.init = { .major = FUSE_KERNEL_VERSION,
			  .minor = c->minor,
			  .flags = FUSE_INIT_EXT,
			  .flags2 = FUSE_PASSTHROUGH >> 32 },
	};
	struct fuse_backing_map map = { .fd = open(".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600) };
	bool accepted;

	reply.words[STACK_DEPTH_WORD] = 1;
	accepted = write(c->device, &reply, sizeof(reply)) > 0 &&
		   ioctl(c->device, FUSE_DEV_IOC_BACKING_OPEN, &map) > 0;
	close_if_open(map.fd);
	return accepted;
}

static bool fuse_offers(uint32_t minor, uint64_t flags)
{
	const struct connection c = connection_open();
	bool offered = c.minor >= minor && (c.flags & flags) == flags;

	if (offered && (flags & FUSE_PASSTHROUGH))
		offered = accepts_backing_file(&c);
	close_if_open(c.device);
	close_if_open(c.context);
	return offered;
}

/* Loads "return 0" as a tracing program for @target. */
static bool loads_program(const char *target, enum bpf_attach_type type)
{
	const struct bpf_insn program[] = { { .code = BPF_ALU64 | BPF_MOV | BPF_K },
					    { .code = BPF_JMP | BPF_EXIT } };
	const libbpf_print_fn_t print = libbpf_set_print(NULL);
	const int id = libbpf_find_vmlinux_btf_id(target, type);
	LIBBPF_OPTS(bpf_prog_load_opts, opts, .expected_attach_type = type,
		    .attach_btf_id = (uint32_t)id);

	libbpf_set_print(print);
	return id > 0 &&
	       close_if_open(bpf_prog_load(BPF_PROG_TYPE_TRACING, NULL, "GPL", program, 2, &opts));
}

static bool has_bpf_maps(void)
{
	return !access("/sys/kernel/btf/vmlinux", R_OK) &&
	       close_if_open((int)syscall(SYS_fsopen, "bpf", FSOPEN_CLOEXEC)) &&
	       close_if_open(bpf_map_create(BPF_MAP_TYPE_LRU_HASH, NULL, 4, 4, 1, NULL));
}

static bool has_uring_file_table(void)
{
	struct io_uring ring;
	bool has;

	if (io_uring_queue_init(1, &ring, 0))
		return false;
	has = !io_uring_register_files_sparse(&ring, 1);
	io_uring_queue_exit(&ring);
	return has;
}

bool cfs_kernel_has(enum cfs_kernel_feature feature)
{
	switch (feature) {
	case CFS_KERNEL_FUSE_PASSTHROUGH:
		return fuse_offers(0, FUSE_PASSTHROUGH);
	case CFS_KERNEL_FUSE_RESEND:
		return fuse_offers(0, FUSE_HAS_RESEND);
	case CFS_KERNEL_FUSE_EPOCH:
		return fuse_offers(MINOR_EPOCH, 0);
	case CFS_KERNEL_FUSE_EXPIRE:
		return fuse_offers(0, 1ULL << BIT_HAS_EXPIRE_ONLY);
	case CFS_KERNEL_FUSE_DIRECT_MMAP:
		return fuse_offers(0, 1ULL << BIT_DIRECT_IO_ALLOW_MMAP);
	case CFS_KERNEL_FUSE_IDMAP:
		return fuse_offers(0, FUSE_ALLOW_IDMAP);
	case CFS_KERNEL_FUSE_STATX:
		return fuse_offers(MINOR_STATX, 0);
	case CFS_KERNEL_FUSE_SYNCFS:
		return fuse_offers(MINOR_SYNCFS, 0);
	case CFS_KERNEL_FUSE_TRACEPOINTS:
		return loads_program("fuse_request_send", BPF_TRACE_RAW_TP);
	case CFS_KERNEL_BPF_MAPS:
		return has_bpf_maps();
	case CFS_KERNEL_BPF_ITERATORS:
		return has_bpf_maps() && loads_program("bpf_map_elem", BPF_TRACE_ITER);
	case CFS_KERNEL_URING_FILE_TABLE:
		return has_uring_file_table();
	case CFS_KERNEL_FEATURES:
		break;
	}
	return false;
}

bool cfs_kernel_has_fiemap(const char *path)
{
	struct fiemap map = { .fm_length = FIEMAP_MAX_OFFSET };
	const int fd = open(path, O_RDONLY | O_CLOEXEC);
	const bool has = fd >= 0 && !ioctl(fd, FS_IOC_FIEMAP, &map);

	close_if_open(fd);
	return has;
}
