# minio.sh: MinIO as the store behind s3.sh, from conda-forge unless it is installed.
# shellcheck shell=bash
minio_prefix=$T_TOP/build/dl/minio minio_pid=''

minio_program() { PATH=$PATH:$minio_prefix/bin command -v minio; }

minio_install() { # needs the host's network
	minio_program >/dev/null || command -v micromamba >/dev/null ||
		skip_all "neither minio nor micromamba is installed"
	{
		flock -w 900 9 || return
		minio_program >/dev/null ||
			timeout 600 micromamba create -q -y -p "$minio_prefix" -c conda-forge minio-server >&2
	} 9>"$minio_prefix.lock"
}

minio_start() { # DIR: its file env has the keys and the bucket, and gets S3_ENDPOINT
	grep -q S3_ENDPOINT "$1/env" || python3 -c 'import socket
port = socket.create_server(("127.0.0.1", 0)).getsockname()[1]
print(f"export S3_ENDPOINT=http://127.0.0.1:{port}")' >>"$1/env"
	# shellcheck source=/dev/null
	. "$1/env"
	HOME=$1 MINIO_ROOT_USER=$AWS_ACCESS_KEY_ID MINIO_ROOT_PASSWORD=$AWS_SECRET_ACCESS_KEY \
		MINIO_KMS_SECRET_KEY=tier-key:$(printf %032d 1 | base64) MINIO_UPDATE=off MINIO_BROWSER=off \
		"$(minio_program)" server --quiet --address "${S3_ENDPOINT#http://}" "$1/minio" >&2 &
	minio_pid=$!
	S3_DIRECT=$S3_ENDPOINT wait_for 120 minio_has_bucket
}

minio_has_bucket() { s3_curl "" --head >/dev/null || s3_curl "" -X PUT; }

minio_stop() {
	[ -z "$minio_pid" ] || stop_pid "$minio_pid"
	minio_pid=''
}
