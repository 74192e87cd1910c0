//! The task of a WebSocket after its login. It polls the queries that were woken, and writes their messages together.

use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Instant;

use futures_util::future::{AbortHandle, Abortable, BoxFuture};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use photondb_server::protocol::MessageQueue;
use tokio::task::coop::consume_budget;
use tokio::time::sleep_until;
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

use super::frames::WebSocket;
use super::login::Validity;
use super::{Client, End, Protocol, text_of};
use crate::limits::{SOCKET_PING_INTERVAL, SOCKET_SEND_TIMEOUT, SOCKET_SILENCE_MAX};

/// Number of unsent bytes from which they are sent, although the client has further messages.
const WRITE_BYTES_MAX: usize = 64 * 1024;

type Query<T> = Abortable<BoxFuture<'static, T>>;

/// The queries that a message has started, each of which ends with a `T`.
pub(crate) struct Started<T>(Vec<Query<T>>);

impl<T> Started<T> {
    pub(super) fn new() -> Self {
        Self(Vec::new())
    }

    /// Lets the socket's task run a future, until it ends or is aborted by the handle.
    pub(crate) fn add<F>(&mut self, query: impl FnOnce(&AbortHandle) -> F) -> AbortHandle
    where
        F: Future<Output = T> + Send + 'static,
    {
        let (handle, registration) = AbortHandle::new_pair();
        self.0.push(Abortable::new(Box::pin(query(&handle)), registration));
        handle
    }
}

pub(super) struct Exchange<'a, P: Protocol> {
    socket: &'a mut WebSocket,
    out: MessageQueue,
    queries: FuturesUnordered<Query<P::Ended>>,
    /// The results of queries that have ended while the protocol was busy.
    ended: Vec<P::Ended>,
    validity: Validity,
    /// In a set of their own, so that a delivery does not touch their memory.
    alarms: FuturesUnordered<BoxFuture<'static, Alarm>>,
    next_ping: Instant,
    last_received: Instant,
    /// Since when the client has accepted nothing, although there is more.
    stalled_since: Option<Instant>,
}

enum Alarm {
    Ping,
    End(End),
}

/// What needs the protocol.
enum Event<T> {
    Received(Utf8Bytes),
    Ended(T),
}

impl<'a, P: Protocol> Exchange<'a, P> {
    pub(super) fn new(socket: &'a mut WebSocket, client: &Client, started: Started<P::Ended>) -> Self {
        let now = Instant::now();
        let mut exchange = Self {
            socket,
            out: client.out.clone(),
            queries: started.0.into_iter().collect(),
            ended: Vec::new(),
            validity: client.validity(),
            alarms: FuturesUnordered::new(),
            next_ping: now + SOCKET_PING_INTERVAL,
            last_received: now,
            stalled_since: None,
        };
        exchange.set_alarms();
        exchange
    }

    fn set_alarms(&mut self) {
        self.alarms.clear();
        self.alarms.push(Box::pin(self.validity.clone().ended().map(Alarm::End)));
        self.alarms.push(Box::pin(sleep_until(self.next_ping.into()).map(|()| Alarm::Ping)));
    }

    /// Exchanges messages until the socket ends.
    pub(super) async fn run(&mut self, protocol: &mut P, client: &mut Client) -> Result<Infallible, End> {
        loop {
            let text = match poll_fn(|context| self.poll_event(context)).await? {
                Event::Received(text) => text,
                Event::Ended(ended) => {
                    protocol.finish(client, ended)?;
                    continue;
                }
            };

            // Idle sockets should need no room for this future.
            let mut started = Started::new();
            let mut receiving = Box::pin(async {
                // A client that keeps sending must not keep the thread.
                consume_budget().await;
                protocol.receive(client, &text, &mut started).await
            });
            poll_fn(|context| self.poll_beside(receiving.as_mut(), context)).await?;
            drop(receiving);

            self.queries.extend(started.0);
            if !self.validity.is_of(client) {
                self.validity = client.validity();
                self.set_alarms();
            }
        }
    }

