//! Visiting all parts of a packed value in order, to convert it to another format.
//!
//! Reading by [`DatumRef`](crate::DatumRef) creates a view of about 32 bytes for each value. Here,
//! values go directly from the packed bytes to the visitor.

use photondb_base::stack::descend;

use super::layout::{
    ARRAY, BINARY_LONG, BINARY_SHORT, DEPTH_READ_MAX, DOUBLE, FALSE, INTEGER_8, INTEGER_16, INTEGER_32,
    MAXVAL, MINVAL, NULL, PackedArray, STRING_LONG, STRING_SHORT, TRUE, child_bytes, read, read_blob,
};
use super::object::PackedObject;
use crate::view::{Transient, Transients};

/// Receives the parts of a value in order.
pub(crate) trait Visitor {
    fn null(&mut self);
    fn bool(&mut self, value: bool);
    fn integer(&mut self, integer: i32);
    fn double(&mut self, number: f64);
    /// The bytes may not be UTF-8: see [`DatumRef::String`](crate::DatumRef::String).
    fn string(&mut self, bytes: &[u8]);
    fn binary(&mut self, bytes: &[u8]);
    /// An object with [exactly the fields of a time](crate::ObjectRef::usual_time).
    fn time(&mut self, seconds: f64, zone: &[u8]);
    /// `r.minval` or `r.maxval`.
    fn extremum(&mut self, max: bool);
    fn begin_array(&mut self);
    /// Called before each item.
    fn item(&mut self, first: bool);
    fn end_array(&mut self);
    fn begin_object(&mut self);
    /// Called before each value of an object.
    fn name(&mut self, first: bool, name: &[u8]);
    fn end_object(&mut self);
}

/// Visits an array.
pub(crate) fn walk_array(array: PackedArray<'_>, visitor: &mut impl Visitor) {
    visitor.begin_array();
    descend(array.depth(), || {
        for (position, item) in array.children().enumerate() {
            visitor.item(position == 0);
            walk(item, array.depth(), visitor);
        }
    });
    visitor.end_array();
}

/// Visits the values of an object. Calls `name` with the index of each value before visiting it.
pub(crate) fn walk_values<V: Visitor>(
    object: PackedObject<'_>,
    visitor: &mut V,
    mut name: impl FnMut(&mut V, usize),
) {
    let names = object.names();
    for (position, offset) in object.offsets().enumerate() {
        name(visitor, position);
        walk(child_bytes(object.bytes(), offset, names), object.depth(), visitor);
    }
}

/// Visits an object.
pub(crate) fn walk_object(object: PackedObject<'_>, visitor: &mut impl Visitor) {
    visitor.begin_object();
    let names = object.names();
    descend(object.depth(), || {
        for (position, (name, offset)) in object.fields().raw().enumerate() {
            visitor.name(position == 0, name);
            walk(child_bytes(object.bytes(), offset, names), object.depth(), visitor);
        }
    });
    visitor.end_object();
}

/// Visits the value at the start of the bytes. Malformed bytes, and a value nested as deeply as its
/// parent, are visited as null.
fn walk(bytes: &[u8], parent_depth: usize, visitor: &mut impl Visitor) {
    if scalar(bytes, visitor).is_some() {
        return;
    }
    let deep_enough = |depth: usize| depth < parent_depth && depth <= usize::from(DEPTH_READ_MAX);
    if let Some(object) = PackedObject::read(bytes).filter(|object| deep_enough(object.depth())) {
        match object.usual_time() {
            Some((seconds, zone)) => visitor.time(seconds, zone),
            None => walk_object(object, visitor),
        }
    } else if let Some(array) = PackedArray::read(bytes).filter(|array| deep_enough(array.depth())) {
        walk_array(array, visitor);
    } else {
        visitor.null();
    }
}

/// The first value of the wanted kinds inside an array. For values without children, only reads the
/// tag.
pub(crate) fn find_in_array(array: PackedArray<'_>, wanted: Transients) -> Option<Transient> {
    array.children().find_map(|item| find(item, array.depth(), wanted))
}

/// The same for an object.
pub(crate) fn find_in_object(object: PackedObject<'_>, wanted: Transients) -> Option<Transient> {
    let names = object.names();
    object
        .offsets()
        .find_map(|offset| find(child_bytes(object.bytes(), offset, names), object.depth(), wanted))
}

fn find(bytes: &[u8], parent_depth: usize, wanted: Transients) -> Option<Transient> {
    match *bytes.first()? {
        MINVAL => wanted.extrema.then_some(Transient::MinVal),
        MAXVAL => wanted.extrema.then_some(Transient::MaxVal),
        tag if tag >= ARRAY => {
            let (value, _) = read(bytes, u16::MAX)?;
            if value.depth() < parent_depth { value.find_transient(wanted) } else { None }
        }
        _ => None,
    }
}

/// Visits a value without children. Returns `None` for other values and for malformed bytes.
#[inline]
fn scalar(bytes: &[u8], visitor: &mut impl Visitor) -> Option<()> {
    let (&tag, rest) = bytes.split_first()?;
    match tag {
        STRING_SHORT | STRING_LONG => visitor.string(read_blob(rest, tag == STRING_LONG)?.0),
        INTEGER_8 => visitor.integer(i8::from_le_bytes(*rest.first_chunk()?).into()),
        INTEGER_16 => visitor.integer(i16::from_le_bytes(*rest.first_chunk()?).into()),
        INTEGER_32 => visitor.integer(i32::from_le_bytes(*rest.first_chunk()?)),
        DOUBLE => {
            let number = f64::from_le_bytes(*rest.first_chunk()?);
            if !number.is_finite() {
                return None;
            }
            visitor.double(number);
        }
        NULL => visitor.null(),
        FALSE | TRUE => visitor.bool(tag == TRUE),
        BINARY_SHORT | BINARY_LONG => visitor.binary(read_blob(rest, tag == BINARY_LONG)?.0),
        MINVAL | MAXVAL => visitor.extremum(tag == MAXVAL),
        _ => return None,
    }
    Some(())
}
