//! Clients that read and write rows, and the leader's side of their operations.

use std::collections::{BTreeMap, BTreeSet};

use photondb_base::Random;
use photondb_replica::{Refusal, Role};
use photondb_storage::Snapshot;

use crate::history::{History, Operation, Outcome};
use crate::rows;
use crate::server::{Process, Proposal};
use crate::world::{Event, Mistake, World};

const CLIENTS: u64 = 6;
const ROWS: u64 = 3;
/// How long a client tries an operation that has no effect yet.
const PATIENCE_US: u64 = 10_000_000;

/// The next step of an operation.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// A client begins its next operation.
    Begin { client: u64 },
    /// The operation arrives at a server.
    Arrive { operation: usize, server: u64 },
    /// The operation was evaluated in a term.
    Evaluated { operation: usize, server: u64, epoch: u64, term: u64, list: Vec<u64> },
}

#[derive(Default)]
pub(crate) struct Clients {
    history: History,
    /// The unfinished operations and their clients.
    open: BTreeMap<usize, u64>,
    waiting: BTreeSet<u64>,
    proposals: u64,
    pub(crate) is_ending: bool,
}

impl Clients {
    pub(crate) fn is_idle(&self) -> bool {
        self.open.is_empty() && self.waiting.is_empty()
    }

    /// Compares what the clients have seen with the final rows.
    pub(crate) fn check(&self, snapshot: &dyn Snapshot) -> Result<(), String> {
        let rows: Result<BTreeMap<_, _>, _> =
            (0..ROWS).map(|row| Ok((row, rows::read(snapshot, row)?))).collect();
        self.history.check(&rows.map_err(|error: photondb_storage::StorageError| error.to_string())?)
    }

    /// The numbers of acknowledged writes and answered reads.
    pub(crate) fn answers(&self) -> (u64, u64) {
        let answered = |operation: &&Operation| matches!(operation.outcome, Outcome::Answered { .. });
        let (writes, reads): (Vec<_>, Vec<_>) =
            self.history.operations.iter().filter(answered).partition(|operation| operation.number.is_some());
        (writes.len() as u64, reads.len() as u64)
    }
}

impl World {
    pub(crate) fn begin_clients(&mut self) {
        for client in 0..CLIENTS {
            self.clients.waiting.insert(client);
            self.after(self.random.below(50_000), Event::Client(Step::Begin { client }));
        }
    }

    pub(crate) fn client_step(&mut self, step: Step) -> Result<(), String> {
        let server = match &step {
            Step::Begin { client } => {
                self.begin(*client);
                return Ok(());
            }
            Step::Arrive { server, .. } | Step::Evaluated { server, .. } => *server,
        };
        let paused_until = self.servers.get(&server).map_or(0, |server| server.paused_until);
        if paused_until > self.now_us {
            self.after(paused_until - self.now_us, Event::Client(step));
            return Ok(());
        }
        match step {
            Step::Arrive { operation, server } => self.arrive(operation, server)?,
            Step::Evaluated { operation, server, epoch, term, list } => {
                let is_running = self.servers.get(&server).is_some_and(|server| server.epoch == epoch);
                match self.clients.history.operations[operation].number {
                    _ if !is_running => self.try_again(operation, None),
                    None => self.answer_read(operation, server, term, list),
                    Some(_) => self.propose(operation, server, term, list)?,
                }
            }
            Step::Begin { .. } => {}
        }
        self.advance(server)
    }

    fn begin(&mut self, client: u64) {
        self.clients.waiting.remove(&client);
        if self.clients.is_ending {
            return;
        }
        let operation = self.clients.history.operations.len();
        let number = (self.random.below(10) < 6).then_some(operation as u64);
        let (row, called) = (self.random.below(ROWS), self.now_us);
        self.clients.history.operations.push(Operation { row, number, called, outcome: Outcome::Unknown });
        self.clients.open.insert(operation, client);
        self.trace.note(called, &[10, operation as u64, row], || {
            format!(
                "client {client} begins {operation}: {} row {row}",
                if number.is_some() { "appends to" } else { "reads" }
            )
        });
        self.try_again(operation, None);
    }

    /// Sends an operation that has no effect yet to a server, or to any.
    fn try_again(&mut self, operation: usize, server: Option<u64>) {
        if self.now_us - self.clients.history.operations[operation].called > PATIENCE_US {
            return self.finish(operation, Outcome::Refused);
        }
        let all: Vec<u64> = self.servers.keys().copied().collect();
        let server = server.unwrap_or_else(|| all[self.random.below(all.len() as u64) as usize]);
        self.after(200 + self.random.below(20_000), Event::Client(Step::Arrive { operation, server }));
    }

