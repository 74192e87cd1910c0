//! Handles what peers send to a member: requests, messages about shards, and relayed clients.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use photondb_driver::Origin;
use photondb_mesh::{Evacuation, Host, IncomingRelay, RelayKind, StopNotice};
use photondb_protocol::maintenance::ReplicaSet;
use photondb_server::protocol::{Identity, LoginError, Password, RelayedClient, Ticket};
use photondb_server::{BoxFuture, Context};
use photondb_wire::gateway::Notice;
use tokio::io::{AsyncWriteExt, copy_bidirectional};
use uuid::Uuid;

use crate::backend::MemberBackend;
use crate::peer_request::{NOT_STORED, PeerRequest, STORED};
use crate::refill;
use crate::replica_sets::replica_sets;
use crate::{peer_login, peer_scram};

/// The name of the listener that serves relayed HTTP clients.
const HTTP: &str = "http";

/// A member, as its peers see it.
pub(crate) struct PeerHost {
    pub(crate) backend: Arc<MemberBackend>,
    /// Set when the member serves clients.
    pub(crate) context: OnceLock<Arc<Context>>,
    pub(crate) stop_notice: StopNotice,
}

impl Host for PeerHost {
    fn handle_request(&self, request: &[u8]) -> Option<Vec<u8>> {
        let (peers, replica) = (&self.backend.peers, self.backend.read_replica.get()?);
        Some(match PeerRequest::decode(request)? {
            PeerRequest::Settings { from } => peers.greet(from),
            PeerRequest::Rows { table, format } => {
                replica.load_metadata();
                PeerRequest::encode_rows(replica.database.system_tables.own_rows(&table, format))
            }
            PeerRequest::LeaderRows { table, format } => {
                PeerRequest::encode_rows(peers.rows_as_leader(&table, format)?)
            }
            PeerRequest::Report { name, question } => {
                PeerRequest::encode_rows(replica.database.sources.process.report(&name, &question))
            }
            PeerRequest::StopQuery(id) => {
                replica.database.sources.stop_query(id);
                Vec::new()
            }
            PeerRequest::ForgetSlowQuery(id) => {
                replica.database.sources.forget_slow_query(id);
                Vec::new()
            }
            PeerRequest::Lease { member } => {
                peers.grant_lease(member)?.map(|index| index.to_be_bytes().to_vec()).unwrap_or_default()
            }
            PeerRequest::RecallLease => {
                peers.lease.recall();
                Vec::new()
            }
            PeerRequest::ResendMemoryTrees => refill::answer(&self.backend, replica).to_vec(),
            PeerRequest::StoreRecords(changes) => match self.backend.leading() {
                Some(leading) if leading.store_records(&changes) => STORED.to_vec(),
                Some(_) => NOT_STORED.to_vec(),
                None => Vec::new(),
            },
        })
    }

    fn handle_shard_message(&self, from: Uuid, message: Bytes) -> Option<Vec<u8>> {
        self.backend.peers.placement.sharding.answer(from.as_u128(), message)
    }

    fn handle_group_message(&self, from: u64, to: u64, message: Bytes) {
        self.backend.peers.partitions.receive(from, to, message);
    }

    fn can_take_replicas(&self, server: Uuid) -> bool {
        self.backend.peers.is_registered(server)
    }

    fn lacks_shards(&self) -> bool {
        let peers = &self.backend.peers;
        !self.backend.standing.is_behind()
            && (matches!(peers.placement.sharding.is_complete(), Ok(false))
                || !peers.partitions.readiness.check())
    }

    fn is_dependable(&self) -> bool {
        self.backend.standing.obstacle().is_none() && !self.stop_notice.is_given()
    }

    fn replica_sets(&self) -> Option<Vec<ReplicaSet>> {
        let catalog = Arc::clone(&self.backend.leading()?.database.catalog);
        self.backend.peers.update_members(&catalog);
        Some(replica_sets(&self.backend.peers, &catalog.state()))
    }

    fn is_repair_requested(&self) -> bool {
        self.backend.peers.minority.is_repair_requested()
    }

    fn is_backfilling(&self) -> bool {
        let sharding = &self.backend.peers.placement.sharding;
        !(self.backend.standing.has_caught_up()
            && sharding.is_complete().unwrap_or_default()
            && self.backend.peers.partitions.readiness.check())
    }

