//! The one rule for work in advance: it may cost only as much as the query does as it is written.
//!
//! Collecting keys, building a hash table, or reading a subquery or the right side of a join is paid before the first row.
//! A read that may end early therefore begins without that work, and is [revised](crate::sequence) once its rows have cost
//! as much. Costs are counted in documents that a scan reads in the same time.

use std::cell::{Cell, OnceCell};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use parking_lot::Mutex;
use photondb_base::IndexId;
use photondb_reql::TermId;

use super::analysis::Analysis;
use super::formula::{BASE, Formula};
use super::table_facts::TableFacts;
use crate::environment::Environment;
use crate::sequence::{Sequence, Source, Stage, TableSource};

/// Collecting and sorting a key of an index.
pub(super) const KEY_COST: u64 = 2;
/// Matching a branch of a disjunction with the indexes, and counting its entries.
pub(super) const BRANCH_COST: u64 = 24;
/// Opening a subquery.
pub(crate) const SUBQUERY_COST: u64 = 64;

/// So much work is small beside that of receiving and answering any query.
const FREE_IN_QUERY: u64 = 256;
/// The same for a subquery that runs for each row.
const FREE_IN_SUBQUERY: u64 = SUBQUERY_COST / 2;
/// The same for a read that needs other servers or cold files.
const FREE_IN_REMOTE_READ: u64 = 512;
/// Such a read fetches its documents until it is revised, so that happens once, and after at most so many.
const REMOTE_ROWS_MAX: u64 = 1024;
/// A query that writes finds so many rows in one batch, before its first write.
const ROWS_BEFORE_WRITING_MAX: u64 = 64;

/// A query remembers so many [`EarlyEnders`].
const EARLY_ENDERS_MAX: usize = 16;

/// The `table` terms of subqueries that have ended before a plan gained anything. Planning is work in advance too, so their
/// next runs begin without it.
#[derive(Default)]
pub(super) struct EarlyEnders(Mutex<Vec<TermId>>);

/// How much work a read may do before its next row.
pub(super) struct Advance {
    /// What is allowed before any row has been read.
    free: u64,
    budget: u64,
    /// The budget at the end of the read. Dearer work never pays.
    budget_max: u64,
    /// An explained query shows the plan that would be used in the end.
    is_explained: bool,
    /// The cost of the cheapest work that has to wait.
    postponed: Cell<Option<u64>>,
}

/// On which terms a plan holds.
#[derive(Default)]
pub(crate) struct Proviso {
    /// After so many documents, work that was postponed has become worthwhile.
    pub(crate) rows_max: Option<u64>,
    /// An index that the query has not named, and that must not be dropped.
    pub(crate) index: Option<IndexId>,
    /// The documents must be counted here, because they pay for a hash table.
    pub(crate) ledger: Option<Arc<AtomicU64>>,
    pub(crate) order: ReadOrder,
}

/// In which order the query reads its documents as it is written.
#[derive(Default)]
pub(crate) enum ReadOrder {
    /// By their primary keys.
    #[default]
    Keys,
    /// By a value, and then by their primary keys.
    Value(Formula),
    /// A document does not show how far the read has come.
    Unknown,
}

/// What the rewrites have come to rely on.
#[derive(Default)]
pub(super) struct Reliance {
    pub(super) index: Cell<Option<IndexId>>,
    pub(super) ledger: OnceCell<Arc<AtomicU64>>,
}

/// Whether a read keeps the plan that has found its first batch. A later plan could read the query's own writes.
pub(crate) fn is_settled_by_first_batch(env: &Environment, sequence: &Sequence) -> bool {
    sequence.rows_needed.is_some_and(|needed| needed > ROWS_BEFORE_WRITING_MAX) && !env.is_repeatable()
}

impl Advance {
    pub(super) const fn unlimited() -> Self {
        let postponed = Cell::new(None);
        Self { free: 0, budget: u64::MAX, budget_max: u64::MAX, is_explained: false, postponed }
    }

    pub(super) fn of(
        env: &Environment,
        sequence: &Sequence,
        table: &TableFacts<'_>,
        is_repeated: bool,
    ) -> Self {
        if env.options.narrowing.rows_min == 0 {
            return Self::unlimited();
        }

        let free = match (table.is_stored_here, is_repeated) {
            (false, _) => FREE_IN_REMOTE_READ,
            (true, false) => FREE_IN_QUERY,
            (true, true) => FREE_IN_SUBQUERY,
        };
        // Counting takes a round trip to partitions.
        let all_rows =
            if table.is_partitioned { table.rows } else { table.source_rows().unwrap_or(table.rows) };
        let paid_rows = match sequence.rows_needed {
            _ if !table.is_stored_here && sequence.rows_read > 0 => all_rows,
            // A read that could not be revised any more would go on fetching its documents.
            Some(needed) if table.is_stored_here || !is_settled_by_first_batch(env, sequence) => {
                needed.saturating_add(sequence.rows_read).min(all_rows)
            }
            _ => all_rows,
        };
        Self {
            free,
            budget: free + paid_rows,
            budget_max: free + all_rows,
            is_explained: env.explainer().is_some(),
            postponed: Cell::new(None),
        }
    }

