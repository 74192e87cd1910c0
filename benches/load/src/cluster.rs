//! Measures a cluster of three servers beside a single one. All of them run on this machine.

use std::thread;
use std::time::Duration;

use photondb_client::{Connection, Options};
use photondb_datum::Datum;
use photondb_test_support::{Cluster, Server};
use photondb_workload::{DATABASE, TABLE};

use crate::error::LoadError;
use crate::process::Processes;
use crate::run::Plan;

/// The workloads that are measured by default.
pub const WORKLOADS: [&str; 2] = ["insert_hard", "read_pk"];
/// The same for the comparison of shards.
pub const SHARD_WORKLOADS: [&str; 7] =
    ["filter_count", "group_sum", "pluck_scan", "full_scan", "read_pk", "update_hard", "insert_hard"];

const SHARDS: u32 = 8;
/// Long enough for finishing the eviction of a shard, and for the checkpoint after it.
const SETTLING_TIME: Duration = Duration::from_secs(5);

/// Starts servers and calls `measure` for each case, with its name and whether the documents must be loaded.
pub fn compare(
    plan: &Plan,
    mut measure: impl FnMut(&str, &Plan, bool) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    let folder = tempfile::tempdir()?;
    let at = |server: &Server, processes: Vec<u32>| Plan {
        options: Options::new("127.0.0.1", server.port()),
        process: Processes::new(processes),
        ..plan.clone()
    };
    let single = Server::start(&folder.path().join("single"))?;
    measure("one server", &at(&single, vec![single.process_id()]), true)?;
    drop(single);

    let cluster = Cluster::start(folder.path(), None, &[], |_| {})?;
    let leader = cluster.leader()?;
    let others = (0..cluster.members.len()).filter(|number| *number != leader);
    for (name, number, loads) in [("the leader", Some(leader), true), ("another", others.min(), false)] {
        if let Some(server) = number.and_then(|number| cluster.members[number].server.as_ref()) {
            measure(name, &at(server, processes(&cluster)), loads)?;
        }
    }
    Ok(())
}

/// The same for the leaders of two clusters. The table of the first has one shard, and that of the second has eight with one
/// replica each. `measure` is called twice: to load the documents, and to run the workloads.
pub fn compare_shards(
    plan: &Plan,
    mut measure: impl FnMut(&[(&str, Plan)], bool) -> Result<(), LoadError>,
) -> Result<(), LoadError> {
    let folders = [tempfile::tempdir()?, tempfile::tempdir()?];
    let (mut clusters, mut cases) = (Vec::new(), Vec::new());
    for (name, folder) in ["1 shard", "8 shards"].into_iter().zip(&folders) {
        let cluster = Cluster::start(folder.path(), None, &[], |_| {})?;
        let leader = cluster.members[cluster.leader()?].server.as_ref();
        let options = Options::new("127.0.0.1", leader.map_or(0, Server::port));
        cases.push((name, Plan { options, process: Processes::new(processes(&cluster)), ..plan.clone() }));
        clusters.push(cluster);
    }
    measure(&cases, true)?;
    let mut connection = Connection::open(&cases[1].1.options)?;
    let mut run = |wire: String| connection.run(format!("[1,{wire},{{}}]").as_bytes());
    let table = format!(r#"[15,[[14,["{DATABASE}"]],"{TABLE}"]]"#);
    run(format!(r#"[176,[{table}],{{"shards":{SHARDS},"replicas":1}}]"#))?;
    let copies = r#"[31,[[15,[[14,["rethinkdb"]],"replication"]],"shards"]]"#;
    while run(copies.to_owned())?.iter().map(Datum::as_number).sum::<Option<f64>>() != Some(SHARDS.into()) {
        thread::sleep(Duration::from_millis(100));
    }
    thread::sleep(SETTLING_TIME);
    measure(&cases, false)
}

/// The ids of the processes of a cluster.
pub fn processes(cluster: &Cluster) -> Vec<u32> {
    cluster.members.iter().filter_map(|member| member.server.as_ref()).map(Server::process_id).collect()
}
