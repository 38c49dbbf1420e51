// SPDX-License-Identifier: MIT
/* check.c - see check.h. */
#include "tools/csi/check.h"

#include "client/mount/mount.h"

#include <claudefs/claudefs.h>
#include <claudefs/wire_shard.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"
#define PLAIN "abcdefghijklmnopqrstuvwxyz-" DIGITS
#define WORD PLAIN "ABCDEFGHIJKLMNOPQRSTUVWXYZ_."

/* None of these names a path or a port of the node. */
static const char allowed_options[] =
	" ro rw nosuid nodev noexec exec sync async dirsync nosymfollow noatime relatime syncfs"
	" flush_on_close noflush_on_close wsync nowsync writeback_delay cachesize dirtysize"
	" cache_entries cache local_lock hard softerr timeo transport ktls noktls mptcp nomptcp"
	" persist persist_deaths uring passthrough bpf pass_min pass_max bpf_mem workers_max"
	" local_reads nolocal_reads encryption debug ";

static bool consists_of(const char *text, const char *characters, size_t max)
{
	const size_t length = strspn(text, characters);

	return length && length <= max && !text[length];
}

bool csi_is_id(const char *text)
{
	return consists_of(text, PLAIN "_", CSI_ID_MAX);
}

bool csi_is_plain_name(const char *text)
{
	return consists_of(text, PLAIN, 63);
}

bool csi_is_path(const char *text)
{
	if (*text != '/' || strlen(text) > 1024)
		return false;
	while (*text) {
		const size_t length = strcspn(++text, "/");

		if (length <= 2 && strspn(text, ".") == length)
			return false;
		text += length;
	}
	return true;
}

bool csi_parse_number(const char *text, int base, uint64_t max, uint64_t *ret_value)
{
	char *end;
	const uint64_t value = strtoull(text, &end, base);

	if (!consists_of(text, DIGITS, 19) || *end || value > max)
		return false;
	*ret_value = value;
	return true;
}

enum grpc_code csi_require(struct grpc_call *call, const char *field, const char *value)
{
	return *value ? GRPC_OK : grpc_fail(call, GRPC_INVALID_ARGUMENT, "%s is missing", field);
}

