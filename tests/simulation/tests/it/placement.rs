//! Simulates automatic sharding from many seeds.

use photondb_simulation::{PlacementMistake, run_placement};

const SEEDS: u64 = 5000;
const SAMPLE_SEEDS: u64 = 100;

#[test]
fn clusters_heal_and_balance_at_a_bounded_rate() {
    let count = photondb_sample::size(SAMPLE_SEEDS, SEEDS, "seeds");
    let run = |seed| run_placement(seed, None).unwrap_or_else(|violation| panic!("{violation}"));
    let summaries: Vec<_> = (1..=count).map(run).collect();

    // Otherwise, the checks would be about nothing.
    assert!(summaries.iter().map(|run| run.healed).sum::<u64>() > 2 * count);
    assert!(summaries.iter().map(|run| run.balanced).sum::<u64>() > 10 * count);
    assert!(summaries.iter().map(|run| run.handed_over).sum::<u64>() > count);
}

#[test]
fn planted_mistakes_are_found() {
    for (mistake, symptoms) in [
        (PlacementMistake::IgnoreCopies, &["still copying", "at once"][..]),
        (PlacementMistake::HealAtOnce, &["only restarts"]),
        (PlacementMistake::IgnoreTags, &["another tag"]),
    ] {
        let violation = (1..=SAMPLE_SEEDS).find_map(|seed| run_placement(seed, Some(mistake)).err());
        let detail = violation.expect("a seed finds the mistake").detail;
        assert!(symptoms.iter().any(|symptom| detail.contains(symptom)), "{mistake:?}: {detail}");
    }
}
