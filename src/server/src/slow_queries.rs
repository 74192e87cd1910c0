//! The slow queries of the last day, for the system table `slow_queries`. Queries that differ only
//! in their values share an entry, so that a frequent query cannot displace all others.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use photondb_catalog::Principal;
use photondb_datum::{Datum, Text};
use photondb_reql::{Ast, Query, decode_query, encode_canonical_shape};

use crate::disclosure::RecordedQuery;
use crate::jobs::Job;

/// Queries that take at least this long until their first rows are recorded.
pub const SLOW_QUERY_MIN: Duration = Duration::from_millis(100);
/// Maximum number of entries. The one that occurred least recently is replaced.
const ENTRIES_MAX: usize = 200;
/// How long an entry is kept after its last occurrence.
const AGE_MAX: Duration = Duration::from_secs(24 * 3600);
/// Maximum length of a stored text in characters.
const TEXT_LENGTH_MAX: usize = 10_000;
/// Larger queries are usually inserts of many documents. They are not decoded again.
const WIRE_BYTES_MAX: usize = 256 * 1024;

/// Queries that differ only in their values.
#[derive(Clone, Debug)]
pub struct SlowQuery {
    /// Identifies the entry until the server stops.
    pub id: u64,
    /// The slowest of the queries.
    pub slowest: RecordedQuery,
    /// `reql` or `sql`. `None` for the requests of other protocols.
    pub language: Option<&'static str>,
    /// Who sent the slowest query.
    pub principal: Principal,
    /// The indexes that would have helped the slowest query.
    pub suggested_indexes: Vec<Datum>,
    /// Number of slow queries.
    pub count: u64,
    /// Duration of all slow queries.
    pub total: Duration,
    /// Duration of the slowest query.
    pub longest: Duration,
    /// Maximum memory of a query in bytes.
    pub memory_peak_bytes: u64,
    /// When the last one ended.
    pub last_at: SystemTime,
}

/// The slow queries of the last day.
#[derive(Debug, Default)]
pub struct SlowQueries {
    entries: Mutex<HashMap<u64, SlowQuery>>,
}

impl SlowQueries {
    /// Records a query that has ended, if it was slow.
    pub(crate) fn record(&self, job: &Job) {
        let elapsed = job.started.elapsed();
        if elapsed >= SLOW_QUERY_MIN
            && let Some(described) = Described::new(&job.query, job.namespace.as_ref())
        {
            self.add(job, elapsed, described, SystemTime::now());
        }
    }

    fn add(&self, job: &Job, elapsed: Duration, described: Described, now: SystemTime) {
        let memory_peak_bytes = job.memory.peak_bytes() as u64;
        let Described { id, query, language } = described;
        let mut entries = self.entries.lock();
        entries.retain(|_, entry| is_recent(entry, now));
        if entries.len() >= ENTRIES_MAX && !entries.contains_key(&id) {
            let oldest = entries.values().min_by_key(|entry| entry.last_at).map(|entry| entry.id);
            oldest.and_then(|oldest| entries.remove(&oldest));
        }
        let entry = entries.entry(id).or_insert_with(|| SlowQuery {
            id,
            slowest: RecordedQuery::default(),
            language,
            principal: job.principal.clone(),
            suggested_indexes: Vec::new(),
            count: 0,
            total: Duration::ZERO,
            longest: Duration::ZERO,
            memory_peak_bytes: 0,
            last_at: now,
        });
        entry.count += 1;
        entry.total += elapsed;
        entry.last_at = now;
        entry.memory_peak_bytes = entry.memory_peak_bytes.max(memory_peak_bytes);
        if elapsed > entry.longest {
            entry.longest = elapsed;
            entry.slowest = query;
            entry.suggested_indexes = job.memory.suggested_indexes();
            entry.principal = job.principal.clone();
        }
    }

    /// Returns the entries. Those that took the most time in total are first.
    pub fn list(&self) -> Vec<SlowQuery> {
        let now = SystemTime::now();
        let mut found: Vec<SlowQuery> =
            self.entries.lock().values().filter(|entry| is_recent(entry, now)).cloned().collect();
        found.sort_by(|left, right| right.total.cmp(&left.total).then(left.id.cmp(&right.id)));
        found
    }

    /// Removes an entry.
    pub fn remove(&self, id: u64) {
        self.entries.lock().remove(&id);
    }
}

fn is_recent(entry: &SlowQuery, now: SystemTime) -> bool {
    // The clock may have been set back.
    now.duration_since(entry.last_at).map_or(true, |age| age < AGE_MAX)
}

/// The text of a query, and an id that it shares with queries that differ only in their values.
struct Described {
    id: u64,
    query: RecordedQuery,
    language: Option<&'static str>,
}

