//! The clients and tools of Redis, and libraries for sessions, caches, locks and rate limits.

use std::process::Command;
use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{JavascriptClient, PythonClient, Script, Server, ServerOptions, redis_program};

const TIMEOUT: Duration = Duration::from_secs(300);
const PYTHON_FOLDER: &str = "redis-py-8.2.1-0.17.2-5.2.20-7.0.0-5.8.0";
const PYTHON_PACKAGES: [&str; 5] =
    ["redis==8.2.1", "cachelib==0.17.2", "django==5.2.20", "django-redis==7.0.0", "limits==5.8.0"];
const JAVASCRIPT_FOLDER: &str = "redis-js-6.4.0-6.2.0-9.0.0-5.6.0-4.8.4-11.7.1-6.0.1-4.2.0";
const JAVASCRIPT_PACKAGES: [&str; 14] = [
    "redis@6.4.0",
    "ioredis@6.2.0",
    "connect-redis@9.0.0",
    "express@5.3.0",
    "express-session@1.19.0",
    "keyv@5.6.0",
    "@keyv/redis@5.1.6",
    "socket.io@4.8.4",
    "socket.io-client@4.8.4",
    "@socket.io/redis-adapter@8.3.0",
    "rate-limiter-flexible@11.7.1",
    "express-rate-limit@8.7.6",
    "rate-limit-redis@6.0.1",
    "redlock@4.2.0",
];
const BENCHMARKS: &str = "ping_inline,ping_mbulk,set,get,incr,lpush,rpush,lpop,rpop,sadd,hset,spop,zadd,zpopmin,lrange_100,mset,xadd";

#[test]
#[ignore = "long run"]
fn python_clients() {
    let mut python =
        PythonClient::fetch_packages(PYTHON_FOLDER, &PYTHON_PACKAGES).expect("the packages").command();
    let output = run(|port| {
        python.arg(file("scripts/redis/clients.py")).env("RESP_PORT", port);
        python
    });
    assert_eq!(output.trim(), "16 checks passed");
}

#[test]
#[ignore = "long run"]
fn javascript_clients() {
    let packages = JavascriptClient::fetch_packages(JAVASCRIPT_FOLDER, &JAVASCRIPT_PACKAGES);
    let mut node = packages.expect("the packages").command();
    let output = run(|port| {
        node.arg(file("scripts/redis/clients.js")).env("RESP_PORT", port);
        node
    });
    assert_eq!(output.trim(), "9 checks passed");
}

#[test]
#[ignore = "needs Redis"]
fn command_line() {
    let program = redis_program("redis-cli");
    let session = r#"cli() { "$0" -h 127.0.0.1 -p "$PORT" "$@"; }
        cli set user:1 '{"name": "Alice"}' && cli jget user:1 name && cli -3 --scan &&
        cli eval 'return redis.call("strlen", KEYS[1])' 1 user:1 && printf 'incr n\r\nincr n\r\n' | cli --pipe | tail -1"#;
    let output = run(|port| {
        let mut shell = Command::new("sh");
        shell.args(["-c", session]).arg(program).env("PORT", port);
        shell
    });
    assert_eq!(output, "OK\nAlice\nuser:1\n17\nerrors: 0, replies: 2\n");
}

#[test]
#[ignore = "needs Redis"]
fn benchmark() {
    let program = redis_program("redis-benchmark");
    let output = run(|port| {
        let mut benchmark = Command::new(program);
        benchmark.args([
            "-h",
            "127.0.0.1",
            "-p",
            port,
            "-n",
            "100",
            "-c",
            "5",
            "-P",
            "4",
            "--csv",
            "-t",
            BENCHMARKS,
        ]);
        benchmark
    });
    for name in BENCHMARKS.to_uppercase().split(',') {
        assert!(output.contains(&format!("\n\"{name}")), "{name} is missing:\n{output}");
    }
}

/// Runs a program for the port of a new server, and returns its output.
fn run(command: impl FnOnce(&str) -> Command) -> String {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let options =
        ServerOptions { arguments: vec!["--resp-port".into(), "0".into()], ..ServerOptions::default() };
    let server = Server::start_with(&folder.path().join("data"), &options).expect("the server starts");
    let port = server.resp_port().expect("a port").to_string();
    let output = Script::new(command(&port), TIMEOUT).run().expect("the program starts");
    assert!(output.success, "{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
    output.stdout
}
