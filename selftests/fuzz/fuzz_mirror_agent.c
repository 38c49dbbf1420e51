// SPDX-License-Identifier: MIT
/* lane: gate,long */
/* Fuzzes what a mirror's agent parses. Each input is tried as frames, as a parcel, and as a map. */
#include "tools/mirror-agent/translate.h"
#include "tools/mirror-agent/tunnel.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Whatever the peer says, the error is one line. */
static void as_frames(const uint8_t *data, size_t size)
{
	struct cfs_tunnel tunnel;
	uint8_t message[100];
	int fds[2], type;

	CFS_ASSERT(!socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds));
	CFS_ASSERT(write(fds[1], data, size) > 0);
	close(fds[1]);
	CFS_ASSERT(!cfs_tunnel_open(&tunnel, &(struct cfs_agent_socket){ .fd = fds[0] }));
	do
		type = cfs_tunnel_peek(&tunnel, -1);
	while (type > 0 && cfs_tunnel_receive(&tunnel, type, message, sizeof(message)) > 0);
	CFS_ASSERT(tunnel.state != CFS_TUNNEL_OPEN && !strpbrk(tunnel.error, "\n\r\033"));
	cfs_tunnel_close(&tunnel);
}

/* No object name survives, and a translated page is still a page. */
static void as_parcel(uint8_t *parcel, size_t size)
{
	static const struct cfs_idmap map = { 2, { { { 0, 9 }, 9 }, { { 9, 0 }, 9 } } };
	static _Alignas(uint64_t) uint8_t translated[CFS_PAGE_BYTES_MAX];
	struct cfs_translation translation = { .uids = &map, .gids = &map };
	struct cfs_page page, again;
	int len;

	if (cfs_parcel_decode(&page, parcel, size))
		return;
	cfs_parcel_matches(&page, cfs_parcel_data(&page));
	for (unsigned i = 0; i < page.n_pieces; i++)
		CFS_ASSERT(!cfs_page_extent(&page, i)->oid.owner &&
			   !cfs_page_extent(&page, i)->oid.seq);
	len = cfs_translate_page(&translation, &page, translated);
	if (len < 0)
		return;
	CFS_ASSERT(!cfs_page_decode(&again, translated, (size_t)len));
	CFS_ASSERT(again.n_records == page.n_records && again.data_len == page.data_len);
}

/* An accepted map is one-to-one, and extends its own beginning. */
static void as_map(const uint8_t *data, size_t size)
{
	struct cfs_idmap map, first;
	char why[100];

	if (cfs_idmap_parse((const char *)data, size, &map, why, sizeof(why)))
		return;
	first = (struct cfs_idmap){ 1, { map.ranges[0] } };
	CFS_ASSERT(cfs_idmap_is_valid(&map) && cfs_idmap_extends(&map, &first));
	CFS_ASSERT(cfs_idmap_extends(&first, &map) == (map.n == 1));
	for (unsigned i = 0; i < map.n; i++) {
		const uint32_t last = map.ranges[i].first[0] + map.ranges[i].count - 1;
		uint32_t id = last;

		CFS_ASSERT(cfs_idmap_translate(&map, 0, &id) && id != UINT32_MAX);
		CFS_ASSERT(cfs_idmap_translate(&map, 1, &id) && id == last);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint8_t *copy = size ? malloc(size) : NULL;

	if (!copy)
		return 0;
	as_frames(data, size);
	as_parcel(memcpy(copy, data, size), size);
	as_map(data, size);
	free(copy);
	return 0;
}
