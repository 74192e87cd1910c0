//! The progress and the lag of each table, while `migrate` follows.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use photondb_datum::Datum;
use photondb_restore::TableName;

use super::MigrateArguments;
use super::documents::Documents;
use super::feeds::Feeds;
use super::migration::Migration;
use super::table_copy::State;
use crate::command_error::CommandError;
use crate::output::{counted, number};
use crate::printable::printable;

/// The time between two lines for a table whose phase stays the same.
pub(super) const STATUS_INTERVAL: Duration = Duration::from_secs(5);
/// With more lag, a table is behind.
const LAG_MAX: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Copying,
    Waiting,
    Comparing,
    Indexing,
    Behind,
    Current,
    Different,
}

impl Phase {
    fn name(self) -> &'static str {
        match self {
            Self::Copying => "copying",
            Self::Waiting => "waiting",
            Self::Comparing => "comparing",
            Self::Indexing => "indexing",
            Self::Behind => "behind",
            Self::Current => "current",
            Self::Different => "different",
        }
    }
}

/// The status of one table.
pub(super) struct Line<'a> {
    documents: &'a Documents,
    phase: Phase,
    /// Number of documents that were copied or compared.
    done: u64,
    changes: u64,
    /// Only known after the comparison.
    lag: Option<Duration>,
}

impl<'a> Line<'a> {
    pub(super) fn copying(documents: &'a Documents, done: u64) -> Self {
        Self { documents, phase: Phase::Copying, done, changes: 0, lag: None }
    }
}

/// Prints a sentence, or an object if a format was selected.
pub(super) fn print(arguments: &MigrateArguments, line: &Line<'_>) -> Result<(), CommandError> {
    if arguments.tool.quiet {
        return Ok(());
    }
    let Documents { name, estimate, .. } = line.documents;
    let details = match line.lag {
        Some(lag) => format!("{}, lag {:.1} s", counted(line.changes, "change"), lag.as_secs_f64()),
        None => format!("{} of about {}", line.done, counted(*estimate, "document")),
    };
    arguments.tool.output.report(
        &format!("{name}: {}, {details}", line.phase.name()),
        &[
            ("table", name.to_string().into()),
            ("state", line.phase.name().into()),
            ("documents", number(line.done)),
            ("estimate", number(*estimate)),
            ("changes", number(line.changes)),
            ("lag_seconds", line.lag.map_or(Datum::Null, |lag| Datum::Number(lag.as_secs_f64()))),
        ],
    )
}

/// What was last printed.
#[derive(Default)]
pub(super) struct Status {
    tables: BTreeMap<TableName, (Phase, Instant)>,
    warnings: BTreeSet<String>,
    is_ready: bool,
}

impl Status {
    pub(super) fn update(&mut self, migration: &Migration<'_>) -> Result<(), CommandError> {
        let Migration { arguments, schema, .. } = migration;
        let positions: BTreeMap<_, _> = migration.source_feeds.iter().flat_map(Feeds::positions).collect();
        self.tables.retain(|name, _| migration.tables.contains_key(name));

        for (name, table) in &migration.tables {
            let lag = match table.state {
                State::Current => positions.get(name).map(Instant::elapsed),
                _ => None,
            };
            let phase = match table.state {
                State::Waiting => Phase::Waiting,
                State::Comparing(_) => Phase::Comparing,
                State::Failed(_) => Phase::Different,
                State::Current if lag.is_none_or(|lag| lag > LAG_MAX) => Phase::Behind,
                State::Current if table.has_lasting_mismatches() => Phase::Different,
                State::Current if schema.destination.tables[name].is_building_indexes() => Phase::Indexing,
                State::Current => Phase::Current,
            };
            if self
                .tables
                .get(name)
                .is_some_and(|(last, time)| *last == phase && time.elapsed() < STATUS_INTERVAL)
            {
                continue;
            }

            self.tables.insert(name.clone(), (phase, Instant::now()));
            print(
                arguments,
                &Line {
                    documents: &table.documents,
                    phase,
                    done: table.compared,
                    changes: table.changes,
                    lag,
                },
            )?;
            if phase == Phase::Different {
                table.differences().iter().for_each(|text| warn(text));
            }
        }

        let warnings: BTreeSet<String> = schema.differences.iter().cloned().collect();
        warnings.difference(&self.warnings).for_each(|text| warn(text));
        self.warnings = warnings;

        let is_ready =
            self.warnings.is_empty() && self.tables.values().all(|(phase, _)| *phase == Phase::Current);
        if is_ready && !self.is_ready {
            arguments.note("All tables are current. To switch, stop the writers, and then press Ctrl-C.");
        }
        self.is_ready = is_ready;
        Ok(())
    }
}

pub(super) fn warn(text: &str) {
    eprintln!("warning: {}", printable(text));
}
