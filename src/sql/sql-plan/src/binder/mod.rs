//! Turns syntax trees into plans: finds tables, columns and functions, and infers the types of parameters.

mod aggregates;
mod calls;
mod coercion;
mod common_tables;
mod comparisons;
mod enums;
mod expressions;
mod grouping;
mod hidden_columns;
mod inferred;
mod insert;
mod joins;
mod literals;
mod locking;
mod ordering;
mod queries;
mod records;
mod routines;
mod row_types;
mod scope;
mod search;
mod select;
mod select_list;
mod steps;
mod stored_calls;
mod table_functions;
mod tables;
mod target;
mod variables;
mod view_columns;
mod view_text;
mod write_plans;
mod writes;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use photondb_sql_value::budget::{checkpoint, measure};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type};
use sqlparser::ast;
use sqlparser::tokenizer::Span;

use self::common_tables::CommonTable;
use self::hidden_columns::DeletionFilter;
use self::inferred::JsonField;
pub use self::routines::may_be_routine;
use self::scope::{Clause, NamedValue, Namespace, Scope};
use self::stored_calls::BoundCall;
pub use self::stored_calls::{BoundCalls, Destination};
pub use self::view_columns::{renaming_subquery, with_column_names};
use self::view_text::SessionLiterals;
pub use self::view_text::{qualified_text, with_absolute_times};
use crate::expr::{Column, ColumnId, Expr, ExprKind};
use crate::names::TableName;
use crate::parser::{DEPTH_MAX, too_deep};
use crate::plan::Field;
use crate::schema::{Schema, Table};
use crate::statement::{Action, BoundStatement, OutputColumn, Write};

/// Expressions and columns of one statement. Views and `BETWEEN` can multiply those of its text.
const NODES_MAX: usize = 2_000_000;
const STACK_RESERVE_BYTES: usize = 256 << 10;
const STACK_SEGMENT_BYTES: usize = 4 << 20;

const BOOL: Type = Type::new(Kind::Bool);
const INT4: Type = Type::new(Kind::Int4);
const INT8: Type = Type::new(Kind::Int8);
const TEXT: Type = Type::new(Kind::Text);
const UNKNOWN: Type = Type::new(Kind::Unknown);

/// Binds a query or a write. Parameters that are not listed, or have the type `unknown`, take that of their context.
pub fn bind(statement: &ast::Statement, schema: &dyn Schema, parameters: &[Type]) -> Result<BoundStatement> {
    let mut binder = Binder::new(Some(schema), Some(parameters.to_vec()));
    loop {
        let result = binder.statement(statement)?;
        let is_provisional = binder.has_provisional_parameters;
        let untyped_parameters = std::mem::take(&mut binder.untyped_parameters);
        let bound = binder.finish(result);
        if !is_provisional {
            return Ok(bound);
        }
        binder = Binder {
            untyped_parameters,
            client_parameters: Some(bound.parameters.len()),
            ..Binder::new(Some(schema), Some(bound.parameters))
        };
    }
}

/// Binds a query without parameters.
pub fn bind_query(query: &ast::Query, schema: &dyn Schema) -> Result<BoundStatement> {
    let mut binder = Binder::new(Some(schema), None);
    let (result, _) = measure(|| binder.result_query(query))?;
    Ok(binder.finish(result))
}

/// Binds the stored query of a view in the database `home`.
pub fn bind_view_query(query: &ast::Query, home: &str, schema: &dyn Schema) -> Result<BoundStatement> {
    let mut binder = Binder { home: Some(home.to_owned()), ..Binder::new(Some(schema), None) };
    let (result, _) = measure(|| binder.result_query(query))?;
    Ok(binder.finish(result))
}

/// Binds the target of `COPY FROM`, as an insert without rows. No columns means all.
pub fn bind_copy(table: &TableName, columns: &[String], schema: &dyn Schema) -> Result<Write> {
    Binder::new(Some(schema), None).copy(table, columns)
}

/// Binds an expression of one row, in which `ColumnId(i)` is the table's column at position `i`. It is converted to
/// `target` as in an assignment.
pub fn bind_row_expression(expr: &ast::Expr, table: &Table, target: Option<Type>) -> Result<Expr> {
    bind_with_enums(expr, table, target, None)
}

/// The same for an expression that may name an enum type which no column has.
pub fn bind_with_enums(
    expr: &ast::Expr,
    table: &Table,
    target: Option<Type>,
    enumeration: Option<&Arc<crate::Enumeration>>,
) -> Result<Expr> {
    let mut binder = Binder::new(None, None);
    binder.enums.extend(enumeration.cloned());
    row_expression(&mut binder, expr, table, target)
}

