#!/bin/bash
# units.sh first|second: a service of the machine that vm/guest/systemd.sh sets up, with the
# packages in /share. /mnt/a is NFS from the kernel's server, and /mnt/b from Ganesha. Prints TAP.
. "$T_TOP/selftests/lib/tap.sh"
stty -onlcr <&1
T_POLL_SECONDS=1
FREEZER=/sys/fs/cgroup/job

show_logs() { diag "$(journalctl -n 60 --no-pager; tail -n 60 /var/log/ganesha/ganesha.log)"; }
must() { try "$@" || { show_logs && exit 1; }; }
as_user() { setpriv --reuid 1000 --regid 1000 --clear-groups env HOME=/tmp "$@"; }
is_exported() { claudefs nfs ls | grep -q 'state *exported'; }
ganesha_serves() { nfs-ls 'nfs://127.0.0.1/?version=4&nfsport=2050'; }
ganesha_waits() { [ "$(grep -c 'claudefs: .*127.0.0.1' /var/log/ganesha/ganesha.log)" -gt 5 ]; }
block() { sed -n "/^    $2/,/^\$/s/^    //p" "$T_TOP/docs/guide/$1"; }       # GUIDE FIRST-WORDS
mount_both() {
	must "the kernel's export is mounted" mount -t nfs -o vers=4.2 127.0.0.1:/srv/data /mnt/a
	must "so is Ganesha's" mount -t nfs -o vers=4.2,port=2050 127.0.0.1:/ /mnt/b
}
job() { # DIRECTORY: commits until /tmp/stop exists, and notes each commit
	# shellcheck disable=SC2016 # the user's shell expands them
	as_user sh -ec 'mkdir "$1"; cd "$1"; git init -q .
		for i in $(seq 1000); do
			head -c 100k /dev/urandom >$i && git add $i
			git -c user.name=ann -c user.email=ann@example.org commit -qm $i
			echo $i >"/tmp/${1##*/}.done"
			[ ! -e /tmp/stop ] || break
		done' sh "$1"
}

keep_open() { # FILE: as git does, it writes a new read-only file, and closes it after /tmp/stop
	# shellcheck disable=SC2016 # the user's shell expands them
	as_user sh -Cec 'umask 222; { echo before
		until [ -e /tmp/stop ]; do sleep 1; done; echo after; } | cat >"$1"' sh "$1"
}

set_up() {
	must "the packages install" dpkg -i --no-triggers /share/*.deb
	must "a cluster is created" claudefs cluster init --start --listen 127.0.0.1 --size 2G /srv/target.img
	mkdir /srv/data
	block nfs.md SOURCE= | sed 's/10\.0\.0\.1/127.0.0.1/; s/^NFS_CLIENTS=.*/NFS_CLIENTS=127.0.0.1/' \
		>/etc/claudefs/data.mount
	must "the NFS unit starts" systemctl enable --now claudefs-nfs@data.service
	must "and exports" wait_for 120 is_exported
	install -d -o 1000 -g 1000 /srv/data/ann

	block nfs.md NFS_CORE_PARAM | sed -E '/Data_Servers/d; s/192\.0\.2\.[^;"]*/127.0.0.1/
		s/^NFS_CORE_PARAM \{/& NFS_Port = 2050;/
		s/^NFSv4 \{/& Lease_Lifetime = 20; Grace_Period = 20;/' >/etc/ganesha/ganesha.conf
	[ -d /etc/claudefs/tls ] || sed -i /TLS_Dir/d /etc/ganesha/ganesha.conf
	block nfs.md 'options nfsv4' >/etc/modprobe.d/claudefs-nfs.conf
	must "Ganesha starts" systemctl enable --now nfs-ganesha.service
	must "and serves" wait_for 120 ganesha_serves
}

first() {
	set_up
	mount_both
	job /mnt/a/ann/kernel >kernel.log 2>&1 &
	local -r kernel=$!
	mkdir $FREEZER
	{ echo $BASHPID >$FREEZER/cgroup.procs && job /mnt/b/ann/ganesha; } >ganesha.log 2>&1 &
	local -r ganesha=$!
	keep_open /mnt/b/ann/open >open.log 2>&1 &
	local -r open=$!
	must "a user's jobs run" wait_for 240 test -e /tmp/kernel.done -a -e /tmp/ganesha.done
	# Ganesha's reply cache dies with it, so NFS would execute a rename that is in flight twice.
	echo 1 >$FREEZER/cgroup.freeze
	must "the job on Ganesha is between two system calls" wait_for 120 grep -qx 'frozen 1' $FREEZER/cgroup.events
	systemctl kill -s KILL claudefsd claudefs-mount@data nfs-ganesha
	echo 0 >$FREEZER/cgroup.freeze
	touch /tmp/stop
	wait $kernel
	is "$? $(cat kernel.log)" "0 " "the job on the kernel's server outlasts the death of server and mount"
	wait $ganesha
	is "$? $(cat ganesha.log)" "0 " "the other one outlasts that of Ganesha" || show_logs
	wait $open
	is "$? $(cat open.log /mnt/b/ann/open | xargs)" "0 before after" "so does an open read-only file" || show_logs

	systemctl -q disable claudefsd
	for view in a b; do as_user cp /share/libclaudefs1_*.deb /mnt/$view/ann/last.$view; done
}

second() {
	must "without the cluster, Ganesha keeps trying" wait_for 600 ganesha_waits
	systemctl start claudefsd
	must "with it, the kernel's server exports" wait_for 240 is_exported
	must "and Ganesha serves" wait_for 240 ganesha_serves
	mount_both
	for view in a b; do
		try "the file that was closed last on /mnt/$view is intact" cmp /share/libclaudefs1_*.deb /mnt/$view/ann/last.$view
	done
	for name in kernel ganesha; do
		try "the repository $name is intact" as_user git -C /mnt/a/ann/$name fsck --strict
		is "$(as_user git -C /mnt/b/ann/$name log -1 --format=%s)" "$(cat /tmp/$name.done)" "with its last commit"
	done
	umount /mnt/a /mnt/b
}

if [ "$1" = first ]; then first; else second; fi
done_testing
