//! Publishers and subscribers.

use photondb_catalog::KeyScope;
use photondb_test_support::RespClient;

use super::{Fixture, OK, QUEUED, assert_begins, wait_until};

const SUBSCRIBE: (&str, &str) = ("SUBSCRIBE a", "*3 $9 subscribe $1 a :1");

#[test]
fn subscribers_share_a_feed_while_they_exist() {
    let fixture = Fixture::start();
    let metrics = fixture.admin.context().process.metrics.protocol(photondb_redis::RESP);
    let [mut publisher, mut plain, mut pushed] = [(); 3].map(|()| fixture.connect());
    plain.check(&[SUBSCRIBE]);
    assert_begins(pushed.ask("HELLO 3"), "%7 ");
    pushed.check(&[("PSUBSCRIBE [ab]", ">3 $10 psubscribe $4 [ab] :1")]);
    assert_eq!(metrics.feeds.now(), 1);
    publisher.check(&[("SELECT 5", OK), ("PUBLISH c 0", ":0"), ("PUBLISH b 1", ":1"), ("MULTI", OK)]);
    publisher.check(&[
        ("PUBLISH a 2", QUEUED),
        ("EXEC", "*1 :2"),
        ("PUBSUB NUMSUB a b", "*4 $1 a :1 $1 b :0"),
    ]);
    assert_eq!(plain.line(), "*3 $7 message $1 a $1 2");
    assert_eq!(pushed.line(), ">4 $8 pmessage $4 [ab] $1 b $1 1");
    assert_eq!(pushed.line(), ">4 $8 pmessage $4 [ab] $1 a $1 2");
    pushed.check(&[("GET k", "_"), ("RESET", "+RESET")]);
    drop(plain);
    wait_until(|| metrics.feeds.now() == 0);
    publisher.check(&[("PUBLISH a 3", ":0"), ("PUBSUB CHANNELS", "*0"), ("PUBSUB NUMPAT", ":0")]);
}

#[test]
fn a_subscription_gets_exactly_the_messages_between_its_confirmations() {
    let fixture = Fixture::start();
    let [mut publisher, mut subscriber, mut other] = [(); 3].map(|()| fixture.connect());
    other.check(&[("SUBSCRIBE b", "*3 $9 subscribe $1 b :1")]);
    for _ in 0..50 {
        publisher.check(&[("PUBLISH a before", ":0")]);
        subscriber.check(&[SUBSCRIBE]);
        publisher.check(&[("PUBLISH a during", ":1")]);
        subscriber.check(&[("UNSUBSCRIBE", "*3 $7 message $1 a $6 during")]);
        assert_eq!(subscriber.line(), "*3 $11 unsubscribe $1 a :0");
    }
}

#[test]
fn a_slow_subscriber_is_disconnected_and_others_are_not() {
    let fixture = Fixture::start();
    let [mut publisher, mut slow, mut fast] = [(); 3].map(|()| fixture.connect());
    [&mut slow, &mut fast].into_iter().for_each(|client| client.check(&[SUBSCRIBE]));
    let message = vec![0xff; 1 << 20];
    let expected = RespClient::encode(&[b"message", &b"a"[..], &message]);
    let mut published = 0;
    wait_until(|| {
        let receivers = publisher.call(&[b"PUBLISH", &b"a"[..], &message]);
        assert!(fast.receive().expect("a message") == expected);
        published += 1;
        receivers == ":1"
    });
    assert!(published > 32 && slow.rest().len() < (published - 31) * expected.len());
}

#[test]
fn a_revocation_disconnects_only_its_subscribers() {
    let fixture = Fixture::start();
    let mut publisher = fixture.connect();
    publisher.check(&[("PUBLISH a 0", ":0")]);
    fixture.create_user("ann", "{read: true}");
    let [(first, revocation), (second, _)] =
        [(); 2].map(|()| fixture.create_key("admin", KeyScope::Readonly));
    let mut clients = [&first, &second, "ann secret"].map(|credentials| fixture.log_in(credentials));
    clients.iter_mut().for_each(|client| client.check(&[SUBSCRIBE]));
    fixture.reql(&revocation);
    fixture.reql("r.db('keys').grant('ann', {read: false})");
    assert_begins(publisher.ask("PUBLISH a 1"), ":");
    let [revoked, kept, denied] = &mut clients;
    assert_eq!([revoked.rest(), denied.rest()], [b""; 2]);
    assert_eq!(kept.line(), "*3 $7 message $1 a $1 1");
}

#[test]
fn subscribers_are_disconnected_when_messages_are_missing() {
    let fixture = Fixture::start();
    let table = "r.db('keys').table('_messages')";
    for damage in
        [format!("{table}.insert({{id: 'messages', sequence: 9, events: [1]}})"), "r.dbDrop('keys')".into()]
    {
        let mut subscriber = fixture.connect();
        subscriber.check(&[SUBSCRIBE]);
        fixture.reql(&damage);
        assert_eq!(subscriber.rest(), b"");
    }
    let mut subscriber = fixture.connect();
    subscriber.check(&[SUBSCRIBE]);
    assert_begins(fixture.connect().ask("PUBLISH a 1"), ":");
    assert_eq!(subscriber.line(), "*3 $7 message $1 a $1 1");
}

#[test]
fn names_and_messages_have_limits() {
    let fixture = Fixture::start();
    let (mut client, long) = (fixture.connect(), "n".repeat(4097));
    for request in [["PUBLISH", &long, "a"], ["SUBSCRIBE", "a", &long], ["PSUBSCRIBE", "a", &long]] {
        assert_eq!(client.call(&request), "-ERR A channel or pattern may have 4096 bytes.");
    }
    assert_eq!(client.call(&["PUBLISH", "a", &"m".repeat((8 << 20) + 1)]), "-ERR A message may have 8 MiB.");
    client.check(&[("PUBSUB CHANNELS", "*0")]);
}

#[test]
fn shard_channels_are_apart_from_other_channels_and_patterns() {
    let fixture = Fixture::start();
    let [mut subscriber, mut publisher] = [(); 2].map(|()| fixture.connect());
    subscriber.check(&[
        ("PSUBSCRIBE *", "*3 $10 psubscribe $1 * :1"),
        ("SSUBSCRIBE a", "*3 $10 ssubscribe $1 a :1"),
    ]);
    publisher.check(&[
        ("PUBSUB SHARDCHANNELS", "*1 $1 a"),
        ("PUBSUB CHANNELS", "*0"),
        ("PUBSUB SHARDNUMSUB a", "*2 $1 a :1"),
        ("SPUBLISH a 1", ":1"),
        ("PUBLISH a 2", ":1"),
    ]);
    assert_eq!(subscriber.line(), "*3 $8 smessage $1 a $1 1");
    assert_eq!(subscriber.line(), "*4 $8 pmessage $1 * $1 a $1 2");
    subscriber.check(&[("SUNSUBSCRIBE", "*3 $12 sunsubscribe $1 a :0")]);
    publisher.check(&[("SPUBLISH a 3", ":0")]);
}
