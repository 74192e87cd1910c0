//! Chooses among the paths of a scan by counting their rows.

use photondb_sql_value::Result;
use smallvec::SmallVec;

use super::selection::{Selection, Selector};
use super::{FETCH_COST, TableScan};
use crate::expression::Scalar;
use crate::operators::Trial;
use crate::optimizer::{Candidates, Path};
use crate::reader::Access;
use crate::scope::Scope;

/// Reading so few rows takes no longer than looking for a better path.
const FEW_ROWS: u64 = 8;
/// An index that finds no more rows is never given up for a scan, on which a transaction would depend as a whole.
const KEPT_INDEX_ROWS: u64 = 1000;
/// A union keeps the keys of its rows in memory.
const UNION_ROWS_MAX: u64 = 100_000;

/// Reads whose union has all matching rows.
pub(super) type Selections = SmallVec<[Selection; 1]>;

#[derive(Default)]
pub(super) struct Counted {
    pub selections: Selections,
    rows: u64,
    /// In scanned rows.
    pub cost: f64,
}

impl TableScan {
    /// The cheapest way to read all matching rows. `None` if the rows of the planned path cannot be counted.
    pub(super) fn cheapest(&self, reads_all: bool, scope: &Scope) -> Result<Option<Counted>> {
        let Some(planned) = self.count(self.selector(scope).select(&self.path)?, scope) else {
            return Ok(None);
        };
        let best = self.improve(Some(planned), &self.candidates, scope);
        let may_scan = reads_all && best.as_ref().is_some_and(|best| best.rows > KEPT_INDEX_ROWS);
        Ok(cheaper(best, may_scan.then(|| self.count(Selection::All, scope)).flatten()))
    }

    /// The ordered path, with the number of rows after which the trial has failed. `None` if it is hopeless.
    pub(super) fn try_in_order(&self, trial: &Trial, scope: &Scope) -> Option<(Selection, u64)> {
        let selector = self.selector(scope);
        let mut ordered = selector.passes_guard(&self.path).then(|| selector.select(&self.path).ok())??;
        let ordered_rows = scope.context().reader.estimate(&self.table, ordered.access())?;
        let Some(rival) =
            self.improve(None, &self.candidates, scope).filter(|rival| rival.rows < ordered_rows)
        else {
            return Some((ordered, trial.lookups_max(ordered_rows)?));
        };
        // An index lists the rows with one value in the order of their primary keys.
        if let (Selection::Range(range), [Selection::Keys { index, keys }]) =
            (&mut ordered, &rival.selections[..])
            && self.table.indexes[range.index].stored_name.is_none()
            && let [key] = &keys[..]
            && key.len() == self.table.indexes[*index].parts().len()
            && !key[0].is_null()
        {
            range.within = Some((*index, key.clone()));
        } else if trial.wanted_rows as f64 * ordered_rows as f64 > (rival.rows as f64).powi(2) {
            // Even if the matches are spread evenly, the first ones take longer to find than all of them.
            return None;
        }
        Some((ordered, trial.lookups_max(rival.rows)?.min(rival.rows + FEW_ROWS)))
    }

    fn improve(
        &self,
        mut best: Option<Counted>,
        candidates: &Candidates<Scalar>,
        scope: &Scope,
    ) -> Option<Counted> {
        let selector = Selector { table: &self.table, constraints: &candidates.constraints, scope };
        // Other conditions may guard a value that fails, so errors are left to the filter.
        let count_path = |path: &Path| {
            self.count(selector.passes_guard(path).then(|| selector.select(path).ok())??, scope)
        };
        let unions = candidates.unions.iter().map(|branches| self.count_union(branches, scope));
        let mut others = candidates.paths.iter().map(count_path).chain(unions);
        while best.as_ref().is_none_or(|best| best.rows > FEW_ROWS)
            && let Some(other) = others.next()
        {
            best = cheaper(best, other);
        }
        best
    }

    fn count_union(&self, branches: &[Candidates<Scalar>], scope: &Scope) -> Option<Counted> {
        branches.iter().try_fold(Counted::default(), |mut union, branch| {
            let Counted { selections, rows, .. } = self.improve(None, branch, scope)?;
            union.selections.extend(selections);
            union.rows += rows;
            union.cost += rows as f64 * FETCH_COST;
            (union.rows <= UNION_ROWS_MAX).then_some(union)
        })
    }

    fn count(&self, selection: Selection, scope: &Scope) -> Option<Counted> {
        let access = selection.access();
        let rows = scope.context().reader.estimate(&self.table, access)?;
        let is_secondary = matches!(access, Access::Keys { index, .. } | Access::Lexemes { index, .. } | Access::Range { index, .. } if self.table.indexes[index].stored_name.is_some());
        let cost = rows as f64 * if is_secondary { FETCH_COST } else { 1.0 };
        Some(Counted { selections: [selection].into(), rows, cost })
    }
}

/// The first one wins a tie.
fn cheaper(first: Option<Counted>, second: Option<Counted>) -> Option<Counted> {
    first.into_iter().chain(second).min_by(|left, right| left.cost.total_cmp(&right.cost))
}
