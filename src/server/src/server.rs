//! A running server with its listeners.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::auth::erase_regularly;
use crate::context::Context;
use crate::history;
use crate::limits::{SHUTDOWN_TIMEOUT, WORKERS_MAX};
use crate::listener::BoundListener;
use crate::permits::ConnectionPermits;
use crate::process::OpenPort;
use crate::tls::TlsEndpoint;

/// Interval at which `stop` checks whether all queries have ended.
const STOP_POLL: Duration = Duration::from_millis(5);

/// A running server: a single one, a member of a cluster, or a proxy. It must be stopped; dropping it closes all
/// connections immediately.
pub struct Server {
    context: Arc<Context>,
    stopping: watch::Sender<bool>,
    permits: Arc<ConnectionPermits>,
    protocols: JoinSet<()>,
    /// The TLS configurations of all listeners that use TLS.
    tls_endpoints: Vec<Arc<TlsEndpoint>>,
}

impl Server {
    /// Starts serving clients. Must be called within a Tokio runtime.
    pub fn start(context: Arc<Context>, listeners: Vec<BoundListener>) -> Self {
        let stopping = watch::Sender::new(false);
        let mut protocols = JoinSet::new();
        protocols.spawn(history::measure(Arc::clone(&context), stopping.subscribe()));
        protocols.spawn(erase_regularly(Arc::clone(&context), stopping.subscribe()));
        for task in context.process.tasks.all() {
            let (work, mut stopping) = (task(Arc::clone(&context)), stopping.subscribe());
            protocols.spawn(async move {
                tokio::select! {
                    () = work => {}
                    _ = stopping.wait_for(|stop| *stop) => {}
                }
            });
        }
        let permits = ConnectionPermits::new(context.process.capacity.connections_max);
        let mut server = Self { context, stopping, permits, protocols, tls_endpoints: Vec::new() };
        listeners.into_iter().for_each(|listener| server.add(listener));
        server
    }

    /// Starts serving the clients of another listener.
    pub fn add(&mut self, listener: BoundListener) {
        let port = OpenPort { port: listener.port(), uses_tls: listener.tls().is_some() };
        self.context.process.ports.write().insert(listener.name(), port);
        if let Some(endpoint) = listener.tls() {
            let expiry = Box::new(move || endpoint.expiry_seconds());
            self.context.process.certificates.write().insert(listener.name(), expiry);
        }
        self.tls_endpoints.extend(listener.tls());

        let serving = listener.serve(&self.context, self.stopping.subscribe(), &self.permits);
        let (conditions, mut stopping) =
            (Arc::clone(&self.context.process.conditions), self.stopping.subscribe());
        self.protocols.spawn(async move {
            tokio::select! {
                () = conditions.until_clients_are_released() => {}
                _ = stopping.wait_for(|stop| *stop) => {}
            }
            serving.await;
        });
    }

    /// Reloads all certificates, for new connections. If the files of a listener are invalid, it
    /// keeps its certificate. The result is logged.
    pub fn reload_certificates(&self) {
        if self.tls_endpoints.is_empty() {
            tracing::info!("there are no certificates to reload");
        }
        for endpoint in &self.tls_endpoints {
            endpoint.renew();
        }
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
