//! A connection: reading its requests, and sending replies and messages.

mod batch;
mod blocking;
mod buckets;
mod clients;
mod dispatch;
mod failure;
mod handover;
mod info;
mod introspection;
mod login;
mod sent_scripts;
mod subscriptions;
mod table;
mod transaction;
mod transport;

use std::collections::HashSet;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use photondb_datum::Text;
use photondb_server::limits::{OUTPUT_BYTES_MAX, REFUSAL_TIMEOUT};
use photondb_server::protocol::{self, ConnectionPermit, ProtocolState};
use tokio::task::yield_now;
use tokio::time::timeout;

use self::batch::{BATCH_COMMANDS_MAX, Batch};
use self::clients::{Clients, Listing};
use self::login::Login;
use self::sent_scripts::SentScripts;
use self::transaction::{Queue, Watches};
use self::transport::Transport;
use crate::keyspace::DEFAULT_BUCKET;
use crate::pubsub::{Announcer, Hub, Subscriber};
use crate::reply::{Reply, Version};
use crate::request::{ANONYMOUS_REQUEST_BYTES_MAX, REQUEST_BYTES_MAX, RequestParser};
use crate::waiters::Waiters;

/// Size of the unsent replies from which messages stay in their inbox, where subscribers share them, in bytes.
const MESSAGES_OUTPUT_BYTES_MAX: usize = 64 << 10;
/// Time after which a client is disconnected that has filled both buffers and reads nothing.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// What the connections of a listener share.
pub(crate) struct Port {
    pub(crate) state: ProtocolState,
    hub: Arc<Hub>,
    pub(crate) announcer: Announcer,
    pub(crate) waiters: Arc<Waiters>,
    clients: Arc<Clients>,
    /// Maximum number of pipelined commands in a call.
    batch_commands_max: usize,
}

/// The state of a client's connection.
pub(crate) struct Connection {
    port: Arc<Port>,
    client: SocketAddr,
    permit: ConnectionPermit,
    transport: Transport,
    parser: RequestParser,
    login: Login,
    listing: Listing,
    version: Version,
    bucket: Text,
    /// The bucket of the last call that may have written.
    written_bucket: Option<Text>,
    /// The bucket of the last command that has waited.
    awaited_bucket: Option<Text>,
    /// The keys that it has written while other clients waited for them, who may not have been served yet.
    fed_keys: HashSet<Bytes>,
    batch: Batch,
    scripts: SentScripts,
    /// Present between `MULTI` and the end of `EXEC`.
    queue: Option<Queue>,
    watches: Watches,
    /// Present while there are subscriptions.
    subscriber: Option<Subscriber>,
}

/// Why a connection ends.
enum End {
    /// The client has asked for it or broken the protocol, and gets its remaining replies.
    AfterReplies,
    /// The login has ended, the server stops, the stream has failed, or the client cannot be served.
    AtOnce,
}

/// What a connection waits for. In the meantime, it sends replies and messages.
#[derive(Clone, Copy)]
enum Goal {
    /// More bytes of the client, or their end.
    Input,
    /// That end. The bytes before it are read ahead.
    EndOfInput,
    /// Fewer unsent bytes than these.
    UnsentBelow(usize),
    /// No unsent bytes at all.
    Sent,
}

impl From<io::Error> for End {
    fn from(error: io::Error) -> Self {
        tracing::debug!(%error, "connection ended");
        Self::AtOnce
    }
}

impl Port {
    pub(crate) fn new(state: ProtocolState) -> Self {
        let (process, clients) = (&state.context.process, Arc::default());
        // These limits count calls, so a pipeline would get around them.
        let limits_queries = {
            let access = process.access.read();
            !access.queries_per_user.is_empty() || !access.queries_per_address.is_empty()
        };
        let batch_commands_max = if limits_queries { 1 } else { BATCH_COMMANDS_MAX };
        let hub = Hub::of(process);
        let announcer = Announcer::new(Arc::clone(&state.context), Arc::clone(&hub));
        let waiters = Arc::new(Waiters::new(Arc::clone(&state.context)));
        Self { hub, announcer, waiters, clients, batch_commands_max, state }
    }
}

impl Connection {
    pub(crate) fn new(port: Arc<Port>, opened: protocol::Connection) -> Self {
        let protocol::Connection { stream, client, permit, .. } = opened;
        Self {
            login: Login::new(&port.state),
            listing: port.clients.add(permit.id(), client),
            port,
            client,
            permit,
            transport: Transport::new(stream),
            parser: RequestParser::default(),
            version: Version::Resp2,
            bucket: Text::from_static(DEFAULT_BUCKET),
            written_bucket: None,
            awaited_bucket: None,
            fed_keys: HashSet::new(),
            batch: Batch::default(),
            scripts: SentScripts::default(),
            queue: None,
            watches: Watches::default(),
            subscriber: None,
        }
    }

