//! An open table.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::{IndexId, IndexKind, LogPosition, TableId, TreeId};
use photondb_datum::{Datum, FieldLookup, Text};

use super::build::ChangedKeys;
use super::declared::{OpenDeclarations, Sequences};
use super::expiry::{Expiry, ExpiryRule};
use super::failures::LastSample;
use super::gate::Gate;
use super::keys;
use super::latch::Latches;
use super::listeners::Listeners;
use super::ordered::Ordered;
use super::partitioned::NOT_LOCAL;
use super::recorder::Recorder;
use super::rollup::RollupIndex;
use super::size_estimate::SizeEstimate;
use super::survey::Surveys;
use super::view::{NoEntries, OpenView};
use crate::declarations::DeclarationLayout;
use crate::error::{RowError, TableError};
use crate::files;
use crate::function::{Evaluator, WriteHook};
use crate::index_method::{IndexDefinition, IndexValue};
use crate::layout::{ExpiryLayout, IndexLayout, TableLayout};
use crate::raised_limits::for_stored;
use crate::rollup::RollupRule;
use crate::view::ViewLayout;
use crate::violation::RefusedRow;

/// A table that is served.
pub(crate) struct OpenTable {
    pub(crate) id: TableId,
    pub(crate) gate: Gate,
    /// Number of jobs that hold back its writes.
    pub(super) freezes: AtomicU64,
    /// Replaces that of the layout, because a new state would make open transactions fail. Changes behind the closed gate.
    pub(super) is_tiered: AtomicBool,
    /// The position of the log from which on its rows are in the local trees. [`NOT_LOCAL`] while it is partitioned.
    pub(super) local_since: AtomicU64,
    state: RwLock<Arc<TableState>>,
    pub(crate) latches: Latches,
    /// Latches for the values of unique indexes. Created when needed, because most tables have
    /// none.
    value_latches: OnceLock<Latches>,
    /// Latches for the owners of quotas. They are taken before those of keys.
    quota_latches: OnceLock<Latches>,
    pub(crate) sequences: Arc<Sequences>,
    /// The served table, if this is its private copy in a branch.
    pub(super) origin: Option<Arc<Self>>,
    /// No document expires before this time. Not valid while the index of expiry times is built.
    pub(crate) due: AtomicU64,
    /// Whether rollups may have to be updated.
    pub(crate) has_changed_windows: AtomicBool,
    /// Number of batches with notes for views or rollups.
    pub(crate) window_changes: AtomicU64,
    pub(crate) listeners: Arc<Listeners>,
    pub(crate) recorder: Arc<Recorder>,
    /// Held while existing entries of the change log are changed.
    pub(super) log_rewrite: Mutex<()>,
    closed: AtomicBool,
    pub(crate) rows_read: AtomicU64,
    pub(crate) rows_written: AtomicU64,
    /// The value of `rows_written` at which the indexes are next checked for upkeep.
    pub(crate) upkeep_at: AtomicU64,
    pub(crate) size_estimate: SizeEstimate,
    pub(super) surveys: Surveys,
}

/// The parts of an open table. Immutable.
#[derive(Clone)]
pub(crate) struct TableState {
    /// The layout. Its `indexes` and `expiry` are empty and replaced by the fields below.
    pub(crate) layout: TableLayout,
    /// Finds the primary key in documents.
    pub(crate) key_field: FieldLookup,
    /// The indexes, including the hidden ones for expiry, views and rollups.
    pub(crate) indexes: Vec<Arc<OpenIndex>>,
    pub(crate) expiry: Option<Arc<Expiry>>,
    pub(crate) hook: Option<Arc<dyn WriteHook>>,
    /// Why the write hook cannot be used, if it cannot.
    pub(crate) hook_error: Option<RowError>,
    pub(crate) declarations: Option<Arc<OpenDeclarations>>,
}

