/* SPDX-License-Identifier: MIT */
/*
 * cmd.h - what the verbs of the `claudefs` command share. One file per verb; each returns the
 * program's exit code: 0 ok, 1 failure, 2 usage; mount(8) and fsck(8) codes where those say so.
 */
#ifndef CFS_TOOLS_CMD_H
#define CFS_TOOLS_CMD_H

#include "base/base.h"
#include <stdio.h>
#include <time.h>

#define CMD_OK 0
#define CMD_FAIL 1
#define CMD_USAGE 2

int cmd_format(int argc, char **argv);
int cmd_mount(int argc, char **argv);
int cmd_mount_helper(int argc, char **argv);	/* as mount.claudefs */
int cmd_umount(int argc, char **argv);
int cmd_umount_helper(int argc, char **argv);	/* as umount.fuse.claudefs */
int cmd_sync(int argc, char **argv);
int cmd_warmup(int argc, char **argv);
int cmd_status(int argc, char **argv);
int cmd_health(int argc, char **argv);
int cmd_events(int argc, char **argv);
int cmd_doctor(int argc, char **argv);
int cmd_fsck(int argc, char **argv);
int cmd_tier(int argc, char **argv);
int cmd_upgrade(int argc, char **argv);
int cmd_top(int argc, char **argv);
int cmd_trace(int argc, char **argv);
int cmd_device(int argc, char **argv);
int cmd_cluster(int argc, char **argv);
int cmd_meta(int argc, char **argv);
int cmd_member(int argc, char **argv);
int cmd_shard(int argc, char **argv);
int cmd_node(int argc, char **argv);
int cmd_target(int argc, char **argv);
int cmd_layout(int argc, char **argv);
int cmd_volume(int argc, char **argv);
int cmd_info(int argc, char **argv);
int cmd_du(int argc, char **argv);
int cmd_quota(int argc, char **argv);
int cmd_snapshot(int argc, char **argv);
int cmd_clone(int argc, char **argv);
int cmd_rm(int argc, char **argv);
int cmd_trash(int argc, char **argv);
int cmd_mirror(int argc, char **argv);
int cmd_cert(int argc, char **argv);
int cmd_key(int argc, char **argv);
int cmd_s3(int argc, char **argv);
int cmd_nfs(int argc, char **argv);
int cmd_client(int argc, char **argv);
int cmd_bench(int argc, char **argv);

/* "claudefs VERB: message" on stderr, one line with control characters escaped; returns `code` */
int cmd_fail(int code, const char *verb, const char *fmt, ...) CFS_PRINTF(3, 4);

/* Returns a copy with control characters as \xNN, which the caller frees. Exits without memory. */
char *cmd_escape(const char *text);
/* prints untrusted text, with control characters as \xNN */
void cmd_print_text(const char *text);
/* bytes for people: "1.2 GiB" */
const char *cmd_human(uint64_t bytes, char *buf, size_t len);
/* seconds since 1970 for people: "2027-03-01", in UTC */
const char *cmd_date(time_t when, char buf[16]);
/* 32 hex digits, dashes allowed. 0 or -EINVAL */
int cmd_parse_uuid(const char *text, uint8_t uuid[16]);
void cmd_print_uuid(char out[37], const uint8_t uuid[16]);

/* one line (client/mount/control/control.h) to the mount at `dir`, and its answer. 0; -ENOTCONN: no mount there; -errno */
int cmd_ask_mount(const char *dir, const char *line, char *buf, uint32_t max, uint32_t *ret_len);
/* once, before servers are asked: with the credentials in `dir`, or else in $CLAUDEFS_TLS, if any. An exit code, after a message */
int cmd_use_tls(const char *verb, const char *dir);
/* says why there was no answer; returns CMD_FAIL */
int cmd_fail_server(const char *verb, const char *addr, int err);
#define CMD_E_CONFINED 4096	/* an error of a server, negated as the others; above every errno */
/* whether an operand is a mount point, and not HOST[:PORT][,...] */
bool cmd_names_mount(const char *text);
const char *cmd_server_strerror(int err);
/* one request to the first server of HOST[:PORT][,...] that answers, on an ADMIN connection. 0 or its status, with a body in either case; or -errno */
int cmd_call_server(const char *addr, uint16_t opcode, const void *req, uint32_t req_len, char *buf, uint32_t max, uint32_t *ret_len);
/* The same for many requests. Open returns 0 or -errno; close `conn` with cfs_rpc_close(). */
struct cmd_link {
	struct cfs_rpc_conn *conn;
	uint8_t cluster[16];
};
int cmd_link_open(struct cmd_link *link, const char *addr, uint32_t role);
int cmd_link_call(struct cmd_link *link, uint16_t opcode, const void *req, uint32_t req_len, void *buf, uint32_t max, uint32_t *ret_len);
/* the STATUS document of the server at HOST:PORT. 0 or -errno */
int cmd_ask_server(const char *addr, char *buf, uint32_t max, uint32_t *ret_len);
/* one line to it, and the connection, for verbs that go on. As cmd_ask_mount() */
int cmd_call_mount(const char *dir, const char *line, int *ret_fd);
/* "key: value" lines for people, objects and arrays indented below their key (cmd_status.c); depth 0 to begin with */
struct json_t;
void cmd_print_value(const char *key, struct json_t *v, int depth);
/* Applies cmd_escape() to every string in a document that is about to be printed as text. */
void cmd_escape_strings(struct json_t *document);
/* The JSON document that a mount sends on @fd, which the caller owns. NULL: none within five seconds */
struct json_t *cmd_read_reply(int fd);
/* cmd_ask_mount() with the reply parsed. -ETIMEDOUT: the client sent none */
int cmd_query_mount(const char *dir, const char *line, struct json_t **ret_reply);
/* syncfs(2) of the mount that has the directory, durable on every kernel. 0 or an errno; ENOTTY: another file system */
int cmd_sync_mount(const char *dir);
/* The -N option of mount(8) and umount(8): joins a mount namespace, given as a file. False after a message */
bool cmd_enter_namespace(const char *verb, const char *path);

#endif
