//! Sends the operations of this server's queries to the groups.

mod backup;
pub(crate) mod decisions;
pub(crate) mod following;
mod merge;
mod plan;
pub(crate) mod view;

use std::any::Any;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{IndexId, LogPositions, TableId};
use photondb_storage::Snapshot;
use photondb_table::{
    IndexProgress, PartSummary, PartitionView, PartitionedTable, Partitions, Subscriber, TableError,
    TableSizes, ViewKind, WritePause,
};

use crate::Result;
use crate::calls::{Call, Target};
use crate::environment::Lane;
use crate::groups::Groups;
use crate::message::{Frame, Request};
use crate::router::following::Following;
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
}

impl Partitions for Router {
    fn view(&self, root: Arc<dyn Snapshot>, kind: ViewKind) -> Arc<dyn PartitionView> {
        Arc::new(View::new(&self.groups, kind, root.as_ref()).in_root_term(self.root_term))
    }

    fn write(&self, table: &PartitionedTable, parts: Vec<(u64, Bytes)>) -> Vec<Result<PartSummary>> {
        let calls: Vec<_> = parts
            .into_iter()
            .map(|(group, op)| {
                Call::new(group, Target::Leader, &Request::Write((table.into(), op)))
                    .in_root_term(self.root_term)
            })
            .collect();
        self.groups.call_all(&calls).into_iter().map(|result| Ok(result?.1)).collect()
    }

    fn subscribe(
        &self,
        table: &PartitionedTable,
        subscriber: Arc<dyn Subscriber>,
    ) -> Result<(Arc<dyn PartitionView>, Box<dyn Any + Send + Sync>)> {
        self.groups.call_each::<()>(table.layout, &Request::Watch(table.into()))?;
        let view = View::newest(&self.groups);
        let positions = view.pin(table)?;
        // Later snapshots of this server must not be older than these positions.
        if !self.groups.env.catch_up() {
            return Err(TableError::unavailable("Cannot subscribe: the cluster has no leader. Try again."));
        }
        Ok((Arc::new(view), Box::new(Following::start(&self.groups, table, &positions, subscriber))))
    }

    fn wait_for_delivery(&self, table: TableId, positions: &LogPositions) -> Result<()> {
        let followings: Vec<_> = self
            .groups
            .followings
            .lock()
            .values()
            .filter(|(followed, _)| *followed == table)
            .filter_map(|(_, following)| following.upgrade())
            .collect();
        followings.iter().try_for_each(|following| following.wait_for(positions))
    }

    fn fence(&self, table: &PartitionedTable) -> Result<WritePause> {
        let pending = decisions::Pending::begin(&self.groups);
        let request = Request::Fence((table.into(), pending.id));
        let groups = Arc::clone(&self.groups);
        let layout = table.layout;
        let pause = WritePause::new(move || {
            drop(pending);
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
