//! One conversion for each type. Texts are read and written by SQL's own code, as in `COPY`.

use std::borrow::Cow;

use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, Text};
use photondb_sql_value::{FixedEnvironment, Json, Kind, Numeric, Type, Value, parse_text, stored, to_text};
use photondb_table::{ColumnType, ScalarType};

use crate::json::quote_numbers;
use crate::message::{Message, excerpt};
use crate::table::{DateOrder, WrittenTime};

/// SQL would replace these words by the time of the import.
const RELATIVE_DATES: [&str; 4] = ["now", "today", "tomorrow", "yesterday"];
/// Length of a date without separators, such as 20241231.
const COMPACT_DATE_DIGITS: usize = 8;

/// A column with a type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeclaredColumn {
    /// Its name.
    pub name: Text,
    /// Its type.
    pub column_type: ColumnType,
    /// Whether it may be null or missing.
    pub is_nullable: bool,
    /// Whether the server fills it in.
    pub has_default: bool,
    /// Whether the table that receives the documents declares it. Otherwise, only the file does.
    pub(crate) is_enforced: bool,
    sql_type: Type,
    /// Whether SQL writes its array in square brackets.
    is_vector: bool,
}

impl DeclaredColumn {
    /// A column that may be null and has no default.
    pub fn new(name: &str, column_type: ColumnType) -> Self {
        Self {
            name: name.into(),
            column_type,
            is_nullable: true,
            has_default: false,
            is_enforced: true,
            sql_type: sql_type(column_type),
            is_vector: false,
        }
    }

    /// Reads an element of the setting `columns`. `sql_notes` may name a more precise type, such as `timestamp(3)`.
    pub(super) fn from_description(description: &Datum, sql_notes: Option<&Datum>) -> Option<Self> {
        let column_type = ColumnType::parse(description.get("type")?.as_str()?).ok()?;
        let mut column = Self::new(description.get("name")?.as_str()?, column_type);
        column.is_nullable = description.get("nullable") != Some(Datum::Bool(false));
        let defaults = ["default", "default_function", "generator", "identity"];
        column.has_default = defaults.iter().any(|name| description.get(name).is_some());
        if let Some(noted) = sql_notes.and_then(|notes| noted_type(&notes.get(&column.name)?)) {
            column.is_vector =
                noted.kind == Kind::Vector && column.sql_type == Type::new(Kind::Float4).array();
            if column.sql_type == noted.without_modifier() && noted.time_precision().is_some() {
                column.sql_type = noted;
            }
        }
        Some(column)
    }

    /// The note that a new table gets this column for the sake of its values.
    pub fn needed_note(&self) -> Message {
        Message::new(format!(
            "the table declares `{}` as {}, which keeps all digits",
            self.name, self.column_type
        ))
    }

    /// Whether its values, or their elements, are strings of characters.
    pub fn has_texts(&self) -> bool {
        self.sql_type.kind.is_string()
    }

    /// Whether its values, or their elements, are numbers of any kind.
    pub fn has_numbers(&self) -> bool {
        self.sql_type.kind.is_number()
    }

    /// Whether its values, or their elements, are floating-point numbers, which include NaN and the infinities.
    pub fn has_floats(&self) -> bool {
        matches!(self.sql_type.kind, Kind::Float4 | Kind::Float8)
    }

    /// Whether its values, or their elements, are decimals.
    pub fn has_decimals(&self) -> bool {
        self.sql_type.kind == Kind::Numeric
    }

    /// Whether the table keeps the trailing zeros with which its decimals are written.
    pub fn keeps_digits(&self) -> bool {
        self.is_enforced && stored::keeps_digits(self.sql_type)
    }

    /// The stored form of a value, or its spelling if the table keeps that.
    fn written_form(&self, value: &Datum) -> Result<Datum, String> {
        if self.keeps_digits() {
            self.column_type.written_form(value)
        } else {
            self.column_type.stored_form(value)
        }
    }

    /// Whether its values, or their elements, are any JSON.
    pub fn has_json(&self) -> bool {
        matches!(self.sql_type.kind, Kind::Json | Kind::Jsonb)
    }

