//! A changefeed on each server. It needs the old versions of documents that other servers store.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_datum::{Datum, packed};
use photondb_storage::Durability;
use photondb_table::{
    Change, CloseReason, LocalShards, Shards, Subscriber, Subscription, TableError, TableLayout, TableLayouts,
};

use super::{DOCUMENTS, Outcome, TABLE, World};

/// A key with its stored documents before and after a change.
pub(super) type Changed = (Bytes, Option<Bytes>, Option<Bytes>);

/// The layout of the only table.
pub(super) struct Layout;

impl TableLayouts for Layout {
    fn layout(&self, id: TableId) -> Option<TableLayout> {
        Some(TableLayout {
            id,
            primary_key: "id".into(),
            is_tiered: false,
            change_log: None,
            is_replica: false,
            partitions: None,
            long_keys: false,
            declarations: None,
            tree: DOCUMENTS,
            durability: Durability::Hard,
            indexes: Vec::new(),
            write_hook: None,
            expiry: None,
        })
    }
}

#[derive(Default)]
struct Received {
    changes: Mutex<Vec<Changed>>,
    has_failed: AtomicBool,
}

impl Subscriber for Received {
    fn change(&self, change: &Arc<Change>) {
        let stored = |document: &Option<Datum>| document.as_ref().map(packed::encode);
        self.changes.lock().push((change.key.clone(), stored(&change.old), stored(&change.new)));
    }

    fn closed(&self, _why: CloseReason) {
        self.has_failed.store(true, Ordering::Relaxed);
    }
}

pub(super) struct Feed {
    received: Arc<Received>,
    /// The index up to which its changes were checked.
    checked: u64,
    _subscription: Subscription,
}

impl Feed {
    /// Subscribes to the tables of a server that is at an index.
    pub(super) fn open(tables: &LocalShards, index: u64) -> Result<Self, TableError> {
        let received = Arc::<Received>::default();
        let mut subscription = tables.subscribe(TABLE, Arc::clone(&received) as _)?;
        // Otherwise, the replicas would keep all old versions for it.
        drop(subscription.take_snapshot());
        Ok(Self { received, checked: index, _subscription: subscription })
    }
}

impl World {
    /// Checks that each feed has received exactly the changes that its server has applied. It may only end with an error
    /// instead if a read could fail, too.
    pub(super) fn check_feeds(&mut self) -> Outcome {
        for (id, server) in &mut self.servers {
            let (first, index) = (server.feed.checked + 1, server.index()?);
            let expected = self.changes.range(first..index + 1).map(|(_, change)| change.clone());
            let expected: Vec<Changed> = expected.collect();
            let received = std::mem::take(&mut *server.feed.received.changes.lock());
            let has_failed = server.feed.received.has_failed.load(Ordering::Relaxed);
            let may_fail = self.has_failures || first <= server.stale_before;
            if !(if has_failed { may_fail && expected.starts_with(&received) } else { received == expected })
            {
                let found = format!("from index {first}, the feed of server {id} has received {received:?}");
                return Err(format!("{found} instead of {expected:?}; it has failed: {has_failed}").into());
            }
            self.summary.changes += received.len() as u64;
            server.feed.checked = index;
            if has_failed {
                self.summary.failed_feeds += 1;
                server.feed = Feed::open(&server.tables, index)?;
            }
        }
        Ok(())
    }
}
