//! Records the changes of a commit in its own batch: in change logs, and in the outbox of a replica.

use std::sync::{Arc, OnceLock};

use photondb_base::Clock;
use photondb_datum::Datum;
use photondb_storage::Batch;

use super::effect::Effect;
use super::table::TableState;
use crate::change_log::{ChangePosition, LoggedChange, LoggedVersion};
use crate::error::{RemoteError, RemoteErrorKind, TableError};
use crate::outbox::{LocalWrite, Outbox};

/// Shared by all tables of a database.
pub(crate) struct Recorder {
    clock: Arc<dyn Clock>,
    pub(super) outbox: OnceLock<Arc<dyn Outbox>>,
}

impl TableState {
    /// Whether its commits have to pass the [`Recorder`].
    #[inline]
    pub(crate) fn is_recorded(&self) -> bool {
        self.layout.change_log.is_some() || self.layout.is_replica
    }
}

impl Recorder {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, outbox: OnceLock::new() }
    }

    /// Records all changes of one commit.
    #[inline(never)]
    pub(crate) fn record(
        &self,
        tables: &[(&TableState, &[Effect])],
        batch: &mut Batch,
    ) -> Result<(), TableError> {
        let mut writes = Vec::new();
        for (state, effects) in tables {
            self.log(state, effects, batch);
            if state.layout.is_replica {
                writes.extend(effects.iter().map(|effect| local_write(state, effect)));
            }
        }
        if writes.is_empty() {
            return Ok(());
        }
        let read_only = || RemoteError {
            kind: RemoteErrorKind::Unavailable,
            message: "The replica is read-only. Open it with the option `writable`, or write to the server."
                .into(),
        };
        self.outbox.get().ok_or_else(read_only)?.add(writes, batch)
    }

    /// Adds the changes of one table to its change log, if it has one.
    pub(crate) fn log(&self, state: &TableState, effects: &[Effect], batch: &mut Batch) {
        let Some(log) = &state.layout.change_log else { return };
        let position = ChangePosition::of_new_commit();
        let time_seconds = self.clock.now_seconds();
        let version = |document| LoggedVersion { document, is_erased: false };
        for (number, effect) in (1..).zip(effects) {
            let change = LoggedChange {
                position,
                time_seconds,
                ends_commit: number == effects.len(),
                key: effect.key.clone(),
                old: effect.old.clone().map(version),
                new: effect.new.clone().map(version),
            };
            batch.push(log.tree, &change.encode());
        }
    }
}

fn local_write(state: &TableState, Effect { old, new, origin, .. }: &Effect) -> LocalWrite {
    let key = new.as_ref().or(old.as_ref()).and_then(|document| document.get(&state.layout.primary_key));
    LocalWrite {
        table: state.layout.id,
        key: key.unwrap_or(Datum::Null),
        old: old.clone(),
        new: new.clone(),
        origin: origin.as_deref().cloned().unwrap_or_default(),
    }
}
