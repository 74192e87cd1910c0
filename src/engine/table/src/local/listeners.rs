//! The subscribers of a table, and the order in which they receive changes.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use photondb_base::{BrokenInvariant, IndexId, LogPosition, invariant};
use photondb_datum::Datum;
use photondb_storage::{Batch, Engine, StorageError};

use super::contention::wait_for;
use super::effect::Effect;
use super::in_flight::InFlight;
use super::snapshots::{LOG, to_read_snapshot};
use super::table::{OpenIndex, TableState};
use crate::change::{Change, ChangeSource, CloseReason, FlushedFile, IndexValues, Subscriber, Subscription};
use crate::error::TableError;
use crate::limits::SUBSCRIBERS_MAX;
use crate::partitions::GroupSubscription;
use crate::read::ReadSnapshot;

/// The subscribers of a table.
///
/// Without subscribers, commits share the lock and run in parallel. With subscribers, a commit
/// holds the lock exclusively until its changes are delivered, so all subscribers receive them in
/// log order. A new subscriber takes the lock, too, so that no change is lost between its snapshot
/// and the first change that it receives.
pub(crate) struct Listeners {
    list: RwLock<Vec<Listener>>,
}

/// Holds back new subscribers until it is dropped.
pub(crate) struct NoListeners<'a> {
    _list: RwLockReadGuard<'a, Vec<Listener>>,
}

/// The subscribers of a table during a commit.
pub(crate) enum LockedListeners<'a> {
    None { _list: NoListeners<'a> },
    Some(ListenerList<'a>),
}

pub(crate) struct ListenerList<'a>(RwLockWriteGuard<'a, Vec<Listener>>);

impl LockedListeners<'_> {
    pub(crate) fn has_any(&self) -> bool {
        matches!(self, Self::Some(ListenerList(list)) if !list.is_empty())
    }

    /// Sends the changes of a batch that was appended under this lock.
    #[inline]
    pub(crate) fn deliver(
        &self,
        engine: &dyn Engine,
        state: &TableState,
        position: LogPosition,
        effects: Vec<Effect>,
    ) {
        if let Self::Some(ListenerList(list)) = self {
            deliver(list, engine, state, position, effects);
        }
    }
}

struct Listener {
    subscriber: Arc<dyn Subscriber>,
    options: Arc<ListenerOptions>,
    /// The position of the last change that it has received.
    position: AtomicU64,
}

/// What a subscriber can change.
#[derive(Default)]
pub(super) struct ListenerOptions {
    ended: AtomicBool,
    /// The indexes whose values it receives.
    pub(super) indexes: RwLock<Vec<IndexId>>,
    /// Whether its changes come from the groups of a partitioned table. The local trees then only change while the table is
    /// copied there.
    is_remote: AtomicBool,
    groups: Mutex<Option<Arc<dyn GroupSubscription>>>,
}

impl ListenerOptions {
    pub(super) fn groups(&self) -> Option<Arc<dyn GroupSubscription>> {
        self.groups.lock().clone()
    }

    /// Keeps a subscription to groups for as long as the subscriber listens.
    pub(super) fn set_groups(&self, groups: Arc<dyn GroupSubscription>) {
        self.is_remote.store(true, Ordering::Release);
        *self.groups.lock() = Some(groups);
    }
}

/// The connection of a subscription to its table.
pub(super) struct Source {
    listeners: Weak<Listeners>,
    options: Arc<ListenerOptions>,
}

impl Listeners {
    pub(crate) fn new() -> Self {
        Self { list: RwLock::new(Vec::new()) }
    }

    pub(crate) fn len(&self) -> Result<usize, StorageError> {
        Ok(self.read()?.iter().filter(|listener| !listener.has_ended()).count())
    }

