//! The session's side of handles.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use photondb_base::Cancel;
use tokio::runtime::Handle as Runtime;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::HandleId;
use crate::limits::HANDLE_LEASE;
use crate::procedures::Call;
use crate::protocol::{ClientSession, QueryError};

/// Interval at which a request at another server checks whether it was cancelled.
pub(crate) const CANCEL_POLL: Duration = Duration::from_millis(100);
/// A resource survives several lost renewals.
const RENEWALS_PER_LIFETIME: u32 = 5;

/// The messages with which a protocol reaches the table of another server.
pub struct HandleCalls {
    /// Leads to [`HandleTable::renew`](super::HandleTable::renew).
    pub renew: fn(HandleId) -> Call,
    /// Leads to [`HandleTable::release`](super::HandleTable::release).
    pub release: fn(HandleId) -> Call,
}

/// Creates the handles of one session.
pub struct HandleSource {
    session: ClientSession,
    calls: &'static HandleCalls,
    last_id: u128,
}

/// An entry of the leader's table, which is released when this is dropped.
pub struct Handle {
    id: HandleId,
    session: ClientSession,
    calls: &'static HandleCalls,
    renewal: Option<Renewal>,
    is_released: bool,
}

/// The task that renews an entry, until this is dropped.
struct Renewal(AbortHandle);

impl Drop for Renewal {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl HandleSource {
    /// Begins at a random id, so that sessions need not agree on theirs.
    pub fn new(session: ClientSession, calls: &'static HandleCalls) -> Self {
        Self { session, calls, last_id: Uuid::new_v4().as_u128() }
    }

    /// A handle for an entry that a request is about to create.
    pub fn create(&mut self) -> Handle {
        self.last_id = self.last_id.wrapping_add(1);
        Handle {
            id: HandleId(self.last_id),
            session: self.session.clone(),
            calls: self.calls,
            renewal: None,
            is_released: false,
        }
    }
}

impl Handle {
    /// The id for requests.
    pub fn id(&self) -> HandleId {
        self.id
    }

    /// Makes a call that the leader lists under this id. Renews its lease, and passes a cancellation on to it.
    pub async fn call(&self, mut call: Call, cancel: &Cancel) -> Result<Bytes, QueryError> {
        call.cancel = Some(cancel.clone());
        let mut reply = pin!(self.session.call(call));
        let mut renewal = None;
        loop {
            if let Ok(reply) = timeout(CANCEL_POLL, &mut reply).await {
                return reply;
            }
            // Most calls have ended by now, and need no task.
            renewal.get_or_insert_with(|| self.start_renewal(HANDLE_LEASE));

            // It is repeated, because it may overtake the call.
            if cancel.is_cancelled() {
                self.release();
            }
        }
    }

    /// From now on, keeps a resource with this lifetime from expiring.
    pub fn keep_renewing(&mut self, lifetime: Duration) {
        if self.renewal.is_none() {
            self.renewal = Some(self.start_renewal(lifetime));
        }
    }

    /// From now on, renews the lease that a resource has if another server keeps it.
    pub fn keep_lease(&mut self) {
        if self.session.context().backend.cluster().is_some() {
            self.keep_renewing(HANDLE_LEASE);
        }
    }

    fn start_renewal(&self, lifetime: Duration) -> Renewal {
        let Self { id, calls, .. } = *self;
        let session = self.session.clone();
        let task = tokio::spawn(async move {
            loop {
                sleep(lifetime / RENEWALS_PER_LIFETIME).await;
                match session.context().led_database() {
                    Some(database) => database.handles.renew(id, session.principal()),
                    None => drop(session.call((calls.renew)(id)).await),
                }
            }
        });
        Renewal(task.abort_handle())
    }

    /// Notes that the leader has removed the entry, which saves the release.
    pub fn forget(mut self) {
        self.is_released = true;
    }

    /// Does not wait for another server.
    fn release(&self) {
        if let Some(database) = self.session.context().led_database() {
            database.handles.release(self.id, self.session.principal());
        } else if let Ok(runtime) = Runtime::try_current() {
            let session = self.session.clone();
            let call = (self.calls.release)(self.id);
            runtime.spawn(async move { session.call(call).await });
        }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        if !self.is_released {
            self.release();
        }
    }
}
