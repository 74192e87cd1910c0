//! Vector indexes: searches through queries, and compared with exact distances after random writes.

use std::sync::Arc;

use photondb_base::{ManualClock, Random, SeededRandom};
use photondb_exec::{Executor, StoredFunctions};
use photondb_vector::{UpkeepLimits, VectorMethod};

use crate::support::{answer_of, problems, texts, with_functions};

/// Builds graphs from more than 50 vectors.
fn functions() -> StoredFunctions {
    let limits = UpkeepLimits { scanned_vectors_max: 50, graph_vectors_max: 1000 };
    StoredFunctions::new(Arc::new(ManualClock::default())).with_index_method("vector", move |options| {
        Ok(Arc::new(VectorMethod::new(options)?.with_upkeep_limits(limits)))
    })
}

#[test]
fn the_nearest_vectors_are_found() {
    let (engine, executor) = with_functions(functions());
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            (
                r#"r.table('t').insert([
                    {id: 1, v: [1, 0], lang: 'en'},
                    {id: 2, v: [1, 1], lang: 'de'},
                    {id: 3, v: r.json('{"$reql_type$": "BINARY", "data": "AACAPwAAAEA="}'), lang: 'en'},
                    {id: 4, v: [0, 0]},
                    {id: 5, v: [1, 2, 3]},
                    {id: 6, v: null},
                    {id: 7}
                ])('inserted')"#,
                "7",
            ),
            (
                "r.table('t').indexCreate('i', d => ({vector: d('v'), dimensions: 2, metric: 'cosine'}))",
                r#"{"created":1}"#,
            ),
            ("r.table('t').indexWait('i')('ready')", "[true]"),
            // A vector of zeros has no direction, and one has three dimensions.
            ("r.table('t').indexStatus('i')('skipped')", "[2]"),
            ("r.table('t').getNearest([2, 0], {index: 'i'})('doc')('id')", "[1,2,3]"),
            ("r.table('t').getNearest([2, 0], {index: 'i'})('dist')(0)", "0"),
            ("r.table('t').getNearest([0, 1], {index: 'i', maxResults: 1})('doc')('id')", "[3]"),
            (
                "r.table('t').getNearest({vector: [0, 1], where: d => d('lang').eq('de'), effort: 200}, {index: 'i', maxResults: 1})('doc')('id')",
                "[2]",
            ),
            ("r.table('t').getNearest([0, 1], {index: 'i', maxDist: 0.5})('doc')('id')", "[3,2]"),
            // A search finds the writes before it.
            ("r.table('t').insert({id: 8, v: [0, 5]})('inserted')", "1"),
            ("r.table('t').get(3).update({v: [-1, 0]})('replaced')", "1"),
            ("r.table('t').get(2).delete()('deleted')", "1"),
            ("r.table('t').getNearest([0, 1], {index: 'i'})('doc')('id')", "[8,1,3]"),
            (
                "r.table('t').indexCreate('l2', d => ({vector: d('v'), dimensions: 2, metric: 'l2'}))('created')",
                "1",
            ),
            (
                "r.table('t').indexCreate('dot', d => ({vector: d('v'), dimensions: 2, metric: 'dot'}))('created')",
                "1",
            ),
            ("r.table('t').indexWait()('ready')", "[true,true,true]"),
            (
                "r.table('t').getNearest([0, 4], {index: 'l2'}).map(m => [m('doc')('id'), m('dist')]).limit(2)",
                "[[8,1],[4,4]]",
            ),
            (
                "r.table('t').getNearest([0, 4], {index: 'dot'}).map(m => [m('doc')('id'), m('dist')]).limit(2)",
                "[[8,-20],[1,0]]",
            ),
        ],
    );
    assert_eq!(problems(&engine, functions()), 0);
}

