//! Searches find the nearest vectors although their codes hardly distinguish them, or links lead elsewhere.

use std::sync::Arc;

use photondb_base::{ManualClock, Random, SeededRandom};
use photondb_exec::{Executor, StoredFunctions};
use photondb_vector::{Metric, UpkeepLimits, VectorMethod};

use crate::support::{answer, answer_of, with_functions};

const NEAREST: usize = 10;

/// Makes a vector from standard normal numbers and one more.
type Shape = fn(Vec<f64>, f64) -> Vec<f64>;

fn map(vector: Vec<f64>, change: impl Fn(f64, f64) -> f64) -> Vec<f64> {
    vector.into_iter().zip(0..).map(|(value, position)| change(value, f64::from(position))).collect()
}

const SHAPES: [(&str, Shape); 10] = [
    ("shifted", |vector, _| map(vector, |value, position| 20.0 + position + 0.1 * value)),
    ("tiny", |vector, _| map(vector, |value, _| 1e-25 * value)),
    ("too small for squares", |vector, _| map(vector, |value, _| 1e-150 * value)),
    ("huge", |vector, _| map(vector, |value, _| 1e14 * value)),
    ("similar", |vector, _| map(vector, |value, position| position.sin() + 0.02 * value)),
    ("nearly equal", |vector, _| map(vector, |value, position| position.sin() + 1e-9 * value)),
    ("a year", |vector, year| {
        map(
            vector,
            |value, position| if position == 0.0 { 2000.0 + (9.0 * year).round() } else { value.abs() },
        )
    }),
    ("one dominant dimension", |vector, _| {
        map(vector, |value, position| if position == 5.0 { 200.0 + value } else { value })
    }),
    ("mixed lengths", |vector, length| map(vector, |value, _| value * (3.0 * length).exp())),
    ("mixed lengths on one side", |vector, length| {
        map(vector, |value, _| (3.0 + value) * (length / 2.0).exp())
    }),
];

fn normal(random: &SeededRandom) -> f64 {
    (0..3).map(|_| random.below(2_000_001) as f64 / 1e6 - 1.0).sum()
}

/// A table with the vectors, and an index for each metric.
fn indexed(vectors: &[Vec<f64>], limits: UpkeepLimits) -> Executor {
    let functions = StoredFunctions::new(Arc::new(ManualClock::default()))
        .with_index_method("vector", move |options| {
            Ok(Arc::new(VectorMethod::new(options)?.with_upkeep_limits(limits)))
        });
    let (_, executor) = with_functions(functions);
    answer_of(&executor, "r.tableCreate('t')");
    let documents: Vec<String> = vectors
        .iter()
        .enumerate()
        .map(|(id, vector)| format!(r#"{{"id":{id},"v":[2,{vector:?}]}}"#))
        .collect();
    for documents in documents.chunks(500) {
        answer(&executor, &format!(r#"[56,[[15,["t"]],[2,[{}]]]]"#, documents.join(",")));
    }
    for metric in Metric::NAMES {
        let function =
            format!("d => ({{vector: d('v'), dimensions: {}, metric: '{metric}'}})", vectors[0].len());
        answer_of(&executor, &format!("r.table('t').indexCreate('{metric}', {function})"));
    }
    assert_eq!(answer_of(&executor, "r.table('t').indexWait()('skipped')"), "[0,0,0]");
    executor
}

/// The fraction of the nearest vectors that searches find.
fn recall(executor: &Executor, metric: Metric, vectors: &[Vec<f64>], queries: &[Vec<f64>]) -> f64 {
    let mut hits = 0;
    for query in queries {
        let options = format!("{{index: '{}', maxResults: {NEAREST}}}", metric.name());
        let found =
            answer_of(executor, &format!("r.table('t').getNearest({query:?}, {options})('doc')('id')"));
        let distances: Vec<f64> = vectors.iter().map(|vector| metric.distance(query, vector)).collect();
        let limit = *distances.clone().select_nth_unstable_by(NEAREST - 1, f64::total_cmp).1;
        let ids = found.trim_matches(['[', ']']).split(',').map(|id| id.parse::<usize>().expect(&found));
        hits += ids.filter(|id| distances[*id] <= limit).count();
    }
    hits as f64 / (NEAREST * queries.len()) as f64
}

/// Searches for vectors of each shape, for stored ones, and for some that point elsewhere.
fn check(count: usize, dimensions: usize, limits: UpkeepLimits, recall_min: f64) {
    let random = SeededRandom::new(dimensions as u64);
    let plain = || (0..dimensions).map(|_| normal(&random)).collect::<Vec<_>>();
    let queries = photondb_sample::size(4, 30, "queries of each kind");
    for (name, shape) in SHAPES {
        let shaped = |count| (0..count).map(|_| shape(plain(), normal(&random))).collect::<Vec<_>>();
        let vectors = shaped(count);
        let executor = indexed(&vectors, limits);
        let elsewhere = (0..queries).map(|_| plain()).collect();
        let queries = [shaped(queries), vectors[..queries].to_vec(), elsewhere].concat();
        for metric in [Metric::Cosine, Metric::L2, Metric::Dot] {
            let recall = recall(&executor, metric, &vectors, &queries);
            assert!(recall >= recall_min, "{name}, {dimensions} dimensions, {metric:?}: {recall}");
        }
    }
}

fn check_without_graph(dimensions: usize) {
    check(photondb_sample::size(400, 3000, "vectors"), dimensions, UpkeepLimits::default(), 0.99);
}

fn check_with_graph(dimensions: usize) {
    let limits = UpkeepLimits { scanned_vectors_max: 50, ..UpkeepLimits::default() };
    check(photondb_sample::size(300, 6000, "vectors"), dimensions, limits, 0.95);
}

#[test]
fn floats_without_a_graph() {
    check_without_graph(12);
}

#[test]
fn bytes_without_a_graph() {
    // With so many dimensions, the components beside a year lie halfway between two bytes.
    check_without_graph(86);
}

#[test]
fn floats_in_a_graph() {
    check_with_graph(24);
}

#[test]
fn bytes_in_a_graph() {
    check_with_graph(65);
}
