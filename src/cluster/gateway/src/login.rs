//! Logging in: the leader checks the password, and the gateway only passes the messages on. If the majority is lost, the
//! gateway's own server checks it.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use photondb_router::LEADER_TIMEOUT;
use photondb_wire::gateway::{Notice, handshake_length, is_refusal};
use photondb_wire::magic;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use crate::contexts::Contexts;
use crate::outgoing::Outgoing;
use crate::servers::{Answers, Link, Servers, read};

/// If a leader does not answer for this long, another connection to it begins again.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// Pause after a connection that ended before the login was complete.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// The server refuses a handshake before it reaches this length, in bytes.
const HANDSHAKE_BYTES_MAX: usize = 32 * 1024;
const NO_LEADER: &str = "The cluster has no leader that this server can reach. More than half of its servers must be running and reach each other.";
const INTERRUPTED_LOGIN: &str = "The login was interrupted: the leader of the cluster was lost, or the login took too long. Connect again.";
/// The code of errors that have no other one.
const ERROR_CODE: u32 = 1;

/// The connection of a client that has logged in to the leader.
pub(crate) struct Session {
    pub(crate) answers: Answers,
    pub(crate) output: Box<dyn AsyncWrite + Send + Unpin>,
    pub(crate) replaced: Pin<Box<dyn Future<Output = ()> + Send>>,
    /// Continues the session at another server.
    pub(crate) ticket: Bytes,
    pub(crate) contexts: Contexts,
}

/// A client that has logged in.
pub(crate) struct Login {
    /// Its connection to the leader, unless another server has checked the password.
    pub(crate) session: Option<Session>,
    pub(crate) ticket: Bytes,
    /// Whether the client uses the oldest version of the protocol.
    pub(crate) expects_order: bool,
}

impl From<Link> for Session {
    fn from(link: Link) -> Self {
        let Link { input, output, replaced, is_remote } = link;
        let contexts = Contexts { is_remote, are_wanted: false };
        Self { answers: Answers::new(input), output, replaced, ticket: Bytes::new(), contexts }
    }
}

/// Passes the handshake of a client on to the leader. `received` is the data of the client; later requests
/// remain in it.
pub(crate) async fn log_in(
    client: SocketAddr,
    servers: &impl Servers,
    input: &mut (impl AsyncRead + Unpin),
    received: &mut BytesMut,
    outgoing: &Outgoing,
) -> io::Result<Login> {
    // Many connections are only probes, which send nothing.
    if !read(input, received).await? {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    loop {
        let connecting = async {
            tokio::select! {
                link = servers.leader(client, &[]) => (link, true),
                () = servers.until_majority_lost() => (servers.feeds(client, &[]).await, false),
            }
        };
        let Ok((link, is_leader)) = timeout(LEADER_TIMEOUT, connecting).await else {
            outgoing.append(|out| out.extend_from_slice(refusal(received, NO_LEADER).as_bytes()));
            return Err(io::Error::new(io::ErrorKind::NotConnected, "the cluster has no leader"));
        };
        let mut session = Session::from(link);
        match shake_hands(&mut session, input, received, outgoing).await? {
            Outcome::LoggedIn { ticket, expects_order } => {
                let session = is_leader.then(|| Session { ticket: ticket.clone(), ..session });
                return Ok(Login { session, ticket, expects_order });
            }
            Outcome::Refused => return Err(io::ErrorKind::ConnectionAborted.into()),
            // The client's proof only fits the challenge of the lost leader.
            Outcome::Ended { answered: true } => {
                outgoing.append(|out| out.extend_from_slice(refusal(received, INTERRUPTED_LOGIN).as_bytes()));
                return Err(io::ErrorKind::ConnectionAborted.into());
            }
            Outcome::Ended { answered: false } => sleep(RETRY_PAUSE).await,
        }
    }
}

/// An error in the form of the protocol version with which the client has begun.
fn refusal(received: &[u8], reason: &str) -> String {
    match received.starts_with(&magic::V1_0.to_le_bytes()) {
        true => format!(r#"{{"error":"{reason}","error_code":{ERROR_CODE},"success":false}}"#) + "\0",
        false => format!("ERROR: {reason}\n\0"),
    }
}

enum Outcome {
    LoggedIn {
        ticket: Bytes,
        expects_order: bool,
    },
    /// The client has received the reason.
    Refused,
    /// The connection to the leader has ended.
    Ended {
        /// Whether the client has received anything.
        answered: bool,
    },
}

async fn shake_hands(
    session: &mut Session,
    input: &mut (impl AsyncRead + Unpin),
    received: &mut BytesMut,
    outgoing: &Outgoing,
) -> io::Result<Outcome> {
    let (mut sent, mut answered) = (0, false);
    // The answer to the client's last message waits for the ticket, without which its session could not continue.
    let mut welcome = Vec::new();
    loop {
        let end = handshake_length(received).unwrap_or(received.len());
        if sent < end {
            let sending = async {
                session.output.write_all(&received[sent..end]).await?;
                session.output.flush().await
            };
            if sending.await.is_err() {
                return Ok(Outcome::Ended { answered });
            }
            sent = end;
        }
        tokio::select! {
            more = read(input, received), if received.len() < HANDSHAKE_BYTES_MAX => {
                if !more? {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
            }
            frame = session.answers.next() => match frame.as_ref().and_then(Notice::of) {
                Some(Notice::Handshake(bytes)) if is_refusal(&bytes) => {
                    welcome.extend_from_slice(&bytes);
                    outgoing.append(|out| out.extend_from_slice(&welcome));
                    return Ok(Outcome::Refused);
                }
                Some(Notice::Handshake(bytes)) if handshake_length(received).is_some() => {
                    welcome.extend_from_slice(&bytes);
                }
                Some(Notice::Handshake(bytes)) => {
                    outgoing.append(|out| out.extend_from_slice(&bytes));
                    answered = true;
                }
                Some(Notice::LoggedIn(ticket)) => {
                    session.contexts.note_login(frame.as_ref());
                    outgoing.append(|out| out.extend_from_slice(&welcome));
                    let expects_order = received.starts_with(&magic::V0_3.to_le_bytes());
                    received.advance(sent);
                    return Ok(Outcome::LoggedIn { ticket, expects_order });
                }
                _ => return Ok(Outcome::Ended { answered }),
            },
            () = &mut session.replaced => return Ok(Outcome::Ended { answered }),
            () = sleep(ANSWER_TIMEOUT), if !answered => return Ok(Outcome::Ended { answered }),
        }
    }
}

/// Continues a session at a server, to which `connect` opens a connection. The error is the reason why the
/// server refuses the ticket.
pub(crate) async fn resume<F: Future<Output = Link>>(connect: impl Fn() -> F) -> Result<Session, String> {
    loop {
        let mut session = Session::from(connect().await);
        let frame = tokio::select! {
            frame = session.answers.next() => frame,
            () = &mut session.replaced => None,
            () = sleep(ANSWER_TIMEOUT) => None,
        };
        match frame.as_ref().and_then(Notice::of) {
            Some(Notice::LoggedIn(ticket)) => {
                session.contexts.note_login(frame.as_ref());
                return Ok(Session { ticket, ..session });
            }
            Some(Notice::Refused(reason)) => return Err(String::from_utf8_lossy(&reason).into_owned()),
            _ => sleep(RETRY_PAUSE).await,
        }
    }
}
