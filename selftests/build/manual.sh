#!/bin/bash
# Whatever options and keys the programs' own tables have, --help, manual pages and completion know, and completion offers
# nothing else.
# lane: ci
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

cd "$T_TOP" || exit 1
. tools/completion/claudefs.bash
sorted() { tr -s ' \t\n' '\n' | sed '/^$/d' | sort -u | tr '\n' ' '; }
long_options() { # FILE: the options in its tables for options.h or getopt_long(3)
	{
		echo --help
		grep -oE '\{ "[a-z0-9-]+", ([a-z]+_argument|\.(letter|flag|text|number|size|parse) )' "$1" |
			sed 's/{ "\([^"]*\)".*/--\1/'
		! grep -q CMD_ACCESS_OPTIONS "$1" || echo --config --tls
	} | sorted
}
shared_options() { # FILE: the options that its table of actions for volume/args.h names
	{ echo help json; grep -oE ', "[a-z -]*", [0-9],' "$1" | cut -d'"' -f2; } | sed 's/[a-z-]\+/--&/g' | sorted
}
missing() { # TEXT WORD...: the words that it does not have
	local text=$1 word
	shift
	for word; do grep -qE -- "(^|[^a-z_-])$word([^a-z_-]|\$)" <<<"$text" || printf '%s ' "$word"; done
}
offers() { # FUNCTION WORD...: what is offered at the last word
	local COMP_WORDS=("${@:2}") COMP_CWORD=$(($# - 2)) COMPREPLY=()
	"$1"
	printf '%s\n' "${COMPREPLY[@]}" | sorted
}
page() { sed 's/\\_/_/g; s/[*]//g' "docs/man/$1.scd"; }

man=$(page claudefs.1)
mapfile -t verbs < <(sed -n 's/^\t{ "\([a-z0-9]*\)", cmd_.*/\1/p' tools/claudefs/main.c)
[ ${#verbs[@]} -gt 8 ] && ok "the table of verbs is found" || not_ok "the table of verbs is found" "${verbs[*]}"
is "$(offers _claudefs claudefs '')" "$(sorted <<<"${verbs[*]} --help --version")" "completion offers each verb"
for verb in "${verbs[@]}" "device ls" "device bench" "s3 restore"; do
	case $verb in
	device) continue ;; # it has verbs of its own
	'device bench') source=device_bench.c ;;
	fastpath) source=cmd_tier.c ;;
	's3 restore') source=s3_restore.c ;;
	*) source=cmd_${verb%% *}.c ;;
	esac
	read -ra words <<<"$verb"
	source=$(find tools/claudefs -name "$source")
	case $verb in
	volume | info | du | quota | snapshot | clone | rm | trash | mirror) options=$(shared_options "$source") ;;
	*) options=$(long_options "$source") ;;
	esac
	short=$(sed -n "/The table ends here/q; s/.*{ .letter = '\(.\)'.*/-\1/p" "$source")
	case $verb in mount | umount) options=$(sorted <<<"$options $short") ;; esac # elsewhere they stand for long ones
	synopsis=$(grep "^claudefs $verb" <<<"$man")
	is "$(missing "$synopsis" ${options//--help/})" "" "claudefs(1), synopsis of $verb: every option"
	is "$(missing "$("$T_BIN/claudefs" "${words[@]}" --help)" ${options//--help/})" "" "claudefs $verb --help: every option"
	is "$(offers _claudefs claudefs "${words[@]}" -)" "$options" "completion of $verb: every option and no other"
done

is "$(offers _claudefs claudefs fastpath /mnt '')$(offers _claudefs claudefs fastpath /mnt bpf '')" \
	"bpf passthrough off on " "completion of fastpath: what can be switched, then how"

mapfile -t names < <(sed -n 's/^\t{ "\([a-z_]*\)", O_[A-Z_]*, AT(.*/\1/p' client/mount/mount_opts.c)
[ ${#names[@]} -gt 20 ] && ok "the table of mount options is found" || not_ok "the table of mount options is found" "${names[*]}"
is "$(missing "$(page mount.claudefs.8)" "${names[@]}")" "" "mount.claudefs(8): every mount option"
is "$(offers _claudefs claudefs mount -o '' | tr -d =)" "$(sorted <<<"${names[*]}")" "completion of -o: every mount option and no other"
is "$(offers _claudefs claudefs mount -o ro,cachesi)" "ro,cachesize= " "also after a comma"
is "$(offers _claudefs claudefs mount -o cachesize = 8G,ha)" "8G,hard " "and after a value"
is "$(offers _claudefs_helper mount.claudefs server:/ /mnt -o cache = '')" "cto none strict " "values, too"

options=$(long_options server/node/options.c)
is "$(missing "$(page claudefsd.8)" $options)" "" "claudefsd(8): every option"
is "$(missing "$("$T_BIN/claudefsd" --help)" $options)" "" "claudefsd --help: every option"
is "$(offers _claudefsd claudefsd --)" "$options" "completion of claudefsd: every option and no other"
mapfile -t keys < <(grep -ohE '(strcmp\((key|name),|^\s+\{) "[a-z0-9_]+"' server/config/config{,_link,_s3}.c user/s3/options.c |
	cut -d'"' -f2)
[[ ${#keys[@]} -gt 8 && " ${keys[*]} " = *" cold_seconds "*" bucket "* ]] && ok "the configuration's keys are found" || not_ok "the configuration's keys are found" "${keys[*]}"
is "$(missing "$(page claudefsd.conf.5)" "${keys[@]}")" "" "claudefsd.conf(5): every key"
done_testing
