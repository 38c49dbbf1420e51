#!/bin/bash
# The commands of docs/guide/{install,production,accounts,users}.md work as printed, with the effect
# that the page states. The programs are those of `make install`, or those in INSTALLED_PREFIX.
# lane: long
# timeout: 600
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/servers.sh"
. "$T_TOP/selftests/lib/netns.sh"
. "$T_TOP/selftests/lib/guide/machines.sh"
. "$T_TOP/selftests/lib/guide/blocks.sh"

GUIDE_PAGES=(install production accounts)
backup=/var/lib/claudefs-backup
cron() { # MACHINE FILE: runs that job as cron does
	on "$1" "env -i PATH=/usr/bin sh -c \"\$(cut -d ' ' -f 7- /etc/cron.d/$2 | sed 's/.%/%/')\"" 2>&1
}
as_ann() { # COMMANDS
	on client1 "HOME=/mnt/data/home/ann setpriv --reuid 1000 --regid 1000 --clear-groups bash -ec ${1@Q}"
}
user_follows() { try "a user follows '$1'" as_ann "cd; $(guide_block users "$1" || echo false)"; } # HEADING
separate() { on server1 "claudefs target ls" | grep '^0 .* journal '; }
serves_metrics() { on "$1" "curl -fsS http://127.0.0.1:9511/metrics" | grep -x 'claudefs_health_ok 1'; }

[ "$T_ISOLATED" ] || skip_all "no mount namespace to install into"
for tool in curl jq; do command -v $tool >/dev/null || skip_all "no $tool"; done
unset MAKEFLAGS MFLAGS MAKELEVEL
prefix=${INSTALLED_PREFIX-/usr/local}
if [ ! -v INSTALLED_PREFIX ]; then
	try "make install" make -C "$T_TOP" B="${T_BIN%/release/bin}" DESTDIR="$T_DIR/root" install || exit
	mount -t overlay -o "lowerdir=$T_DIR/root/usr:/usr" none /usr || skip_all "no overlay over /usr"
fi
export GUIDE_INSTALLED=1 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin
machines_begin server{1,2,3} client1 backup1
is "$(on server1 "type -P claudefs claudefsd" | xargs)" \
	"$prefix/bin/claudefs $prefix/sbin/claudefsd" "the machines run the installed programs"
follow_installation

follow "Separate the journal"
on server1 "sed -i '/^.server/a dedicated_journal = on' /etc/claudefs/claudefsd.conf
	systemctl restart claudefsd"
try "dedicated_journal empties the first target of a running server" wait_for 120 separate
follow "Check the fast paths"

follow "Back up the CA and the metadata"
like "$(on backup1 "tar -tf $backup/etc.tar.gz")" claudefs/ca/ca.key "the other machine has the CA"
try "and the metadata" on backup1 "test -s $backup/meta-??"
on server1 "rm $backup/meta-??"
is "$(cron server1 claudefs)" "" "the cron job sends no mail"
try "and writes a backup" on server1 "test -s $backup/meta-??"
is "$(cron backup1 claudefs-age)" "" "a recent copy raises no alarm"
on backup1 "touch -d '2 hours ago' $backup/meta-??"
like "$(cron backup1 claudefs-age)" "out of date" "an old one does"

follow "Monitor"
for i in 1 2 3; do try "server$i reports a healthy cluster" wait_for 30 serves_metrics "server$i"; done

follow "Create the homes"
like "$(on client1 "claudefs quota get /mnt/data/home/ann")" " 100.* GiB " "a new home has the quota"
on client1 "echo text >/mnt/data/home/ann/note; claudefs snapshot create /mnt/data/home now
	rm /mnt/data/home/ann/note" >&2
is "$(on client1 "cat /mnt/data/home/ann/.snap/now/note")" text "its own snapshots"
like "$(on client1 "claudefs trash ls /mnt/data/home/ann")" note "and a trash"

as_ann "mkdir ~/thesis; echo text >~/thesis/main.tex"
for heading in "Check your quota" "Restore a removed file" "Restore an earlier version" \
	"What a crash loses" "Why a job waits"; do
	user_follows "$heading"
done
is "$(as_ann "cat ~/thesis/main.tex")" text "the user has the file back"

follow "Add a user"
follow "Raise quotas"
like "$(on client1 "claudefs quota get /mnt/data/home/ann")" " 200.* GiB " "an existing home has the new quota"
follow "Find who fills the space"
on client1 "echo text >/mnt/data/home/bob/note; claudefs snapshot create /mnt/data/home last" >&2
follow "Remove a user"
is "$(on client1 "ls /mnt/data/home")" ann "that home is gone"

follow "Create the projects and the scratch space"
on client1 "mkdir -p /mnt/data/projects/one" >&2
like "$(on client1 "claudefs quota get /mnt/data/projects/one")" " 10.* TiB " "a new project has the quota"
like "$(on client1 "claudefs quota get /mnt/data/scratch/ann")" " 50.* TiB " "and so has a user's scratch space"

follow "Run an acceptance test"
is "$(on client1 "stat -c %s /mnt/data/test/file")" $((100 << 20)) "the deleted file is back"
follow "Remove the test's files"
is "$(on client1 "ls /mnt/data" | xargs)" "home projects scratch" "only the users' trees remain"

all_followed

GUIDE_PAGES=(shards)
follow "A billion files"
on client1 "mkdir -p /mnt/data/scratch/bob/job{1..8}" >&2
like "$(on client1 "claudefs quota get /mnt/data/scratch/bob")" " 50.* TiB .* 20000000 " \
	"a new user's scratch space has both limits"
is "$(on client1 "for job in /mnt/data/scratch/bob/*; do claudefs info \$job; done" |
	grep -o 'shard [0-9]*$' | sort -u | wc -l)" 2 "whose jobs use both shards"
done_testing
