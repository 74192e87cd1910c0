//! Turns the reads and the commit of a statement into queries for the groups. `photondb_protocol::view` decides which states they see.

use std::collections::HashMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{GroupId, IndexId, LogId, LogPosition, LogPositions, TableId};
use photondb_catalog::ServerId;
use photondb_datum::Datum;
use photondb_protocol::commit::{self, Committed, Writes};
use photondb_protocol::leader::Reads;
use photondb_protocol::view::{self, TableHome};
use photondb_protocol::{TableVersion, decoded};
use photondb_storage::{KeyRange, Snapshot, TreeId};
use photondb_table::{
    ByteForm, Commit, DatumRange, JointCommit, NarrowOp, Narrowed, Overlay, PartitionView, PartitionedTable,
    ReadOp, RivalScope, ShardStream, Source, StoredRow, SurveyOp, Types, ViewKind,
};

use crate::Result;
use crate::blocking::run;
use crate::message::{Page, Query};
use crate::peers::Peers;

use super::decisions::{Joint, RootCoordinator, Running};
use super::merge;
use super::plan::{by_group, divide};
use super::session::ServerSession;

/// The states that a view has pinned.
pub(super) type ViewState = view::View<ServerSession>;

pub(crate) struct View {
    pub(super) peers: Arc<Peers>,
    pub(super) state: ViewState,
    /// The first rows of a transaction's last scan. It often writes them next, and then need not fetch them again.
    scanned: Mutex<HashMap<(TableId, Bytes), Datum>>,
}

impl From<ViewState> for View {
    fn from(state: ViewState) -> Self {
        Self { peers: Arc::clone(&state.session().peers), state, scanned: Mutex::default() }
    }
}

impl View {
    /// A view that is only read.
    pub(crate) fn new(peers: &Arc<Peers>, kind: ViewKind, root: Arc<dyn Snapshot>) -> Self {
        ViewState::new(&ServerSession::origin(peers, None), kind, root).into()
    }

    /// The newest state of each group.
    pub(super) fn newest(peers: &Arc<Peers>) -> Self {
        ViewState::newest(&ServerSession::origin(peers, None)).into()
    }

    /// What one server has applied.
    pub(crate) fn of_replica(peers: &Arc<Peers>, server: ServerId) -> Self {
        ViewState::of_replica(&ServerSession::origin(peers, None), server).into()
    }

    /// Runs a query about a table in each of some groups. Returns the results with their servers.
    pub(super) fn ask<T: ByteForm>(
        &self,
        table: &PartitionedTable,
        queries: &[(GroupId, Query)],
    ) -> Result<Vec<(ServerId, T)>> {
        let home = TableHome::from(table);
        if self.state.records_reads() && queries.iter().any(|(_, query)| query.runs_program()) {
            // A query can catch the error of a program, whose reads must be validated nevertheless.
            let groups: Vec<_> = queries.iter().map(|(group, _)| *group).collect();
            run(self.state.pin_table(&home, &groups))?;
        }

        let answers = run(self.state.read(&home, queries))?;
        answers.into_iter().map(|(server, result)| Ok((server, decoded(result)?))).collect()
    }

    /// Notes the first pages of a scan.
    pub(super) fn note_scanned<'a>(&self, table: TableId, pages: impl Iterator<Item = &'a Page>) {
        if self.state.records_reads() {
            let rows = pages.flat_map(|page| &page.rows).filter(|row| !row.is_evaluated);
            *self.scanned.lock() = rows
                .filter_map(|row| Some(((table, row.key.clone()), row.results.first()?.clone())))
                .collect();
        }
    }

    fn values<T: ByteForm>(
        &self,
        table: &PartitionedTable,
        queries: impl Iterator<Item = (GroupId, Query)>,
    ) -> Result<Vec<T>> {
        Ok(self.ask(table, &queries.collect::<Vec<_>>())?.into_iter().map(|(_, value)| value).collect())
    }

    /// The trees of a group, with their numbers of entries. It must have `table`, if that is given.
    pub(crate) fn trees(&self, group: GroupId, table: Option<TableVersion>) -> Result<Vec<(TreeId, u64)>> {
        decoded(run(self.state.read_trees(group, table, &Query::Trees))?)
    }

    /// The first entries of a range, which then begins after them. Empty at its end.
    pub(crate) fn entries(
        &self,
        group: GroupId,
        tree: TreeId,
        range: &mut KeyRange,
    ) -> Result<Vec<(Bytes, Bytes)>> {
        let query = Query::Entries((tree, range.clone()));
        let entries: Vec<(Bytes, Bytes)> = decoded(run(self.state.read_trees(group, None, &query))?)?;
        if let Some((last, _)) = entries.last() {
            range.start = Bound::Excluded(last.clone());
        }
        Ok(entries)
    }

    fn sum(&self, table: &PartitionedTable, op: &ReadOp, query: fn(ReadOp) -> Query) -> Result<u64> {
        let op = ReadOp { program: None, ..op.clone() };
        if matches!(op.source.unrestricted(), Source::Nearest(_)) {
            return self.read(table, op, None)?.skip(u64::MAX);
        }
        let parts = divide(table.layout, &op)?.into_iter().map(|part| (part.group, query(part.op)));
        Ok(self.values::<u64>(table, parts)?.iter().sum())
    }
}

impl PartitionView for View {
    fn root(&self) -> Arc<dyn Snapshot> {
        Arc::clone(self.state.root())
    }

    fn pin(&self, table: &PartitionedTable) -> Result<LogPositions> {
        let mut positions = LogPositions::default();
        for (group, index) in run(self.state.pin_positions(&table.into()))? {
            positions.raise(LogId(group.0), LogPosition(index));
        }
        Ok(positions)
    }

