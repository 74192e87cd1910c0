//! The TypeScript types of declared columns.

use photondb_files::DeclaredColumn;
use photondb_table::ScalarType;

/// The type of a column's values as drivers get them. `sampled` is what the rows show, and describes JSON.
pub fn column_type(column: &DeclaredColumn, sampled: Option<String>) -> String {
    let element = match column.column_type.scalar {
        ScalarType::Json | ScalarType::Jsonb if column.column_type.is_array => {
            return with_null("unknown[]", column);
        }
        ScalarType::Json | ScalarType::Jsonb => {
            return with_null(sampled.as_deref().unwrap_or("unknown"), column);
        }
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
    if column.column_type.is_array {
        with_null(&format!("({element} | null)[]"), column)
    } else {
        with_null(element, column)
    }
}

fn with_null(text: &str, column: &DeclaredColumn) -> String {
    let allows_null = text == "unknown" || text.ends_with("| null");
    if column.is_nullable && !allows_null { format!("{text} | null") } else { text.to_owned() }
}
