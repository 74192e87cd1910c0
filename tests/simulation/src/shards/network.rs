//! The network between the servers. Calls are answered at once; reports wait for the end of the round.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_sharding::{CallSize, Network, Sharding};

/// What happens to a report.
pub(super) enum Fate {
    Delivered,
    Delayed,
    Lost,
}

/// What all servers share.
#[derive(Default)]
pub(super) struct Wires {
    pub(super) members: Mutex<BTreeMap<u128, Weak<Sharding>>>,
    pub(super) cut_off: Mutex<BTreeSet<u128>>,
    /// Senders, receivers and messages.
    sent: Mutex<Vec<(u128, u128, Vec<u8>)>>,
}

impl Wires {
    fn call(&self, from: u128, to: u128, message: Vec<u8>) -> Option<Vec<u8>> {
        let is_open = [from, to].iter().all(|server| !self.cut_off.lock().contains(server));
        let receiver = self.members.lock().get(&to).filter(|_| is_open)?.upgrade()?;
        receiver.answer(from, message.into())
    }

    /// Delivers reports. Delayed ones sometimes arrive after newer ones.
    pub(super) fn deliver(&self, fate: impl Fn() -> Fate) {
        let sent = std::mem::take(&mut *self.sent.lock());
        let is_reversed = matches!(fate(), Fate::Delayed);
        let sent: Vec<_> = if is_reversed { sent.into_iter().rev().collect() } else { sent };
        for (from, to, message) in sent {
            match fate() {
                Fate::Delivered => drop(self.call(from, to, message)),
                Fate::Delayed => self.sent.lock().push((from, to, message)),
                Fate::Lost => {}
            }
        }
    }
}

/// The network as one server sees it.
pub(super) struct Port {
    pub(super) own: u128,
    pub(super) wires: Arc<Wires>,
}

impl Network for Port {
    fn members(&self) -> Option<(u128, Vec<u128>)> {
        Some((
            self.own,
            self.wires.members.lock().keys().copied().filter(|other| *other != self.own).collect(),
        ))
    }

    fn has_closed(&self, _server: u128) -> bool {
        false
    }

    fn send(&self, to: u128, message: Vec<u8>) {
        self.wires.sent.lock().push((self.own, to, message));
    }

    fn call(&self, to: u128, message: Vec<u8>, _: CallSize, _: &dyn Fn() -> bool) -> Option<Bytes> {
        self.wires.call(self.own, to, message).map(Bytes::from)
    }
}
