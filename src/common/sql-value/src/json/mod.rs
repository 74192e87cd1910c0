//! The values of `jsonb`, and access to the text of `json`.

mod parser;
mod string;

use std::cmp::Ordering;
use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;

pub(crate) use parser::validate;
pub use parser::{raw_elements, raw_fields};
pub use string::JsonString;

use crate::budget::{check_room, collect};
use crate::datetime::{TimestampStyle, TimestampText};
use crate::value::compare_lists;
use crate::{Environment, Error, Kind, Numeric, Result, SqlState, Type, Value, to_text};

/// Maximum nesting of arrays and objects.
pub const MAX_DEPTH: usize = 256;

/// A JSON value with exact numbers. It displays as the text of `jsonb`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Json {
    /// JSON's null, which is not SQL's NULL.
    Null,
    /// A boolean.
    Bool(bool),
    /// A number.
    Number(Numeric),
    /// A string.
    String(JsonString),
    /// An array.
    Array(Arc<[Json]>),
    /// Fields with unique names, ordered by length and then by bytes, as [`Json::object`] leaves them.
    Object(Arc<[(Arc<str>, Json)]>),
}

impl Json {
    /// An object. Of fields with the same name, the last one counts.
    pub fn object(mut fields: Vec<(Arc<str>, Self)>) -> Self {
        fields.reverse();
        fields.sort_by(|(a, _), (b, _)| compare_names(a, b));
        fields.dedup_by(|(a, _), (b, _)| a == b);
        Self::Object(fields.into())
    }

    /// The value of an object's field.
    pub fn get(&self, name: &str) -> Option<&Self> {
        let Self::Object(fields) = self else { return None };
        fields.binary_search_by(|(other, _)| compare_names(other, name)).ok().map(|index| &fields[index].1)
    }

