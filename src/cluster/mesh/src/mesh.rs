//! The connections between the servers.

use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::SystemTime;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_replica::{Links, Replica, Role, is_about_leadership};
use quinn::crypto::rustls::HandshakeData;
use quinn::{Connection, Endpoint, RecvStream, SendStream, ServerConfig, VarInt};
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};

use crate::addresses::AddressBook;
use crate::copy_activity::CopyActivity;
use crate::credentials::{Credentials, Renewed};
use crate::delivery::{Channel, Outbox, Subject};
use crate::endpoints::{Dialer, PEER_NAME, close, listen, server_config};
use crate::error::ClusterError;
use crate::exclusion::Exclusion;
use crate::host::Host;
use crate::leader::Leader;
use crate::peer_role::PeerRole;
use crate::proxy::ProxyView;
use crate::read_index::{self, ReadIndexStream};
use crate::relay::{self, RelayKind};
use crate::roll_call::RelayingPeers;
use crate::strangers::{ForeignMember, Strangers};
use crate::stream_limit::serve_streams;
use crate::{calls, copy, frames, introduction, requests, shards};

/// The first byte of a bidirectional stream, which determines its purpose and format. A format that changes
/// gets another byte, because servers of different versions work together during an upgrade. Streams with an
/// unknown one are closed. Relayed clients use the bytes of [`RelayKind`].
pub(crate) mod kind {
    pub(crate) const CALLS: u8 = b'C';
    pub(crate) const COPY: u8 = b'K';
    pub(crate) const GREETING: u8 = b'G';
    /// Only answered by servers that belong to no cluster.
    pub(crate) const NEWCOMER: u8 = b'N';
    pub(crate) const READ_INDEX: u8 = b'P';
    pub(crate) const REQUEST: u8 = b'Q';
    pub(crate) const SHARDS: u8 = b'S';
}

/// Options of a server's connections.
pub struct MeshOptions {
    /// The addresses to listen on.
    pub addresses: Vec<IpAddr>,
    /// The UDP port; 0 selects a free one.
    pub port: u16,
    /// The host and the port at which peers reach this server.
    pub address: String,
    /// The certificate.
    pub credentials: Credentials,
}

/// The connections of a server to all others.
pub struct Mesh {
    pub(crate) dialer: Dialer,
    sockets: Vec<Endpoint>,
    port: u16,
    /// The address that this server announces.
    pub(crate) address: String,
    /// Distinguishes this process from others of the same member. In milliseconds since 1970.
    pub(crate) started_ms: u64,
    pub(crate) address_book: Mutex<AddressBook>,
    pub(crate) strangers: Strangers,
    /// Held while a member is removed.
    pub(crate) removing: tokio::sync::Mutex<()>,
    pub(crate) runtime: Handle,
    this: Weak<Self>,
    outboxes: Mutex<HashMap<(u64, Channel), Outbox>>,
    replica: RwLock<Weak<Replica>>,
    /// What a proxy knows of the cluster.
    pub(crate) proxy_view: RwLock<ProxyView>,
    /// Missing in proxies.
    server_config: Option<Arc<Renewed<ServerConfig>>>,
    roles: watch::Sender<Role>,
    pub(crate) leader: watch::Sender<Leader>,
    /// The stream on which the last read index has arrived.
    pub(crate) read_index_stream: Mutex<Option<ReadIndexStream>>,
    pub(crate) host: RwLock<Option<Arc<dyn Host>>>,
    pub(crate) relaying_peers: RelayingPeers,
    pub(crate) copy_activity: CopyActivity,
    behind: Notify,
    failed: Notify,
    pub(crate) exclusion: watch::Sender<Option<Exclusion>>,
}

impl Mesh {
    /// Starts listening. Must be called within a Tokio runtime.
    pub fn open(options: MeshOptions) -> Result<Arc<Self>, ClusterError> {
        let (sockets, port) = listen(&options.credentials, &options.addresses, options.port)?;
        let dialer = Dialer::new(&options.credentials)?.for_member();
        let config = Renewed::new(&options.credentials, server_config)?;
        let mesh = Arc::new_cyclic(|this| Self {
            sockets,
            port,
            address: options.address,
            this: Weak::clone(this),
            server_config: Some(Arc::clone(&config)),
            ..Self::new(dialer.introducing(Weak::clone(this)))
        });
        for socket in &mesh.sockets {
            tokio::spawn(accept(Arc::clone(&mesh), socket.clone(), Arc::clone(&config)));
        }
        Ok(mesh)
    }

