//! `photondb migrate`: copies the data of a running RethinkDB server.

mod table;
mod users;

use std::fmt;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use photondb_client::{Connection, Options};
use photondb_datum::Datum;
use photondb_restore::{Denials, RestoreOptions, Target, describe};

use crate::command_error::{self, CommandError};
use crate::output::{counted, number};
use crate::password;
use crate::progress::Progress;
use crate::session::{Address, Session};
use crate::transfer::destination::{self, Placement};
use crate::transfer::dump::Chosen;
use crate::transfer::table_choice::{DatabaseOption, TableChoice, TableName};
use crate::transfer::tool_arguments::ToolArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb migrate --from old.example:28015
      Copy all databases of a RethinkDB server to the server on localhost.
  photondb migrate --from old.example --from-password-file old.txt -i shop --users
      Copy one database, and the users with their permissions.
  photondb migrate --from old.example --resume
      Continue an interrupted migration.
  photondb migrate --from old.example --data-dir photondb_data
      Copy to a directory that no server uses.

Tables are copied with their primary key, indexes, write hook, durability and documents. The old server
can be used in the meantime, but documents that are written during the migration may be missing. Stop
all writers before the last run.

If something cannot be copied, the migration continues, lists it at the end, and has the exit code 1.

RethinkDB does not reveal passwords. With --users, each user with a password gets a new one, which is
printed once, even with --quiet.";

const ADMIN: &str = "admin";

/// Arguments of `photondb migrate`.
#[derive(Debug, Args)]
pub struct MigrateArguments {
    /// Address and driver port of the old server
    #[arg(long, value_name = "HOST:PORT")]
    from: Address,

    /// User name on the old server
    #[arg(long, value_name = "NAME", default_value = ADMIN)]
    from_user: String,

    /// File with that user's password on its first line; empty by default
    #[arg(long, value_name = "FILE")]
    from_password_file: Option<PathBuf>,

    /// Migrate only this database or table; may be repeated
    #[arg(short, long, value_name = "DB|DB.TABLE")]
    import: Vec<TableChoice>,

    #[command(flatten)]
    db: DatabaseOption,

    /// Continue an earlier run: complete the tables that exist
    #[arg(long)]
    resume: bool,

    /// Write to existing tables, and replace documents with the same key
    #[arg(long, conflicts_with = "resume")]
    force: bool,

    /// Do not create secondary indexes
    #[arg(long)]
    no_secondary_indexes: bool,

    /// Also migrate users and their permissions
    #[arg(long)]
    users: bool,

    /// Maximum number of inserts at the same time
    #[arg(long, value_name = "NUM", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..))]
    clients: u16,

    #[command(flatten)]
    placement: Placement,

    #[command(flatten)]
    tool: ToolArguments,
}

/// What could not be copied, with the reasons.
#[derive(Default)]
struct Missing(Vec<String>);

impl Missing {
    /// Adds an item and its error. Returns the error if the connection was lost, because nothing
    /// more can be copied then.
    fn add(&mut self, what: impl fmt::Display, error: CommandError) -> Result<(), CommandError> {
        self.note(what, &error);
        if error.is_fatal() { Err(error) } else { Ok(()) }
    }

    fn note(&mut self, what: impl fmt::Display, reason: impl fmt::Display) {
        self.0.push(format!("{what}: {reason}"));
    }
}

/// Runs the command.
pub fn run(arguments: &MigrateArguments) -> ExitCode {
    command_error::run(|| migrate(arguments))
}

fn migrate(arguments: &MigrateArguments) -> Result<(), CommandError> {
    let mut source = open_source(arguments)?;
    let mut session = arguments.tool.session.open()?;
    let choices = arguments.db.choices(&arguments.import)?;
    let Chosen { tables: names, empty_databases } =
        Chosen::find(&mut source, &choices, "--import", &Denials::default())?;
    let mut missing = Missing::default();
    let mut targets = targets(&mut source, names, &mut missing)?;
    photondb_restore::look(&mut session, &mut targets)?;
    photondb_restore::check(&mut session, &targets, arguments.force || arguments.resume)?;
    let estimates = targets.iter().filter_map(|target| target.description.as_ref()?.documents_estimate());
    let progress = Progress::start(estimates.sum(), arguments.tool.quiet);
    let options =
        RestoreOptions { empty_databases, ..arguments.placement.options(arguments.no_secondary_indexes) };
    let mut copy = table::Copy { source: &mut source, arguments, progress: &progress, missing: &mut missing };
    let restored =
        destination::restore(&mut session, &mut targets, &options, None, &progress, |session, tables| {
            copy.tables(session, tables)
        });
    let (rows, elapsed) = progress.finish();
    let restored =
        restored.map_err(|error| error.unfinished("the copied data is kept; continue with --resume"))?;
    let indexes = restored.indexes;
    missing.0.extend(restored.failures);
    let users = match arguments.users {
        true => users::copy(&mut source, &mut session, &mut missing)?,
        false => Vec::new(),
    };
    for (name, password) in &users {
        match password {
            Some(password) => println!("Password of user \"{name}\": {password}"),
            None => eprintln!("User \"{name}\" has no password, like on the old server."),
        }
    }
    if !arguments.tool.quiet {
        let (tables, seconds) = (targets.len() as u64, elapsed.as_secs_f64());
        let sentence = format!(
            "Migrated {} with {} and {} from {} in {seconds:.1} s",
            counted(tables, "table"),
            counted(rows, "document"),
            counted(indexes, "index"),
            arguments.from,
        );
        arguments.tool.output.report(
            &sentence,
            &[
                ("tables", number(tables)),
                ("documents", number(rows)),
                ("indexes", number(indexes)),
                ("users", number(users.len() as u64)),
                ("seconds", Datum::Number(seconds)),
                ("missing", Datum::array(missing.0.iter().map(Datum::string))),
            ],
        )?;
    }
    if missing.0.is_empty() {
        return Ok(());
    }
    Err(CommandError::Refused(format!("these could not be migrated:\n  {}", missing.0.join("\n  "))))
}

/// Describes the tables. What cannot be described is added to `missing`.
fn targets(
    source: &mut Session,
    names: Vec<TableName>,
    missing: &mut Missing,
) -> Result<Vec<Target>, CommandError> {
    let mut targets = Vec::with_capacity(names.len());
    for name in names {
        // Users follow the tables, with all of their permissions.
        match describe(source, &name, &Denials::default()) {
            Ok(described) => {
                missing.0.extend(described.omissions);
                targets.push(Target::described(name, Some(described.description)));
            }
            Err(error) => missing.add(format_args!("table {name}"), error)?,
        }
    }
    Ok(targets)
}

fn open_source(arguments: &MigrateArguments) -> Result<Session, CommandError> {
    let password = arguments.from_password_file.as_deref().map(password::from_file).transpose()?;
    let Address { host, port } = arguments.from.clone();
    let options =
        Options::new(host.clone(), port).with_user(arguments.from_user.clone(), password.unwrap_or_default());
    let connection = Connection::open(&options);
    let connection = connection.map_err(|source| CommandError::Connect { host, port, source })?;
    Ok(Session::Remote(Box::new(connection)))
}
