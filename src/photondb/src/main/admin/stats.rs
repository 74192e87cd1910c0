//! `photondb stats`: prints the activity of a server.

use std::io::{self, IsTerminal};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use photondb_datum::Datum;

use crate::admin::status::{field, system_rows};
use crate::command_error::{self, CommandError};
use crate::output::{OutputArguments, OutputFormat, plain_text, write_all};
use crate::session::{Session, SessionArguments};

pub const EXAMPLES: &str = "\
Examples:
  photondb stats
      Print the current statistics of the server and of each table.
  photondb stats --interval 2
      Repeat this every two seconds, until interrupted.
  photondb stats --interval 1 --count 60 -o ndjson > minute.ndjson";

const COLUMNS: [&str; 10] = [
    "of",
    "queries_per_sec",
    "read_docs_per_sec",
    "written_docs_per_sec",
    "read_docs_total",
    "written_docs_total",
    "connections",
    "cache_bytes",
    "bytes_estimated",
    "data_bytes",
];
/// The columns of a table at a terminal. All fit into 80 characters.
const TABLE_COLUMNS: [(&str, &str); 6] = [
    ("of", "of"),
    ("queries_per_sec", "queries/s"),
    ("read_docs_per_sec", "reads/s"),
    ("written_docs_per_sec", "writes/s"),
    ("connections", "connections"),
    ("bytes_estimated", "bytes"),
];
/// Moves the cursor to the top left corner and clears the screen.
const CLEAR_SCREEN: &str = "\x1b[H\x1b[J";
/// Default interval. The server's rates are averages of about a second.
const INTERVAL_SECONDS_DEFAULT: f64 = 1.0;

/// Arguments of `photondb stats`.
#[derive(Debug, Args)]
pub struct StatsArguments {
    /// Repeat after this number of seconds, until interrupted
    #[arg(short, long, value_name = "SECONDS", value_parser = positive)]
    interval: Option<f64>,

    /// Number of repetitions
    #[arg(short = 'n', long, value_name = "NUM")]
    count: Option<u64>,

    #[command(flatten)]
    output: OutputArguments,

    #[command(flatten)]
    session: SessionArguments,
}

fn positive(text: &str) -> Result<f64, String> {
    let seconds: f64 = text.parse().map_err(|_| format!("`{text}` is not a number of seconds"))?;
    // The maximum prevents an overflow of the duration.
    match seconds > 0.0 && seconds <= 86_400.0 {
        true => Ok(seconds),
        false => Err(format!("`{text}` should be above 0 and at most a day, 86400")),
    }
}

/// Runs the command.
pub fn run(arguments: &StatsArguments) -> ExitCode {
    command_error::run(|| {
        let mut session = arguments.session.open()?;
        let looks = match (arguments.count, arguments.interval) {
            (Some(count), _) => count,
            (None, Some(_)) => u64::MAX,
            (None, None) => 1,
        };
        let pause = Duration::from_secs_f64(arguments.interval.unwrap_or(INTERVAL_SECONDS_DEFAULT));
        for look in 0..looks {
            if look > 0 {
                std::thread::sleep(pause);
            }
            show(&mut session, arguments.output, looks > 1)?;
        }
        Ok(())
    })
}

fn show(session: &mut Session, output: OutputArguments, is_live: bool) -> Result<(), CommandError> {
    let rows = system_rows(session, "stats")?;
    let is_server = |row: &&Datum| kind(row).as_deref() == Some("server");
    let is_cluster = rows.iter().filter(is_server).count() > 1;
    let rows: Vec<Datum> = rows.iter().filter_map(|row| describe(row, is_cluster)).collect();
    if is_live && output.format() == OutputFormat::Table && io::stdout().is_terminal() {
        write_all(CLEAR_SCREEN)?;
    }
    if output.format() != OutputFormat::Table {
        return output.list(&COLUMNS, rows);
    }
    let shown = rows.iter().map(|row| {
        let known = TABLE_COLUMNS.iter().filter_map(|(name, title)| Some((*title, row.get(name)?)));
        Datum::object(known.filter(|(_, value)| !value.is_null()))
    });
    output.list(&TABLE_COLUMNS.map(|(_, title)| title), shown)
}

/// The first part of a row's id.
fn kind(row: &Datum) -> Option<String> {
    field(row, &["id"]).as_array()?.get(0)?.as_str().map(str::to_owned)
}

/// Returns the numbers of a row for a server or a table. Other rows only contain sums of these.
fn describe(row: &Datum, is_cluster: bool) -> Option<Datum> {
    let part = |name: &str| plain_text(&field(row, &[name]));
    let of = match kind(row)?.as_str() {
        "server" if is_cluster => format!("server {}", part("server")),
        "server" => "server".to_owned(),
        "table_server" if is_cluster => format!("{}.{} on {}", part("db"), part("table"), part("server")),
        "table_server" => format!("{}.{}", part("db"), part("table")),
        _ => return None,
    };
    let engine = |name: &str| field(row, &["query_engine", name]);
    Some(Datum::object([
        ("of", Datum::string(of)),
        ("queries_per_sec", rounded(engine("queries_per_sec"))),
        ("read_docs_per_sec", rounded(engine("read_docs_per_sec"))),
        ("written_docs_per_sec", rounded(engine("written_docs_per_sec"))),
        ("read_docs_total", engine("read_docs_total")),
        ("written_docs_total", engine("written_docs_total")),
        ("connections", engine("client_connections")),
        ("cache_bytes", field(row, &["storage_engine", "cache", "in_use_bytes"])),
        ("bytes_estimated", field(row, &["storage_engine", "table", "document_bytes_estimated"])),
        ("data_bytes", field(row, &["storage_engine", "disk", "space_usage", "data_bytes"])),
    ]))
}

fn rounded(rate: Datum) -> Datum {
    rate.as_number().map_or(Datum::Null, |rate| Datum::Number((rate * 10.0).round() / 10.0))
}
