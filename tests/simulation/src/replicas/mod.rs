//! Simulates five replicas that write, crash, are copied and lose messages, while leaders and rules change. The server
//! stalls, reaches limits, rebuilds indexes, renames a column and is restored from backups.
//!
//! Each like adds 1 to the counter of a row, and its own id to a set. So the two differ if a like is applied twice.

mod client;
mod server;
mod trouble;

use std::collections::{BTreeMap, VecDeque};
use std::error::Error;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::{Random, SeededRandom};
use photondb_datum::{Datum, Text};
use photondb_storage::MemoryEngine;
use photondb_sync::{Mutation, Replica, RowWrite, Shape};

use self::client::Client;
use self::server::{Connection, Database};
use self::trouble::Trouble;

const CLIENTS: usize = 5;
const STEPS: usize = 500;
const GROUPS: u64 = 5;
/// Shape 0 is the table, and each other one a group.
const SHAPES: u64 = 4;
const KEYS: u64 = 36;
/// The rows with lower keys get likes, and are never deleted.
const LIKED_KEYS: u64 = 5;
/// The rounds in which all replicas must catch up, after the failures have ended.
const HEALING_ROUNDS: usize = 60;

type Rows = BTreeMap<u64, Datum>;
type Checked = Result<(), Box<dyn Error>>;

/// A rule of the server that a run breaks on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncMistake {
    /// An accepted mutation can run again.
    NoReceipt,
    /// A rejected one can.
    NoReceiptOfRejection,
    /// A checkpoint contains mutations that have not been answered.
    CheckpointBeforeAnswers,
    /// A follower sends a checkpoint before it has the answered mutations.
    StaleCheckpoint,
    /// Changes are lost without a reload.
    IgnoredOverflow,
    /// A connection keeps its former rules.
    IgnoredRuleChange,
    /// An error is judged without its reason.
    LostReason,
    /// Decimals are merged as strings.
    IgnoredTypes,
    /// A write to a renamed column is accepted.
    IgnoredRenaming,
}

impl SyncMistake {
    /// All of them.
    pub const ALL: [Self; 9] = [
        Self::NoReceipt,
        Self::NoReceiptOfRejection,
        Self::CheckpointBeforeAnswers,
        Self::StaleCheckpoint,
        Self::IgnoredOverflow,
        Self::IgnoredRuleChange,
        Self::LostReason,
        Self::IgnoredTypes,
        Self::IgnoredRenaming,
    ];
}

/// What has happened in a run without an error.
#[derive(Clone, Debug)]
pub struct ReplicaSummary {
    /// Number of accepted mutations.
    pub accepted: usize,
    /// Number of rejected mutations.
    pub rejected: usize,
    /// Number of answers from receipts.
    pub repeated: usize,
    /// Number of attempts that a passing trouble has failed.
    pub delayed: usize,
    /// The inputs and outputs of the first replica as JSON, for other implementations.
    pub replay: String,
}

/// Simulates replicas. Returns the first error.
pub fn run_replicas(seed: u64, mistake: Option<SyncMistake>) -> Result<ReplicaSummary, String> {
    let mut database = Database::default();
    database.rows = (0..KEYS).map(|id| (id, new_row(id))).collect();
    database.mistake = mistake;
    let mut clients: Vec<_> = (0..CLIENTS).map(|_| Client::new(MemoryEngine::new())).collect();
    clients[0].events = Some(Vec::new());
    let mut world = World {
        random: SeededRandom::new(seed),
        database: Arc::new(Mutex::new(database)),
        clients,
        late: Vec::new(),
        likes: Vec::new(),
        last_id: 0,
    };
    world
        .run()
        .map_err(|error| format!("seed {seed}: {error}\nreplay with PHOTONDB_SIMULATION_SEED={seed}"))?;
    let database = world.database.lock();
    let accepted = database.answers.values().filter(|answer| answer.is_ok()).count();
    let replay = format!("[{}]", world.clients[0].events.take().unwrap_or_default().join(","));
    Ok(ReplicaSummary {
        accepted,
        rejected: database.answers.len() - accepted,
        repeated: database.repeated,
        delayed: database.delayed,
        replay,
    })
}

struct World {
    random: SeededRandom,
    database: Arc<Mutex<Database>>,
    clients: Vec<Client>,
    /// The pushes of lost connections, which may still run.
    late: Vec<VecDeque<Mutation>>,
    /// The mutation and the row of each like.
    likes: Vec<(u128, u64)>,
    last_id: u128,
}

