// SPDX-License-Identifier: MIT
/* page_buffer.c - see page_buffer.h. The pointer that malloc() returned is kept before the buffer. */
#include "base/page_buffer.h"

#include <stdlib.h>
#include <string.h>

#define ALIGNMENT 4096u

uint8_t *cfs_page_buffer_new(size_t bytes)
{
	uint8_t *block = malloc(bytes + ALIGNMENT), *buffer;

	if (!block)
		return NULL;
	buffer = block + (ALIGNMENT - (uintptr_t)block % ALIGNMENT);
	memcpy(buffer - sizeof(block), &block, sizeof(block));
	return buffer;
}

void cfs_page_buffer_free(uint8_t *buffer)
{
	uint8_t *block;

	if (!buffer)
		return;
	memcpy(&block, buffer - sizeof(block), sizeof(block));
	free(block);
}
