//! Keys as documents: what ReQL sees of them, and what commands make of the documents that ReQL has written.

use photondb_test_support::RespClient;

use super::{Fixture, OK, assert_begins};

const TABLE: &str = "r.db('keys').table('default')";

/// A server whose bucket has these documents.
fn with_documents(documents: &str) -> (Fixture, RespClient) {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    client.check(&[("SET k v", OK), ("DEL k", ":1")]);
    fixture.reql(&format!("{TABLE}.insert([{documents}])"));
    (fixture, client)
}

fn document(fixture: &Fixture, key: &str) -> String {
    fixture.reql(&format!("{TABLE}.get('{key}')"))
}

#[test]
fn every_type_has_its_document() {
    let (fixture, mut client) = with_documents("");
    client.check(&[
        ("INCRBY n 9007199254740993", ":9007199254740993"),
        ("HSET h $reql_type$ TIME", ":1"),
        ("RPUSH l b a", ":2"),
        ("SADD s 10 9", ":2"),
        ("ZADD z inf a 1.5 b", ":2"),
        ("SET e v PXAT 9000000000123", OK),
    ]);
    let time = r#"{"$reql_type$":"TIME","epoch_time":9000000000.123,"timezone":"+00:00"}"#;
    for (key, expected) in [
        ("n", r#"{"id":"n","value":"9007199254740993"}"#),
        ("h", r#"{"id":"h","type":"hash","value":[["$reql_type$","TIME"]]}"#),
        ("l", r#"{"id":"l","type":"list","value":["b","a"]}"#),
        ("s", r#"{"id":"s","type":"set","value":["9","10"]}"#),
        ("z", r#"{"id":"z","type":"zset","value":[["b",1.5],["a","inf"]]}"#),
        ("e", &format!(r#"{{"expires_at":{time},"id":"e","value":"v"}}"#)),
    ] {
        assert_eq!(document(&fixture, key), expected);
    }
    client.check(&[("LPOP l 2", "*2 $1 b $1 a")]);
    assert_eq!(document(&fixture, "l"), "null");
}

#[test]
fn values_of_other_types_read_as_json() {
    let (_fixture, mut client) = with_documents(
        "{id: 'n', value: 5}, {id: 'o', value: {a: [1]}, type: 'customer'}, {id: 'none'}, \
         {id: 'l', type: 'list', value: [1, true]}, {id: 'h', type: 'hash', value: {a: 1}}, \
         {id: 's', type: 'set', value: [1, '1', 'a']}, {id: 'z', type: 'zset', value: [['a', 2], ['b', 1], ['a', 0]]}",
    );
    client.check(&[
        ("INCR n", ":6"),
        ("MGET o none", r#"*2 $9 {"a":[1]} $4 null"#),
        ("JGET o a", "$3 [1]"),
        ("LRANGE l 0 -1", "*2 $1 1 $4 true"),
        ("HINCRBY h a 1", ":2"),
        ("SCARD s", ":2"),
        ("SISMEMBER s 1", ":1"),
        ("ZRANGE z 0 -1", "*2 $1 b $1 a"),
        ("ZSCORE z a", "$1 2"),
    ]);
}

#[test]
fn malformed_collections_are_refused_and_kept() {
    let (fixture, mut client) = with_documents(
        "{id: 'h', type: 'hash', value: [['a']]}, {id: 'l', type: 'list', value: 'a'}, \
         {id: 'z', type: 'zset', value: [['a', 'b']]}, {id: 'empty', type: 'set', value: []}",
    );
    let before = fixture.reql(&format!("{TABLE}.orderBy('id')"));
    for command in ["HSET h a b", "HGET h a", "LPUSH l a", "ZADD z 1 c"] {
        assert_begins(client.ask(command), "-ERR the document of this key does not hold a valid ");
    }
    assert_eq!(fixture.reql(&format!("{TABLE}.orderBy('id')")), before);
    client.check(&[("EXISTS empty", ":0"), ("SET h v", OK), ("DEL l z", ":2")]);
}

#[test]
fn other_fields_survive_until_the_key_is_replaced() {
    let (fixture, mut client) = with_documents("{id: 'a', value: '1', owner: 'Ann'}");
    for command in ["INCR a", "APPEND a 0", "EXPIRE a 1000", "PERSIST a", "RENAME a b"] {
        assert!(!client.ask(command).starts_with('-'), "{command}");
    }
    assert_eq!(document(&fixture, "b"), r#"{"id":"b","owner":"Ann","value":"20"}"#);
    client.check(&[("SET b v", OK)]);
    assert_eq!(document(&fixture, "b"), r#"{"id":"b","value":"v"}"#);
}

#[test]
fn documents_that_no_key_leads_to_are_left_alone() {
    let (fixture, mut client) = with_documents(
        "{id: 1}, {id: ['a']}, {id: r.expr('a').coerceTo('binary')}, {id: r.now()}, {id: 'k'}",
    );
    client.check(&[("KEYS *", "*1 $1 k"), ("DBSIZE", ":1"), ("SCAN 0", "*2 $1 0 *1 $1 k"), ("FLUSHDB", OK)]);
    assert_eq!(fixture.reql(&format!("{TABLE}.count()")), "4");
}

#[test]
fn a_table_of_reql_works_without_ttl_and_long_keys() {
    let (fixture, mut client) = with_documents("");
    fixture.reql("r.db('keys').tableCreate('own', {primaryKey: 'name'})");
    fixture.reql("r.db('keys').table('own').insert({name: 'old', value: 'v', expires_at: r.epochTime(1)})");
    client.check(&[
        ("USE own", OK),
        ("GET old", "$-1"),
        ("TTL old", ":-2"),
        ("KEYS *", "*0"),
        ("DBSIZE", ":0"),
    ]);
    client.check(&[("INCR old", ":1"), ("TTL old", ":-1")]);
    let long = "k".repeat(200);
    assert_eq!(client.call(&["GET", &long]), "$-1");
    assert_begins(client.call(&["MSET", "first", "v", &long, "v"]), "-ERR ");
    assert_eq!(fixture.reql("r.db('keys').table('own').orderBy('name')"), r#"[{"name":"old","value":"1"}]"#);
}

#[test]
fn a_long_key_is_kept_whole() {
    let (fixture, mut client) = with_documents("");
    let long = "k".repeat(5000);
    assert_eq!(client.call(&["SET", &long, "v"]), OK);
    assert_eq!(
        fixture.reql(&format!("{TABLE}.map(d => [d('id').count(), d('key').count()]).nth(0)")),
        "[1088,5000]"
    );
    assert_eq!(client.call(&["RENAME", &long, "short"]), OK);
    assert_eq!(document(&fixture, "short"), r#"{"id":"short","value":"v"}"#);
}

#[test]
fn reql_can_change_a_distant_expiry() {
    let (fixture, mut client) = with_documents("");
    client.check(&[("SET k v PXAT 9007199254740993001", OK), ("PEXPIRETIME k", ":9007199254740993001")]);
    fixture.reql(&format!("{TABLE}.get('k').update({{expires_at: r.epochTime(9000000000)}})"));
    client.check(&[("PEXPIRETIME k", ":9000000000000")]);
}

#[test]
fn whatever_removes_a_key_needs_the_permission() {
    let (fixture, mut client) = with_documents("");
    client.check(&[("SET k v", OK), ("RPUSH l a b", ":2"), ("SADD s a", ":1")]);
    fixture.create_user("ann", "{read: true, write: true, delete: false}");
    let mut ann = fixture.log_in("ann secret");
    ann.check(&[("LPOP l", "$1 a"), ("SET k w", OK)]);
    let before = fixture.reql(&format!("{TABLE}.orderBy('id')"));
    for command in [
        "DEL k",
        "GETDEL k",
        "EXPIRE k 0",
        "RENAME k m",
        "LPOP l",
        "RPOPLPUSH l m",
        "SMOVE s m a",
        "FLUSHALL",
    ] {
        assert_begins(ann.ask(command), "-NOPERM ");
    }
    assert_eq!(fixture.reql(&format!("{TABLE}.orderBy('id')")), before);
}

#[test]
fn jget_returns_a_field_of_json_text() {
    let (_fixture, mut client) = with_documents("");
    let json =
        r#"{"s": "a\"\u00e4", "n": 9007199254740993, "o": {"a b": [1, "\\", " "]}, "d": 1, "d": null}"#;
    assert_eq!(client.call(&["MSET", "j", json, "broken", r#"{"s": 1} x"#, "array", "[1]"]), OK);
    client.check(&[
        ("JGET j s", "$4 a\"ä"),
        ("JGET j n", "$16 9007199254740993"),
        ("JGET j o", r#"$20 {"a b":[1,"\\"," "]}"#),
        ("JGET j d", "$4 null"),
        ("JGET j x", "-ERR field not found"),
        ("JGET array s", "-ERR field not found"),
        ("JGET broken s", "-ERR invalid JSON"),
        ("JGET absent s", "$-1"),
    ]);
}

#[test]
fn declarations_of_a_bucket_hold_for_commands() {
    let (fixture, mut client) = with_documents("");
    fixture.reql(&format!("{TABLE}.config().update({{columns: [{{name: 'value', type: 'varchar(3)'}}]}})"));
    client.check(&[("SET k abc", OK)]);
    assert_begins(client.ask("APPEND k d"), "-ERR Column `value` has the type varchar(3)");
    client.check(&[("GET k", "$3 abc")]);
}