/// An index that is ready or being built.
pub(crate) struct OpenIndex {
    pub(crate) id: IndexId,
    pub(crate) tree: TreeId,
    pub(crate) kind: IndexKind,
    /// Whether all documents must have different values.
    pub(crate) unique: bool,
    /// Whether this is the hidden index for expiry.
    pub(crate) expiry: bool,
    /// The rollup, if this is its hidden index.
    pub(crate) rollup: Option<Arc<RollupIndex>>,
    /// The view that the table contains, if this index has its state.
    pub(crate) view: Option<Box<OpenView>>,
    /// Whether writes note the keys of their documents here, for a view that reads the table.
    pub(crate) has_view_notes: bool,
    /// Why the last update of the view or the rollup has failed.
    pub(crate) problem: Mutex<Option<String>>,
    /// Only used in messages and the log, so renaming does not have to wait for writes.
    pub(crate) name: RwLock<Text>,
    stored: Bytes,
    evaluator: Arc<dyn Evaluator>,
    /// Loaded when first needed, so that servers with many tables start quickly.
    definition: OnceLock<Result<IndexDefinition, RowError>>,
    pub(crate) ready: AtomicBool,
    /// A position of the log from which on it has all entries: that at which a transaction first found it ready.
    pub(crate) seen_ready_at: OnceLock<LogPosition>,
    /// Whether the catalog knows that the index is ready. If not, a restart builds it again.
    pub(crate) recorded: AtomicBool,
    /// Set when the tree is out of date, until that has been recorded in the catalog.
    stale: AtomicBool,
    removed: AtomicBool,
    /// Whether the index is in the queue for upkeep.
    pub(crate) in_upkeep_queue: AtomicBool,
    /// Why the index cannot be built. Set while no write is running. From then on, writes ignore
    /// the index until the table is opened again.
    failure: OnceLock<BuildFailure>,
    pub(super) last_sample: LastSample,
    pub(crate) changed: ChangedKeys,
    pub(crate) rows_processed: AtomicU64,
    pub(crate) rows_total: AtomicU64,
    /// How often the groups of its table have answered that they lack it.
    pub(crate) denials: AtomicU64,
}

/// Why an index cannot be built.
pub(crate) struct BuildFailure {
    /// The reason, which quotes no documents.
    pub(crate) error: RowError,
    /// The reason with the values and keys that have caused it, if documents are the cause.
    pub(crate) with_values: Option<RefusedRow>,
}

fn load_definition(
    kind: &IndexKind,
    stored: &[u8],
    evaluator: &dyn Evaluator,
) -> Result<IndexDefinition, RowError> {
    match kind {
        IndexKind::Ordered { multi, .. } => {
            if let Some(definition) = crate::timers::load_index(stored) {
                return Ok(definition);
            }
            let function =
                files::load_index_function(stored).map_or_else(|| evaluator.index_function(stored), Ok)?;
            Ok(IndexDefinition { function, method: Arc::new(Ordered { multi: *multi }) })
        }
        other => evaluator.index_definition(other, stored),
    }
}

impl IndexDefinition {
    /// Sets `out` to the values under which the index lists a stored document.
    pub(crate) fn values(&self, document: &Datum, out: &mut Vec<IndexValue>) -> Result<(), TableError> {
        let compute = || {
            out.clear();
            self.function.value(document)?.map_or(Ok(()), |value| self.method.entries(value, out))
        };
        for_stored(compute).map_err(TableError::IndexQuery)
    }
}

impl OpenTable {
    pub(crate) fn new(
        layout: TableLayout,
        evaluator: &Arc<dyn Evaluator>,
        recorder: &Arc<Recorder>,
        is_replicated: bool,
    ) -> Self {
        Self {
            id: layout.id,
            gate: Gate::default(),
            freezes: AtomicU64::new(0),
            is_tiered: AtomicBool::new(layout.is_tiered),
            local_since: AtomicU64::new(if layout.partitions.is_some() { NOT_LOCAL } else { 0 }),
            state: RwLock::new(Arc::new(TableState::new(layout, evaluator))),
            latches: Latches::new(is_replicated),
            value_latches: OnceLock::new(),
            quota_latches: OnceLock::new(),
            sequences: Arc::default(),
            origin: None,
            due: AtomicU64::new(0),
            has_changed_windows: AtomicBool::new(true),
            window_changes: AtomicU64::new(0),
            listeners: Arc::new(Listeners::new()),
            recorder: Arc::clone(recorder),
            log_rewrite: Mutex::default(),
            closed: AtomicBool::new(false),
            surveys: Surveys::default(),
            rows_read: AtomicU64::new(0),
            rows_written: AtomicU64::new(0),
            upkeep_at: AtomicU64::new(0),
            size_estimate: SizeEstimate::default(),
        }
    }

