# accel.sh: the kernel set-up of `make up ACCEL=1`, and its undoing. Sourced after up-common.sh.
# shellcheck shell=bash
#
# Each change to the machine is a line in $ACCEL_CHANGES, so that `make down` undoes those and no
# others. The file is named after the boot, because a reboot undoes them all.
PATH=$PATH:/usr/sbin:/sbin
ACCEL_CHANGES=$UP/accel.$(cat /proc/sys/kernel/random/boot_id)
ENABLE_URING=/sys/module/fuse/parameters/enable_uring
UNLOAD_SECONDS=30
declare -A module_error=()

module_loaded() { [ -d "/sys/module/$1" ]; }

# Builds the modules into build/kmod/KERNEL, or prints why it cannot.
build_modules() { # KERNEL
	local out=build/kmod/$1 headers=/lib/modules/$1/build log=$UP/kmod.log sources cause
	if [[ $1 =~ ^[0-9.]+\+deb13-amd64$ ]] && scripts/kmod.sh "$1" >"$log" 2>&1; then
		return 0
	elif [ -d "$headers" ]; then
		read -ra sources < <(MAKEFLAGS='' make -s --no-print-directory -C bpf/kmod sources)
		mkdir -p "$out" && rm -f "$out"/*.[ch] && cp -p "${sources[@]/#/bpf/kmod/}" "$out" &&
			MAKEFLAGS='' timeout 900 make -C "$out" KDIR="$headers" >"$log" 2>&1 && return 0
	elif [ ! -e "$log" ]; then
		echo "the headers of kernel $1 are not installed"
		return 1
	fi
	cause=$(sed -n '/claudefs modules: /{s/.*claudefs modules: //; s/"$//; p; q}' "$log")
	echo "${cause:-the build failed, see ${log#"$PWD/"}}"
	return 1
}

# Loads a module that was built here, or prints why the kernel refuses it.
insert_module() { # FILE
	local error lockdown
	error=$(LC_ALL=C insmod "$1" 2>&1) && return 0
	lockdown=$(grep -osE '\[(integrity|confidentiality)\]' /sys/kernel/security/lockdown | tr -d '[]')
	case $error:$lockdown in
	*'Key was rejected'* | *'Required key'* | *'not permitted:'?*)
		echo "this kernel loads only signed modules (Secure Boot or lockdown${lockdown:+ in $lockdown mode}):" \
			"install claudefs-fuse-dkms and enroll its key"
		;;
	*'Invalid module format'* | *'Invalid parameters'* | *'Unknown symbol'*)
		echo "it was built for another build of this kernel: boot the installed one"
		;;
	*) echo "$error" ;;
	esac
	return 1
}

# Loads a module, or prints why it cannot. An installed one comes first: DKMS has signed it.
load_module() { # NAME
	local kernel
	kernel=$(uname -r)
	if [ ! -e /proc/modules ]; then
		echo "this kernel cannot load modules"
	elif modprobe -q "$1"; then
		return 0
	elif [ ! -e /sys/kernel/btf/vmlinux ]; then
		echo "this kernel has no BTF (/sys/kernel/btf/vmlinux)"
	elif ! grep -qsaw send_interrupt /sys/kernel/btf/{vmlinux,fuse}; then # in struct fuse_iqueue_ops
		echo "this kernel is too old: it needs the FUSE of Linux 6.12"
	elif build_modules "$kernel" && insert_module "build/kmod/$kernel/$1.ko"; then
		return 0
	fi
	return 1
}

accel_enable() {
	local name error
	rm -f "$UP/kmod.log"
	touch "$ACCEL_CHANGES"
	module_loaded fuse || modprobe -q fuse || true
	if [ -w $ENABLE_URING ] && [ "$(cat $ENABLE_URING)" = N ]; then
		echo enable_uring >>"$ACCEL_CHANGES"
		echo Y >$ENABLE_URING
	fi
	for name in claudefs_fuse claudefs_gate; do
		if module_loaded $name; then
			continue
		elif error=$(load_module $name 2>&1); then
			echo $name >>"$ACCEL_CHANGES"
		else
			module_error[$name]=${error##*$'\n'}
		fi
	done
}

# Prints the state of each fast path as the mount reports it.
accel_report() {
	local status name
	status=$("$BIN/claudefs" status "$MNT") || die "the mount at $MNT does not report its status"
	sed -nE 's/^fastpath +(uring|passthrough|bpf):/fast path:  \1:/p' <<<"$status"
	for name in "${!module_error[@]}"; do
		echo "module:     $name is not loaded: ${module_error[$name]}"
	done | sort
}

# The kernel drops a client's references to a module shortly after the client has exited.
unload_module() { # NAME
	local error end=$((SECONDS + UNLOAD_SECONDS))
	while module_loaded "$1" && ! error=$(rmmod "$1" 2>&1); do
		[ "$SECONDS" -lt "$end" ] || die "$error: unmount its other users, then run make down again"
		sleep 0.1
	done
}

accel_restore() {
	local change
	while read -r change; do
		case $change in
		enable_uring)
			echo N >$ENABLE_URING
			echo "restored fuse.enable_uring=N"
			;;
		claudefs_fuse | claudefs_gate)
			unload_module "$change"
			echo "unloaded $change"
			;;
		esac
	done <"$ACCEL_CHANGES"
	rm -f "$UP"/accel.*
}
