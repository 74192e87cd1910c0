//! Messages between the servers about the documents of shards. Their meaning is not known here.

use std::sync::Arc;

use bytes::Bytes;
use quinn::{RecvStream, SendStream};
use tokio::task::spawn_blocking;
use uuid::Uuid;

use crate::frames;
use crate::mesh::{Mesh, kind};

/// What keeps the documents of shards on their servers. All methods may block.
pub trait ShardHost: Send + Sync {
    /// Answers the message of another member.
    fn answer(&self, from: Uuid, message: Bytes) -> Option<Vec<u8>>;

    /// Whether replicas can be placed on a member. Only the leader is asked.
    fn can_take_replicas(&self, server: Uuid) -> bool;

    /// Whether this server lacks documents of its shards.
    fn is_backfilling(&self) -> bool;

    /// Moves the replicas of a member to the others. It is called on the leader, again and again until that is done.
    fn evacuate(&self, server: Uuid) -> Evacuation;
}

/// The progress of [`ShardHost::evacuate`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Evacuation {
    /// The server can be removed.
    Done,
    /// The others are still copying its documents.
    Running,
    /// Documents would be lost. The text says which, and what to do.
    Refused(String),
}

/// The beginning of a stream: the number and the id of its receiver. A repair changes the number, and another server may
/// have taken over the address.
fn address(number: u64, id: Uuid) -> Vec<u8> {
    [&number.to_be_bytes()[..], id.as_bytes()].concat()
}

impl Mesh {
    /// Sets what keeps the documents of shards.
    pub fn set_shard_host(&self, host: Option<Arc<dyn ShardHost>>) {
        *self.shard_host.write() = host;
    }

    pub(crate) fn shard_host(&self) -> Option<Arc<dyn ShardHost>> {
        self.shard_host.read().clone()
    }

    /// The id of this server, and those of the other members.
    pub fn member_ids(&self) -> Option<(Uuid, Vec<Uuid>)> {
        let mut status = self.replica()?.status();
        let (own, _) = status.members.by_number.remove(&status.own)?;
        Some((own.id, status.members.by_number.into_values().map(|(other, _)| other.id).collect()))
    }

    /// Whether the last connection to another member has ended.
    pub fn has_closed(&self, id: Uuid) -> bool {
        let members = self.replica().map(|replica| replica.status().members.by_number).unwrap_or_default();
        members
            .values()
            .any(|(member, _)| member.id == id && self.dialer.is_open(&member.address) == Some(false))
    }

    /// Sends messages to the [`ShardHost`] of another member, and waits for its answers as long as they take.
    pub async fn call_shard_host(&self, to: Uuid, messages: Vec<Bytes>) -> Vec<Option<Bytes>> {
        let count = messages.len();
        let mut input = self.send_to_shard_host(to, messages).await;
        let mut answers = Vec::with_capacity(count);
        while let Some(input) = input.as_mut().filter(|_| answers.len() < count)
            && let Some(answer) = frames::read(input).await
        {
            answers.push(Some(answer).filter(|answer| !answer.is_empty()));
        }
        answers.resize(count, None);
        answers
    }

    async fn send_to_shard_host(&self, to: Uuid, messages: Vec<Bytes>) -> Option<RecvStream> {
        let status = self.replica()?.status();
        let (own, _) = status.members.by_number.get(&status.own)?;
        let (number, _) = status.members.by_number.iter().find(|(_, (member, _))| member.id == to)?;
        let head = Bytes::from([&address(*number, to)[..], own.id.as_bytes()].concat());
        let (mut output, input) = self.stream(*number, kind::SHARDS).await.ok()?;
        frames::write_all(&mut output, [head].into_iter().chain(messages).collect()).await.ok()?;
        output.finish().ok().map(|()| input)
    }
}

/// Answers the messages of another server, each with a frame. That is empty if there is no answer.
pub(crate) async fn answer(mesh: &Mesh, mut output: SendStream, mut input: RecvStream) -> Option<()> {
    let (head, mut messages) = (frames::read(&mut input).await?, Vec::new());
    while let Some(message) = frames::read(&mut input).await {
        messages.push(message);
    }
    let status = mesh.replica()?.status();
    let (own, _) = status.members.by_number.get(&status.own)?;
    let from = Uuid::from_slice(head.strip_prefix(address(status.own, own.id).as_slice())?).ok()?;
    let host = mesh.shard_host()?;
    let answer = move |message| Bytes::from(host.answer(from, message).unwrap_or_default());
    // Its panics are logged, and the other server gets no answer.
    let answers = spawn_blocking(move || messages.into_iter().map(answer).collect()).await.ok()?;
    frames::write_all(&mut output, answers).await.ok()
}