    #[inline]
    fn read(&self) -> Result<RwLockReadGuard<'_, Vec<Listener>>, StorageError> {
        match self.list.try_read() {
            Some(list) => Ok(list),
            None => wait_for(|time| self.list.try_read_for(time), || self.list.read()),
        }
    }

    /// Holds back new subscribers, if there are none and that is possible without waiting.
    pub(crate) fn try_keep_empty(&self) -> Option<NoListeners<'_>> {
        self.list.try_read().filter(|list| list.is_empty()).map(|list| NoListeners { _list: list })
    }

    /// Takes the lock that a commit holds from its append until its changes are delivered.
    #[inline]
    pub(crate) fn lock(&self) -> Result<LockedListeners<'_>, StorageError> {
        let shared = self.read()?;
        if shared.is_empty() {
            return Ok(LockedListeners::None { _list: NoListeners { _list: shared } });
        }
        drop(shared);

        let mut list = match self.list.try_write() {
            Some(list) => list,
            None => wait_for(|time| self.list.try_write_for(time), || self.list.write())?,
        };
        list.retain(|listener| !listener.has_ended());
        Ok(LockedListeners::Some(ListenerList(list)))
    }

    /// Appends a batch to the log and sends its changes to the subscribers.
    pub(crate) fn append(
        &self,
        engine: &dyn Engine,
        state: &TableState,
        batch: Batch,
        effects: Vec<Effect>,
    ) -> Result<LogPosition, StorageError> {
        let locked = self.lock()?;
        let position = engine.append(batch)?;
        locked.deliver(engine, state, position, effects);
        Ok(position)
    }

    /// Sends changes that another server has written and this one has applied.
    pub(crate) fn send(
        &self,
        engine: &dyn Engine,
        state: &TableState,
        position: LogPosition,
        effects: Vec<Effect>,
    ) {
        let mut list = self.list.write();
        list.retain(|listener| !listener.has_ended());
        deliver(&list, engine, state, position, effects);
    }

    /// Announces a file after the changes that are being delivered.
    pub(crate) fn announce(&self, file: &FlushedFile) {
        for listener in self.list.write().iter().filter(|listener| !listener.has_ended()) {
            listener.subscriber.flushed(file);
        }
    }

    /// Adds a subscriber. It receives all changes after the snapshot in the returned subscription.
    pub(crate) fn subscribe(
        self: &Arc<Self>,
        engine: &dyn Engine,
        in_flight: &InFlight,
        subscriber: Arc<dyn Subscriber>,
    ) -> Result<Subscription, TableError> {
        let (snapshot, source) = self.add(engine, in_flight, subscriber, Arc::default())?;
        Ok(Subscription::new(snapshot, source))
    }

    /// The parts of such a subscription.
    pub(super) fn add(
        self: &Arc<Self>,
        engine: &dyn Engine,
        in_flight: &InFlight,
        subscriber: Arc<dyn Subscriber>,
        options: Arc<ListenerOptions>,
    ) -> Result<(ReadSnapshot, Source), TableError> {
        let mut list = self.list.write();
        list.retain(|listener| !listener.has_ended());
        if list.len() >= SUBSCRIBERS_MAX {
            return Err(TableError::Limit { what: "subscribers of one table", max: SUBSCRIBERS_MAX });
        }
        // Their changes are not sent to anyone, so the snapshot must contain them.
        in_flight.wait_for_all();
        let snapshot = to_read_snapshot(engine.snapshot());
        list.push(Listener { subscriber, options: options.clone(), position: AtomicU64::new(0) });
        drop(list);
        Ok((snapshot, Source { listeners: Arc::downgrade(self), options }))
    }

    /// Calls `each` for all subscribers, and then `finish`. No subscriber is added meanwhile.
    pub(super) fn visit(
        &self,
        mut each: impl FnMut(&Arc<dyn Subscriber>, &Arc<ListenerOptions>),
        finish: impl FnOnce(),
    ) {
        let list = self.list.write();
        for listener in list.iter().filter(|listener| !listener.has_ended()) {
            each(&listener.subscriber, &listener.options);
        }
        finish();
    }

    /// Waits until the commit that is under way has delivered its changes.
    pub(crate) fn wait_for_delivery(&self) -> Result<(), StorageError> {
        self.read().map(drop)
    }

    /// Reports to all subscribers that no changes will follow.
    pub(crate) fn close(&self, why: CloseReason) {
        let list = std::mem::take(&mut *self.list.write());
        for listener in list.iter().filter(|listener| !listener.has_ended()) {
            listener.subscriber.closed(why);
            let groups = listener.options.groups.lock().take();
            drop(groups);
        }
    }
}

