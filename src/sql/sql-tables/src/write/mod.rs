//! Running `INSERT`, `UPDATE` and `DELETE`.

mod assignments;
mod conflict;
mod destination;
mod insert;
mod modify;
mod packing;
mod parts;
mod returning;
mod single_row;
mod triggered;
mod zoned_checks;

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_sql_exec::{Context, PreparedQuery, Row, Statistics};
use photondb_sql_plan::{Change, Column, ColumnId, Expr, ExprKind, Field, Table, Write};
use photondb_sql_value::Result;
use photondb_table::Verb;

use self::destination::Destination;
use self::insert::PreparedInsert;
pub use self::insert::{Visibility, insert_rows};
use self::modify::Modification;
use self::single_row::SingleRowWrite;
use crate::Tables;

/// A write that can run many times.
pub struct PreparedWrite {
    table: Arc<Table>,
    verb: Verb,
    method: Method,
}

enum Method {
    Insert(Box<PreparedInsert>),
    SingleRow(Box<SingleRowWrite>),
    Modify(Box<Modification>),
}

/// The result of a write.
#[derive(Debug, Default)]
pub struct Written {
    /// Number of rows that were inserted, updated or deleted.
    pub count: u64,
    /// The rows of `RETURNING`.
    pub rows: Vec<Row>,
}

/// One run of a prepared write.
struct Execution<'a> {
    destination: Destination<'a>,
    table: &'a Arc<Table>,
    tables: &'a Tables,
    context: &'a Context,
}

impl PreparedWrite {
    /// Plans a write.
    pub fn new(write: &Write, statistics: &dyn Statistics) -> Result<Self> {
        let modify = |targets, assignments| -> Result<Method> {
            Ok(match SingleRowWrite::new(write, targets, assignments, statistics)? {
                Some(single) => Method::SingleRow(Box::new(single)),
                None => Method::Modify(Box::new(Modification::new(write, targets, assignments, statistics)?)),
            })
        };
        let (verb, method) = match &write.change {
            Change::Insert(insert) => {
                (Verb::Insert, Method::Insert(Box::new(PreparedInsert::new(write, insert, statistics)?)))
            }
            Change::Update(targets, assignments) => (Verb::Update, modify(targets, assignments.as_slice())?),
            Change::Delete(targets) => (Verb::Delete, modify(targets, &[])?),
        };
        Ok(Self { table: Arc::clone(&write.table), verb, method })
    }

    /// Whether it is only atomic in a transaction. Without one, it commits in parts. Other writes are one short operation on
    /// a single row.
    pub fn needs_transaction(&self) -> bool {
        match &self.method {
            Method::Insert(insert) => insert.needs_transaction(),
            Method::SingleRow(single) => single.needs_transaction(),
            Method::Modify(_) => true,
        }
    }

    /// The table that it changes.
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// Whether it should be planned again, because the sizes of its tables have changed much.
    pub fn is_stale(&self, statistics: &dyn Statistics) -> bool {
        self.query().is_some_and(|query| query.is_stale(statistics))
    }

    /// The lines of `EXPLAIN`.
    pub fn explain(&self) -> Vec<String> {
        let by_key = if matches!(self.method, Method::SingleRow(_)) { " by primary key" } else { "" };
        let input =
            self.query().into_iter().flat_map(|query| query.explain()).map(|line| format!("  {line}"));
        [format!("{:?} on {}{by_key}", self.verb, self.table.name)].into_iter().chain(input).collect()
    }

    /// Runs it. `context` must read from `tables`. After an error in a transaction, the caller must undo the statement.
    pub fn run(&self, tables: &Tables, context: &Context) -> Result<Written> {
        let execution = self.start(tables, context)?;
        match &self.method {
            Method::Insert(insert) => insert.run(&execution),
            Method::SingleRow(single) => single.run(&execution, self.verb),
            Method::Modify(modification) => modification.run(&execution, self.verb),
        }
    }

    /// The same for an `INSERT` whose first row stands for many. The context has `width` parameters for each of them.
    pub fn run_for_rows(&self, tables: &Tables, context: &Context, width: usize) -> Result<Written> {
        let Method::Insert(insert) = &self.method else {
            return Err(photondb_sql_value::Error::internal("rows of parameters need INSERT"));
        };
        insert.run_for_rows(&self.start(tables, context)?, width)
    }

    fn start<'a>(&'a self, tables: &'a Tables, context: &'a Context) -> Result<Execution<'a>> {
        let destination = Destination::open(tables, &self.table, self.verb, context.environment.as_ref())?;
        Ok(Execution { destination, table: &self.table, tables, context })
    }

    fn query(&self) -> Option<&PreparedQuery> {
        match &self.method {
            Method::Insert(insert) => insert.query(),
            Method::SingleRow(_) => None,
            Method::Modify(modification) => Some(&modification.targets),
        }
    }
}

/// The columns that some expressions read.
struct UsedColumns(BTreeSet<ColumnId>);

impl UsedColumns {
    fn new<'a>(expressions: impl IntoIterator<Item = &'a Expr>) -> Self {
        let mut used = BTreeSet::new();
        for expression in expressions {
            expression.visit(&mut |part| {
                if let ExprKind::Column(id) = part.kind {
                    used.insert(id);
                }
            });
        }
        Self(used)
    }

    fn contains(&self, column: &Column) -> bool {
        self.0.contains(&column.id)
    }

    /// Those of a table's columns that are read, and their fields.
    fn select(&self, columns: &[(Column, Field)]) -> (Vec<Column>, Vec<Field>) {
        columns.iter().filter(|(column, _)| self.contains(column)).copied().unzip()
    }
}
