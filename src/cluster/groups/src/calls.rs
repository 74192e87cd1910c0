//! Requests to groups: finding their leaders, waiting for answers, and repeating what has had no effect.

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, mpsc};
use std::thread::sleep;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{Cancel, inline_budget};
use photondb_catalog::ServerId;
use photondb_storage::StorageError;
use photondb_table::{ByteForm, ByteReader, ByteWriter, PartitionLayout, TableError};

use crate::Result;
use crate::environment::Lane;
use crate::groups::Groups;
use crate::message::{CommitRequest, Frame, Recipient, Request, decoded, encoded};

/// How long a request waits for a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long it waits if the group has had none for longer than that.
const OUTAGE_TIMEOUT: Duration = Duration::from_millis(600);
/// How long it is repeated while a leader declines it.
const BUSY_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(15);
/// Interval at which a caller checks whether it should still wait.
const CHECK_PERIOD: Duration = Duration::from_millis(100);
const CHECKS_PER_PROBE: u32 = 10;
/// No answer is expected from a server that has been silent for so long, or for the shorter time if it has a successor.
const SILENCE_MAX: Duration = Duration::from_secs(6);
const REPLACED_SILENCE_MAX: Duration = Duration::from_secs(1);

/// The first byte of a reply.
const DONE: u8 = 0;
const RETRY: u8 = 1;
const FAILED: u8 = 2;

/// Why a request has no result.
#[derive(Debug)]
pub(crate) enum Declined {
    /// It has had no effect, and may succeed later or at another server.
    Retry,
    Failed(TableError),
}

impl<E: Into<TableError>> From<E> for Declined {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

pub(crate) type Answer<T = Bytes> = Result<T, Declined>;

/// Where a request goes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    Leader,
    /// This server if it has a replica, or else any.
    Nearest,
    /// One server, because it keeps something. If it does not answer or declines, the error is a conflict.
    Server(ServerId),
}

pub(crate) struct Call {
    group: u64,
    target: Target,
    request: Bytes,
    /// Whether it must not be repeated after its answer was lost.
    writes: bool,
    root_term: Option<u64>,
}

impl Call {
    pub(crate) fn new(group: u64, target: Target, request: &Request) -> Self {
        let writes =
            matches!(request, Request::Write(_) | Request::Commit(CommitRequest { joint: None, .. }));
        Self { group, target, request: encoded(request), writes, root_term: None }
    }

    pub(crate) fn in_root_term(self, root_term: Option<u64>) -> Self {
        Self { root_term, ..self }
    }
}

/// The calls that this server waits for, and those that it runs.
#[derive(Default)]
pub(crate) struct Calls {
    waiting: Mutex<HashMap<u64, mpsc::SyncSender<Bytes>>>,
    running: Mutex<HashMap<(ServerId, u64), Cancel>>,
}

impl Calls {
    /// Ends the wait for a call. Without a reply, it is lost.
    pub(crate) fn finish(&self, id: u64, reply: Option<Bytes>) {
        let waiter = self.waiting.lock().remove(&id);
        if let Some((waiter, reply)) = waiter.zip(reply) {
            drop(waiter.send(reply));
        }
    }

    pub(crate) fn running(&self, from: ServerId, id: u64) -> Option<Cancel> {
        self.running.lock().get(&(from, id)).cloned()
    }
}

struct Sent {
    server: ServerId,
    id: u64,
    reply: mpsc::Receiver<Bytes>,
}

impl Groups {
    pub(crate) fn call<T: ByteForm>(
        self: &Arc<Self>,
        group: u64,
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
        let mut results = Vec::with_capacity(calls.len());
        self.env.block(&mut || {
            let begun = Instant::now();
            let sent: Vec<_> = calls.iter().map(|call| self.begin(call, true)).collect();
            results.extend(calls.iter().zip(sent).map(|(call, sent)| self.complete(call, sent, begun)));
        });
        results
    }

    fn begin(self: &Arc<Self>, call: &Call, is_first: bool) -> Option<Sent> {
        let leader = self.leader(call.group);
        let term = leader.as_ref().filter(|_| call.writes).map(|(_, report)| report.last.0);
        let server = match call.target {
            Target::Server(server) => server,
            Target::Nearest if is_first && self.hosted(call.group).is_some() => self.own,
            Target::Nearest => leader.or_else(|| self.replicas(call.group).pop())?.0,
            Target::Leader => leader?.0,
        };
        let id = self.new_id();
        let (waiter, reply) = mpsc::sync_channel(1);
        self.calls.waiting.lock().insert(id, waiter);
        let recipient = Recipient { group: call.group, term, root_term: call.root_term };
        self.send(server, Lane::Calls, Frame::Call((id, recipient, call.request.clone())));
        Some(Sent { server, id, reply })
    }

