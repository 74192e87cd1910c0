//! Whether a history of transactions is strictly serializable: whether each of them can have taken effect at one moment
//! between its call and its answer. The method is that of Elle (Kingsbury and Alvaro, 2020).
//!
//! Each key has a list of numbers, to which transactions append numbers of their own. The final list shows the order of a
//! key's writes, and a list that was read shows which of them came before the read. A cycle among the resulting
//! dependencies proves that there is no valid order. Checking takes time in proportion to the size of the history.

mod graph;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt;

pub use graph::Dependency;
use graph::Graph;

/// What a transaction has done with a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// It has read a list. An absent row is the empty list, and a read of a range is one step for each key that may be in it.
    Read {
        /// The key.
        key: u64,
        /// What it has seen.
        list: Vec<u64>,
    },
    /// It has appended a number.
    Append {
        /// The key.
        key: u64,
        /// No other step appends this number to this key.
        number: u64,
    },
}

/// How a transaction has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// Its commit was acknowledged.
    Committed {
        /// When.
        at: u64,
    },
    /// It has certainly written nothing. Its reads are not checked.
    Aborted,
    /// It counts as committed if one of its numbers is in a final list. Reads without an answer are left out of its steps.
    Unknown,
}

/// A transaction, as its client has seen it.
#[derive(Clone, Debug)]
pub struct Transaction {
    /// When it began.
    pub called: u64,
    /// Its reads and writes in their order.
    pub steps: Vec<Step>,
    /// How it ended.
    pub end: End,
}

/// All transactions of a run.
#[derive(Clone, Debug, Default)]
pub struct TransactionHistory {
    /// In any order. Anomalies name them by their positions.
    pub transactions: Vec<Transaction>,
}

/// The ways in which a history can be invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AnomalyKind {
    /// A list contains a number that no transaction has appended to it.
    UnknownNumber,
    /// A list contains a number twice.
    Duplicate,
    /// A list contains a number of an aborted transaction.
    AbortedRead,
    /// A read has seen some but not all of another transaction's appends to a key.
    IntermediateRead,
    /// An append of a committed transaction is missing in the final list.
    LostAppend,
    /// A list that was read is not the beginning of the final list.
    IncompatibleOrder,
    /// A transaction has not seen exactly its own earlier appends, or they took effect in another order.
    Internal,
    /// Transactions that depend on each other in a circle, each with the reason why it precedes the next.
    Cycle(Vec<(usize, Dependency)>),
}

/// Why a history is not strictly serializable.
#[derive(Clone, Debug)]
pub struct Anomaly {
    /// The rule that is broken.
    pub kind: AnomalyKind,
    /// The transactions and keys concerned.
    pub detail: String,
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.kind, self.detail)
    }
}

/// The origin of a number in a list.
#[derive(Clone, Copy)]
struct Writer {
    transaction: usize,
    /// Whether the transaction has appended nothing else to the key afterwards.
    is_last: bool,
}

/// The state of a check.
struct Checker<'a> {
    transactions: &'a [Transaction],
    rows: &'a BTreeMap<u64, Vec<u64>>,
    /// By key and number.
    writers: HashMap<(u64, u64), Writer>,
    /// The positions in the final lists, by key and number.
    places: HashMap<(u64, u64), usize>,
    graph: Graph,
}

impl TransactionHistory {
    /// Compares the transactions with the final lists of all keys, which were read after all of them had ended.
    pub fn check(&self, rows: &BTreeMap<u64, Vec<u64>>) -> Result<(), Anomaly> {
        let transactions = self.transactions.as_slice();
        let (writers, graph) = (writers(transactions), Graph::new(transactions.len()));
        let mut checker = Checker { transactions, rows, writers, places: HashMap::new(), graph };
        for (key, list) in rows {
            checker.add_order(*key, list)?;
        }
        let mut times = Vec::new();
        for (position, transaction) in transactions.iter().enumerate() {
            let is_seen = || appends(transaction).any(|append| checker.places.contains_key(&append));
            let answered = match transaction.end {
                End::Committed { at } => Some(at),
                End::Unknown if is_seen() => None,
                End::Unknown | End::Aborted => continue,
            };
            checker.add_steps(position)?;
            times.push((position, transaction.called, answered));
        }
        checker.graph.add_real_time(&times);
        let Some(cycle) = checker.graph.cycle() else { return Ok(()) };
        let members =
            cycle.iter().map(|(position, _)| format!("\n{position}: {:?}", transactions[*position]));
        Err(Anomaly { detail: members.collect(), kind: AnomalyKind::Cycle(cycle) })
    }
}

