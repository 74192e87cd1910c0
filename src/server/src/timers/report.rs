//! Timers and deliveries in the system tables `jobs` and `current_issues`. Only the leader has them.

use photondb_base::IdentifierFormat;
use photondb_catalog::{State, TIMERS_PAUSED, Table, TimerRule};
use photondb_datum::{Datum, pseudo};
use photondb_system::{database_label, number, table_label};
use tokio::time::Instant;

use super::failures::{Failure, Phase};
use crate::disclosure::restrict;
use crate::issues::Issue;
use crate::system::Sources;

const DELIVERIES: &str = "deliveries";
/// Maximum number of failures in the row of a table.
const FAILURES_SHOWN_MAX: usize = 10;

/// One row for each table with timers.
pub(crate) fn job_rows(sources: &Sources, format: IdentifierFormat, servers: &Datum) -> Vec<Datum> {
    if sources.is_read_replica {
        return Vec::new();
    }
    let state = sources.catalog.state();
    state.tables_with_timers().map(|table| job_row(sources, &state, table, format, servers)).collect()
}

fn job_row(
    sources: &Sources,
    state: &State,
    table: &Table,
    format: IdentifierFormat,
    servers: &Datum,
) -> Datum {
    let function = state.timer_function(table);
    let mut info = vec![
        ("db", database_label(state, table, format)),
        ("table", table_label(table, format)),
        ("function", function.map_or(Datum::Null, |function| function.function_name().into())),
        ("paused", Datum::Bool(table.timers.is_paused)),
    ];
    info.extend(table.timers.rule.iter().map(TimerRule::describe));

    let progress = sources.process.timers.progress(table.id);
    let next = progress.as_ref().and_then(|progress| *progress.next_time.lock());
    if noun(table) == DELIVERIES {
        info.push((
            "waiting",
            sources.shards.sizes(table.id).map_or(Datum::Null, |sizes| number(sizes.rows)),
        ));
    } else {
        info.push(("next_at", next.map_or(Datum::Null, |time| pseudo::time(time, pseudo::TIME_ZONE_UTC))));
    }

    // Keys and errors may quote rows.
    let mut details = vec![("error", Datum::Null)];
    let mut failing = 0;
    if let Some(progress) = &progress {
        details = vec![("error", progress.outage.lock().as_deref().map_or(Datum::Null, Datum::from))];
        let failures = progress.failures.lock();
        failing = failures.failing().count();
        let shown = failures.failing().take(FAILURES_SHOWN_MAX);
        details.push(("failures", Datum::array(shown.map(|(key, failure)| describe(key, failure)))));
    }
    info.push(("failing", number(failing as u64)));

    let kind = noun(table);
    let row = Datum::object([
        ("duration_sec", Datum::Null),
        ("id", Datum::array([Datum::from(kind), Datum::string(table.id.to_string())])),
        ("info", Datum::object(info.clone())),
        ("servers", servers.clone()),
        ("type", Datum::from(kind)),
    ]);
    let owner = function.and_then(|function| function.function_owner());
    restrict(row, owner.as_ref(), Datum::object([("info", Datum::object([info, details].concat()))]))
}

/// The type of a table's job.
fn noun(table: &Table) -> &'static str {
    if matches!(table.timers.rule, Some(TimerRule::Deliver { .. })) { DELIVERIES } else { "timers" }
}

fn describe(key: &Datum, failure: &Failure) -> Datum {
    let pause = match failure.phase {
        Phase::WaitingUntil(end) => end.saturating_duration_since(Instant::now()).as_secs_f64().ceil(),
        Phase::Running => 0.0,
    };
    Datum::object([
        ("attempts", failure.attempts.into()),
        ("error", failure.error.as_str().into()),
        ("key", key.clone()),
        ("retry_in_sec", Datum::Number(pause)),
    ])
}

/// The tables whose timers are paused, or keep failing.
pub(crate) fn issues(sources: &Sources) -> Vec<Issue> {
    if sources.is_read_replica {
        return Vec::new();
    }

    let state = sources.catalog.state();
    let mut issues = Vec::new();
    for table in state.tables_with_timers() {
        let database = state.database_name(table);
        let name = &table.name;
        let noun = noun(table);
        let mut info = vec![("db", Datum::String(database.clone())), ("table", Datum::String(name.clone()))];
        if table.timers.is_paused {
            let description = format!(
                "The {noun} of `{database}.{name}` are paused, as they are after a restore. If this server is meant to run \
                 them, use `r.db('{database}').table('{name}').config().update({{{TIMERS_PAUSED}: false}})`."
            );
            issues.push(Issue { kind: "paused_timers", is_critical: false, description, info });
            continue;
        }

        // A single failure may have been a conflict or an election.
        let Some(progress) = sources.process.timers.progress(table.id) else { continue };
        let failing = progress.failures.lock().failing().filter(|(_, failure)| failure.attempts > 1).count();
        if failing > 0 {
            let description = format!(
                "Some {noun} of `{database}.{name}` keep failing ({failing}), and are tried again with growing pauses. \
                 The page Jobs and the table `rethinkdb.jobs` show the errors."
            );
            info.push(("failing", number(failing as u64)));
            issues.push(match noun {
                DELIVERIES => Issue { kind: "failing_deliveries", is_critical: false, description, info },
                _ => Issue { kind: "failing_timers", is_critical: false, description, info },
            });
        }
    }
    issues
}
