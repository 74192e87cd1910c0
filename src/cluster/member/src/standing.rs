//! How a member stands to the leader: whether it has caught up, is behind, or is cut off.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_mesh::{Leader, Mesh};
use photondb_replica::Role;
use photondb_router::{GroupState, Leadership, ReplicaState};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// A server counts as behind if it takes longer to apply the changes that the leader has.
pub(crate) const LAG_MAX: Duration = Duration::from_secs(1);
/// Interval at which a server checks its progress while it catches up.
const POLL: Duration = Duration::from_millis(20);
/// Interval at which a server without a leader asks its peers for one.
const RETRY_PERIOD: Duration = Duration::from_secs(1);

/// How a member stands to the leader.
#[derive(Default)]
pub(crate) struct Standing {
    is_behind: watch::Sender<bool>,
    /// Whether a leader answers this server, but does not reach it.
    is_cut_off: AtomicBool,
    /// Whether it has caught up since its start.
    is_ready: AtomicBool,
    /// Why it cannot serve, apart from not having caught up since its start.
    obstacle: Mutex<Option<&'static str>>,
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

    pub(crate) fn note_ready(&self) {
        *self.obstacle.lock() = None;
        self.is_ready.store(true, Ordering::Release);
    }

    pub(crate) fn note_obstacle(&self, obstacle: &'static str) {
        *self.obstacle.lock() = Some(obstacle);
    }

    pub(crate) fn obstacle(&self) -> Option<&'static str> {
        *self.obstacle.lock()
    }

    /// The group as this server sees it.
    pub(crate) fn group_state(&self, leader: Leader, is_majority_lost: bool) -> GroupState {
        GroupState {
            leader: leadership(leader),
            replica: if self.is_behind() { ReplicaState::Behind } else { ReplicaState::Following },
            is_majority_lost,
            is_cut_off: self.is_cut_off.load(Ordering::Relaxed),
            ..GroupState::default()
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
    pub(crate) mesh: Arc<Mesh>,
}

impl StandingMonitor {
    /// Never returns.
    pub(crate) async fn run(&self) {
        let following = async {
            loop {
                self.standing.until_behind().await;
                self.catch_up().await;
            }
        };
        tokio::join!(following, self.look_for_leader());
    }

    /// Waits until this server applies the changes of the leader without a long delay.
    pub(crate) async fn catch_up(&self) {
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
