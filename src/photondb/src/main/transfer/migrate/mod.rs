//! `photondb migrate`: makes the tables of one running server equal to those of another.
//!
//! A new table is copied in bulk. Then its changefeed is opened, and both sides are compared in the order of their keys.
//! Comparisons and feeds only yield keys, whose documents are then read again. So the order of changes does not matter,
//! every step can be repeated, and the answer to any failure is another comparison.
//!
//! Invariants: the source is only read. What the destination had before is only deleted on request. The exit code 0
//! follows a comparison of every table. Either server may be RethinkDB 2.4.

mod arguments;
mod catalog;
mod check;
mod definitions;
mod difference;
mod documents;
mod endpoint;
mod feeds;
mod follow;
mod index_entries;
mod migration;
mod portability;
mod scan;
mod schema;
mod status;
mod table_copy;
mod trial;
mod users;

use std::process::ExitCode;
use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb_datum::Datum;
use photondb_datum::pseudo::keeping_microseconds;

pub use arguments::{EXAMPLES, MigrateArguments};

use crate::command_error::{self, CommandError};
use crate::output::{counted, number};
use endpoint::Servers;
use migration::Migration;
use schema::Schema;

/// How often, and after which pause, documents that differ get another chance. They may wait for the parent of a
/// foreign key, for a view, or for a `--follow` that runs beside `--verify`.
const RETRIES_MAX: u32 = 4;
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// Runs the command.
pub fn run(arguments: &MigrateArguments) -> ExitCode {
    command_error::run(|| keeping_microseconds(|| migrate(arguments)))
}

fn migrate(arguments: &MigrateArguments) -> Result<(), CommandError> {
    let started = Instant::now();
    if arguments.check {
        return check::run(arguments);
    }

    let mut servers = Servers::open(arguments)?;
    let schema = Schema::read(arguments, &mut servers)?;
    if !arguments.verify {
        check::before_copy(arguments, &mut servers, &schema.source)?;
        schema.check_existing_tables(&mut servers)?;
    }
    for what in schema.unrelated() {
        arguments.note(&format!("note: {what} is only at the destination, and is left alone"));
    }

    let mut migration = Migration::new(arguments, servers, schema);
    let outcome = if arguments.follow { follow::run(&mut migration) } else { run_once(&mut migration) };
    match outcome {
        Ok(()) => report(&migration, started.elapsed()),
        Err(error) if arguments.verify => Err(error),
        Err(error) => Err(error.unfinished("the copied data is kept; continue with --resume")),
    }
}

/// Compares every table once, and mends it unless the run only verifies.
fn run_once(migration: &mut Migration<'_>) -> Result<(), CommandError> {
    migration.open_feeds()?;
    migration.update_schema()?;
    migration.finish_comparisons()?;

    // Tables and indexes may have changed during a long copy.
    migration.update_schema()?;
    migration.finish_comparisons()?;
    migration.wait_for_indexes()?;
    migration.apply_changes()?;

    for _ in 0..RETRIES_MAX {
        if migration.tables.values().any(|table| table.has_mismatches()) {
            sleep(RETRY_PAUSE);
            migration.retry_mismatches()?;
            migration.finish_comparisons()?;
        }
    }
    // `--verify` may run beside `--follow`, while the source is in use.
    if migration.has_source_changed && !migration.wait_for_silence()? && !migration.arguments.verify {
        let message = "the source is being written, and its later writes are not in the copy. Stop its writers, or use --follow";
        return Err(CommandError::Refused(message.to_owned()));
    }
    if migration.arguments.verify && !migration.arguments.no_secondary_indexes {
        migration.compare_indexes()?;
    }
    Ok(())
}

/// Prints the summary, and fails if anything differs.
fn report(migration: &Migration<'_>, elapsed: Duration) -> Result<(), CommandError> {
    let Migration { arguments, schema, .. } = migration;
    let differences = migration.differences();
    let replacements = migration.replacements();
    replacements.iter().for_each(|text| status::warn(text));

    if !arguments.tool.quiet {
        let compared = migration.tables.values().map(|table| table.compared).sum();
        let (verb, documents, list) = if arguments.verify {
            ("Compared", compared, "differences")
        } else {
            ("Migrated", migration.servers.documents_written, "missing")
        };
        let tables = schema.source.tables.len() as u64;
        let indexes = schema.indexes_at_both_ends();
        let seconds = elapsed.as_secs_f64();
        let noun =
            if !arguments.verify && documents < compared { "new or changed document" } else { "document" };
        let sentence = format!(
            "{verb} {} with {} and {} from {} in {seconds:.1} s",
            counted(tables, "table"),
            counted(documents, noun),
            counted(indexes, "index"),
            arguments.from,
        );
        arguments
            .tool
            .output
            .report(
                &sentence,
                &[
                    ("tables", number(tables)),
                    ("documents", number(documents)),
                    ("indexes", number(indexes)),
                    ("users", number(schema.users.created)),
                    ("seconds", Datum::Number(seconds)),
                    (list, Datum::array(differences.iter().map(Datum::string))),
                ],
            )
            // A closed pipe must not turn a difference into the exit code 0.
            .or_else(|error| if differences.is_empty() { Err(error) } else { Ok(()) })?;
    }

    if differences.is_empty() {
        if arguments.verify || arguments.follow {
            arguments.note(if replacements.is_empty() {
                "The copy equals the source."
            } else {
                "Except for the replaced characters, the copy equals the source."
            });
        }
        return Ok(());
    }
    let heading =
        if arguments.verify { "the copy differs from the source" } else { "these could not be migrated" };
    Err(refusal(heading, &differences))
}

/// An error with one line for each item.
fn refusal(heading: &str, items: &[String]) -> CommandError {
    CommandError::Refused(format!("{heading}:\n  {}", items.join("\n  ")))
}
