#!/bin/bash
# The commands refuse a place that the sandbox of claudefsd.service would keep from the server, and
# the unit never gives up. A stand-in for systemctl reports the settings of the real unit.
# lane: gate
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

[ "$T_ISOLATED" = net ] || skip_all "this needs namespaces of its own"
unset CLAUDEFS_TLS
mkdir layers bin
{ mount -t tmpfs layers layers && mkdir layers/{upper,work} &&
	mount -t overlay -o lowerdir=/etc,upperdir=layers/upper,workdir=layers/work overlay /etc; } ||
	skip_all "no overlay file system"
mount -t tmpfs run /run && mkdir -p /run/systemd/system || exit
cleanup umount -l /etc /run layers
rm -rf /etc/claudefs
cp "$T_TOP/deploy/systemd/claudefsd.service" unit
cat >bin/systemctl <<END
#!/bin/sh
[ "\$1" != show ] || exec grep -E '^[A-Za-z]+=' '$T_DIR/unit'
exec claudefsd --config /etc/claudefs/claudefsd.conf --daemon --log-file /run/log --pid-file /run/pid
END
chmod +x bin/systemctl
PATH=$T_DIR/bin:$PATH
mkdir -p /run/user/0 /run/user2
ln -s /etc /run/link

try "the unit has no start limit" grep -qx StartLimitIntervalSec=0 unit

init() { claudefs cluster init --start --listen 127.0.0.1 --size 256M --state-dir /run/state "$@"; }
fails "init refuses a hidden target" 'cannot write to /run/user/0/img.*ProtectHome' init /run/user/0/img || exit
fails "and a temporary one" PrivateTmp init /tmp/claudefs-absent/img
fails "and a read-only one, behind a link" 'cannot write to /etc/img.*ProtectSystem' init /run/link/img
fails "and a hidden state directory" ProtectHome init --state-dir /run/user/0/new/state /run/img
is "$(find /etc/claudefs/* /etc/img /run/img /run/user/0/* 2>/dev/null || :)" "" "nothing was created"

try "a place with a similar name works" init /run/user2/img || exit
cleanup stop_pid "$(</run/pid)"
wait_for 30 claudefs health >/dev/null
echo UnitFileState=enabled >>unit
fails "target add refuses a read-only place" ProtectSystem claudefs target add --size 256M /etc/img
echo ReadWritePaths=-/etc/pool >>unit
mkdir /etc/pool
try "unless the unit allows it" claudefs target add --dry-run --size 256M /etc/pool/img
sed -i /^UnitFileState/d unit
try "or is not in use" claudefs target add --dry-run --size 256M /etc/img
done_testing
