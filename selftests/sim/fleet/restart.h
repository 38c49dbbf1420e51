/* SPDX-License-Identifier: MIT */
/* restart.h - directed tests: what a restart and a power cut cost, on three shards. */
#ifndef CFS_SELFTESTS_FLEET_RESTART_H
#define CFS_SELFTESTS_FLEET_RESTART_H

#include "script.h"

/* It ends its own worlds, and prints the counts. */
bool measure_restarts(uint64_t seed);
void scenario_missed_changes(uint64_t seed);
void scenario_no_witness(uint64_t seed);
void scenario_stray_after_restart(uint64_t seed);
void scenario_power_cut(uint64_t seed);

#endif
