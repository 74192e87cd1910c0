//! Clients that run transactions, and the leader's side of them: a fork, its validation, and one proposal.
//!
//! Each key is a row with a list of numbers in one of three trees. Transactions read rows by key and by range, and append
//! to them. Nothing is locked, so only the validation keeps them apart.

use std::collections::BTreeMap;

use photondb_base::Random;
use photondb_replica::Role;
use photondb_storage::{Batch, Direction, Fork, KeyRange, Snapshot, StorageError, TreeId};

use crate::rows::{decode_list, encode_list};
use crate::serializability::{End, Step, Transaction, TransactionHistory};
use crate::world::{Event, Mistake, World};

const CLIENTS: u64 = 6;
const TREES: u64 = 3;
const FIRST_TREE: u64 = 30;
const KEYS_PER_TREE: u64 = 12;
const STEPS_MAX: u64 = 5;
/// The first byte of the numbers of their proposals, which distinguishes them from those of single writes.
const PROPOSAL_MARK: u8 = 1;

/// The next thing that a client does.
pub(crate) enum Action {
    Begin,
    Commit(Box<Evaluated>),
}

/// A transaction that has run on its fork.
pub(crate) struct Evaluated {
    transaction: usize,
    server: u64,
    epoch: u64,
    term: u64,
    fork: Fork,
    batch: Batch,
}

/// A commit that waits to be applied.
struct Proposed {
    transaction: usize,
    server: u64,
    record: Vec<u8>,
}

#[derive(Default)]
pub(crate) struct TransactionClients {
    history: TransactionHistory,
    proposed: BTreeMap<[u8; 16], Proposed>,
    /// Number of clients that have not ended.
    active: u64,
    appends: u64,
    pub(crate) conflicts: u64,
}

fn place(key: u64) -> (TreeId, [u8; 8]) {
    (TreeId(FIRST_TREE + key / KEYS_PER_TREE), key.to_be_bytes())
}

fn read(snapshot: &dyn Snapshot, key: u64) -> Result<Vec<u64>, StorageError> {
    let (tree, stored) = place(key);
    Ok(decode_list(&snapshot.get(tree, &stored)?.unwrap_or_default()))
}

/// Reads up to three neighbours with a cursor.
fn read_range(snapshot: &dyn Snapshot, first: u64) -> Result<Vec<Step>, StorageError> {
    let end = (first + 3).min((first / KEYS_PER_TREE + 1) * KEYS_PER_TREE);
    let range = KeyRange::half_open(first.to_be_bytes().to_vec(), end.to_be_bytes().to_vec());
    let (mut cursor, mut found) =
        (snapshot.range(place(first).0, range, Direction::Forward), BTreeMap::new());
    while let Some((key, value)) = cursor.next()? {
        found.insert(decode_list(&key)[0], decode_list(&value));
    }
    Ok((first..end).map(|key| Step::Read { key, list: found.remove(&key).unwrap_or_default() }).collect())
}

impl TransactionClients {
    pub(crate) fn is_idle(&self) -> bool {
        self.active == 0
    }

    /// Number of acknowledged commits.
    pub(crate) fn commits(&self) -> u64 {
        self.history.transactions.iter().filter(|each| matches!(each.end, End::Committed { .. })).count()
            as u64
    }

    /// Compares what the clients have seen with the final rows.
    pub(crate) fn check(&self, snapshot: &dyn Snapshot) -> Result<(), String> {
        let rows: Result<_, StorageError> =
            (0..TREES * KEYS_PER_TREE).map(|key| Ok((key, read(snapshot, key)?))).collect();
        self.history.check(&rows.map_err(|error| error.to_string())?).map_err(|anomaly| anomaly.to_string())
    }
}

impl World {
    pub(crate) fn begin_transactions(&mut self) {
        self.transactions.active = CLIENTS;
        (0..CLIENTS).for_each(|_| self.next_transaction());
    }

    fn next_transaction(&mut self) {
        self.after(200 + self.random.below(60_000), Event::Transaction(Action::Begin));
    }

    pub(crate) fn transaction_action(&mut self, action: Action) -> Result<(), String> {
        match action {
            Action::Begin if self.clients.is_ending => self.transactions.active -= 1,
            Action::Begin => self.evaluate().map_err(|error| error.to_string())?,
            Action::Commit(evaluated) => {
                let server = evaluated.server;
                let paused_until = self.servers.get(&server).map_or(0, |server| server.paused_until);
                if paused_until > self.now_us {
                    self.after(paused_until - self.now_us, Event::Transaction(Action::Commit(evaluated)));
                    return Ok(());
                }
                self.commit(*evaluated).map_err(|error| error.to_string())?;
                return self.advance(server);
            }
        }
        Ok(())
    }

