// SPDX-License-Identifier: MIT
/* errname.c - see errname.h. */
#include "base/errname.h"

#include "base/base.h"

#include <claudefs/wire.h>

#include <string.h>

#define STATUS(name) [CFS_##name - CFS_E_BADSESSION] = #name

static const char *const statuses[] = {
	STATUS(E_BADSESSION), STATUS(E_NOTLEADER), STATUS(E_GRACE),   STATUS(E_BADSEQ),
	STATUS(E_VERSION),    STATUS(E_CLUSTER),   STATUS(E_CORRUPT), STATUS(E_NOOBJECT),
	STATUS(E_MAPEPOCH),   STATUS(E_PROTO),	   STATUS(E_LEASED),  STATUS(E_UNAPPLIED),
};

const char *cfs_error_name(int64_t code)
{
	const uint64_t value = code < 0 ? -(uint64_t)code : (uint64_t)code;
	const char *name = NULL;

	if (!value)
		return "no error";
	if (value < CFS_E_BADSESSION)
		name = strerrorname_np((int)value);
	else if (value - CFS_E_BADSESSION < CFS_ARRAY_SIZE(statuses))
		name = statuses[value - CFS_E_BADSESSION];
	return name ? name : "an unknown error";
}
