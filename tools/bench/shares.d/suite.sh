# suite.sh: fair shares of a leader, under storms of stats, listings and removals.
# shellcheck shell=bash
part storms "another user's p99 during a storm from SESSIONS sessions, beside its idle value"
part alone "the rate of a lone user's storm, beside the earlier programs in BASE_BIN"
size ROUNDS 3 1
size SESSIONS 64 4
size ENTRIES 1000 20
size LOAD_SECONDS 5 1

prepare() { need_base_programs alone; }
