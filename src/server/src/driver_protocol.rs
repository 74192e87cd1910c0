//! The listener of the driver protocol: one task per connection reads messages and passes them to
//! the session.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};

use bytes::BytesMut;
use photondb_catalog::{Principal, State};
use photondb_wire::gateway::Notice;
use photondb_wire::{
    Credentials, Event, HandshakeError, NONCE_BYTES, ScramCredentials, ServerProtocol, Version,
};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use crate::access::{AccessError, AccessPort};
use crate::coalescing::Coalescing;
use crate::context::{Context, SERVER_VERSION};
use crate::gateway::{Gateways, Ticket, send};
use crate::limits::{HANDSHAKE_TIMEOUT, READ_BYTES_MAX, REFUSAL_TIMEOUT, SHORT_READ_BYTES_MAX};
use crate::listen::{accept, keep_alive};
use crate::outbox::Outbox;
use crate::places::Places;
use crate::session::Session;
use crate::tls::{DriverSocket, TlsEndpoint, TlsProtocol};

/// The driver protocol over TLS. The error for clients without TLS has the format of the latest
/// handshake, which its drivers require.
pub const DRIVER_PROTOCOL: TlsProtocol = TlsProtocol {
    name: "drivers",
    choices: &[],
    refusal: "{\"error\":\"This port speaks TLS only. Connect with the option `ssl` of drivers, or `--tls-cert` of the \
              tools.\",\"error_code\":-1,\"success\":false}\0",
};

/// Serves drivers until `stopping` becomes true. Returns when all connections have ended.
pub(crate) async fn serve(
    context: Arc<Context>,
    listener: TcpListener,
    mut stopping: watch::Receiver<bool>,
    places: Arc<Places>,
    tls: Option<Arc<TlsEndpoint>>,
    gateways: Arc<Gateways>,
) {
    let mut tasks = JoinSet::new();
    loop {
        // While the limit is reached, new connections are not accepted.
        let Some(place) = places.take().await else { break };
        let (socket, client) = tokio::select! {
            accepted = accept(&listener) => accepted,
            _ = stopping.wait_for(|stop| *stop) => break,
            Some(_) = tasks.join_next() => continue,
        };
        let (context, stopping, tls) = (Arc::clone(&context), stopping.clone(), tls.clone());
        let gateways = Arc::clone(&gateways);
        tasks.spawn(async move {
            let _place = place;
            let _count = context.activity.count_connection();
            match connection(context, socket, client, stopping, tls.as_deref(), &gateways).await {
                Ok(()) => tracing::debug!(%client, "connection closed"),
                Err(error) => tracing::debug!(%client, %error, "connection ended"),
            }
        });
    }
    drop(listener);
    while tasks.join_next().await.is_some() {}
}

/// Serves one connection.
async fn connection(
    context: Arc<Context>,
    socket: TcpStream,
    client: SocketAddr,
    mut stopping: watch::Receiver<bool>,
    tls: Option<&TlsEndpoint>,
    gateways: &Arc<Gateways>,
) -> io::Result<()> {
    socket.set_nodelay(true)?;
    keep_alive(&socket)?;
    let socket = match tls {
        None => DriverSocket::plain(socket),
        Some(tls) => tokio::select! {
            accepted = tls.accept(socket, client) => DriverSocket::encrypted(accepted?),
            _ = stopping.wait_for(|stop| *stop) => return Ok(()),
        },
    };
    serve_connection(context, socket, client, None, stopping, gateways).await
}

/// Serves a client. The connection of a gateway has a ticket, which is empty if the client has not logged in yet.
pub(crate) async fn serve_connection(
    context: Arc<Context>,
    socket: DriverSocket,
    client: SocketAddr,
    ticket: Option<&[u8]>,
    mut stopping: watch::Receiver<bool>,
    gateways: &Arc<Gateways>,
) -> io::Result<()> {
    let outbox = Arc::new(Outbox::new(socket));
    let writer = tokio::spawn({
        let outbox = Arc::clone(&outbox);
        async move { outbox.run_writer().await }
    });
    let result = tokio::select! {
        result = read(context, &outbox, client, ticket, gateways) => result,
        _ = stopping.wait_for(|stop| *stop) => Ok(()),
    };
    outbox.close();
    // The writer ends when the outbox is closed. Its error has no effect on the result.
    drop(writer.await);
    outbox.socket().send_close_notify();
    result
}

