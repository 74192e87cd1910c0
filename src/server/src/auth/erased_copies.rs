//! Removes erased rows from the places that do not follow a deletion: cold files, and views that need `REFRESH`.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::{Cancel, TableId};
use photondb_catalog::{ADMIN, State, Table};
use photondb_reql::ReqlError;
use photondb_table::TableError;
use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::time::sleep;

use super::owned_rows::{check_owners_known, owner_field};
use super::store::INTERNAL_CLIENT;
use crate::backend::LocalBackend;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::protocol::Identity;
use crate::sql_text::open_channel;

/// Interval at which a running `REFRESH` checks whether the erasure is cancelled.
const CANCEL_INTERVAL: Duration = Duration::from_millis(50);

/// Treats all tables with an `owner` rule, because nobody knows whose rows were deleted from them earlier. Blocks.
pub(super) fn erase_copies(database: &Arc<OpenDatabase>, cancel: &Cancel) -> Result<(), ReqlError> {
    let state = database.catalog.state();
    check_owners_known(&state, |_| true)?;

    let name = |table: &Table| format!("{}.{}", state.database_name(table), table.name);
    // Each file of a user table has one owner, and is deleted with its last row.
    let mixed =
        |table: &&Arc<Table>| owner_field(&state, table).is_some() && !table.declarations().is_per_user();
    for table in state.tiered_tables().filter(mixed) {
        database.cold.remove_dead_rows(table, cancel).map_err(|error| {
            ReqlError::op_failed(format!(
                "The cold files of table `{}` cannot be rewritten: {error}",
                name(table)
            ))
        })?;
    }
    let mut search = ViewSearch { state: &state, visited: HashMap::new(), views: Vec::new() };
    for view in state.tables().filter(|table| table.is_snapshot_view()) {
        search.visit(view);
    }
    for view in search.views {
        let updated = if view.view.is_some() {
            cancel
                .scope(|| database.sources.shards.sync(view.id))
                .map(drop)
                .map_err(|error| error.to_string())
        } else {
            refresh(database, &state, view, cancel)
        };
        updated.map_err(|reason| {
            ReqlError::op_failed(format!(
                "The materialized view `{}` cannot be refreshed: {reason}",
                name(view)
            ))
        })?;
    }
    Ok(())
}

/// Finds the stored views that depend on rows with an owner.
struct ViewSearch<'a> {
    state: &'a State,
    /// Whether each table has or depends on such rows.
    visited: HashMap<TableId, bool>,
    /// Each one follows those that it reads.
    views: Vec<&'a Table>,
}

impl<'a> ViewSearch<'a> {
    fn visit(&mut self, table: &'a Table) -> bool {
        if let Some(known) = self.visited.get(&table.id) {
            return *known;
        }
        self.visited.insert(table.id, false);
        let state = self.state;
        let live_inputs = table.view.iter().flat_map(|view| &view.inputs);
        let inputs =
            live_inputs.filter_map(|input| state.table_by_id(input.table)).chain(state.tables_read_by(table));
        let mut depends = false;
        for input in inputs {
            depends |= self.visit(input);
        }
        if depends && !table.is_plain_view() {
            self.views.push(table);
        }
        let is_affected = depends || owner_field(state, table).is_some();
        self.visited.insert(table.id, is_affected);
        is_affected
    }
}

/// Runs `REFRESH` as `admin`.
fn refresh(database: &Arc<OpenDatabase>, state: &State, view: &Table, cancel: &Cancel) -> Result<(), String> {
    let runtime = Handle::try_current().map_err(|error| error.to_string())?;
    let identity = Identity::trusted(state, ADMIN).ok_or("there is no user `admin`")?;
    let backend = Arc::new(LocalBackend(Arc::clone(database)));
    let cache_bytes = database.engine.statistics().cache_bytes_max;
    let context = Context::new(Arc::clone(&database.sources.process), backend, cache_bytes);
    let mut channel = open_channel(context, Arc::default(), identity, INTERNAL_CLIENT);
    let sql = format!("REFRESH MATERIALIZED VIEW \"{}\".\"{}\"", state.database_name(view), view.name);
    let cancelled = async {
        while !cancel.is_cancelled() {
            sleep(CANCEL_INTERVAL).await;
        }
    };
    let answer = runtime.block_on(async {
        tokio::select! {
            answer = channel.answer(json!({ "sql": sql }).to_string().into()) => Ok(answer),
            () = cancelled => Err(TableError::Cancelled.to_string()),
        }
    })?;
    let answer: Value = serde_json::from_slice(&answer.json).map_err(|error| error.to_string())?;
    // The message may quote values of other users.
    answer["error"]["sqlstate"]
        .as_str()
        .map_or(Ok(()), |code| Err(format!("`REFRESH` fails with SQLSTATE {code}.")))
}
