//! The limits of values, with RethinkDB's errors.

use photondb_base::limits::{NESTED_BYTES_MAX, NESTING_DEPTH_MAX};

use crate::error::DatumError;

pub use photondb_base::limits::ARRAY_SIZE_DEFAULT_MAX;

/// Fails if an array with `len` items is longer than `max`.
pub fn check_array_size(len: usize, max: usize) -> Result<(), DatumError> {
    if len > max { Err(DatumError::ArrayTooLarge { max }) } else { Ok(()) }
}

/// Fails if a nesting depth exceeds the limit.
pub fn check_depth(depth: usize) -> Result<(), DatumError> {
    if depth > NESTING_DEPTH_MAX {
        Err(DatumError::NestingTooDeep { max: NESTING_DEPTH_MAX })
    } else {
        Ok(())
    }
}

/// Nesting of usual documents. Deeper values have an additional size limit: see [`check_copied`].
pub(crate) const DEPTH_USUAL: usize = 500;

/// Fails if packing a deeply nested value has copied too many bytes. Each level copies its content
/// to make space for a header.
pub(crate) fn check_copied(bytes: usize) -> Result<(), DatumError> {
    if bytes as u64 > NESTED_BYTES_MAX {
        Err(DatumError::NestingTooDeep { max: DEPTH_USUAL })
    } else {
        Ok(())
    }
}
