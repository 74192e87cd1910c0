//! Runs random queries, changefeeds and writes under random row rules.
//!
//! `PHOTONDB_DIFFERENTIAL_RULES=n` sets the number of sets of rules, `PHOTONDB_DIFFERENTIAL_FIRST_SEED=n` the first seed,
//! and `PHOTONDB_DIFFERENTIAL_SEED=n` runs a single one.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use photondb::{Database, DatabaseOptions, Narrowing, RestrictedLimits};
use photondb_base::IndexKind;
use photondb_catalog::RuleField;
use photondb_differential::rules::{Embedded, Remote, Scenario, Subject, Tally, USER, prepare};
use photondb_storage::MemoryEngine;
use photondb_table::{
    Evaluator, IndexDefinition, IndexFunction, LocalShards, LocalShardsOptions, RowError, WriteHook,
};
use photondb_test_support::Cluster;

use crate::agreement::number;

/// Number of queries for each set of rules.
const CASES: u64 = 50;
/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(120);
/// Arguments for servers whose limits are no obstacle on a busy machine.
pub const WIDE_LIMITS: [&str; 6] = [
    "--restricted-rate",
    "1000000",
    "--restricted-time-ms",
    "120000",
    "--restricted-rows-read",
    "1000000000",
];

/// Runs some sets of rules, with the given seeds unless the environment names others. `begun` is called when the rules of
/// a set are stored.
pub fn judge(
    subject: &mut dyn Subject,
    options: &DatabaseOptions,
    (first, sample): (u64, u64),
    begun: &dyn Fn(),
) -> Result<Tally, String> {
    let seeds = number("PHOTONDB_DIFFERENTIAL_SEED").map(|seed| seed..seed + 1).unwrap_or_else(|| {
        let first = first + number("PHOTONDB_DIFFERENTIAL_FIRST_SEED").unwrap_or(0);
        let count = number("PHOTONDB_DIFFERENTIAL_RULES");
        first..first + count.unwrap_or_else(|| photondb_sample::size(sample, 10 * sample, "sets of rules"))
    });
    let mut scenario = Scenario::new(options).expect("the copy is created");
    let mut reports = Vec::new();
    for seed in seeds {
        scenario.begin(subject, seed).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        begun();
        // After a difference, the rows may no longer be those of the model.
        let judged = (0..CASES).try_for_each(|case| scenario.judge(subject, seed * CASES + case));
        reports.extend(judged.err().map(|report| format!("seed {seed}\n{report}\n")));
    }
    println!("{:?}", scenario.tally);
    if reports.is_empty() { Ok(scenario.tally) } else { Err(reports.join("\n")) }
}

#[track_caller]
pub fn assert_agreed(judged: Result<Tally, String>) {
    let tally = judged.unwrap_or_else(|reports| panic!("the rules differ from the copy:\n{reports}"));
    let is_varied = tally.answered_reads * 2 > tally.reads
        && [tally.changed_rows, tally.refused_rows, tally.feed_rows].iter().all(|rows| *rows > 0);
    assert!(
        is_varied || number("PHOTONDB_DIFFERENTIAL_SEED").is_some(),
        "too little was compared: {tally:?}"
    );
}

/// The options of a database whose limits are no obstacle on a busy machine.
fn wide_options() -> DatabaseOptions {
    let mut restricted_limits = RestrictedLimits::default();
    restricted_limits.duration_max = PATIENCE;
    restricted_limits.rows_read_max = u64::from(u32::MAX);
    DatabaseOptions { restricted_limits, ..DatabaseOptions::in_memory() }
}

/// A prepared database.
fn embedded(database: Database, user: &'static str) -> Embedded {
    let mut subject = Embedded { database: Arc::new(database), user };
    prepare(&mut subject).expect("the tables are created");
    subject
}

