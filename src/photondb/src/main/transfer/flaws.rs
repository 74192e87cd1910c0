//! Documents that RethinkDB stores, but that PhotonDB cannot read. Each costs only itself, and is named.
//!
//! Text that is no Unicode gets U+FFFD, except in a primary key, where two documents could become one.

use std::collections::{BTreeMap, BTreeSet};

use photondb_client::{ClientError, UnreadableRow};
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};

use crate::command_error::CommandError;

/// Maximum number of documents of each kind that are named.
const NAMED_MAX: usize = 1_000;

/// Such documents of one table, by their keys as JSON.
#[derive(Default)]
pub struct Flaws {
    mended: BTreeSet<String>,
    /// With the reasons.
    omitted: BTreeMap<String, String>,
    has_unnamed_mended: bool,
    has_unnamed_omitted: bool,
}

impl Flaws {
    /// The document for a row of [`Session::documents`](crate::session::Session::documents). `None` if it is left out.
    pub fn document(
        &mut self,
        row: Result<Datum, CommandError>,
        primary_key: &str,
    ) -> Result<Option<Datum>, CommandError> {
        match row {
            Err(CommandError::Client(ClientError::UnreadableRow(row))) => Ok(self.salvage(&row, primary_key)),
            row => row.map(Some),
        }
    }

    fn salvage(&mut self, row: &UnreadableRow, primary_key: &str) -> Option<Datum> {
        let written = row.field(primary_key).unwrap_or("without a key");
        let key = json::parse(written.as_bytes(), ParseLimits::default())
            .and_then(|key| json::to_string(&key))
            .ok();

        if let (Some(key), Some(document)) = (&key, row.mended()) {
            if self.mended.len() < NAMED_MAX {
                self.mended.insert(key.clone());
            }
            self.has_unnamed_mended |= !self.mended.contains(key);
            return Some(document);
        }

        let key = key.unwrap_or_else(|| written.to_owned());
        if self.omitted.len() < NAMED_MAX {
            self.omitted.insert(key.clone(), row.reason().to_owned());
        }
        self.has_unnamed_omitted |= !self.omitted.contains_key(&key);
        None
    }

    /// Forgets the documents that are read again.
    pub fn forget(&mut self, keys: &[Datum]) {
        if self.mended.is_empty() && self.omitted.is_empty() {
            return;
        }
        for key in keys.iter().filter_map(|key| json::to_string(key).ok()) {
            self.mended.remove(&key);
            self.omitted.remove(&key);
        }
    }

    /// A sentence for each document whose copy has other characters.
    pub fn replacements(&self) -> Vec<String> {
        let named = self.mended.iter().map(|key| {
            format!("document {key} has half of a surrogate pair or bytes that are not UTF-8, for which its copy has U+FFFD")
        });
        named.chain(self.has_unnamed_mended.then(|| "so have further documents".to_owned())).collect()
    }

    /// A sentence for each document that is left out.
    pub fn omissions(&self) -> Vec<String> {
        let named =
            self.omitted.iter().map(|(key, reason)| format!("document {key} cannot be copied: {reason}"));
        named
            .chain(self.has_unnamed_omitted.then(|| "further documents cannot be copied".to_owned()))
            .collect()
    }
}
