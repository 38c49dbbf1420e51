#!/bin/bash
# checkpoint.sh: a distributed checkpoint. Each round saves to a new directory.
. "$T_TOP/tools/bench/python.d/lib.sh"

cluster_start "$((MIB * (ROUNDS + 1) + 2048))M"
for ((round = 0; round < ROUNDS; round++)); do
	workload checkpoint "$URL/$round" package
	workload checkpoint "local/$round" local
done
rate_row "durable save of $MIB MiB, to $LOCAL_FS" MiB/s package.save local.save 0.8
rate_row "cold load of $MIB MiB, to $LOCAL_FS" MiB/s package.load local.load 0.8
finish