impl Described {
    /// Returns `None` for backups and other requests that are not queries.
    fn new(wire: &[u8], namespace: Option<&Text>) -> Option<Self> {
        if let Some(mut query) = RecordedQuery::of_statement(wire, TEXT_LENGTH_MAX) {
            query.database = namespace.cloned();
            let key = [query.outline.as_str(), query.database.as_deref().unwrap_or_default()].join("\0");
            return Some(Self { id: hash(key.as_bytes()), query, language: namespace.map(|_| "sql") });
        }

        let language = Some("reql");
        if wire.len() > WIRE_BYTES_MAX {
            let query = RecordedQuery::large(wire);
            return wire.starts_with(b"[1,").then(|| Self { id: hash(b"large"), query, language });
        }
        let Ok(Query::Start(start)) = decode_query(wire) else { return None };
        if start.explain {
            return None;
        }
        let query = RecordedQuery::new(&start, wire, TEXT_LENGTH_MAX);
        // All readers see the id, and could test guesses against a hash that depends on a password.
        let shape = query.with_values.as_ref().and_then(|_| shape(&start.ast));
        let mut key = shape.unwrap_or_else(|| query.outline.as_bytes().to_vec());
        key.extend_from_slice(query.database.as_deref().unwrap_or_default().as_bytes());
        Some(Self { id: hash(&key), query, language })
    }
}

/// Returns a text that is the same for queries that differ only in their values. It contains the
/// names of fields, because they determine which index helps.
fn shape(ast: &Ast) -> Option<Vec<u8>> {
    let (mut text, values) = encode_canonical_shape(ast, ast.root())?;
    for value in values {
        if let Some(Datum::Object(object)) = ast.constant(value) {
            object.iter().for_each(|(name, _)| text.extend_from_slice(name.as_bytes()));
        }
        text.push(0);
    }
    Some(text)
}

fn hash(text: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    text.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use photondb_base::Cancel;

    use super::*;
    use crate::jobs::Jobs;

    const SECOND: Duration = Duration::from_secs(1);

    fn job(wire: &str) -> Job {
        let jobs = Arc::new(Jobs::default());
        let principal = Principal::remote("ann", "127.0.0.1:1".parse().expect("an address"));
        let wire = Bytes::copy_from_slice(wire.as_bytes());
        let _running = jobs.begin(principal, wire, Cancel::default(), Arc::default());
        jobs.list().remove(0)
    }

    fn filter(field: &str, value: usize) -> String {
        format!(r#"[1,[39,[[15,["people"]],{{"{field}":{value}}}]],{{"db":[14,["shop"]]}}]"#)
    }

    fn add(slow: &SlowQueries, wire: &str, elapsed: Duration, now: SystemTime) {
        slow.add(&job(wire), elapsed, Described::new(wire.as_bytes(), None).expect("a query"), now);
    }

    #[test]
    fn queries_that_differ_in_values_share_an_entry() {
        let (slow, now) = (SlowQueries::default(), SystemTime::now());
        add(&slow, &filter("age", 1), SECOND, now);
        add(&slow, &filter("age", 2), SECOND * 3, now);
        add(&slow, &filter("age", 3), SECOND, now);
        add(&slow, &filter("size", 1), SECOND * 4, now);
        let found = slow.list();
        let numbers: Vec<_> = found.iter().map(|entry| (entry.count, entry.total, entry.longest)).collect();
        assert_eq!(numbers, [(3, SECOND * 5, SECOND * 3), (1, SECOND * 4, SECOND * 4)]);
        assert_eq!(found[0].slowest.text(), r#"r.table("people").filter({"age": 2})"#);
        assert_eq!(found[0].slowest.database.as_deref(), Some("shop"));
        slow.remove(found[0].id);
        assert_eq!(slow.list().len(), 1);
    }

    #[test]
    fn statements_keep_their_namespace() {
        let slow = SlowQueries::default();
        for namespace in [Some("shop"), Some("test"), None] {
            let mut job = job("");
            job.query = RecordedQuery::encode_statement("SELECT ?", "SELECT 1");
            job.namespace = namespace.map(Text::from);
            job.started -= SLOW_QUERY_MIN;
            slow.record(&job);
        }

        let entries = slow.list();
        let mut found: Vec<_> =
            entries.iter().map(|it| (it.slowest.database.as_deref(), it.language)).collect();
        found.sort_unstable();
        assert_eq!(found, [(None, None), (Some("shop"), Some("sql")), (Some("test"), Some("sql"))]);
    }

    #[test]
    fn old_entries_are_removed() {
        let (slow, now) = (SlowQueries::default(), SystemTime::now());
        add(&slow, &filter("age", 1), SECOND, now - AGE_MAX);
        assert!(slow.list().is_empty());
        for number in 0..=ENTRIES_MAX {
            let at = now - SECOND * 1000 + SECOND * u32::try_from(number).expect("a small number");
            add(&slow, &filter(&format!("f{number}"), 1), SECOND, at);
        }
        let found = slow.list();
        assert_eq!(found.len(), ENTRIES_MAX);
        assert!(
            !found.iter().any(|entry| entry.slowest.text().contains(r#""f0""#)),
            "it occurred least recently"
        );
    }

    #[test]
    fn only_slow_queries_are_recorded() {
        let slow = SlowQueries::default();
        slow.record(&job(&filter("age", 1)));
        assert!(slow.list().is_empty());
        let mut job = job(&filter("age", 1));
        job.started -= SLOW_QUERY_MIN;
        slow.record(&job);
        assert_eq!(slow.list().len(), 1);
        for other in ["[6]", "[4]", r#"[100,[15,["people"]]]"#, "nonsense"] {
            assert!(Described::new(other.as_bytes(), None).is_none(), "{other}");
        }
        let large = format!("[1,{}[15,[\"people\"]]]", " ".repeat(WIRE_BYTES_MAX));
        assert_eq!(
            Described::new(large.as_bytes(), None).expect("a query").query.text(),
            "(a query of 262 kB)"
        );
    }
}
