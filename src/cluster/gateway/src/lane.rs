//! A lane: the way of some queries to a server, and of its responses to the client. A driver has one to the
//! leader, and one to the database of the server that it is connected to.

use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::OnceLock;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_reql::ReqlError;
use photondb_router::{Decision, LEADER_TIMEOUT, Stage, Target, decide};
use photondb_wire::gateway::Notice;
use photondb_wire::{Frame, Token};
use tokio::io::AsyncWrite;
use tokio::sync::Notify;
use tokio::time::error::Elapsed;
use tokio::time::{sleep, timeout};

use crate::class::QueryClass;
use crate::contexts::Contexts;
use crate::held_results::HeldResults;
use crate::login::{Session, resume};
use crate::new_queries::NewQueries;
use crate::outgoing::Outgoing;
use crate::queries::Queries;
use crate::servers::{Answers, Servers, send};

/// How long a read waits for earlier queries with `noreply` of its client.
const NOREPLY_TIMEOUT: Duration = Duration::from_secs(1);
/// How long the result of a write waits at most until this server has sent its changes.
const FEEDS_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the answers of a former leader can still arrive after another server has taken over.
const LAST_ANSWERS: Duration = Duration::from_millis(50);
/// How long a client whose login has ended waits for the leader's last answers.
const REVOCATION_TIMEOUT: Duration = Duration::from_secs(3);

/// What the lanes of a driver share.
pub(crate) struct Driver<'a, S> {
    pub(crate) client: SocketAddr,
    pub(crate) servers: &'a S,
    pub(crate) outgoing: &'a Outgoing,
    /// The latest ticket of the client.
    pub(crate) ticket: Mutex<Bytes>,
    /// Why the login has ended, once a server has reported that.
    pub(crate) revocation: OnceLock<String>,
    /// Whether the driver expects the responses in the order of its requests, as in the oldest protocol version. Only
    /// a single server ensures that.
    pub(crate) expects_order: bool,
}

/// The way of some queries to a server, and of its responses to the client.
pub(crate) struct Lane<'a, S> {
    driver: &'a Driver<'a, S>,
    /// The lane to the leader. `None` if this is it.
    leader: Option<&'a Self>,
    queries: Mutex<Queries>,
    /// Notified when there are new requests.
    changed: Notify,
    /// Notified when requests have left.
    room: Notify,
    /// Notified when queries may have ended.
    ended: Notify,
}

impl<'a, S: Servers> Lane<'a, S> {
    /// The lane to the leader.
    pub(crate) fn to_leader(driver: &'a Driver<'a, S>) -> Self {
        Self::new(driver, None)
    }

    /// The lane to the database of the server that the driver is connected to. Queries that need the leader after all
    /// are passed on to its lane.
    pub(crate) fn to_own_server(driver: &'a Driver<'a, S>, leader: &'a Self) -> Self {
        Self::new(driver, Some(leader))
    }

    fn new(driver: &'a Driver<'a, S>, leader: Option<&'a Self>) -> Self {
        Self {
            driver,
            leader,
            queries: Mutex::default(),
            changed: Notify::new(),
            room: Notify::new(),
            ended: Notify::new(),
        }
    }

    /// The next step of a request that is already in a lane.
    fn route(&self, request: &[u8], stage: Stage) -> Decision {
        decide(&QueryClass::new(request), self.driver.servers.state(), stage)
    }

    /// Whether a query that has not ended uses this lane.
    pub(crate) fn has(&self, token: Token) -> bool {
        self.queries.lock().has(token)
    }

    /// Handles a request of the client. Waits while there are too many.
    pub(crate) async fn receive(&self, frame: Frame) {
        self.driver.outgoing.append(|out| self.queries.lock().receive(frame, out));
        self.changed.notify_one();
        while !self.queries.lock().has_room() {
            self.room.notified().await;
        }
    }

    /// Whether a query with `noreply` is under way.
    pub(crate) fn has_noreply(&self) -> bool {
        self.queries.lock().has_noreply()
    }

