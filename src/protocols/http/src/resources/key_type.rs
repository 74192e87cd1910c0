//! Keys in a URL that have the wrong type: `/documents/1` names the string "1", although the table
//! may contain the number 1.

use photondb_datum::{Datum, key};
use photondb_reql::{ErrorKind, TermType};
use photondb_server::protocol::QueryError;

use super::outcome::value;
use super::place::{KeyStyle, TablePath};
use super::query::QueryBuilder;
use crate::caller::Caller;
use crate::endpoint::Shared;

/// The key that a text in a URL stands for, and the key that it would be in the other style.
pub(super) struct AmbiguousKey {
    requested: Datum,
    alternative: Datum,
}

impl AmbiguousKey {
    /// Returns `None` unless the text is both a valid string key and a valid JSON key of another
    /// type.
    pub(super) fn parse(text: &str, style: KeyStyle) -> Option<Self> {
        let json = KeyStyle { json_key: Some(true) }.read(text).ok()?;
        if json.as_str().is_some() {
            return None;
        }
        let string = Datum::from(text);
        let (requested, alternative) = if style.is_json() { (json, string) } else { (string, json) };
        key::encode_primary(&alternative).is_ok().then_some(Self { requested, alternative })
    }

    /// Whether `key` is the key in the other style.
    pub(super) fn has_alternative(&self, key: &Datum) -> bool {
        self.alternative == *key
    }

    /// Explains how to name the key in the other style.
    pub(super) fn advice(&self) -> String {
        let type_name = self.alternative.type_name();
        match self.alternative.as_str() {
            Some(_) => format!("Leave out `json_key=true` to read the key as {type_name}."),
            None => format!("Keys in a URL are strings; add `json_key=true` to read the key as {type_name}."),
        }
    }

    /// Returns a hint if the table contains the key in the other style, but not the requested one.
    /// Users who may not read the table receive none.
    pub(super) async fn hint(
        &self,
        shared: &Shared,
        caller: &Caller,
        path: &TablePath,
    ) -> Result<Option<String>, QueryError> {
        let is_mistaken = match self.is_mistaken(shared, caller, path).await {
            Err(error) if error.kind == ErrorKind::Permission => false,
            result => result?,
        };
        let (existing, advice) = (self.alternative.print_truncated(), self.advice());
        Ok(is_mistaken.then(|| format!("There is a document with the key {existing}. {advice}")))
    }

    async fn is_mistaken(
        &self,
        shared: &Shared,
        caller: &Caller,
        path: &TablePath,
    ) -> Result<bool, QueryError> {
        Ok(exists(shared, caller, path, &self.alternative).await?
            && !exists(shared, caller, path, &self.requested).await?)
    }
}

async fn exists(shared: &Shared, caller: &Caller, path: &TablePath, key: &Datum) -> Result<bool, QueryError> {
    let mut query = QueryBuilder::new();
    let (table, key) = (query.table(&path.db, &path.table), query.value(key.clone()));
    let root = query.term(TermType::Get, &[table, key]);
    Ok(!value(shared, caller, query.finish(root)?).await?.is_null())
}
