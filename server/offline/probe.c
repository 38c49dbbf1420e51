// SPDX-License-Identifier: MIT
/* probe.c - reads what a server has stored or configured, and changes nothing; see offline.h. */
#include "server/offline/offline.h"

#include "dev/signatures.h"
#include "server/cluster/nodes/contacts.h"
#include "server/node/config_probe.h"
#include "server/node/twins.h"
#include "server/store/label.h"
#include "server/target/service.h"

#include <stdio.h>
#include <string.h>

int cfs_offline_identify(struct cfs_dev *dev, struct cfs_target_identity *ret_identity)
{
	struct cfs_store_peek peek;
	char ignored[128];
	const int rc = cfs_store_peek(dev, &peek, ignored, sizeof(ignored));

	if (rc)
		return rc;
	memcpy(ret_identity->cluster, peek.cluster, sizeof(peek.cluster));
	ret_identity->target_id = peek.target_id;
	ret_identity->incarnation = peek.incarnation;
	ret_identity->opened = peek.opened;
	return 0;
}

/* A map of version 1 has no incarnations. */
bool cfs_offline_is_replaced(const struct cfs_target_identity *disk,
			     const struct cfs_target *target)
{
	return target->incarnation && !cfs_same_disk(target->incarnation, disk->incarnation);
}

int cfs_offline_identify_at(const char *path, struct cfs_target_identity *ret_identity)
{
	struct cfs_dev *dev = NULL;
	int rc = cfs_dev_open(NULL, path, CFS_DEV_F_READONLY, &dev);

	if (!rc)
		rc = cfs_offline_identify(dev, ret_identity);
	cfs_dev_close(dev);
	return rc;
}

int cfs_offline_foreign_signature(const char *path, char *ret_type, size_t size)
{
	struct cfs_target_identity identity;
	struct cfs_dev *dev = NULL;
	int rc = cfs_dev_open(NULL, path, CFS_DEV_F_READONLY, &dev);

	if (!rc)
		rc = cfs_offline_identify(dev, &identity);
	if (!rc)
		rc = cfs_signatures_find(dev, ret_type, size);
	cfs_dev_close(dev);
	return rc;
}

int cfs_offline_find_cluster(const char *target, const char *state_dir, char *list, size_t size,
			     uint8_t ret_cluster[16])
{
	struct cfs_address_list contacts;
	int rc;

	cfs_twins_configure(&target, 1);
	rc = cfs_store_cluster_at(target, ret_cluster);
	if (rc)
		return rc;
	contacts = cfs_contacts_read(state_dir, ret_cluster);
	for (unsigned i = 0; i < contacts.count; i++) {
		const size_t len = strlen(list);

		snprintf(list + len, size - len, ",%s", contacts.items[i]);
	}
	return 0;
}

int cfs_offline_probe_s3(const struct cfs_config *config, char *why, size_t len)
{
	return cfs_config_probe_s3(config, NULL, why, len);
}
