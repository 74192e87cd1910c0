//! Accepting QUIC connections.

use std::io;
use std::net::UdpSocket;
use std::sync::Arc;
use std::time::Duration;

use photondb_proto::PROTOCOL;
use photondb_server::Listener;
use photondb_server::protocol::ProtocolState;
use photondb_server::tls::{TlsEndpoint, TlsError, TlsFiles, TlsProtocol};
use quinn::crypto::rustls::QuicServerConfig;
use quinn::{Endpoint, EndpointConfig, Incoming, ServerConfig, TokioRuntime, TransportConfig, VarInt};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::threads::{Connected, Threads};

/// The name of the listener.
pub const RPC: &str = "rpc";
/// The settings of Cap'n Proto for TLS.
const RPC_TLS: TlsProtocol = TlsProtocol { name: RPC, choices: &[PROTOCOL], refusal: "" };

/// Interval of the packets that keep idle connections open, such as those that wait for changes.
const KEEP_ALIVE: Duration = Duration::from_secs(10);
/// Time without packets after which a connection counts as lost.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// Maximum time for notifying clients that the server stops.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The listener for Cap'n Proto clients.
pub fn listener(port: u16, tls: TlsFiles) -> Result<Listener, TlsError> {
    let tls = TlsEndpoint::open(tls, RPC_TLS)?;
    let (config, current) = (server_config(&tls)?, Arc::clone(&tls));
    let serve = |server, sockets| async move {
        if let Err(error) = serve(server, sockets, &config, &current).await {
            tracing::error!(%error, "Cap'n Proto clients cannot be served");
        }
    };
    Ok(Listener::udp(RPC, port, serve).with_tls(Some(tls)))
}

/// Serves clients until the server stops.
async fn serve(
    server: ProtocolState,
    sockets: Vec<UdpSocket>,
    config: &ServerConfig,
    tls: &Arc<TlsEndpoint>,
) -> io::Result<()> {
    let threads = Arc::new(Threads::start()?);
    let mut serving = JoinSet::new();
    for socket in sockets {
        let socket =
            Endpoint::new(EndpointConfig::default(), Some(config.clone()), socket, Arc::new(TokioRuntime))?;
        serving.spawn(accept_all(socket, server.clone(), Arc::clone(tls), Arc::clone(&threads)));
    }
    serving.join_all().await;
    Ok(())
}

async fn accept_all(socket: Endpoint, server: ProtocolState, tls: Arc<TlsEndpoint>, threads: Arc<Threads>) {
    while let Some(reservation) = server.reserve().await {
        let incoming = tokio::select! {
            incoming = socket.accept() => incoming,
            () = server.stopped() => None,
        };
        let Some(incoming) = incoming else { break };
        let client = incoming.remote_address();
        let permit = server.admit(reservation, client);
        let (tls, server, threads) = (Arc::clone(&tls), server.clone(), Arc::clone(&threads));
        tokio::spawn(async move {
            match shake_hands(incoming, &tls).await {
                Ok(connection) => threads.serve(Connected { connection, client, server, permit }),
                Err(error) => tracing::debug!(%client, %error, "a handshake failed"),
            }
        });
    }
    socket.close(VarInt::from_u32(0), b"The server is shutting down.");
    drop(timeout(CLOSE_TIMEOUT, socket.wait_idle()).await);
}

/// Performs the handshake with the current certificate, which may have been reloaded.
async fn shake_hands(
    incoming: Incoming,
    tls: &TlsEndpoint,
) -> Result<quinn::Connection, Box<dyn std::error::Error + Send + Sync>> {
    Ok(incoming.accept_with(Arc::new(server_config(tls)?))?.await?)
}

fn server_config(tls: &TlsEndpoint) -> Result<ServerConfig, TlsError> {
    let crypto = QuicServerConfig::try_from(tls.config()).map_err(|error| tls.unusable(error))?;
    let mut transport = TransportConfig::default();
    transport
        .max_concurrent_bidi_streams(VarInt::from_u32(1))
        .max_concurrent_uni_streams(VarInt::from_u32(0))
        .keep_alive_interval(Some(KEEP_ALIVE))
        .max_idle_timeout(Some(VarInt::from_u32(SILENCE_MAX.as_millis() as u32).into()));
    let mut config = ServerConfig::with_crypto(Arc::new(crypto));
    config.transport_config(Arc::new(transport));
    Ok(config)
}
