//! Runs `benches/peers` with tiny sizes, and with no peer but Redis. The benchmarks check their own answers.

use std::time::Duration;

use photondb_test_support::{PythonClient, Script, redis_program, server_binary, workspace_root};

const TIMEOUT: Duration = Duration::from_secs(300);

#[test]
fn the_benchmark_gets_the_answers_of_its_model() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let chart = folder.path().join("peers.svg");
    let mut python = PythonClient::fetch().expect("the Python driver can be fetched").command();
    python.arg(workspace_root().join("benches/peers")).arg("--photondb").arg(server_binary());
    python.args(["--peers", "--sizes", "1000", "--clients", "1", "2", "--seconds", "0.02", "--runs", "1"]);
    python.arg("--directory").arg(folder.path()).arg("--chart").arg(&chart);

    let output = Script::new(python, TIMEOUT).run().expect("the benchmark starts");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
    assert!(output.stdout.contains("checked answers equal those of the model"), "{}", output.stdout);
    // Each of the two caches has 14 rows for one client, and 5 for two.
    let rows = output.stdout.lines().filter(|line| line.ends_with("/s |")).count();
    assert_eq!(rows, 2 * (14 + 5), "{}", output.stdout);
    assert!(std::fs::read_to_string(chart).expect("a chart").contains("sum in 50 groups"));
}

#[test]
fn the_steady_load_runs_through_an_index_build_and_a_backup() {
    let mut python = PythonClient::fetch().expect("the Python driver can be fetched").command();
    python.arg(workspace_root().join("benches/peers/steady")).arg("--photondb").arg(server_binary());
    python.args(["--peers", "--size", "2000", "--clients", "2", "--seconds", "2", "--rate", "50"]);

    let output = Script::new(python, TIMEOUT).run().expect("the benchmark starts");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
    for part in ["| index in ", "| backup in ", "| all | "] {
        assert!(output.stdout.contains(part), "{}", output.stdout);
    }
}

#[test]
fn naive_everyday_queries_get_the_answers_of_hand_written_ones() {
    let mut python = PythonClient::fetch().expect("the Python driver can be fetched").command();
    python.arg(workspace_root().join("benches/peers/everyday")).arg("--photondb").arg(server_binary());
    python.args(["--peers", "--documents", "2000", "--seconds", "0.001", "--runs", "1", "--timeout", "100"]);

    let output = Script::new(python, TIMEOUT).run().expect("the benchmark starts");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
    assert!(output.stdout.contains("48 of 48 queries were compared, and are equal"), "{}", output.stdout);
}

#[test]
#[ignore = "long run"]
fn every_interface_gives_the_right_answers() {
    for arguments in [
        "--peers --rooms 11 --clients 2 --seconds 0.01 --runs 1",
        "--features --interfaces driver http --rows 100 --seconds 0.01 --runs 1",
    ] {
        let mut python = PythonClient::fetch().expect("the Python driver can be fetched").command();
        python.arg(workspace_root().join("benches/peers/interfaces")).arg("--photondb").arg(server_binary());
        python.args(arguments.split(' '));

        let output = Script::new(python, TIMEOUT).run().expect("the benchmark starts");
        assert!(output.success, "{}\n{}", output.stdout, output.stderr);
        assert!(output.stdout.contains("Every answer was right"), "{}", output.stdout);
    }
}

#[test]
#[ignore = "long run"]
fn every_timer_runs() {
    let mut python = PythonClient::fetch().expect("the Python driver can be fetched").command();
    python.arg(workspace_root().join("benches/peers/timers")).arg("--photondb").arg(server_binary());
    python.args(["--waiting", "1000", "--due", "200", "--lone", "3", "--idle", "1", "--runs", "1"]);

    let output = Script::new(python, TIMEOUT).run().expect("the benchmark starts");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
    assert!(output.stdout.contains("the delay of a lone one"), "{}", output.stdout);
}

#[test]
#[ignore = "long run; needs Redis"]
fn every_delivery_reaches_the_audience() {
    let mut python = PythonClient::fetch().expect("the Python driver can be fetched").command();
    python.arg(workspace_root().join("benches/peers/audience")).arg("--photondb").arg(server_binary());
    python.arg("--redis-server").arg(redis_program("redis-server")).arg("--interfaces");
    python.args(["--users", "60", "--queries", "150", "--rate", "500", "--seconds", "1"]);

    let output = Script::new(python, TIMEOUT).run().expect("the benchmark starts");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
    for part in ["| Redis | ", "| server-sent events | ", "| by key | ", "Every delivery has arrived"] {
        assert!(output.stdout.contains(part), "{}", output.stdout);
    }
}
