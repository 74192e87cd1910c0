use photondb_base::{Random, SeededRandom};

use super::Dependency::{ReadWrite, RealTime, WriteRead, WriteWrite};
use super::*;

const X: u64 = 0;
const Y: u64 = 1;

fn read(key: u64, list: &[u64]) -> Step {
    Step::Read { key, list: list.to_vec() }
}

fn append(key: u64, number: u64) -> Step {
    Step::Append { key, number }
}

/// A transaction that overlaps with all others.
fn ended(end: End, steps: &[Step]) -> Transaction {
    Transaction { called: 0, steps: steps.to_vec(), end }
}

fn committed(steps: &[Step]) -> Transaction {
    during(0, 100, steps)
}

fn during(called: u64, at: u64, steps: &[Step]) -> Transaction {
    Transaction { called, steps: steps.to_vec(), end: End::Committed { at } }
}

/// The anomaly of a history after which the keys have the lists `x` and `y`.
fn anomaly(transactions: &[Transaction], x: &[u64], y: &[u64]) -> Option<AnomalyKind> {
    let rows = BTreeMap::from([(X, x.to_vec()), (Y, y.to_vec())]);
    TransactionHistory { transactions: transactions.to_vec() }.check(&rows).err().map(|anomaly| anomaly.kind)
}

fn cycle(reasons: &[(usize, Dependency)]) -> Option<AnomalyKind> {
    Some(AnomalyKind::Cycle(reasons.to_vec()))
}

#[test]
fn interleaved_writes_are_a_cycle() {
    let history = [committed(&[append(X, 1), append(Y, 1)]), committed(&[append(X, 2), append(Y, 2)])];
    assert_eq!(anomaly(&history, &[2, 1], &[2, 1]), None);
    assert_eq!(anomaly(&history, &[1, 2], &[2, 1]), cycle(&[(0, WriteWrite(X)), (1, WriteWrite(Y))]));
}

#[test]
fn transactions_that_see_each_other_are_a_cycle() {
    let history = [committed(&[append(X, 1), read(Y, &[2])]), committed(&[append(Y, 2), read(X, &[1])])];
    assert_eq!(anomaly(&history, &[1], &[2]), cycle(&[(0, WriteRead(X)), (1, WriteRead(Y))]));
}

#[test]
fn lost_updates_and_skews_are_cycles() {
    let lost_update = [committed(&[read(X, &[]), append(X, 1)]), committed(&[read(X, &[]), append(X, 2)])];
    assert_eq!(anomaly(&lost_update, &[1, 2], &[]), cycle(&[(0, WriteWrite(X)), (1, ReadWrite(X))]));
    let read_skew = [committed(&[append(X, 1), append(Y, 1)]), committed(&[read(X, &[1]), read(Y, &[])])];
    assert_eq!(anomaly(&read_skew, &[1], &[1]), cycle(&[(0, WriteRead(X)), (1, ReadWrite(Y))]));
    let write_skew = [committed(&[read(X, &[]), append(Y, 1)]), committed(&[read(Y, &[]), append(X, 2)])];
    assert_eq!(anomaly(&write_skew, &[2], &[1]), cycle(&[(0, ReadWrite(X)), (1, ReadWrite(Y))]));
}

#[test]
fn a_stale_read_is_a_cycle_only_after_the_answer_to_the_write() {
    let history =
        |called| [during(0, 5, &[append(X, 1)]), during(called, 9, &[read(X, &[])]), during(0, 6, &[])];
    assert_eq!(anomaly(&history(5), &[1], &[]), None);
    assert_eq!(anomaly(&history(7), &[1], &[]), cycle(&[(0, RealTime), (1, ReadWrite(X))]));
}

#[test]
fn aborted_and_intermediate_states_are_never_seen() {
    let aborted = [ended(End::Aborted, &[read(Y, &[7]), append(X, 1)]), committed(&[read(X, &[1])])];
    assert_eq!(anomaly(&aborted[..1], &[], &[]), None);
    assert_eq!(anomaly(&aborted[..1], &[1], &[]), Some(AnomalyKind::AbortedRead));
    assert_eq!(anomaly(&aborted, &[], &[]), Some(AnomalyKind::AbortedRead));
    let intermediate = [committed(&[append(X, 1), append(X, 2)]), committed(&[read(X, &[1])])];
    assert_eq!(anomaly(&intermediate, &[1, 2], &[]), Some(AnomalyKind::IntermediateRead));
}

#[test]
fn final_lists_contain_exactly_the_committed_appends() {
    let history = [committed(&[append(X, 1)]), committed(&[append(X, 2)]), committed(&[read(X, &[1])])];
    assert_eq!(anomaly(&history, &[1, 2], &[]), None);
    assert_eq!(anomaly(&history, &[1], &[]), Some(AnomalyKind::LostAppend));
    assert_eq!(anomaly(&history, &[1, 2, 1], &[]), Some(AnomalyKind::Duplicate));
    assert_eq!(anomaly(&history, &[1, 2], &[1]), Some(AnomalyKind::UnknownNumber));
    assert_eq!(anomaly(&history, &[2, 1], &[]), Some(AnomalyKind::IncompatibleOrder));
}

#[test]
fn a_transaction_sees_its_own_earlier_appends() {
    let seeing = |first, second| [committed(&[read(X, first), append(X, 1), read(X, second), append(X, 2)])];
    assert_eq!(anomaly(&seeing(&[], &[1]), &[1, 2], &[]), None);
    assert_eq!(anomaly(&seeing(&[], &[]), &[1, 2], &[]), Some(AnomalyKind::Internal));
    assert_eq!(anomaly(&seeing(&[1], &[1]), &[1, 2], &[]), Some(AnomalyKind::Internal));
    let blind = [committed(&[append(X, 1), append(X, 2)])];
    assert_eq!(anomaly(&blind, &[2, 1], &[]), Some(AnomalyKind::Internal));
}

#[test]
fn unknown_commits_count_once_they_are_seen() {
    let unknown = ended(End::Unknown, &[read(Y, &[]), append(X, 1), append(Y, 1)]);
    let late = [unknown.clone(), during(50, 60, &[read(X, &[])])];
    assert_eq!(anomaly(&late, &[], &[]), None);
    assert_eq!(anomaly(&late, &[1], &[1]), None);
    assert_eq!(anomaly(&late, &[1], &[]), Some(AnomalyKind::LostAppend));
    let overtaken = [unknown, committed(&[append(Y, 2)])];
    assert_eq!(anomaly(&overtaken, &[], &[2]), None);
    assert_eq!(anomaly(&overtaken, &[1], &[2, 1]), cycle(&[(0, ReadWrite(Y)), (1, WriteWrite(Y))]));
}

#[test]
fn long_serial_histories_are_valid_in_any_order() {
    let (random, mut rows) = (SeededRandom::new(1), BTreeMap::<u64, Vec<u64>>::new());
    let mut history = TransactionHistory::default();
    for moment in 100..50_000 {
        let mut step = |number| {
            let key = moment / 10 + random.below(5);
            let list = rows.entry(key).or_default();
            if random.below(2) == 0 {
                return read(key, list);
            }
            list.push(number);
            append(key, number)
        };
        let steps: Vec<Step> = (0..=random.below(5)).map(|count| step(moment * 5 + count)).collect();
        history.transactions.push(during(moment - random.below(50), moment + random.below(50), &steps));
        let count = history.transactions.len();
        history.transactions.swap(count - 1, random.below(count as u64) as usize);
    }
    history.check(&rows).expect("no anomaly");
}
