//! Sends requests to groups. `photondb_protocol::call` decides what is repeated.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::mpsc::RecvTimeoutError;
use std::sync::{Arc, mpsc};
use std::thread::sleep;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{Cancel, GroupId, inline_budget, progress};
use photondb_catalog::ServerId;
use photondb_protocol::call::{self, Action, Event, Route};
pub(crate) use photondb_protocol::session::Target;
use photondb_protocol::{Answer, CommitId, Declined, ROOT_GROUP, decoded, encoded};
use photondb_router::{Access, Refusal};
use photondb_storage::StorageError;
use photondb_table::{ByteForm, ByteReader, PartitionLayout, TableError};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::Result;
use crate::blocking::{now, run};
use crate::environment::Lane;
use crate::message::{CommitRequest, DONE, FAILED, Frame, RETRY, Recipient, Request};
use crate::peers::Peers;

pub(crate) struct Call {
    group: GroupId,
    target: Target,
    request: Bytes,
    /// Whether it must not be repeated after its answer was lost.
    writes: bool,
    root_term: Option<u64>,
}

impl Call {
    pub(crate) fn new(group: GroupId, target: Target, request: &Request) -> Self {
        let writes =
            matches!(request, Request::Write(_) | Request::Commit(CommitRequest { joint: None, .. }));
        Self { group, target, request: encoded(request), writes, root_term: None }
    }

    pub(crate) fn in_root_term(self, root_term: Option<u64>) -> Self {
        Self { root_term, ..self }
    }
}

/// The calls that this server waits for.
#[derive(Default)]
pub(crate) struct Calls {
    waiting: Mutex<HashMap<u64, Waiter>>,
}

impl Calls {
    /// Ends the wait for a call. Without a reply, it is lost.
    pub(crate) fn finish(&self, id: u64, reply: Option<Bytes>) {
        let waiter = self.waiting.lock().remove(&id);
        // The caller may have stopped waiting.
        match waiter.zip(reply) {
            Some((Waiter::Thread(waiter), reply)) => drop(waiter.send(reply)),
            Some((Waiter::Task(waiter), reply)) => drop(waiter.send(reply)),
            None => {}
        }
    }
}

enum Waiter {
    Thread(mpsc::SyncSender<Bytes>),
    Task(oneshot::Sender<Bytes>),
}

/// Where the caller of a request waits for its reply.
trait Inbox: Sized {
    fn open() -> (Waiter, Self);

    async fn receive(&mut self, time: Duration) -> Result<Bytes, RecvTimeoutError>;

    /// Waits before a request is sent again. Returns false if the caller gives up instead.
    fn pause(time: Duration) -> bool;
}

/// That of a thread.
impl Inbox for mpsc::Receiver<Bytes> {
    fn open() -> (Waiter, Self) {
        let (waiter, inbox) = mpsc::sync_channel(1);
        (Waiter::Thread(waiter), inbox)
    }

    async fn receive(&mut self, time: Duration) -> Result<Bytes, RecvTimeoutError> {
        self.recv_timeout(time)
    }

    fn pause(time: Duration) -> bool {
        sleep(time);
        true
    }
}

/// That of a task, which leaves repetitions to a thread.
impl Inbox for oneshot::Receiver<Bytes> {
    fn open() -> (Waiter, Self) {
        let (waiter, inbox) = oneshot::channel();
        (Waiter::Task(waiter), inbox)
    }

    async fn receive(&mut self, time: Duration) -> Result<Bytes, RecvTimeoutError> {
        // Even a timer of no length would wake a thread.
        if time.is_zero() {
            return Err(RecvTimeoutError::Timeout);
        }
        let received = timeout(time, self).await.map_err(|_| RecvTimeoutError::Timeout)?;
        received.map_err(|_| RecvTimeoutError::Disconnected)
    }

    fn pause(_: Duration) -> bool {
        false
    }
}

struct Sent<I> {
    server: ServerId,
    id: u64,
    inbox: I,
}

/// The way to the group of a call, according to the latest reports.
struct ReportedRoute<'a> {
    peers: &'a Peers,
    call: &'a Call,
    is_repeated: bool,
}

impl Route for ReportedRoute<'_> {
    fn server(&self) -> Option<ServerId> {
        let Self { peers, call, is_repeated } = self;
        let leader = peers.leader(call.group);
        let (server, _) = match call.target {
            Target::Nearest if !is_repeated && peers.has_replica(call.group) => {
                return Some(peers.own);
            }
            Target::Nearest => leader.or_else(|| peers.replicas(call.group).pop())?,
            Target::Leader | Target::Server(_) => leader?,
        };
        Some(server)
    }

    fn outage(&self) -> Duration {
        self.peers.gossip.read().outage(self.call.group)
    }

    fn silence(&self, server: ServerId) -> Duration {
        self.peers.gossip.read().silence(server)
    }
}

