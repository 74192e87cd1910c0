//! The structure of geometry objects. Their coordinates are checked by the evaluator.

use super::{PseudoType, REQL_TYPE};
use crate::datum::Datum;
use crate::error::DatumError;
use crate::object::{Object, ObjectBuilder};
use crate::text::Text;

/// Why an object does not have the structure of a geometry.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum GeometryError {
    /// `type` or `coordinates` is missing.
    #[error("Field `{0}` not found in geometry object.")]
    NoField(&'static str),
    /// A field of the wrong type.
    #[error("Expected type {expected} but found {found}.")]
    FieldType {
        /// The expected type.
        expected: &'static str,
        /// The actual type.
        found: &'static str,
    },
    /// An unknown field.
    #[error("Unrecognized field `{0}` found in geometry object.")]
    UnrecognizedField(String),
}

/// The kinds of geometry in ReQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum GeometryKind {
    /// A single point.
    Point,
    /// A line through several points.
    LineString,
    /// An area, possibly with holes.
    Polygon,
}

impl GeometryKind {
    /// The value of `type`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Point => "Point",
            Self::LineString => "LineString",
            Self::Polygon => "Polygon",
        }
    }
}

/// The kind of a geometry. `None` if the object is not a geometry or its kind is unknown.
pub fn geometry_kind(object: &Object) -> Option<GeometryKind> {
    if object.pseudo_type() != Some(PseudoType::Geometry) {
        return None;
    }
    [GeometryKind::Point, GeometryKind::LineString, GeometryKind::Polygon]
        .into_iter()
        .find(|kind| object.get("type").as_ref().and_then(Datum::as_str) == Some(kind.name()))
}

/// Creates a geometry with checked coordinates.
pub fn geometry(kind: GeometryKind, coordinates: Datum) -> Datum {
    let mut builder = ObjectBuilder::with_capacity(3);
    builder.insert(Text::from_static(REQL_TYPE), Datum::String(Text::from_static("GEOMETRY")));
    builder.insert(Text::from_static("coordinates"), coordinates);
    builder.insert(Text::from_static("type"), Datum::String(Text::from_static(kind.name())));
    Datum::Object(builder.build())
}

/// Checks that `type` is a string, `coordinates` is an array, and there are no other fields except
/// `crs`. If there are several errors, reports the first one in the order of field names.
pub(super) fn check(object: &Object) -> Result<(), DatumError> {
    for (key, value) in object {
        let expected = match (key.as_str(), &value) {
            (REQL_TYPE | "crs", _) | ("coordinates", Datum::Array(_)) | ("type", Datum::String(_)) => {
                continue;
            }
            ("coordinates", _) => "ARRAY",
            ("type", _) => "STRING",
            _ => return Err(GeometryError::UnrecognizedField(key.as_str().to_owned()).into()),
        };
        return Err(GeometryError::FieldType { expected, found: value.type_name() }.into());
    }
    match ["type", "coordinates"].into_iter().find(|field| !object.contains_key(field)) {
        Some(field) => Err(GeometryError::NoField(field).into()),
        None => Ok(()),
    }
}
