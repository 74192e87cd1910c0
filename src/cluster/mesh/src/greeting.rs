//! The message with which two members begin each connection.

use std::io;

use capnp::message::{Builder, ReaderOptions};
use capnp::serialize::{read_message, write_message_to_words};
use photondb_catalog::LEVEL;
use photondb_proto::cluster_capnp::{announcement, greeting};
use quinn::{Connection, RecvStream, SendStream};
use uuid::Uuid;

use crate::addresses::Announcement;
use crate::frames;
use crate::mesh::kind;

/// See `proto/cluster.capnp` for the fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Greeting {
    pub(crate) cluster: Option<Uuid>,
    /// `None` in a probe, which only asks who is there.
    pub(crate) sender: Option<Announcement>,
    pub(crate) receiver: Option<Uuid>,
    pub(crate) others: Vec<Announcement>,
    pub(crate) is_removed: bool,
    pub(crate) runs_at: Option<String>,
    pub(crate) level: u64,
}

impl Default for Greeting {
    fn default() -> Self {
        Self {
            cluster: None,
            sender: None,
            receiver: None,
            others: Vec::new(),
            is_removed: false,
            runs_at: None,
            level: LEVEL,
        }
    }
}

impl Greeting {
    /// Sends the greeting, and waits for the answer. The oldest releases give none.
    pub(crate) async fn exchange(&self, connection: &Connection) -> io::Result<Option<Self>> {
        let (mut output, mut input) = connection.open_bi().await?;
        // If the peer has closed the stream, reading reveals why.
        drop(output.write_all(&[kind::GREETING]).await);
        self.write(&mut output).await;
        let answer = Self::read(&mut input).await;
        match connection.close_reason() {
            Some(reason) if answer.is_none() => Err(reason.into()),
            _ => Ok(answer),
        }
    }

    pub(crate) async fn write(&self, output: &mut SendStream) {
        // The peer notices that the greeting is missing.
        drop(frames::write(output, &self.encode()).await);
    }

    pub(crate) async fn read(input: &mut RecvStream) -> Option<Self> {
        Self::decode(&frames::read(input).await?).ok()
    }

    fn encode(&self) -> Vec<u8> {
        let mut message = Builder::new_default();
        let mut out = message.init_root::<greeting::Builder<'_>>();
        out.set_cluster(optional_id(self.cluster));
        out.set_receiver(optional_id(self.receiver));
        out.set_is_removed(self.is_removed);
        out.set_level(self.level);
        out.set_runs_at(self.runs_at.as_deref().unwrap_or_default());
        if let Some(sender) = &self.sender {
            write_announcement(sender, out.reborrow().init_sender());
        }
        let mut others = out.init_others(self.others.len() as u32);
        for (position, other) in (0..).zip(&self.others) {
            write_announcement(other, others.reborrow().get(position));
        }
        write_message_to_words(&message)
    }

    fn decode(bytes: &[u8]) -> capnp::Result<Self> {
        let message = read_message(bytes, ReaderOptions::new())?;
        let root = message.get_root::<greeting::Reader<'_>>()?;
        Ok(Self {
            cluster: root.get_cluster()?.to_str()?.parse().ok(),
            sender: root.has_sender().then(|| read_announcement(root.get_sender()?)).transpose()?,
            receiver: root.get_receiver()?.to_str()?.parse().ok(),
            others: root.get_others()?.iter().map(read_announcement).collect::<capnp::Result<_>>()?,
            is_removed: root.get_is_removed(),
            level: root.get_level(),
            runs_at: Some(root.get_runs_at()?.to_string()?).filter(|address| !address.is_empty()),
        })
    }
}

/// The form of an id in messages, which is empty if there is none.
pub(crate) fn optional_id(id: Option<Uuid>) -> String {
    id.map(|id| id.to_string()).unwrap_or_default()
}

fn write_announcement(announcement: &Announcement, mut out: announcement::Builder<'_>) {
    out.set_number(announcement.number);
    out.set_id(announcement.id.to_string());
    out.set_address(&announcement.address);
    out.set_started_ms(announcement.started_ms);
}

fn read_announcement(stored: announcement::Reader<'_>) -> capnp::Result<Announcement> {
    let address = stored.get_address()?.to_string()?;
    match stored.get_id()?.to_str()?.parse() {
        // The list of members separates its fields by control characters.
        Ok(id) if !address.contains(char::is_control) => {
            Ok(Announcement { number: stored.get_number(), id, address, started_ms: stored.get_started_ms() })
        }
        _ => Err(capnp::Error::failed("An id or an address is malformed.".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greetings_are_read_as_written() {
        let announcement = |address: &str| Announcement {
            number: 2,
            id: Uuid::max(),
            address: address.to_owned(),
            started_ms: 9,
        };
        let full = Greeting {
            cluster: Some(Uuid::from_u128(1)),
            sender: Some(announcement("a:1")),
            receiver: Some(Uuid::from_u128(3)),
            others: vec![announcement("b:2"), announcement("c:3")],
            is_removed: true,
            level: 0,
            runs_at: Some("d:4".to_owned()),
        };
        for greeting in [Greeting::default(), full.clone()] {
            assert_eq!(Greeting::decode(&greeting.encode()).expect("a greeting"), greeting);
        }
        let malformed = Greeting { sender: Some(announcement("a\n:1")), ..Greeting::default() };
        assert!(Greeting::decode(&malformed.encode()).is_err());
        assert!(Greeting::decode(&full.encode()[..40]).is_err());
    }
}
