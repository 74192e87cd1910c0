//! `photondb operator`: maintains clusters in Kubernetes.

use std::process::ExitCode;

use clap::Args;

use crate::command_error::{self, CommandError};

pub const EXAMPLES: &str = "\
Examples:
  photondb operator
      Maintain the PhotonDBCluster resources in the namespace of this pod.

k8s/operator.yaml defines these resources, and runs this command with the rights that it needs.";

/// Arguments of `photondb operator`.
#[derive(Debug, Args)]
pub struct OperatorArguments {
    /// Also log why a server does not answer
    #[arg(long)]
    verbose: bool,
}

/// Runs the command.
pub fn run(arguments: &OperatorArguments) -> ExitCode {
    let filter = if arguments.verbose { "info,photondb_operator=debug" } else { "info" };
    tracing_subscriber::fmt().with_env_filter(filter).with_ansi(false).with_writer(std::io::stderr).init();
    command_error::run(operate)
}

#[cfg(feature = "operator")]
fn operate() -> Result<(), CommandError> {
    photondb_operator::run().map_err(|error| CommandError::Refused(error.to_string()))
}

#[cfg(not(feature = "operator"))]
fn operate() -> Result<(), CommandError> {
    let text =
        "this program was built without the operator: cargo build --release -p photondb --features operator";
    Err(CommandError::Usage(text.to_owned()))
}
