//! A connection of the driver protocol: one task reads its messages and passes them to the session.

use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use photondb_reql::ReqlError;
use photondb_server::access::message_bytes_max;
use photondb_server::access::{AccessError, ConnectionCount};
use photondb_server::database::OpenDatabase;
use photondb_server::limits::{HANDSHAKE_TIMEOUT, READ_BYTES_MAX, REFUSAL_TIMEOUT, SHORT_READ_BYTES_MAX};
use photondb_server::protocol::{Identity, Ticket};
use photondb_server::query_runner::QueryRunner;
use photondb_server::{AllowedNetworks, Context, SERVER_VERSION};
use photondb_wire::gateway::Notice;
use photondb_wire::spans::{RequestSpans, Requester, WANTS_CONTEXTS};
use photondb_wire::{Credentials, Event, NONCE_BYTES, ScramCredentials, ServerProtocol, Token, Version};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use crate::coalescing::Coalescing;
use crate::embedded::EmbeddedLogin;
use crate::host::{HostGuard, Origin};
use crate::late_flush::LateFlush;
use crate::login::log_in;
use crate::outbox::Outbox;
use crate::session::{Session, SqlClient};
use crate::socket::DriverSocket;

/// How long a connection whose login has ended waits for its running queries, and then for its client.
const REVOCATION_TIMEOUT: Duration = Duration::from_secs(2);
const NETWORKS: AllowedNetworks = |options| &options.driver_networks;

/// A client, and the database that runs its queries.
pub(crate) struct Client {
    pub(crate) context: Arc<Context>,
    pub(crate) database: Arc<OpenDatabase>,
    pub(crate) address: SocketAddr,
    pub(crate) gateway: Option<GatewayLink>,
    pub(crate) login: Option<Arc<EmbeddedLogin>>,
}

/// The gateway through which a client is connected.
pub(crate) struct GatewayLink {
    /// Empty if the client has yet to log in.
    pub(crate) ticket: Bytes,
    pub(crate) origin: Origin,
    /// See [`DriverHost::auxiliary`](crate::DriverHost::auxiliary).
    pub(crate) is_auxiliary: bool,
    pub(crate) guard: HostGuard,
}

impl Client {
    fn origin(&self) -> Origin {
        self.gateway.as_ref().map_or(Origin::Driver, |gateway| gateway.origin)
    }

    fn requester(&self) -> Requester {
        if self.gateway.is_some() { Requester::Server } else { Requester::Driver(self.address.ip()) }
    }

    fn is_auxiliary(&self) -> bool {
        self.gateway.as_ref().is_some_and(|gateway| gateway.is_auxiliary)
    }

    /// The ticket with which the client continues its session.
    fn ticket(&self) -> Option<&[u8]> {
        self.gateway.as_ref().map(|gateway| &gateway.ticket[..]).filter(|ticket| !ticket.is_empty())
    }

    /// Whether the limits of connections apply here. A gateway opens up to two for a driver, of which only one
    /// counts.
    fn is_counted(&self) -> bool {
        self.origin() == Origin::Driver && !self.is_auxiliary()
    }

    /// Checks the client's address, and counts its connection.
    fn admit(&self) -> Result<ConnectionCount, AccessError> {
        let access = &self.context.access;
        if self.is_counted() {
            return access.connect(NETWORKS, self.address.ip());
        }
        // Without a quorum, clients log in at the read replica.
        if self.ticket().is_none() {
            access.check_network(NETWORKS, self.address.ip())?;
        }
        Ok(ConnectionCount::default())
    }

    /// Checks the identity in a ticket. The error is the reason for the client.
    async fn check(&self, claimed: &Identity) -> Result<Identity, String> {
        // Only the gateway of this process connects to an auxiliary host, and a connection outlasts a change of the password.
        if self.is_auxiliary()
            && claimed.is_password()
            && self.database.catalog.state().active_user(claimed.user()).is_some()
        {
            return Ok(claimed.clone());
        }
        self.context.logins.resume(claimed).await.map_err(|error| error.to_string())
    }

