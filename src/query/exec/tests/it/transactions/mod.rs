//! Transactions of one query and of several.

mod concurrent;
mod one_query;
mod several_queries;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use photondb_base::{Cancel, ManualClock};
use photondb_exec::{
    Answer, Executor, Failure, Principal, Request, StoredFunctions, TransactionMetrics, Transactions,
};
use photondb_storage::{Engine, MemoryEngine};

use crate::support::{self, answer_text, query_of};

const SERIALIZABLE: &str = r#"{"read_mode":"serializable"}"#;
const TRANSACTIONS: &str = "r.db('rethinkdb').table('transactions')";
const SUMS: &str = "r.table('accounts').orderBy('id')('sum')";

/// A database with the accounts `a` and `b`, which have 100 each, and an empty table `log`.
struct Bank {
    engine: Arc<dyn Engine>,
    executor: Executor,
    clock: Arc<ManualClock>,
    metrics: Arc<TransactionMetrics>,
    services: Arc<photondb_exec::Services>,
}

fn functions() -> StoredFunctions {
    StoredFunctions::new(Arc::new(ManualClock::default()))
}

impl Bank {
    fn new() -> Self {
        let engine: Arc<dyn Engine> = Arc::new(MemoryEngine::new());
        let (clock, metrics) = (Arc::new(ManualClock::default()), Arc::<TransactionMetrics>::default());
        let services = support::services(Arc::clone(&engine), functions());
        let services = Arc::new(photondb_exec::Services { clock: clock.clone(), ..services });
        let transactions = Transactions::new(clock.clone(), Arc::default(), Arc::clone(&metrics));
        let executor = Executor::new(Arc::clone(&services)).with_transactions(transactions);
        let bank = Self { engine, executor, clock, metrics, services };
        bank.plain("r.branch(r.dbList().contains('test'), null, r.dbCreate('test'))");
        bank.plain("[r.tableCreate('accounts'), r.tableCreate('log')]");
        bank.plain("r.table('accounts').insert([{id: 'a', sum: 100}, {id: 'b', sum: 100}])");
        bank
    }

    fn run(&self, user: &str, text: &str, options: &str) -> Result<Answer, Failure> {
        let (query, principal) = (query_of(text, options), Principal::embedded(user));
        self.executor.run(Request { query, principal, cancel: Cancel::default(), memory: Arc::default() })
    }

    /// The result of a query outside of transactions, which must not fail.
    fn plain(&self, text: &str) -> String {
        let answer = self.run("admin", text, "{}");
        assert!(answer.is_ok(), "{text}: {}", answer_text(answer));
        answer_text(answer)
    }

    fn index(&self, table: &str, arguments: &str) {
        self.plain(&format!("r.table('{table}').indexCreate({arguments})"));
        self.plain(&format!("r.table('{table}').indexWait()"));
    }

    /// The result or the error of a query that is a transaction.
    fn whole(&self, text: &str) -> String {
        answer_text(self.run("admin", text, SERIALIZABLE))
    }

    fn begin(&self) -> Open<'_> {
        self.begin_as("admin", "{}")
    }

    fn begin_as<'a>(&'a self, user: &'a str, row: &str) -> Open<'a> {
        let id =
            answer_text(self.run(user, &format!("{TRANSACTIONS}.insert({row})('generated_keys')(0)"), "{}"));
        assert_eq!(id.len(), 38, "{id}");
        Open { bank: self, user, id }
    }

    fn retries(&self) -> u64 {
        count(&self.metrics.retries)
    }

    fn assert_indexes_are_right(&self) {
        assert_eq!(support::problems(&self.engine, functions()), 0);
    }
}

fn count(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}

/// An open transaction.
#[derive(Clone)]
struct Open<'a> {
    bank: &'a Bank,
    user: &'a str,
    /// With its quotes.
    id: String,
}

impl Open<'_> {
    fn run(&self, text: &str) -> String {
        let options = format!(r#"{{"read_mode":{{"transaction":{}}}}}"#, self.id);
        answer_text(self.bank.run(self.user, text, &options))
    }

    fn on_row(&self, rest: &str) -> String {
        answer_text(self.bank.run(self.user, &format!("{TRANSACTIONS}.get({}){rest}", self.id), "{}"))
    }

    /// `1`, or the error.
    fn commit(&self) -> String {
        self.on_row(".update({state: 'committed'})('replaced')")
    }
}

fn add(account: &str, amount: i64) -> String {
    format!(
        "r.table('accounts').get('{account}').update(row => \
         r.branch(row('sum').add({amount}).ge(0), {{sum: row('sum').add({amount})}}, r.error('too little')))('replaced')"
    )
}

#[track_caller]
fn assert_contains(found: &str, part: &str) {
    assert!(found.contains(part), "`{part}` is missing in: {found}");
}
