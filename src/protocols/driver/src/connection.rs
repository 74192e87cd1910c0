//! A connection of the driver protocol: one task reads its messages and passes them to the session.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use bytes::{Bytes, BytesMut};
use photondb_catalog::{Principal, State};
use photondb_server::access::{AccessError, ConnectionCount};
use photondb_server::database::OpenDatabase;
use photondb_server::limits::{HANDSHAKE_TIMEOUT, READ_BYTES_MAX, REFUSAL_TIMEOUT, SHORT_READ_BYTES_MAX};
use photondb_server::protocol::{Identity, Ticket};
use photondb_server::query_runner::QueryRunner;
use photondb_server::{AllowedNetworks, Context, SERVER_VERSION};
use photondb_wire::gateway::Notice;
use photondb_wire::{
    Credentials, Event, HandshakeError, NONCE_BYTES, ScramCredentials, ServerProtocol, Version,
};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use crate::coalescing::Coalescing;
use crate::host::{HostGuard, Origin};
use crate::outbox::Outbox;
use crate::session::Session;
use crate::socket::DriverSocket;

const NETWORKS: AllowedNetworks = |options| &options.driver_networks;

/// A client, and the database that runs its queries.
pub(crate) struct Client {
    pub(crate) context: Arc<Context>,
    pub(crate) database: Arc<OpenDatabase>,
    pub(crate) address: SocketAddr,
    pub(crate) gateway: Option<GatewayLink>,
}

/// The gateway through which a client is connected.
pub(crate) struct GatewayLink {
    /// Empty if the client has yet to log in.
    pub(crate) ticket: Bytes,
    pub(crate) origin: Origin,
    pub(crate) guard: HostGuard,
}

impl Client {
    fn origin(&self) -> Origin {
        self.gateway.as_ref().map_or(Origin::Driver, |gateway| gateway.origin)
    }

    /// The ticket with which the client continues its session.
    fn ticket(&self) -> Option<&[u8]> {
        self.gateway.as_ref().map(|gateway| &gateway.ticket[..]).filter(|ticket| !ticket.is_empty())
    }

