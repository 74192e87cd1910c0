//! Runs the built-in trigger functions that keep a `tsvector` up to date.

use std::sync::Arc;

use photondb_sql_plan::{Table, Trigger, TriggerConfiguration, VectorTrigger};
use photondb_sql_value::{Error, Kind, Record, Result, SqlState, Value, search};

use crate::interpreter::RowValue;

/// The new row with the vector of its texts.
pub(super) fn run(trigger: &Trigger, table: &Table, new: &RowValue) -> Result<Value> {
    let VectorTrigger { target, configuration, sources } = VectorTrigger::new(trigger, table)?;
    let text = |column: &str| {
        let (_, (value, _)) = new.fields.iter().find(|(name, _)| name == column)?;
        value.as_text()
    };
    let configuration = search::configuration(match configuration {
        TriggerConfiguration::Named(name) => name,
        TriggerConfiguration::InColumn(column) => text(column).ok_or_else(|| {
            let message = format!("configuration column \"{column}\" must not be null");
            Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, message)
        })?,
    })?;

    // Unlike the strings of JSON, these count as one text.
    let document = sources.iter().filter_map(|column| text(column)).collect::<Vec<_>>().join("\n");
    let vector = configuration.vector([document.as_str()]);
    let vector = vector.map_err(|error| search::search_error(error, Kind::Tsvector, &document))?.to_string();

    let mut row = Record::default();
    for (name, (value, ty)) in &new.fields {
        row.names.push(name.clone());
        row.types.push(*ty);
        row.values.push(if name == target { Value::text(&vector) } else { value.clone() });
    }
    Ok(Value::Record(Arc::new(row)))
}
