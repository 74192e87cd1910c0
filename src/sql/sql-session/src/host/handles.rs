//! What a host keeps between the requests of sessions: transactions, temporary schemas, and the results for other servers.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_catalog::Principal;
use photondb_exec::StatementCaller;
use photondb_server::Context;
use photondb_sql_value::{Error, Result};

use super::descriptions::Descriptions;
use super::stream::RowStream;
use super::temporary::TemporarySchema;
use super::transaction::OpenTransaction;
use crate::errors::{rows_lost, transaction_lost};
use crate::request::{HandleId, TransactionPart};

/// Interval at which abandoned handles are removed.
const SWEEP_PAUSE: Duration = Duration::from_secs(1);
/// How long unread rows, the errors of ended transactions and schemas that are not renewed are kept. The server of
/// their session may be gone.
const UNUSED_MAX: Duration = Duration::from_secs(600);

#[derive(Default)]
pub(super) struct Handles(Mutex<State>);

#[derive(Default)]
struct State {
    entries: HashMap<HandleId, Entry>,
    is_swept: bool,
}

struct Entry {
    principal: Principal,
    since: Instant,
    held: Held,
}

pub(super) enum Held {
    Transaction(Arc<OpenTransaction>),
    /// Why a transaction has been rolled back.
    Ended(Error),
    /// A request of another server that is running.
    Running(Cancel),
    Rows(Box<RowStream>),
    Temporary(TemporarySchema),
}

impl State {
    fn own(&mut self, id: HandleId, principal: &Principal) -> Option<&mut Entry> {
        self.entries.get_mut(&id).filter(|entry| entry.principal.is_same_party(principal))
    }
}

impl Handles {
    pub(super) fn insert(self: &Arc<Self>, id: HandleId, principal: &Principal, held: Held) {
        let mut state = self.0.lock();
        state.entries.insert(id, Entry { principal: principal.clone(), since: Instant::now(), held });
        if !std::mem::replace(&mut state.is_swept, true) {
            tokio::spawn(sweep(Arc::downgrade(self)));
        }
    }

    pub(super) fn take(&self, id: HandleId, principal: &Principal) -> Option<Held> {
        let mut state = self.0.lock();
        state.own(id, principal)?;
        state.entries.remove(&id).map(|entry| entry.held)
    }

    pub(super) fn release(&self, id: HandleId, principal: &Principal) {
        match self.take(id, principal) {
            Some(Held::Running(cancel)) => cancel.cancel(),
            Some(Held::Temporary(schema)) => schema.remove(),
            _ => {}
        }
    }

    pub(super) fn renew(&self, id: HandleId, principal: &Principal) {
        if let Some(entry) = self.0.lock().own(id, principal) {
            entry.since = Instant::now();
        }
    }

    /// Finds the transaction of a request, or begins it.
    pub(super) fn transaction(
        self: &Arc<Self>,
        context: &Context,
        descriptions: &Descriptions,
        caller: &StatementCaller,
        part: &TransactionPart,
    ) -> Result<Arc<OpenTransaction>> {
        if part.begins {
            let transaction = Arc::new(OpenTransaction::begin(context, descriptions, caller)?);
            self.insert(part.id, caller.principal(), Held::Transaction(Arc::clone(&transaction)));
            return Ok(transaction);
        }
        match self.0.lock().own(part.id, caller.principal()).map(|entry| &entry.held) {
            Some(Held::Transaction(transaction)) => Ok(Arc::clone(transaction)),
            Some(Held::Ended(error)) => Err(error.clone()),
            _ => Err(transaction_lost()),
        }
    }

    /// Takes rows in order to read their next batch.
    pub(super) fn take_rows(self: &Arc<Self>, id: HandleId, principal: &Principal) -> Result<Box<RowStream>> {
        let Some(Held::Rows(stream)) = self.take(id, principal) else { return Err(rows_lost()) };
        self.insert(id, principal, Held::Running(stream.cancel().clone()));
        Ok(stream)
    }
}

/// Runs until no handle is left.
async fn sweep(handles: Weak<Handles>) {
    loop {
        tokio::time::sleep(SWEEP_PAUSE).await;
        let Some(handles) = handles.upgrade() else { return };
        // Large forks are freed after the lock.
        let mut ended = Vec::new();
        let mut state = handles.0.lock();
        state.entries.retain(|_, entry| match &entry.held {
            Held::Transaction(transaction) => {
                if let Err(error) = transaction.check() {
                    entry.since = Instant::now();
                    ended.push(std::mem::replace(&mut entry.held, Held::Ended(error)));
                }
                true
            }
            Held::Temporary(schema) if entry.since.elapsed() >= UNUSED_MAX => {
                schema.remove();
                false
            }
            Held::Temporary(_) | Held::Running(_) => true,
            Held::Ended(_) | Held::Rows(_) => entry.since.elapsed() < UNUSED_MAX,
        });
        state.is_swept = !state.entries.is_empty();
        if !state.is_swept {
            return;
        }
    }
}
