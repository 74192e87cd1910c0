//! The keys of a bucket, as documents of its table.
//!
//! A command reads a [`Slot`] for each key, and writes the [`Change`]s that it derives from them.
//!
//! A small collection is *packed* into the document of its key. A large one is *spread*: that document becomes its head, and
//! its members become rows. Commands see no difference.

mod collection;
mod cursors;
mod entry;
mod groups;
mod ids;
pub(crate) mod limits;
mod list;
mod owners;
mod packed;
mod rows;
mod splice;
mod spread;
mod stream;
mod walk;

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::RwLock;
use photondb_datum::key::PRIMARY_KEY_BYTES_MAX;
use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_reql::ErrorKind;
use photondb_server::ProtocolLimits;
use photondb_server::procedures::{DocumentTable, Documents, Durability, Permission, TableSetup};
use sha2::{Digest, Sha256};

pub(crate) use collection::{Collection, Elements};
use cursors::Cursors;
pub(crate) use entry::{Change, Kind, Slot, check_string_size};
use entry::{EXPIRES_AT, Entry, FIELDS, Replaced};
pub(crate) use groups::{Group, Pending};
pub(crate) use ids::id_of;
pub(crate) use list::End;
use owners::Ownership;
pub(crate) use packed::{Members, Payload};
pub(crate) use stream::{Stream, StreamEntry, StreamId};

use crate::pubsub::Hub;
use crate::reply::Reply;

/// The database whose tables are the buckets.
pub(crate) const DATABASE: &str = "keys";
/// The bucket of a new connection, and of `SELECT 0`.
pub const DEFAULT_BUCKET: &str = "default";
/// The table of published messages, which is not a bucket.
pub(crate) const MESSAGES_TABLE: &str = "_messages";

const BUCKET_SETUP: TableSetup =
    TableSetup { expiry_field: Some(EXPIRES_AT), durability: Durability::Hard, is_named_by_client: true };

/// What the commands keep in the memory of a process.
#[derive(Default)]
pub(crate) struct Shared {
    pub(crate) cursors: Cursors,
    pub(crate) scripts: crate::script::Cache,
    pub(crate) hub: Arc<Hub>,
    pub(crate) limits: Arc<RwLock<ProtocolLimits>>,
}

/// A bucket during one call.
pub(crate) struct Keyspace<'a> {
    documents: &'a mut Documents,
    bucket: Text,
    shared: &'a Shared,
    table: Option<DocumentTable>,
}

/// The names of the buckets that have a table, in alphabetical order.
pub(crate) fn bucket_names(documents: &Documents) -> Vec<Text> {
    let mut names = documents.table_names(DATABASE);
    names.retain(|name| *name != MESSAGES_TABLE);
    names
}

/// The names of the buckets in which the user has one of some permissions.
pub(crate) fn permitted_buckets(documents: &Documents, permissions: &[Permission]) -> Vec<Text> {
    let is_permitted =
        |table| permissions.iter().any(|permission| documents.check(&table, *permission).is_ok());
    let mut names = bucket_names(documents);
    names.retain(|name| documents.table(DATABASE, name).ok().flatten().is_some_and(is_permitted));
    names
}

fn create_bucket(documents: &mut Documents, name: &Text) -> Result<DocumentTable, Reply> {
    documents.table_or_create(DATABASE, name, BUCKET_SETUP).map_err(|error| match error.kind {
        ErrorKind::Permission => Reply::error(format!(
            "NOPERM The bucket `{name}` does not exist, and creating it needs the permission `config`, which API keys never \
             have. Let `admin` write to it once."
        )),
        _ => error.into(),
    })
}

impl<'a> Keyspace<'a> {
    pub(crate) fn new(documents: &'a mut Documents, bucket: Text, shared: &'a Shared) -> Self {
        Self { documents, bucket, shared, table: None }
    }

    pub(crate) fn documents(&mut self) -> &mut Documents {
        self.documents
    }

