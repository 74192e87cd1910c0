//! What outlives the processes: time, chance, disks, the network, and the notes of the judge.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::error::Error;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use photondb_base::{GroupId, ManualClock, Random, SeededRandom};
use photondb_protocol::ROOT_GROUP;
use photondb_storage::Cut;

use super::backup::Backup;
use super::catalog::Catalog;
use super::deletes::TokenMoves;
use super::executor::{Executor, OUTSIDE};
use super::host::Host;
use super::judge::Judge;
use super::replica::{self, Replica};
use super::term::Term;
use super::{GroupMistake, GroupRun, GroupSummary};
use crate::network::Network;
use crate::server::Server;
use crate::trace::Trace;

pub(super) const SERVERS: [u64; 5] = [1, 2, 3, 4, 5];
/// The groups beside the root.
pub(super) const GROUPS: [GroupId; 3] = [GroupId(1), GroupId(2), GroupId(3)];
/// The servers of the root and of each group.
pub(super) const MEMBERS: [&[u64]; 4] = [&SERVERS, &[1, 2, 3], &[3, 4, 5], &[2, 4, 5]];

/// No log becomes so long, so no replica has to copy the data of another.
const LOG_BYTES_MAX: usize = 64 << 20;
/// A run that takes longer hangs.
const RUN_TIME_MAX: Duration = Duration::from_secs(600);

pub(super) struct World {
    pub(super) executor: Executor,
    pub(super) random: SeededRandom,
    pub(super) clock: Arc<ManualClock>,
    pub(super) network: RefCell<Network>,
    /// When the last message about calls arrives, by its sender and receiver.
    pub(super) last_arrivals: RefCell<BTreeMap<(u64, u64), Duration>>,
    /// What each server adds to the time of the messages that it sends or receives.
    pub(super) latencies: BTreeMap<u64, Duration>,
    pub(super) judge: RefCell<Judge>,
    pub(super) token_moves: RefCell<TokenMoves>,
    pub(super) backup: RefCell<Backup>,
    pub(super) summary: RefCell<GroupSummary>,
    pub(super) trace: RefCell<Trace>,
    /// Each running operation and each failure holds a clone.
    pub(super) activity: Rc<()>,
    /// By server and group.
    pub(super) disks: RefCell<BTreeMap<(u64, GroupId), Server>>,
    /// What each server has stored as a witness.
    pub(super) notes: RefCell<BTreeMap<u64, Bytes>>,
    hosts: RefCell<BTreeMap<u64, Rc<Host>>>,
    mistake: Option<GroupMistake>,
    verdict: RefCell<Option<Result<(), String>>>,
}

impl World {
    pub(super) fn new(run: GroupRun) -> Self {
        let random = SeededRandom::new(run.seed);
        let latency_us_max = [100, 2000, 10_000][random.below(3) as usize];
        let latencies = SERVERS.map(|server| (server, Duration::from_micros(random.below(latency_us_max))));
        Self {
            executor: Executor::default(),
            random,
            clock: Arc::default(),
            network: RefCell::default(),
            last_arrivals: RefCell::default(),
            latencies: latencies.into(),
            judge: RefCell::default(),
            token_moves: RefCell::default(),
            backup: RefCell::default(),
            summary: RefCell::default(),
            trace: RefCell::new(Trace::new(run.is_verbose)),
            activity: Rc::default(),
            disks: RefCell::default(),
            notes: RefCell::default(),
            hosts: RefCell::default(),
            mistake: run.mistake,
            verdict: RefCell::default(),
        }
    }

    pub(super) fn run(&self) -> Result<(), String> {
        while self.executor.step() && self.executor.now() < RUN_TIME_MAX {
            if let Some(verdict) = self.verdict.take() {
                return verdict;
            }
        }
        Err("the run does not end".to_owned())
    }

    /// Ends the run when the current task waits. The first verdict counts.
    pub(super) fn finish(&self, verdict: Result<(), String>) {
        self.verdict.borrow_mut().get_or_insert(verdict);
    }

    pub(super) fn fail(&self, detail: String) {
        self.finish(Err(detail));
    }

    /// Breaks the cycles of references.
    pub(super) fn shut_down(&self) {
        self.hosts.take().values().for_each(|host| host.end());
        self.executor.end_tasks(OUTSIDE);
    }