    fn runner(&self, identity: &Identity) -> QueryRunner {
        let metrics = match self.origin() {
            Origin::Driver => Arc::clone(&self.context.process.metrics.driver),
            Origin::OtherProtocol => Arc::default(),
        };
        QueryRunner {
            context: Arc::clone(&self.context),
            database: Arc::clone(&self.database),
            principal: identity.principal(self.address),
            lease: self.context.logins.lease(identity),
            metrics,
        }
    }
}

/// Serves a client until it disconnects, or `stopping` becomes true.
pub(crate) async fn serve_connection(
    client: Client,
    socket: DriverSocket,
    mut stopping: watch::Receiver<bool>,
) -> io::Result<()> {
    let outbox = Arc::new(Outbox::new(socket, RequestSpans::new(client.requester())));
    let writer = tokio::spawn({
        let outbox = Arc::clone(&outbox);
        async move { outbox.run_writer().await }
    });
    let result = tokio::select! {
        result = read(client, &outbox) => result,
        _ = stopping.wait_for(|stop| *stop) => Ok(()),
    };
    outbox.close();
    // The writer ends when the outbox is closed. Its error has no effect on the result.
    drop(writer.await);
    outbox.socket().send_close_notify();
    result
}

/// Executes the login and the queries of a client.
async fn read(client: Client, outbox: &Arc<Outbox>) -> io::Result<()> {
    let mut protocol = ServerProtocol::new(SERVER_VERSION, nonce());
    let access = client.admit();
    let (patience, refusal) = match &access {
        Ok(_) => (HANDSHAKE_TIMEOUT, None),
        Err(error) => (REFUSAL_TIMEOUT, Some(error)),
    };
    let welcome = match (client.ticket(), client.login.as_deref()) {
        (None, Some(EmbeddedLogin { identity, verifier: None })) => {
            protocol = protocol.logged_in();
            Some(Ticket::new(identity.clone()))
        }
        (Some(ticket), _) => {
            protocol = protocol.logged_in();
            Box::pin(resume(&client, ticket, outbox, refusal)).await
        }
        (None, _) => {
            let login = Box::pin(log_in(&client, &mut protocol, outbox, refusal));
            timeout(patience, login).await.map_err(|_| io::ErrorKind::TimedOut)??
        }
    };
    let Some(ticket) = welcome else { return Ok(()) };
    let version = ticket.version;
    let identity = match client.origin() {
        Origin::Driver => ticket.identity.clone(),
        Origin::OtherProtocol => ticket.forwarded_identity(),
    };
    let user = identity.user();
    let _of_user = client.is_counted().then(|| client.context.access.connect_user(user));
    tracing::debug!(client = %client.address, %user, ?version, "client connected");
    let runner = client.runner(&identity);
    if let Some(limits) = runner.restricted_limits().filter(|_| client.gateway.is_none()) {
        protocol = protocol.with_query_bytes_max(message_bytes_max(&limits));
    }
    let lease = runner.lease.clone();
    let sql = SqlClient::new(identity.clone(), client.address);
    let session = OpenSession(Arc::new(Session::new(runner, client.origin(), Arc::clone(outbox), sql)));
    if client.gateway.is_some() {
        welcome_gateway(outbox, &ticket);
    }
    let leaving = async {
        match &client.gateway {
            Some(gateway) => gateway.guard.announce_leaving(outbox).await,
            None => pending().await,
        }
    };
    let revoked = async { Box::pin(end_revoked(&client, &session.0, outbox, lease.ended().await)).await };
    tokio::select! {
        biased;
        result = queries(&session.0, &mut protocol, outbox, version) => result,
        () = leaving => Ok(()),
        () = revoked => Ok(()),
    }
}

/// Sends the last responses to a client whose login has ended: those of running queries, and errors for its feeds.
async fn end_revoked(client: &Client, session: &Arc<Session>, outbox: &Outbox, reason: &'static str) {
    session.end_feeds(&ReqlError::permission(reason));
    outbox.flush();
    let answered = async {
        session.wait_until_idle().await;
        session.release_answers().await;
    };
    drop(timeout(REVOCATION_TIMEOUT, answered).await);
    if client.gateway.is_some() {
        send(outbox, &Notice::Refused(reason.into()));
    }
    outbox.flush();
    drop(timeout(REVOCATION_TIMEOUT, outbox.drain()).await);
}