    /// The result of `jsonb_typeof`.
    pub fn type_name(&self) -> &'static str {
        ["null", "string", "number", "boolean", "array", "object"][usize::from(self.rank())]
    }

    /// Fails if it is nested deeper than [`MAX_DEPTH`].
    pub fn check_depth(&self) -> Result<()> {
        if self.depth() > MAX_DEPTH { Err(too_deep()) } else { Ok(()) }
    }

    fn depth(&self) -> usize {
        match self {
            Self::Array(elements) => 1 + elements.iter().map(Self::depth).max().unwrap_or(0),
            Self::Object(fields) => 1 + fields.iter().map(|(_, value)| value.depth()).max().unwrap_or(0),
            _ => 0,
        }
    }

    /// The order of `jsonb`: by type, then by length, then by content. An empty array at the top comes first.
    pub fn compare(&self, other: &Self) -> Ordering {
        other.is_empty_array().cmp(&self.is_empty_array()).then_with(|| self.compare_nested(other))
    }

    fn compare_nested(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Bool(a), Self::Bool(b)) => a.cmp(b),
            (Self::Number(a), Self::Number(b)) => a.compare(b),
            (Self::String(a), Self::String(b)) => str::cmp(a, b),
            (Self::Array(a), Self::Array(b)) => {
                a.len().cmp(&b.len()).then_with(|| compare_lists(a, b, Self::compare_nested))
            }
            (Self::Object(a), Self::Object(b)) => a.len().cmp(&b.len()).then_with(|| {
                compare_lists(a, b, |a, b| a.0.cmp(&b.0).then_with(|| a.1.compare_nested(&b.1)))
            }),
            _ => self.rank().cmp(&other.rank()),
        }
    }

    pub(crate) fn is_empty_array(&self) -> bool {
        matches!(self, Self::Array(elements) if elements.is_empty())
    }

    pub(crate) fn rank(&self) -> u8 {
        match self {
            Self::Null => 0,
            Self::String(_) => 1,
            Self::Number(_) => 2,
            Self::Bool(_) => 3,
            Self::Array(_) => 4,
            Self::Object(_) => 5,
        }
    }

    /// An estimate of the memory that it takes.
    pub fn size_bytes(&self) -> usize {
        size_of::<Self>()
            + match self {
                Self::Null | Self::Bool(_) => 0,
                Self::Number(number) => number.heap_bytes(),
                Self::String(text) => text.len(),
                Self::Array(elements) => elements.iter().map(Self::size_bytes).sum(),
                Self::Object(fields) => fields
                    .iter()
                    .map(|(name, value)| size_of_val(name) + name.len() + value.size_bytes())
                    .sum(),
            }
    }

    /// Converts any value as `to_jsonb` does.
    pub fn from_value(value: &Value, value_type: Type, environment: &dyn Environment) -> Result<Self> {
        let convert = |value, value_type| Self::from_value(value, value_type, environment);
        let nested = |json: Self| json.check_depth().map(|()| json);
        Ok(match value {
            Value::Null => Self::Null,
            Value::Bool(flag) => Self::Bool(*flag),
            Value::Int(integer) if !value_type.kind.is_oid() => Self::Number((*integer).into()),
            Value::Float(number) if number.is_finite() => {
                Self::Number(Numeric::parse(&to_text(value, value_type, environment)?)?)
            }
            Value::Numeric(number) => Self::Number(number.clone()),
            Value::Text(text) if value_type.kind == Kind::Json => Self::parse(text)?,
            Value::Text(text) if value_type.kind != Kind::Bpchar => Self::String(text.clone().into()),
            Value::Jsonb(json) => json.clone(),
            Value::Timestamp(micros) => {
                let zone = (value_type.kind == Kind::Timestamptz).then(|| environment.time_zone());
                Self::String(
                    TimestampText { micros: *micros, zone, style: TimestampStyle::Json }.to_string().into(),
                )
            }
            Value::Array(elements) => {
                let elements = elements.iter().map(|element| convert(element, value_type.element()));
                nested(Self::Array(collect(elements, Self::size_bytes)?))?
            }
            Value::Record(record) => {
                let fields = record.names.iter().zip(&record.values).zip(&record.types);
                let fields = fields.map(|((name, value), field_type)| {
                    Ok((name.as_str().into(), convert(value, *field_type)?))
                });
                nested(Self::object(collect(fields, |(_, value)| value.size_bytes())?))?
            }
            _ => Self::String(to_text(value, value_type, environment)?.into()),
        })
    }

    /// Appends the text of `jsonb`.
    pub fn write(&self, out: &mut String) {
        let Ok(()) = self.write_checked(out, &|_| Ok::<(), Infallible>(()));
    }

    /// The text of `jsonb`, within the limits of the statement. Exponents can make it far larger than the value.
    pub fn to_text(&self) -> Result<String> {
        let mut text = String::new();
        self.write_checked(&mut text, &check_room)?;
        Ok(text)
    }

    fn write_checked<E>(
        &self,
        out: &mut String,
        check_size: &impl Fn(usize) -> Result<(), E>,
    ) -> Result<(), E> {
        match self {
            Self::Null => out.push_str("null"),
            Self::Bool(flag) => out.push_str(if *flag { "true" } else { "false" }),
            Self::Number(number) => out.push_str(&number.to_string()),
            Self::String(text) => write_string(text, out),
            Self::Array(elements) => {
                out.push('[');
                for (index, element) in elements.iter().enumerate() {
                    out.push_str(if index > 0 { ", " } else { "" });
                    element.write_checked(out, check_size)?;
                }
                out.push(']');
            }
            Self::Object(fields) => {
                out.push('{');
                for (index, (name, value)) in fields.iter().enumerate() {
                    out.push_str(if index > 0 { ", " } else { "" });
                    write_string(name, out);
                    out.push_str(": ");
                    value.write_checked(out, check_size)?;
                }
                out.push('}');
            }
        }
        check_size(out.len())
    }
}

impl fmt::Display for Json {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        self.write(&mut text);
        formatter.write_str(&text)
    }
}

/// Appends a string with JSON's quotes and escapes.
pub fn write_string(text: &str, out: &mut String) {
    out.push('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            ' '.. => out.push(character),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\x08' => out.push_str("\\b"),
            '\x0c' => out.push_str("\\f"),
            _ => out.push_str(&format!("\\u{:04x}", u32::from(character))),
        }
    }
    out.push('"');
}

fn compare_names(a: &str, b: &str) -> Ordering {
    (a.len(), a).cmp(&(b.len(), b))
}

fn too_deep() -> Error {
    Error::new(SqlState::STATEMENT_TOO_COMPLEX, format!("JSON can be nested at most {MAX_DEPTH} levels deep"))
}