    /// Moves the messages of queries to the socket. The client learns of a revocation from the close frame instead, and not
    /// from an error of each feed.
    pub(super) fn take_messages(&mut self) -> Result<(), End> {
        let Some(texts) = self.out.take() else { return Ok(()) };
        if P::CHECKS_PASSWORD_ALWAYS { self.validity.check_login() } else { self.validity.check_lease() }?;
        self.socket.add_texts(&texts);
        Ok(())
    }

    fn poll_event(&mut self, context: &mut Context<'_>) -> Poll<Result<Event<P::Ended>, End>> {
        while let Poll::Ready(Some(alarm)) = self.alarms.poll_next_unpin(context) {
            match alarm {
                Alarm::End(end) => return Poll::Ready(Err(end)),
                Alarm::Ping => self.ping()?,
            }
        }

        self.poll_queries(context)?;
        if let Some(ended) = self.ended.pop() {
            return Poll::Ready(Ok(Event::Ended(ended)));
        }

        // Messages that have arrived together are answered together.
        loop {
            if self.stalled_since.is_some() || self.socket.unsent_bytes() >= WRITE_BYTES_MAX {
                self.send(context)?;
                // Answers would pile up, so nothing is read either.
                if self.stalled_since.is_some() {
                    return Poll::Pending;
                }
            }
            let Poll::Ready(received) = self.socket.poll_receive(context) else { break };
            self.last_received = Instant::now();
            if let Some(text) = text_of(received)? {
                return Poll::Ready(Ok(Event::Received(text)));
            }
        }
        self.send(context)?;
        Poll::Pending
    }

    /// Polls the work for a message. The queries go on meanwhile, because it may wait for them, and other clients may, too.
    fn poll_beside(
        &mut self,
        work: Pin<&mut impl Future<Output = Result<(), End>>>,
        context: &mut Context<'_>,
    ) -> Poll<Result<(), End>> {
        let polled = work.poll(context);
        if polled.is_pending() {
            self.poll_queries(context)?;
            self.send(context)?;
        }
        polled
    }

    fn poll_queries(&mut self, context: &mut Context<'_>) -> Result<(), End> {
        while let Poll::Ready(Some(ended)) = self.queries.poll_next_unpin(context) {
            self.ended.extend(ended);
        }
        if self.stalled_since.is_none() { self.take_messages() } else { Ok(()) }
    }

    /// Writes as much as the client accepts.
    fn send(&mut self, context: &mut Context<'_>) -> Result<(), End> {
        loop {
            let unsent = self.socket.unsent_bytes();
            if self.socket.poll_send(context).map_err(|_| End::Lost)?.is_pending() {
                // Its pongs are not read meanwhile, so progress shows that it is there.
                if self.stalled_since.is_none() || self.socket.unsent_bytes() < unsent {
                    self.stalled_since = Some(Instant::now());
                    self.last_received = Instant::now();
                }
                self.out.set_stalled(true);
                return Ok(());
            }
            if self.stalled_since.take().is_none() {
                return Ok(());
            }

            self.out.set_stalled(false);
            self.take_messages()?;
        }
    }

    /// Sends a ping, unless the login or the client is gone.
    fn ping(&mut self) -> Result<(), End> {
        self.validity.check_login()?;
        let now = Instant::now();
        let stuck_at = self.stalled_since.map(|since| since + SOCKET_SEND_TIMEOUT);
        if stuck_at.is_some_and(|stuck_at| stuck_at <= now) || now - self.last_received > SOCKET_SILENCE_MAX {
            return Err(End::Lost);
        }

        self.socket.add_control(Message::Ping(Vec::new().into()));
        self.next_ping = stuck_at.into_iter().fold(now + SOCKET_PING_INTERVAL, Instant::min);
        self.set_alarms();
        Ok(())
    }
}
