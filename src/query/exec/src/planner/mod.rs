//! Finds a cheaper way to the rows of a sequence than the one that its terms spell out.
//!
//! An [`Analysis`] restates the stages and joins of a sequence as *steps*, which are [formulas](Formula) over the documents
//! of its tables. The rewrites only look at steps, so they work through any combination of terms.
//!
//! Invariant: a rewrite changes neither the rows, nor their order, nor an error other than an exceeded limit. So a step may
//! only be skipped for some rows if it is *proven* to fail for none (`docs/decisions/051-the-planner-of-reql.md`).

mod access;
mod advance;
mod advice;
mod analysis;
mod bounds;
mod candidates;
mod formula;
mod formula_function;
mod hashed_rows;
mod join_keys;
mod named_source;
mod ordered_walk;
mod proof;
mod pushdown;
mod repeated_scans;
mod searches;
mod semi_join;
mod skip_scan;
mod subqueries;
mod table_facts;
mod translation;

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use photondb_plan::read::Rewrite;
use photondb_reql::{Effect, TermType as T};

use crate::environment::{Environment, QueryContext};

pub(crate) use advance::{Proviso, ReadOrder, SUBQUERY_COST, is_settled_by_first_batch};
pub(crate) use analysis::{Analysis, JoinShape, Reshaping};
pub(crate) use formula::{Formula, Projection};
pub(crate) use hashed_rows::HashedRows;
pub(crate) use join_keys::{JoinIndex, JoinKeys};
pub(crate) use ordered_walk::FirstRowsPlan;
pub(crate) use searches::{count_search, search_by_filter};
pub(crate) use subqueries::is_plain_selection;

/// Indexes are suggested for so many reads of a query.
const ADVISED_READS_MAX: u32 = 16;

/// What the planner remembers during a query.
#[derive(Default)]
pub(crate) struct PlannerState {
    is_repeatable: OnceLock<bool>,
    scans: repeated_scans::RepeatedScans,
    searches: searches::Searches,
    early_enders: advance::EarlyEnders,
    /// Whether a subquery that does not use the row was too dear to be evaluated in advance.
    has_left_subquery: AtomicBool,
    advised_reads: AtomicU32,
}

impl PlannerState {
    /// Counts a read that could use an index. A subquery would get the same advice for each row.
    fn has_advised_enough(&self) -> bool {
        self.advised_reads.fetch_add(1, Ordering::Relaxed) >= ADVISED_READS_MAX
    }
}

impl Environment {
    pub(crate) fn allows(&self, rewrite: Rewrite) -> bool {
        self.options.rewrites.has(rewrite)
    }

    /// Whether it makes no difference when and how often the parts of the query are evaluated.
    pub(crate) fn is_repeatable(&self) -> bool {
        let is_repeatable = |(_, term): (_, T)| {
            term.info().effect == Effect::Read
                && !matches!(term, T::Changes | T::Javascript | T::Random | T::Uuid | T::Sample)
        };
        let Ok(query) = self.query() else { return false };
        *query.planner().is_repeatable.get_or_init(|| self.ast.terms().all(is_repeatable))
    }

    /// Whether a subquery that does not use the row keeps the value that it has when it is first needed.
    pub(crate) fn keeps_subqueries(&self) -> bool {
        let planner = self.query().ok().and_then(QueryContext::planner_if_used);
        planner.is_some_and(|planner| planner.has_left_subquery.load(Ordering::Relaxed))
    }

    /// Lists a rewrite in the plan of an explained query.
    pub(crate) fn note_rewrite(&self, sentence: impl FnOnce() -> String) {
        if let Some(explainer) = self.explainer() {
            explainer.note_rewrite(sentence());
        }
    }
}
