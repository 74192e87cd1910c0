//! Errors about values, with RethinkDB's texts.

use crate::json::JsonErrorKind;
use crate::pseudo::{BinaryError, GeometryError};

/// The name of the type of null.
const NULL: &str = "NULL";

/// An error about a value. [`kind`](Self::kind) returns the class of the ReQL error.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum DatumError {
    /// A number that is infinite or not a number.
    #[error("Non-finite number: {}", crate::json::exact_number(*.0))]
    NonFiniteNumber(f64),
    /// An array longer than `arrayLimit`.
    #[error(
        "Array over size limit `{max}`.  To raise the number of allowed elements, modify the `array_limit` \
         option to `.run` (not available in the Data Explorer), or use an index."
    )]
    ArrayTooLarge {
        /// The limit.
        max: usize,
    },
    /// Arrays and objects that are nested too deeply.
    #[error("Nesting depth limit ({max}) exceeded.")]
    NestingTooDeep {
        /// The limit.
        max: usize,
    },
    /// A repeated name in an object.
    #[error("Duplicate key {} in JSON.", crate::json::quoted(.0))]
    DuplicateKey(String),
    /// `r.minval` or `r.maxval`, which JSON cannot express.
    #[error("Cannot convert `r.{0}` to JSON.")]
    ExtremumToJson(&'static str),
    /// Text that is not valid JSON.
    #[error("Failed to parse \"{text}\" as JSON: {kind}")]
    Json {
        /// The text, truncated.
        text: String,
        /// The error.
        kind: JsonErrorKind,
        /// Position of the error, in bytes from the start.
        offset: usize,
    },
    /// An unknown `$reql_type$`.
    #[error("Unknown $reql_type$ `PTYPE<{0}>`.")]
    UnknownPseudoType(String),
    /// A `$reql_type$` that is not a string.
    #[error("Error: Field `$reql_type$` must be a string (got `{value}` of type {type_name}):\n{printed}")]
    PseudoTypeNotString {
        /// Its value.
        value: String,
        /// Its type.
        type_name: &'static str,
        /// The object, as shown in messages.
        printed: String,
    },
    /// `r.literal(..)` outside of a merge.
    #[error(
        "Stray literal keyword found: literal is only legal inside of the object passed to merge or update and \
         cannot nest inside other literals."
    )]
    StrayLiteral,
    /// `r.minval` or `r.maxval` in a document.
    #[error("`r.minval` and `r.maxval` cannot be written to disk.")]
    StoredExtremum,
    /// A literal with an unknown field.
    #[error("Invalid literal term with illegal key `{key}`.")]
    InvalidLiteral {
        /// The field.
        key: crate::text::Text,
    },
    /// An object that is not a valid time.
    #[error("Invalid time object constructed ({reason}):\n{printed}")]
    InvalidTime {
        /// The reason.
        reason: String,
        /// The object, as shown in messages.
        printed: String,
    },
    /// Text or numbers that are not a valid date, time or time zone.
    #[error(transparent)]
    Time(#[from] crate::pseudo::TimeError),
    /// An object that is not valid binary data.
    #[error(transparent)]
    Binary(#[from] crate::pseudo::BinaryError),
    /// An object that is not a valid geometry.
    #[error(transparent)]
    Geometry(#[from] crate::pseudo::GeometryError),
    /// A value that cannot be used as a key.
    #[error(transparent)]
    Key(#[from] crate::key::KeyError),
    /// Bytes that are not a valid packed value.
    #[error("malformed packed value")]
    MalformedPacked,
}

/// The classes of ReQL errors that values can cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatumErrorKind {
    /// An invalid value: `ReqlQueryLogicError`.
    Logic,
    /// A missing value: `ReqlNonExistenceError`.
    NonExistence,
    /// A limit was exceeded: `ReqlResourceLimitError`.
    ResourceLimit,
    /// Malformed bytes, which are not the user's fault.
    Internal,
}

impl DatumError {
    /// Whether a value is missing, or null instead of a value.
    fn is_about_absence(&self) -> bool {
        match self {
            Self::Geometry(GeometryError::NoField(_)) => true,
            Self::Geometry(GeometryError::FieldType { found, .. })
            | Self::Binary(BinaryError::DataNotString(found)) => *found == NULL,
            Self::Key(error) => error.type_name() == Some(NULL),
            _ => false,
        }
    }

    /// The class of ReQL error.
    pub fn kind(&self) -> DatumErrorKind {
        match self {
            Self::ArrayTooLarge { .. } => DatumErrorKind::ResourceLimit,
            _ if self.is_about_absence() => DatumErrorKind::NonExistence,
            Self::MalformedPacked => DatumErrorKind::Internal,
            _ => DatumErrorKind::Logic,
        }
    }
}
