#!/bin/bash
# The alert rules pass their tests, the dashboard's queries parse, and a running system exports
# every metric that either names.
# lane: long
# parallel: yes
# timeout: 300
. "$T_TOP/selftests/lib/tap.sh"
. "$T_TOP/selftests/lib/cluster.sh"
. "$T_TOP/selftests/lib/s3.sh"
. "$T_TOP/selftests/lib/tier.sh"

command -v promtool >/dev/null || skip_all "no promtool"
dir=$T_TOP/deploy/monitoring
try "the rules are valid" promtool check rules "$dir/alerts.yml"
try "they fire after their faults, and not before" promtool test rules "$dir/alerts_test.yml"
is "$(sed -n 's/.*- alert: //p' "$dir/alerts.yml" | sort)" \
	"$(sed -n 's/^ *alertname: //p' "$dir/alerts_test.yml" | sort)" "each has a test"
python3 - "$dir/dashboard.json" >queries.yml <<'END'
import json, sys
queries = [t["expr"] for p in json.load(open(sys.argv[1]))["panels"] for t in p["targets"]]
rules = [{"record": f"q{i}", "expr": q.replace("$__rate_interval", "1m")} for i, q in enumerate(queries)]
json.dump({"groups": [{"name": "dashboard", "rules": rules}]}, sys.stdout)
END
like "$(promtool check rules queries.yml 2>&1)" "SUCCESS: [1-9][0-9]* rules" "the dashboard's queries parse"

T_TLS=1
s3_start fake
cluster_start 1G
sed -i '/^\[server\]/a metrics_port = 9520' claudefsd.conf
tier_restart
cluster_mount a metrics=9521
export CLAUDEFS_TLS=$T_DIR/tls/server
tier_write a/file 1
try "a replica is added" claudefs mirror add a/replica --replica --address 127.0.0.1
try "a quota is set" claudefs quota set a --bytes 1G --inodes 100
has_quota() { curl -sf http://127.0.0.1:9520/metrics | grep -q ^claudefs_quota_used; }
try "and exported" wait_for 30 has_quota
try "a recovery point is written" tier flush a
try "the cluster is healthy" wait_for 30 "$T_BIN/claudefs" health "$CLUSTER_ADDR"
curl -sf http://127.0.0.1:9520/metrics http://127.0.0.1:9521/metrics | grep -o '^claudefs_[a-z0-9_]*' | sort -u >exported
grep -oh 'claudefs_[a-z0-9_]\+' "$dir/alerts.yml" "$dir/dashboard.json" | sort -u |
	grep -v ^claudefs_link_ >used # a single server has no links: cluster/health checks those
is "$(comm -12 used exported)" "$(cat used)" "all $(wc -l <used) metrics exist"
cluster_end
done_testing
