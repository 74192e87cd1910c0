//! The work of one connection. It does one thing at a time, so no checkpoint contains a mutation that it has not answered.

use std::sync::Arc;
use std::time::{Duration, Instant};

use backon::{BackoffBuilder, ExponentialBuilder};
use photondb_base::Cancel;
use photondb_reql::{Reason, ReqlError};
use photondb_sync::limits::MESSAGE_BYTES_MAX;
use photondb_sync::{Answer, ClientMessage, FollowedShape, MutationLimits, Push, ServerMessage};
use tokio::sync::{Notify, mpsc};
use tokio::time::{MissedTickBehavior, interval_at, sleep};

use super::clients::ListedClient;
use super::job::ShapeJob;
use super::mutations::{PROCEDURE, rows_max};
use super::subscription::Subscription;
use crate::access::request_too_large;
use crate::metrics::QueryKind;
use crate::procedures::Call;
use crate::protocol::{ClientSession, MessageQueue};
use crate::routing::until_feed_can_open;

/// Interval at which a connection looks for changed tables, and checks that its server still has a leader.
const CHECK_PERIOD: Duration = Duration::from_secs(3);
/// The pause after a rate limit or a conflict.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// The pauses while the same mutation fails.
const RETRY_PAUSES: ExponentialBuilder =
    ExponentialBuilder::new().with_min_delay(RETRY_PAUSE).with_max_delay(RETRY_PAUSE_MAX).without_max_times();
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(500);

type Result<T> = std::result::Result<T, ReqlError>;

/// A message of a replica.
pub struct SyncRequest {
    /// The session with the client's newest token.
    pub session: ClientSession,
    /// The JSON.
    pub text: String,
}

/// Serves a replica whose socket accepts messages of `bytes_max`. When this returns, the last message has the reason.
pub async fn serve(
    session: ClientSession,
    bytes_max: usize,
    requests: mpsc::Receiver<SyncRequest>,
    out: MessageQueue,
) {
    let restricted = session.restricted_limits();
    let limits = MutationLimits {
        bytes_max: restricted.map_or(bytes_max, |limits| limits.request_bytes_max).min(MESSAGE_BYTES_MAX),
        rows_max: rows_max(restricted),
    };
    let listed = session.context().process.sync_clients.add(session.principal());
    let _feed = session.metrics().feeds.enter();
    let mut connection =
        Connection { session, limits, listed, out, changed: Arc::default(), subscription: None, job: None };
    if let Err(error) = connection.run(requests).await {
        // A message with only a text can be encoded.
        drop(connection.send([ServerMessage::Error(error.message)]).await);
    }
}

struct Connection {
    session: ClientSession,
    limits: MutationLimits,
    listed: ListedClient,
    out: MessageQueue,
    changed: Arc<Notify>,
    subscription: Option<Subscription>,
    /// It stays here while a worker has the subscription.
    job: Option<ShapeJob>,
}