    /// Waits until the queries with `noreply` that the client has sent have ended. They may be lost with a leader.
    pub(crate) async fn finish_noreply(&self) {
        let count = self.queries.lock().noreply_count();
        self.until(|queries| queries.noreply_ended() >= count).await;
    }

    /// Waits until responses, or the loss of the server, have made a condition true.
    async fn until(&self, condition: impl Fn(&Queries) -> bool) {
        loop {
            let mut ended = pin!(self.ended.notified());
            // A notification between the check and the wait must not be missed.
            ended.as_mut().enable();
            if condition(&self.queries.lock()) {
                return;
            }
            ended.await;
        }
    }

    /// Waits until this server has all changes from before the call, also those that the client does not wait for.
    /// Fails if there is no leader for too long.
    async fn catch_up(&self) -> Result<(), Elapsed> {
        if let Some(leader) = self.leader {
            // Queries that take longer run beside later ones, as on a single server.
            drop(timeout(NOREPLY_TIMEOUT, leader.finish_noreply()).await);
        }
        timeout(LEADER_TIMEOUT, self.driver.servers.catch_up()).await?;
        if self.queries.lock().has_waiting_feed() {
            drop(timeout(FEEDS_TIMEOUT, self.driver.servers.until_delivered()).await);
        }
        Ok(())
    }

    /// Relays requests and responses until the client's session can no longer be continued. `session` is the
    /// connection to the server if there is one. While the majority is lost, `own` gets the queries that need no leader.
    pub(crate) async fn run(&self, mut session: Option<Session>, own: Option<&Self>) -> io::Error {
        let Driver { outgoing, .. } = self.driver;
        loop {
            let mut connected = match session.take() {
                Some(session) => session,
                None => match self.connect(own).await {
                    Ok(session) => session,
                    // The connection to the leader may outlast a new password, which has made the ticket invalid.
                    Err(_) if let Some(leader) = self.leader => {
                        self.hand_over(leader, |_| true);
                        self.room.notify_one();
                        continue;
                    }
                    Err(reason) => return self.refuse(&reason),
                },
            };
            self.driver.ticket.lock().clone_from(&connected.ticket);
            outgoing.append(|out| self.queries.lock().connected(out));
            self.relay(&mut connected, own).await;
            drop(connected);
            if let Some(reason) = self.driver.revocation.get() {
                if let Some(leader) = self.leader {
                    // The leader ends the login, too, after it has answered the writes in flight.
                    drop(timeout(REVOCATION_TIMEOUT, leader.until(Queries::is_disconnected)).await);
                }
                self.leader.or(own).into_iter().chain([self]).for_each(|lane| lane.end_revoked(reason));
                return self.refuse(reason);
            }
            outgoing.append(|out| self.queries.lock().disconnected(out));
            self.ended.notify_waiters();
            self.room.notify_one();
        }
    }

    /// Ends the client's session on this lane to the leader, and on the other one.
    pub(crate) async fn end_login(&self, own: &Self, reason: &str) -> io::Error {
        self.driver.revocation.get_or_init(|| reason.to_owned());
        // The leader ends the login, too, after it has answered the writes in flight.
        drop(timeout(REVOCATION_TIMEOUT, self.until(Queries::is_disconnected)).await);
        self.end_revoked(reason);
        own.end_revoked(reason);
        self.refuse(reason)
    }

    /// Answers the waiting requests with the reason why the session cannot be continued.
    fn refuse(&self, reason: &str) -> io::Error {
        let error = ReqlError::permission(reason);
        self.driver.outgoing.append(|out| self.queries.lock().refuse(|_| error.clone().into(), out));
        self.ended.notify_waiters();
        io::Error::new(io::ErrorKind::PermissionDenied, error)
    }

    /// Answers all requests of a client whose login has ended. The outcome of writes in flight is unknown.
    fn end_revoked(&self, reason: &str) {
        self.driver.outgoing.append(|out| {
            let mut queries = self.queries.lock();
            queries.fail_feeds(&ReqlError::permission(reason).into(), out);
            queries.disconnected(out);
        });
        self.refuse(reason);
    }

