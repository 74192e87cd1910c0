//! Metrics of the servers of a cluster, as its leader sees them. Followers ask it.

use photondb_base::IdentifierFormat;
use photondb_datum::Datum;
use photondb_server::Peers;
use photondb_server::database::OpenDatabase;

use super::families::Families;

/// Adds the state of each server, and how many queries it has run. There are none outside of a cluster.
pub(super) fn collect(database: &OpenDatabase, families: &mut Families) {
    let Some(peers) = database.sources.process.peers() else { return };
    for (server, queries) in queries(database, peers.as_ref()) {
        families.counter(
            "photondb_server_queries_total",
            "Queries that a server of the cluster has run since it started.",
            &[("server", &server)],
            queries,
        );
    }
    let term = peers.term();
    families.gauge(
        "photondb_cluster_has_leader",
        "Whether this server leads the cluster or follows a leader.",
        &[],
        f64::from(u8::from(term.is_some() && !database.catalog.state().is_majority_lost())),
    );
    families.gauge(
        "photondb_cluster_has_catalog_lease",
        "Whether this server is a distant follower that checks logins without asking the leader.",
        &[],
        f64::from(u8::from(peers.has_catalog_lease())),
    );
    let Some(term) = term else { return };
    families.gauge(
        "photondb_cluster_term",
        "The Raft term, which every election increases.",
        &[],
        term as f64,
    );
    let rows = database.system_tables.current_rows(REPLICATION, IdentifierFormat::Name);
    rows.unwrap_or_default().iter().for_each(|row| member(row, families));
}

/// The system table that describes the members.
const REPLICATION: &str = "replication";

/// Adds the metrics for a row of that table.
fn member(row: &Datum, families: &mut Families) {
    let (Some(Datum::String(name)), Some(Datum::String(state))) = (row.get("name"), row.get("state")) else {
        return;
    };
    let flag = |is_set: bool| Some(f64::from(u8::from(is_set)));
    let number = |field: &str| row.get(field)?.as_number();
    let gauges = [
        (
            "photondb_server_connected",
            "Whether the leader of the cluster reaches a server.",
            flag(state.as_str() != "unreachable"),
        ),
        (
            "photondb_server_full",
            "Whether the disk of a server of the cluster is full.",
            flag(state.as_str() == "full"),
        ),
        ("photondb_server_leader", "Whether a server leads the cluster.", flag(state.as_str() == "leader")),
        (
            "photondb_server_votes",
            "Whether a server counts towards the quorum.",
            row.get("votes").and_then(|votes| flag(votes == Datum::Bool(true))),
        ),
        (
            "photondb_server_lag_changes",
            "Committed changes that a server of the cluster has not stored yet.",
            number("behind"),
        ),
        (
            "photondb_server_round_trip_seconds",
            "Round-trip time between the leader and another server.",
            number("round_trip_sec"),
        ),
    ];
    for (metric, help, value) in gauges {
        value.into_iter().for_each(|value| families.gauge(metric, help, &[("server", name.as_str())], value));
    }
}

/// The name of this server with the number of its queries. The leader adds those of its followers.
fn queries(database: &OpenDatabase, peers: &dyn Peers) -> Vec<(String, f64)> {
    let name = database.catalog.state().server().name.to_string();
    let own = (name, database.sources.process.activity.queries_total() as f64);
    let of_server = |row: Datum| {
        let queries = row.get("query_engine")?.get("queries_total")?.as_number()?;
        Some((row.get("server")?.as_str()?.to_owned(), queries))
    };
    let followers = peers.rows("stats", IdentifierFormat::Name).into_iter().filter_map(of_server);
    std::iter::once(own).chain(followers).collect()
}