/// Carries out the actions of one call.
struct Exchange<'a, I: Inbox> {
    peers: &'a Arc<Peers>,
    call: &'a Call,
    route: ReportedRoute<'a>,
    machine: call::Call,
    sent: Option<Sent<I>>,
}

impl<'a, I: Inbox> Exchange<'a, I> {
    /// Sends the request if its server is known. Does not wait.
    fn begin(peers: &'a Arc<Peers>, call: &'a Call) -> Self {
        let access = if call.writes { Access::Write } else { Access::AtLeader };
        let pinned_to = if let Target::Server(server) = call.target { Some(server) } else { None };
        let route = ReportedRoute { peers, call, is_repeated: false };
        let mut exchange =
            Self { peers, call, route, machine: call::Call::new(access, pinned_to, now()), sent: None };

        if let Action::Send(server) = exchange.machine.step(Event::Ready, &exchange.route, now()) {
            exchange.send(server);
        }
        exchange
    }

    fn send(&mut self, server: ServerId) {
        let Self { peers, call, .. } = *self;
        let id = peers.new_id();
        let (waiter, inbox) = I::open();
        peers.calls.waiting.lock().insert(id, waiter);
        self.sent = Some(Sent { server, id, inbox });

        // Without a known leader, a write for any leader names a term that none has.
        let term = match (call.writes, call.target, peers.leader(call.group)) {
            (true, _, Some((_, report))) => Some(report.last.0),
            (true, Target::Leader, None) => Some(0),
            _ => None,
        };
        let recipient = Recipient { group: call.group, term, root_term: call.root_term };
        peers.send(server, Lane::Calls, Frame::Call((id, recipient, call.request.clone())));
    }

    async fn complete<T: ByteForm>(mut self) -> Result<(ServerId, T)> {
        // The answer may have arrived while other calls were completed.
        let mut action = Action::Listen(Duration::ZERO);
        loop {
            let mut event = Event::Ready;
            match (action, &mut self.sent) {
                (Action::Send(server), _) => self.send(server),
                (Action::Listen(time), Some(sent)) => {
                    let (server, id) = (sent.server, sent.id);
                    let received = sent.inbox.receive(time).await;
                    match self.interpret(received, time, server, id) {
                        ControlFlow::Break(result) => return Ok((server, result?)),
                        ControlFlow::Continue(heard) => event = heard,
                    }
                }
                (Action::Probe(server), Some(sent)) => {
                    self.peers.send(server, Lane::Calls, Frame::Probe(sent.id))
                }
                (Action::Listen(_) | Action::Probe(_), None) => {}
                (Action::Pause(time), _) => {
                    self.stop_listening();
                    self.check_still_wanted()?;
                    self.route.is_repeated = true;
                    if !I::pause(time) {
                        return Err(self.peers.unavailable(self.call));
                    }
                }
                (Action::Fail(Refusal::OutcomeUnknown), _) => return Err(StorageError::LeadershipLost.into()),
                (Action::Fail(refusal), _) => {
                    self.check_still_wanted()?;
                    return Err(match refusal {
                        Refusal::HandleLost => TableError::Conflict,
                        _ => self.peers.unavailable(self.call),
                    });
                }
            }
            action = self.machine.step(event, &self.route, now());
        }
    }

    /// What follows from listening for some time to the call with an id.
    fn interpret<T: ByteForm>(
        &self,
        received: Result<Bytes, RecvTimeoutError>,
        time: Duration,
        server: ServerId,
        id: u64,
    ) -> ControlFlow<Result<T>, Event> {
        ControlFlow::Continue(match received.map(|reply| self.peers.read_reply(&reply)) {
            Ok(Ok(value)) => return ControlFlow::Break(Ok(value)),
            Ok(Err(Declined::Failed(error))) if !error.is_outcome_unknown() => {
                return ControlFlow::Break(Err(error));
            }
            Ok(Err(Declined::Retry)) => Event::Declined,
            Ok(Err(Declined::Failed(_))) | Err(RecvTimeoutError::Disconnected) => Event::Lost,
            Err(RecvTimeoutError::Timeout) if time.is_zero() => Event::Ready,
            Err(RecvTimeoutError::Timeout) if self.peers.is_stopped() => Event::Lost,
            Err(RecvTimeoutError::Timeout) if Cancel::is_current_cancelled() => {
                self.peers.send(server, Lane::Calls, Frame::Abandon(id));
                // A write waits for its outcome nevertheless.
                if self.call.writes { Event::Ready } else { Event::Lost }
            }
            Err(RecvTimeoutError::Timeout) => Event::Ready,
        })
    }

