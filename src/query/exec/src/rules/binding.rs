//! Finding the view of a table for a query.

use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{
    CatalogError, ClauseTest, LookedUpTable, Permission, Principal, Rules, Scope, State, Table,
};
use photondb_datum::{Datum, Text};
use photondb_reql::{ErrorKind, Reason};
use photondb_table::WriteSummary;
use smallvec::SmallVec;

use super::report::Report;
use super::{Reference, RowRules, RowView};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::value::{DatabaseRef, TableRef};

/// The views of a restricted query. Each table keeps its first one, until the query itself changes what its `with` reads.
#[derive(Default)]
pub(crate) struct Views(Mutex<SmallVec<[TableView; 2]>>);

struct TableView {
    table: TableId,
    view: Arc<RowView>,
    is_outdated: bool,
}

/// The only error that restricted principals get for tables that they cannot use, so that they cannot find out which exist.
pub(crate) fn closed(database: &str, table: &str) -> EvalError {
    let message = format!("Table `{database}.{table}` does not exist, or has no rules that open it to you.");
    EvalError::new(ErrorKind::Permission, message)
}

/// The error that clients retry. Only those who have a permission for the table get it.
fn paused(database: &str, table: &str) -> EvalError {
    let message = format!("Table `{database}.{table}` is paused while its schema changes. Try again.");
    EvalError::failed(message).because(Reason::Paused)
}

/// The version of the rules under which a principal may read a table. `None` if it is closed.
pub(crate) fn readable_rules(state: &State, principal: &Principal, table: TableId) -> Option<u64> {
    let table = state.table_by_id(table)?;
    state
        .check_access_under_rules(principal, Permission::Read, Scope::Table(table.database, table.id))
        .ok()?;
    Some(table.rules.as_ref()?.version)
}

fn find_referenced<'a>(
    state: &'a State,
    own_database: &DatabaseRef,
    target: &LookedUpTable,
    depth: usize,
) -> Result<&'a Arc<Table>> {
    // Rules are checked when they are set, but renaming a table can close a circle.
    if depth > Rules::REFERENCE_DEPTH_MAX {
        return Err(EvalError::failed("Its references lead in a circle, or through too many tables."));
    }
    Ok(state.table(target.database.as_ref().unwrap_or(&own_database.name), &target.name)?)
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
        self.open_at_depth(env, state, database, name, 0)
    }

    /// `depth` is the number of references that have led to the table.
    fn open_at_depth<'a>(
        &self,
        env: &Environment,
        state: &'a State,
        database: &DatabaseRef,
        name: &Text,
        depth: usize,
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
        let stored = stored.ok_or_else(closed)?;
        if stored.rules.is_paused {
            return Err(paused(&database.name, name));
        }

        let rules = RowRules::of(table, stored).map_err(|_| {
            EvalError::failed(format!("The rules of table `{}.{name}` cannot be loaded.", database.name))
        })?;
        let bind =
            || RowView::new(env, Arc::clone(&rules), principal.auth(), database.clone(), table.name.clone());
        let known_views = &env.query()?.services.known_views;
        let mut view = known_views.get_or_bind(env, state, (table.id, database), &rules, bind)?;

        // Other queries may share the view, so what belongs to this one goes into a copy.
        if rules.uses_time() {
            Arc::make_mut(&mut view).now_seconds = env.now_seconds();
        }
        for position in 0..view.clauses.len() {
            let bound = &view.clauses[position];
            let ClauseTest::Reference(_, target) = &bound.clause.stored.test else { continue };
            let referenced = find_referenced(state, database, target, depth + 1).map_err(|error| {
                let rule = format!("The rule `{}` of table `{}.{name}`", bound.name(), database.name);
                EvalError::new(error.kind(), format!("{rule} cannot be evaluated. {}", error.message()))
                    .because(error.reason())
            })?;
            let reference = self.bind_reference(env, state, referenced, depth + 1)?;
            Arc::make_mut(&mut view).clauses[position].reference = Some(Box::new(reference));
        }

        let mut views = self.0.lock();
        let former = views.iter().position(|known| known.table == table.id);
        let report = match former {
            // Another thread of the query was faster.
            Some(position) if !views[position].is_outdated => {
                return Ok((table, Arc::clone(&views[position].view)));
            }
            Some(position) => views.remove(position).view.report.clone(),
            None => env.options.profile.then(|| Report::new(table.primary_key.clone())),
        };
        if report.is_some() {
            Arc::make_mut(&mut view).report = report;
        }
        views.push(TableView { table: table.id, view: Arc::clone(&view), is_outdated: false });
        Ok((table, view))
    }

    fn bind_reference(
        &self,
        env: &Environment,
        state: &State,
        table: &Arc<Table>,
        depth: usize,
    ) -> Result<Reference> {
        let mut view = None;
        if readable_rules(state, &env.query()?.principal, table.id).is_some() {
            let database = DatabaseRef { id: table.database, name: state.database_name(table) };
            view = Some(self.open_at_depth(env, state, &database, &table.name, depth)?.1);
        }
        Ok(Reference::new(Arc::clone(table), view, Arc::clone(&env.memory)))
    }

    /// Makes the query evaluate those functions in `with` again that read a table which it has written.
    pub(crate) fn note_write(&self, written: &TableRef, summary: &WriteSummary) {
        let has_changed = summary.inserted + summary.replaced + summary.deleted > 0;
        for known in self.0.lock().iter_mut().filter(|known| known.view.looks_up(written)) {
            // Rows are often changed one by one. A user who removes all members must not be stopped at their own row.
            known.is_outdated |= if known.table == written.id { summary.inserted > 0 } else { has_changed };
        }
    }

    /// The entries of a profile about the decisions of all views.
    pub(crate) fn reports(&self) -> Vec<Datum> {
        let views = self.0.lock();
        views
            .iter()
            .filter_map(|known| Some(known.view.report.as_ref()?.describe(&known.view)))
            .flatten()
            .collect()
    }

    /// The view of a table that the query has named.
    fn find(&self, table: TableId) -> Option<Arc<RowView>> {
        let views = self.0.lock();
        views
            .iter()
            .find(|known| known.table == table && !known.is_outdated)
            .map(|known| Arc::clone(&known.view))
    }
}
