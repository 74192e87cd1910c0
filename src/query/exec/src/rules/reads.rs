//! Reads through a view.
//!
//! Each document passes [`RowView::shows`] before any function of the query sees it. The sets of a view only save the work
//! of reading other documents. Only counting and skipping rely on them, and only if they are exactly the view.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_catalog::{ClauseTest, FieldKind, RuleField};
use photondb_datum::{Datum, DatumRef, key};
use photondb_storage::StorageError;
use photondb_table::limits::INDEX_ENTRIES_PER_ROW_MAX;
use photondb_table::{
    Budget, DatumRange, DocumentSet, Flow, KeyVisitor, KeysOp, NarrowOp, Narrowed, Program, ProgramError,
    ReadOp, Row, RowMachine, RowOrder, ShardStream, Shards, Source, TableError, VISIBLE_DOCUMENTS_MAX,
    Visibility, WithinOp,
};

use super::compiled::Clause;
use super::report::SCANNED_ROWS_MAX;
use super::{Reference, RowView, ViewClause};
use crate::error::EvalError;
use crate::restricted::allowance::count_read;

/// A read of fewer rows looks up their references, instead of listing the visible keys first.
const LISTING_ROWS_MIN: u64 = 256;
/// Listing a key and finding its rows costs about as much as checking this many rows.
const ROWS_PER_LISTED_KEY: u64 = 2;
/// A lookup in a partitioned table costs about as much as listing this many keys.
const KEYS_PER_REMOTE_LOOKUP: u64 = 32;
/// As [`LISTING_ROWS_MIN`] for such a table.
const REMOTE_LISTING_ROWS_MIN: u64 = 16;

type Result<T> = std::result::Result<T, TableError>;

impl Clause {
    pub(super) fn is_reference(&self) -> bool {
        matches!(self.stored.test, ClauseTest::Reference(..))
    }

    /// Appends sets that contain all rows with some values in its field. `None` if only the whole table does.
    fn add_sets(&self, values: &[Datum], sets: &mut Vec<DocumentSet>) -> Option<()> {
        let values = values.iter().cloned();
        // No document has a key that cannot be encoded.
        let is_key = |key: &Datum| key::encode_long_primary(key).is_ok();
        match self.stored.field()?.kind() {
            FieldKind::Ordinary if self.is_reference() => {
                let index = self.index?;
                // The index lists a key that is an array under each of its elements.
                let listed = |key: Datum| match &key {
                    Datum::Array(parts) => {
                        parts.iter().take(INDEX_ENTRIES_PER_ROW_MAX).filter(RuleField::is_comparable).last()
                    }
                    _ => Some(key),
                };
                let values: BTreeSet<Datum> = values.map(listed).collect::<Option<_>>()?;
                sets.extend(values.into_iter().map(|value| DocumentSet::IndexValue { index, value }));
            }
            FieldKind::Ordinary => {
                let index = self.index?;
                sets.extend(values.map(|value| DocumentSet::IndexValue { index, value }));
            }
            FieldKind::PrimaryKey => {
                sets.extend(values.filter(is_key).map(DatumRange::point).map(DocumentSet::Keys))
            }
            FieldKind::KeyPrefix => sets.extend(values.filter_map(|value| {
                let (first, last) = (Datum::array([value.clone()]), Datum::array([value, Datum::MaxVal]));
                is_key(&first).then(|| {
                    DocumentSet::Keys(DatumRange::new(Bound::Included(first), Bound::Included(last)))
                })
            })),
        }
        Some(())
    }

    /// A source with the rows that have a value in its field, and perhaps others. `None` while its index is built.
    pub(super) fn rows_with(&self, value: &Datum) -> Option<Source> {
        let mut sets = Vec::new();
        self.add_sets(std::slice::from_ref(value), &mut sets)?;
        Some(Source::Within(Box::new(WithinOp {
            source: Source::Primary(DatumRange::all()),
            sets: sets.into(),
        })))
    }
}

impl ViewClause {
    /// See [`Clause::rows_with`].
    pub(crate) fn rows_with(&self, value: &Datum) -> Option<Source> {
        self.clause.rows_with(value)
    }

