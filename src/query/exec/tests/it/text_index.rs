//! Full-text indexes: searches through queries, and compared with a simple reference after random
//! writes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use photondb_base::{ManualClock, Random, SeededRandom};
use photondb_datum::{Datum, json};
use photondb_exec::StoredFunctions;

use crate::support::{answer_of, problems, texts, with_functions};

fn functions() -> StoredFunctions {
    StoredFunctions::new(Arc::new(ManualClock::default()))
}

#[test]
fn texts_are_searched_by_their_words() {
    let (engine, executor) = with_functions(functions());
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            (
                "r.table('t').insert([
                    {id: 1, title: 'Rust databases', body: 'An object store in Rust.', lang: 'en'},
                    {id: 2, title: 'Java', body: 'A database. Store an object there.', lang: 'en'},
                    {id: 3, title: 'Crème brûlée', lang: 'fr'},
                    {id: 4, body: ['Data', 'dates'], lang: 'en'},
                    {id: 5, title: 7}
                ])('inserted')",
                "5",
            ),
            (
                "r.table('t').indexCreate('body', d => ({text: [d('title'), d('body')], language: 'english'}))",
                r#"{"created":1}"#,
            ),
            ("r.table('t').indexWait('body')('ready')", "[true]"),
            ("r.table('t').getAll('database', {index: 'body'})('id')", "[1,2]"),
            ("r.table('t').getAll('databases rust', {index: 'body'})('id')", "[1]"),
            ("r.table('t').getAll('database -rust', {index: 'body'})('id')", "[2]"),
            ("r.table('t').getAll('\"object store\"', {index: 'body'})('id')", "[1]"),
            ("r.table('t').getAll('dat*', {index: 'body'})('id')", "[1,2,4]"),
            ("r.table('t').getAll('creme', {index: 'body'})('id')", "[3]"),
            ("r.table('t').getAll('unknown', {index: 'body'})('id')", "[]"),
            ("r.table('t').getAll('database unknown', {index: 'body'}).count()", "0"),
            ("r.table('t').getAll('', {index: 'body'}).count()", "0"),
            ("r.table('t').getNearest({text: 'rust unknown'}, {index: 'body'})('doc')('id')", "[1]"),
            ("r.table('t').getNearest('rust', {index: 'body'}).nth(0)('score').gt(0)", "true"),
            (
                "r.table('t').getNearest({text: 'store', highlight: true}, {index: 'body'})('highlights')",
                r#"[[null,"An object <mark>store</mark> in Rust."],[null,"A database. <mark>Store</mark> an object there."]]"#,
            ),
            // The condition does not reduce the number of results.
            (
                "r.table('t').getNearest({text: 'dat* creme', where: d => d('lang').eq('fr')}, {index: 'body', maxResults: 1})('doc')('id')",
                "[3]",
            ),
            ("r.table('t').getAll('database', {index: 'body'}).update({seen: true})('replaced')", "2"),
            ("r.table('t').get(1).update({body: 'Ocaml'})('replaced')", "1"),
            ("r.table('t').getAll('store', {index: 'body'})('id')", "[2]"),
            ("r.table('t').getAll('ocaml', {index: 'body'}).delete()('deleted')", "1"),
            ("r.table('t').getAll('database', {index: 'body'})('id')", "[2]"),
        ],
    );
    assert_eq!(problems(&engine, functions()), 0);
}

