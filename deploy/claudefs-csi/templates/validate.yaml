{{- /*
Refuses what the driver would refuse and the schema cannot express. It renders nothing. The test
csi/chart compares these rules with the driver's.
*/ -}}
{{- $servers := join "," .Values.servers | required "set servers to the metadata servers" | splitList "," }}
{{- if gt (len $servers) 16 }}{{ fail "servers: at most 16 are supported" }}{{ end }}
{{- range $servers }}
  {{- $port := regexFind ":[0-9]+$" . | trimPrefix ":" | default "1" | atoi }}
  {{- if or (not (regexMatch `^(\[[^\]/ ]+\]|[^\[:/ ][^:/ ]*)(:[0-9]{1,5})?$` .)) (lt $port 1) (gt $port 65535) (gt (len .) 255) }}
    {{- fail (printf "servers: %q is not HOST or HOST:PORT" .) }}
  {{- end }}
{{- end }}

{{- $root := .Values.root }}
{{- if ne $root (clean $root) }}{{ fail "root must not contain . or .." }}{{ end }}
{{- range $name, $value := .Values.staticVolumes }}
  {{- if $value }}
    {{- $path := trimSuffix ":ro" $value }}
    {{- if or (ne $path (clean $path)) (gt (len $path) 239) }}
      {{- fail (printf "staticVolumes.%s needs a path of up to 239 bytes, without . or .." $name) }}
    {{- end }}
    {{- if or (hasPrefix (print $root "/") (print $path "/")) (hasPrefix (print $path "/") (print $root "/")) }}
      {{- fail (printf "staticVolumes.%s overlaps %s, which holds other volumes and their keys" $name $root) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- $period := int64 .Values.periodSeconds }}
{{- $lifetime := ternary .Values.tls.certificateSeconds 7776000 (not (not .Values.tls.enabled)) | int64 }}
{{- if or (lt $period 1) (lt $lifetime (mul 10 $period)) (gt $lifetime 2147483647) }}
  {{- fail "tls.certificateSeconds must be at least ten times periodSeconds, and both positive" }}
{{- end }}
{{- /* The nodes check the period against the default lifetime. */}}
{{- if gt $period 777600 }}{{ fail "periodSeconds must be at most 777600" }}{{ end }}
{{- if and .Values.tls.enabled (not (and .Values.tls.caSecret .Values.tls.nodeSecret)) }}
  {{- fail "TLS needs tls.caSecret and tls.nodeSecret" }}
{{- end }}
{{- if and .Values.tls.enabled (eq .Values.tls.caSecret .Values.tls.nodeSecret) }}
  {{- fail "tls.nodeSecret must differ from tls.caSecret: every node would get the CA's key" }}
{{- end }}
{{- if gt (print (clean .Values.node.kubeletDir) "/plugins_registry/" .Values.driverName ".sock" | len) 107 }}
  {{- fail "node.kubeletDir and driverName are too long for the path of a socket" }}
{{- end }}

{{- if has (clean .Values.node.cacheDir) (list "/" (clean .Values.node.kubeletDir)) }}
  {{- fail "node.cacheDir must be a directory of its own, not / or node.kubeletDir" }}
{{- end }}

{{- $known := concat (list "provisioner" "resizer" "snapshotter") (keys (.Values.sidecars | default dict)) }}
{{- range $key, $map := dict "sidecarArgs" .Values.sidecarArgs "metrics.ports" (.Values.metrics).ports }}
  {{- range $name, $_ := $map }}
    {{- if not (has $name $known) }}{{ fail (printf "%s: %s is not a sidecar" $key $name) }}{{ end }}
  {{- end }}
{{- end }}
{{- $users := dict }}
{{- range $name := include "claudefs.sidecars" . | fromJsonArray }}
  {{- with include "claudefs.port" (list $ $name) }}
    {{- if hasKey $users . }}
      {{- fail (printf "metrics.ports: %s and %s share the port %s" (get $users .) $name .) }}
    {{- end }}
    {{- $_ := set $users . $name }}
  {{- end }}
{{- end }}

{{- $patterns := dict "inodes" "^[0-9]{1,18}$" "mode" "^0{0,15}[0-7]{1,4}$" "shard" "^0{0,17}([0-5]?[0-9]|6[0-3])$" }}
{{- range $key, $value := .Values.storageClass.parameters }}
  {{- $text := include "claudefs.parameter" $value }}
  {{- if not (regexMatch (get $patterns $key) $text) }}
    {{- fail (printf "storageClass.parameters.%s cannot be %q: see claudefs-csi(8)" $key $text) }}
  {{- end }}
{{- end }}

{{- $words := join "|" (list
  "ro|rw|nosuid|nodev|(no)?exec|a?sync|dirsync|nosymfollow|noatime|relatime|hard|softerr|persist|debug"
  "(no)?(flush_on_close|wsync|ktls|mptcp|local_reads)"
  "(syncfs|persist|uring|passthrough|bpf)=(auto|on|off)"
  "cache=(strict|none|cto)|local_lock=(none|flock|posix|all)|transport=(auto|tcp|rdma)"
  `context=([-.:\w]{1,255}|"[-.:,\w]*")`) }}
{{- $counts := dict "writeback_delay" (list 1 3600) "timeo" (list 1 86400) "workers_max" (list 2 4096) "persist_deaths" (list 1 4000) }}
{{- $pebibyte := 1125899906842624 }}
{{- $sizes := dict "cachesize" (list 1048576 $pebibyte) "dirtysize" (list 1048576 $pebibyte) "cache_entries" (list 256 4294967296)
  "pass_min" (list 0 $pebibyte) "pass_max" (list 0 $pebibyte) "bpf_mem" (list 65536 68719476736) }}
{{- $units := dict "" 1 "k" 1024 "m" 1048576 "g" 1073741824 "t" 1099511627776 "p" $pebibyte }}
{{- range $option := .Values.storageClass.mountOptions }}
  {{- $name := regexFind "^[^=]*" $option }}
  {{- $value := trimPrefix (print $name "=") $option | lower }}
  {{- $isCount := and (hasKey $counts $name) (regexMatch "^[0-9]+$" $value) }}
  {{- $isSize := and (hasKey $sizes $name) (regexMatch `^([0-9]+|[0-9]*\.?[0-9]+[kmgtp]i?)b?$` $value) }}
  {{- if or $isCount $isSize }}
    {{- $range := get $counts $name | default (get $sizes $name) }}
    {{- $number := mulf (regexFind "^[.0-9]+" $value) (regexFind "[kmgtp]" $value | get $units) }}
    {{- if or (lt $number (first $range | float64)) (gt $number (last $range | float64)) }}
      {{- fail (printf "storageClass.mountOptions: %s must be from %d to %d" $name (first $range) (last $range)) }}
    {{- end }}
  {{- else if not (regexMatch (printf "^(%s)$" $words) $option) }}
    {{- fail (printf "storageClass.mountOptions: %q is not allowed: see claudefs-csi(8)" $option) }}
  {{- end }}
{{- end }}
{{- if gt (join "," .Values.storageClass.mountOptions | len) 1022 }}
  {{- fail "storageClass.mountOptions exceed 1 KiB" }}
{{- end }}