    /// A copy of a served table that can get another state. It has the same subscribers and identities.
    pub(super) fn copy_of(origin: Arc<Self>, evaluator: &Arc<dyn Evaluator>) -> Self {
        let state = origin.state();
        let empty = Self::new(
            TableLayout { declarations: None, write_hook: None, ..state.layout.clone() },
            evaluator,
            &origin.recorder,
            origin.latches.is_exact(),
        );
        Self {
            is_tiered: AtomicBool::new(origin.is_tiered.load(Ordering::Relaxed)),
            state: RwLock::new(state),
            sequences: Arc::clone(&origin.sequences),
            listeners: Arc::clone(&origin.listeners),
            origin: Some(origin),
            ..empty
        }
    }

    pub(crate) fn state(&self) -> Arc<TableState> {
        self.state.read().clone()
    }

    pub(crate) fn has_state(&self, state: &Arc<TableState>) -> bool {
        Arc::ptr_eq(&self.state.read(), state)
    }

    /// Whether log messages may quote its documents. Those of a user table would remain after their user is erased,
    /// and those of a stream in memory would reach the disk.
    pub(crate) fn may_be_quoted(&self) -> bool {
        let state = self.state();
        !state
            .layout
            .declarations
            .iter()
            .flat_map(|layout| layout.in_force())
            .any(|it| it.is_per_user() || it.is_in_memory())
    }

    pub(crate) fn value_latches(&self) -> &Latches {
        self.value_latches.get_or_init(|| Latches::new(self.latches.is_exact()))
    }

    pub(crate) fn quota_latches(&self) -> &Latches {
        self.quota_latches.get_or_init(|| Latches::new(self.latches.is_exact()))
    }

    /// Changes the state while no write is running.
    pub(crate) fn change<T>(
        &self,
        edit: impl FnOnce(&mut TableState) -> Result<T, TableError>,
    ) -> Result<T, TableError> {
        let _alone = self.gate.close();
        self.check_open()?;
        let mut state = (*self.state()).clone();
        let result = edit(&mut state)?;
        *self.state.write() = Arc::new(state);
        Ok(result)
    }

    /// Refuses further writes, and ends streams and builds.
    pub(crate) fn close(&self) {
        let _alone = self.gate.close();
        self.closed.store(true, Ordering::Release);
        for index in &self.state().indexes {
            index.remove();
        }
    }

    pub(crate) fn check_open(&self) -> Result<(), TableError> {
        if self.closed.load(Ordering::Acquire) { Err(TableError::NoTable(self.id)) } else { Ok(()) }
    }
}

impl TableState {
    pub(crate) fn new(mut layout: TableLayout, evaluator: &Arc<dyn Evaluator>) -> Self {
        let indexes = std::mem::take(&mut layout.indexes);
        let hook = layout.write_hook.take();
        let expiry = layout.expiry.take();
        let declarations = layout.declarations.take();
        let key_field = FieldLookup::new(layout.primary_key.clone());
        let mut state = Self {
            layout,
            key_field,
            indexes: Vec::new(),
            expiry: None,
            hook: None,
            hook_error: None,
            declarations: None,
        };
        for index in indexes {
            state.indexes.push(Arc::new(OpenIndex::new(index, evaluator)));
        }
        state.set_hook(hook, evaluator);
        state.set_expiry(expiry, evaluator);
        state.set_declarations(declarations, evaluator);
        state
    }

    /// Sets the declarations, and loads their functions.
    pub(crate) fn set_declarations(
        &mut self,
        layout: Option<Arc<DeclarationLayout>>,
        evaluator: &Arc<dyn Evaluator>,
    ) {
        let open =
            |layout| Arc::new(OpenDeclarations::new(layout, &self.layout.primary_key, evaluator.as_ref()));
        self.declarations = layout.clone().map(open);
        self.layout.declarations = layout;
    }

