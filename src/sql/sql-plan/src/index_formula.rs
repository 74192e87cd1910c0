//! What queries know about partial indexes and indexes on expressions.
//!
//! The *parts* of an index are numbers: the position of a column, or [`FIRST_COMPUTED_PART`] plus the position of a
//! [`ComputedPart`] of the table. In the expressions here, the id of a column is its position.

use crate::expr::Expr;
use crate::schema::{Index, IndexKind, Table, TableColumn};

/// The number of the first expression among the parts of a table's indexes.
pub const FIRST_COMPUTED_PART: usize = 1 << 24;

/// An ordered index that has a condition or expressions.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexFormula {
    /// What it is ordered by.
    pub parts: Vec<usize>,
    /// It has only the rows for which this is true.
    pub condition: Option<Expr>,
    /// The columns that the condition reads.
    pub tested_columns: Vec<usize>,
    /// Whether it also lacks rows whose values it cannot compute exactly.
    pub may_omit_rows: bool,
}

/// An expression that is part of an index.
#[derive(Clone, Debug, PartialEq)]
pub struct ComputedPart {
    /// Its value.
    pub expr: Expr,
    /// Its type, and whether it can be null.
    pub column: TableColumn,
    /// The case to which it converts a text, if the index has converted only the letters of ASCII.
    pub case: Option<LetterCase>,
}

/// The result of `lower` or `upper`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LetterCase {
    /// Small letters.
    Lower,
    /// Capital letters.
    Upper,
}

impl Table {
    /// The expression that a part of an index is, unless it is a column.
    pub fn computed_part(&self, part: usize) -> Option<&ComputedPart> {
        self.computed_parts.get(part.checked_sub(FIRST_COMPUTED_PART)?)
    }

    /// Describes the values of a part of an index.
    pub fn part(&self, part: usize) -> &TableColumn {
        self.computed_part(part).map_or_else(|| &self.columns[part], |computed| &computed.column)
    }
}

impl Index {
    /// What it is ordered by. Empty if queries cannot search it for values.
    pub fn parts(&self) -> &[usize] {
        match &self.formula {
            Some(formula) => &formula.parts,
            None if self.kind == IndexKind::Ordered && self.predicate.is_none() => &self.columns,
            None => &[],
        }
    }

    /// Whether it lacks rows whose values it cannot compute exactly.
    pub fn may_omit_rows(&self) -> bool {
        self.formula.as_ref().is_some_and(|formula| formula.may_omit_rows)
    }
}
