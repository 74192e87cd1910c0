//! Subscriptions to partitioned tables, and the snapshots that go with them.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::RwLock;
use photondb_base::{IndexId, LogPositions, TableId};

use super::Result;
use crate::local::LocalShards;
use crate::local::listeners::index_values;
use crate::local::snapshots::{LOG, LocalSnapshot};
use crate::local::table::OpenTable;
use crate::{
    Change, ChangeSource, CloseReason, PartitionLayout, PartitionedTable, ReadSnapshot, RootSnapshots,
    Subscriber, Subscription, TableError,
};

/// Adds index values to the changes of the groups.
struct Relay {
    table: Arc<OpenTable>,
    indexes: RwLock<BTreeSet<IndexId>>,
    subscriber: Arc<dyn Subscriber>,
}

impl Subscriber for Relay {
    fn change(&self, change: &Arc<Change>) {
        // The local trees only change while the table is copied there.
        if change.log == LOG {
            return;
        }
        // Held until the delivery, which must precede the feed that asks for a further index.
        let indexes = self.indexes.read();
        let state = self.table.state();
        let values =
            |id: &IndexId| index_values(state.index(*id).ok()?, change.old.as_ref(), change.new.as_ref());
        self.subscriber.change(&Arc::new(Change {
            index_values: indexes.iter().filter_map(values).collect(),
            ..Change::clone(change)
        }));
    }

    fn closed(&self, why: CloseReason) {
        self.subscriber.closed(why);
    }
}

struct Source {
    relay: Arc<Relay>,
    /// Reports that the table was dropped or moved.
    _local: Subscription,
    _groups: Box<dyn Any + Send + Sync>,
}

impl ChangeSource for Source {
    fn include_index(&self, index: IndexId) {
        self.relay.indexes.write().insert(index);
    }

    /// Both subscriptions end when they are dropped.
    fn end(&self) {}
}

/// A table as if it had only one of its groups. That serves to follow or pin the group, but not to find keys.
fn narrowed(table: &PartitionedTable, group: u64) -> Result<PartitionedTable> {
    if !table.layout.groups().contains(&group) {
        return Err(TableError::Moved);
    }
    Ok(PartitionedTable {
        layout: PartitionLayout { first: group, count: 1, ..table.layout },
        ..table.clone()
    })
}

impl LocalShards {
    pub(crate) fn subscribe_to_partitions(
        &self,
        table: &Arc<OpenTable>,
        partitioned: &PartitionedTable,
        subscriber: Arc<dyn Subscriber>,
    ) -> Result<Subscription> {
        let followed = match subscriber.partition() {
            Some(group) => &narrowed(partitioned, group)?,
            None => partitioned,
        };
        let relay = Arc::new(Relay { table: Arc::clone(table), indexes: RwLock::default(), subscriber });
        let (view, groups) = self.partitions()?.subscribe(followed, Arc::clone(&relay) as _)?;
        let mut local =
            table.listeners.subscribe(self.engine(), &table.gate.in_flight, Arc::clone(&relay) as _)?;
        local.take_snapshot();
        table.check_open()?;
        if table.partitioned().is_none_or(|now| now.layout.first != partitioned.layout.first) {
            return Err(TableError::Moved);
        }
        let positions = view.pin(followed)?;
        let state = LocalSnapshot { view: view.into(), ..LocalSnapshot::new(self.context.snapshot()) };
        Ok(Subscription::new(
            ReadSnapshot::new(positions, Arc::new(state)),
            Source { relay, _local: local, _groups: groups },
        ))
    }

    /// A snapshot that also has the positions of the groups of some tables.
    pub(crate) fn pinned(&self, tables: &[TableId], snapshots: RootSnapshots<'_>) -> Result<ReadSnapshot> {
        let mut partitioned = Vec::new();
        for table in tables {
            partitioned.extend(self.table(*table)?.partitioned());
        }
        if partitioned.is_empty() {
            Ok(snapshots()?.into())
        } else {
            self.with_positions(&partitioned, snapshots)
        }
    }

    /// The same for one group of a table.
    pub(crate) fn pinned_in(&self, table: TableId, group: u64) -> Result<ReadSnapshot> {
        let table = narrowed(&self.table(table)?.partitioned().ok_or(TableError::Moved)?, group)?;
        self.with_positions(&[table], &|| Ok(self.context.snapshot()))
    }

    fn with_positions(
        &self,
        tables: &[PartitionedTable],
        snapshots: RootSnapshots<'_>,
    ) -> Result<ReadSnapshot> {
        let view = self.partitions()?.logged(tables, snapshots)?;
        let mut positions = LogPositions::of(LOG, view.root().position());
        for table in tables {
            view.pin(table)?.iter().for_each(|(log, position)| positions.raise(log, position));
        }
        Ok(ReadSnapshot::new(positions, Arc::new(LocalSnapshot::of_view(view))))
    }

    /// Like [`LocalShards::pinned`], after the subscribers of the tables have received the changes in it.
    pub(crate) fn pinned_and_delivered(
        &self,
        tables: &[TableId],
        snapshots: RootSnapshots<'_>,
    ) -> Result<ReadSnapshot> {
        let snapshot = self.pinned(tables, snapshots)?;
        if LocalSnapshot::of(&snapshot)?.view.get().is_some() {
            tables
                .iter()
                .try_for_each(|table| self.partitions()?.wait_for_delivery(*table, snapshot.positions()))?;
        }
        Ok(snapshot)
    }
}
