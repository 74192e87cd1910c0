//! `current_issues`: problems that an administrator should know about.

use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_catalog::{State, Table};
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_storage::KeyRange;
use photondb_storage::stub::STUB_RANGES;
use photondb_system::Availability;
use uuid::Uuid;

use super::{Sources, SystemTable, database_label, table_label};
use crate::issues::{Issue, issues, shared_with_peers};

/// Maximum number of tables with an issue of their own. Their common cause is another issue.
const TABLES_MAX: usize = 100;

pub(super) struct CurrentIssues(pub(super) Arc<Sources>);

impl SystemTable for CurrentIssues {
    fn name(&self) -> &'static str {
        "current_issues"
    }

    fn changes_without_writes(&self) -> bool {
        true
    }

    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let mut all = rows(&self.0, format);
        all.extend(self.0.rows_of_peers(self.name(), format));
        Ok(all)
    }

    fn own_rows(&self, _: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let server = Uuid::from_u128(self.0.catalog.state().server().id.0);
        Ok(shared_with_peers(&self.0).into_iter().map(|issue| describe(server, issue)).collect())
    }
}

/// The issues that this server sees. A follower does not know which tables are available.
pub(crate) fn rows(sources: &Sources, format: IdentifierFormat) -> Vec<Datum> {
    let state = sources.catalog.state();
    let server = Uuid::from_u128(state.server().id.0);
    let mut rows: Vec<Datum> = issues(sources).into_iter().map(|issue| describe(server, issue)).collect();
    if sources.is_read_replica && !state.is_majority_lost() {
        return rows;
    }
    // A shard can also be lost with a server that has been removed, or with the whole cluster.
    let has_stubs =
        sources.engine.snapshot().count(STUB_RANGES, &KeyRange::all()).is_ok_and(|count| count > 0);
    if !state.members().is_empty() || has_stubs {
        let is_any_missing = has_stubs || state.members().iter().any(|member| !member.is_connected);
        let tables = state
            .tables()
            .filter(|table| is_any_missing || table.shards.len() > 1 || table.partitioning.is_used());
        let issue = |table: &Arc<Table>| {
            let availability = Availability::of(&sources.tables, &state, table);
            incomplete_table(&state, table, &availability, format)
                .or_else(|| too_few_replicas(&state, table, &availability, format))
        };
        rows.extend(tables.filter_map(issue).take(TABLES_MAX));
    }
    rows
}

fn describe(server: Uuid, issue: Issue) -> Datum {
    let Issue { kind, is_critical, description, info } = issue;
    // An issue keeps its id while it exists. Numbers in `info` may change, so only the names are
    // included.
    let subject = [&["db"][..], &["table"], &["index", "into"], &["server"]].map(|names| {
        let field = info.iter().find(|(name, _)| names.contains(name));
        field.and_then(|(_, value)| value.as_str()).unwrap_or_default().to_owned()
    });
    let mut name = [kind, &subject.join("\0")].join("\0");
    for (_, value) in info.iter().filter(|(field, _)| ["group", "work"].contains(field)) {
        name.push_str(&format!("\0{value:?}"));
    }
    let id = Uuid::new_v5(&server, name.as_bytes());
    row(id, kind, is_critical, description, Datum::object(info))
}

fn row(id: Uuid, kind: &'static str, is_critical: bool, description: String, info: Datum) -> Datum {
    Datum::object([
        ("critical", Datum::Bool(is_critical)),
        ("description", Datum::string(description)),
        ("id", Datum::string(id.to_string())),
        ("info", info),
        ("type", Datum::from(kind)),
    ])
}

/// The issue of a table with replicas on servers that cannot be reached, or of any table if the majority is lost.
fn incomplete_table(
    state: &State,
    table: &Table,
    availability: &Availability,
    format: IdentifierFormat,
) -> Option<Datum> {
    const KIND: &str = "table_availability";
    let is_critical = state.is_majority_lost() || availability.has_unavailable_shard();
    let lost = match is_critical {
        true => {
            state.members().iter().filter(|member| !member.is_connected).map(|member| member.id).collect()
        }
        false => availability.disconnected(),
    };
    let condition = match is_critical {
        true if availability.has_unavailable_shard() && table.partitioning.home.is_some() => {
            "is not available for operations that need one of its partitions, which has no quorum. Start its servers. If they are lost for good, reconfigure the table with `emergency_repair: \"unsafe_rollback\"`"
        }
        true if availability.has_unavailable_shard() => {
            "is not available for operations that need one of its shards, whose documents no connected server has. Start a server that has them, even a removed one. If they are lost for good, reconfigure the table with `emergency_repair: \"unsafe_rollback_or_erase\"`"
        }
        true => "is available for outdated reads, but not up-to-date reads or writes",
        false if lost.is_empty() => return None,
        false => "is available for all operations, but some replicas are not ready",
    };
    let mut description = format!("Table `{}.{}` {condition}.", state.database_name(table), table.name);
    if !lost.is_empty() {
        let names = lost.iter().filter_map(|server| state.server_by_id(*server));
        let names: Vec<&str> = names.map(|server| server.name.as_str()).collect();
        description.push_str(&format!(" The following servers are not reachable: {}", names.join(", ")));
    }
    let mut info = vec![("db", database_label(state, table, format)), ("table", table_label(table, format))];
    info.extend(availability.fields(state, format));
    let id = Uuid::new_v5(&Uuid::from_u128(table.id.0), KIND.as_bytes());
    Some(row(id, KIND, is_critical, description, Datum::object(info)))
}

/// The issue of a table that cannot do without one of its servers.
fn too_few_replicas(
    state: &State,
    table: &Table,
    availability: &Availability,
    format: IdentifierFormat,
) -> Option<Datum> {
    // A cluster of two survives no failure, whatever its tables have.
    let could_spare_one = table.partitioning.by.is_some() && state.members().len() > 2;
    let (kind, danger) = if availability.has_single_copy() {
        ("single_copy", "a single replica, so their documents are lost if its server is")
    } else if could_spare_one && availability.has_two_voters() {
        ("two_replicas", "two voting replicas, so they are unavailable while either server is down")
    } else {
        return None;
    };

    let description = format!(
        "Some shards of table `{}.{}` have {danger}. To keep more copies, reconfigure the table with `shards: {}` and `replicas: 3`.",
        state.database_name(table),
        table.name,
        table.shard_count()
    );
    let info = [("db", database_label(state, table, format)), ("table", table_label(table, format))];
    let id = Uuid::new_v5(&Uuid::from_u128(table.id.0), kind.as_bytes());
    Some(row(id, kind, false, description, Datum::object(info)))
}
