//! Large buckets, large values, and their limits.

use std::collections::BTreeSet;

use photondb_test_support::RespClient;

use super::{Fixture, OK, assert_begins};

fn with_keys(count: usize) -> (Fixture, RespClient) {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    for start in (0..count).step_by(10_000) {
        let pairs =
            (start..count.min(start + 10_000)).flat_map(|number| [format!("key:{number}"), "v".into()]);
        assert_eq!(client.call(&["MSET".into()].into_iter().chain(pairs).collect::<Vec<_>>()), OK);
    }
    (fixture, client)
}

/// The next cursor, and the keys.
fn page(client: &mut RespClient, request: &str) -> (String, Vec<String>) {
    let reply = client.ask(request);
    let mut words = reply.split(' ').filter(|word| !word.starts_with(['*', '$'])).map(str::to_owned);
    (words.next().expect("a cursor"), words.collect())
}

#[test]
fn a_scan_returns_every_key_although_they_are_deleted_meanwhile() {
    let (_fixture, mut client) = with_keys(250);
    client.check(&[("MSET a v key:\0 v z v", OK)]);
    let (mut cursor, mut seen, mut pages) = ("0".to_owned(), BTreeSet::new(), 0);
    while pages == 0 || cursor != "0" {
        let (next, keys) = page(&mut client, &format!("SCAN {cursor} MATCH key:*"));
        assert_eq!(client.ask(&format!("DEL {}", keys.join(" "))), format!(":{}", keys.len()));
        seen.extend(keys);
        (cursor, pages) = (next, pages + 1);
    }
    assert_eq!((seen.len(), pages), (251, 26));
    // An unknown cursor starts again.
    client.check(&[("SCAN 12345", "*2 $1 0 *2 $1 a $1 z")]);
}

#[test]
fn a_large_bucket_is_counted_listed_and_flushed() {
    let count = photondb_sample::size(10_000, 150_000, "keys");
    let (_fixture, mut client) = with_keys(count);
    client.check(&[("DBSIZE", &format!(":{count}")), ("KEYS key:[12]998", "*2 $8 key:1998 $8 key:2998")]);
    assert_begins(client.ask("KEYS *"), &format!("*{count} "));
    if count > 100_000 {
        client.check(&[("MULTI", OK), ("FLUSHDB", "+QUEUED")]);
        assert_begins(client.ask("EXEC"), "-ERR in MULTI or a script, only 100000 keys");
    }
    client.check(&[
        ("COPY key:0 k DB 1", ":1"),
        ("FLUSHALL", OK),
        ("DBSIZE", ":0"),
        ("SELECT 1", OK),
        ("DBSIZE", ":0"),
    ]);
}

#[test]
fn short_requests_cannot_ask_for_huge_values() {
    let (_fixture, mut client) = with_keys(1);
    client.check(&[("SADD s a", ":1"), ("SRANDMEMBER s -2", "*2 $1 a $1 a")]);
    assert_begins(client.ask("SRANDMEMBER s -9223372036854775807"), "-ERR the reply would exceed");
    assert_begins(client.ask("SETRANGE k 500000000 a"), "-ERR string exceeds maximum allowed size");
}

#[test]
fn random_members_cover_the_set() {
    let (_fixture, mut client) = with_keys(3);
    client.check(&[("SADD s a b c", ":3")]);
    for (command, variants) in [("SRANDMEMBER s", 3), ("SRANDMEMBER s 2", 3), ("RANDOMKEY", 4)] {
        assert_eq!(
            (0..150).map(|_| client.ask(command)).collect::<BTreeSet<_>>().len(),
            variants,
            "{command}"
        );
    }
    let popped: BTreeSet<_> = (0..4).map(|_| client.ask("SPOP s")).collect();
    assert_eq!(popped, ["$1 a", "$1 b", "$1 c", "$-1"].map(str::to_owned).into());
}

#[test]
fn info_counts_the_keys_of_readable_buckets() {
    let (fixture, mut client) = with_keys(2000);
    client.check(&[("EXPIRE key:1 1000", ":1"), ("XADD s 1 a b", "$3 1-0"), ("COPY key:1 k DB 2", ":1")]);
    let expected = "# Keyspace db0:keys=2001,expires=1,avg_ttl=0 db2:keys=1,expires=1,avg_ttl=0 ";
    assert_eq!(client.ask("INFO keyspace"), format!("$79 {expected}"));
    fixture.create_user("ann", "{write: true}");
    fixture.log_in("ann secret").check(&[("INFO keyspace", "$12 # Keyspace ")]);
}
