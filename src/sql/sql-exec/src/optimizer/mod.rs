//! Rewrites logical plans, and chooses how tables are read.
//!
//! One pass from the top moves conditions down, turns subqueries into joins, and orders the joins. The subqueries that
//! remain are optimized when they are compiled. The only statistics are row counts and unique keys. Where a choice
//! depends on values, the plan keeps its candidates, and the scan counts their rows when it runs.

mod analysis;
mod candidates;
mod conditions;
mod constraints;
mod decorrelation;
mod estimate;
mod formulas;
mod join_order;
mod ordered_plan;
mod paths;
mod postponement;
mod pushdown;

use std::sync::Arc;

use photondb_sql_plan::{Column, ColumnId, CommonTableId, Plan, Table};
use photondb_sql_value::Type;
use photondb_sql_value::budget::unmeasured;
use rustc_hash::FxHashMap;

use crate::reader::Statistics;
pub(crate) use analysis::{
    ColumnSet, as_column, calls_volatile_routine, has_subquery, is_lateral, is_ordered, is_volatile,
    is_volatile_plan, keeps_values, outer_columns, outer_tables, references,
};
pub(crate) use candidates::Candidates;
pub(crate) use conditions::{EquiJoin, conjunction, conjuncts, join_key};
pub(crate) use constraints::{Constraints, LOWER_BOUNDS, Test, UPPER_BOUNDS, lexeme_part};
pub use constraints::{SingleRow, single_row};
pub(crate) use ordered_plan::{Lookups, OrderedPlan};
pub(crate) use paths::{Path, is_usable};

pub(crate) struct Optimizer<'a> {
    statistics: &'a dyn Statistics,
    /// The sizes of the tables that were asked for.
    pub row_counts: Vec<(Arc<Table>, u64)>,
    common_table_rows: FxHashMap<CommonTableId, f64>,
    /// The binder numbers columns from zero upwards, and the optimizer from the largest number downwards.
    last_column: u32,
}

impl<'a> Optimizer<'a> {
    pub fn new(statistics: &'a dyn Statistics) -> Self {
        Self {
            statistics,
            row_counts: Vec::new(),
            common_table_rows: FxHashMap::default(),
            last_column: u32::MAX,
        }
    }

    /// A plan with the same rows. It may have more columns, in another order.
    pub fn optimize(&mut self, plan: Plan) -> Plan {
        self.push(plan, Vec::new())
    }

    pub fn new_column(&mut self, ty: Type) -> Column {
        self.last_column -= 1;
        Column { id: ColumnId(self.last_column), ty }
    }

    /// The size of a table that is part of a join, or else 0. Other plans do not depend on it.
    pub fn known_rows(&self, table: &Arc<Table>) -> f64 {
        self.row_counts
            .iter()
            .find(|(other, _)| Arc::ptr_eq(other, table))
            .map_or(0.0, |(_, rows)| (*rows).max(1) as f64)
    }

    fn table_rows(&mut self, table: &Arc<Table>) -> f64 {
        if self.known_rows(table) == 0.0 {
            self.row_counts.push((Arc::clone(table), unmeasured(|| self.statistics.estimated_rows(table))));
        }
        self.known_rows(table)
    }
}