/// The same for an expression that belongs to the definition of a table, and may call stored functions.
pub fn bind_table_expression(
    expr: &ast::Expr,
    table: &Table,
    target: Option<Type>,
    schema: &dyn Schema,
) -> Result<Expr> {
    let mut binder =
        Binder { routine_schema: Some(schema), home: Some(table.schema.clone()), ..Binder::default() };
    row_expression(&mut binder, expr, table, target)
}

fn row_expression(
    binder: &mut Binder<'_>,
    expr: &ast::Expr,
    table: &Table,
    target: Option<Type>,
) -> Result<Expr> {
    binder.note_enums(table);
    let columns =
        table.columns.iter().map(|column| NamedValue::new(&column.name, binder.column(column.ty).into()));
    let namespace = Namespace::of_relation(table.name.clone(), columns.collect());
    binder.scopes.push(Scope::new(namespace, Clause::Scalar("the definition of a table")));
    let (expr, _) = measure(|| binder.expr(expr))?;
    match target {
        Some(ty) => {
            let context = writes::assignment_context(&expr, ty);
            binder.coerce(expr, ty, context)
        }
        None => Ok(binder.typed(expr)),
    }
}

/// What a statement does, and the columns that it returns.
type BoundAction = (Action, Option<Vec<OutputColumn>>);

/// The name and the type of a column, and the parameter that has its values.
type ComputedColumn = (String, Type, usize);

/// The state of binding one statement. After an error, it is not used again.
#[derive(Default)]
struct Binder<'a> {
    /// Absent where subqueries are not allowed.
    schema: Option<&'a dyn Schema>,
    /// Absent where stored functions are not allowed.
    routine_schema: Option<&'a dyn Schema>,
    /// The database of the view or the table whose text is being bound.
    home: Option<String>,
    routines: Option<crate::Stability>,
    /// Absent where parameters are not allowed.
    parameters: Option<Vec<Type>>,
    /// Whether a parameter was used before its type was known, so that the statement must be bound again.
    has_provisional_parameters: bool,
    /// The enclosing queries, from the outermost on.
    scopes: Vec<Scope>,
    common_tables: Vec<CommonTable>,
    /// The tables of a `WITH` that has writes.
    computed_tables: Vec<(String, Vec<ComputedColumn>)>,
    steps: Vec<crate::Step>,
    /// The number of the client's parameters, after the first pass.
    client_parameters: Option<usize>,
    /// The enum types of its tables and casts.
    enums: Vec<Arc<crate::Enumeration>>,
    /// The positions of those that the text itself names, with their databases.
    named_types: Vec<(Span, String)>,
    is_in_view: bool,
    tables: Vec<Arc<Table>>,
    /// The tables that the text itself names, with the positions of their names.
    named_tables: Vec<(Span, Arc<Table>)>,
    /// Present while the text of a new view or default is bound.
    session_literals: Option<SessionLiterals>,
    /// The calls of stored functions in the text itself, if they are collected.
    stored_calls: Option<Vec<BoundCall>>,
    scans: Vec<ScanColumns>,
    /// That of the `WHERE` whose `FROM` is being bound.
    deletion_filter: DeletionFilter,
    /// The fields of columns of the type `record`, where they are known.
    record_fields: HashMap<ColumnId, Vec<(String, Type)>>,
    /// The columns that pass on an undeclared field of the type `jsonb`.
    json_fields: HashMap<ColumnId, JsonField>,
    /// The computed columns that are [undeclared integers](Self::is_undeclared_integer).
    undeclared_integers: std::collections::HashSet<ColumnId>,
    /// The parameters that arrive as text, and take the type of each value of such a field.
    untyped_parameters: HashSet<usize>,
    reads_sampled_table: bool,
    has_wildcard: bool,
    /// Whether a `*` may have stood for inferred columns.
    has_open_wildcard: bool,
    needs_all_fields: bool,
    is_write: bool,

    next_id: u32,
    depth: usize,
    nodes: usize,
}

/// The columns of a scan, which have consecutive ids: those of the table, the document and the key.
struct ScanColumns {
    table: Arc<Table>,
    first_id: u32,
}

impl ScanColumns {
    fn id(&self, position: usize) -> ColumnId {
        ColumnId(self.first_id + position as u32)
    }

    fn key(&self) -> Column {
        Column { id: self.id(self.table.columns.len() + 1), ty: tables::field_type(&self.table, Field::Key) }
    }
}

