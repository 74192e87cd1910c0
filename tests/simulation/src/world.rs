//! The events of a run: virtual time, the servers' work, and the messages between them.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{ManualClock, Random, SeededRandom};
use photondb_replica::{LogTrees, Member, Replica, ReplicaError, Role, TICK};
use photondb_storage::Cut;
use uuid::Uuid;

use crate::clients::{Clients, Step};
use crate::membership::{Copy, Operator};
use crate::network::Network;
use crate::restore::Restore;
use crate::server::{Server, open};
use crate::trace::Trace;
use crate::transactions::{Action, TransactionClients};
use crate::{Run, Summary};

/// Pause before writing is tried again while a disk is full.
pub(crate) const RETRY_US: u64 = 500_000;
/// Interval at which applied entries are synced to disk.
pub(crate) const SYNC_US: u64 = 1_000_000;
/// Duration of the failures.
const TROUBLE_US: u64 = 15_000_000;
/// How long clients continue to work after the last failure.
const PEACE_US: u64 = 6_000_000;
/// How long the cluster may take to heal completely.
const HEALING_US_MAX: u64 = 60_000_000;

/// A rule that can be broken on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// A new leader evaluates writes before it has applied the changes of earlier leaders.
    EvaluateTooEarly,
    /// A batch is proposed in a later term than the one in which it was evaluated.
    ProposeInAnyTerm,
    /// A server that no longer leads forwards batches to the new leader.
    ForwardProposals,
    /// Reads are answered without checking that the server still leads.
    AnswerWithoutLease,
    /// Syncs have no effect.
    IgnoreSyncs,
    /// Transactions are committed without validation.
    SkipValidation,
    /// Transactions are validated against the applied batches, but not against those that are only proposed.
    IgnoreProposedBatches,
    /// Without a further write, only heartbeats announce that an entry is committed.
    AnnounceOnlyInHeartbeats,
    /// Heartbeats do not announce that an entry is committed.
    AnnounceOnlyInAppends,
}

pub(crate) enum Event {
    Tick {
        server: u64,
        epoch: u64,
    },
    Deliver {
        to: u64,
        message: Bytes,
    },
    /// Writes the Raft log.
    Write {
        server: u64,
        epoch: u64,
    },
    /// Syncs the Raft log.
    Sync {
        server: u64,
        epoch: u64,
    },
    Apply {
        server: u64,
        epoch: u64,
    },
    SyncData {
        server: u64,
        epoch: u64,
    },
    Restart {
        server: u64,
    },
    Client(Step),
    Transaction(Action),
    Fault,
    /// The end of a failure.
    Cure(crate::faults::Cure),
    Operator,
    Copy(Copy),
    Restore(Box<Restore>),
}

pub(crate) struct World {
    pub(crate) run: Run,
    pub(crate) now_us: u64,
    pub(crate) clock: Arc<ManualClock>,
    pub(crate) random: SeededRandom,
    /// By time, and in the order in which they were added.
    events: BTreeMap<(u64, u64), Event>,
    added: u64,
    pub(crate) servers: BTreeMap<u64, Server>,
    pub(crate) network: Network,
    pub(crate) clients: Clients,
    pub(crate) transactions: TransactionClients,
    pub(crate) operator: Operator,
    pub(crate) trace: Trace,
    /// The leader of each term, by the number of repairs before it: a repaired server can use a term again.
    leaders: BTreeMap<(u64, u64), u64>,
    repairs: u64,
    pub(crate) copies: u64,
    pub(crate) restores: u64,
    log_bytes_max: usize,
    pub(crate) is_peaceful: bool,
}

impl World {
    pub(crate) fn new(run: Run) -> Self {
        let random = SeededRandom::new(run.seed);
        let log_bytes_max = [10_000, 50_000, 1_000_000][random.below(3) as usize];
        Self {
            run,
            now_us: 0,
            clock: Arc::default(),
            random,
            events: BTreeMap::new(),
            added: 0,
            servers: BTreeMap::new(),
            network: Network::default(),
            clients: Clients::default(),
            transactions: TransactionClients::default(),
            operator: Operator::default(),
            trace: Trace::new(run.is_verbose),
            leaders: BTreeMap::new(),
            repairs: 0,
            copies: 0,
            restores: 0,
            log_bytes_max,
            is_peaceful: true,
        }
    }

