#!/bin/bash
# The layout search on a mirrored spread tree, which changes its site four times in each seed, by
# planned or forced promotions. T_SEARCH replaces the seeds with others, such as '7 12'.
# lane: long
# timeout: 3600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"
. "$T_TOP/selftests/lib/spread.sh"
. "$T_TOP/selftests/layouts/transcripts.sh"
STEPS=100
SWITCHES=4

read -ra seeds <<<"${T_SEARCH:-$(seq -s ' ' "$T_SEED" $((T_SEED + $(long 4 29))))}"
mirror_begin
layouts_admit_users
for site in a b; do
	try "site $site gets a second shard" site_in $site claudefs shard add "$CLUSTER_ADDR"
	spread_await_shards $site 2
done
for seed in "${seeds[@]}"; do
	layouts_create plain "$seed"
	layouts_record plain "$seed" $STEPS --switches $SWITCHES
	layouts_create promoted "$seed"
	try "seed $seed: the tree is mirrored" mirror_pair "promoted.$seed" --interval 2s
	layouts_record promoted "$seed" $STEPS --switches $SWITCHES --replica "$T_DIR/b/promoted.$seed"
	layouts_expect_plain promoted "$seed"
	for site in a b; do claudefs mirror remove --force "$site/promoted.$seed"; done
done
mirror_end
