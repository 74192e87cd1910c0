//! Sends the operations of this server's queries to the groups.

mod backup;
mod commit;
pub(crate) mod cuts;
pub(crate) mod decisions;
pub(crate) mod following;
mod increment;
mod merge;
mod moment;
mod plan;
pub(crate) mod view;

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{IndexId, LogPositions, TableId};
use photondb_catalog::stored_partitions;
use photondb_storage::Snapshot;
use photondb_table::{
    Forwarded, ForwardedWrite, GroupSubscription, IndexProgress, PartSummary, PartitionView,
    PartitionedTable, Partitions, RootSnapshots, Subscriber, TableError, TableSizes, ViewKind, WritePause,
};

use crate::Result;
use crate::calls::{Call, Target};
use crate::director::moves::failure;
use crate::environment::Lane;
use crate::groups::Groups;
use crate::message::{Frame, Request};
use crate::router::following::Following;
use crate::router::moment::Extent;
use crate::router::view::View;

/// The way from the tables of a server to their groups.
pub struct Router {
    groups: Arc<Groups>,
    root_term: Option<u64>,
}

impl Router {
    /// `root_term` is the term of the root in which its tables are the leader's. Its writes are refused after that.
    pub fn new(groups: &Arc<Groups>, root_term: Option<u64>) -> Self {
        Self { groups: Arc::clone(groups), root_term }
    }

    fn write_call(&self, table: &PartitionedTable, group: u64, op: Bytes) -> Call {
        Call::new(group, Target::Leader, &Request::Write((table.into(), op))).in_root_term(self.root_term)
    }
}

impl Partitions for Router {
    fn view(&self, root: Arc<dyn Snapshot>, kind: ViewKind) -> Arc<dyn PartitionView> {
        Arc::new(View::new(&self.groups, kind, root).in_root_term(self.root_term))
    }

    fn moment(
        &self,
        tables: Option<&[TableId]>,
        kind: ViewKind,
        snapshots: RootSnapshots<'_>,
    ) -> Result<Option<Arc<dyn PartitionView>>> {
        let groups = &self.groups;
        let extent = || Extent::of_tables(groups, tables);
        if !groups.may_exist() || extent() == Extent::default() {
            return Ok(None);
        }
        photondb_base::inline_budget::before_waiting().map_err(photondb_storage::StorageError::from)?;

        let view = if groups.has_parallel_commits() {
            moment::take(groups, kind, &extent, snapshots)?
        } else {
            // Without barriers, this comes closest. A group that fails here is pinned when it is read.
            let view = View::new(groups, kind, snapshots()?);
            drop(view.pin_groups(None, extent().included.into_iter()));
            view
        };
        Ok(Some(Arc::new(view.in_root_term(self.root_term))))
    }

    fn logged(
        &self,
        tables: &[PartitionedTable],
        snapshots: RootSnapshots<'_>,
    ) -> Result<Arc<dyn PartitionView>> {
        Ok(Arc::new(moment::logged(&self.groups, tables, snapshots)?))
    }

    fn read_home(&self, root: &dyn Snapshot, table: TableId) -> Result<bool> {
        // The director loads the directory before it begins to copy.
        let directory = self.groups.directory();
        let stored = directory.state.as_ref().and_then(|state| state.table_by_id(table));
        let may_be_leaving = stored.is_some_and(|table| table.partitioning.sets().next().is_some());
        if may_be_leaving {
            stored_partitions(root, table).map_err(failure)?;
        }
        Ok(may_be_leaving)
    }

    fn write(&self, table: &PartitionedTable, parts: Vec<(u64, Bytes)>) -> Vec<Result<PartSummary>> {
        let calls: Vec<_> = parts.into_iter().map(|(group, op)| self.write_call(table, group, op)).collect();
        self.groups.call_all(&calls).into_iter().map(|result| Ok(result?.1)).collect()
    }

    fn forward(&self, table: &PartitionedTable, group: u64, op: Bytes) -> ForwardedWrite {
        let groups = Arc::clone(&self.groups);
        let call = self.write_call(table, group, op);
        Box::pin(async move {
            match groups.call_once(&call).await {
                Ok(PartSummary { summary, interruption: None, .. }) => Forwarded::Answered(Box::new(summary)),
                Err(error) if !error.is_outcome_unknown() => Forwarded::NotWritten,
                Ok(_) | Err(_) => Forwarded::OutcomeUnknown,
            }
        })
    }

    fn subscribe(
        &self,
        table: &PartitionedTable,
        subscriber: Arc<dyn Subscriber>,
    ) -> Result<(Arc<dyn PartitionView>, Arc<dyn GroupSubscription>)> {
        self.groups.call_each::<()>(table.layout, &Request::Watch(table.into()))?;
        let view = View::newest(&self.groups);
        let positions = view.pin(table)?;
        // Later snapshots of this server must not be older than these positions.
        if !self.groups.env.catch_up() {
            return Err(TableError::unavailable("Cannot subscribe: the cluster has no leader. Try again."));
        }
        Ok((Arc::new(view), Following::start(&self.groups, table, &positions, subscriber)))
    }

    fn subscribe_from_arrival(
        &self,
        table: &PartitionedTable,
        subscriber: Arc<dyn Subscriber>,
    ) -> Arc<dyn GroupSubscription> {
        Following::from_arrival(&self.groups, table, subscriber)
    }

    fn wait_for_arrival(&self, table: &PartitionedTable) -> Result<LogPositions> {
        following::wait_for_arrival(&self.groups, table)
    }

    fn wait_for_delivery(&self, table: TableId, positions: &LogPositions) -> Result<()> {
        self.groups.followings_of(table).iter().try_for_each(|following| following.wait_for(positions))
    }

    fn fence(&self, table: &PartitionedTable) -> Result<WritePause> {
        let running = decisions::Running::begin(&self.groups);
        let request = Request::Fence((table.into(), running.id));
        let groups = Arc::clone(&self.groups);
        let layout = table.layout;
        let pause = WritePause::new(move || {
            drop(running);
            for (leader, report) in layout.groups().filter_map(|group| groups.leader(group)) {
                groups.send(leader, Lane::Calls, Frame::Thaw(report.id));
            }
        });
        self.groups.call_each::<()>(layout, &request).map(|_| pause)
    }

    fn index_progress(&self, table: &PartitionedTable, index: IndexId) -> Result<IndexProgress> {
        let parts = self
            .groups
            .call_each::<IndexProgress>(table.layout, &Request::Progress((table.into(), index)))?;
        let sum = parts.into_iter().reduce(|all, part| IndexProgress {
            ready: all.ready && part.ready,
            rows_processed: all.rows_processed + part.rows_processed,
            rows_total: all.rows_total + part.rows_total,
            outdated: all.outdated || part.outdated,
            error: all.error.or(part.error),
            error_with_values: all.error_with_values.or(part.error_with_values),
        });
        sum.ok_or(TableError::Moved)
    }

    fn sizes(&self, table: &PartitionedTable) -> TableSizes {
        let mut sum = TableSizes::default();
        for (_, report) in table.layout.groups().filter_map(|group| self.groups.leader(group)) {
            for (_, sizes) in report.figures.iter().filter(|(id, _)| *id == table.id) {
                sum.rows += sizes.rows;
                sum.document_bytes += sizes.document_bytes;
                sum.index_entries += sizes.index_entries;
            }
        }
        sum
    }
}
