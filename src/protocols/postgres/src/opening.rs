//! The start of a connection, up to the message that says what it is for.

use std::io;
use std::net::SocketAddr;

use photondb_postgres_wire::{OPENING_BYTES_MAX, Opening, protocol_violation};
use photondb_server::protocol::{Accepted, ClientSocket, Connection, ConnectionPermit, Stream};
use photondb_server::tls::begins_with_tls;
use photondb_sql_value::{Error, Result, SqlState};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::failure::{Failure, Outcome};

/// The other end of a connection.
pub(crate) struct Client {
    pub(crate) address: SocketAddr,
    pub(crate) is_secure: bool,
    pub(crate) permit: ConnectionPermit,
}

/// Answers requests for encryption. Returns the message after them, or the error that the client must be sent.
pub(crate) async fn negotiate(mut accepted: Accepted) -> Outcome<(Box<dyn Stream>, Client, Result<Opening>)> {
    // Peers forward statements, and relay no connections.
    let ClientSocket::Tcp(socket) = &mut accepted.socket else { return Err(Failure::Closed) };
    let has_certificate = accepted.tls.is_some();
    let unencrypted = read_unencrypted(socket, has_certificate).await?;
    if unencrypted.is_some() {
        accepted.tls = None;
    }
    let Connection { mut stream, client, is_secure, permit } = accepted.open().await?;
    let opening = match unencrypted {
        None => read_opening(&mut stream).await?,
        // Requests to cancel pass, because most clients never encrypt them.
        Some(Ok(Opening::Startup(_))) if has_certificate => {
            let error =
                Error::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, "this port speaks TLS only");
            Err(error.with_hint("Connect with sslmode=verify-full or sslmode=require."))
        }
        Some(opening) => opening,
    };
    Ok((stream, Client { address: client, is_secure, permit }, opening))
}

/// Returns `None` if the handshake of TLS comes next.
async fn read_unencrypted(
    socket: &mut TcpStream,
    has_certificate: bool,
) -> io::Result<Option<Result<Opening>>> {
    if has_certificate && begins_with_tls(socket).await? {
        return Ok(None);
    }
    let mut declined = Vec::new();
    loop {
        match read_opening(socket).await? {
            Ok(Opening::Tls) if has_certificate => return socket.write_all(b"S").await.map(|()| None),
            Ok(request @ (Opening::Tls | Opening::Gss)) if !declined.contains(&request) => {
                declined.push(request);
                socket.write_all(b"N").await?;
            }
            opening => return Ok(Some(opening)),
        }
    }
}

/// Reads no further than the message, so that bytes from before TLS can never count as encrypted.
async fn read_opening(stream: &mut impl Stream) -> io::Result<Result<Opening>> {
    let length = stream.read_u32().await? as usize;
    if !(8..=OPENING_BYTES_MAX).contains(&length) {
        return Ok(Err(protocol_violation(
            "invalid length of startup packet: this port is for PostgreSQL's clients",
        )));
    }
    let mut body = vec![0; length - 4];
    stream.read_exact(&mut body).await?;
    Ok(Opening::decode(&body))
}
