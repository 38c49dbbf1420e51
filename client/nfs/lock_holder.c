// SPDX-License-Identifier: MIT
/*
 * lock_holder.c - shortens the name that Ganesha gives to the holder of another client's lock.
 *
 * The name has 21 bytes. Linux 7.3 has space for 20 in the reply to a denied LOCK, and otherwise
 * fails with EIO instead of EAGAIN. Neither side has a setting for it, and Ganesha does not export
 * the variable, so it is found by its content in the library's data segment.
 */
#include "client/nfs/fsal_i.h"

#include <link.h>

static const char long_name[] = "ganesha_unknown_owner";

/* The list points to itself, which no other data is likely to imitate along with the rest. */
static bool is_unknown_holder(const state_owner_t *owner)
{
	return owner->so_lock_list.next == &owner->so_lock_list &&
	       owner->so_type == STATE_LOCK_OWNER_UNKNOWN &&
	       owner->so_owner_len == (int)strlen(long_name) && owner->so_owner_val &&
	       !strcmp(owner->so_owner_val, long_name);
}

static int shorten_in(struct dl_phdr_info *library, size_t size, void *arg)
{
	const size_t step = _Alignof(state_owner_t);

	if (!strstr(library->dlpi_name, "/libganesha_nfsd."))
		return 0;
	for (unsigned i = 0; i < library->dlpi_phnum; i++) {
		const ElfW(Phdr) *segment = &library->dlpi_phdr[i];
		const uintptr_t start = library->dlpi_addr + segment->p_vaddr;

		if (segment->p_type != PT_LOAD || !(segment->p_flags & PF_W))
			continue;
		for (uintptr_t at = roundup(start, step);
		     at + sizeof(state_owner_t) <= start + segment->p_filesz; at += step) {
			state_owner_t *owner = (state_owner_t *)at;

			if (is_unknown_holder(owner)) {
				owner->so_owner_len = (int)strlen("ganesha");
				return 1;
			}
		}
	}
	return 0;
}

void cfs_nfs_shorten_lock_holder(void)
{
	if (!dl_iterate_phdr(shorten_in, NULL))
		LogWarn(COMPONENT_FSAL, "claudefs: cannot shorten the name of lock holders: "
					"recent Linux clients may get EIO for a lock conflict");
}
