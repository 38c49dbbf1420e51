#!/bin/bash
# After random workloads, rsync finds the sites equal, through planned and forced failovers and
# failbacks, on a link with delay and loss.
# lane: long
# parallel: yes
# timeout: 3600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

work() { # SITE
	seed=$((seed + 1))
	python3 "$T_TOP/selftests/mirror/workload.py" "$1/v" "$seed" "$(long 200 1000)" ||
		not_ok "the workload with seed $seed runs" || exit
}
must() { try "$1" claudefs mirror "${@:2}" || exit; }
# rsync can drop the group entry of an ACL when it copies a directory.
save() { rm -rf "$2" && cp -a "$1/v" "$2"; } # SITE COPY

rounds() { # PRIMARY REPLICA
	for _ in 1 2 3; do
		work "$1"
		must "a round from $1" sync "$1/v"
		mirror_same "$1/v" "$2/v" "makes the sites equal" || exit
	done
}

planned() { # PRIMARY REPLICA
	work "$1"
	save "$1" expected
	must "$2 is promoted" promote "$2/v"
	mirror_same expected "$2/v" "with all changes"
	mirror_same "$1/v" "$2/v" "as the former primary has them"
}

forced() { # PRIMARY REPLICA
	local before snapshot
	work "$1"
	mirror_link down
	must "$2 is promoted by force" promote --force "$2/v"
	work "$1"
	work "$2"
	save "$1" divergent
	save "$2" expected
	mirror_link up
	wait_for 90 mirror_has "$1/v" error primar
	before=$(mirror_link_bytes)
	snapshot=$(claudefs mirror resync --json "$1/v" | json 'j["snapshot"]')
	mirror_same expected "$1/v" "resync gives $1 the new primary's files" || exit
	mirror_same expected "$2/v" "which are unchanged"
	mirror_same divergent "$1/v/.snap/$snapshot" "the snapshot has the divergent ones"
	try "the common data is not sent again" \
		test $(($(number mirror_link_bytes) - before)) -lt $((ballast_mib << 20))
}

seed=$((T_SEED * 1000)) ballast_mib=$(long 16 64)
mirror_begin --rtt 4 --loss 0.2
claudefs volume create a/v
head -c "${ballast_mib}M" /dev/urandom >a/v/.ballast
work a
mirror_pair v
for interval in 1h 1s; do
	claudefs mirror set a/v --interval $interval
	rounds a b
	planned a b
	rounds b a
	forced b a
	rounds a b
	forced a b
	rounds b a
	planned b a
done
mirror_end
