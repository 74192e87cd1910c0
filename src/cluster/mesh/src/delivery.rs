//! Sends the messages of Raft and of partitions to another server.
//!
//! Messages about leadership have a connection of their own, so that large changes neither delay them nor cause an election.
//! Entries and calls share the other connection, and so its packets. Each has a stream, in which its messages keep their order.

use std::sync::Weak;

use bytes::Bytes;
use quinn::Connection;
use tokio::sync::mpsc;

use crate::endpoints::Dialer;
use crate::frames;
use crate::mesh::Mesh;

/// Maximum number of queued batches of Raft's messages for a server. Further ones are dropped, and Raft repeats them.
const RAFT_QUEUE_MAX: usize = 1024;
/// The same for the calls to partitions. Each query can send one to every group of a server.
const CALLS_QUEUE_MAX: usize = 32 * 1024;

/// What messages are about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Subject {
    /// Votes and heartbeats.
    Leadership,
    /// Entries of logs.
    Changes,
    /// Requests to partitions, and their answers.
    Partitions,
}

/// One of the two connections to a server.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Channel {
    Leadership,
    Data,
}

impl Subject {
    pub(crate) fn channel(self) -> Channel {
        match self {
            Self::Leadership => Channel::Leadership,
            Self::Changes | Self::Partitions => Channel::Data,
        }
    }
}

/// The messages that wait for one connection. Dropping it closes that.
pub(crate) struct Outbox {
    raft: mpsc::Sender<Vec<Bytes>>,
    calls: mpsc::Sender<Vec<Bytes>>,
}

impl Outbox {
    /// Also returns the task that sends the messages.
    pub(crate) fn open(dialer: Dialer, mesh: Weak<Mesh>, to: u64) -> (Self, impl Future<Output = ()>) {
        let (raft, raft_queue) = Queue::new(RAFT_QUEUE_MAX);
        let (calls, calls_queue) = Queue::new(CALLS_QUEUE_MAX);
        (Self { raft, calls }, deliver(dialer, mesh, to, raft_queue, calls_queue))
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.raft.is_closed()
    }

    /// Adds messages, unless too many wait. Their senders repeat them, or ask what has become of them.
    pub(crate) fn push(&self, subject: Subject, messages: Vec<Bytes>) {
        let queue = if subject == Subject::Partitions { &self.calls } else { &self.raft };
        drop(queue.try_send(messages));
    }
}

/// The messages for one stream.
struct Queue {
    waiting: mpsc::Receiver<Vec<Bytes>>,
    /// Those that come before the waiting ones.
    taken: Vec<Bytes>,
}

impl Queue {
    fn new(batches_max: usize) -> (mpsc::Sender<Vec<Bytes>>, Self) {
        let (sender, waiting) = mpsc::channel(batches_max);
        (sender, Self { waiting, taken: Vec::new() })
    }

    /// Waits until there is a message. Returns `None` if the outbox is dropped.
    async fn until_filled(&mut self) -> Option<()> {
        if self.taken.is_empty() {
            self.taken = self.waiting.recv().await?;
        }
        Some(())
    }

    fn take_all(&mut self) -> Vec<Bytes> {
        while let Ok(mut more) = self.waiting.try_recv() {
            self.taken.append(&mut more);
        }
        std::mem::take(&mut self.taken)
    }

    /// Sends messages until the connection is lost or the outbox is dropped.
    async fn send_on(&mut self, connection: &Connection) -> Option<()> {
        self.until_filled().await?;
        let mut stream = connection.open_uni().await.ok()?;
        loop {
            self.until_filled().await?;
            frames::write_all(&mut stream, self.take_all()).await.ok()?;
        }
    }
}

/// Sends the messages for another server until their outbox is dropped.
async fn deliver(dialer: Dialer, mesh: Weak<Mesh>, to: u64, mut raft: Queue, mut calls: Queue) {
    loop {
        let filled = tokio::select! {
            filled = raft.until_filled() => filled,
            filled = calls.until_filled() => filled,
        };
        let Some(address) = filled.and_then(|()| mesh.upgrade()?.address_of(to)) else { return };
        let Some(mut connection) = dialer.connect_soon(&address).await else {
            // The messages that were queued meanwhile are out of date.
            raft.take_all();
            calls.take_all();
            continue;
        };

        // The senders repeat what is lost with a replaced connection.
        loop {
            connection = tokio::select! {
                _ = raft.send_on(&connection) => break,
                _ = calls.send_on(&connection) => break,
                _ = connection.closed() => break,
                replacement = dialer.replacement(&address, &connection) => replacement,
            };
        }
    }
}