#[test]
fn rare_words_in_rejected_documents_hide_nothing() {
    let (_, executor) = with_functions(functions());
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            ("r.table('t').insert(r.range(6).map(id => ({id: id, a: 'red shoes'})))('inserted')", "6"),
            ("r.table('t').insert({id: 9, a: 'leather belt'})('inserted')", "1"),
            ("r.table('t').indexCreate('i', d => ({text: d('a')}))", r#"{"created":1}"#),
            (
                "r.table('t').indexWait('i').pluck('outdated', 'skipped')",
                r#"[{"outdated":false,"skipped":0}]"#,
            ),
            ("r.table('t').getNearest('leather shoes', {index: 'i', maxResults: 3})('doc')('id')", "[9,0,1]"),
            (
                "r.table('t').getNearest('leather shoes -belt', {index: 'i', maxResults: 2})('doc')('id')",
                "[0,1]",
            ),
            (
                "r.table('t').getNearest({text: 'leather shoes', where: d => d('id').lt(2)}, {index: 'i'})('doc')('id')",
                "[0,1]",
            ),
            // A word outside of the condition does not prevent a correction.
            ("r.table('t').insert({id: 10, a: 'lethal'})('inserted')", "1"),
            (
                "r.table('t').getNearest({text: 'leth', typos: true, prefix: true, where: {id: 9}}, {index: 'i'})('doc')('id')",
                "[9]",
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
            ("r.table('t').indexCreate('i', d => ({text: d('a')}))", r#"{"created":1}"#),
            ("r.table('t').indexWait('i')('ready')", "[true]"),
            (
                "r.table('t').getAll(7, {index: 'i'})",
                "A text index is searched with a STRING such as 'rust \"object store\" -java data*', not with NUMBER. @ []",
            ),
            (
                "r.table('t').getAll('-a', {index: 'i'})",
                "The search only excludes words.  Add a word that documents must contain. @ []",
            ),
            (
                "r.table('t').getNearest({text: 'a', highlight: 1}, {index: 'i'})",
                "`highlight` must be a BOOL or an OBJECT, not NUMBER. @ []",
            ),
            (
                "r.table('t').getNearest(r.point(1, 2), {index: 'i'})",
                "Index `i` is of the kind `text`.  It cannot be searched with PTYPE<GEOMETRY>. @ []",
            ),
            (
                "r.table('t').getNearest({text: 'a', where: 1}, {index: 'i'})",
                "`where` must be a function or an object, as in `filter`. @ [1]",
            ),
            (
                "r.table('t').getNearest({text: 'a', group: d => r.table('t').delete()}, {index: 'i'})",
                "Cannot nest writes or meta ops in stream operations.  Use FOR_EACH instead. @ [1,group]",
            ),
            (
                "r.table('t').getNearest('a', {index: 'i', maxDist: 1})",
                "`max_dist` can only be used with an index that has distances. @ []",
            ),
            (
                "r.table('t').between('a', 'b', {index: 'i'})",
                "Index `i` is of the kind `text`, which has no order.  Search it with get_nearest. @ []",
            ),
            (
                "r.table('t').indexCreate('j', d => ({text: d('a'), language: 'klingon'}))",
                "Unknown language \"klingon\".  Known ones are arabic, danish, dutch, english, finnish, french, german, \
                 greek, hungarian, italian, norwegian, portuguese, romanian, russian, spanish, swedish, tamil, turkish. \
                 @ []",
            ),
            (
                "r.table('t').indexCreate('j', d => ({text: d('a'), stemming: true}))",
                "A text index has no option `stemming`.  It can have `analyzer`, `language`, `synonyms`, `weights`. @ []",
            ),
            (
                "r.table('t').indexCreate('j', d => ({text: d('a')}), {multi: true})",
                "`multi`, `geo` and `unique` cannot be used with an index function that returns an object. @ []",
            ),
        ],
    );
}

#[test]
fn results_of_several_indexes_are_combined() {
    let (_, executor) = with_functions(functions());
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            (
                "r.table('t').insert([
                    {id: 1, text: 'A rust database', vector: [1, 0]},
                    {id: 2, text: 'rust', vector: [0, 1]},
                    {id: 3, text: 'java', vector: [1, 0.1]},
                    {id: 4, text: 'java'}
                ])('inserted')",
                "4",
            ),
            ("r.table('t').indexCreate('body', d => ({text: d('text')}))", r#"{"created":1}"#),
            (
                "r.table('t').indexCreate('meaning', d => ({vector: d('vector'), dimensions: 2}))",
                r#"{"created":1}"#,
            ),
            ("r.table('t').indexWait()('ready')", "[true,true]"),
            // Ranks 1 and 2, 3 and 1, and 2.
            (
                "r.table('t').getNearest({vector: [1, 0], text: 'rust'}, {index: ['meaning', 'body']})
                    .map(row => [row('doc')('id'), row('score').mul(1e6).round()])",
                "[[1,32522],[2,32266],[3,16129]]",
            ),
            (
                "r.table('t').getNearest({vector: [1, 0], text: 'rust', highlight: true, effort: 50, where: d => d('id').gt(1)},
                    {index: ['meaning', 'body'], maxResults: 1}).map(row => [row('doc')('id'), row('highlights')])",
                r#"[[2,["<mark>rust</mark>"]]]"#,
            ),
            (
                "r.table('t').getNearest({vector: [1, 0], text: 'rust'}, {index: ['meaning', 'body'], maxDist: 0.1})('doc')('id')",
                "[1,2,3]",
            ),
            (
                "r.table('t').getNearest({text: 'rust'}, {index: ['meaning', 'body']})",
                "The search of index `meaning` needs the field `vector`, as in {vector: ...}. @ []",
            ),
            (
                "r.table('t').getNearest('rust', {index: ['meaning', 'body']})",
                "A search of several indexes needs an object, with a field for each kind. @ []",
            ),
            (
                "r.table('t').getNearest({text: 'rust'}, {index: ['none', 'body']})",
                "Index `none` was not found on table `test.t`. @ []",
            ),
        ],
    );
}