/// Continues the session of a client that has logged in at another server. `None` if the ticket is refused.
async fn resume(
    client: &Client,
    ticket: &[u8],
    outbox: &Outbox,
    refusal: Option<&AccessError>,
) -> Option<Ticket> {
    let Ticket { identity, version } = Ticket::decode(ticket)?;
    let too_many =
        || client.is_counted().then(|| client.context.access.check_connections(identity.user()).err())?;
    let reason = match refusal.cloned().or_else(too_many) {
        Some(error) => error.to_string(),
        None => match client.check(&identity).await {
            Ok(identity) => return Some(Ticket { identity, version }),
            Err(reason) => reason,
        },
    };
    send(outbox, &Notice::Refused(reason.into()));
    outbox.drain().await;
    None
}

/// Tells the gateway that its client is logged in, and whether this server wants to know the traces of its requests.
fn welcome_gateway(outbox: &Outbox, ticket: &Ticket) {
    let token = if photondb_span::is_on() { WANTS_CONTEXTS } else { Token(0) };
    outbox.append(|out| Notice::LoggedIn(ticket.encode().into()).write_as(token, out));
    outbox.flush();
}

/// Sends a notice to the gateway.
pub(crate) fn send(outbox: &Outbox, notice: &Notice) {
    outbox.append(|out| notice.write(out));
    outbox.flush();
}

/// Closes the session when the connection ends for any reason.
struct OpenSession(Arc<Session>);

impl Drop for OpenSession {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Handles queries until the client disconnects.
async fn queries(
    session: &Arc<Session>,
    protocol: &mut ServerProtocol,
    outbox: &Outbox,
    version: Version,
) -> io::Result<()> {
    let (mut answer, mut coalescing) = (Vec::new(), Coalescing::default());
    let mut late_flush = LateFlush::default();
    loop {
        match protocol.next_event(&NoUsers, &mut answer) {
            Some(Event::Query(frame)) => {
                late_flush.note(&frame, || !outbox.socket().is_inner() && !session.is_open(frame.token));
                coalescing.note(session.handle(frame).await);
                if version == Version::V0_3 {
                    session.release_answers().await;
                    outbox.flush();
                    session.wait_until_idle().await;
                }
            }
            Some(Event::TooLarge) => {
                outbox.send(&answer);
                outbox.drain().await;
                return Ok(());
            }
            Some(Event::Authenticated { .. } | Event::Refused(_)) => {
                return Err(io::ErrorKind::InvalidData.into());
            }
            // Send the responses to all queries of one read together.
            None => {
                session.release_answers().await;
                let pause = coalescing.pause();
                if let Some(deadline) = late_flush.deadline() {
                    tokio::select! {
                        biased;
                        received = receive(protocol, outbox) => match received {
                            Ok(()) => continue,
                            Err(error) => {
                                // The client may only have closed its own direction.
                                outbox.flush();
                                return Err(error);
                            }
                        },
                        () = deadline => {}
                    }
                }
                outbox.flush();
                if let Some(pause) = pause {
                    sleep(pause).await;
                }
                receive(protocol, outbox).await?;
            }
        }
    }
}

/// Waits for data. The end of the stream is an error.
pub(crate) async fn receive(protocol: &mut ServerProtocol, outbox: &Outbox) -> io::Result<()> {
    let socket = outbox.socket();
    let input = protocol.input();
    loop {
        input.reserve(if input.is_empty() { SHORT_READ_BYTES_MAX } else { READ_BYTES_MAX });
        match socket.try_read_buf(input) {
            Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(_) => return Ok(()),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                if input.is_empty() {
                    // Most connections are idle, so release the buffer while waiting.
                    *input = BytesMut::new();
                }
                socket.readable().await?;
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// Used after the handshake, when no credentials are needed.
struct NoUsers;

impl Credentials for NoUsers {
    fn scram(&self, _user: &str) -> Option<ScramCredentials> {
        None
    }
}

/// Returns random bytes that cannot be predicted.
fn nonce() -> [u8; NONCE_BYTES] {
    let mut nonce = [0; NONCE_BYTES];
    for chunk in nonce.chunks_mut(16) {
        for (slot, byte) in chunk.iter_mut().zip(Uuid::new_v4().into_bytes()) {
            *slot = byte;
        }
    }
    nonce
}
