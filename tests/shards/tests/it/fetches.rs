//! How often a server without replicas asks for documents.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use photondb::{Database, DatabaseOptions, Datum};
use photondb_shards::Calls;

const DOCUMENTS: &str = "r.range(3000).map(n => ({id: n, group: n.mod(30), point: [n, n.mod(7)], text: 'a document of some length'}))";

/// A server without replicas, and one with the same documents that needs no other.
struct Servers {
    evicted: Database,
    calls: Arc<Calls>,
    whole: Database,
}

impl Servers {
    fn open() -> Self {
        let options = DatabaseOptions::in_memory();
        let (evicted, calls) = photondb_shards::open_evicted(&options).expect("a database");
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
        let count = || self.calls.fetches.load(Ordering::Relaxed);
        let run = |database: &Database| -> Vec<Datum> {
            database.run(query).unwrap_or_else(|error| panic!("{query}: {error}"))
        };
        let before = count();
        assert_eq!(run(&self.evicted), run(&self.whole), "{query}");
        count() - before
    }
}

#[test]
fn scans_fetch_their_documents_together() {
    let servers = Servers::open();
    for query in [
        "r.table('t').orderBy({index: 'id'})",
        "r.table('t').between(1000, 2001).orderBy({index: r.desc('id')})",
        "r.table('t').filter(row => row('text').match('^b')).count()",
    ] {
        let calls = servers.calls(query);
        assert!((1..=8).contains(&calls), "{calls} calls for {query}");
    }
}

#[test]
fn searches_fetch_their_candidates_together() {
    let servers = Servers::open();
    let calls = servers.calls("r.table('t').getNearest([1500.2, 3], {index: 'near', maxResults: 100})");
    assert!(calls <= 8, "{calls} calls for 170 candidates");
    let query = "{vector: [1500.2, 3], where: row => row('id').mod(10).eq(0)}";
    let calls =
        servers.calls(&format!("r.table('t').getNearest({query}, {{index: 'near', maxResults: 10}})"));
    assert!(calls <= 40, "{calls} calls for about 280 candidates");
}
