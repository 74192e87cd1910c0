//! Collections with a row for each member, and what becomes of these rows.

use std::collections::BTreeSet;

use photondb_base::{Random, SeededRandom};
use photondb_test_support::RespClient;

use super::{Fixture, OK, assert_begins, wait_until};

const TABLE: &str = "r.db('keys').table('default')";

fn spreading() -> (Fixture, RespClient) {
    let fixture = Fixture::start();
    fixture.spread_above(0);
    let client = fixture.connect();
    (fixture, client)
}

fn wait_for_rows(fixture: &Fixture, count: usize) {
    wait_until(|| fixture.reql(&format!("{TABLE}.count()")) == count.to_string());
}

/// Adds the numbers below `count`, each `times` in a row.
fn fill(client: &mut RespClient, command: &str, count: usize, times: usize) {
    let numbers: String = (0..count).map(|number| format!(" {number}").repeat(times)).collect();
    assert_eq!(client.ask(&format!("{command}{numbers}")), format!(":{count}"));
}

fn strings(reply: &str) -> Vec<String> {
    reply.split(' ').filter(|word| !word.starts_with(['*', '$'])).map(str::to_owned).collect()
}

#[test]
fn by_default_a_collection_is_spread_above_128_members_or_16_kibibytes() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    let is_packed = |key: &str| fixture.reql(&format!("{TABLE}.get('{key}').hasFields('value')")) == "true";

    for (command, times, one_more) in
        [("RPUSH l", 1, "x"), ("SADD s", 1, "x"), ("HSET h", 2, "x y"), ("ZADD z", 2, "1 x")]
    {
        let key = &command[command.len() - 1..];
        fill(&mut client, command, 128, times);
        assert!(is_packed(key), "{command}");
        client.ask(&format!("{command} {one_more}"));
        assert!(!is_packed(key), "{command}");
    }

    assert_eq!(client.call(&["RPUSH", "long", &"x".repeat(16_000)]), ":1");
    assert!(is_packed("long"));
    assert_eq!(client.call(&["RPUSH", "long", &"x".repeat(1000)]), ":2");
    assert!(!is_packed("long"));
}

#[test]
fn a_null_value_beside_the_head_is_no_value() {
    let (fixture, mut client) = spreading();
    fill(&mut client, "RPUSH l", 3, 1);
    fixture.reql(&format!("{TABLE}.get('l').update({{value: null}})"));
    client.check(&[("RPUSH l 3", ":4")]);
    assert_eq!(strings(&client.ask("LRANGE l 0 -1")), ["0", "1", "2", "3"]);
}

#[test]
fn a_set_of_up_to_512_integers_keeps_its_order() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    fill(&mut client, "SADD s", 511, 1);
    client.check(&[("SADD s -1", ":1")]);
    let ascending: Vec<_> = (-1..511).map(|number| number.to_string()).collect();
    assert_eq!(strings(&client.ask("SMEMBERS s")), ascending);

    client.check(&[("SADD s 511", ":1")]);
    assert_eq!(fixture.reql(&format!("{TABLE}.get('s')('$spread')('count')")), "513");
}

#[test]
fn with_the_highest_threshold_reql_sees_the_value_up_to_one_mebibyte() {
    let fixture = Fixture::start();
    fixture.spread_above(100_000);
    let mut client = fixture.connect();
    let large = "x".repeat(600_000);
    fill(&mut client, "RPUSH l", 2000, 1);
    assert_eq!(client.call(&["RPUSH", "l", &large]), ":2001");
    assert_eq!(fixture.reql(&format!("[{TABLE}.count(), {TABLE}.get('l')('value').count()]")), "[1,2001]");
    client.check(&[("EXPIREAT l 9000000000", ":1")]);
    assert_eq!(client.call(&["LPUSH", "l", &large]), ":2002");
    client.check(&[("LINDEX l 1500", "$4 1499"), ("EXPIRETIME l", ":9000000000"), ("DBSIZE", ":1")]);
    assert_eq!(fixture.reql(&format!("{TABLE}.get('l')('$spread')('count')")), "2002");
}

#[test]
fn rows_go_with_their_key_however_it_ends() {
    let (fixture, mut client) = spreading();
    fill(&mut client, "RPUSH deleted", 4500, 1);
    for key in ["replaced", "expired", "emptied", "overwritten", "renamed"] {
        fill(&mut client, &format!("SADD {key}"), 2, 1);
    }
    client.check(&[
        ("DEL deleted", ":1"),
        ("SET replaced v", OK),
        ("PEXPIRE expired 1", ":1"),
        ("SREM emptied 0 1", ":2"),
        ("EXPIRE renamed 1000", ":1"),
        ("RENAME renamed overwritten", OK),
        ("PERSIST overwritten", ":1"),
        ("COPY overwritten copy DB 1", ":1"),
    ]);
    // A string, and a head with its owner row and two members.
    wait_for_rows(&fixture, 5);
    client.check(&[("SMEMBERS overwritten", "*2 $1 0 $1 1"), ("FLUSHDB", OK)]);
    wait_for_rows(&fixture, 0);
    client.check(&[("SELECT 1", OK), ("SMEMBERS copy", "*2 $1 0 $1 1")]);
}

#[test]
fn rows_wait_for_a_head_that_is_restored_after_them() {
    let (fixture, mut client) = spreading();
    client.check(&[("RPUSH l a b", ":2")]);
    let head = fixture.reql(&format!("{TABLE}.get('l')"));
    fixture.reql(&format!("{TABLE}.get('l').delete()"));
    client.check(&[("RPUSH swept a", ":1"), ("DEL swept", ":1")]);
    wait_for_rows(&fixture, 3);
    fixture.reql(&format!("{TABLE}.insert({head})"));
    client.check(&[("LRANGE l 0 -1", "*2 $1 a $1 b")]);
}

