#!/bin/bash
# docs/guide/import.md, as printed: the client dies in the middle of each copy, all steps run again,
# and no content or attribute differs.
# timeout: 600
# net: host
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/volume_commands.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"
. "$T_TOP/selftests/lib/guide/blocks.sh"
cluster_real || skip_all "this kills a client"
for tool in fpsync rclone; do command -v $tool >/dev/null || skip_all "$tool is not installed"; done
T_TLS='' LEASE_MS=3000

follow() { # HEADING
	local commands
	commands=$(guide_block import "$1") || return
	commands=${commands//\/var\/tmp\//\/mnt\/}
	commands=${commands//\/mnt\//$T_DIR/}
	commands=${commands//old:datasets/old:$S3_BUCKET}
	bash -ec "${commands//server1/$CLUSTER_ADDR}"
}
step() { try "$1" follow "$1"; }
remove_mount() { ! cluster_mounted "$T_DIR/import" || umount -lf "$T_DIR/import"; }

# The copier cannot finish while the test holds back a part of its source.
crash_during() { # HEADING CONDITION RELEASE
	local copier client
	step "Mount for the copy"
	client=$(claudefs status --json import | jq .pid)
	follow "$1" >copier.log 2>&1 &
	copier=$!
	try "the copy is under way" wait_for 120 "$2"
	kill -KILL "$client"
	"$3"
	wait $copier
	try "the client's death fails it" test $? != 0
	step "After a crash"
}
has_half_of_tree() { [ "$(find import/projects -type f 2>/dev/null | wc -l)" -ge 1000 ]; }
has_half_of_bucket() { [ -s import/datasets/part/1 ]; }

# Opens of a file wait for the holder of its write lease.
hold_file() {
	python3 - "$1" <<-'END' &
		import fcntl, signal, sys
		signal.signal(signal.SIGIO, signal.SIG_IGN)
		with open(sys.argv[1]) as file:
		    fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
		    open("holding", "w").close()
		    signal.pause()
	END
	holder=$!
	cleanup release_file
	wait_for 30 test -e holding
}
release_file() { stop_pid "$holder"; }

describe_fully() (
	describe "$1"
	cd "$1" || exit
	find . -type d -printf '%p %Ts\n' | sort
	find . -print0 | sort -z | xargs -0 getfattr -h -d -m '^(user|system)\.' -e hex
)

# These keep the size. The file also keeps its second, and the multipart object has no checksum.
rewrite_file() { echo "$1" >old/busy && touch -d "@1000000000.$1" old/busy; } # DIGIT
rewrite_object() { # DIGIT
	echo "$1" >objects/busy
	try "an object is uploaded in parts" rclone copyto --ignore-times --s3-no-check-bucket \
		--s3-upload-cutoff 0 --s3-disable-checksum objects/busy "old:$S3_BUCKET/busy"
}

make_source() {
	local dir file
	make_tree old
	for dir in old/d{1..30}; do
		mkdir "$dir"
		for file in "$dir"/{1..100}; do echo "$file $SRANDOM" >"$file"; done
		head -c 200000 /dev/urandom >"$dir/sparse"
		head -c 5000 /dev/urandom | dd of="$dir/sparse" bs=1M seek=3 status=none
		truncate -s 4M "$dir/sparse"
		chown -R "$((1000 + ${dir#old/d})):2000" "$dir"
		chmod 4750 "$dir/1"
		setfacl -m u:1234:rw "$dir/2"
		setfacl -d -m g:4321:rx "$dir"
		setfattr -n user.origin -v "$dir" "$dir" "$dir/3"
		ln old/small "$dir/link"
	done
	mkdir old/zz
	touch old/busy
	echo last >old/zz/held
	mkdir -p old/sub/.snap/foreign objects/part
	find old -exec touch -h -d '1 year ago' {} +
	rewrite_file 1
	for file in part/{1..8} held; do
		head -c 100000 /dev/urandom >"objects/$file"
		s3_put "$file" "objects/$file"
	done
}

cluster_start
s3_start radosgw # the fake store lacks the requests of rclone
cd "$T_DIR" || exit 1
cleanup remove_mount
# The killed clients leave their caches behind.
mount -t tmpfs cache /var/cache || exit 1
export RCLONE_CONFIG=$T_DIR/rclone.conf RCLONE_RETRIES=1
unset AWS_CA_BUNDLE
cat >rclone.conf <<END
[old]
type = s3
provider = Other
endpoint = $S3_ENDPOINT
region = $S3_REGION
access_key_id = $AWS_ACCESS_KEY_ID
secret_access_key = $AWS_SECRET_ACCESS_KEY
END
make_source

hold_file old/zz/held
crash_during "Copy from NFS or Lustre" has_half_of_tree release_file
s3_fault hold verb=GET key=held
crash_during "Copy from a bucket" has_half_of_bucket s3_fault_clear

step "Mount for the copy"
step "Copy from NFS or Lustre"
rewrite_file 2
step "Copy from NFS or Lustre"
rewrite_object 1
step "Copy from a bucket"
rewrite_object 2
step "Finish the copy"
step "Copy from a bucket"
is "$(follow Verify 2>verify.log && echo equal)" equal "the verification finds no difference"

cluster_mount a nowsync
is "$(ls a/projects/sub/.snap)" "" "the source's .snap has caused no snapshot"
rm -r old/sub/.snap
touch -r old old/sub
try "contents and attributes are equal" diff <(describe_fully old) <(describe_fully a/projects)
try "holes stay holes" test "$(du -k a/projects/d1/sparse | cut -f 1)" -lt 1024
try "the objects are equal" diff -r objects a/datasets
cluster_end
done_testing
