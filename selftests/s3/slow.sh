#!/bin/bash
# A stalled GET and a few slow errors fail no read, and restart no recovery point. Lasting ones do.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

s3_start fake
cluster_start 256M
tier_restart "timeout = 3600" "upload_seconds = 3600"
cluster_mount a

reads_despite() { # WHAT NAME FAULT...: each is a list of words
	local fault words
	tier_write "a/$2" 1
	tier_evict "a/$2"
	tier_remount a
	s3_count_reset
	for fault in "${@:3}"; do
		read -ra words <<<"$fault"
		s3_fault "${words[@]}" verb=GET key=blobs/
	done
	try "a read survives $1" timeout "$(slow 60)" cmp "a/$2" <(tier_bytes "$2" $((1 << 20)))
	try "which was injected" test "$(s3_count GET "${words[0]}")" -gt 0
	s3_fault_clear
}
reads_despite "a GET without an answer" one "hang count=1"
reads_despite "a GET that trickles" drip "trickle count=1"
reads_despite "an error after the retry period" two "latency ms=5500 count=3" "error count=3"

flushes_despite_error() { # KEY MS
	s3_count_reset
	s3_fault latency verb=PUT "key=$1" "ms=$2" count=2
	s3_fault error verb=PUT "key=$1" count=1
	tier_write "a/$2" 1
	try "a flush survives a slow error for $1" tier flush a
	is "$(s3_count PUT error) $(grep -c 'no recovery point for now' claudefsd.log)" "1 0" \
		"and its recovery point does not start again"
	s3_fault_clear
}
flushes_despite_error points/ 3500
flushes_despite_error blobs/ 11000

tier_write a/never 1
tier_evict a/never
tier_remount a
s3_fault latency verb=GET key=blobs/ ms=12000
s3_fault error verb=GET key=blobs/
like "$(timeout -s KILL "$(slow 120)" cat a/never 2>&1 >/dev/null)" "Input/output error" \
	"slow errors that last end a read"
tier_expect_health "health gives the cause" "reads of evicted data fail: .*HTTP 500"
s3_fault_clear
try "the file is readable once the store is" wait_for 60 tier_verify a/never 1
cluster_end
done_testing