impl Connection {
    async fn run(&mut self, mut requests: mpsc::Receiver<SyncRequest>) -> Result<()> {
        let mut servers = Vec::new();
        if let Some(state) = self.session.context().catalog() {
            servers = state.servers().map(|server| server.id.to_string().into()).collect();
        }
        let uid = self.session.principal().uid().unwrap_or_default();
        self.send([ServerMessage::Hello { uid, limits: self.limits, servers }]).await?;
        let mut checks = interval_at((Instant::now() + CHECK_PERIOD).into(), CHECK_PERIOD);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                request = requests.recv() => match request {
                    Some(request) => Box::pin(self.answer(request)).await?,
                    None => return Ok(()),
                },
                () = self.changed.notified() => self.send_changes(false).await?,
                _ = checks.tick() => {
                    self.catch_up().await?;
                    let watched = self.subscription.as_mut().zip(self.session.context().catalog());
                    if watched.is_some_and(|(subscription, state)| subscription.is_outdated(&state)) {
                        self.changed.notify_one();
                    }
                }
            }
        }
    }

    async fn answer(&mut self, SyncRequest { session, text }: SyncRequest) -> Result<()> {
        let began = Instant::now();
        self.session = session;
        if text.len() > self.limits.bytes_max {
            return Err(request_too_large(self.limits.bytes_max));
        }
        self.count_request().await?;
        let kind = match self.on_worker(move || ClientMessage::parse(text.as_bytes())).await? {
            ClientMessage::Follow(shapes) => {
                self.follow(shapes).await?;
                QueryKind::Feed
            }
            ClientMessage::Push(push) => {
                let answers = self.push(push).await?;
                self.catch_up().await?;
                self.send([ServerMessage::Answers(answers)]).await?;
                self.send_changes(true).await?;
                QueryKind::Value
            }
        };
        self.session.metrics().record(kind, began.elapsed());
        Ok(())
    }

    /// Has the leader run mutations. After an error their outcome is unknown, so the connection must end.
    async fn push(&mut self, mut push: Push) -> Result<Vec<Answer>> {
        let mut answers = Vec::new();
        let mut pauses = RETRY_PAUSES.build();
        while !push.mutations.is_empty() {
            let rest = ClientMessage::Push(push.clone());
            let request = self.on_worker(move || Ok(rest.encode()?)).await?;
            // Receipts make it safe to repeat the call after an election.
            match self
                .session
                .call(Call::at_leader(PROCEDURE, request.into()))
                .await
                .map_err(|failure| failure.error)
            {
                Ok(reply) => {
                    let Some(ServerMessage::Answers(first)) = ServerMessage::parse(&reply) else {
                        return Err(ReqlError::internal("The leader has sent a malformed reply."));
                    };
                    push.mutations.drain(..first.len().min(push.mutations.len()));
                    answers.extend(first);
                    pauses = RETRY_PAUSES.build();
                }
                Err(error) if matches!(error.reason, Reason::Conflict | Reason::RateLimited) => {
                    sleep(pauses.next().unwrap_or(RETRY_PAUSE_MAX)).await;
                }
                Err(error) => return Err(error),
            }
            if !push.mutations.is_empty() {
                self.count_request().await?;
            }
        }
        for (position, rejection) in push.unreadable {
            answers.insert(position, Err(rejection));
        }
        Ok(answers)
    }

    async fn follow(&mut self, shapes: Vec<FollowedShape>) -> Result<()> {
        self.subscription = None;
        self.catch_up().await?;

        let context = self.session.context();
        let database = context.backend.feed_database().ok_or_else(ReqlError::stopping)?;
        let caller =
            database.executor.statement_caller(self.session.principal().clone(), Cancel::default(), None);
        let _listed = self.job.insert(ShapeJob::new(caller.clone(), &shapes)).list(&context.process);

        let changed = Arc::clone(&self.changed);
        let open =
            move || Subscription::open(&database, &caller, shapes, Arc::new(move || changed.notify_one()));
        let (mut subscription, messages) = self.on_worker(open).await?;
        self.listed.begin_load(subscription.tables.keys().cloned().collect());
        self.send(messages).await?;
        let mut is_loaded = false;
        while !is_loaded {
            let message;
            (message, subscription) =
                self.on_worker(move || Ok((subscription.load()?, subscription))).await?;
            is_loaded = matches!(message, Some(ServerMessage::Checkpoint));
            self.send(message).await?;
        }
        self.subscription = Some(subscription);
        self.changed.notify_one();
        Ok(())
    }

    async fn send_changes(&mut self, is_after_push: bool) -> Result<()> {
        let Some(mut subscription) = self.subscription.take() else { return Ok(()) };
        let backend = Arc::clone(&self.session.context().backend);
        let listed = self.job.as_ref().map(|job| job.list(&self.session.context().process));
        let step = move || {
            let _listed = listed;
            let database = backend.feed_database().ok_or_else(ReqlError::stopping)?;
            let messages = subscription.sender.changes(is_after_push);
            Ok(messages
                .filter(|_| !subscription.is_outdated(&database.catalog.state()))
                .zip(Some(subscription)))
        };
        let Some((messages, subscription)) = self.on_worker(step).await? else {
            return self.send([ServerMessage::Reload]).await;
        };
        if subscription.sender.is_behind() {
            self.changed.notify_one();
        }
        self.subscription = Some(subscription);
        self.send(messages).await
    }

    /// Waits until this server has all acknowledged writes. Without a leader, the client should try another one.
    async fn catch_up(&mut self) -> Result<()> {
        let caught_up = Box::pin(until_feed_can_open(self.session.context().backend.as_ref())).await;
        caught_up
            .map_err(|_| ReqlError::op_failed("The server has no contact with the leader of its cluster."))
    }

    /// Waits until the client's rate limits allow another request.
    async fn count_request(&mut self) -> Result<()> {
        let session = &self.session;
        session.context().process.activity.count_query();
        loop {
            match session.context().count_request(session.principal(), session.restricted_limits().as_ref()) {
                Err(error) if error.reason == Reason::RateLimited => sleep(RETRY_PAUSE).await,
                counted => return counted,
            }
        }
    }

    async fn on_worker<T: Send + 'static>(
        &mut self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let session = &self.session;
        session.context().on_worker(session.principal(), session.restricted_limits(), work).await?
    }

    async fn send(&mut self, messages: impl IntoIterator<Item = ServerMessage>) -> Result<()> {
        for message in messages {
            self.listed.note(&message);
            self.out.send([message.encode()?]).await;
        }
        Ok(())
    }
}
