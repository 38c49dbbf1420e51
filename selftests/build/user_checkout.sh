# user_checkout.sh: a checkout in which an ordinary user runs `make up`. Source it after tap.sh.
# shellcheck shell=bash
#
#   as_user COMMAND...       runs COMMAND in the checkout, as that user
#   with_sudo COMMAND...     runs it as sudo would for that user
#   typing COMMAND...        as_user, followed by what COMMAND has asked sudo to run
#   suggestions_work OUTPUT  results: the commands at the end of OUTPUT work for the user
USER_ID=65534
[ "$T_ISOLATED" = net ] || skip_all "needs namespaces"
[ -u "$(command -v fusermount3)" ] || skip_all "fusermount3 is not set-uid"

as_user() {
	XDG_RUNTIME_DIR=$T_DIR/home PATH=$T_DIR/home:/usr/bin:/bin \
		setpriv --reuid $USER_ID --regid $USER_ID --clear-groups env "$@" 2>&1
}
with_sudo() { env -i PATH=/usr/bin:/bin SUDO_UID=$USER_ID SUDO_GID=$USER_ID "$@" 2>&1; }
typing() {
	local asked
	as_user "$@" || return
	[ -e "$T_DIR/home/sudo.asked" ] || return 0
	mapfile -t asked <"$T_DIR/home/sudo.asked"
	rm "$T_DIR/home/sudo.asked"
	with_sudo "${asked[@]}"
}
suggestions_work() {
	local command commands
	mapfile -t commands < <(sed -n '/^Try these/,/^This one/s/^    //p' <<<"$1")
	is ${#commands[@]} 3 "it ends with three things to try" || return
	for command in "${commands[@]}"; do try "$command" as_user sh -c "$command"; done
	command=$(sed -n '/^This one/,$s/^    //p' <<<"$1")
	if [ "$command" ]; then
		like "$(as_user sh -c "$command")" " [1-9][0-9]* passthrough opens" "the next shows passthrough"
	elif [ -e build/up/run-by-root ]; then
		like "$1" "no passthrough: (this|the) [a-z]" "it says what passthrough lacks"
	else
		like "$1" "no passthrough: (this kernel|it needs CAP_SYS_ADMIN: run sudo make up)" "passthrough needs root"
	fi
}

mkdir -p home/checkout/{docs,build/release} dev
cp -r "$T_TOP/scripts" home/checkout
cp "$T_TOP/docs/README.md" home/checkout/docs
install /dev/stdin home/sudo <<'END'
#!/bin/sh
printf '%s\n' "$@" >"$0.asked"
END
ln -s "$T_BIN" home/checkout/build/release/bin
chown -hR $USER_ID:$USER_ID home
# In this namespace, /dev/fuse gets the mode that it has on a desktop.
mount -t tmpfs dev dev && mknod -m 666 dev/fuse c 10 229 && mount --bind dev/fuse /dev/fuse || exit
cd home/checkout || exit
cleanup with_sudo scripts/down.sh
