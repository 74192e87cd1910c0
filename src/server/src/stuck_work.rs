//! The issues about work that makes no progress.

use photondb_base::progress::{STUCK_AFTER, Stuck, Subject, WorkKind};
use photondb_catalog::State;
use photondb_datum::Datum;

use crate::issues::Issue;
use crate::system::Sources;

/// Maximum number of these issues for each server. More would have a common cause.
const ISSUES_MAX: usize = 20;

/// The stuck work of this server. The oldest comes first, because the rest may be waiting for it.
pub(crate) fn issues(sources: &Sources) -> Vec<Issue> {
    let state = sources.catalog.state();
    let mut stuck = sources.process.tracker.stuck();
    stuck.sort_by_key(|stuck| std::cmp::Reverse(stuck.duration));
    stuck.into_iter().take(ISSUES_MAX).map(|stuck| describe(&state, stuck)).collect()
}

fn describe(state: &State, stuck: Stuck) -> Issue {
    let server = &state.server().name;
    let work = stuck.kind.name();
    let mut info = vec![("server", Datum::String(server.clone())), ("work", Datum::from(work))];

    let mut place = String::new();
    match stuck.subject {
        Subject::Server => {}
        Subject::Table(id) => {
            // A table that a transaction has created is not in the catalog yet.
            if let Some(table) = state.table_by_id(id) {
                let database = state.database_name(table);
                place = format!(" for table `{database}.{}`", table.name);
                info.extend([("db", Datum::String(database)), ("table", Datum::String(table.name.clone()))]);
            }
        }
        Subject::Group(group) => {
            place = format!(" in group {group}");
            info.push(("group", Datum::Number(group.0 as f64)));
        }
    }

    // Work that waits for nothing may just be large.
    let blocks_clients = matches!(stuck.kind, WorkKind::Commit | WorkKind::Definition);
    let is_critical = blocks_clients && stuck.waits_for.is_some();
    let cause = stuck.waits_for.as_ref().map(|what| format!(" It waits for {what}.")).unwrap_or_default();
    info.push(("waits_for", stuck.waits_for.map_or(Datum::Null, Datum::string)));

    let remedy = if blocks_clients {
        "Look for the cause in the table `jobs`, where deleting a row ends a query or a transaction."
    } else {
        "It continues by itself when the cause is gone."
    };
    let description = format!(
        "A {work}{place} on the server `{server}` has made no progress for more than {} seconds.{cause} {remedy}",
        STUCK_AFTER.as_secs()
    );
    Issue { kind: "stuck_work", is_critical, description, info }
}
