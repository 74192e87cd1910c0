//! Listening sockets.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, UdpSocket};
use std::task::Poll;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rustix::net::sockopt;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use crate::error::ServerError;

/// Delay after a failed `accept`, which mostly means that there are too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Minimum time between log messages about failed `accept` calls.
const WARNING_PERIOD: Duration = Duration::from_secs(10);

/// Time after which an idle connection is probed by TCP keep-alive.
const KEEP_ALIVE_IDLE: Duration = Duration::from_secs(60);
/// Interval and number of the probes.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(15);
const KEEP_ALIVE_PROBES: u32 = 4;

/// Number of connections that can wait to be accepted. The system may allow fewer.
const BACKLOG: u32 = 4096;

/// Listens on a TCP port of every address. Also returns the port.
pub(crate) fn bind_tcp(addresses: &[IpAddr], port: u16) -> Result<(Vec<TcpListener>, u16), ServerError> {
    let bind = |address: SocketAddr| {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.listen(BACKLOG)
    };
    bind_all(addresses, port, bind, TcpListener::local_addr)
}

/// Opens a UDP port of every address. Also returns the port.
pub(crate) fn bind_udp(addresses: &[IpAddr], port: u16) -> Result<(Vec<UdpSocket>, u16), ServerError> {
    bind_all(addresses, port, UdpSocket::bind, UdpSocket::local_addr)
}

/// Port 0 selects a free port, the same for all addresses.
fn bind_all<S>(
    addresses: &[IpAddr],
    mut port: u16,
    bind: impl Fn(SocketAddr) -> io::Result<S>,
    local_address: fn(&S) -> io::Result<SocketAddr>,
) -> Result<(Vec<S>, u16), ServerError> {
    let mut sockets = Vec::new();
    for ip in addresses {
        let address = SocketAddr::new(*ip, port);
        let socket = match bind(address) {
            Ok(socket) => socket,
            // Machines without IPv6 have no such loopback address.
            Err(error) if *ip == Ipv6Addr::LOCALHOST && !sockets.is_empty() => {
                tracing::warn!(%address, %error, "cannot listen");
                continue;
            }
            Err(source) => return Err(ServerError::Listen { address, source }),
        };
        port = local_address(&socket).map_err(ServerError::LocalAddress)?.port();
        sockets.push(socket);
    }
    Ok((sockets, port))
}

/// Sends small packets without delay, and enables TCP keep-alive, which detects clients that have disappeared.
pub(crate) fn configure(socket: TcpStream) -> io::Result<TcpStream> {
    socket.set_nodelay(true)?;
    sockopt::set_socket_keepalive(&socket, true)?;
    sockopt::set_tcp_keepidle(&socket, KEEP_ALIVE_IDLE)?;
    sockopt::set_tcp_keepintvl(&socket, KEEP_ALIVE_INTERVAL)?;
    sockopt::set_tcp_keepcnt(&socket, KEEP_ALIVE_PROBES)?;
    Ok(socket)
}

/// Whether the last warning was long ago. If so, the next one is counted from now.
fn is_due(warned_at: &Mutex<Option<Instant>>) -> bool {
    let mut warned_at = warned_at.lock();
    let is_due = warned_at.is_none_or(|at| at.elapsed() >= WARNING_PERIOD);
    if is_due {
        *warned_at = Some(Instant::now());
    }
    is_due
}

/// Returns the next connection of any listener. Retries after errors of the system.
pub(crate) async fn accept(listeners: &mut [TcpListener]) -> (TcpStream, SocketAddr) {
    static WARNED_AT: Mutex<Option<Instant>> = Mutex::new(None);
    loop {
        // A busy address must not starve the others.
        listeners.rotate_left(listeners.len().min(1));
        let next = poll_fn(|task| {
            let mut polls = listeners.iter().map(|listener| listener.poll_accept(task));
            polls.find(Poll::is_ready).unwrap_or(Poll::Pending)
        });
        match next.await {
            Ok(accepted) => return accepted,
            Err(error) => {
                if is_due(&WARNED_AT) {
                    tracing::warn!(%error, "cannot accept a connection");
                }
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}
