// SPDX-License-Identifier: MIT
/* lane: gate,long */
/*
 * Fuzzes the messages of a tree: the input is what the peer sends during a pass or on a lane. The agent's
 * own site is a stand-in with a few volumes, and no request may name any other.
 */
#include "base/log.h"
#include "tools/mirror-agent/lane.h"
#include "tools/mirror-agent/pass.h"
#include "tools/mirror-agent/step.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { TOP = 10, VOLUMES = 4, OUTSIDER = TOP + VOLUMES + 1, SESSION = 7, INPUT_MAX = 16384 };

/* The first byte. The lowest bit of the second is the side of the primary top. */
enum mode { FOLLOW_PASS, SERVE_LANE, LEAD_PASS, LEAD_WITH_ROWS, MODES };

static unsigned own_side;

/* ---- the site: the last volume is no member and is in the first, and OUTSIDER is in another tree ---- */

static uint64_t id_of(uint64_t root)
{
	return root == TOP + VOLUMES ? 0 : root - TOP;
}

int cfs_site_rows(const struct cfs_site *site, enum cfs_volume_action action, cfs_site_row_fn *fn,
		  void *arg)
{
	const bool nested = action == CFS_QUERY_SUBVOLUMES;
	const uint64_t end = nested ? VOLUMES + 1 : action == CFS_QUERY_VOLUMES ? VOLUMES : 0;
	int rc = 0;

	CFS_ASSERT(site->root == (nested ? TOP + 1 : TOP));
	for (uint64_t i = nested ? VOLUMES : 1; !rc && i < end; i++) {
		const struct cfs_volume_row row = { .info.volume.root = cfs_cpu_to_le64(TOP + i),
						    .path_len = cfs_cpu_to_le16(1) };

		rc = fn(arg, &row, &"_abcd"[i]);
	}
	return rc;
}

int cfs_site_members(const struct cfs_site *site, uint64_t tree, struct cfs_tree_rep *rep)
{
	(void)site;
	for (rep->n = 0; rep->n < VOLUMES; rep->n++)
		rep->items[rep->n] = (struct cfs_tree_item){ .root = tree + rep->n,
							     .id = rep->n,
							     .role = rep->n % 3 + 1,
							     .serial = 1,
							     .orders = CFS_ORDER_MEMBER };
	rep->items[1].orders |= CFS_ORDER_NESTING;
	return 0;
}

int cfs_site_read(const struct cfs_site *site, struct cfs_site_record *ret_record)
{
	if (site->root < TOP || site->root > OUTSIDER ||
	    (site->root != TOP && site->id != id_of(site->root)))
		return -ENOKEY;
	*ret_record = (struct cfs_site_record){
		.mirror = { .id = site->id,
			    .side = own_side,
			    .self = 1,
			    .peer = 2,
			    .role = CFS_MIRROR_REPLICA,
			    .orders = site->root == TOP ? CFS_ORDER_TOP : CFS_ORDER_MEMBER,
			    .agent = SESSION }
	};
	return 0;
}

int cfs_site_control(const struct cfs_site *site, enum cfs_mirror_verb verb,
		     struct cfs_site_request request, struct cfs_mirror_result *ret_result)
{
	CFS_ASSERT(verb == CFS_MIRROR_FLUSH || (site->root >= TOP && site->root < OUTSIDER));
	CFS_ASSERT(verb != CFS_MIRROR_REPORT || (request.name_len < CFS_MIRROR_ERROR_MAX &&
						 !memchr(request.name, '\n', request.name_len)));
	if (ret_result)
		*ret_result = (struct cfs_mirror_result){ .progress = CFS_UNDO_DONE };
	return 0;
}

int cfs_site_tree(const struct cfs_site *site, uint64_t *ret_tree)
{
	*ret_tree = site->root == OUTSIDER ? OUTSIDER + 1 : TOP;
	return 0;
}

int claudefs_lookup(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		    const char *name, struct claudefs_attr *ret_attr)
{
	(void)fs, (void)caller;
	CFS_ASSERT(dir == TOP || dir == TOP + 1);
	ret_attr->ino = TOP + VOLUMES;
	return strlen(name) % 2 ? 0 : -ENOENT;
}

