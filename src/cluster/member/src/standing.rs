//! How a member stands to the leader: whether it has caught up, is behind, or is cut off.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use photondb_groups::GroupReadiness;
use photondb_mesh::{Leader, Mesh, Readiness};
use photondb_replica::{Replica, Role};
use photondb_router::{GroupState, Leadership, ReplicaState};
use photondb_sharding::Sharding;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

/// A server counts as behind if it takes longer to apply the changes that the leader has.
pub(crate) const LAG_MAX: Duration = Duration::from_secs(1);
/// Interval at which a server checks its progress while it catches up.
const POLL: Duration = Duration::from_millis(20);
/// Interval at which a server without a leader asks its peers for one, or repeats what has failed.
const RETRY_PERIOD: Duration = Duration::from_secs(1);
/// The peers have reported their shards within this time.
const REPORT_TIME: Duration = Duration::from_secs(3);

/// How a member stands to the leader.
#[derive(Default)]
pub(crate) struct Standing {
    is_behind: watch::Sender<bool>,
    /// Whether a leader answers this server, but does not reach it.
    is_cut_off: AtomicBool,
    /// Whether it has caught up since its start.
    is_ready: AtomicBool,
}

impl Standing {
    /// Sends reads to the leader until this server has caught up.
    pub(crate) fn fall_behind(&self) {
        self.is_behind.send_if_modified(|is_behind| !std::mem::replace(is_behind, true));
    }

    pub(crate) fn is_behind(&self) -> bool {
        *self.is_behind.borrow()
    }

    pub(crate) async fn until_behind(&self) {
        // The sender lives as long as `self`.
        drop(self.is_behind.subscribe().wait_for(|is_behind| *is_behind).await);
    }

    /// Whether this server has caught up since its start, in the root and in all its groups.
    pub(crate) fn has_been_ready(&self) -> bool {
        self.is_ready.load(Ordering::Acquire)
    }

    /// Whether this server has caught up since its start, and has not fallen behind again.
    pub(crate) fn has_caught_up(&self) -> bool {
        self.has_been_ready() && !self.is_behind()
    }

    /// The group as this server sees it.
    pub(crate) fn group_state(&self, leader: Leader, is_majority_lost: bool) -> GroupState {
        GroupState {
            leader: leadership(leader),
            replica: if self.is_behind() { ReplicaState::Behind } else { ReplicaState::Following },
            is_majority_lost,
            is_cut_off: self.is_cut_off.load(Ordering::Relaxed),
            has_catalog_lease: false,
        }
    }
}

/// Where a leader is, for the router.
pub(crate) fn leadership(leader: Leader) -> Leadership {
    match leader {
        Leader::Local => Leadership::Here,
        Leader::Peer(_) => Leadership::Elsewhere,
        Leader::Unknown => Leadership::Unknown,
    }
}

/// Keeps the standing of a member that serves clients up to date.
pub(crate) struct StandingMonitor {
    pub(crate) standing: Arc<Standing>,
    pub(crate) directory: PathBuf,
    pub(crate) mesh: Arc<Mesh>,
    pub(crate) replica: Arc<Replica>,
    pub(crate) sharding: Arc<Sharding>,
    pub(crate) groups: Arc<GroupReadiness>,
}

impl StandingMonitor {
    /// Never returns. The server is no longer ready when this is dropped.
    pub(crate) async fn run(self) {
        let following = async {
            loop {
                self.standing.until_behind().await;
                self.catch_up().await;
            }
        };
        tokio::join!(self.become_ready(), following, self.look_for_leader());
    }

    async fn become_ready(&self) -> Readiness {
        let started = Instant::now();
        self.catch_up().await;
        while !(self.has_joined() && self.has_shards(started) && self.has_groups().await) {
            sleep(POLL).await;
        }
        let readiness = announce(&self.directory).await;
        self.standing.is_ready.store(true, Ordering::Release);
        readiness
    }

    /// Waits until this server applies the changes of the leader without a long delay.
    async fn catch_up(&self) {
        loop {
            let index = self.mesh.read_index().await;
            let applied = async {
                while self.mesh.applied_index().is_ok_and(|applied| applied < index) {
                    sleep(POLL).await;
                }
            };
            if timeout(LAG_MAX, applied).await.is_ok() {
                self.standing.is_behind.send_replace(false);
                return;
            }
            self.standing.fall_behind();
        }
    }

    fn has_joined(&self) -> bool {
        let status = self.replica.status();
        !status.has_forgotten && status.members.has_joined(status.own)
    }

    /// Whether this server has the documents of its shards, as far as running peers have them.
    fn has_shards(&self, started: Instant) -> bool {
        let has_no_source = || self.sharding.backfills().is_ok_and(|backfills| backfills.is_empty());
        self.sharding.is_complete().unwrap_or_default()
            || (started.elapsed() > REPORT_TIME && has_no_source())
    }

    async fn has_groups(&self) -> bool {
        let groups = Arc::clone(&self.groups);
        spawn_blocking(move || groups.check()).await.unwrap_or_default()
    }

    /// While no leader reaches this server, asks the peers whether one of them leads.
    async fn look_for_leader(&self) {
        let mut roles = self.mesh.roles();
        while roles.wait_for(|role| *role == Role::Unknown).await.is_ok() {
            let asking = async {
                loop {
                    sleep(RETRY_PERIOD).await;
                    self.standing.is_cut_off.store(self.mesh.ask_for_leader().await, Ordering::Relaxed);
                }
            };
            tokio::select! {
                () = asking => {}
                _ = roles.wait_for(|role| *role != Role::Unknown) => {}
            }
            self.standing.is_cut_off.store(false, Ordering::Relaxed);
        }
    }
}

/// Reports readiness to probes, as soon as the disk allows that.
async fn announce(directory: &Path) -> Readiness {
    let mut has_failed = false;
    loop {
        match Readiness::announce(directory) {
            Ok(readiness) => return readiness,
            Err(_) if std::mem::replace(&mut has_failed, true) => {}
            Err(error) => tracing::warn!(%error, "this server cannot report that it is ready; trying again"),
        }
        sleep(RETRY_PERIOD).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_reason_and_advise_no_repair() {
        let standing = Standing::default();
        let assert_reason = |leader, reason: &str| {
            let message = standing.group_state(leader, false).outage().to_string();
            assert!(message.contains(reason) && !message.contains("repair"), "{message}");
        };
        assert_reason(Leader::Unknown, "has no leader");
        assert_reason(Leader::Peer(2), "is cut off from the leader");
        standing.fall_behind();
        assert_reason(Leader::Peer(2), "has not caught up");
        assert_reason(Leader::Unknown, "has no leader");
        standing.is_cut_off.store(true, Ordering::Relaxed);
        assert_reason(Leader::Unknown, "is cut off from the leader");
    }
}
