//! Row rules as a part of the metadata.

use std::time::Duration;

use photondb_base::TableId;
use photondb_catalog::{CatalogError, Rules, TableEdit};
use photondb_datum::Datum;

use crate::support::{Server, new_server};

fn set_owner(server: &Server, table: TableId) -> Result<(), CatalogError> {
    let rules = Rules::parse(&Datum::object([("owner", Datum::from("a"))]), "id").unwrap();
    server
        .catalog
        .edit()
        .configure_table(table, TableEdit { rules: Some(rules), ..TableEdit::default() })
        .map(drop)
}

#[test]
fn a_start_builds_an_unfinished_hidden_index() {
    let server = new_server();
    let table = server.create_table("t");
    server.insert(table, 0..100);
    // No index is built from now on.
    server.shards.shut_down();
    set_owner(&server, table).unwrap();
    let is_ready =
        |server: &Server| server.catalog.state().table_by_id(table).unwrap().rule_indexes()[0].ready;
    assert!(!is_ready(&server));
    let server = server.reopened(2);
    for _ in (0..30_000).take_while(|_| !is_ready(&server)) {
        std::thread::sleep(Duration::from_millis(1));
    }
    assert!(is_ready(&server));
    assert_eq!(server.reopened(3).catalog.state().unsettled_tables().count(), 0);
}