    fn check_still_wanted(&self) -> Result<()> {
        TableError::check_cancelled()?;
        if self.call.group != ROOT_GROUP && self.peers.directory().is_gone(self.call.group) {
            return Err(TableError::Moved);
        }
        if self.peers.is_stopped() { Err(self.peers.unavailable(self.call)) } else { Ok(()) }
    }

    fn stop_listening(&mut self) {
        if let Some(sent) = self.sent.take() {
            self.peers.calls.finish(sent.id, None);
        }
    }
}

impl<I: Inbox> Drop for Exchange<'_, I> {
    fn drop(&mut self) {
        self.stop_listening();
    }
}

impl Peers {
    pub(crate) fn call<T: ByteForm>(
        self: &Arc<Self>,
        group: GroupId,
        target: Target,
        request: &Request,
    ) -> Result<T> {
        Ok(self.call_all(&[Call::new(group, target, request)]).swap_remove(0)?.1)
    }

    /// Sends one request to the leaders of all groups of a table.
    pub(crate) fn call_each<T: ByteForm>(
        self: &Arc<Self>,
        layout: PartitionLayout,
        request: &Request,
    ) -> Result<Vec<T>> {
        let calls: Vec<_> = layout.groups().map(|group| Call::new(group, Target::Leader, request)).collect();
        self.call_all(&calls).into_iter().map(|result| Ok(result?.1)).collect()
    }

    /// Sends requests at the same time. Returns their results, each with the server that has given it.
    pub(crate) fn call_all<T: ByteForm>(self: &Arc<Self>, calls: &[Call]) -> Vec<Result<(ServerId, T)>> {
        if let Err(error) = inline_budget::before_waiting() {
            return calls.iter().map(|_| Err(StorageError::from(error).into())).collect();
        }
        self.blocking(|| {
            let begin = |call| Exchange::<mpsc::Receiver<Bytes>>::begin(self, call);
            let exchanges: Vec<_> = calls.iter().map(begin).collect();
            let complete = |exchange: Exchange<'_, _>| {
                let _waiting =
                    progress::waiting_for(format_args!("an answer of group {}", exchange.call.group));
                run(exchange.complete())
            };
            exchanges.into_iter().map(complete).collect()
        })
    }

    /// Sends a request once, and suspends the caller until its result is known.
    pub(crate) async fn call_once<T: ByteForm>(self: &Arc<Self>, call: &Call) -> Result<T> {
        let (_, result) = Exchange::<oneshot::Receiver<Bytes>>::begin(self, call).complete().await?;
        Ok(result)
    }

    fn unavailable(&self, call: &Call) -> TableError {
        let operation = if call.writes { "write" } else { "read" };
        TableError::unavailable(format!(
            "Cannot perform {operation}: primary replica for the partition in group {} not available. The table `rethinkdb.groups` shows its servers; more than half of them must be running.",
            call.group
        ))
    }

    /// Asks the root's leader for the [outcome](photondb_protocol::coordinator::outcome) of each of some commits.
    pub(crate) fn ask_outcomes(self: &Arc<Self>, commits: &[CommitId]) -> Vec<Result<Option<u64>>> {
        if commits.is_empty() {
            return Vec::new();
        }
        let Some(leader) = self.leader_of_root() else {
            return commits.iter().map(|_| Err(TableError::Conflict)).collect();
        };

        let target = Target::Server(leader);
        let calls: Vec<_> =
            commits.iter().map(|id| Call::new(ROOT_GROUP, target, &Request::Outcome(*id))).collect();
        self.call_all(&calls).into_iter().map(|result| Ok(result?.1)).collect()
    }

    fn read_reply<T: ByteForm>(&self, reply: &Bytes) -> Answer<T> {
        // The request may have had its effect.
        let unreadable = || TableError::from(StorageError::LeadershipLost);
        match reply.first() {
            Some(&DONE) => Ok(decoded(reply.slice(1..)).map_err(|_| unreadable())?),
            Some(&RETRY) => Err(Declined::Retry),
            Some(&FAILED) => {
                let tables = self.root_tables().map_err(|_| unreadable())?;
                let mut error = ByteReader::new(reply.slice(1..), tables.evaluator().as_ref());
                Err(TableError::read_bytes(&mut error).unwrap_or_else(|_| unreadable()).into())
            }
            _ => Err(unreadable().into()),
        }
    }
}
