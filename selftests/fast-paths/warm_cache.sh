#!/bin/bash
# `claudefs warmup` fills the cache. The cache survives a remount and kill -9, is bounded by
# cachesize, and serves no data that is outdated, damaged or from another cluster.
# lane: long
# parallel: yes
# timeout: 240
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"

cluster_real || skip_all "another file system"
export KEEP_CACHE=1 LEASE_MS=2000
field() { python3 -c "import json, sys; s = json.load(sys.stdin); print($1)"; }
data() { claudefs status --json "$T_DIR/a" | field "s['data']['$1']"; }
remount() { cluster_umount a && cluster_mount a "${1-}"; }
cache_file() { printf 'cache-a/%016x' "$(stat -c %i "$1")"; }
overwrite() { printf %s "$2" | dd of="$1" bs=1 seek=5000 conv=notrunc status=none; }

cluster_start
cluster_mount a
cluster_mount b
mkdir -p set/dir
head -c 40M /dev/urandom >set/big
for name in changed damaged dirty record; do head -c 300K /dev/urandom >set/dir/$name; done
head -c 9000 /dev/urandom >set/dir/small
echo inline >set/dir/inline
ln -s nowhere set/link
cp -a set b/set
total=$(((40 << 20) + 4 * (300 << 10) + 9000))
cluster_sync b

# ---- warmup
is "$(claudefs warmup --json a/set | field "s['files'], s['fetched_bytes'], s['persistent'], s['errors']")" \
	"7 $total True []" "warmup fetches a tree"
fetched=$(data read_net_bytes)
try "its content is right" diff -r --no-dereference set a/set
is "$(data read_net_bytes)" "$fetched" "and comes from the cache"
like "$(claudefs warmup a/set/big 2>&1)" '^1 file, 40.* cached; fetched 0' "a second warmup fetches nothing"
like "$(python3 -c 'import pty; pty.spawn(["claudefs", "warmup", "a/set"])' </dev/null)" '\[[#.]{24}\] +[0-9]+%' \
	"a terminal gets a progress bar"
out=$(claudefs warmup a/set/big a/absent 2>&1)
like "$? $out" '^1 claudefs warmup: a/absent: No such file.*1 file' "a missing path is reported, and the rest is done"
like "$(claudefs warmup set 2>&1)" '^claudefs warmup: set: not on a ClaudeFS mount$' "so is another file system"
like "$(claudefs warmup --jobs 0 a 2>&1)" 'must be 1 to 32$' "and a bad option"

# ---- the cache outlives its mount
cluster_kill9 a
cluster_mount a
try "after kill -9 the content is right" diff -r --no-dereference set a/set
is "$(data restored_bytes) $(data read_net_bytes)" "$total 0" "and nothing is fetched"
remount
try "after a remount too" diff -r --no-dereference set a/set
is "$(data read_net_bytes)" 0 "and nothing is fetched"

cluster_umount a
overwrite b/set/dir/changed remote
touch -r set/dir/changed b/set/dir/changed
overwrite set/dir/changed remote
overwrite "$(cache_file b/set/dir/damaged)" torn
setfattr -n user.claudefs -v garbage "$(cache_file b/set/dir/record)"
chmod 600 b/set/big
cluster_mount a writeback_delay=3600
try "a remote change, a damaged file and a damaged record do no harm" diff -r --no-dereference set a/set
is $(($(data read_net_bytes) / (300 << 10))) 3 "only these three are fetched"

overwrite a/set/dir/dirty uncommitted
cluster_kill9 a
cluster_mount a
try "a write that was never committed is not served from the cache" cmp set/dir/dirty a/set/dir/dirty

if kernel_has fuse-passthrough && [ ! -e /dev/claudefs_gate ]; then
	remount cache=cto
	cp set/big a/written
	remount cache=cto
	try "a file written under cache=cto is right after a remount" cmp set/big a/written
	is "$(claudefs status --json "$T_DIR/a" | field "s['fuse'].get('read', 0), s['opens']['passthrough']")" "0 1" \
		"and is passed through from its first open"
fi

# ---- a store that was restored from a backup counts the same versions again
save() { head -c 100K /dev/zero | tr '\0' "$1" | dd of=b/model bs=100K iflag=fullblock conv=fsync status=none; }
restart() { # COMMAND...: runs while all is stopped
	cluster_umount a && cluster_umount b && cluster_stop
	"$@"
	cluster_restart && cluster_mount b && cluster_mount a
}
restore() { rm -r store.img state && mv backup/* .; }
for time in now 2020-01-01 @1577836800.123456789; do
	mkdir -p backup
	save 1
	restart cp -a --sparse=always store.img state backup
	save 2
	[ $time = now ] || touch -d $time b/model
	claudefs warmup a/model >/dev/null
	restart restore
	save 3
	[ $time = now ] || touch -d $time b/model
	is "$(tr -s 123 <a/model)" 3 "after a restore, content that was abandoned is not served (mtime: $time)"
done

# ---- a shared directory
mkdir -m 1777 cache-shared
as_user() { setpriv --reuid 54321 --regid 54321 --clear-groups "$@"; }
(cd cache-shared && as_user touch notes 2026122615300000)
cluster_mount shared
claudefs warmup shared/model >/dev/null
cluster_umount shared
is "$(stat -c %a cache-shared cache-shared/claudefs-0 | xargs) $(find cache-shared -uid 54321 | wc -l)" "1777 700 2" \
	"a shared cachedir keeps its mode and its files, and gets a private subdirectory"
is "$(find cache-shared/claudefs-0 -type f | wc -l)" 1 "which holds the cache"
chown 54321 cache-shared/claudefs-0
like "$(claudefs mount -o "cachedir=$T_DIR/cache-shared" "$CLUSTER_ADDR" shared 2>&1)" 'no private subdirectory can be used' \
	"another user's directory of that name is refused"

# ---- bounds
remount cachesize=32M
is "$(($(du -sm cache-a | cut -f1) <= 32))" 1 "a smaller cachesize applies to what the mount finds"
like "$(claudefs warmup a/set 2>&1)" 'do not fit in the cache, which takes 24.*cachesize$' "warmup refuses what does not fit"
remount nokeep_cache
is "$(data restored_bytes) $(find cache-a -type f | wc -l)" "0 0" "nokeep_cache empties the directory"

# ---- another cluster with the same inode numbers, versions and sizes
for fill in 1 2; do
	cluster_umount a
	[ $fill = 2 ] || cluster_umount b
	cluster_stop
	rm -r store.img state
	cluster_start
	cluster_mount b
	head -c 100K /dev/zero | tr '\0' $fill >same
	dd if=same of=b/same bs=100K conv=fsync status=none
	cluster_umount b
	cluster_mount a
	try "cluster $fill serves its own data" cmp same a/same
	try "and it is cached" claudefs warmup a/same
done

cluster_end
done_testing
