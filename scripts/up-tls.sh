# up-tls.sh: the authority and credentials of `make up TLS=1`, for up.sh. They are in $UP/tls.
# shellcheck shell=bash

tls_issue() { # ROLE NAME: unless they exist
	[ -e "$UP/tls/$2/tls.crt" ] || "$BIN/claudefs" cert issue "$UP/tls/ca" "$1" "$2" "$UP/tls/$2"
}

# Sets TLS, which defaults to its previous value, and TLS_OPTION for the mount.
# shellcheck disable=SC2034 # up.sh uses TLS_OPTION
tls_prepare() {
	local previous=0 dir node
	[ ! -e "$UP/tls/enabled" ] || previous=1
	TLS=${TLS:-$previous} TLS_OPTION=
	for dir in "$UP" "$UP"/node[1-7]; do
		if [ "$TLS" != $previous ] && { mounted || server_pid "$dir" >/dev/null; }; then
			die "TLS=$TLS: it is up with TLS=$previous: run make down first"
		fi
	done
	if [ "$TLS" = 0 ]; then
		rm -f "$UP/tls/enabled"
		return
	fi
	mkdir -p "$UP/tls"
	[ -e "$UP/tls/ca/ca.key" ] || "$BIN/claudefs" cert init "$UP/tls/ca"
	for ((node = 1; node <= NODES; node++)); do tls_issue server server$node; done
	tls_issue admin admin
	tls_issue client client
	touch "$UP/tls/enabled"
	TLS_OPTION=,tls=$UP/tls/client
}

tls_key() { # NAME: the line for that server's configuration
	[ "$TLS" = 0 ] || echo "tls = $UP/tls/$1"
}

tls_report() {
	local cipher
	cipher=$("$BIN/claudefs" status "$MNT" | sed -nE 's/^links +[0-9]+ //p' | sed -n 1p)
	echo "tls:        ${cipher:-on}; credentials in ${UP#"$PWD/"}/tls"
}
