#!/bin/bash
# The driver's messages have the fields of the kubelet's, and its options are documented.
# lane: long
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/csi.sh"

differences() { # SED-SCRIPT: applied to the definitions first
	sed "$1" "$T_TOP/tools/csi/csi.proto" >csi.proto
	cp "$T_TOP/tools/csi/registration.proto" .
	protoc -I. -I/usr/include --include_imports -o ours csi.proto registration.proto &&
		"$T_TOP/selftests/lib/csi_descriptor.py" "$(command -v kubelet)" ours
}
undocumented() { # FILE
	sed -n 's/^\t{ "\([a-z-]*\)", [a-z]*_argument.*/--\1/p' "$T_TOP/tools/csi/config.c" |
		grep -vxFf <(grep -o -- '--[a-z-]*' "$1") | xargs
}

csi_need
is "$(differences '')" "21 methods" "all fields agree"
like "$(differences 's/readonly = 6/readonly = 7/')" 'readonly differs' "a wrong number is found"
like "$(differences 's/int64 used/sint64 used/')" 'usage.used differs' "a wrong type is found"
like "$(differences 's/CLONE_VOLUME = 7/CLONE_VOLUME = 8/')" 'CLONE_VOLUME differs' "a wrong constant is found"
claudefs-csi --help >usage
is "$(undocumented usage)$(undocumented "$T_TOP/docs/man/claudefs-csi.8.scd")" "" "help and manual have every option"
version=$(claudefs-csi --version)
try "the chart names this version's image" grep -q "^image: .*:${version#* }$" "$T_TOP/deploy/claudefs-csi/values.yaml"
done_testing
