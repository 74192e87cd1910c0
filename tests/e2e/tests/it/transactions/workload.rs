//! Clients that read lists and append to them, by key and by index range, and record what they see.

use std::collections::{BTreeMap, HashMap};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use photondb_base::{Random, SystemRandom};
use photondb_simulation::{Anomaly, End, Step, Transaction, TransactionHistory};
use photondb_test_support::{Connection, Server};
use serde_json::{Value, json};

use super::PATIENCE;
use crate::reql::{Ask, term_of};

pub const TABLES: u64 = 3;
/// Number of keys with the same value in the index. Consecutive keys are in different tables.
const BUCKET_KEYS: u64 = 3 * TABLES;
/// After so many transactions, the clients move on by one bucket. So they keep meeting absent rows.
const BUCKET_TRANSACTIONS: u64 = 25;
const OPERATIONS_MAX: u64 = 5;
const TRANSACTIONS: &str = "r.db('rethinkdb').table('transactions')";
const OP_FAILED: u64 = 4_100_000;
const OP_INDETERMINATE: u64 = 4_200_000;

/// How a client runs its operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Style {
    /// As one serializable query.
    OneQuery,
    /// As the queries of an open transaction, each at any server.
    Interactive,
    /// A single append without a transaction.
    Plain,
    /// Several queries without a transaction.
    Unprotected,
}

#[derive(Clone, Copy)]
enum Operation {
    Get(u64),
    /// Reads the rows of a table in this bucket and the next one.
    Range {
        table: u64,
        bucket: u64,
    },
    Append {
        key: u64,
        number: u64,
    },
}

/// What the clients share.
#[derive(Default)]
pub struct Workload {
    pub is_over: AtomicBool,
    ports: Mutex<Vec<u16>>,
    /// Orders calls and answers, and supplies the numbers to append.
    clock: AtomicU64,
    begun: AtomicU64,
    ended: Mutex<Vec<(Style, Transaction)>>,
}

