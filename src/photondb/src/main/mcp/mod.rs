//! `photondb mcp`: gives a coding assistant the tools of `photondb-mcp`, on the database of the command line.

#[cfg(feature = "mcp")]
mod database;

use std::process::ExitCode;

use clap::{Args, value_parser};

use crate::command_error::{self, CommandError};
use crate::session::SessionArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb mcp
      Let an assistant read the server on this machine. The assistant starts this command itself.
  photondb mcp -c db.example:28015 --tls-cert ca.pem --token-file key.txt -d shop
      Give it the permissions of an API key, with the default database `shop`.
  photondb mcp --allow-writes
      Also let it change documents and tables.

Most assistants take this configuration:
  {\"mcpServers\": {\"photondb\": {\"command\": \"photondb\", \"args\": [\"mcp\"]}}}

The tools list and describe tables, run and explain ReQL and SQL, and search the manual.";

/// Arguments of `photondb mcp`.
#[derive(Debug, Args)]
#[cfg_attr(not(feature = "mcp"), allow(dead_code, reason = "every build has the same flags"))]
pub struct McpArguments {
    /// Default database of tables
    #[arg(short, long, visible_alias = "db", value_name = "NAME", default_value = "test")]
    database: String,

    /// Let queries change all that the user or key may, except credentials; without this, they only read
    #[arg(long)]
    allow_writes: bool,

    /// Maximum number of rows in the result of a call
    #[arg(long, value_name = "ROWS", default_value_t = 100, value_parser = value_parser!(u32).range(1..))]
    rows_max: u32,

    /// Maximum size of these rows
    #[arg(long, value_name = "BYTES", default_value_t = 50_000, value_parser = value_parser!(u32).range(100..))]
    bytes_max: u32,

    /// Seconds after which a call is stopped
    #[arg(long, value_name = "SECONDS", default_value_t = 30, value_parser = value_parser!(u32).range(1..))]
    timeout: u32,

    #[command(flatten)]
    session: SessionArguments,
}

/// Runs the command.
pub fn run(arguments: &McpArguments) -> ExitCode {
    command_error::run(|| {
        if arguments.session.reads_standard_input() {
            let text = "the standard input belongs to the assistant, so the password or key needs a file";
            return Err(CommandError::Usage(text.to_owned()));
        }
        serve(arguments)
    })
}

#[cfg(feature = "mcp")]
fn serve(arguments: &McpArguments) -> Result<(), CommandError> {
    use std::io::IsTerminal;

    use photondb_mcp::{Access, Options};

    let mut options = Options::default();
    options.access = if arguments.allow_writes { Access::ReadWrite } else { Access::ReadOnly };
    options.database.clone_from(&arguments.database);
    options.rows_max = arguments.rows_max as usize;
    options.bytes_max = arguments.bytes_max as usize;
    options.time_max = std::time::Duration::from_secs(arguments.timeout.into());

    // This does not connect yet: an assistant often starts before the server, and can already read the manual.
    let database = database::PooledDatabase::new(arguments.session.pool()?, &arguments.database);

    if std::io::stdin().is_terminal() {
        eprintln!(
            "This command is for assistants to start; `photondb mcp --help` shows how. Ctrl-D ends it."
        );
    }
    photondb_mcp::serve(database, options).map_err(|error| CommandError::Refused(error.to_string()))
}

#[cfg(not(feature = "mcp"))]
fn serve(_: &McpArguments) -> Result<(), CommandError> {
    let text = "this program was built without MCP: cargo build --release -p photondb --features mcp";
    Err(CommandError::Usage(text.to_owned()))
}
