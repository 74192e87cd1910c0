//! Metrics of the servers of a cluster, as its leader sees them.

use photondb_base::IdentifierFormat;
use photondb_datum::Datum;
use photondb_server::{Context, ReplicaProgress, Replication};

use super::families::Families;

/// Adds the state of each server, and how many queries it has run. There are none outside of a cluster.
pub(super) fn collect(context: &Context, families: &mut Families) {
    for (server, queries) in queries(context) {
        families.counter(
            "photondb_server_queries_total",
            "Queries that a server of the cluster has run since it started.",
            &[("server", &server)],
            queries,
        );
    }
    let peers = context.sources.peers.read().clone();
    let Some(Replication { term: Some(term), servers }) = peers.and_then(|peers| peers.replication()) else {
        return;
    };
    families.gauge(
        "photondb_cluster_term",
        "The Raft term, which every election increases.",
        &[],
        term as f64,
    );
    for ReplicaProgress { member, behind, round_trip, .. } in servers {
        let labels = [("server", member.name.as_str())];
        let gauges = [
            (
                "photondb_server_connected",
                "Whether the leader of the cluster reaches a server.",
                member.is_connected,
            ),
            ("photondb_server_full", "Whether the disk of a server of the cluster is full.", member.is_full),
            ("photondb_server_leader", "Whether a server leads the cluster.", member.is_leader),
        ];
        for (name, help, value) in gauges {
            families.gauge(name, help, &labels, f64::from(u8::from(value)));
        }
        if let Some(behind) = behind {
            let help = "Committed changes that a server of the cluster has not stored yet.";
            families.gauge("photondb_server_lag_changes", help, &labels, behind as f64);
        }
        if let Some(time) = round_trip {
            let help = "Round-trip time between the leader and another server.";
            families.gauge("photondb_server_round_trip_seconds", help, &labels, time.as_secs_f64());
        }
    }
}

/// The names of the connected servers, with the numbers of their queries.
fn queries(context: &Context) -> Vec<(String, f64)> {
    let Some(peers) = context.sources.peers.read().clone() else { return Vec::new() };
    let own = (context.catalog.state().server().name.to_string(), context.sources.queries_total() as f64);
    let of_server = |row: Datum| {
        let queries = row.get("query_engine")?.get("queries_total")?.as_number()?;
        Some((row.get("server")?.as_str()?.to_owned(), queries))
    };
    let others = peers.rows("stats", IdentifierFormat::Name).into_iter().filter_map(of_server);
    std::iter::once(own).chain(others).collect()
}