    /// Sets how documents expire.
    pub(crate) fn set_expiry(&mut self, layout: Option<ExpiryLayout>, evaluator: &Arc<dyn Evaluator>) {
        if let Some(former) = self.expiry.take() {
            former.index.remove();
            self.indexes.retain(|index| index.id != former.index.id);
        }
        if let Some(layout) = layout {
            let rule =
                Arc::new(ExpiryRule { field: layout.field.clone(), after_seconds: layout.after_seconds });
            let index = Arc::new(OpenIndex::of_expiry(&layout, rule.clone(), evaluator));
            self.indexes.push(index.clone());
            self.expiry = Some(Arc::new(Expiry { index, rule }));
        }
    }

    /// The id of the hidden index for expiry.
    pub(crate) fn expiry_id(&self) -> Option<IndexId> {
        self.expiry.as_ref().map(|expiry| expiry.index.id)
    }

    /// The view that the table contains, with its hidden index.
    pub(crate) fn view(&self) -> Option<(&OpenIndex, &OpenView)> {
        self.indexes.iter().find_map(|index| Some((index.as_ref(), index.view.as_deref()?)))
    }

    /// Fails if the table is a view, which only its own updates may write to.
    pub(crate) fn check_writable(&self) -> Result<(), TableError> {
        self.view().map_or(Ok(()), |_| Err(TableError::ReadOnly))
    }

    /// Whether its rows are the records of files, which the hidden index on their uploader shows.
    pub(crate) fn holds_file_records(&self) -> bool {
        let is_on_uploader =
            |index: &Arc<OpenIndex>| files::indexed_field(&index.stored) == Some(files::UPLOADER);
        self.declarations.is_none() && self.indexes.iter().any(is_on_uploader)
    }

    /// Whether writes have to check for duplicate values.
    pub(crate) fn has_unique(&self) -> bool {
        self.indexes.iter().any(|index| index.unique)
    }

    /// Loads a write hook. If this fails, writes are refused instead of ignoring the hook.
    pub(crate) fn set_hook(&mut self, stored: Option<Bytes>, evaluator: &Arc<dyn Evaluator>) {
        (self.hook, self.hook_error) = match stored.as_ref().map(|stored| evaluator.write_hook(stored)) {
            None => (None, None),
            Some(Ok(hook)) => (Some(hook), None),
            Some(Err(error)) => (None, Some(error)),
        };
        self.layout.write_hook = stored;
    }

    pub(crate) fn index(&self, id: IndexId) -> Result<&Arc<OpenIndex>, TableError> {
        self.indexes.iter().find(|index| index.id == id).ok_or(TableError::NoIndex(id))
    }

    /// The index, if it can be read.
    pub(crate) fn readable_index(&self, id: IndexId) -> Result<&Arc<OpenIndex>, TableError> {
        let index = self.index(id)?;
        if let Some(source) = index.error() {
            return Err(TableError::IndexBroken { index: id, source: source.clone() });
        }
        if !index.ready.load(Ordering::Acquire) {
            return Err(TableError::IndexNotReady(id));
        }
        Ok(index)
    }
}

impl OpenIndex {
    pub(crate) fn new(layout: IndexLayout, evaluator: &Arc<dyn Evaluator>) -> Self {
        let rule = RollupRule::of_index(&layout.kind, &layout.function);
        let rollup = rule.map(|(rule, setup)| Arc::new(RollupIndex::new(rule, setup)));
        let definition =
            rollup.clone().map(|rollup| IndexDefinition { function: rollup.clone(), method: rollup });
        let view = ViewLayout::from_index(&layout).map(|view| Box::new(OpenView::new(view)));
        let has_view_notes = ViewLayout::is_notes_index(&layout);
        let no_entries = || IndexDefinition { function: Arc::new(NoEntries), method: Arc::new(NoEntries) };
        let definition = definition.or_else(|| (view.is_some() || has_view_notes).then(no_entries));
        Self {
            id: layout.id,
            tree: layout.tree,
            unique: layout.kind.is_unique(),
            kind: layout.kind,
            expiry: false,
            rollup,
            view,
            has_view_notes,
            problem: Mutex::default(),
            ready: AtomicBool::new(layout.ready),
            seen_ready_at: OnceLock::new(),
            recorded: AtomicBool::new(layout.ready),
            name: RwLock::new(layout.name),
            stored: layout.function,
            evaluator: evaluator.clone(),
            definition: definition.map_or_else(OnceLock::new, |definition| OnceLock::from(Ok(definition))),
            stale: AtomicBool::new(false),
            removed: AtomicBool::new(false),
            in_upkeep_queue: AtomicBool::new(false),
            failure: OnceLock::new(),
            last_sample: LastSample::default(),
            changed: ChangedKeys::default(),
            rows_processed: AtomicU64::new(0),
            rows_total: AtomicU64::new(0),
            denials: AtomicU64::new(0),
        }
    }

