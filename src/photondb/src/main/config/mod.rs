//! The configuration file. Flags and environment variables override `photondb.toml`, which
//! overrides the defaults.
//!
//! Its keys are the long names of flags. `[serve]` contains the flags of `photondb serve`, and
//! `[client]` those that select the database of other commands. The values become the defaults of
//! these flags, so they are parsed by the same code. A file of RethinkDB is read like the section `[serve]`.

mod file;
mod rethinkdb_syntax;
mod show;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Command, Subcommand};

use crate::command_error::{self, CommandError};
use crate::output::{OutputArguments, counted, write_all};
use crate::serve::rethinkdb_data::RETHINKDB_DIRECTORY;
use file::{ConfigFile, Format, Section};

pub const EXAMPLES: &str = "\
Examples:
  photondb config check /etc/photondb/photondb.toml
      Report errors with their line and the allowed values.
  photondb config show --config-file photondb.toml
      Show all values and where they come from.

A file has the long flags as keys:
  [serve]
  directory = \"/var/lib/photondb\"
  bind = [\"all\"]
  driver-port = 28015
  [client]
  connect = \"db.example:28015\"
  output = \"json\"

Flags override environment variables, and these override the file. Without --config-file,
photondb.toml in the current folder is read if it exists. A file of RethinkDB, with lines such as
bind=all, is also understood.";

/// The default file.
const NAME: &str = "photondb.toml";
const FLAG: &str = "--config-file";
const VARIABLE: &str = "PHOTONDB_CONFIG_FILE";
/// The command whose flags are the keys of `[serve]`.
const SERVE: &str = "serve";
/// The flags that `[client]` sets for every command that has them.
const CLIENT_KEYS: [&str; 10] = [
    "connect",
    "host-name",
    "driver-port",
    "tls-cert",
    "tls-client-cert",
    "tls-client-key",
    "user",
    "password-file",
    "data-dir",
    "output",
];

/// Arguments of `photondb config`.
#[derive(Debug, Args)]
pub struct ConfigArguments {
    #[command(subcommand)]
    verb: ConfigVerb,
}

#[derive(Debug, Subcommand)]
enum ConfigVerb {
    /// Print the errors in a file
    Check {
        /// The file; by default the one that other commands read
        file: Option<PathBuf>,
    },
    /// Print the values of all settings and their sources
    Show {
        #[command(flatten)]
        output: OutputArguments,
    },
}

/// Returns the command line with the values of the configuration file as defaults.
pub fn prepare(command: Command, arguments: &[OsString]) -> Result<Command, CommandError> {
    // `config check` reports the errors of the file itself.
    let checks = arguments.get(1).is_some_and(|verb| verb == "config")
        && arguments.get(2).is_some_and(|verb| verb == "check");
    match path(arguments).filter(|_| !checks) {
        None => Ok(command),
        Some(path) => Ok(apply(&ConfigFile::read(&path, &command)?, command)),
    }
}

/// Runs the command.
pub fn run(arguments: &ConfigArguments, command: Command, words: &[OsString]) -> ExitCode {
    command_error::run(|| match &arguments.verb {
        ConfigVerb::Check { file } => {
            let path = file.clone().or_else(|| path(words)).unwrap_or_else(|| PathBuf::from(NAME));
            let config = ConfigFile::read(&path, &command)?;
            let keys = counted(config.entries.len() as u64, "key");
            write_all(&format!("{}: {keys}, no errors\n", path.display()))
        }
        ConfigVerb::Show { output } => {
            let config = path(words).map(|path| ConfigFile::read(&path, &command)).transpose()?;
            show::print(config.as_ref(), command, *output)
        }
    })
}

/// Returns the configuration file: that of the flag, of the environment variable, or the one in the
/// current folder.
fn path(arguments: &[OsString]) -> Option<PathBuf> {
    let mut words = arguments.iter().map(|word| word.to_string_lossy());
    while let Some(word) = words.next() {
        match word.strip_prefix(FLAG) {
            Some("") => return words.next().map(|path| PathBuf::from(path.into_owned())),
            Some(rest) if rest.starts_with('=') => return Some(PathBuf::from(&rest[1..])),
            _ => {}
        }
    }
    let named = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()).map(PathBuf::from);
    named.or_else(|| Some(PathBuf::from(NAME)).filter(|path| Path::is_file(path)))
}

/// Sets the values of a file as defaults of the flags.
fn apply(config: &ConfigFile, mut command: Command) -> Command {
    if config.format == Format::RethinkDb {
        return apply_rethinkdb(config, command);
    }
    for entry in &config.entries {
        let (key, values) = (entry.key.clone(), entry.values.clone());
        let set = move |command: Command| set_default(command, &key, &values);
        match entry.section {
            // Also set the defaults of the command line without a command, which serves too.
            Section::Serve => command = set.clone()(command).mut_subcommand(SERVE, set),
            Section::Client => {
                let verbs: Vec<String> = command
                    .get_subcommands()
                    .filter(|verb| verb.get_name() != SERVE)
                    .map(|verb| verb.get_name().to_owned())
                    .collect();
                for verb in verbs {
                    command = command.mut_subcommand(verb, set.clone());
                }
            }
        }
    }
    command
}

/// As in RethinkDB, one file serves three commands, each of which takes the keys that it knows.
fn apply_rethinkdb(config: &ConfigFile, command: Command) -> Command {
    let set = |command: Command| {
        let command = set_default(command, "directory", &[RETHINKDB_DIRECTORY.to_owned()]);
        config.entries.iter().fold(command, |command, entry| set_default(command, &entry.key, &entry.values))
    };
    [SERVE, "proxy", "create"]
        .into_iter()
        .fold(set(command), |command, verb| command.mut_subcommand(verb, set))
}

fn set_default(command: Command, key: &str, values: &[String]) -> Command {
    let id = command.get_arguments().find(|argument| argument.get_long() == Some(key));
    let Some(id) = id.map(|argument| argument.get_id().clone()) else { return command };
    let values = values.to_vec();
    command.mut_arg(id, |argument| argument.required(false).default_values(values))
}
