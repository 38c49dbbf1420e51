// SPDX-License-Identifier: MIT
/* config_list.c - see config_list.h. */
#include "server/config/config_list.h"

#include "base/escape.h"
#include "dev/nvme.h"
#include "server/reactor/task.h"

#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#define LIST_BYTES (CFS_NODE_MEMBERS_MAX * 80u)

/* A path need not be UTF-8. */
static void put_text(json_t *section, const char *key, const char *text)
{
	json_object_set_new(section, key, text && *text ? json_string_nocheck(text) : json_null());
}

static void put_switch(json_t *section, const char *key, bool on)
{
	put_text(section, key, on ? "on" : "off");
}

static void put_number_if(json_t *section, const char *key, uint64_t number, bool is_set)
{
	json_object_set_new(section, key, is_set ? json_sprintf("%" PRIu64, number) : json_null());
}

static void put_number(json_t *section, const char *key, uint64_t number)
{
	put_number_if(section, key, number, true);
}

static json_t *server_section(const struct cfs_config *c)
{
	static const char *const levels[] = { [CFS_LOG_ERR] = "error",
					      [CFS_LOG_WARN] = "warning",
					      [CFS_LOG_INFO] = "info",
					      [CFS_LOG_DEBUG] = "debug" };
	static const char *const modes[] = { [CFS_SCHED_AUTO] = "auto",
					     [CFS_SCHED_EXT] = "ext",
					     [CFS_SCHED_OFF] = "off" };
	struct cfs_tasks rates = { 0 };
	json_t *s = json_object();

	cfs_tasks_set_rates(&rates, c->background_rate, c->drive_rate);
	put_text(s, "listen", c->listen);
	put_text(s, "advertise", c->advertise);
	put_text(s, "role", c->storage ? "storage" : "metadata");
	put_switch(s, "dedicated_journal", c->dedicated_journal);
	put_text(s, "rack", c->rack);
	put_text(s, "state_dir", c->state_dir);
	put_text(s, "tls", c->tls);
	put_text(s, "tls_migration", cfs_tls_migration_names[c->link.migration]);
	put_text(s, "key_file", c->key_file);
	put_text(s, "encryption", c->luks_required ? "required" : "optional");
	put_text(s, "pid_file", c->pid_file);
	put_text(s, "log_file", c->log_file);
	put_text(s, "log_level", levels[c->log_level]);
	put_number_if(s, "metrics_port", c->metrics_port, c->metrics_port);
	put_text(s, "metrics_address", c->metrics_address ?: "127.0.0.1");
	put_switch(s, "metrics_jobs", c->metrics_jobs);
	put_text(s, "sched", modes[c->sched]);
	put_number(s, "lease_ms", c->lease_ms);
	put_number_if(s, "checkpoint_bytes", c->checkpoint_bytes, c->checkpoint_bytes);
	put_switch(s, "compact", !c->no_compact);
	put_switch(s, "balance", !c->no_balance);
	put_number(s, "scrub_hours", c->scrub_hours);
	put_number(s, "pack_after_seconds", c->pack_after_seconds);
	put_number_if(s, "background_rate", c->background_rate, c->background_rate);
	put_number(s, "drive_rate", rates.drive_rate);
	put_number_if(s, "data_threads", (uint64_t)c->data_threads, c->data_threads >= 0);
	put_number_if(s, "meta_numa_node", (uint64_t)c->meta_numa_node, c->meta_numa_node >= 0);
	put_text(s, "transport", cfs_transport_names[c->link.transport]);
	put_switch(s, "ktls", !c->link.no_ktls);
	put_switch(s, "zerocopy", !c->link.no_zero_copy);
	put_switch(s, "mptcp", c->link.mptcp);
	put_number(s, "busy_poll_us", c->link.busy_poll_us);
	put_number(s, "rdma_traffic_class", c->link.rdma_traffic_class);
	return s;
}

