//! Sends the operations of this server's queries to the groups.

mod backup;
pub(crate) mod cuts;
pub(crate) mod decisions;
pub(crate) mod following;
mod increment;
mod merge;
mod plan;
mod session;
pub(crate) mod view;

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{GroupId, IndexId, LogPositions, TableId};
use photondb_catalog::stored_partitions;
use photondb_protocol::moment::{self, Extent};
use photondb_protocol::placement::has_majority;
use photondb_router::LEADER_TIMEOUT;
use photondb_storage::Snapshot;
use photondb_table::{
    Forwarded, ForwardedWrite, GroupSubscription, IndexProgress, PartSummary, PartitionView,
    PartitionedTable, Partitions, RootSnapshots, Subscriber, TableError, TableSizes, ViewKind, WritePause,
};

use crate::Result;
use crate::blocking::run;
use crate::calls::{Call, Target};
use crate::directory::failure;
use crate::environment::Lane;
use crate::gossip::SILENCE_MAX;
use crate::message::{Frame, Request};
use crate::peers::Peers;
use crate::router::cuts::Cuts;
use crate::router::following::{Following, Followings};
use crate::router::session::ServerSession;
use crate::router::view::{View, ViewState};

/// The way from the tables of a server to their groups.
#[derive(Clone)]
pub struct Router {
    peers: Arc<Peers>,
    pub(crate) followings: Arc<Followings>,
    cuts: Arc<Cuts>,
    root_term: Option<u64>,
}

impl Router {
    pub(crate) fn new(peers: &Arc<Peers>) -> Self {
        let cuts = Arc::new(Cuts::new(peers));
        Self { peers: Arc::clone(peers), followings: Arc::default(), cuts, root_term: None }
    }

    pub(crate) fn in_root_term(&self, root_term: Option<u64>) -> Self {
        Self { root_term, ..self.clone() }
    }

    fn session(&self) -> ServerSession {
        ServerSession::origin(&self.peers, self.root_term)
    }

    fn write_call(&self, table: &PartitionedTable, group: GroupId, op: Bytes) -> Call {
        Call::new(group, Target::Leader, &Request::Write((table.into(), op))).in_root_term(self.root_term)
    }
}

impl Partitions for Router {
    fn view(&self, root: Arc<dyn Snapshot>, kind: ViewKind) -> Arc<dyn PartitionView> {
        Arc::new(View::from(ViewState::new(&self.session(), kind, root)))
    }

    fn moment(
        &self,
        tables: Option<&[TableId]>,
        kind: ViewKind,
        snapshots: RootSnapshots<'_>,
    ) -> Result<Option<Arc<dyn PartitionView>>> {
        let peers = &self.peers;
        let extent = || extent_of(peers, tables);
        if !peers.may_exist() || extent() == Extent::default() {
            return Ok(None);
        }
        photondb_base::inline_budget::before_waiting().map_err(photondb_storage::StorageError::from)?;

        let view = run(moment::take(&self.session(), kind, &extent, snapshots))?;
        Ok(Some(Arc::new(View::from(view))))
    }

    fn logged(
        &self,
        tables: &[PartitionedTable],
        snapshots: RootSnapshots<'_>,
    ) -> Result<Arc<dyn PartitionView>> {
        let all = || tables.iter().flat_map(|table| table.layout.groups()).collect();
        let pin = async |view: &mut ViewState| {
            for table in tables {
                view.pin_positions(&table.into()).await?;
            }
            Ok(())
        };
        let (view, ()) = run(moment::logged(&self.session(), &all, snapshots, pin))?;
        Ok(Arc::new(View::from(view)))
    }

    fn read_home(&self, root: &dyn Snapshot, table: TableId) -> Result<bool> {
        // The director loads the directory before it begins to copy.
        let directory = self.peers.directory();
        let stored = directory.state.as_ref().and_then(|state| state.table_by_id(table));
        let may_be_leaving = stored.is_some_and(|table| table.partitioning.sets().next().is_some());
        if may_be_leaving {
            stored_partitions(root, table).map_err(failure)?;
        }
        Ok(may_be_leaving)
    }

