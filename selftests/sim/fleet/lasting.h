/* SPDX-License-Identifier: MIT */
/* lasting.h - directed tests: a passing fault destroys nothing, and an election restarts no wait. */
#ifndef CFS_SELFTESTS_FLEET_LASTING_H
#define CFS_SELFTESTS_FLEET_LASTING_H

#include "script.h"

void scenario_misread_during_drain(uint64_t seed, bool committed);
void scenario_corrupt_abandoned_write(uint64_t seed);
void scenario_frequent_elections(uint64_t seed);
void scenario_misread_upload(uint64_t seed);
void scenario_backup_ages_out(uint64_t seed);
void scenario_repeated_pull(uint64_t seed);

#endif
