//! Metrics of the cache, the log, checkpoints, data files and tables.

use std::collections::BTreeMap;

use photondb_base::progress::WorkKind;
use photondb_datum::Datum;
use photondb_server::EngineStatistics;
use photondb_server::backups::TrialStatus;
use photondb_server::cold::ColdStatistics;
use photondb_server::database::OpenDatabase;
use photondb_server::issues;

use super::families::Families;
use super::reader::Reader;
use crate::limits::METRICS_TABLES_MAX;

/// Adds the metrics of the storage engine.
pub(super) fn engine(statistics: &EngineStatistics, families: &mut Families) {
    let s = statistics;
    let gauges: [(&str, &str, u64); 12] = [
        ("photondb_cache_bytes", "Pages and values in the cache.", s.cache_bytes),
        ("photondb_cache_bytes_max", "Maximum size of the cache.", s.cache_bytes_max),
        ("photondb_dirty_bytes", "Estimated memory of changes since the last checkpoint.", s.dirty_bytes),
        ("photondb_log_bytes", "Size of the log on disk.", s.log_bytes),
        ("photondb_log_segments", "Number of log files.", s.log_segments),
        (
            "photondb_log_bytes_since_checkpoint",
            "Size of the log since the last checkpoint, which a recovery would read.",
            s.log_bytes_since_checkpoint,
        ),
        ("photondb_data_bytes", "Size of the data file.", s.data_bytes),
        ("photondb_slot_bytes_used", "Used slots of the data file.", s.slot_bytes_used),
        (
            "photondb_slot_bytes_pending",
            "Slots that can be reused after a snapshot or checkpoint ends.",
            s.slot_bytes_pending,
        ),
        ("photondb_slabs", "Slabs of the data file.", s.slabs),
        ("photondb_slabs_free", "Free slabs of the data file.", s.slabs_free),
        ("photondb_snapshots", "Snapshots in use.", s.snapshots),
    ];
    for (name, help, value) in gauges {
        families.gauge(name, help, &[], value as f64);
    }
    let counters: [(&str, &str, u64); 8] = [
        ("photondb_cache_hits_total", "Reads from the cache.", s.cache_hits),
        ("photondb_cache_misses_total", "Reads from the disk.", s.cache_misses),
        ("photondb_log_syncs_total", "Syncs of the log.", s.log_syncs),
        ("photondb_commits_total", "Records committed to the log.", s.commits),
        ("photondb_checkpoints_total", "Completed checkpoints.", s.checkpoints),
        ("photondb_checkpoints_failed_total", "Failed checkpoints.", s.checkpoints_failed),
        ("photondb_scrubs_total", "Completed scrubs.", s.scrubs),
        ("photondb_damaged_reads_total", "Reads of damaged or unreadable data.", s.damaged_reads),
    ];
    for (name, help, value) in counters {
        families.counter(name, help, &[], value as f64);
    }
    let sync_seconds = s.log_sync_us as f64 / 1e6;
    families.counter(
        "photondb_log_sync_seconds_total",
        "Total duration of syncs of the log.",
        &[],
        sync_seconds,
    );
}

/// Adds whether the data is encrypted.
pub(super) fn encryption(database: &OpenDatabase, families: &mut Families) {
    let value = f64::from(u8::from(database.sources.is_encrypted()));
    families.gauge("photondb_encrypted", "Whether this server encrypts its data at rest.", &[], value);
}

/// Adds the metrics of the column cache.
pub(super) fn column_cache(database: &OpenDatabase, families: &mut Families) {
    let statistics = database.sources.shards.column_statistics();
    families.gauge(
        "photondb_column_cache_bytes",
        "Memory of the cached columns.",
        &[],
        statistics.bytes as f64,
    );
    families.counter(
        "photondb_column_cache_rows_total",
        "Rows that scans have processed without reading their documents.",
        &[],
        statistics.rows_served as f64,
    );
}

