//! Columns of the type `tsvector`, and their indexes. `logic/text_search.slt` has the functions.

use std::process::Command;

use photondb_sql::PhotonDb;
use photondb_test_support::server_binary;
use postgres::Client;

use super::{check, outcome, reql, term};

const POSTS: &str = "
    CREATE TABLE posts (id int PRIMARY KEY, title text, body text, kept tsvector, words tsvector GENERATED ALWAYS AS (setweight(to_tsvector('english', coalesce(title, '')), 'A') || to_tsvector('english', coalesce(body, ''))) STORED)
    CREATE INDEX by_words ON posts USING gin (words)
    CREATE INDEX by_texts ON posts USING gist (to_tsvector('english', title || ' ' || coalesce(body, '')))
    CREATE INDEX by_kept ON posts USING gin (kept) WHERE id > 0
    CREATE TRIGGER keep BEFORE INSERT OR UPDATE ON posts FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(kept, 'pg_catalog.english', title, body)";
/// The vectors of that table, with their indexes.
const VECTORS: [(&str, &str); 3] = [
    ("words", "by_words"),
    ("to_tsvector('english', title || ' ' || coalesce(body, ''))", "by_texts"),
    ("kept", "by_kept"),
];
const WORDS: [&str; 8] = ["cats", "cat", "catalog", "dogs", "the", "well-fed", "mice", "3.14"];

fn random_text(random: &mut fastrand::Rng) -> String {
    let words: Vec<_> = (0..random.usize(..5)).map(|_| WORDS[random.usize(..WORDS.len())]).collect();
    if words.is_empty() { "NULL".to_owned() } else { format!("'{}'", words.join(" ")) }
}

fn random_query(random: &mut fastrand::Rng, depth: u32) -> String {
    match random.u32(..5) {
        0 if depth > 0 => format!("!{}", random_query(random, depth - 1)),
        1..4 if depth > 0 => {
            let operator = ["&", "|", "<->", "<2>"][random.usize(..4)];
            format!("({} {operator} {})", random_query(random, depth - 1), random_query(random, depth - 1))
        }
        _ => format!("{}{}", WORDS[random.usize(..WORDS.len())], ["", "", ":*", ":A"][random.usize(..4)]),
    }
}

fn assert_indexes_are_used(client: &mut Client, table: &str) {
    for (vector, index) in VECTORS {
        let plan =
            outcome(client, &format!("EXPLAIN SELECT id FROM {table} WHERE {vector} @@ to_tsquery('cat')"));
        assert!(plan.contains(&format!("Text Index Scan using {index}")), "{plan}");
    }
}

#[test]
fn indexes_find_what_scans_find() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    let random = &mut fastrand::Rng::with_seed(photondb_sample::seed());
    check(client, POSTS);
    let rows: Vec<_> =
        (0..60).map(|id| format!("({id}, {}, {})", random_text(random), random_text(random))).collect();
    check(client, &format!("INSERT INTO posts (id, title, body) VALUES {}", rows.join(", ")));
    assert_indexes_are_used(client, "posts");

    let mut matches = 0;
    for round in 0..photondb_sample::size(30, 3000, "queries") {
        // Every other search must see a write that is not committed.
        check(client, if round % 2 == 0 { "BEGIN" } else { "COMMIT" });
        check(
            client,
            &format!("UPDATE posts SET body = {} WHERE id = {}", random_text(random), random.u32(..60)),
        );

        let query = format!("to_tsquery('english', '{}')", random_query(random, 3));
        for (vector, _) in VECTORS {
            let mut ids = |condition: String| {
                outcome(client, &format!("SELECT id FROM posts WHERE {condition} ORDER BY id + 0"))
            };
            let scanned = ids(format!("coalesce({vector} @@ {query}, false)"));
            assert_eq!(ids(format!("{vector} @@ {query}")), scanned, "{vector} @@ {query}");
            assert!(!scanned.starts_with("error"), "{scanned}");
            matches += usize::from(!scanned.is_empty());
        }
    }
    assert!(matches > 0);
}

#[test]
fn the_table_converts_and_computes_vectors_for_reql() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    check(client, POSTS);
    check(
        client,
        "CREATE TABLE plain (id int PRIMARY KEY, words tsvector, query tsquery, language regconfig)",
    );

    reql(&database.server, "r.table('posts').insert({id: 1, title: 'Fat cats'})");
    assert_eq!(reql(&database.server, "r.table('posts').get(1)('words')"), "'cat':2A 'fat':1A");
    check(client, "SELECT id FROM posts WHERE kept @@ 'fat <-> cat' => 1");

    reql(
        &database.server,
        "r.table('plain').insert({id: 1, words: 'b:2 a b:1', query: 'a&b', language: 'German'})",
    );
    check(client, "SELECT * FROM plain WHERE words @@ query => 1,'a' 'b':1,2,'a' & 'b',german");
    for field in ["words: 'a:0'", "words: 7", "query: 'a b'", "language: 'klingon'"] {
        let insert = term(&format!("r.table('plain').insert({{id: 2, {field}}})('errors')"));
        assert_eq!(
            database.server.connect().expect("it connects").value(&insert).expect(field),
            1,
            "{field}"
        );
    }
}

#[test]
fn an_index_that_reql_cannot_fill_changes_no_answer() {
    let database = PhotonDb::start();
    check(
        &mut database.connect(),
        r#"CREATE TABLE notes (id int PRIMARY KEY, facts jsonb)
        CREATE INDEX ON notes USING gin (to_tsvector('english', facts))
        INSERT INTO notes VALUES (1, '{"a": "cats"}'), (2, '{"cats": 1}')
        SELECT id FROM notes WHERE to_tsvector('english', facts) @@ 'cat' => 1
        CREATE TRIGGER keep BEFORE INSERT ON notes FOR EACH ROW EXECUTE FUNCTION tsvector_update_trigger(facts, 'simple', id) => error 42804"#,
    );
}

#[test]
fn columns_indexes_and_triggers_survive_dumps_and_schema_files() {
    let folder = tempfile::tempdir().expect("a folder");
    let run = |database: &PhotonDb, words: &str| {
        let mut command = Command::new(server_binary());
        command.args(words.split(' ')).args(["--connect", &format!("127.0.0.1:{}", database.server.port())]);
        let output = command.current_dir(folder.path()).output().expect("the program starts");
        assert!(output.status.success(), "{words}: {output:?}");
    };
    let source = PhotonDb::start();
    check(&mut source.connect(), POSTS);
    check(&mut source.connect(), "INSERT INTO posts (id, title) VALUES (1, 'Fat cats')");
    run(&source, "dump -f posts.tar.gz");
    run(&source, "schema pull --db test");

    for (command, expected) in [("restore posts.tar.gz", "1; 2"), ("schema apply", "2")] {
        let copy = PhotonDb::start();
        run(&copy, command);
        reql(&copy.server, "r.table('posts').indexWait().count()");

        let client = &mut copy.connect();
        assert_indexes_are_used(client, "posts");
        check(client, "INSERT INTO posts (id, title) VALUES (2, 'A cat')");
        for (vector, _) in VECTORS {
            check(
                client,
                &format!("SELECT id FROM posts WHERE {vector} @@ 'cat' ORDER BY id + 0 => {expected}"),
            );
        }
    }
}
