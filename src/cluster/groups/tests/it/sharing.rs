//! The groups of many databases.

use std::collections::BTreeMap;

use photondb_catalog::{CatalogError, TableOptions};
use photondb_table::PartitionBy;

use crate::server::{Server, insert, wait};

const SHARDS: usize = 6;

#[test]
#[ignore = "long run"]
fn databases_share_groups_once_a_server_has_many() {
    let server = Server::start(None);
    let names: Vec<_> = (0..12).map(|number| format!("tenant_{number}")).collect();
    let mut sets = BTreeMap::<_, Vec<_>>::new();
    for (name, rows) in names.iter().zip(1..) {
        drop(server.catalog.edit().create_database(name).expect("a database"));
        let table = server.create_table(name, "first", SHARDS);
        assert_eq!(server.create_table(name, "second", SHARDS).layout.first, table.layout.first);
        assert!((0..rows).all(|id| insert(&server.router(), &table, id)));
        sets.entry(table.layout.first).or_default().push((table.id, rows as u64));
    }
    assert_eq!(sets.values().map(Vec::len).collect::<Vec<_>>(), [6, 6]);
    for (table, rows) in sets.values().flatten() {
        assert_eq!(server.count(*table), *rows);
    }

    let options = TableOptions { shards: 21, partition: Some(PartitionBy::Key), ..TableOptions::default() };
    let refusal = server.catalog.edit().create_table("test", "wide", options).expect_err("no groups fit");
    assert!(
        matches!(&refusal, CatalogError::Partitions(text) if text.contains("33 Raft groups")),
        "{refusal}"
    );

    // One is that of their logs.
    let folders = || server.groups_folder().read_dir().expect("a folder").count() - 1;
    assert_eq!(folders(), 2 * SHARDS);
    for name in &names[1..] {
        drop(server.catalog.edit().drop_database(name).expect("it is dropped"));
    }
    wait("the groups without tables are removed", || folders() == SHARDS);
    let (kept, rows) = sets.values().next().expect("the first set")[0];
    assert_eq!(server.count(kept), rows);
}
