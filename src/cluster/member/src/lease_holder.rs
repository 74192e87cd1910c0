//! A follower's side of catalog leases: it keeps one while the leader is far away, or tables are partitioned.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_mesh::{Leader, Mesh};
use photondb_replica::{CATALOG_LEASE, CatalogLease};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::peer_request::PeerRequest;
use crate::read_barrier::until_applied;
use crate::read_replica::ReadReplica;
use crate::standing::Standing;

/// With a shorter round trip, asking for a read index costs less than the recalls would.
const ROUND_TRIP_MIN: Duration = Duration::from_millis(10);
/// Interval at which a lease is renewed.
const RENEWAL_PERIOD: Duration = Duration::from_millis(750);
/// Pause before the next request while the leader changes something.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The catalog lease of this server.
pub(crate) struct LeaseHolder {
    /// The origin of the times in `lease`.
    begun: Instant,
    lease: Mutex<CatalogLease>,
    recalled: Notify,
}

impl LeaseHolder {
    pub(crate) fn new() -> Self {
        Self { begun: Instant::now(), lease: Mutex::default(), recalled: Notify::new() }
    }

    /// Whether the read replica certainly has the current catalog and credentials.
    pub(crate) fn is_valid(&self) -> bool {
        self.lease.lock().is_valid(self.begun.elapsed())
    }

    /// Gives the lease up.
    pub(crate) fn recall(&self) {
        self.lease.lock().recall();
        self.recalled.notify_one();
    }

    /// Requests and renews leases for the member with the number `own`. Never returns.
    pub(crate) async fn run(
        &self,
        own: u64,
        mesh: &Mesh,
        replica: &Arc<ReadReplica>,
        standing: &Standing,
        groups: &photondb_groups::Groups,
    ) {
        let message = PeerRequest::Lease { member: own }.encode();
        let renew = async |leader| {
            let request = self.lease.lock().request(self.begun.elapsed());
            let answer = mesh.request(leader, &message).await.ok()?;
            let Some(index) = answer.first_chunk() else { return Some(false) };
            until_applied(mesh, replica, u64::from_be_bytes(*index), standing).await;
            replica.note_use();
            replica.refresh().await;
            self.lease.lock().granted(request);
            Some(true)
        };
        loop {
            if let Leader::Peer(leader) = mesh.leader()
                && (groups.exist() || mesh.round_trip(leader).is_some_and(|time| time >= ROUND_TRIP_MIN))
                && timeout(CATALOG_LEASE, renew(leader)).await == Ok(Some(false))
            {
                sleep(RETRY_PAUSE).await;
            } else {
                drop(timeout(RENEWAL_PERIOD, self.recalled.notified()).await);
            }
        }
    }
}