    /// Runs a transaction at any server that takes itself for the leader.
    fn evaluate(&mut self) -> Result<(), StorageError> {
        let leaders = self.servers.values().filter(|server| server.paused_until <= self.now_us);
        let leaders: Vec<_> = leaders
            .filter_map(|server| {
                let process = server.process.as_ref()?;
                let Role::Leader { term } = process.node.role() else { return None };
                Some((server.number, server.epoch, term, Fork::new(process.engine.snapshot())))
            })
            .collect();
        let chosen = self.random.below(leaders.len() as u64) as usize;
        let Some((server, epoch, term, mut fork)) = leaders.into_iter().nth(chosen) else {
            self.next_transaction();
            return Ok(());
        };
        let (mut steps, mut batch) = (Vec::new(), Batch::new());
        for _ in 0..=self.random.below(STEPS_MAX) {
            let key = self.random.below(TREES * KEYS_PER_TREE);
            match self.random.below(5) {
                0 => steps.extend(read_range(fork.snapshot().as_ref(), key)?),
                1 | 2 => steps.push(Step::Read { key, list: read(fork.snapshot().as_ref(), key)? }),
                _ => {
                    self.transactions.appends += 1;
                    let (number, (tree, stored)) = (self.transactions.appends, place(key));
                    let mut list = read(fork.snapshot().as_ref(), key)?;
                    list.push(number);
                    let mut write = Batch::new();
                    write.put(tree, stored, encode_list(&list));
                    batch.extend(&write);
                    fork.apply(write)?;
                    steps.push(Step::Append { key, number });
                }
            }
        }
        let transaction = self.transactions.history.transactions.len();
        self.transactions.history.transactions.push(Transaction {
            called: self.now_us,
            steps,
            end: End::Unknown,
        });
        // Some clients take long.
        let delay_us = if self.random.below(20) == 0 { 2_000_000 } else { 5000 };
        let evaluated = Box::new(Evaluated { transaction, server, epoch, term, fork, batch });
        self.after(self.random.below(delay_us), Event::Transaction(Action::Commit(evaluated)));
        Ok(())
    }

    fn commit(&mut self, evaluated: Evaluated) -> Result<(), StorageError> {
        let Evaluated { transaction, server: number, epoch, term, fork, batch } = evaluated;
        let server = self.servers.get_mut(&number).filter(|server| server.epoch == epoch);
        let running = server.and_then(|server| Some((server.clock(self.now_us), server.process.as_mut()?)));
        let Some((now, process)) = running else {
            self.end_transaction(transaction, End::Aborted);
            return Ok(());
        };
        if batch.is_empty() {
            let lease = process.node.lease();
            let is_current = lease.term == term && lease.until > now;
            self.end_transaction(
                transaction,
                if is_current { End::Committed { at: self.now_us } } else { End::Aborted },
            );
            return Ok(());
        }
        let mut reads = fork.read_set();
        let mut proposed = self.transactions.proposed.values().filter(|other| other.server == number);
        let meets_proposal = proposed.any(|other| reads.is_changed_by(&other.record));
        let has_changed = !reads.validate(process.engine.snapshot().as_ref())?;
        let has_conflict = match self.run.mistake {
            Some(Mistake::SkipValidation) => false,
            Some(Mistake::IgnoreProposedBatches) => has_changed,
            _ => has_changed || meets_proposal,
        };
        let (record, mut id) = (batch.seal()?.to_vec(), [PROPOSAL_MARK; 16]);
        id[8..].copy_from_slice(&(transaction as u64).to_be_bytes());
        if has_conflict || process.node.propose(term, id, record.clone()).is_err() {
            self.transactions.conflicts += u64::from(has_conflict);
            self.end_transaction(transaction, End::Aborted);
        } else {
            self.transactions.proposed.insert(id, Proposed { transaction, server: number, record });
        }
        Ok(())
    }

    /// Answers a commit if the server that has proposed it has applied it.
    pub(crate) fn transaction_applied(&mut self, server: u64, id: [u8; 16]) {
        if self.transactions.proposed.get(&id).is_some_and(|proposed| proposed.server == server)
            && let Some(proposed) = self.transactions.proposed.remove(&id)
        {
            // Some answers are lost.
            let end =
                if self.random.below(50) == 0 { End::Unknown } else { End::Committed { at: self.now_us } };
            self.end_transaction(proposed.transaction, end);
        }
    }

    /// Ends the commits that wait at a server which has crashed or changed its role.
    pub(crate) fn abandon_transactions(&mut self, server: u64) {
        let lost: Vec<_> =
            self.transactions.proposed.extract_if(.., |_, each| each.server == server).collect();
        lost.into_iter().for_each(|(_, proposed)| self.end_transaction(proposed.transaction, End::Unknown));
    }

    fn end_transaction(&mut self, transaction: usize, end: End) {
        self.trace
            .note(self.now_us, &[12, transaction as u64], || format!("transaction {transaction}: {end:?}"));
        self.transactions.history.transactions[transaction].end = end;
        self.next_transaction();
    }
}
