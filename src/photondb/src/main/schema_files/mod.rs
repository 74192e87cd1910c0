//! `photondb schema`.

use std::process::ExitCode;

use clap::Args;

pub const EXAMPLES: &str = "";

/// Arguments of `photondb schema`.
#[derive(Debug, Args)]
pub struct SchemaArguments {}

/// Runs the command.
pub fn run(_: &SchemaArguments) -> ExitCode {
    ExitCode::FAILURE
}
