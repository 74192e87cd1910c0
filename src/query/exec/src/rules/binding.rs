//! Finding the view of a table for a query.

use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{CatalogError, Permission, Scope, State, Table};
use photondb_datum::{Datum, Text};
use photondb_reql::ErrorKind;
use smallvec::SmallVec;

use super::report::Report;
use super::{RowRules, RowView};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::value::DatabaseRef;

/// The views of a restricted query. Each table keeps its first one, so the query sees the same rules everywhere.
#[derive(Default)]
pub(crate) struct Views(Mutex<SmallVec<[TableView; 2]>>);

type TableView = (TableId, Arc<RowView>);

/// The only error that restricted principals get for tables that they cannot use, so that they cannot find out which exist.
pub(crate) fn closed(database: &str, table: &str) -> EvalError {
    let message = format!("Table `{database}.{table}` does not exist, or has no rules that open it to you.");
    EvalError::new(ErrorKind::Permission, message)
}

impl Views {
    /// Finds a table by its name, with what the principal of the query may see of it.
    pub(crate) fn open<'a>(
        &self,
        env: &Environment,
        state: &'a State,
        database: &DatabaseRef,
        name: &Text,
    ) -> Result<(&'a Table, Arc<RowView>)> {
        let closed = || closed(&database.name, name);
        let table = state.table(&database.name, name).map_err(|error| match error {
            CatalogError::Storage(_) => error.into(),
            _ => closed(),
        })?;
        if let Some(view) = self.find(table.id) {
            return Ok((table, view));
        }
        let (principal, scope) = (&env.query()?.principal, Scope::Table(table.database, table.id));
        let is_allowed = |permission| state.check_access_under_rules(principal, permission, scope).is_ok();
        let stored =
            table.rules.as_ref().filter(|_| is_allowed(Permission::Read) || is_allowed(Permission::Write));
        let rules = RowRules::of(table, stored.ok_or_else(closed)?).map_err(|_| {
            EvalError::failed(format!("The rules of table `{}.{name}` cannot be loaded.", database.name))
        })?;
        let mut view = RowView::new(env, rules, principal.auth(), database.clone(), table.name.clone())?;
        view.report = env.options.profile.then(|| Report::new(table.primary_key.clone()));
        let view = Arc::new(view);
        // Another thread of the query may have been faster.
        let mut views = self.0.lock();
        if let Some((_, first)) = views.iter().find(|(id, _)| *id == table.id) {
            return Ok((table, Arc::clone(first)));
        }
        views.push((table.id, Arc::clone(&view)));
        Ok((table, view))
    }

    /// The entries of a profile about the decisions of all views.
    pub(crate) fn reports(&self) -> Vec<Datum> {
        let views = self.0.lock();
        views.iter().filter_map(|(_, view)| Some(view.report.as_ref()?.describe(view))).flatten().collect()
    }

    /// The view of a table that the query has named.
    fn find(&self, table: TableId) -> Option<Arc<RowView>> {
        self.0.lock().iter().find(|(id, _)| *id == table).map(|(_, view)| Arc::clone(view))
    }
}
