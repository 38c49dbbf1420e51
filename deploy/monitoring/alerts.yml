# Prometheus alert rules for ClaudeFS servers and mounts; see docs/guide/monitoring.md.
groups:
  - name: claudefs
    rules:
      - alert: ClaudeFSExporterDown
        expr: up{job=~"claudefs.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."
      - alert: ClaudeFSServerNotServing
        expr: claudefs_server_serving == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum, or has not finished starting."
      - alert: ClaudeFSUnavailable
        expr: claudefs_health_unavailable == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Some data is unavailable. Run claudefs health."
      - alert: ClaudeFSDataLost
        expr: claudefs_health_objects{state="lost"} > 0
        labels: {severity: critical}
        annotations:
          summary: "Objects have no intact replica. claudefs health names the files."
      - alert: ClaudeFSUnhealthy
        expr: claudefs_health_ok == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster is not healthy. Run claudefs health."
      - alert: ClaudeFSTargetDown
        expr: claudefs_target_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Target {{ $labels.target }} is down."
      - alert: ClaudeFSChecksumErrors
        expr: increase(claudefs_target_checksum_errors_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Target {{ $labels.target }} returned corrupt data."
      - alert: ClaudeFSDeviceErrors
        expr: increase(claudefs_target_device_errors_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The device of target {{ $labels.target }} fails requests."
      - alert: ClaudeFSDriveImpaired
        expr: claudefs_health_impaired{kind=~"hung_drives|slow_drives"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A drive hangs or is slow. claudefs health names it."
      - alert: ClaudeFSNetworkImpaired
        expr: claudefs_health_impaired{kind=~"ports|links|client_paths"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A network link is slow, lossy or cut. claudefs health names it."
      - alert: ClaudeFSClockSkew
        expr: claudefs_health_impaired{kind=~"server_clocks|client_clocks"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A clock disagrees with most servers. claudefs health names the machine."
      - alert: ClaudeFSLowSpace
        expr: claudefs_space_free_bytes / claudefs_space_total_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Less than 10% of the space is free."
      - alert: ClaudeFSQuotaNearlyFull
        expr: claudefs_quota_used_bytes / claudefs_quota_limit_bytes >= 0.9
          or claudefs_quota_used_inodes / claudefs_quota_limit_inodes >= 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A {{ $labels.kind }} quota of {{ $labels.path }} is at least 90% full."
      - alert: ClaudeFSSnapshotLimitNear
        expr: claudefs_snapshots_fullest_shard / claudefs_snapshots_max >= 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The snapshots have reached 90% of their limit. Delete some, or keep fewer."
      - alert: ClaudeFSSnapshotsMissed
        expr: claudefs_snapshots_missed > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Scheduled snapshots are late or missing. See claudefs health."
      - alert: ClaudeFSLeaderChanges
        expr: changes(claudefs_raft_term[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "The metadata servers hold repeated elections."
      - alert: ClaudeFSCertificateExpires
        expr: claudefs_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within 14 days."
      - alert: ClaudeFSScrubLate
        expr: claudefs_scrub_late_targets > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The scrub on {{ $labels.instance }} is late. Run claudefs health."
      - alert: ClaudeFSBackupOld
        expr: claudefs_meta_backup_age_seconds > 25 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A shard has no good metadata backup of the last day. Run claudefs meta backup."
      - alert: ClaudeFSS3Failing
        expr: claudefs_s3_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Requests to S3 fail. Run claudefs s3 status."
      - alert: ClaudeFSS3Damaged
        expr: claudefs_s3_damaged_blobs > 0
        labels: {severity: critical}
        annotations:
          summary: "Blobs in S3 are missing or corrupt. claudefs health names the files."
      - alert: ClaudeFSS3RecoveryPointOld
        expr: claudefs_s3_recovery_point_age_seconds > 6 * 3600
          and claudefs_s3_recovery_point_current == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The bucket lacks changes, and its newest recovery point is over 6 hours old."
      - alert: ClaudeFSMountDisconnected
        expr: claudefs_session_live == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The mount {{ $labels.mount }} has no session."
      - alert: ClaudeFSMountEvicted
        expr: increase(claudefs_sessions_lost_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The mount {{ $labels.mount }} lost its session and its locks."
      - alert: ClaudeFSDirtyDataLost
        expr: increase(claudefs_data_files_lost_total[15m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The mount {{ $labels.mount }} could not write back dirty data."
      - alert: ClaudeFSMirrorFailing
        expr: claudefs_mirror_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The mirror of {{ $labels.path }} is failing. Run claudefs mirror status."
          description: >-
            {{ with printf "claudefs_mirror_info{instance=%q,inode=%q}" $labels.instance
            $labels.inode | query }}{{ label "role" (first .) }}:
            {{ or (label "error" (first .)) "no agent" }}{{ end }}
      - alert: ClaudeFSMirrorLagging
        expr: claudefs_mirror_lag_seconds and claudefs_mirror_lagging == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The mirror of {{ $labels.path }} is {{ humanizeDuration $value }} behind."
