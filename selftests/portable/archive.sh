#!/bin/bash
# The archive of `make portable` works wherever it is unpacked: on a system with nothing but glibc
# 2.34, with that system's CA certificates and RDMA library, and for an ordinary user.
# lane: portable
# timeout: 2400
# net: host
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/portable/packaged.sh"

portable_make portable
archive=$(echo "$build"/portable/claudefs-*.tar.gz) prefix='/opt/any place'
root_create
mkdir -p "$root$prefix"
tar -C "$root$prefix" --strip-components 1 -xf "$archive"
tree=$root$prefix

is "$(find "$tree" -xtype l -o -lname '/*')" "" "all links are relative, and none dangles"
fails "no file names the build directory" "" grep -rlF -e"$build/portable/"{env,deps/bin,deps/lib,work} "$tree"
fails "nothing was built without BPF" "" grep -l 'built without BPF' "$tree"/bin/* "$tree"/sbin/*
try "it has the firewalld service" grep -q 'port="9510"' "$tree/lib/firewalld/services/claudefs.xml"
for name in gnutls libcurl openssl isa-l fuse3 raft lmdb; do
	like "$(grep -h "^$name " "$tree/share/licenses/claudefs/INDEX") $(find "$tree/share/licenses/claudefs/$name" -type f -size +0)" \
		"^$name .*/$name/" "and the licence of $name"
done

# The host's librdmacm finds the providers. This one only records that it was loaded.
echo 'int creat(const char *, int); __attribute__((constructor)) static void loaded(void) { creat("/run/rdma", 0600); }' |
	"$build/portable/env/cc" -shared -fPIC -x c - -x none -o "$root/usr/lib64/librdmacm.so.1"
mkdir "$root/dev/infiniband" && touch "$root/dev/infiniband/rdma_cm"
root_serve "$prefix"
root_round_trip "$prefix"
try "the host's RDMA library was loaded" test -e "$root/run/rdma"

# An HTTPS server that refuses every request, but only after the client has trusted it.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=store \
	-addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out ca.pem 2>/dev/null
python3 -uc 'import http.server, ssl
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        print(self.headers["Authorization"])
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_error(403)
    do_PUT = do_GET
server = http.server.HTTPServer(("127.0.0.1", 9443), Handler)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("ca.pem", "key.pem")
server.socket = context.wrap_socket(server.socket, server_side=True)
print("ready")
server.serve_forever()' >store.log 2>store.err &
cleanup stop_pid $!
wait_for 30 grep -q ready store.log
printf '%s\n' '[server]' 'state_dir = /srv/state2' '[target.0]' 'path = /srv/target2' \
	'[s3]' 'endpoint = https://127.0.0.1:9443' 'bucket = data' >"$root/etc/s3.conf"
in_root "$prefix/bin/claudefs" format --size 1G /srv/target2 >/dev/null
probe() {
	AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret no_proxy=127.0.0.1 \
		in_root "$prefix/sbin/claudefsd" --config /etc/s3.conf --check-config
}
fails "without CA certificates the store is not trusted" 'certificate|trust anchors' probe
for bundle in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem; do
	install -D ca.pem "$root$bundle"
	fails "with $bundle it is" 403 probe
	rm "$root$bundle"
done
cp ca.pem "$root/etc/own.pem"
AWS_CA_BUNDLE=/etc/own.pem AWS_REGION=eu-north-1 fails "and with AWS_CA_BUNDLE" 403 probe
like "$(tail -n 1 store.log)" /eu-north-1/s3/ "AWS_REGION is in the signature"

# An ordinary user, on this machine's own glibc. /dev/fuse may not have its usual mode.
[ -u "$(command -v fusermount3)" ] || { skip "fusermount3 is not set-uid" && done_testing; exit; }
mount -t tmpfs run /run && mknod -m 666 /run/fuse c 10 229 && mount --bind /run/fuse /dev/fuse || exit
echo user:x:65534:65534::/:/bin/false >/run/passwd && mount --bind /run/passwd /etc/passwd || exit
home=/run/home
install -d -o 65534 $home $home/mnt
install -m 644 "$archive" data $home
as_user=(env -i -C "$home" PATH="$home/bin:$home/sbin:/usr/bin" HOME="$home" XDG_RUNTIME_DIR="$home" TMPDIR="$home"
	setpriv --reuid 65534 --regid 65534 --clear-groups)
as_user() { "${as_user[@]}" "$@"; }
try "a user unpacks the archive" as_user tar --strip-components 1 -xf "${archive##*/}"
try "formats" as_user claudefs format --size 1G target
try "serves" as_user claudefsd --listen 127.0.0.1:9520 --target $home/target --state-dir $home/state \
	--daemon --pid-file $home/pid --log-file $home/log || exit
cleanup stop_pid "$(<$home/pid)" 30
try "mounts" as_user claudefs mount -o own_root 127.0.0.1:9520 mnt || exit
try "stores a file" as_user dd if=data of=mnt/file bs=1M conv=fsync
try "unmounts" as_user claudefs umount mnt
try "mounts without io_uring" "$T_PROGS/deny" io_uring 1 "${as_user[@]}" \
	claudefs mount -o own_root,cachedir=$home/cache 127.0.0.1:9520 mnt || exit
try "reads the file" as_user cmp data mnt/file
try "and unmounts" as_user claudefs umount mnt
fails "a file system that is in use is not given away" "own_root.*not new" as_user claudefs mount -o own_root 127.0.0.1 mnt

read -ra flags < <(PKG_CONFIG_PATH=$home/lib64/pkgconfig pkg-config --cflags --libs claudefs)
try "the example builds with the archive's library" \
	gcc $home/share/doc/claudefs/examples/claudefs_cat.c "${flags[@]}" -Wl,-rpath,$home/lib64 -o cat
try "and reads the file" cmp data <(TMPDIR=$T_DIR ./cat 127.0.0.1:9520 /file)
done_testing
