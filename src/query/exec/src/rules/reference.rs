//! Clauses with `references`: a row is visible if the row to which it refers is.
//!
//! The view of a query cannot decide that, and hides such rows. Each read and write gets a copy that looks the referenced
//! rows up, and each changefeed gets one that [follows their keys](super::followed_keys).

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{RuleField, Table};
use photondb_datum::key::{encode_long_primary, encode_primary_in};
use photondb_datum::{Datum, DatumRef};
use photondb_table::{Flow, ProgramError, ReadMode, ReadOp, ReadSnapshot, Shards, Source, TableError};

use super::{FollowedKeys, RowView};
use crate::error::EvalError;
use crate::memory::{MemoryBudget, Purpose, Reservation};

/// Maximum number of lookups whose results an operation keeps.
const DECISIONS_MAX: usize = 4096;
/// Maximum number of visible keys by which a read finds its rows. With more, it checks each row of its range.
const LISTED_KEYS_MAX: u64 = 32_768;
/// The memory that a read needs for each of them besides its bytes.
const LISTED_KEY_BYTES: usize = 256;

type Result<T> = std::result::Result<T, TableError>;

/// The table to which a clause refers.
#[derive(Clone)]
pub(crate) struct Reference {
    pub(crate) table: Arc<Table>,
    /// What the principal sees of it. `None` if it is closed.
    pub(crate) view: Option<Arc<RowView>>,
    memory: Arc<MemoryBudget>,
    method: Method,
}

/// How a reference finds out whether a key is visible.
#[derive(Clone)]
enum Method {
    /// No key is.
    Unbound,
    LookUp(Arc<Lookups>),
    Follow(Arc<FollowedKeys>),
}

/// Where one operation reads the referenced rows of all its clauses.
pub(super) struct Lookups {
    shards: Arc<dyn Shards>,
    snapshot: Option<ReadSnapshot>,
    decisions: Mutex<HashMap<(TableId, Bytes), bool>>,
    /// All visible keys of partitioned tables, where each lookup would be a round trip.
    remote_keys: Mutex<HashMap<TableId, HashSet<Bytes>>>,
    listed: Mutex<Vec<Reservation>>,
    /// A failed lookup hides its row, and then fails the operation.
    failure: OnceLock<EvalError>,
}

impl Reference {
    pub(super) fn new(table: Arc<Table>, view: Option<Arc<RowView>>, memory: Arc<MemoryBudget>) -> Self {
        Self { table, view, memory, method: Method::Unbound }
    }

    /// The keys that a changefeed follows.
    pub(crate) fn followed(&self) -> Option<&Arc<FollowedKeys>> {
        if let Method::Follow(keys) = &self.method { Some(keys) } else { None }
    }

    /// Whether a value can be a primary key of the table.
    fn is_key(&self, value: &Datum) -> bool {
        RuleField::is_comparable(value) && encode_primary_in(value, || self.table.long_keys).is_ok()
    }

    /// Whether the principal sees the row with a primary key.
    pub(super) fn shows(&self, key: DatumRef<'_>) -> bool {
        match &self.method {
            Method::Unbound => false,
            Method::Follow(keys) => keys.contains(key),
            Method::LookUp(lookups) => self.look_up(lookups, &key.to_datum()).unwrap_or_else(|error| {
                lookups.failure.get_or_init(|| error.into());
                false
            }),
        }
    }

    fn look_up(&self, lookups: &Lookups, key: &Datum) -> Result<bool> {
        let Some(view) = &self.view else { return Ok(false) };
        let Ok(encoded) = encode_long_primary(key) else { return Ok(false) };
        if let Some(visible) = lookups.remote_keys.lock().get(&self.table.id) {
            return Ok(visible.contains(&encoded));
        }
        let place = (self.table.id, encoded);
        if let Some(is_visible) = lookups.decisions.lock().get(&place) {
            return Ok(*is_visible);
        }
        if lookups.failure.get().is_some() || !self.is_key(key) {
            return Ok(false);
        }

        TableError::check_cancelled()?;
        let row = lookups.shards.get(self.table.id, key, ReadMode::Single, lookups.snapshot.as_ref())?;
        let is_visible = row.map_or(Ok(false), |row| view.admits(row.view()))?;

        let mut decisions = lookups.decisions.lock();
        if decisions.len() >= DECISIONS_MAX {
            decisions.clear();
        }
        decisions.insert(place, is_visible);
        Ok(is_visible)
    }

    /// Whether other servers may have the referenced rows.
    pub(super) fn is_remote(&self) -> bool {
        self.table.partitioning.home.is_some()
    }