impl World {
    fn run(&mut self) -> Checked {
        for (number, client) in (0..).zip(&mut self.clients) {
            client.toggle_shape(number % 2)?;
        }
        for _ in 0..STEPS {
            self.step()?;
        }
        self.late.clear();
        self.end_trouble();
        for number in (0..CLIENTS).cycle().take(CLIENTS * HEALING_ROUNDS) {
            self.serve(number, true);
            self.deliver(number)?;
        }
        (0..CLIENTS).try_for_each(|number| self.check_end(number))?;
        let database = self.database.lock();
        database.broken.map_or(Ok(()), Err)?;
        for (key, row) in database.rows.range(..LIKED_KEYS) {
            let is_counted =
                |(id, liked): &&(u128, u64)| liked == key && database.answers.get(id) == Some(&Ok(()));
            check(
                self.likes.iter().filter(is_counted).count() as u64 == field(row, "likes"),
                "a counter is wrong",
            )?;
        }
        Ok(())
    }

    fn below(&self, limit: u64) -> u64 {
        self.random.next_u64() % limit
    }

    fn step(&mut self) -> Checked {
        let number = self.below(CLIENTS as u64) as usize;
        match self.below(424) {
            0..150 => (0..=self.below(3)).try_for_each(|_| self.deliver(number))?,
            150..290 => (0..=self.below(3)).for_each(|_| self.serve(number, self.below(4) > 0)),
            290..360 => self.write(number)?,
            360..368 => self.disconnect(number),
            368..372 => {
                self.disconnect(number);
                self.clients[number].restart();
            }
            372..380 => {
                let shape = self.below(SHAPES);
                self.clients[number].toggle_shape(shape)?;
            }
            380..383 => {
                let mut database = self.database.lock();
                database.hidden_group = self.below(GROUPS);
                database.rules_version += 1;
            }
            383..385 => self.database.lock().overflows += 1,
            385..387 => {
                self.disconnect(CLIENTS - 1);
                self.clients[CLIENTS - 1] = self.clients[CLIENTS - 2].copy();
            }
            // An election.
            387 => (0..CLIENTS).for_each(|number| self.disconnect(number)),
            388..392 => {
                self.end_trouble();
                self.database.lock().trouble =
                    Some(Trouble::ALL[self.below(Trouble::ALL.len() as u64) as usize]);
            }
            392..408 => self.end_trouble(),
            408 => self.database.lock().rename_notes(),
            409..411 => self.database.lock().back_up(),
            411 => {
                (0..CLIENTS).for_each(|number| self.disconnect(number));
                self.late.clear();
                self.database.lock().restore();
            }
            _ => {
                for mutation in self.late.iter_mut().filter_map(VecDeque::pop_front) {
                    drop(self.database.lock().run(&mutation));
                }
            }
        }
        Ok(())
    }

    fn end_trouble(&mut self) {
        let mut database = self.database.lock();
        if database.trouble.take() == Some(Trouble::LargeShapes) {
            // A server tries suspended shapes again by itself.
            database.rules_version += 1;
        }
    }

    fn disconnect(&mut self, number: usize) {
        self.late.extend(self.clients[number].disconnect().map(Connection::into_unanswered));
    }

    fn serve(&mut self, number: usize, reads: bool) {
        if self.clients[number]
            .connection
            .as_mut()
            .is_some_and(|connection| connection.step(&self.database, reads).is_err())
        {
            self.disconnect(number);
        }
    }

    /// After each checkpoint, a replica shows each of its likes once, unless it is rejected.
    fn deliver(&mut self, number: usize) -> Checked {
        let client = &mut self.clients[number];
        if !client.step()? {
            return Ok(());
        }
        let rows = client.rows();
        client.record_value("rows", &Datum::array(rows.values().cloned()));
        if client.is_suspended {
            // A suspended shape has the rows of an earlier checkpoint.
            return Ok(());
        }

        let database = self.database.lock();
        for (key, row) in rows.range(..LIKED_KEYS) {
            let tags = tags_of(row);
            check(client.has_twin || tags.len() as u64 == field(row, "likes"), "a like is shown twice")?;
            for (id, _) in
                self.likes.iter().filter(|(id, liked)| liked == key && !tags.contains(&whole(*id as u64)))
            {
                let is_own = client.written.iter().any(|mutation| mutation.id == *id);
                check(
                    !is_own
                        || database.undone.contains(id)
                        || database.answers.get(id).is_some_and(Result::is_err),
                    "a like has disappeared",
                )?;
            }
        }
        Ok(())
    }