/// Adds the metrics of the server's own backups. Those that clients take count only for the time of the last one.
pub(super) fn backups(database: &OpenDatabase, families: &mut Families) {
    // Every server with a disk has these metrics, even while another one takes the backups.
    let backups = database.sources.backups.as_ref();
    if backups.is_none() && database.sources.disk_room.is_none() {
        return;
    }
    let counts = backups.map(|backups| backups.counts()).unwrap_or_default();
    families.counter("photondb_backups_total", "Completed backups.", &[], counts.taken as f64);
    families.counter("photondb_backups_failed_total", "Failed backups.", &[], counts.failed as f64);
    let running = f64::from(u8::from(backups.is_some_and(|backups| backups.running().is_some())));
    families.gauge("photondb_backup_running", "Whether a backup or verification is running.", &[], running);
    if let Some(status) = backups.and_then(|backups| backups.continuous()) {
        families.gauge(
            "photondb_continuous_backup_lag_seconds",
            "For how long writes have not reached the continuous backup.",
            &[],
            status.lag_ms as f64 / 1000.0,
        );
        families.gauge(
            "photondb_continuous_backup_timestamp_seconds",
            "The continuous backup has all writes up to this time, in seconds since 1970; 0 if that is unknown.",
            &[],
            status.coverage.map_or(0.0, |coverage| coverage.time_ms as f64 / 1000.0),
        );
        families.gauge(
            "photondb_continuous_backup_failing",
            "Whether the last attempt to send, merge or remove a file of the continuous backup has failed.",
            &[],
            f64::from(u8::from(status.error.is_some())),
        );
    }
    if let Some(status) = backups.and_then(|backups| backups.trial_status()) {
        trials(&status, families);
    }
    let last = counts.last;
    let at_ms = last.map(|last| last.at_ms).max(*database.sources.process.backup_sent_at_ms.lock());
    let gauges = [
        (
            "photondb_backup_last_timestamp_seconds",
            "Time of the last backup, in seconds since 1970.",
            at_ms.map(|at_ms| at_ms as f64 / 1000.0),
        ),
        ("photondb_backup_last_bytes", "Size of the last backup.", last.map(|last| last.bytes as f64)),
        (
            "photondb_backup_last_duration_seconds",
            "Duration of the last backup.",
            last.and_then(|last| last.seconds),
        ),
    ];
    for (name, help, value) in gauges {
        if let Some(value) = value {
            families.gauge(name, help, &[], value);
        }
    }
}

fn trials(status: &TrialStatus, families: &mut Families) {
    families.gauge(
        "photondb_continuous_backup_verified_timestamp_seconds",
        "When the continuous backup was last restored and checked, in seconds since 1970; 0 if it never was.",
        &[],
        status.proven_ms.unwrap_or(0) as f64 / 1000.0,
    );
}

/// Adds the number of issues, and the free disk space.
pub(super) fn issues(database: &OpenDatabase, families: &mut Families) {
    let issues = issues::issues(&database.sources);
    let critical = issues.iter().filter(|issue| issue.is_critical).count();
    for (name, count) in [("true", critical), ("false", issues.len() - critical)] {
        let labels = [("critical", name)];
        families.gauge(
            "photondb_issues",
            "Current issues; see the table `current_issues`.",
            &labels,
            count as f64,
        );
    }
    let room = database.sources.disk_room.as_ref().and_then(|measure| measure());
    if let Some(room) = room {
        let (available, total) = (room.available_bytes as f64, room.total_bytes as f64);
        families.gauge(
            "photondb_disk_available_bytes",
            "Free space on the disk of the data directory.",
            &[],
            available,
        );
        families.gauge("photondb_disk_bytes", "Size of the disk of the data directory.", &[], total);
    }
}

/// Adds the number of issues of each type. Those of the storage engine are also present while there are none.
pub(super) fn issue_types(database: &OpenDatabase, families: &mut Families) {
    let always = ["damaged_data", "refused_write", "writing_stopped"];
    let mut counts = BTreeMap::from(always.map(|kind| ((kind.to_owned(), true), 0.0)));
    for row in issues::rows(&database.sources) {
        if let (Some(Datum::String(kind)), Some(Datum::Bool(is_critical))) =
            (row.get("type"), row.get("critical"))
        {
            *counts.entry((kind.to_string(), is_critical)).or_default() += 1.0;
        }
    }
    for ((kind, is_critical), count) in counts {
        families.gauge(
            "photondb_current_issues",
            "Issues that this server sees, by their type in the table `current_issues`.",
            &[("critical", &is_critical.to_string()), ("type", &kind)],
            count,
        );
    }
}

