//! Random queries have the same result over evicted documents and over arrays.

use std::env;

use photondb::DatabaseOptions;
use photondb_differential::{World, judge_seed};

/// Number of queries; `PHOTONDB_DIFFERENTIAL_QUERIES` sets another one.
const QUERIES: u64 = 300;

#[test]
fn evicted_tables_agree_with_arrays() {
    let queries = env::var("PHOTONDB_DIFFERENTIAL_QUERIES");
    let queries = queries.map_or_else(
        |_| photondb_sample::size(100, QUERIES, "queries"),
        |queries| queries.parse().expect("a number of queries"),
    );
    let open =
        |options: &DatabaseOptions| photondb_shards::open_evicted(options).map(|(database, _)| database);
    let world = World::opened_by(&open).expect("databases are filled");
    let mut answered = 0;
    for seed in 1..=queries {
        match judge_seed(&world, seed) {
            Ok(with_answer) => answered += u64::from(with_answer),
            Err(disagreement) => panic!("{disagreement}"),
        }
    }
    assert!(answered * 2 > queries, "most queries fail: {answered} of {queries} had an answer");
}