    /// Whether its sets contain no other rows.
    fn is_exact(&self) -> bool {
        let is_whole = |value: &Datum| match value {
            // Escaping doubles the length at most.
            Datum::String(text) if 2 * text.len() + 3 <= key::SECONDARY_KEY_BYTES_MAX => true,
            other => key::encode_secondary(other).is_ok_and(|key| !key.truncated),
        };
        !self.has_condition() && self.reference.is_none() && self.values().iter().all(is_whole)
    }
}

/// Sets that contain all rows for which some clauses hold. `None` if they have none.
fn sets_of(
    clauses: &[ViewClause],
    mut keys_of: impl FnMut(&Reference) -> Result<Option<Vec<Datum>>>,
) -> Result<Option<Arc<[DocumentSet]>>> {
    if clauses.iter().any(|clause| clause.field().is_none()) {
        return Ok(None);
    }

    let mut sets = Vec::new();
    for bound in clauses {
        let clause = &bound.clause;
        let added = match &bound.reference {
            None => clause.add_sets(bound.values(), &mut sets),
            Some(reference) => keys_of(reference)?.and_then(|keys| clause.add_sets(&keys, &mut sets)),
        };
        if added.is_none() {
            return Ok(None);
        }
    }
    Ok(Some(sets.into()))
}

/// The same read within some sets.
fn within(op: &ReadOp, sets: Arc<[DocumentSet]>) -> ReadOp {
    let source = Source::Within(Box::new(WithinOp { source: op.source.clone(), sets }));
    ReadOp { source, snapshot: op.snapshot.clone(), program: op.program.clone(), ..*op }
}

/// Counts a read within disjoint sets. The trees know the size of each, while merging them would visit every key.
fn count_each_set(shards: &dyn Shards, op: &ReadOp) -> Result<u64> {
    let Source::Within(restricted) = &op.source else { return shards.count(op) };
    if restricted.sets.len() < 2 {
        return shards.count(op);
    }

    // A row that moves to another set meanwhile must count once.
    let snapshot = op.snapshot.clone().map_or_else(|| shards.lazy_snapshot(op.table), Ok)?;
    let whole = ReadOp { source: restricted.source.clone(), snapshot: Some(snapshot), program: None, ..*op };
    let count = |set: &DocumentSet| {
        inline_budget::before_row(0).map_err(StorageError::from)?;
        TableError::check_cancelled()?;
        shards.count(&within(&whole, [set.clone()].into()))
    };
    restricted.sets.iter().map(count).sum()
}

/// Other rules may have replaced a hidden index since the query began.
fn lacks_hidden_index(error: &TableError) -> bool {
    matches!(error, TableError::NoIndex(_) | TableError::IndexNotReady(_) | TableError::IndexBroken { .. })
}

/// The visible keys of a reference, unless checking each row of a read is cheaper.
fn keys_worth_listing(shards: &dyn Shards, op: &ReadOp, reference: &Reference) -> Result<Option<Vec<Datum>>> {
    let rows = match op.source {
        // A search may have to pass any number of hidden rows.
        Source::Search { .. } | Source::Nearest(_) => shards.estimate(&ReadOp::all(op.table))?,
        _ => shards.estimate(&ReadOp { program: None, ..op.clone() })?,
    };
    let keys_max = rows / ROWS_PER_LISTED_KEY;
    if reference.is_remote() && rows >= REMOTE_LISTING_ROWS_MIN {
        // The reference remembers the keys, which helps even if they are too many to narrow the read.
        let keys = reference.list_keys(rows.saturating_mul(KEYS_PER_REMOTE_LOOKUP))?;
        return Ok(keys.filter(|keys| keys.len() as u64 <= keys_max));
    }
    if rows < LISTING_ROWS_MIN { Ok(None) } else { reference.list_keys(keys_max) }
}

impl RowView {
    /// The sets of a view without references, which are the same for all reads.
    fn fixed_sets(&self) -> Option<&Arc<[DocumentSet]>> {
        if self.has_references() {
            return None;
        }
        self.shared.sets.get_or_init(|| sets_of(self.clauses(), |_| Ok(None)).ok().flatten()).as_ref()
    }

    /// Whether all documents of its sets are visible.
    pub(super) fn is_exactly_its_sets(&self) -> bool {
        self.fixed_sets().is_some() && self.clauses().iter().all(ViewClause::is_exact)
    }

