//! The views that depend on a table. They are stored as text, which has to follow changes of names and columns.

use std::collections::{BTreeSet, HashSet};
use std::convert::Infallible;
use std::ops::ControlFlow;
use std::sync::Arc;

use photondb_catalog::{self as catalog, State};
use photondb_datum::Datum;
use photondb_sql_plan::ast::{self, VisitMut, VisitorMut};
use photondb_sql_plan::{
    Action, ColumnId, ExprKind, Field, ObjectName, Plan, Routine, Schema, Syntax, Table, TableName,
    bind_view_query, parse, table_name,
};
use photondb_sql_value::{Error, Result};

use crate::notes::{Notes, ViewNote};

/// The definition of a view that was created in SQL.
pub(crate) fn view_note(table: &catalog::Table) -> Option<ViewNote> {
    Notes::field(table, "view").and_then(|_| Notes::read(table).view)
}

pub(crate) fn parse_query(text: &str) -> Result<ast::Query> {
    if let Some(Syntax::Data(statement)) = parse(text)?.pop().map(|statement| statement.syntax)
        && let ast::Statement::Query(query) = *statement
    {
        return Ok(*query);
    }
    Err(Error::internal("the definition of a view is not a query"))
}

fn is_named(object: &ast::ObjectName, schema: &str, name: &str) -> bool {
    table_name(object).is_ok_and(|found| found.schema.as_deref() == Some(schema) && found.name == name)
}

/// The views of SQL whose queries name a table.
pub(crate) fn dependent_views(state: &State, table: &catalog::Table) -> Vec<(Arc<catalog::Table>, ViewNote)> {
    let schema = state.database_name(table);
    let names_table = |query: ast::Query| {
        let stop = |name: &_| {
            if is_named(name, &schema, &table.name) {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };
        ast::visit_relations(&query, stop).is_break()
    };
    let tables = state.databases().flat_map(|database| state.tables_of(database.id));
    let views = tables.filter_map(|view| Some((Arc::clone(view), view_note(view)?)));
    views.filter(|(_, note)| parse_query(&note.query).is_ok_and(names_table)).collect()
}

/// The setting `sql` of a table for a copy of its schema. A view there reads the copies of that schema's tables.
pub fn notes_in_schema(notes: Datum, old: &str, new: &str) -> Result<Datum> {
    let (Datum::Object(fields), Some(Datum::Object(view))) = (&notes, notes.get("view")) else {
        return Ok(notes);
    };
    let Some(Datum::String(query)) = view.get("query").filter(|_| old != new) else { return Ok(notes) };
    let mut names = BTreeSet::new();
    let ControlFlow::Continue(()) = ast::visit_relations(&parse_query(&query)?, |name| {
        names.extend(
            table_name(name).ok().filter(|name| name.schema.as_deref() == Some(old)).map(|name| name.name),
        );
        ControlFlow::<Infallible>::Continue(())
    });
    let mut note = ViewNote {
        query: query.to_string(),
        is_materialized: false,
        columns: Vec::new(),
        calls_functions: false,
        is_unpopulated: false,
    };
    names.iter().try_for_each(|name| note.rename_table([old, name], [new, name]))?;
    let view = Datum::Object(view.with("query".into(), note.query.into()));
    Ok(Datum::Object(fields.clone().with("view".into(), view)))
}

fn quoted_ident(name: &str) -> ast::Ident {
    ast::Ident::with_quote('"', name)
}

/// Changes each use of a table. It gets its former name as an alias, by which columns refer to it.
struct Substitution<'a> {
    schema: &'a str,
    name: &'a str,
    change: &'a dyn Fn(&mut ast::TableFactor),
}

impl VisitorMut for Substitution<'_> {
    type Break = Infallible;

    fn post_visit_table_factor(&mut self, factor: &mut ast::TableFactor) -> ControlFlow<Infallible> {
        if let ast::TableFactor::Table { name, alias, args: None, .. } = factor
            && is_named(name, self.schema, self.name)
        {
            alias.get_or_insert(ast::TableAlias {
                explicit: true,
                name: quoted_ident(self.name),
                columns: Vec::new(),
                at: None,
            });
            (self.change)(factor);
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut ast::Expr) -> ControlFlow<Infallible> {
        // An alias has no schema.
        if let ast::Expr::CompoundIdentifier(parts) = expr
            && matches!(&parts[..], [_, table, _] if photondb_sql_plan::identifier(table) == self.name)
        {
            parts.remove(0);
        }
        ControlFlow::Continue(())
    }
}

