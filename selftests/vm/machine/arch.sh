# arch.sh: the architectures of the test machine. Sourced by setup.sh, boot.sh and scripts/cross.sh.
# shellcheck shell=bash disable=SC2034 # those scripts use the variables

# arch_select ARCH: describes ARCH, which is Debian's name for it. Fails if it is unknown.
#   arch_triplet  the prefix of its compiler    arch_flavour  the suffix of its kernel packages
#   arch_kernel   its default kernel series     arch_page     that kernel's page size in bytes
arch_select() {
	arch=$1
	case $arch in
	amd64) arch_triplet=x86_64-linux-gnu arch_flavour=amd64 arch_kernel=7 arch_page=4096 ;;
	arm64) arch_triplet=aarch64-linux-gnu arch_flavour=arm64-16k arch_kernel=6.12 arch_page=16384 ;;
	ppc64el) arch_triplet=powerpc64le-linux-gnu arch_flavour=powerpc64le arch_kernel=6.1 arch_page=65536 ;;
	*) return 1 ;;
	esac
}

# The root of another architecture: what ClaudeFS links, and what the guest scripts run.
arch_packages=(libc6-dev libisal-dev libcmocka-dev libinih-dev libjansson-dev libxxhash-dev libzstd-dev libnuma-dev
	libelf-dev zlib1g-dev libacl1-dev libattr1-dev libnvme-dev libblkid-dev libmount-dev libgnutls28-dev libibverbs-dev
	librdmacm-dev libcurl4-gnutls-dev libexpat1-dev libmicrohttpd-dev libnghttp2-dev libprotobuf-c-dev
	busybox-static bash dash coreutils diffutils findutils grep sed mawk gawk tar gzip util-linux mount procps iproute2 kmod
	e2fsprogs attr acl fuse3 libc-bin python3 sqlite3 fio strace)
