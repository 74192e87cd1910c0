//! Holds back queries until the read replica has all changes that were acknowledged before them.
//!
//! The server asks the leader for its read index, and waits until it has applied the log up to there. All waiting queries
//! share one request. It must be sent after they have arrived: otherwise, they could miss writes that were acknowledged
//! in between.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use photondb_mesh::Mesh;
use tokio::sync::{Mutex, watch};
use tokio::task::yield_now;
use tokio::time::timeout;

use crate::read_replica::ReadReplica;
use crate::refill::Refill;
use crate::standing::{LAG_MAX, Standing};

/// Interval at which a server checks whether it has the changes of the leader, if nothing notifies it.
const POLL: Duration = Duration::from_millis(1);

/// The queries that wait until this server has caught up. They are numbered in the order of their arrival.
#[derive(Default)]
pub(crate) struct ReadBarrier {
    /// The last one that has arrived.
    arrived: AtomicU64,
    /// The last one that can begin.
    ready: watch::Sender<u64>,
    /// Held while the server catches up.
    catching_up: Mutex<Refill>,
}

impl ReadBarrier {
    /// Waits until the replica has all changes that the leader has now, and uses its tables and users.
    pub(crate) async fn wait(&self, mesh: &Arc<Mesh>, replica: &Arc<ReadReplica>, standing: &Standing) {
        let own = self.arrived.fetch_add(1, Ordering::SeqCst) + 1;
        let mut begun = self.ready.subscribe();
        let mut refill = tokio::select! {
            _ = begun.wait_for(|ready| *ready >= own) => return,
            alone = self.catching_up.lock() => alone,
        };
        if *begun.borrow() >= own {
            return;
        }
        refill.until_committed(mesh).await;

        // Queries that have been received and not read yet can share the request, which costs more than a short read.
        yield_now().await;
        // Those that arrive from now on may have to see later changes.
        let arrived = self.arrived.load(Ordering::SeqCst);
        until_applied(mesh, replica, mesh.read_index().await, standing).await;
        replica.refresh().await;
        self.ready.send_replace(arrived);
    }
}

/// Waits until this server has applied the log up to an index, and has ended the logins that this revokes.
pub(crate) async fn until_applied(mesh: &Mesh, replica: &ReadReplica, index: u64, standing: &Standing) {
    let begun = Instant::now();
    loop {
        let mut more = pin!(replica.applied.notified());
        // A notification between the check and the wait must not be missed.
        more.as_mut().enable();
        if !mesh.applied_index().is_ok_and(|applied| applied < index) {
            // The index is stored with its batch, before the subscribers receive the changes.
            return replica.until_delivered().await;
        }
        if begun.elapsed() > LAG_MAX {
            standing.fall_behind();
        }
        drop(timeout(POLL, more).await);
    }
}
