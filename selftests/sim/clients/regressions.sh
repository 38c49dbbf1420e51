#!/bin/bash
# Features and seeds with which the client simulator once failed. Any change can alter a seed's
# events, so each line runs enough seeds to be likely to reach its fault again.
# lane: long
# needs: nothing
# timeout: 900
# parallel: background
. "$T_TOP/selftests/lib/tap.sh"

simulate() { TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" --only "$@"; }

# A wait for a lock under a lock lease outlasts an eviction.
simulate --seeds 10 --with outages --with locks
# A removed file whose RELEASE waits for its reply is not reported as lost.
simulate --seeds 30 --with outages --with temporary
# An outage that ends during a path check is not blamed on the leader.
simulate --seeds 20 --with outages --with files --with shards
# A session that has missed a grace period uses no outdated cache.
simulate --seeds 120 --with outages --with failovers --with files --with locks
# A lock wait that has turned to a follower finds the leader again.
simulate --seeds 100 --with locks --with lost-replies --with shards
# One file's lost lease fails no write that waits at the limit of dirty data.
simulate --seeds 100 --with files --with outages --with dirty-limit
# Nor does such a write hold up a recall for ever.
simulate --seeds 100 --with strides --with stalls --with outages --with dirty-limit
# An inline file that has a cache file is written back although the cache disk is full.
simulate --seeds 30 --with bulk --with full-cache --with temporary --with truncation
# A write-back that races with utimes does not restore the earlier mtime.
simulate --seeds 100 --with temporary --with stalls
# A read that waits for a target outlasts the recalls of its file.
simulate --seeds 30 --with files --with failovers --with one-copy
# No call fails, and none sees old data, however long the storage nodes are down.
simulate --seeds 30 --with storage --with files --with strides --with snapshots --with dirty-limit
# A recall behind a write that waits for its space grant after a power cut evicts nobody.
simulate --seeds 30 --with storage --with locks --with failovers
# A wrong bit in a reply's header or body fails no call.
simulate --seeds 10 --with wrong-bits --with names --with files
# A reply does not replace the cached attributes of a later change.
simulate --seeds 120 --with temporary --with attributes --with stalls
# The outcome of a chmod from before an eviction does not bring back an old mtime.
TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" --seed 20185012 --without packing --without wrong-states --without small-limits
# An evicted mount does not take another's COMMIT for its own, although both clocks are behind.
TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" --seed 48000180 --without packing --without wrong-states --without small-limits
# A recall gives no data up for a short error that follows a long wait for targets.
TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" --seed 48000310 --without packing --without wrong-states --without small-limits
# A session that is late for a new leader keeps no outdated entries, pages or write-backs.
simulate --seeds 300 --with outages --with failovers --with files --with lost-replies
# A write that waits for its job's stranded file does not hold up the recall of both.
TMPDIR=$T_DIR tap_from "$T_PROGS/clientsim" --seed 9300799 --without small-limits
# A softerr call that times out while it waits for a new session reports that, and not EIO.
simulate --seeds 30 --with small-limits --with files --with strides --with growth --with softerr \
	--with cut-commits --with doubts --with short-outages
# Data that the targets have refused is rescued if another mount moves the file away without it.
simulate --start 110000400 --seeds 60 --with small-limits --with temporary --with long-refusals
# A mount claims no range lease of its former session from a new leader.
simulate --seed 120000032 --with small-limits --with files --with strides --with outages \
	--with failovers --with doubts --with short-outages --with finalize
# A loss after a timeout does not make every later syncfs time out.
simulate --seed 510000795 --with small-limits --with files --with softerr --with unmounts \
	--with cut-commits --with doubts --with bulk --with short-outages
# A READ in several steps gives the kernel no bytes from before the loss of its lease.
simulate --seed 720000705 --with small-limits --with files --with outages --with evictions \
	--with aimed --with short-outages
# A leader that loses its quorum tells no client that its session has ended.
simulate --seed 920001153 --with small-limits --with names --with attributes --with doubts \
	--with short-outages
# A write that stores stranded data does not wait for a recall that needs its page.
simulate --seed 920004096 --with small-limits --with files --with strides --with growth \
	--with softerr --with cut-commits --with doubts --with short-outages
done_testing
