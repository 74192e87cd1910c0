//! Pseudo-types: values that JSON expresses as objects with a `$reql_type$`.

mod binary;
mod civil;
mod geometry;
mod iso8601;
mod microseconds;
mod time;

use crate::datum::Datum;
use crate::error::DatumError;
use crate::object::Object;
use crate::text::Text;
use crate::view::ObjectRef;

pub use binary::{BinaryError, decode_base64, encode_base64};
pub use civil::{CivilDate, days_from_civil, days_in_month};
pub use geometry::{GeometryError, GeometryKind, geometry, geometry_kind};
pub use iso8601::{parse_iso8601, print_iso8601};
pub use microseconds::{
    epoch_microseconds, exact_epoch_seconds, keeping_microseconds, noting_rounded_times,
    round_to_microseconds,
};
pub use time::{
    TIME_ZONE_UTC, TimeError, TimeParts, TimeZone, civil_time, clock, date, epoch_time, in_time_zone,
    parse_time_zone, round_to_milliseconds, time, time_of_day, time_parts, time_zone, usual_time_parts,
};
pub(crate) use time::{epoch_time_of, exact_time, is_normal_time, is_normal_zone};

/// The field that identifies a pseudo-type.
pub const REQL_TYPE: &str = "$reql_type$";

/// The pseudo-types of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PseudoType {
    /// Binary data.
    Binary,
    /// A point, line or polygon on the earth.
    Geometry,
    /// `r.literal(..)`, which is only valid in `merge` and `update`.
    Literal,
    /// An instant, with the time zone in which it is displayed.
    Time,
}

impl PseudoType {
    /// The name of the type, as in `typeOf` and in messages.
    pub const fn type_name(self) -> &'static str {
        match self {
            Self::Binary => "PTYPE<BINARY>",
            Self::Geometry => "PTYPE<GEOMETRY>",
            Self::Literal => "PTYPE<LITERAL>",
            Self::Time => "PTYPE<TIME>",
        }
    }

    /// The value of `$reql_type$`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Binary => "BINARY",
            Self::Geometry => "GEOMETRY",
            Self::Literal => "LITERAL",
            Self::Time => "TIME",
        }
    }

    /// The pseudo-type of an object with this `$reql_type$`. Binary data is not stored as an
    /// object.
    pub(crate) fn from_object_name(name: &str) -> Option<Self> {
        match name {
            "TIME" => Some(Self::Time),
            "GEOMETRY" => Some(Self::Geometry),
            "LITERAL" => Some(Self::Literal),
            _ => None,
        }
    }
}

/// Whether an object may be `r.literal(..)`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Literals {
    /// For values in queries. `merge` and `update` handle literals later.
    Allowed,
    /// For objects that terms create.
    Refused,
}

/// The value for an object from a user. A `$reql_type$` is checked and normalised. `r.literal(..)`
/// is refused.
pub fn sanitize(object: Object) -> Result<Datum, DatumError> {
    if !object.contains_key(REQL_TYPE) {
        return Ok(Datum::Object(object));
    }
    Ok(sanitize_changed(&object, Literals::Refused)?.unwrap_or(Datum::Object(object)))
}

/// Checks an object that has a `$reql_type$`. Returns the normalised value if it differs.
pub(crate) fn sanitize_changed(object: &Object, literals: Literals) -> Result<Option<Datum>, DatumError> {
    let name = match object.get(REQL_TYPE) {
        None => return Ok(None),
        Some(Datum::String(name)) => name,
        Some(other) => {
            return Err(DatumError::PseudoTypeNotString {
                value: other.print_truncated(),
                type_name: other.type_name(),
                printed: print_object(object),
            });
        }
    };
    match name.as_str() {
        "TIME" => time::sanitize(object),
        "BINARY" => binary::from_object(object).map(Some),
        "GEOMETRY" => geometry::check(object).map(|()| None),
        "LITERAL" if literals == Literals::Refused => Err(DatumError::StrayLiteral),
        "LITERAL" => check_literal(object).map(|()| None),
        _ => Err(DatumError::UnknownPseudoType(name.as_str().to_owned())),
    }
}

/// Creates `r.literal(value)`, or `r.literal()` for `None`.
pub fn literal(value: Option<Datum>) -> Object {
    let fields = [Some((Text::from_static(REQL_TYPE), Datum::String(Text::from_static("LITERAL"))))];
    let value = value.map(|value| (Text::from_static("value"), value));
    fields.into_iter().chain([value]).flatten().collect()
}

/// The value of a literal. The outer `None` means that the object is not a literal.
pub fn literal_value(object: &Object) -> Option<Option<Datum>> {
    (object.pseudo_type() == Some(PseudoType::Literal)).then(|| object.get("value"))
}

fn check_literal(object: &Object) -> Result<(), DatumError> {
    match object.keys().find(|key| key.as_str() != REQL_TYPE && key.as_str() != "value") {
        Some(key) => Err(DatumError::InvalidLiteral { key }),
        None => Ok(()),
    }
}

fn print_object(object: &Object) -> String {
    crate::json::print_truncated(crate::view::DatumRef::Object(object.view()))
}

/// The value of a numeric field.
fn number_field(object: ObjectRef<'_>, key: &str) -> Option<f64> {
    object.get(key)?.as_number()
}
