//! Members introduce themselves on each new connection. So nothing is sent to another cluster with the same certificates,
//! and members can move to other addresses.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use photondb_replica::{Status, cluster_id};
use quinn::{Connection, RecvStream, SendStream, VarInt};
use tokio::time::timeout;
use uuid::Uuid;

use crate::addresses::Announcement;
use crate::exclusion::Exclusion;
use crate::greeting::Greeting;
use crate::membership::becomes;
use crate::mesh::{Mesh, kind};
use crate::versions::TooOld;

/// How long a server waits for the answer to its greeting, which can include a probe.
const GREETING_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a server that is starting lets a greeting wait.
const START_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a server looks for a member at its former address.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a member may take to show that it runs.
const PING_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a connection cannot be used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Mismatch {
    #[error("it belongs to another cluster")]
    OtherCluster,
    #[error("another server has this address now")]
    OtherServer,
    #[error("no answer")]
    Silent,
    #[error(transparent)]
    TooOld(TooOld),
}

impl Mesh {
    /// The id of the cluster, if it has one.
    pub fn cluster_id(&self) -> Option<Uuid> {
        cluster_id(self.replica()?.engine().snapshot().as_ref()).ok().flatten()
    }

    /// The address that a member has announced to this server, which may be this one.
    pub fn announced_address(&self, status: &Status, number: u64) -> Option<String> {
        if number == status.own {
            return Some(self.address.clone());
        }
        self.address_book.lock().heard(&status.members, number).map(|heard| heard.address.clone())
    }

    /// The latest known address of a member.
    pub fn latest_address(&self, status: &Status, number: u64) -> Option<String> {
        match number == status.own {
            true => Some(self.address.clone()),
            false => self.address_book.lock().latest(&status.members, number),
        }
    }

    /// Greets the server at the other end of a new connection, which is expected to be the member with an address.
    pub(crate) async fn introduce(
        &self,
        connection: &Connection,
        address: Option<&str>,
    ) -> Result<(), Mismatch> {
        let status = self.replica().ok_or(Mismatch::Silent)?.status();
        let is_there = |number| address.is_some() && self.address_of(number).as_deref() == address;
        let known = self.address_book.lock().known(&status.members);
        let expected: Vec<Uuid> =
            known.into_iter().filter(|(number, _)| is_there(*number)).map(|(_, id)| id).collect();
        let greeting = Greeting { receiver: expected.first().copied(), ..self.greeting(&status) };
        let Ok(Ok(answer)) = timeout(GREETING_TIMEOUT, greeting.exchange(connection)).await else {
            return Err(Mismatch::Silent);
        };
        let too_old = |reason| {
            self.refuse_peer(connection, reason);
            Mismatch::TooOld(reason)
        };
        let answer = answer.ok_or_else(|| too_old(self.refusal_without_greeting()))?;
        if !self.is_same_cluster(&status, &answer) {
            return Err(Mismatch::OtherCluster);
        }
        self.check_level(answer.level).map_err(too_old)?;

        if let Some(address) = &answer.runs_at {
            self.exclude(Exclusion::Duplicate(address.clone()));
            return Err(Mismatch::Silent);
        }
        // An unknown server without peers may be a former member that was repaired to look at its data.
        if answer.is_removed && (is_from_member(&status, &answer) || !answer.others.is_empty()) {
            self.exclude(Exclusion::Removed);
        }
        if !answer.is_removed && !answer.others.is_empty() {
            self.check_age(&status, &answer);
        }
        let is_expected =
            address.is_none() || answer.sender.as_ref().is_some_and(|sender| expected.contains(&sender.id));
        match self.learn(&status, answer).await {
            Ok(()) if is_expected => Ok(()),
            _ => Err(Mismatch::OtherServer),
        }
    }

    /// Whether a member answers now.
    pub(crate) async fn ping(self: Arc<Self>, number: u64) -> bool {
        let ping = async || {
            let address = self.address_of(number)?;
            let ((mut output, mut input), _) = self.dialer.stream(&address, kind::GREETING).await.ok()?;
            Greeting::default().write(&mut output).await;
            Greeting::read(&mut input).await.map(drop)
        };
        // The first attempt may use a connection to an earlier process.
        timeout(PING_TIMEOUT, async { ping().await.is_some() || ping().await.is_some() })
            .await
            .unwrap_or(false)
    }

    fn greeting(&self, status: &Status) -> Greeting {
        let announce = |id| Announcement {
            number: status.own,
            id,
            address: self.address.clone(),
            started_ms: self.started_ms,
        };
        let sender = status.members.by_number.get(&status.own).map(|(own, _)| announce(own.id));
        let cluster = self.cluster_id();
        let book = self.address_book.lock();
        let others =
            status.members.by_number.keys().filter_map(|number| book.heard(&status.members, *number));
        Greeting { cluster, sender, others: others.cloned().collect(), ..Greeting::default() }
    }

