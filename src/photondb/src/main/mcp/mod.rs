//! `photondb mcp`.

use std::process::ExitCode;

use clap::Args;

pub const EXAMPLES: &str = "";

/// Arguments of `photondb mcp`.
#[derive(Debug, Args)]
pub struct McpArguments {}

/// Runs the command.
pub fn run(_: &McpArguments) -> ExitCode {
    ExitCode::FAILURE
}
