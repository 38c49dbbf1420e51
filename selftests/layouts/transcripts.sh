# shellcheck shell=bash
# Records and compares the transcripts of the layout search. The tree of a layout and a seed is
# a/LAYOUT.SEED, and its transcript is LAYOUT.SEED. Source it after tap.sh.

layouts_admit_users() {
	chmod 755 .
	mkdir bin
	cp "$T_BIN/claudefs" bin/
	PATH=$T_DIR/bin:$PATH
}

layouts_create() { # LAYOUT SEED
	local top=a/$1.$2
	claudefs volume create --shard 0 "$top" >/dev/null && chmod 1777 "$top" || exit
	[ "$1" = plain ] || claudefs volume auto "$top" --depth 2 2>/dev/null || exit
}

layouts_record() { # LAYOUT SEED STEPS [OPTION]...
	env -C "a/$1.$2" python3 -B "$T_TOP/selftests/layouts/main.py" "${@:2}" >"$1.$2" 2>&1 ||
		not_ok "seed $2 ends on the layout $1" "$(tail -20 "$1.$2")"
}

layouts_expect_plain() { # LAYOUT SEED
	if cmp -s <(grep -v '^#' "plain.$2") <(grep -v '^#' "$1.$2"); then
		ok "seed $2: the layout $1 behaves as plain directories"
	else
		not_ok "seed $2: the layout $1 behaves as plain directories" \
			"$(diff -U4 -I '^#' "plain.$2" "$1.$2" | head -24)"
	fi
}