    /// Serves the client until the connection ends.
    pub(crate) async fn serve(mut self) {
        let end = match self.permit.refusal() {
            Some(refusal) => {
                self.write(&Reply::error(format!("ERR {refusal}")));
                End::AfterReplies
            }
            None => loop {
                if let Err(end) = self.take_turn().await {
                    break end;
                }
            },
        };
        self.subscriber = None;
        let lingers = matches!(end, End::AfterReplies) && self.wait(Goal::Sent).await.is_ok();
        let Self { transport, port, permit: _permit, listing, login, .. } = self;
        drop((listing, login));
        // Even without waiting, the first poll ends TLS properly.
        tokio::select! {
            biased;
            _ = timeout(REFUSAL_TIMEOUT, transport.close()) => {}
            () = async { if lingers { port.state.stopped().await } } => {}
        }
    }

    /// Answers the requests that have arrived, but no more than a batch has, and then waits for the next.
    async fn take_turn(&mut self) -> Result<(), End> {
        for _ in 0..BATCH_COMMANDS_MAX {
            if self.login.may_be_anonymous() && !self.transport.input.is_empty() {
                Box::pin(self.log_in_anonymously()).await;
            }
            match self.parser.next(&mut self.transport.input, self.login.is_logged_in()) {
                Ok(Some(arguments)) => self.dispatch(arguments).await?,
                Ok(None) => {
                    let unparsed = self.transport.input.len();
                    self.run_batch().await?;
                    // More requests were read while replies waited for room.
                    if self.transport.input.len() > unparsed {
                        return self.send_now().await;
                    }
                    if self.transport.has_input_ended {
                        return Err(End::AfterReplies);
                    }
                    return self.wait(Goal::Input).await;
                }
                Err(error) => {
                    self.run_batch().await?;
                    self.write(&Reply::error(format!("ERR {error}")));
                    return Err(End::AfterReplies);
                }
            }
        }
        self.run_batch().await?;
        self.send_now().await
    }

    /// Sends what the socket takes at once, and lets other connections run.
    async fn send_now(&mut self) -> Result<(), End> {
        self.wait(Goal::UnsentBelow(usize::MAX)).await?;
        yield_now().await;
        Ok(())
    }

    fn write(&mut self, reply: &Reply) {
        reply.write(self.version, &mut self.transport.output);
    }

    /// Waits until more replies may be added.
    async fn make_room(&mut self) -> Result<(), End> {
        let bytes_max =
            if self.login.is_logged_in() { OUTPUT_BYTES_MAX } else { ANONYMOUS_REQUEST_BYTES_MAX };
        while self.transport.unsent() >= bytes_max {
            let goal = Goal::UnsentBelow(self.transport.unsent());
            match Box::pin(timeout(STALL_TIMEOUT, self.wait(goal))).await {
                Ok(waited) => waited?,
                Err(_) if self.may_read_ahead() => {}
                Err(_) => {
                    tracing::warn!(client = %self.client, "a client is disconnected, because it reads no replies");
                    return Err(End::AtOnce);
                }
            }
        }
        Ok(())
    }

    fn may_read_ahead(&self) -> bool {
        let bytes_max =
            if self.login.is_logged_in() { REQUEST_BYTES_MAX } else { ANONYMOUS_REQUEST_BYTES_MAX };
        self.transport.input.len() < bytes_max && !self.transport.has_input_ended
    }

    async fn wait(&mut self, goal: Goal) -> Result<(), End> {
        poll_fn(|context| self.poll_goal(goal, context)).await
    }

    fn poll_goal(&mut self, goal: Goal, context: &mut Context<'_>) -> Poll<Result<(), End>> {
        let mut has_more_messages = false;
        if let Some(subscriber) = &self.subscriber {
            subscriber.register(context.waker());
            let room = MESSAGES_OUTPUT_BYTES_MAX.saturating_sub(self.transport.unsent());
            has_more_messages =
                subscriber.take(self.version, room, &mut self.transport.output).ok_or(End::AtOnce)?;
        }
        let is_sent = self.transport.poll_send(context)?.is_ready();
        if is_sent && has_more_messages {
            context.waker().wake_by_ref();
        }
        if self.login.poll_ended(context).is_ready() {
            return Poll::Ready(Err(End::AtOnce));
        }
        match goal {
            Goal::Input => self.transport.poll_receive(context).map_err(End::from),
            Goal::UnsentBelow(bytes) if self.transport.unsent() < bytes => Poll::Ready(Ok(())),
            Goal::Sent if is_sent => Poll::Ready(Ok(())),
            Goal::UnsentBelow(_) | Goal::Sent | Goal::EndOfInput => {
                while self.may_read_ahead() && self.transport.poll_receive(context)?.is_ready() {}
                if matches!(goal, Goal::EndOfInput) && self.transport.has_input_ended {
                    Poll::Ready(Ok(()))
                } else {
                    Poll::Pending
                }
            }
        }
    }
}