    pub(crate) fn run(&mut self) -> Result<Summary, String> {
        self.found().map_err(|error| error.to_string())?;
        self.after(0, Event::Operator);
        self.operator.servers_wanted = 3 + 2 * (self.random.below(4) / 3) as usize;
        self.heal(Self::is_whole)?;
        self.begin_load();
        self.is_peaceful = false;
        self.after(0, Event::Fault);
        self.run_until(self.now_us + TROUBLE_US, |_| false)?;
        if self.random.below(2) == 0 {
            self.heal_without_writes()?;
        } else {
            self.end_faults();
            self.heal(Self::is_whole)?;
        }
        let (before, _) = self.clients.answers();
        self.run_until(self.now_us + PEACE_US, |_| false)?;
        if self.clients.answers().0 == before {
            return Err("writes fail although all servers are connected".to_owned());
        }
        self.settle()?;
        self.check_last_writes()?;
        self.check()
    }

    /// Starts all clients.
    pub(crate) fn begin_load(&mut self) {
        self.clients.is_ending = false;
        self.begin_clients();
        if self.run.has_transactions {
            self.begin_transactions();
        }
    }

    /// Continues until the cluster has healed.
    pub(crate) fn heal(&mut self, has_healed: impl Fn(&Self) -> bool) -> Result<(), String> {
        match self.run_until(self.now_us + HEALING_US_MAX, has_healed)? {
            true => Ok(()),
            false => Err(format!("the cluster has not healed: {}", self.describe())),
        }
    }

    /// Founds the cluster with its first server.
    fn found(&mut self) -> Result<(), ReplicaError> {
        let mut server = Server::new(1, &self.random, self.run.mistake);
        let (engine, log) = (open(&server.data, &self.clock)?, open(&server.log, &self.clock)?);
        Replica::found(engine.as_ref(), log.as_ref(), LogTrees::ALONE, member(Uuid::from_u128(1)))?;
        drop((engine, log));
        server.crash(Cut::KeepAll, &self.random);
        server.has_data = true;
        self.servers.insert(1, server);
        self.start(1);
        Ok(())
    }

    /// Forgets what concerned the servers from before a repair.
    pub(crate) fn begin_again(&mut self) {
        self.repairs += 1;
        (self.operator.joining, self.operator.removing) = (None, None);
    }

    /// Handles events until `is_done`, or until the time has come. Returns whether it is done.
    pub(crate) fn run_until(&mut self, end_us: u64, is_done: impl Fn(&Self) -> bool) -> Result<bool, String> {
        while let Some(next) = self.events.first_entry() {
            let (at_us, _) = *next.key();
            if at_us > end_us {
                break;
            }
            let event = next.remove();
            self.clock.advance_us(at_us - self.now_us);
            self.now_us = at_us;
            let is_check_due = matches!(event, Event::Operator);
            self.handle(event)?;
            if is_check_due && is_done(self) {
                return Ok(true);
            }
        }
        self.clock.advance_us(end_us - self.now_us);
        self.now_us = end_us;
        Ok(false)
    }

    pub(crate) fn describe(&self) -> String {
        let status = |server: &Server| {
            let Some(process) = &server.process else {
                return format!("{} does not run", server.number);
            };
            let status = process.node.status();
            let members = status.members.by_number.iter().map(|(number, (_, votes))| (*number, *votes));
            let members: Vec<_> = members.collect();
            format!(
                "{}: {:?}, has applied {} of {}, members: {members:?}, full: {:?}, copying: {}, followers: {:?}",
                server.number,
                status.role,
                status.applied,
                status.committed,
                process.full,
                server.is_copying,
                status.followers
            )
        };
        self.servers.values().map(status).collect::<Vec<_>>().join("\n")
    }

