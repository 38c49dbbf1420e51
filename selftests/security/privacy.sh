#!/bin/bash
# Under umask 000, no log, socket, page or temporary copy is open to other users. Messages escape
# control characters, and the manual's recipe for the recovery directory gives a user nothing of root's.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/shard_client.sh"

cluster_real || skip_all "this needs a real server"
[ "$T_ISOLATED" = net ] || skip_all "needs namespaces"
modes() { stat -c %a "$@" | xargs; }

umask 000
mount -t tmpfs -o mode=755 run /run
cluster_start
cluster_stop
sed -i "/^\[server\]/a metrics_port = 9520" claudefsd.conf
claudefsd --config claudefsd.conf --daemon --log-file "$T_DIR/daemon.log" --pid-file "$T_DIR/daemon.pid"
is "$(modes daemon.log)" 600 "the server's log is private"
kill "$(<daemon.pid)" && wait_for 30 is_absent daemon.pid
cluster_restart
add_shards 1

# ---- a mount's files
mkdir m
mount_daemon() { claudefs mount -o "cachedir=$T_DIR/cache${1:+,$1}" "$CLUSTER_ADDR" m; }
try "a client starts in the background" mount_daemon
echo data >m/file
is "$(modes /run/claudefs/*.{log,sock})" "600 600" "its log and its control socket are private"
is "$(find cache state -type f -perm /077)" "" "so are its cache, and the server's state"
claudefs umount m
install -m 644 /dev/null old.log
install -m 640 /dev/null group.log
for log in old group; do mount_daemon "log=$T_DIR/$log.log" && claudefs umount m; done
is "$(modes old.log group.log)" "600 640" "an existing log is closed to everybody, but stays open to a group"
rm -r /run/claudefs
install -d -m 777 -o 1001 /run/claudefs
try "a client starts although another user has made its directory" mount_daemon
is "$(ls /run/claudefs)" "" "... and puts nothing there"
umount m
rmdir /run/claudefs

# ---- the copy of a move. An agent that kills the command leaves it as it was created.
cluster_mount a
mkdir a/homes bin
setfacl -dm o::rwx a/homes
cp "$T_BIN/claudefs" bin/
printf '#!/bin/bash\nkill -KILL %s\n' "\$PPID" >bin/claudefs-mirror
chmod +x bin/claudefs-mirror
for dir in a a/homes; do
	volume_on 0 $dir/volume
	echo data >$dir/volume/file
	before=$(getfacl -np $dir/volume)
	{ PATH=$T_DIR/bin:$PATH bin/claudefs volume move --yes --json $dir/volume --shard 1; } 2>/dev/null
	is "$(modes $dir/.move-*)" 700 "$dir: the copy of a move is private"
	try "$dir: the move ends" claudefs volume move --yes --json $dir/volume --shard 1
	is "$(getfacl -np $dir/volume)" "$before" "$dir: ... with the volume's own permissions"
done

# ---- the recovery directory
recipe=$(sed -n '/^## Recovery directory/,/^## The cache/s/^    //p' "$T_TOP/docs/reference/writeback.md")
recipe=${recipe//\/mnt\/data/$T_DIR/a}
recover() { (cd entry && echo "$1" >path && bash -ec "${recipe/user=ann/user=nobody}"); } # PATH
install -d -m 700 entry
printf 'xxNEWxx' >entry/data
echo "2 3" >entry/ranges
install -d -o nobody a/user
echo 0123456 | install -o nobody /dev/stdin a/user/file
echo 0123456 | install -m 600 /dev/stdin roots
ln -s "$T_DIR" a/user/trap
try "the recipe for the recovery directory runs" recover user/file
is "$(<a/user/file)" 01NEW56 "... and writes the saved ranges"
fails "a link on the way to root's file stops it" "Permission denied" recover user/trap/roots
is "$(<roots)" 0123456 "... and that file is unchanged"

# ---- the status page
{ echo "this is corrupt" && head -c 300k /dev/urandom; } >a/private-name
cluster_sync a
cluster_umount a
cluster_stop
cluster_flip "$(sed -n 's/^path = //p' claudefsd.conf)" "this is corrupt"
cluster_restart
cluster_mount a
fails "a file is damaged" "Input/output error" cat a/private-name
health_names_it() { [[ $(claudefs health "$CLUSTER_ADDR") = *private-name* ]]; }
try "health names it" wait_for 60 health_names_it
lacks "the status page does not" private-name curl -fsS http://127.0.0.1:9520/status.json

# ---- messages
escaped() { like "$("${@:2}" 2>&1)" '^[[:print:][:space:]]*\\x1b[[:print:][:space:]]*$' "$1"; } # WHAT COMMAND...
printf '[server]\n\033[2Jkey = 1\n' >key.conf
printf '[\033c]\nkey = 1\n' >section.conf
sed 's/^state_dir = .*/&\x1b[2J/' claudefsd.conf >value.conf
escaped "--check-config escapes a key" claudefsd --check-config --config key.conf
escaped "... a section" claudefsd --check-config --config section.conf
escaped "... and a value" claudefsd --print --config value.conf
escaped "mount escapes a path" claudefs mount "$CLUSTER_ADDR" $'\033[2J'
escaped "... and an option" claudefs mount -o $'\033[2J' "$CLUSTER_ADDR" m
cluster_end
done_testing
