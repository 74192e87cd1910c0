//! The UDP sockets of a server, and the QUIC connections that it opens.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::{Arc, Weak};
use std::time::{Duration, SystemTime};

use hmac::{Hmac, KeyInit, Mac};
use parking_lot::Mutex;
use quinn::crypto::{CryptoError, HmacKey};
use quinn::{
    AckFrequencyConfig, ClientConfig, Connection, ConnectionError, ConnectionId, ConnectionIdGenerator,
    Endpoint, EndpointConfig, MtuDiscoveryConfig, RecvStream, SendStream, TransportConfig, VarInt,
    default_runtime,
};
use rustix::net::sockopt::set_socket_recv_buffer_size;
use sha2::Sha256;
use tokio::net::lookup_host;
use tokio::task::JoinSet;
use tokio::time::{interval, sleep, timeout};
use uuid::Uuid;

use crate::certificates::NAME;
use crate::credentials::{Credentials, Keys, Renewed};
use crate::error::ClusterError;
use crate::mesh::Mesh;
use crate::peer_role::{PeerRole, RoleReader};
use crate::stream_limit::STREAMS_AT_FIRST;

/// Interval of the packets with which the server that has opened a connection keeps it open. Connections that carry a
/// question every second need none.
const KEEP_ALIVE: Duration = Duration::from_millis(1500);
/// Time without packets after which a connection counts as lost.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// Interval at which a connection for Raft's messages is checked for received packets.
const STALL_CHECK_PERIOD: Duration = Duration::from_secs(1);
/// It has stalled after so many checks without a packet. Together, they take longer than [`KEEP_ALIVE`].
const STALL_CHECKS: u32 = 2;
/// How long a command, or a server that joins, tries to connect.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long servers that belong to a cluster try to connect. On a busy machine, a handshake can take seconds. If attempts
/// ended before that, further ones would only make the machine busier, and none would succeed.
const MEMBER_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The assumed time until an answer arrives on a new connection. Lost packets are repeated after three times as long, so
/// that the handshake succeeds within [`CONNECT_TIMEOUT`] although several are lost.
const FIRST_ROUND_TRIP: Duration = Duration::from_millis(50);
/// How long a server may take to answer on a new stream. It can be waiting for the confirmation that it leads.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// How many packets a server receives before it acknowledges them, unless some are missing. They are acknowledged sooner
/// with the next data, or after 25 ms. Most packets are small, so that a packet for each would double their number.
const PACKETS_PER_ACKNOWLEDGEMENT: u32 = 10;
/// How long a socket that is closed may take to send its last packets.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(100);
/// Interval at which further attempts to connect begin while earlier ones are under way.
const ATTEMPT_PERIOD: Duration = Duration::from_secs(1);
/// Packets that arrive faster than they are read wait in a buffer of this size, if the system allows it. Others
/// are lost and sent again.
const RECEIVE_BUFFER_BYTES: usize = 4 * 1024 * 1024;
/// Packets grow up to this size in bytes if the network carries them, as in many data centres. Each costs about the same
/// time. The library passes ten packets to the system at once, which accepts at most 65,507 bytes.
const PACKET_BYTES_MAX: u16 = 6500;
/// Size of the connection ids that a server chooses.
const CONNECTION_ID_BYTES: usize = 8;

/// The name by which a member addresses its peers. It reveals the purpose of a connection even if the handshake fails.
pub(crate) const PEER_NAME: &str = "peer.photondb-cluster";

/// Whether a handshake has failed because one side does not accept the certificate of the other.
pub(crate) fn is_about_certificates(error: &ConnectionError) -> bool {
    let code = match error {
        ConnectionError::TransportError(error) => error.code,
        ConnectionError::ConnectionClosed(close) => close.error_code,
        _ => return false,
    };
    // QUIC reserves these for the alerts of TLS (RFC 9000, section 20.1).
    (0x100..0x200).contains(&u64::from(code))
}

/// Listens on all addresses. Port 0 selects a free one, which is also returned.
pub(crate) fn listen(
    credentials: &Credentials,
    addresses: &[IpAddr],
    port: u16,
) -> Result<(Vec<Endpoint>, u16), ClusterError> {
    let keys = credentials.keys(SystemTime::now())?;
    let config = server_config(&keys)?;
    let (mut sockets, mut port) = (Vec::new(), port);
    for ip in addresses {
        let address = SocketAddr::new(*ip, port);
        let opened = UdpSocket::bind(address).and_then(|socket| {
            let bound = socket.local_addr()?.port();
            Ok((open(endpoint_config(&keys), Some(config.clone()), socket)?, bound))
        });
        match opened {
            Ok((endpoint, bound)) => {
                port = bound;
                sockets.push(endpoint);
            }
            Err(error) if ip.is_ipv6() && ip.is_loopback() && !sockets.is_empty() => {
                tracing::warn!(%address, %error, "cannot listen");
            }
            Err(source) => return Err(ClusterError::Listen { address: address.to_string(), source }),
        }
    }
    Ok((sockets, port))
}

