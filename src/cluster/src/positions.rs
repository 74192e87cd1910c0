//! Catching up with the leader, so that a server can run the queries of its own clients.
//!
//! Before a query begins, the server asks the leader for its position in the replicated log, and waits until it has
//! applied the log up to there. All queries that wait share one question. It must be sent after they have arrived:
//! otherwise, they could miss writes that were acknowledged in between.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use photondb_replica::{Role, Status};
use quinn::{RecvStream, SendStream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Mutex, oneshot, watch};
use tokio::task::{JoinSet, spawn_blocking, yield_now};
use tokio::time::timeout;

use crate::feeds::FeedServer;
use crate::mesh::{Mesh, kind};
use crate::relay::{Answer, Target};

/// The answer to a server that does not belong to the cluster. The id of the leader follows it.
const UNKNOWN_MEMBER: u64 = u64::MAX;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Interval at which a server checks whether it has the changes of the leader, if nothing notifies it.
const POLL: Duration = Duration::from_millis(1);

/// The queries that wait until this server has caught up. They are numbered in the order of their arrival.
#[derive(Default)]
pub(crate) struct Waiting {
    /// The last one that has arrived.
    arrived: AtomicU64,
    /// The last one that can begin.
    ready: watch::Sender<u64>,
    /// Held while the server catches up.
    catching_up: Mutex<()>,
    /// The stream of the last answer.
    open: parking_lot::Mutex<Option<PositionStream>>,
}

/// A stream to another server, which answers any number of questions for its position.
struct PositionStream {
    server: u64,
    output: SendStream,
    input: RecvStream,
}

impl Mesh {
    /// The last entry of the log whose changes this server has applied.
    fn position(&self) -> io::Result<u64> {
        let replica = self.replica().ok_or(io::ErrorKind::NotConnected)?;
        replica.applied().map_err(io::Error::other)
    }

    /// The same, if this server certainly leads. Then all changes that any client knows are included.
    async fn position_as_leader(&self) -> io::Result<u64> {
        let role = *self.roles().borrow();
        let Role::Leader { term } = role else { return Err(io::ErrorKind::NotConnected.into()) };
        let position = self.position()?;
        let replica = self.replica().ok_or(io::ErrorKind::NotConnected)?;
        if !replica.has_lease(term) {
            let (done, confirmed) = oneshot::channel();
            // Sending fails if the other server no longer waits.
            replica.when_confirmed(term, Box::new(move |result| drop(done.send(result))));
            confirmed.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
        }
        Ok(position)
    }

    /// The last entry of the log that the leader has applied. Waits until there is a leader that knows this server.
    async fn leader_position(&self) -> u64 {
        let ask = |target| -> Answer<'_, u64> {
            Box::pin(async move {
                let Target::Member(number) = target else { return self.position_as_leader().await };
                self.position_of(number).await
            })
        };
        self.ask_leader(ask).await.0
    }

    /// The last entry that another server has applied, if it leads.
    async fn position_of(&self, server: u64) -> io::Result<u64> {
        let Status { own, members, .. } = self.replica().ok_or(io::ErrorKind::NotConnected)?.status();
        // If this is cancelled, the stream is not used again, because its answer may still arrive.
        let open = self.waiting.open.lock().take().filter(|open| open.server == server);
        let mut stream = match open {
            Some(open) => open,
            None => {
                let (output, input) = self.stream(server, kind::POSITION).await.map_err(io::Error::other)?;
                PositionStream { server, output, input }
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
                *self.waiting.open.lock() = Some(stream);
                Ok(position)
            }
        }
    }

    /// Asks all others whether this server still belongs to the cluster, because a removed one does not learn who leads.
    /// Only the leader answers.
    pub(crate) async fn check_membership(self: &Arc<Self>) {
        let Some(status) = self.replica().map(|replica| replica.status()) else { return };
        let others = status.members.by_number.into_keys().filter(|number| *number != status.own);
        let ask = |number| {
            let mesh = Arc::clone(self);
            async move { drop(timeout(ANSWER_TIMEOUT, mesh.position_of(number)).await) }
        };
        others.map(ask).collect::<JoinSet<()>>().join_all().await;
    }

    /// Waits until this server has all changes that the leader has now, and uses its tables and users.
    pub(crate) async fn catch_up_with_leader(&self) {
        let Waiting { arrived, ready, catching_up, .. } = &self.waiting;
        let own = arrived.fetch_add(1, Ordering::SeqCst) + 1;
        let mut begun = ready.subscribe();
        let _alone = tokio::select! {
            _ = begun.wait_for(|ready| *ready >= own) => return,
            alone = catching_up.lock() => alone,
        };
        if *begun.borrow() >= own {
            return;
        }
        // Queries that have been received and not read yet can share the question, which costs more than a short read.
        yield_now().await;
        // Those that arrive from now on may have to see later changes.
        let arrived = arrived.load(Ordering::SeqCst);
        let position = self.leader_position().await;
        self.wait_for_position(position).await;
        self.refresh().await;
        ready.send_replace(arrived);
    }

    /// Waits until this server has applied the log up to a position.
    async fn wait_for_position(&self, wanted: u64) {
        let applied = self.feeds.read().as_ref().map(|feeds| Arc::clone(&feeds.applied)).unwrap_or_default();
        loop {
            let mut more = pin!(applied.notified());
            // A notification between the check and the wait must not be missed.
            more.as_mut().enable();
            if !self.position().is_ok_and(|position| position < wanted) {
                return;
            }
            drop(timeout(POLL, more).await);
        }
    }

    /// Makes the database of this server use the tables and users of its last changes.
    pub async fn refresh(&self) {
        let feeds = self.feeds.read().clone();
        if let Some(FeedServer { refresh, .. }) = feeds.filter(|feeds| !(feeds.is_refreshed)()) {
            // Its panics are logged, and the query then finds no table.
            drop(spawn_blocking(move || refresh()).await);
        }
    }
}

/// Answers another server, if this one leads.
pub(crate) async fn send_position(mesh: &Mesh, mut output: SendStream, mut input: RecvStream) {
    while let Ok(asking) = input.read_u64().await {
        // The other server looks for the new leader.
        let Ok(position) = mesh.position_as_leader().await else { return };
        let Some(Status { own, members, .. }) = mesh.replica().map(|replica| replica.status()) else {
            return;
        };
        if asking > members.last_number {
            // It was never removed. It is new, or belongs to the cluster that a repair has made.
            return;
        }
        if !members.by_number.contains_key(&asking) {
            let id = members.by_number.get(&own).map(|(own, _)| own.id).unwrap_or_default();
            // The other server asks again if this is lost.
            return drop(
                output.write_all(&[&UNKNOWN_MEMBER.to_be_bytes()[..], id.as_bytes()].concat()).await,
            );
        }
        if output.write_u64(position).await.is_err() {
            return;
        }
        // The other server waits until it has applied the log up to there.
        mesh.replica().iter().for_each(|replica| replica.announce());
    }
}
