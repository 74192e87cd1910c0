//! Raft's read index: the position in the replicated log up to which a server must have applied the changes, before it
//! can answer a read with everything that was acknowledged earlier.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use photondb_replica::{Role, Status};
use quinn::{RecvStream, SendStream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::leader::{Attempt, Leader};
use crate::mesh::{Mesh, kind};

/// The answer to a server that does not belong to the cluster. The id of the leader follows it.
const UNKNOWN_MEMBER: u64 = u64::MAX;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// A stream to a peer, which answers any number of requests for its read index.
pub(crate) struct ReadIndexStream {
    server: u64,
    output: SendStream,
    input: RecvStream,
}

impl Mesh {
    /// The last entry of the log whose changes this server has applied.
    pub fn applied_index(&self) -> io::Result<u64> {
        let replica = self.replica().ok_or(io::ErrorKind::NotConnected)?;
        replica.applied().map_err(io::Error::other)
    }

    /// The read index, if this server certainly leads. It includes all changes that any client knows.
    async fn read_index_as_leader(&self) -> io::Result<u64> {
        let role = *self.roles().borrow();
        let Role::Leader { term } = role else { return Err(io::ErrorKind::NotConnected.into()) };
        let position = self.applied_index()?;
        let replica = self.replica().ok_or(io::ErrorKind::NotConnected)?;
        if !replica.has_lease(term) {
            let (done, confirmed) = oneshot::channel();
            // Sending fails if the follower no longer waits.
            replica.when_confirmed(term, Box::new(move |result| drop(done.send(result))));
            confirmed.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
        }
        Ok(position)
    }

    /// The read index of the leader. Waits until there is a leader that knows this server.
    pub async fn read_index(&self) -> u64 {
        let attempt = |leader| -> Attempt<'_, u64> {
            Box::pin(async move {
                let Leader::Peer(number) = leader else { return self.read_index_as_leader().await };
                self.read_index_of(number).await
            })
        };
        self.with_leader(attempt).await.0
    }

    /// The read index of a peer, if it leads.
    async fn read_index_of(&self, server: u64) -> io::Result<u64> {
        let Status { own, members, .. } = self.replica().ok_or(io::ErrorKind::NotConnected)?.status();
        // If this is cancelled, the stream is not used again, because its answer may still arrive.
        let open = self.read_index_stream.lock().take().filter(|open| open.server == server);
        let mut stream = match open {
            Some(open) => open,
            None => {
                let (output, input) =
                    self.stream(server, kind::READ_INDEX).await.map_err(io::Error::other)?;
                ReadIndexStream { server, output, input }
            }
        };
        let position = async {
            stream.output.write_u64(own).await?;
            stream.input.read_u64().await
        };
        match self.answered(server, position).await? {
            UNKNOWN_MEMBER => {
                // A server of another cluster with the same certificates may have taken over the address.
                let id = self.answered(server, stream.input.read_u128()).await?;
                if members.by_number.get(&server).is_some_and(|(expected, _)| expected.id.as_u128() == id) {
                    self.was_removed();
                }
                Err(io::Error::other("the leader does not know this server"))
            }
            position => {
                *self.read_index_stream.lock() = Some(stream);
                Ok(position)
            }
        }
    }

    /// Asks all peers for their read index, and returns whether one of them answers as the leader. This is also how a
    /// removed server learns of its removal, because it receives no more messages.
    pub async fn ask_for_leader(self: &Arc<Self>) -> bool {
        let Some(status) = self.replica().map(|replica| replica.status()) else { return false };
        let others = status.members.by_number.into_keys().filter(|number| *number != status.own);
        let ask = |number| {
            let mesh = Arc::clone(self);
            async move { matches!(timeout(ANSWER_TIMEOUT, mesh.read_index_of(number)).await, Ok(Ok(_))) }
        };
        let mut asking: JoinSet<bool> = others.map(ask).collect();
        while let Some(answer) = asking.join_next().await {
            if answer.unwrap_or(false) {
                return true;
            }
        }
        false
    }
}

/// Answers a follower, if this server leads.
pub(crate) async fn serve(mesh: &Mesh, mut output: SendStream, mut input: RecvStream) {
    while let Ok(asking) = input.read_u64().await {
        // The follower looks for the new leader.
        let Ok(position) = mesh.read_index_as_leader().await else { return };
        let Some(Status { own, members, .. }) = mesh.replica().map(|replica| replica.status()) else {
            return;
        };
        if asking > members.last_number {
            // It was never removed. It is new, or belongs to the cluster that a repair has made.
            return;
        }
        if !members.by_number.contains_key(&asking) {
            let id = members.by_number.get(&own).map(|(own, _)| own.id).unwrap_or_default();
            // The follower asks again if this is lost.
            return drop(
                output.write_all(&[&UNKNOWN_MEMBER.to_be_bytes()[..], id.as_bytes()].concat()).await,
            );
        }
        if output.write_u64(position).await.is_err() {
            return;
        }
        // The follower waits until it has applied the log up to there.
        mesh.replica().iter().for_each(|replica| replica.announce());
    }
}
