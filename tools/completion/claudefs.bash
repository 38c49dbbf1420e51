# bash completion for claudefs(1), claudefsd(8) and mount.claudefs(8)                  -*- shell-script -*-
# SPDX-License-Identifier: MIT
# selftests/build/manual.sh compares what is offered here with the programs' own tables.
_claudefs_words() { mapfile -t COMPREPLY < <(compgen -W "$2" -- "$1"); }
_claudefs_files() { mapfile -t COMPREPLY < <(compgen -f -- "$1"); }
_claudefs_dirs() { mapfile -t COMPREPLY < <(compgen -d -- "$1"); }

# Is the word at the cursor in what follows -o? Readline cuts words at "=", too: "-o ro,cachedir=/x,h" are four after -o
_claudefs_after_o()
{
	local i=$COMP_CWORD

	while ((i > 1)) && [[ ${COMP_WORDS[i]} = = || ${COMP_WORDS[i - 1]} = = ]]; do i=$((i - 1)); done
	[ "${COMP_WORDS[i - 1]}" = -o ]
}

_claudefs_mount_options()
{
	local cur=$1 done='' name=''

	compopt -o nospace 2>/dev/null # a comma or a value may follow
	if [ "$cur" = = ]; then
		cur='' name=${COMP_WORDS[COMP_CWORD - 1]}
	elif [ "${COMP_WORDS[COMP_CWORD - 1]}" = = ]; then
		name=${COMP_WORDS[COMP_CWORD - 2]}
	fi
	if [[ $cur = *,* ]]; then done=${cur%,*}, cur=${cur##*,} name=''; fi
	case ${name##*,} in
	cache) _claudefs_words "$cur" 'strict cto none' ;;
	transport) _claudefs_words "$cur" 'auto tcp rdma' ;;
	local_lock) _claudefs_words "$cur" 'none flock posix all' ;;
	uring | passthrough | bpf | persist | syncfs) _claudefs_words "$cur" 'auto on off' ;;
	encryption) _claudefs_words "$cur" 'optional required' ;;
	cachedir | log | tls) _claudefs_files "$cur" ;;
	'') mapfile -t COMPREPLY < <(compgen -P "$done" -W 'ro rw nosuid suid nodev dev noexec exec sync async dirsync allow_other
		own_root nosymfollow symfollow remount encryption= syncfs= flush_on_close noflush_on_close wsync nowsync
		local_reads nolocal_reads umount_timeo= writeback_delay=
		cachedir= keep_cache nokeep_cache cachesize= dirtysize= cache_entries= hard softerr timeo= cache= local_lock= through nothrough locklease nolocklease uring= passthrough= pass_min=
		pass_max= bpf= bpf_mem= metrics= persist persist_deaths= workers_max= tls= log= debug
		writer= writer_token= writer_resume transport= ktls noktls zerocopy nozerocopy mptcp nomptcp' -- "$cur") ;;
	esac
}