    /// The hidden index for expiry.
    fn of_expiry(layout: &ExpiryLayout, rule: Arc<ExpiryRule>, evaluator: &Arc<dyn Evaluator>) -> Self {
        let index = IndexLayout {
            id: layout.id,
            name: Text::from("expiry"),
            tree: layout.tree,
            kind: IndexKind::Named("expiry".into()),
            function: Bytes::new(),
            ready: layout.ready,
        };
        let definition = IndexDefinition { function: rule.clone(), method: rule };
        Self { expiry: true, definition: OnceLock::from(Ok(definition)), ..Self::new(index, evaluator) }
    }

    /// Whether a stored function is its own. Those of views and rollups do not count, because they hold further settings.
    pub(crate) fn has_function(&self, stored: &[u8]) -> bool {
        self.is_materialized() || self.stored == stored
    }

    pub(crate) fn failure(&self) -> Option<&BuildFailure> {
        self.failure.get()
    }

    /// Abandons the build. No write may be running.
    pub(crate) fn fail(&self, failure: BuildFailure) {
        // Keeps the first error.
        self.failure.get_or_init(|| failure);
    }

    /// Why the index cannot be used, temporarily or permanently.
    pub(crate) fn error(&self) -> Option<&RowError> {
        self.failure().map(|failure| &failure.error).or_else(|| self.definition().err())
    }

    /// See [`IndexLayout::stays_in_root`].
    pub(crate) fn stays_in_root(&self) -> bool {
        self.has_view_notes || self.rollup.is_some()
    }

    /// Whether it has the state of a view or a rollup.
    pub(crate) fn is_materialized(&self) -> bool {
        self.rollup.is_some() || self.view.is_some()
    }

    pub(crate) fn definition(&self) -> Result<&IndexDefinition, &RowError> {
        self.definition
            .get_or_init(|| {
                let loaded = load_definition(&self.kind, &self.stored, self.evaluator.as_ref());
                if let Err(error) = &loaded {
                    // From here on writes ignore the index, so its tree becomes outdated.
                    let was_ready = self.ready.swap(false, Ordering::AcqRel);
                    self.stale.store(was_ready, Ordering::Release);
                    let name = self.name.read().clone();
                    tracing::error!(index = %self.id, %name, %error, "an index function cannot be loaded");
                }
                loaded
            })
            .as_ref()
    }

    /// The same, with the error of a read.
    pub(crate) fn usable_definition(&self) -> Result<&IndexDefinition, TableError> {
        self.definition().map_err(|source| TableError::IndexBroken { index: self.id, source: source.clone() })
    }

    /// The values in ReQL's order under which the index lists a document.
    pub(crate) fn values(&self, document: &Datum) -> Result<Vec<Datum>, TableError> {
        let mut values = Vec::new();
        self.usable_definition()?.values(document, &mut values)?;
        let key = |value: IndexValue| match value {
            IndexValue::Datum(datum) => keys::secondary(&datum).is_ok().then_some(datum),
            IndexValue::Raw(_) | IndexValue::Unfit(_) => None,
        };
        Ok(values.into_iter().filter_map(key).collect())
    }

    /// Fails if writes would ignore the index, although the catalog has it as complete.
    pub(crate) fn check_writable(&self) -> Result<(), TableError> {
        if self.definition().is_err() && self.stale.load(Ordering::Acquire) {
            self.usable_definition()?;
        }
        Ok(())
    }

    pub(crate) fn note_stale_recorded(&self) {
        self.stale.store(false, Ordering::Release);
    }

    /// Ends builds and streams of the index.
    pub(crate) fn remove(&self) {
        self.removed.store(true, Ordering::Release);
    }

    pub(crate) fn check_present(&self) -> Result<(), TableError> {
        if self.removed.load(Ordering::Acquire) { Err(TableError::NoIndex(self.id)) } else { Ok(()) }
    }
}