#[test]
fn rows_that_have_lacked_their_head_for_a_day_are_removed() {
    let (fixture, mut client) = spreading();
    client.check(&[("SET k v", OK)]);
    fixture.reql(&format!(
        "{TABLE}.insert([{{id: ['$owner', 7], owner: 'k', orphaned_at_ms: 1}}, {{id: ['$member', 7, r.expr('l').coerceTo('binary')]}}])"
    ));
    wait_for_rows(&fixture, 1);
}

#[test]
fn insertions_at_one_place_keep_the_order() {
    let (_fixture, mut client) = spreading();
    let random = SeededRandom::new(photondb_sample::seed());
    fill(&mut client, "RPUSH l", 3, 1);
    let mut expected = strings("0 1 2");
    for number in 3..300 {
        let at = [0, 0, 1, expected.len() / 2, expected.len() - 2][random.below(5) as usize];
        assert_begins(client.ask(&format!("LINSERT l AFTER {} {number}", expected[at])), ":");
        expected.insert(at + 1, number.to_string());
    }
    assert_eq!(strings(&client.ask("LRANGE l 0 -1")), expected);
}

#[test]
fn trimming_most_elements_keeps_the_others_the_expiry_and_the_groups() {
    let (fixture, mut client) = spreading();
    fill(&mut client, "RPUSH l", 1500, 1);
    fill(&mut client, "ZADD z", 1500, 2);
    for id in 1..=1500 {
        assert_begins(client.ask(&format!("XADD s {id} a b")), "$");
    }
    client.check(&[
        ("EXPIREAT l 9000000000", ":1"),
        ("LTRIM l 700 701", OK),
        ("ZREMRANGEBYSCORE z 1 (1499", ":1498"),
        ("XGROUP CREATE s g 0", OK),
        ("XTRIM s MAXLEN ~ 1250", ":200"),
        ("XTRIM s MAXLEN 1", ":1299"),
    ]);
    wait_for_rows(&fixture, 5 + 6 + 4);
    client.check(&[
        ("LRANGE l 0 -1", "*2 $3 700 $3 701"),
        ("EXPIRETIME l", ":9000000000"),
        ("ZRANGE z 0 -1", "*2 $1 0 $4 1499"),
        ("XREADGROUP GROUP g c STREAMS s >", "*1 *2 $1 s *1 *2 $6 1500-0 *2 $1 a $1 b"),
    ]);
}

#[test]
fn a_cursor_returns_every_member_although_they_are_removed_meanwhile() {
    let (_fixture, mut client) = spreading();
    fill(&mut client, "SADD s", 1000, 1);
    let mut cursor = "0".to_owned();
    let mut seen = BTreeSet::new();
    for _ in 0..5 {
        let mut page = strings(&client.ask(&format!("SSCAN s {cursor} COUNT 200")));
        cursor = page.remove(0);
        assert_eq!(client.ask(&format!("SREM s {}", page.join(" "))), ":200");
        seen.extend(page);
    }
    assert_eq!((seen.len(), cursor.as_str()), (1000, "0"));
}

#[test]
fn only_the_last_member_needs_the_permission_to_delete() {
    let (fixture, mut client) = spreading();
    client.check(&[("RPUSH l a b", ":2")]);
    fixture.create_user("ann", "{read: true, write: true, delete: false}");
    let mut ann = fixture.log_in("ann secret");
    ann.check(&[("LPOP l", "$1 a")]);
    for command in ["LPOP l", "BRPOPLPUSH l m 0", "EVAL return(redis.pcall('lpop','l')) 0"] {
        assert_begins(ann.ask(command), "-NOPERM ");
    }
    ann.check(&[("LRANGE l 0 -1", "*1 $1 b"), ("EXISTS m", ":0")]);
}

#[test]
fn a_pop_whose_reply_is_too_large_takes_nothing() {
    let (_fixture, mut client) = spreading();
    let large = "x".repeat(33 << 20);
    for length in [":1", ":2"] {
        assert_eq!(client.call(&["RPUSH", "l", &large]), length);
    }
    client.check(&[("LPOP l 2", "-ERR A reply may have 64 MiB."), ("LLEN l", ":2")]);
}

#[test]
fn missing_rows_are_an_error_and_not_a_shorter_answer() {
    let (fixture, mut client) = spreading();
    client.check(&[("RPUSH l a b", ":2"), ("HSET h x a y b", ":2")]);
    fixture.reql(&format!("{TABLE}.filter({{value: 'a'}}).delete()"));
    for command in ["LRANGE l 0 -1", "HGETALL h"] {
        assert_eq!(client.ask(command), "-ERR the rows of this key do not match its document");
    }
    client.check(&[("DEL l h", ":2")]);
}

#[test]
fn a_table_without_long_keys_keeps_its_collections_packed() {
    let (fixture, mut client) = spreading();
    client.check(&[("SET k v", OK)]);
    fixture.reql("r.db('keys').tableCreate('own')");
    client.check(&[("USE own", OK), ("RPUSH l a", ":1")]);
    assert_eq!(fixture.reql("r.db('keys').table('own').get('l')('value')"), r#"["a"]"#);
    assert_begins(
        client.ask("XADD s * a b"),
        "-ERR streams, and collections above 1 MiB, need a bucket with",
    );
}
