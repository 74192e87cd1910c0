//! What the clients of a stored function need to know about it: its parameters and its result.

use photondb_datum::{Datum, Text};
use photondb_table::{ColumnType, ScalarType as S};

use crate::declarations::function_users::FUNCTION_TABLE_PREFIX;

/// The OIDs of enums. That of an array is the odd number after that of its elements.
const ENUM_OIDS: std::ops::Range<u32> = 1 << 29..1 << 30;
const VOID_OID: u32 = 2278;

/// The OIDs that PostgreSQL gives the types of columns, and their arrays.
const OIDS: [(S, u32, u32); 18] = [
    (S::Boolean, 16, 1000),
    (S::SmallInt, 21, 1005),
    (S::Integer, 23, 1007),
    (S::BigInt, 20, 1016),
    (S::Real, 700, 1021),
    (S::Double, 701, 1022),
    (S::UnconstrainedNumeric, 1700, 1231),
    (S::Text, 25, 1009),
    (S::Text, 1043, 1015),
    (S::Text, 1042, 1014),
    (S::Bytea, 17, 1001),
    (S::Date, 1082, 1182),
    (S::Time, 1083, 1183),
    (S::Timestamp, 1114, 1115),
    (S::TimestampTz, 1184, 1185),
    (S::Interval, 1186, 1187),
    (S::Uuid, 2950, 2951),
    (S::Jsonb, 3802, 3807),
];

/// One overload of a stored function.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Signature {
    /// The parameters that a call gives.
    pub inputs: Vec<SignatureValue>,
    /// What it returns.
    pub result: SignatureResult,
    /// Whether it returns any number of those.
    pub is_set: bool,
    /// Whether it is neither `STABLE` nor `IMMUTABLE`.
    pub may_write: bool,
    /// The users with a grant of `EXECUTE`, and `public` if all have one.
    pub grantees: Vec<Text>,
}

/// A parameter, or a value of a result.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct SignatureValue {
    /// It may be empty.
    pub name: Text,
    /// The type of column that can hold it. For types that no column has, this is `json`.
    pub column_type: ColumnType,
    /// The OID of its enum, if it is a label or an array of labels.
    pub enumeration: Option<u32>,
    /// Whether a call may leave it out.
    pub has_default: bool,
}

/// The result of a function.
#[derive(Clone, Debug, PartialEq)]
pub enum SignatureResult {
    /// Null.
    Nothing,
    /// One value.
    Value(SignatureValue),
    /// An object with these fields.
    Fields(Vec<SignatureValue>),
    /// A row of the table with this name, in the function's own database.
    Row(Text),
}

/// The name of the functions that a table stands for, if it has only letters, digits and underscores.
pub fn function_name(table: &str) -> Option<&str> {
    table.strip_prefix(FUNCTION_TABLE_PREFIX).filter(|name| !name.contains('-'))
}

impl Signature {
    /// The overloads in the setting `sql` of a table, without the functions of triggers.
    pub fn all_of(notes: &Datum) -> Vec<Self> {
        items(notes, "functions").iter().filter_map(Self::read).collect()
    }

    fn read(function: &Datum) -> Option<Self> {
        let parameters = items(function, "parameters");
        let with_mode = |modes: &[&str]| -> Vec<_> {
            let has_mode = |it: &&Datum| modes.contains(&text(it, "mode").as_str());
            parameters.iter().filter(has_mode).map(|it| SignatureValue::read(it, "ty")).collect()
        };

        let outputs = with_mode(&["out", "in_out", "table"]);
        let declared = function.get("result")?;
        let row = declared.get("row").filter(|row| text(row, "database").is_empty());
        let result = match row {
            _ if declared.as_str() == Some("trigger") => return None,
            _ if !outputs.is_empty() => SignatureResult::Fields(outputs),
            _ if oid_of(&declared) == Some(VOID_OID) => SignatureResult::Nothing,
            Some(row) => SignatureResult::Row(text(&row, "name")),
            None => SignatureResult::Value(SignatureValue::read(function, "result")),
        };

        let grants = function.get("grants");
        let grants = grants.iter().filter_map(Datum::as_object).flat_map(|grants| grants.iter());
        Some(Self {
            inputs: with_mode(&["in", "in_out", "variadic"]),
            result,
            is_set: function.get("is_set") == Some(Datum::Bool(true)),
            may_write: !matches!(text(function, "stability").as_str(), "stable" | "immutable"),
            grantees: grants.filter(|(_, has)| *has == Datum::Bool(true)).map(|(user, _)| user).collect(),
        })
    }
}

impl SignatureValue {
    /// `key` is the field of the record that has the type.
    fn read(record: &Datum, key: &str) -> Self {
        let oid = record.get(key).as_ref().and_then(oid_of).unwrap_or_default();
        let enumeration = ENUM_OIDS.contains(&oid).then_some(oid - oid % 2);
        let (scalar, is_array) =
            match OIDS.iter().find(|(_, element, array)| [*element, *array].contains(&oid)) {
                Some((scalar, _, array)) => (*scalar, oid == *array),
                None if enumeration.is_some() => (S::Text, oid % 2 == 1),
                None => (S::Json, false),
            };
        Self {
            name: text(record, "name"),
            column_type: ColumnType { scalar, is_array },
            enumeration,
            has_default: record.get("default").is_some_and(|default| !default.is_null()),
        }
    }
}

fn oid_of(ty: &Datum) -> Option<u32> {
    Some(ty.get("value")?.as_number()? as u32)
}

fn items(record: &Datum, key: &str) -> Vec<Datum> {
    record.get(key).and_then(|list| Some(list.as_array()?.to_vec())).unwrap_or_default()
}

fn text(record: &Datum, key: &str) -> Text {
    record.get(key).and_then(|value| value.as_text().cloned()).unwrap_or_default()
}