    /// The sets for a read. `None` if there are none, the source names its keys, or they would cost more than they save.
    fn sets_for(&self, shards: &dyn Shards, op: &ReadOp) -> Result<Option<Arc<[DocumentSet]>>> {
        let has_range = matches!(
            op.source,
            Source::Primary(_) | Source::Index { .. } | Source::Search { .. } | Source::Nearest(_)
        );
        if !has_range {
            return Ok(None);
        }
        if self.has_references() {
            return sets_of(self.clauses(), |reference| keys_worth_listing(shards, op, reference));
        }

        // A table that finds this out by itself has to count each set, in each read.
        if matches!(op.source, Source::Index { .. })
            && let Some(view_rows) = self.size_of_many_sets(shards, op)?
            && shards.estimate(op)? <= view_rows
        {
            return Ok(None);
        }
        Ok(self.fixed_sets().cloned())
    }

    /// About how many documents its sets have. `None` unless remembering that saves work.
    fn size_of_many_sets(&self, shards: &dyn Shards, op: &ReadOp) -> Result<Option<u64>> {
        let Some(sets) = self.fixed_sets().filter(|sets| sets.len() > 1) else { return Ok(None) };
        if self.rules().is_partitioned || self.report.is_some() {
            return Ok(None);
        }

        let all = ReadOp { mode: op.mode, ..ReadOp::all(op.table) };
        let count = || shards.estimate(&within(&all, Arc::clone(sets)));
        match self.shared.size.get(shards.estimate(&all)?, count) {
            Err(error) if lacks_hidden_index(&error) => Ok(None),
            size => size.map(Some),
        }
    }

    /// Whether a view's only clause has several sets, whose numbers of documents can be added.
    fn has_disjoint_sets(&self) -> bool {
        matches!(self.clauses(), [only] if only.clause.has_disjoint_sets) && !self.rules().is_partitioned
    }

    /// Runs an operation within the sets of the view, or else as it is. `run` also receives whether its source has
    /// only visible rows.
    fn restricted<T>(
        &self,
        shards: &dyn Shards,
        op: ReadOp,
        run: impl Fn(ReadOp, bool) -> Result<T>,
    ) -> Result<T> {
        self.check_source(&op.source).map_err(ProgramError::from)?;

        // A report is about the rows that have been checked.
        let is_reported = self.report.is_some();
        if is_reported && shards.estimate(&ReadOp::all(op.table))? <= SCANNED_ROWS_MAX {
            return run(op, false);
        }
        if let Some(sets) = self.sets_for(shards, &op)? {
            let is_exact = !is_reported
                && matches!(op.source, Source::Primary(_))
                && self.clauses().iter().all(ViewClause::is_exact);
            match run(within(&op, sets), is_exact) {
                Err(error) if lacks_hidden_index(&error) => {}
                done => return done,
            }
        }
        run(op, self.sees_all())
    }

    /// Makes the programs of a read see only visible rows.
    fn guard(self: &Arc<Self>, mut op: ReadOp) -> ReadOp {
        let guarded = |inner, counts_rows| -> Option<Arc<dyn Program>> {
            Some(Arc::new(Guarded { view: Arc::clone(self), inner, counts_rows }))
        };
        if let Source::Nearest(nearest) = &mut op.source
            && (!self.sees_all() || self.hides_fields)
        {
            // Only the results of a search count as read.
            nearest.filter = guarded(nearest.filter.take(), false);
        }
        ReadOp { program: guarded(op.program, true), ..op }
    }

    /// Opens a read of the visible rows, in the order that they have in `op`.
    pub(crate) fn read(self: &Arc<Self>, shards: &dyn Shards, op: ReadOp) -> Result<Box<dyn ShardStream>> {
        let has_program = op.program.is_some();
        self.restricted(shards, self.guard(op), |op, is_exact| {
            Ok(match (has_program, is_exact) {
                (true, _) => shards.read(op)?,
                (false, false) => Box::new(FilteredStream(shards.read(op)?)),
                (false, true) => {
                    let stream = shards.read(ReadOp { program: None, ..op })?;
                    Box::new(ExactStream { view: Arc::clone(self), stream })
                }
            })
        })
    }

    /// The same as up to `parts` streams, which cannot skip rows.
    pub(crate) fn read_split(
        self: &Arc<Self>,
        shards: &dyn Shards,
        op: ReadOp,
        parts: usize,
    ) -> Result<Vec<Box<dyn ShardStream>>> {
        self.restricted(shards, self.guard(op), |op, _| shards.read_split(op, parts))
    }

