//! Partitioned tables, at a server without a replica, must answer like the tables of a single server.

use photondb::DatabaseOptions;
use photondb_differential::rules::{Remote, Scenario, prepare};
use photondb_test_support::PartitionedCluster;

use crate::agreement::number;
use crate::rules::{WIDE_LIMITS, assert_agreed, judge};

/// Compares reads, writes and changefeeds: first those of `admin`, then those of a user under row rules.
fn compare(partition: &'static str, first_seed: u64) {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = PartitionedCluster::start(folder.path(), partition, &WIDE_LIMITS).expect("a cluster");
    let mut admin = Remote::connect_as(cluster.port(), "admin").expect("a connection").partitioned();
    prepare(&mut admin).expect("the tables are created");
    let options = DatabaseOptions::in_memory();

    let first = first_seed + number("PHOTONDB_DIFFERENTIAL_FIRST_SEED").unwrap_or(0);
    let count = number("PHOTONDB_DIFFERENTIAL_QUERIES")
        .unwrap_or_else(|| photondb_sample::size(60, 1_000, "queries"));
    let mut scenario = Scenario::new(&options).expect("the copy is created");
    scenario.begin_without_rules(&mut admin, first).expect("the tables are filled");
    let mut differences = 0;
    for seed in first..first + count {
        if let Err(report) = scenario.judge(&mut admin, seed) {
            println!("seed {seed}\n{report}\n");
            differences += 1;
            scenario.begin_without_rules(&mut admin, seed).expect("the tables are filled again");
        }
    }
    let tally = scenario.tally;
    println!("{tally:?}");

    let mut user = Remote::connect(cluster.port()).expect("a connection").partitioned();
    assert_agreed(judge(&mut user, &options, (first_seed, 1), &|| {}));
    assert_eq!(differences, 0, "the answers to `admin` differ, see above");
    let is_varied = tally.answered_reads * 2 > tally.reads && tally.changed_rows > 0 && tally.feed_rows > 0;
    assert!(is_varied, "too little was compared: {tally:?}");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn partitions_by_key_equal_one_server() {
    compare("key", 400_000);
}

/// Keys that are not arrays are hashed whole, so this also covers most of `key`.
#[test]
#[ignore = "long run; needs a cluster"]
fn partitions_by_prefix_equal_one_server() {
    compare("prefix", 500_001);
}
