//! A kind of index that only exists in this test: one module and its registration add it to the
//! language, to tables and to checks.

/// The kind `words`: finds the documents whose text contains a word. Those with the most occurrences
/// match best.
mod words {
    use std::collections::BTreeMap;

    use bytes::Bytes;
    use photondb_datum::Datum;
    use photondb_table::{
        DocumentFilter, IndexEntry, IndexMatch, IndexMethod, IndexReader, IndexValue, KeyRange, RowError,
        StoredEntry, TableError,
    };

    /// Contains the version of its entries.
    pub struct Words(pub u8);

    /// The key of the entry that belongs to the index itself. No text contains this byte.
    const INDEX: &[u8] = &[0xff];

    /// The entries of a word have its bytes and a zero as their key, and the number of occurrences as
    /// their payload.
    fn key(word: &str) -> Vec<u8> {
        [word.to_lowercase().as_bytes(), &[0]].concat()
    }

    fn wanted(query: &Datum) -> Result<&str, TableError> {
        query.as_str().ok_or_else(|| TableError::IndexQuery(RowError::new("Expected a word.")))
    }

    impl IndexMethod for Words {
        fn entries(&self, value: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError> {
            let Some(text) = value.as_str() else { return Ok(()) };
            let mut counts = BTreeMap::new();
            for word in text.split_whitespace() {
                *counts.entry(key(word)).or_insert(0u32) += 1;
            }
            let entry = |(key, count): (Vec<u8>, u32)| IndexEntry::new(key, count.to_string());
            out.extend(counts.into_iter().map(entry).map(IndexValue::Raw));
            Ok(())
        }

        fn search(
            &self,
            query: &Datum,
            index: &IndexReader<'_>,
            after: Option<&[u8]>,
            matches_max: usize,
        ) -> Result<Vec<Bytes>, TableError> {
            assert_eq!(index.count(&KeyRange::prefix(INDEX))?, 1, "built before it is searched");
            let key = key(wanted(query)?);
            let found = index.entries(KeyRange::prefix(key)).map(|stored| Ok(stored?.document));
            let is_new = |found: &Result<Bytes, TableError>| match found {
                Ok(document) => after.is_none_or(|after| **document > *after),
                Err(_) => true,
            };
            found.filter(is_new).take(matches_max).collect()
        }

        fn matches(&self, query: &Datum, value: &Datum) -> Result<bool, TableError> {
            let word = wanted(query)?;
            let words = value.as_str().unwrap_or_default();
            Ok(words.to_lowercase().split_whitespace().any(|other| other == word))
        }

        fn nearest(
            &self,
            query: &Datum,
            index: &IndexReader<'_>,
            matches_max: usize,
            mut filter: Option<&mut DocumentFilter<'_>>,
        ) -> Result<Vec<IndexMatch>, TableError> {
            let word = query.get("words").unwrap_or_else(|| query.clone());
            let mut found = Vec::new();
            for stored in index.entries(KeyRange::prefix(key(wanted(&word)?))) {
                let StoredEntry { entry, document } = stored?;
                if let Some(filter) = &mut filter
                    && !filter.accepts(&document)?
                {
                    continue;
                }
                let score = std::str::from_utf8(&entry.payload).unwrap().parse().unwrap();
                found.push(IndexMatch { document, score });
            }
            found.sort_by(|left, right| right.score.total_cmp(&left.score));
            found.truncate(matches_max);
            Ok(found)
        }

        fn query_fields(&self) -> &'static [&'static str] {
            &["words"]
        }

        fn build(&self, index: &IndexReader<'_>) -> Result<Vec<IndexEntry>, TableError> {
            // A payload that is too large for a leaf.
            let entries = index.count(&KeyRange::all())?;
            Ok(vec![IndexEntry::new(INDEX, Bytes::from(vec![self.0; 10_000 * (1 + entries as usize)]))])
        }

        fn is_current(&self, index: &IndexReader<'_>) -> Result<bool, TableError> {
            let stored = index.entries(KeyRange::prefix(INDEX)).next().transpose()?;
            Ok(stored.is_some_and(|stored| stored.entry.payload.first() == Some(&self.0)))
        }
    }
}

use std::sync::Arc;

use photondb_base::ManualClock;
use photondb_catalog::check;
use photondb_datum::Datum;
use photondb_exec::{Executor, StoredFunctions};
use photondb_storage::{Direction, KeyRange};
use photondb_table::{Evaluator, RowError};

