//! Copying declared timestamps through ReQL, whose own times are rounded to milliseconds whenever they are parsed.
//!
//! A timestamp with microseconds travels as a string, which its column in the new table converts back.

use photondb_datum::{Datum, json};
use photondb_reql::text::TextQuery;
use photondb_reql::{TermType, encode};
use photondb_table::{ColumnType, ScalarType};

/// Returns a time as it is, or in ISO 8601 if it has microseconds. Beyond 2^33 seconds, those can only be `.999999`.
const TO_TEXT: &str = r#"time => r.branch(time.typeOf().ne("PTYPE<TIME>"), time, time.toEpochTime().do(s =>
  r.branch(s.le(-8589934592).or(s.ge(8589934592)),
    r.branch(s.ceil().eq(s).or(s.ceil().sub(s).gt(0.0005), s.lt(-17987443200), s.gt(253402300800)), time,
      r.epochTime(s.floor()).toISO8601().slice(0, 19).add(".999999Z")),
    s.mul(1e6).round().do(us => r.branch(us.mod(1000).eq(0), time, us.mod(1e6).add(1e6).mod(1e6).do(fraction =>
      r.epochTime(us.sub(fraction).div(1e6)).toISO8601().slice(0, 19).add(".", fraction.add(1e6).coerceTo("string").slice(1), "Z")))))))"#;

/// How the documents of a table with timestamps are copied.
pub struct ExactTimes {
    /// The function with which they are read, in its wire form.
    function: String,
    /// The options of `tableCreate` for the new table.
    pub options: Vec<(&'static str, Datum)>,
}

impl ExactTimes {
    /// The fields of `info` that matter.
    pub const SETTINGS: [&'static str; 3] = ["primary_key", "columns", "key_columns"];

    /// Reads the result of a table's `info`. `None` if it declares no timestamps.
    pub fn from_info(info: &Datum) -> Option<Self> {
        let mut fields = Vec::new();
        let mut columns = Vec::new();
        let mut key = None;
        for column in info.get("columns")?.as_array()?.iter() {
            let name = column.get("name")?;
            let parsed = ColumnType::parse(column.get("type")?.as_str()?).ok()?;
            if !matches!(parsed.scalar, ScalarType::Timestamp | ScalarType::TimestampTz) {
                continue;
            }
            let field = json::to_string(&name).ok()?;
            let method = if parsed.is_array { "map" } else { "do" };
            fields.push(format!(
                "r.branch(row.hasFields({field}), {{{field}: row({field}).{method}({TO_TEXT})}}, {{}})"
            ));
            let has_column =
                |key: &Datum| key.as_array().is_some_and(|names| names.iter().any(|part| part == name));
            key = key.or(info.get("key_columns").filter(has_column));
            columns.push(Datum::object([("name", name), ("type", column.get("type")?)]));
        }
        let mut function = format!("row => row.merge({})", fields.join(", "));
        let mut options = vec![("columns", Datum::array(columns))];
        if let Some(key) = key {
            // The new table forms this key again.
            function += &format!(".without({})", json::to_string(&info.get("primary_key")?).ok()?);
            options.push(("key_columns", key));
        }
        let ast = TextQuery::parse(&function).ok().filter(|_| !fields.is_empty())?.ast;
        Some(Self { function: String::from_utf8(encode(&ast, ast.root())).ok()?, options })
    }

    /// The query that reads documents, given the wire form of their sequence.
    pub fn query(&self, documents: &str) -> Vec<u8> {
        format!("[1,[{},[{documents},{}]],{{}}]", TermType::Map as u32, self.function).into_bytes()
    }
}
