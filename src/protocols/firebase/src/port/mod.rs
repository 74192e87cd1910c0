//! The port: its connections, and what happens to every request before a transport reads it.

mod connection;
mod emulator;
mod frame_meter;
mod namespace;
mod requoter;
mod router;
mod stream;

use std::net::SocketAddr;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_server::Listener;
use photondb_server::protocol::{ConnectionPermit, ProtocolListener, ProtocolState};
use photondb_server::tls::{TlsEndpoint, TlsError, TlsFiles, TlsProtocol};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::limits::GRACE;
use crate::service::Trees;
use crate::socket::Sockets;
use crate::{TREE, presence};
pub(crate) use frame_meter::FrameMeter;
pub use requoter::Requoter;

/// The report in which a server describes its open port.
pub(crate) const PORT_REPORT: &str = "tree_port";

/// HTTP/2 is not offered, because [`Requoter`] could not mend its requests.
const TLS: TlsProtocol = TlsProtocol {
    name: TREE,
    choices: &[b"http/1.1"],
    refusal: "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n\
              {\"error\":\"This port speaks TLS only. Use https:// instead of http://.\"}\n",
};

/// Options of the port.
#[derive(Clone, Debug, Default)]
pub struct TreeOptions {
    /// Whether the port is for development. The caller must then open it on loopback addresses only.
    pub is_emulator: bool,
    /// Host names that the emulator accepts in addition to local ones.
    pub host_names: Vec<String>,
    /// Origins that the emulator accepts in addition to local ones; `*` allows all.
    pub cors_origins: Vec<String>,
}

/// The state that all requests of a port share.
pub(crate) struct Port {
    pub server: ProtocolState,
    pub options: TreeOptions,
    pub trees: Trees,
    pub sockets: Sockets,
}

/// The sender of a request.
#[derive(Clone)]
pub(crate) struct Client {
    /// Its address, also behind a trusted proxy.
    pub address: SocketAddr,
    /// Counts its connection as open.
    pub permit: Arc<ConnectionPermit>,
    /// Counts its frames, if the connection becomes a WebSocket.
    pub meter: Arc<FrameMeter>,
    /// Whether it uses TLS.
    pub is_secure: bool,
    /// The host and port that it has called.
    pub host: String,
    /// The namespace that it means, which may be unknown or malformed.
    pub namespace: String,
}

/// The listener. With a certificate, clients must use TLS.
pub fn listener(port: u16, tls: Option<TlsFiles>, options: TreeOptions) -> Result<Listener, TlsError> {
    let tls = tls.map(|files| TlsEndpoint::open(files, TLS)).transpose()?;
    let start = move |listener: ProtocolListener| {
        let server = listener.state().clone();
        // A proxy runs no procedures, but they describe the calls in its traces.
        crate::register(&server.context.process);

        let facts = Datum::object([
            ("port", Datum::from(u32::from(server.port))),
            ("emulator", Datum::from(options.is_emulator)),
        ]);
        server.context.process.reports.register(PORT_REPORT, Arc::new(move |_| vec![facts.clone()]));
        let trees = Trees::new(Arc::clone(&server.context), options.is_emulator);
        serve(listener, Arc::new(Port { server, options, trees, sockets: Sockets::default() }))
    };
    Ok(Listener::tcp(TREE, port, start).with_tls(tls))
}

async fn serve(mut listener: ProtocolListener, port: Arc<Port>) {
    presence::recover(&port.trees).await;
    let mut connections = JoinSet::new();
    while let Some(accepted) = listener.accept().await {
        while connections.try_join_next().is_some() {}
        connections.spawn(connection::serve(Arc::clone(&port), accepted));
    }
    drop(listener);
    drop(timeout(GRACE, async { while connections.join_next().await.is_some() {} }).await);
    connections.shutdown().await;
    drop(timeout(GRACE, port.sockets.ended()).await);
    presence::finish(&port.trees).await;
}
