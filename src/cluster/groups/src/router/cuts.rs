//! Cuts: a state of the root with the positions at which all groups have the same decisions. Each backup ends at one.
//!
//! The root's leader logs each cut after it has taken it. So whichever server continues a backup finds its start in the log.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{GroupId, LogPosition, SystemClock, TableId};
use photondb_catalog::{Table, gather_rows, stored_state, stored_version};
use photondb_protocol::log_merge::Home;
use photondb_protocol::records::maintenance;
use photondb_protocol::{Cut, decoded, encoded, moment};
use photondb_replica::Replica;
use photondb_storage::commit_time::commit_time_ms;
use photondb_storage::{CutResult, Engine, LogMark, Operation, Snapshot, TreeId};
use photondb_table::{ByteForm, ByteFormError, ByteReader, ByteWriter, TableError, byte_form_of_fields};

use super::session::ServerSession;
use super::view::{View, ViewState};
use crate::Result;
use crate::blocking::run;
use crate::calls::{Call, Target};
use crate::directory::{Directory, failure};
use crate::message::Request;
use crate::peers::Peers;

/// The tree of the root with the last cut.
pub(super) const CUTS: TreeId = TreeId(15);
const LAST: &[u8] = b"cut";
/// A group keeps at least so much of its row log, however many share a server.
const ROW_LOG_BYTES_MIN: u64 = 16 << 20;

/// A cut, as the root logs it.
#[derive(Clone, Default)]
pub(crate) struct StoredCut {
    /// The index of the root's state.
    pub(super) root_index: u64,
    /// When that was taken, in milliseconds since 1970.
    pub(super) time_ms: u64,
    /// The version of its catalog.
    pub(crate) catalog: u64,
    pub(super) groups: Vec<GroupPosition>,
    pub(super) homes: Vec<StoredHome>,
    /// For the cut of a full backup: the sealed changes after which that can take an increment.
    pub(super) prelude: Bytes,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct GroupPosition {
    pub(super) group: GroupId,
    pub(super) epoch: u64,
    pub(super) index: u64,
}

#[derive(Clone)]
pub(super) struct StoredHome {
    pub(super) table: TableId,
    tree: TreeId,
    /// That of the documents, and those of the indexes.
    pub(super) row_trees: Vec<TreeId>,
    first: GroupId,
    end: GroupId,
}

byte_form_of_fields! {
    StoredCut { root_index, time_ms, catalog, groups, homes, prelude }
    GroupPosition { group, epoch, index }
    StoredHome { table, tree, row_trees, first, end }
}

impl StoredHome {
    pub(super) fn of(table: &Table) -> Option<Self> {
        let home = table.partitioning.home.as_ref()?;
        Some(Self {
            table: table.id,
            tree: table.tree,
            row_trees: table.row_trees().collect(),
            first: home.first,
            end: GroupId(home.first.0 + home.shards.len() as u64),
        })
    }

    pub(super) fn home(&self) -> Home {
        Home { tree: self.tree, groups: (self.first.0..self.end.0).map(GroupId).collect() }
    }
}

impl StoredCut {
    /// The last one in a snapshot of the root.
    pub(crate) fn last_in(root: &dyn Snapshot) -> Result<Option<Self>> {
        root.get(CUTS, LAST)?.map(decoded).transpose()
    }

    /// The one that an operation logs, if it does.
    pub(super) fn logged_by(operation: &Operation) -> Result<Option<Self>> {
        match operation {
            Operation::Put { tree: CUTS, value, .. } => decoded(value.clone()).map(Some),
            _ => Ok(None),
        }
    }

    pub(super) fn position_of(&self, group: GroupId) -> Option<GroupPosition> {
        self.groups.iter().copied().find(|position| position.group == group)
    }
}

/// The last cut that this server has logged.
struct LastCut {
    /// Of the root's state, in this server's log.
    position: LogPosition,
    stored: StoredCut,
}

impl LastCut {
    /// Whether the root has logged nothing since, apart from the cut itself.
    fn has_all_of(&self, root: &dyn Snapshot) -> bool {
        Replica::index_of(root).is_ok_and(|index| index == self.stored.root_index + 1)
    }
}

/// Takes the cuts of one server.
pub(super) struct Cuts {
    pub(super) peers: Arc<Peers>,
    /// Locked while a cut is taken.
    last_cut: Mutex<Option<LastCut>>,
    /// The start of an increment whose logs do not fit together, and the reason.
    pub(super) broken_increment: Mutex<Option<(LogMark, String)>>,
}

impl Cuts {
    pub(super) fn new(peers: &Arc<Peers>) -> Self {
        Self { peers: Arc::clone(peers), last_cut: Mutex::default(), broken_increment: Mutex::default() }
    }

    /// Whether this server can take a cut.
    pub(super) fn makes_cuts(&self) -> bool {
        self.peers.root_leader().is_ok()
    }

    /// The position of a cut with all writes so far, for an increment.
    pub(super) fn cut(&self, engine: &dyn Engine) -> Result<CutResult<LogPosition>> {
        let mut last = self.last_cut.lock();
        let root = engine.snapshot();
        if !self.peers.may_exist() || self.directory_of(root.as_ref())?.groups.is_empty() {
            *last = None;
            self.forget_cut(root.as_ref())?;
            return Ok(Ok(root.position()));
        }
        // An error, and no reason for a full backup: the term may only be beginning.
        self.peers.root_leader()?;

        // An idle cluster would otherwise log one cut after the other.
        let (view, stored) = self.take_cut(engine)?;
        let is_same = |last: &&LastCut| {
            last.has_all_of(view.state.root().as_ref()) && last.stored.groups == stored.groups
        };
        if let Some(same) = last.as_ref().filter(is_same) {
            return Ok(Ok(same.position));
        }
        Ok(Ok(last.insert(self.log_cut(&view, stored)?).position))
    }