/* The rest does nothing, with whatever arguments. */
#pragma GCC diagnostic ignored "-Wunused-parameter"
/* NOLINTBEGIN(misc-unused-parameters,readability-non-const-parameter) */
/* clang-format off */
int claudefs_rename(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		    const char *name, uint64_t new_dir, const char *new_name, uint32_t flags)
{ return strlen(new_name) == 1 ? -EEXIST : 0; }
int claudefs_rmdir(struct claudefs *fs, const struct claudefs_caller *caller, uint64_t dir,
		   const char *name) { return 0; }
int claudefs_disconnect(struct claudefs *fs, char *error, size_t error_size) { return 0; }
int claudefs_cancel_create(struct claudefs_cancel **ret_cancel) { return 0; }
void claudefs_cancel_request(struct claudefs_cancel *cancel) {}
void claudefs_cancel_destroy(struct claudefs_cancel *cancel) {}
int cfs_site_new_volume(const struct cfs_site *site, const char *name) { return 0; }
int cfs_site_status(const struct cfs_site *site, struct cfs_mirror_status *ret_status)
{ *ret_status = (struct cfs_mirror_status){ .data_ns = 1 }; return 0; }
int cfs_site_settings(const struct cfs_site *site, struct cfs_mirror_settings_args args,
		      struct cfs_settings_rep *ret_rep)
{ ret_rep->n = ret_rep->next.ino = 0; return 0; }
int cfs_site_set(const struct cfs_site *site, enum cfs_volume_action action,
		 union cfs_volume_args args) { return 0; }
bool cfs_site_is_at_level_6(const struct cfs_site *site) { return true; }
bool cfs_site_has_shard(struct claudefs *fs, uint32_t shard) { return !shard; }
bool cfs_site_is_responsive(const struct cfs_site *site) { return true; }
bool cfs_site_is_agent(const struct cfs_site *site, const struct cfs_mirror *mirror) { return true; }
bool cfs_site_lost_writer(const struct cfs_site *site, struct cfs_site_name *ret_name) { return false; }
struct cfs_site_name cfs_site_name(const struct cfs_site *site, uint64_t ino)
{ return (struct cfs_site_name){ "name" }; }
const char *cfs_site_strerror(int rc) { return "error"; }
int cfs_step_take(struct cfs_end *end, struct cfs_agent_step step) { return 0; }
int cfs_step_carry(struct cfs_end *end, struct cfs_agent_step step) { return 0; }
struct cfs_resync_name cfs_step_resync_name(void) { return (struct cfs_resync_name){ "name" }; }
void cfs_step_count_catch_up(struct cfs_end *end, uint64_t took_ms) {}
int cfs_agent_connect(const struct cfs_agent *agent, struct claudefs **ret_fs) { return -EIO; }
/* clang-format on */
/* NOLINTEND(misc-unused-parameters,readability-non-const-parameter) */

bool cfs_agent_spawn(struct cfs_agent *agent, void (*run)(void *arg), const void *arg, size_t size)
{
	run((void *)arg);
	return true;
}

/* ---- the peer ---- */

static void send_frame(int fd, enum cfs_tunnel_type type, const void *body, size_t len)
{
	const struct cfs_tunnel_frame frame = { .len = cfs_cpu_to_le32((uint32_t)len),
						.type = cfs_cpu_to_le16(type) };

	CFS_ASSERT(write(fd, &frame, sizeof(frame)) > 0 && write(fd, body, len) > 0);
}