use crate::support::{problems, services, texts, with_functions};

fn functions() -> StoredFunctions {
    functions_of_version(1)
}

fn functions_of_version(version: u8) -> StoredFunctions {
    StoredFunctions::new(Arc::new(ManualClock::default())).with_index_method("words", move |options| {
        match options {
            Datum::Object(options) if options.is_empty() => Ok(Arc::new(words::Words(version))),
            _ => Err(RowError::new("An index of words has no options.")),
        }
    })
}

#[test]
fn index_kinds_can_be_registered() {
    let (engine, executor) = with_functions(functions());
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            (
                "r.table('t').insert([{id: 1, a: 'to be or not to be'}, {id: 2, a: 'Be quiet'}, {id: 3, a: 4}])('inserted')",
                "3",
            ),
            ("r.table('t').indexCreate('i', x => ({words: x('a')}))", r#"{"created":1}"#),
            ("r.table('t').indexWait('i')('ready')", "[true]"),
            ("r.table('t').getAll('be', {index: 'i'})('id')", "[1,2]"),
            ("r.table('t').getAll('to', {index: 'i'}).count()", "1"),
            // Writes change the entries in the same step.
            ("r.table('t').get(2).update({a: 'be be be'})('replaced')", "1"),
            ("r.table('t').getAll('be', {index: 'i'})('id')", "[1,2]"),
            ("r.table('t').getAll('quiet', {index: 'i'})('id')", "[]"),
            (
                "r.table('t').getNearest('be', {index: 'i'})",
                r#"[{"doc":{"a":"be be be","id":2},"score":3},{"doc":{"a":"to be or not to be","id":1},"score":2}]"#,
            ),
            ("r.table('t').getNearest('be', {index: 'i', maxResults: 1})('doc')('id')", "[2]"),
            (
                "r.table('t').getNearest({words: 'be', where: x => x('id').lt(2)}, {index: 'i'})('doc')('id')",
                "[1]",
            ),
            ("r.table('t').getNearest({words: 'be', where: {id: 2}}, {index: 'i'})('doc')('id')", "[2]"),
            ("r.table('t').getNearest({words: 'be'}, {index: ['i', 'i']})('doc')('id')", "[2,1]"),
            ("r.table('t').getAll('be', {index: 'i'}).limit(1).delete()('deleted')", "1"),
            ("r.table('t').getAll('be', {index: 'i'})('id')", "[2]"),
            // What the kind cannot do is refused by name.
            ("r.table('t').getAll(1, {index: 'i'})", "Expected a word. @ []"),
            (
                "r.table('t').getAll('a', 'b', {index: 'i'})",
                "An index of the kind `words` takes one query. @ []",
            ),
            (
                "r.table('t').orderBy({index: 'i'})",
                "Index `i` is of the kind `words`, which has no order.  Search it with get_nearest. @ []",
            ),
            (
                "r.table('t').getNearest('be', {index: 'i'}).changes()",
                "Cannot call `changes` on the result of get_nearest.  Call it on the result of get_all, which \
                 contains all matches in a text index. @ []",
            ),
            (
                "r.table('t').getNearest({words: 'be', effort: 3}, {index: 'i'})",
                "Unknown field `effort` in the search.  It can have `group`, `where`, `words`. @ []",
            ),
            (
                "r.table('t').getNearest({where: {id: 1}}, {index: 'i'})",
                "The search of index `i` needs the field `words`, as in {words: ...}. @ []",
            ),
            (
                "r.table('t').getNearest('be', {index: 'i', unit: 'km'})",
                "`unit` can only be used with a geospatial index. @ []",
            ),
            (
                "r.table('t').indexCreate('j', x => ({words: x('a'), size: 2}))",
                "An index of words has no options. @ []",
            ),
            (
                "r.table('t').indexCreate('j', x => ({words: x('a'), size: x('b')}))",
                "The option `size` of a words index must be a constant. @ []",
            ),
            (
                "r.table('t').indexCreate('j', x => ({words: 'a'}))",
                "The field `words` of the index function must use the document. @ []",
            ),
            (
                "r.table('t').indexCreate('j', x => ({words: x('a')}), {multi: true})",
                "`multi`, `geo` and `unique` cannot be used with an index function that returns an object. @ []",
            ),
            (
                "r.table('t').getNearest('be', {index: 'none'})",
                "Index `none` was not found on table `test.t`. @ []",
            ),
            // The printed function creates the same index.
            (
                "r.table('t').indexStatus('i')('query').nth(0)",
                r#""indexCreate('i', function(var1) { return r.object(\"words\", var1(\"a\")); })""#,
            ),
            ("r.table('t').indexCreate('m', x => r.object('words', x('a')))", r#"{"created":1}"#),
            ("r.table('t').indexWait('m')('ready')", "[true]"),
            ("r.table('t').getAll('be', {index: 'm'})('id')", "[2]"),
            // An index can be created from the function of another one, as dumps do.
            (
                "r.table('t').indexCreate('k', r.table('t').indexStatus('i')(0)('function'))",
                r#"{"created":1}"#,
            ),
            ("r.table('t').indexWait('k')('ready')", "[true]"),
            ("r.table('t').getAll('be', {index: 'k'})('id')", "[2]"),
            // Absent elements of an array are null.
            ("r.table('t').indexCreate('l', x => ({words: [x('a'), x('b')]}))", r#"{"created":1}"#),
        ],
    );
    assert_eq!(problems(&engine, functions()), 0);

    // A check compares payloads, too.
    let snapshot = engine.snapshot();
    let is_entry = |key: &[u8]| key.starts_with(b"be\0");
    let (tree, key) = snapshot
        .trees()
        .unwrap()
        .into_iter()
        .find_map(|(tree, _)| {
            let mut cursor = snapshot.range(tree, KeyRange::all(), Direction::Forward);
            std::iter::from_fn(|| cursor.next_key().unwrap()).find(|key| is_entry(key)).map(|key| (tree, key))
        })
        .expect("an entry");
    let mut value = snapshot.get(tree, &key).unwrap().expect("a value").to_vec();
    drop(snapshot);
    *value.last_mut().expect("a payload") = b'9';
    let mut batch = photondb_storage::Batch::new();
    batch.put(tree, &key, value);
    engine.commit(batch).unwrap();
    assert_eq!(problems(&engine, functions()), 1);
}

#[test]
fn indexes_of_another_version_are_built_again() {
    let (engine, executor) = with_functions(functions());
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            ("r.table('t').insert({id: 1, a: 'b'})('inserted')", "1"),
            ("r.table('t').indexCreate('i', x => ({words: x('a')}))", r#"{"created":1}"#),
            ("r.table('t').indexWait('i')('ready')", "[true]"),
        ],
    );
    let unfinished = |version| {
        let evaluator: Arc<dyn Evaluator> = Arc::new(functions_of_version(version));
        let report = check(&engine.snapshot(), &evaluator, &mut |_| {}).unwrap();
        assert_eq!(report.problem_count(), 0);
        report.tables[0].1.indexes_unfinished
    };
    // The catalog stores in the background that the index is ready.
    while unfinished(1) > 0 {}
    drop(executor);
    let executor = Executor::new(Arc::new(services(Arc::clone(&engine), functions_of_version(2))));
    texts(
        &executor,
        &[
            ("r.table('t').insert({id: 2, a: 'b'})('inserted')", "1"),
            ("r.table('t').indexWait('i')('ready')", "[true]"),
            ("r.table('t').getAll('b', {index: 'i'})('id')", "[1,2]"),
        ],
    );
    assert_eq!((unfinished(1), unfinished(2)), (1, 0));
}

#[test]
fn unknown_index_kinds_do_not_affect_the_table() {
    let (engine, executor) = with_functions(functions());
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            ("r.table('t').indexCreate('i', x => ({words: x('a')}))", r#"{"created":1}"#),
            ("r.table('t').indexWait('i')('ready')", "[true]"),
        ],
    );
    drop(executor);
    let without = StoredFunctions::new(Arc::new(ManualClock::default()));
    let executor = Executor::new(Arc::new(services(engine, without)));
    texts(
        &executor,
        &[
            ("r.table('t').insert({id: 1, a: 'b'})('inserted')", "1"),
            ("r.table('t').count()", "1"),
            (
                "r.table('t').indexStatus('i')('error')",
                r#"["This server has no indexes of the kind `words`."]"#,
            ),
            // An object is not a key of an ordered index.
            ("r.table('t').indexCreate('j', x => ({words: x('a')}))", r#"{"created":1}"#),
        ],
    );
}
