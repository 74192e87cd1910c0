//! Typed rows on top of a host's tables.

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::error::{AccountError, Result, unavailable};
use crate::host::{Host, Swap, Table};
use crate::sessions::Session;

/// Maximum length of a primary key in bytes.
pub(crate) const ID_BYTES_MAX: usize = 127;
/// How often a change is tried while others change the same row.
const ATTEMPTS_MAX: usize = 20;

/// A row of a table.
pub(crate) trait Row: Clone + Serialize + DeserializeOwned {
    const TABLE: Table;
    /// The error if another row has the same value in the table's unique field.
    const TAKEN: &'static str = "The row exists.";

    fn id(&self) -> &str;
}

pub(crate) struct Store(Arc<dyn Host>);

impl Store {
    pub(crate) fn new(host: Arc<dyn Host>) -> Self {
        Self(host)
    }

    /// Reads a row of this server's own copy.
    pub(crate) async fn peek<R: Row>(&self, id: &str) -> Result<Option<R>> {
        let row = if is_id(id) { self.0.peek(R::TABLE, id).await? } else { None };
        row.as_ref().map(parse).transpose()
    }

    /// Reads the latest version of a row.
    pub(crate) async fn read<R: Row>(&self, id: &str) -> Result<Option<R>> {
        self.read_raw(R::TABLE, id).await?.as_ref().map(parse).transpose()
    }

    /// Reads the row with a value in the table's unique field.
    pub(crate) async fn find<R: Row>(&self, value: &str) -> Result<Option<R>> {
        let field = R::TABLE.unique_field().unwrap_or("id");
        self.0.read(R::TABLE, field, value).await?.as_ref().map(parse).transpose()
    }

    pub(crate) async fn list<R: Row>(&self, after: &str, search: &str, limit: usize) -> Result<Vec<R>> {
        self.0.list(R::TABLE, after, search, limit).await?.iter().map(parse).collect()
    }

    /// Reads rows whose ids begin with a prefix, in a table that has other kinds of rows too. `after` lacks the prefix.
    pub(crate) async fn list_within<R: Row>(
        &self,
        prefix: &str,
        after: &str,
        limit: usize,
    ) -> Result<Vec<R>> {
        let rows = self.0.list(R::TABLE, &format!("{prefix}{after}"), "", limit).await?;
        let has_prefix = |row: &&Value| row["id"].as_str().is_some_and(|id| id.starts_with(prefix));
        rows.iter().take_while(has_prefix).map(parse).collect()
    }

    pub(crate) async fn sessions_of(&self, uid: &str, limit: usize) -> Result<Vec<Session>> {
        self.0.sessions_of(uid, limit).await?.iter().map(parse).collect()
    }

    /// Stores a row with a random id.
    pub(crate) async fn insert<R: Row>(&self, row: &R) -> Result<()> {
        match self.swap(row.id(), &Value::Null, Some(row)).await? {
            true => Ok(()),
            false => Err(unavailable("A random id was taken. Try again.")),
        }
    }

    /// Atomically replaces a row by a function of it, which also returns a result. `None` is a missing row. The function
    /// runs again if another request has changed the row meanwhile.
    pub(crate) async fn change<R: Row, T>(
        &self,
        id: &str,
        change: impl Fn(Option<R>) -> Result<(Option<R>, T)>,
    ) -> Result<T> {
        for _ in 0..ATTEMPTS_MAX {
            let old = self.read_raw(R::TABLE, id).await?;
            let row: Option<R> = old.as_ref().map(parse).transpose()?;
            let before = to_value(row.as_ref())?;
            let (new, result) = change(row)?;
            if to_value(new.as_ref())? == before
                || self.swap(id, &old.unwrap_or_default(), new.as_ref()).await?
            {
                return Ok(result);
            }
        }
        Err(unavailable("Too many requests change the same row. Try again in a moment."))
    }

    /// Deletes a row. Of several requests, only one gets it.
    pub(crate) async fn take<R: Row>(&self, id: &str) -> Result<Option<R>> {
        self.change(id, |row: Option<R>| Ok((None, row))).await
    }

    async fn read_raw(&self, table: Table, id: &str) -> Result<Option<Value>> {
        if is_id(id) { self.0.read(table, "id", id).await } else { Ok(None) }
    }

    async fn swap<R: Row>(&self, id: &str, old: &Value, new: Option<&R>) -> Result<bool> {
        self.0.prepare().await?;
        match self.0.swap(R::TABLE, id, old, &to_value(new)?).await? {
            Swap::Done => Ok(true),
            Swap::Changed => Ok(false),
            Swap::Taken => Err(AccountError::Conflict(R::TAKEN.to_owned())),
        }
    }
}

/// Whether a text can be the id of a row.
pub(crate) fn is_id(text: &str) -> bool {
    text.len() <= ID_BYTES_MAX && !text.contains(char::is_control)
}

// The errors of Serde are left out, because they quote values.
fn parse<R: Row>(row: &Value) -> Result<R> {
    R::deserialize(row).map_err(|_| damaged::<R>())
}

fn to_value<R: Row>(row: Option<&R>) -> Result<Value> {
    serde_json::to_value(row).map_err(|_| damaged::<R>())
}

pub(crate) fn damaged<R: Row>() -> AccountError {
    unavailable(format!("A row of the table `photondb_auth.{}` is malformed.", R::TABLE.name()))
}