#[test]
fn distances_of_vectors_are_exact() {
    let (_, executor) = with_functions(functions());
    texts(
        &executor,
        &[
            ("r.distance([1, 0], [0, 2], {unit: 'cosine'})", "1"),
            ("r.distance([1, 0], [1, 2], {unit: 'l2'})", "2"),
            ("r.distance([1, 3], [1, 2], {unit: 'dot'})", "-7"),
            ("r.distance([1, 0], [2, 0])", "0"),
            ("r.distance([1, 0], [1, 2, 3])", "Expected a vector of 2 dimensions, but found 3. @ []"),
            (
                "r.distance([1, 0], [0, 0])",
                "A vector of zeros has no direction, so it has no cosine distance. @ []",
            ),
            (
                "r.distance([1, 0], [1, 0], {unit: 'km'})",
                "The unit of a distance between vectors is `cosine`, `l2`, `dot`, not `km`. @ []",
            ),
            (
                "r.distance([1, 'a'], [1, 0])",
                "Expected an array of numbers, but element 1 is of type STRING. @ [0]",
            ),
        ],
    );
}

#[test]
fn wrong_searches_and_options_are_explained() {
    let (_, executor) = with_functions(functions());
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            (
                "r.table('t').indexCreate('i', d => ({vector: d('v')}))",
                "A vector index needs the number of dimensions, as in {vector: ..., dimensions: 384}. @ []",
            ),
            (
                "r.table('t').indexCreate('i', d => ({vector: d('v'), dimensions: 0}))",
                "`dimensions` must be a whole number from 1 to 16000, not 0. @ []",
            ),
            (
                "r.table('t').indexCreate('i', d => ({vector: d('v'), dimensions: 3, metric: 'cos'}))",
                "Unknown metric \"cos\".  It can be `cosine`, `l2`, `dot`. @ []",
            ),
            (
                "r.table('t').indexCreate('i', d => ({vector: d('v'), dimension: 3}))",
                "A vector index has no option `dimension`.  It can have `dimensions` and `metric`. @ []",
            ),
            ("r.table('t').indexCreate('i', d => ({vector: d('v'), dimensions: 3}))", r#"{"created":1}"#),
            ("r.table('t').indexWait('i')('ready')", "[true]"),
            (
                "r.table('t').getNearest([1, 2], {index: 'i'})",
                "Expected a vector of 3 dimensions, but found 2. @ []",
            ),
            (
                "r.table('t').getNearest('a', {index: 'i'})",
                "Expected a vector, which is an array of numbers or binary data of 32-bit floats, but found STRING. @ []",
            ),
            (
                "r.table('t').getNearest({vector: [1, 2, 3], effort: 0}, {index: 'i'})",
                "`effort` must be a whole number from 1 to 100000, not 0. @ []",
            ),
            ("r.table('t').getNearest([1, 2, 3], {index: 'i'})", "[]"),
            (
                "r.table('t').getAll([1, 2, 3], {index: 'i'})",
                "This kind of index cannot be searched with get_all. @ []",
            ),
        ],
    );
}

#[test]
fn conditions_of_an_index_belong_inside_of_its_object() {
    let (_, executor) = with_functions(functions());
    let inside = "d => ({vector: r.branch(d('public'), d('v'), null), dimensions: 1})";
    let outside = "d => r.branch(d('public'), {vector: d('v'), dimensions: 1}, null)";
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            (
                "r.table('t').insert([{id: 1, v: [1], public: true}, {id: 2, v: [1], public: false}])('inserted')",
                "2",
            ),
            (&format!("r.table('t').indexCreate('inside', {inside})('created')"), "1"),
            (&format!("r.table('t').indexCreate('outside', {outside})('created')"), "1"),
            (
                "r.table('t').indexWait('inside', 'outside').map(status => status('kind').default(null))",
                r#"["vector",null]"#,
            ),
            ("r.table('t').getNearest([1], {index: 'inside'})('doc')('id')", "[1]"),
        ],
    );
}

#[test]
fn equal_vectors_are_all_found() {
    let (engine, executor) = with_functions(functions());
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            ("r.table('t').insert(r.range(500).map(n => ({id: n, v: [1, 2]})))('inserted')", "500"),
            ("r.table('t').indexCreate('i', d => ({vector: d('v'), dimensions: 2}))('created')", "1"),
            ("r.table('t').indexWait('i')('ready')", "[true]"),
            ("r.table('t').getNearest([1, 2], {index: 'i', maxResults: 300}).count()", "300"),
            ("r.table('t').filter(d => d('id').mod(2).eq(0)).delete()('deleted')", "250"),
            ("r.table('t').filter(d => d('id').mod(5).eq(0)).update({v: [2, 4]})('replaced')", "50"),
            (
                "r.table('t').getNearest([1, 2], {index: 'i', maxResults: 300})('doc')('id').distinct().count()",
                "250",
            ),
            (
                "r.table('t').getNearest({vector: [1, 2], where: {id: 499}}, {index: 'i'})('doc')('id')",
                "[499]",
            ),
        ],
    );
    assert_eq!(problems(&engine, functions()), 0);
}