    pub(crate) fn after(&mut self, delay_us: u64, event: Event) {
        self.added += 1;
        self.events.insert((self.now_us + delay_us, self.added), event);
    }

    fn handle(&mut self, event: Event) -> Result<(), String> {
        let (number, epoch) = match event {
            Event::Transaction(action) => return self.transaction_action(action),
            Event::Client(step) => return self.client_step(step),
            Event::Restart { server } => {
                if self.servers.get(&server).is_some_and(|server| server.process.is_none()) {
                    self.start(server);
                }
                return Ok(());
            }
            Event::Fault | Event::Cure(_) | Event::Operator | Event::Copy(_) | Event::Restore(_) => {
                return self.intervene(event);
            }
            Event::Deliver { to, .. } => (to, None),
            Event::Tick { server, epoch }
            | Event::Write { server, epoch }
            | Event::Sync { server, epoch }
            | Event::Apply { server, epoch }
            | Event::SyncData { server, epoch } => (server, Some(epoch)),
        };
        let Some(server) = self.servers.get_mut(&number) else { return Ok(()) };
        if epoch.is_some_and(|epoch| epoch != server.epoch) || server.process.is_none() {
            return Ok(());
        }
        let is_disk_work = !matches!(event, Event::Tick { .. } | Event::Deliver { .. });
        let waits_until = server.paused_until.max(if is_disk_work { server.stalled_until } else { 0 });
        if waits_until > self.now_us {
            self.after(waits_until - self.now_us, event);
            return Ok(());
        }
        let outcome = match event {
            Event::Tick { .. } => {
                let now = server.clock(self.now_us);
                let pause_us = server.duration_us(TICK);
                let epoch = server.epoch;
                if let Some(process) = &mut server.process {
                    process.node.tick(now);
                }
                self.after(pause_us, Event::Tick { server: number, epoch });
                Ok(())
            }
            Event::Deliver { message, .. } => {
                if let Some(process) = &mut server.process {
                    process.node.receive(message);
                }
                Ok(())
            }
            Event::Write { .. } => self.write(number),
            Event::Sync { .. } => self.sync(number),
            Event::Apply { .. } => self.apply(number),
            Event::SyncData { .. } => self.sync_data(number),
            _ => Ok(()),
        };
        match outcome {
            Ok(()) => self.advance(number),
            Err(error) => self.end_failed(number, &error.to_string()),
        }
    }

    /// Handles an event from outside of the servers.
    fn intervene(&mut self, event: Event) -> Result<(), String> {
        match event {
            Event::Fault => return self.begin_fault(),
            Event::Cure(cure) => self.cure(cure),
            Event::Operator => self.operate(),
            Event::Restore(restore) => self.continue_restore(restore),
            Event::Copy(copy) => return self.copy(copy),
            _ => {}
        }
        Ok(())
    }

    /// Ends a process that has found an error, as real ones do. It is started again.
    fn end_failed(&mut self, number: u64, error: &str) -> Result<(), String> {
        // No fault of the simulation explains any other error.
        if !error.contains("full") {
            return Err(format!("server {number}: {error}"));
        }
        self.crash(number, Cut::KeepAll);
        self.after(RETRY_US, Event::Restart { server: number });
        Ok(())
    }

    pub(crate) fn start(&mut self, number: u64) {
        let seed = self.random.next_u64();
        let Some(server) = self.servers.get_mut(&number) else { return };
        if !server.has_data {
            // It crashed before it had copied the data.
            return self.begin_copy(number);
        }
        let started = server.start(&self.clock, seed, self.log_bytes_max);
        let epoch = server.epoch;
        self.trace.note(self.now_us, &[1, number, epoch], || format!("{number} starts: {started:?}"));
        if started.is_err() {
            // The disk may be full. If it has another fault, the cluster does not heal.
            self.after(RETRY_US, Event::Restart { server: number });
            return;
        }
        self.after(0, Event::Tick { server: number, epoch });
        self.after(SYNC_US, Event::SyncData { server: number, epoch });
    }

