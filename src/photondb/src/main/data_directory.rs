//! What every command needs to open a data directory: its keys, and the stores of its cold tier.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::{ArgMatches, Args, Command, FromArgMatches};
use photondb::{DatabaseOptions, KeyRing};
use photondb_server::cold::ColdOptions;

/// The id of `--encryption-key-file`.
pub const KEY_FILE: &str = "encryption_key_file";

/// The value of `--encryption-key-file`. Clones share its keys, because the file may be a pipe that can be read only once.
#[derive(Clone, Debug)]
pub struct KeyFile {
    path: PathBuf,
    keys: Arc<OnceLock<KeyRing>>,
}

impl KeyFile {
    /// Parses the flag, and leaves the file alone.
    pub fn parser() -> impl TypedValueParser<Value = Self> {
        PathBufValueParser::new().map(|path| Self { path, keys: Arc::default() })
    }

    /// Reads the keys.
    pub fn read(&self) -> io::Result<()> {
        let keys = KeyRing::read(&self.path)?;
        self.keys.get_or_init(|| keys);
        // A command can write temporary files before it opens anything that is encrypted.
        photondb_seal::seal_temporary_files();
        Ok(())
    }

    /// The keys, once they are read.
    pub fn keys(&self) -> Option<&KeyRing> {
        self.keys.get()
    }
}

/// Gives the arguments of a command the keys of `--encryption-key-file`. It adds no flag, because that one is global.
#[derive(Clone, Debug)]
pub struct Keys(Option<KeyFile>);

impl Keys {
    /// `None` without encryption.
    pub fn get(&self) -> Option<&KeyRing> {
        self.0.as_ref()?.keys()
    }
}

impl FromArgMatches for Keys {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(matches.try_get_one(KEY_FILE).ok().flatten().cloned()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for Keys {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

/// The options with which a command opens a data directory.
pub fn options(directory: &Path, keys: Option<&KeyRing>) -> DatabaseOptions {
    DatabaseOptions {
        encryption_keys: keys.cloned(),
        cold: cold_tier(None),
        ..DatabaseOptions::directory(directory)
    }
}

/// The same for a directory that has just been restored.
pub fn copy_options(directory: &Path, keys: Option<&KeyRing>) -> DatabaseOptions {
    DatabaseOptions { is_copy: true, ..options(directory, keys) }
}

/// The cold tier of this program.
#[cfg(feature = "sql")]
pub fn cold_tier(storage_root: Option<PathBuf>) -> Option<ColdOptions> {
    Some(ColdOptions { stores: Arc::new(photondb_cold::ParquetStores::default()), storage_root })
}

/// Parquet files need the feature `sql`.
#[cfg(not(feature = "sql"))]
pub fn cold_tier(_storage_root: Option<PathBuf>) -> Option<ColdOptions> {
    None
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::admin::encryption::read_keys;
    use crate::command_line::CommandLine;

    #[test]
    fn each_level_of_a_command_has_the_keys_wherever_the_flag_is() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, "1f".repeat(32)).expect("written");
        let flag = format!("--encryption-key-file={}", file.path().display());

        for words in [
            "FLAG",
            "serve FLAG",
            "check FLAG data",
            "cluster FLAG status",
            "cluster status FLAG",
            "backup verify backups FLAG",
            "table list --data-dir data FLAG",
        ] {
            let line = words.split(' ').map(|word| if word == "FLAG" { flag.as_str() } else { word });
            let matches = CommandLine::command().try_get_matches_from(["photondb"].into_iter().chain(line));
            let matches = matches.expect(words);
            read_keys(&matches).expect(words);

            for level in std::iter::successors(Some(&matches), |level| Some(level.subcommand()?.1)) {
                assert!(Keys::from_arg_matches(level).expect(words).get().is_some(), "{words}");
            }
        }
    }
}