    /// Visits the primary keys of the visible rows for the rules themselves, so they do not count as read.
    pub(super) fn visit_keys(
        self: &Arc<Self>,
        shards: &dyn Shards,
        op: ReadOp,
        primary_key: &str,
        mut visit: impl FnMut(Datum) -> Result<Flow>,
    ) -> Result<Flow> {
        let program: Arc<dyn Program> =
            Arc::new(Guarded { view: Arc::clone(self), inner: None, counts_rows: false });
        let mut stream =
            self.restricted(shards, ReadOp { program: Some(program), ..op }, |op, _| shards.read(op))?;
        loop {
            TableError::check_cancelled()?;
            let mut rows = Vec::new();
            let has_more = stream.next_batch(Budget::default(), &mut rows)?;

            for key in rows.iter().filter_map(|row| row.view().get(primary_key)) {
                if visit(key.to_datum())? == Flow::Stop {
                    return Ok(Flow::Stop);
                }
            }
            if !has_more {
                return Ok(Flow::Continue);
            }
        }
    }

    /// Makes a search rank its matches by the statistics of the visible rows, if it uses any.
    pub(crate) fn confine_search(
        self: &Arc<Self>,
        shards: &dyn Shards,
        op: &mut ReadOp,
        primary_key: &str,
    ) -> Result<()> {
        let Source::Nearest(search) = &mut op.source else { return Ok(()) };
        let method = shards.index_method(op.table, search.index)?;
        if self.sees_all() || !method.ranks_by_statistics() {
            return Ok(());
        }

        // Exact sets have the keys, so no document has to be read.
        let all = ReadOp { mode: op.mode, snapshot: op.snapshot.clone(), ..ReadOp::all(op.table) };
        if self.report.is_none() && self.is_exactly_its_sets() {
            search.confine(method.as_ref(), Visibility::Sets);
            return Ok(());
        }

        let mut keys = Vec::new();
        self.visit_keys(shards, all, primary_key, |key| {
            keys.extend(key::encode_long_primary(&key).ok());
            Ok(if keys.len() > VISIBLE_DOCUMENTS_MAX { Flow::Stop } else { Flow::Continue })
        })?;
        search.confine(method.as_ref(), Visibility::Keys(keys));
        Ok(())
    }

    /// Number of visible rows of a read. Ignores its program.
    pub(crate) fn count(self: &Arc<Self>, shards: &dyn Shards, op: &ReadOp) -> Result<u64> {
        let op = self.guard(ReadOp { program: None, index_values: false, ..op.clone() });
        self.restricted(shards, op, |op, is_exact| match is_exact {
            true if self.has_disjoint_sets() => count_each_set(shards, &op),
            true => shards.count(&op),
            false => FilteredStream(shards.read(op)?).skip(u64::MAX),
        })
    }

    /// Number of documents that a read would visit. It includes hidden ones, so only the planner may use it.
    pub(crate) fn estimate(&self, shards: &dyn Shards, op: &ReadOp) -> Result<u64> {
        // The sets are ordered by primary key, so only a range of primary keys can be counted within them.
        let needs_only_size = match &op.source {
            Source::Primary(range) => range.left == Bound::Unbounded && range.right == Bound::Unbounded,
            source => matches!(source, Source::Index { .. }),
        };
        if needs_only_size && let Some(view_rows) = self.size_of_many_sets(shards, op)? {
            return Ok(shards.estimate(op)?.min(view_rows));
        }
        self.restricted(shards, op.clone(), |op, _| shards.estimate(&op))
    }

    /// Searches for an index that finds fewer documents than the sets of the view.
    pub(crate) fn narrow(&self, shards: &dyn Shards, op: &NarrowOp) -> Result<Option<Narrowed>> {
        let all = ReadOp::all(op.table);
        let rows_per_view_row = shards.estimate(&all)? / self.estimate(shards, &all)?.max(1);
        let rows_per_key_min = op.rows_per_key_min.max(rows_per_view_row.saturating_mul(2));
        shards.narrow(&NarrowOp { rows_per_key_min, ..op.clone() })
    }

    /// Whether a row is visible. Fails if the query was stopped, which may have interrupted a `where`.
    #[inline]
    pub(super) fn admits(&self, row: DatumRef<'_>) -> Result<bool> {
        if self.shows(row) {
            return Ok(true);
        }
        self.check_lookups()?;
        TableError::check_cancelled().map(|()| false)
    }