impl ViewNote {
    fn substitute(&mut self, mut substitution: Substitution<'_>) -> Result<()> {
        let mut query = parse_query(&self.query)?;
        let ControlFlow::Continue(()) = query.visit(&mut substitution);
        self.query = query.to_string();
        Ok(())
    }

    /// Follows a table to its new schema and name.
    pub(crate) fn rename_table(&mut self, [schema, name]: [&str; 2], new: [&str; 2]) -> Result<()> {
        let change = |factor: &mut ast::TableFactor| {
            if let ast::TableFactor::Table { name, .. } = factor {
                *name = new.map(quoted_ident).to_vec().into();
            }
        };
        self.substitute(Substitution { schema, name, change: &change })
    }

    /// Reads a table through a subquery with exactly these columns, each as its new and its former name.
    pub(crate) fn pin_columns(&mut self, table: &Table, columns: &[(&str, &str)]) -> Result<()> {
        let list: Vec<String> = columns
            .iter()
            .map(|(new, old)| format!("{} AS {}", quoted_ident(new), quoted_ident(old)))
            .collect();
        let subquery = parse_query(&format!(
            "SELECT {} FROM {}.{}",
            list.join(", "),
            quoted_ident(&table.schema),
            quoted_ident(&table.name)
        ))?;
        let change = |factor: &mut ast::TableFactor| {
            if let ast::TableFactor::Table { alias, .. } = factor {
                let subquery = Box::new(subquery.clone());
                *factor =
                    ast::TableFactor::Derived { lateral: false, subquery, alias: alias.take(), sample: None };
            }
        };
        self.substitute(Substitution { schema: &table.schema, name: &table.name, change: &change })
    }

    /// The names of the columns of a table that the view in the database `home` reads, if that table were as described.
    pub(crate) fn used_columns(
        &self,
        home: &str,
        schema: &dyn Schema,
        table: &Table,
    ) -> Result<BTreeSet<String>> {
        let bound = bind_view_query(&parse_query(&self.query)?, home, &Overlay { schema, table })?;
        let Action::Query(plan) = &bound.action else { return Ok(BTreeSet::new()) };
        let mut read: HashSet<ColumnId> = plan.columns().iter().map(|column| column.id).collect();
        let mut scanned = Vec::new();
        add_scanned(plan, table, &mut scanned);
        plan.visit_expressions(&mut |expr| match &expr.kind {
            ExprKind::Column(id) => read.extend([*id]),
            ExprKind::Subquery(_, plan) => add_scanned(plan, table, &mut scanned),
            _ => {}
        });
        Ok(scanned.into_iter().filter(|(id, _)| read.contains(id)).map(|(_, name)| name).collect())
    }
}

fn add_scanned(plan: &Plan, table: &Table, columns: &mut Vec<(ColumnId, String)>) {
    if let Plan::Scan(scan) = plan
        && scan.table.id == table.id
    {
        for (column, field) in &scan.columns {
            let Field::Column(position) = field else { continue };
            columns.extend(scan.table.columns.get(*position).map(|known| (column.id, known.name.clone())));
        }
    }
    plan.inputs().into_iter().for_each(|input| add_scanned(input, table, columns));
}

/// A schema in which one table is replaced, and in which views are not expanded.
struct Overlay<'a> {
    schema: &'a dyn Schema,
    table: &'a Table,
}

impl Schema for Overlay<'_> {
    fn table(&self, schema: Option<&str>, name: &str) -> Result<Option<Arc<Table>>> {
        let stored = |found: Arc<Table>| {
            let table = if found.id == self.table.id { self.table } else { &found };
            Arc::new(Table { kind: Default::default(), ..table.clone() })
        };
        Ok(self.schema.table(schema, name)?.map(stored))
    }

    fn enumeration(
        &self,
        schema: Option<&str>,
        name: &str,
    ) -> Option<(String, Arc<photondb_sql_plan::Enumeration>)> {
        self.schema.enumeration(schema, name)
    }

    fn enumeration_with_oid(&self, oid: u32) -> Option<Arc<photondb_sql_plan::Enumeration>> {
        self.schema.enumeration_with_oid(oid)
    }

    fn routines(&self, home: Option<&str>, name: &TableName) -> Vec<Arc<Routine>> {
        self.schema.routines(home, name)
    }

    fn row_type(&self, table: &ObjectName) -> Option<Arc<Table>> {
        self.schema.row_type(table)
    }
}
