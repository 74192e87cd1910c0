//! The server of a database, with all its protocols.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use photondb_driver::DRIVER;
use photondb_http::{HTTP, HttpOptions, Mount};
use photondb_server::database::{Closer, DatabaseOwner};
use photondb_server::protocol::{Logins, ProtocolListener};
use photondb_server::tls::TlsFiles;
use photondb_server::{BoundListener, Context, Listener, ListenerFacts, LocalBackend, ServerError};

use crate::protocol_port::{ProtocolPort, register_procedures};

/// Options of a server. Later versions may add fields, so end a literal with `..ServerOptions::default()`.
#[derive(Clone, Debug)]
pub struct ServerOptions {
    /// The addresses to listen on. Others than those of loopback need a password for `admin`.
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
    /// The port for Cap'n Proto clients; `None` disables it.
    pub rpc: Option<RpcOptions>,
    /// The ports for the clients of other databases.
    pub ports: Vec<ProtocolPort>,
}

impl ServerOptions {
    /// The first address at which other machines could reach the server.
    pub fn public_address(&self) -> Option<IpAddr> {
        self.addresses.iter().copied().find(|address| !address.to_canonical().is_loopback())
    }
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
            rpc: None,
            ports: Vec::new(),
        }
    }
}

/// A running server. It must be stopped; dropping it closes all connections immediately.
pub struct Server {
    protocols: photondb_server::Server,
    addresses: Vec<IpAddr>,
    ports: ListenerFacts,
    /// The ports that were opened at the start, by the names of their protocols.
    named_ports: Vec<(&'static str, u16)>,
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

    fn listener(&self) -> Result<Listener, ServerError> {
        Ok(photondb_rpc::listener(self.port, self.tls.clone())?)
    }
}

/// Opens the ports of the options, and those of further protocols. Single servers, members and proxies have the same.
pub(crate) fn bind(
    options: &ServerOptions,
    further: Vec<Listener>,
) -> Result<(Vec<BoundListener>, ListenerFacts), ServerError> {
    let mut listeners = vec![photondb_driver::listener(options.driver_port, options.driver_tls.clone())?];
    if let Some(port) = options.http_port {
        let mounts = vec![
            Mount { prefix: "/api/trees", routes: photondb_firebase::admin_routes },
            Mount { prefix: "/api/manual", routes: |_| photondb_manual::routes() },
        ];
        let (tls, http) = (options.http_tls.clone(), options.http.clone());
        listeners.push(photondb_http::listener_with(port, tls, http, mounts)?);
    }
    listeners.extend(options.rpc.as_ref().map(RpcOptions::listener).transpose()?);
    for port in &options.ports {
        listeners.push(port.listener(&options.addresses)?);
    }

    let bound = listeners.into_iter().chain(further).map(|listener| listener.bind(&options.addresses));
    let bound = bound.collect::<Result<Vec<_>, _>>()?;
    for port in &options.ports {
        port.set_opened(port_of(&bound, port.name()).unwrap_or_default());
    }

    let driver_port = port_of(&bound, DRIVER).unwrap_or_default();
    let facts = ListenerFacts {
        driver_port,
        http_port: port_of(&bound, HTTP),
        addresses: options.addresses.iter().map(|ip| SocketAddr::new(*ip, driver_port)).collect(),
        ..ListenerFacts::default()
    };
    Ok((bound, facts))
}

/// The port of a protocol, if it is among the listeners.
pub(crate) fn port_of(listeners: &[BoundListener], name: &str) -> Option<u16> {
    listeners.iter().find(|listener| listener.name() == name).map(BoundListener::port)
}

/// Creates the state that the connections of a single server share.
pub(crate) fn context(database: &DatabaseOwner) -> Arc<Context> {
    let process = Arc::clone(&database.sources.process);
    register_procedures(&process);
    let backend = Arc::new(LocalBackend(database.components()));
    Context::new(process, backend, database.engine.statistics().cache_bytes_max)
}

impl Server {
    /// Starts serving the database of a single server.
    pub(crate) fn start(
        database: &DatabaseOwner,
        options: &ServerOptions,
        further: Vec<Listener>,
    ) -> Result<Self, ServerError> {
        if let Some(address) = options.public_address()
            && !Logins::required(&database.catalog.state())
            && !database.sources.process.access.read().allows_remote_admin_without_password
        {
            return Err(ServerError::NoPassword(address));
        }

        let (listeners, ports) = bind(options, further)?;
        database.sources.process.listeners.write().clone_from(&ports);
        let context = context(database);
        Ok(Self {
            named_ports: listeners.iter().map(|listener| (listener.name(), listener.port())).collect(),
            protocols: photondb_server::Server::start(context, listeners),
            addresses: options.addresses.clone(),
            ports,
            _closer: Arc::clone(database.closer()),
        })
    }

    /// Starts serving Cap'n Proto clients on all addresses. Returns the port. Must be called within
    /// a Tokio runtime.
    pub fn open_rpc(&mut self, options: &RpcOptions) -> Result<u16, ServerError> {
        self.open(options.listener()?)
    }

    /// Starts serving the clients of another database on all addresses. Returns the port. Must be called within a Tokio
    /// runtime.
    pub fn open_port(&mut self, port: &ProtocolPort) -> Result<u16, ServerError> {
        self.open(port.listener(&self.addresses)?).inspect(|opened| port.set_opened(*opened))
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
        S: FnOnce(ProtocolListener) -> F + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        self.open(Listener::tcp(name, port, serve))
    }

    fn open(&mut self, listener: Listener) -> Result<u16, ServerError> {
        let listener = listener.bind(&self.addresses)?;
        let port = listener.port();
        self.protocols.add(listener);
        Ok(port)
    }

    /// Reloads all certificates, for new connections. If the files of a port are invalid, it keeps
    /// its certificate. The result is logged.
    pub fn reload_certificates(&self) {
        self.protocols.reload_certificates();
    }

    /// The port for drivers.
    pub fn driver_port(&self) -> u16 {
        self.ports.driver_port
    }

    /// The port for HTTP, if it is enabled.
    pub fn http_port(&self) -> Option<u16> {
        self.ports.http_port
    }

    /// The UDP port of [`ServerOptions::rpc`], if there is one.
    pub fn rpc_port(&self) -> Option<u16> {
        self.protocol_port(photondb_rpc::RPC)
    }

    /// The port of a protocol of the [`Registry`](crate::Registry).
    pub fn protocol_port(&self, name: &str) -> Option<u16> {
        self.named_ports.iter().rfind(|(known, _)| *known == name).map(|(_, port)| *port)
    }

    /// The addresses of all ports.
    pub fn addresses(&self) -> &[IpAddr] {
        &self.addresses
    }

    /// The addresses for drivers.
    pub fn driver_addresses(&self) -> Vec<SocketAddr> {
        self.ports.addresses.clone()
    }

    /// Closes all listeners and connections, cancels running queries and waits for their end.
    /// Returns false if a query is still running after the maximum time.
    pub async fn stop(self) -> bool {
        self.protocols.stop().await
    }
}
