//! The features of PhotonDB that RethinkDB 2.4 lacks.

use photondb_datum::Datum;
use photondb_exec::compatibility::unknown_to_rethinkdb;
use photondb_reql::index_function::{IndexFunction, decode_write_hook};

use super::catalog::{Catalog, Table};
use crate::admin::status::field;
use crate::output::plain_text;

/// The settings of a table that both products have.
pub(super) const RETHINKDB_SETTINGS: [&str; 2] = ["durability", "write_acks"];
/// The settings without which a table still stores, refuses and shows the same documents.
const DISPENSABLE_SETTINGS: [&str; 4] = ["change_log", "data", "graphql", "merge"];

/// A sentence for each feature that prevents a move to RethinkDB.
pub(super) fn obstacles(source: &Catalog, omits_indexes: bool) -> Vec<String> {
    let mut found = Vec::new();
    for (name, table) in &source.tables {
        for setting in source.settings(table).keys().map(String::as_str) {
            if !RETHINKDB_SETTINGS.contains(&setting) && !DISPENSABLE_SETTINGS.contains(&setting) {
                found.push(format!("table {name} has the setting `{setting}`"));
            }
        }
        if !omits_indexes {
            for (index, status) in table.indexes() {
                found.extend(
                    index_obstacle(&status).map(|what| format!("index `{index}` of table {name} {what}")),
                );
            }
        }
        found.extend(hook_obstacle(table).map(|what| format!("the write hook of table {name} {what}")));
    }
    found.into_iter().map(|feature| format!("{feature}, which RethinkDB does not support")).collect()
}

/// A sentence for each setting that a move to RethinkDB leaves behind.
pub(super) fn losses(source: &Catalog) -> Vec<String> {
    let mut found = Vec::new();
    for (name, table) in &source.tables {
        for setting in
            source.settings(table).keys().filter(|setting| DISPENSABLE_SETTINGS.contains(&setting.as_str()))
        {
            found.push(format!(
                "table {name} is copied without the setting `{setting}`, which RethinkDB lacks"
            ));
        }
    }
    found
}

/// Why RethinkDB cannot have the index with this status, as a predicate.
pub(super) fn index_obstacle(status: &Datum) -> Option<String> {
    if let Some(kind) = status.get("kind") {
        return Some(format!("is a {} index", plain_text(&kind)));
    }
    if field(status, &["unique"]).is_truthy() {
        return Some("is unique".to_owned());
    }
    unknown_to_rethinkdb(&IndexFunction::decode(status.get("function")?.as_binary()?).ok()?.function)
}

/// The same for the write hook of a table.
pub(super) fn hook_obstacle(table: &Table) -> Option<String> {
    unknown_to_rethinkdb(&decode_write_hook(table.description.write_hook.as_ref()?.as_binary()?).ok()?)
}
