//! The ports for the clients of other databases.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use photondb_firebase::{TREE, TreeOptions};
use photondb_fluxion::FLUXION;
use photondb_http::HttpOptions;
use photondb_redis::RESP;
use photondb_server::tls::{TlsError, TlsFiles};
use photondb_server::{Listener, ProcessState, ServerError};

/// A port for the clients of another database.
#[derive(Clone)]
#[non_exhaustive]
pub struct ProtocolPort {
    protocol: Protocol,
    requested: u16,
    tls: Option<TlsFiles>,
    /// Shared by clones, so that the caller learns which port a server has opened.
    opened: Arc<AtomicU16>,
}

#[derive(Clone)]
enum Protocol {
    Resp,
    Fluxion { master_key: String },
    Tree(TreeOptions),
    External { name: &'static str, clients: &'static str, listener: NewListener },
}

/// Creates a listener from its port and its certificate.
type NewListener = fn(u16, Option<TlsFiles>) -> Result<Listener, TlsError>;

impl ProtocolPort {
    /// A port for the clients of Redis; 0 selects a free one.
    pub fn resp(port: u16) -> Self {
        Self::new(Protocol::Resp, port)
    }

    /// A port for the clients of FluxionDB; 0 selects a free one.
    pub fn fluxion(port: u16, master_key: impl Into<String>) -> Self {
        Self::new(Protocol::Fluxion { master_key: master_key.into() }, port)
    }

    /// A port for the clients of Firebase's Realtime Database; 0 selects a free one.
    pub fn tree(port: u16) -> Self {
        Self::new(Protocol::Tree(TreeOptions::default()), port)
    }

    /// The same port for development: trees appear at first use with open rules, and tokens need no signature. It opens
    /// only on loopback addresses, and accepts only local hosts and origins, and those of `http`.
    pub fn tree_emulator(port: u16, http: &HttpOptions) -> Self {
        let HttpOptions { host_names, cors_origins } = http.clone();
        Self::new(Protocol::Tree(TreeOptions { is_emulator: true, host_names, cors_origins }), port)
    }

    /// A port for a protocol that this library does not link. See [`Server::open_protocol`](crate::Server::open_protocol).
    #[doc(hidden)]
    pub fn external(name: &'static str, clients: &'static str, port: u16, listener: NewListener) -> Self {
        Self::new(Protocol::External { name, clients, listener }, port)
    }

    fn new(protocol: Protocol, requested: u16) -> Self {
        Self { protocol, requested, tls: None, opened: Arc::default() }
    }

    /// Sets the certificate, if clients must use TLS.
    #[must_use]
    pub fn with_tls(self, tls: Option<TlsFiles>) -> Self {
        Self { tls, ..self }
    }

    /// The name of the database whose clients it serves.
    pub fn clients(&self) -> &'static str {
        match self.protocol {
            Protocol::Resp => "Redis",
            Protocol::Fluxion { .. } => "FluxionDB",
            Protocol::Tree(_) => "Firebase",
            Protocol::External { clients, .. } => clients,
        }
    }

    /// The number of the port, once a server has opened this value or a clone of it.
    pub fn opened(&self) -> Option<u16> {
        Some(self.opened.load(Ordering::Relaxed)).filter(|port| *port != 0)
    }

    pub(crate) fn set_opened(&self, port: u16) {
        self.opened.store(port, Ordering::Relaxed);
    }

    /// The name of its listener.
    pub(crate) fn name(&self) -> &'static str {
        match self.protocol {
            Protocol::Resp => RESP,
            Protocol::Fluxion { .. } => FLUXION,
            Protocol::Tree(_) => TREE,
            Protocol::External { name, .. } => name,
        }
    }

    pub(crate) fn listener(&self, addresses: &[IpAddr]) -> Result<Listener, ServerError> {
        let (port, tls) = (self.requested, self.tls.clone());
        Ok(match &self.protocol {
            Protocol::Resp => photondb_redis::listener(port, tls)?,
            Protocol::Fluxion { master_key } => photondb_fluxion::listener(port, tls, master_key.clone())?,
            Protocol::External { listener, .. } => listener(port, tls)?,
            Protocol::Tree(options) => {
                if let Some(ip) = addresses.iter().find(|ip| options.is_emulator && !ip.is_loopback()) {
                    let source = io::Error::other("the emulator of Firebase needs loopback addresses");
                    return Err(ServerError::Listen { address: SocketAddr::new(*ip, port), source });
                }
                photondb_firebase::listener(port, tls, options.clone())?
            }
        })
    }
}

impl std::fmt::Debug for ProtocolPort {
    /// Leaves out the master key.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProtocolPort")
            .field("protocol", &self.name())
            .field("port", &self.requested)
            .finish_non_exhaustive()
    }
}

/// Registers the procedures of all protocols. A member runs them for its followers even if its own ports are closed.
pub(crate) fn register_procedures(process: &ProcessState) {
    photondb_redis::register(process);
    photondb_fluxion::register(process);
    photondb_firebase::register(process);
    #[cfg(feature = "thumbnails")]
    process.thumbnails.get_or_init(|| photondb_thumbnails::make);
}
