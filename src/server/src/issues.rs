//! Problems that an administrator should know about, each with its consequences and a solution.
//!
//! In a cluster, the leader reports them. If the majority is lost, each server does.

use photondb_base::IdentifierFormat;
use photondb_catalog::{ADMIN, AUTH_DATABASE, State};
use photondb_datum::Datum;
use photondb_storage::{DiskSpace, Health, StorageError};
use photondb_system::{ViewStatus, skipped_documents};

use crate::auth::{erasure_issue, mail_issue};
use crate::member_issues::{self, member_info};
use crate::system::{Sources, current_issues};
use crate::{halted_replicas, stuck_work};

/// Free space in bytes below which a disk counts as nearly full.
const DISK_AVAILABLE_BYTES_MIN: u64 = 5 << 30;
/// A small disk counts as nearly full only if less than its size divided by this is free. The warning must come
/// before writes are refused, which happens at an eighth.
const DISK_AVAILABLE_PARTS: u64 = 5;

/// A problem.
#[derive(Clone, Debug, PartialEq)]
pub struct Issue {
    /// The kind of the problem as an identifier. There is at most one issue for each kind and
    /// object.
    pub kind: &'static str,
    /// Whether clients cannot work or documents may be lost.
    pub is_critical: bool,
    /// The consequences and the solution, in full sentences.
    pub description: String,
    /// The affected objects, as fields for programs.
    pub info: Vec<(&'static str, Datum)>,
}

/// Returns all current problems, critical ones first.
pub fn issues(sources: &Sources) -> Vec<Issue> {
    let mut issues = of_engine(sources.engine.health());
    issues.extend(member_issues::issues(sources));
    issues.extend(shared_with_peers(sources));
    issues.extend(unencrypted_servers(sources));
    issues.extend(foreign_cluster(sources));
    issues.extend(open_admin(sources));
    issues.extend(unprotected_access(&sources.catalog.state()));
    issues.extend(sources.disk_room.as_ref().and_then(|room| of_disk(room()?)));
    issues.extend(of_memory(sources));
    issues.extend(failed_indexes(sources));
    issues.extend(incomplete_indexes(sources));
    issues.extend(stopped_rollups(sources));
    issues.extend(incomplete_rollups(sources));
    issues.extend(of_views(sources));
    issues.extend(crate::timers::issues(sources));
    issues.extend(sources.cold.issues());
    issues.extend(sources.backups.iter().flat_map(|backups| backups.issues()));
    issues.extend(sources.backups.as_ref().and_then(|backups| backups.continuous()?.issue()));
    issues.extend(sources.backups.as_ref().and_then(|backups| backups.trial_status()?.issue()));
    issues.extend(mail_issue(&sources.process));
    issues.extend(erasure_issue(&sources.process));
    issues.extend(sources.process.conditions.issues());
    issues.sort_by_key(|issue| !issue.is_critical);
    issues
}

/// The problems that only this server can see, and that `current_issues` shows at all servers.
pub(crate) fn shared_with_peers(sources: &Sources) -> Vec<Issue> {
    [halted_replicas::issues(sources), stuck_work::issues(sources)].concat()
}

/// The problems that this server sees, as rows of `current_issues`. They include the availability of tables.
pub fn rows(sources: &Sources) -> Vec<Datum> {
    current_issues::rows(sources, IdentifierFormat::Name)
}

fn of_engine(health: Health) -> Vec<Issue> {
    let mut issues = Vec::new();
    let mut add = |kind, is_critical, reason: String, description: String| {
        let info = vec![("reason", Datum::string(reason))];
        issues.push(Issue { kind, is_critical, description, info });
    };
    if let Some(broken) = health.broken_invariant {
        let description = format!(
            "Writes are disabled: {broken}. This is a fault in PhotonDB. Stop the server, run `photondb check` on its data directory, and start it again. Please report this message."
        );
        add("writing_stopped", true, broken.to_string(), description);
    } else if let Some(reason) = health.stopped {
        let description = format!(
            "Writes are disabled: {reason}. All acknowledged data is safe and can be read. Check the disk, then restart the server."
        );
        add("writing_stopped", true, reason.to_string(), description);
    }
    if let Some(error) = health.damage {
        let description = format!(
            "Stored data cannot be read: {error}. Queries that need it fail. Check the disk, stop the server, run `photondb check` on its data directory, and restore a backup."
        );
        add("damaged_data", true, error.to_string(), description);
    }
    if let Some(error) = health.refused_write {
        let description = format!("The last write was refused: {error}. {}", remedy(&error));
        add("refused_write", true, error.to_string(), description);
    }
    if let Some(error) = health.failed_checkpoint {
        let description = format!(
            "The last checkpoint failed: {error}. No data is lost, but the log grows until a checkpoint succeeds. {}",
            remedy(&error)
        );
        add("failed_checkpoint", false, error.to_string(), description);
    }
    issues
}

fn remedy(error: &StorageError) -> &'static str {
    match error.is_full() {
        true => {
            "Free some space on the disk of the data directory, for example by deleting documents or dropping tables. The server then continues automatically."
        }
        false => "Check the disk of the data directory, and the system's log.",
    }
}

