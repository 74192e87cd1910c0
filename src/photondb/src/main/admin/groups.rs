//! `photondb groups`, and the commands that move a table between Raft groups.

use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand, value_parser};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, Reason, TermType};

use crate::admin::jobs::{self, MOVE};
use crate::admin::status::{field, system_rows};
use crate::command_error::{self, CommandError};
use crate::output::{OutputArguments, counted, number, plain_text};
use crate::progress::Progress;
use crate::session::{Session, SessionArguments};
use crate::transfer::table_choice::TableName;

pub const EXAMPLES: &str = "\
Examples:
  photondb groups
      List the groups with their tables, states, leaders and replicas.
  photondb groups moves
      List the tables that are moving. `photondb jobs kill ID` cancels a move.

`photondb table partition` moves a table into groups.";

pub const COLUMNS: [&str; 11] =
    ["id", "db", "tables", "shard", "state", "leader", "replicas", "ready_replicas", "rows", "bytes", "term"];
const MOVE_COLUMNS: [&str; 6] = ["id", "db", "table", "progress", "seconds", "error"];
const POLL_PERIOD: Duration = Duration::from_millis(250);
const PROGRESS_PARTS: u64 = 1000;

/// Arguments of `photondb groups`.
#[derive(Debug, Args)]
pub struct GroupsArguments {
    #[command(subcommand)]
    verb: Option<GroupsVerb>,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    session: SessionArguments,
}

#[derive(Debug, Subcommand)]
enum GroupsVerb {
    /// Print the groups; this is the default
    List,
    /// Print the tables that are moving to other groups
    Moves,
}

/// The groups that a table should have.
#[derive(Debug, Args)]
pub struct Partitioning {
    /// The number of groups
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u64).range(1..))]
    shards: u64,
    /// The number of servers in each group
    #[arg(long, value_name = "COUNT", default_value_t = 3, value_parser = value_parser!(u64).range(1..))]
    replicas: u64,
    /// What is hashed: the primary key, or its first element. By default what the table has, or else `key`
    #[arg(long, value_parser = ["key", "prefix"])]
    by: Option<String>,
}

/// Runs `photondb groups`.
pub fn run(arguments: &GroupsArguments) -> ExitCode {
    command_error::run(|| {
        let mut session = arguments.session.open()?;
        match arguments.verb {
            None | Some(GroupsVerb::List) => {
                arguments.output.list(&COLUMNS, system_rows(&mut session, "groups")?)
            }
            Some(GroupsVerb::Moves) => {
                let rows = system_rows(&mut session, "jobs")?;
                arguments.output.list(&MOVE_COLUMNS, rows.iter().filter_map(describe_move))
            }
        }
    })
}

/// The rows of a system table. `None` if the server lacks it, or the user may not read it.
pub fn optional_rows(session: &mut Session, table: &str) -> Result<Option<Vec<Datum>>, CommandError> {
    match system_rows(session, table) {
        Err(error)
            if matches!(error.reason(), Reason::Missing(_))
                || error.query().is_some_and(|error| error.kind == ErrorKind::Permission) =>
        {
            Ok(None)
        }
        rows => rows.map(Some),
    }
}

fn describe_move(job: &Datum) -> Option<Datum> {
    let info = ["db", "table", "progress", "error"].map(|name| (name, field(job, &["info", name])));
    let fields = [("id", jobs::id_of(job)), ("seconds", field(job, &["duration_sec"]))];
    (field(job, &["type"]).as_str() == Some(MOVE)).then(|| Datum::object(fields.into_iter().chain(info)))
}

/// Moves a table into groups, or without a partitioning back to the root group.
pub fn move_table(
    session: &mut Session,
    table: &TableName,
    wanted: Option<&Partitioning>,
    no_wait: bool,
    output: OutputArguments,
) -> Result<(), CommandError> {
    let current = Settings::read(session, table)?;
    let (target, destination) = match wanted {
        Some(Partitioning { shards, by, .. }) => {
            if optional_rows(session, "replication")?.is_some_and(|members| members.is_empty()) {
                return Err(CommandError::Refused(
                    "only a cluster has groups, and this server belongs to none".to_owned(),
                ));
            }
            let by = by.as_deref().or(current.by.as_str()).unwrap_or("key");
            (Settings { by: by.into(), shards: *shards }, counted(*shards, "group"))
        }
        None => (Settings { by: Datum::Null, shards: 1 }, "the root group".to_owned()),
    };
    if wanted.is_some() || target != current {
        let options = [
            ("partition", Term::from(&target.by)),
            ("shards", Term::from(&number(target.shards))),
            ("replicas", Term::from(&number(wanted.map_or(1, |wanted| wanted.replicas)))),
        ];
        session.run(&Term::call(TermType::Reconfigure, &[table.term()], &options))?;
    }
    if !no_wait {
        wait(session, table, &target)?;
    }
    let sentence =
        format!("Table {table} {} {destination}", if no_wait { "is assigned to" } else { "is in" });
    let fields =
        [("table", table.to_string().into()), ("partition", target.by), ("shards", number(target.shards))];
    output.report(&sentence, &fields)
}

/// The settings whose change moves a table.
#[derive(Clone, PartialEq)]
struct Settings {
    by: Datum,
    shards: u64,
}

impl Settings {
    fn read(session: &mut Session, table: &TableName) -> Result<Self, CommandError> {
        let config = session.run(&Term::call(TermType::Config, &[table.term()], &[]))?;
        let shards = field(&config, &["shards"]).as_array().map_or(0, |shards| shards.len() as u64);
        Ok(Self { by: field(&config, &["partition"]), shards })
    }
}

/// Waits until all replicas are ready. The cluster repeats a failed move, so its errors are only warnings.
fn wait(session: &mut Session, table: &TableName, target: &Settings) -> Result<(), CommandError> {
    let progress = Progress::start(PROGRESS_PARTS, false);
    progress.set_message(format!("moving {table}"));
    let mut last_error = Datum::Null;
    loop {
        let status = session.run(&Term::call(TermType::Status, &[table.term()], &[]))?;
        // Read after the status, because a table is also ready once its move has been cancelled.
        if Settings::read(session, table)? != *target {
            return Err(CommandError::Refused(format!(
                "the move of {table} was cancelled, or replaced by another"
            )));
        }
        if field(&status, &["status", "all_replicas_ready"]) == Datum::Bool(true) {
            progress.finish();
            return Ok(());
        }

        // The move continues after an election, during which its progress is unknown.
        let rows = match optional_rows(session, "jobs") {
            Err(error) if error.query().is_some_and(|error| error.kind == ErrorKind::OpFailed) => Vec::new(),
            rows => rows?.unwrap_or_default(),
        };
        if let Some(job) = rows.iter().filter_map(describe_move).find(|job| job.get("id") == status.get("id"))
        {
            progress.set_share(field(&job, &["progress"]).as_number().unwrap_or_default());
            let error = field(&job, &["error"]);
            if !error.is_null() && error != last_error {
                progress.warn(&format!("The move will be tried again: {}", plain_text(&error)));
                last_error = error;
            }
        }
        std::thread::sleep(POLL_PERIOD);
    }
}