    /// Whether the limits of connections apply here. A gateway opens up to two for a driver, and the one to the leader
    /// counts.
    fn is_counted(&self) -> bool {
        self.origin() == Origin::Driver && !self.database.sources.is_read_replica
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

    /// Whether a ticket continues a session.
    fn accepts(&self, ticket: &Ticket) -> bool {
        let state = self.database.catalog.state();
        match self.database.sources.is_read_replica {
            // Only the gateway of this process connects here, and a connection outlasts a change of the password.
            true => state.user(ticket.identity.user()).is_some(),
            false => ticket.identity.is_valid(&state),
        }
    }

    fn runner(&self, user: &str) -> QueryRunner {
        let metrics = match self.origin() {
            Origin::Driver => Arc::clone(&self.context.process.metrics.driver),
            Origin::OtherProtocol => Arc::default(),
        };
        let principal = Principal::remote(user, self.address);
        QueryRunner {
            context: Arc::clone(&self.context),
            database: Arc::clone(&self.database),
            principal,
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
    let outbox = Arc::new(Outbox::new(socket));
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
    let welcome = match client.ticket() {
        Some(ticket) => {
            protocol = protocol.logged_in();
            resume(&client, ticket, outbox, refusal).await
        }
        None => {
            let login = log_in(&client, &mut protocol, outbox, refusal);
            timeout(patience, login).await.map_err(|_| io::ErrorKind::TimedOut)??
        }
    };
    let Some((user, version)) = welcome else { return Ok(()) };
    let _of_user = client.is_counted().then(|| client.context.access.connect_user(&user));
    tracing::debug!(client = %client.address, %user, ?version, "client connected");
    let session = OpenSession(Arc::new(Session::new(client.runner(&user), Arc::clone(outbox))));
    let Some(gateway) = &client.gateway else {
        return queries(&session.0, &mut protocol, outbox, version).await;
    };
    let identity = Identity::current(&client.database.catalog.state(), &user);
    let ticket = Ticket { identity: identity.ok_or(io::ErrorKind::PermissionDenied)?, version };
    send(outbox, &Notice::LoggedIn(ticket.encode().into()));
    tokio::select! {
        result = queries(&session.0, &mut protocol, outbox, version) => result,
        () = gateway.guard.announce_leaving(outbox) => Ok(()),
    }
}

/// Continues the session of a client that has logged in at another server. `None` if the ticket is refused.
async fn resume(
    client: &Client,
    ticket: &[u8],
    outbox: &Outbox,
    refusal: Option<&AccessError>,
) -> Option<(String, Version)> {
    let ticket = Ticket::decode(ticket)?;
    let user = ticket.identity.user();
    let too_many = || client.is_counted().then(|| client.context.access.check_connections(user).err())?;
    let reason = match refusal.cloned().or_else(too_many) {
        Some(error) => error.to_string(),
        None if client.accepts(&ticket) => return Some((user.to_string(), ticket.version)),
        None => format!("The user `{user}` was removed or has a new password. Connect again."),
    };
    send(outbox, &Notice::Refused(reason.into()));
    outbox.drain().await;
    None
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

/// Executes the handshake. `None` if the client is rejected. With a `refusal`, every client is, and
/// receives the reason in the format of its protocol version.
async fn log_in(
    client: &Client,
    protocol: &mut ServerProtocol,
    outbox: &Outbox,
    refusal: Option<&AccessError>,
) -> io::Result<Option<(String, Version)>> {
    let asked = OnceLock::new();
    loop {
        let users = Users { client, state: client.database.catalog.state(), refusal, asked: &asked };
        let mut answer = Vec::new();
        let event = protocol.next_event(&users, &mut answer);
        if !answer.is_empty() {
            match client.gateway.is_some() {
                true => send(outbox, &Notice::Handshake(answer.into())),
                false => outbox.send(&answer),
            }
        }
        match event {
            None => receive(protocol, outbox).await?,
            Some(Event::Authenticated { user, version }) => return Ok(Some((user, version))),
            Some(Event::Refused(error)) => {
                // Open ports are often probed, so only wrong passwords are logged as warnings.
                if matches!(error, HandshakeError::Scram(_) | HandshakeError::IncorrectKey) {
                    let user = asked.get().map_or("", String::as_str);
                    client.context.logins.note_failure(client.address.ip(), user);
                    tracing::warn!(client = %client.address, user, %error, "a client was refused");
                } else {
                    tracing::debug!(client = %client.address, %error, "a client was refused");
                }
                outbox.drain().await;
                return Ok(None);
            }
            Some(Event::Query(_) | Event::TooLarge) => return Err(io::ErrorKind::InvalidData.into()),
        }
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
    loop {
        match protocol.next_event(&NoUsers, &mut answer) {
            Some(Event::Query(frame)) => {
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
                outbox.flush();
                if let Some(pause) = coalescing.pause() {
                    sleep(pause).await;
                }
                receive(protocol, outbox).await?;
            }
        }
    }
}

/// Waits for data. The end of the stream is an error.
async fn receive(protocol: &mut ServerProtocol, outbox: &Outbox) -> io::Result<()> {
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

/// The current users, for the handshake of one client.
struct Users<'a> {
    client: &'a Client,
    state: Arc<State>,
    /// Why no user may log in on this connection.
    refusal: Option<&'a AccessError>,
    /// The user name that the client has sent.
    asked: &'a OnceLock<String>,
}

impl Credentials for Users<'_> {
    fn refusal(&self, user: &str) -> Option<HandshakeError> {
        if let Some(refusal) = self.refusal {
            return Some(HandshakeError::NotAllowed(refusal.to_string()));
        }
        self.asked.get_or_init(|| user.to_owned());
        let Context { logins, access, .. } = self.client.context.as_ref();
        let not_allowed = |error: AccessError| HandshakeError::NotAllowed(error.to_string());
        let wait = logins.wait(self.client.address.ip(), user).map(HandshakeError::TooManyFailures);
        wait.or_else(|| access.check_connections(user).err().map(not_allowed))
    }

    fn scram(&self, user: &str) -> Option<ScramCredentials> {
        Some(self.state.user(user)?.credentials.clone())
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
