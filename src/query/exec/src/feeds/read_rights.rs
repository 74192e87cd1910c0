//! The rules of the tables that a changefeed reads without following them, such as the right side of a join.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_plan::feed::Wake;
use photondb_reql::ReqlError;

use super::guard::rules_changed;
use super::{FeedRights, FeedTable};
use crate::environment::Environment;
use crate::error::Result;
use crate::transaction::StatementAllowance;
use crate::value::DatabaseRef;

/// A query keeps its first view of each table, so its feed has to end when one of them is outdated.
#[derive(Default)]
pub(super) struct ReadRights {
    watched: Vec<(TableId, FeedRights)>,
}

impl ReadRights {
    /// Fails if a restricted user may now see other rows of a table that the query has read. Must be called between
    /// reading rows and delivering them. `wake` is called when that happens later.
    pub(super) fn check(&mut self, env: &Environment, wake: &Wake) -> std::result::Result<(), ReqlError> {
        self.watch_new_tables(env, wake).map_err(|error| error.without_location())?;
        self.watched.iter().try_for_each(|(_, rights)| rights.check())
    }

    /// A function can name a further table at any change.
    fn watch_new_tables(&mut self, env: &Environment, wake: &Wake) -> Result<()> {
        let query = env.query()?;
        let (Some(views), Some(read)) = (query.views(), &query.read_tables) else { return Ok(()) };
        for id in read.ids() {
            if self.watched.iter().any(|(known, _)| *known == id) {
                continue;
            }

            let state = query.catalog();
            let table = state.table_by_id(id).ok_or_else(rules_changed)?;
            let name = state.database_by_id(table.database).ok_or_else(rules_changed)?.name.clone();
            let watch = || {
                let (_, view) =
                    views.open(env, &state, &DatabaseRef { id: table.database, name }, &table.name)?;
                let table = FeedTable {
                    database: table.database,
                    id,
                    view: Some(view),
                    definition: None,
                    may_lack_documents: false,
                };
                FeedRights::watch_uncounted(env, &[table])
            };

            // This evaluates the `with` of the rules.
            let rights = StatementAllowance::of(env).spend(watch)??;
            rights.on_change(Arc::clone(wake));
            self.watched.push((id, rights));
        }
        Ok(())
    }
}
