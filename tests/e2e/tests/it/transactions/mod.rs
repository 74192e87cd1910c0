//! Transactions are strictly serializable at all servers of a cluster, beside plain writes and index builds, with sharded and partitioned
//! tables, and while leaders are killed.

mod joined_batches;
mod workload;

use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

use photondb_simulation::AnomalyKind;
use photondb_test_support::{Cluster, Server};

use crate::reql::Ask;
use workload::{Style, TABLES, Workload};

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(120);
/// Number of commits in each style between two failures.
const COMMITS: usize = 40;

fn wait(what: &str, mut is_done: impl FnMut() -> bool) {
    let end = Instant::now() + PATIENCE;
    while !is_done() {
        assert!(Instant::now() < end, "in vain: {what}");
        thread::sleep(Duration::from_millis(20));
    }
}

/// Repeats a query until it returns `true`.
fn until(server: &Server, query: &str) {
    let is_true = || Some(server.connect().ok()?.ask(query).ok()? == true);
    wait(query, || is_true() == Some(true));
}

fn create_tables(server: &Server) {
    let mut connection = server.connect().expect("a connection");
    for table in 0..TABLES {
        for query in [
            format!("r.tableCreate('t{table}')"),
            format!("r.table('t{table}').indexCreate('bucket')"),
            format!("r.table('t{table}').indexWait()"),
            // These rows give index builds some work, and shards their bounds.
            format!("r.table('t{table}').insert(r.range(300).map(n => ({{n: n}})))"),
        ] {
            connection.ask(&query).expect(&query);
        }
    }
}

/// Runs clients in some styles while `meanwhile` runs.
fn run(workload: &Workload, styles: &[Style], meanwhile: impl FnOnce()) {
    /// Also ends the clients after a panic.
    struct Running<'a>(&'a Workload);

    impl Drop for Running<'_> {
        fn drop(&mut self) {
            self.0.is_over.store(true, Ordering::Relaxed);
        }
    }

    workload.is_over.store(false, Ordering::Relaxed);
    thread::scope(|scope| {
        let _running = Running(workload);
        for style in styles {
            scope.spawn(move || workload.run_client(*style));
        }
        meanwhile();
    });
}

fn wait_for_commits(workload: &Workload, styles: &[Style]) {
    let before: Vec<usize> = styles.iter().map(|style| workload.commits(*style)).collect();
    for (style, before) in styles.iter().zip(before) {
        wait(&format!("commits of {style:?}"), || workload.commits(*style) >= before + COMMITS);
    }
}

#[test]
#[ignore = "long run"]
fn transactions_are_serializable_while_leaders_are_killed() {
    kill_leaders(&["shards: 3, replicas: 2"]);
}

/// Two tables have different groups, and the third one stays in the root.
#[test]
#[ignore = "long run"]
fn transactions_across_partitions_are_serializable() {
    kill_leaders(&["shards: 3, replicas: 3, partition: 'key'", "shards: 2, replicas: 3, partition: 'key'"]);
}

/// `placements` are the options of `reconfigure` for the first tables.
fn kill_leaders(placements: &[&str]) {
    use Style::{Interactive, OneQuery, Plain};
    const STYLES: [Style; 7] =
        [OneQuery, OneQuery, Interactive, Interactive, Interactive, Interactive, Plain];
    fn running(cluster: &Cluster, member: usize) -> &Server {
        cluster.members[member].server.as_ref().expect("it runs")
    }

    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::start(folder.path(), None, &[], create_tables).expect("a cluster");
    for (number, placement) in placements.iter().enumerate() {
        let table = format!("r.table('t{number}')");
        let is_spread = format!(
            "{table}.config()('shards')('primary_replica').do(p => p.distinct().count().eq(p.count()))"
        );
        until(running(&cluster, 0), &format!("{table}.reconfigure({{{placement}}}).do(_ => {is_spread})"));
        until(running(&cluster, 0), &format!("{table}.wait()('ready').eq(1)"));
    }
    let workload = Workload::new((0..3).map(|member| running(&cluster, member).port()));
    run(&workload, &STYLES, || {
        for round in 0..photondb_sample::size(2, 10, "killed leaders") {
            let table = format!("r.table('t{}')", round % TABLES);
            let leader = cluster.leader().expect("a leader");
            let (has, create) =
                (format!("{table}.indexList().contains('i{round}')"), format!("{table}.indexCreate"));
            let create =
                format!("{has}.or({create}('i{round}', row => row('list').count())('created').eq(1))");
            until(running(&cluster, leader), &create);
            wait_for_commits(&workload, &STYLES);
            cluster.members[leader].server.take().expect("it runs").kill().expect("killed");
            wait_for_commits(&workload, &STYLES);
            cluster.members[leader].start().expect("it starts");
            workload.set_port(leader, running(&cluster, leader).port());
            cluster.wait_until_ready(3).expect("it returns");
            until(running(&cluster, leader), "r.table('t0').wait()('ready').eq(1)");
        }
    });
    if let Err(anomaly) = workload.check(running(&cluster, 0)) {
        panic!("{anomaly}");
    }
}

#[test]
fn the_same_queries_without_transactions_have_anomalies() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start(&folder.path().join("data")).expect("the server starts");
    create_tables(&server);
    let (workload, styles) = (Workload::new([server.port()]), [Style::Unprotected; 6]);
    wait("an anomaly", || {
        run(&workload, &styles, || wait_for_commits(&workload, &styles));
        let Err(anomaly) = workload.check(&server) else { return false };
        // Others would be mistakes of the workload, because single queries are still atomic.
        let is_expected = matches!(
            anomaly.kind,
            AnomalyKind::Cycle(_) | AnomalyKind::IntermediateRead | AnomalyKind::Internal
        );
        assert!(is_expected, "{anomaly}");
        true
    });
}
