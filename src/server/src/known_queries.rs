//! A cache of query plans.
//!
//! Each thread caches the plans of the last cheap queries that it has run. A query that differs
//! from a cached one only in its values is recognized by comparing the text, so that only the
//! values have to be decoded. Plans depend neither on the user nor on the contents of the database.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use photondb_base::Cancel;
use photondb_catalog::Principal;
use photondb_exec::{Answer, BatchLimits, Executor, Failure, PreparedQuery, Request};
use photondb_reql::{Bindings, Shape, StartQuery, TERMS, TermType};

use crate::job_control::is_job_control;
use crate::limits::{INLINE_QUERY_BYTES_MAX, KNOWN_QUERIES_MAX, QUERIES_PER_LESSON};

/// The beginning of the wire form of all queries that can be cached.
const START: &[u8] = b"[1,";

/// A query that has exceeded the budget of its connection so many times in a row begins on a worker.
const OVERRUNS_MIN: u32 = 4;
/// One in so many of its runs tries the connection again, because its values or the data may have changed.
const RUNS_PER_RETRY: u32 = 32;

/// A query whose plan is cached.
pub struct KnownQuery {
    shape: Shape,
    pub(crate) plan: PreparedQuery,
    pub(crate) noreply: bool,
    /// Whether it contains a write.
    pub(crate) writes: bool,
    pub(crate) limits: BatchLimits,
    /// Whether it needs a reserved worker if it gets one.
    pub(crate) is_urgent: bool,
    /// Whether it only reads, and not only by `get`, so that a vain attempt on its connection costs much.
    reads_ranges: bool,
    /// Number of its last runs that have all ended on a worker.
    long_runs: AtomicU32,
}

impl KnownQuery {
    /// Whether beginning on the thread of its connection would probably be in vain.
    pub(crate) fn is_probably_long(&self) -> bool {
        let runs = self.long_runs.load(Ordering::Relaxed);
        self.reads_ranges && runs >= OVERRUNS_MIN && !runs.is_multiple_of(RUNS_PER_RETRY)
    }

    pub(crate) fn note_long_run(&self) {
        self.long_runs.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn note_short_run(&self) {
        self.long_runs.store(0, Ordering::Relaxed);
    }
}

thread_local! {
    static KNOWN: RefCell<KnownQueries> = const { RefCell::new(KnownQueries { queries: Vec::new(), missed: 0 }) };
}

#[derive(Default)]
struct KnownQueries {
    /// The most recently used query comes first.
    queries: Vec<Arc<KnownQuery>>,
    /// Number of unknown queries since the last insertion.
    missed: usize,
}

/// Finds the cached query that differs from a text only in its values. Returns it with these
/// values.
pub(crate) fn recognize(text: &[u8]) -> Option<(Arc<KnownQuery>, Bindings)> {
    if text.len() > INLINE_QUERY_BYTES_MAX || !text.starts_with(START) {
        return None;
    }
    KNOWN.with_borrow_mut(|known| known.recognize(text))
}

/// Plans a cheap query and caches its plan. `None` if the query cannot be cached.
pub(crate) fn learn(query: &StartQuery, text: &[u8]) -> Option<(Arc<KnownQuery>, Bindings)> {
    KNOWN.with_borrow_mut(|known| known.learn(query, text))
}

/// Runs a query outside of a session, on this thread, if its plan is cached. `text` is its wire form.
pub fn run_known(executor: &Executor, text: &[u8], principal: Principal) -> Option<Result<Answer, Failure>> {
    let (known, bindings) = recognize(text)?;
    Some(executor.run_prepared(&known.plan, bindings, principal, Cancel::default(), Arc::default()))
}

/// Runs a query outside of a session, on this thread. Caches its plan if it is cheap.
pub fn run_unknown(
    executor: &Executor,
    query: Box<StartQuery>,
    text: &[u8],
    principal: Principal,
) -> Result<Answer, Failure> {
    let learned = if executor.is_cheap(&query) { learn(&query, text) } else { None };
    match learned {
        Some((known, bindings)) => {
            executor.run_prepared(&known.plan, bindings, principal, Cancel::default(), Arc::default())
        }
        None => executor.run(Request { query, principal, cancel: Cancel::default(), memory: Arc::default() }),
    }
}

impl KnownQueries {
    fn recognize(&mut self, text: &[u8]) -> Option<(Arc<KnownQuery>, Bindings)> {
        let mut found = self.queries.iter().enumerate();
        let (position, bindings) =
            found.find_map(|(position, query)| Some((position, query.shape.read(text)?)))?;
        self.queries[..=position].rotate_right(1);
        Some((Arc::clone(&self.queries[0]), bindings))
    }

