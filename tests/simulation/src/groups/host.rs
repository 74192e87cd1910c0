//! The process of a server: its clocks, its messages, and what it knows about the other servers.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use photondb_base::GroupId;
use photondb_catalog::ServerId;
use photondb_protocol::inquiry::{Inquiry, LogEnd, STORE_PERIOD, Witness};
use photondb_protocol::{Ledger, ROOT_GROUP};
use photondb_replica::{TICK, Verdict};

use super::GroupMistake;
use super::replica::Replica;
use super::world::{GROUPS, SERVERS, World};

const INQUIRY_PERIOD: Duration = Duration::from_millis(100);
const GOSSIP_PERIOD: Duration = Duration::from_millis(400);
/// The views of a server end when it has been silent for so long.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// Speeds of clocks differ from the true one by this much at most, in thousandths.
const DRIFT_MAX: u64 = 80;

/// The report of a server that it leads a group.
#[derive(Clone, Copy)]
pub(super) struct Report {
    pub(super) server: u64,
    pub(super) at: Duration,
    term: u64,
}

pub(super) struct Host {
    pub(super) world: Rc<World>,
    pub(super) number: u64,
    pub(super) ledger: RefCell<Ledger>,
    /// The numbers of its open views.
    pub(super) views: RefCell<BTreeSet<u64>>,
    /// The ids of the requests that it is answering.
    pub(super) requests: RefCell<BTreeSet<u64>>,
    /// By group.
    pub(super) reports: RefCell<BTreeMap<GroupId, Report>>,
    /// How far its time of day is ahead. This can jump.
    pub(super) skew_us: Cell<u64>,
    pub(super) inquiry: RefCell<Inquiry>,
    witness: RefCell<Witness>,
    replicas: RefCell<BTreeMap<GroupId, Rc<Replica>>>,
    heard: RefCell<BTreeMap<u64, Duration>>,
    started: Duration,
    /// Milliseconds of its clock in a second.
    speed: u32,
    has_ended: Cell<bool>,
}

pub(super) fn server_id(number: u64) -> ServerId {
    ServerId(number.into())
}

pub(super) fn server_number(id: ServerId) -> u64 {
    id.0 as u64
}

impl Host {
    pub(super) fn start(world: &Rc<World>, number: u64) -> Rc<Self> {
        let has_files = |group: &GroupId| world.disks.borrow().contains_key(&(number, *group));
        let host = Rc::new(Self {
            world: Rc::clone(world),
            number,
            ledger: RefCell::default(),
            views: RefCell::default(),
            requests: RefCell::default(),
            reports: RefCell::default(),
            skew_us: Cell::new(world.below(10_000)),
            inquiry: RefCell::new(Inquiry::new(server_id(number), GROUPS.into_iter().filter(has_files))),
            witness: RefCell::new(Witness::stored(
                world.notes.borrow().get(&number).cloned().unwrap_or_default(),
            )),
            replicas: RefCell::default(),
            heard: RefCell::default(),
            started: world.executor.now(),
            speed: (1000 - DRIFT_MAX + world.below(2 * DRIFT_MAX)) as u32,
            has_ended: Cell::new(false),
        });
        host.spawn(Rc::clone(&host).keep_ticking());
        host.spawn(Rc::clone(&host).keep_gossiping());
        host.spawn(Rc::clone(&host).keep_inquiring());
        host.spawn(Rc::clone(&host).keep_storing_notes());
        host
    }

    pub(super) fn end(&self) {
        self.has_ended.set(true);
        self.world.executor.end_tasks(self.number);
        self.replicas.take().values().for_each(|replica| replica.end_term());
    }

    pub(super) fn add(&self, replica: Rc<Replica>) {
        self.replicas.borrow_mut().insert(replica.group, replica);
    }

    pub(super) fn replica(&self, group: GroupId) -> Option<Rc<Replica>> {
        self.replicas.borrow().get(&group).cloned()
    }

    pub(super) fn root(&self) -> Rc<Replica> {
        self.replica(ROOT_GROUP).expect("each running server has the root")
    }

    pub(super) fn now(&self) -> Duration {
        (self.world.executor.now() - self.started) * self.speed / 1000
    }

    pub(super) async fn sleep(&self, time: Duration) {
        self.world.executor.sleep(time * 1000 / self.speed).await;
    }

    pub(super) fn silence(&self, server: u64) -> Duration {
        self.now() - self.heard.borrow().get(&server).copied().unwrap_or_default()
    }

