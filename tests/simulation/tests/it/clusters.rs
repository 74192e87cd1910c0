//! Simulates clusters from many seeds.
//!
//! `PHOTONDB_SIMULATION_SEEDS=10000` sets the number of runs, `PHOTONDB_SIMULATION_FIRST_SEED=n` the first
//! one. `PHOTONDB_SIMULATION_SEED=n` repeats a single run and prints its last events.

use std::env;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use photondb_simulation::{Mistake, Run, Summary, Violation, run};

const SEEDS: u64 = 200;
const SAMPLE_SEEDS: u64 = 60;
const THREADS: usize = 2;

fn number(name: &str) -> Option<u64> {
    env::var(name).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{name} is not a number")))
}

/// Every third cluster also runs transactions.
fn has_transactions(seed: u64) -> bool {
    seed.is_multiple_of(3)
}

/// Runs seeds on several threads until one of them fails.
fn run_all(first: u64, count: u64, mistake: Option<Mistake>) -> Result<Vec<Summary>, Violation> {
    let next = AtomicU64::new(first);
    let work = || {
        let mut summaries = Vec::new();
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= first + count {
                return Ok(summaries);
            }
            summaries.push(
                run(Run { seed, mistake, has_transactions: has_transactions(seed), is_verbose: false })
                    .inspect_err(|_| {
                        next.store(u64::MAX / 2, Ordering::Relaxed);
                    })?,
            );
        }
    };
    thread::scope(|scope| {
        let threads: Vec<_> = (0..THREADS).map(|_| scope.spawn(work)).collect();
        let results: Result<Vec<_>, _> =
            threads.into_iter().map(|thread| thread.join().expect("a thread panicked")).collect();
        results.map(|summaries| summaries.concat())
    })
}

#[test]
fn clusters_survive_all_failures() {
    if let Some(seed) = number("PHOTONDB_SIMULATION_SEED") {
        match run(Run { seed, mistake: None, has_transactions: has_transactions(seed), is_verbose: true }) {
            Ok(summary) => println!("seed {seed}: {summary:?}"),
            Err(violation) => panic!("{violation}"),
        }
        return;
    }
    let first = number("PHOTONDB_SIMULATION_FIRST_SEED").unwrap_or(1);
    let count = number("PHOTONDB_SIMULATION_SEEDS")
        .unwrap_or_else(|| photondb_sample::size(SAMPLE_SEEDS, SEEDS, "seeds"));
    let summaries = run_all(first, count, None).unwrap_or_else(|violation| panic!("{violation}"));
    let sum = |number: fn(&Summary) -> u64| summaries.iter().map(number).sum::<u64>();
    let (writes, reads, terms, copies) =
        (sum(|s| s.writes), sum(|s| s.reads), sum(|s| s.terms), sum(|s| s.copies));
    let repairs = sum(|s| s.repairs);
    let restores = sum(|s| s.restores);
    println!(
        "{count} clusters: {writes} writes, {reads} reads, {terms} terms, {copies} copies, {repairs} repairs, {restores} restores"
    );
    let (commits, conflicts) = (sum(|s| s.commits), sum(|s| s.conflicts));
    println!("{commits} transactions, {conflicts} conflicts");
    assert!(commits > 50 * count && conflicts > 5 * count || count < SAMPLE_SEEDS);
    // Otherwise, the failures would prevent what the checks are about.
    let is_enough = writes > 50 * count && reads > 50 * count && terms > 2 * count && copies > 2 * count;
    assert!(is_enough && repairs > count / 4 && restores > count / 20 || count < SAMPLE_SEEDS);
}

#[test]
fn a_seed_determines_the_whole_run() {
    for seed in [3, 64] {
        let summaries = [false, true].map(|is_verbose| {
            run(Run { seed, mistake: None, has_transactions: has_transactions(seed), is_verbose })
                .unwrap_or_else(|violation| panic!("{violation}"))
        });
        assert_eq!(summaries[0], summaries[1]);
    }
}

#[test]
#[ignore = "long run"]
fn broken_rules_are_found() {
    for mistake in [
        Mistake::EvaluateTooEarly,
        Mistake::ProposeInAnyTerm,
        Mistake::ForwardProposals,
        Mistake::AnswerWithoutLease,
        Mistake::IgnoreSyncs,
        Mistake::SkipValidation,
        Mistake::IgnoreProposedBatches,
    ] {
        let violation = run_all(1, 500, Some(mistake)).expect_err("the checks do not notice the mistake");
        println!("{mistake:?}: {}", violation.detail);
    }
}

#[test]
fn replicas_that_wait_for_a_further_write_are_found() {
    for mistake in [Mistake::AnnounceOnlyInHeartbeats, Mistake::AnnounceOnlyInAppends] {
        let violation = |seed| {
            run(Run { seed, mistake: Some(mistake), has_transactions: false, is_verbose: false }).err()
        };
        let found = (1..20).filter_map(violation).find(|found| found.detail.contains("lacks the last write"));
        println!("{mistake:?}: {}", found.expect("the check notices the mistake"));
    }
}