impl<'a> Binder<'a> {
    fn new(schema: Option<&'a dyn Schema>, parameters: Option<Vec<Type>>) -> Self {
        Self { schema, routine_schema: schema, parameters, ..Self::default() }
    }

    fn finish(self, (action, columns): BoundAction) -> BoundStatement {
        let parameters =
            self.parameters.into_iter().flatten().map(|ty| if ty == UNKNOWN { TEXT } else { ty });
        BoundStatement {
            action,
            steps: self.steps,
            parameters: parameters.collect(),
            columns,
            tables: self.tables,

            needs_all_fields: self.needs_all_fields,
            has_wildcard: self.has_wildcard,
            routines: self.routines,
        }
    }

    fn statement(&mut self, statement: &ast::Statement) -> Result<BoundAction> {
        let ast::Statement::Query(query) = statement else { return self.write(statement, None) };
        let rest;
        let query = match query.with.as_ref().filter(|with| steps::has_writes(with)) {
            Some(with) => {
                self.bind_steps(with)?;
                rest = ast::Query { with: None, ..deep_copy(query) };
                &rest
            }
            None => query,
        };
        match steps::write_of(query) {
            Some(write) => self.write(write, query.with.as_ref()),
            None => self.result_query(query),
        }
    }

    fn fresh_id(&mut self) -> u32 {
        checkpoint();
        self.nodes += 1;
        self.next_id += 1;
        self.next_id - 1
    }

    fn column(&mut self, ty: Type) -> Column {
        Column { id: ColumnId(self.fresh_id()), ty }
    }

    /// A new column for the values of an expression.
    fn column_for(&mut self, expr: &Expr) -> Column {
        let column = self.column(expr.ty);
        if let Some(fields) = self.fields_of(expr) {
            self.record_fields.insert(column.id, fields);
        }
        if let Some(kind) = self.undeclared_json(expr) {
            self.json_fields.insert(column.id, kind);
        }
        if self.is_undeclared_integer(expr) {
            self.undeclared_integers.insert(column.id);
        }
        column
    }

    /// The scan and the position of the table's column that an expression is.
    fn origin(&self, expr: &Expr) -> Option<(&ScanColumns, usize)> {
        self.scan_of(expr).filter(|(scan, position)| *position < scan.table.columns.len())
    }

    /// Like [`Self::origin`], but also for the document and the key.
    fn scan_of(&self, expr: &Expr) -> Option<(&ScanColumns, usize)> {
        let ExprKind::Column(ColumnId(id)) = expr.kind else { return None };
        let scan = self.scans[..self.scans.partition_point(|scan| scan.first_id <= id)].last()?;
        let position = (id - scan.first_id) as usize;
        (id <= scan.key().id.0).then_some((scan, position))
    }

    /// Binds a part that is some levels deeper in the result.
    fn nested<T>(&mut self, levels: usize, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.depth += levels;
        if self.depth > DEPTH_MAX {
            return Err(too_deep());
        }
        self.count_nodes(1)?;
        let result = stacker::maybe_grow(STACK_RESERVE_BYTES, STACK_SEGMENT_BYTES, || bind(self));
        self.depth -= levels;
        result
    }

    fn count_nodes(&mut self, count: usize) -> Result<()> {
        checkpoint();
        self.nodes += count;
        if self.nodes > NODES_MAX {
            return fail(
                SqlState::STATEMENT_TOO_COMPLEX,
                format!("the statement has more than {NODES_MAX} expressions"),
            );
        }
        Ok(())
    }

    /// Copies an expression, and counts the copy towards the size of the statement.
    fn copy_of(&mut self, expr: &Expr) -> Result<Expr> {
        let mut count = 0;
        expr.visit(&mut |_| count += 1);
        self.count_nodes(count)?;
        Ok(expr.clone())
    }
}

fn fail<T>(state: SqlState, message: impl Into<String>) -> Result<T> {
    Err(Error::new(state, message))
}

/// Refuses the first of some features that a statement uses.
fn refuse(features: &[(bool, &str)]) -> Result<()> {
    features.iter().find(|(is_used, _)| *is_used).map_or(Ok(()), |(_, name)| Err(Error::unsupported(name)))
}

/// Refuses a piece of syntax by quoting its beginning.
fn unsupported<T>(syntax: &impl ToString) -> Result<T> {
    Err(Error::unsupported(format!("the syntax \"{:.60}\"", syntax.to_string().trim())))
}

/// Copies a syntax tree, which without optimization takes many kilobytes of stack for each level.
fn deep_copy<T: Clone>(tree: &T) -> T {
    stacker::grow(4 * STACK_SEGMENT_BYTES, || tree.clone())
}