/// Closes sockets and their connections, whose other ends notice it at once.
pub(crate) async fn close(sockets: &[Endpoint]) {
    for socket in sockets {
        socket.close(VarInt::from_u32(0), b"The server is shutting down.");
        drop(timeout(CLOSE_TIMEOUT, socket.wait_idle()).await);
    }
}

fn open(
    mut config: EndpointConfig,
    server: Option<quinn::ServerConfig>,
    socket: UdpSocket,
) -> io::Result<Endpoint> {
    if let Err(error) = set_socket_recv_buffer_size(&socket, RECEIVE_BUFFER_BYTES) {
        tracing::debug!(%error, "the receive buffer keeps its size");
    }
    config.max_udp_payload_size(PACKET_BYTES_MAX).map_err(io::Error::other)?;
    let runtime = default_runtime().ok_or_else(|| io::Error::other("there is no runtime"))?;
    Endpoint::new(config, server, socket, runtime)
}

/// After a restart, a server answers packets of earlier connections with a stateless reset. Without it, the peers
/// would only notice the lost connections after [`SILENCE_MAX`].
fn endpoint_config(keys: &Keys) -> EndpointConfig {
    let mut config = EndpointConfig::new(Arc::new(ResetKey(keys.reset_key())));
    config.cid_generator(|| Box::new(RandomIds));
    config
}

/// Signs the message that a connection is lost. The key is the same after a restart.
struct ResetKey([u8; 32]);

impl ResetKey {
    fn mac(&self, data: &[u8]) -> Hmac<Sha256> {
        let mac = Hmac::<Sha256>::new_from_slice(&self.0).expect("keys can have any length");
        mac.chain_update(data)
    }
}

impl HmacKey for ResetKey {
    fn sign(&self, data: &[u8], signature: &mut [u8]) {
        signature.copy_from_slice(&self.mac(data).finalize().into_bytes());
    }

    fn signature_len(&self) -> usize {
        self.0.len()
    }

    fn verify(&self, data: &[u8], signature: &[u8]) -> Result<(), CryptoError> {
        self.mac(data).verify_slice(signature).map_err(|_| CryptoError)
    }
}

/// Chooses the ids of connections. Those of the library contain a key that differs after a restart, so that a
/// server would ignore the packets of earlier connections.
struct RandomIds;

impl ConnectionIdGenerator for RandomIds {
    fn generate_cid(&mut self) -> ConnectionId {
        ConnectionId::new(&Uuid::new_v4().as_bytes()[..CONNECTION_ID_BYTES])
    }