    pub(crate) fn shared(&self) -> &'a Shared {
        self.shared
    }

    pub(crate) fn bucket(&self) -> &Text {
        &self.bucket
    }

    /// Another bucket in the same call.
    pub(crate) fn other(&mut self, bucket: Text) -> Keyspace<'_> {
        Keyspace::new(self.documents, bucket, self.shared)
    }

    /// Continues in another bucket.
    pub(crate) fn select(&mut self, bucket: Text) {
        if bucket != self.bucket {
            self.bucket = bucket;
            self.table = None;
        }
    }

    /// The time of the call in milliseconds since 1970. No key expires during a call.
    pub(crate) fn now_ms(&self) -> i64 {
        self.documents.now_ms() as i64
    }

    /// A random number below a bound, which must not be 0.
    pub(crate) fn random_below(&self, bound: usize) -> usize {
        ((u128::from(self.documents.random().next_u64()) * bound as u128) >> 64) as usize
    }

    fn table(&mut self) -> Result<Option<&DocumentTable>, Reply> {
        if self.table.is_none() {
            self.table = self.documents.table(DATABASE, &self.bucket)?;
        }
        Ok(self.table.as_ref())
    }

    /// Reads a key.
    pub(crate) fn slot(&mut self, key: &Bytes) -> Result<Slot, Reply> {
        let mut slot = Slot::unread(key)?;
        self.table()?;
        // A table that ReQL has created may lack long keys.
        let is_short = key.len() <= PRIMARY_KEY_BYTES_MAX && slot.id.as_str().is_some();
        let fits = |table: &&DocumentTable| is_short || table.check_key(&slot.id).is_ok();
        if let Some(table) = self.table.as_ref().filter(fits) {
            let document = self.documents.get(table, &slot.id)?;
            slot.entry = document.and_then(|document| Entry::of(document, self.now_ms()));
        }
        let spread = slot.entry.as_ref().filter(|entry| entry.head.is_some());
        slot.replaced = Replaced::Read(spread.and_then(|entry| Ownership::of(&entry.document)));
        Ok(slot)
    }

    /// A hash of the key's document, which also changes when the key expires.
    pub(crate) fn watch_hash(&mut self, key: &Bytes) -> Result<[u8; 32], Reply> {
        let Some(entry) = self.slot(key)?.entry else { return Ok([0; 32]) };
        limits::spend_bytes(4 * entry.document.packed_bytes())?;
        Ok(Sha256::digest(photondb_datum::packed::encode(&entry.document)).into())
    }

    /// A token that is valid until a command stores the key. A deletion shows in [`Keyspace::watch_hash`].
    pub(crate) fn watch_token(&self, key: &Bytes) -> u64 {
        self.documents.watch(DATABASE, &self.bucket, &id_of(key))
    }

    /// Whether such a token is still valid.
    pub(crate) fn is_untouched(&self, key: &Bytes, token: u64) -> bool {
        self.documents.is_untouched(&self.bucket, &id_of(key), token)
    }

    /// Fails unless the user may delete keys.
    pub(crate) fn check_deletion(&mut self) -> Result<(), Reply> {
        let Some(table) = self.table()?.cloned() else { return Ok(()) };
        self.documents.check(&table, Permission::Write)?;
        Ok(self.documents.check(&table, Permission::Delete)?)
    }

    /// The bucket's table, which is created if it is missing.
    pub(crate) fn created_table(&mut self) -> Result<DocumentTable, Reply> {
        let table = match &mut self.table {
            Some(table) => table,
            absent => absent.insert(create_bucket(self.documents, &self.bucket)?),
        };
        Ok(table.clone())
    }

    /// Makes a change. The first one creates the bucket's table.
    pub(crate) fn write(&mut self, change: Change) -> Result<(), Reply> {
        let Change { id, fields, replaced } = change;
        if fields.is_none() && self.table()?.is_none() {
            return Ok(());
        }
        let table = self.created_table()?;
        let old = match replaced {
            Replaced::Read(old) => old,
            Replaced::Unread => self.documents.get_for_write(&table, &id)?.as_ref().and_then(Ownership::of),
        };
        let Some(mut fields) = fields else {
            self.documents.delete(&table, &id)?;
            return self.transfer(&id, old, None);
        };
        let primary_key = table.primary_key();
        if FIELDS.contains(&primary_key.as_str()) {
            return Err(Reply::error(format!("ERR a bucket cannot have the primary key `{primary_key}`")));
        }
        fields.insert(primary_key.clone(), id.clone());
        let document = Datum::Object(fields.build());
        self.transfer(&id, old, Ownership::of(&document))?;
        self.documents.put(&table, document)?;
        self.documents.touch(&self.bucket, &id);
        Ok(())
    }

    /// Makes several changes.
    pub(crate) fn write_all(&mut self, changes: Vec<Change>) -> Result<(), Reply> {
        if changes.iter().any(|change| change.fields.is_none()) {
            self.check_deletion()?;
        }
        changes.into_iter().try_for_each(|change| self.write(change))
    }

    /// Undoes the writes of work that fails. That is slow, so commands check what they can before they write.
    pub(crate) fn atomically<T>(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<T, Reply>,
    ) -> Result<T, Reply> {
        let mark = self.documents.mark();
        work(self).inspect_err(|_| self.documents.undo(mark))
    }

    /// Deletes a document by its primary key.
    pub(crate) fn delete_document(&mut self, id: &Datum) -> Result<(), Reply> {
        self.write(Change { id: id.clone(), fields: None, replaced: Replaced::Unread })
    }

    fn document(&mut self, id: &Datum) -> Result<Option<Datum>, Reply> {
        let Some(table) = self.table()?.cloned() else { return Ok(None) };
        Ok(self.documents.get(&table, id)?)
    }

    /// Writes a document that is no key.
    fn put_row(&mut self, id: Datum, mut fields: ObjectBuilder) -> Result<(), Reply> {
        let table = self.created_table()?;
        fields.insert(table.primary_key().clone(), id);
        Ok(self.documents.put(&table, Datum::Object(fields.build()))?)
    }

    fn delete_row(&mut self, id: &Datum) -> Result<(), Reply> {
        let table = self.created_table()?;
        Ok(self.documents.delete_part(&table, id)?)
    }
}
