//! Measures a cluster of three servers beside a single one. All of them run on this machine.

use photondb_client::Options;
use photondb_test_support::{Cluster, Server};

use crate::error::LoadError;
use crate::process::Processes;
use crate::run::Plan;

/// The workloads that are measured by default.
pub const WORKLOADS: [&str; 2] = ["insert_hard", "read_pk"];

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

/// The ids of the processes of a cluster.
pub fn processes(cluster: &Cluster) -> Vec<u32> {
    cluster.members.iter().filter_map(|member| member.server.as_ref()).map(Server::process_id).collect()
}
