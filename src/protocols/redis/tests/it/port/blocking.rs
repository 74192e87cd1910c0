//! Clients that wait for keys.

use std::collections::BTreeSet;
use std::thread;

use photondb_test_support::RespClient;

use super::{Fixture, OK, assert_begins, wait_until};

fn wait_for_blocked(fixture: &Fixture, count: usize) {
    let mut client = fixture.connect();
    wait_until(|| client.ask("INFO clients").contains(&format!("blocked_clients:{count} ")));
}

/// A client for each request. They have begun to wait in this order.
fn blocked<const N: usize>(fixture: &Fixture, requests: [&str; N]) -> [RespClient; N] {
    wait_for_blocked(fixture, 0);
    std::array::from_fn(|at| {
        let mut client = fixture.connect();
        client.send(format!("{}\r\n", requests[at]).as_bytes()).expect("sent");
        wait_for_blocked(fixture, at + 1);
        client
    })
}

#[test]
fn waiters_are_served_in_their_order_and_by_their_type() {
    let fixture = Fixture::start();
    let [mut sorted, mut first, mut second, mut third] = blocked(
        &fixture,
        ["BZPOPMAX k 0", "BLPOP other k k 0", "BLMOVE k moved LEFT LEFT 0", "BLMPOP 0 1 k LEFT COUNT 5"],
    );
    let mut writer = fixture.connect();
    writer.check(&[("SET k text", OK), ("DEL k", ":1"), ("RPUSH k a b c d", ":4")]);
    assert_eq!([first.line(), second.line(), third.line()], ["*2 $1 k $1 a", "$1 b", "*2 $1 k *2 $1 c $1 d"]);
    writer.check(&[("ZADD k 1 a 2 b", ":2")]);
    assert_eq!(sorted.line(), "*3 $1 k $1 b $1 2");
}

#[test]
fn a_new_pop_does_not_overtake_a_waiter() {
    let fixture = Fixture::start();
    let [mut first, mut reader] = blocked(&fixture, ["BLPOP k 0", "XREAD BLOCK 0 STREAMS k $"]);
    let mut second = fixture.connect();
    second.send(b"RPUSH k a b\r\nBLPOP k 0\r\nXADD k 1 a b\r\n").expect("sent");
    assert_eq!([first.line(), second.line(), second.line()], ["*2 $1 k $1 a", ":2", "*2 $1 k $1 b"]);
    assert_begins(reader.line(), "*1 *2 $1 k");
}

