//! How often a server without replicas asks for documents.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb::{Database, DatabaseOptions, Datum};
use photondb_shards::Calls;

const DOCUMENTS: &str = "r.range(3000).map(n => ({id: n, group: n.mod(30), point: [n, n.mod(7)], text: 'a document of some length'}))";
/// A cache that can hold all these documents, and one that cannot.
const LARGE_CACHE_BYTES: u64 = 64 << 20;
const SMALL_CACHE_BYTES: u64 = 1 << 20;

/// A server without replicas, and one with the same documents that needs no other.
struct Servers {
    evicted: Database,
    calls: Arc<Calls>,
    whole: Database,
}

impl Servers {
    fn open(cache_bytes: Option<u64>) -> Self {
        let options = DatabaseOptions::in_memory();
        let (evicted, calls) = photondb_shards::open_with_cache(&options, cache_bytes).expect("a database");
        let servers = Self { evicted, calls, whole: Database::open(&options).expect("a database") };
        servers.calls("r.tableCreate('t')('tables_created')");
        servers.calls("r.table('t').indexCreate('group')");
        servers.calls(
            "r.table('t').indexCreate('near', row => ({vector: row('point'), dimensions: 2, metric: 'l2'}))",
        );
        servers.calls("r.table('t').indexWait().count()");
        servers.calls(&format!("r.table('t').insert({DOCUMENTS})"));
        servers
    }

    /// Checks that both have the same result. Returns the number of calls for it.
    fn calls(&self, query: &str) -> u64 {
        let count = || self.calls.fetches.load(Ordering::Relaxed) + self.calls.scans.load(Ordering::Relaxed);
        let run = |database: &Database| -> Vec<Datum> {
            database.run(query).unwrap_or_else(|error| panic!("{query}: {error}"))
        };
        let before = count();
        assert_eq!(run(&self.evicted), run(&self.whole), "{query}");
        count() - before
    }
}

#[test]
fn documents_are_fetched_again_only_after_a_change() {
    for query in [
        "r.table('t').get(67)",
        "r.table('t').getAll(5, 67, 2999).orderBy('id')",
        "r.table('t').getAll(7, {index: 'group'}).orderBy('id')",
        "r.table('t').getNearest([66.6, 3], {index: 'near', maxResults: 5})",
        "r.table('t').orderBy({index: 'id'})",
        "r.table('t').orderBy({index: r.desc('id')})",
    ] {
        let servers = Servers::open(Some(LARGE_CACHE_BYTES));
        for change in ["{text: 'changed'}", "{text: 'changed again'}"] {
            assert!(servers.calls(query) > 0, "{query}");
            assert_eq!(servers.calls(query), 0, "{query}");
            servers.calls(&format!("r.table('t').get(67).update({change})"));
        }
    }
}

#[test]
fn scans_combine_cached_documents_with_others() {
    let servers = Servers::open(Some(LARGE_CACHE_BYTES));
    servers.calls("r.table('t').getAll(0, 1, 2, {index: 'group'}).orderBy('id')");
    for query in [
        "r.table('t').orderBy({index: 'id'}).limit(2)",
        "r.table('t').orderBy({index: 'id'}).slice(1, 40).slice(3, 35)",
        "r.table('t').between(1000, 2001).orderBy({index: r.desc('id')})",
        "r.table('t').filter({group: 9}).delete()",
        "r.table('t').insert(r.range(100).map(n => ({id: n.mul(20).add(0.5)})))",
        "r.table('t').orderBy({index: 'id'})",
    ] {
        servers.calls(query);
    }
}

#[test]
fn scans_of_large_tables_leave_the_cache_alone() {
    let servers = Servers::open(Some(SMALL_CACHE_BYTES));
    assert_eq!(servers.calls("r.table('t').get(7)"), 1);
    servers.calls("r.table('t').orderBy({index: 'id'})");
    assert_eq!(servers.calls("r.table('t').get(7)"), 0);
    assert_eq!(servers.calls("r.table('t').get(2999)"), 1);
}

#[test]
fn searches_fetch_their_candidates_together() {
    let servers = Servers::open(None);
    let calls = servers.calls("r.table('t').getNearest([1500.2, 3], {index: 'near', maxResults: 100})");
    assert!(calls <= 8, "{calls} calls for 170 candidates");
    let query = "{vector: [1500.2, 3], where: row => row('id').mod(10).eq(0)}";
    let calls =
        servers.calls(&format!("r.table('t').getNearest({query}, {{index: 'near', maxResults: 10}})"));
    assert!(calls <= 40, "{calls} calls for about 280 candidates");
}
