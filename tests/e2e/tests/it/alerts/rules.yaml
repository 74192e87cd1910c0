# For `promtool test rules`. Each job is one case.
rule_files: [../../../../../helm/photondb/monitoring/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: leaders and servers
    interval: 1m
    input_series:
      - {series: 'photondb_cluster_has_leader{job="election"}', values: 1 0 1 0 1}
      - {series: 'photondb_cluster_has_leader{job="lost"}', values: 1 0 0 0}
      - {series: 'photondb_cluster_has_leader{job="split", instance="a"}', values: 0 0 0 0}
      - {series: 'photondb_cluster_has_leader{job="split", instance="b"}', values: 1 1 1 1}
      - {series: 'photondb_group_unavailable{job="election", group="1"}', values: 0 1 0 1 0}
      - {series: 'photondb_group_unavailable{job="lost", group="1"}', values: 0 1 1 1}
      - {series: 'photondb_group_unavailable{job="lost", group="2"}', values: 0 0 0 0}
      - {series: 'photondb_group_unavailable{job="split", group="1", instance="a"}', values: 1 1 1 1}
      - {series: 'photondb_group_unavailable{job="split", group="1", instance="b"}', values: 0 0 0 0}
      - {series: 'up{job="other"}', values: 0 0 0 0}
      - {series: 'up{job="photondb"}', values: 1 0 0 0}
      - {series: 'up{job="shop"}', values: 1 0 0 0}
      - {series: 'photondb_workers_idle{job="shop"}', values: 1 stale}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="PhotonDBGroupUnavailable", job="lost"}', value: 1}
          - {labels: '{alertname="PhotonDBNoLeader", job="lost"}', value: 1}
          - {labels: '{alertname="PhotonDBServerDown", job="photondb"}', value: 1}
          - {labels: '{alertname="PhotonDBServerDown", job="shop"}', value: 1}

  - name: a long outage
    interval: 5m
    input_series:
      - {series: 'up{job="shop"}', values: 1 0+0x330 1+0x10}
      - {series: 'photondb_workers_idle{job="shop"}', values: 1 stale}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 27h
        exp_samples:
          - {labels: '{alertname="PhotonDBServerDown", job="shop"}', value: 1}
      - expr: ALERTS
        eval_time: 28h
        exp_samples: []

  - name: lag
    interval: 1m
    input_series:
      - {series: 'photondb_server_lag_changes{job="slow"}', values: 5000+0x9}
      - {series: 'photondb_server_connected{job="slow"}', values: 1+0x9}
      - {series: 'photondb_server_lag_changes{job="burst"}', values: 5000 5000 20+0x7}
      - {series: 'photondb_server_connected{job="burst"}', values: 1+0x9}
      - {series: 'photondb_server_lag_changes{job="dead"}', values: 5000+0x9}
      - {series: 'photondb_server_connected{job="dead"}', values: 0+0x9}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="PhotonDBReplicaLagging", job="slow"}', value: 1}
          - {labels: '{alertname="PhotonDBServerUnreachable", job="dead"}', value: 1}

  - name: disks
    interval: 1m
    input_series:
      - {series: 'photondb_disk_available_bytes{job="full"}', values: 1e9+0x90}
      - {series: 'photondb_disk_bytes{job="full"}', values: 1e11+0x90}
      - {series: 'photondb_disk_available_bytes{job="shrinking"}', values: 3e10-1e8x90}
      - {series: 'photondb_disk_bytes{job="shrinking"}', values: 1e11+0x90}
      - {series: 'photondb_disk_available_bytes{job="steady"}', values: 1e10+0x90}
      - {series: 'photondb_disk_bytes{job="steady"}', values: 1e11+0x90}
      - {series: 'photondb_disk_available_bytes{job="small"}', values: 9e8+0x90}
      - {series: 'photondb_disk_bytes{job="small"}', values: 1e9+0x90}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="PhotonDBDiskFilling", job="full"}', value: 1}
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="PhotonDBDiskFilling", job="full"}', value: 1}
          - {labels: '{alertname="PhotonDBDiskFilling", job="shrinking"}', value: 1}

  - name: issues
    interval: 1m
    input_series:
      - {series: 'photondb_current_issues{job="0", type="damaged_data", critical="true"}', values: 0 1+0x9}
      - {series: 'photondb_current_issues{job="1", type="cold_storage", critical="true"}', values: 0 1+0x9}
      - {series: 'photondb_current_issues{job="2", type="cold_storage", critical="false"}', values: 0 1+0x9}
      - {series: 'photondb_current_issues{job="3", type="writing_stopped", critical="true"}', values: 0 1+0x9}
      - {series: 'photondb_current_issues{job="4", type="failed_checkpoint", critical="false"}', values: 0 1+0x9}
      - {series: 'photondb_current_issues{job="5", type="damaged_backup", critical="false"}', values: 0 1+0x9}
      - {series: 'photondb_current_issues{job="6", type="foreign_cluster", critical="true"}', values: 0 1+0x9}
      - {series: 'photondb_current_issues{job="failed", type="trial_restore_failed", critical="false"}', values: 0 1+0x9}
      - {series: 'photondb_current_issues{job="overdue", type="trial_restore_overdue", critical="false"}', values: 0 1+0x9}
      - {series: 'photondb_current_issues{job="7", type="empty_rollup", critical="false"}', values: 0 1+0x9}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="PhotonDBDataDamaged", job="0"}', value: 1}
          - {labels: '{alertname="PhotonDBDataDamaged", job="1"}', value: 1}
          - {labels: '{alertname="PhotonDBStorageFailing", job="2"}', value: 1}
          - {labels: '{alertname="PhotonDBStorageFailing", job="3"}', value: 1}
          - {labels: '{alertname="PhotonDBStorageFailing", job="4"}', value: 1}
          - {labels: '{alertname="PhotonDBBackupFailing", job="5"}', value: 1}
          - {labels: '{alertname="PhotonDBBackupUnproven", job="failed"}', value: 1}
          - {labels: '{alertname="PhotonDBBackupUnproven", job="overdue"}', value: 1}
          - {labels: '{alertname="PhotonDBCriticalIssue", job="6"}', value: 1}

  - name: backups and certificates
    interval: 5m
    input_series:
      - {series: 'photondb_backup_last_timestamp_seconds{job="restarted"}', values: 1 stale}
      - {series: 'photondb_backup_last_timestamp_seconds{job="failover", instance="a"}', values: 1+0x330}
      - {series: 'photondb_backup_last_timestamp_seconds{job="failover", instance="b"}', values: 1+300x330}
      - {series: 'photondb_backup_last_timestamp_seconds{job="continuous"}', values: 1+0x330}
      - {series: 'photondb_continuous_backup_lag_seconds{job="continuous"}', values: 1+0x330}
      - {series: 'photondb_certificate_expiry_timestamp_seconds{job="soon", door="http"}', values: 1303200+0x330}
      - {series: 'photondb_certificate_expiry_timestamp_seconds{job="soon", door="driver"}', values: 9e6+0x330}
      - {series: 'photondb_certificate_expiry_timestamp_seconds{job="late", door="http"}', values: 9e6+0x330}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples: []
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 27h
        exp_samples:
          - {labels: '{alertname="PhotonDBBackupOld", job="restarted"}', value: 1}
          - {labels: '{alertname="PhotonDBCertificateExpiring", job="soon"}', value: 1}

  - name: continuous backups, mails and the webhook
    interval: 1m
    input_series:
      - {series: 'photondb_continuous_backup_lag_seconds{job="stopped"}', values: 0 0 stale}
      - {series: 'photondb_continuous_backup_lag_seconds{job="failover", instance="a"}', values: 0 0 stale}
      - {series: 'photondb_continuous_backup_lag_seconds{job="failover", instance="b"}', values: _ _ _ 60 0+0x20}
      - {series: 'photondb_current_issues{job="mail", type="mail_delivery", critical="false"}', values: 0 1+0x20}
      - {series: 'photondb_webhook_failures_total{job="failing"}', values: 0+1x20}
      - {series: 'photondb_webhook_failures_total{job="once"}', values: 0 0 0 1+0x20}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="PhotonDBBackupStopped", job="stopped"}', value: 1}
          - {labels: '{alertname="PhotonDBMailFailing", job="mail"}', value: 1}
          - {labels: '{alertname="PhotonDBWebhookFailing", job="failing"}', value: 1}
