//! Pages and groups of the results of searches in a text index, a vector index, and both.

use std::collections::HashSet;
use std::sync::Arc;

use photondb_base::{Cancel, ManualClock, Random, SeededRandom};
use photondb_exec::{Executor, Principal, Request, StoredFunctions};

use crate::support::{answer_of, answer_text, query_of, texts, with_functions};

const CHUNKS: usize = 600;
/// The fields of each search, and its indexes.
const SEARCHES: [(&str, &str); 3] = [
    ("text: 'word1 word2 word3'", "'words'"),
    ("vector: [5, 5, 5]", "'place'"),
    ("text: 'word1 word2 word3', vector: [5, 5, 5]", "['words', 'place']"),
];

/// Chunks of books. One book has half of them, some chunks belong to none, and many have the same distance or score.
fn book_of(chunk: usize) -> Option<usize> {
    (!chunk.is_multiple_of(97)).then_some(if chunk.is_multiple_of(2) { 0 } else { chunk % 60 })
}

fn chunks() -> Executor {
    let (_, executor) = with_functions(StoredFunctions::new(Arc::new(ManualClock::default())));
    let random = SeededRandom::new(3);
    let chunk = |id| {
        let words: Vec<String> =
            (0..3 + random.below(4)).map(|_| format!("word{}", random.below(30))).collect();
        let book = book_of(id).map_or_else(String::new, |book| format!("book: {book}"));
        format!(
            "{{id: {id}, text: '{}', v: {:?}, {book}}}",
            words.join(" "),
            [(); 3].map(|()| random.below(12))
        )
    };
    let chunks: Vec<String> = (0..CHUNKS).map(chunk).collect();
    answer_of(&executor, "r.tableCreate('t')");
    answer_of(&executor, &format!("r.table('t').insert([{}])", chunks.join(",")));
    answer_of(&executor, "r.table('t').indexCreate('words', d => ({text: d('text')}))");
    answer_of(
        &executor,
        "r.table('t').indexCreate('place', d => ({vector: d('v'), dimensions: 3, metric: 'l2'}))",
    );
    assert_eq!(answer_of(&executor, "r.table('t').indexWait()('ready')"), "[true,true]");
    executor
}

fn best(executor: &Executor, fields: &str, options: &str, count: usize) -> Vec<usize> {
    let query = format!("r.table('t').getNearest({{{fields}}}, {{index: {options}, maxResults: {count}}})");
    let found = answer_of(executor, &format!("{query}('doc')('id')"));
    found.trim_matches(['[', ']']).split(',').map(|id| id.parse().expect(&found)).collect()
}

#[test]
fn shorter_results_are_the_beginning_of_longer_ones() {
    let executor = chunks();
    for (fields, indexes) in SEARCHES {
        let all = best(&executor, fields, indexes, CHUNKS);
        assert!(all.len() > 200);
        for count in [1, 10, 20, 50, 100, 201, 450] {
            assert_eq!(
                best(&executor, fields, indexes, count),
                all[..count.min(all.len())],
                "{fields}: {count}"
            );
        }
    }
}

#[test]
fn each_group_has_its_best_match() {
    let executor = chunks();
    for (fields, indexes) in SEARCHES {
        let within = if fields.contains("vector") { ", maxDist: 4" } else { "" };
        for (condition, limit) in [("", ""), (", where: d => d('id').lt(500)", within)] {
            let (fields, options) = (format!("{fields}{condition}"), format!("{indexes}{limit}"));
            let (mut expected, mut books) = (best(&executor, &fields, &options, CHUNKS), HashSet::new());
            expected.retain(|chunk| book_of(*chunk).is_none_or(|book| books.insert(book)));
            for (group, count) in [("'book'", 1), ("'book'", 12), ("d => [d('book')]", 30), ("'book'", 100)] {
                let found = best(&executor, &format!("{fields}, group: {group}"), &options, count);
                assert_eq!(found, expected[..count.min(expected.len())], "{fields}: {count}");
            }
        }
    }
}

#[test]
fn wrong_groups_are_explained() {
    let search =
        |group| format!("r.table('t').getNearest({{text: 'word1', group: {group}}}, {{index: 'words'}})");
    texts(
        &chunks(),
        &[
            (&search("5"), "`group` must be a function or the name of a field. @ [1]"),
            (&search("d => r.error('no')"), "no @ [1,group,1]"),
        ],
    );
}

#[test]
fn the_matches_that_an_index_keeps_count_towards_the_memory_limit() {
    let executor = chunks();
    // With a single group, the search goes through all documents for one result.
    let text = "r.table('t').getNearest({vector: [5, 5, 5], group: d => 1}, {index: 'place', maxResults: 2}).count()";
    let run = |bytes: usize| {
        let (query, principal) =
            (query_of(text, &format!(r#"{{"memory_limit":{bytes}}}"#)), Principal::embedded_admin());
        answer_text(executor.run(Request {
            query,
            principal,
            cancel: Cancel::default(),
            memory: Arc::default(),
        }))
    };
    assert!(run(65_536).contains("the matches of a search"), "{}", run(65_536));
    assert_eq!(run(1 << 20), "1");
}
