//! Redis clients at the members and a proxy of a cluster, also while its leaders are killed.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{Cluster, RespClient, Server, ServerOptions};

use crate::cluster_turn;
use crate::credentials::{Key, run, with_http};

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(180);
const PORT: [&str; 2] = ["--resp-port", "0"];
const OK: &str = "+OK";
const SUBSCRIBE: (&str, &str) = ("SUBSCRIBE news", "*3 $9 subscribe $4 news :1");
/// The script writes two counters, so that half of it would show.
const INCREMENTS: [&[&str]; 2] = [
    &["INCR", "n"],
    &["EVAL", "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])", "2", "twin", "scripted"],
];

fn start(folder: &Path) -> (Cluster, Server) {
    let cluster = Cluster::start(folder, None, &PORT, |_| {}).expect("a cluster");
    let proxy = start_proxy(cluster.members[0].address());
    (cluster, proxy)
}

fn start_proxy(member: String) -> Server {
    let options = ServerOptions { arguments: PORT.map(str::to_owned).into(), ..ServerOptions::default() };
    Server::start_proxy_with(&[member], options).expect("a proxy")
}

fn member(cluster: &Cluster, number: usize) -> &Server {
    cluster.members[number % 3].server.as_ref().expect("it runs")
}

fn connect(server: &Server) -> RespClient {
    RespClient::connect(server.resp_port().expect("a port")).expect("a connection")
}

fn wait_until(mut condition: impl FnMut() -> bool) {
    let end = Instant::now() + PATIENCE;
    while !condition() {
        assert!(Instant::now() < end, "the condition never holds");
        thread::sleep(Duration::from_millis(10));
    }
}

#[test]
#[ignore = "long run"]
fn every_server_serves_all_keys_and_channels() {
    let (_turn, folder) = (cluster_turn(), tempfile::tempdir().expect("a folder"));
    let (mut cluster, proxy) = start(folder.path());
    let leader = cluster.leader().expect("a leader");
    let servers = [member(&cluster, leader + 1), &proxy, member(&cluster, leader)];
    let (mut clients, mut subscribers) = (servers.map(connect), servers.map(connect));
    subscribers.iter_mut().for_each(|subscriber| subscriber.check(&[SUBSCRIBE]));
    for own in 0..3 {
        let [client, other] = clients.get_disjoint_mut([own, (own + 1) % 3]).expect("two clients");
        client.check(&[(&format!("SET k {own}"), OK), ("FLUSH", OK), ("WATCH k", OK)]);
        other.check(&[("GET k", &format!("$1 {own}")), ("SET k x", OK), (&format!("SET k {own}"), OK)]);
        client.check(&[
            ("MULTI", OK),
            ("SET k y", "+QUEUED"),
            ("EXEC", "*-1"),
            ("SET k x", OK),
            ("WATCH k", OK),
            ("MULTI", OK),
        ]);
        client.check(&[
            ("GET k", "+QUEUED"),
            (&format!("PUBLISH news {own}"), "+QUEUED"),
            ("EXEC", "*2 $1 x :3"),
        ]);
        client.check(&[("SCAN 0", "*2 $1 0 *1 $1 k"), ("FLUSHDB", OK), ("PUBSUB CHANNELS", "*1 $4 news")]);
        // Members do not know the subscribers of proxies.
        client.check(&[("PUBSUB NUMSUB news", if own == 1 { "*2 $4 news :3" } else { "*2 $4 news :2" })]);
        for subscriber in &mut subscribers {
            assert_eq!(subscriber.line(), format!("*3 $7 message $4 news $1 {own}"));
        }
    }

    cluster.members[leader].server.take().expect("it runs").kill().expect("killed");
    wait_until(|| clients[0].ask("SET k z") == OK);
    // The new leader learns of the subscriber at the proxy.
    wait_until(|| clients[0].ask("PUBLISH news !") == ":2");
    for subscriber in &mut subscribers[..2] {
        assert_eq!(subscriber.line(), "*3 $7 message $4 news $1 !");
    }

    cluster.members[(leader + 2) % 3].server.take().expect("it runs").kill().expect("killed");
    wait_until(|| clients[0].ask("SET k z").starts_with("-CLUSTERDOWN "));
    clients[0].check(&[("PING", "+PONG")]);
}

#[test]
#[ignore = "long run"]
fn waits_and_scripts_outlast_the_leader() {
    let _turn = cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let (mut cluster, proxy) = start(folder.path());
    let leader = cluster.leader().expect("a leader");
    let mut writer = connect(&proxy);
    let digest =
        writer.call(&["SCRIPT", "LOAD", "return redis.call('rpush', 'jobs', 'a', 'a')"]).split_off(4);
    let mut waiters = [member(&cluster, leader + 1), &proxy].map(|server| {
        let mut waiter = connect(server);
        waiter.send(b"BLPOP jobs 0\r\nXREAD BLOCK 0 STREAMS events 0\r\n").expect("sent");
        wait_until(|| connect(server).ask("INFO clients").contains("blocked_clients:1"));
        waiter
    });
    cluster.members[leader].server.take().expect("it runs").kill().expect("killed");
    wait_until(|| writer.ask("SET k v") == OK);
    writer.check(&[("MULTI", OK), (&format!("EVALSHA {digest} 0"), "+QUEUED"), ("EXEC", "*1 :2")]);
    assert_eq!(waiters.each_mut().map(RespClient::line), ["*2 $4 jobs $1 a"; 2]);
    writer.check(&[("XADD events 1 a b", "$3 1-0")]);
    assert_eq!(waiters.each_mut().map(RespClient::line), ["*1 *2 $6 events *1 *2 $3 1-0 *2 $1 a $1 b"; 2]);
}

