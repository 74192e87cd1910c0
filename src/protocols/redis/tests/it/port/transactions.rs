//! `MULTI` and `WATCH` among several clients.

use std::thread;

use photondb_test_support::RespClient;

use super::{Fixture, OK, QUEUED, assert_begins};

fn is_committed(client: &mut RespClient) -> bool {
    client.check(&[("MULTI", OK), ("SET result 1", QUEUED)]);
    match client.ask("EXEC").as_str() {
        "*1 +OK" => true,
        "*-1" => false,
        other => panic!("{other}"),
    }
}

#[test]
fn watch_notices_every_write() {
    let fixture = Fixture::start();
    let [mut client, mut other] = [(); 2].map(|()| fixture.connect());
    for (commands, is_noticed) in [
        (&["SET k 1"][..], true),
        (&["SET other 1"], false),
        (&["SET k 2", "SET k 1"], true),
        (&["SET k 1"], true),
        (&["SETNX k 2", "PERSIST k"], false),
        (&["EXPIRE k 1000"], true),
        (&["DEL k"], true),
        (&["SET k 1", "DEL k"], true),
        (&["MULTI", "SET k 1", "DEL k", "EXEC"], true),
        (&["DEL k", "SELECT 2", "SET k 1", "SELECT 0"], false),
        (&["SADD k a"], true),
        (&["SADD k a", "SREM k b"], false),
        (&["DEL k", "RPUSH k a"], true),
        (&["LTRIM k 0 9"], true),
        (&["FLUSHDB"], true),
    ] {
        client.check(&[("WATCH k", OK)]);
        commands.iter().for_each(|command| assert!(!other.ask(command).starts_with('-')));
        // The first state counts, also after a change of the bucket.
        client.check(&[("WATCH k", OK), ("SELECT 1", OK)]);
        assert_eq!(is_committed(&mut client), !is_noticed, "{commands:?}");
        client.check(&[("DEL result", if is_noticed { ":0" } else { ":1" }), ("SELECT 0", OK)]);
    }
    client.check(&[("WATCH k", OK)]);
    fixture.reql("r.db('keys').table('default').insert({id: 'k', value: 'x'})");
    assert_eq!([(); 2].map(|()| is_committed(&mut client)), [false, true]);
    for (writes, is_noticed) in [
        (["get('k').update({value: 'y'})", "get('k').update({value: 'x'})"], true),
        (["get('k').delete()", "insert({id: 'k', value: 'x'})"], true),
        (["insert({id: 'j', value: 'x'})", "get('j').delete()"], false),
    ] {
        client.check(&[("WATCH k", OK)]);
        for write in writes {
            fixture.reql(&format!("r.db('keys').table('default').{write}"));
        }
        assert_eq!(is_committed(&mut client), !is_noticed, "{writes:?}");
    }
}

#[test]
fn concurrent_transactions_are_atomic() {
    let fixture = Fixture::start();
    fixture.connect().check(&[("MSET a 0 b 0", OK)]);
    let increment = |client: &mut RespClient| {
        client.check(&[("WATCH a", OK)]);
        let values = client.ask("MGET a b");
        let words: Vec<&str> = values.split(' ').collect();
        assert_eq!(words[2], words[4]);
        let set = format!("SET a {}", words[2].parse::<u32>().expect("a number") + 1);
        client.check(&[("MULTI", OK), (&set, QUEUED), ("INCR b", QUEUED)]);
        client.ask("EXEC") != "*-1"
    };
    thread::scope(|scope| {
        for mut client in [(); 4].map(|()| fixture.connect()) {
            scope.spawn(move || (0..25).for_each(|_| while !increment(&mut client) {}));
        }
    });
    fixture.connect().check(&[("MGET a b", "*2 $3 100 $3 100")]);
}

#[test]
fn a_refused_command_aborts_the_transaction() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    let aborted = "-EXECABORT Transaction discarded because of previous errors.";
    let large = "v".repeat(40 << 20);
    for refused in [&["AUTH", "a"][..], &["HELLO", "3", "AUTH", "a", "b"], &["SET", "l", &large]] {
        client.check(&[("MULTI", OK), ("SET k 1", QUEUED)]);
        assert_begins(client.call(refused), "-ERR ");
        client.check(&[("SET k 2", QUEUED), ("EXEC", aborted), ("EXISTS k", ":0")]);
    }
    assert_eq!(client.call(&["WATCH", &large[..6 << 20]]), "-ERR The watched keys may take 6 MiB.");
}

#[test]
fn a_transaction_selects_buckets() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    // Each new bucket makes the transaction run again, which must not count as a write of the watched key.
    client.check(&[("WATCH a", OK), ("MULTI", OK)]);
    for command in ["INCR a", "USE named", "INCRBY a 2", "SELECT 1", "SELECT -1", "INCRBY a 3"] {
        client.check(&[(command, QUEUED)]);
    }
    client.check(&[("EXEC", "*6 :1 +OK :2 +OK -ERR DB index is out of range :3"), ("GET a", "$1 3")]);
    client.check(&[("WATCH a", OK), ("INCR a", ":4"), ("MULTI", OK), ("SELECT 0", QUEUED), ("EXEC", "*-1")]);
    client.check(&[("GET a", "$1 4")]);
}

#[test]
fn a_limit_that_redis_lacks_undoes_the_transaction() {
    let fixture = Fixture::start();
    let mut client = fixture.connect();
    let mut watcher = fixture.connect();
    watcher.check(&[("SET job 1", OK), ("WATCH job", OK)]);
    let large = "x".repeat(2 << 20);
    for command in
        [&["PUBLISH", &large, "x"][..], &["SETRANGE", "text", "100000000", "x"], &["EVAL", &large, "0"]]
    {
        client.check(&[("MULTI", OK), ("INCR job", QUEUED), ("SELECT 1", QUEUED)]);
        assert_eq!(client.call(command), QUEUED);
        let reply = client.ask("EXEC");
        assert!(reply.starts_with("-ERR ") && reply.ends_with("The transaction was undone."), "{reply}");
        client.check(&[("GET job", "$1 1")]);
    }
    assert!(is_committed(&mut watcher));
}
