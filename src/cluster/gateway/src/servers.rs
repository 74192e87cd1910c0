//! Connections to the servers of a cluster.

use std::net::SocketAddr;
use std::pin::Pin;

use bytes::BytesMut;
use photondb_router::GroupState;
use photondb_wire::{Frame, HEADER_BYTES, take_frame};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Number of bytes for which the first read of a frame has room, and for which further reads have. Small buffers are much
/// cheaper to allocate, and most frames fit into one.
const FIRST_READ_BYTES: usize = 4 * 1024;
const READ_BYTES: usize = 64 * 1024;
/// Frames up to this length are copied, to be sent together with others.
const COPIED_BYTES_MAX: usize = 16 * 1024;

/// A server, as drivers can ask for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerInfo {
    /// Its id.
    pub id: String,
    /// Its name. Proxies have none.
    pub name: Option<String>,
}

/// Connects clients to the servers of a cluster. A ticket continues a session; it is empty for a new one.
pub trait Servers: Send + Sync {
    /// The server with the gateway. `None` if that is not known yet.
    fn info(&self) -> Option<ServerInfo>;

    /// Connects to the leader. Waits until there is one that accepts clients.
    fn leader(&self, client: SocketAddr, ticket: &[u8]) -> impl Future<Output = Link> + Send;

    /// The state of the group, by which requests are routed.
    fn state(&self) -> GroupState;

    /// The partitioned tables, if there are any that this server can reach.
    fn partitions(&self) -> Option<crate::AcceptsWrites<'_>> {
        None
    }

    /// Connects to the part of this server that runs changefeeds and reads.
    fn feeds(&self, client: SocketAddr, ticket: &[u8]) -> impl Future<Output = Link> + Send;

    /// Waits until this server has all changes that the leader has now.
    fn catch_up(&self) -> impl Future<Output = ()> + Send;

    /// Waits until the feeds of this server have received the changes that it has applied. Reads see them a moment earlier.
    fn until_delivered(&self) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }

    /// Waits until this server is so far behind that the leader should run its reads.
    fn until_behind(&self) -> impl Future<Output = ()> + Send {
        std::future::pending()
    }

    /// Waits until an administrator ends the connections of a ticket's user, and returns the reason. After an election, an
    /// idle client has no session at any server that could report this.
    fn until_disconnected(&self, _ticket: &[u8]) -> impl Future<Output = &'static str> + Send {
        std::future::pending()
    }

    /// Waits until there has been no leader for longer than an election takes.
    fn until_majority_lost(&self) -> impl Future<Output = ()> + Send {
        std::future::pending()
    }
}

/// A connection to a server.
pub struct Link {
    /// What the server sends.
    pub input: Box<dyn AsyncRead + Send + Unpin>,
    /// What the server receives.
    pub output: Box<dyn AsyncWrite + Send + Unpin>,
    /// Ends when another server leads. The connection may stay open for long after a failure.
    pub replaced: Pin<Box<dyn Future<Output = ()> + Send>>,
    /// Whether the server is another process.
    pub is_remote: bool,
}

/// Reads the frames of a server.
pub(crate) struct Answers {
    input: Box<dyn AsyncRead + Send + Unpin>,
    buffer: BytesMut,
}

impl Answers {
    pub(crate) fn new(input: Box<dyn AsyncRead + Send + Unpin>) -> Self {
        Self { input, buffer: BytesMut::new() }
    }

    /// The next frame, if it has arrived.
    pub(crate) fn ready(&mut self) -> Option<Frame> {
        // Servers never exceed this length, because it does not fit into the header.
        take_frame(&mut self.buffer, u32::MAX as usize).ok().flatten()
    }

    /// Waits for the next frame. `None` if the connection has ended. Can be cancelled without losing data.
    pub(crate) async fn next(&mut self) -> Option<Frame> {
        loop {
            if let Some(frame) = self.ready() {
                return Some(frame);
            }
            if !read(&mut self.input, &mut self.buffer).await.is_ok_and(|more| more) {
                return None;
            }
        }
    }
}

/// Appends received data to a buffer. Returns false at the end of the stream.
pub(crate) async fn read(
    input: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
) -> std::io::Result<bool> {
    if buffer.is_empty() {
        // Most connections are idle, so keep little memory while waiting.
        *buffer = BytesMut::with_capacity(FIRST_READ_BYTES);
    } else if buffer.capacity() - buffer.len() < FIRST_READ_BYTES {
        buffer.reserve(READ_BYTES);
    }
    Ok(input.read_buf(buffer).await? > 0)
}

/// Sends frames to a server.
pub(crate) async fn send(output: &mut (impl AsyncWrite + Unpin), frames: Vec<Frame>) -> std::io::Result<()> {
    let mut bytes = Vec::new();
    for Frame { token, body } in frames {
        bytes.reserve(HEADER_BYTES + body.len().min(COPIED_BYTES_MAX));
        bytes.extend_from_slice(&token.0.to_le_bytes());
        bytes.extend_from_slice(&(body.len() as u32).to_le_bytes());
        if body.len() <= COPIED_BYTES_MAX {
            bytes.extend_from_slice(&body);
        } else {
            output.write_all(&bytes).await?;
            output.write_all(&body).await?;
            bytes.clear();
        }
    }
    output.write_all(&bytes).await?;
    output.flush().await
}
