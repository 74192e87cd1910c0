//! Runs benchmarks briefly. They check the replies of the servers; their figures are not checked.

use std::process::{Command, Output};

use photondb_test_support::redis_program;

fn run(benchmark: &str, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_photondb-load"));
    command.args([benchmark, "--seconds=0.1"]).args(arguments).output().expect("it runs")
}

#[test]
#[ignore = "long run"]
fn keys_are_measured() {
    let output = run("--keys", &["--documents=2000"]);
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{table}{}", String::from_utf8_lossy(&output.stderr));
    // The heading, six kinds of work without Redis beside them, and nine comparisons.
    assert_eq!(table.lines().count(), 1 + 6 + 9 * 2, "{table}");
}

#[test]
#[ignore = "long run; needs Redis"]
fn trees_are_measured() {
    let redis = format!("--redis-server={}", redis_program("redis-server").display());
    let output = run("--tree", &["--documents=300", "--feeds=500", &redis]);
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{table}{}", String::from_utf8_lossy(&output.stderr));
    // The heading, and the cases of set, rule, push, listeners and two windows.
    assert_eq!(table.lines().count(), 1 + 2 + 2 + 2 + 3 + 2 * 2, "{table}");
}

#[test]
fn wrong_arguments_are_named() {
    for (benchmark, argument, message) in [
        ("--tree", "--run=get", "there is no comparison get; choose from set,"),
        ("--keys", "--run=sett", "there is no comparison sett; choose from get,"),
        ("--keys", "--redis-server=/absent/redis-server", "/absent/redis-server has failed"),
    ] {
        let output = run(benchmark, &[argument]);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains(message), "{error}");
    }
}
