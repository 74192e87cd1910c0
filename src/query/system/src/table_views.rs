//! Views in the system tables: the setting `views` of `table_config`, and their state.
//!
//! The server runs the query of a view later, on behalf of the user who has set it up. That user needs the permissions to
//! do the same work by hand.

use photondb_base::{IdentifierFormat, TableId};
use photondb_catalog::{
    CatalogError, Database, NameKind, Permission, Scope, State, Table, ViewDefinition, ViewRule, check_name,
};
use photondb_datum::{Datum, Text};
use photondb_exec::{SystemWrite, ViewQuery};
use photondb_reql::ReqlError;
use photondb_table::{IndexProgress, ViewLayout};

use super::table_permissions::require;
use super::{Sources, database_label, number, refused, table_label};

/// The table whose row is written, as it will be afterwards.
pub(super) struct Source<'a> {
    pub(super) id: TableId,
    pub(super) name: &'a Text,
    pub(super) database: &'a Database,
}

/// Finds the tables of some rules. For new and changed rules, checks the query and the permissions.
pub(super) fn define_views(
    sources: &Sources,
    state: &State,
    write: &SystemWrite<'_>,
    source: &Source<'_>,
    rules: Vec<ViewRule>,
) -> Result<Vec<ViewDefinition>, ReqlError> {
    let known = |rule: &ViewRule| {
        let view = state.table_by_id(source.id)?.views().find(|view| view.rule == *rule)?;
        state.table_by_id(view.target)?.view_definition()
    };
    let define = |rule: ViewRule| {
        check_name(NameKind::Table, &rule.into).map_err(|error| refused(&error))?;
        let query = ViewQuery::parse(&rule.query).map_err(|error| invalid(&rule, &error.message))?;
        let inputs = inputs(state, write, source, &rule, &query)?;
        photondb_exec::check_view_numbers(state, &source.database.name, &rule.query)
            .map_err(|error| invalid(&rule, &error.message))?;
        let target = target(state, write, source.database, &rule.into)?;
        let target = target.unwrap_or_else(|| sources.catalog.new_table_id());
        Ok(ViewDefinition { rule, target, primary_key: query.primary_key(), inputs })
    };
    rules.into_iter().map(|rule| known(&rule).map_or_else(|| define(rule), Ok)).collect()
}

/// The tables that a query reads, with their indexes. The user must be allowed to read them.
fn inputs(
    state: &State,
    write: &SystemWrite<'_>,
    source: &Source<'_>,
    rule: &ViewRule,
    query: &ViewQuery,
) -> Result<Vec<(TableId, Vec<Text>)>, ReqlError> {
    let database = source.database;
    if query.databases().iter().any(|name| *name != database.name) {
        return Err(invalid(rule, &format!("It can only read tables of the database `{}`.", database.name)));
    }
    let mut inputs = Vec::new();
    for input in query.tables() {
        let (id, database) = if input.name == *source.name {
            (source.id, state.table_by_id(source.id).map_or(database.id, |table| table.database))
        } else if inputs.is_empty() {
            return Err(invalid(rule, &format!("It must begin with `r.table('{}')`.", source.name)));
        } else {
            (state.table_in(database, &input.name).map_err(|error| refused(&error))?.id, database.id)
        };
        if inputs.iter().any(|(known, _)| *known == id) {
            return Err(invalid(
                rule,
                &format!("The table `{}` has another name after this change.", input.name),
            ));
        }
        require(state, write, Permission::Read, Scope::Table(database, id))?;
        if state.table_by_id(id).is_some_and(|table| table.is_plain_view()) {
            return Err(invalid(
                rule,
                &format!("`{}` is a view of SQL, which only SQL can read.", input.name),
            ));
        }
        inputs.push((id, input.indexes.clone()));
    }
    Ok(inputs)
}

/// The table with a name, if it exists. The user must be allowed to configure it and to write to it, or to create it.
fn target(
    state: &State,
    write: &SystemWrite<'_>,
    database: &Database,
    name: &str,
) -> Result<Option<TableId>, ReqlError> {
    let target = match state.table_in(database, name) {
        Ok(table) => Some(table.id),
        Err(CatalogError::NoTable { .. }) => None,
        Err(error) => return Err(refused(&error)),
    };
    let scope = target.map_or(Scope::Database(database.id), |table| Scope::Table(database.id, table));
    require(state, write, Permission::Config, scope)?;
    require(state, write, Permission::Write, scope)?;
    Ok(target)
}

fn invalid(rule: &ViewRule, reason: &str) -> ReqlError {
    ReqlError::op_failed(format!("The query for `{}` can't be a view. {reason}", rule.into))
}

/// The condition of a view.
pub struct ViewStatus<'a> {
    table: &'a Table,
    source: &'a Table,
    /// How far it is filled.
    pub progress: IndexProgress,
    /// The number of documents and groups for which the query fails. `None` until the view is complete.
    pub skipped: Option<u64>,
}

impl<'a> ViewStatus<'a> {
    /// `None` if the table is no view.
    pub fn read(sources: &Sources, state: &'a State, table: &'a Table) -> Option<Self> {
        let view = table.view.as_ref()?;
        let index = ViewLayout::index_id(view.tree);
        let skipped = sources.shards.index_skipped(table.id, index).ok().flatten();
        let progress = sources.shards.index_progress(table.id, index).ok()?;
        let progress = IndexProgress { ready: skipped.is_some(), ..progress };
        Some(Self { table, source: state.table_by_id(view.inputs.first()?.table)?, progress, skipped })
    }

    /// The field `view` of `table_status`.
    pub(super) fn describe(&self, format: IdentifierFormat) -> Datum {
        Datum::object([
            ("ready", Datum::Bool(self.progress.ready)),
            ("skipped", self.skipped.map_or(Datum::Null, number)),
            ("source", table_label(self.source, format)),
        ])
    }

    /// The row in `jobs`, while this server fills the view.
    pub fn job(&self, state: &State, format: IdentifierFormat, servers: &Datum) -> Option<Datum> {
        const KIND: &str = "view_construction";
        if self.progress.ready || self.progress.rows_total == 0 {
            return None;
        }
        let info = Datum::object([
            ("db", database_label(state, self.table, format)),
            ("progress", Datum::Number(self.progress.fraction())),
            ("table", table_label(self.table, format)),
        ]);
        Some(Datum::object([
            ("duration_sec", Datum::Null),
            ("id", Datum::array([Datum::from(KIND), Datum::string(self.table.id.to_string())])),
            ("info", info),
            ("servers", servers.clone()),
            ("type", Datum::from(KIND)),
        ]))
    }
}