    fn complete<T: ByteForm>(
        self: &Arc<Self>,
        call: &Call,
        mut sent: Option<Sent>,
        begun: Instant,
    ) -> Result<(ServerId, T)> {
        loop {
            if let Some(sent) = &sent {
                match self
                    .wait(call, sent)
                    .map_or_else(|| Err(StorageError::LeadershipLost.into()), |reply| self.read_reply(&reply))
                {
                    Ok(value) => return Ok((sent.server, value)),
                    Err(Declined::Failed(error)) if call.writes || !error.is_outcome_unknown() => {
                        return Err(error);
                    }
                    Err(_) => {}
                }
            }
            TableError::check_cancelled()?;
            if self.directory().is_gone(call.group) && call.group > 0 {
                return Err(TableError::Moved);
            }
            if matches!(call.target, Target::Server(_)) {
                return Err(TableError::Conflict);
            }
            let patience = match sent {
                Some(_) => BUSY_TIMEOUT,
                None if self.gossip.read().outage(call.group) > LEADER_TIMEOUT => OUTAGE_TIMEOUT,
                None => LEADER_TIMEOUT,
            };
            if begun.elapsed() > patience || self.is_stopped() {
                return Err(self.unavailable(call));
            }
            sleep(RETRY_PAUSE);
            sent = self.begin(call, false);
        }
    }

    /// The reply to a call, unless it is lost.
    fn wait(self: &Arc<Self>, call: &Call, sent: &Sent) -> Option<Bytes> {
        for check in 1.. {
            match sent.reply.recv_timeout(CHECK_PERIOD) {
                Err(mpsc::RecvTimeoutError::Timeout) => {}
                reply => return reply.ok(),
            }
            let is_replaced = self.leader(call.group).is_some_and(|(leader, _)| leader != sent.server);
            let silence = self.gossip.read().silence(sent.server).min(CHECK_PERIOD * check);
            let is_cancelled = Cancel::is_current_cancelled();
            if is_cancelled {
                self.send(sent.server, Lane::Calls, Frame::Abandon(sent.id));
            }
            if self.is_stopped()
                || is_cancelled && !call.writes
                || silence > if is_replaced { REPLACED_SILENCE_MAX } else { SILENCE_MAX }
            {
                break;
            }
            if check % CHECKS_PER_PROBE == 0 {
                self.send(sent.server, Lane::Calls, Frame::Probe(sent.id));
            }
        }
        self.calls.finish(sent.id, None);
        None
    }

    fn read_reply<T: ByteForm>(&self, reply: &Bytes) -> Answer<T> {
        // The request may have had its effect.
        let unreadable = || TableError::from(StorageError::LeadershipLost);
        match reply.first() {
            Some(&DONE) => Ok(decoded(reply.slice(1..)).map_err(|_| unreadable())?),
            Some(&RETRY) => Err(Declined::Retry),
            Some(&FAILED) => {
                let tables = self.root_tables().map_err(|_| unreadable())?;
                Err(TableError::read_bytes(&mut ByteReader::new(
                    reply.slice(1..),
                    tables.evaluator().as_ref(),
                ))
                .unwrap_or_else(|_| unreadable())
                .into())
            }
            _ => Err(unreadable().into()),
        }
    }

    fn unavailable(&self, call: &Call) -> TableError {
        let operation = if call.writes { "write" } else { "read" };
        TableError::unavailable(format!(
            "Cannot perform {operation}: primary replica for the partition in group {} not available. The table `rethinkdb.groups` shows its servers; more than half of them must be running.",
            call.group
        ))
    }

    /// Runs the request of a server on another thread, and replies to it.
    pub(crate) fn accept(self: &Arc<Self>, from: ServerId, id: u64, to: Recipient, request: Bytes) {
        let cancel = Cancel::default();
        self.calls.running.lock().insert((from, id), cancel.clone());
        self.in_background(move |groups| {
            let answer = catch_unwind(AssertUnwindSafe(|| {
                cancel.scope(|| crate::host::answer(groups, from, to, decoded(request)?))
            }));
            let mut reply = ByteWriter::default();
            match (answer, groups.root_tables()) {
                (Ok(Ok(value)), _) => {
                    reply.byte(DONE);
                    reply.raw(&value);
                }
                (Ok(Err(Declined::Retry)), _) => reply.byte(RETRY),
                (Ok(Err(Declined::Failed(error))), Ok(tables)) => {
                    reply.byte(FAILED);
                    error.write_bytes(tables.evaluator().as_ref(), &mut reply);
                }
                // The outcome is unknown. A panic has been logged.
                _ => {}
            }
            groups.send(from, Lane::Calls, Frame::Reply((id, reply.into_bytes().into())));
            groups.calls.running.lock().remove(&(from, id));
        });
    }
}
