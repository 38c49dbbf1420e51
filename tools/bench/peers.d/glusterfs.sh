# glusterfs.sh: GlusterFS with one brick, and the default options of a volume.
# shellcheck shell=bash disable=SC2154 # measure.sh sets the variables

glusterfs_admin() { run gluster --mode=script --glusterd-sock="$state/socket" "$@"; }

glusterfs_start() {
	local path
	for path in /run/gluster /var/log/glusterfs; do # some of its files always go there
		mkdir -p $path && mount -t tmpfs tmpfs $path || return
	done
	cat >"$state/glusterd.vol" <<-END
		volume management
		type mgmt/glusterd
		option transport-type socket
		option working-directory $state/daemon
		option glusterd-sockfile $state/socket
		end-volume
	END
	start_daemon glusterd --no-daemon --volfile "$state/glusterd.vol" --log-file "$log"
	wait_until 60 glusterfs_admin pool list &&
		glusterfs_admin volume create bench "$address:$state/data" force &&
		glusterfs_admin volume start bench || return
	# shellcheck disable=SC2034 # processes.sh counts the brick's CPU time
	daemons[$(pgrep -x glusterfsd)]=$backend
	note "GlusterFS $(glusterd --version | awk 'NR == 1 { print $2 }') caches attributes for a second"
}

glusterfs_mount() {
	start_client glusterfs --no-daemon --volfile-server="$address" --volfile-id=bench \
		--log-file="$log" "$mnt"
}