#[test]
fn scripts_renames_and_queries_wake_waiters() {
    let fixture = Fixture::start();
    let mut waiters = blocked(&fixture, ["BLPOP a 0", r#"BLPOP "b\x00" 0"#, "BLPOP c 0"]);
    fixture.connect().check(&[
        ("EVAL redis.call('rpush','a','x') 0", "$-1"),
        ("RPUSH l x", ":1"),
        ("RENAME l b\0", OK),
    ]);
    fixture.reql("r.db('keys').table('default').insert({id: 'c', type: 'list', value: ['x']})");
    assert!(waiters.iter_mut().all(|waiter| waiter.line().ends_with("$1 x")));
}

#[test]
fn a_pipeline_is_answered_up_to_the_wait_and_goes_on_after_it() {
    let fixture = Fixture::start();
    let [mut client] = blocked(&fixture, ["INCR n\r\nBLPOP l 0\r\nBRPOPLPUSH l m 0.01\r\nINCR n"]);
    assert_eq!(client.line(), ":1");
    fixture.connect().check(&[("GET n", "$1 1"), ("RPUSH l a", ":1")]);
    assert_eq!([(); 3].map(|()| client.line()), ["*2 $1 l $1 a", "*-1", ":2"]);
}

#[test]
fn waiters_are_served_before_the_writer_can_take_their_elements_back() {
    const ENTRY: &str = "*1 *2 $1 k *1 *2 $3 1-0 *2 $1 a $1 b";
    let fixture = Fixture::start();
    for (wait, pipeline, replies, served) in [
        ("BLPOP k 0", "RPUSH k a;DEL k", ":1 :0", "*2 $1 k $1 a"),
        ("BLPOP k 0", "RPUSH k a b;LTRIM k 1 0", ":2 +OK", "*2 $1 k $1 a"),
        ("BLPOP k 0", "MULTI;RPUSH k a;EXEC;LPOP k", "+OK +QUEUED *1 :1 $-1", "*2 $1 k $1 a"),
        ("BZPOPMIN k 0", "ZADD k 1 a;FLUSHDB", ":1 +OK", "*3 $1 k $1 a $1 1"),
        ("XREAD BLOCK 0 STREAMS k $", "XADD k 1 a b;DEL k", "$3 1-0 :1", ENTRY),
        ("XREAD BLOCK 0 STREAMS k $", "XADD k 1 a b;XADD k MAXLEN 1 2 c d", "$3 1-0 $3 2-0", ENTRY),
    ] {
        let [mut waiter] = blocked(&fixture, [wait]);
        let mut writer = fixture.connect();
        writer.send(format!("{}\r\n", pipeline.replace(';', "\r\n")).as_bytes()).expect("sent");

        let answers: Vec<_> = pipeline.split(';').map(|_| writer.line()).collect();
        assert_eq!(answers.join(" "), replies, "{pipeline}");
        assert_eq!(waiter.line(), served, "{pipeline}");
    }
}

#[test]
fn a_client_that_has_left_or_lost_its_rights_takes_nothing() {
    let fixture = Fixture::start();
    drop(blocked(&fixture, ["BLPOP l 0"]));
    for user in ["ann", "bob"] {
        fixture.create_user(user, "{read: true, write: true}");
    }
    let [mut ann, mut bob, mut last] =
        blocked(&fixture, ["AUTH ann secret\r\nBLPOP l 0", "AUTH bob secret\r\nBLPOP l 0", "BLPOP l 0"]);
    assert_eq!([ann.line(), bob.line()], [OK; 2]);
    fixture.reql("r.db('rethinkdb').table('users').get('ann').delete()");
    assert_eq!(ann.rest(), b"");
    fixture.reql("r.db('keys').grant('bob', {read: false})");
    fixture.connect().check(&[("RPUSH l a", ":1")]);
    assert_begins(bob.line(), "-NOPERM ");
    assert_eq!(last.line(), "*2 $1 l $1 a");
}

#[test]
fn a_wait_outlasts_the_table_of_its_bucket() {
    let fixture = Fixture::start();
    let [mut waiter] = blocked(&fixture, ["BLPOP l 0"]);
    fixture.reql("r.db('keys').tableDrop('default')");
    fixture.connect().check(&[("RPUSH l a", ":1")]);
    assert_eq!(waiter.line(), "*2 $1 l $1 a");
}

#[test]
fn idle_waiters_make_no_calls() {
    let fixture = Fixture::start();
    let _waiters = blocked(&fixture, ["BLPOP l 0", "XREAD BLOCK 0 STREAMS s $"]);
    let calls = || fixture.admin.context().process.activity.queries_total();
    wait_until(|| {
        let before = calls();
        thread::sleep(std::time::Duration::from_millis(1500));
        calls() == before
    });
}

#[test]
fn all_readers_and_one_consumer_of_each_group_get_a_new_entry() {
    const READ: &str = "XREAD BLOCK 0 STREAMS none s $ $";
    const CONSUME: &str = "XREADGROUP GROUP g c BLOCK 0 STREAMS s >";
    let fixture = Fixture::start();
    let mut writer = fixture.connect();
    writer.check(&[("XADD s 1 a b", "$3 1-0"), ("XGROUP CREATE s g $", OK)]);
    let mut waiters = blocked(&fixture, [READ, READ, CONSUME, CONSUME]);
    writer.check(&[("XADD s 2 c d", "$3 2-0")]);
    wait_for_blocked(&fixture, 1);
    writer.check(&[("DEL s", ":1")]);
    let replies = waiters.each_mut().map(RespClient::line);
    assert_eq!(replies[..3], ["*1 *2 $1 s *1 *2 $3 2-0 *2 $1 c $1 d"; 3]);
    assert_begins(replies[3].clone(), "-NOGROUP ");
}

#[test]
fn eight_workers_take_each_job_once() {
    const JOBS: usize = 800;
    let fixture = Fixture::start();
    fixture.spread_above(4);
    let workers = ["0", "0", "0", "0", "0", "0.001", "0.001", "0.002"].map(|timeout| {
        let mut client = fixture.connect();
        thread::spawn(move || {
            let replies = std::iter::repeat_with(|| client.call(&["BRPOP", "jobs", timeout]));
            replies.filter(|reply| reply != "*-1").take(JOBS / 8).collect::<Vec<_>>()
        })
    });
    let mut writer = fixture.connect();
    for job in (0..JOBS).step_by(2) {
        assert_begins(writer.ask(&format!("LPUSH jobs {job} {}", job + 1)), ":");
    }
    let taken: BTreeSet<_> = workers.into_iter().flat_map(|worker| worker.join().expect("it ends")).collect();
    assert_eq!(taken.len(), JOBS);
}