    /// All visible keys. `None` if there are more than `count_max`, or the query has no memory for them.
    pub(super) fn list_keys(&self, count_max: u64) -> Result<Option<Vec<Datum>>> {
        let Some(view) = &self.view else { return Ok(Some(Vec::new())) };
        let Method::LookUp(lookups) = &self.method else { return Ok(None) };
        let all = ReadOp { snapshot: lookups.snapshot.clone(), ..ReadOp::all(self.table.id) };
        let count_max = count_max.min(LISTED_KEYS_MAX);
        if !self.is_remote()
            && view.is_exactly_its_sets()
            && view.estimate(lookups.shards.as_ref(), &all)? > count_max
        {
            return Ok(None);
        }

        let mut keys = Vec::new();
        let mut memory = Reservation::new(Purpose::Join);
        let flow = view.visit_keys(lookups.shards.as_ref(), all, &self.table.primary_key, |key| {
            let has_room = memory.grow(&self.memory, LISTED_KEY_BYTES + key.packed_bytes()).is_ok();
            keys.push(key);
            Ok(if has_room && keys.len() as u64 <= count_max { Flow::Continue } else { Flow::Stop })
        })?;
        if flow == Flow::Stop {
            return Ok(None);
        }

        if self.is_remote() {
            let encoded = keys.iter().filter_map(|key| encode_long_primary(key).ok());
            lookups.remote_keys.lock().insert(self.table.id, encoded.collect());
        }
        lookups.listed.lock().push(memory);
        Ok(Some(keys))
    }

    /// Reads the visible keys of a snapshot for a changefeed.
    pub(crate) fn load_followed(&self, snapshot: &ReadSnapshot) -> Result<()> {
        let (Some(view), Some(keys)) = (&self.view, self.followed()) else { return Ok(()) };
        let mut read = ReadOp { snapshot: Some(snapshot.clone()), ..ReadOp::all(self.table.id) };
        if let Some(only) = &keys.only {
            read.source = Source::PrimaryKeys(only.clone());
        }

        let view = view.looking_up(&keys.shards, Some(snapshot));
        view.visit_keys(keys.shards.as_ref(), read, &self.table.primary_key, |key| {
            keys.load(&key).map_err(ProgramError::from)?;
            Ok(Flow::Continue)
        })?;
        keys.finish_loading();
        Ok(())
    }
}

impl RowView {
    /// The references of its clauses.
    pub(crate) fn references(&self) -> impl Iterator<Item = &Reference> {
        self.clauses().iter().filter_map(|clause| clause.reference.as_deref())
    }

    #[inline]
    pub(crate) fn has_references(&self) -> bool {
        self.references().next().is_some()
    }

    /// The view for one operation, which finds referenced rows in a snapshot, or else in the newest state.
    #[inline]
    pub(crate) fn looking_up<'a>(
        self: &'a Arc<Self>,
        shards: &Arc<dyn Shards>,
        snapshot: Option<&ReadSnapshot>,
    ) -> Cow<'a, Arc<Self>> {
        if !self.has_references() {
            return Cow::Borrowed(self);
        }
        Cow::Owned(self.with_lookups(&Arc::new(Lookups {
            shards: Arc::clone(shards),
            snapshot: snapshot.cloned(),
            decisions: Mutex::default(),
            remote_keys: Mutex::default(),
            listed: Mutex::default(),
            failure: OnceLock::new(),
        })))
    }

    fn with_lookups(&self, lookups: &Arc<Lookups>) -> Arc<Self> {
        let mut view = self.clone();
        for reference in view.clauses.iter_mut().filter_map(|clause| clause.reference.as_mut()) {
            reference.view = reference.view.as_ref().map(|target| target.with_lookups(lookups));
            reference.method = Method::LookUp(Arc::clone(lookups));
        }
        Arc::new(view)
    }

    /// Fails if a row was hidden only because a lookup has failed.
    pub(crate) fn check_lookups(&self) -> Result<()> {
        match self.references().next().map(|reference| &reference.method) {
            Some(Method::LookUp(lookups)) => {
                lookups.failure.get().map_or(Ok(()), |error| Err(ProgramError::from(error.clone()).into()))
            }
            _ => Ok(()),
        }
    }

    /// The view for one changefeed, whose rights then have to be watched. `values_of` returns the values that a field
    /// can have in the rows of the feed, if they are known.
    pub(crate) fn following(
        &self,
        shards: &Arc<dyn Shards>,
        values_of: &dyn Fn(&RuleField) -> Option<Vec<Datum>>,
    ) -> Arc<Self> {
        let mut view = self.clone();
        view.report = None;

        for clause in &mut view.clauses {
            let Some(reference) = &mut clause.reference else { continue };
            let values = clause.clause.stored.field().and_then(values_of);
            let only =
                values.map(|values| values.into_iter().filter(|value| reference.is_key(value)).collect());

            let keys = FollowedKeys::new(Arc::clone(shards), Arc::clone(&reference.memory), only);
            reference.method = Method::Follow(Arc::new(keys));
            reference.view = reference.view.as_ref().map(|target| target.following(shards, &|_| None));
        }
        Arc::new(view)
    }
}
