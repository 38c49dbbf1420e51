#!/bin/bash
# top --cluster, the metrics and the page's document charge load to clients, users and jobs.
# lane: ci
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/snapshot_mount.sh"

cluster_real || skip_all "another file system"
groups=$(findmnt -fnt cgroup2 -o TARGET)
[ "$groups" ] || skip_all "no cgroup2 hierarchy"
groups=$(mktemp -d "$groups$(sed -n 's/^0:://p' /proc/self/cgroup)/claudefs.XXXXXX") ||
	skip_all "cgroups cannot be created"
cleanup find "$groups" -depth -type d -delete

claudefs() { "$T_BIN/claudefs" "$@"; }
top() { claudefs top --cluster --once --interval 0.1 "$@" "$CLUSTER_ADDR"; }
in_job() ( # CGROUP UID MOUNT SCRIPT
	mkdir -p "$groups/$1" && echo "$BASHPID" >"$groups/$1/cgroup.procs" && cd "$3" &&
		exec setpriv --reuid "$2" --regid "$2" --clear-groups bash -ec "$4"
)
count() { # LIST KEY VALUE COUNTER
	top --json | python3 -c 'import json, sys
part, key, value, counter = sys.argv[1:]
print(sum(row[counter] for row in json.load(sys.stdin)[part] if str(row[key]) == value))' "$@"
}
reaches() { [ "$(count "${@:2}")" -ge "$1" ]; }
shows() { # WHAT NUMBER LIST KEY VALUE COUNTER
	wait_for 60 reaches "${@:2}"
	is "$(count "${@:3}")" "$2" "$1"
}
page() { curl -fsS "http://127.0.0.1:9520/$1"; }
configure() {
	cluster_stop
	sed -i "/^\[server\]/a $1" claudefsd.conf
	cluster_restart
}

export T_TLS=1
cluster_start 1G
configure "metrics_port = 9520"
cluster_mount a
cluster_mount b nolocal_reads
chmod 777 a
pod=0b5f7a6e-3c1d-4e8a-9f20-5d6c7b8a9e01
odd=$'<b>"\e[2J\\.service'

in_job slurmstepd.scope/job_41/step_0 2001 a 'touch first{1..1000}' &
in_job "kubepods/pod$pod/main" 2002 a 'touch second{1..3000}'
wait $!
in_job $'turned\xe2\x80\xae.service' 2004 b 'stat absent || true' 2>/dev/null
in_job writer.service 2001 a 'head -c 32M /dev/zero >large'
in_job "$odd" 2003 b 'cat large >/dev/null'
shows "a Slurm job has created 1,000 files" 1000 jobs job slurm:41 creates
shows "a pod has created 3,000" 3000 jobs job "pod:$pod" creates
shows "a user's jobs add up" 1001 users uid 2001 creates
shows "so do a client's" 4001 clients id "$(cluster_session a)" creates
shows "write-back is charged to the opener" $((32 << 20)) jobs job writer.service written_bytes
try "so is read-ahead" wait_for 60 reaches $((32 << 20)) users uid 2003 read_bytes
if command -v fio >/dev/null; then
	cluster_mount c nolocal_reads
	in_job direct.service 2004 c 'fio --name r --filename large --readonly --rw randread --bs 64k \
		--direct 1 --ioengine libaio --iodepth 32 >/dev/null'
	cluster_umount c
	try "so are asynchronous direct reads" reaches $((32 << 20)) jobs job direct.service read_bytes
fi
mkdir a/set
head -c 16M /dev/zero >a/set/data
cluster_sync a
mkdir a/set/.snap/s
snapshot_mount s /set/.snap/s nolocal_reads
in_job first.service 2005 s 'dd if=data of=/dev/null bs=4k skip=4095 iflag=direct status=none'
in_job second.service 2006 s 'dd if=data of=/dev/null bs=1M iflag=direct status=none'
cluster_umount s
try "each reader of a snapshot mount is charged" reaches $((1 << 20)) users uid 2006 read_bytes
like "$(top)" 'not counted.* 3000 +pod:' "the table shows the jobs, and says what is not counted"
like "$(top)" '<b>"\?\[2J' "a job's name cannot control the terminal"

like "$(top)" 'turned\?+\.service' "a job's name cannot reverse its line"
like "$(page metrics)" 'claudefs_load_creates_total 40[0-9]{2}.*claudefs_load_client_' \
	"the metrics have the total and the clients"
is "$({ page metrics && page status.json; } | grep -cE 'slurm:|load_user|"uid"')" 0 \
	"the port names no user or job by default"
fails "a client's certificate does not show the load" admin top --tls tls/client
claudefs cert issue --confine /tenant tls client tenant tls/tenant
fails "nor does a confined one" 'refuses|denied|confined' top --tls tls/tenant

cluster_umount a
cluster_umount b
configure "metrics_jobs = on"
cluster_mount a
in_job "$odd" 2003 a 'touch last'
cluster_umount a
shows "a client reports before it ends" 1 users uid 2003 creates
try "metrics_jobs shows jobs, with escaped labels" grep -F \
	'claudefs_load_job_creates_per_second{job_name="<b>\"?[2J\\.service",uid="2003"}' <(page metrics)
cluster_end
done_testing