_claudefs()
{
	local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD - 1]} verb=${COMP_WORDS[1]-}

	COMPREPLY=()
	if [[ $COMP_CWORD = 1 || $verb:$COMP_CWORD = help:2 ]]; then
		_claudefs_words "$cur" 'cluster format device mount umount sync warmup layout info volume du quota snapshot clone rm trash mirror status health events member node target shard client cert key s3 nfs fastpath upgrade top trace doctor bench meta fsck --help --version'
		return
	fi
	if [ "$verb" = mount ] && _claudefs_after_o; then _claudefs_mount_options "$cur"; return; fi
	if [ "$verb:${COMP_WORDS[2]-}:$COMP_CWORD" = layout:set:4 ]; then _claudefs_words "$cur" 'replicated 2+1 4+2 8+3'; return; fi
	if [[ $verb:${COMP_WORDS[2]-}:$COMP_CWORD = node:maintenance:4 && $prev != -* ]]; then _claudefs_words "$cur" 'on off'; return; fi
	if [[ $verb:${COMP_WORDS[2]-} = target:@(add|replace) && $COMP_CWORD -gt 2 && $cur = [./]* ]]; then _claudefs_files "$cur"; return; fi
	case $verb:$COMP_CWORD:$cur in
	*:-*) ;;
	fastpath:3:* | fastpath:4:* | fastpath:5:*)
		case $prev in
		-*) _claudefs_dirs "$cur" ;;
		passthrough | bpf) _claudefs_words "$cur" 'on off' ;;
		on | off) ;;
		*) _claudefs_words "$cur" 'passthrough bpf' ;;
		esac
		return ;;
	volume:2:*) _claudefs_words "$cur" 'create auto nowsync pack ls move rm'; return ;;
	mirror:2:*) _claudefs_words "$cur" 'add set ls status sync pause resume promote resync remove'; return ;;
	quota:2:*) _claudefs_words "$cur" 'set get ls'; return ;;
	snapshot:2:*) _claudefs_words "$cur" 'create rm ls diff restore schedule allow'; return ;;
	trash:2:*) _claudefs_words "$cur" 'on off ls restore empty'; return ;;
	esac
	case $prev in
	--user) mapfile -t COMPREPLY < <(compgen -u -- "$cur"); return ;;
	--group) mapfile -t COMPREPLY < <(compgen -g -- "$cur"); return ;;
	--bytes | --inodes | --every | --keep | --since | --address | --bandwidth | --shard | --depth) return ;;
	--config) _claudefs_files "$cur"; return ;;
	--tls | --state-dir) _claudefs_dirs "$cur"; return ;;
	--listen | --advertise | --members | --copies | --rack | --first-id | --token | --uses) return ;;
	cluster) [[ $cur = -* ]] || { _claudefs_words "$cur" 'init join enable finalize recover rejoin accept'; return; } ;;
	--for | --confine | --point | --days | --jobs | --size | --cluster | --target-id | --seconds | --interval | --count) return ;;
	device) _claudefs_words "$cur" 'ls bench --help'; return ;;
	layout) _claudefs_words "$cur" 'get set --dry-run --json --help'; return ;;
	shard) [[ $cur = -* ]] || { _claudefs_words "$cur" 'ls add drain remove abandon'; return; } ;;
	node) [[ $cur = -* ]] || { _claudefs_words "$cur" 'ls add drain remove ok-to-stop maintenance'; return; } ;;
	target) [[ $cur = -* ]] || { _claudefs_words "$cur" 'ls add replace drain remove weight'; return; } ;;
	s3) [[ $cur = -* ]] || { _claudefs_words "$cur" 'status flush where evict pin unpin take-over restore'; return; } ;;
	key) [[ $cur = -* ]] || { _claudefs_words "$cur" 'create change'; return; } ;;
	meta) [[ $cur = -* ]] || { _claudefs_words "$cur" 'backup restore lost'; return; } ;;
	nfs) [[ $cur = -* ]] || { _claudefs_words "$cur" 'export unexport ls'; return; } ;;
	client) [[ $verb != client || $cur = -* ]] || { _claudefs_words "$cur" 'ls evict'; return; } ;;
	enable) _claudefs_words "$cur" 'erasure encryption'; return ;;
	member) _claudefs_words "$cur" 'ls add remove copies --dry-run --json --tls --config --help'; return ;;
	cert) _claudefs_words "$cur" 'init issue token revoke publish ls --uses --seconds --config --tls --days --read-only --root-squash --confine --force --json --help'; return ;;
	esac
	case $verb:$cur in
	cluster:-*) _claudefs_words "$cur" '--listen --advertise --config --state-dir --size --rack --tls --no-tls --force --members --copies
		--cluster --journal --storage --first-id --yes --no-s3 --shard --token --start --help' ;;
	format:-*) _claudefs_words "$cur" '--size --force --yes --cluster --target-id --json --help' ;;
	device:-*)
		if [ "${COMP_WORDS[2]-}" = bench ]; then
			_claudefs_words "$cur" '--destructive --force --seconds --json --help'
		else
			_claudefs_words "$cur" '--json --help'
		fi ;;
	umount:-*) _claudefs_words "$cur" '-f -l --help' ;;
	mount:-*) _claudefs_words "$cur" '-o -f -s --help' ;;
	status:-*) _claudefs_words "$cur" '--all --json --links --tls --config --help' ;;
	health:-*) _claudefs_words "$cur" '--json --tls --config --help' ;;
	events:-*) _claudefs_words "$cur" '--since --follow --json --tls --config --help' ;;
	shard:-*) _claudefs_words "$cur" '--json --members --nodes --dry-run --cancel --force --tls --config --help' ;;
	node:-*) _claudefs_words "$cur" '--json --force --for --dry-run --tls --config --help' ;;
	target:-*) _claudefs_words "$cur" '--json --force --size --abandon --dry-run --tls --config --help' ;;
	bench:-*) _claudefs_words "$cur" '--seconds --jobs --size --json --help' ;;
	member:-*) _claudefs_words "$cur" '--dry-run --json --tls --config --help' ;;
	client:-*) _claudefs_words "$cur" '--json --tls --config --help' ;;
	cert:-*) _claudefs_words "$cur" '--uses --seconds --config --tls --days --read-only --root-squash --confine --force --json --help' ;;
	s3:-*)
		if [ "${COMP_WORDS[2]-}" = restore ]; then
			_claudefs_words "$cur" '--config --list --point --size --force --take-over --no-owner-check --json --help'
		else
			_claudefs_words "$cur" '--force --abandon-key --json --tls --config --help'
		fi ;;
	nfs:-*) _claudefs_words "$cur" '--read-only --no-root-squash --security-label --json --help' ;;
	doctor:-*) _claudefs_words "$cur" '--report --config --json --help' ;;
	volume:-*) _claudefs_words "$cur" '--shard --depth --off --yes --force --json --help' ;;
	mirror:-*) _claudefs_words "$cur" '--replica --address --to --interval --bandwidth --uid-map --gid-map --restart --force
		--json --help' ;;
	quota:-*) _claudefs_words "$cur" '--bytes --inodes --user --group --default --json --help' ;;
	snapshot:-*) _claudefs_words "$cur" '--to --force --every --keep --json --help' ;;
	rm:-*) _claudefs_words "$cur" '--recursive --force --json --help' ;;
	trash:-*) _claudefs_words "$cur" '--keep --since --to --json --help' ;;
	layout:-*) _claudefs_words "$cur" '--dry-run --json --help' ;;
	fastpath:-* | info:-* | du:-* | clone:-*) _claudefs_words "$cur" '--json --help' ;;
	upgrade:-* | sync:-*) _claudefs_words "$cur" '--help' ;;
	warmup:-*) _claudefs_words "$cur" '--jobs --json --help' ;;
	top:-*) _claudefs_words "$cur" '--cluster --once --interval --json --tls --config --help' ;;
	trace:-*) _claudefs_words "$cur" '--count --json --help' ;;
	key:-*) _claudefs_words "$cur" '--config --help' ;;
	meta:-*) _claudefs_words "$cur" '--config --tls --yes --no-s3 --json --null --help' ;;
	fsck:-*) _claudefs_words "$cur" '--config --repair --accept-rollback --no-s3 --read-s3 --json --help' ;;
	bench:* | status:* | mount:* | umount:* | sync:* | fastpath:* | upgrade:* | top:* | cert:* | nfs:*) _claudefs_dirs "$cur" ;;
	volume:* | du:* | quota:*) _claudefs_dirs "$cur" ;;
	snapshot:* | clone:* | rm:* | trash:* | mirror:*) _claudefs_files "$cur" ;;
	info:* | warmup:* | key:* | meta:* | s3:* | layout:* | trace:* | cluster:* | format:* | device:*) _claudefs_files "$cur" ;;
	esac
}

_claudefs_helper()
{
	local cur=${COMP_WORDS[COMP_CWORD]}

	COMPREPLY=()
	if _claudefs_after_o; then
		_claudefs_mount_options "$cur"
	elif [[ $cur = -* ]]; then
		_claudefs_words "$cur" '-o -f -s -r --help'
	else
		_claudefs_dirs "$cur"
	fi
}

_claudefsd()
{
	local cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD - 1]}

	COMPREPLY=()
	case $prev in
	-c | --config | --target | --log-file | --pid-file) _claudefs_files "$cur" ;;
	--state-dir | --tls) _claudefs_dirs "$cur" ;;
	--log-level) _claudefs_words "$cur" 'error warning info debug' ;;
	--sched) _claudefs_words "$cur" 'auto ext off' ;;
	--listen | --advertise | --metrics-port) ;;
	*) _claudefs_words "$cur" '--config --listen --advertise --target --state-dir --log-file --log-level --metrics-port --sched
		--tls --pid-file --foreground --daemon --check-config --print --help --version' ;;
	esac
}
complete -F _claudefs claudefs
complete -F _claudefsd claudefsd
complete -F _claudefs_helper mount.claudefs
