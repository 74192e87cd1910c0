# Alerts for Prometheus. Give each cluster, and each single server, a job of its own.
# The chart replaces the selector for any job by that of its release.
groups:
  - name: photondb
    rules:
      - alert: PhotonDBNoLeader
        expr: >-
          max by (namespace, job) (photondb_cluster_has_leader{job!=""}) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The cluster {{ $labels.job }} has no leader, and refuses writes."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#the-majority-is-lost

      - alert: PhotonDBGroupUnavailable
        expr: >-
          min by (namespace, job, db, group) (photondb_group_unavailable{job!=""}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} of the database {{ $labels.db }} in {{ $labels.job }} has no leader."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-group-is-unavailable

      - alert: PhotonDBServerDown
        expr: >-
          up{job!=""} == 0 and on (namespace, job, instance)
          (up{job=~".*photondb.*"} or last_over_time(photondb_workers_idle{job!=""}[1d])
          or last_over_time(ALERTS{alertname="PhotonDBServerDown", job!=""}[1d]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus cannot read the metrics of {{ $labels.instance }}."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-server-is-unreachable

      - alert: PhotonDBServerUnreachable
        expr: >-
          max by (namespace, job, server) (photondb_server_connected{job!=""}) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} cannot reach {{ $labels.server }}."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-server-is-unreachable

      - alert: PhotonDBReplicaLagging
        expr: >-
          max by (namespace, job, server) (photondb_server_lag_changes{job!=""} and photondb_server_connected{job!=""} == 1) > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.server }} lacks more than 1000 changes."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-server-is-behind-or-cut-off

      - alert: PhotonDBDiskFilling
        expr: >-
          photondb_disk_available_bytes{job!=""} < clamp_max(photondb_disk_bytes{job!=""} / 5, 5 * 2^30)
          or (photondb_disk_available_bytes{job!=""} < photondb_disk_bytes{job!=""} * 0.4
          and predict_linear(photondb_disk_available_bytes{job!=""}[6h], 24 * 3600) < 0
          and photondb_disk_available_bytes{job!=""} offset 1h)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full, or will be full within a day."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-disk-is-filling

      - alert: PhotonDBDataDamaged
        expr: >-
          photondb_current_issues{job!="", type=~"damaged_data|cold_storage", critical="true"} > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot read stored data ({{ $labels.type }})."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#data-is-damaged

      - alert: PhotonDBStorageFailing
        expr: >-
          photondb_current_issues{job!="", type=~"writing_stopped|refused_write|failed_checkpoint"} > 0
          or photondb_current_issues{job!="", type="cold_storage", critical="false"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A disk or a cold storage of {{ $labels.instance }} fails ({{ $labels.type }})."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-storage-is-failing

      - alert: PhotonDBBackupOld
        expr: >-
          time() - max by (namespace, job) (max_over_time(photondb_backup_last_timestamp_seconds{job!=""}[15d])) > 26 * 3600
          unless on (namespace, job) photondb_continuous_backup_lag_seconds{job!=""} < 300
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The last backup of {{ $labels.job }} is older than 26 hours."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-backup-is-old-or-failing

      - alert: PhotonDBBackupFailing
        expr: >-
          photondb_current_issues{job!="", type=~"failed_backup|damaged_backup|continuous_backup_behind|backup_files_lost"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A backup of {{ $labels.instance }} fails or is behind ({{ $labels.type }})."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-backup-is-old-or-failing

      - alert: PhotonDBBackupStopped
        expr: >-
          max by (namespace, job) (last_over_time(photondb_continuous_backup_lag_seconds{job!=""}[15d]))
          unless on (namespace, job) photondb_continuous_backup_lag_seconds{job!=""}
          unless on (namespace, job) max by (namespace, job) (photondb_cluster_has_leader{job!=""}) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No server of {{ $labels.job }} runs the continuous backup any more."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-backup-is-old-or-failing

      - alert: PhotonDBBackupUnproven
        expr: >-
          max by (namespace, job, type) (photondb_current_issues{job!="", type=~"trial_restore_failed|trial_restore_overdue"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The trial restore of {{ $labels.job }} has failed or is overdue ({{ $labels.type }})."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-trial-restore-fails

      - alert: PhotonDBCertificateExpiring
        expr: >-
          min without (door) (photondb_certificate_expiry_timestamp_seconds{job!=""}) - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within 14 days."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#a-certificate-is-expiring

      - alert: PhotonDBMailFailing
        expr: >-
          max by (namespace, job) (photondb_current_issues{job!="", type="mail_delivery"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The mail server does not accept the mails of {{ $labels.job }}."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#mails-or-alerts-do-not-get-through

      - alert: PhotonDBWebhookFailing
        expr: >-
          increase(photondb_webhook_failures_total{job!=""}[10m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The webhook does not accept the alerts of {{ $labels.instance }}."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#mails-or-alerts-do-not-get-through

      - alert: PhotonDBCriticalIssue
        expr: >-
          max by (namespace, job, type) (photondb_current_issues{job!="", critical="true",
          type!~"damaged_data|cold_storage|writing_stopped|refused_write|unreachable_server"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has the critical issue {{ $labels.type }}."
          runbook_url: file:///usr/share/doc/photondb/guide/runbook.md#another-issue-is-critical