    /// Whether its values, or their elements, are times with microseconds.
    pub fn has_timestamps(&self) -> bool {
        matches!(self.sql_type.kind, Kind::Timestamp | Kind::Timestamptz)
    }

    /// Whether its values, or their elements, are dates or timestamps.
    pub fn has_dates(&self) -> bool {
        self.has_timestamps() || self.sql_type.kind == Kind::Date
    }

    /// The value to insert for a text as SQL writes it. An array may also be JSON. Returns a message if it does not fit.
    pub fn parse(&self, text: &str) -> Result<Datum, String> {
        self.parse_in_order(text, None)
    }

    /// The same, with the order of day and month in dates that do not begin with their year.
    pub(crate) fn parse_in_order(&self, text: &str, order: Option<DateOrder>) -> Result<Datum, String> {
        let is_array = self.column_type.is_array;
        if is_array
            && self.has_json()
            && let Ok(Json::Array(items)) = Json::parse(text)
        {
            // The text of an element keeps the digits of its numbers.
            let element = self.element();
            let parse = |item: &Json| {
                if matches!(item, Json::Null) { Ok(Datum::Null) } else { element.parse(&item.to_string()) }
            };
            return items.iter().map(parse).collect::<Result<Vec<_>, _>>().map(Datum::from);
        }
        if is_array && let Some(items) = self.json_array(text) {
            return self.convert(&items);
        }
        // ReQL's strings may have this character, unlike those of SQL.
        if self.has_texts() && !is_array && text.contains('\0') {
            let text = Datum::string(text);
            return self.column_type.stored_form(&text).map_err(|expected| self.misfit(&text, &expected));
        }
        let text = if self.has_dates() && !is_array { with_iso_date(text, order)? } else { text.into() };
        let parse = |text: &str| parse_text(text, self.sql_type, &FixedEnvironment::default());
        let value = parse(&text).or_else(|error| {
            // pandas writes integers as 7.0 in a column that has gaps.
            let number = Numeric::parse(&text).ok().filter(|_| self.sql_type.kind.is_integer());
            number.and_then(|number| parse(&number.trim_scale().to_string()).ok()).ok_or(error)
        });
        let written = value.and_then(|value| stored::to_written(&value, self.sql_type));
        let written = written.map_err(|error| error.message().to_owned())?;
        if stored::keeps_digits(self.sql_type) { self.written_form(&written) } else { Ok(written) }
    }

    fn element(&self) -> Self {
        let column_type = ColumnType { is_array: false, ..self.column_type };
        Self { column_type, sql_type: self.sql_type.element(), ..self.clone() }
    }

    fn json_array(&self, text: &str) -> Option<Datum> {
        let text = text.trim_start().starts_with('[').then_some(text.as_bytes())?;
        let is_quoted = (self.has_numbers() || self.has_texts()) && !text.contains(&b'{');
        json::parse(&quote_numbers(text, |_| is_quoted), ParseLimits::default()).ok()
    }

    /// The same for a value from a format that has types. Returns a message if it does not fit.
    pub fn convert(&self, value: &Datum) -> Result<Datum, String> {
        let expected = match self.written_form(value) {
            Ok(stored) => return Ok(stored),
            Err(expected) => expected,
        };
        match value {
            Datum::String(text) => self.parse(text),
            Datum::Array(items) if self.column_type.is_array => {
                let element = self.element();
                items
                    .iter()
                    .map(|item| element.convert(&item))
                    .collect::<Result<Vec<_>, _>>()
                    .map(Datum::array)
            }
            Datum::Number(_) | Datum::Bool(_) if self.has_texts() || self.sql_type.kind == Kind::Bool => {
                self.parse(&value.print())
            }
            _ => Err(self.misfit(value, &expected)),
        }
    }

    fn misfit(&self, value: &Datum, expected: &str) -> String {
        let found = excerpt(&value.print_truncated().replace(['\n', '\t'], ""));
        format!("the column has the type {}: expected {expected}, but found `{found}`", self.column_type)
    }

