//! Requests, values and errors as JSON.

use photondb_sql_plan::OutputColumn;
use photondb_sql_value::budget::{check_room, collect};
use photondb_sql_value::{
    Environment, Error, Json, Kind, Reason, SqlState, Type, Value, parse_text, to_text, write_text,
};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::json;
use serde_json::value::RawValue;

/// Maximum size of the parameters of a request, in bytes.
const PARAMETERS_BYTES_MAX: usize = 4 << 20;
/// Most results and answers need no more for their fields beside the rows, in bytes.
const FIELDS_BYTES_USUAL: usize = 512;
/// Parsers of JSON round larger integers.
const EXACT_INTEGER_MAX: u64 = 1 << 53;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Request {
    pub sql: String,
    #[serde(deserialize_with = "limited_list")]
    pub params: Vec<Box<RawValue>>,
    pub namespace_id: Option<String>,
    pub max_rows: Option<usize>,
    pub as_text: bool,
    /// Whether its statements may only read. They cannot lift that.
    pub read_only: bool,
    /// Whether credentials are closed to the session that it begins. No later request can lift that.
    pub hide_credentials: bool,
    /// Whether the client relies on the session of its earlier requests.
    pub has_session: bool,
    /// Whether it asks for the rest of its last request.
    pub next: bool,
}

fn limited_list<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Box<RawValue>>, D::Error> {
    match Option::<&RawValue>::deserialize(deserializer)?.map(RawValue::get) {
        Some(list) if list.len() > PARAMETERS_BYTES_MAX => {
            Err(D::Error::custom(format!("`params` may have {} MiB", PARAMETERS_BYTES_MAX >> 20)))
        }
        list => serde_json::from_str(list.unwrap_or("[]")).map_err(D::Error::custom),
    }
}

impl Request {
    pub(super) fn decode(body: &[u8]) -> Result<Self, Error> {
        serde_json::from_slice(body).map_err(invalid_request)
    }
}

pub(super) fn invalid_request(reason: impl std::fmt::Display) -> Error {
    Error::new(SqlState::PROTOCOL_VIOLATION, format!("the request is invalid: {reason}"))
}

pub(super) fn parameters(
    values: &[Box<RawValue>],
    types: &[Type],
    environment: &dyn Environment,
) -> Result<Vec<Value>, Failure> {
    if values.len() != types.len() {
        return Err(invalid_request(format!(
            "it has {} parameters, but the statement has {}",
            values.len(),
            types.len()
        ))
        .into());
    }
    let values = values.iter().zip(types).map(|(value, ty)| parameter(value.get(), *ty, environment));
    collect(values, Value::size_bytes).map_err(|error| Failure::new("INVALID_PARAMETER", error))
}

/// A string contains the text form of a value. Numbers, booleans and objects are their own text forms.
fn parameter(json: &str, ty: Type, environment: &dyn Environment) -> Result<Value, Error> {
    match json.as_bytes().first() {
        Some(b'n') => Ok(Value::Null),
        Some(b'"') => {
            parse_text(&serde_json::from_str::<String>(json).map_err(invalid_request)?, ty, environment)
        }
        Some(b'[') if ty.is_array => {
            let elements: Vec<&RawValue> = serde_json::from_str(json).map_err(invalid_request)?;
            let elements = elements.iter().map(|element| parameter(element.get(), ty.element(), environment));
            collect(elements, Value::size_bytes).map(Value::Array)
        }
        _ => parse_text(json, ty, environment),
    }
}

/// Writes an object that has some fields, and an array whose elements are JSON already.
pub(super) fn write_with_array(fields: &impl Serialize, name: &str, elements: &[u8], out: &mut Vec<u8>) {
    out.reserve(FIELDS_BYTES_USUAL + elements.len());
    write_json(fields, out);
    out.pop();
    for part in [b",\"", name.as_bytes(), b"\":[", elements, b"]}"] {
        out.extend_from_slice(part);
    }
}

/// Appends a value whose maps have strings as their keys.
pub(super) fn write_json(value: &(impl Serialize + ?Sized), out: &mut Vec<u8>) {
    // Nothing else can fail when writing to memory.
    drop(serde_json::to_writer(out, value));
}

/// The description of a column of a result.
#[derive(Serialize)]
pub(super) struct ColumnSchema<'a> {
    name: &'a str,
    data_type: String,
    index: usize,
}

pub(super) fn schema(columns: &[OutputColumn]) -> Vec<ColumnSchema<'_>> {
    let columns = columns.iter().enumerate();
    columns
        .map(|(index, column)| ColumnSchema { name: &column.name, data_type: column.ty.to_string(), index })
        .collect()
}

pub(super) fn write_row(
    row: &[Value],
    columns: &[OutputColumn],
    as_text: bool,
    environment: &dyn Environment,
    out: &mut Vec<u8>,
) -> Result<(), Error> {
    write_values(row.iter().zip(columns.iter().map(|column| column.ty)), as_text, environment, out)
}

