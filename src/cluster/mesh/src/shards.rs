//! Messages between the servers about the documents of shards. Their meaning is not known here.

use bytes::Bytes;
use quinn::{RecvStream, SendStream};
use tokio::task::spawn_blocking;
use uuid::Uuid;

use crate::frames;
use crate::mesh::{Mesh, kind};

/// The beginning of a stream: the number and the id of its receiver. A repair changes the number, and another server may
/// have taken over the address.
pub(crate) fn address(number: u64, id: Uuid) -> Vec<u8> {
    [&number.to_be_bytes()[..], id.as_bytes()].concat()
}

impl Mesh {
    /// The id of this server, and those of the other members.
    pub fn member_ids(&self) -> Option<(Uuid, Vec<Uuid>)> {
        let mut status = self.replica()?.status();
        let (own, _) = status.members.by_number.remove(&status.own)?;
        Some((own.id, status.members.by_number.into_values().map(|(other, _)| other.id).collect()))
    }

    /// Whether the last connection to another member has ended.
    pub fn has_closed(&self, id: Uuid) -> bool {
        let members = self.replica().map(|replica| replica.status().members.by_number).unwrap_or_default();
        members.iter().any(|(number, (member, _))| member.id == id && self.is_open(*number) == Some(false))
    }

    /// Sends messages about shards to a peer, and waits for its answers as long as they take.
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
    let host = mesh.host()?;
    let answer = move |message| Bytes::from(host.handle_shard_message(from, message).unwrap_or_default());
    // Its panics are logged, and the other server gets no answer.
    let answers = spawn_blocking(move || messages.into_iter().map(answer).collect()).await.ok()?;
    frames::write_all(&mut output, answers).await.ok()
}
