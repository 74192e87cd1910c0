//! The column cache never changes a result, its order, its rounding or an error.
//!
//! `PHOTONDB_DIFFERENTIAL_QUERIES=n` sets the number of queries, and `PHOTONDB_DIFFERENTIAL_FIRST_SEED=n` the seed.

mod behaviour;
pub mod scans;
pub mod subject;

use photondb_differential::{Dice, World, query};
use photondb_reql::{TermType, decode_term};
use photondb_storage::Engine;
use photondb_table::Shards;

use crate::agreement::number;
use subject::{OFF, ON, Subject, TINY, TINY_BYTES, shown, wire};

pub const KEYS: u64 = 2400;

pub fn seeds(sample: u64, all: u64) -> std::ops::Range<u64> {
    let first = number("PHOTONDB_DIFFERENTIAL_FIRST_SEED").unwrap_or(1);
    first
        ..first
            + number("PHOTONDB_DIFFERENTIAL_QUERIES")
                .unwrap_or_else(|| photondb_sample::size(sample, all, "queries"))
}

pub fn insert(dice: &Dice, keys: impl Iterator<Item = u64>) -> String {
    let documents: Vec<_> = keys.map(|key| scans::document(dice, key)).collect();
    format!("r.table('t').insert([{}], {{conflict: 'replace'}})", documents.join(", "))
}

pub fn write(dice: &Dice) -> String {
    let start = dice.below(KEYS);
    match dice.below(6) {
        0 => format!(
            "r.table('t').between({}, {}).delete()",
            scans::key(start),
            scans::key(start + dice.below(200))
        ),
        1 => insert(dice, start..start + dice.below(150)),
        _ => insert(dice, (0..5).map(|_| dice.below(KEYS))),
    }
}

/// Begins a transaction, and returns the options of its queries.
pub fn begin(subject: &Subject) -> String {
    let begun = subject.run("r.db('rethinkdb').table('transactions').insert({})('generated_keys')(0)");
    format!(r#"{{"read_mode":{{"transaction":"{}"}}}}"#, begun.as_text().unwrap())
}

#[test]
#[ignore = "long run"]
fn scans_agree_between_writes_and_on_old_snapshots() {
    let seeds = seeds(300, 5000);
    let dice = Dice::new(seeds.start);
    let subjects = [OFF, ON, TINY].map(Subject::with_table);
    let everywhere = |text: &str| subjects.iter().for_each(|subject| drop(subject.run(text)));
    everywhere("[r.table('t').indexCreate('n'), r.table('t').indexWait()]");
    for start in (0..KEYS).step_by(200) {
        everywhere(&insert(&dice, (start..start + 200).step_by(2)));
    }
    for subject in &subjects {
        // The first transaction that uses an index needs the newest snapshot.
        subject.answer("r.table('t').getAll(0, {index: 'n'}).count()", r#"{"read_mode":"serializable"}"#);
    }
    let mut transactions = subjects.each_ref().map(begin);
    let mut answered = 0;
    for step in seeds.clone() {
        match dice.below(20) {
            0..=5 => everywhere(&write(&dice)),
            6..=8 => subjects.iter().for_each(|subject| subject.engine.checkpoint().unwrap()),
            9 => subjects.iter().for_each(|subject| subject.engine.compact(&|| true).unwrap()),
            10 | 11 => {
                everywhere("r.db('rethinkdb').table('transactions').delete()");
                transactions = subjects.each_ref().map(begin);
                let text = write(&dice);
                for (subject, options) in subjects.iter().zip(&transactions) {
                    assert!(subject.answer(&text, options).contains(r#""errors":0"#));
                }
            }
            _ => {}
        }
        let text = scans::scan(&dice, KEYS);
        let way = dice.below(5);
        let answer = |which: usize| match way {
            0 => subjects[which].answer(&text, &transactions[which]),
            1 => shown(subjects[which].database.run_in_batches(&wire(&text), 37)),
            _ => subjects[which].answer(&text, "{}"),
        };
        let expected = answer(0);
        answered += u64::from(expected.starts_with('['));
        for (cache, which) in [("cold", 1), ("warm", 1), ("tiny", 2)] {
            assert_eq!(answer(which), expected, "step {step}, way {way}, {cache} cache: {text}");
        }
        assert!(subjects[2].tables.column_statistics().bytes <= TINY_BYTES);
    }
    let queries = seeds.end - seeds.start;
    let [off, on, tiny] = subjects.each_ref().map(|subject| subject.tables.column_statistics().rows_served);
    println!(
        "{answered} of {queries} queries had an answer; rows from columns: {on}, in the tiny cache {tiny}"
    );
    assert!(answered * 2 > queries && off == 0 && on > queries * KEYS / 5 && tiny > 0);
}

#[test]
#[ignore = "long run"]
fn all_kinds_of_queries_agree() {
    let [off, on] = [OFF, ON]
        .map(|columns| World::opened_by(&|options| Ok(Subject::open(options, columns).database)).unwrap());
    for seed in seeds(150, 2000) {
        let term = query(seed).direct;
        if decode_term(term.wire().as_bytes()).is_ok_and(|ast| ast.has(TermType::Sample)) {
            continue;
        }
        for (off, on) in [(&off.usual, &on.usual), (&off.split, &on.split)] {
            let expected = shown(off.run(term.wire()));
            for _ in 0..2 {
                assert_eq!(shown(on.run(term.wire())), expected, "seed {seed}");
            }
        }
    }
}
