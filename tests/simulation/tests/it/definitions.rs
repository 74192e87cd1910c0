//! Simulates definitions within transactions from many seeds, with the same variables as the simulation of clusters.

use photondb_simulation::{DefinitionSummary, run_definitions};

use crate::shards::number;

const SEEDS: u64 = 2000;
const SAMPLE_SEEDS: u64 = 20;

fn run(seed: u64) -> DefinitionSummary {
    run_definitions(seed).unwrap_or_else(|violation| panic!("{violation}"))
}

#[test]
fn definitions_belong_to_their_transactions() {
    if let Some(seed) = number("PHOTONDB_SIMULATION_SEED") {
        return println!("{:?}", run(seed));
    }
    let first = number("PHOTONDB_SIMULATION_FIRST_SEED").unwrap_or(1);
    let count = number("PHOTONDB_SIMULATION_SEEDS")
        .unwrap_or_else(|| photondb_sample::size(SAMPLE_SEEDS, SEEDS, "seeds"));
    let summaries: Vec<_> = (first..first + count).map(run).collect();

    // Otherwise, the checks would be about nothing.
    let expect = |name: &str, average_min: f64, of_run: fn(&DefinitionSummary) -> u64| {
        let total: u64 = summaries.iter().map(of_run).sum();
        println!("{total} {name} in {count} runs");
        assert!(total as f64 >= average_min * count as f64 || count < SAMPLE_SEEDS, "too few {name}");
    };
    expect("commits", 5.0, |run| run.commits);
    expect("returns", 2.0, |run| run.returns);
    expect("indexes", 5.0, |run| run.indexes);
    expect("failed indexes", 0.1, |run| run.failed_indexes);
    expect("duplicates", 0.3, |run| run.duplicates);
    expect("copies", 1.0, |run| run.copies);
    expect("failovers", 0.5, |run| run.failovers);
    expect("broken indexes", 0.3, |run| run.broken_indexes);
}

#[test]
fn a_seed_determines_the_whole_run() {
    assert_eq!(run(3), run(3));
    assert_ne!(run(3).trace, run(4).trace);
}