    fn write(&mut self, number: usize) -> Checked {
        self.last_id += 1;
        let id = self.last_id;
        let rows = self.clients[number].rows();

        // The application may not have heard of the last renaming.
        let note = note_column(self.database.lock().renamings.saturating_sub(self.below(4) / 3));
        let mut writes = Vec::new();
        for key in [self.below(LIKED_KEYS), LIKED_KEYS + self.below(KEYS)] {
            let old = rows.get(&key).cloned();
            let new = match (&old, key < LIKED_KEYS, self.below(6)) {
                (_, _, 0) | (None, true, _) | (_, false, 1 | 2) => continue,
                (None, ..) => Some(with(&new_row(key), &note, whole(key))),
                (Some(row), true, 2..) => {
                    self.likes.push((id, key));
                    let tags = Datum::array(tags_of(row).into_iter().chain([whole(id as u64)]));
                    let row = &with(row, "bid", (bid_of(row) + self.below(15)).to_string().into());
                    Some(with(&with(row, "tags", tags), "likes", whole(field(row, "likes") + 1)))
                }
                (Some(row), _, 1 | 3) => Some(with(row, "group", whole(self.below(GROUPS)))),
                (Some(row), _, 4) => Some(with(row, "state", whole(id as u64))),
                (Some(_), ..) => None,
            };
            writes.push(RowWrite::new(shape(0).table, whole(key), old, new));
        }
        Ok(self.clients[number].write(Mutation::new(id, writes))?)
    }

    fn check_end(&mut self, number: usize) -> Checked {
        let database = self.database.lock();
        let client = &mut self.clients[number];
        check(
            client.replica.is_live() && Replica::pending_in(client.engine.as_ref())? == 0,
            "a replica does not catch up",
        )?;
        let mut expected = database.rows.clone();
        expected.retain(|_, row| {
            field(row, "group") != database.hidden_group
                && client.shapes.iter().any(|shape| is_in_shape(*shape, row))
        });
        check(client.rows() == expected, "a replica differs from its shapes")?;
        let rejected = client.replica.rejected()?;
        let refused =
            client.written.iter().filter(|mutation| database.answers.get(&mutation.id) != Some(&Ok(())));
        let undone: Vec<_> = database.undone.iter().map(|id| Datum::from(format!("{id:032x}"))).collect();
        let is_known = |id: &Datum| !undone.contains(id);
        let is_complete = refused
            .filter_map(|mutation| mutation.describe().get("id"))
            .filter(is_known)
            .eq(rejected.iter().filter_map(|record| record.get("id")).filter(is_known));
        client.record_value("rejected", &Datum::array(rejected));
        check(is_complete, "a write is neither accepted nor kept as rejected")
    }
}

fn check(holds: bool, error: &str) -> Checked {
    if holds { Ok(()) } else { Err(error.into()) }
}

fn shape(number: u64) -> Shape {
    let table = r#"[15,["rows"]]"#;
    let query =
        if number == 0 { table.to_owned() } else { format!(r#"[39,[{table},{{"group":{number}}}]]"#) };
    Shape::parse(&query).expect("a shape").0
}

fn is_in_shape(shape: u64, row: &Datum) -> bool {
    shape == 0 || field(row, "group") == shape
}

fn new_row(id: u64) -> Datum {
    Datum::object([("id", whole(id)), ("group", whole(id % GROUPS))])
}

fn whole(number: u64) -> Datum {
    Datum::Number(number as f64)
}

fn field(row: &Datum, name: &str) -> u64 {
    row.get(name).and_then(|value| value.as_number()).unwrap_or_default() as u64
}

fn bid_of(row: &Datum) -> u64 {
    row.get("bid").and_then(|bid| bid.as_str()?.parse().ok()).unwrap_or_default()
}

fn note_column(renamings: u64) -> Text {
    format!("note{renamings}").into()
}

fn tags_of(row: &Datum) -> Vec<Datum> {
    row.get("tags").and_then(|tags| Some(tags.as_array()?.to_vec())).unwrap_or_default()
}

fn with(row: &Datum, name: &str, value: Datum) -> Datum {
    Datum::Object(row.as_object().cloned().expect("an object").with(name.into(), value))
}