/// Executes the login and the queries of a client.
async fn read(
    context: Arc<Context>,
    outbox: &Arc<Outbox>,
    client: SocketAddr,
    ticket: Option<&[u8]>,
    gateways: &Arc<Gateways>,
) -> io::Result<()> {
    let mut protocol = ServerProtocol::new(SERVER_VERSION, nonce());
    let access = context.access.connect(AccessPort::Driver, client.ip());
    let (patience, refusal) = match &access {
        Ok(_) => (HANDSHAKE_TIMEOUT, None),
        Err(error) => (REFUSAL_TIMEOUT, Some(error)),
    };
    let gateway = ticket.map(|_| gateways.enter());
    let welcome = match ticket {
        Some(ticket) if !ticket.is_empty() => {
            protocol = protocol.logged_in();
            resume(&context, gateways, ticket, outbox, refusal).await
        }
        _ => {
            let login = log_in(&context, &mut protocol, outbox, client, refusal, gateway.is_some());
            timeout(patience, login).await.map_err(|_| io::ErrorKind::TimedOut)??
        }
    };
    let Some((user, version)) = welcome else { return Ok(()) };
    let _of_user = context.access.connect_user(&user);
    tracing::debug!(%client, %user, ?version, "client connected");
    let new_ticket =
        gateway.is_some().then(|| Ticket::new(&context.catalog.state(), &user, version)).flatten();
    let principal = Principal::remote(user, client);
    let session = OpenSession(Arc::new(Session::new(context, principal, Arc::clone(outbox))));
    let Some(gateway) = gateway else { return queries(&session.0, &mut protocol, outbox, version).await };
    let new_ticket = new_ticket.ok_or(io::ErrorKind::PermissionDenied)?;
    send(outbox, &Notice::LoggedIn(new_ticket.encode().into()));
    tokio::select! {
        result = queries(&session.0, &mut protocol, outbox, version) => result,
        () = gateway.announce(outbox) => Ok(()),
    }
}

/// Continues the session of a client that has logged in at another server. `None` if the ticket is refused.
async fn resume(
    context: &Context,
    gateways: &Gateways,
    ticket: &[u8],
    outbox: &Outbox,
    refusal: Option<&AccessError>,
) -> Option<(String, Version)> {
    let ticket = Ticket::decode(ticket)?;
    let refusal = refusal.cloned().or_else(|| context.access.check_connections(&ticket.user).err());
    let reason = match refusal {
        Some(error) => error.to_string(),
        None if gateways.accept(&ticket, &context.catalog.state()) => {
            return Some((ticket.user, ticket.version));
        }
        None => format!("The user `{}` was removed or has a new password. Connect again.", ticket.user),
    };
    send(outbox, &Notice::Refused(reason.into()));
    outbox.drain().await;
    None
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
    context: &Context,
    protocol: &mut ServerProtocol,
    outbox: &Outbox,
    client: SocketAddr,
    refusal: Option<&AccessError>,
    is_relayed: bool,
) -> io::Result<Option<(String, Version)>> {
    let asked = OnceLock::new();
    loop {
        let users =
            Users { context, state: context.catalog.state(), client: client.ip(), refusal, asked: &asked };
        let mut answer = Vec::new();
        let event = protocol.next_event(&users, &mut answer);
        if !answer.is_empty() {
            match is_relayed {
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
                    context.logins.note_failure(client.ip(), user);
                    tracing::warn!(%client, user, %error, "a client was refused");
                } else {
                    tracing::debug!(%client, %error, "a client was refused");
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
    context: &'a Context,
    state: Arc<State>,
    client: IpAddr,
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
        let Context { logins, access, .. } = self.context;
        let not_allowed = |error: AccessError| HandshakeError::NotAllowed(error.to_string());
        let wait = logins.wait(self.client, user).map(HandshakeError::TooManyFailures);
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