    /// Connections to other servers only. Must be called within a Tokio runtime.
    pub(crate) fn new(dialer: Dialer) -> Self {
        Self {
            dialer,
            sockets: Vec::new(),
            port: 0,
            address: String::new(),
            started_ms: SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as u64),
            address_book: Mutex::default(),
            strangers: Strangers::new(),
            removing: tokio::sync::Mutex::default(),
            runtime: Handle::current(),
            this: Weak::new(),
            outboxes: Mutex::default(),
            replica: RwLock::new(Weak::new()),
            proxy_view: RwLock::default(),
            server_config: None,
            roles: watch::Sender::new(Role::Unknown),
            leader: watch::Sender::default(),
            read_index_stream: Mutex::default(),
            host: RwLock::default(),
            relaying_peers: RelayingPeers::default(),
            copy_activity: CopyActivity::default(),
            behind: Notify::new(),
            failed: Notify::new(),
            exclusion: watch::Sender::default(),
        }
    }

    /// The credentials of new connections.
    pub fn credentials(&self) -> Credentials {
        self.dialer.config.credentials()
    }

    /// Changes them. Open connections stay.
    pub fn set_credentials(&self, credentials: &Credentials) -> Result<(), ClusterError> {
        if let Some(config) = &self.server_config {
            config.replace(credentials)?;
        }
        self.dialer.config.replace(credentials)
    }

    /// The port.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Sets the replica that receives messages.
    pub fn attach(&self, replica: &Arc<Replica>) {
        *self.replica.write() = Arc::downgrade(replica);
    }

    pub(crate) fn replica(&self) -> Option<Arc<Replica>> {
        self.replica.read().upgrade()
    }

    /// The role of this server, and its changes.
    pub fn roles(&self) -> watch::Receiver<Role> {
        self.roles.subscribe()
    }

    /// Waits until this server is so far behind that it must copy all data again.
    pub async fn until_behind(&self) {
        self.behind.notified().await;
    }

    /// Waits until the replica has failed, so that the process must start again.
    pub async fn until_failed(&self) {
        self.failed.notified().await;
    }

    /// Called when the leader does not know this server.
    pub(crate) fn was_removed(&self) {
        self.exclude(Exclusion::Removed);
    }

    /// A server of another cluster that keeps addressing this one as its peer.
    pub fn foreign_member(&self) -> Option<ForeignMember> {
        self.review_claim();
        self.strangers.member()
    }

    /// Whether this server has lost the data of its cluster and founded another one, as far as it can tell.
    pub fn is_second_database(&self) -> bool {
        self.review_claim();
        self.strangers.is_claimed()
    }

    /// A stranger must not be able to take a cluster of several servers out of service.
    fn review_claim(&self) {
        if self.strangers.is_claimed() && self.replica().is_some() && !self.is_alone() {
            self.strangers.dismiss_claim();
        }
    }

    /// Whether a new server that does not answer may be copying the data from this one.
    pub fn may_be_copying(&self, number: u64) -> bool {
        self.copy_activity.is_recent(number, std::time::Instant::now())
    }

    /// Whether this server is the only member of its cluster.
    pub fn is_alone(&self) -> bool {
        self.replica().is_some_and(|replica| replica.status().members.by_number.len() == 1)
    }

    /// Closes all connections.
    pub async fn close(&self) {
        tokio::join!(close(&self.sockets), self.dialer.close());
    }

    pub(crate) fn address_of(&self, number: u64) -> Option<String> {
        let Some(replica) = self.replica() else {
            return self.proxy_view.read().addresses.get(&number).cloned();
        };
        let members = replica.status().members;
        self.address_book.lock().usable(&members, number)
    }

    /// Sends further messages for a member on new connections.
    pub(crate) fn reconnect(&self, number: u64) {
        self.outboxes.lock().retain(|(to, _), _| *to != number);
    }

    pub(crate) fn enqueue(&self, to: u64, subject: Subject, messages: Vec<Bytes>) {
        if messages.is_empty() {
            return;
        }
        let mut outboxes = self.outboxes.lock();
        let key = (to, subject.channel());
        if outboxes.get(&key).is_none_or(Outbox::is_closed) {
            let (outbox, delivery) = Outbox::open(self.dialer.clone(), Weak::clone(&self.this), to);
            self.runtime.spawn(delivery);
            outboxes.insert(key, outbox);
        }
        if let Some(outbox) = outboxes.get(&key) {
            outbox.push(subject, messages);
        }
    }

    /// Waits for the first answer of another server on a stream. If there is none soon, another attempt uses another
    /// connection.
    pub(crate) async fn answered<T>(
        &self,
        number: u64,
        answer: impl Future<Output = io::Result<T>>,
    ) -> io::Result<T> {
        let address = self.address_of(number).ok_or(io::ErrorKind::NotConnected)?;
        self.dialer.answered(&address, answer).await
    }

    /// Opens a stream to another server.
    pub(crate) async fn stream(
        &self,
        number: u64,
        kind: u8,
    ) -> Result<(SendStream, RecvStream), ClusterError> {
        let address = self.address_of(number).ok_or(ClusterError::NoLeader)?;
        self.dialer.stream(&address, kind).await.map(|(streams, _)| streams)
    }
}

