# s3.sh: an S3 store behind a fault-injecting proxy, for a test case. Source it after tap.sh.
# shellcheck shell=bash
#
#   s3_start [fake]       starts radosgw (scripts/s3-server.sh; the case needs "# net: host" to
#                         install it) or the store of s3_store.py. Exports AWS_ACCESS_KEY_ID,
#                         AWS_SECRET_ACCESS_KEY, S3_BUCKET, S3_REGION, S3_ENDPOINT (the proxy) and
#                         S3_DIRECT (the store). After s3_stop it resumes with the same ports and data.
#                         With T_S3=minio, MinIO replaces radosgw.
#   s3_stop               connections are refused from now on; also runs at exit
#   s3_ls [PREFIX]        prints "KEY SIZE" lines. These five take whole keys and bypass the proxy.
#   s3_get KEY            to standard output
#   s3_put KEY FILE
#   s3_rm KEY
#   s3_corrupt KEY [OFFSET]   inverts one byte, by default the middle one
#   s3_count VERB [REGEX] requests that reached the proxy, with "KEY [FAULT...]" matching.
#                         DeleteObjects counts as a DELETE of each of its keys, marked "batched".
#   s3_requests VERB [REGEX]   the same by KEY alone, with DeleteObjects as one, by its first key
#   s3_bytes VERB [REGEX]      of objects, in the PUTs or GETs that have succeeded
#   s3_peak VERB [REGEX]       the most requests at one time. In these three VERB is a regex too.
#   s3_count_reset        for all four
#   s3_fault KIND [NAME=VALUE...]   adds a fault; those of different kinds combine
#   s3_fault_clear        removes all faults and releases the requests that they hold
#
# A fault applies to verb=REGEX (PUT, GET, DELETE, LIST) and key=REGEX, after skip=N such requests,
# for count=N of them or until cleared. It spares requests that have the header unless=NAME.
#   The store does not see the request:
#     slowdown            503 SlowDown
#     throttle            the same above rate=100 requests a second, after a burst of as many
#     no_batch            501 for DeleteObjects, as from a store without it
#     error               status=500 code=InternalError; with code= the body is empty
#     error200            an error document with status 200
#     redirect            301 to region=eu-west-1
#     skew                the store's clock is seconds=3600 ahead
#     outage              the connection is closed
#     hang                no reply, until the client gives up or the fault is cleared
#   The store sees it:
#     latency             after ms=30
#     bandwidth           bodies move at kib=8192 KiB/s on each connection; ignores skip and count
#     shared_bandwidth    the same for all connections together
#     key_error           DeleteObjects reports code=InternalError for the keys that match
#     hold                once the fault is cleared, even if the client has gone
#     corrupt_upload      with one bit of the body changed
#     ignore_range        without Range
#     ignore_condition    a PUT that fails its condition is acknowledged
#     lost, hang_reply    and then as with outage and hang
#     truncate            the connection is closed in the middle of the reply's body
#     trickle             the reply's body arrives at 2000 bytes a second
#     archived            a listing gives every key the storage class GLACIER
#     wrong_range         the reply has another range
#     broken_xml          a listing lacks its end
#     short_pages         a listing has at most keys=2 entries
# libcurl repeats a request by itself if a reused connection closes before any reply.
. "$T_TOP/selftests/lib/minio.sh"
s3_dir=$T_DIR/s3 s3_kind='' s3_pid=''
unset AWS_SESSION_TOKEN AWS_PROFILE
export AWS_SHARED_CREDENTIALS_FILE=$T_DIR/aws-credentials no_proxy=127.0.0.1,localhost

s3_install() { if [ "${T_S3-}" = minio ]; then minio_install; else "$T_TOP/scripts/s3-server.sh" install; fi; }