#[test]
fn a_proxy_refuses_restricted_users_and_revoked_keys() {
    let folder = tempfile::tempdir().expect("a folder");
    let (server, address) = Server::found_cluster(folder.path(), &with_http()).expect("it starts");
    let proxy = &start_proxy(address);
    run(proxy, "r.db('rethinkdb').table('users').insert({id: 'bob', password: 'secret', role: 'user'})");
    assert!(connect(proxy).ask("AUTH bob secret").starts_with("-NOPERM "));
    let key = Key::create(&server, "admin", "readonly");
    let [mut idle, mut subscriber] = [proxy; 2].map(connect);
    let login = format!("AUTH {}", key.text);
    idle.check(&[(&login, OK), ("GET k", "$-1")]);
    assert!(idle.ask("SET k v").starts_with("-NOPERM "));
    subscriber.check(&[(&login, OK), ("SUBSCRIBE secrets", "*3 $9 subscribe $7 secrets :1")]);
    run(proxy, &key.deletion());
    assert!(connect(proxy).ask("PUBLISH secrets 1").starts_with(':'));
    assert_eq!([idle.rest(), subscriber.rest()], [b""; 2]);
}

/// What the clients of one counter have seen.
#[derive(Default)]
struct Ledger {
    acknowledged: Vec<u64>,
    unknown: u64,
}

/// Increments a counter until the test ends, or its server is killed.
fn increment(mut client: RespClient, request: &[&str], progress: &AtomicU64, stop: &AtomicBool) -> Ledger {
    let (mut ledger, request) = (Ledger::default(), RespClient::encode(request));
    while !stop.load(Ordering::Relaxed) {
        let Ok(reply) = client.send(&request).and_then(|()| client.receive()) else {
            ledger.unknown += 1;
            break;
        };
        let reply = String::from_utf8(reply).expect("text");
        if let Some(value) = reply.strip_prefix(':') {
            ledger.acknowledged.push(value.trim_end().parse().expect("a number"));
            progress.fetch_add(1, Ordering::Relaxed);
        } else {
            // Any other error means that the command has not run.
            ledger.unknown += u64::from(reply.starts_with("-ERR unknown outcome"));
        }
    }
    ledger
}

/// Ends the clients, also if the test fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[test]
#[ignore = "long run"]
fn no_acknowledged_increment_is_lost_or_doubled_when_leaders_are_killed() {
    let (_turn, folder) = (cluster_turn(), tempfile::tempdir().expect("a folder"));
    let (mut cluster, proxy) = start(folder.path());
    let kills = photondb_sample::size(2, 10, "killed leaders");
    let (progress, stop) = ([AtomicU64::new(0), AtomicU64::new(0)], AtomicBool::new(false));
    let wait_for_progress = || {
        for count in &progress {
            let before = count.load(Ordering::Relaxed);
            wait_until(|| count.load(Ordering::Relaxed) >= before + 50);
        }
    };
    let ledgers: Vec<(usize, Ledger)> = thread::scope(|scope| {
        let (stopper, mut writers) = (StopOnDrop(&stop), Vec::new());
        let mut write_at = |server: &Server| {
            for (counter, request) in INCREMENTS.into_iter().enumerate() {
                let (client, progress, stop) = (connect(server), &progress[counter], &stop);
                writers.push(scope.spawn(move || (counter, increment(client, request, progress, stop))));
            }
        };
        (0..3).map(|number| member(&cluster, number)).chain([&proxy]).for_each(&mut write_at);
        for _ in 0..kills {
            wait_for_progress();
            let leader = cluster.leader().expect("a leader");
            cluster.members[leader].server.take().expect("it runs").kill().expect("killed");
            wait_for_progress();
            cluster.members[leader].start().expect("it starts");
            cluster.wait_until_ready(3).expect("all are ready");
            write_at(member(&cluster, leader));
        }
        drop(stopper);
        writers.into_iter().map(|writer| writer.join().expect("it ends")).collect()
    });

    let mut client = connect(&proxy);
    let [plain, scripted, twin] = ["n", "scripted", "twin"]
        .map(|key| client.ask(&format!("INCRBY {key} 0"))[1..].parse::<u64>().expect(key));
    assert_eq!(scripted, twin);
    for (counter, value) in [plain, scripted].into_iter().enumerate() {
        let own = || ledgers.iter().filter(|(other, _)| *other == counter).map(|(_, ledger)| ledger);
        let mut seen: Vec<u64> = own().flat_map(|ledger| ledger.acknowledged.clone()).collect();
        let (count, unknown) = (seen.len() as u64, own().map(|ledger| ledger.unknown).sum::<u64>());
        seen.sort_unstable();
        assert!(seen.windows(2).all(|pair| pair[0] < pair[1]), "a value was acknowledged twice");
        assert!(seen.last().is_some_and(|last| *last <= value), "an increment was lost");
        assert!(value <= count + unknown, "{value} after {count} increments, and {unknown} unknown ones");
    }
}