static json_t *cluster_section(const struct cfs_config *c)
{
	char members[LIST_BYTES] = "", join[LIST_BYTES] = "";
	json_t *s = json_object();

	for (unsigned i = 0; i < c->n_members; i++)
		snprintf(members + strlen(members), sizeof(members) - strlen(members),
			 "%s%" PRIu64 "@%s", i ? " " : "", c->members[i].id - 1,
			 c->members[i].addr);
	for (unsigned i = 0; i < c->n_join; i++)
		snprintf(join + strlen(join), sizeof(join) - strlen(join), "%s%s", i ? " " : "",
			 c->join[i]);
	put_text(s, "members", members);
	put_text(s, "join", join);
	put_number_if(s, "copies", c->copies, c->copies);
	put_number(s, "down_out_seconds", c->down_out_seconds);
	put_switch(s, "erasure", c->erasure);
	return s;
}

static json_t *s3_section(const struct cfs_s3_options *store, const struct cfs_s3_policy *policy)
{
	static const char *const addressings[] = { [CFS_S3_ADDRESSING_AUTO] = "auto",
						   [CFS_S3_ADDRESSING_PATH] = "path",
						   [CFS_S3_ADDRESSING_VIRTUAL] = "virtual" };
	json_t *s = json_object();

	put_text(s, "endpoint", store->endpoint);
	put_text(s, "bucket", store->bucket);
	put_text(s, "prefix", store->prefix);
	put_text(s, "region", store->region);
	put_text(s, "addressing", addressings[store->addressing]);
	put_text(s, "ca_file", store->ca_file);
	put_text(s, "credentials_file", store->credentials_file);
	put_text(s, "profile", store->profile);
	put_text(s, "encryption", cfs_s3_encryption_name(store->encryption));
	put_text(s, "kms_key_id", store->kms_key_id);
	put_text(s, "storage_class", store->storage_class);
	put_number_if(s, "connections", store->connections, store->connections);
	put_number_if(s, "timeout", store->timeout_s, store->timeout_s);
	put_text(s, "mode", cfs_s3_mode_name(policy->mode));
	put_switch(s, "versioned", !policy->warn_of_versions);
	put_number(s, "upload_seconds", policy->upload_seconds);
	put_number(s, "cold_seconds", policy->cold_seconds);
	put_number(s, "checkpoint_seconds", policy->checkpoint_seconds);
	put_number(s, "high_percent", policy->high_percent);
	put_number(s, "low_percent", policy->low_percent);
	put_number(s, "blob_size", policy->blob_bytes);
	put_number(s, "buffer_size", policy->buffer_bytes);
	return s;
}

json_t *cfs_config_list(const struct cfs_config *c)
{
	static const char *const polls[2][2] = { { "off", "sqpoll" }, { "iopoll", "both" } };
	json_t *list =
		json_pack("{s:o, s:o}", "server", server_section(c), "cluster", cluster_section(c));

	if (c->s3.enabled)
		json_object_set_new(list, "s3", s3_section(&c->s3.store, &c->s3.policy));
	for (unsigned i = 0; i < CFS_NODE_TARGETS_MAX; i++) {
		json_t *s = c->targets[i] ? json_object() : NULL;
		char name[24];

		if (!s)
			continue;
		put_text(s, "path", c->targets[i]);
		put_text(s, "poll",
			 polls[!!(c->poll[i] & CFS_NVME_IOPOLL)][!!(c->poll[i] & CFS_NVME_SQPOLL)]);
		snprintf(name, sizeof(name), "target.%u", i);
		json_object_set_new(list, name, s);
	}
	return list;
}

static const char *quote_for(const char *key, const char *value)
{
	if (!strcmp(key, "members") || !strcmp(key, "join") || !strpbrk(value, " \t#;\\\"'"))
		return "";
	return strchr(value, '"') ? "'" : "\"";
}

void cfs_config_print(const struct cfs_config *c, FILE *out)
{
	json_auto_t *list = cfs_config_list(c);
	const char *name, *key, *gap = "";
	json_t *section, *value;

	json_object_foreach(list, name, section)
	{
		fprintf(out, "%s[%s]\n", gap, name);
		gap = "\n";
		json_object_foreach(section, key, value)
		{
			const char *text = json_string_value(value);
			char shown[4 * PATH_MAX];

			if (text)
				fprintf(out, "%s = %s%s%s\n", key, quote_for(key, text),
					cfs_escape_message(text, shown, sizeof(shown)),
					quote_for(key, text));
			else
				fprintf(out, "# %s is not set\n", key);
		}
	}
}
