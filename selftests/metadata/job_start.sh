#!/bin/bash
# The first minute of a job costs few requests: creates in a directory that was made elsewhere, an
# import of many small modules, and records of a shared file under a quota, which stays exact.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
cluster_real || skip_all "this counts the server's work"
RECORD=47008

requests() { # MOUNT OPCODE...
	claudefs status --json "$1" | python3 -c '
import json, sys
print(sum(n for op, n in json.load(sys.stdin)["requests"].items() if op.lower() in sys.argv))' "${@:2}"
}
entries() { number cluster_status "s['shard']['batches']"; }
at_most() { try "$3: $2" test "$2" -le "$1"; } # LIMIT COUNT WHAT
# FILE COUNT: four mounts interleave so many records each, and print the bytes that were accepted.
interleave() {
	python3 - "$1" "$2" $RECORD <<-'EOF'
		import concurrent.futures, errno, os, sys
		count, size = int(sys.argv[2]), int(sys.argv[3])
		def write(rank):
		    fd, accepted = os.open(f"rank{rank}/{sys.argv[1]}", os.O_WRONLY), 0
		    try:
		        for i in range(count):
		            accepted += os.pwrite(fd, bytes([rank + 1]) * size, (4 * i + rank) * size)
		    except OSError as error:
		        if error.errno != errno.EDQUOT:
		            raise
		    os.fsync(fd)
		    return accepted
		print(sum(concurrent.futures.ThreadPoolExecutor(4).map(write, range(4))))
	EOF
}

cluster_start 512M
cd "$T_DIR" || exit 1
cluster_mount maker nowsync
mkdir -p maker/{out,large,small} maker/site/p{0..49}
for module in maker/site/p{0..49}/m{0..7}.py; do echo "name = '$module'" >"$module"; done
python3 -m compileall -q maker/site
for dir in large small; do head -c 8192 /dev/zero >"maker/$dir/shared"; done
try "a quota that is far from full" claudefs quota set maker/large --bytes 100G
try "and a tight one" claudefs quota set maker/small --bytes 20M
cluster_umount maker
for rank in 0 1 2 3; do cluster_mount "rank$rank"; done

for i in {1..400}; do : >"rank0/out/$i"; done
at_most 480 "$(requests rank0 lookup getattr readdir mknode)" "requests for 400 creates"

try "400 modules are imported" env PYTHONPATH=rank1/site python3 -BSc '
for p in range(50):
    for m in range(8):
        __import__(f"p{p}.m{m}")'
at_most 330 "$(requests rank1 lookup getattr readdir)" "requests for their names"
: >rank2/site/p7/late
try "a listed directory shows another mount's new name" test -e rank1/site/p7/late

before=$(entries)
is "$(interleave large/shared 500)" $((2000 * RECORD)) "2,000 records are written"
at_most 500 $(($(entries) - before)) "log entries for them"

accepted=$(interleave small/shared 500)
is "$(tr -d '\0' <rank0/small/shared | wc -c)" "$accepted" "all that the tight quota accepts is stored"
used=$(($(stat -c %b rank0/small/shared) * 512))
at_most $((20 << 20)) $used "within the limit"
at_most $((2 * RECORD)) $(((20 << 20) - used)) "which is used up, apart from"
for rank in 0 1 2 3; do cluster_umount "rank$rank"; done
cluster_end
done_testing
