//! Rows as JSON objects.

use std::borrow::Cow;
use std::collections::HashSet;

use photondb_sql_plan::OutputColumn;
use photondb_sql_value::budget::check_room;
use photondb_sql_value::{Environment, Error, Result, Value};
use serde_json::json;

use super::json::{schema, write_json, write_value};

/// Writes the rows of a subscription.
pub(crate) struct ObjectWriter {
    columns: Vec<OutputColumn>,
}

impl ObjectWriter {
    pub(crate) fn new(columns: &[OutputColumn]) -> Self {
        Self { columns: with_distinct_names(columns).into_owned() }
    }

    pub(super) fn schema(&self) -> serde_json::Value {
        json!(schema(&self.columns))
    }

    pub(crate) fn text(&self, row: &[Value], environment: &dyn Environment) -> Result<String> {
        let mut out = Vec::new();
        write_object(row, &self.columns, false, environment, &mut out)?;
        String::from_utf8(out).map_err(|error| Error::internal(error.to_string()))
    }
}

/// A repeated name gets its position as a suffix, so that an object loses no value.
pub(super) fn with_distinct_names(columns: &[OutputColumn]) -> Cow<'_, [OutputColumn]> {
    let given: HashSet<_> = columns.iter().map(|column| column.name.as_str()).collect();
    if given.len() == columns.len() {
        return Cow::Borrowed(columns);
    }

    let mut seen = HashSet::new();
    let mut columns = columns.to_vec();
    for (position, column) in (1..).zip(&mut columns) {
        let is_repeated = !seen.insert(column.name.clone());
        while is_repeated && given.contains(column.name.as_str()) {
            column.name = format!("{}_{position}", column.name);
        }
    }
    Cow::Owned(columns)
}

/// Appends a row whose columns have distinct names.
pub(super) fn write_object(
    row: &[Value],
    columns: &[OutputColumn],
    as_text: bool,
    environment: &dyn Environment,
    out: &mut Vec<u8>,
) -> Result<()> {
    let start = out.len();
    out.push(b'{');
    for (position, (value, column)) in row.iter().zip(columns).enumerate() {
        out.extend((position > 0).then_some(b','));
        write_json(&column.name, out);
        out.push(b':');
        write_value(value, column.ty, as_text, environment, out)?;
        check_room(out.len() - start)?;
    }
    out.push(b'}');
    Ok(())
}
