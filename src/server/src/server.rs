//! A running server with its listeners.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::box_future::BoxFuture;
use crate::context::{Context, Follower};
use crate::driver_protocol::{self, DRIVER_PROTOCOL};
use crate::error::ServerError;
use crate::gateway::Gateways;
use crate::history;
use crate::inner_port::InnerPort;
use crate::limits::{SHUTDOWN_TIMEOUT, WORKERS_MAX};
use crate::listen::listen;
use crate::places::Places;
use crate::protocol::{Gateway, ProtocolListener, ProtocolState};
use crate::tls::{TlsEndpoint, TlsFiles};

/// Interval at which `stop` checks whether all queries have ended.
const STOP_POLL: Duration = Duration::from_millis(5);

/// Where a server listens.
#[derive(Clone, Debug)]
pub struct ServerOptions {
    /// The addresses of all protocols.
    pub addresses: Vec<IpAddr>,
    /// The port of the driver protocol; 0 selects a free port.
    pub driver_port: u16,
    /// The certificate for TLS connections of drivers; `None` disables TLS.
    pub tls: Option<TlsFiles>,
}

impl Default for ServerOptions {
    fn default() -> Self {
        Self { addresses: vec![IpAddr::V4(Ipv4Addr::LOCALHOST)], driver_port: 28015, tls: None }
    }
}

/// A running server. It must be stopped; dropping it closes all connections immediately.
pub struct Server {
    context: Arc<Context>,
    driver_port: u16,
    addresses: Vec<IpAddr>,
    stopping: watch::Sender<bool>,
    places: Arc<Places>,
    gateways: Arc<Gateways>,
    protocols: JoinSet<()>,
    /// The TLS configurations of all protocols that use TLS.
    tls_endpoints: Vec<Arc<TlsEndpoint>>,
}

impl Server {
    /// Starts listening for drivers.
    pub fn start(context: Arc<Context>, options: &ServerOptions) -> BoxFuture<'_, Result<Self, ServerError>> {
        Box::pin(Self::start_listening(context, options))
    }

    async fn start_listening(context: Arc<Context>, options: &ServerOptions) -> Result<Self, ServerError> {
        let (stopping, _) = watch::channel(false);
        let tls = options.tls.clone().map(|files| TlsEndpoint::open(files, DRIVER_PROTOCOL)).transpose()?;
        let (listeners, driver_port) = listen(&options.addresses, options.driver_port).await?;
        let (places, gateways) = (Places::new(), Arc::<Gateways>::default());
        let mut protocols = JoinSet::new();
        for listener in listeners {
            let (context, places) = (Arc::clone(&context), Arc::clone(&places));
            protocols.spawn(driver_protocol::serve(
                context,
                listener,
                stopping.subscribe(),
                places,
                tls.clone(),
                Arc::clone(&gateways),
            ));
        }
        protocols.spawn(history::measure(Arc::clone(&context), stopping.subscribe()));
        let addresses = options.addresses.clone();
        let tls_endpoints = tls.into_iter().collect();
        Ok(Self { context, driver_port, addresses, stopping, places, gateways, protocols, tls_endpoints })
    }

    /// Starts another protocol on a port of all addresses; 0 selects a free port. Its name is a
    /// label of the metrics. If `tls` is given, `serve` must execute the TLS handshake with it. `serve` is called once for each
    /// address, and must return soon after the listener reports that the server stops. Returns the
    /// port.
    pub async fn open_protocol<S, F>(
        &mut self,
        name: &'static str,
        port: u16,
        tls: Option<Arc<TlsEndpoint>>,
        serve: S,
    ) -> Result<u16, ServerError>
    where
        S: Fn(ProtocolListener) -> F,
        F: Future<Output = ()> + Send + 'static,
    {
        let (listeners, port) = listen(&self.addresses, port).await?;
        let metrics = self.context.metrics.protocol(name);
        for listener in listeners {
            let listener = ProtocolListener::new(self.state(), listener, Arc::clone(&metrics), tls.clone());
            self.protocols.spawn(serve(listener));
        }
        self.tls_endpoints.extend(tls);
        Ok(port)
    }

    /// Starts a protocol that has its own sockets. `serve` must return soon after the server stops.
    pub fn open_service<F>(&mut self, tls: Arc<TlsEndpoint>, serve: impl FnOnce(ProtocolState) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.protocols.spawn(serve(self.state()));
        self.tls_endpoints.push(tls);
    }

    fn state(&self) -> ProtocolState {
        ProtocolState {
            context: Arc::clone(&self.context),
            stopping: self.stopping.subscribe(),
            places: Arc::clone(&self.places),
        }
    }

    /// Reloads all certificates, for new connections. If the files of a protocol are invalid, it
    /// keeps its certificate. The result is logged.
    pub fn reload_certificates(&self) {
        if self.tls_endpoints.is_empty() {
            tracing::info!("there are no certificates to reload");
        }
        for endpoint in &self.tls_endpoints {
            endpoint.renew();
        }
    }

    /// The port of the driver protocol.
    pub fn driver_port(&self) -> u16 {
        self.driver_port
    }

    /// The addresses of all protocols.
    pub fn addresses(&self) -> &[IpAddr] {
        &self.addresses
    }

    /// The addresses of the driver protocol.
    pub fn driver_addresses(&self) -> Vec<SocketAddr> {
        self.addresses.iter().map(|ip| SocketAddr::new(*ip, self.driver_port)).collect()
    }

    /// Runs queries in another server of this process if `runs` returns true for their wire form. Its database follows
    /// the changes of this one; `refresh` makes it use the current tables and users.
    pub fn set_follower(
        &self,
        follower: &Self,
        runs: fn(&[u8]) -> bool,
        refresh: &Arc<dyn Fn() + Send + Sync>,
    ) {
        let context = &follower.context;
        let new = || Follower { context: Arc::clone(context), runs, refresh: Arc::clone(refresh) };
        self.context.follower.get_or_init(new);
        *self.context.sources.follower.write() = Some(Arc::clone(&context.sources));
    }

    /// Sets what runs the queries that only the leader of the cluster can run, for all protocols except that of drivers.
    pub fn set_gateway(&self, gateway: Arc<dyn Gateway>) {
        self.context.gateway.get_or_init(|| gateway);
    }

    /// Also accepts clients that this process connects with [`connect`](crate::connect).
    pub fn open_inner_port(&mut self) {
        let (context, places) = (Arc::clone(&self.context), Arc::clone(&self.places));
        let (stopping, gateways) = (self.stopping.subscribe(), Arc::clone(&self.gateways));
        self.protocols.spawn(InnerPort::open(self.driver_port).serve(context, stopping, places, gateways));
    }

    /// Lets the gateway of this process continue the sessions of its clients without further checks.
    pub fn trust_gateway(&self) {
        self.gateways.trust();
    }

    /// Prepares another server to take over: asks the gateways to connect to it, and waits until they have
    /// received the answers that only this server can send.
    pub async fn leave(&self) {
        self.gateways.leave().await;
    }

    /// Closes all listeners and connections, cancels running queries and waits for their end.
    /// Returns false if a query is still running after the maximum time.
    pub async fn stop(mut self) -> bool {
        let end = Instant::now() + SHUTDOWN_TIMEOUT;
        self.stopping.send_replace(true);
        let ended = timeout_at(end, async { while self.protocols.join_next().await.is_some() {} }).await;
        while self.context.workers.idle() < WORKERS_MAX || !self.context.workers.release_threads() {
            if Instant::now() >= end {
                return false;
            }
            tokio::time::sleep(STOP_POLL).await;
        }
        ended.is_ok()
    }
}
