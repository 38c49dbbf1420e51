/* SPDX-License-Identifier: GPL-2.0 */
/*
 * metadata.h - names the mount that a program belongs to. libbpf binds .rodata to every program of
 * an object, and `bpftool prog show` prints its bpf_metadata_* variables. No program reads this.
 */
#ifndef CFS_BPF_METADATA_H
#define CFS_BPF_METADATA_H

#include "claudefs/bpf_shared.h"

const volatile struct cfs_bpf_mount bpf_metadata_claudefs;

#endif
