//! Presence: rows that end with the connection of their client.
//!
//! A client asks its server for a name, and writes it into the field `_connection` of rows. When the name ends, the leader
//! deletes them.

mod attendance;
mod reporter;
mod sweeper;

use std::sync::Arc;

use photondb_catalog::Table;
use photondb_catalog::presence::{CONNECTION_FIELD, mentions_connection};
use photondb_datum::Text;
use photondb_reql::index_function::IndexFunction;

pub use self::reporter::Presence;
pub(crate) use self::reporter::Reporter;
use self::sweeper::Sweeper;
use crate::process::ProcessState;

/// The call with which a server reports its names.
const PROCEDURE: &str = "presence";
/// Names the internal sessions for that call, which need no access to any database.
const SESSIONS: &str = "photondb_presence";

impl ProcessState {
    pub(crate) fn register_presence(&self) {
        let sweeper = Arc::new(Sweeper::default());
        self.accept_internal_sessions(SESSIONS);
        self.leader_calls.register(PROCEDURE, sweeper.clone());
        self.register_leader_task("presence", move |context, database| {
            Box::pin(Arc::clone(&sweeper).run(context, database))
        });
        self.tasks.register("presence reports", Arc::new(|context| Box::pin(reporter::run(context))));
    }
}

/// The name of the index that lets the rows of a table end with their connections.
pub(crate) fn connection_index(table: &Table) -> Option<&Text> {
    let mut candidates =
        table.indexes.values().filter(|it| it.kind.is_ordered() && mentions_connection(&it.function));
    let field_of = |function| IndexFunction::decode(function).ok()?.field();
    let index = candidates.find(|index| field_of(&index.function).as_deref() == Some(CONNECTION_FIELD))?;
    Some(&index.name)
}
