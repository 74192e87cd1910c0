//! Rollups of servers that are killed while they write.

use std::time::{Duration, Instant};

use crate::reql::Ask;
use photondb_base::{Random, SeededRandom};
use photondb_test_support::{Connection, Server, server_binary};
use serde_json::{Value, json};

const ROUNDS: u64 = 4;
const WINDOW_SECONDS: i64 = 50;

/// All documents of a table. None if it does not exist yet.
fn rows(connection: &mut Connection, table: &str) -> Vec<Value> {
    let all = connection.ask(&format!("r.table('{table}').coerceTo('array')"));
    all.map_or_else(|_missing| Vec::new(), |all| all.as_array().expect("an array").clone())
}

/// The number of documents and their sum in each window.
fn direct(connection: &mut Connection) -> Vec<(i64, u64, i64)> {
    let mut windows = std::collections::BTreeMap::<i64, (u64, i64)>::new();
    for row in rows(connection, "m") {
        let seconds = row["ts"]["epoch_time"].as_f64().expect("a time") as i64;
        let window = windows.entry(seconds.div_euclid(WINDOW_SECONDS) * WINDOW_SECONDS).or_default();
        *window = (window.0 + 1, window.1 + row["t"].as_i64().expect("a number"));
    }
    windows.into_iter().map(|(start, (count, sum))| (start, count, sum)).collect()
}

fn rolled_up(connection: &mut Connection) -> Vec<(i64, u64, i64)> {
    let number = |value: &Value| value.as_f64().expect("a number") as i64;
    let window = |row: &Value| (number(&row["id"]), number(&row["count"]) as u64, number(&row["t"]["sum"]));
    rows(connection, "sums").iter().map(window).collect()
}

#[test]
fn every_change_counts_once_after_kills() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = folder.path().join("data");
    let random = SeededRandom::new(3);
    for round in 0..ROUNDS {
        let server = Server::start(&data).expect("the server starts");
        let mut connection = server.connect().expect("a connection");
        if round == 0 {
            connection.ask("r.tableCreate('m')").expect("the table is created");
            let rule = json!({"into": "sums", "time": "ts", "every": WINDOW_SECONDS, "fields": ["t"]});
            let config = "r.db('rethinkdb').table('table_config').filter({name: 'm'})";
            let changed = connection.ask(&format!("{config}.update({{rollups: [{rule}]}})"));
            assert_eq!(changed.expect("it runs")["replaced"], json!(1));
        } else {
            wait_equal(&mut connection);
        }
        // The worker updates the rollup several times meanwhile.
        let end = Instant::now() + Duration::from_millis(900 + random.below(400));
        while Instant::now() < end {
            let id = random.below(2000);
            let change = match random.below(4) {
                0 => format!("r.table('m').get({id}).delete()"),
                _ => {
                    let row = |id: u64| {
                        let (seconds, t) = (random.below(1000), random.below(100));
                        format!("{{id: {id}, ts: r.epochTime({seconds}), t: {t}}}")
                    };
                    let rows: Vec<String> = (id..id + 20).map(row).collect();
                    format!("r.table('m').insert([{}], {{conflict: 'replace'}})", rows.join(","))
                }
            };
            connection.ask(&change).expect("written");
        }
        server.kill().expect("killed");
    }
    let server = Server::start(&data).expect("the server starts");
    wait_equal(&mut server.connect().expect("a connection"));
    server.stop("TERM").expect("it stops");
    let check =
        std::process::Command::new(server_binary()).arg("check").arg(&data).output().expect("it runs");
    assert!(check.status.success(), "{}", String::from_utf8_lossy(&check.stdout));
}

fn wait_equal(connection: &mut Connection) {
    let start = Instant::now();
    loop {
        let (found, expected) = (rolled_up(connection), direct(connection));
        if found == expected {
            return;
        }
        assert!(start.elapsed() < Duration::from_secs(30), "\n{found:?}\n{expected:?}");
        std::thread::sleep(Duration::from_millis(100));
    }
}
