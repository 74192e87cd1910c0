//! Reading parts of `json` and `jsonb`.

use photondb_sql_value::budget::collect;
use photondb_sql_value::json::{raw_elements, raw_fields};
use photondb_sql_value::{Error, Json, Result, Value};

use super::{as_elements, element_index, parse_index};
use crate::call::{Call, count_value, wrong_type};
use crate::function::{Function, Rows, scalar, set, single_column};
use crate::types::{INT4, JSON, JSONB, RECORD, TEXT, TEXT_ARRAY};

macro_rules! functions {
    ($($prefix:literal $ty:ident)*) => {&[$(
        scalar("->", &[$ty, TEXT], $ty, field),
        scalar("->>", &[$ty, TEXT], TEXT, |call| unquote(field(call)?)),
        scalar("->", &[$ty, INT4], $ty, element),
        scalar("->>", &[$ty, INT4], TEXT, |call| unquote(element(call)?)),
        scalar("#>", &[$ty, TEXT_ARRAY], $ty, follow_path),
        scalar("#>>", &[$ty, TEXT_ARRAY], TEXT, |call| unquote(follow_path(call)?)),
        scalar(concat!($prefix, "_extract_path"), &[$ty, TEXT], $ty, follow_path).variadic(),
        scalar(concat!($prefix, "_extract_path_text"), &[$ty, TEXT], TEXT, |call| unquote(follow_path(call)?))
            .variadic(),
        scalar(concat!($prefix, "_typeof"), &[$ty], TEXT, |call| Ok(Node::new(call)?.type_name().into())),
        scalar(concat!($prefix, "_array_length"), &[$ty], INT4, |call| Ok(count_value(elements(call)?.len()))),
        set(concat!($prefix, "_array_elements"), &[$ty], $ty, |call| element_rows(call, Ok))
            .with_columns(&[("value", $ty)]),
        set(concat!($prefix, "_array_elements_text"), &[$ty], TEXT, |call| element_rows(call, unquote))
            .with_columns(&[("value", TEXT)]),
        set(concat!($prefix, "_each"), &[$ty], RECORD, |call| field_rows(call, Ok))
            .with_columns(&[("key", TEXT), ("value", $ty)]),
        set(concat!($prefix, "_each_text"), &[$ty], RECORD, |call| field_rows(call, unquote))
            .with_columns(&[("key", TEXT), ("value", TEXT)]),
        set(concat!($prefix, "_object_keys"), &[$ty], TEXT, key_rows),
        scalar(concat!($prefix, "_record_source"), &[$ty], $ty, record_source),
    )*]};
}

pub(crate) static FUNCTIONS: &[Function] = functions!("jsonb" JSONB "json" JSON);

/// Passes on an object. The binder reads the fields of a record from it.
fn record_source(call: &Call<'_>) -> Result<Value> {
    match Node::new(call)?.type_name() {
        "object" => call.value(0).cloned(),
        "array" => Err(Error::invalid_parameter("cannot call populate_composite on an array")),
        _ => Err(Error::invalid_parameter("cannot call populate_composite on a scalar")),
    }
}

/// A part of a value of either type.
#[derive(Clone, Copy)]
enum Node<'a> {
    Text(&'a str),
    Tree(&'a Json),
}

impl From<Node<'_>> for Value {
    fn from(node: Node<'_>) -> Self {
        match node {
            Node::Text(text) => text.into(),
            Node::Tree(tree) => tree.clone().into(),
        }
    }
}

impl<'a> Node<'a> {
    /// The first argument.
    fn new(call: &Call<'a>) -> Result<Self> {
        match call.value(0)? {
            Value::Text(text) => Ok(Self::Text(text.trim())),
            Value::Jsonb(tree) => Ok(Self::Tree(tree)),
            _ => Err(wrong_type()),
        }
    }

