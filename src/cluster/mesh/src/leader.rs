//! Tracks which server accepts writes, and retries requests until it answers.

use std::future::pending;
use std::io;
use std::pin::Pin;
use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBuilder};
use tokio::time::sleep;

use crate::mesh::Mesh;

/// The pauses before the leader is tried again. They grow, because a new leader may have many clients.
const RETRY_PAUSES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(10))
    .with_max_delay(RETRY_PAUSE_MAX)
    .without_max_times();
const RETRY_PAUSE_MAX: Duration = Duration::from_millis(200);

/// The server that accepts writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Leader {
    /// There is none, or it is not known.
    #[default]
    Unknown,
    /// This server.
    Local,
    /// The peer with this number.
    Peer(u64),
}

/// One attempt of a request to the leader.
pub type Attempt<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

impl Mesh {
    /// The server that accepts writes.
    pub fn leader(&self) -> Leader {
        *self.leader.borrow()
    }

    /// Sets the server that accepts writes.
    pub fn set_leader(&self, leader: Leader) {
        self.leader.send_if_modified(|old| std::mem::replace(old, leader) != leader);
    }

    /// Retries a request until a leader answers it, and also returns that leader. `attempt` is never called with
    /// [`Leader::Unknown`].
    pub async fn with_leader<'a, T>(&self, attempt: impl Fn(Leader) -> Attempt<'a, T>) -> (T, Leader) {
        let mut leaders = self.leader.subscribe();
        let mut pauses = RETRY_PAUSES.build();
        loop {
            let leader = *leaders.borrow_and_update();
            let answer =
                async { if leader == Leader::Unknown { pending().await } else { attempt(leader).await } };
            tokio::select! {
                answer = answer => match answer {
                    Ok(answer) => return (answer, leader),
                    Err(error) => tracing::debug!(%error, "the leader does not answer yet"),
                },
                _ = leaders.changed() => continue,
            }
            sleep(pauses.next().unwrap_or(RETRY_PAUSE_MAX)).await;
        }
    }

    /// Waits until another server than `leader` accepts writes.
    pub fn until_replaced(&self, leader: Leader) -> impl Future<Output = ()> + Send + use<> {
        let mut leaders = self.leader.subscribe();
        async move {
            if leaders.wait_for(|now| *now != leader && *now != Leader::Unknown).await.is_err() {
                pending().await
            }
        }
    }
}