static const char *after(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

static bool is_allowed_option(const char *option)
{
	const char *label = after(option, "context=");
	char name[72];

	if (label && *label == '"')
		return !strcmp(label + 1 + strspn(label + 1, WORD ":,"), "\"");
	if (label)
		return consists_of(label, WORD ":", 255);
	snprintf(name, sizeof(name), " %.*s ", (int)strcspn(option, "="), option);
	return consists_of(option, WORD "=", 64) && strstr(allowed_options, name);
}

static enum grpc_code check_options(struct grpc_call *call, const Csi__Mount *mount,
				    struct csi_access *access)
{
	struct cfs_mount_opts parsed;
	size_t used = 0;
	char why[256];

	cfs_mount_opts_init(&parsed);
	for (size_t i = 0; i < mount->n_mount_flags; i++) {
		const char *option = mount->mount_flags[i];

		if (!is_allowed_option(option))
			return grpc_fail(call, GRPC_INVALID_ARGUMENT,
					 "mount option '%.64s' is not allowed: %s", option,
					 strchr(option, ',') ? "give each option its own item" :
							       "see claudefs-csi(8)");
		if (cfs_mount_parse_options(&parsed, option, false, why, sizeof(why)))
			return grpc_fail(call, GRPC_INVALID_ARGUMENT, "%s", why);
		used += (size_t)snprintf(access->options + used, CSI_OPTIONS_BYTES - used, ",%s",
					 option);
		if (used >= CSI_OPTIONS_BYTES)
			return grpc_fail(call, GRPC_INVALID_ARGUMENT,
					 "the mount options exceed 1 KiB");
	}
	access->read_only |= parsed.ro;
	access->no_exec = parsed.noexec;
	access->no_symlinks = parsed.nosymfollow;
	return GRPC_OK;
}

enum grpc_code csi_check_capability(struct grpc_call *call, const Csi__Capability *capability,
				    struct csi_access *ret_access)
{
	const Csi__Mount *mount = capability ? capability->mount : NULL;
	uint64_t group = 0;
	unsigned mode;

	if (!mount || capability->block)
		return grpc_fail(call, GRPC_INVALID_ARGUMENT,
				 "a mount capability is required: block volumes are not supported");
	mode = capability->access_mode ? capability->access_mode->mode : 0;
	if (!mode)
		return csi_require(call, "the access mode", "");
	if (mode > CSI__ACCESS__MODE__SINGLE_NODE_MULTI_WRITER)
		return grpc_fail(call, GRPC_INVALID_ARGUMENT,
				 "access mode %u is unknown: use ReadWriteMany, ReadOnlyMany, "
				 "ReadWriteOnce or ReadWriteOncePod",
				 mode);
	if (*mount->fs_type && strcmp(mount->fs_type, "claudefs"))
		return grpc_fail(call, GRPC_INVALID_ARGUMENT, "fsType must be empty or claudefs");
	if (*mount->volume_mount_group &&
	    !csi_parse_number(mount->volume_mount_group, 10, UINT32_MAX - 1, &group))
		return grpc_fail(call, GRPC_INVALID_ARGUMENT, "the mount group is not a group ID");
	*ret_access = (struct csi_access){
		.read_only = mode == CSI__ACCESS__MODE__SINGLE_NODE_READER_ONLY ||
			     mode == CSI__ACCESS__MODE__MULTI_NODE_READER_ONLY,
		.one_node = mode == CSI__ACCESS__MODE__SINGLE_NODE_WRITER ||
			    mode >= CSI__ACCESS__MODE__SINGLE_NODE_SINGLE_WRITER,
		.one_pod = mode == CSI__ACCESS__MODE__SINGLE_NODE_SINGLE_WRITER,
		.has_group = *mount->volume_mount_group,
		.group = (uint32_t)group,
	};
	return check_options(call, mount, ret_access);
}

enum grpc_code csi_check_capabilities(struct grpc_call *call, Csi__Capability *const *capabilities,
				      size_t count)
{
	struct csi_access access;

	for (size_t i = 0; i < count; i++)
		if (csi_check_capability(call, capabilities[i], &access))
			return GRPC_INVALID_ARGUMENT;
	return count ? GRPC_OK : csi_require(call, "volume_capabilities", "");
}

bool csi_allow_one_node(Csi__Capability *const *capabilities, size_t count)
{
	struct grpc_call quiet = { 0 };
	struct csi_access access;

	for (size_t i = 0; i < count; i++)
		if (csi_check_capability(&quiet, capabilities[i], &access) || !access.one_node)
			return false;
	return true;
}

bool csi_is_metadata(const Csi__Pair *pair)
{
	return after(pair->key, "csi.storage.k8s.io/");
}

static const char *take_layout(const char *value, struct csi_parameters *parameters)
{
	static const char *const layouts[] = { "replicated", "2+1", "4+2", "8+3" };

	parameters->layout = CFS_ARRAY_SIZE(layouts) - 1;
	while (parameters->layout >= 0 && strcmp(value, layouts[parameters->layout]))
		parameters->layout--;
	return parameters->layout >= 0 ? NULL : "it must be replicated, 2+1, 4+2 or 8+3";
}

static const char *unless(bool valid, const char *fault)
{
	return valid ? NULL : fault;
}

/* Returns what is wrong, or NULL. */
static const char *take_parameter(const Csi__Pair *pair, struct csi_parameters *parameters)
{
	if (!strcmp(pair->key, "inodes"))
		return unless(csi_parse_number(pair->value, 10, INT64_MAX, &parameters->inodes),
			      "it must be a number without a unit");
	if (!strcmp(pair->key, "mode"))
		return unless(csi_parse_number(pair->value, 8, 07777, &parameters->mode),
			      "it must be octal, up to 7777");
	if (!strcmp(pair->key, "shard"))
		return unless(csi_parse_number(pair->value, 10, CFS_SHARDS_MAX - 1,
					       &parameters->shard),
			      "it must be a number that claudefs shard ls shows");
	if (!strcmp(pair->key, "layout"))
		return take_layout(pair->value, parameters);
	if (!strcmp(pair->key, "csi.storage.k8s.io/pvc/namespace"))
		parameters->claim_namespace = pair->value;
	if (!strcmp(pair->key, "csi.storage.k8s.io/pvc/name"))
		parameters->claim_name = pair->value;
	return unless(csi_is_metadata(pair), "only inodes, mode, layout and shard are known");
}

enum grpc_code csi_check_parameters(struct grpc_call *call, const Csi__CreateRequest *request,
				    struct csi_parameters *ret_parameters)
{
	*ret_parameters = (struct csi_parameters){ .mode = 0777,
						   .shard = CLAUDEFS_ANY_SHARD,
						   .layout = -1,
						   .claim_namespace = "",
						   .claim_name = "" };
	for (size_t i = 0; i < request->n_parameters; i++) {
		const Csi__Pair *pair = request->parameters[i];
		const char *fault = take_parameter(pair, ret_parameters);

		if (fault)
			return grpc_fail(call, GRPC_INVALID_ARGUMENT, "parameter %.64s=%.64s: %s",
					 pair->key, pair->value, fault);
	}
	return GRPC_OK;
}
