# case.sh: runs one case in its namespaces, and judges the result. Part of run.sh, which sets
# `lane`, `root`, `work`, `isolate` and `fixed`.
# shellcheck shell=bash disable=SC2154

tag() { # SOURCE NAME
	local lines line regex="^[#/* ]*$2: *([^ ]*)"
	mapfile -t -n 12 lines <"$1"
	for line in "${lines[@]}"; do [[ ! $line =~ $regex ]] || { echo "${BASH_REMATCH[1]}" && break; }; done
}

# The file with a case's last result in its lane: "PASSED FAILED SKIPPED NAME SEED". Until the case
# has ended, the counts are "-".
record_of() { echo "$root/.results/$T_LANE/${1//\//_}"; } # NAME

duration() { # START TIMES-FILE
	: >>"$2" # a case that was killed has none
	awk -F'[ms ]+' -v start="$1" -v end="$EPOCHREALTIME" '{ cpu += 60 * ($1 + $3) + $2 + $4 }
		END { printf "%.1f s, CPU %.1f s", end - start, cpu }' "$2"
}

run_case() { # NAME SOURCE COMMAND...
	local name=$1 source=$2 note=$work/${1//\//_} limit variant='' again space=("${isolate[@]}") start=$EPOCHREALTIME
	shift 2
	limit=$(tag "$source" timeout)
	[ "$lane" = gate ] || variant=$(tag "$source" variant)
	limit=$((${limit:-300} * (${T_LONG:-0} ? 5 : 1) * ${T_SLOW:-1}))
	[ "$T_PARALLEL" != background ] || limit=$((limit * 10)) # it gets only the CPU time that others leave
	export T_RUN=$work T_DIR=$root/$name T_BIN=$B/${variant:-release}/bin T_PROGS=$B/${variant:-release}/selftests/progs
	export PATH=$T_BIN:$PATH T_ISOLATED=${isolate[0]+pid} CMOCKA_MESSAGE_OUTPUT=TAP
	export ASAN_OPTIONS=log_path=$T_DIR/sanitizer UBSAN_OPTIONS=print_stacktrace=1:log_path=$T_DIR/sanitizer
	export TSAN_OPTIONS=log_path=$T_DIR/sanitizer
	[[ $T_LACKS != *io_uring* || $source != *.c ]] || export T_RING_REFUSED=$T_DIR/ring-refused # lib/c/ring_refused.c
	if [ "$T_ISOLATED" ] && [ "$(tag "$source" net)" != host ] && command -v ip >/dev/null; then
		space+=(-n -u) T_ISOLATED=net
	fi
	mkdir -p "$root/${name%/*}"
	exec 8>"$root/$name.lock" # somebody else may be testing in this checkout
	flock 8
	for again in '' no; do
		rm -rf --one-file-system "$T_DIR" "$note".{rc,left,cpu}
		mkdir -p "$T_DIR"
		T_FAILED_LOGS='' "${fixed[@]}" timeout --foreground -s KILL $((limit + 60)) "${space[@]}" setsid \
			"$T_TOP/selftests/lib/runner/sandbox.sh" "$limit" "$note" "$@" </dev/null >"$T_DIR/log" 2>&1 7>&- 8>&-
		[[ -z $again && -s $T_DIR/again ]] || break
		echo "     $name once more: $(head -n 1 "$T_DIR/again")"
	done
	report "$name" "$note" "$limit" "$(duration "$start" "$note.cpu")"
	flock -u 8
}

keep_logs() { # DIR: copies the case's logs, without its stores, to where the next run leaves them alone
	mkdir -p "$1" && (cd "$T_DIR" && find . -xdev -type f \( -name '*log' -o -name 'sanitizer.*' \) -size -64M \
		-exec cp --parents -t "$1" {} +)
}

report() { # NAME NOTE LIMIT DURATION: judges $T_DIR/log, prints the verdict, and records it
	local name=$1 note=$2 rc=stuck left='' backing passed failed skipped planned seen why='' f verdict=ok
	[ ! -e "$note.rc" ] || rc=$(<"$note.rc")
	[ ! -e "$note.left" ] || left=$(<"$note.left")
	# cmocka 1.1 prints a skipped test as "not ok 3 # SKIP name".
	read -r passed failed skipped planned < <(awk '
		/^(not )?ok([ \t]|$)/ { if (/# *(SKIP|TODO)/) s++; else if (/^not/) n++; else o++ }
		/^1\.\.[0-9]+/ { plan += substr($1, 4); plans++; if (/^1\.\.0.*# *SKIP/) whole++ }
		END { print o+0, n+0, s+whole, plans ? plan+whole : "none" }' "$T_DIR/log")
	seen=$((passed + failed + skipped))
	if [ "$rc" = stuck ]; then why+="; had to be killed from outside"
	elif [ "$rc" = 124 ] || [ "$rc" = 137 ]; then why+="; took more than $3 s, or was killed"
	elif [ "$rc" != 0 ] && [ "$failed" = 0 ]; then why+="; exited with $rc"; fi
	if [ "$planned" = none ]; then why+="; printed no plan"
	elif [ "$planned" != "$seen" ]; then why+="; planned $planned tests, reported $seen"; fi
	# After these errors bash goes on with the next line, and a check is lost without a result.
	f=$(grep -am 1 -E '^/[^ ]*\.sh: line [0-9]+: .*(\(error token is|: command not found$)' "$T_DIR/log")
	[ -z "$f" ] || why+="; $f"
	[ -z "$left" ] || why+="; left behind:$left"
	for f in /sys/block/loop*/loop/backing_file; do
		{ read -r backing <"$f" && [[ $backing = "$T_DIR"/* ]]; } 2>/dev/null || continue
		f=/dev/$(cut -d/ -f4 <<<"$f")
		why+="; left behind: $f"
		losetup -d "$f"
	done
	while read -r f; do # ELF, and of the type "core"
		[ "$(od -An -tx1 -N17 "$f" | tr -d ' \n' | sed 's/^\(.\{8\}\).*\(..\)$/\1\2/')" != 7f454c4604 ] || why+="; crashed: $f"
	done < <(find "$T_DIR" -xdev -type f \( -name core -o -name 'core.[0-9]*' \))
	f=$(find "$T_DIR" -xdev -type f \( -name '*log*' -o -name 'sanitizer.*' \) -size -64M -exec \
		grep -lE 'ERROR: [A-Za-z]*Sanitizer|WARNING: ThreadSanitizer|runtime error:' {} + | tr '\n' ' ')
	[ -z "$f" ] || why+="; sanitizer report in $f"
	[ -z "$why" ] || failed=$((failed + 1))
	if [[ $failed != 0 && -e $T_DIR/ring-refused ]]; then
		skipped=$((skipped + failed)) failed=0
		echo "ok # SKIP needs io_uring" >>"$T_DIR/log"
	fi
	[ "$failed" = 0 ] || verdict=FAIL
	{
		printf '%-4s %-40s %3d passed%s%s  %s\n' "$verdict" "$name" "$passed" \
			"$([ "$failed" = 0 ] || echo ", $failed failed")" "$([ "$skipped" = 0 ] || echo ", $skipped skipped")" "$4"
		if [ "$verdict" = FAIL ]; then
			[ -z "$why" ] || echo "     why: ${why#; }"
			awk '/^#/ { if (after-- > 0 && n <= 20) print; else said[seen++ % 7] = $0; next }
				{ after = 0 }
				/^not ok/ && !/# *SKIP/ && n++ < 20 {
					for (i = seen > 7 ? seen - 7 : 0; i < seen; i++) print said[i % 7]
					print; after = 6
				}
				{ seen = 0 }' "$T_DIR/log" | cut -c1-300 | sed 's/^/     | /' # with what was said about each
			echo "     log: $T_DIR/log, its end:"
			tail -n 12 "$T_DIR/log" | cut -c1-300 | sed 's/^/     | /'
			for f in "$T_DIR"/sanitizer.*; do [ ! -e "$f" ] || head -n 40 "$f" | sed 's/^/     | /'; done
		fi
		sed -nE '/^(not )?ok.*# *(SKIP|TODO)|^1\.\.0.*# *SKIP/s/^/     /p' "$T_DIR/log"
	} >"$note.out"
	summary_case "$note.out" "$verdict"
	[[ $verdict != FAIL || -z ${T_FAILED_LOGS-} ]] || keep_logs "$T_FAILED_LOGS/$name"
	[ "$verdict" = FAIL ] || [ "${KEEP-}" ] || find "$T_DIR" -xdev -mindepth 1 -maxdepth 1 ! -name log -exec rm -rf {} +
	echo "$passed $failed $skipped $name $T_SEED" | tee "$note.sum" >"$(record_of "$name")"
}
