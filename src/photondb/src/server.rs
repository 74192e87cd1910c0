//! The server of a database, with all its protocols.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use photondb_http::{HTTPS, HttpEndpoint, HttpOptions};
use photondb_rpc::{RPC, RpcEndpoint};
use photondb_server::tls::{TlsEndpoint, TlsFiles};
use photondb_server::{Context, ServerError};

use crate::closer::Closer;
#[cfg(feature = "cluster")]
use crate::cluster::RpcPort;

/// Options of a server.
#[derive(Clone, Debug)]
pub struct ServerOptions {
    /// The addresses to listen on.
    pub addresses: Vec<IpAddr>,
    /// The port for drivers; 0 selects a free one.
    pub driver_port: u16,
    /// The port for HTTP; 0 selects a free one, `None` disables HTTP.
    pub http_port: Option<u16>,
    /// Options of the HTTP endpoint.
    pub http: HttpOptions,
    /// The certificate for TLS connections of drivers; `None` disables TLS.
    pub driver_tls: Option<TlsFiles>,
    /// The certificate for HTTPS; `None` disables TLS.
    pub http_tls: Option<TlsFiles>,
}

impl Default for ServerOptions {
    fn default() -> Self {
        Self {
            addresses: vec![IpAddr::V4(Ipv4Addr::LOCALHOST)],
            driver_port: 28015,
            http_port: Some(8080),
            http: HttpOptions::default(),
            driver_tls: None,
            http_tls: None,
        }
    }
}

/// A running server. It must be stopped; dropping it closes all connections immediately.
pub struct Server {
    protocols: photondb_server::Server,
    http_port: Option<u16>,
    /// Keeps the database open.
    _closer: Arc<Closer>,
}

/// Clients that use Cap'n Proto over QUIC.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RpcOptions {
    /// The UDP port; 0 selects a free one.
    pub port: u16,
    /// The certificate. QUIC is always encrypted.
    pub tls: TlsFiles,
}

impl RpcOptions {
    /// Options for a port and a certificate.
    pub fn new(port: u16, tls: TlsFiles) -> Self {
        Self { port, tls }
    }
}

impl Server {
    /// Starts listening.
    pub(crate) async fn start(
        context: Arc<Context>,
        options: &ServerOptions,
        http: Arc<HttpEndpoint>,
        closer: &Arc<Closer>,
    ) -> Result<Self, ServerError> {
        let driver_options = photondb_server::ServerOptions {
            addresses: options.addresses.clone(),
            driver_port: options.driver_port,
            tls: options.driver_tls.clone(),
        };
        let http_tls = options.http_tls.clone().map(|files| TlsEndpoint::open(files, HTTPS)).transpose()?;
        let mut protocols = photondb_server::Server::start(context, &driver_options).await?;
        let mut http_port = None;
        if let Some(port) = options.http_port {
            let serve = |listener| photondb_http::serve(Arc::clone(&http), listener);
            http_port = Some(protocols.open_protocol("http", port, http_tls, serve).await?);
        }
        Ok(Self { protocols, http_port, _closer: Arc::clone(closer) })
    }

    /// Starts serving Cap'n Proto clients on all addresses. Returns the port. Must be called within
    /// a Tokio runtime.
    pub fn open_rpc(&mut self, options: &RpcOptions) -> Result<u16, ServerError> {
        let tls = TlsEndpoint::open(options.tls.clone(), RPC)?;
        let endpoint = RpcEndpoint::open(self.protocols.addresses(), options.port, Arc::clone(&tls))?;
        let port = endpoint.port();
        self.protocols.open_service(tls, |state| endpoint.serve(state));
        Ok(port)
    }

    /// Starts another protocol on a port of all addresses; 0 selects a free one. Returns the port. The
    /// interface of protocols may change with every version, so this is only for those of PhotonDB.
    #[doc(hidden)]
    pub async fn open_protocol<S, F>(
        &mut self,
        name: &'static str,
        port: u16,
        serve: S,
    ) -> Result<u16, ServerError>
    where
        S: Fn(photondb_server::protocol::ProtocolListener) -> F,
        F: Future<Output = ()> + Send + 'static,
    {
        self.protocols.open_protocol(name, port, None, serve).await
    }

    /// Reloads all certificates, for new connections. If the files of a port are invalid, it keeps
    /// its certificate. The result is logged.
    pub fn reload_certificates(&self) {
        self.protocols.reload_certificates();
    }

    /// The port for drivers.
    pub fn driver_port(&self) -> u16 {
        self.protocols.driver_port()
    }

    /// The port for HTTP, if it is enabled.
    pub fn http_port(&self) -> Option<u16> {
        self.http_port
    }

    /// The addresses of all ports.
    pub fn addresses(&self) -> &[IpAddr] {
        self.protocols.addresses()
    }

    /// The addresses for drivers.
    pub fn driver_addresses(&self) -> Vec<SocketAddr> {
        self.protocols.driver_addresses()
    }

    /// Runs changefeeds of tables in another server of this process.
    #[cfg(feature = "cluster")]
    pub(crate) fn set_follower(&self, follower: &Self, refresh: &Arc<dyn Fn() + Send + Sync>) {
        self.protocols.set_follower(&follower.protocols, photondb_gateway::is_feed, refresh);
    }

    /// Serves Cap'n Proto clients of a cluster.
    #[cfg(feature = "cluster")]
    pub(crate) fn serve_rpc(&mut self, port: RpcPort) {
        let RpcPort { endpoint, tls } = port;
        self.protocols.open_service(tls, |state| endpoint.serve(state));
    }

    /// Sets what runs the queries of HTTP clients that need the leader of the cluster.
    #[cfg(feature = "cluster")]
    pub(crate) fn set_gateway(&self, gateway: Arc<dyn photondb_server::protocol::Gateway>) {
        self.protocols.set_gateway(gateway);
    }

    /// Also accepts the drivers that this process relays without a socket.
    #[cfg(feature = "cluster")]
    pub(crate) fn open_inner_port(&mut self) {
        self.protocols.open_inner_port();
    }

    /// Lets the gateway of this process continue the sessions of its clients without further checks.
    #[cfg(feature = "cluster")]
    pub(crate) fn trust_gateway(&self) {
        self.protocols.trust_gateway();
    }

    /// Prepares another server of the cluster to take over: waits until drivers have received the answers
    /// that they cannot get from it.
    #[cfg(feature = "cluster")]
    pub(crate) async fn leave(&self) {
        self.protocols.leave().await;
    }

    /// Closes all listeners and connections, cancels running queries and waits for their end.
    /// Returns false if a query is still running after the maximum time.
    pub async fn stop(self) -> bool {
        self.protocols.stop().await
    }
}
