//! Clients can connect to any server: their connections lead to the server that runs the database.

use std::any::Any;
use std::future::pending;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use photondb_gateway::{Link, ServerInfo, Servers};
use quinn::{RecvStream, SendStream};
use tokio::io::{
    AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream, copy, copy_bidirectional, duplex, join,
    sink, split,
};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::{sleep, timeout};

use crate::frames;
use crate::mesh::{Mesh, kind};

/// Maximum time until an HTTP client sends its first request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// The first byte of a TLS connection.
const TLS_HANDSHAKE: u8 = 22;
/// How long the rest of a refused request is read.
const REFUSED_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of bytes that can wait between an HTTP request and the leader.
const WAITING_BYTES_MAX: usize = 64 * 1024;
/// How long an HTTP client waits for a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a server waits for the latest users before it runs the first query of a client.
const USER_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause before another attempt to reach the leader. It doubles with each attempt, because a new leader may
/// have many clients.
const RETRY_PAUSE: Duration = Duration::from_millis(10);
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(200);
/// The first byte that a leader sends, which means that it serves the client.
const ACCEPTED: u8 = 1;

/// A port for clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Port {
    /// The port for drivers.
    Driver,
    /// The port for HTTP.
    Http,
}

/// The ports on which this process serves clients while it leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalPorts {
    /// The port for drivers.
    pub driver: u16,
    /// The port for HTTP, if there is one.
    pub http: Option<u16>,
}

impl LocalPorts {
    fn of(self, port: Port) -> io::Result<u16> {
        match port {
            Port::Driver => Ok(self.driver),
            Port::Http => self.http.ok_or_else(|| io::ErrorKind::ConnectionRefused.into()),
        }
    }
}

/// Where clients are served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Target {
    /// No leader is known.
    #[default]
    NoLeader,
    /// In this process.
    Here(LocalPorts),
    /// By another server.
    Member(u64),
}

/// A connection to a server.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// Connects a driver to the server in this process with a port. The ticket continues a session; it is empty for a new
/// one. `None` if there is no such server any more.
pub type Connect = Arc<dyn Fn(u16, SocketAddr, Bytes) -> Option<Box<dyn Stream>> + Send + Sync>;

/// Reports to the server in this process that a connection from the first address is relayed for the
/// client with the second address. This holds until the result is dropped.
pub type Announce = Arc<dyn Fn(SocketAddr, SocketAddr) -> Box<dyn Any + Send> + Send + Sync>;

/// Describes this server to its drivers.
pub type Describe = Arc<dyn Fn() -> ServerInfo + Send + Sync>;

impl Servers for Mesh {
    fn info(&self) -> Option<ServerInfo> {
        let describe = self.describe.read().clone();
        describe.map(|describe| describe())
    }

    async fn leader(&self, client: SocketAddr, ticket: &[u8]) -> Link {
        self.connect_to_leader(Port::Driver, client, ticket).await
    }

    fn has_feeds(&self) -> bool {
        self.feeds.read().is_some()
    }

    fn runs_reads(&self) -> bool {
        !matches!(*self.target.borrow(), Target::Here(_))
    }

