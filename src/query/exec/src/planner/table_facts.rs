//! What the planner knows about a table: its indexes, their counts, and the types of its fields.
//!
//! A fact that cannot be had is no error here. The read itself reports why.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use photondb_base::{Cancel, IndexId, IndexKind, TableId, inline_budget};
use photondb_datum::Text;
use photondb_reql::TermType;
use photondb_table::{DatumRange, ReadMode, ReadOp, ReadSnapshot, Source, SurveyOp, Types};

use super::analysis::Analysis;
use super::formula::{BASE, Formula};
use crate::environment::Environment;
use crate::sequence::{IndexRef, TableRead, TableSource};
use crate::stored_function;
use crate::tables::{Read, TableHandle};

/// A thread remembers so many index functions, of at most this size.
const KNOWN_FUNCTIONS_MAX: usize = 128;
const KNOWN_FUNCTION_BYTES_MAX: usize = 1024;

thread_local! {
    /// Decoding a function costs as much as reading a document, and each filter asks for all indexes of its table.
    static KNOWN_FUNCTIONS: RefCell<BTreeMap<Box<[u8]>, Rc<Formula>>> = const { RefCell::new(BTreeMap::new()) };
}

/// A path, and the table to which its values must refer.
type SurveyedField = (Arc<[Text]>, Option<TableId>);

/// An ordered index that can be read, or the primary key.
pub(super) struct OrderedIndex {
    pub(super) id: Option<IndexId>,
    pub(super) name: Text,
    /// What its function returns for a document of the base.
    pub(super) value: Rc<Formula>,
    pub(super) is_multi: bool,
    is_complete: OnceCell<bool>,
}

impl OrderedIndex {
    pub(super) fn is_compound(&self) -> bool {
        !self.is_multi && matches!(*self.value, Formula::Call(TermType::MakeArray, _))
    }

    /// The values by which it is sorted, the most significant first.
    pub(super) fn parts(&self) -> &[Formula] {
        match &*self.value {
            Formula::Call(_, parts) if self.is_compound() => parts,
            value => std::slice::from_ref(value),
        }
    }

    pub(super) fn reference(&self) -> Option<IndexRef> {
        self.id.map(|id| IndexRef { name: self.name.clone(), found: Ok(id) })
    }

    pub(super) fn description(&self) -> String {
        if self.id.is_some() { format!("the index `{}`", self.name) } else { "the primary key".to_owned() }
    }
}

pub(super) struct TableFacts<'a> {
    env: &'a Arc<Environment>,
    /// The read as the query has it.
    pub(super) read: TableRead,
    /// About how many documents the principal can see.
    pub(super) rows: u64,
    pub(super) is_partitioned: bool,
    pub(super) is_stored_here: bool,
    source_rows: OnceCell<Option<u64>>,
    indexes: OnceCell<Vec<OrderedIndex>>,
    snapshot: OnceCell<Option<ReadSnapshot>>,
    surveyed: RefCell<BTreeMap<SurveyedField, Option<Types>>>,
}

impl<'a> TableFacts<'a> {
    pub(super) fn new(env: &'a Arc<Environment>, read: &TableRead) -> Option<Self> {
        if read.table.system {
            return None;
        }

        let query = env.query().ok()?;
        let all = ReadOp { mode: read.mode, ..ReadOp::all(read.table.id) };
        let catalog = query.catalog();
        let table = catalog.table_by_id(read.table.id)?;
        let is_partitioned = table.partitioning.home.is_some();
        Some(Self {
            env,
            rows: query.open_table::<Read>(&read.table).ok()?.estimate(&all).ok()?,
            is_partitioned,
            is_stored_here: !is_partitioned && table.shards.len() <= 1 && !table.is_tiered,
            read: read.clone(),
            source_rows: OnceCell::new(),
            indexes: OnceCell::new(),
            snapshot: OnceCell::new(),
            surveyed: RefCell::default(),
        })
    }

