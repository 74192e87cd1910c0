//! The types of columns, with PostgreSQL's names.

use std::fmt;

use photondb_datum::Datum;

use super::decimal::PLAIN_SCALE_MIN;

/// Maximum number of digits of `numeric`.
const PRECISION_MAX: u32 = 1000;
/// The same in the metadata format 4, in which plain `numeric` has it.
const FORMER_PRECISION_MAX: u32 = 38;
/// Maximum declared length of a text, as in PostgreSQL.
const LENGTH_MAX: u32 = 10_485_760;

/// The type of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ColumnType {
    /// The type of the value, or of its elements.
    pub scalar: ScalarType,
    /// Whether the value is an array. Its elements may be null.
    pub is_array: bool,
}

/// A type that is no array. Each is stored as one of ReQL's values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScalarType {
    /// A boolean.
    Boolean,
    /// An integer of 16 bits.
    SmallInt,
    /// An integer of 32 bits.
    Integer,
    /// An integer of 64 bits. Beyond ±2^53, it is a string of 19 digits.
    BigInt,
    /// A number with the precision of 32 bits.
    Real,
    /// Any number.
    Double,
    /// A decimal number. With more than 15 digits, it is a string.
    Numeric {
        /// Number of all digits.
        precision: u32,
        /// Number of digits after the point.
        scale: u32,
    },
    /// A decimal number with any digits, as a string. It has at least ten after the point, and no further zeros at its end.
    UnconstrainedNumeric,
    /// Any string.
    Text,
    /// A string with at most so many characters.
    VarChar(Option<u32>),
    /// The same, without spaces at its end.
    Char(u32),
    /// Binary data.
    Bytea,
    /// Any value.
    Json,
    /// Any value, too.
    Jsonb,
    /// A time at midnight in UTC.
    Date,
    /// A time in UTC, which SQL shows without a zone.
    Timestamp,
    /// A time in UTC.
    TimestampTz,
    /// A time of day, as a string.
    Time,
    /// A duration in ISO 8601, as a string.
    Interval,
    /// A UUID, as a string.
    Uuid,
    /// The lexemes of a text, as a string such as `'cat':3 'fat':2A`.
    TsVector,
    /// A search for lexemes, as a string such as `'cat' & !'dog'`.
    TsQuery,
    /// The name of a configuration of text search.
    RegConfig,
    /// An object that names a [file](crate::files).
    File,
}

impl ColumnType {
    /// Parses the name of a type. The error says what is wrong.
    pub fn parse(text: &str) -> Result<Self, String> {
        let lower = text.trim().to_ascii_lowercase();
        let element = lower.strip_suffix("[]");
        let scalar = element.unwrap_or(&lower).trim_end();
        let (name, arguments) = match scalar.strip_suffix(')').and_then(|rest| rest.split_once('(')) {
            Some((name, arguments)) => {
                let numbers = arguments.split(',').map(|number| number.trim().parse::<u32>());
                (name, numbers.collect::<Result<Vec<_>, _>>().map_err(|_| unknown(text))?)
            }
            None => (scalar, Vec::new()),
        };
        let name = name.split_whitespace().collect::<Vec<_>>().join(" ");
        let scalar = ScalarType::new(&name, &arguments).ok_or_else(|| unknown(text))?;
        scalar.check_arguments()?;
        Ok(Self { scalar, is_array: element.is_some() })
    }

    /// The integer type for which `serial`, `smallserial` or `bigserial` stands.
    pub(super) fn of_serial(text: &str) -> Option<Self> {
        let scalar = match text.trim().to_ascii_lowercase().as_str() {
            "smallserial" | "serial2" => ScalarType::SmallInt,
            "serial" | "serial4" => ScalarType::Integer,
            "bigserial" | "serial8" => ScalarType::BigInt,
            _ => return None,
        };
        Some(Self { scalar, is_array: false })
    }

    /// Whether its values are timestamps, or arrays of them.
    pub fn is_timestamp(self) -> bool {
        matches!(self.scalar, ScalarType::Timestamp | ScalarType::TimestampTz)
    }

    /// Whether it is one of the types of text search, or an array of one.
    pub fn is_text_search(self) -> bool {
        matches!(self.scalar, ScalarType::TsVector | ScalarType::TsQuery | ScalarType::RegConfig)
    }

    /// The type itself, or `jsonb` in place of `file`.
    #[must_use]
    pub fn without_files(self) -> Self {
        if self.scalar == ScalarType::File { Self { scalar: ScalarType::Jsonb, ..self } } else { self }
    }

    /// Whether it has more digits than the metadata format 4 allows.
    pub fn is_wide_numeric(self) -> bool {
        matches!(self.scalar, ScalarType::Numeric { precision, .. } if precision > FORMER_PRECISION_MAX)
    }