    /// Connects to the server as soon as there are requests. Those that wait too long get an error. Fails if the
    /// server refuses the client's ticket.
    async fn connect(&self, own: Option<&Self>) -> Result<Session, String> {
        let Driver { client, servers, outgoing, ticket, .. } = self.driver;
        loop {
            while !self.queries.lock().has_waiting() {
                self.changed.notified().await;
            }
            let ticket = ticket.lock().clone();
            let connecting = async {
                match self.leader {
                    None => resume(|| servers.leader(*client, &ticket)).await,
                    Some(_) => resume(|| servers.feeds(*client, &ticket)).await,
                }
            };
            tokio::select! {
                connected = timeout(LEADER_TIMEOUT, connecting) => match connected {
                    Ok(connected) => return connected,
                    Err(_) => outgoing.append(|out| self.queries.lock().give_up(servers.state().outage(), out)),
                },
                () = self.pass_on(own) => {}
            }
            self.ended.notify_waiters();
            self.room.notify_one();
        }
    }

    /// While the majority is lost, passes the queries that need no leader on to another lane. Returns when no others wait.
    async fn pass_on(&self, own: Option<&Self>) {
        let Some(own) = own.filter(|_| !self.driver.expects_order) else { return pending().await };
        loop {
            self.driver.servers.until_majority_lost().await;
            let stage = Stage::Queued(Target::Leader);
            self.hand_over(own, |request| self.route(request, stage) == Decision::Run(Target::Replica));
            if !self.queries.lock().has_waiting() {
                return;
            }
            self.room.notify_one();
            self.changed.notified().await;
        }
    }

    /// Moves the waiting requests that meet a condition to another lane.
    fn hand_over(&self, other: &Self, condition: impl Fn(&[u8]) -> bool) {
        let requests = self.queries.lock().take_waiting(condition);
        for request in requests {
            self.driver.outgoing.append(|out| other.take_over(request, out));
        }
    }

    /// Relays until the server can no longer answer, or is no longer needed.
    async fn relay(&self, session: &mut Session, own: Option<&Self>) {
        let Session { answers, output, replaced, contexts, .. } = session;
        let replaced = async {
            replaced.await;
            sleep(LAST_ANSWERS).await;
        };
        tokio::select! {
            () = self.send_requests(output, *contexts) => {}
            () = self.receive_responses(answers, own) => {}
            () = replaced => {}
        }
    }

    async fn send_requests(&self, output: &mut (impl AsyncWrite + Unpin), contexts: Contexts) {
        let spans = &self.driver.outgoing.spans;
        let mut new = NewQueries::default();
        let mut may_have_reads = false;
        loop {
            let mut frames = self.queries.lock().take_sending();
            if self.leader.is_some() && !frames.is_empty() {
                may_have_reads = true;
                frames = new.hold_back(frames, self.driver.servers.state());
            }
            if !frames.is_empty() {
                self.room.notify_one();
                if send(output, contexts.add_to(frames, spans)).await.is_err() {
                    // The last responses may still arrive.
                    pending::<()>().await;
                }
            }
            if new.is_empty() {
                self.changed.notified().await;
                continue;
            }
            // Other requests do not wait for these.
            tokio::select! {
                (ready, caught_up) = new.ready(|| Box::pin(self.catch_up())) => {
                    match caught_up {
                        Ok(()) => if send(output, contexts.add_to(ready, spans)).await.is_err() {
                            pending::<()>().await;
                        },
                        Err(_) => {
                            let outage = self.driver.servers.state().outage();
                            self.driver.outgoing.append(|out| self.queries.lock().fail_new(ready, outage, out));
                        }
                    }
                }
                leader = self.until_behind(), if may_have_reads => {
                    self.divert_reads(&mut new, leader);
                    may_have_reads = false;
                }
                () = self.changed.notified() => {}
            }
        }
    }

