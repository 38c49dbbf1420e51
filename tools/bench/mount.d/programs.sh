#!/bin/bash
# programs.sh: untar and git clone. The floor of an untar is its time on the null file system, plus
# two durable requests for each file. git cannot run there, because it reads what it wrote.
. "$T_TOP/tools/bench/mount.d/lib.sh"

make_tree() {
	local dir file git=("${as_user[@]}" git -C "$T_DIR/src")
	user_dir src
	for dir in $(seq "$DIRS"); do
		mkdir "src/d$dir"
		for file in {1..100}; do echo "file $dir $file $RANDOM" >"src/d$dir/f$file"; done
	done
	tar -C src -cf src.tar . && "${git[@]}" init -q && "${git[@]}" add -A &&
		"${git[@]}" -c user.name=b -c user.email=b@example.invalid -c gc.auto=0 commit -qm bench
}

measure() { # LABEL
	local dir=$T_DIR/$1/$round
	user_dir "$dir"
	elapsed_us "${as_user[@]}" tar -C "$dir" -xf "$T_DIR/src.tar" >>"$1.untar" || return
	[ "$1" != null ] || return 0
	elapsed_us "${as_user[@]}" git clone -q --no-local "$T_DIR/src" "$dir.git" >>"$1.clone"
}

make_tree || exit 1
measure_floors
take_turns measure claudefs ext4 null
table "$((100 * DIRS)) files, microseconds" claudefs ext4 null
table_row untar untar
table_row "git clone" clone
row "untar, time to its floor" "$(median claudefs.untar)" \
	$(($(median null.untar) + 200 * DIRS * durable_us))
finish