    /// The document that a read has found by its key, if it is visible.
    pub(crate) fn found(&self, document: Option<Datum>) -> Result<Option<Datum>> {
        let visible = match document {
            Some(document) if self.admits(document.view())? => Some(self.readable(document)),
            _ => None,
        };
        count_read(usize::from(visible.is_some()))?;
        Ok(visible)
    }

    /// Visits the visible documents of many keys.
    pub(crate) fn look_up(&self, shards: &dyn Shards, op: &KeysOp, visit: KeyVisitor<'_>) -> Result<()> {
        op.index.map_or(Ok(()), |index| self.check_index(index)).map_err(ProgramError::from)?;
        let mut counted = Ok(());
        shards.look_up(op, &mut |positions, document| match self.found(Some(document)) {
            Ok(Some(document)) => visit(positions, document),
            Ok(None) => Flow::Continue,
            Err(error) => {
                counted = Err(error);
                Flow::Stop
            }
        })?;
        counted
    }
}

/// Runs a program on the visible rows. Without one, returns them. It has no byte form, so documents of other servers
/// are fetched, and the server that runs the query applies the rules.
struct Guarded {
    view: Arc<RowView>,
    inner: Option<Arc<dyn Program>>,
    /// Whether the visible rows count towards the limit of the query.
    counts_rows: bool,
}

struct GuardedMachine {
    view: Arc<RowView>,
    inner: Option<Box<dyn RowMachine>>,
    counts_rows: bool,
}

impl Program for Guarded {
    fn start(&self) -> Box<dyn RowMachine> {
        let inner = self.inner.as_ref().map(|program| program.start());
        Box::new(GuardedMachine { view: Arc::clone(&self.view), inner, counts_rows: self.counts_rows })
    }

    fn row_order(&self) -> RowOrder {
        self.inner.as_ref().map_or(RowOrder::Kept, |program| program.row_order())
    }
}

impl RowMachine for GuardedMachine {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> std::result::Result<Flow, ProgramError> {
        if self.view.admits(row.document).map_err(EvalError::from)? {
            count_read(usize::from(self.counts_rows)).map_err(EvalError::from)?;
            match (&mut self.inner, self.view.masked(row.document)) {
                (Some(machine), None) => return machine.row(row, out),
                (Some(machine), Some(masked)) => {
                    return machine.row(Row { document: masked.view(), ..row }, out);
                }
                (None, masked) => out.push(masked.unwrap_or_else(|| row.to_datum())),
            }
        }
        Ok(Flow::Continue)
    }

    fn finish(&mut self, out: &mut Vec<Datum>) -> std::result::Result<(), ProgramError> {
        self.inner.as_mut().map_or(Ok(()), |machine| machine.finish(out))
    }
}

/// The documents that a [`Guarded`] program without another one returns. Skipping has to read them.
struct FilteredStream(Box<dyn ShardStream>);

impl ShardStream for FilteredStream {
    fn next_batch(&mut self, budget: Budget, out: &mut Vec<Datum>) -> Result<bool> {
        self.0.next_batch(budget, out)
    }

    fn skip(&mut self, count: u64) -> Result<u64> {
        let (mut skipped, mut more, mut rows) = (0, true, Vec::new());
        while more && skipped < count {
            TableError::check_cancelled()?;
            let budget = Budget::default();
            let rows_max = usize::try_from(count - skipped).unwrap_or(usize::MAX).min(budget.rows_max);
            more = self.0.next_batch(Budget { rows_max, ..budget }, &mut rows)?;
            skipped += rows.drain(..).len() as u64;
        }
        Ok(skipped)
    }
}

/// The documents of sets that are exactly the view, so that the trees can skip them.
struct ExactStream {
    view: Arc<RowView>,
    stream: Box<dyn ShardStream>,
}

impl ShardStream for ExactStream {
    fn next_batch(&mut self, budget: Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let start = out.len();
        let more = self.stream.next_batch(budget, out);
        out.extract_if(start.., |row| !self.view.is_visible(row)).for_each(drop);
        for row in &mut out[start..] {
            if let Some(masked) = self.view.masked(row.view()) {
                *row = masked;
            }
        }
        count_read(out.len() - start)?;
        more
    }

    fn skip(&mut self, count: u64) -> Result<u64> {
        self.stream.skip(count)
    }
}
