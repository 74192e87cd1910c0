//! The application's end: its shapes, its outbox, and its rejected writes.

mod exchange;
pub(crate) mod inserts;
mod pending;
mod records;
mod resend;
mod rows;
mod tree_record;

use std::sync::Arc;

use photondb_catalog::CatalogError;
use photondb_datum::{Datum, Object, Text, packed};
use photondb_storage::{Batch, Durability, Engine, KeyRange, StorageError};
use photondb_table::TableError;
use thiserror::Error;

use self::exchange::Exchange;
use self::pending::Pending;
use self::records::{OwnShape, Progress, REJECTED, STATE, Settings, damaged, scan};
use self::rows::rejected_key;
pub use self::tree_record::TreeRecord;
use crate::facts::TableFacts;
use crate::local::LocalTables;
use crate::mutation::OUTBOX;
use crate::shape::{Shape, check_sizes};

type Result<T> = std::result::Result<T, SyncError>;

/// Why a replica cannot do something.
#[derive(Debug, Error)]
pub enum SyncError {
    /// The application has asked for something impossible.
    #[error("{0}")]
    Invalid(String),
    /// The token belongs to another user than the replica.
    #[error("The replica belongs to `{owner}`, but the token to `{uid}`. Use a directory for each user.")]
    OtherUser {
        /// The uid of the replica.
        owner: Text,
        /// The uid of the token.
        uid: Text,
    },
    /// The server ends the connection for this reason.
    #[error("{0}")]
    Server(String),
    /// The server does not follow the protocol.
    #[error("The server has sent a malformed message.")]
    Protocol,
    /// A local table cannot be defined.
    #[error(transparent)]
    Catalog(#[from] CatalogError),
    /// Local rows cannot be stored.
    #[error(transparent)]
    Table(#[from] TableError),
    /// The state cannot be read or stored.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// A copy of some rows of a server. All methods may block.
pub struct Replica {
    engine: Arc<dyn Engine>,
    tables: Box<dyn LocalTables>,
    settings: Settings,
    progress: Progress,
    pending: Pending,
    exchange: Option<Exchange>,
    /// Those that have not been passed, in their order.
    barriers: Vec<Barrier>,
    last_barrier: u64,
}

/// A request to know when the earlier writes of both sides have arrived.
struct Barrier {
    number: u64,
    /// What [`Progress::answered`] has to reach.
    answered: u64,
}

impl Replica {
    /// Opens the replica in an engine, or begins one. The tables must be stored in the same engine.
    pub fn open(engine: Arc<dyn Engine>, mut tables: Box<dyn LocalTables>) -> Result<Self> {
        let snapshot = engine.snapshot();
        let settings = Settings::load(snapshot.as_ref())?;
        tables.set_limits(settings.limits);
        for (table, facts) in &settings.tables {
            tables.define(table, facts)?;
        }
        let progress = Progress::load(snapshot.as_ref())?;
        Ok(Self {
            engine,
            tables,
            settings,
            progress,
            pending: Pending::default(),
            exchange: None,
            barriers: Vec::new(),
            last_barrier: 0,
        })
    }

    /// Sets the shapes that the application lists when it opens the replica. Those of [`Replica::follow`] stay.
    pub fn set_listed(&mut self, listed: &[Shape]) -> Result<()> {
        let (kept, dropped): (Vec<_>, Vec<_>) = self
            .settings
            .shapes
            .iter()
            .filter(|own| !listed.contains(&own.shape))
            .cloned()
            .partition(|own| own.is_pinned);
        check_shapes(kept.iter().map(|own| &own.shape).chain(listed))?;
        listed.iter().try_for_each(|shape| self.add(shape, false))?;
        dropped.iter().try_for_each(|own| self.unfollow(&own.shape))
    }

    /// Adds a shape until [`Replica::unfollow`].
    pub fn follow(&mut self, shape: &Shape) -> Result<()> {
        check_shapes(
            self.settings.shapes.iter().map(|own| &own.shape).filter(|other| *other != shape).chain([shape]),
        )?;
        self.add(shape, true)
    }

    /// Removes a shape, and the rows that no other one has.
    pub fn unfollow(&mut self, shape: &Shape) -> Result<()> {
        let Some(own) = self.settings.shapes.iter().find(|own| own.shape == *shape).cloned() else {
            return Ok(());
        };
        self.empty(&own)?;
        self.change_settings(|settings| settings.shapes.retain(|other| other.id != own.id))
    }

    /// The number of mutations in the outbox of an engine. It does not wait for the replica.
    pub fn pending_in(engine: &dyn Engine) -> Result<u64> {
        Ok(engine.snapshot().count(OUTBOX, &KeyRange::all())?)
    }

    /// The time of the last checkpoint, in milliseconds since 1970.
    pub fn synced_at_ms(&self) -> Option<u64> {
        Some(self.progress.synced_at_ms).filter(|time| *time > 0)
    }

    /// Returns a number that [`Replica::passed_barrier`] reaches when the earlier writes of both sides have arrived.
    pub fn request_barrier(&mut self) -> Result<u64> {
        let answered = self.progress.answered + Self::pending_in(self.engine.as_ref())?;
        self.last_barrier += 1;
        self.barriers.push(Barrier { number: self.last_barrier, answered });
        Ok(self.last_barrier)
    }

    /// See [`Replica::request_barrier`].
    pub fn passed_barrier(&self) -> u64 {
        self.barriers.first().map_or(self.last_barrier, |waiting| waiting.number - 1)
    }

    /// The rejected mutations as `{id, kind, message, writes}`, beginning with the oldest.
    pub fn rejected(&self) -> Result<Vec<Datum>> {
        let mut records = Vec::new();
        for record in scan(self.engine.snapshot().as_ref(), KeyRange::prefix(vec![REJECTED])) {
            let parts = packed::decode(record?.1).ok().and_then(|parts| Some(parts.as_array()?.to_vec()));
            records.push(parts.ok_or_else(damaged)?);
        }
        records.sort();
        let joined = |parts: &Vec<Datum>| {
            let fields = parts.iter().filter_map(Datum::as_object).flat_map(Object::iter);
            let is_call = parts.iter().any(|part| part.get("call").is_some());
            Datum::object(fields.chain(is_call.then(|| ("writes".into(), Datum::array([])))))
        };
        Ok(records.iter().map(joined).collect())
    }

    /// Forgets a rejected mutation, if there is one with this id.
    pub fn dismiss(&self, id: &str) -> Result<()> {
        let Ok(id) = u128::from_str_radix(id, 16) else { return Ok(()) };
        let mut batch = Batch::new();
        batch.delete(STATE, rejected_key(id));
        Ok(self.engine.commit(batch).map(drop)?)
    }

    fn add(&mut self, shape: &Shape, is_pinned: bool) -> Result<()> {
        // The table is usable at once. If the server has another key, it changes at the first connection.
        let assumed = TableFacts::plain("id");
        if !self.settings.tables.contains_key(&shape.table) {
            self.tables.define(&shape.table, &assumed)?;
        }
        self.change_settings(|settings| {
            settings.tables.entry(shape.table.clone()).or_insert(assumed);
            if let Some(known) = settings.shapes.iter_mut().find(|own| own.shape == *shape) {
                known.is_pinned |= is_pinned;
            } else {
                settings.last_shape_id += 1;
                settings.shapes.push(OwnShape {
                    id: settings.last_shape_id,
                    shape: shape.clone(),
                    is_pinned,
                });
            }
        })
    }

    fn change_settings(&mut self, change: impl FnOnce(&mut Settings)) -> Result<()> {
        let mut settings = self.settings.clone();
        change(&mut settings);
        if settings != self.settings {
            let mut batch = Batch::new();
            settings.store(&mut batch);
            self.engine.commit_with(batch, Durability::Soft)?;
            self.settings = settings;
        }
        Ok(())
    }
}

fn check_shapes<'a>(shapes: impl Iterator<Item = &'a Shape>) -> Result<()> {
    check_sizes(shapes.map(|shape| &shape.query)).map_err(|error| SyncError::Invalid(error.message))
}
