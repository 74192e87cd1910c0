//! Logical plans: trees of relational operators.

use std::sync::Arc;

use photondb_sql_functions::Function;

use crate::expr::{Column, Expr};
use crate::schema::Table;

/// A relational operator. `Filter`, `Project`, `Expand`, `Limit`, `With` and the inputs of aggregates keep the order
/// of a `Sort` below them.
#[derive(Clone, Debug, PartialEq)]
pub enum Plan {
    /// The rows of a table.
    Scan(Scan),
    /// Rows of expressions. A query without `FROM` reads one row without columns.
    Values(Vec<Column>, Vec<Vec<Expr>>),
    /// The rows for which a condition is true.
    Filter(Box<Plan>, Expr),
    /// Exactly these columns. One whose expression is that column itself is passed through.
    Project(Box<Plan>, Vec<(Column, Expr)>),
    /// Pairs of rows.
    Join(Box<Join>),
    /// The keys and then the aggregates of each group. Without keys, there is always one group.
    Aggregate(Box<Plan>, Vec<(Column, Expr)>, Vec<(Column, AggregateCall)>),
    /// The input's columns, and then the results of window functions.
    Window(Box<Plan>, Vec<(Column, WindowCall)>),
    /// For each row, the rows of set-returning functions side by side, padded with nulls. The columns are the input's,
    /// the functions', and optionally a number that counts from 1 for each row of the input.
    Expand(Box<Plan>, Vec<SetCall>, Option<Column>),
    /// The rows in an order.
    Sort(Box<Plan>, Vec<SortKey>),
    /// Of the rows with equal keys, the first one in an order. The result is not ordered.
    Distinct(Box<Plan>, Vec<Expr>, Vec<SortKey>),
    /// A part of the rows.
    Limit(Box<Plan>, Box<Limit>),
    /// Locks each row that is read from it, and leaves out those that `SKIP LOCKED` skips. It keeps their order.
    Lock(Box<Plan>, Vec<RowLocking>),
    /// Combines inputs whose columns have the types of the result's, by position. Only a union has more than two.
    Set(SetOperator, Vec<Column>, Vec<Plan>),
    /// Defines a common table as the first plan, and returns the second. Its rows are computed at most once.
    With(CommonTableId, Box<Plan>, Box<Plan>),
    /// The rows of a common table, or of the previous step of a recursion, with new columns by position.
    CommonTable(CommonTableId, Vec<Column>),
    /// A recursive union.
    Recursive(Box<Recursive>),
}

/// Identifies a table of `WITH` within a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CommonTableId(pub u32);

/// A read of a table.
#[derive(Clone, Debug, PartialEq)]
pub struct Scan {
    /// The table, which is not a plain view.
    pub table: Arc<Table>,
    /// The columns, and where their values come from.
    pub columns: Vec<(Column, Field)>,
    /// Restricts the read to what a text index finds.
    pub search: Option<Box<Search>>,
}

/// A value that a table has for each row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Field {
    /// The column at this position of [`Table::columns`].
    Column(usize),
    /// The whole document, as `jsonb`.
    Document,
    /// The stored primary key, as opaque `bytea`.
    Key,
    /// The relevance in a search, as `double precision`.
    Score,
}

/// A search in a text index.
#[derive(Clone, Debug, PartialEq)]
pub struct Search {
    /// The position in [`Table::indexes`].
    pub index: usize,
    /// The text of the query. Null finds nothing.
    pub query: Expr,
    /// How many of the best matches to return, with scores. Without it, all matches are returned without scores.
    pub best: Option<Expr>,
}

/// A join, which returns the columns of the left and then of the right side.
#[derive(Clone, Debug, PartialEq)]
pub struct Join {
    /// Which rows without a partner are kept.
    pub kind: JoinKind,
    /// The left side.
    pub left: Plan,
    /// The right side. In an inner or left join, it may refer to columns of the left side.
    pub right: Plan,
    /// The condition for pairs.
    pub condition: Expr,
}

/// The kinds of joins. A right join is a left join with swapped sides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    /// Only pairs.
    Inner,
    /// Pairs, and left rows without a partner.
    Left,
    /// Pairs, and the rows of both sides without a partner.
    Full,
    /// Left rows with a partner, with only their own columns. The optimizer makes it from subqueries.
    Semi,
    /// Left rows without a partner, with only their own columns. The optimizer makes it from subqueries.
    Anti,
}

