//! `--dev-mode`: the settings of a server for development.

use crate::command_error::CommandError;
use crate::command_line::ServeArguments;

/// The hosts of pages on this machine.
const LOCAL_HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "[::1]"];

/// Fails if other machines could reach a server for development. The addresses may come from the
/// configuration file, whose values the parser of the command line takes for defaults.
pub fn check(arguments: &ServeArguments) -> Result<(), CommandError> {
    if !arguments.dev_mode || arguments.bind.is_empty() {
        return Ok(());
    }
    Err(CommandError::Usage(
        "--dev-mode listens only on the loopback addresses, so it cannot be used with --bind, PHOTONDB_BIND or `bind` in the configuration file"
            .to_owned(),
    ))
}

/// The origins whose pages may send requests over HTTP.
pub fn origins(arguments: &ServeArguments) -> Vec<String> {
    let hosts = LOCAL_HOSTS.iter().filter(|_| arguments.dev_mode);
    let local = hosts.flat_map(|host| ["http", "https"].map(|scheme| format!("{scheme}://{host}:*")));
    arguments.cors.iter().cloned().chain(local).collect()
}
