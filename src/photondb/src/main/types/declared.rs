//! The TypeScript types of declared values.

use photondb_datum::{Datum, Text};
use photondb_files::DeclaredColumn;
use photondb_table::{ColumnType, ScalarType};

use super::shape::literal;
use crate::admin::status::field;

/// The labels in the description of an enum.
pub fn labels_of(enumeration: &Datum) -> Vec<Text> {
    let labels = field(enumeration, &["labels"]);
    labels.as_array().into_iter().flatten().filter_map(|label| label.as_text().cloned()).collect()
}

/// The type of a column's values as drivers get them. `sampled` is what the rows show, and describes JSON.
pub fn column_type(column: &DeclaredColumn, labels: &[Text], sampled: Option<String>) -> String {
    let ColumnType { scalar, is_array } = column.column_type;
    let text = match sampled {
        Some(sampled) if column.has_json() && !is_array && scalar != ScalarType::File => sampled,
        _ => value_type(column.column_type, labels),
    };
    if column.is_nullable { or_null(&text) } else { text }
}

/// The type of a value that is not null. Only an enum has `labels`.
pub fn value_type(column_type: ColumnType, labels: &[Text]) -> String {
    let union = labels.iter().map(|label| literal(label)).collect::<Vec<_>>().join(" | ");
    let element = match column_type.scalar {
        _ if !labels.is_empty() => union.as_str(),
        ScalarType::Json | ScalarType::Jsonb if column_type.is_array => return "unknown[]".to_owned(),
        ScalarType::Json | ScalarType::Jsonb => "unknown",
        ScalarType::File => "{ id: string; name: string; type: string; size: number; sha256: string }",
        ScalarType::Boolean => "boolean",
        ScalarType::SmallInt | ScalarType::Integer | ScalarType::Real | ScalarType::Double => "number",
        ScalarType::Numeric { precision, .. } if precision <= f64::DIGITS => "number",
        ScalarType::BigInt => "number | string",
        ScalarType::Bytea => "Uint8Array",
        ScalarType::Date | ScalarType::Timestamp | ScalarType::TimestampTz => "Date",
        ScalarType::Numeric { .. }
        | ScalarType::UnconstrainedNumeric
        | ScalarType::Text
        | ScalarType::VarChar(_)
        | ScalarType::Char(_)
        | ScalarType::Time
        | ScalarType::Interval
        | ScalarType::TsVector
        | ScalarType::TsQuery
        | ScalarType::RegConfig
        | ScalarType::Uuid => "string",
    };
    if column_type.is_array { format!("({element} | null)[]") } else { element.to_owned() }
}

/// Adds null to a type.
pub fn or_null(text: &str) -> String {
    let allows_null = matches!(text, "unknown" | "null") || text.ends_with("| null");
    if allows_null { text.to_owned() } else { format!("{text} | null") }
}
