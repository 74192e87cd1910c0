//! The servers of a cluster, with the same protocols as a single one.

use std::path::Path;
use std::pin::pin;

use photondb_member::{ClusterOptions, Ended, Member, MemberError, Proxy, ProxyOptions, Serving};
use photondb_mesh::MemberFiles;
use photondb_rpc::RPC;
use photondb_server::database::{DatabaseOptions, DatabaseOwner};
use photondb_server::{BoundListener, Listener, ListenerFacts, ServerError};
use tokio::sync::Notify;

use crate::database::Database;
use crate::protocol_port::register_procedures;
use crate::server::{ServerOptions, bind, port_of};

/// The open ports for clients.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct OpenPorts {
    /// The port for drivers.
    pub driver: u16,
    /// The port for HTTP, if it is enabled.
    pub http: Option<u16>,
    /// The UDP port for Cap'n Proto clients, if there is one.
    pub rpc: Option<u16>,
}

/// An opened member of a cluster.
pub struct ClusterMember {
    member: Member,
    listeners: FurtherListeners,
}

/// A server without data, which forwards the queries of its clients to a cluster.
pub struct ClusterProxy {
    proxy: Proxy,
    listeners: FurtherListeners,
}

/// The listeners for other protocols than those of [`ServerOptions`]. The lock only makes them `Sync`.
type FurtherListeners = parking_lot::Mutex<Vec<Listener>>;

impl ClusterMember {
    /// Whether this start has founded a cluster without earlier data.
    pub fn is_new(&self) -> bool {
        self.member.is_new()
    }

    /// Whether a data directory belongs to a cluster.
    pub fn exists(directory: &Path) -> bool {
        MemberFiles::exist(directory)
    }

    /// Opens a member. Founds or joins a cluster if the directory belongs to none, and copies the data if
    /// it is missing. Must not be called within a runtime.
    pub fn open(database: &DatabaseOptions, options: &ClusterOptions) -> Result<Self, MemberError> {
        Ok(Self { member: Member::open(database, options)?, listeners: FurtherListeners::default() })
    }

    /// Opens the ports for clients and closes them again, to find out whether [`ClusterMember::serve`] could use them.
    pub async fn check_ports(options: &ServerOptions) -> Result<(), ServerError> {
        bind(options, Vec::new()).map(drop)
    }

    /// Also serves another protocol. See [`Server::open_protocol`](crate::Server::open_protocol).
    #[doc(hidden)]
    #[must_use]
    pub fn with_listener(mut self, listener: Listener) -> Self {
        self.listeners.get_mut().push(listener);
        self
    }

    /// Serves clients until `stop` ends. `configure` is called for each database that this server opens: its read
    /// replica, and another one whenever it begins to lead. `ready` receives the ports. `reload` reloads the clients' certificates. When this returns, the directory can be
    /// opened again.
    pub async fn serve(
        self,
        options: &ServerOptions,
        configure: impl Fn(&Database) + Send + Sync,
        ready: impl FnOnce(OpenPorts) + Send,
        reload: &Notify,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<Ended, MemberError> {
        let (listeners, facts) = bind(options, self.listeners.into_inner())?;
        let mut ready = announcer(&listeners, &facts, ready);
        let configure = |database: &DatabaseOwner| {
            register_procedures(&database.sources.process);
            configure(&Database::new(database.clone()));
        };
        let (addresses, stop) = (&options.addresses, pin!(stop));
        let serving =
            Serving { addresses, listeners, facts, configure: &configure, ready: &mut ready, reload, stop };
        self.member.serve(serving).await
    }
}

impl ClusterProxy {
    /// Connects to a cluster. Must not be called within a runtime.
    pub fn open(options: &ProxyOptions) -> Result<Self, MemberError> {
        Ok(Self { proxy: Proxy::open(options)?, listeners: FurtherListeners::default() })
    }

    /// Also serves another protocol. See [`Server::open_protocol`](crate::Server::open_protocol).
    #[doc(hidden)]
    #[must_use]
    pub fn with_listener(mut self, listener: Listener) -> Self {
        self.listeners.get_mut().push(listener);
        self
    }

    /// Serves clients until `stop` ends. `ready` receives the ports. `reload` reloads the clients' certificates.
    pub async fn serve(
        self,
        options: &ServerOptions,
        ready: impl FnOnce(OpenPorts) + Send,
        reload: &Notify,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<(), MemberError> {
        let (listeners, facts) = bind(options, self.listeners.into_inner())?;
        let mut ready = announcer(&listeners, &facts, ready);
        self.proxy.serve(listeners, &mut ready, reload, pin!(stop)).await
    }
}

/// Returns a function that passes the ports to `ready` when it is first called.
fn announcer<F>(listeners: &[BoundListener], facts: &ListenerFacts, ready: F) -> impl FnMut() + Send + use<F>
where
    F: FnOnce(OpenPorts) + Send,
{
    let ports = OpenPorts { driver: facts.driver_port, http: facts.http_port, rpc: port_of(listeners, RPC) };
    let mut ready = Some(ready);
    move || ready.take().into_iter().for_each(|ready| ready(ports))
}
