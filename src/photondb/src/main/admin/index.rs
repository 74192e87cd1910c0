//! `photondb index`: secondary indexes of a table.

use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Subcommand};
use photondb_client::{ClientError, Term};
use photondb_datum::Datum;
use photondb_reql::text::TextQuery;
use photondb_reql::{Frame, TermType};

use super::search_index::SearchIndexArguments;
use crate::command_error::{self, CommandError};
use crate::confirm::Confirmation;
use crate::output::OutputArguments;
use crate::printable::printable;
use crate::progress::Progress;
use crate::session::{Session, SessionArguments};
use crate::shell::query::at_its_place;
use crate::suggestion::nearest;
use crate::transfer::table_choice::{DatabaseOption, TableArgument, TableName};

pub const EXAMPLES: &str = "\
Examples:
  photondb index create shop.people age
      Create an index on the field `age`.
  photondb index create shop.people name --function \"row => [row('last'), row('first')]\"
      Create an index on a function, written as in JavaScript.
  photondb index create shop.people tags --multi
  photondb index create shop.people mail --unique
  photondb index create shop.books words --text title,summary --language english
  photondb index create shop.books meaning --vector embedding --dimensions 384
  photondb index rename shop.people name full_name
  photondb index list --db shop people
  photondb index wait shop.people";

/// Interval at which the progress of index builds is requested.
const POLL_PERIOD: Duration = Duration::from_millis(200);
/// Position of the function in the arguments of `indexCreate`.
const FUNCTION_POSITION: Frame = Frame::Position(2);
/// Number of steps of the progress bar.
const PROGRESS_PARTS: u64 = 1_000;
/// Number of documents in which the field of a new index is looked for.
const SAMPLED_DOCUMENTS: i32 = 1000;
const COLUMNS: [&str; 8] = ["index", "ready", "progress", "multi", "geo", "unique", "outdated", "query"];
/// The column that follows if a table has an index of a named kind, such as `text`.
const KIND_COLUMN: &str = "kind";

/// Arguments of `photondb index`.
#[derive(Debug, Args)]
pub struct IndexArguments {
    #[command(subcommand)]
    verb: IndexVerb,
    #[command(flatten)]
    db: DatabaseOption,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    session: SessionArguments,
}

#[derive(Debug, Subcommand)]
enum IndexVerb {
    /// Create an index and wait until it is built
    #[command(after_help = EXAMPLES)]
    Create(CreateArguments),
    /// Give an index another name
    Rename {
        /// The table; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
        /// The index
        index: String,
        /// Its new name
        new_name: String,
        /// Replace the index that has the new name
        #[arg(long)]
        overwrite: bool,
    },
    /// Drop an index
    Drop {
        /// The table; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
        /// The index
        index: String,
        #[command(flatten)]
        confirmation: Confirmation,
    },
    /// Print the names of a table's indexes
    List {
        /// The table; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
    },
    /// Print the properties and the build progress of a table's indexes
    Status {
        /// The table; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
        /// These indexes; all of them by default
        indexes: Vec<String>,
    },
    /// Wait until indexes are built
    Wait {
        /// The table; its database is that of --db, or else `test`
        #[arg(value_name = "[DB.]TABLE")]
        table: TableArgument,
        /// These indexes; all of them by default
        indexes: Vec<String>,
    },
}

#[derive(Debug, Args)]
struct CreateArguments {
    /// The table; its database is that of --db, or else `test`
    #[arg(value_name = "[DB.]TABLE")]
    table: TableArgument,
    /// The index; without --function, it contains the field with this name
    index: String,
    /// Function that returns the value to index for a row, such as `row => row('a').add(row('b'))`
    #[arg(short, long, value_name = "FUNCTION")]
    function: Option<String>,
    /// Index each element of an array
    #[arg(long)]
    multi: bool,
    /// Index geometry
    #[arg(long)]
    geo: bool,
    /// Reject documents with a value that another document has
    #[arg(long)]
    unique: bool,
    #[command(flatten)]
    search: SearchIndexArguments,
    /// Do not wait until the index is built
    #[arg(long)]
    no_wait: bool,
}

impl IndexVerb {
    fn table(&self) -> &TableArgument {
        match self {
            Self::Create(CreateArguments { table, .. })
            | Self::Rename { table, .. }
            | Self::Drop { table, .. }
            | Self::List { table }
            | Self::Status { table, .. }
            | Self::Wait { table, .. } => table,
        }
    }
}

/// Runs the command.
pub fn run(arguments: &IndexArguments) -> ExitCode {
    command_error::run(|| {
        let table = &arguments.db.table(arguments.verb.table())?;
        let mut session = arguments.session.open()?;
        let output = arguments.output;
        match &arguments.verb {
            IndexVerb::Create(create) => create_index(&mut session, table, create, output),
            IndexVerb::Rename { index, new_name, overwrite, .. } => {
                let names = [table.term(), index.as_str().into(), new_name.as_str().into()];
                session.run(&Term::call(
                    TermType::IndexRename,
                    &names,
                    &[("overwrite", (*overwrite).into())],
                ))?;
                let fields = [
                    ("renamed", index.as_str().into()),
                    ("to", new_name.as_str().into()),
                    ("table", table.to_string().into()),
                ];
                output.report(&format!("Renamed index {index} of {table} to {new_name}"), &fields)
            }
            IndexVerb::Drop { index, confirmation, .. } => {
                confirmation.ask(&format!("drop index {index} of {table}"))?;
                session.run(&table.term().index_drop(index.as_str()))?;
                let fields = [("dropped", index.as_str().into()), ("table", table.to_string().into())];
                output.report(&format!("Dropped index {index} of {table}"), &fields)
            }
            IndexVerb::List { .. } => output.names("index", session.names(&table.term().index_list())?),
            IndexVerb::Status { indexes, .. } => print_status(&mut session, table, indexes, output),
            IndexVerb::Wait { indexes, .. } => {
                wait(&mut session, table, indexes)?;
                print_status(&mut session, table, indexes, output)
            }
        }
    })
}

