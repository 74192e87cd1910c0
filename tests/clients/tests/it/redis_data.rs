//! Large collections and streams through an import from Redis, a dump, and kills.

use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{RedisServer, RespClient, Server, ServerOptions, server_binary};

const OK: &str = "+OK";
const PATIENCE: Duration = Duration::from_secs(180);
/// More than a page of the import, and than a step of the sweeper.
const MEMBERS: usize = 2100;
const READS: [&str; 19] = [
    "DBSIZE",
    "GET text\0",
    "PEXPIRETIME text\0",
    "HGETALL small",
    "LRANGE list 0 -1",
    "PEXPIRETIME list",
    "HLEN hash",
    "HMGET hash 0 2099",
    "TTL hash",
    "SCARD set",
    "ZRANGE zset 0 -1 WITHSCORES",
    "XRANGE stream - +",
    "XINFO GROUPS stream",
    "XPENDING stream g",
    "XADD stream 1100 a b",
    "XINFO GROUPS empty",
    "SELECT 3",
    "HGETALL other",
    "SELECT 0",
];

fn start(folder: &Path) -> (Server, RespClient) {
    let arguments = vec!["--resp-port=0".to_owned()];
    let server = Server::start_with(folder, &ServerOptions { arguments, ..ServerOptions::default() })
        .expect("it starts");
    let client = RespClient::connect(server.resp_port().expect("a port")).expect("a connection");
    (server, client)
}

fn with_numbers(command: &str, times: usize) -> String {
    (0..MEMBERS).fold(command.to_owned(), |text, number| text + &format!(" {number}").repeat(times))
}

fn fill(client: &mut RespClient) {
    let large = [("RPUSH list", 1), ("HSET hash", 2), ("SADD set", 1), ("ZADD zset", 2)];
    let large = large.map(|(command, times)| with_numbers(command, times));
    let entries = (1..=1100).map(|id| format!("XADD stream {id} a b"));
    let others = [
        "SET text\0 ä PXAT 9000000000123",
        "HSET small b 1 a 2",
        "COPY small other DB 3",
        "EXPIREAT list 9000000000",
        "ZADD zset -inf low 0.1 tenth",
        "XGROUP CREATE stream g 0",
        "XREADGROUP GROUP g ann COUNT 1050 STREAMS stream >",
        "XCLAIM stream g bob 0 7",
        "XDEL stream 1100",
        "XGROUP CREATE empty g 0 MKSTREAM",
    ];
    for command in large.into_iter().chain(entries).chain(others.map(str::to_owned)) {
        assert!(!client.ask(&command).starts_with('-'), "{command:.40}");
    }
}

#[track_caller]
fn assert_same(one: &mut RespClient, other: &mut RespClient) {
    for read in READS {
        assert_eq!(one.ask(read), other.ask(read), "{read}");
    }
}

/// Runs the command line in a folder. Returns its output, or its errors.
fn tool(folder: &Path, words: &str) -> Result<String, String> {
    let mut command = Command::new(server_binary());
    let output = command.current_dir(folder).args(words.split(' ')).output().expect("it starts");
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

#[test]
#[ignore = "needs Redis"]
fn a_redis_is_imported_dumped_and_restored() {
    let folder = tempfile::tempdir().expect("a folder");
    let (redis, mut theirs) = RedisServer::start(&["--requirepass", "secret"]);
    theirs.check(&[("AUTH secret", OK)]);
    fill(&mut theirs);
    let (server, mut ours) = start(&folder.path().join("data"));
    let run = |words: &str| tool(folder.path(), &format!("{words} --connect 127.0.0.1:{}", server.port()));
    let import = format!("import --redis redis://:secret@127.0.0.1:{}", redis.port());

    let refusal = run(&import.replace("secret", "guessed")).expect_err("a wrong password");
    assert!(refusal.contains("cannot connect to Redis") && !refusal.contains("guessed"), "{refusal}");
    run("query r.db('rethinkdb').table('users').insert({id:'ann',password:false})").expect("a user");
    assert!(run(&format!("{import} --user ann")).expect_err("no rights").contains("permission"));
    assert!(run(&format!("{import}/0")).expect("imported").contains("8 keys"));
    assert!(run(&import).expect_err("keys exist").contains("--force"));
    run(&format!("{import} --force")).expect("imported again");
    assert_same(&mut ours, &mut theirs);

    let refusal = thread::scope(|scope| {
        let importer = scope.spawn(|| run(&format!("{import} --force")));
        while !importer.is_finished() {
            theirs.check(&[("EXPIREAT list 9000000000", ":1")]);
        }
        importer.join().expect("no panic").expect_err("Redis has changed")
    });
    assert!(refusal.contains("Stop its writers"), "{refusal}");

    run("dump -f keys.tar.gz").expect("dumped");
    assert!(run("restore keys.tar.gz --force").expect_err("members exist").contains("cannot be mixed"));
    run("query r.dbDrop('keys')").expect("dropped");
    run("restore keys.tar.gz").expect("restored");
    assert_same(&mut ours, &mut theirs);

    tool(folder.path(), "create -d offline").expect("created");
    tool(folder.path(), &format!("{import} --data-dir offline")).expect("imported without a server");
    let (_server, mut offline) = start(&folder.path().join("offline"));
    assert_same(&mut offline, &mut theirs);
}

#[test]
#[ignore = "long run"]
fn a_kill_while_spreading_or_sweeping_leaves_whole_keys_and_no_other_rows() {
    let folder = tempfile::tempdir().expect("a folder");
    let data = folder.path().join("data");
    let push = with_numbers("RPUSH list", 3);
    let request = RespClient::encode(&push.split(' ').collect::<Vec<_>>());
    let (mut server, mut client) = start(&data);
    for delay_ms in [20, 150, 600] {
        client.check(&[("RPUSH list first", ":1")]);
        client.send(&request).expect("sent");
        thread::sleep(Duration::from_millis(delay_ms));
        server.kill().expect("killed");
        (server, client) = start(&data);
        let list = client.ask("LRANGE list 0 -1");
        assert!(list == "*1 $5 first" || list.starts_with("*6301 $5 first $1 0"), "{list:.80}");
        client.check(&[("DEL list", ":1")]);
    }
    client.check(&[(&push, ":6300"), ("DEL list", ":1")]);
    let wait_for_rows = |server: &Server, rows_max: usize| {
        let count =
            format!("query r.db('keys').table('default').count() --connect 127.0.0.1:{}", server.port());
        let end = Instant::now() + PATIENCE;
        while tool(folder.path(), &count).expect("counted").trim().parse::<usize>().expect("a count")
            > rows_max
        {
            assert!(Instant::now() < end, "the rows stay");
        }
    };
    wait_for_rows(&server, 6000);
    server.kill().expect("killed");
    wait_for_rows(&start(&data).0, 0);
}
