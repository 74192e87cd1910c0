//! `photondb query`: runs a query in ReQL's text form or in SQL, and prints its result.

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::Args;
use photondb_client::Term;
use photondb_datum::{Array, Datum};
use photondb_files::read_text_of;
use photondb_reql::text::{Definitions, TextQuery};

use crate::command_error::{self, CommandError};
use crate::mistakes;
use crate::output::{OutputArguments, OutputFormat, RowWriter, write_pretty};
use crate::session::{Rows, Session, SessionArguments};
use crate::shell::acting::Acting;
use crate::shell::plan::write_plan;
use crate::shell::refusals::check_writes;
use crate::shell::sql::syntax::is_sql;
use crate::shell::sql::{SqlClient, SqlScript};
use crate::suggestion::suggest;
use crate::transfer::import::source;

pub const EXAMPLES: &str = "\
Examples:
  photondb query 'r.tableCreate(\"people\")'
  photondb query 'r.table(\"people\").filter(row => row(\"age\").gt(21)).limit(10)'
  photondb query 'r.table(\"people\").changes()' -o ndjson
      Print changes as they happen, one per line, until interrupted.
  photondb query 'SELECT city, count(*) FROM people GROUP BY city' -o csv
      Run SQL, which is recognised by its first word.
  photondb query -f query.txt -d shop
      Run a query from a file, with the default database `shop`. `-` is the standard input.
  photondb query --explain 'r.table(\"people\").filter({age: 33})'
      Print how the query would read its tables, without running it.
  photondb query --as '{\"uid\": \"ann\", \"tenant\": 7}' 'r.table(\"notes\")'
      Run a query as a restricted user, and print which clause of the table's rules decided.
  photondb query --data-dir photondb_data 'r.table(\"people\").count()'
      Run a query on a directory that no server uses.

Queries are written as in JavaScript, with methods instead of operators. On a terminal, the first rows
are shown as a table, and --all shows all of them. Otherwise, all rows are written. In JSON, times,
binary data and geometries are objects with a field $reql_type$, as drivers receive them.

Queries that are separated by `;` run one after the other, until one fails or its write refuses a
document. Statements of SQL are one transaction, unless they contain BEGIN and COMMIT.";

/// Lines of the terminal that are reserved for the borders of the table and the next prompt.
const PAGE_MARGIN_LINES: usize = 8;
const PAGE_ROWS_MIN: usize = 10;
/// Means the standard input.
const FROM_INPUT: &str = "-";

/// Arguments of `photondb query`.
#[derive(Debug, Args)]
pub struct QueryArguments {
    /// The query; `-` reads it from the standard input
    #[arg(required_unless_present = "file")]
    query: Option<String>,

    /// File with the query; `-` is the standard input
    #[arg(short, long, value_name = "FILE", conflicts_with = "query")]
    file: Option<PathBuf>,

    /// Default database of tables
    #[arg(short, long, visible_alias = "db", value_name = "NAME", default_value = "test")]
    database: String,

    /// Show all rows on a terminal, not only the first ones
    #[arg(short, long)]
    all: bool,

    /// Print the plan of the query instead of running it
    #[arg(long)]
    explain: bool,

    #[command(flatten)]
    acting: Acting,

    #[command(flatten)]
    output: OutputArguments,

    #[command(flatten)]
    session: SessionArguments,
}

/// Runs the command.
pub fn run(arguments: &QueryArguments) -> ExitCode {
    command_error::run(|| {
        run_text(arguments).map_err(|error| match advice(arguments) {
            Some(advice) => error.unfinished(advice),
            None => error,
        })
    })
}

/// Explains a failure that probably comes from a confusion of the arguments.
fn advice(arguments: &QueryArguments) -> Option<&'static str> {
    if arguments.query.as_deref().is_some_and(|text| Path::new(text).is_file()) {
        return Some("to run the queries of a file, name it with -f");
    }
    mistakes::for_database(&arguments.database)
}

fn run_text(arguments: &QueryArguments) -> Result<(), CommandError> {
    let text = match (&arguments.file, &arguments.query) {
        (Some(file), _) => read(file)?,
        (None, Some(text)) if text != FROM_INPUT => text.clone(),
        _ => read(Path::new(FROM_INPUT))?,
    };
    if is_sql(&text) {
        return run_sql(&text, arguments);
    }
    let queries = TextQuery::parse_all(&text, &mut Definitions::default());
    let queries = queries.map_err(|error| CommandError::Query(error.render(&text)))?;
    if queries.is_empty() {
        return Err(CommandError::Query("the text contains no query".to_owned()));
    }
    let mut session = arguments.session.open()?;
    queries.iter().try_for_each(|query| {
        answer(&mut session, query, arguments).map_err(|error| explained(&mut session, error, query, &text))
    })
}

fn run_sql(text: &str, arguments: &QueryArguments) -> Result<(), CommandError> {
    let mut client = SqlClient::new(Arc::new(arguments.session.pool()?));
    let script = SqlScript {
        text,
        database: &arguments.database,
        acting: &arguments.acting,
        prefix: if arguments.explain { "EXPLAIN " } else { "" },
        format: arguments.output.format(),
        page: Page::of_terminal().filter(|_| !arguments.all),
        advice: "--all",
    };
    script.run(&mut client, &|| true)?;
    client.check_idle("it is rolled back")
}

