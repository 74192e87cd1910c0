//! What a session keeps at the leader between transactions: advisory locks, and the channels on which it listens.
//!
//! One task renews the registration, and receives the notifications. If it fails once, the registration counts as lost.
//! That is noticed before the leader lets it expire, so no two sessions believe that they have the same lock.

use std::collections::VecDeque;
use std::future::pending;

use photondb_server::handles::{Handle, HandleId, HandleSource};
use photondb_server::protocol::ClientSession;
use photondb_sql_value::{Result, Value};
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio::time::timeout;

use super::requests::dispatch_aside;
use super::{SqlSession, TransactionStatus};
use crate::errors::registration_lost;
use crate::host::{NOTIFICATIONS_BYTES_MAX, WATCH_ANSWER_MAX};
use crate::reply::Notification;
use crate::request::{Request, SessionFacts, Work};
use crate::statement::Statement;
use crate::wire::HANDLE_CALLS;

/// So many answers with notifications can wait while the session is busy.
const BATCHES_MAX: usize = 1024;

pub(super) struct Registration {
    handle: Handle,
    watcher: AbortHandle,
    /// It is closed when the registration is lost.
    batches: mpsc::Receiver<Vec<Notification>>,
    /// The notifications that wait for the end of a transaction, and their size.
    unread: VecDeque<Notification>,
    unread_bytes: usize,
    may_be_unused: bool,
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.watcher.abort();
    }
}

impl SqlSession {
    pub(super) fn registration_id(&self) -> Option<HandleId> {
        self.registration.as_ref().map(|registration| registration.handle.id())
    }

    /// Prepares for a statement that `adds` something to the registration, or that `may_leave` it empty.
    pub(super) async fn prepare_registration(&mut self, adds: bool, may_leave: bool) -> Result<()> {
        if adds && self.registration.is_none() {
            let handle = self.handles.create();
            let facts = self.environment.facts.clone();
            let registration = Some(handle.id());
            self.dispatch(Request {
                facts: facts.clone(),
                work: Work::Register,
                transaction: None,
                registration,
            })
            .await?;
            let (sender, batches) = mpsc::channel(BATCHES_MAX);
            let watcher = tokio::spawn(watch(self.client.clone(), facts, handle.id(), sender)).abort_handle();
            let unread = VecDeque::new();
            self.registration = Some(Registration {
                handle,
                watcher,
                batches,
                unread,
                unread_bytes: 0,
                may_be_unused: false,
            });
        }
        if let Some(registration) = &mut self.registration {
            registration.may_be_unused |= may_leave;
        }
        Ok(())
    }

    /// Lets a session without locks and channels outlast the next election.
    pub(super) async fn drop_unused_registration(&mut self) {
        if self.block.is_none()
            && let Some(registration) = &mut self.registration
            && std::mem::take(&mut registration.may_be_unused)
        {
            let facts = self.environment.facts.clone();
            let counted = Box::pin(self.send_beside_transaction(facts, Work::CountRegistered)).await;
            self.registration.take_if(|_| counted.is_ok_and(|response| response.count == 0));
        }
    }

    /// Ends it for `DISCARD ALL`. The locks are free when this returns.
    pub(super) async fn discard_registration(&mut self) {
        if self.registration.is_some()
            && let Ok(Some(statement)) =
                Statement::parse("SELECT pg_advisory_unlock_all()").map(|mut all| all.pop())
        {
            drop(Box::pin(self.run_data(statement, Default::default(), true)).await);
        }
        self.registration = None;
    }

    /// Waits for a notification that can be sent to the client now. Fails if the connection has to be closed, because
    /// advisory locks or notifications were lost. Nothing is lost if the future is dropped.
    pub async fn next_notification(&mut self) -> Result<Notification> {
        let is_idle = self.status() == TransactionStatus::Idle && self.block.is_none();
        let Some(registration) = &mut self.registration else { return pending().await };
        loop {
            if is_idle && let Some(notification) = registration.unread.pop_front() {
                registration.unread_bytes -= notification.size_bytes();
                return Ok(notification);
            }
            let batch = registration
                .batches
                .recv()
                .await
                .filter(|_| registration.unread_bytes <= NOTIFICATIONS_BYTES_MAX);
            for notification in batch.ok_or_else(registration_lost)? {
                registration.unread_bytes += notification.size_bytes();
                registration.unread.push_back(notification);
            }
        }
    }
}

async fn watch(
    client: ClientSession,
    facts: SessionFacts,
    id: HandleId,
    batches: mpsc::Sender<Vec<Notification>>,
) {
    let mut handles = HandleSource::new(client.clone(), &HANDLE_CALLS);
    let facts = SessionFacts { temporary_schema: None, acting_user: None, ..facts };
    loop {
        let request =
            Request { facts: facts.clone(), work: Work::Watch, transaction: None, registration: Some(id) };
        let Ok(Ok(response)) =
            timeout(WATCH_ANSWER_MAX, dispatch_aside(&client, &mut handles, request)).await
        else {
            return;
        };
        let notification = |row: &Vec<Value>| match row.as_slice() {
            [Value::Int(process_id), Value::Text(channel), Value::Text(payload)] => Some(Notification {
                process_id: *process_id as i32,
                channel: channel.to_string(),
                payload: payload.to_string(),
            }),
            _ => None,
        };
        if !response.rows.is_empty()
            && batches.try_send(response.rows.iter().filter_map(notification).collect()).is_err()
        {
            return;
        }
    }
}
