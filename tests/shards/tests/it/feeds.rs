//! Random writes to a table of evicted documents: applying the rows of a feed must result in the documents of its query.

use std::time::Duration;

use photondb::{Database, DatabaseOptions, ServerOptions};
use photondb_base::{Random, SeededRandom};
use photondb_datum::json;
use photondb_reql::encode;
use photondb_reql::text::TextQuery;
use photondb_test_support::{Connection, kind};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(30);
const ROUNDS: usize = 60;
const QUERIES: [&str; 8] = [
    "r.table('t')",
    "r.table('t').between(4, 22)",
    "r.table('t').filter(row => row('a').ge(10))",
    "r.table('t').getAll(3, 4, 5, {index: 'a'})",
    "r.table('t').between(5, 15, {index: 'a'})",
    "r.table('t').getAll(2, {index: 'tags'})",
    "r.table('t').between(5, 15, {index: 'a'}).orderBy({index: r.desc('a')}).limit(3)",
    "r.table('t').orderBy({index: 'id'}).limit(7)",
];

/// A feed, with the documents according to its rows.
struct Listener {
    query: &'static str,
    token: u64,
    documents: Vec<String>,
}

impl Listener {
    fn open(connection: &mut Connection, query: &'static str, squash: bool) -> Self {
        let feed =
            format!("{query}.changes({{includeInitial: true, includeStates: true, squash: {squash}}})");
        let ast = TextQuery::parse(&feed).expect("a query").ast;
        let term = String::from_utf8(encode(&ast, ast.root())).expect("JSON");
        let token = connection.send(&format!("[1,{term},{{}}]")).expect("sent");
        let mut listener = Self { query, token, documents: Vec::new() };
        listener.receive(connection);
        listener
    }

    fn receive(&mut self, connection: &mut Connection) {
        let response = connection.receive(self.token, TIMEOUT).expect(self.query);
        assert_eq!(response.kind, kind::PARTIAL, "{}: {:?}", self.query, response.rows);
        for row in response.rows {
            let [old, new] =
                ["old_val", "new_val"].map(|side| row[side].is_object().then(|| row[side].to_string()));
            if let Some(old) = old {
                let position = self.documents.iter().position(|known| *known == old);
                self.documents
                    .remove(position.unwrap_or_else(|| panic!("{}: {old} was never added", self.query)));
            }
            self.documents.extend(new);
        }
        self.documents.sort();
    }
}

fn random_write(random: &SeededRandom) -> String {
    let (id, a, tag) = (random.below(30), random.below(20), random.below(4));
    match random.below(5) {
        0 => format!("r.table('t').get({id}).delete()"),
        // This changes several documents.
        1 => format!(
            "r.table('t').between({id}, r.add({id}, 9)).update(row => ({{a: row('a').add(7).mod(20)}}))"
        ),
        _ => format!("r.table('t').get({id}).replace({{id: {id}, a: {a}, tags: [{tag}, 'all']}})"),
    }
}

#[test]
#[ignore = "long run"]
fn feeds_of_evicted_documents_equal_their_queries() {
    let (database, _) = photondb_shards::open_evicted(&DatabaseOptions::in_memory()).expect("a database");
    follow_random_writes(&database);
}

fn follow_random_writes(database: &Database) {
    let run = |query: &str| database.run(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    run("r.tableCreate('t')");
    run("r.table('t').indexCreate('a')");
    run("r.table('t').indexCreate('tags', {multi: true})");
    run("r.table('t').indexWait()");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let options = ServerOptions { driver_port: 0, http_port: None, ..ServerOptions::default() };
    let server = runtime.block_on(database.serve(&options)).expect("a server");
    for seed in 0..4 {
        let random = SeededRandom::new(seed);
        let mut connection =
            Connection::open(server.driver_port(), "admin", "", TIMEOUT).expect("a connection");
        let mut listeners = QUERIES.map(|query| Listener::open(&mut connection, query, seed % 2 == 1));
        for _ in 0..ROUNDS {
            (0..random.below(8)).for_each(|_| drop(run(&random_write(&random))));
            for listener in &mut listeners {
                let text =
                    |row| json::to_string(row).expect("JSON").parse::<Value>().expect("JSON").to_string();
                let rows = run(listener.query);
                let mut expected: Vec<String> = rows.iter().map(text).collect();
                expected.sort();
                // A feed that has missed a change runs into the timeout.
                while listener.documents != expected {
                    connection.send_continue(listener.token).expect("sent");
                    listener.receive(&mut connection);
                }
            }
        }
    }
    runtime.block_on(server.stop());
}