    fn learn(&mut self, query: &StartQuery, text: &[u8]) -> Option<(Arc<KnownQuery>, Bindings)> {
        // Changefeeds share their plans in another way.
        if !text.starts_with(START) || query.ast.has(TermType::Changes) {
            return None;
        }
        // If most queries are different, caching each of them would cost more than it saves.
        self.missed += 1;
        if self.queries.len() == KNOWN_QUERIES_MAX && self.missed < QUERIES_PER_LESSON {
            return None;
        }
        let (shape, placeholders) = Shape::of(text, query)?;
        if self.queries.iter().any(|known| known.shape == shape) {
            // The query is cached, but the text has values in another form, which `recognize` does
            // not support.
            return None;
        }
        let (plan, bindings) = PreparedQuery::new(query, &placeholders)?;
        let (noreply, limits) = (query.flag("noreply", false), BatchLimits::of(query));
        let writes = TERMS.iter().any(|info| info.effect.is_write() && query.ast.has(info.term));
        let is_urgent = is_job_control(&query.ast);
        let long_runs = AtomicU32::new(0);
        let count = |wanted| query.ast.terms().filter(|(_, term)| *term == wanted).count();
        let reads_ranges = !writes && count(TermType::Table) > count(TermType::Get);
        let known = KnownQuery { shape, plan, noreply, writes, limits, is_urgent, reads_ranges, long_runs };
        let known = Arc::new(known);
        self.missed = 0;
        self.queries.truncate(KNOWN_QUERIES_MAX - 1);
        self.queries.insert(0, Arc::clone(&known));
        Some((known, bindings))
    }
}

#[cfg(test)]
mod tests {
    use photondb_datum::Datum;
    use photondb_reql::{Query, decode_query};

    use super::*;

    fn learn(known: &mut KnownQueries, text: &str) -> bool {
        let Ok(Query::Start(query)) = decode_query(text.as_bytes()) else { panic!("{text}") };
        known.learn(&query, text.as_bytes()).is_some()
    }

    fn get(table: &str, key: usize) -> String {
        format!(r#"[1,[16,[[15,["{table}"]],{key}]],{{"noreply":true}}]"#)
    }

    #[test]
    fn queries_are_recognized_without_their_values() {
        let mut known = KnownQueries::default();
        assert!(known.recognize(get("t", 1).as_bytes()).is_none());
        assert!(learn(&mut known, &get("t", 1)));
        let (query, bindings) = known.recognize(get("t", 2).as_bytes()).expect("known");
        assert_eq!((query.noreply, bindings.as_slice()), (true, &[Datum::from(2)][..]));
        assert!(known.recognize(get("u", 2).as_bytes()).is_none());
        assert!(!learn(&mut known, &get("t", 3)), "it is known already");
    }

    #[test]
    fn a_query_that_is_always_long_rarely_begins_on_its_connection() {
        let mut known = KnownQueries::default();
        assert!(learn(&mut known, r#"[1,[78,[[15,["t"]],1]],{}]"#));
        let query = &known.queries[0];
        let mut attempts = Vec::new();
        for run in 0..=RUNS_PER_RETRY {
            if !query.is_probably_long() {
                attempts.push(run);
            }
            query.note_long_run();
        }
        assert_eq!(attempts, [0, 1, 2, 3, RUNS_PER_RETRY]);

        query.note_short_run();
        assert!(!query.is_probably_long());
    }

    #[test]
    fn some_queries_are_not_cached() {
        for text in [
            r#"[1,[152,[[16,[[15,["t"]],1]]]],{}]"#,
            r#"[100,[16,[[15,["t"]],1]],{}]"#,
            r#"[1,[16,[[15,["t"]],1]],{"array_limit":5}]"#,
            r#"[1,[16,[[15,["t"]],1]],{"profile":true}]"#,
            r#"[1,[16,[[15,["t"]],1]],{"noreply":[10,[1]]}]"#,
            r#"[1,[16,[[15,["t"]],[10,[1]]]],{}]"#,
            r#" [1,[16,[[15,["t"]],1]],{}]"#,
        ] {
            assert!(!learn(&mut KnownQueries::default(), text), "{text}");
        }
    }

    #[test]
    fn recent_queries_are_kept() {
        let mut known = KnownQueries::default();
        for table in 0..KNOWN_QUERIES_MAX {
            assert!(learn(&mut known, &get(&format!("t{table}"), 1)));
        }
        assert!(known.recognize(get("t0", 1).as_bytes()).is_some());
        let learned: Vec<usize> = (0..QUERIES_PER_LESSON * 2)
            .filter(|table| learn(&mut known, &get(&format!("u{table}"), 1)))
            .collect();
        assert_eq!(learned, [QUERIES_PER_LESSON - 1, QUERIES_PER_LESSON * 2 - 1]);
        let is_known =
            |known: &mut KnownQueries, table: &str| known.recognize(get(table, 1).as_bytes()).is_some();
        assert!(is_known(&mut known, "t0") && is_known(&mut known, "t3"));
        assert!(!is_known(&mut known, "t1") && !is_known(&mut known, "t2"));
        assert_eq!(known.queries.len(), KNOWN_QUERIES_MAX);
    }
}