    fn arrive(&mut self, operation: usize, number: u64) -> Result<(), String> {
        let is_early = self.run.mistake == Some(Mistake::EvaluateTooEarly);
        let Operation { row, number: written, .. } = self.clients.history.operations[operation];
        let Some(process) = self.process(number) else {
            self.try_again(operation, None);
            return Ok(());
        };
        let term = match process.node.role() {
            Role::Leader { term } => term,
            role => match process.node.elected_term().filter(|_| is_early) {
                Some(term) => term,
                None => {
                    let leader = if let Role::Follower { leader } = role { Some(leader) } else { None };
                    let is_reachable = |leader: &u64| self.network.is_open(number, *leader);
                    self.try_again(operation, leader.filter(is_reachable));
                    return Ok(());
                }
            },
        };
        if written.is_some() && !process.locked.insert((term, row)) {
            self.after(1000, Event::Client(Step::Arrive { operation, server: number }));
            return Ok(());
        }
        let snapshot = process.engine.snapshot();
        let mut list = rows::read(snapshot.as_ref(), row).map_err(|error| error.to_string())?;
        list.extend(written);
        let epoch = self.servers[&number].epoch;
        // Some queries take long.
        let delay_us = if self.random.below(10) == 0 { 2_000_000 } else { 1000 };
        let step = Step::Evaluated { operation, server: number, epoch, term, list };
        self.after(self.random.below(delay_us), Event::Client(step));
        Ok(())
    }

    fn answer_read(&mut self, operation: usize, number: u64, term: u64, list: Vec<u64>) {
        let Some(server) = self.servers.get_mut(&number) else { return };
        let now = server.clock(self.now_us);
        let Some(process) = &mut server.process else { return };
        let lease = process.node.lease();
        if self.run.mistake == Some(Mistake::AnswerWithoutLease) || lease.term == term && lease.until > now {
            self.answer(operation, list);
        } else if process.node.role() == (Role::Leader { term }) {
            process.confirming.push((process.node.confirm(), operation, list));
        } else {
            self.try_again(operation, None);
        }
    }

    /// Answers the reads that waited for a confirmation.
    pub(crate) fn confirmed(&mut self, number: u64, up_to: u64) {
        let Some(process) = self.process(number) else { return };
        let answers: Vec<_> = process.confirming.extract_if(.., |(number, ..)| *number <= up_to).collect();
        for (_, operation, list) in answers {
            self.answer(operation, list);
        }
    }

    fn propose(&mut self, operation: usize, number: u64, term: u64, list: Vec<u64>) -> Result<(), String> {
        let row = self.clients.history.operations[operation].row;
        let mistake = self.run.mistake;
        let ballast_bytes = self.random.below(1000) as usize;
        let batch = rows::batch(row, &list, ballast_bytes).seal().map_err(|error| error.to_string())?;
        self.clients.proposals += 1;
        let mut id = [0; 16];
        id[8..].copy_from_slice(&self.clients.proposals.to_be_bytes());
        let Some(process) = self.process(number) else { return Ok(()) };
        let role = process.node.role();
        let proposed_in = match role {
            Role::Leader { term } if mistake == Some(Mistake::ProposeInAnyTerm) => term,
            _ => term,
        };
        let lock = (term, row);
        let refusal = match process.node.propose(proposed_in, id, batch.to_vec()) {
            Ok(()) => {
                process.proposed.insert(id, Proposal { operation, lock, list });
                return Ok(());
            }
            Err(refusal) => refusal,
        };
        process.locked.remove(&lock);
        if let (Some(Mistake::ForwardProposals), Role::Follower { leader }) = (mistake, role)
            && let Some(process) = self.process(leader)
            && let Role::Leader { term } = process.node.role()
            && process.node.propose(term, id, batch.to_vec()).is_ok()
        {
            self.finish(operation, Outcome::Unknown);
            return self.advance(leader);
        }
        match refusal {
            Refusal::NotLeading => self.try_again(operation, None),
            Refusal::Full => self.finish(operation, Outcome::Refused),
        }
        Ok(())
    }

    /// Ends the operations that wait for a server whose role has changed.
    pub(crate) fn abandon(&mut self, number: u64) {
        self.abandon_transactions(number);
        let Some(process) = self.process(number) else { return };
        process.locked.clear();
        let (proposed, confirming) =
            (std::mem::take(&mut process.proposed), std::mem::take(&mut process.confirming));
        for proposal in proposed.into_values() {
            self.finish(proposal.operation, Outcome::Unknown);
        }
        for (_, operation, _) in confirming {
            self.try_again(operation, None);
        }
    }

    /// Ends the operations of a process that has crashed.
    pub(crate) fn lose(&mut self, process: Process) {
        for proposal in process.proposed.into_values() {
            self.finish(proposal.operation, Outcome::Unknown);
        }
        for (_, operation, _) in process.confirming {
            self.try_again(operation, None);
        }
    }

    pub(crate) fn answer(&mut self, operation: usize, list: Vec<u64>) {
        // Some answers are lost.
        let outcome = match self.random.below(50) {
            0 => Outcome::Unknown,
            _ => Outcome::Answered { at: self.now_us, list },
        };
        self.finish(operation, outcome);
    }

    fn finish(&mut self, operation: usize, outcome: Outcome) {
        let Some(client) = self.clients.open.remove(&operation) else { return };
        self.trace.note(self.now_us, &[11, operation as u64], || match &outcome {
            Outcome::Answered { list, .. } => format!("{operation} ends with {} numbers", list.len()),
            outcome => format!("{operation} ends: {outcome:?}"),
        });
        self.clients.history.operations[operation].outcome = outcome;
        self.clients.waiting.insert(client);
        self.after(self.random.below(100_000), Event::Client(Step::Begin { client }));
    }
}
