//! The parameters of a request.

use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, Text};

use crate::error::{Error, Result};
use crate::limits::NESTING_MAX;

/// A document, the choice of its operation, and its variables.
#[derive(Clone, Debug)]
pub struct Request {
    pub(crate) query: Text,
    pub(crate) operation_name: Option<Text>,
    pub(crate) variables: Datum,
}

/// Parses a body or a message. The result is packed, so it takes about as much memory as its text.
pub fn parse_json(text: &[u8]) -> Result<Datum> {
    let value = json::parse_exact(text, ParseLimits { depth_max: NESTING_MAX, ..ParseLimits::default() })
        .map_err(|error| Error::Invalid(format!("The request is invalid JSON: {error}")))?;
    if value.view().contains_literal() {
        return Err(Error::invalid("The request contains the pseudo-type LITERAL, which is no value."));
    }
    Ok(value)
}

impl Request {
    /// Reads an object with `query`, and optionally `operationName`, `variables` and `extensions`.
    pub fn read(parameters: &Datum) -> Result<Self> {
        let optional = |name: &str, expected: &str, fits: fn(&Datum) -> bool| match parameters.get(name) {
            None | Some(Datum::Null) => Ok(Datum::Null),
            Some(value) if fits(&value) => Ok(value),
            Some(_) => Err(Error::Invalid(format!("`{name}` must be {expected}."))),
        };
        let Some(Datum::String(query)) = parameters.get("query") else {
            return Err(Error::invalid("Expected one object, with the document as a string in `query`."));
        };
        optional("extensions", "an object", Datum::is_plain_object)?;
        Ok(Self {
            query,
            operation_name: optional("operationName", "a string", |it| it.as_str().is_some())?
                .as_text()
                .cloned(),
            variables: optional("variables", "an object", Datum::is_plain_object)?,
        })
    }
}
