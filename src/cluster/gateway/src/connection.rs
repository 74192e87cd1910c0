//! The connection of a driver, from the login to the end.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::OnceLock;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_datum::Datum;
use photondb_reql::{Query, decode_query};
use photondb_router::{Decision, Outage, Refusal, Stage, Target, decide};
use photondb_wire::gateway::RequestKind;
use photondb_wire::spans::Requester;
use photondb_wire::{
    Credentials, Event, Frame, NONCE_BYTES, ScramCredentials, ServerProtocol, write_server_info,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;

use crate::class::{QueryClass, Sender};
use crate::lane::{Driver, Lane};
use crate::login::{Login, log_in};
use crate::outgoing::Outgoing;
use crate::queries::refusal_error;
use crate::servers::{ServerInfo, Servers, read};

/// Maximum time from the connection to the end of the login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(40);
/// Maximum time for sending the last responses before the connection is closed.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum time for the queries with `noreply` that a client has sent before it disconnected.
const NOREPLY_TIMEOUT: Duration = Duration::from_secs(60);
/// Only requests without a term are this short, in bytes.
const SHORT_BYTES_MAX: usize = 8;

/// Serves the connection of a driver until it ends.
pub async fn serve(
    stream: impl AsyncRead + AsyncWrite + Send,
    client: SocketAddr,
    servers: &impl Servers,
) -> io::Result<()> {
    serve_client(stream, client, None, servers).await
}

/// Serves a client who has already logged in at this server, and sends only queries. The ticket proves the login to
/// the leader.
pub async fn serve_logged_in(
    stream: impl AsyncRead + AsyncWrite + Send,
    client: SocketAddr,
    ticket: Bytes,
    servers: &impl Servers,
) -> io::Result<()> {
    serve_client(stream, client, Some(ticket), servers).await
}

async fn serve_client(
    stream: impl AsyncRead + AsyncWrite + Send,
    client: SocketAddr,
    ticket: Option<Bytes>,
    servers: &impl Servers,
) -> io::Result<()> {
    let (input, output) = tokio::io::split(stream);
    let requester = if ticket.is_some() { Requester::Server } else { Requester::Driver(client.ip()) };
    let outgoing = Outgoing::new(requester);
    let mut writing = pin!(outgoing.run(output));
    let mut running = pin!(run(client, ticket, servers, input, &outgoing));
    let result = tokio::select! {
        result = &mut running => result,
        result = &mut writing => {
            // The client has disconnected, which the other half of the connection notices, too.
            outgoing.discard();
            drop(timeout(NOREPLY_TIMEOUT, running).await);
            return result;
        }
    };
    outgoing.close();
    timeout(CLOSE_TIMEOUT, writing).await??;
    result
}

async fn run(
    client: SocketAddr,
    ticket: Option<Bytes>,
    servers: &impl Servers,
    mut input: impl AsyncRead + Unpin,
    outgoing: &Outgoing,
) -> io::Result<()> {
    // The nonce is for a handshake, which the leader executes.
    let mut protocol = ServerProtocol::new("", [0; NONCE_BYTES]).logged_in();
    let Login { session, ticket, expects_order } = match ticket {
        Some(ticket) => Login { session: None, ticket, expects_order: false },
        None => {
            timeout(LOGIN_TIMEOUT, log_in(client, servers, &mut input, protocol.input(), outgoing)).await??
        }
    };
    let driver = Driver {
        client,
        servers,
        outgoing,
        ticket: Mutex::new(ticket.clone()),
        revocation: OnceLock::new(),
        expects_order,
    };
    let leader = Lane::to_leader(&driver);
    let own = Lane::to_own_server(&driver, &leader);
    let (mut leading, mut reading) = (pin!(leader.run(session, Some(&own))), pin!(own.run(None, None)));
    let disconnected =
        Box::pin(async { leader.end_login(&own, servers.until_disconnected(&ticket).await).await });
    let result = tokio::select! {
        result = receive(input, protocol, &leader, &own, &driver) => result,
        error = &mut leading => return Err(error),
        error = &mut reading => return Err(error),
        error = disconnected => return Err(error),
    };
    // A client that does not wait for its writes can disconnect at once.
    tokio::select! {
        _ = timeout(NOREPLY_TIMEOUT, leader.finish_noreply()) => {}
        _ = leading => {}
    }
    result
}

/// Passes the requests of the client to the right server until the client disconnects.
async fn receive<S: Servers>(
    mut input: impl AsyncRead + Unpin,
    mut protocol: ServerProtocol,
    leader: &Lane<'_, S>,
    own: &Lane<'_, S>,
    driver: &Driver<'_, S>,
) -> io::Result<()> {
    let mut answer = Vec::new();
    loop {
        while let Some(event) = protocol.next_event(&NoUsers, &mut answer) {
            let Event::Query(frame) = event else {
                driver.outgoing.append(|out| out.extend_from_slice(&answer));
                return Err(io::Error::new(io::ErrorKind::InvalidData, "a query is too long"));
            };
            let Some(frame) = driver.outgoing.spans.receive(frame) else { continue };
            if is_about_server(&frame)
                && let Some(ServerInfo { id, name }) = driver.servers.info()
            {
                let is_proxy = ("proxy", Datum::Bool(name.is_none()));
                let name = name.map(|name| ("name", name.into()));
                let info = Datum::object([("id", id.into()), is_proxy].into_iter().chain(name));
                driver.outgoing.append(|out| write_server_info(frame.token, &info, out));
                continue;
            }
            let lane = if own.has(frame.token) {
                own
            } else if leader.has(frame.token) {
                leader
            } else {
                match route(&frame, leader, driver) {
                    // The lanes would run it, because this server leads.
                    Decision::Refuse(refusal @ Refusal::Unavailable(Outage::SecondDatabase))
                        if RequestKind::of(&frame.body) == RequestKind::Other =>
                    {
                        refuse(&frame, refusal, driver.outgoing)?;
                        continue;
                    }
                    decision if decision.target() == Some(Target::Replica) => own,
                    _ => leader,
                }
            };
            lane.receive(frame).await;
        }
        if !read(&mut input, protocol.input()).await? {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
}

/// The router's decision about a request that belongs to no open query.
fn route<S: Servers>(frame: &Frame, leader: &Lane<'_, S>, driver: &Driver<'_, S>) -> Decision {
    let sender = Sender { expects_order: driver.expects_order, has_noreply: &|| leader.has_noreply() };
    let class = QueryClass::sent_by(sender, &frame.body).with_partitions(driver.servers.partitions());
    decide(&class, driver.servers.state(), Stage::New)
}

/// Answers a new query with a refusal. A client that expects no reply learns of it by the end of its connection.
fn refuse(frame: &Frame, refusal: Refusal, outgoing: &Outgoing) -> io::Result<()> {
    if matches!(decode_query(&frame.body), Ok(Query::Start(query)) if query.flag("noreply", false)) {
        return Err(io::Error::new(io::ErrorKind::ConnectionRefused, "a query with `noreply` was refused"));
    }

    outgoing.append(|out| refusal_error(refusal, &frame.body).write(frame.token, out));
    Ok(())
}

/// Whether a driver asks to which server it is connected.
fn is_about_server(frame: &Frame) -> bool {
    frame.body.len() <= SHORT_BYTES_MAX && matches!(decode_query(&frame.body), Ok(Query::ServerInfo))
}

/// The gateway needs no credentials, because the leader checks the passwords.
struct NoUsers;

impl Credentials for NoUsers {
    fn scram(&self, _user: &str) -> Option<ScramCredentials> {
        None
    }
}