    /// A stored value as SQL sees it. Returns a message if it does not fit.
    pub fn value(&self, stored: &Datum) -> Result<Value, String> {
        stored::from_datum(stored, self.sql_type)
            .ok_or_else(|| self.misfit(stored, "a value that SQL can read"))
    }

    /// A stored value as SQL prints it. Returns a message if it does not fit.
    pub fn text(&self, stored: &Datum) -> Result<String, String> {
        // SQL prints the times and the binary data within JSON as strings, which they would then stay.
        if self.has_json() && has_pseudo_types(stored) {
            return json::to_string(stored).map_err(|error| error.to_string());
        }
        let text = to_text(&self.value(stored)?, self.sql_type, &FixedEnvironment::default());
        let text = text.map_err(|error| error.message().to_owned())?;
        Ok(if self.is_vector { text.replace('{', "[").replace('}', "]") } else { text })
    }
}

fn sql_type(declared: ColumnType) -> Type {
    let element = match declared.scalar {
        ScalarType::Numeric { precision, scale } => Ok(Type::numeric(precision, scale)),
        ScalarType::VarChar(Some(length)) => Type::from_name("varchar", &[length as i32]),
        ScalarType::Char(length) => Type::from_name("bpchar", &[length as i32]),
        other => Type::from_name(&other.to_string(), &[]),
    };
    let element = element.unwrap_or(Type::new(Kind::Jsonb));
    if declared.is_array { element.array() } else { element }
}

/// The type in SQL's note about a column: its OID and its modifier.
fn noted_type(note: &Datum) -> Option<Type> {
    let parts = note.get("type")?;
    let part = |position| parts.as_array()?.get(position)?.as_number();
    Some(Type { modifier: part(1)? as i32, ..Type::from_oid(part(0)? as u32)? })
}

fn has_pseudo_types(value: &Datum) -> bool {
    match value {
        Datum::Binary(_) => true,
        Datum::Array(items) => items.iter().any(|item| has_pseudo_types(&item)),
        Datum::Object(object) => object.is_pseudo() || object.values().any(|field| has_pseudo_types(&field)),
        _ => false,
    }
}

/// Puts the year of a date first, because SQL would take 12/11/2024 for December without asking.
fn with_iso_date(text: &str, order: Option<DateOrder>) -> Result<Cow<'_, str>, String> {
    let text = text.trim();
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    if digits >= 4 && text[digits..].starts_with(['-', '/', '.']) || digits == COMPACT_DATE_DIGITS {
        return Ok(text.into());
    }
    let shown = excerpt(text);
    if let Some(time) = WrittenTime::read(text) {
        let date = match (order, time.day_first, time.month_first) {
            (Some(order), ..) => time.date(order),
            (None, Some(one), Some(other)) if one != other => {
                return Err(format!("in `{shown}`, the day or the month could be first"));
            }
            (None, one, other) => one.or(other),
        };
        let date =
            date.ok_or_else(|| format!("`{shown}` has day and month in another order than the other dates"))?;
        return Ok(format!("{:04}-{:02}-{:02} {}", date.year, date.month, date.day, time.time_text).into());
    }
    let lower = text.to_ascii_lowercase();
    let is_named = lower.starts_with(char::is_alphabetic) || lower == "-infinity";
    if is_named && !RELATIVE_DATES.iter().any(|word| lower.contains(word)) {
        return Ok(text.into());
    }
    Err(format!("`{shown}` is not a date such as 2030-01-31"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::DeclaredColumns;

    #[test]
    fn an_array_of_json_keeps_long_numbers_as_a_single_value_does() {
        let info = br#"{"columns": [{"name": "one", "type": "jsonb"}, {"name": "many", "type": "jsonb[]"}]}"#;
        let columns = DeclaredColumns::from_info(&json::parse(info, ParseLimits::default()).unwrap());
        let parse = |name, text: &str| columns.get(name).unwrap().parse(text).unwrap();
        let element = r#"{"n": 12345678901234567890123}"#;
        let expected = Datum::array([parse("one", element), Datum::Null, parse("one", "\"7\"")]);
        assert_eq!(parse("many", &format!(r#"[{element}, null, "7"]"#)), expected);
    }
}
