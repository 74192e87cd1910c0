//! The items of `FROM`: tables, views and subqueries.

use std::mem;
use std::sync::Arc;

use photondb_sql_value::{Error, Kind, Result, SqlState, Type};
use sqlparser::ast::{self, TableFactor};

use super::hidden_columns::{with_hidden_columns, with_rows};
use super::queries::BoundQuery;
use super::scope::{NamedValue, Namespace, Relation};
use super::{Binder, ScanColumns, fail, refuse, unsupported};
use crate::expr::Column;
use crate::names::{TableName, at, identifier, table_name};
use crate::parser::{Syntax, parse};
use crate::plan::{Field, Plan, Scan};
use crate::schema::{Table, TableKind};

use crate::Expr;

/// The hidden column with the whole document.
pub(super) const DOCUMENT_COLUMN: &str = "_doc";

/// Rows, with the names under which expressions find their columns.
pub(super) struct Source {
    pub plan: Plan,
    pub namespace: Namespace,
}

impl Source {
    /// Makes a relation visible under its alias, or else under its own name.
    pub fn new(plan: Plan, mut relation: Relation, alias: Option<&ast::TableAlias>) -> Result<Self> {
        if let Some(alias) = alias {
            relation.name = identifier(&alias.name);
            relation.schema = None;
            let visible: Vec<_> = relation.columns.iter_mut().filter(|column| !column.is_hidden).collect();
            let names = column_aliases(alias, visible.len())?;
            visible.into_iter().zip(names).for_each(|(column, name)| column.name = name.into());
        }
        Ok(Self { plan, namespace: relation.into() })
    }
}

pub(super) fn column_aliases(alias: &ast::TableAlias, width: usize) -> Result<Vec<String>> {
    if alias.columns.len() > width {
        let message = format!(
            "table \"{}\" has {width} columns available but {} columns specified",
            identifier(&alias.name),
            alias.columns.len()
        );
        return fail(SqlState::INVALID_COLUMN_REFERENCE, message);
    }
    Ok(alias.columns.iter().map(|column| identifier(&column.name)).collect())
}

pub(super) fn field_type(table: &Table, field: Field) -> Type {
    match field {
        Field::Column(position) => table.columns[position].ty,
        Field::Document => Type::new(Kind::Jsonb),
        Field::Key => Type::new(Kind::Bytea),
        Field::Score => Type::new(Kind::Float8),
    }
}

/// The name of a field in statements. The key has none.
pub(super) fn field_name(table: &Table, field: Field) -> Option<&str> {
    let hidden = |name| table.columns.iter().all(|column| column.name != name).then_some(name);
    match field {
        Field::Column(position) => Some(&table.columns[position].name),
        Field::Document => hidden(DOCUMENT_COLUMN),
        Field::Score => hidden("_score"),
        Field::Key => None,
    }
}

pub(super) fn named_fields(scan: &Scan) -> Vec<NamedValue> {
    let named = |(column, field): &(Column, Field)| {
        let value = NamedValue::new(field_name(&scan.table, *field)?, (*column).into());
        let is_hidden = match field {
            Field::Column(position) => scan.table.columns[*position].is_hidden,
            other => *other == Field::Document,
        };
        Some(NamedValue { is_hidden, ..value })
    };
    scan.columns.iter().filter_map(named).collect()
}

