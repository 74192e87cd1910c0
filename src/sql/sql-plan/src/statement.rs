//! Queries and writes whose names and types are resolved.

use std::sync::Arc;

use photondb_sql_value::Type;

use crate::expr::{Column, Expr};
use crate::plan::{Field, Plan};
use crate::schema::Table;

/// A query or a write that is ready to be optimized. It depends on the schema, but not on time or settings.
#[derive(Clone, Debug)]
pub struct BoundStatement {
    /// What it does.
    pub action: Action,
    /// The tables of a `WITH` that has writes. They are computed before the action, in this order. Each of their columns
    /// becomes a further parameter, as an array.
    pub steps: Vec<Step>,
    /// The types of its parameters.
    pub parameters: Vec<Type>,
    /// The columns of the result, or `None` for a write without `RETURNING`.
    pub columns: Option<Vec<OutputColumn>>,
    /// All tables and views that it names, also through views.
    pub tables: Vec<Arc<Table>>,

    /// Whether it could mean something else if a sample has missed a field.
    pub needs_all_fields: bool,
    /// Whether a select list has a `*`.
    pub has_wildcard: bool,
    /// The least stable of the stored functions that it calls.
    pub routines: Option<crate::Stability>,
}

/// A query or a write within `WITH`.
#[derive(Clone, Debug)]
pub struct Step {
    /// What it does.
    pub action: Action,
    /// The number of its columns.
    pub width: usize,
}

/// A column of a result.
#[derive(Clone, Debug, PartialEq)]
pub struct OutputColumn {
    /// Its name, which need not be unique.
    pub name: String,
    /// Its type.
    pub ty: Type,
    /// The OID of a table and the number of its column, from 1, if the value comes straight from there.
    pub origin: Option<(u32, i16)>,
}

/// What a statement does.
#[derive(Clone, Debug)]
pub enum Action {
    /// Returns the rows of a plan.
    Query(Plan),
    /// Changes a table.
    Write(Box<Write>),
}

/// An `INSERT`, `UPDATE` or `DELETE`. All values have the types of their columns.
#[derive(Clone, Debug)]
pub struct Write {
    /// The table that changes.
    pub table: Arc<Table>,
    /// The change.
    pub change: Change,
    /// The columns by which `returning` reads the row as it was stored, or as it was before a deletion.
    pub written: Vec<(Column, Field)>,
    /// The expressions of `RETURNING`. They may also read columns of [`Targets::plan`].
    pub returning: Vec<Expr>,
}

/// The kinds of writes.
#[derive(Clone, Debug)]
pub enum Change {
    /// Adds rows.
    Insert(Insert),
    /// Changes rows. The values read columns of [`Targets::plan`].
    Update(Targets, Vec<Assignment>),
    /// Removes rows.
    Delete(Targets),
}

/// The rows that are updated or deleted.
#[derive(Clone, Debug)]
pub struct Targets {
    /// A scan of the table, perhaps joined with others, and a filter. A join can return a row several times.
    pub plan: Plan,
    /// The column with their [`Field::Key`].
    pub key: Column,
    /// Whether they are deleted rows. An update recovers them, and a deletion removes them for good.
    pub are_deleted: bool,
}

/// A column or the whole document, with its new value. `None` stands for `DEFAULT`.
pub type Assignment = (Field, Option<Expr>);

/// The rows that are inserted.
#[derive(Clone, Debug)]
pub struct Insert {
    /// The columns that get values, or the whole document. Other columns get their defaults.
    pub fields: Vec<Field>,
    /// The values, in the order of `fields`.
    pub source: InsertSource,
    /// What happens to a row whose key is taken.
    pub on_conflict: Option<Box<OnConflict>>,
}

/// Where inserted values come from.
#[derive(Clone, Debug)]
pub enum InsertSource {
    /// Rows of expressions. `None` stands for `DEFAULT`.
    Values(Vec<Vec<Option<Expr>>>),
    /// The rows of a query.
    Query(Plan),
}

/// The clause `ON CONFLICT`.
#[derive(Clone, Debug)]
pub struct OnConflict {
    /// The positions in [`Table::indexes`] of the unique keys that it concerns.
    pub indexes: Vec<usize>,
    /// The columns by which the expressions read the stored row.
    pub existing: Vec<(Column, Field)>,
    /// The columns by which the expressions read the proposed row, with its defaults.
    pub excluded: Vec<(Column, Field)>,
    /// The changes of the stored row. There are none for `DO NOTHING`.
    pub assignments: Vec<Assignment>,
    /// The condition for changing it.
    pub condition: Option<Expr>,
}