/// The servers that store plain copies of what others encrypt.
fn unencrypted_servers(sources: &Sources) -> Vec<Issue> {
    let Some(peers) = sources.process.peers().filter(|_| !sources.is_read_replica) else { return Vec::new() };
    let state = sources.catalog.state();
    if !state.members().iter().any(|member| peers.is_encrypted(member.id) == Some(true)) {
        return Vec::new();
    }
    let plain = state.members().iter().filter(|member| peers.is_encrypted(member.id) == Some(false));
    let issues = plain.map(|member| Issue {
        kind: "unencrypted_server",
        is_critical: false,
        description: format!(
            "The server `{}` stores plain data, while others are encrypted. Stop it, run `photondb encryption convert` on its directory, and start it with --encryption-key-file.",
            member.name
        ),
        info: member_info(member),
    });
    issues.collect()
}

/// This server has probably lost its directory, and founded a second cluster.
fn foreign_cluster(sources: &Sources) -> Option<Issue> {
    let ip = sources.process.peers()?.foreign_member()?;
    let name = sources.catalog.state().server().name.clone();
    Some(Issue {
        kind: "foreign_cluster",
        is_critical: true,
        description: format!(
            "A server of another cluster, at {ip}, takes `{name}` for its member. While `{name}` is alone in its own cluster, it refuses queries of tables. If it has lost its directory, stop it, move the new directory away, and start it with --join. Otherwise, remove the lost server from the other cluster, or check the certificates, and restart `{name}`."
        ),
        info: vec![("address", Datum::string(ip.to_string())), ("server", Datum::String(name))],
    })
}

/// `admin` has no password, and the server listens on addresses that other machines reach.
fn open_admin(sources: &Sources) -> Option<Issue> {
    let is_open = sources.catalog.state().user("admin").is_some_and(|admin| !admin.has_password);
    let listeners = sources.process.listeners.read();
    let mut reachable = listeners.addresses.iter().filter(|address| !address.ip().is_loopback()).peekable();
    reachable.peek().filter(|_| is_open)?;
    let consequence = if sources.process.access.read().allows_remote_admin_without_password {
        "everyone who reaches this server is `admin`. Set a password with `photondb user passwd admin` or on the page Users."
    } else {
        "clients of other machines are refused. Run `photondb user passwd admin` on this machine, or start the server with --initial-password-file FILE. To let everyone be `admin`, start all servers with --allow-remote-admin-without-password."
    };
    Some(Issue {
        kind: "admin_without_password",
        is_critical: true,
        description: format!("The user `admin` has no password, so {consequence}"),
        info: vec![("addresses", Datum::array(reachable.map(|address| Datum::string(address.to_string()))))],
    })
}

/// There are keys, accounts or row rules, but every client that is admitted can bypass them as `admin`.
fn unprotected_access(state: &State) -> Option<Issue> {
    state.user(ADMIN).filter(|admin| !admin.has_password)?;
    let (has_credentials, has_rules) = (state.database(AUTH_DATABASE).is_ok(), state.has_rules());
    (has_credentials || has_rules).then(|| Issue {
        kind: "access_control_without_password",
        is_critical: false,
        description: "API keys, accounts and row rules protect nothing while the user `admin` has no password, because every client can be `admin`. Set a password with `photondb user passwd admin` or on the page Users."
            .to_owned(),
        info: vec![("credentials", Datum::Bool(has_credentials)), ("rules", Datum::Bool(has_rules))],
    })
}

fn of_disk(room: DiskSpace) -> Option<Issue> {
    let number = |bytes: u64| Datum::Number(bytes as f64);
    let is_nearly_full =
        room.available_bytes < DISK_AVAILABLE_BYTES_MIN.min(room.total_bytes / DISK_AVAILABLE_PARTS);
    is_nearly_full.then(|| Issue {
        kind: "disk_nearly_full",
        is_critical: false,
        description: format!(
            "The disk of the data directory is nearly full: {} MB of {} MB are free. When it is full, writes fail. Free some space, or use a larger disk.",
            room.available_bytes >> 20,
            room.total_bytes >> 20
        ),
        info: vec![
            ("available_bytes", number(room.available_bytes)),
            ("total_bytes", number(room.total_bytes)),
        ],
    })
}