/// Adds how long each kind of work has been stuck.
pub(super) fn stuck_work(database: &OpenDatabase, families: &mut Families) {
    let stuck = database.sources.process.tracker.stuck();
    for kind in WorkKind::ALL {
        let longest = stuck.iter().filter(|stuck| stuck.kind == kind).map(|stuck| stuck.duration).max();
        families.gauge(
            "photondb_stuck_work_seconds",
            "How long work of this server has made no progress; 0 unless it is stuck.",
            &[("work", kind.name())],
            longest.unwrap_or_default().as_secs_f64(),
        );
    }
}

/// Adds the positions of the log.
pub(super) fn log(database: &OpenDatabase, families: &mut Families) {
    let (applied, durable) = (database.engine.applied().0, database.engine.durable().0);
    families.gauge("photondb_log_position", "Position of the last record of the log.", &[], applied as f64);
    families.gauge(
        "photondb_log_records_unsynced",
        "Records of the log that are not durable yet.",
        &[],
        applied.saturating_sub(durable) as f64,
    );
}

fn cold_files(statistics: ColdStatistics, labels: &[(&str, &str)], families: &mut Families) {
    for (name, help, value) in [
        ("photondb_table_hot_documents", "Documents of a table that are not flushed.", statistics.hot_rows),
        ("photondb_table_cold_documents", "Documents of a table in cold files.", statistics.cold_rows),
        ("photondb_table_cold_files", "Cold files of a table.", statistics.files),
        ("photondb_table_cold_bytes", "Size of the cold files of a table.", statistics.cold_bytes),
        (
            "photondb_table_last_flush_timestamp_seconds",
            "When a table was last flushed, or 0.",
            statistics.last_flush_ms.unwrap_or(0) / 1000,
        ),
    ] {
        families.gauge(name, help, labels, value as f64);
    }
}

/// Adds the sizes and operations of tables, up to a maximum number of tables.
pub(super) fn tables(database: &OpenDatabase, reader: &Reader<'_>, families: &mut Families) {
    let state = &reader.state;
    families.gauge("photondb_databases", "Databases.", &[], reader.database_count() as f64);
    families.gauge("photondb_tables", "Tables.", &[], reader.table_count() as f64);
    for table in state.tables().filter(|table| reader.sees_table(table)).take(METRICS_TABLES_MAX) {
        // The table has just been dropped.
        let Ok(statistics) = database.sources.table_statistics(table.id) else { continue };
        let database_name = state.database_name(table);
        let labels = [("db", database_name.as_str()), ("table", table.name.as_str())];
        families.gauge("photondb_table_documents", "Documents of a table.", &labels, statistics.rows as f64);
        if table.is_tiered
            && let Ok(statistics) = database.cold.statistics(table.id)
        {
            cold_files(statistics, &labels, families);
        }
        if let Ok(sizes) = database.sources.shards.sizes(table.id) {
            let (bytes, entries) = (sizes.document_bytes as f64, sizes.index_entries as f64);
            families.gauge(
                "photondb_table_document_bytes_estimated",
                "Size of the documents of a table, estimated from a sample.",
                &labels,
                bytes,
            );
            families.gauge(
                "photondb_table_index_entries",
                "Entries of all indexes of a table.",
                &labels,
                entries,
            );
        }
        families.counter(
            "photondb_table_documents_read_total",
            "Documents read from a table.",
            &labels,
            statistics.rows_read as f64,
        );
        families.counter(
            "photondb_table_documents_written_total",
            "Documents changed in a table.",
            &labels,
            statistics.rows_written as f64,
        );
        for index in table.indexes.values() {
            let Ok(progress) = database.sources.shards.index_progress(table.id, index.id) else { continue };
            let labels = [labels[0], ("index", index.name.as_str()), labels[1]];
            let help = "Whether an index can be read. A vector index builds its graphs first.";
            families.gauge("photondb_index_ready", help, &labels, f64::from(u8::from(progress.ready)));
            let help = "Fraction of the documents that the build of an index has processed.";
            families.gauge("photondb_index_build_progress_ratio", help, &labels, progress.fraction());
        }
    }
}