    pub(super) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.world.executor.spawn_at(self.number, self.world.executor.now(), Box::pin(task));
    }

    /// Sends a message of Raft. It can be lost, overtaken or duplicated.
    pub(super) fn send_raft(&self, to: u64, group: GroupId, message: &Bytes) {
        let Some(receiver) = self.world.host(to).and_then(|host| host.replica(group)) else { return };
        for at in self.arrivals(to, message) {
            let receiver = Rc::clone(&receiver);
            let message = message.clone();
            self.world.executor.spawn_at(
                to,
                at,
                Box::pin(async move { receiver.drive(|node| node.receive(message)) }),
            );
        }
    }

    /// Sends any other message, which `receive` handles at the receiver. It can be lost, but neither overtaken nor duplicated.
    pub(super) fn send(&self, to: u64, receive: Box<dyn FnOnce(Rc<Self>)>) {
        let Some(receiver) = self.world.host(to) else { return };
        let Some(earliest) = self.arrivals(to, &[]).pop() else { return };

        let from = self.number;
        let mut last_arrivals = self.world.last_arrivals.borrow_mut();
        let at = last_arrivals.entry((from, to)).or_default();
        *at = earliest.max(*at);

        let arrival = async move {
            receiver.heard.borrow_mut().insert(from, receiver.now());
            receive(receiver);
        };
        self.world.executor.spawn_at(to, *at, Box::pin(arrival));
    }

    fn arrivals(&self, to: u64, message: &[u8]) -> Vec<Duration> {
        let World { executor, latencies, network, random, .. } = &*self.world;
        // The destructors of a crashed process tell nobody.
        if self.has_ended.get() {
            return Vec::new();
        }
        if to == self.number {
            return vec![executor.now()];
        }

        let earliest = executor.now() + latencies[&self.number] + latencies[&to];
        let delays_us = network.borrow().arrivals(self.number, to, message, random);
        delays_us.into_iter().map(|delay_us| earliest + Duration::from_micros(delay_us)).collect()
    }

    async fn keep_ticking(self: Rc<Self>) {
        loop {
            self.replicas.borrow().values().for_each(|replica| replica.drive(|node| node.tick(self.now())));
            self.sleep(TICK).await;
        }
    }

    async fn keep_inquiring(self: Rc<Self>) {
        loop {
            let witnesses = self.inquiry.borrow_mut().step(&self.root().status(), self.now());
            witnesses.into_iter().for_each(|witness| self.inquire(server_number(witness)));
            self.replicas.borrow().values().for_each(|replica| self.pass_on_verdict(replica));
            self.sleep(INQUIRY_PERIOD).await;
        }
    }

    async fn keep_storing_notes(self: Rc<Self>) {
        loop {
            self.sleep(STORE_PERIOD).await;
            if let Some(notes) = self.witness.borrow_mut().take_news() {
                self.world.notes.borrow_mut().insert(self.number, notes);
            }
        }
    }

    fn inquire(&self, witness: u64) {
        let own = self.number;
        let testify = move |host: Rc<Self>| {
            let ends = host.witness.borrow().testify(server_id(own));
            let note =
                move |host: Rc<Self>| host.inquiry.borrow_mut().note_testimony(server_id(witness), ends);
            host.send(own, Box::new(note));
        };
        self.send(witness, Box::new(testify));
    }

    fn pass_on_verdict(&self, replica: &Replica) {
        let Some(mut verdict) = self.inquiry.borrow_mut().take_verdict(replica.group) else { return };
        self.world.note(self.number, format_args!("finds group {} {verdict:?}", replica.group));
        if verdict == Verdict::Restored
            && !self.world.disks.borrow()[&(self.number, replica.group)].is_restored
        {
            replica.fail("its intact disks count as restored");
        }
        if self.world.makes(GroupMistake::TrustRestoredDisks) {
            verdict = Verdict::Intact;
        }
        if let Err(error) = replica.drive(|node| node.verify(verdict)) {
            replica.fail(&error.to_string());
        }
    }

    async fn keep_gossiping(self: Rc<Self>) {
        loop {
            self.sleep(GOSSIP_PERIOD).await;
            self.gossip();
            for replica in self.replicas.borrow().values() {
                replica.release(|view| self.silence(server_number(view.server)) > SILENCE_MAX);
            }
        }
    }

    /// Tells all servers which groups this one leads, and which views it still uses.
    pub(super) fn gossip(&self) {
        let from = self.number;
        let term = |replica: &Rc<Replica>| Some((replica.group, replica.term().ok()?.number));
        let terms: Rc<[_]> = self.replicas.borrow().values().filter_map(term).collect();
        let views = Rc::new(self.views.borrow().clone());
        let end = |replica: &Rc<Replica>| LogEnd::kept(replica.group, 0, &replica.status());
        let is_closed = self.inquiry.borrow().is_closed();
        let ends: Rc<[_]> =
            if is_closed { self.replicas.borrow().values().filter_map(end).collect() } else { Rc::default() };

        for to in SERVERS {
            let terms = Rc::clone(&terms);
            let views = Rc::clone(&views);
            let ends = Rc::clone(&ends);
            let receive = move |receiver: Rc<Self>| {
                receiver.witness.borrow_mut().note(server_id(from), &ends);
                receiver.on_gossip(from, &terms, &views);
            };
            self.send(to, Box::new(receive));
        }
    }

    fn on_gossip(&self, server: u64, terms: &[(GroupId, u64)], views: &BTreeSet<u64>) {
        let mut reports = self.reports.borrow_mut();
        for &(group, term) in terms {
            if reports.get(&group).is_none_or(|known| known.term <= term) {
                reports.insert(group, Report { server, term, at: self.now() });
            }
        }

        for replica in self.replicas.borrow().values() {
            replica.release(|view| view.server == server_id(server) && !views.contains(&view.number));
        }
    }
}
