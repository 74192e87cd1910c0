//! The way of a request to its host, and the cancellation of requests.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_datum::Text;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_server::procedures::Call;
use photondb_server::protocol::ClientSession;
use photondb_sql_value::{Error, Result, SqlState};
use tokio::task::JoinSet;
use tokio::time::sleep;
use uuid::Uuid;

use crate::errors::{cancelled, from_reql, leader_required, outcome_unknown, rows_lost, transaction_lost};
use crate::host::{Host, RowStream};
use crate::request::{HandleId, Request, Response};
use crate::wire::{Answer, Message, PROCEDURE, Wire};

/// Interval at which a request at another server checks whether it was cancelled.
const CANCEL_POLL: Duration = Duration::from_millis(100);
/// Pause before a request is sent again, because it has reached a server that no longer leads.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Interval at which a handle is renewed. It survives several lost renewals.
const RENEWAL_PAUSE: Duration = Duration::from_secs(60);
/// Maximum number of servers that a request reaches in this way.
const ATTEMPTS_MAX: usize = 100;

/// Cancels the statement that a session is running. It has no effect on later ones.
#[derive(Clone, Default)]
pub struct Canceller(Arc<Mutex<Option<Cancel>>>);

impl Canceller {
    /// Makes the statement fail with SQLSTATE 57014, unless it ends first.
    pub fn cancel(&self) {
        self.0.lock().iter().for_each(Cancel::cancel);
    }
}

pub(super) struct Link {
    client: ClientSession,
    /// The flag of the current statement.
    canceller: Canceller,
    deadline: Option<Instant>,
    next_id: u128,
}

/// The rows of a result that have not arrived.
pub(super) enum Rest {
    Local(Box<RowStream>),
    Remote(Handle),
}

/// Something that a host keeps for the session, until this is dropped.
pub(super) struct Handle {
    id: HandleId,
    client: Option<ClientSession>,
}

impl Handle {
    pub(super) fn id(&self) -> HandleId {
        self.id
    }

    /// Renews it at the host at intervals, until the result is dropped.
    pub(super) fn keep_renewing(&self) -> JoinSet<()> {
        let id = self.id;
        let renew = |client: ClientSession| async move {
            loop {
                sleep(RENEWAL_PAUSE).await;
                match leading_host(&client) {
                    Some(host) => host.renew(id, client.principal()),
                    None => {
                        drop(client.call(Call::at_leader(PROCEDURE, Message::Renew(id).to_bytes())).await)
                    }
                }
            }
        };
        self.client.iter().cloned().map(renew).collect()
    }

    /// Notes that the host keeps it no longer.
    pub(super) fn forget(mut self) {
        self.client = None;
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.client.iter().for_each(|client| release(client, self.id));
    }
}

/// The host of this process, unless another server leads.
fn leading_host(client: &ClientSession) -> Option<Arc<Host>> {
    let database = client.context().backend.database()?;
    (!database.sources.is_read_replica).then(|| Host::of(&database))
}

/// Does not wait for another server. If the message is lost, a time limit has the same effect there.
fn release(client: &ClientSession, id: HandleId) {
    if let Some(host) = leading_host(client) {
        host.release(id, client.principal());
    } else if let Ok(runtime) = tokio::runtime::Handle::try_current() {
        let client = client.clone();
        runtime.spawn(async move {
            client.call(Call::at_leader(PROCEDURE, Message::Release(id).to_bytes())).await
        });
    }
}

impl Link {
    pub(super) fn new(client: ClientSession) -> Self {
        Self { client, canceller: Canceller::default(), deadline: None, next_id: Uuid::new_v4().as_u128() }
    }

    pub(super) fn client(&self) -> &ClientSession {
        &self.client
    }

    pub(super) fn canceller(&self) -> Canceller {
        self.canceller.clone()
    }

    pub(super) fn new_handle(&mut self) -> Handle {
        self.next_id = self.next_id.wrapping_add(1);
        Handle { id: HandleId(self.next_id), client: Some(self.client.clone()) }
    }

    pub(super) fn begin_statement(&mut self, timeout: Option<Duration>) {
        *self.canceller.0.lock() = Some(Cancel::default());
        self.deadline = timeout.map(|timeout| Instant::now() + timeout);
    }

    pub(super) fn end_statement(&mut self) {
        *self.canceller.0.lock() = None;
        self.deadline = None;
    }

    /// The flag of the current statement.
    pub(super) fn cancel(&self) -> Cancel {
        self.canceller.0.lock().get_or_insert_default().clone()
    }