impl Listener {
    fn advance_to(&self, position: LogPosition) -> Result<(), BrokenInvariant> {
        let last = self.position.swap(position.0, Ordering::Relaxed);
        invariant!(position.0 >= last, "subscribers receive position {position} before {last}");
        Ok(())
    }

    fn has_ended(&self) -> bool {
        self.options.ended.load(Ordering::Acquire)
    }
}

impl ChangeSource for Source {
    fn include_index(&self, index: IndexId) {
        let mut indexes = self.options.indexes.write();
        if !indexes.contains(&index) {
            indexes.push(index);
        }
    }

    fn end(&self) {
        self.options.ended.store(true, Ordering::Release);
        // Dropped without the lock, because it may own the last reference to the subscriber.
        let groups = self.options.groups.lock().take();
        drop(groups);

        // If the lock is held because changes are being delivered, the next commit removes the
        // subscriber.
        if let Some(listeners) = self.listeners.upgrade()
            && let Some(mut list) = listeners.list.try_write()
        {
            list.retain(|listener| !listener.has_ended());
        }
    }
}

fn deliver(
    list: &[Listener],
    engine: &dyn Engine,
    state: &TableState,
    position: LogPosition,
    effects: Vec<Effect>,
) {
    // The oldest subscriber has received all that the others have.
    if let Some(Err(broken)) = list.first().map(|oldest| oldest.advance_to(position)) {
        // The batch is applied, so its writer must not be told that it has failed.
        return engine.stop_for(broken);
    }

    // Read after the change was applied: if an index was requested before the snapshot of a reader, its
    // values are in every change after that snapshot.
    let indexes = requested_indexes(list, state);
    let table = state.layout.id;
    for Effect { key, old, new, .. } in effects {
        let values = |index: &Arc<OpenIndex>| index_values(index, old.as_ref(), new.as_ref());
        let index_values = indexes.iter().filter_map(values).collect();
        let change = Arc::new(Change { table, log: LOG, position, key, old, new, index_values });
        for listener in list.iter().filter(|listener| !listener.options.is_remote.load(Ordering::Acquire)) {
            listener.subscriber.change(&change);
        }
    }
}

/// The indexes that at least one subscriber has requested.
fn requested_indexes(list: &[Listener], state: &TableState) -> Vec<Arc<OpenIndex>> {
    let is_requested = |index: &Arc<OpenIndex>| {
        list.iter().any(|listener| listener.options.indexes.read().contains(&index.id))
    };
    state.indexes.iter().filter(|index| is_requested(index)).cloned().collect()
}

/// The values of an index for a document before and after a change. `None` if it cannot be used.
pub(super) fn index_values(
    index: &OpenIndex,
    old: Option<&Datum>,
    new: Option<&Datum>,
) -> Option<IndexValues> {
    let values =
        |document: Option<&Datum>| document.map_or(Ok(Vec::new()), |document| index.values(document));
    Some(IndexValues { index: index.id, old: values(old).ok()?, new: values(new).ok()? })
}

#[cfg(test)]
mod tests {
    use photondb_base::inline_budget::{InlineBudget, OverBudget, run_inline};

    use super::*;

    #[test]
    fn inline_work_does_not_wait_for_a_long_delivery() {
        let listeners = Listeners::new();
        let commit = || run_inline(InlineBudget { rows_max: 1, bytes_max: 1 }, || listeners.lock().is_ok());

        let delivery = listeners.list.write();
        assert_eq!(commit(), Err(OverBudget));
        drop(delivery);
        assert_eq!(commit(), Ok(true));
    }
}
