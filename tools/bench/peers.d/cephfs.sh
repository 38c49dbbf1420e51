# cephfs.sh: CephFS with one monitor, one metadata server and BlueStore, through ceph-fuse.
# $cephfs_osds and $cephfs_replicas default to 1. There is no authentication. No manager runs,
# because no request involves it.
# shellcheck shell=bash disable=SC2154 # measure.sh sets the variables

cephfs_configure() { # FSID
	cat >"$CEPH_CONF" <<-EOF
		[global]
		fsid = $1
		mon_host = v2:$address:3300
		public_addr = $address
		ms_bind_msgr1 = false
		auth_cluster_required = none
		auth_service_required = none
		auth_client_required = none
		keyring = /dev/null
		run_dir = $state
		crash_dir = $state
		admin_socket = ""
		log_file = $log
		mon_cluster_log_to_file = false
		mon_data = $state/mon
		mon_data_avail_crit = 1
		mon_allow_pool_size_one = true
		mds_data = $state
		osd_data = $state/data/\$id
		osd_pool_default_size = ${cephfs_replicas:-1}
		osd_pool_default_pg_autoscale_mode = off
		osd_crush_chooseleaf_type = 0
		bluestore_block_size = $(($(image_mib) << 20))
	EOF
}

cephfs_admin() { run ceph --connect-timeout 60 "$@"; }

cephfs_is_active() { cephfs_admin mds stat && grep -q up:active "$work/output"; }

cephfs_start() {
	local fsid osd_uuid id
	export CEPH_CONF=$state/ceph.conf
	fsid=$(</proc/sys/kernel/random/uuid)
	cephfs_configure "$fsid"
	run monmaptool --create --fsid "$fsid" --addv a "v2:$address:3300" "$state/monmap" &&
		run ceph-mon -i a --mkfs --monmap "$state/monmap" || return
	start_daemon ceph-mon -f -i a
	for ((id = 0; id < ${cephfs_osds:-1}; id++)); do
		osd_uuid=$(</proc/sys/kernel/random/uuid)
		mkdir "$state/data/$id" && cephfs_admin osd new "$osd_uuid" &&
			run ceph-osd -i $id --mkfs --osd-uuid "$osd_uuid" || return
		start_daemon ceph-osd -f -i $id
	done
	start_daemon ceph-mds -f -i a
	cephfs_admin osd pool create metadata 16 && cephfs_admin osd pool create data 16 &&
		cephfs_admin fs new bench metadata data && wait_until 120 cephfs_is_active || return
	note "CephFS $(ceph-mon --version | cut -d' ' -f3) is mounted with ceph-fuse"
}

cephfs_mount() { start_client ceph-fuse -f "$mnt"; }
