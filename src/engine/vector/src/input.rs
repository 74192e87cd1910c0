//! Vectors in values.

use photondb_datum::{Datum, DatumRef};
use thiserror::Error;

use crate::limits::COMPONENT_MAX;

/// Why a value is not a vector that can be searched or indexed. The messages are for users.
#[derive(Clone, Debug, PartialEq, Error)]
pub enum VectorError {
    /// The value has another type.
    #[error(
        "Expected a vector, which is an array of numbers or binary data of 32-bit floats, but found {0}."
    )]
    Type(&'static str),
    /// An element of the array is not a number.
    #[error("Expected an array of numbers, but element {position} is of type {found}.")]
    Element {
        /// Position in the array, from 0.
        position: usize,
        /// The type of the element.
        found: &'static str,
    },
    /// Binary data that does not consist of 32-bit floats.
    #[error("A binary vector consists of 4 bytes for each dimension, but this one has {0} bytes.")]
    Bytes(usize),
    /// Another number of dimensions.
    #[error("Expected a vector of {expected} dimensions, but found {found}.")]
    Dimensions {
        /// The number of dimensions of the index or of the other vector.
        expected: usize,
        /// The number of dimensions of this vector.
        found: usize,
    },
    /// A component that is infinite, not a number, or too large for an index.
    #[error("A vector cannot contain the number {0}.")]
    Component(f64),
    /// A vector without a direction.
    #[error("A vector of zeros has no direction, so it has no cosine distance.")]
    Zero,
}

/// Reads a vector: an array of numbers, or binary data of little-endian 32-bit floats.
pub fn read_vector(value: &Datum) -> Result<Vec<f64>, VectorError> {
    let vector: Vec<f64> = match value {
        Datum::Array(items) => {
            let DatumRef::Array(numbers) = value.view() else { return Err(VectorError::Type("ARRAY")) };
            // Other types are rare, so only their error needs the type.
            let number = |(position, item): (usize, DatumRef<'_>)| {
                let found = || items.get(position).map_or("NULL", |item| item.type_name());
                item.as_number().ok_or_else(|| VectorError::Element { position, found: found() })
            };
            numbers.iter().enumerate().map(number).collect::<Result<_, _>>()?
        }
        Datum::Binary(bytes) => match bytes.as_chunks::<4>() {
            (floats, []) => floats.iter().map(|bytes| f64::from(f32::from_le_bytes(*bytes))).collect(),
            _ => return Err(VectorError::Bytes(bytes.len())),
        },
        other => return Err(VectorError::Type(other.type_name())),
    };
    match vector.iter().find(|value| !value.is_finite()) {
        Some(value) => Err(VectorError::Component(*value)),
        None => Ok(vector),
    }
}

/// Checks that all components are small enough for an index.
pub(crate) fn check_components(vector: &[f64]) -> Result<(), VectorError> {
    let is_fine = |value: &f64| value.abs() <= COMPONENT_MAX;
    match vector.iter().find(|value| !is_fine(value)) {
        Some(value) => Err(VectorError::Component(*value)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn vectors_are_arrays_or_binary_data() {
        let array = Datum::array([1.into(), Datum::Number(-0.5)]);
        assert_eq!(read_vector(&array), Ok(vec![1.0, -0.5]));
        let binary = |floats: &[f32]| {
            let bytes: Vec<u8> = floats.iter().flat_map(|value| value.to_le_bytes()).collect();
            Datum::Binary(Bytes::from(bytes))
        };
        assert_eq!(read_vector(&binary(&[1.0, -0.5])), Ok(vec![1.0, -0.5]));
        assert!(matches!(read_vector(&binary(&[f32::NAN])), Err(VectorError::Component(_))));
        assert_eq!(read_vector(&Datum::Binary(Bytes::from_static(b"12345"))), Err(VectorError::Bytes(5)));
        let message = read_vector(&Datum::array([1.into(), "a".into()])).unwrap_err().to_string();
        assert_eq!(message, "Expected an array of numbers, but element 1 is of type STRING.");
        assert_eq!(read_vector(&Datum::Null), Err(VectorError::Type("NULL")));
    }
}