    pub(crate) fn crash(&mut self, number: u64, cut: Cut) {
        let Some(server) = self.servers.get_mut(&number) else { return };
        if let Some(process) = server.crash(cut, &self.random) {
            self.trace.note(self.now_us, &[2, number], || format!("{number} crashes ({cut:?})"));
            self.lose(process);
            self.abandon_transactions(number);
        }
    }

    /// Carries out what a node has decided.
    pub(crate) fn advance(&mut self, number: u64) -> Result<(), String> {
        let Some(server) = self.servers.get_mut(&number) else { return Ok(()) };
        let Some(process) = &mut server.process else { return Ok(()) };
        let ready = process.node.ready().map_err(|error| format!("server {number}: {error}"))?;
        process.saves.extend(ready.saves);
        process.to_apply.extend(ready.committed);
        if let Some(role) = ready.role {
            let term = if let Role::Leader { term } = role { term } else { 0 };
            self.trace.note(self.now_us, &[3, number, term], || format!("{number} becomes {role:?}"));
            if term > 0 && *self.leaders.entry((self.repairs, term)).or_insert(number) != number {
                return Err(format!("the term {term} has two leaders"));
            }
            self.abandon(number);
        }
        if ready.abandons_proposals {
            self.abandon(number);
        }
        for (to, message) in ready.messages {
            self.send(number, to, message);
        }
        if let Some(confirmed) = ready.confirmed {
            self.confirmed(number, confirmed);
        }
        if ready.is_behind {
            self.begin_copy(number);
        }
        self.begin_disk_work(number);
        Ok(())
    }

    pub(crate) fn send(&mut self, from: u64, to: u64, message: Bytes) {
        let message = self.with_mistake(message);
        for delay_us in self.network.arrivals(from, to, &message, &self.random) {
            self.trace.note(self.now_us, &[4, from, to, message.len() as u64, delay_us], || {
                format!("{from} sends {} bytes to {to}, which take {delay_us} us", message.len())
            });
            self.after(delay_us, Event::Deliver { to, message: message.clone() });
        }
    }

    pub(crate) fn process(&mut self, number: u64) -> Option<&mut crate::server::Process> {
        self.servers.get_mut(&number)?.process.as_mut()
    }

    fn check(&mut self) -> Result<Summary, String> {
        let leader = self.leader().ok_or("there is no leader")?;
        let snapshot = self.process(leader).ok_or("the leader does not run")?.engine.snapshot();
        let expected = crate::rows::content(snapshot.as_ref()).map_err(|error| error.to_string())?;
        for number in self.servers.keys().copied().collect::<Vec<_>>() {
            let Some(process) = self.process(number) else { continue };
            let found =
                crate::rows::content(process.engine.snapshot().as_ref()).map_err(|e| e.to_string())?;
            if let Some((key, _)) = expected.iter().find(|(key, value)| found.get(*key) != Some(value)) {
                return Err(format!("the servers {leader} and {number} have different values for {key:?}"));
            }
            if found.len() != expected.len() {
                return Err(format!("the server {number} has more data than {leader}"));
            }
        }
        self.clients.check(snapshot.as_ref())?;
        self.transactions.check(snapshot.as_ref())?;
        let (writes, reads) = self.clients.answers();
        let terms = self.leaders.len() as u64;
        let (trace, events, copies) = (self.trace.hash, self.trace.count, self.copies);
        Ok(Summary {
            trace,
            events,
            writes,
            reads,
            terms,
            copies,
            repairs: self.repairs,
            restores: self.restores,
            commits: self.transactions.commits(),
            conflicts: self.transactions.conflicts,
        })
    }
}

pub(crate) fn member(id: Uuid) -> Member {
    Member { id, name: format!("server-{}", id.as_u128()), address: "none:1".to_owned() }
}
