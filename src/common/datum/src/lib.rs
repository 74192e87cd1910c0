//! The value model: what a ReQL value is, how it is stored, ordered, used as a key and written as
//! JSON.
//!
//! * [`Datum`] is one value. Arrays and objects are either slices of a packed document or shared
//!   trees, without a difference for users. [`DatumRef`] is a borrowed value, for reading,
//!   comparing and writing without allocation.
//! * [`packed`] is the byte form of a value: what tables store, read in place.
//! * [`key`] is the byte form of keys, whose byte order is ReQL's order.
//! * [`json`] reads JSON directly into packed values, and writes packed values directly as JSON.
//! * [`mod@column`] has the values of one field of many documents side by side.
//! * [`merge`] merges objects.
//! * [`pseudo`] implements times, binary data and geometries.
//!
//! Invariants: numbers are finite; text is UTF-8; the fields of an object are in byte order of
//! their names and unique; equality, order and hash are consistent and follow ReQL; reading
//! untrusted bytes never panics, overflows the stack or reads out of bounds.
//!
//! Does not know about: terms, tables, disks, networks, threads.

mod array;
pub mod column;
mod datum;
mod datum_drop;
mod error;
mod field_lookup;
mod footprint;
mod grouped;
mod items;
pub mod json;
pub mod key;
pub mod limits;
mod merge;
pub mod message_pack;
mod non_finite;
mod object;
mod order;
pub mod packed;
pub mod pseudo;
mod reshaping;
mod set_index;
mod sorted_fields;
mod text;
mod view;

pub use array::Array;
pub use datum::Datum;
pub use error::{DatumError, DatumErrorKind};
pub use field_lookup::FieldLookup;
pub use footprint::Guard;
pub use grouped::Grouped;
pub use merge::{merge, merge_into};
pub use non_finite::NonFinite;
pub use object::{Object, ObjectBuilder};
pub use order::hash_as_array;
pub use pseudo::PseudoType;
pub use reshaping::{FieldChange, FieldOrigin, Reshaping};
pub use text::Text;
pub use view::{ArrayRef, DatumRef, Fields, ObjectRef};