/// Spreads the keys over all shards.
fn id(key: u64) -> String {
    format!("{:016x}", key.wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

impl Operation {
    fn text(self) -> String {
        let row = |key: u64| format!("r.table('t{}').get('{}')", key % TABLES, id(key));
        match self {
            Self::Get(key) => format!("{}('list').default([])", row(key)),
            Self::Range { table, bucket } => {
                let rows =
                    format!("r.table('t{table}').between({bucket}, {}, {{index: 'bucket'}})", bucket + 2);
                format!("{rows}.pluck('key', 'list').coerceTo('array')")
            }
            Self::Append { key, number } => {
                // Short documents are not worth replacing by stubs.
                let fields =
                    format!("key: {key}, bucket: {}, padding: '{}'", key / BUCKET_KEYS, "x".repeat(200));
                let new = format!(
                    "{{id: '{}', {fields}, list: old('list').default([]).append({number})}}",
                    id(key)
                );
                format!("{}.replace(old => ({new}))", row(key))
            }
        }
    }

    /// Adds what the operation has done. Without an answer, only appends are known.
    fn record(self, answer: Option<&Value>, steps: &mut Vec<Step>) {
        match (self, answer) {
            (Self::Append { key, number }, _) => {
                assert!(answer.is_none_or(|summary| summary["errors"] == 0), "{answer:?}");
                steps.push(Step::Append { key, number });
            }
            (Self::Get(key), Some(list)) => steps.push(Step::Read { key, list: numbers(list) }),
            (Self::Range { table, bucket }, Some(rows)) => {
                let mut found = lists(rows);
                for key in
                    (bucket * BUCKET_KEYS..(bucket + 2) * BUCKET_KEYS).filter(|key| key % TABLES == table)
                {
                    steps.push(Step::Read { key, list: found.remove(&key).unwrap_or_default() });
                }
                assert!(found.is_empty(), "rows outside of the range: {found:?}");
            }
            (_, None) => {}
        }
    }
}

fn numbers(list: &Value) -> Vec<u64> {
    serde_json::from_value(list.clone()).expect("a list of numbers")
}

fn lists(rows: &Value) -> BTreeMap<u64, Vec<u64>> {
    let rows = rows.as_array().expect("rows").iter();
    rows.map(|row| (row["key"].as_u64().expect("a key"), numbers(&row["list"]))).collect()
}

impl Workload {
    pub fn new(ports: impl IntoIterator<Item = u16>) -> Self {
        Self { ports: Mutex::new(ports.into_iter().collect()), ..Self::default() }
    }

    pub fn set_port(&self, server: usize, port: u16) {
        self.ports.lock().expect("no panic")[server] = port;
    }

    /// Number of acknowledged commits in a style.
    pub fn commits(&self, style: Style) -> usize {
        let ended = self.ended.lock().expect("no panic");
        ended
            .iter()
            .filter(|(own, transaction)| *own == style && matches!(transaction.end, End::Committed { .. }))
            .count()
    }

    /// Runs transactions until the workload is over.
    pub fn run_client(&self, style: Style) {
        let mut client =
            Client { workload: self, random: SystemRandom::default(), connections: HashMap::new() };
        while !self.is_over.load(Ordering::Relaxed) {
            let (operations, mut steps) = (client.choose(style), Vec::new());
            let called = self.now();
            let result = match style {
                Style::OneQuery => client.run_at_once(&operations, &mut steps),
                Style::Interactive => client.run_interactively(&operations, &mut steps),
                Style::Plain | Style::Unprotected => client.run_each(&operations, &json!({}), &mut steps),
            };
            let end = result.err().unwrap_or_else(|| End::Committed { at: self.now() });
            self.ended.lock().expect("no panic").push((style, Transaction { called, steps, end }));
            // Leave the servers some time for elections, and the other styles a chance.
            if result.is_err() || style == Style::Plain {
                thread::sleep(Duration::from_millis(10));
            }
        }
    }

    /// Compares the history with the content of the tables.
    pub fn check(&self, server: &Server) -> Result<(), Anomaly> {
        let mut connection = server.connect().expect("a connection");
        connection.timeout = PATIENCE;
        let mut read =
            |table| connection.ask(&format!("r.table('t{table}').hasFields('key')")).expect("all rows");
        let rows = (0..TABLES).flat_map(|table| lists(&read(table))).collect();
        let ended = self.ended.lock().expect("no panic");
        let transactions = ended.iter().map(|(_, transaction)| transaction.clone()).collect();
        TransactionHistory { transactions }.check(&rows)
    }

    fn now(&self) -> u64 {
        self.clock.fetch_add(1, Ordering::SeqCst)
    }
}

struct Client<'a> {
    workload: &'a Workload,
    random: SystemRandom,
    /// By port.
    connections: HashMap<u16, Connection>,
}

impl Client<'_> {
    fn choose(&self, style: Style) -> Vec<Operation> {
        let bucket = self.workload.begun.fetch_add(1, Ordering::Relaxed) / BUCKET_TRANSACTIONS;
        let key = || bucket * BUCKET_KEYS + self.random.below(2 * BUCKET_KEYS);
        let append = || Operation::Append { key: key(), number: self.workload.now() };
        let any = |_| match self.random.below(6) {
            0 => Operation::Range { table: self.random.below(TABLES), bucket },
            1 | 2 => Operation::Get(key()),
            _ => append(),
        };
        match style {
            Style::Plain => vec![append()],
            _ => (0..=self.random.below(OPERATIONS_MAX)).map(any).collect(),
        }
    }

    fn run_at_once(&mut self, operations: &[Operation], steps: &mut Vec<Step>) -> Result<(), End> {
        let texts: Vec<String> = operations.iter().map(|operation| operation.text()).collect();
        let answers =
            self.ask(&format!("r.expr([{}])", texts.join(", ")), &json!({ "read_mode": "serializable" }));
        for (position, operation) in operations.iter().enumerate() {
            operation.record(answers.as_ref().ok().map(|answers| &answers[position]), steps);
        }
        answers.map(drop)
    }

    fn run_interactively(&mut self, operations: &[Operation], steps: &mut Vec<Step>) -> Result<(), End> {
        let begin = format!("{TRANSACTIONS}.insert({{}})('generated_keys')(0)");
        let id = self.ask(&begin, &json!({})).map_err(|_| End::Aborted)?;
        let result = self.run_each(operations, &json!({ "read_mode": { "transaction": id } }), steps);
        if result.is_err() || self.random.below(10) == 0 {
            // Without a commit nothing is written, even if this fails.
            drop(self.ask(&format!("{TRANSACTIONS}.get({id}).delete()"), &json!({})));
            return Err(End::Aborted);
        }
        let summary =
            self.ask(&format!("{TRANSACTIONS}.get({id}).update({{state: 'committed'}})"), &json!({}))?;
        assert_eq!(summary["replaced"], 1, "{summary}");
        Ok(())
    }

    fn run_each(
        &mut self,
        operations: &[Operation],
        options: &Value,
        steps: &mut Vec<Step>,
    ) -> Result<(), End> {
        operations.iter().try_for_each(|operation| {
            let answer = self.ask(&operation.text(), options);
            operation.record(answer.as_ref().ok(), steps);
            answer.map(drop)
        })
    }

    /// Runs a query at any server that accepts a connection. The error is what is known about its writes.
    fn ask(&mut self, text: &str, options: &Value) -> Result<Value, End> {
        let ports = self.workload.ports.lock().expect("no panic").clone();
        let first = self.random.below(ports.len() as u64) as usize;
        let connect = |port: &u16| {
            let open = || Connection::open(*port, "admin", "", PATIENCE).ok();
            Some((*port, self.connections.remove(port).or_else(open)?))
        };
        let connected = ports.iter().cycle().skip(first).take(ports.len()).find_map(connect);
        let (port, mut connection) = connected.ok_or(End::Aborted)?;
        let answer = connection.run(&format!("[1,{},{options}]", term_of(text)), PATIENCE);
        let mut response = answer.map_err(|_| End::Unknown)?.response;
        self.connections.insert(port, connection);
        match response.error {
            _ if !response.is_error() => Ok(response.rows.remove(0)),
            Some(OP_FAILED) => Err(End::Aborted),
            Some(OP_INDETERMINATE) => Err(End::Unknown),
            _ => panic!("{text}: {response:?}"),
        }
    }
}