    /// Waits until the leader should run the reads of this server. Returns its lane.
    async fn until_behind(&self) -> &Self {
        let Some(leader) = self.leader else { return pending().await };
        self.driver.servers.until_behind().await;
        drop(timeout(NOREPLY_TIMEOUT, leader.finish_noreply()).await);
        leader
    }

    /// Moves the reads that wait for this server to the leader. Changefeeds stay, because they must survive elections.
    fn divert_reads(&self, new: &mut NewQueries<'_>, leader: &Self) {
        for read in new.take(|frame| {
            self.route(&frame.body, Stage::FellBehind).target() == Some(Target::Leader)
                && self.queries.lock().withdraw(frame.token)
        }) {
            self.driver.outgoing.append(|out| leader.take_over(read, out));
        }
    }

    /// Sends a request to this server instead of another one.
    fn take_over(&self, request: Frame, out: &mut Vec<u8>) {
        self.queries.lock().receive(request, out);
        self.changed.notify_one();
    }

    /// Passes responses on to the client. The results of writes wait for the feeds of the lane `own`.
    async fn receive_responses(&self, answers: &mut Answers, own: Option<&Self>) {
        let outgoing = self.driver.outgoing;
        let mut held = HeldResults::new(outgoing);
        let mut can_leave = false;
        while !can_leave {
            let next = async {
                outgoing.wait_for_room().await;
                answers.next().await
            };
            let has_room = held.has_room();
            let first = tokio::select! {
                biased;
                () = held.release_after(|| Box::pin(Self::flush_feeds(own))) => continue,
                first = next, if has_room => first,
            };
            let Some(first) = first else { return };
            let frames = std::iter::once(first).chain(std::iter::from_fn(|| answers.ready()));
            if held.is_empty() && !own.is_some_and(|own| own.queries.lock().has_waiting_feed()) {
                outgoing.append(|out| can_leave = self.handle_responses(frames, out));
            } else {
                let frames: Vec<Frame> = frames.collect();
                let waits = !held.is_empty()
                    || frames.iter().any(|frame| self.queries.lock().acknowledges_writes(frame.token));
                can_leave = self.handle_responses(frames.into_iter(), held.buffer());
                // This server cannot catch up during a handover, which waits for this connection.
                if !waits || self.queries.lock().is_leaving() {
                    held.release();
                }
            }
            self.ended.notify_waiters();
        }
    }

    /// Appends the responses for the client to `out`. Returns whether the server is no longer needed.
    fn handle_responses(&self, frames: impl Iterator<Item = Frame>, out: &mut Vec<u8>) -> bool {
        let stays_here =
            |request: &[u8]| self.route(request, Stage::Declined(Target::Replica)) == Decision::Fail;
        let mut queries = self.queries.lock();
        for frame in frames {
            match Notice::of(&frame) {
                None => {
                    let mut take_back = |leader| Some((leader, queries.take_back(&frame, stays_here)?));
                    match self.leader.and_then(&mut take_back) {
                        Some((leader, request)) => leader.take_over(request, out),
                        None => queries.answered(frame, out),
                    }
                }
                Some(Notice::Leaving) => queries.leave(),
                Some(Notice::Refused(reason)) => {
                    self.driver.revocation.get_or_init(|| String::from_utf8_lossy(&reason).into_owned());
                }
                Some(_) => {}
            }
        }
        if queries.has_sending() {
            self.changed.notify_one();
        }
        queries.can_leave()
    }

    /// Waits until the feeds of a lane have sent the changes that the leader has now, unless its server is far behind.
    async fn flush_feeds(lane: Option<&Self>) {
        let Some(lane) = lane else { return };
        let Some(token) = lane.queries.lock().begin_feed_barrier() else { return };
        lane.changed.notify_one();
        tokio::select! {
            () = lane.until(|queries| !queries.has(token)) => {}
            () = lane.driver.servers.until_behind() => {}
            () = sleep(FEEDS_TIMEOUT) => {}
        }
    }
}
