#!/bin/bash
# Health, metrics and the status page show the mirrors of all shards.
# lane: long
# parallel: idle
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"
. "$T_TOP/selftests/lib/page.sh"

curl() { site_in a curl "$@"; }
health() { site_in "$1" claudefs health "${@:2}" "$CLUSTER_ADDR"; }
says() { [[ $(health "$1") =~ $2 ]]; } # SITE REGEX
metrics() { curl -sf http://127.0.0.1:9520/metrics; }
metric() { metrics | sed -n "s/^claudefs_$1 //p"; }

SITE_SERVER[a]="metrics_port = 9520"
mirror_begin
odd='<b>"odd'
site_in a claudefs shard add "$CLUSTER_ADDR" >/dev/null
claudefs volume create --shard 0 a/v
claudefs volume create --shard 1 "a/$odd"
for volume in v "$odd"; do
	mirror_pair "$volume" --interval 1s
	try "$volume is mirrored" claudefs mirror sync "a/$volume"
done
is "$(claudefs mirror ls a | grep -c ^primary)" 2 "ls covers both shards"
try "and so does health" wait_for 30 says a "healthy.*/v: primary, lag [0-9]+ s.*/$odd: primary"
try "also at the replica" wait_for 30 says b "healthy.*/v: replica"
is "$(metric mirrors) $(metric mirrors_failing) $(metric mirrors_lagging)" "2 0 0" "metrics count them"

try "a replica gets a quota" claudefs quota set "b/$odd" --bytes 4K
head -c 1M /dev/zero >"a/$odd/large"
try "an error on shard 1 degrades health" wait_for 30 says a "degraded.*! mirror /$odd: .*quota"
try "at both sites" wait_for 30 says b "degraded.*! mirror /$odd: .*quota"
is "$(metric 'mirror_info{.*path="\/<b>\\"odd",role="primary",error=".*quota.*"}')" 1 "a metric has the error"
is "$(metric mirrors_failing) $(metric 'mirror_failing{.*"\/v"}')" "1 0" "the other mirror is not failing"
if command -v node >/dev/null; then
	like "$(page 9520 | grep '^mirrors')" "/$odd.primary.failing.[0-9]+ s.*quota.*/v.primary.ok" "the page shows both"
else
	skip "no node" "the page shows both"
fi
claudefs mirror pause "a/$odd"
try "a paused mirror is only a warning" wait_for 30 says a "healthy.*warning +mirror /$odd is paused"

site_stop agent-a
try "a missing agent degrades health" wait_for 60 says a "degraded.*! mirror /v: no agent"
site_agent a
try "until it is back" wait_for 60 says a "healthy"

for i in {1..70}; do claudefs mirror add "a/new$i" --replica --address "${SITE_HOST[a]}" >/dev/null; done
try "the list is bounded, and keeps the paused end" wait_for 30 says a "healthy.*/$odd: primary.* 8 more"
try "excessive lag degrades health" wait_for 330 eval 'sleep 2; says a "degraded.*odd is 3[0-9][0-9] s behind"'
like "$(metric mirrors_lagging) $(metric 'mirror_lag_seconds{.*odd"}')" '^1 3[0-9][0-9]$' "and is a metric"
claudefs quota set "b/$odd" --bytes none
claudefs mirror resume "a/$odd"
try "a round restores health" wait_for 60 says a healthy
mirror_end