    pub(super) fn budget(&self) -> u64 {
        self.budget
    }

    /// Whether the budget will not grow any more.
    pub(super) fn is_final(&self) -> bool {
        self.budget == self.budget_max
    }

    /// Whether some work may be done now. If it may only be done later, the read will be revised then.
    pub(super) fn affords(&self, cost: u64) -> bool {
        if cost <= self.budget {
            return true;
        }
        if cost > self.budget_max {
            return false;
        }
        self.postponed.set(Some(self.postponed.get().map_or(cost, |cheapest| cheapest.min(cost))));
        self.is_explained
    }

    /// The same for work that spares each row a subquery.
    pub(super) fn affords_instead_of_subqueries(&self, cost: u64) -> bool {
        self.affords(self.free.min(cost) + cost.saturating_sub(self.free).div_ceil(SUBQUERY_COST))
    }

    /// Notes that work of an unknown cost was given up, so that it is tried again with a multiple of the budget.
    pub(super) fn try_again_later(&self) {
        self.affords(self.budget.saturating_mul(4).min(self.budget_max));
    }

    pub(super) fn has_postponed(&self) -> bool {
        self.postponed.get().is_some() && !self.is_explained
    }
}

impl Analysis<'_> {
    /// The terms on which the rewrites so far hold.
    pub(crate) fn proviso(&self) -> Proviso {
        let Advance { budget, postponed, .. } = &self.advance;
        let index = self.reliance.index.get();
        let ledger = self.reliance.ledger.get().cloned();
        if postponed.get().is_none() && index.is_none() && ledger.is_none() {
            return Proviso::default();
        }

        let order = self.read_order();
        // The budget at least doubles, so that a read is planned only a few times.
        let rows_max = match (postponed.get(), &order) {
            (None, _) | (_, ReadOrder::Unknown) => None,
            (Some(cost), _) if self.base().is_stored_here => Some((cost - budget).max(*budget)),
            (Some(_), _) => Some(REMOTE_ROWS_MAX),
        };
        Proviso { rows_max, index, ledger, order }
    }

    fn read_order(&self) -> ReadOrder {
        if self.is_in_key_order() {
            return ReadOrder::Keys;
        }
        match self.base().named_index() {
            Some(index) if !index.is_multi && index.value.is_of(BASE) => {
                ReadOrder::Value(Formula::clone(&index.value))
            }
            _ => ReadOrder::Unknown,
        }
    }

    /// Notes a subquery that still scans its table after it has been planned, and may end early.
    pub(crate) fn note_fruitless(&self, planned: &Sequence) {
        let Source::Table(read) = &planned.source else { return };
        let has_subquery = |stage: &Stage| matches!(stage, Stage::Filter { predicate, .. } if !predicate.determinism().allows_folding());
        let is_fruitless = read.index.is_none()
            && matches!(read.source, TableSource::All)
            && !self.advance.is_final()
            && !self.advance.is_explained
            && self.advance.free == FREE_IN_SUBQUERY
            && self.stages.iter().all(|stage| !stage.has_evaluated_subquery)
            && !planned.stages.iter().any(has_subquery);
        if is_fruitless && let Ok(query) = self.env.query() {
            let mut sites = query.planner().early_enders.0.lock();
            if sites.len() < EARLY_ENDERS_MAX && !sites.contains(&read.site) {
                sites.push(read.site);
            }
        }
    }
}

impl Proviso {
    /// The terms on which a sequence can begin without any plan, if its last run has ended early.
    pub(crate) fn of_early_ender(env: &Environment, sequence: &Sequence) -> Option<Self> {
        let (Source::Table(read), Some(needed)) = (&sequence.source, sequence.rows_needed) else {
            return None;
        };
        let is_scanned = read.index.is_none() && matches!(read.source, TableSource::All);
        if !is_scanned || sequence.stages.is_empty() || needed > ROWS_BEFORE_WRITING_MAX {
            return None;
        }
        let is_known = env.query().ok()?.planner_if_used()?.early_enders.0.lock().contains(&read.site);
        is_known.then(|| Self { rows_max: Some(needed + FREE_IN_SUBQUERY), ..Self::default() })
    }

    /// Notes that a sequence has not ended early.
    pub(crate) fn forget_early_ender(env: &Environment, sequence: &Sequence) {
        let planner = env.query().ok().and_then(|query| query.planner_if_used());
        if let Some((planner, read)) = planner.zip(sequence.base_read()) {
            planner.early_enders.0.lock().retain(|site| *site != read.site);
        }
    }

    /// Whether the plan holds until the end of its read, whatever happens.
    pub(crate) fn is_empty(&self) -> bool {
        self.rows_max.is_none() && self.index.is_none() && self.ledger.is_none()
    }

    /// The terms of a join together with those of the read from which it starts.
    pub(crate) fn and(self, of_read: Self) -> Self {
        let rows_max = self.rows_max.into_iter().chain(of_read.rows_max).min();
        if of_read.is_empty() { self } else { Self { rows_max, ..of_read } }
    }
}
