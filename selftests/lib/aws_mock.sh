# aws_mock.sh: role credentials for the fake store, from aws_mock.py. Source it after s3.sh.
# Every token contains "hunter2".
# shellcheck shell=bash
aws_dir=$T_DIR/aws

aws_write() { echo "$2" >"$aws_dir/new" && mv "$aws_dir/new" "$aws_dir/$1"; } # FILE TEXT
aws_fault() { : >"$aws_dir/faulted" && aws_write fault "${1-}"; } # [KIND]
aws_count() { wc -l <"$aws_dir/$1"; } # issued|faulted
aws_reached() { [ "$(aws_count "$1")" -ge "$2" ]; }

aws_rotate() { # LIFETIME_SECONDS: the store answers ExpiredToken to all earlier tokens
	local -r token=hunter2/$(printf %05000d "$SRANDOM")+=
	aws_write bearer "hunter2+&$SRANDOM"
	aws_write keys "$aws_keys $token $1"
	echo "export AWS_SESSION_TOKEN=$token" >>"$T_DIR/s3/env"
	: >"$aws_dir/issued"
}

aws_start() { # after s3_start fake
	aws_keys="$AWS_ACCESS_KEY_ID $AWS_SECRET_ACCESS_KEY"
	mkdir "$aws_dir"
	aws_fault ''
	aws_rotate 3600
	python3 -B "$T_TOP/selftests/lib/aws_mock.py" "$aws_dir" 2>"$aws_dir/mock.log" &
	cleanup stop_pid $!
	wait_for 20 test -s "$aws_dir/port" || { not_ok "the credential service starts"; exit 1; }
	aws_url=http://127.0.0.1:$(<"$aws_dir/port")
}

aws_use() { # SOURCE: the only one for programs that start from now on
	. "$T_TOP/selftests/lib/aws_env.sh"
	export AWS_ENDPOINT_URL_STS=$aws_url AWS_EC2_METADATA_SERVICE_ENDPOINT=$aws_url/
	case $1 in
	process)
		aws_write config "[default]"$'\n'"credential_process = curl -qfsS '$aws_url/process'"
		export AWS_CONFIG_FILE=$aws_dir/config
		;;
	sts) export AWS_ROLE_ARN=arn:aws:iam::123456789012:role/a+b AWS_WEB_IDENTITY_TOKEN_FILE=$aws_dir/bearer ;;
	container)
		export AWS_CONTAINER_CREDENTIALS_FULL_URI=$aws_url/v1/credentials \
			AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=$aws_dir/bearer
		;;
	imds) export AWS_EC2_METADATA_DISABLED=false AWS_METADATA_SERVICE_TIMEOUT=10 ;;
	esac
}