s3_start() {
	local upstream=() port direct_port
	if [ -z "$s3_kind" ]; then
		s3_kind=${1:-${T_S3:-radosgw}}
		cleanup s3_stop
	fi
	mkdir -p "$s3_dir"
	if [ "$s3_kind" = radosgw ]; then
		if ! "$T_TOP/scripts/s3-server.sh" start "$s3_dir" 2>"$T_DIR/s3-server.log"; then
			not_ok "radosgw starts" "$(tail -n 5 "$T_DIR/s3-server.log")"
			exit 1
		fi
	elif [ ! -e "$s3_dir/env" ]; then
		printf 'export %s\n' "AWS_ACCESS_KEY_ID=AKIA$SRANDOM" S3_BUCKET=claudefs \
			"AWS_SECRET_ACCESS_KEY=$SRANDOM/$SRANDOM+$SRANDOM" S3_REGION=us-east-1 >"$s3_dir/env"
	fi
	if [ "$s3_kind" = minio ] && ! minio_start "$s3_dir" 2>"$T_DIR/s3-server.log"; then
		not_ok "MinIO starts" "$(tail -n 5 "$T_DIR/s3-server.log")"
		exit 1
	fi
	# shellcheck source=/dev/null
	. "$s3_dir/env"
	[ "$s3_kind" = fake ] || upstream=("${S3_ENDPOINT##*:}")
	[ ! -e "$s3_dir/ports" ] || mv "$s3_dir/ports" "$s3_dir/ports.old"
	touch "$s3_dir/requests"
	python3 -B "$T_TOP/selftests/lib/s3_proxy.py" "$s3_dir" "${upstream[@]}" >>"$s3_dir/proxy.log" 2>&1 &
	s3_pid=$!
	if ! wait_for 20 test -s "$s3_dir/ports"; then
		not_ok "the S3 proxy starts" "$(tail -n 5 "$s3_dir/proxy.log")"
		exit 1
	fi
	read -r port direct_port <"$s3_dir/ports"
	export S3_ENDPOINT=http://127.0.0.1:$port S3_DIRECT=http://127.0.0.1:$direct_port
}

s3_stop() {
	[ -z "$s3_pid" ] || stop_pid "$s3_pid"
	s3_pid=''
	minio_stop
	[ "$s3_kind" != radosgw ] || "$T_TOP/scripts/s3-server.sh" stop "$s3_dir"
}

s3_curl() { # PATH_BELOW_BUCKET CURL_ARGUMENT...
	curl -q -fsS --max-time "$(slow 120)" --aws-sigv4 "aws:amz:$S3_REGION:s3" \
		-K <(echo "user = $AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY") \
		${AWS_SESSION_TOKEN:+-H "x-amz-security-token: $AWS_SESSION_TOKEN"} \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:2}" "$S3_DIRECT/$S3_BUCKET$1"
}

s3_get() { s3_curl "/$1"; }
s3_put() { s3_curl "/$1" -T "$2"; }
s3_rm() { s3_curl "/$1" -X DELETE; }

s3_has_none() { local keys; keys=$(s3_ls "$1") && [ -z "$keys" ]; } # PREFIX
s3_ls() {
	local prefix=${1-} after='' page entries
	while :; do
		page=$(s3_curl "?list-type=2${prefix:+&prefix=${prefix//\//%2F}}${after:+&start-after=${after//\//%2F}}") ||
			return
		entries=$(sed -n 's|.*<Key>\(.*\)</Key>.*<Size>\([0-9]*\)</Size>.*|\1 \2|p' \
			<<<"${page//<Contents>/$'\n'}")
		[ -z "$entries" ] || echo "$entries"
		[[ $page = *'<IsTruncated>true'* ]] || return 0
		after=${entries##*$'\n'} after=${after% *}
	done
}

s3_corrupt() {
	local file=$s3_dir/corrupt.$BASHPID offset byte
	s3_get "$1" >"$file" || return
	offset=${2:-$(($(stat -c %s "$file") / 2))}
	byte=$(od -An -tu1 -j "$offset" -N 1 "$file") && [ "$byte" ] || return
	printf '%b' "\\x$(printf %02x $((byte ^ 255)))" |
		dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
	s3_put "$1" "$file" && rm "$file"
}

s3_count() { sed -n "s/^$1 //p" "$s3_dir/requests" | grep -cE -- "${2-}" || true; }
s3_count_reset() { : >"$s3_dir/requests" && : >"$s3_dir/transfers"; }

s3_transfers() { # FIGURE VERB [REGEX]
	verb="^($2)\$" key=${3-} awk '$3 !~ ENVIRON["verb"] || $4 !~ ENVIRON["key"] { next }
		$1 == "begin" { requests++; open[$2]; if (++now > peak) peak = now }
		$1 == "end" && $2 in open { now--; bytes += $5 }
		END { printf "%.0f\n", '"$1"' }' "$s3_dir/transfers"
}
s3_requests() { s3_transfers requests "$@"; }
s3_bytes() { s3_transfers bytes "$@"; }
s3_peak() { s3_transfers peak "$@"; }

s3_control() { # PATH LINE...: a fault that cannot be set ends the case
	local out
	out=$(printf '%s\n' "${@:2}" | curl -q -sS --fail-with-body --data-binary @- "$S3_ENDPOINT/$1" 2>&1) &&
		return
	not_ok "the S3 proxy accepts $*" "$out"
	exit 1
}
s3_fault() { s3_control _fault "$@"; }
s3_fault_clear() { s3_control _clear; }