    fn write(&self, table: &PartitionedTable, parts: Vec<(GroupId, Bytes)>) -> Vec<Result<PartSummary>> {
        let calls: Vec<_> = parts.into_iter().map(|(group, op)| self.write_call(table, group, op)).collect();
        self.peers.call_all(&calls).into_iter().map(|result| Ok(result?.1)).collect()
    }

    fn forward(&self, table: &PartitionedTable, group: GroupId, op: Bytes) -> ForwardedWrite {
        let peers = Arc::clone(&self.peers);
        let call = self.write_call(table, group, op);
        Box::pin(async move {
            match peers.call_once(&call).await {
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
        self.peers.call_each::<()>(table.layout, &Request::Watch(table.into()))?;
        let view = View::newest(&self.peers);
        let positions = view.pin(table)?;
        // Later snapshots of this server must not be older than these positions.
        if !self.peers.env.catch_up() {
            return Err(TableError::unavailable("Cannot subscribe: the cluster has no leader. Try again."));
        }
        Ok((Arc::new(view), Following::start(&self.peers, &self.followings, table, &positions, subscriber)))
    }

    fn subscribe_from_arrival(
        &self,
        table: &PartitionedTable,
        subscriber: Arc<dyn Subscriber>,
    ) -> Arc<dyn GroupSubscription> {
        Following::from_arrival(&self.peers, &self.followings, table, subscriber)
    }

    fn wait_for_arrival(&self, table: &PartitionedTable) -> Result<LogPositions> {
        following::wait_for_arrival(&self.peers, &self.followings, table)
    }

    fn wait_for_delivery(&self, table: TableId, positions: &LogPositions) -> Result<()> {
        self.followings.of_table(table).iter().try_for_each(|following| following.wait_for(positions))
    }

    fn fence(&self, table: &PartitionedTable) -> Result<WritePause> {
        let running = decisions::Running::begin(&self.peers);
        let request = Request::Fence((table.into(), running.id));
        let peers = Arc::clone(&self.peers);
        let layout = table.layout;
        let pause = WritePause::new(move || {
            drop(running);
            for (leader, report) in layout.groups().filter_map(|group| peers.leader(group)) {
                peers.send(leader, Lane::Calls, Frame::Thaw(report.id));
            }
        });
        self.peers.call_each::<()>(layout, &request).map(|_| pause)
    }

    fn index_progress(&self, table: &PartitionedTable, index: IndexId) -> Result<IndexProgress> {
        index_progress(&self.peers, table, index)
    }

    fn sizes(&self, table: &PartitionedTable) -> TableSizes {
        self.peers.sizes(table)
    }
}

/// The progress of an index in all groups of a table together.
pub(crate) fn index_progress(
    peers: &Arc<Peers>,
    table: &PartitionedTable,
    index: IndexId,
) -> Result<IndexProgress> {
    let parts = peers.call_each::<IndexProgress>(table.layout, &Request::Progress((table.into(), index)))?;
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

/// The homes of some tables, or of all.
fn extent_of(peers: &Peers, tables: Option<&[TableId]>) -> Extent {
    let mut directory = peers.directory();
    if directory.version() < peers.env.catalog_version() {
        directory = peers.load_directory();
    }

    let is_wanted = |id| tables.is_none_or(|tables| tables.contains(&id));
    let homes = directory.groups.iter().filter(|(_, config)| {
        config.tables.iter().any(|(table, attempt)| *attempt == 0 && is_wanted(table.id))
    });
    let gossip = peers.gossip.read();
    let mut extent = Extent::default();
    for (&group, config) in homes {
        let may_elect = has_majority(&config.shard, |server| gossip.is_connected(server));
        let patience = if may_elect { LEADER_TIMEOUT } else { SILENCE_MAX };
        let side = if gossip.outage(group) < patience { &mut extent.included } else { &mut extent.left_out };
        side.insert(group);
    }
    extent
}
