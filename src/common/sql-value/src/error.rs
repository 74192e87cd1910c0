//! Errors in the form that PostgreSQL's clients expect.

use std::fmt;
use std::ops::Deref;

use crate::{Reason, SqlState};

/// The result of anything that can fail a statement.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// The failure of a statement. It dereferences to its [`ErrorFields`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error(Box<Body>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Body {
    fields: ErrorFields,
    reason: Reason,
    /// The bodies of functions that it has left, one on each line. Other servers do not learn them.
    context: String,
    is_raised: bool,
}

/// The fields of an error response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErrorFields {
    /// The SQLSTATE.
    pub code: SqlState,
    /// One line that says what went wrong.
    pub message: String,
    /// Further facts.
    pub detail: Option<String>,
    /// Advice on what to do.
    pub hint: Option<String>,
    /// The character of the statement that caused the error, counted from 1.
    pub position: Option<usize>,
    /// The violated constraint.
    pub constraint: Option<String>,
    /// The table concerned.
    pub table: Option<String>,
    /// The schema of that table.
    pub schema: Option<String>,
    /// The column concerned.
    pub column: Option<String>,
}

macro_rules! optional_fields {
    ($($field:ident $setter:ident),*) => {$(
        #[doc = concat!("Sets [`ErrorFields::", stringify!($field), "`].")]
        pub fn $setter(mut self, $field: impl Into<String>) -> Self {
            self.0.fields.$field = Some($field.into());
            self
        }

        #[doc = concat!("Returns [`ErrorFields::", stringify!($field), "`].")]
        pub fn $field(&self) -> Option<&str> {
            self.0.fields.$field.as_deref()
        }
    )*};
}

impl Error {
    /// An error with only a code and a message.
    #[cold]
    pub fn new(code: SqlState, message: impl Into<String>) -> Self {
        Self::from(ErrorFields {
            code,
            message: message.into(),
            detail: None,
            hint: None,
            position: None,
            constraint: None,
            table: None,
            schema: None,
            column: None,
        })
    }

    /// Refuses a feature with the message "… is not supported".
    pub fn unsupported(feature: impl fmt::Display) -> Self {
        Self::new(SqlState::FEATURE_NOT_SUPPORTED, format!("{feature} is not supported"))
    }

    /// Reports a broken invariant.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(SqlState::INTERNAL_ERROR, message)
    }

    /// Reports a division by zero.
    pub fn division_by_zero() -> Self {
        Self::new(SqlState::DIVISION_BY_ZERO, "division by zero")
    }

    /// Reports a number that its type cannot hold.
    pub fn out_of_range(type_name: impl fmt::Display) -> Self {
        Self::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, format!("{type_name} out of range"))
    }

    /// Reports an argument that a function does not accept.
    pub fn invalid_parameter(message: impl Into<String>) -> Self {
        Self::new(SqlState::INVALID_PARAMETER_VALUE, message)
    }

    /// Reports text that is not a value of the type.
    pub fn invalid_input(type_name: impl fmt::Display, text: &str) -> Self {
        Self::new(
            SqlState::INVALID_TEXT_REPRESENTATION,
            format!("invalid input syntax for type {type_name}: \"{text:.200}\""),
        )
    }

    /// The SQLSTATE.
    pub fn state(&self) -> SqlState {
        self.0.fields.code
    }

    /// The same error with a reason.
    pub fn because(mut self, reason: Reason) -> Self {
        self.0.reason = reason;
        self
    }

    /// What code decides by, where the SQLSTATE is not enough.
    pub fn reason(&self) -> Reason {
        self.0.reason
    }

    /// The line that says what went wrong.
    pub fn message(&self) -> &str {
        &self.0.fields.message
    }

    /// Sets [`ErrorFields::position`].
    pub fn with_position(mut self, position: usize) -> Self {
        self.0.fields.position = Some(position);
        self
    }

    /// Returns [`ErrorFields::position`].
    pub fn position(&self) -> Option<usize> {
        self.0.fields.position
    }

    /// Removes a position within a text that the client has not sent.
    pub fn without_position(mut self) -> Self {
        self.0.fields.position = None;
        self
    }

    /// Adds a line to its [`context`](Self::context).
    pub fn within(mut self, place: &str) -> Self {
        let separator = if self.0.context.is_empty() { "" } else { "\n" };
        self.0.context.extend([separator, place]);
        self
    }

    /// Where in the bodies of functions it has happened, from the innermost on.
    pub fn context(&self) -> &str {
        &self.0.context
    }

    /// Marks it as the work of `RAISE`.
    pub fn raised(mut self) -> Self {
        self.0.is_raised = true;
        self
    }

    /// Whether the server lacks a feature, as opposed to a function that has raised the same code.
    pub fn is_refusal(&self) -> bool {
        self.state() == SqlState::FEATURE_NOT_SUPPORTED && !self.0.is_raised
    }

    optional_fields!(detail with_detail, hint with_hint, constraint with_constraint);
    optional_fields!(table with_table, schema with_schema, column with_column);
}

impl From<ErrorFields> for Error {
    fn from(fields: ErrorFields) -> Self {
        Self(Box::new(Body { fields, reason: Reason::Other, context: String::new(), is_raised: false }))
    }
}

impl Deref for Error {
    type Target = ErrorFields;

    fn deref(&self) -> &ErrorFields {
        &self.0.fields
    }
}

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.message())
    }
}

impl std::error::Error for Error {}