impl Binder<'_> {
    pub(super) fn factor(&mut self, factor: &TableFactor) -> Result<Source> {
        match factor {
            TableFactor::Table { sample: Some(_), .. } => Err(Error::unsupported("TABLESAMPLE")),
            TableFactor::Table { name, alias, args: None, with_hints, with_ordinality: false, .. }
                if with_hints.is_empty() =>
            {
                self.named_source(name, alias.as_ref())
            }
            TableFactor::Table {
                name,
                alias,
                args: Some(ast::TableFunctionArgs { args, .. }),
                with_ordinality,
                ..
            }
            | TableFactor::Function { name, alias, args, with_ordinality, .. } => {
                let called = table_name(name)?;
                let routines = self.routines_named(&called);
                if self.is_built_in_source(&called, &routines, args)? {
                    self.function_source(&called.name, args, *with_ordinality, alias.as_ref())
                } else {
                    self.routine_source(name, &routines, args, *with_ordinality, alias.as_ref())
                }
            }
            TableFactor::UNNEST { alias, array_exprs, with_offset: false, with_ordinality, .. } => {
                let arguments = super::deep_copy(array_exprs).into_iter().map(ast::FunctionArgExpr::Expr);
                let arguments: Vec<_> = arguments.map(ast::FunctionArg::Unnamed).collect();
                self.function_source("unnest", &arguments, *with_ordinality, alias.as_ref())
            }
            TableFactor::Derived { lateral, subquery, alias, sample: None } => {
                // The empty scope separates the items of this `FROM` from the lateral ones of the subquery.
                let bind =
                    |binder: &mut Self| binder.without_columns("FROM", |binder| binder.query(subquery));
                let query = if *lateral { self.laterally(bind)? } else { bind(self)? };
                let relation = Relation { columns: query.named_values(), ..Relation::default() };
                Source::new(query.plan, relation, alias.as_ref())
            }
            TableFactor::NestedJoin { table_with_joins, alias } => {
                let source = self.joined(table_with_joins)?;
                if alias.is_none() {
                    return Ok(source);
                }
                Source::new(
                    source.plan,
                    Relation { columns: source.namespace.columns, ..Relation::default() },
                    alias.as_ref(),
                )
            }
            other => unsupported(other),
        }
    }

    fn named_source(&mut self, written: &ast::ObjectName, alias: Option<&ast::TableAlias>) -> Result<Source> {
        let name = table_name(written)?;
        let common = if name.schema.is_none() { self.common_table(&name.name)? } else { None };
        let (columns, plan) = match common {
            Some(query) => (query.named_values(), query.plan),
            None => {
                let table = self.written_table(written)?;
                if let TableKind::View(text) = &table.kind {
                    let outer_home = self.home.replace(table.schema.clone());
                    let query = self.view(text)?;
                    self.home = outer_home;
                    (view_columns(&table, query.named_values())?, query.plan)
                } else {
                    let known_as = alias.map_or_else(|| name.name.clone(), |alias| identifier(&alias.name));
                    let scan = self.scan(&with_rows(&table, self.deletion_filter.rows_of(&known_as)));
                    let mut fields = named_fields(&scan);
                    if table.kind == TableKind::System {
                        let oid = Expr::literal(
                            photondb_sql_value::Value::Int(table.oid.into()),
                            Type::new(Kind::Oid),
                        );
                        fields.push(NamedValue { is_hidden: true, ..NamedValue::new("tableoid", oid) });
                    }
                    (fields, Plan::Scan(scan))
                }
            }
        };
        Source::new(
            plan,
            Relation {
                name: name.name,
                schema: name.schema.and_then(|schema| Some(schema.rsplit('.').next()?.to_owned())),
                columns,
                ..Relation::default()
            },
            alias,
        )
    }

    /// Finds a table that the text names.
    pub(super) fn written_table(&mut self, written: &ast::ObjectName) -> Result<Arc<Table>> {
        let Some(last) = written.0.last().and_then(ast::ObjectNamePart::as_ident) else {
            return unsupported(written);
        };
        let table = self.table(&table_name(written)?).map_err(|error| at(last, error))?;
        self.named_tables.push((last.span, Arc::clone(&table)));
        Ok(table)
    }

    pub(super) fn table(&mut self, name: &TableName) -> Result<Arc<Table>> {
        let find = |schema: &dyn crate::Schema| match &name.schema {
            Some(database) if self.is_in_view => schema.table_in_database(database, &name.name),
            _ => schema.table(name.schema.as_deref(), &name.name),
        };
        let found = self.schema.map(find).transpose()?;
        let Some(table) = found.flatten() else {
            return fail(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist"));
        };
        if !self.tables.iter().any(|known| known.name == table.name && known.schema == table.schema) {
            self.tables.push(Arc::clone(&table));
            self.note_enums(&table);
        }
        Ok(with_hidden_columns(table))
    }

    /// Reads all fields of a table. The optimizer removes those that are not used.
    pub(super) fn scan(&mut self, table: &Arc<Table>) -> Scan {
        self.reads_sampled_table |= table.is_sampled;
        self.scans.push(ScanColumns { table: Arc::clone(table), first_id: self.next_id });
        let fields = (0..table.columns.len()).map(Field::Column).chain([Field::Document, Field::Key]);
        let mut columns: Vec<_> =
            fields.map(|field| (self.column(field_type(table, field)), field)).collect();
        if table.kind == TableKind::System {
            columns.truncate(table.columns.len());
        }
        Scan { table: Arc::clone(table), columns, search: None }
    }

    /// Binds the text of a view, which sees nothing of the statement around it.
    fn view(&mut self, text: &str) -> Result<BoundQuery> {
        let Some(Syntax::Data(statement)) = parse(text)?.pop().map(|statement| statement.syntax) else {
            return unsupported(&text);
        };
        let ast::Statement::Query(query) = &*statement else { return unsupported(&text) };
        refuse(&[(!query.locks.is_empty(), "a view with FOR UPDATE")])?;
        let scopes = mem::take(&mut self.scopes);
        let common_tables = mem::take(&mut self.common_tables);
        let session_literals = self.session_literals.take();
        let stored_calls = self.stored_calls.take();
        let named_tables = self.named_tables.len();
        let was_in_view = mem::replace(&mut self.is_in_view, true);
        // Positions in the text of the view would mean nothing to the client.
        let query = self.query(query).map_err(|error| Error::new(error.state(), error.message()))?;
        self.session_literals = session_literals;
        self.stored_calls = stored_calls;
        self.scopes = scopes;
        self.is_in_view = was_in_view;
        self.common_tables = common_tables;
        self.named_tables.truncate(named_tables);
        Ok(query)
    }
}

/// Chooses the columns that a view had when it was created, even if its `*` finds others now.
fn view_columns(view: &Table, found: Vec<NamedValue>) -> Result<Vec<NamedValue>> {
    let has_same_width = found.len() == view.columns.len();
    let choose = |(position, name): (usize, &String)| {
        let value =
            if has_same_width { found.get(position) } else { super::scope::find_column(&found, name)? };
        match value {
            Some(value) => Ok(NamedValue::new(name, value.expr.clone())),
            None => fail(
                SqlState::UNDEFINED_COLUMN,
                format!("the tables of view \"{}\" have no column \"{name}\"", view.name),
            ),
        }
    };
    view.columns.iter().map(|column| &column.name).enumerate().map(choose).collect()
}
