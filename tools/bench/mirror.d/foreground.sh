#!/bin/bash
# foreground.sh: durable sequential writes to the primary, during a round and while that round is
# paused. Both sites and the link share the CPUs and the disk of this machine.
. "$T_TOP/tools/bench/mirror.d/lib.sh"

write() { write_copy data "a/v/$1"; }
sent_since() { (($(mirror_link_bytes) - $1 > (MIB << 20) / 32)); } # BYTES
quiet() {
	local before
	before=$(mirror_link_bytes)
	sleep 0.5
	(($(mirror_link_bytes) - before < 65536))
}

sites_start $((MIB + (2 * ROUNDS + 1) * WRITE_MIB))
head -c "${WRITE_MIB}M" /dev/urandom >data
claudefs volume create a/v && user_dir a/v || exit 1
large_files a/v "$MIB" && mirror_pair v --interval 1d && write warmup || exit 1
for ((round = 0; round < ROUNDS; round++)); do
	claudefs mirror resume a/v && wait_for 30 sent_since "$(mirror_link_bytes)" &&
		elapsed_us write "during$round" >>during.us
	is "$? $(mirror_get b/v data_time_ns)" "0 0" "the round outlasts the writes; if not, raise MIB" || exit 1
	claudefs mirror pause a/v && wait_for 30 quiet && elapsed_us write "without$round" >>without.us || exit 1
done
during=$((WRITE_MIB * 1000000 / $(median during.us))) without=$((WRITE_MIB * 1000000 / $(median without.us)))
row "writes during a round to without: $during MiB/s to $without" "$during" "$without" '>=' 0.8
sites_stop
