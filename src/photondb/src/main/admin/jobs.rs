//! `photondb jobs`: prints and stops what a server is running.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use photondb_client::Term;
use photondb_datum::Datum;

use crate::admin::status::{field, system_rows};
use crate::command_error::{self, CommandError};
use crate::output::{OutputArguments, plain_text};
use crate::session::{Session, SessionArguments};

pub const EXAMPLES: &str = "\
Examples:
  photondb jobs
      List running queries, index builds and moves of tables.
  photondb jobs kill 00000000-0000-0000-0000-00000000002a
      Stop a query. Its client gets an error.";

const COLUMNS: [&str; 7] = ["id", "type", "seconds", "user", "client", "memory_bytes", "what"];
const QUERY: &str = "query";
/// The type of the job of a table that moves to other groups.
pub const MOVE: &str = "table_move";

/// Arguments of `photondb jobs`.
#[derive(Debug, Args)]
pub struct JobsArguments {
    #[command(subcommand)]
    verb: Option<JobsVerb>,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    session: SessionArguments,
}

#[derive(Debug, Subcommand)]
enum JobsVerb {
    /// Print the running jobs; this is the default
    List,
    /// Stop a query, or cancel the move of a table
    Kill {
        /// The id of its job
        id: String,
    },
}

/// Runs the command.
pub fn run(arguments: &JobsArguments) -> ExitCode {
    command_error::run(|| {
        let mut session = arguments.session.open()?;
        match &arguments.verb {
            None | Some(JobsVerb::List) => {
                let rows = system_rows(&mut session, "jobs")?;
                arguments.output.list(&COLUMNS, rows.iter().map(describe))
            }
            Some(JobsVerb::Kill { id }) => {
                let what = kill(&mut session, id)?;
                arguments.output.report(&format!("Stopped {what} {id}"), &[("stopped", id.as_str().into())])
            }
        }
    })
}

fn describe(job: &Datum) -> Datum {
    let kind = field(job, &["type"]);
    let info = |name: &str| field(job, &["info", name]);
    let text = |name: &str| plain_text(&info(name));
    let table = format!("{}.{}", text("db"), text("table"));
    let percent = info("progress").as_number().unwrap_or_default() * 100.0;
    let what = match kind.as_str() {
        Some(QUERY) => info("query"),
        Some(MOVE) => Datum::string(format!("{table}, {percent:.0} %")),
        Some("replica_move") => {
            let [group, from, to, reason] =
                ["group", "source_server", "destination_server", "reason"].map(text);
            Datum::string(format!("group {group} of {table} from {from} to {to}, for {reason}"))
        }
        Some("backfill") => {
            let [from, to] = ["source_server", "destination_server"].map(text);
            Datum::string(format!("{table} from {from} to {to}, {percent:.0} %"))
        }
        Some("timers" | "deliveries") => {
            let paused = if info("paused").is_truthy() { ", paused" } else { "" };
            Datum::string(format!("{table}, {} failing{paused}", text("failing")))
        }
        _ => Datum::string(format!("{} of {table}, {percent:.0} %", text("index"))),
    };
    Datum::object([
        ("id", id_of(job)),
        ("type", kind),
        ("seconds", field(job, &["duration_sec"])),
        ("user", info("user")),
        ("client", info("client_address")),
        ("memory_bytes", info("memory_bytes")),
        ("what", what),
    ])
}

/// The id of a job without its type.
pub fn id_of(job: &Datum) -> Datum {
    field(job, &["id"]).as_array().and_then(|id| id.get(1)).unwrap_or(Datum::Null)
}

/// Returns what it has stopped.
fn kill(session: &mut Session, id: &str) -> Result<&'static str, CommandError> {
    for (kind, what) in [(QUERY, "query"), (MOVE, "move")] {
        let job = Term::db("rethinkdb").table_of("jobs").get(Term::array(&[kind.into(), id.into()]));
        if session.run(&job)?.is_null() {
            continue;
        }
        let summary = session.run(&job.delete())?;
        if let Some(error) = summary.get("first_error") {
            return Err(CommandError::Refused(plain_text(&error)));
        }
        if kind == MOVE && summary.get("skipped") == Some(Datum::Number(1.0)) {
            return Err(CommandError::Refused(format!("the move {id} has already ended")));
        }
        return Ok(what);
    }
    Err(CommandError::Refused(format!("there is no query {id}; `photondb jobs` lists them")))
}
