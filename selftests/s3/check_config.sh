#!/bin/bash
# `claudefsd --check-config` and `claudefs doctor` name what is wrong with [s3], and print no secret.
# lane: ci
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

check() { # [LINE...]: of [s3]
	cp claudefsd.conf try.conf
	tier_configure try.conf "$@"
	claudefsd --check-config --config try.conf 2>&1
	echo "exit $?"
}
refused() { # WHAT REGEX [LINE...]
	local text=$'[^\n]*'
	like "$(check "${@:3}")" "^claudefsd: $text$2$text.exit [12]$" "$1"
}
doctor() { tier_json '[f["used"] for f in s["features"] if f["feature"] == "s3"]' claudefs doctor "$@"; }

accepted=$'claudefsd: [s3] credentials from the environment\nthe configuration is right\nexit 0'
tier_start 256M
try "the server claims the prefix" wait_for 30 s3_get fs/owner
is "$(check)" "$accepted" "a running server's own prefix is accepted"
is "$(check "prefix = free")" "$accepted" "so is a free one"
is "$(doctor --config claudefsd.conf)" "[True]" "doctor agrees"
lacks "no probe is left" probe/ s3_ls

AWS_ACCESS_KEY_ID=other refused "a wrong key" "access key"
AWS_SECRET_ACCESS_KEY=other refused "a wrong secret" "secret"
refused "a wrong bucket" "bucket" "bucket = other"
refused "a wrong region" "region" "region = eu-west-1"
s3_fault skew
refused "a wrong clock" "clock"
s3_fault_clear
s3_fault ignore_condition
refused "a store without conditional PUT" "ignores If-None-Match"
s3_fault_clear
cat /proc/sys/kernel/random/uuid >owner
s3_put taken/owner owner
refused "another cluster's prefix" "belongs to another cluster, $(<owner)" "prefix = taken"
like "$(doctor --config try.conf 2>&1)" "doctor: s3: the prefix belongs to another.*\[False\]" \
	"doctor says the same"

refused "an unknown key" "credentials belong in" "secret_access_key = hunter2"
for line in "secret_access_key = hunter2" "sk = hunter2" "sk = 'hunter2" \
	"endpoint = http://user:hunter2@127.0.0.1:${S3_ENDPOINT##*:}" $'[default]\naws_secret_access_key = hunter2'; do
	out=$(check "$line")
	like "${out/*hunter2*/printed}" "try.conf:[0-9]+: " "the secret in '${line##*$'\n'}' is not printed"
done
cluster_end
done_testing
