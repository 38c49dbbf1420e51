# For `promtool test rules`. Each fault starts in minute 10.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="claudefs",instance="a"}'
        values: 1x9 0x30
    alert_rule_test:
      - {eval_time: 10m, alertname: ClaudeFSExporterDown}
      - eval_time: 20m
        alertname: ClaudeFSExporterDown
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", job: "claudefs"}
            exp_annotations:
              summary: "a does not answer scrapes."
  - interval: 1m
    input_series:
      - series: 'claudefs_health_impaired{kind="hung_drives",instance="a"}'
        values: 0x9 1x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSDriveImpaired}
      - eval_time: 20m
        alertname: ClaudeFSDriveImpaired
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", kind: "hung_drives"}
            exp_annotations:
              summary: "A drive hangs or is slow. claudefs health names it."
  - interval: 1m
    input_series:
      - series: 'claudefs_health_impaired{kind="ports",instance="a"}'
        values: 0x9 1x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSNetworkImpaired}
      - eval_time: 20m
        alertname: ClaudeFSNetworkImpaired
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", kind: "ports"}
            exp_annotations:
              summary: "A network link is slow, lossy or cut. claudefs health names it."
  - interval: 1m
    input_series:
      - series: 'claudefs_health_impaired{kind="server_clocks",instance="a"}'
        values: 0x9 1x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSClockSkew}
      - eval_time: 20m
        alertname: ClaudeFSClockSkew
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", kind: "server_clocks"}
            exp_annotations:
              summary: "A clock disagrees with most servers. claudefs health names the machine."
  - interval: 1m
    input_series:
      - series: 'claudefs_server_serving{instance="a"}'
        values: 1x9 0x30
    alert_rule_test:
      - {eval_time: 10m, alertname: ClaudeFSServerNotServing}
      - eval_time: 20m
        alertname: ClaudeFSServerNotServing
        exp_alerts:
          - exp_labels: {severity: "critical", instance: "a"}
            exp_annotations:
              summary: "a has no quorum, or has not finished starting."
  - interval: 1m
    input_series:
      - series: 'claudefs_health_unavailable{instance="a"}'
        values: 0x9 1x30
    alert_rule_test:
      - {eval_time: 10m, alertname: ClaudeFSUnavailable}
      - eval_time: 20m
        alertname: ClaudeFSUnavailable
        exp_alerts:
          - exp_labels: {severity: "critical", instance: "a"}
            exp_annotations:
              summary: "Some data is unavailable. Run claudefs health."
  - interval: 1m
    input_series:
      - series: 'claudefs_health_objects{state="lost",instance="a"}'
        values: 0x9 2x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSDataLost}
      - eval_time: 20m
        alertname: ClaudeFSDataLost
        exp_alerts:
          - exp_labels: {severity: "critical", instance: "a", state: "lost"}
            exp_annotations:
              summary: "Objects have no intact replica. claudefs health names the files."
  - interval: 1m
    input_series:
      - series: 'claudefs_health_ok{instance="a"}'
        values: 1x9 0x30
    alert_rule_test:
      - {eval_time: 10m, alertname: ClaudeFSUnhealthy}
      - eval_time: 20m
        alertname: ClaudeFSUnhealthy
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a"}
            exp_annotations:
              summary: "The cluster is not healthy. Run claudefs health."
  - interval: 1m
    input_series:
      - series: 'claudefs_target_up{target="3",instance="a"}'
        values: 1x9 0x30
    alert_rule_test:
      - {eval_time: 10m, alertname: ClaudeFSTargetDown}
      - eval_time: 20m
        alertname: ClaudeFSTargetDown
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", target: "3"}
            exp_annotations:
              summary: "Target 3 is down."
  - interval: 1m
    input_series:
      - series: 'claudefs_target_checksum_errors_total{target="3",instance="a"}'
        values: 4x9 5x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSChecksumErrors}
      - eval_time: 20m
        alertname: ClaudeFSChecksumErrors
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", target: "3"}
            exp_annotations:
              summary: "Target 3 returned corrupt data."
  - interval: 1m
    input_series:
      - series: 'claudefs_target_device_errors_total{target="3",instance="a"}'
        values: 4x9 5x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSDeviceErrors}
      - eval_time: 20m
        alertname: ClaudeFSDeviceErrors
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", target: "3"}
            exp_annotations:
              summary: "The device of target 3 fails requests."
  - interval: 1m
    input_series:
      - series: 'claudefs_space_free_bytes{instance="a"}'
        values: 11x9 9x30
      - series: 'claudefs_space_total_bytes{instance="a"}'
        values: 100x40
    alert_rule_test:
      - {eval_time: 10m, alertname: ClaudeFSLowSpace}
      - eval_time: 20m
        alertname: ClaudeFSLowSpace
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a"}
            exp_annotations:
              summary: "Less than 10% of the space is free."
  - interval: 1m
    input_series:
      - series: 'claudefs_quota_used_bytes{kind="directory",path="/a"}'
        values: 89x9 90x30
      - series: 'claudefs_quota_limit_bytes{kind="directory",path="/a"}'
        values: 100x40
      - series: 'claudefs_quota_used_inodes{kind="user",path="/"}'
        values: 8x9 10x30
      - series: 'claudefs_quota_limit_inodes{kind="user",path="/"}'
        values: 10x40
      - series: 'claudefs_quota_used_bytes{kind="user",path="/"}'
        values: 1000x40
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSQuotaNearlyFull}
      - eval_time: 20m
        alertname: ClaudeFSQuotaNearlyFull
        exp_alerts:
          - exp_labels: {severity: "warning", kind: "directory", path: "/a"}
            exp_annotations:
              summary: "A directory quota of /a is at least 90% full."
          - exp_labels: {severity: "warning", kind: "user", path: "/"}
            exp_annotations:
              summary: "A user quota of / is at least 90% full."
  - interval: 1m
    input_series:
      - series: 'claudefs_snapshots_fullest_shard{instance="a"}'
        values: 3683x9 3684x30
      - series: 'claudefs_snapshots_max{instance="a"}'
        values: 4093x40
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSSnapshotLimitNear}
      - eval_time: 20m
        alertname: ClaudeFSSnapshotLimitNear
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a"}
            exp_annotations:
              summary: "The snapshots have reached 90% of their limit. Delete some, or keep fewer."
  - interval: 1m
    input_series:
      - series: 'claudefs_snapshots_missed{instance="a"}'
        values: 0x9 1x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSSnapshotsMissed}
      - eval_time: 20m
        alertname: ClaudeFSSnapshotsMissed
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a"}
            exp_annotations:
              summary: "Scheduled snapshots are late or missing. See claudefs health."
  - interval: 1m
    input_series:
      - series: 'claudefs_raft_term{instance="a"}'
        values: 1x8 2+1x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSLeaderChanges}
      - eval_time: 20m
        alertname: ClaudeFSLeaderChanges
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a"}
            exp_annotations:
              summary: "The metadata servers hold repeated elections."
  - interval: 1m
    input_series:
      - series: 'claudefs_certificate_expiry_timestamp_seconds{instance="a"}'
        values: 1210200x40
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSCertificateExpires}
      - eval_time: 20m
        alertname: ClaudeFSCertificateExpires
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a"}
            exp_annotations:
              summary: "The certificate of a expires within 14 days."
  - interval: 1m
    input_series:
      - series: 'claudefs_s3_failing{instance="a"}'
        values: 0x9 1x30
    alert_rule_test:
      - {eval_time: 10m, alertname: ClaudeFSS3Failing}
      - eval_time: 20m
        alertname: ClaudeFSS3Failing
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a"}
            exp_annotations:
              summary: "Requests to S3 fail. Run claudefs s3 status."
  - interval: 1m
    input_series:
      - series: 'claudefs_s3_damaged_blobs{instance="a"}'
        values: 0x9 1x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSS3Damaged}
      - eval_time: 20m
        alertname: ClaudeFSS3Damaged
        exp_alerts:
          - exp_labels: {severity: "critical", instance: "a"}
            exp_annotations:
              summary: "Blobs in S3 are missing or corrupt. claudefs health names the files."
  - interval: 1m
    input_series:
      - series: 'claudefs_scrub_late_targets{instance="a"}'
        values: 0x9 2x30
    alert_rule_test:
      - {eval_time: 15m, alertname: ClaudeFSScrubLate}
      - eval_time: 25m
        alertname: ClaudeFSScrubLate
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a"}
            exp_annotations:
              summary: "The scrub on a is late. Run claudefs health."
  - interval: 1m
    input_series:
      - series: 'claudefs_meta_backup_age_seconds{instance="a"}'
        values: 89400+60x30 0+60x9
    alert_rule_test:
      - {eval_time: 10m, alertname: ClaudeFSBackupOld}
      - eval_time: 20m
        alertname: ClaudeFSBackupOld
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a"}
            exp_annotations:
              summary: "A shard has no good metadata backup of the last day. Run claudefs meta backup."
      - {eval_time: 35m, alertname: ClaudeFSBackupOld}
  - interval: 1m
    input_series:
      - series: 'claudefs_s3_recovery_point_age_seconds{instance="a"}'
        values: 30000x40
      - series: 'claudefs_s3_recovery_point_current{instance="a"}'
        values: 1x9 0x30
    alert_rule_test:
      - {eval_time: 10m, alertname: ClaudeFSS3RecoveryPointOld}
      - eval_time: 20m
        alertname: ClaudeFSS3RecoveryPointOld
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a"}
            exp_annotations:
              summary: "The bucket lacks changes, and its newest recovery point is over 6 hours old."
  - interval: 1m
    input_series:
      - series: 'claudefs_session_live{mount="/mnt",instance="a"}'
        values: 1x9 0x30
    alert_rule_test:
      - {eval_time: 10m, alertname: ClaudeFSMountDisconnected}
      - eval_time: 20m
        alertname: ClaudeFSMountDisconnected
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", mount: "/mnt"}
            exp_annotations:
              summary: "The mount /mnt has no session."
  - interval: 1m
    input_series:
      - series: 'claudefs_sessions_lost_total{mount="/mnt",instance="a"}'
        values: 0x9 1x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSMountEvicted}
      - eval_time: 20m
        alertname: ClaudeFSMountEvicted
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", mount: "/mnt"}
            exp_annotations:
              summary: "The mount /mnt lost its session and its locks."
  - interval: 1m
    input_series:
      - series: 'claudefs_data_files_lost_total{mount="/mnt",instance="a"}'
        values: 0x9 1x30
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSDirtyDataLost}
      - eval_time: 20m
        alertname: ClaudeFSDirtyDataLost
        exp_alerts:
          - exp_labels: {severity: "critical", instance: "a", mount: "/mnt"}
            exp_annotations:
              summary: "The mount /mnt could not write back dirty data."
  - interval: 1m
    input_series:
      - series: 'claudefs_mirror_failing{inode="7",path="/home",instance="a"}'
        values: 0x9 1x30
      - series: 'claudefs_mirror_info{inode="7",path="/home",instance="a",role="replica",error="no space"}'
        values: 1x40
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSMirrorFailing}
      - eval_time: 20m
        alertname: ClaudeFSMirrorFailing
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", inode: "7", path: "/home"}
            exp_annotations:
              summary: "The mirror of /home is failing. Run claudefs mirror status."
              description: "replica: no space"
  - interval: 1m
    input_series:
      - series: 'claudefs_mirror_lagging{inode="7",path="/home",instance="a"}'
        values: 0x9 1x30
      - series: 'claudefs_mirror_lag_seconds{inode="7",path="/home",instance="a"}'
        values: 0+60x40
    alert_rule_test:
      - {eval_time: 9m, alertname: ClaudeFSMirrorLagging}
      - eval_time: 20m
        alertname: ClaudeFSMirrorLagging
        exp_alerts:
          - exp_labels: {severity: "warning", instance: "a", inode: "7", path: "/home"}
            exp_annotations:
              summary: "The mirror of /home is 20m 0s behind."
