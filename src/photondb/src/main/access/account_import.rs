//! `photondb account import`: sends the accounts of a file in batches.

use std::path::{Path, PathBuf};

use clap::Args;
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_files::read_text;
use ureq::http::Method;

use super::api::Api;
use super::{object_of, text};
use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::output::{OutputArguments, plain_text};

/// Number of accounts in a request. Each is a write of its own, and the request has a time limit.
const BATCH_ACCOUNTS: usize = 200;
/// The names of the list, in files and in requests.
const OWN_LIST: &str = "accounts";
const FIREBASE_LIST: &str = "users";

/// The files of an import.
#[derive(Debug, Args)]
pub struct Import {
    /// A JSON array of accounts, or what `firebase auth:export FILE.json` writes
    file: PathBuf,
    /// A file with the "Password hash parameters" that Firebase's console shows
    #[arg(long, value_name = "FILE")]
    hash_config: Option<PathBuf>,
}

impl Import {
    /// Imports the valid accounts, and fails afterwards if there were others.
    pub fn run(&self, api: &Api, output: OutputArguments) -> Result<(), CommandError> {
        let accounts = read_accounts(&self.file)?;
        let hash_config = self.hash_config.as_deref().map(read_text).transpose()?;

        let has_field = |name: &str| accounts.iter().any(|account| account.get(name).is_some());
        let list = if has_field("localId") || hash_config.is_some() { FIREBASE_LIST } else { OWN_LIST };
        if has_field("passwordHash") && hash_config.is_none() {
            return Err(CommandError::Usage("the passwords of Firebase need --hash-config".to_owned()));
        }

        let mut left_out = 0;
        for (number, batch) in accounts.chunks(BATCH_ACCOUNTS).enumerate() {
            let body = object_of([
                (list, Some(Datum::array(batch.iter().cloned()))),
                ("hash_config", text(hash_config.as_ref())),
            ]);
            let report = api.send(Method::POST, "import", &body);
            let report = report
                .map_err(|error| error.unfinished("A repeated import adds only the missing accounts."))?;

            for error in field(&report, &["errors"]).as_array().into_iter().flatten() {
                left_out += 1;
                let Datum::Number(index) = field(&error, &["index"]) else { continue };
                let position = number * BATCH_ACCOUNTS + index as usize;
                let name = accounts.get(position).map(name_of).unwrap_or_default();
                eprintln!("account {}{name}: {}", position + 1, plain_text(&field(&error, &["message"])));
            }
        }

        let imported = accounts.len().saturating_sub(left_out);
        let counts = [("imported", imported), ("left_out", left_out)]
            .map(|(name, count)| (name, Datum::Number(count as f64)));
        output.report(&format!("Imported {imported} of {} accounts", accounts.len()), &counts)?;
        if left_out > 0 {
            return Err(CommandError::Refused("the accounts above were left out".to_owned()));
        }
        Ok(())
    }
}

fn read_accounts(path: &Path) -> Result<Vec<Datum>, CommandError> {
    let refused = |reason: &str| CommandError::Refused(format!("{} {reason}", path.display()));
    let content = read_text(path)?;
    if !content.trim_start().starts_with(['{', '[']) {
        return Err(refused("is not JSON; Firebase writes that if the name of the file ends with .json"));
    }

    let limits = ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() };
    let Ok(document) = json::parse(content.as_bytes(), limits) else {
        // That parser's error would quote the file, with its hashes. This one names the line.
        return Err(match serde_json::from_str::<serde_json::Value>(&content) {
            Err(error) => refused(&format!("is not valid JSON: {error}")),
            Ok(_) => refused("has a repeated field, or a value that no document can hold"),
        });
    };

    let list = document.get(OWN_LIST).or_else(|| document.get(FIREBASE_LIST)).unwrap_or(document);
    let accounts =
        list.as_array().ok_or_else(|| refused("is no array, and has none as `accounts` or `users`"))?;
    Ok(accounts.into_iter().collect())
}

/// By which a reader finds an account in the file.
fn name_of(account: &Datum) -> String {
    let name = ["email", "uid", "localId"].into_iter().find_map(|name| account.get(name));
    name.map(|name| format!(" ({})", plain_text(&name))).unwrap_or_default()
}
