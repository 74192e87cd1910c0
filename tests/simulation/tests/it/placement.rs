//! Simulates placement from many seeds.

use photondb_simulation::{PlacementMistake, PlacementSummary, run_placement};

const SEEDS: u64 = 2000;
const SAMPLE_SEEDS: u64 = 30;
const MISTAKE_SEEDS_MAX: u64 = 100;

#[test]
fn clusters_heal_and_balance_at_a_bounded_rate() {
    let count = photondb_sample::size(SAMPLE_SEEDS, SEEDS, "seeds");
    let runs: Vec<_> = (1..=count).map(|seed| run_placement(seed, None)).collect();
    let violations = runs.iter().filter_map(|run| run.as_ref().err());
    let violations: Vec<_> = violations.map(|it| format!("seed {}: {}", it.seed, it.detail)).collect();
    assert!(violations.is_empty(), "{violations:#?}");
    let summaries: Vec<_> = runs.into_iter().flatten().collect();

    // Otherwise, the checks would be about nothing.
    let total = |figure: fn(&PlacementSummary) -> u64| summaries.iter().map(figure).sum::<u64>();
    assert!(total(|run| run.healed) > 2 * count);
    assert!(total(|run| run.redirected) > count);
    assert!(total(|run| run.returned) > count);
    assert!(total(|run| run.balanced) > 5 * count);
    assert!(total(|run| run.handed_over) > count / 10);
    assert!(total(|run| run.copied_tables) > 3 * count);
    assert!(total(|run| run.converted) > count / 3);
    assert!(total(|run| run.splits) > count / 5, "{}", total(|run| run.splits));
}

#[test]
#[ignore = "long run"]
fn planted_mistakes_are_found() {
    for (mistake, symptom) in [
        (PlacementMistake::IgnoreCopies, "still copying"),
        (PlacementMistake::HealAtOnce, "only restarts"),
        (PlacementMistake::AwaitTableMoves, "is not healed"),
        (PlacementMistake::IgnoreDisks, "without room"),
        (PlacementMistake::IgnoreFailures, "do not come to rest"),
        (PlacementMistake::ForgetRequests, "ends in the zones"),
    ] {
        let mut violations =
            (1..=MISTAKE_SEEDS_MAX).filter_map(|seed| run_placement(seed, Some(mistake)).err());
        assert!(violations.any(|violation| violation.detail.contains(symptom)), "{mistake:?} is not found");
    }
}
