# up-s3.sh: the S3 server of `make up S3=1`, for up.sh. Its data is in $UP/s3.
# shellcheck shell=bash

# Sets S3, and starts the server. Files may be only in the bucket, so S3 cannot be turned off again.
s3_prepare() {
	local previous=0 dir
	[ ! -e "$UP/s3/credentials" ] || previous=1
	S3=${S3:-$previous}
	[ "$S3" -ge $previous ] ||
		die "S3=0: the data in ${UP#"$PWD/"} is for S3=1; set UP to another directory"
	[ "$S3" = 1 ] || return 0
	for dir in "$UP" "$UP"/node[1-7]; do
		if [ $previous = 0 ] && server_pid "$dir" >/dev/null; then
			die "S3=1: it is up without S3: run make down first"
		fi
	done
	[ $previous = 1 ] || echo "setting up an S3 server, which may install radosgw" >&2
	scripts/s3-server.sh start "$UP/s3" >"$UP/s3.log" 2>&1 ||
		die "the S3 server did not start: $(tail -n 1 "$UP/s3.log")"
	# shellcheck source=/dev/null
	. "$UP/s3/env"
	(umask 077 && printf '[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n' \
		"$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" >"$UP/s3/credentials.new")
	mv "$UP/s3/credentials.new" "$UP/s3/credentials"
	# The servers must not pick up the caller's own credentials or proxy.
	unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN AWS_PROFILE AWS_DEFAULT_PROFILE
	export no_proxy=127.0.0.1
}

s3_section() { # for a server's configuration
	[ "$S3" = 0 ] || printf '%s\n' "" "[s3]" "endpoint = $S3_ENDPOINT" "bucket = $S3_BUCKET" \
		"region = $S3_REGION" "prefix = up" "credentials_file = $UP/s3/credentials"
}

s3_report() {
	echo "s3:         bucket $S3_BUCKET at $S3_ENDPOINT; credentials in ${UP#"$PWD/"}/s3/env"
}