impl Checker<'_> {
    /// Adds the dependencies between the writers of a final list.
    fn add_order(&mut self, key: u64, list: &[u64]) -> Result<(), Anomaly> {
        let mut before = None;
        for (place, number) in list.iter().enumerate() {
            let Writer { transaction, .. } = self.writer(key, *number)?;
            if self.places.insert((key, *number), place).is_some() {
                return Err(self.anomaly(AnomalyKind::Duplicate, key, transaction));
            }
            if let Some(before) = before.replace(transaction) {
                self.graph.add(before, transaction, Dependency::WriteWrite(key));
            }
        }
        Ok(())
    }

    /// Checks the steps of a committed transaction, and adds the dependencies of its reads.
    fn add_steps(&mut self, position: usize) -> Result<(), Anomaly> {
        let mut own: HashMap<u64, Vec<u64>> = HashMap::new();
        for step in &self.transactions[position].steps {
            match step {
                Step::Append { key, number } => {
                    let place = |number: &u64| self.places.get(&(*key, *number));
                    let earlier = own.entry(*key).or_default();
                    if place(number).is_none() {
                        return Err(self.anomaly(AnomalyKind::LostAppend, *key, position));
                    }
                    if earlier.last().and_then(place) > place(number) {
                        return Err(self.anomaly(AnomalyKind::Internal, *key, position));
                    }
                    earlier.push(*number);
                }
                Step::Read { key, list } => {
                    let of_others = list.strip_suffix(own.entry(*key).or_default().as_slice());
                    let of_others =
                        of_others.ok_or_else(|| self.anomaly(AnomalyKind::Internal, *key, position))?;
                    self.add_read(position, *key, of_others)?;
                }
            }
        }
        Ok(())
    }

    /// Adds the dependencies of a read. `list` lacks the reader's own appends.
    fn add_read(&mut self, reader: usize, key: u64, list: &[u64]) -> Result<(), Anomaly> {
        let last = self.rows.get(&key).map_or(&[][..], Vec::as_slice);
        let Some(later) = last.strip_prefix(list) else {
            list.iter().try_for_each(|number| self.writer(key, *number).map(drop))?;
            return Err(self.anomaly(AnomalyKind::IncompatibleOrder, key, reader));
        };
        if let Some(number) = list.last() {
            match self.writer(key, *number)? {
                writer if writer.transaction == reader => {
                    return Err(self.anomaly(AnomalyKind::Internal, key, reader));
                }
                writer if !writer.is_last => {
                    return Err(self.anomaly(AnomalyKind::IntermediateRead, key, reader));
                }
                writer => self.graph.add(writer.transaction, reader, Dependency::WriteRead(key)),
            }
        }
        if let Some(number) = later.first() {
            let writer = self.writer(key, *number)?;
            self.graph.add(reader, writer.transaction, Dependency::ReadWrite(key));
        }
        Ok(())
    }

    /// The writer of a number that was seen.
    fn writer(&self, key: u64, number: u64) -> Result<Writer, Anomaly> {
        let Some(writer) = self.writers.get(&(key, number)) else {
            return Err(Anomaly {
                kind: AnomalyKind::UnknownNumber,
                detail: format!("{number} in key {key}"),
            });
        };
        match self.transactions[writer.transaction].end {
            End::Aborted => Err(self.anomaly(AnomalyKind::AbortedRead, key, writer.transaction)),
            End::Committed { .. } | End::Unknown => Ok(*writer),
        }
    }

    fn anomaly(&self, kind: AnomalyKind, key: u64, position: usize) -> Anomaly {
        let (transaction, last) = (&self.transactions[position], self.rows.get(&key));
        Anomaly { kind, detail: format!("key {key} ends as {last:?}\n{position}: {transaction:?}") }
    }
}

/// The keys and numbers that a transaction appends.
fn appends(transaction: &Transaction) -> impl DoubleEndedIterator<Item = (u64, u64)> {
    transaction.steps.iter().filter_map(|step| match step {
        Step::Append { key, number } => Some((*key, *number)),
        Step::Read { .. } => None,
    })
}

fn writers(transactions: &[Transaction]) -> HashMap<(u64, u64), Writer> {
    let mut writers = HashMap::new();
    for (position, transaction) in transactions.iter().enumerate() {
        let mut keys = HashSet::new();
        for (key, number) in appends(transaction).rev() {
            let other =
                writers.insert((key, number), Writer { transaction: position, is_last: keys.insert(key) });
            assert!(other.is_none(), "the workload appends {number} to key {key} twice");
        }
    }
    writers
}
