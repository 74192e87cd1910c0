//! Subscriptions to partitioned tables, and the snapshots that go with them.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use photondb_base::platform::Instant;
use photondb_base::{GroupId, IndexId, LogPositions, TableId, inline_budget};
use photondb_storage::StorageError;

use super::{NOT_LOCAL, REROUTE_PAUSE, REROUTE_TIMEOUT, Result};
use crate::local::LocalShards;
use crate::local::listeners::{ListenerOptions, index_values};
use crate::local::snapshots::{LOG, LocalSnapshot};
use crate::local::table::OpenTable;
use crate::{
    Arrival, Change, CloseReason, PartitionLayout, PartitionedTable, ReadSnapshot, RootSnapshots, Subscriber,
    Subscription, TableError,
};

/// Adds index values to the changes of the groups.
struct Relay {
    table: Weak<OpenTable>,
    options: Weak<ListenerOptions>,
    subscriber: Arc<dyn Subscriber>,
}

impl Relay {
    fn new(
        table: &Arc<OpenTable>,
        options: &Arc<ListenerOptions>,
        subscriber: &Arc<dyn Subscriber>,
    ) -> Arc<Self> {
        Arc::new(Self {
            table: Arc::downgrade(table),
            options: Arc::downgrade(options),
            subscriber: Arc::clone(subscriber),
        })
    }
}

impl Subscriber for Relay {
    fn change(&self, change: &Arc<Change>) {
        let Some((table, options)) = self.table.upgrade().zip(self.options.upgrade()) else { return };

        // Held until the delivery, which must precede the feed that asks for a further index.
        let indexes = options.indexes.read();
        let state = table.state();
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

/// A table as if it had only one of its groups. That serves to follow or pin the group, but not to find keys.
fn narrowed(table: &PartitionedTable, group: GroupId) -> Result<PartitionedTable> {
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
        let options = Arc::<ListenerOptions>::default();
        let (view, groups) =
            self.partitions()?.subscribe(followed, Relay::new(table, &options, &subscriber))?;
        options.set_groups(groups);

        // The local table reports when it is dropped or moved.
        let (_, source) = table.listeners.add(self.engine(), &table.gate.in_flight, subscriber, options)?;
        let positions = view.pin(followed);
        let state = LocalSnapshot { view: view.into(), ..LocalSnapshot::new(self.context.snapshot()) };
        let snapshot = ReadSnapshot::new(positions.as_ref().cloned().unwrap_or_default(), Arc::new(state));

        // Dropping it after an error removes the subscriber.
        let subscription = Subscription::new(snapshot, source);
        positions?;
        table.check_open()?;
        if table.partitioned().is_none_or(|now| now.layout.first != partitioned.layout.first) {
            return Err(TableError::Moved);
        }
        Ok(subscription)
    }

    /// Must follow each change of a table's layout. Subscriptions follow a move to other groups, and end after any other.
    pub(in crate::local) fn note_move(&self, table: &Arc<OpenTable>, former: Option<PartitionLayout>) {
        let current = table.state().partitioned();
        let source = former.map_or(Arrival::FROM_ROOT, |layout| layout.first);
        if source == current.as_ref().map_or(Arrival::FROM_ROOT, |now| now.layout.first) {
            return;
        }

        // With another source, this server has missed a move, and so have its subscribers.
        let is_next = |now: &&PartitionedTable| now.layout.arrival.is_some_and(|it| it.source == source);
        let Some((moved, partitions)) = current.as_ref().filter(is_next).zip(self.context.partitions.get())
        else {
            let since = if current.is_some() { NOT_LOCAL } else { self.engine().applied().0 };
            table.local_since.store(since, Ordering::Release);
            return table.listeners.close(CloseReason::TableDropped);
        };

        let follow = |subscriber: &Arc<dyn Subscriber>, options: &Arc<ListenerOptions>| match options.groups()
        {
            Some(groups) => groups.follow_move(moved),
            None => {
                let relay = Relay::new(table, options, subscriber);
                options.set_groups(partitions.subscribe_from_arrival(moved, relay));
            }
        };
        // In this order, whoever finds the table partitioned also finds the subscriptions to wait for.
        table.listeners.visit(follow, || table.local_since.store(NOT_LOCAL, Ordering::Release));
    }

    /// A snapshot that also has the positions of the groups of some tables.
    pub(crate) fn pinned(&self, tables: &[TableId], snapshots: RootSnapshots<'_>) -> Result<ReadSnapshot> {
        let mut failed_at = None;
        loop {
            let partitioned = self.partitioned_among(tables)?;
            let pinned = if partitioned.is_empty() {
                snapshots().map(ReadSnapshot::from)
            } else {
                self.with_positions(&partitioned, snapshots)
            };
            if self.context.partitions.get().is_none() {
                return pinned;
            }

            // A table that has left the root meanwhile would lack its positions.
            let has_moved = matches!(pinned, Err(TableError::Moved))
                || self.partitioned_among(tables)?.len() != partitioned.len();
            if !has_moved {
                return pinned;
            }
            if failed_at.get_or_insert_with(Instant::now).elapsed() > REROUTE_TIMEOUT {
                return Err(TableError::Moved);
            }
            inline_budget::before_waiting().map_err(StorageError::from)?;
            std::thread::sleep(REROUTE_PAUSE);
        }
    }

    fn partitioned_among(&self, tables: &[TableId]) -> Result<Vec<PartitionedTable>> {
        let mut partitioned = Vec::new();
        for table in tables {
            partitioned.extend(self.table(*table)?.partitioned());
        }
        Ok(partitioned)
    }

    /// The same for one group of a table.
    pub(crate) fn pinned_in(&self, table: TableId, group: GroupId) -> Result<ReadSnapshot> {
        let whole = self.table(table)?.partitioned().ok_or(TableError::Moved)?;
        self.with_positions(&[narrowed(&whole, group)?], &|| Ok(self.context.snapshot()))
    }

    fn with_positions(
        &self,
        tables: &[PartitionedTable],
        snapshots: RootSnapshots<'_>,
    ) -> Result<ReadSnapshot> {
        // The snapshot includes the changes from before a move, which are in other logs.
        let mut positions = LogPositions::default();
        for table in tables {
            positions = positions.max(&self.partitions()?.wait_for_arrival(table)?);
        }

        let view = self.partitions()?.logged(tables, snapshots)?;
        positions.raise(LOG, view.root().position());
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
            inline_budget::before_waiting().map_err(StorageError::from)?;
            tables
                .iter()
                .try_for_each(|table| self.partitions()?.wait_for_delivery(*table, snapshot.positions()))?;
        }
        Ok(snapshot)
    }
}
