//! The core of `@photondb/wasm`, natively. Background work happens only where a test asks for a step.

use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_storage::MemoryEngine;
use photondb_wasm::{Database, Options, Reply, export, load};

const FEED: u32 = 1;
const CONTINUE: &[u8] = b"[2]";

fn parse(text: impl AsRef<[u8]>) -> Datum {
    json::parse(text.as_ref(), ParseLimits::default()).unwrap()
}

fn rows(reply: &Reply) -> Datum {
    assert_eq!(reply.error, None, "{}", String::from_utf8_lossy(reply.json()));
    parse(reply.json()).get("r").unwrap()
}

#[track_caller]
fn check(database: &mut Database, query: &str, expected: &str) {
    assert_eq!(rows(&database.run(0, query, "", "{}")[0]), parse(format!("[{expected}]")), "{query}");
}

/// Has too many documents for an index to be built at once.
fn filled() -> Database {
    let mut database = Database::open(MemoryEngine::new(), Options::default()).unwrap();
    check(&mut database, "r.tableCreate('t')('tables_created')", "1");
    check(
        &mut database,
        "r.table('t').insert(r.range(1500).map(n => ({id: n, u: n, n: n.mod(3)})))('inserted')",
        "1500",
    );
    database
}

fn bytes_of(database: &Database) -> Vec<u8> {
    let mut bytes = Vec::new();
    export(database.snapshot(), |piece| bytes.extend_from_slice(piece)).unwrap();
    bytes
}

#[test]
fn an_index_is_ready_for_the_next_query_and_for_one_that_waits() {
    let database = &mut filled();
    check(database, "r.table('t').indexCreate('n')('created')", "1");
    check(database, "r.table('t').getAll(1, {index: 'n'}).count()", "500");
    check(database, "r.table('t').indexCreate('u').do(_ => r.table('t').indexWait('u')(0)('ready'))", "true");
}

#[test]
fn a_view_continues_after_an_export() {
    let database = &mut filled();
    let view = r#"{into: 'v', query: "r.table('t').filter({n: 1})"}"#;
    check(database, &format!("r.table('t').config().update({{views: [{view}]}})('replaced')"), "1");
    check(database, "r.table('v').wait().do(_ => r.table('v').count())", "500");
    check(database, "r.table('t').get(1).delete()('deleted')", "1");
    let copy = &mut Database::open(load(&bytes_of(database)[..]).unwrap(), Options::default()).unwrap();
    check(copy, "r.table('t').get(4).delete()('deleted')", "1");
    check(copy, "r.table('v').sync().do(_ => r.table('v').count())", "498");
}

#[test]
fn steps_expire_documents_and_answer_feeds() {
    let database = &mut filled();
    check(database, "r.table('t').config().update({ttl: {field: 'at', seconds: 0}})('replaced')", "1");
    check(database, "r.table('t').get(7).update({at: r.now()})('replaced')", "1");
    assert_eq!(
        rows(&database.run(FEED, "r.table('t').changes({squash: 0.01})('old_val')('id')", "", "{}")[0]),
        parse("[]")
    );
    assert!(database.send(FEED, CONTINUE).is_empty());
    let reply = (0..200).find_map(|_| {
        std::thread::sleep(database.due_in().expect("expiry is scheduled"));
        database.step().pop()
    });
    assert_eq!(rows(&reply.unwrap()), parse("[7]"));
}

#[test]
fn a_failed_transaction_reaches_no_feed() {
    let database = &mut filled();
    database.run(FEED, "r.table('t').changes()('new_val')('id')", "", "{}");
    database.send(FEED, CONTINUE);
    let mut insert = |ids| {
        database.run(
            0,
            "ids => ids.forEach(id => r.table('t').insert({id: id}))",
            ids,
            r#"{"read_mode": "serializable"}"#,
        )
    };
    assert!(matches!(&insert("[-1, 1]")[..], [reply] if reply.error.is_some()));
    assert_eq!(rows(&insert("[-2]")[1]), parse("[-2]"));
}

#[test]
fn a_feed_continues_with_a_join() {
    let database = &mut filled();
    database.run(FEED, "r.table('t').changes()('new_val').eqJoin('u', r.table('t'))('right')('n')", "", "{}");
    database.send(FEED, CONTINUE);
    assert_eq!(rows(&database.run(0, "r.table('t').insert({u: 5})", "", "{}")[1]), parse("[2]"));
}

#[test]
fn what_needs_a_server_is_refused() {
    let database = &mut filled();
    for query in [
        "r.js('1')",
        "r.http('127.0.0.1').default(1)",
        "r.table('t').changes().isEmpty()",
        "r.table('t').config().update({cold: {}})",
        "r.db('rethinkdb').table('users')",
    ] {
        let reply = String::from_utf8(database.run(0, query, "", "{}")[0].json().to_vec()).unwrap();
        assert!(reply.contains("is not available in WebAssembly"), "{query}: {reply}");
    }
}

#[test]
fn each_damaged_byte_is_noticed() {
    let bytes = bytes_of(&Database::open(MemoryEngine::new(), Options::default()).unwrap());
    assert!(load(&bytes[..]).is_ok());
    for position in 0..bytes.len() {
        let mut damaged = bytes.clone();
        damaged[position] ^= 1;
        assert!(load(&damaged[..]).is_err() && load(&bytes[..position]).is_err(), "byte {position}");
    }
}