/// The cache and the queries may need more memory than the machine has, so that the system may kill
/// the process.
fn of_memory(sources: &Sources) -> Option<Issue> {
    let machine = sources.process.facts.memory_megabytes?;
    let cache = (sources.cache_bytes() >> 20) as f64;
    let queries = (sources.process.memory.limits().total_bytes_max >> 20) as f64;
    (cache + queries > machine).then(|| Issue {
        kind: "too_little_memory",
        is_critical: false,
        description: format!(
            "The cache ({cache} MB) and queries ({queries} MB) can together use more than the {machine} MB of memory of this machine. The system may then kill the server. Reduce --cache-size or --total-query-memory-max."
        ),
        info: vec![
            ("cache_size_mb", Datum::Number(cache)),
            ("total_query_memory_mb", Datum::Number(queries)),
            ("memory_mb", Datum::Number(machine)),
        ],
    })
}

/// Builds of indexes that have failed.
fn failed_indexes(sources: &Sources) -> Vec<Issue> {
    let state = sources.catalog.state();
    let unready = state.unsettled_tables().flat_map(|table| {
        let indexes = table.indexes.values().filter(|index| !index.ready);
        indexes.map(move |index| (table, index))
    });
    let failed = unready.filter_map(|(table, index)| {
        let progress = sources.shards.index_progress(table.id, index.id).ok()?;
        let (database, error) = (state.database_name(table), progress.error?);
        let description = format!(
            "The index `{}` of table `{database}.{}` cannot be built: {}. Drop it, or create it again.",
            index.name,
            table.name,
            error.trim_end_matches('.')
        );
        let info = vec![
            ("db", Datum::String(database)),
            ("index", Datum::String(index.name.clone())),
            ("reason", Datum::string(error)),
            ("table", Datum::String(table.name.clone())),
        ];
        Some(Issue { kind: "failed_index", is_critical: false, description, info })
    });
    failed.collect()
}

/// Indexes whose function fails for many documents. The error is left out, because it may quote one.
fn incomplete_indexes(sources: &Sources) -> Vec<Issue> {
    let state = sources.catalog.state();
    let issues = sources.shards.failing_indexes().into_iter().filter_map(|(table, index, failures)| {
        let table = state.table_by_id(table)?;
        let index = table.indexes.values().find(|known| known.id == index)?;
        let database = state.database_name(table);
        let description = format!(
            "The function of the index `{}` of table `{database}.{}` fails for {} of {} sampled documents, which the index leaves out. `indexStatus` shows the error. Correct the function or the documents.",
            index.name, table.name, failures.failed, failures.sampled
        );
        let info = vec![
            ("db", Datum::String(database)),
            ("failed", Datum::Number(failures.failed as f64)),
            ("index", Datum::String(index.name.clone())),
            ("sampled", Datum::Number(failures.sampled as f64)),
            ("table", Datum::String(table.name.clone())),
        ];
        Some(Issue { kind: "incomplete_index", is_critical: false, description, info })
    });
    issues.collect()
}

/// Rollups whose targets cannot be updated.
fn stopped_rollups(sources: &Sources) -> Vec<Issue> {
    let state = sources.catalog.state();
    let rollups =
        state.unsettled_tables().flat_map(|table| table.rollups.iter().map(move |rollup| (table, rollup)));
    let stopped = rollups.filter_map(|(table, rollup)| {
        let error = sources.shards.index_progress(table.id, rollup.id).ok()?.error?;
        let (database, into) = (state.database_name(table), &rollup.rule.into);
        let description = format!(
            "The rollup of table `{database}.{}` into `{into}` is not updated: {}. It catches up by itself when the cause is gone.",
            table.name,
            error.trim_end_matches('.')
        );
        let info = vec![
            ("db", Datum::String(database)),
            ("into", Datum::String(into.clone())),
            ("reason", Datum::string(error)),
            ("table", Datum::String(table.name.clone())),
        ];
        Some(Issue { kind: "stopped_rollup", is_critical: false, description, info })
    });
    stopped.collect()
}