    async fn feeds(&self, client: SocketAddr, ticket: &[u8]) -> Link {
        // The user may be new. Without a leader, this server can still return old data.
        if self.is_majority_lost() || timeout(USER_TIMEOUT, self.catch_up_with_leader()).await.is_err() {
            self.refresh().await;
        }
        loop {
            let port = self.feeds.read().as_ref().map(|feeds| feeds.port);
            if let Some(port) = port
                && let Ok(opened) = self.connect_here(Port::Driver, port, client, ticket).await
            {
                return opened.link(pending());
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn catch_up(&self) {
        self.catch_up_with_leader().await;
    }

    fn is_majority_lost(&self) -> bool {
        *self.majority_lost.borrow() && self.has_feeds()
    }

    async fn until_majority_lost(&self) {
        // The sender lives as long as `self`.
        drop(self.majority_lost.subscribe().wait_for(|is_lost| *is_lost && self.has_feeds()).await);
    }
}

/// Relays an HTTP connection to this server, or to the leader.
pub async fn relay_http(mesh: &Mesh, mut socket: TcpStream, client: SocketAddr) -> io::Result<()> {
    // The leader may change until the first request arrives.
    let mut first = [0];
    if timeout(REQUEST_TIMEOUT, socket.peek(&mut first)).await?? == 0 {
        return Ok(());
    }
    if let Some(port) = mesh.own_http_port().filter(|_| first != [TLS_HANDSHAKE]) {
        let (mut own, _announced) = mesh.dial(Port::Http, port, client, Bytes::new()).await?;
        return copy_bidirectional(&mut socket, &mut own).await.map(drop);
    }
    let Ok(link) = timeout(LEADER_TIMEOUT, mesh.connect_to_leader(Port::Http, client, &[])).await else {
        if first != [TLS_HANDSHAKE] {
            refuse_http(&mut socket).await?;
        }
        return Err(io::Error::other("the cluster has no leader"));
    };
    let Link { input, output, replaced } = link;
    let mut leader = join(input, output);
    tokio::select! {
        result = copy_bidirectional(&mut socket, &mut leader) => result.map(drop),
        // The client has to send its request again.
        () = replaced => Ok(()),
    }
}

/// Answers an HTTP request, because there is no leader.
async fn refuse_http(socket: &mut TcpStream) -> io::Result<()> {
    let text =
        "The cluster has no leader. More than half of its servers must be running and reach each other.\n";
    let head = format!(
        "HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        text.len()
    );
    socket.write_all((head + text).as_bytes()).await?;
    socket.shutdown().await?;
    // Closing a socket with unread data would also discard the answer.
    drop(timeout(REFUSED_TIMEOUT, copy(socket, &mut sink())).await);
    Ok(())
}

/// Serves a client whose connection is relayed by another server.
pub(crate) async fn arrive(mesh: &Mesh, port: Port, mut output: SendStream, mut input: RecvStream) {
    let client = frames::read(&mut input).await;
    let client = client.and_then(|client| std::str::from_utf8(&client).ok()?.parse().ok());
    let (Some(client), Some(ticket)) = (client, frames::read(&mut input).await) else { return };
    // The other server tries again if this one does not lead.
    let Target::Here(ports) = *mesh.target.borrow() else { return };
    let served = async {
        let (mut socket, _announced) = mesh.dial(port, ports.of(port)?, client, ticket).await?;
        output.write_u8(ACCEPTED).await?;
        copy_bidirectional(&mut socket, &mut join(input, output)).await
    };
    if let Err(error) = served.await {
        tracing::debug!(%client, %error, "a relayed connection ended");
    }
}

/// A connection to the leader, and what must exist as long as the connection.
struct Opened {
    input: Box<dyn AsyncRead + Send + Unpin>,
    output: Box<dyn AsyncWrite + Send + Unpin>,
    announced: Option<Box<dyn Any + Send>>,
}

impl Opened {
    /// The connection, with the event that makes it useless.
    fn link(self, replaced: impl Future<Output = ()> + Send + 'static) -> Link {
        let Self { input, output, announced } = self;
        let replaced = async move {
            let _announced = announced;
            replaced.await;
        };
        Link { input, output, replaced: Box::pin(replaced) }
    }
}

/// The answer of a leader.
pub(crate) type Answer<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

impl Mesh {
    /// Sets what describes this server to its drivers.
    pub fn set_description(&self, describe: Option<Describe>) {
        *self.describe.write() = describe;
    }

    /// Asks the leader. Waits until there is one that answers, and also returns where it is.
    pub(crate) async fn ask_leader<'a, T>(&self, ask: impl Fn(Target) -> Answer<'a, T>) -> (T, Target) {
        let mut targets = self.target.subscribe();
        let mut pause = RETRY_PAUSE;
        loop {
            let target = *targets.borrow_and_update();
            let answer =
                async { if target == Target::NoLeader { pending().await } else { ask(target).await } };
            tokio::select! {
                answer = answer => match answer {
                    Ok(answer) => return (answer, target),
                    Err(error) => tracing::debug!(%error, "the leader does not answer yet"),
                },
                _ = targets.changed() => continue,
            }
            sleep(pause).await;
            pause = RETRY_PAUSE_MAX.min(pause * 2);
        }
    }

    /// Connects to the leader. Waits until there is one that serves clients.
    async fn connect_to_leader(&self, port: Port, client: SocketAddr, ticket: &[u8]) -> Link {
        let connect = |target| -> Answer<'_, Opened> {
            Box::pin(async move {
                match target {
                    Target::Here(ports) => self.connect_here(port, ports.of(port)?, client, ticket).await,
                    Target::Member(number) => self.connect_to(number, port, client, ticket).await,
                    Target::NoLeader => Err(io::ErrorKind::NotConnected.into()),
                }
            })
        };
        let (opened, leader) = self.ask_leader(connect).await;
        let mut targets = self.target.subscribe();
        opened.link(async move {
            let is_other = |now: &Target| *now != leader && *now != Target::NoLeader;
            if targets.wait_for(is_other).await.is_err() {
                pending().await
            }
        })
    }

    /// The port on which this server answers HTTP requests while another one leads.
    fn own_http_port(&self) -> Option<u16> {
        self.feeds.read().as_ref().filter(|_| self.runs_reads())?.http_port
    }

    /// Connects a client to the HTTP port of the leader. `None` if there is no leader for too long.
    pub async fn connect_http(&self, client: SocketAddr) -> Option<DuplexStream> {
        let connecting = timeout(LEADER_TIMEOUT, self.connect_to_leader(Port::Http, client, &[]));
        let Link { input, output, replaced } = connecting.await.ok()?;
        let (own, mut other) = duplex(WAITING_BYTES_MAX);
        tokio::spawn(async move {
            let mut leader = join(input, output);
            tokio::select! {
                // The client notices errors, too.
                result = copy_bidirectional(&mut other, &mut leader) => drop(result),
                () = replaced => {}
            }
        });
        Some(own)
    }

    /// Connects to another server.
    async fn connect_to(
        &self,
        number: u64,
        port: Port,
        client: SocketAddr,
        ticket: &[u8],
    ) -> io::Result<Opened> {
        let kind = if port == Port::Driver { kind::DRIVER } else { kind::HTTP };
        let (mut output, mut input) = self.stream(number, kind).await.map_err(io::Error::other)?;
        let greeting = vec![client.to_string().into(), Bytes::copy_from_slice(ticket)];
        let accepted = async {
            frames::write_all(&mut output, greeting).await?;
            input.read_u8().await
        };
        match self.answered(number, accepted).await? {
            ACCEPTED => Ok(Opened { input: Box::new(input), output: Box::new(output), announced: None }),
            _ => Err(io::ErrorKind::InvalidData.into()),
        }
    }

    /// Connects to the server in this process.
    async fn connect_here(
        &self,
        port: Port,
        number: u16,
        client: SocketAddr,
        ticket: &[u8],
    ) -> io::Result<Opened> {
        let (socket, announced) = self.dial(port, number, client, Bytes::copy_from_slice(ticket)).await?;
        let (input, output) = split(socket);
        Ok(Opened { input: Box::new(input), output: Box::new(output), announced })
    }

    /// Connects to a port of the server in this process.
    async fn dial(
        &self,
        port: Port,
        number: u16,
        client: SocketAddr,
        ticket: Bytes,
    ) -> io::Result<(Box<dyn Stream>, Option<Box<dyn Any + Send>>)> {
        if port == Port::Driver {
            let socket = (self.connect)(number, client, ticket).ok_or(io::ErrorKind::ConnectionRefused)?;
            return Ok((socket, None));
        }
        let local = TcpSocket::new_v4()?;
        local.bind((Ipv4Addr::LOCALHOST, 0).into())?;
        let announced = (self.announce)(local.local_addr()?, client);
        let server = local.connect((Ipv4Addr::LOCALHOST, number).into()).await?;
        server.set_nodelay(true)?;
        Ok((Box::new(server), Some(announced)))
    }
}