    pub(super) fn handle(&self) -> Option<TableHandle<'_, Read>> {
        self.env.query().ok()?.open_table(&self.read.table).ok()
    }

    /// Whether the query reads all documents, by their primary keys.
    pub(super) fn is_scanned(&self) -> bool {
        self.read.index.is_none() && matches!(self.read.source, TableSource::All)
    }

    /// A read of all documents.
    pub(super) fn scan(&self) -> TableRead {
        TableRead::all(Arc::clone(&self.read.table), self.read.mode, self.read.site)
    }

    /// Number of rows in the keys or the range that the query names. `None` if reading them fails.
    pub(super) fn source_rows(&self) -> Option<u64> {
        *self.source_rows.get_or_init(|| match &self.read.source {
            TableSource::All if self.is_scanned() => Some(self.rows),
            TableSource::Raw(_) | TableSource::Search(_) => None,
            _ => self.handle()?.estimate(&self.read.clone().into_operation(None).ok()?).ok(),
        })
    }

    pub(super) fn indexes(&self) -> &[OrderedIndex] {
        self.indexes.get_or_init(|| self.list_indexes().unwrap_or_default())
    }

    fn list_indexes(&self) -> Option<Vec<OrderedIndex>> {
        let handle = self.handle().filter(|handle| handle.may_choose_index(None))?;
        let catalog = self.env.query().ok()?.catalog();
        let table = catalog.table_by_id(self.read.table.id)?;

        let mut indexes = Vec::with_capacity(table.indexes.len() + 1);
        for index in table.indexes.values() {
            if let IndexKind::Ordered { multi, .. } = index.kind
                && handle.may_choose_index(Some(index.id))
            {
                indexes.push(OrderedIndex {
                    id: Some(index.id),
                    name: index.name.clone(),
                    value: index_formula(&index.function),
                    is_multi: multi,
                    is_complete: OnceCell::new(),
                });
            }
        }
        indexes.push(OrderedIndex {
            id: None,
            name: table.primary_key.clone(),
            value: Rc::new(Formula::field(BASE, &table.primary_key)),
            is_multi: false,
            is_complete: OnceCell::from(true),
        });
        Some(indexes)
    }

    /// The index that the query names.
    pub(super) fn named_index(&self) -> Option<&OrderedIndex> {
        let id = self.read.index.as_ref().map(IndexRef::id).transpose().ok()?;
        self.indexes().iter().find(|index| index.id == id)
    }

    /// The state in which the facts hold, so that a read which relies on them must use it.
    pub(super) fn snapshot(&self) -> Option<ReadSnapshot> {
        let take = || {
            // A transaction has one state anyway, and an outdated read must not need the leaders of partitions.
            if self.env.transaction().is_some() || self.is_partitioned && self.read.mode == ReadMode::Outdated
            {
                return None;
            }

            // An index that became ready later would be incomplete in it.
            self.indexes();
            self.handle()?.lazy_snapshot().ok()
        };
        self.snapshot.get_or_init(take).clone()
    }

    /// About how many entries a range has.
    pub(super) fn entries(&self, index: &OrderedIndex, range: DatumRange) -> Option<u64> {
        self.handle()?.estimate(&self.read_op(index.id, range)).ok()
    }

    /// Whether an index has an entry for each document.
    pub(super) fn is_complete(&self, index: &OrderedIndex) -> bool {
        let count = |index| {
            let op = ReadOp { snapshot: Some(self.snapshot()?), ..self.read_op(index, DatumRange::all()) };
            self.handle()?.count_with_hidden(&op).ok()
        };
        let compare =
            || !index.is_multi && count(index.id).is_some_and(|entries| count(None) == Some(entries));
        *index.is_complete.get_or_init(compare)
    }

    fn read_op(&self, index: Option<IndexId>, range: DatumRange) -> ReadOp {
        let source = match index {
            Some(index) => Source::Index { index, ranges: vec![range] },
            None => Source::Primary(range),
        };
        ReadOp { mode: self.read.mode, ..ReadOp::new(self.read.table.id, source) }
    }

    /// The types of a field, if they can be found by reading at most about `rows_max` documents.
    pub(super) fn types(&self, path: &Arc<[Text]>, rows_max: u64) -> Option<Types> {
        self.survey(path, None, rows_max)
    }

    /// Whether `get` finds a document of another table for the value that a field has in any document.
    pub(super) fn refers_to(&self, path: &Arc<[Text]>, other: &Self, rows_max: u64) -> bool {
        let other = &other.read.table;
        other.view.is_none() && self.survey(path, Some(other.id), rows_max).is_some()
    }

    fn survey(&self, path: &Arc<[Text]>, referenced: Option<TableId>, rows_max: u64) -> Option<Types> {
        let survey = || {
            let TableRead { table, mode, .. } = &self.read;
            let snapshot = Some(self.snapshot()?);
            let op = SurveyOp {
                table: table.id,
                path: path.to_vec(),
                referenced,
                rows_max,
                mode: *mode,
                snapshot,
            };
            self.handle()?.survey(&op).ok()?
        };
        *self.surveyed.borrow_mut().entry((Arc::clone(path), referenced)).or_insert_with(survey)
    }
}

/// What the stored function of an index computes.
pub(super) fn index_formula(stored: &[u8]) -> Rc<Formula> {
    if let Some(known) = KNOWN_FUNCTIONS.with_borrow(|known| known.get(stored).cloned()) {
        return known;
    }

    // The options of the query do not apply to it.
    let env = Environment::of_rules(0.0);
    let formula = Rc::new(match stored_function::load(stored) {
        Ok(function) => Analysis::without_tables(&env).apply(&function, &[Formula::document(BASE)]),
        Err(_) => Formula::Opaque,
    });

    let was_interrupted = Cancel::is_current_cancelled() || inline_budget::before_row(0).is_err();
    if stored.len() <= KNOWN_FUNCTION_BYTES_MAX && !was_interrupted {
        KNOWN_FUNCTIONS.with_borrow_mut(|known| {
            if known.len() == KNOWN_FUNCTIONS_MAX {
                known.clear();
            }
            known.insert(stored.into(), Rc::clone(&formula));
        });
    }
    formula
}
