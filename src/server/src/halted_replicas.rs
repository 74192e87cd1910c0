//! The issues about replicas of this server that take no part in their groups, because that could lose writes.

use photondb_datum::Datum;

use crate::issues::Issue;
use crate::peers::{HaltCause, HaltedReplica};
use crate::system::Sources;

pub(crate) fn issues(sources: &Sources) -> Vec<Issue> {
    let Some(peers) = sources.process.peers() else { return Vec::new() };
    let server = sources.catalog.state().server().name.clone();

    let describe = |HaltedReplica { group, table, cause }| {
        let replica =
            format!("The replica of group {group} on the server `{server}`, with the table `{table}`,");
        let info = vec![("server", Datum::String(server.clone())), ("group", Datum::Number(group.0 as f64))];
        match cause {
            HaltCause::Restored => Issue {
                kind: "restored_replica",
                is_critical: true,
                description: format!(
                    "{replica} may lack writes that it has acknowledged, as after a restored snapshot. It waits for a leader that has them. Start the other servers of the group. If they cannot elect one, reconfigure the table with `emergency_repair: \"unsafe_rollback\"`, which continues with the newest replica, and gives up the writes that this lacks."
                ),
                info,
            },
            HaltCause::Diverged => Issue {
                kind: "diverged_replica",
                is_critical: true,
                description: format!(
                    "{replica} has acknowledged writes that its leader lacks, because other servers were started from older snapshots. It has stopped, and keeps its files. The runbook explains how to choose between the two histories, under \"A replica has diverged\"."
                ),
                info,
            },
        }
    };
    peers.halted_replicas().into_iter().map(describe).collect()
}
