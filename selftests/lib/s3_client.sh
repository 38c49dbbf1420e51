# s3_client.sh: drives selftests/progs/s3call, and the checks that every store must pass.
# Source it after s3.sh.
# shellcheck shell=bash
client_pid=''

client_close() { # sets $answer to what the client printed while closing
	[ "$client_pid" ] || return 0
	echo quit >&"$to_client"
	exec {to_client}>&-
	answer=$(cat <&"$from_client")
	exec {from_client}<&-
	wait "$client_pid" || not_ok "the client exits cleanly" "status $?: $answer"
	client_pid=''
}

client_open() { # OPTION=VALUE...
	client_close
	[ -p commands ] || mkfifo commands answers
	"$T_PROGS/s3call" "endpoint=$S3_ENDPOINT" "bucket=$S3_BUCKET" prefix=fs/a "$@" <commands >answers &
	client_pid=$!
	exec {to_client}>commands {from_client}<answers
	read -r -u "$from_client" answer
	[ "$answer" = ok ] || { not_ok "the client opens with $*" "$answer"; exit 1; }
}

ask() { # COMMAND: sets $answer
	echo "$*" >&"$to_client"
	read -r -t "$(slow 120)" -u "$from_client" answer || { not_ok "the client answers $*"; exit 1; }
	echo "$answer" >>all-answers
}

expect() { ask "$1"; like "$answer" "^($2)\$" "$3"; } # COMMAND REGEX WHAT

expect_range() { # KEY FILE OFFSET LEN WHAT
	tail -c "+$(($3 + 1))" "$2" | head -c "$4" >wanted
	ask "get $1 $3 $4 got"
	is "$answer $(cksum <got)" "ok $(stat -c %s wanted) $(stat -c %s "$2") $(cksum <wanted)" "$5"
}

expect_probe() { # REGEX WHAT [OPTION=VALUE...]
	client_open "${@:3}"
	expect probe "$1" "$2"
}

check_objects() {
	head -c 3000001 /dev/urandom >large
	echo small >small
	: >empty
	expect_probe ok "the probe succeeds"
	is "$(s3_ls)" "" "and leaves nothing"
	expect "put d/large large" ok "PUT from several buffers"
	try "the object is below the prefix" cmp large <(s3_get fs/a/d/large)
	expect_range d/large large 0 3000001 "GET of a whole object"
	expect_range d/large large 1234567 70000 "GET of a range"
	expect_range d/large large 3000000 4096 "GET across the end"
	expect "get d/large 3000001 1 got" "ERANGE .*" "GET at the end"
	expect "put empty empty" ok "PUT of an empty object"
	expect "get empty 0 1 got" "ERANGE .*" "GET of an empty object"
	expect "get missing 0 1 got" "ENOENT .*" "GET of a missing object"
	expect "create once small" ok "exclusive PUT of a new key"
	expect "create once large" "EEXIST .*" "exclusive PUT of an existing key"
	expect_range once small 0 100 "which keeps its content"
	expect "delete once" ok "DELETE"
	expect "delete once" ok "DELETE of a missing object"
	expect "list - 1000" "ok d/large:3000001 empty:0" "LIST shows keys and sizes"
	ask "upload 8 24 100000"
	expect "download 8 24 100000" ok "eight threads call at once"
}

check_batches() {
	ask "upload 8 24 10"
	s3_count_reset
	expect "purge load/ 20" ok "DELETE of several keys"
	is "$(s3_requests DELETE) $(s3_ls fs/a/load/ | wc -l)" "1 4" "takes one request, and spares other keys"
	expect "purge load/ 1000" ok "also of 1000, most of them missing"
	is "$(s3_requests DELETE) $(s3_ls fs/a/load/ | wc -l)" "2 0" "with one more request"
}

check_listings() {
	local key all="ok l/a:6 l/b:6 l/c/d:6 l/e:6 l/z:6"
	for key in a b c/d e z; do ask "put l/$key small"; done
	for key in 'f%20g' 'f%2Bg' 'f%252Fg' 'f%26%3C' 'f%C3%A9' "f$(printf %0130d 0)"; do
		s3_put "fs/a/l/$key" small || not_ok "the store accepts the key $key"
	done
	s3_put fs/ab small
	expect "list l/ 1000" "$all" "LIST skips foreign keys"
	expect "list l/ 1" "$all" "also if a page holds nothing else"
	expect "list l/ 2 l/b" "ok l/c/d:6 l/e:6 l/z:6" "LIST starts after a key"
	expect "list none 5" ok "LIST without a match"
	s3_count_reset
	s3_fault short_pages keys=2
	expect "list l/ 1000" "$all" "LIST follows short pages"
	try "which took several requests" test "$(s3_count LIST)" -ge 5
	s3_fault_clear
}

check_refusals() {
	AWS_ACCESS_KEY_ID=unknownkey expect_probe "EACCES .*does not know the access key.*" \
		"a wrong access key is named"
	AWS_SECRET_ACCESS_KEY=wrongsecret expect_probe "EACCES .*secret key is wrong.*" \
		"a wrong secret is named"
	expect "put k large" "EACCES .*secret key is wrong.*" "also for a large upload"
	expect_probe "ENXIO .*bucket nowhere does not exist.*" "a wrong bucket is named" bucket=nowhere
	expect "get k 0 1 got" "ENXIO .*" "GET does not take it for a missing object"
	expect "delete k" "ENXIO .*" "nor does DELETE"
}

check_secrecy() {
	client_close
	fails "no message quotes a credential" "" grep -F -e "$AWS_ACCESS_KEY_ID" \
		-e "$AWS_SECRET_ACCESS_KEY" -e unknownkey -e wrongsecret -e sessiontoken all-answers
}
