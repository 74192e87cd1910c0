//! `photondb changes`: prints the change log of a table, and resumes after outages.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;

use clap::Args;
use photondb_client::{ClientError, Connection, Term};
use photondb_datum::{Datum, json};
use photondb_reql::{ErrorKind, Reason};
use photondb_table::ChangePosition;

use crate::command_error::{self, CommandError};
use crate::printable::printable;
use crate::session::SessionArguments;
use crate::transfer::table_choice::{DatabaseOption, TableArgument};

pub const EXAMPLES: &str = "\
Examples:
  photondb changes shop.orders
      Print each further change. The table needs the setting `change_log`.
  photondb changes shop.orders --since snapshot --position-file orders.position
      Print all rows, and then their changes. The next run continues where this one has stopped.";

/// The pause before another connection.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// After so much silence the feed is opened again, because its connection may be dead.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// Arguments of `photondb changes`.
#[derive(Debug, Args)]
pub struct ChangesArguments {
    /// The table, as DB.TABLE
    table: TableArgument,
    /// Where to start: a position, now, earliest or snapshot
    #[arg(long, value_name = "START", default_value = "now")]
    since: String,
    /// Keep the position of the last printed change in this file, and start there if the file exists
    #[arg(long, value_name = "FILE")]
    position_file: Option<PathBuf>,
    /// End after the changes so far, instead of waiting for more
    #[arg(long)]
    once: bool,
    #[command(flatten)]
    database: DatabaseOption,
    #[command(flatten)]
    session: SessionArguments,
}

/// Runs the command.
pub fn run(arguments: &ChangesArguments) -> ExitCode {
    command_error::run(|| {
        if arguments.session.data_dir.is_some() {
            return Err(CommandError::Usage(
                "`changes` needs a running server, and not --data-dir".to_owned(),
            ));
        }
        let table = arguments.database.table(&arguments.table)?.term();
        let saved = arguments.position_file.as_deref().map(read_position).transpose()?.flatten();
        let since = saved.unwrap_or_else(|| arguments.since.clone());
        let mut reader = Reader { arguments, table, since, is_in_snapshot: false, reported: None };
        let credential = arguments.session.credential()?;
        let mut connection = Ok(arguments.session.connect_with(&credential)?);
        loop {
            match connection.and_then(|mut connection| reader.follow(&mut connection)) {
                // A second snapshot would not report the deletions of rows that the first has printed.
                Err(error) if reader.is_in_snapshot && is_outage(&error) => {
                    return Err(
                        error.unfinished("The snapshot is incomplete. Discard its rows, and start again.")
                    );
                }
                Err(error) if is_outage(&error) => reader.report(&error),
                result => return result,
            }
            sleep(RETRY_PAUSE);
            connection = arguments.session.connect_with(&credential);
        }
    })
}

struct Reader<'a> {
    arguments: &'a ChangesArguments,
    table: Term,
    since: String,
    /// Whether rows have been printed that no position covers.
    is_in_snapshot: bool,
    /// The last error that was printed since the feed has worked.
    reported: Option<String>,
}

impl Reader<'_> {
    fn follow(&mut self, connection: &mut Connection) -> Result<(), CommandError> {
        connection.set_read_timeout(Some(SILENCE_MAX))?;
        let start = Term::object(&[("since", self.since.as_str().into())]);
        let token = connection.send(&self.table.changes().option("include_initial", start).start())?;
        let mut cursor = connection.cursor_of(token)?;
        self.reported = None;
        loop {
            let rows: Vec<Datum> = cursor.buffered().collect();
            self.print(&rows)?;
            let has_caught_up = rows.iter().any(|row| row.get("state") == Some("ready".into()));
            if self.arguments.once && has_caught_up || !cursor.fetch()? {
                return Ok(());
            }
        }
    }

    /// Saves the position after the output, so that a crash in between repeats changes, and loses none.
    fn print(&mut self, rows: &[Datum]) -> Result<(), CommandError> {
        let mut lines = Vec::new();
        for row in rows.iter().filter(|row| row.get("state").is_none()) {
            json::write(row, &mut lines).map_err(|error| CommandError::Refused(error.to_string()))?;
            lines.push(b'\n');
        }
        let mut out = io::stdout().lock();
        out.write_all(&lines).and_then(|()| out.flush()).map_err(CommandError::Output)?;
        let Some(Datum::String(position)) = rows.iter().rev().find_map(|row| row.get("position")) else {
            self.is_in_snapshot |= !lines.is_empty();
            return Ok(());
        };
        self.is_in_snapshot = false;
        self.since = position.to_string();
        let Some(path) = &self.arguments.position_file else { return Ok(()) };
        write_position(path, &position).map_err(CommandError::file("write", path))
    }

    fn report(&mut self, error: &CommandError) {
        let is_silence = matches!(error, CommandError::Client(error) if error.is_timeout());
        let message = error.to_string();
        if !is_silence && self.reported.as_ref() != Some(&message) {
            eprintln!("Reconnecting: {}", printable(&message));
            self.reported = Some(message);
        }
    }
}

fn is_outage(error: &CommandError) -> bool {
    match error {
        CommandError::Connect { source, .. } => !source.is_wrong_password(),
        CommandError::Client(ClientError::Io(_) | ClientError::Closed) => true,
        _ => {
            error.query().is_some_and(|query| query.kind == ErrorKind::OpFailed)
                && !matches!(error.reason(), Reason::PositionLost | Reason::Missing(_) | Reason::Cancelled)
        }
    }
}

/// `None` if the file is missing. An empty one is an error, because it may have lost its position.
fn read_position(path: &Path) -> Result<Option<String>, CommandError> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read.map_err(CommandError::file("read", path))?,
    };
    match photondb_files::decode(&bytes, None).unwrap_or_default().trim() {
        text if ChangePosition::parse(text).is_some() => Ok(Some(text.to_owned())),
        _ => Err(CommandError::Refused(format!(
            "{} does not contain one position in UTF-8; without this file, the command starts at --since",
            path.display()
        ))),
    }
}

fn write_position(path: &Path, position: &str) -> io::Result<()> {
    let temporary = path.with_added_extension("new");
    let mut file = File::create(&temporary)?;
    file.write_all(format!("{position}\n").as_bytes())?;
    file.sync_data()?;
    fs::rename(temporary, path)
}
