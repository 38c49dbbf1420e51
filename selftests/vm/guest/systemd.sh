#!/bin/bash
# systemd.sh first|second TOOLS CHECKS: runs in the guest. It makes the drive "root" the root file
# system, adds the unpacked packages in TOOLS, and hands the machine to systemd, which runs
# selftests/CHECKS as a service.
. "$T_TOP/selftests/lib/vm_guest.sh"
set -e
boot=$1 tools=$2 checks=$3
if [ "$boot" = first ]; then
	guest_scratch root /mnt
else
	guest_modules virtio_blk ext4
	mount "$(guest_drive root)" /mnt
fi

# The host's system directories, with the guest's changes on the drive.
cd /mnt
for dir in usr etc var; do
	mkdir -p $dir layers/$dir{,.work}
	mount -t overlay -o "lowerdir=/$dir,upperdir=/mnt/layers/$dir,workdir=/mnt/layers/$dir.work" overlay $dir
done
for dir in /proc /sys /dev /run /share "$T_TOP"; do mkdir -p ".$dir" && mount --rbind "$dir" ".$dir"; done

prepare() {
	cp -P /bin /sbin /lib /lib64 .
	mkdir -p root srv mnt/{a,b,nfs} && mkdir -p tmp && chmod 1777 tmp
	cp -a "$tools/usr" . && mkdir -p var/lib/nfs/{rpc_pipefs,v4recovery}
	touch etc/exports var/lib/nfs/{etab,rmtab}
	printf '%s\n' '[nfsd]' vers3=n grace-time=10 >etc/nfs.conf
	rm -rf etc/systemd/system/* etc/init.d var/lib/man-db/auto-update usr/sbin/policy-rc.d
	: >etc/fstab
	printf '%s\n' '[Manager]' DefaultEnvironment=AWS_EC2_METADATA_DISABLED=true >>etc/systemd/system.conf
	# These need a terminal, would clean the checkout out of /tmp, or are slow under emulation.
	for unit in getty.target timers.target ldconfig.service rpc-{statd,statd-notify}.service nfs-idmapd.service \
		systemd-{tmpfiles-setup,journal-catalog-update,sysusers,firstboot}.service; do
		ln -s /dev/null "etc/systemd/system/$unit"
	done
	mkdir -p etc/systemd/system/multi-user.target.wants usr/lib/systemd/system-shutdown
	ln -s ../checks.service /lib/systemd/system/remote-fs.target etc/systemd/system/multi-user.target.wants
	printf '%s\n' '#!/bin/sh' 'exec /run/job/finish 0' >usr/lib/systemd/system-shutdown/status
	chmod +x usr/lib/systemd/system-shutdown/status
}
if [ "$boot" = first ]; then prepare; else rm -rf srv/{a,b}; fi # the caches must not help
cat >etc/systemd/system/checks.service <<-END
	[Unit]
	SuccessAction=reboot
	FailureAction=reboot
	[Service]
	Environment="T_TOP=$T_TOP" T_DIR=/srv T_ISOLATED= T_SLOW=${T_SLOW:-1}
	WorkingDirectory=/srv
	ExecStart=/bin/sh -c '"\$\$T_TOP/selftests/$checks" $boot >/dev/hvc0 2>&1'
END
printf '%s\n' '#!/run/busybox sh' 'exec env -i /lib/systemd/systemd --unit=multi-user.target' >/run/job/next-init
chmod +x /run/job/next-init
mkdir -p old-root
pivot_root . old-root
umount -l /old-root