    pub(super) fn makes(&self, mistake: GroupMistake) -> bool {
        self.mistake == Some(mistake)
    }

    pub(super) fn now_us(&self) -> u64 {
        self.executor.now().as_micros() as u64
    }

    pub(super) fn note(&self, server: u64, event: fmt::Arguments<'_>) {
        self.trace.borrow_mut().note(self.now_us(), &[server], || format!("server {server}: {event}"));
    }

    pub(super) fn below(&self, end: u64) -> u64 {
        self.random.below(end)
    }

    pub(super) fn one_in(&self, count: u64) -> bool {
        self.below(count) == 0
    }

    pub(super) fn choose<T: Clone>(&self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize].clone()
    }

    pub(super) async fn sleep_up_to(&self, time: Duration) {
        self.executor.sleep(Duration::from_micros(1 + self.below(time.as_micros() as u64))).await;
    }

    /// Lets other tasks run, as a busy machine does at any place.
    pub(super) async fn preempt(&self) {
        if self.one_in(8) {
            self.sleep_up_to(Duration::from_millis(if self.one_in(10) { 50 } else { 2 })).await;
        }
    }

    /// Starts a task that belongs to no server.
    pub(super) fn spawn(self: &Rc<Self>, task: impl AsyncFnOnce(Rc<Self>) + 'static) {
        let world = Rc::clone(self);
        self.executor.spawn_at(OUTSIDE, self.executor.now(), Box::pin(async move { task(world).await }));
    }

    pub(super) fn host(&self, server: u64) -> Option<Rc<Host>> {
        self.hosts.borrow().get(&server).cloned()
    }

    pub(super) fn replicas(&self, group: GroupId) -> Vec<Rc<Replica>> {
        self.hosts.borrow().values().filter_map(|host| host.replica(group)).collect()
    }

    /// The term of any server that takes itself for the leader of a group.
    pub(super) fn leader(&self, group: GroupId) -> Option<Rc<Term>> {
        let terms: Vec<_> = self.replicas(group).iter().filter_map(|replica| replica.term().ok()).collect();
        if terms.is_empty() { None } else { Some(self.choose(&terms)) }
    }

    /// Writes the first state of all replicas, and starts the servers.
    pub(super) fn found(self: &Rc<Self>) -> Result<(), Box<dyn Error>> {
        for (group, members) in (0..).map(GroupId).zip(MEMBERS) {
            let first = Server::new(1, &self.random, None);
            replica::found(&first, &self.clock, members, Catalog::first_batch(group))?;

            for &server in members {
                let mut disks = Server::new(server, &self.random, None);
                disks.data = first.data.after_cut(Cut::KeepAll, 0);
                disks.log = first.log.after_cut(Cut::KeepAll, 0);
                self.disks.borrow_mut().insert((server, group), disks);
            }
        }
        SERVERS.into_iter().try_for_each(|server| self.start(server))
    }

    pub(super) fn start(self: &Rc<Self>, server: u64) -> Result<(), Box<dyn Error>> {
        let host = Host::start(self, server);
        self.hosts.borrow_mut().insert(server, Rc::clone(&host));

        for (&(_, group), disks) in
            self.disks.borrow_mut().range_mut((server, ROOT_GROUP)..(server + 1, ROOT_GROUP))
        {
            disks.verdict = host.inquiry.borrow().first_verdict(group);
            disks.start(&self.clock, self.random.next_u64(), LOG_BYTES_MAX)?;
            let process = disks.process.take().ok_or("the replica has not started")?;
            host.inquiry.borrow_mut().note_opened(group, 0, &process.node.status());
            host.add(Replica::start(&host, group, process)?);
        }
        Ok(())
    }

    /// Returns whether the server was running.
    pub(super) fn crash(&self, server: u64) -> bool {
        let Some(host) = self.hosts.borrow_mut().remove(&server) else { return false };
        let cut = self.choose(&[Cut::DropUnsynced, Cut::Prefix, Cut::Reorder, Cut::KeepAll]);
        self.change_disks(server, |disks| drop(disks.crash(cut, &self.random)));
        host.end();
        true
    }

    pub(super) fn change_disks(&self, server: u64, change: impl Fn(&mut Server)) {
        self.disks
            .borrow_mut()
            .range_mut((server, ROOT_GROUP)..(server + 1, ROOT_GROUP))
            .for_each(|(_, disks)| change(disks));
    }
}
