#!/bin/bash
# sessions.sh: SESSIONS idle TLS sessions with 100 leases each on three servers, and a failover
# just after one more client has died.
. "$T_TOP/tools/bench/fleet.d/lib.sh"

T_TLS=1 IDLE_SECONDS=20
servers_begin
servers_three
cluster_mount a
crowd_start a "$SESSIONS" 100 || { cat crowd.out; exit 1; }
# The sessions stand for other machines, so they must not take the servers' CPU time.
find "/proc/$(cluster_pid crowd)/task" -mindepth 1 -maxdepth 1 -printf '%f\n' | xargs renice -n 19 -p >/dev/null
leader=$(servers_leader) || exit 1
pid=$(cluster_pid "server$leader")
sleep 5
before=$(cpu_ms "$pid")
sleep $IDLE_SECONDS
row "$SESSIONS idle sessions (light): the leader's CPU, % of a core" \
	$(($(cpu_ms "$pid") - before)) $((IDLE_SECONDS * 10)) '<=' 10
row "its memory, MiB" "$(cluster_rss "server$leader")" 1024 '<=' 1024

cluster_mount dead
echo dirty >dead/file
cluster_kill9 dead
cluster_kill9 "server$leader"
start=$SECONDS
mkdir a/after || exit 1
mount_seconds=$((SECONDS - start))
read -r ms evicted lost < <(crowd_result) || { cat crowd.out; exit 1; }
row "after its death, until all are served again, s" "$ms" 1000 '<=' 15
row "the same for a real mount among them" $mount_seconds 1 '<=' 15
row "sessions evicted" "$evicted" 1 '<=' 0
row "leases lost" "$lost" 1 '<=' 0
crowd_stop
finish
