// SPDX-License-Identifier: MIT
/*
 * long_reply.c - a test module that makes FUSE accept a longer reply to OPEN, as Linux 7.4 does.
 * It warns if a reply of the full length leaves the new bytes unset. The case writes fuse_args.h.
 */
#include <linux/fuse.h>
#include <linux/kprobes.h>
#include <linux/module.h>
#include <linux/string.h>

#include <fuse_args.h>

#define EXTRA_BYTES 8
#define CALLS_MAX 1024

static int lengthen(struct kretprobe_instance *call, struct pt_regs *regs)
{
	struct fuse_args *args = (struct fuse_args *)regs_get_kernel_argument(regs, 2);
	struct fuse_arg *reply = &args->out_args[0];
	u8 **extra = (u8 **)call->data;

	if (args->opcode != FUSE_OPEN)
		return 1;
	*extra = (u8 *)reply->value + reply->size; /* inside union fuse_file_args */
	memset(*extra, 0xff, EXTRA_BYTES);
	reply->size += EXTRA_BYTES;
	args->out_argvar = true;
	return 0;
}

static int check(struct kretprobe_instance *call, struct pt_regs *regs)
{
	const long length = regs_return_value(regs);
	u8 *extra = *(u8 **)call->data;

	WARN_ON(length > (long)sizeof(struct fuse_open_out) && memchr_inv(extra, 0, EXTRA_BYTES));
	memset(extra, 0, EXTRA_BYTES);
	regs_set_return_value(regs, min(length, 0L));
	return 0;
}

static struct kretprobe requests = { .kp.symbol_name = "__fuse_simple_request",
				     .entry_handler = lengthen,
				     .handler = check,
				     .data_size = sizeof(u8 *),
				     .maxactive = CALLS_MAX };

static int __init start(void)
{
	return register_kretprobe(&requests);
}

static void __exit stop(void)
{
	unregister_kretprobe(&requests);
}

module_init(start);
module_exit(stop);
MODULE_DESCRIPTION("A longer reply to FUSE_OPEN, for the tests of ClaudeFS");
MODULE_LICENSE("Dual MIT/GPL");