    fn get(&self, table: &PartitionedTable, keys: &[Bytes]) -> Result<Vec<Option<Datum>>> {
        let scanned = |key: &Bytes| self.scanned.lock().get(&(table.id, key.clone())).cloned().map(Some);
        if let Some(documents) = keys.iter().map(scanned).collect() {
            return Ok(documents);
        }

        let groups = by_group(table.layout, keys.iter());
        let queries = groups.iter().map(|(group, positions)| {
            (*group, Query::Get(positions.iter().map(|position| keys[*position].clone()).collect()))
        });
        let found = self.values::<Vec<Option<Datum>>>(table, queries)?;
        let mut documents = vec![None; keys.len()];
        for (position, document) in groups.values().flatten().zip(found.into_iter().flatten()) {
            documents[*position] = document;
        }
        Ok(documents)
    }

    fn read(
        &self,
        table: &PartitionedTable,
        op: ReadOp,
        overlay: Option<Arc<dyn Overlay>>,
    ) -> Result<Box<dyn ShardStream>> {
        merge::open(self, table, op, overlay)
    }

    fn count(&self, table: &PartitionedTable, op: &ReadOp) -> Result<u64> {
        self.sum(table, op, Query::Count)
    }

    fn estimate(&self, table: &PartitionedTable, op: &ReadOp) -> Result<u64> {
        match &op.source {
            Source::Primary(DatumRange { left: Bound::Unbounded, right: Bound::Unbounded }) => {
                Ok(self.peers.sizes(table).rows)
            }
            Source::PrimaryKeys(keys) => Ok(keys.len() as u64),
            _ => self.sum(table, op, Query::Estimate),
        }
    }

    fn narrow(&self, table: &PartitionedTable, op: &NarrowOp) -> Result<Option<Narrowed>> {
        let parts = self.values::<Option<Narrowed>>(
            table,
            table.layout.groups().map(|group| (group, Query::Narrow(op.clone()))),
        )?;
        let mut all = Narrowed { index: None, keys: Vec::new(), rows_total: 0 };
        for part in parts {
            let Some(part) = part else { return Ok(None) };
            all.index = all.index.or(part.index);
            all.keys.extend(part.keys);
            all.rows_total += part.rows_total;
        }
        all.keys.sort();
        Ok(Some(all))
    }

    fn survey(&self, table: &PartitionedTable, op: &SurveyOp) -> Result<Option<Types>> {
        let queries =
            table.layout.groups().map(|group| (group, Query::Survey((op.path.clone(), op.rows_max))));
        let parts = self.values::<Option<Types>>(table, queries)?;
        Ok(parts.into_iter().try_fold(Types::NONE, |all, part| Some(all | part?)))
    }

    fn index_skipped(&self, table: &PartitionedTable, index: IndexId) -> Result<Option<u64>> {
        Ok(self
            .values::<Option<u64>>(table, table.layout.groups().map(|group| (group, Query::Skipped(index))))?
            .into_iter()
            .sum())
    }

    fn rivals(
        &self,
        table: &PartitionedTable,
        rows: Vec<StoredRow>,
        scope: RivalScope,
    ) -> Result<Vec<Bytes>> {
        if scope == RivalScope::AllGroups {
            let documents: Vec<_> = rows.into_iter().filter_map(|(_, document)| document).collect();
            let queries = table.layout.groups().map(|group| (group, Query::Rivals(documents.clone())));
            return Ok(self.values::<Vec<Bytes>>(table, queries)?.concat());
        }

        let groups = by_group(table.layout, rows.iter().map(|(key, _)| key));
        let queries = groups.into_iter().map(|(group, positions)| {
            (
                group,
                Query::Rivals(
                    positions.into_iter().filter_map(|position| rows[position].1.clone()).collect(),
                ),
            )
        });
        Ok(self.values::<Vec<Bytes>>(table, queries)?.concat())
    }

    fn groups_read(&self) -> usize {
        self.state.read_groups().len()
    }

    fn validate(&self, only_new: bool) -> Result<bool> {
        // A later read of these rows must reach their groups, to be among the new ones.
        self.scanned.lock().clear();
        run(commit::validate(&self.state, if only_new { Reads::New } else { Reads::All }))
    }

    fn validate_read_only(
        &self,
        uses_root: bool,
        is_root_unchanged: &dyn Fn() -> Result<bool>,
    ) -> Result<bool> {
        run(commit::validate_read_only(&self.state, uses_root, is_root_unchanged))
    }

    fn holding(&self) -> Arc<dyn PartitionView> {
        Arc::new(Self::from(run(commit::reserve(&self.state))))
    }

    fn end_holds(&self) {
        self.state.end_holds();
    }

    fn commit(&self, commit: Commit) -> Result<Option<Box<dyn JointCommit>>> {
        let peers = &self.peers;
        match run(commit::commit(&self.state, &writes_of(&commit), || Ok(RootCoordinator(peers))))? {
            Committed::InGroup => Ok(None),
            Committed::Prepared(id, prepared) => {
                Ok(Some(Box::new(Joint { running: Running { peers: Arc::clone(peers), id }, prepared })))
            }
        }
    }
}

fn writes_of(commit: &Commit) -> Writes {
    let mut writes =
        Writes { uses_root: commit.uses_root, passes_fences: commit.passes_fences, ..Writes::default() };
    for (table, rows) in &commit.tables {
        for (group, positions) in by_group(table.layout, rows.iter().map(|(key, _)| key)) {
            let rows = positions.into_iter().map(|position| rows[position].clone()).collect();
            writes.rows.entry(group).or_default().push((table.into(), rows));
        }
    }
    writes
}
