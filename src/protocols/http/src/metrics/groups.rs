//! Metrics of the Raft groups of partitioned tables, as this server sees them.

use photondb_base::IdentifierFormat;
use photondb_datum::Datum;
use photondb_server::database::OpenDatabase;

use super::families::Families;
use super::reader::Reader;

const STATES: [&str; 5] = ["ready", "degraded", "unavailable", "moving", "filling"];

/// Adds the groups and the moves. There are none outside of a cluster.
pub(super) fn collect(database: &OpenDatabase, reader: &Reader<'_>, families: &mut Families) {
    let Some(peers) = database.sources.process.peers() else { return };
    let rows = database.sources.groups(IdentifierFormat::Name);
    for state in STATES {
        let count = rows.iter().filter(|row| row.get("state") == Some(state.into())).count();
        families.gauge(
            "photondb_groups",
            "Raft groups of partitioned tables by state.",
            &[("state", state)],
            count as f64,
        );
    }
    families.gauge(
        "photondb_table_moves",
        "Tables that this server is moving to other groups.",
        &[],
        peers.moves().len() as f64,
    );
    let own_name = Datum::from(database.catalog.state().server().name.as_str());
    for row in &rows {
        if row
            .get("db")
            .is_some_and(|name| name.as_str().is_some_and(|name| reader.sees_whole_database(name)))
        {
            group(row, &own_name, families);
        }
    }
}

/// Adds the metrics for a row of the system table `groups`.
fn group(row: &Datum, own_name: &Datum, families: &mut Families) {
    let number = |field: &str| row.get(field)?.as_number();
    let length = |field: &str| Some(row.get(field)?.as_array()?.len() as f64);
    let flag = |field: &str, value: &Datum| Some(f64::from(u8::from(row.get(field)? == *value)));
    let (Some(id), Some(Datum::String(database))) = (number("id"), row.get("db")) else { return };
    let gauges = [
        ("photondb_group_leader", "Whether this server leads a group.", flag("leader", own_name)),
        (
            "photondb_group_unavailable",
            "Whether this server knows no leader of a group that serves a table.",
            flag("state", &"unavailable".into()),
        ),
        ("photondb_group_replicas", "Replicas that a group should have.", length("replicas")),
        ("photondb_group_ready_replicas", "Replicas of a group that are ready.", length("ready_replicas")),
        ("photondb_group_rows", "Rows of all tables in a group.", number("rows")),
    ];
    for (metric, help, value) in gauges {
        if let Some(value) = value {
            families.gauge(metric, help, &[("db", database.as_str()), ("group", &id.to_string())], value);
        }
    }
}