    fn type_name(self) -> &'static str {
        match self {
            Self::Tree(tree) => tree.type_name(),
            Self::Text(text) => match text.bytes().next() {
                Some(b'{') => "object",
                Some(b'[') => "array",
                Some(b'"') => "string",
                Some(b't' | b'f') => "boolean",
                Some(b'n') => "null",
                _ => "number",
            },
        }
    }

    fn field(self, key: &str) -> Result<Option<Self>> {
        Ok(match self {
            Self::Tree(tree) => tree.get(key).map(Self::Tree),
            Self::Text(text) => raw_fields(text)?
                .into_iter()
                .flatten()
                .rfind(|(name, _)| name == key)
                .map(|(_, text)| Self::Text(text)),
        })
    }

    fn element(self, index: i64) -> Result<Option<Self>> {
        Ok(match self {
            Self::Tree(Json::Object(_)) => None,
            Self::Tree(tree) => {
                let elements = as_elements(tree);
                element_index(index, elements.len()).map(|index| Self::Tree(&elements[index]))
            }
            Self::Text(text) => {
                let elements = raw_elements(text)?.unwrap_or_default();
                element_index(index, elements.len()).map(|index| Self::Text(elements[index]))
            }
        })
    }

    fn is_not(self, expected: &str) -> Error {
        Error::invalid_parameter(format!("expected a JSON {expected}, but found {}", self.type_name()))
    }
}

/// A value of either type as `text`: a string without its quotes, and JSON's null as SQL's.
fn unquote(value: Value) -> Result<Value> {
    match value {
        Value::Text(text) if text.starts_with(['"', 'n']) => unquote(Json::parse(&text)?.into()),
        Value::Jsonb(Json::Null) => Ok(Value::Null),
        Value::Jsonb(Json::String(text)) => Ok(Value::Text(text.into_text())),
        Value::Jsonb(tree) => Ok(tree.to_text()?.into()),
        other => Ok(other),
    }
}

fn field(call: &Call<'_>) -> Result<Value> {
    Ok(Node::new(call)?.field(call.text(1)?)?.into())
}

fn element(call: &Call<'_>) -> Result<Value> {
    Ok(Node::new(call)?.element(call.int(1)?)?.into())
}

/// The path is an array, or else the arguments after the first.
fn follow_path(call: &Call<'_>) -> Result<Value> {
    let mut node = Node::new(call)?;
    for step in call.value(1)?.as_array().unwrap_or(&call.arguments[1..]) {
        let Some(step) = step.as_text() else { return Ok(Value::Null) };
        let child = match parse_index(step) {
            Some(index) if node.type_name() == "array" => node.element(index)?,
            _ => node.field(step)?,
        };
        let Some(child) = child else { return Ok(Value::Null) };
        node = child;
    }
    Ok(node.into())
}

fn elements(call: &Call<'_>) -> Result<Vec<Value>> {
    let node = Node::new(call)?;
    let elements = match node {
        Node::Text(text) => raw_elements(text)?
            .map(|elements| {
                collect(elements.into_iter().map(|text| Ok(Value::text(text))), Value::size_bytes)
            })
            .transpose()?,
        Node::Tree(Json::Array(elements)) => Some(elements.iter().cloned().map(Value::Jsonb).collect()),
        Node::Tree(_) => None,
    };
    elements.ok_or_else(|| node.is_not("array"))
}

fn fields(call: &Call<'_>) -> Result<Vec<(Value, Value)>> {
    let node = Node::new(call)?;
    let fields = match node {
        Node::Text(text) => raw_fields(text)?
            .map(|fields| fields.into_iter().map(|(key, text)| (key.into(), text.into())).collect()),
        Node::Tree(Json::Object(fields)) => {
            Some(fields.iter().cloned().map(|(key, tree)| (Value::Text(key), tree.into())).collect())
        }
        Node::Tree(_) => None,
    };
    fields.ok_or_else(|| node.is_not("object"))
}

fn element_rows(call: &Call<'_>, convert: fn(Value) -> Result<Value>) -> Result<Rows> {
    Ok(Box::new(elements(call)?.into_iter().map(move |value| Ok(vec![convert(value)?]))))
}

fn field_rows(call: &Call<'_>, convert: fn(Value) -> Result<Value>) -> Result<Rows> {
    Ok(Box::new(fields(call)?.into_iter().map(move |(key, value)| Ok(vec![key, convert(value)?]))))
}

fn key_rows(call: &Call<'_>) -> Result<Rows> {
    single_column(fields(call)?.into_iter().map(|(key, _)| key))
}
