//! `photondb top`: a live view in the terminal.

use std::io::{self, IsTerminal, Write};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use photondb_top::{Session, TopError};

use crate::command_error::{self, CommandError};
use crate::session::SessionArguments;

pub const EXAMPLES: &str = "\
Examples:
  photondb top
      Watch servers, issues and queries, and browse tables. The last line lists the keys.
  photondb top --once > report.txt
      Print the overview as plain text.";

/// The width of an output that is no terminal.
const FILE_COLUMNS: u16 = 200;

/// Arguments of `photondb top`.
#[derive(Debug, Args)]
pub struct TopArguments {
    /// Print one screen as plain text, and end
    #[arg(long)]
    once: bool,

    /// Pause between two updates
    #[arg(long, value_name = "SECONDS", default_value = "1", value_parser = interval)]
    interval: Duration,

    #[command(flatten)]
    session: SessionArguments,
}

fn interval(text: &str) -> Result<Duration, &'static str> {
    let seconds = text.parse().ok().filter(|seconds| (0.1..=3600.0).contains(seconds));
    seconds.map(Duration::from_secs_f64).ok_or("expected a number of seconds from 0.1 to 3600")
}

/// Runs the command.
pub fn run(arguments: &TopArguments) -> ExitCode {
    command_error::run(|| {
        let usage = |text: &str| Err(CommandError::Usage(text.to_owned()));
        if arguments.session.data_dir.is_some() {
            return usage("top watches a running server: use --connect instead of --data-dir");
        }
        if !arguments.once && !io::stdout().is_terminal() {
            return usage("top needs a terminal; --once prints one screen without one");
        }
        let (connection, options) = arguments.session.connect_with_options()?;
        let session = Session::new(connection, options)?;
        if !arguments.once {
            return photondb_top::run(session, arguments.interval).map_err(failed);
        }
        let columns = rustix::termios::tcgetwinsize(io::stdout()).map_or(0, |size| size.ws_col);
        let screen = photondb_top::once(session, if columns > 0 { columns } else { FILE_COLUMNS });
        io::stdout().write_all(screen.map_err(failed)?.as_bytes()).map_err(CommandError::Output)
    })
}

fn failed(error: TopError) -> CommandError {
    match error {
        TopError::Client(error) => error.into(),
        error => CommandError::Refused(error.to_string()),
    }
}