    fn incomplete_tables(&self) -> Result<Vec<String>, String> {
        self.backend.peers.minority.incomplete_tables()
    }

    fn evacuate(&self, server: Uuid) -> Evacuation {
        self.backend.peers.evacuate(server)
    }

    fn finish_upgrade(&self) -> Option<Result<bool, String>> {
        self.backend.peers.finish_upgrade()
    }

    fn serve_relay(&self, relay: IncomingRelay) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let client = relay.client;
            if let Err(error) = self.serve(relay).await {
                tracing::debug!(%client, %error, "a relayed connection ended");
            }
        })
    }
}

impl PeerHost {
    async fn serve(&self, relay: IncomingRelay) -> io::Result<()> {
        let Some(context) = self.context.get() else { return relay.decline().await };
        match relay.kind {
            RelayKind::Driver => self.serve_as_leader(relay, Origin::Driver).await,
            RelayKind::Queries => self.serve_as_leader(relay, Origin::OtherProtocol).await,
            RelayKind::Feeds => self.serve_feeds(context, relay).await,
            RelayKind::Login => serve_login(context, relay).await,
            RelayKind::Http | RelayKind::DecryptedHttp => serve_http(context, relay).await,
        }
    }

    async fn serve_as_leader(&self, relay: IncomingRelay, origin: Origin) -> io::Result<()> {
        let Some(leading) = self.backend.leading() else { return relay.decline().await };
        let mut pipe = leading.drivers.connect(relay.client, relay.credentials.clone(), origin);
        // The connection must not keep the database of the term open.
        drop(leading);
        copy_bidirectional(&mut pipe, &mut relay.accept().await?).await.map(drop)
    }

    /// Serves a proxy's client through the gateway of this server, whose read replica outlives elections.
    async fn serve_feeds(&self, context: &Context, relay: IncomingRelay) -> io::Result<()> {
        let (client, ticket) = (relay.client, relay.credentials.clone());
        let mut stream = relay.accept().await?;
        context.backend.catch_up_credentials().await;
        // The read replica trusts the tickets of its own gateway, so this one is checked here.
        let claimed = Ticket::decode(&ticket).ok_or(io::ErrorKind::InvalidData)?.identity;
        let checked = context.logins.resume(&claimed).await;
        let notice = match &checked {
            Ok(_) => Notice::LoggedIn(ticket.clone()),
            Err(error) => Notice::Refused(error.to_string().into()),
        };
        let mut frame = Vec::new();
        notice.write(&mut frame);
        stream.write_all(&frame).await?;
        if checked.is_ok() {
            self.backend.serve_frames(stream, client, ticket, Origin::Driver).await;
        }
        Ok(())
    }
}

async fn serve_login(context: &Context, relay: IncomingRelay) -> io::Result<()> {
    let (client, request) = (relay.client, relay.credentials.clone());
    if let Some(user) = peer_scram::requested_user(&request) {
        return peer_scram::serve(context, user, client, Box::new(relay.accept().await?)).await;
    }
    let password = peer_login::decode_request(&request).ok_or(io::ErrorKind::InvalidData)?;
    let mut stream = relay.accept().await?;
    stream.write_all(&peer_login::encode_answer(&log_in(context, password, client).await)).await
}

async fn log_in(
    context: &Context,
    password: Option<Password<'_>>,
    client: SocketAddr,
) -> Result<Identity, LoginError> {
    // A proxy has no settings for access.
    let allowed = context.access.check_network(|options| &options.http_networks, client.ip());
    allowed.map_err(|error| LoginError::Refused(error.to_string()))?;
    match password {
        Some(password) => context.logins.log_in(password, client).await,
        None => context.logins.without_password(client).await,
    }
}

async fn serve_http(context: &Context, relay: IncomingRelay) -> io::Result<()> {
    let Some(queue) = context.relay_queue(HTTP).filter(|queue| !queue.clients.is_closed()) else {
        return relay.decline().await;
    };
    let (client, is_decrypted) = (relay.client, relay.kind == RelayKind::DecryptedHttp);
    if is_decrypted && relay.is_from_proxy && queue.verifies_clients {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    let stream = Box::new(relay.accept().await?);
    let queued = queue.clients.send(RelayedClient { stream, client, is_decrypted }).await;
    queued.map_err(|_| io::ErrorKind::ConnectionAborted.into())
}