/// Whether each hidden index of the rules is ready.
fn readiness(subject: &Embedded) -> Vec<bool> {
    let state = subject.database.state();
    let rules = state.tables().filter_map(|table| table.rules.as_ref());
    rules.flat_map(|rules| rules.indexes.iter().map(|index| index.ready)).collect()
}

fn with_ready_indexes(narrowing: Narrowing, seeds: (u64, u64)) {
    let options = DatabaseOptions { narrowing, ..wide_options() };
    let mut subject = embedded(Database::open(&options).expect("a database"), USER);
    let observer = subject.clone();
    let wait = || {
        let end = Instant::now() + PATIENCE;
        while readiness(&observer).contains(&false) {
            assert!(Instant::now() < end, "a hidden index is not built");
            thread::sleep(Duration::from_millis(1));
        }
    };
    assert_agreed(judge(&mut subject, &options, seeds, &wait));
}

#[test]
fn a_user_sees_what_a_copy_of_the_visible_rows_shows() {
    with_ready_indexes(Narrowing::default(), (1, 5));
}

#[test]
#[ignore = "long run"]
fn filters_may_use_indexes() {
    with_ready_indexes(Narrowing { rows_min: 0, rows_per_key_min: 1 }, (100_000, 3));
}

/// Cannot load the functions of hidden indexes, so these never become ready.
struct WithoutHiddenIndexes(Arc<dyn Evaluator>);

impl Evaluator for WithoutHiddenIndexes {
    fn index_function(&self, stored: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        match RuleField::of_index_function(stored) {
            Some(_) => Err(RowError::new("This index is never built.")),
            None => self.0.index_function(stored),
        }
    }

    fn has_index_kind(&self, kind: &IndexKind) -> bool {
        self.0.has_index_kind(kind)
    }

    fn index_definition(&self, kind: &IndexKind, function: &[u8]) -> Result<IndexDefinition, RowError> {
        self.0.index_definition(kind, function)
    }

    fn write_hook(&self, stored: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        self.0.write_hook(stored)
    }
}

#[test]
fn rules_hold_without_their_hidden_indexes() {
    let options = wide_options();
    let database = Database::open_on(Arc::new(MemoryEngine::new()), &options, |_, evaluator, clock| {
        let (engine, evaluator) = (Arc::new(MemoryEngine::new()), Arc::new(WithoutHiddenIndexes(evaluator)));
        Arc::new(LocalShards::new(engine, evaluator, clock, LocalShardsOptions::default()))
    });
    let mut subject = embedded(database.expect("a database"), USER);
    let observer = subject.clone();
    let check = || assert!(!readiness(&observer).contains(&true));
    assert_agreed(judge(&mut subject, &options, (200_000, 3), &check));
}

/// The queries also begin while hidden indexes are being built.
#[test]
#[ignore = "long run; needs a cluster"]
fn rules_hold_through_a_follower() {
    let folder = tempfile::tempdir().expect("a folder");
    let connect =
        |server: &photondb_test_support::Server| Remote::connect(server.port()).expect("a connection");
    let create = |first: &_| prepare(&mut connect(first)).expect("the tables are created");
    let cluster = Cluster::start(folder.path(), None, &WIDE_LIMITS, create).expect("a cluster");
    let follower = &cluster.members[(cluster.leader().expect("a leader") + 1) % 3];
    let mut subject = connect(follower.server.as_ref().expect("it runs"));
    assert_agreed(judge(&mut subject, &DatabaseOptions::in_memory(), (300_000, 2), &|| {}));
}

#[test]
fn a_user_without_rules_is_detected() {
    let options = wide_options();
    let mut subject = embedded(Database::open(&options).expect("a database"), "admin");
    let mut scenario = Scenario::new(&options).expect("the copy is created");
    scenario.begin(&mut subject, 2).expect("the rules are stored");
    let differences = (0..20).filter(|seed| scenario.judge_read(&mut subject, *seed).is_err()).count();
    assert!(differences > 0, "`admin` sees the hidden rows");
}