    fn is_same_cluster(&self, status: &Status, greeting: &Greeting) -> bool {
        let own = status.members.by_number.get(&status.own).map(|(own, _)| own.id);
        match (self.cluster_id(), greeting.cluster) {
            (Some(own), Some(other)) => own == other,
            _ => is_from_member(status, greeting) || (own.is_some() && greeting.receiver == own),
        }
    }

    /// Excludes this server if it is alone, and a server that has joined later counts it as a member. It cannot catch up,
    /// because it has elected itself.
    fn check_age(&self, status: &Status, greeting: &Greeting) {
        let is_newer =
            greeting.sender.as_ref().is_some_and(|sender| sender.number > status.members.last_number);
        // The sender may have joined since `status` was read.
        if is_newer && status.members.by_number.len() == 1 && self.is_alone() {
            self.exclude(Exclusion::Outdated);
        }
    }

    /// Notes the addresses in a greeting. The error is the address at which another process runs as its sender.
    async fn learn(&self, status: &Status, greeting: Greeting) -> Result<(), String> {
        let Some(sender) = greeting.sender else { return Ok(()) };
        if let Some(address) = self.find_original(status, &sender).await {
            return Err(address);
        }
        let addresses = || status.members.by_number.keys().map(|number| (*number, self.address_of(*number)));
        let before: Vec<_> = addresses().collect();
        {
            let mut book = self.address_book.lock();
            let others = greeting.others.into_iter().filter(|other| other.number != status.own);
            others.for_each(|other| book.note_hearsay(other));
            if sender.number != status.own {
                book.note(sender);
            }
        }
        for (number, address) in addresses().filter(|now| !before.contains(now)) {
            if let (Some((member, _)), Some(address)) = (status.members.by_number.get(&number), address) {
                tracing::info!(server = member.name, address, "a server has moved");
            }
            self.reconnect(number);
        }
        Ok(())
    }

    /// If a member announces a new address although it still runs at the old one, a copy of its directory was started. Two
    /// processes with one vote could elect two leaders.
    async fn find_original(&self, status: &Status, sender: &Announcement) -> Option<String> {
        status.members.by_number.get(&sender.number).filter(|(member, _)| member.id == sender.id)?;
        if sender.number == status.own {
            return (self.started_ms < sender.started_ms).then(|| self.address.clone());
        }
        let former = self.address_of(sender.number).filter(|former| *former != sender.address)?;
        let probe = async {
            let connection = self.dialer.anonymous().connect_quic(&former).await.ok()?;
            Greeting::default().exchange(&connection).await.ok()??.sender
        };
        let found = timeout(PROBE_TIMEOUT, probe).await.ok()??;
        ((found.number, found.id) == (sender.number, sender.id) && found.started_ms != sender.started_ms)
            .then_some(former)
    }
}

fn is_from_member(status: &Status, greeting: &Greeting) -> bool {
    let sender = greeting.sender.as_ref().map(|sender| sender.id);
    status.members.by_number.values().any(|(member, _)| Some(member.id) == sender)
}

/// Answers the greeting of a peer, and sets `is_admitted` if its version may send messages.
pub(crate) async fn answer(
    mesh: &Mesh,
    connection: &Connection,
    is_admitted: &AtomicBool,
    mut output: SendStream,
    mut input: RecvStream,
) {
    let Some(greeting) = Greeting::read(&mut input).await else { return };
    becomes(START_TIMEOUT, || mesh.replica().is_some()).await;
    let Some(status) = mesh.replica().map(|replica| replica.status()) else {
        // Without an answer, the peer would take this server for one of the oldest releases.
        return connection.close(VarInt::from_u32(0), b"The server is starting.");
    };

    let is_same_cluster = mesh.is_same_cluster(&status, &greeting);
    match mesh.check_level(greeting.level) {
        Ok(()) => is_admitted.store(true, Ordering::Release),
        Err(reason) if is_same_cluster => return mesh.refuse_peer(connection, reason),
        // A stranger learns from the answer that this is another cluster.
        Err(_) => {}
    }

    let mut answer = mesh.greeting(&status);
    if is_same_cluster {
        answer.is_removed =
            greeting.sender.as_ref().is_some_and(|sender| status.members.has_removed(sender.number));
        if greeting.receiver.is_some() && greeting.receiver == answer.sender.as_ref().map(|own| own.id) {
            mesh.check_age(&status, &greeting);
        }
        answer.runs_at = mesh.learn(&status, greeting).await.err();
    } else if greeting.receiver.is_some() {
        mesh.strangers.note_member(connection.remote_address().ip(), true);
    }
    answer.write(&mut output).await;
}
