//! Simulates clusters with groups from many seeds, with the same variables as the simulation of clusters.

use photondb_simulation::{GroupMistake, GroupRun, GroupSummary, run_groups};

use crate::shards::number;

const SEEDS: u64 = 2000;
const SAMPLE_SEEDS: u64 = 40;

fn run(seed: u64, is_verbose: bool) -> GroupSummary {
    run_groups(GroupRun { seed, mistake: None, is_verbose }).unwrap_or_else(|violation| panic!("{violation}"))
}

#[test]
fn transactions_across_groups_are_strictly_serializable() {
    if let Some(seed) = number("PHOTONDB_SIMULATION_SEED") {
        return println!("{:?}", run(seed, true));
    }
    let first = number("PHOTONDB_SIMULATION_FIRST_SEED").unwrap_or(1);
    let count = number("PHOTONDB_SIMULATION_SEEDS")
        .unwrap_or_else(|| photondb_sample::size(SAMPLE_SEEDS, SEEDS, "seeds"));
    let summaries: Vec<_> = (first..first + count).map(|seed| run(seed, false)).collect();

    // Otherwise, the checks would be about nothing.
    let expect = |name: &str, average_min: f64, of_run: fn(&GroupSummary) -> u64| {
        let total: u64 = summaries.iter().map(of_run).sum();
        println!("{total} {name} in {count} runs");
        assert!(total as f64 >= average_min * count as f64 || count < SAMPLE_SEEDS, "too few {name}");
    };
    expect("terms", 4.5, |run| run.terms);
    expect("full disks", 0.1, |run| run.full_disks);
    expect("writes", 10.0, |run| run.writes);
    expect("local commits", 5.0, |run| run.local_commits);
    expect("joint commits", 5.0, |run| run.joint_commits);
    expect("reserved commits", 2.0, |run| run.reserved_commits);
    expect("transactions at followers", 2.0, |run| run.follower_transactions);
    expect("deletions", 0.5, |run| run.deletions);
    expect("short reads", 1.0, |run| run.short_reads);
    expect("validations", 1.0, |run| run.validations);
    expect("joined batches", 0.5, |run| run.joined_batches);
    expect("moments", 5.0, |run| run.moments);
    expect("lazy reads", 3.0, |run| run.lazy_reads);
    expect("feeds", 1.0, |run| run.feeds);
    expect("reads across moves", 1.0, |run| run.reads_across_moves);
    expect("moves", 0.5, |run| run.moves);
    expect("increments", 2.0, |run| run.increments);
    expect("restored states", 20.0, |run| run.restored_states);
    expect("restores", 0.1, |run| run.restores);
    expect("halted groups", 0.02, |run| run.halted_groups);
}

#[test]
fn a_seed_determines_the_whole_run() {
    let summaries = [3, 4].map(|seed| run(seed, false));
    assert_eq!(summaries, [3, 4].map(|seed| run(seed, true)));
    assert_ne!(summaries[0].trace, summaries[1].trace);
}

/// `known_seed` only saves time: after a change of the protocol or the workload, another one may find the mistake.
fn assert_found(mistake: GroupMistake, known_seed: u64, symptom: &str) {
    let finds = |&seed: &u64| {
        run_groups(GroupRun { seed, mistake: Some(mistake), is_verbose: false })
            .is_err_and(|violation| violation.detail.contains(symptom))
    };
    let seed = [known_seed].into_iter().chain(1..=SEEDS).find(finds).expect("a seed finds the mistake");
    println!("seed {seed} finds {mistake:?}");

    // Without the mistake, it finds nothing.
    run(seed, false);
}

#[test]
#[ignore = "long run"]
fn a_snapshot_that_follows_a_moved_table_is_found() {
    assert_found(GroupMistake::ReadNewestHome, 481, "half of transaction");
}

#[test]
#[ignore = "long run"]
fn a_snapshot_with_states_from_both_sides_of_a_move_is_found() {
    assert_found(GroupMistake::IgnoreLaterMoves, 16, "half of transaction");
}

#[test]
fn a_statement_with_a_write_and_without_an_earlier_commit_is_found() {
    assert_found(GroupMistake::IgnoreDoubt, 20, "Cycle");
}

#[test]
#[ignore = "long run"]
fn reads_that_are_validated_behind_a_fence_are_found() {
    assert_found(GroupMistake::PassFencesWithReads, 1, "Cycle");
}

#[test]
fn a_statement_that_reads_several_moments_is_found() {
    assert_found(GroupMistake::SkipBarriers, 3, "Cycle");
}

#[test]
fn a_filter_with_the_index_of_another_view_is_found() {
    assert_found(GroupMistake::ReadNewestIndex, 1, "a filter");
}

#[test]
fn a_validation_that_ends_at_a_push_is_found() {
    assert_found(GroupMistake::ValidateUntilPush, 12, "Cycle");
}

#[test]
#[ignore = "long run"]
fn a_decision_that_is_forgotten_too_early_is_found() {
    assert_found(GroupMistake::ForgetDecisionsEarly, 36, "LostAppend");
}

#[test]
fn a_write_that_is_sent_twice_is_found() {
    assert_found(GroupMistake::RepeatWrites, 5, "Duplicate");
}

#[test]
fn a_backup_that_orders_joint_commits_by_time_is_found() {
    assert_found(GroupMistake::MergeByTime, 1, "a restored backup has half of transaction");
}

#[test]
#[ignore = "long run"]
fn a_backup_that_does_not_wait_for_a_move_is_found() {
    assert_found(GroupMistake::MergeAcrossMoves, 225, "restored backup");
}

#[test]
#[ignore = "long run"]
fn restored_servers_that_elect_each_other_are_found() {
    assert_found(GroupMistake::TrustRestoredDisks, 19, "without acknowledged entries");
}
