//! The states and streams that this server keeps for the queries of others.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::GroupId;
use photondb_catalog::ServerId;
use photondb_protocol::{Answer, Declined, Pin};
use photondb_table::{Budget, TableError};

use crate::Result;
use crate::message::Page;
use crate::peers::Peers;
use crate::ranked::RankedStream;

/// What a server has used is released when it has been silent for so long.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// The server that uses something, its id there, and the group.
pub(super) type Key = (ServerId, u64, GroupId);

#[derive(Clone)]
pub(super) enum Item {
    /// A view that is reserving tables, and has no pin yet. A reservation ends with the item of its view.
    Reserving,
    Pin(Arc<Pin>),
    Stream(Arc<Mutex<RankedStream>>),
}

/// The pins and streams of all groups of this server, each with the time of its creation.
#[derive(Default)]
pub(crate) struct Kept(Mutex<BTreeMap<Key, (Instant, Item)>>);

impl Kept {
    pub(super) fn insert(&self, key: Key, item: Item) {
        self.0.lock().insert(key, (Instant::now(), item));
    }

    /// Keeps an item unless the view has a pin, which is returned instead. The slower of two sendings of a request must not replace a
    /// state that has been read.
    pub(super) fn insert_unless_pinned(&self, key: Key, item: Item) -> Option<Arc<Pin>> {
        let mut items = self.0.lock();
        if let Some((_, Item::Pin(first))) = items.get(&key) {
            return Some(Arc::clone(first));
        }
        items.insert(key, (Instant::now(), item));
        None
    }

    pub(super) fn contains(&self, key: Key) -> bool {
        self.0.lock().contains_key(&key)
    }

    pub(super) fn has_any_of(&self, group: GroupId) -> bool {
        self.0.lock().keys().any(|(_, _, own)| *own == group)
    }

    pub(super) fn pin(&self, key: Key) -> Result<Arc<Pin>> {
        match self.0.lock().get(&key) {
            Some((_, Item::Pin(pin))) => Ok(Arc::clone(pin)),
            _ => Err(TableError::Conflict),
        }
    }

    pub(super) fn next_page(&self, key: Key, budget: Budget) -> Answer<Page> {
        let Some((_, Item::Stream(stream))) = self.0.lock().get(&key).cloned() else {
            return Err(Declined::Retry);
        };
        Ok(stream.lock().next_page(budget)?)
    }

    pub(crate) fn retain(&self, is_kept: impl Fn(ServerId, u64, GroupId) -> bool) {
        self.0.lock().retain(|(server, id, group), _| is_kept(*server, *id, *group));
    }

    pub(crate) fn release(&self, server: ServerId, id: u64) {
        self.0
            .lock()
            .extract_if((server, id, GroupId(0))..=(server, id, GroupId(u64::MAX)), |_, _| true)
            .for_each(drop);
    }

    pub(crate) fn expire(&self, peers: &Peers) {
        let gossip = peers.gossip.read();
        self.0
            .lock()
            .retain(|(server, ..), (since, _)| gossip.silence(*server).min(since.elapsed()) < SILENCE_MAX);
    }
}
