// SPDX-License-Identifier: MIT
/*
 * state_space.c - gives the simulators' state directories a constant free space. Nodes report it in
 * their heartbeats, so the machine's other files would keep a seed from replaying exactly.
 */
#include <stdint.h>

#define FREE_BYTES (UINT64_C(64) << 30)

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's name
uint64_t __wrap_cfs_fs_free_bytes(const char *path);

uint64_t __wrap_cfs_fs_free_bytes(const char *path)
{
	(void)path;
	return FREE_BYTES;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