const DIMENSIONS: usize = 8;

/// Random documents in a table with an index.
struct Documents {
    executor: Executor,
    random: SeededRandom,
}

impl Documents {
    fn run(&self, query: &str) -> String {
        answer_of(&self.executor, query)
    }

    fn vector(&mut self) -> String {
        let numbers: Vec<String> =
            (0..DIMENSIONS).map(|_| (self.random.next_u64() % 2001).to_string()).collect();
        format!("[{}]", numbers.join(","))
    }

    fn document(&mut self, id: usize) -> String {
        format!("{{id: {id}, v: {}, group: {}}}", self.vector(), id % 20)
    }

    fn write(&mut self, ids: impl Iterator<Item = usize>) {
        for ids in ids.collect::<Vec<_>>().chunks(200) {
            let documents: Vec<String> = ids.iter().map(|id| self.document(*id)).collect();
            let query =
                format!("r.table('t').insert([{}], {{conflict: 'replace'}})('errors')", documents.join(","));
            assert_eq!(self.run(&query), "0");
        }
    }

    /// The fraction of the nearest documents that searches find. Every result must be as long as possible,
    /// and every distance exact.
    fn recall(&mut self, condition: &str, count: usize) -> f64 {
        let (mut found, mut expected) = (0, 0);
        for _ in 0..20 {
            let query = self.vector();
            let filter = if condition.is_empty() { String::new() } else { format!(", where: {condition}") };
            let matches = self.run(&format!(
                "r.table('t').getNearest({{vector: {query}{filter}}}, {{index: 'i', maxResults: {count}}})
                    .map(m => [m('doc')('id'), m('dist')])"
            ));
            let filtered = if condition.is_empty() { String::new() } else { format!(".filter({condition})") };
            let exact = self.run(&format!(
                "r.table('t'){filtered}.map(d => [d('id'), r.distance(d('v'), {query}, {{unit: 'l2'}})])
                    .orderBy(p => p.nth(1)).limit({count})"
            ));
            let pairs = |text: &str| -> Vec<String> {
                text.trim_matches(['[', ']'])
                    .split("],[")
                    .filter(|pair| !pair.is_empty())
                    .map(str::to_owned)
                    .collect()
            };
            let (matches, exact) = (pairs(&matches), pairs(&exact));
            assert_eq!(matches.len(), exact.len(), "{condition}: {matches:?} {exact:?}");
            expected += exact.len();
            found += matches.iter().filter(|pair| exact.contains(pair)).count();
        }
        if expected == 0 { 1.0 } else { found as f64 / expected as f64 }
    }

    fn check(&mut self) {
        for condition in ["", "d => d('group').lt(10)", "d => d('id').eq(7)", "d => d('id').lt(0)"] {
            for count in [1, 10, 300] {
                let recall = self.recall(condition, count);
                assert!(recall >= 0.95, "{condition} {count}: {recall}");
            }
        }
    }
}

#[test]
#[ignore = "long run"]
fn searches_are_right_while_documents_change() {
    let (engine, executor) = with_functions(functions());
    let mut documents = Documents { executor, random: SeededRandom::new(5) };
    documents.run("r.tableCreate('t')");
    documents.write(0..600);
    documents.run("r.table('t').indexCreate('i', d => ({vector: d('v'), dimensions: 8, metric: 'l2'}))");
    assert_eq!(documents.run("r.table('t').indexWait('i')('ready')"), "[true]");
    documents.check();
    // Half of them are replaced, and some are deleted or new.
    documents.write((0..600).step_by(2));
    documents.check();
    documents.run("r.table('t').filter(d => d('group').eq(3)).delete()");
    documents.write(600..1500);
    documents.check();
    assert_eq!(problems(&engine, functions()), 0);
}