fn write_values<'a>(
    values: impl Iterator<Item = (&'a Value, Type)>,
    as_text: bool,
    environment: &dyn Environment,
    out: &mut Vec<u8>,
) -> Result<(), Error> {
    let start = out.len();
    out.push(b'[');
    for (position, (value, ty)) in values.enumerate() {
        out.extend((position > 0).then_some(b','));
        write_value(value, ty, as_text, environment, out)?;
        check_room(out.len() - start)?;
    }
    out.push(b']');
    Ok(())
}

pub(super) fn write_value(
    value: &Value,
    ty: Type,
    as_text: bool,
    environment: &dyn Environment,
    out: &mut Vec<u8>,
) -> Result<(), Error> {
    match value {
        Value::Null => out.extend_from_slice(b"null"),
        // Only `char(n)` has another text than its value.
        Value::Text(text) if ty.kind != Kind::Bpchar && (as_text || !ty.is(Kind::Json)) => {
            write_json(text.as_ref(), out);
        }
        _ if as_text => write_json(&to_text(value, ty, environment)?, out),
        Value::Array(elements) => {
            write_values(elements.iter().map(|element| (element, ty.element())), false, environment, out)?;
        }
        Value::Int(number)
            if number.unsigned_abs() <= EXACT_INTEGER_MAX && (ty.kind.is_integer() || ty.is(Kind::Oid)) =>
        {
            write_json(number, out);
        }
        Value::Float(number) if number.is_finite() => write_text(value, ty, environment, out)?,
        Value::Jsonb(_) | Value::Vector(_) => write_text(value, ty, environment, out)?,
        Value::Text(json) if ty.is(Kind::Json) => out.extend(json.replace(['\r', '\n'], " ").as_bytes()),
        Value::Bool(flag) => write_json(flag, out),
        Value::Timestamp(_) | Value::Record(_) => {
            out.extend(Json::from_value(value, ty, environment)?.to_text()?.as_bytes());
        }
        _ => write_json(&to_text(value, ty, environment)?, out),
    }
    Ok(())
}

/// An error with its code for HTTP.
pub(super) struct Failure {
    code: &'static str,
    error: Error,
}

impl Failure {
    pub(super) fn reason(&self) -> Reason {
        self.error.reason()
    }

    pub(super) fn state(&self) -> SqlState {
        self.error.state()
    }

    pub(super) fn new(code: &'static str, error: Error) -> Self {
        Self { code, error }
    }

    pub(super) fn empty() -> Self {
        Self::new("EMPTY_SQL", Error::new(SqlState::SYNTAX_ERROR, "the text contains no statement"))
    }

    /// Without the end of a string, a name or a comment, a text cannot be split into statements.
    pub(super) fn from_parser(error: Error) -> Self {
        if error.reason() == Reason::Unterminated {
            Self::new("BATCH_PARSE_ERROR", error)
        } else {
            error.into()
        }
    }

    pub(super) fn status(&self) -> u16 {
        match self.code {
            "PERMISSION_DENIED" => 403,
            "RATE_LIMIT_EXCEEDED" => 429,
            "INTERNAL_ERROR" => 500,
            "TABLE_PAUSED" => 503,
            _ if self.reason() == Reason::KeyReused => 422,
            _ if self.reason() == Reason::AlreadyStored => 409,
            _ if self.error.state() == SqlState::TRANSACTION_RESOLUTION_UNKNOWN => 502,
            _ if self.error.state() == SqlState::CANNOT_CONNECT_NOW => 503,
            _ => 400,
        }
    }

    pub(super) fn to_json(&self) -> serde_json::Value {
        let error = &self.error;
        let mut fields = json!({
            "kind": "SqlError", "code": self.code, "sqlstate": error.state().code(), "message": error.message(),
            "detail": error.detail(), "hint": error.hint(), "position": error.position(),
            "reason": (error.reason() != Reason::Other).then_some(error.reason().name()),
        });
        if let Some(fields) = fields.as_object_mut() {
            fields.retain(|_, value| !value.is_null());
        }
        fields
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let code = match error.state() {
            _ if error.reason() == Reason::Paused => "TABLE_PAUSED",
            SqlState::SYNTAX_ERROR => "INVALID_SQL",
            SqlState::PROTOCOL_VIOLATION | SqlState::UNDEFINED_PARAMETER => "INVALID_PARAMETER",
            SqlState::UNDEFINED_TABLE => "TABLE_NOT_FOUND",
            SqlState::INSUFFICIENT_PRIVILEGE | SqlState::INVALID_AUTHORIZATION_SPECIFICATION => {
                "PERMISSION_DENIED"
            }
            SqlState::CONFIGURATION_LIMIT_EXCEEDED => "RATE_LIMIT_EXCEEDED",
            SqlState::INTERNAL_ERROR => "INTERNAL_ERROR",
            _ => "SQL_EXECUTION_ERROR",
        };
        Self { code, error }
    }
}