impl Links for Mesh {
    fn send(&self, to: u64, messages: Vec<Bytes>) {
        let (leadership, changes) = messages.into_iter().partition(|message| is_about_leadership(message));
        self.enqueue(to, Subject::Leadership, leadership);
        self.enqueue(to, Subject::Changes, changes);
    }

    fn role_changed(&self, role: Role) {
        self.roles.send_replace(role);
    }

    fn is_behind(&self) {
        self.behind.notify_one();
    }

    fn has_failed(&self) {
        self.failed.notify_one();
    }
}

async fn accept(mesh: Arc<Mesh>, socket: Endpoint, config: Arc<Renewed<ServerConfig>>) {
    while let Some(incoming) = socket.accept().await {
        let (mesh, config) = (Arc::clone(&mesh), Arc::new(config.current()));
        tokio::spawn(async move {
            let client = incoming.remote_address();
            let mut is_member = false;
            let handshake = async {
                let mut connecting = incoming.accept_with(config)?;
                let hello = connecting.handshake_data().await?.downcast::<HandshakeData>();
                is_member = hello.is_ok_and(|hello| hello.server_name.as_deref() == Some(PEER_NAME));
                connecting.await
            };
            match handshake.await {
                Ok(connection) => serve(mesh, connection).await,
                Err(error) => mesh.strangers.note_failure(client, &error, is_member),
            }
        });
    }
}

async fn serve(mesh: Arc<Mesh>, connection: Connection) {
    let role = mesh.dialer.roles.peer_role(&connection);
    let is_admitted = Arc::new(AtomicBool::new(false));
    let messages = async {
        while let Ok(mut stream) = connection.accept_uni().await {
            if role != PeerRole::Member {
                return refuse(&connection);
            }
            // A member waits for the answer to its greeting before it sends messages.
            if !is_admitted.load(Ordering::Acquire) {
                return mesh.refuse_peer(&connection, mesh.refusal_without_greeting());
            }
            let mesh = Arc::clone(&mesh);
            tokio::spawn(async move {
                // A server without peers has elected itself, and must not follow the members of its former cluster.
                let mut is_alone = true;
                while let Some(message) = frames::read(&mut stream).await {
                    if mesh.receive_for_groups(&message) {
                        continue;
                    }
                    if let Some(replica) = mesh.replica() {
                        is_alone = is_alone && mesh.is_alone();
                        if is_alone {
                            continue;
                        }
                        replica.receive(message);
                    }
                }
            });
        }
    };
    let streams = serve_streams(&connection, |output, input| {
        open(Arc::clone(&mesh), connection.clone(), role, Arc::clone(&is_admitted), output, input)
    });
    tokio::join!(messages, streams);
}

/// Disconnects a proxy that has sent what only members may send.
fn refuse(connection: &Connection) {
    if connection.close_reason().is_none() {
        let client = connection.remote_address();
        tracing::warn!(%client, "a peer with the certificate of a proxy tried to act as a server");
        connection.close(VarInt::from_u32(0), b"The certificate of a proxy only allows relaying clients.");
    }
}

async fn open(
    mesh: Arc<Mesh>,
    connection: Connection,
    role: PeerRole,
    is_admitted: Arc<AtomicBool>,
    output: SendStream,
    mut input: RecvStream,
) {
    let mut first = [0];
    if input.read_exact(&mut first).await.is_err() {
        return;
    }
    if !role.may_open(first[0]) {
        return refuse(&connection);
    }
    match first[0] {
        kind::CALLS => calls::serve(mesh, role, output, input),
        kind::COPY => copy::send(&mesh, output, input).await,
        kind::GREETING => introduction::answer(&mesh, &connection, &is_admitted, output, input).await,
        kind::READ_INDEX => read_index::serve(&mesh, output, input).await,
        kind::REQUEST => requests::serve(&mesh, output, input).await,
        kind::SHARDS => shards::answer(&mesh, output, input).await.unwrap_or_default(),
        other => {
            if let Some(kind) = RelayKind::from_byte(other) {
                mesh.relaying_peers.note(&connection);
                relay::serve(&mesh, kind, role, output, input).await;
            }
        }
    }
}