/// Views that cannot be updated, or that leave out documents.
fn of_views(sources: &Sources) -> Vec<Issue> {
    let state = sources.catalog.state();
    let issues = state.unsettled_tables().filter_map(|table| {
        let status = ViewStatus::read(&sources.tables, &state, table)?;
        let (database, name) = (state.database_name(table), &table.name);
        let (kind, problem, detail) = match (status.progress.error, status.skipped) {
            (Some(error), _) => {
                let cause = error.trim_end_matches('.');
                let problem = format!("is not updated: {cause}. It catches up by itself when the cause is gone");
                ("stopped_view", problem, ("error", Datum::string(error)))
            }
            (None, Some(skipped @ 1..)) => {
                let problem = format!(
                    "leaves out documents or groups for which its query fails ({skipped}). Run the query to see the error"
                );
                ("incomplete_view", problem, ("skipped", Datum::Number(skipped as f64)))
            }
            (None, _) => return None,
        };
        let description = format!("The view `{database}.{name}` {problem}.");
        let info = vec![("db", Datum::String(database)), detail, ("table", Datum::String(name.clone()))];
        Some(Issue { kind, is_critical: false, description, info })
    });
    issues.collect()
}

/// Rollups that leave out documents.
fn incomplete_rollups(sources: &Sources) -> Vec<Issue> {
    let state = sources.catalog.state();
    // Unlike a count, this does not wait while a definition has paused the table.
    let rows = |table| Some(sources.shards.sizes(table).ok()?.rows);
    let mut issues = Vec::new();
    for table in state.unsettled_tables() {
        for rollup in &table.rollups {
            let Some(skipped) = skipped_documents(&sources.tables, table, rollup) else { continue };
            let is_incomplete = match rollup.setup.is_complete() {
                true => sources.shards.is_incomplete(table.id, rollup.id).unwrap_or(false),
                false => skipped > 0,
            };

            // A target whose results expire can be empty for that reason.
            let target =
                rollup.target.and_then(|id| state.table_by_id(id)).filter(|target| target.expiry.is_none());
            let is_empty = skipped > 0
                && target.and_then(|target| rows(target.id)) == Some(0)
                && rows(table.id).is_some_and(|rows| rows <= skipped);
            if !is_empty && !is_incomplete {
                continue;
            }

            let amount = if is_empty { "all" } else { "some" };
            let (database, into) = (state.database_name(table), &rollup.rule.into);
            let description = format!(
                "The rollup of table `{database}.{}` into `{into}` leaves out {amount} documents. Each needs a ReQL time in \
                 the field that `time` names, short values and no objects in the fields of `by`, and only numbers in its \
                 `fields`. Correct the rule or the documents.",
                table.name
            );
            let info = vec![
                ("db", Datum::String(database)),
                ("into", Datum::String(into.clone())),
                ("skipped", Datum::Number(skipped as f64)),
                ("table", Datum::String(table.name.clone())),
            ];
            issues.push(if is_empty {
                Issue { kind: "empty_rollup", is_critical: false, description, info }
            } else {
                Issue { kind: "incomplete_rollup", is_critical: false, description, info }
            });
        }
    }
    issues
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_warnings_depend_on_the_size_of_the_disk() {
        let gigabyte = 1 << 30;
        for (available, total, nearly_full) in [
            (100 * gigabyte, 4000 * gigabyte, false),
            (4 * gigabyte, 4000 * gigabyte, true),
            (gigabyte / 2, 20 * gigabyte, true),
            (3 * gigabyte, 20 * gigabyte, true),
            (5 * gigabyte, 20 * gigabyte, false),
            (0, gigabyte, true),
        ] {
            let issue = of_disk(DiskSpace { available_bytes: available, total_bytes: total });
            assert_eq!(issue.map(|issue| issue.kind), nearly_full.then_some("disk_nearly_full"));
        }
    }

    #[test]
    fn issues_of_the_engine_have_a_remedy() {
        let full = StorageError::Full { file: "log-1".to_owned(), operation: "write" };
        let damage =
            StorageError::Corrupt { file: "data".to_owned(), offset: 7, detail: "a checksum is wrong" };
        assert_eq!(of_engine(Health::default()), []);
        let issues = of_engine(Health {
            stopped: Some("could not sync log-1".into()),
            refused_write: Some(full.clone()),
            failed_checkpoint: Some(full),
            damage: Some(damage),
            broken_invariant: None,
        });
        let found: Vec<(&str, bool)> = issues.iter().map(|issue| (issue.kind, issue.is_critical)).collect();
        let expected = [
            ("writing_stopped", true),
            ("damaged_data", true),
            ("refused_write", true),
            ("failed_checkpoint", false),
        ];
        assert_eq!(found, expected);
        assert!(issues[0].description.contains("could not sync log-1"), "{:?}", issues[0]);
        assert!(issues[1].description.contains("data is damaged at offset 7"), "{:?}", issues[1]);
        assert!(issues[2].description.contains("Free some space on the disk"), "{:?}", issues[2]);
    }
}
