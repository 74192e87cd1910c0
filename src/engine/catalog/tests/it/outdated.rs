//! Indexes that an earlier release has computed.

use photondb_catalog::METADATA_TREE;
use photondb_datum::{Datum, packed};
use photondb_storage::Batch;

use crate::support::{Server, new_server};

fn index_trees(server: &Server) -> [u64; 2] {
    server.catalog.rebuild_outdated();
    server.check_trees();
    let state = server.catalog.state();
    ["a", "b"].map(|name| state.table("test", "t").unwrap().indexes[name].tree.0)
}

#[test]
fn only_indexes_whose_functions_have_changed_are_built_again_and_only_once() {
    let server = new_server();
    let table = server.create_table("t");
    server.insert(table, 0..2000);
    server.create_index(table, "a").unwrap();
    server.create_index(table, "b").unwrap();
    let [changed, unchanged] = index_trees(&server);
    let server = server.reopened(2);
    assert_eq!(index_trees(&server), [changed, unchanged]);

    // This is what 0.1.5 leaves behind: no revision, and an index without its entries.
    let header = packed::decode(server.engine.snapshot().get(METADATA_TREE, &[0]).unwrap().unwrap()).unwrap();
    let header = Datum::from(header.as_object().unwrap().clone().without("revision"));
    let mut batch = Batch::new();
    batch.put(METADATA_TREE, vec![0], packed::encode(&header));
    batch.drop_tree(photondb_base::TreeId(changed));
    server.engine.commit(batch).unwrap();

    let server = server.reopened(3);
    let rebuilt = index_trees(&server);
    assert!(rebuilt[0] != changed && rebuilt[1] == unchanged, "{rebuilt:?}");
    assert_eq!(index_trees(&server.reopened(4)), rebuilt);
}
