#!/bin/bash
# The troubleshooting page has an entry for each kind of `health` message, and for nothing else.
# lane: gate
# needs: nothing
# parallel: yes
. "$T_TOP/selftests/lib/tap.sh"

check=$T_TOP/scripts/check_troubleshooting.py
mkdir -p server docs/guide
cat >server/fans.c <<'END'
#define TEXT_HOT \
	"is too hot"
cfs_notes_add(notes, WARNING, "fan %" PRIu32 " is %s", id, slow ? "slow" : "loud");
cfs_notes_add(notes, severity(fan, now), "fan %u "
	      TEXT_HOT, id);
END
cat >docs/guide/troubleshooting.md <<'END'
| `a symptom` | It is no entry. |
## Health messages
| `fan ID is slow` | Run `a command`. |
| `fan ID is wet` | No message says this. |
| `fan ID` | This is ambiguous. |
END
is "$("$check" . 2>&1 || echo failed)" \
	"docs/guide/troubleshooting.md: 0 messages start with: fan ID is wet
docs/guide/troubleshooting.md: 2 messages start with: fan ID
server/fans.c: no entry for: fan * is too hot
failed" "the checker finds stale, ambiguous and missing entries, and nothing else"

try "the page and the sources agree" "$check" "$T_TOP"
done_testing
