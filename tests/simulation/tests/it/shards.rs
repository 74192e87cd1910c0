//! Simulates sharded tables from many seeds, with the same variables as the simulation of clusters.

use std::env;

use photondb_simulation::{ShardSummary, run_shards};

const SEEDS: u64 = 200;
const SAMPLE_SEEDS: u64 = 60;

pub(crate) fn number(name: &str) -> Option<u64> {
    env::var(name).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{name} is not a number")))
}

#[test]
fn documents_survive_random_administration() {
    let (first, count) = match number("PHOTONDB_SIMULATION_SEED") {
        Some(seed) => (seed, 1),
        None => (
            number("PHOTONDB_SIMULATION_FIRST_SEED").unwrap_or(1),
            number("PHOTONDB_SIMULATION_SEEDS")
                .unwrap_or_else(|| photondb_sample::size(SAMPLE_SEEDS, SEEDS, "seeds")),
        ),
    };
    let run = |seed| run_shards(seed).unwrap_or_else(|error| panic!("{error}"));
    let summaries: Vec<ShardSummary> = (first..first + count).map(run).collect();
    let sum = |number: fn(&ShardSummary) -> u64| summaries.iter().map(number).sum::<u64>();
    let (fetched, outdated) = (sum(|s| s.fetched), sum(|s| s.fetched_outdated));
    let (removals, copies, repairs) = (sum(|s| s.removals), sum(|s| s.copies), sum(|s| s.repairs));
    let refused = sum(|s| s.failed_repairs);
    println!(
        "{count} tables: {fetched} fetches, {outdated} of old versions, {removals} removals, {copies} copies, {repairs} repairs, {refused} refused"
    );
    let (changes, failed_feeds) = (sum(|s| s.changes), sum(|s| s.failed_feeds));
    println!("{changes} changes in feeds, {failed_feeds} feeds that ended with an error");
    // Otherwise, the checks would be about nothing.
    let is_enough = fetched > 500 * count && outdated > 50 * count && removals > count && copies > count;
    assert!(is_enough && changes > 500 * count && repairs > count / 4 || count < SAMPLE_SEEDS);
    assert!(refused > 0 || count < SEEDS, "no repair was refused");
}

#[test]
fn a_seed_determines_the_whole_run() {
    assert_eq!([3, 4].map(run_shards), [3, 4].map(run_shards));
}
