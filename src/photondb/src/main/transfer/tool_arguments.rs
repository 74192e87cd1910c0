//! Options of all commands that process whole tables.

use clap::Args;

use crate::output::OutputArguments;
use crate::session::SessionArguments;

/// The verbosity, the output format and the database.
#[derive(Debug, Args)]
pub struct ToolArguments {
    /// Print only errors
    #[arg(short, long)]
    pub quiet: bool,

    #[command(flatten)]
    pub output: OutputArguments,

    #[command(flatten)]
    pub session: SessionArguments,
}