const VOCABULARY: [&str; 12] =
    ["a", "ab", "abc", "b", "ba", "bab", "c", "cab", "common", "dog", "door", "rare"];
const ROUNDS: usize = 20;
const WRITES_PER_ROUND: usize = 12;

/// A simple implementation of the same searches.
struct Reference(BTreeMap<u64, Vec<&'static str>>);

/// A word of a query, a phrase, or a prefix that ends with `*`.
type Clause = Vec<String>;

impl Reference {
    fn documents(&self) -> Vec<(u64, &[&'static str])> {
        self.0.iter().filter(|(_, words)| !words.is_empty()).map(|(id, words)| (*id, &words[..])).collect()
    }

    fn count(words: &[&str], clause: &Clause) -> usize {
        let starts = 0..(words.len() + 1).saturating_sub(clause.len());
        let is_equal = |(word, wanted): (&&str, &String)| match wanted.strip_suffix('*') {
            Some(start) => word.starts_with(start),
            None => word == wanted,
        };
        starts.filter(|start| words[*start..].iter().zip(clause).all(is_equal)).count()
    }

    fn all(&self, wanted: &[Clause], excluded: &[Clause]) -> Vec<u64> {
        let contains = |words: &[&str], clause: &Clause| Self::count(words, clause) > 0;
        let matches = |words: &[&str]| {
            wanted.iter().all(|clause| contains(words, clause))
                && !excluded.iter().any(|clause| contains(words, clause))
        };
        self.documents().into_iter().filter(|(_, words)| matches(words)).map(|(id, _)| id).collect()
    }

    /// Number of pairs of a document and one of its different words that a part of a clause matches.
    fn entries(&self, part: &str) -> usize {
        let entries = |words: &[&'static str]| {
            let different: BTreeSet<_> = words.iter().collect();
            different.into_iter().filter(|word| Self::count(&[word], &vec![part.to_owned()]) > 0).count()
        };
        self.documents().iter().map(|(_, words)| entries(words)).sum()
    }

    fn scores(&self, wanted: &[Clause], excluded: &[Clause]) -> Vec<(u64, f64)> {
        let documents = self.documents();
        let total = documents.len() as f64;
        let mean = documents.iter().map(|(_, words)| words.len()).sum::<usize>() as f64 / total;
        let importance = |clause: &Clause| {
            let one = |part: &String| {
                let with = (self.entries(part) as f64).min(total);
                (1.0 + (total - with + 0.5) / (with + 0.5)).ln()
            };
            clause.iter().map(one).sum::<f64>()
        };
        let mut scores = Vec::new();
        for (id, words) in &documents {
            if !wanted.iter().any(|clause| Self::count(words, clause) > 0)
                || excluded.iter().any(|clause| Self::count(words, clause) > 0)
            {
                continue;
            }
            let score = |clause: &Clause| {
                let count = Self::count(words, clause) as f64;
                let length = 1.2 * (0.25 + 0.75 * words.len() as f64 / mean);
                importance(clause) * count * 2.2 / (count + length)
            };
            scores.push((*id, wanted.iter().map(score).sum()));
        }
        scores.sort_by(|(left_id, left): &(u64, f64), (right_id, right)| {
            right.total_cmp(left).then(left_id.cmp(right_id))
        });
        scores
    }
}

struct Chance(SeededRandom);

impl Chance {
    fn below(&mut self, end: usize) -> usize {
        (self.0.next_u64() % end as u64) as usize
    }

    fn words(&mut self) -> Vec<&'static str> {
        let length = self.below(9);
        let mut words: Vec<_> = (0..length).map(|_| VOCABULARY[self.below(8)]).collect();
        if self.below(2) == 0 {
            words.push("common");
        }
        if self.below(12) == 0 {
            words.push(VOCABULARY[9 + self.below(3)]);
        }
        words
    }

    fn clause(&mut self) -> Clause {
        let mut word = || VOCABULARY[self.below(VOCABULARY.len())].to_owned();
        match (word(), word()) {
            (first, second) if self.below(4) == 0 => vec![first, second],
            (first, _) if self.below(5) == 0 => vec![format!("{}*", &first[..1])],
            (first, _) => vec![first],
        }
    }

    fn clauses(&mut self, count_max: usize) -> Vec<Clause> {
        let count = self.below(count_max + 1);
        let mut clauses: Vec<Clause> = Vec::new();
        for _ in 0..count {
            let clause = self.clause();
            if !clauses.contains(&clause) {
                clauses.push(clause);
            }
        }
        clauses
    }
}

fn query(wanted: &[Clause], excluded: &[Clause]) -> String {
    let clause = |clause: &Clause| match clause.as_slice() {
        [word] => word.clone(),
        words => format!("\"{}\"", words.join(" ")),
    };
    let wanted = wanted.iter().map(clause);
    wanted
        .chain(excluded.iter().map(|excluded| format!("-{}", clause(excluded))))
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn searches_equal_a_reference_after_random_writes() {
    let (engine, executor) = with_functions(functions());
    let mut chance = Chance(SeededRandom::new(3));
    let mut reference = Reference(BTreeMap::new());
    let run = |query: String| answer_of(&executor, &query);
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            ("r.table('t').indexCreate('i', d => ({text: d('a')}))", r#"{"created":1}"#),
            ("r.table('t').indexWait('i')('ready')", "[true]"),
        ],
    );
    for round in 0..ROUNDS {
        for _ in 0..WRITES_PER_ROUND {
            let id = chance.below(150) as u64;
            if chance.below(5) == 0 {
                run(format!("r.table('t').get({id}).delete()"));
                reference.0.remove(&id);
            } else {
                let words = chance.words();
                let text = words.join(", ");
                run(format!("r.table('t').insert({{id: {id}, a: '{text}'}}, {{conflict: 'replace'}})"));
                reference.0.insert(id, words);
            }
        }
        for _ in 0..8 {
            let (mut wanted, excluded) = (chance.clauses(3), chance.clauses(1));
            if wanted.is_empty() {
                wanted.push(chance.clause());
            }
            let text = query(&wanted, &excluded);
            let quoted = json::to_string(&Datum::string(&text)).unwrap();
            let ids = run(format!("r.table('t').getAll({quoted}, {{index: 'i'}})('id')"));
            assert_eq!(
                ids,
                format!("{:?}", reference.all(&wanted, &excluded)).replace(' ', ""),
                "{round}: {text}"
            );

            let found = run(format!("r.table('t').getNearest({quoted}, {{index: 'i', maxResults: 20}})"));
            let found = json::parse(found.as_bytes(), json::ParseLimits::default()).unwrap();
            let found: Vec<(u64, f64)> = found
                .as_array()
                .unwrap()
                .iter()
                .map(|row| {
                    let id = row.get("doc").unwrap().get("id").unwrap().as_number().unwrap();
                    (id as u64, row.get("score").unwrap().as_number().unwrap())
                })
                .collect();
            let mut expected = reference.scores(&wanted, &excluded);
            expected.truncate(20);
            assert_eq!(found.len(), expected.len(), "{round}: {text}");
            for ((_, found), (_, expected)) in found.iter().zip(&expected) {
                assert!(
                    *found > 0.0 && (found - expected).abs() < 1e-9,
                    "{round}: {text}: {found}, {expected}"
                );
            }
        }
    }
    assert_eq!(problems(&engine, functions()), 0);
}