/* Mutations would not get through the compression. Each row is made of four bytes. */
static void send_rows(int fd, const uint8_t *data, size_t size)
{
	static struct cfs_surveyed rows[64];
	static char packed[ZSTD_COMPRESSBOUND(sizeof(rows))];
	struct cfs_task_result result = { .value = cfs_min(size / 4, CFS_ARRAY_SIZE(rows)) };
	const size_t n = result.value;

	for (size_t i = 0; i < n; i++, data += 4) {
		rows[i] = (struct cfs_surveyed){ .item = { .root = TOP + i,
							   .id = data[0] & 7,
							   .role = data[0] >> 3 & 3,
							   .serial = data[0] >> 5,
							   .flags = (data[1] & 15u) |
								    (data[1] & 240u) << 4 } };
		rows[i].item.orders = data[2] & 1 ? CFS_ORDER_NESTING : 0;
		rows[i].parent = cfs_cpu_to_le64(TOP + (data[2] >> 6));
		memset(rows[i].name, data[2], data[3] + 1u);
		cfs_words_convert(&rows[i].item, &rows[i].item, sizeof(rows[i].item));
	}
	cfs_words_convert(&result, &result, sizeof(result));
	send_frame(fd, CFS_TUNNEL_RESULT, &result, sizeof(result));
	send_frame(fd, CFS_TUNNEL_PARCEL_ZSTD, packed,
		   ZSTD_compress(packed, sizeof(packed), rows, n * sizeof(rows[0]), 1));
	for (size_t i = 0; i < cfs_min(2 * n, CFS_ARRAY_SIZE(rows)); i++)
		send_frame(fd, CFS_TUNNEL_RESULT, &(struct cfs_task_result){ 0 }, sizeof(result));
}

/* The lanes of side 0 read nothing that the dialogue does not. */
static void lead(struct cfs_end *top, struct cfs_surveys *surveys, unsigned source)
{
	const struct cfs_tree_task task = { .head.kind = CFS_TASK_SURVEY };
	struct cfs_arrangement arrangement = { .n = 0 };

	if (!cfs_task_request(top, surveys, 0, &task, NULL) &&
	    !cfs_task_request(top, surveys, 1, &task, NULL))
		cfs_arrange(top, surveys, source, &arrangement);
	CFS_ASSERT(arrangement.n <= surveys->of[source].n);
	free(arrangement.pairs);
}

static void *discard_replies(void *arg)
{
	char bytes[4096];

	while (read(*(const int *)arg, bytes, sizeof(bytes)) > 0)
		;
	return NULL;
}

static void converse(enum mode mode, unsigned source, int fd)
{
	struct cfs_agent agent = { .fs = NULL };
	struct cfs_tree tree = { .surveys.flusher.agent = &agent };
	struct cfs_end end = { .site = { .root = TOP, .id = 1 },
			       .exit_fd = -1,
			       .is_at_level_6 = true,
			       .own.mirror.side = own_side,
			       .lock = PTHREAD_MUTEX_INITIALIZER };

	CFS_ASSERT(!cfs_tunnel_open(&end.tunnel, &(struct cfs_agent_socket){ .fd = fd }));
	if (mode == SERVE_LANE)
		cfs_lane_serve(&end);
	else if (mode == FOLLOW_PASS)
		cfs_pass_run(&end, &tree, (struct cfs_agent_step){ .kind = CFS_STEP_RECEIVE });
	else
		lead(&end, &tree.surveys, source);
	CFS_ASSERT(!strpbrk(end.tunnel.error, "\n\r\033"));
	cfs_tree_release(&tree);
	cfs_tunnel_close(&end.tunnel);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	enum mode mode;
	pthread_t reader;
	int fds[2];

	if (size < 3 || size > INPUT_MAX)
		return 0;
	cfs_log_set_level(CFS_LOG_ERR);
	mode = data[0] % MODES;
	own_side = mode < LEAD_PASS;
	CFS_ASSERT(!socketpair(AF_UNIX, SOCK_STREAM, 0, fds));
	if (mode == LEAD_WITH_ROWS)
		send_rows(fds[1], data + 2, size - 2);
	else
		CFS_ASSERT(write(fds[1], data + 2, size - 2) > 0);
	shutdown(fds[1], SHUT_WR);
	CFS_ASSERT(!pthread_create(&reader, NULL, discard_replies, &fds[1]));
	converse(mode, data[1] & 1, fds[0]);
	pthread_join(reader, NULL);
	close(fds[1]);
	return 0;
}
