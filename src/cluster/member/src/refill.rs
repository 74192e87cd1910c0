//! Gives a member that has started the rows of streams in memory, before its first read.
//!
//! One request is enough for a member's lifetime. It has all later changes of that term, and each new leader drops the rows.

use std::sync::Arc;
use std::time::Duration;

use photondb_mesh::{Leader, Mesh};
use photondb_storage::memory_trees;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::backend::MemberBackend;
use crate::peer_request::{NOT_STORED, PeerRequest, STORED};
use crate::read_replica::ReadReplica;

/// Enough to replicate the largest streams over a slow link.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(300);
/// The pause after a request that has failed.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// How far a member is with its request.
#[derive(Default)]
pub(crate) enum Refill {
    #[default]
    NotAsked,
    /// The request outlives a query that gives up, so that the next one does not make the leader begin again.
    Asked(JoinSet<()>),
    /// Every read index from now on includes the rows.
    Committed,
}

impl Refill {
    pub(crate) async fn until_committed(&mut self, mesh: &Arc<Mesh>) {
        loop {
            match self {
                Self::NotAsked => {
                    let mut task = JoinSet::new();
                    task.spawn(ask_leader(Arc::clone(mesh)));
                    *self = Self::Asked(task);
                }
                Self::Asked(task) => {
                    task.join_next().await;
                    *self = Self::Committed;
                }
                Self::Committed => return,
            }
        }
    }
}

async fn ask_leader(mesh: Arc<Mesh>) {
    let request = PeerRequest::ResendMemoryTrees.encode();
    loop {
        // This proves that the server which is asked has led since this one started.
        mesh.read_index().await;
        let is_done = match mesh.leader() {
            Leader::Local => true,
            leader @ Leader::Peer(peer) => tokio::select! {
                answer = mesh.request_within(ANSWER_TIMEOUT, peer, &request) => {
                    answer.is_ok_and(|answer| answer == STORED)
                }
                () = mesh.until_replaced(leader) => false,
            },
            _ => false,
        };
        if is_done {
            return;
        }
        sleep(RETRY_PAUSE).await;
    }
}

/// Answers [`PeerRequest::ResendMemoryTrees`]. Blocks.
pub(crate) fn answer(backend: &MemberBackend, replica: &ReadReplica) -> &'static [u8] {
    if memory_trees::sizes(replica.database.engine.snapshot().as_ref()).is_empty() {
        return STORED;
    }
    let Some(leading) = backend.leading() else { return NOT_STORED };
    match leading.database.catalog.tables().resend_memory_trees() {
        Ok(()) => STORED,
        Err(error) => {
            tracing::debug!(%error, "the rows of streams in memory were not sent");
            NOT_STORED
        }
    }
}
