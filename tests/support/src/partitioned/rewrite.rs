//! Adds the options for partitions to each `tableCreate` of a query.

use serde_json::{Value, json};

use super::{Placement, TAG};

const TABLE_CREATE: u64 = 60;
/// A table with one of these options stays where its creator puts it.
const PLACEMENT: [&str; 3] = ["replicas", "primary_replica_tag", "nonvoting_replica_tags"];

/// The changed query, if it creates a table.
pub(super) fn with_partitions(query: &str, placement: Placement) -> Option<String> {
    if !query.contains(&format!("[{TABLE_CREATE},")) {
        return None;
    }
    let original: Value = serde_json::from_str(query).ok()?;
    let mut query = original.clone();
    rewrite(query.get_mut(1)?, placement);
    (query != original).then(|| query.to_string())
}

fn rewrite(term: &mut Value, placement: Placement) {
    let Value::Array(parts) = term else { return };
    for argument in parts.get_mut(1).and_then(Value::as_array_mut).into_iter().flatten() {
        rewrite(argument, placement);
    }
    if parts.first().and_then(Value::as_u64) != Some(TABLE_CREATE) {
        return;
    }
    if parts.len() == 2 {
        parts.push(json!({}));
    }
    let Some(Value::Object(options)) = parts.get_mut(2) else { return };
    options.entry("partition").or_insert(json!(placement.partition));
    options.entry("shards").or_insert(json!(placement.shards));
    if !PLACEMENT.iter().any(|option| options.contains_key(*option)) {
        options.insert("replicas".to_owned(), json!({ TAG: placement.replicas }));
        options.insert("primary_replica_tag".to_owned(), json!(TAG));
    }
}