/// A call of an aggregate function. `count(*)` has no arguments.
#[derive(Clone, Debug, PartialEq)]
pub struct AggregateCall {
    /// The function.
    pub function: &'static Function,
    /// Its arguments. The value of `WITHIN GROUP` is the last one, and also the key of `order`.
    pub arguments: Vec<Expr>,
    /// Whether equal arguments count once.
    pub is_distinct: bool,
    /// The condition of `FILTER`.
    pub filter: Option<Expr>,
    /// The order in which the function gets its arguments.
    pub order: Vec<SortKey>,
}

/// A call with `OVER`.
#[derive(Clone, Debug, PartialEq)]
pub struct WindowCall {
    /// A window function or an aggregate, without `DISTINCT` and an order of its own.
    pub call: AggregateCall,
    /// The keys of `PARTITION BY`.
    pub partition: Vec<Expr>,
    /// The order within a partition.
    pub order: Vec<SortKey>,
    /// What the offsets of the frame count.
    pub unit: FrameUnit,
    /// The first row of the frame.
    pub start: FrameBound,
    /// The last row of the frame.
    pub end: FrameBound,
}

/// What the offsets of a frame count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameUnit {
    /// Rows; offsets are `bigint`.
    Rows,
    /// Values of the only sort key; offsets have its type, or are intervals.
    Range,
    /// Groups of peers; offsets are `bigint`.
    Groups,
}

/// An end of a frame. Offsets refer to no columns.
#[derive(Clone, Debug, PartialEq)]
pub enum FrameBound {
    /// That end of the partition.
    Unbounded,
    /// A distance before the current row.
    Preceding(Expr),
    /// The current row, or its peers.
    CurrentRow,
    /// A distance after the current row.
    Following(Expr),
}

/// A call of a function that returns rows.
#[derive(Clone, Debug, PartialEq)]
pub struct SetCall {
    /// The function.
    pub function: &'static Function,
    /// Its arguments.
    pub arguments: Vec<Expr>,
    /// All columns of its rows.
    pub columns: Vec<Column>,
}

/// A key of an order.
#[derive(Clone, Debug, PartialEq)]
pub struct SortKey {
    /// The value.
    pub expr: Expr,
    /// Whether larger values come first.
    pub is_descending: bool,
    /// Whether nulls come before all values.
    pub nulls_first: bool,
}

/// `OFFSET` and `LIMIT`, as `bigint`. Null counts as absent; negative values are errors 2201X and 2201W.
#[derive(Clone, Debug, PartialEq)]
pub struct Limit {
    /// How many rows are skipped.
    pub offset: Option<Expr>,
    /// How many rows are returned at most.
    pub count: Option<Expr>,
}

/// A set operation. A union without `ALL` is a [`Plan::Distinct`] above one with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetOperator {
    /// `UNION ALL`
    UnionAll,
    /// `INTERSECT`
    Intersect,
    /// `INTERSECT ALL`
    IntersectAll,
    /// `EXCEPT`
    Except,
    /// `EXCEPT ALL`
    ExceptAll,
}

/// The union of a first step and of repeated steps, until one returns no rows.
#[derive(Clone, Debug, PartialEq)]
pub struct Recursive {
    /// The table by which `step` reads the rows of the previous step.
    pub id: CommonTableId,
    /// The columns, which those of both plans match by position.
    pub columns: Vec<Column>,
    /// The first rows.
    pub base: Plan,
    /// The next rows.
    pub step: Plan,
    /// Whether rows that were returned before are dropped.
    pub is_distinct: bool,
}

/// How `FOR UPDATE` or `FOR SHARE` locks the rows of one table.
#[derive(Clone, Debug, PartialEq)]
pub struct RowLocking {
    /// The id of the table.
    pub table: u128,
    /// The [`Field::Key`] of a row. It is null where an outer join has found none.
    pub key: Expr,
    /// What others cannot do with the row.
    pub strength: LockStrength,
    /// What happens if another transaction has locked it.
    pub wait: LockWait,
}

/// The clauses that lock rows, from the weakest on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockStrength {
    /// `FOR KEY SHARE`
    KeyShare,
    /// `FOR SHARE`
    Share,
    /// `FOR NO KEY UPDATE`
    NoKeyUpdate,
    /// `FOR UPDATE`
    Update,
}

/// What a statement does about a lock of another transaction. Of several choices, the last one here applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockWait {
    /// It waits.
    Wait,
    /// `SKIP LOCKED`
    Skip,
    /// `NOWAIT`
    Fail,
}