/// Reads a query from a file or the standard input, in any common encoding.
pub fn read(path: &Path) -> Result<String, CommandError> {
    Ok(read_text_of(&path.display().to_string(), source(path)?)?)
}

/// Returns the wire form of a parsed query.
pub fn wire_form(query: &TextQuery, options: &[(&str, Term)]) -> Vec<u8> {
    Term::from(&query.ast).start_with(options)
}

/// Converts the error of a query to one that shows its position in the text.
pub fn at_its_place(error: CommandError, query: &TextQuery, text: &str) -> CommandError {
    match error.query() {
        Some(inner) => CommandError::Query(query.locate(inner).render(text)),
        None => error,
    }
}

/// Like [`at_its_place`], with a suggestion if a name does not exist.
pub fn explained(session: &mut Session, error: CommandError, query: &TextQuery, text: &str) -> CommandError {
    let suggestion = error.query().and_then(|error| suggest(session, error));
    match (at_its_place(error, query, text), suggestion) {
        (CommandError::Query(text), Some(suggestion)) => {
            CommandError::Query(format!("{}\n{suggestion}", text.trim_end()))
        }
        (error, _) => error,
    }
}

fn answer(session: &mut Session, query: &TextQuery, arguments: &QueryArguments) -> Result<(), CommandError> {
    let page = Page::of_terminal().filter(|_| !arguments.all);
    let mut options = vec![("db", Term::db(&arguments.database))];
    if arguments.explain {
        options.push(("explain", true.into()));
    }
    arguments.acting.add_options(&mut options);
    let rows = session.rows(&wire_form(query, &options))?;
    eprint!("{}", arguments.acting.report(&rows));
    if arguments.explain && arguments.output.format() == OutputFormat::Table {
        return write_plan(rows);
    }

    let mut outcome = Ok(());
    let has_more = if rows.is_sequence() {
        write_rows(rows, arguments.output, page, &|| true)?
    } else {
        let value = rows.into_value()?;
        outcome = check_writes(&query.ast, &value);
        write_value(value, arguments.output, page)?
    };
    if has_more {
        eprintln!("… more; --all shows all rows");
    }
    outcome
}

/// Number of rows that are shown at once.
#[derive(Clone, Copy, Debug)]
pub struct Page {
    pub rows: usize,
}

impl Page {
    /// Returns the number of rows that fit on the terminal. `None` if the output does not go to
    /// one.
    pub fn of_terminal() -> Option<Self> {
        let lines = usize::from(rustix::termios::tcgetwinsize(io::stdout()).ok()?.ws_row);
        Some(Self { rows: lines.saturating_sub(PAGE_MARGIN_LINES).max(PAGE_ROWS_MIN) })
    }
}

/// Prints the rows of a sequence while `should_continue` returns true, and those of a changefeed as they
/// arrive. A table is limited to one page. Returns whether there are more rows.
pub fn write_rows(
    mut rows: Rows<'_>,
    output: OutputArguments,
    page: Option<Page>,
    should_continue: &dyn Fn() -> bool,
) -> Result<bool, CommandError> {
    let out = io::stdout().lock();
    let is_feed = rows.is_feed();
    let format = match output.format() {
        // The columns of changes are unknown.
        OutputFormat::Table if is_feed => OutputFormat::Ndjson,
        format => format,
    };
    let page = page.filter(|_| format == OutputFormat::Table);
    let mut room = page.map_or(usize::MAX, |page| page.rows);
    let mut writer = RowWriter::new(out, format).with_lines_max(page.map(|page| page.rows));
    loop {
        // Print all received rows before waiting for the next batch.
        for row in rows.buffered() {
            if room == 0 {
                return writer.finish().map(|()| true);
            }
            writer.push(row)?;
            room -= 1;
        }
        if is_feed || format == OutputFormat::Ndjson {
            writer.flush()?;
        }
        if !rows.fetch_while(should_continue)? {
            return writer.finish().map(|()| false);
        }
    }
}

/// Prints a single value. For people, an array of objects is a table of one page, and everything else is indented JSON.
/// Returns whether there are more rows.
pub fn write_value(value: Datum, output: OutputArguments, page: Option<Page>) -> Result<bool, CommandError> {
    let is_table = |items: &Array| !items.is_empty() && items.iter().all(|item| item.is_plain_object());
    let (format, rows) = match (output.format(), value) {
        // A single value is not put in an array.
        (OutputFormat::Json, value) => (OutputFormat::Ndjson, vec![value]),
        (OutputFormat::Table, Datum::Array(items)) if is_table(&items) => {
            (OutputFormat::Table, items.into_vec())
        }
        (OutputFormat::Table, value) => return write_pretty(&value).map(|()| false),
        (format, Datum::Array(items)) => (format, items.into_vec()),
        (format, value) => (format, vec![value]),
    };

    let lines_max = if format == OutputFormat::Table { page.map(|page| page.rows) } else { None };
    let room = lines_max.unwrap_or(usize::MAX);
    let has_more = rows.len() > room;
    let mut writer = RowWriter::new(io::stdout().lock(), format).with_lines_max(lines_max);
    rows.into_iter().take(room).try_for_each(|row| writer.push(row))?;
    writer.finish()?;
    Ok(has_more)
}