    /// The type of a column that SQL's notes describe. Earlier versions declared plain `numeric` as `numeric(38, 10)`, whose
    /// values have the same stored form, and noted its OID without a modifier.
    pub(super) fn with_note(self, noted: Option<Datum>) -> Self {
        let former = ScalarType::Numeric { precision: FORMER_PRECISION_MAX, scale: PLAIN_SCALE_MIN };
        let plain = Datum::array([if self.is_array { 1231 } else { 1700 }, -1].map(Datum::from));
        if self.scalar == former && noted == Some(plain) {
            Self { scalar: ScalarType::UnconstrainedNumeric, ..self }
        } else {
            self
        }
    }

    pub(super) fn is_integer(self) -> bool {
        !self.is_array
            && matches!(self.scalar, ScalarType::SmallInt | ScalarType::Integer | ScalarType::BigInt)
    }

    /// Whether a UUID is a value of this type.
    pub(super) fn holds_uuids(self) -> bool {
        !self.is_text_search() && self.stored_form(&uuid::Uuid::nil().to_string().into()).is_ok()
    }
}

fn unknown(text: &str) -> String {
    let shown: String = text.chars().take(60).collect();
    format!(
        "There is no type `{shown}`. The types are boolean, smallint, integer, bigint, serial, real, double precision, \
         numeric(p, s), text, varchar(n), char(n), bytea, json, jsonb, date, timestamp, timestamptz, time, interval, \
         uuid, tsvector, tsquery, regconfig and file, and arrays such as text[]."
    )
}

impl ScalarType {
    fn new(name: &str, arguments: &[u32]) -> Option<Self> {
        Some(match (name, arguments) {
            ("boolean" | "bool", []) => Self::Boolean,
            ("smallint" | "int2", []) => Self::SmallInt,
            ("integer" | "int" | "int4", []) => Self::Integer,
            ("bigint" | "int8", []) => Self::BigInt,
            ("real" | "float4", []) => Self::Real,
            ("double precision" | "double" | "float" | "float8", []) => Self::Double,
            ("numeric" | "decimal", []) => Self::UnconstrainedNumeric,
            ("numeric" | "decimal", &[precision]) => Self::Numeric { precision, scale: 0 },
            ("numeric" | "decimal", &[precision, scale]) => Self::Numeric { precision, scale },
            ("text", []) => Self::Text,
            ("varchar" | "character varying", [] | [_]) => Self::VarChar(arguments.first().copied()),
            ("char" | "character", [] | [_]) => Self::Char(arguments.first().copied().unwrap_or(1)),
            ("bytea", []) => Self::Bytea,
            ("json", []) => Self::Json,
            ("jsonb", []) => Self::Jsonb,
            ("date", []) => Self::Date,
            ("timestamp" | "timestamp without time zone", []) => Self::Timestamp,
            ("timestamptz" | "timestamp with time zone", []) => Self::TimestampTz,
            ("time" | "time without time zone", []) => Self::Time,
            ("interval", []) => Self::Interval,
            ("uuid", []) => Self::Uuid,
            ("tsvector", []) => Self::TsVector,
            ("tsquery", []) => Self::TsQuery,
            ("regconfig", []) => Self::RegConfig,
            ("file", []) => Self::File,
            _ => return None,
        })
    }

    fn check_arguments(self) -> Result<(), String> {
        match self {
            Self::Numeric { precision, scale }
                if !(1..=PRECISION_MAX).contains(&precision) || scale > precision =>
            {
                Err(format!("In `numeric(p, s)`, p must be from 1 to {PRECISION_MAX}, and s at most p."))
            }
            Self::VarChar(Some(length)) | Self::Char(length) if !(1..=LENGTH_MAX).contains(&length) => {
                Err(format!("The length of a text must be from 1 to {LENGTH_MAX}."))
            }
            _ => Ok(()),
        }
    }
}

impl fmt::Display for ColumnType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.scalar, if self.is_array { "[]" } else { "" })
    }
}

impl fmt::Display for ScalarType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Numeric { precision, scale } => return write!(f, "numeric({precision}, {scale})"),
            Self::VarChar(Some(length)) => return write!(f, "varchar({length})"),
            Self::Char(length) => return write!(f, "char({length})"),
            Self::UnconstrainedNumeric => "numeric",
            Self::Boolean => "boolean",
            Self::SmallInt => "smallint",
            Self::Integer => "integer",
            Self::BigInt => "bigint",
            Self::Real => "real",
            Self::Double => "double precision",
            Self::Text => "text",
            Self::VarChar(None) => "varchar",
            Self::Bytea => "bytea",
            Self::Json => "json",
            Self::Jsonb => "jsonb",
            Self::Date => "date",
            Self::Timestamp => "timestamp",
            Self::TimestampTz => "timestamptz",
            Self::Time => "time",
            Self::Interval => "interval",
            Self::Uuid => "uuid",
            Self::TsVector => "tsvector",
            Self::TsQuery => "tsquery",
            Self::RegConfig => "regconfig",
            Self::File => "file",
        })
    }
}
