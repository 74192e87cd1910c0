//! Streams on which a server relays a client to a peer.
//!
//! A stream begins with the client's address and its credentials. The peer answers with one byte, which says whether it
//! serves the client. A version that does not know the kind of the stream closes it without that byte.

use std::io;
use std::net::SocketAddr;

use bytes::Bytes;
use quinn::{RecvStream, SendStream};
use tokio::io::{AsyncReadExt, AsyncWriteExt, Join, join};

use crate::frames;
use crate::mesh::Mesh;
use crate::peer_role::PeerRole;

const ACCEPTED: u8 = 1;
const DECLINED: u8 = 0;

/// What a relayed stream carries. The value is its first byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum RelayKind {
    /// The frames of a driver, for the leader.
    Driver = b'd',
    /// Frames with the queries of a client of another protocol, for the leader.
    Queries = b'q',
    /// Frames with the changefeeds of a proxy's client, for any member.
    Feeds = b'f',
    /// The password of a proxy's client, for any member.
    Login = b'L',
    /// An HTTP connection as the client has sent it, with or without TLS.
    Http = b'h',
    /// An HTTPS connection that the sender has decrypted.
    DecryptedHttp = b'H',
}

impl RelayKind {
    const ALL: [Self; 6] =
        [Self::Driver, Self::Queries, Self::Feeds, Self::Login, Self::Http, Self::DecryptedHttp];

    pub(crate) fn from_byte(byte: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| *kind as u8 == byte)
    }
}

/// Both directions of a relayed stream.
pub type RelayStream = Join<RecvStream, SendStream>;

/// A client that a peer wants to relay to this server. If it is dropped, the peer takes its kind as unsupported.
pub struct IncomingRelay {
    /// What the stream carries.
    pub kind: RelayKind,
    /// The client's address, according to the peer.
    pub client: SocketAddr,
    /// The client's ticket or password. Empty if it has yet to log in.
    pub credentials: Bytes,
    /// Whether the peer is a proxy, which is trusted less than a member.
    pub is_from_proxy: bool,
    stream: RelayStream,
}

impl IncomingRelay {
    /// Confirms that this server serves the client.
    pub async fn accept(mut self) -> io::Result<RelayStream> {
        self.stream.write_u8(ACCEPTED).await?;
        Ok(self.stream)
    }

    /// Declines the client. The peer retries, here or elsewhere.
    pub async fn decline(mut self) -> io::Result<()> {
        self.stream.write_u8(DECLINED).await
    }
}

/// Passes a new stream to the host.
pub(crate) async fn serve(
    mesh: &Mesh,
    kind: RelayKind,
    role: PeerRole,
    output: SendStream,
    mut input: RecvStream,
) {
    let client = frames::read(&mut input).await;
    let client = client.and_then(|client| std::str::from_utf8(&client).ok()?.parse().ok());
    let (Some(client), Some(credentials)) = (client, frames::read(&mut input).await) else { return };
    let relay = IncomingRelay {
        kind,
        client,
        credentials,
        is_from_proxy: role == PeerRole::Proxy,
        stream: join(input, output),
    };
    match mesh.host() {
        Some(host) => host.serve_relay(relay).await,
        // The peer also tries again if this is lost.
        None => drop(relay.decline().await),
    }
}

impl Mesh {
    /// Relays a client to a peer. The error has the kind `Unsupported` if the peer's version is too old for the stream.
    pub async fn open_relay(
        &self,
        peer: u64,
        kind: RelayKind,
        client: SocketAddr,
        credentials: &[u8],
    ) -> io::Result<RelayStream> {
        let (mut output, mut input) = self.stream(peer, kind as u8).await.map_err(io::Error::other)?;
        let greeting = vec![client.to_string().into(), Bytes::copy_from_slice(credentials)];
        let answer = async {
            // If the peer has closed the stream, reading reveals why.
            drop(frames::write_all(&mut output, greeting).await);
            input.read_u8().await
        };
        match self.answered(peer, answer).await {
            Ok(ACCEPTED) => Ok(join(input, output)),
            Ok(_) => Err(io::ErrorKind::ConnectionRefused.into()),
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Err(io::ErrorKind::Unsupported.into())
            }
            Err(error) => Err(error),
        }
    }
}
