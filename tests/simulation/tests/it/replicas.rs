//! Simulates the replicas of applications from many seeds, with the same variables as the simulation of clusters.

use photondb_simulation::{SyncMistake, run_replicas};

use crate::shards::number;

#[test]
fn replicas_end_with_their_shapes_and_writes_apply_once() {
    let count =
        || number("PHOTONDB_SIMULATION_SEEDS").unwrap_or_else(|| photondb_sample::size(100, 10_000, "seeds"));
    let seeds = number("PHOTONDB_SIMULATION_SEED").map_or_else(|| 1..=count(), |seed| seed..=seed);
    let mut totals = [0; 4];
    for seed in seeds.clone() {
        let summary = run_replicas(seed, None).unwrap_or_else(|error| panic!("{error}"));
        totals = [
            totals[0] + summary.accepted,
            totals[1] + summary.rejected,
            totals[2] + summary.repeated,
            totals[3] + summary.delayed,
        ];
    }
    println!("accepted, rejected, repeated and delayed mutations: {totals:?}");
    assert!(totals.iter().all(|total| *total >= seeds.clone().count() - 1));
}

#[test]
fn planted_mistakes_are_found() {
    for mistake in SyncMistake::ALL {
        assert!((1..200).any(|seed| run_replicas(seed, Some(mistake)).is_err()), "{mistake:?}");
    }
}
