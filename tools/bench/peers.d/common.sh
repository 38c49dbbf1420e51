# common.sh: workload sizes and helpers that suite.sh and measure.sh share.
# shellcheck shell=bash
. "$T_TOP/tools/bench/harness/common.sh"

# shellcheck disable=SC2034 # jobs.sh reads the sizes
set_scale() { # full|quick ROWS
	if [ "$1" = full ]; then
		meta_files=2000 tree_files=3000 large_mib=512 samples=50000 checkpoint_mib=2048
		fsync_ms=2000 fio_ms=3000 epoch_ms=20000 idle_timeout_s=5
	else
		meta_files=200 tree_files=150 large_mib=16 samples=300 checkpoint_mib=32
		fsync_ms=200 fio_ms=200 epoch_ms=2000 idle_timeout_s=0
	fi
	[[ $2 = *epoch* ]] || samples=0
	in_list save "$2" || in_list load "$2" || checkpoint_mib=0
	dataset_mib=$((samples * 100 / 1024))
	[[ $1 = quick || ! ,$2, =~ ,(mmap|seek|du|images|shared-[a-z]+|import-cold|own-blocks|dataloader|memmap|safetensors|parquet|import), ]] ||
		dataset_mib=$((dataset_mib + 2048))
}

# A back end stores the data of one or more systems, which then share a data set.
backend_of() { # SYSTEM
	case $1 in
	ext4 | bindfs) echo local ;;
	drive | library* | snapshot) echo claudefs ;;
	*) echo "${1%%:*}" ;;
	esac
}

backends_of() { # SYSTEM...
	local system
	for system; do backend_of "$system"; done | sort -u
}

# The size of the device image of CephFS and ClaudeFS, which free deleted files asynchronously.
image_mib() { echo $((dataset_mib * 3 / 2 + 2 * (checkpoint_mib + large_mib) + 2048)); }

space_mib() { # BACKEND: an upper bound on its disk space
	local files_mib=$((checkpoint_mib + large_mib + 256))
	case $1 in
	local) echo $((dataset_mib * 11 / 10 + files_mib)) ;;
	moosefs | glusterfs | seaweedfs) echo $((dataset_mib * 3 / 2 + files_mib)) ;;
	cephfs) image_mib ;;
	claudefs) echo $(($(image_mib) + dataset_mib + files_mib)) ;; # with the client's cache
	esac
}
