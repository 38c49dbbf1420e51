#!/bin/bash
# A planned promotion under active writers loses no write that returned, even without fsync.
# lane: long
# parallel: yes
# timeout: 600
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/mirror.sh"

# FILE MODE: writes numbered blocks until that fails, and prints their count and the error.
writer() {
	python3 - "$@" <<-'END'
		import errno, os, sys, time
		path, mode = sys.argv[1:]
		count = 0
		try:
		    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
		    while not os.path.exists("stop"):
		        if mode == "create":
		            os.close(fd)
		            fd = os.open(f"{path}.{count:07}", os.O_WRONLY | os.O_CREAT)
		        os.write(fd, b"%8191d\n" % (count + 1))
		        count += 1
		        if mode == "fsync":
		            os.fsync(fd)
		        time.sleep(0.005)
		except OSError as error:
		    print(count, errno.errorcode[error.errno])
	END
}

swap() { # MOUNT of the primary, SITE of the replica
	local mode count error writers=()
	mkdir "$1/v/$1"
	for mode in buffered fsync create; do
		writer "$1/v/$1/$mode" $mode >$mode.out &
		writers+=($!)
	done
	wait_for 30 test -e "$2/v/$1/create.0000050"
	try "site $2 is promoted under writers on $1" claudefs mirror promote "$2/v" || exit
	for mode in buffered fsync create; do
		wait_for 30 test -s $mode.out
		read -r count error <$mode.out
		is "$error" EROFS "$mode: the writer is stopped" || exit
		try "$mode: all its writes arrived" cmp <(seq -f %8191.0f "$count") <(cat "$2/v/$1/$mode"*)
	done
	wait "${writers[@]}"
	mirror_same "$1/v" "$2/v" "the sites are equal"
}

mirror_begin --rtt 20
cleanup touch "$T_DIR/stop"
site_mount a a-nowsync nowsync
site_mount b b-cto cache=cto
try "a volume is mirrored" mirror_pair v --interval 1s
swap a b
swap b a
swap a-nowsync b

# Passthrough writes bypass the client, so the primary cannot stop them without a loss.
exec {held}>b-cto/v/held
echo synced >&$held
sync b-cto/v/held
echo closed >b-cto/v/closed
fails "a promotion is refused while a close-to-open mount has an open file" "cache=cto" claudefs mirror promote a/v
echo late >&$held
exec {held}>&-
try "site a is promoted once that is closed" wait_for 30 claudefs mirror promote a/v
is "$(cat a/v/held a/v/closed)" $'synced\nlate\nclosed' "all its writes arrived"

claudefs mirror set a/v --interval 1h --bandwidth 64K
claudefs mirror sync a/v
head -c 4M /dev/urandom >a/v/slow
site_spawn promote claudefs mirror promote b/v
try "a slow promotion begins" wait_for 30 mirror_has a/v state sending
kill -TERM "$(cluster_pid promote)"
cluster_reap promote 1
try "once it is interrupted, the primary is writable" wait_for 30 touch a/v/after
site_stop agent-a
site_stop agent-b
try "a forced promotion needs no agent" claudefs mirror promote --force b/v
fails "it undoes the unfinished round" "No such file" stat b/v/slow
try "and the volume is writable" touch b/v/slow
mirror_end