    fn cid_len(&self) -> usize {
        CONNECTION_ID_BYTES
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

pub(crate) fn server_config(keys: &Keys) -> Result<quinn::ServerConfig, ClusterError> {
    let mut config = keys.server_config()?;
    config.transport_config(transport(None)?);
    Ok(config)
}

fn client_config(keys: &Keys) -> Result<ClientConfig, ClusterError> {
    let mut config = keys.client_config()?;
    config.transport_config(transport(Some(KEEP_ALIVE))?);
    Ok(config)
}

fn transport(keep_alive: Option<Duration>) -> Result<Arc<TransportConfig>, ClusterError> {
    let mut transport = TransportConfig::default();
    let silence = SILENCE_MAX.try_into().map_err(ClusterError::certificate)?;
    let mut acknowledgements = AckFrequencyConfig::default();
    acknowledgements.ack_eliciting_threshold(VarInt::from_u32(PACKETS_PER_ACKNOWLEDGEMENT));
    let mut discovery = MtuDiscoveryConfig::default();
    discovery.upper_bound(PACKET_BYTES_MAX);
    transport
        .mtu_discovery_config(Some(discovery))
        .ack_frequency_config(Some(acknowledgements))
        .initial_rtt(FIRST_ROUND_TRIP)
        .keep_alive_interval(keep_alive)
        .max_idle_timeout(Some(silence))
        .max_concurrent_bidi_streams(VarInt::from_u32(STREAMS_AT_FIRST));
    Ok(Arc::new(transport))
}

/// Opens connections to other servers.
#[derive(Clone)]
pub(crate) struct Dialer {
    pub(crate) config: Arc<Renewed<ClientConfig>>,
    pub(crate) roles: Arc<RoleReader>,
    ipv4: Endpoint,
    /// Missing on machines without IPv6.
    ipv6: Option<Endpoint>,
    /// How long to try to connect.
    connect_timeout: Duration,
    /// The last connection to each address, which further streams reuse.
    open: Arc<Mutex<HashMap<String, Connection>>>,
    /// The member that introduces itself on each connection. Commands and proxies have none.
    member: Option<Weak<Mesh>>,
}

impl Dialer {
    /// Must be called within a Tokio runtime.
    pub(crate) fn new(credentials: &Credentials) -> Result<Self, ClusterError> {
        let config = Renewed::new(credentials, client_config)?;
        let endpoint = |ip: IpAddr| {
            UdpSocket::bind((ip, 0)).and_then(|socket| open(EndpointConfig::default(), None, socket))
        };
        let any = Ipv4Addr::UNSPECIFIED;
        let ipv4 = endpoint(any.into())
            .map_err(|source| ClusterError::Listen { address: any.to_string(), source })?;
        let ipv6 = endpoint(Ipv6Addr::UNSPECIFIED.into()).ok();
        let roles = Arc::new(RoleReader::new(credentials)?);
        Ok(Self {
            config,
            roles,
            ipv4,
            ipv6,
            connect_timeout: CONNECT_TIMEOUT,
            open: Arc::default(),
            member: None,
        })
    }

    /// For the connections of a running server to others.
    pub(crate) fn for_member(self) -> Self {
        Self { connect_timeout: MEMBER_CONNECT_TIMEOUT, ..self }
    }

    /// Closes the connections that this server has opened.
    pub(crate) async fn close(&self) {
        tokio::join!(close(std::slice::from_ref(&self.ipv4)), close(self.ipv6.as_slice()));
    }

    /// For a member, which only connects to its peers.
    pub(crate) fn introducing(self, member: Weak<Mesh>) -> Self {
        Self { member: Some(member), ..self }
    }

    /// For connections to servers that need not be peers.
    pub(crate) fn anonymous(&self) -> Self {
        Self { member: None, open: Arc::default(), ..self.clone() }
    }

    /// Connects to `host:port`. A member makes sure that it has reached the right peer.
    pub(crate) async fn connect(&self, address: &str) -> Result<Connection, ClusterError> {
        let connection = self.connect_quic(address).await?;
        if let Some(member) = &self.member {
            let member =
                member.upgrade().ok_or_else(|| ClusterError::unreachable(address, "this server stops"))?;
            let introduced = member.introduce(&connection, Some(address)).await;
            introduced.map_err(|mismatch| ClusterError::unreachable(address, mismatch))?;
        }
        Ok(connection)
    }

    /// Connects to `host:port` without an introduction.
    pub(crate) async fn connect_quic(&self, address: &str) -> Result<Connection, ClusterError> {
        let fail = |reason: &dyn ToString| ClusterError::unreachable(address, reason.to_string());
        let found = lookup_host(address).await.map_err(|error| fail(&error))?;
        let name = if self.member.is_some() { PEER_NAME } else { NAME };
        let mut problem = fail(&"the name has no address");
        for target in found {
            let endpoint = if target.is_ipv4() { Some(&self.ipv4) } else { self.ipv6.as_ref() };
            let Some(endpoint) = endpoint else { continue };
            problem = match endpoint.connect_with(self.config.current(), target, name) {
                Ok(connecting) => match timeout(self.connect_timeout, connecting).await {
                    Ok(Ok(connection)) => match self.roles.peer_role(&connection) {
                        PeerRole::Member => return Ok(connection),
                        PeerRole::Proxy => fail(&"it has the certificate of a proxy"),
                    },
                    Ok(Err(error)) if is_about_certificates(&error) => {
                        return Err(ClusterError::Untrusted {
                            address: address.to_owned(),
                            reason: error.to_string(),
                        });
                    }
                    Ok(Err(error)) => fail(&error),
                    Err(_) => fail(&"no answer"),
                },
                Err(error) => fail(&error),
            };
        }
        Err(problem)
    }

    /// Connects as soon as the server can be reached, or gives up after a while. A single attempt repeats its
    /// packets at growing intervals, and would notice late that the server has started.
    pub(crate) async fn connect_soon(&self, address: &str) -> Option<Connection> {
        let (mut attempts, mut period) = (JoinSet::new(), interval(ATTEMPT_PERIOD));
        let attempting = async {
            loop {
                tokio::select! {
                    _ = period.tick() => {
                        let (dialer, address) = (self.clone(), address.to_owned());
                        attempts.spawn(async move { dialer.connect(&address).await });
                    }
                    Some(Ok(attempt)) = attempts.join_next() => match attempt {
                        Ok(connection) => return connection,
                        Err(error) => tracing::debug!(%error, "a server cannot be reached"),
                    },
                }
            }
        };
        timeout(self.connect_timeout, attempting).await.ok()
    }

    /// Returns a new connection as soon as the server answers on that, but not on `current`. After an outage, a connection
    /// repeats its packets at long intervals, so it can stay silent for seconds while others to the same server work.
    pub(crate) async fn replacement(&self, address: &str, current: &Connection) -> Connection {
        let received = || current.stats().udp_rx.datagrams;
        let mut silent_checks = 0;
        loop {
            let before = received();
            sleep(STALL_CHECK_PERIOD).await;
            silent_checks = if received() == before { silent_checks + 1 } else { 0 };
            if silent_checks >= STALL_CHECKS {
                match self.connect_soon(address).await {
                    Some(new) if received() == before => return new,
                    _ => silent_checks = 0,
                }
            }
        }
    }

    /// Whether the last connection to an address is open. `None` if there has been none.
    pub(crate) fn is_open(&self, address: &str) -> Option<bool> {
        self.open.lock().get(address).map(|last| last.close_reason().is_none())
    }

    /// The round-trip time of the open connection to an address.
    pub(crate) fn round_trip(&self, address: &str) -> Option<Duration> {
        self.open.lock().get(address).filter(|last| last.close_reason().is_none()).map(Connection::rtt)
    }

    /// Waits for the first answer on a stream to an address. If there is none soon, further streams use another
    /// connection: after many lost packets, a connection repeats them at long intervals.
    pub(crate) async fn answered<T>(
        &self,
        address: &str,
        answer: impl Future<Output = io::Result<T>>,
    ) -> io::Result<T> {
        timeout(ANSWER_TIMEOUT, answer).await.unwrap_or_else(|_| {
            self.open.lock().remove(address);
            Err(io::Error::new(io::ErrorKind::TimedOut, "a server has accepted a stream and does not answer"))
        })
    }

    /// Opens a stream of a kind. Uses an existing connection if there is one.
    pub(crate) async fn stream(
        &self,
        address: &str,
        kind: u8,
    ) -> Result<((SendStream, RecvStream), Connection), ClusterError> {
        let known = self.open.lock().get(address).filter(|known| known.close_reason().is_none()).cloned();
        let connection = match known {
            Some(connection) => connection,
            None => {
                let connection = self.connect(address).await?;
                self.open.lock().insert(address.to_owned(), connection.clone());
                connection
            }
        };
        let fail = |error: &dyn ToString| ClusterError::unreachable(address, error.to_string());
        let (mut output, input) = connection.open_bi().await.map_err(|error| fail(&error))?;
        output.write_all(&[kind]).await.map_err(|error| fail(&error))?;
        Ok(((output, input), connection))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use tokio::io::AsyncReadExt;
    use tokio::runtime::Runtime;

    use super::*;
    use crate::Authority;

    /// Listens until the runtime is dropped, like a process that is killed.
    fn server(credentials: &Credentials, port: u16) -> (Runtime, u16) {
        let runtime = Runtime::new().expect("a runtime");
        let guard = runtime.enter();
        let (sockets, port) = listen(credentials, &[Ipv4Addr::LOCALHOST.into()], port).expect("a port");
        drop(guard);
        runtime.spawn(async move {
            let mut connections = Vec::new();
            while let Some(incoming) = sockets[0].accept().await {
                connections.push(incoming.await.expect("a connection"));
            }
        });
        (runtime, port)
    }

    /// Relays packets between a client and a server, but loses the first ones of the client. Returns its address.
    async fn relay(server: u16, mut lost: u32) -> String {
        let bind = async || tokio::net::UdpSocket::bind("127.0.0.1:0").await.expect("a port");
        let (front, back) = (bind().await, bind().await);
        let address = front.local_addr().expect("an address").to_string();
        back.connect(("127.0.0.1", server)).await.expect("connected");
        tokio::spawn(async move {
            let (mut to_server, mut to_client, mut client) = ([0; 65_536], [0; 65_536], None);
            loop {
                tokio::select! {
                    Ok((length, from)) = front.recv_from(&mut to_server) => {
                        client = Some(from);
                        match lost.checked_sub(1) {
                            Some(left) => lost = left,
                            None => drop(back.send(&to_server[..length]).await),
                        }
                    }
                    Ok(length) = back.recv(&mut to_client) => {
                        if let Some(client) = client {
                            drop(front.send_to(&to_client[..length], client).await);
                        }
                    }
                }
            }
        });
        address
    }

    /// Lost packets of a handshake are repeated soon enough, again and again.
    #[test]
    fn connections_open_although_packets_are_lost() {
        let authority = Authority::create().expect("an authority");
        let [own, other] = [(); 2].map(|()| authority.clone().into_credentials().expect("a member"));
        let (process, port) = server(&other, 0);
        Runtime::new().expect("a runtime").block_on(async {
            let dialer = Dialer::new(&own).expect("a socket");
            dialer.connect(&relay(port, 3).await).await.expect("a connection");
            // So many are only repeated after more than three seconds.
            let begun = Instant::now();
            dialer.for_member().connect(&relay(port, 9).await).await.expect("a connection");
            assert!(begun.elapsed() > CONNECT_TIMEOUT);
        });
        drop(process);
    }

    #[test]
    fn connections_without_answers_are_replaced() {
        let authority = Authority::create().expect("an authority");
        let [own, other] = [(); 2].map(|()| authority.clone().into_credentials().expect("a member"));
        let runtime = Runtime::new().expect("a runtime");
        runtime.block_on(async {
            let (sockets, port) = listen(&other, &[Ipv4Addr::LOCALHOST.into()], 0).expect("a port");
            tokio::spawn(async move {
                let silent = sockets[0].accept().await.expect("a client").await.expect("a connection");
                let answering = sockets[0].accept().await.expect("a client").await.expect("a connection");
                while let Ok((mut output, _input)) = answering.accept_bi().await {
                    output.write_all(&[7]).await.expect("sent");
                }
                drop(silent);
            });
            let (dialer, address) = (Dialer::new(&own).expect("a socket"), format!("127.0.0.1:{port}"));
            let ask = async || {
                let ((_output, mut input), _) = dialer.stream(&address, b'x').await.expect("a stream");
                dialer.answered(&address, input.read_u8()).await
            };
            assert_eq!(ask().await.expect_err("no answer").kind(), io::ErrorKind::TimedOut);
            for _ in 0..3 {
                assert_eq!(ask().await.expect("an answer"), 7);
            }
        });
    }

    #[test]
    fn silent_connections_get_a_replacement() {
        let authority = Authority::create().expect("an authority");
        let [own, other] = [(); 2].map(|()| authority.clone().into_credentials().expect("a member"));
        let client = Runtime::new().expect("a runtime");
        let dialer = client.block_on(async { Dialer::new(&own).expect("a socket").for_member() });
        let (silent, silent_port) = server(&other, 0);
        let (_answering, port) = server(&other, 0);
        let stalled =
            client.block_on(dialer.connect(&format!("127.0.0.1:{silent_port}"))).expect("a connection");
        drop(silent);
        let new = client.block_on(dialer.replacement(&format!("127.0.0.1:{port}"), &stalled));
        assert_eq!((new.remote_address().port(), new.close_reason()), (port, None));
    }

    #[test]
    fn lost_connections_are_noticed_when_the_server_returns() {
        let authority = Authority::create().expect("an authority");
        let [own, other] = [(); 2].map(|()| authority.clone().into_credentials().expect("a member"));
        let client = Runtime::new().expect("a runtime");
        let dialer = client.block_on(async { Dialer::new(&own).expect("a socket") });
        let (process, port) = server(&other, 0);
        let address = format!("127.0.0.1:{port}");
        let connection = client.block_on(dialer.connect(&address)).expect("a connection");
        drop(process);
        let (process, _) = server(&other, port);
        let returned = Instant::now();
        client.block_on(async {
            // A packet of the handshake may have been answered already.
            let mut stream = connection.open_uni().await;
            while let (Ok(stream), None) = (&mut stream, connection.close_reason()) {
                // The server answers packets that are longer than its answer.
                stream.write_all(&[0; 100]).await.ok();
                sleep(Duration::from_millis(10)).await;
            }
            assert_eq!(connection.close_reason(), Some(ConnectionError::Reset));
            dialer.connect_soon(&address).await.expect("a connection");
        });
        assert!(returned.elapsed() < SILENCE_MAX, "the loss was only noticed by the silence");
        drop(process);
    }
}
