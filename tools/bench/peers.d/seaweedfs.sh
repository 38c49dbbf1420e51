# seaweedfs.sh: SeaweedFS with its master, volume server and filer in one process.
# shellcheck shell=bash disable=SC2154 # measure.sh sets the variables

seaweedfs_filer=$address:8888

seaweedfs_stores_files() {
	run curl --silent --fail --noproxy '*' --data-binary probe -X PUT "http://$seaweedfs_filer/probe"
}

seaweedfs_start() {
	mkdir "$state/master" "$state/caches" || return
	start_daemon env -C "$state" weed server -ip="$address" -dir="$state/data" \
		-master.dir="$state/master" -master.telemetry=false -master.volumeSizeLimitMB=1024 \
		-volume.max=64 -filer -filer.localSocket="$state/socket"
	wait_until 120 seaweedfs_stores_files || return
	note "SeaweedFS $(weed version | awk 'NR == 1 { print $3 }')"
}

seaweedfs_mount() {
	new_cache_dir && start_client weed mount -filer="$seaweedfs_filer" -dir="$mnt" \
		-cacheDir="$cache_dir" -localSocket="$cache_dir.socket" -umask=000
}

# A large file fails if its parallel uploads are a new mount's first.
seaweedfs_prepare() { run dd if=/dev/zero of="$mnt/first-write" count=1 conv=fsync status=none; }