    /// Waits for work that obeys the flag of the statement, or for a request at another server.
    pub(super) async fn supervise<T>(
        &self,
        remote: Option<HandleId>,
        work: impl Future<Output = Result<T>>,
    ) -> Result<T> {
        let cancel = self.cancel();
        let is_late = || self.deadline.is_some_and(|deadline| deadline <= Instant::now());
        let mut work = pin!(work);
        let result = if cancel.is_cancelled() || is_late() {
            Err(cancelled())
        } else if remote.is_none() && self.deadline.is_none() {
            work.await
        } else {
            loop {
                let left = self.deadline.and_then(|deadline| deadline.checked_duration_since(Instant::now()));
                tokio::select! {
                    biased;
                    result = &mut work => break result,
                    () = sleep(left.unwrap_or(CANCEL_POLL).min(CANCEL_POLL)) => {}
                }
                if is_late() {
                    cancel.cancel();
                }
                if let Some(id) = remote.filter(|_| cancel.is_cancelled()) {
                    release(&self.client, id);
                }
            }
        };
        result.map_err(|error| match error.state() {
            SqlState::QUERY_CANCELED if is_late() => {
                Error::new(error.state(), "canceling statement due to statement timeout")
            }
            _ => error,
        })
    }

    pub(super) async fn send(&mut self, request: Arc<Request>) -> Result<(Response, Option<Rest>)> {
        let mut needs_leader = request.needs_leader();
        for _ in 0..ATTEMPTS_MAX {
            self.client.lease().check().map_err(from_reql)?;
            let context = self.client.context();
            let entered = context.backend.enter_database(needs_leader).await;
            let answer = match entered.map_err(|failure| not_delivered(failure.error, &request))? {
                Some(entered) => {
                    let work =
                        Host::serve(context, entered, self.client.principal(), self.cancel(), &request);
                    match self.supervise(None, work).await {
                        Err(error) if !needs_leader && error == leader_required() => {
                            needs_leader = true;
                            continue;
                        }
                        served => served?.map(|(response, stream)| (response, stream.map(Rest::Local))),
                    }
                }
                None => Box::pin(self.forward(&request)).await?,
            };
            if let Some(answer) = answer {
                if !request.commits() {
                    // The statement may have waited, and then read what was written after a revocation.
                    self.client.lease().check().map_err(from_reql)?;
                }
                return Ok(answer);
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(Error::new(SqlState::CANNOT_CONNECT_NOW, "the cluster has no leader"))
    }

    /// Returns `None` if the request has to be sent again.
    async fn forward(&mut self, request: &Arc<Request>) -> Result<Option<(Response, Option<Rest>)>> {
        let handle = self.new_handle();
        let message = Message::Run(handle.id, Arc::clone(request));
        self.call(handle, &message, request.needs_leader(), |error| not_delivered(error, request)).await
    }

    async fn call(
        &self,
        handle: Handle,
        message: &Message,
        runs_once: bool,
        lost: impl FnOnce(ReqlError) -> Error,
    ) -> Result<Option<(Response, Option<Rest>)>> {
        let call = match runs_once {
            true => Call::writing(PROCEDURE, Text::from_static(PROCEDURE), message.to_bytes()),
            false => Call::at_leader(PROCEDURE, message.to_bytes()),
        };
        let work = async {
            match Answer::from_bytes(&self.client.call(call).await.map_err(|failure| lost(failure.error))?)? {
                Answer::Done(response) => Ok(Some(response)),
                Answer::Failed(error) => Err(error),
                Answer::NotLeader => Ok(None),
            }
        };
        match self.supervise(Some(handle.id), work).await? {
            Some(response) if response.has_more => Ok(Some((response, Some(Rest::Remote(handle))))),
            response => {
                handle.forget();
                Ok(response.map(|response| (response, None)))
            }
        }
    }

    /// Gets the next rows. `timeout` applies if the statement that opened them has ended.
    pub(super) async fn fetch(
        &mut self,
        rest: Rest,
        timeout: Option<Duration>,
    ) -> Result<(Response, Option<Rest>)> {
        self.client.lease().check().map_err(from_reql)?;
        if self.cancel().is_cancelled() {
            return Err(cancelled());
        }
        self.deadline = self.deadline.or_else(|| Some(Instant::now() + timeout?));
        match rest {
            Rest::Local(stream) => {
                *self.canceller.0.lock() = Some(stream.cancel().clone());
                let (response, stream) = self.supervise(None, stream.fetch(self.client.context())).await?;
                Ok((response, stream.map(Rest::Local)))
            }
            Rest::Remote(handle) => {
                let message = Message::Fetch(handle.id);
                self.call(handle, &message, true, |_| rows_lost()).await?.ok_or_else(rows_lost)
            }
        }
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.canceller.cancel();
    }
}

/// The error of a request that has got no answer from a host.
fn not_delivered(error: ReqlError, request: &Request) -> Error {
    match error.kind {
        ErrorKind::OpFailed if error.message.contains(&format!("`{PROCEDURE}`")) => {
            Error::new(SqlState::FEATURE_NOT_SUPPORTED, "the leader of the cluster cannot run SQL")
                .with_hint("All servers need the same version, built with `--features sql`.")
        }
        ErrorKind::OpIndeterminate if request.commits() => outcome_unknown().with_detail(error.message),
        ErrorKind::OpIndeterminate | ErrorKind::OpFailed if request.transaction.is_some() => {
            transaction_lost()
        }
        ErrorKind::OpIndeterminate | ErrorKind::OpFailed => {
            Error::new(SqlState::CANNOT_CONNECT_NOW, error.message)
        }
        _ => from_reql(error),
    }
}