fn create_index(
    session: &mut Session,
    table_name: &TableName,
    create: &CreateArguments,
    output: OutputArguments,
) -> Result<(), CommandError> {
    let table = table_name.term();
    let name = create.index.as_str();
    let mut term = match (&create.function, create.search.function(name)) {
        (None, None) => table.index_create(name),
        (None, Some(function)) => table.index_create_with(name, function),
        (Some(text), _) => table.index_create_with(name, parse_function(text)?),
    };
    for (option, wanted) in [("multi", create.multi), ("geo", create.geo), ("unique", create.unique)] {
        if wanted {
            term = term.option(option, true);
        }
    }
    session.run(&term).map_err(|error| match (&create.function, error.query()) {
        // The command line contains only the function, so the error must refer to its text.
        (Some(text), Some(inner)) if inner.backtrace.first() == Some(&FUNCTION_POSITION) => {
            locate(text, error)
        }
        _ => error,
    })?;
    if create.function.is_none() && create.search.function(name).is_none() {
        warn_of_unknown_field(session, table_name, name);
    }
    if !create.no_wait {
        wait(session, table_name, std::slice::from_ref(&create.index))?;
    }
    let fields = [("created", name.into()), ("table", table_name.to_string().into())];
    output.report(&format!("Created index {name} of {table_name}"), &fields)
}

/// Warns if the name of an index looks like a typing mistake. A user who may not read the table gets no warning.
fn warn_of_unknown_field(session: &mut Session, table: &TableName, field: &str) {
    let keys = Term::function(|row| Term::call(TermType::Keys, &[row], &[]));
    let sample = table.term().limit(SAMPLED_DOCUMENTS).concat_map(keys).distinct();
    let Ok(fields) = session.names(&sample) else { return };
    if fields.is_empty() || fields.iter().any(|known| known == field) {
        return;
    }

    let near = nearest(field, fields.iter().map(String::as_str));
    let advice = near.map(|name| format!("; did you mean `{name}`?")).unwrap_or_default();
    let warning =
        format!("none of the first {SAMPLED_DOCUMENTS} documents of {table} has the field `{field}`{advice}");
    eprintln!("warning: {}", printable(&warning));
}

/// Parses a function in ReQL's text form.
pub fn parse_function(text: &str) -> Result<Term, CommandError> {
    let query = TextQuery::parse(text).map_err(|error| CommandError::Query(error.render(text)))?;
    Ok(Term::from(&query.ast))
}

/// Converts the position of an error in `table.indexCreate(name, function)` to one in the text of
/// the function.
fn locate(text: &str, error: CommandError) -> CommandError {
    let Ok(query) = TextQuery::parse(text) else { return error };
    let Some(inner) = error.query() else { return error };
    let within: Vec<_> = inner.backtrace.iter().skip(1).cloned().collect();
    let moved = inner.clone().at(within);
    at_its_place(CommandError::from(ClientError::Query(moved)), &query, text)
}

fn statuses(session: &mut Session, table: &TableName, indexes: &[String]) -> Result<Datum, CommandError> {
    let mut arguments = vec![table.term()];
    arguments.extend(indexes.iter().map(|index| Term::from(index.as_str())));
    session.run(&Term::call(TermType::IndexStatus, &arguments, &[]))
}

/// Waits until indexes are built, and shows their progress.
pub fn wait(session: &mut Session, table: &TableName, indexes: &[String]) -> Result<(), CommandError> {
    let progress = Progress::start(PROGRESS_PARTS, false);
    progress.set_message(format!("building indexes of {table}"));
    loop {
        let statuses = statuses(session, table, indexes)?;
        let statuses: Vec<Datum> = statuses.as_array().into_iter().flatten().collect();
        if let Some(error) = statuses.iter().find_map(|status| status.get("error")) {
            return Err(CommandError::Refused(crate::output::plain_text(&error)));
        }
        let is_ready = |status: &Datum| status.get("ready") == Some(Datum::Bool(true));
        if statuses.iter().all(is_ready) {
            progress.finish();
            return Ok(());
        }
        let shares = statuses.iter().map(|status| match is_ready(status) {
            true => 1.0,
            false => status.get("progress").and_then(|share| share.as_number()).unwrap_or_default(),
        });
        progress.set_share(shares.sum::<f64>() / statuses.len() as f64);
        std::thread::sleep(POLL_PERIOD);
    }
}

fn print_status(
    session: &mut Session,
    table: &TableName,
    indexes: &[String],
    output: OutputArguments,
) -> Result<(), CommandError> {
    let statuses = statuses(session, table, indexes)?;
    let rows = statuses.as_array().into_iter().flatten().map(|status| match status {
        // `function` is in a binary format for programs; `query` contains it as text.
        Datum::Object(status) => {
            let unique = status.get("unique").unwrap_or(Datum::Bool(false));
            Datum::Object(status.without("function").with("unique".into(), unique))
        }
        other => other,
    });
    let rows: Vec<Datum> = rows.collect();
    let has_kinds = rows.iter().any(|row| row.get(KIND_COLUMN).is_some());
    let columns: Vec<&str> = COLUMNS.into_iter().chain(has_kinds.then_some(KIND_COLUMN)).collect();
    output.list(&columns, rows)
}