    /// A cut for a full backup, after which all groups keep their row logs.
    pub(super) fn cut_for_base(&self, engine: &dyn Engine) -> Result<View> {
        let mut last = self.last_cut.lock();
        keep_rows(&self.peers, engine, self.cut_groups(&self.peers.load_directory()))?;

        let (view, mut stored) = self.take_cut(engine)?;
        stored.prelude = gather_rows(view.state.root().as_ref()).map_err(failure)?.seal()?;
        *last = Some(self.log_cut(&view, stored)?);
        Ok(view)
    }

    /// Whether no server has reported a change since the cut at a position.
    pub(super) fn is_unchanged_since(&self, engine: &dyn Engine, position: LogPosition) -> bool {
        let Some(last) = self.last_cut.try_lock() else { return false };
        let is_at = |at: &GroupPosition| {
            self.peers.leader(at.group).is_some_and(|(_, report)| report.last.1 <= at.index)
        };
        last.as_ref().is_some_and(|last| {
            last.position == position
                && last.has_all_of(engine.snapshot().as_ref())
                && last.stored.groups.iter().all(is_at)
        })
    }

    fn directory_of(&self, root: &dyn Snapshot) -> Result<Arc<Directory>> {
        let newest = self.peers.load_directory();
        if stored_version(root).map_err(failure)? == newest.version() {
            return Ok(newest);
        }
        let state = stored_state(root).map_err(failure)?;
        Ok(Arc::new(state.map(|state| Directory::of(Arc::new(state))).unwrap_or_default()))
    }

    /// All homes. A group that only receives a move has no rows yet, so a cut does not wait for it.
    fn cut_groups(&self, directory: &Directory) -> Vec<GroupId> {
        let groups = directory.groups.iter().filter(|(group, config)| {
            config.tables.iter().any(|(_, attempt)| *attempt == 0) || self.peers.leader(**group).is_some()
        });
        groups.map(|(group, _)| *group).collect()
    }

    fn take_cut(&self, engine: &dyn Engine) -> Result<(View, StoredCut)> {
        let paused = || self.cut_groups(&self.peers.load_directory()).into_iter().collect();
        let pin = async |view: &mut ViewState| {
            let time_ms = commit_time_ms(&SystemClock::default());
            let directory = self.directory_of(view.root().as_ref())?;
            view.require_catalog(directory.version());
            match view.pin_at(&Cut::LoggedAtDecision, None, self.cut_groups(&directory)).await {
                // A group has been removed meanwhile.
                Err(TableError::Moved) => return Err(TableError::Conflict),
                pinned => pinned?,
            }

            let position = |(group, index)| GroupPosition { group, epoch: directory.epoch(group), index };
            let tables = directory.state.iter().flat_map(|state| state.partitioned_tables());
            Ok(StoredCut {
                root_index: Replica::index_of(view.root().as_ref())?,
                time_ms,
                catalog: directory.version(),
                groups: view.indexes().into_iter().map(position).collect(),
                homes: tables.filter_map(|table| StoredHome::of(table)).collect(),
                prelude: Bytes::new(),
            })
        };

        let origin = ServerSession::origin(&self.peers, None);
        let (view, stored) = run(moment::logged(&origin, &paused, &|| Ok(engine.snapshot()), pin))?;
        Ok((view.into(), stored))
    }

    /// Tells the retired groups that no backup waits for them any more, when no other group is left for a further cut.
    fn forget_cut(&self, root: &dyn Snapshot) -> Result<()> {
        if let Ok(leader) = self.peers.root_leader()
            && root.get(CUTS, LAST)?.is_some()
        {
            let mut batch = maintenance();
            batch.delete(CUTS, LAST);
            leader.engine.commit(batch)?;
        }
        Ok(())
    }

    fn log_cut(&self, view: &View, stored: StoredCut) -> Result<LastCut> {
        let mut batch = maintenance();
        batch.put(CUTS, LAST, encoded(&stored));
        self.peers.root_leader()?.engine.commit(batch)?;
        Ok(LastCut { position: view.state.root().position(), stored })
    }
}

/// Makes some groups keep their row logs, if the root keeps its log for increments. Those of a server share as much again.
pub(crate) fn keep_rows(
    peers: &Arc<Peers>,
    root: &dyn Engine,
    groups: impl IntoIterator<Item = GroupId>,
) -> Result<()> {
    if root.history_bytes() == 0 {
        return Ok(());
    }

    let mut replicas = BTreeMap::<_, u64>::new();
    let directory = peers.directory();
    for server in directory.groups.values().flat_map(|config| &config.shard.replicas) {
        *replicas.entry(server).or_default() += 1;
    }
    let share = root.history_bytes() / replicas.into_values().max().unwrap_or(1);

    let request = Request::KeepRows(share.max(ROW_LOG_BYTES_MIN));
    let calls: Vec<_> = groups.into_iter().map(|group| Call::new(group, Target::Leader, &request)).collect();
    peers.call_all::<()>(&calls).into_iter().try_for_each(|result| result.map(drop))
}
