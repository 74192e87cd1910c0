//! Borrowed values: references to a tree or to packed bytes.

use std::ops::Range;

use bytes::Bytes;
use photondb_base::stack::descend;

use crate::array::Array;
use crate::datum::Datum;
use crate::error::DatumError;
use crate::limits;
use crate::object::{Object, ObjectTree};
use crate::packed::{self, PackedArray, PackedFields, PackedObject};
use crate::pseudo::PseudoType;
use crate::sorted_fields::SortedFields;
use crate::text::Text;

/// A borrowed value. Reading it needs no allocation and no reference counts. It is used to compare,
/// hash and write values.
#[derive(Clone, Copy)]
pub enum DatumRef<'a> {
    /// See [`Datum::MinVal`].
    MinVal,
    /// See [`Datum::Array`].
    Array(ArrayRef<'a>),
    /// See [`Datum::Bool`].
    Bool(bool),
    /// See [`Datum::Null`].
    Null,
    /// See [`Datum::Number`].
    Number(f64),
    /// See [`Datum::Object`].
    Object(ObjectRef<'a>),
    /// See [`Datum::Binary`].
    Binary(&'a [u8]),
    /// See [`Datum::String`]. The bytes were checked when a packed document was created, but are
    /// not checked again when it is read, so they may not be UTF-8.
    String(&'a [u8]),
    /// See [`Datum::MaxVal`].
    MaxVal,
}

/// A borrowed array.
#[derive(Clone, Copy)]
pub struct ArrayRef<'a>(pub(crate) ArrayView<'a>);

#[derive(Clone, Copy)]
pub(crate) enum ArrayView<'a> {
    Packed(PackedArray<'a>),
    Tree(&'a [Datum], u32),
}

/// A borrowed object.
#[derive(Clone, Copy)]
pub struct ObjectRef<'a>(pub(crate) ObjectView<'a>);

#[derive(Clone, Copy)]
pub(crate) enum ObjectView<'a> {
    Packed(PackedObject<'a>),
    Tree(&'a ObjectTree),
}

impl<'a> ArrayRef<'a> {
    /// The number of items.
    pub fn len(self) -> usize {
        match self.0 {
            ArrayView::Packed(array) => array.len(),
            ArrayView::Tree(items, _) => items.len(),
        }
    }

    /// Whether there are no items.
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }

    /// The item at an index.
    pub fn get(self, index: usize) -> Option<DatumRef<'a>> {
        match self.0 {
            ArrayView::Packed(array) => (index < array.len()).then(|| array.get(index)),
            ArrayView::Tree(items, _) => items.get(index).map(Datum::view),
        }
    }

    /// The items in order.
    pub fn iter(self) -> impl DoubleEndedIterator<Item = DatumRef<'a>> + ExactSizeIterator {
        (0..self.len()).map(move |index| match self.0 {
            ArrayView::Packed(array) => array.get(index),
            ArrayView::Tree(items, _) => items[index].view(),
        })
    }

    /// Nesting depth.
    pub fn depth(self) -> usize {
        match self.0 {
            ArrayView::Packed(array) => array.depth(),
            ArrayView::Tree(_, depth) => depth as usize,
        }
    }
}

impl<'a> ObjectRef<'a> {
    /// The number of fields.
    pub fn len(self) -> usize {
        match self.0 {
            ObjectView::Packed(object) => object.len(),
            ObjectView::Tree(tree) => tree.fields.len(),
        }
    }

    /// Whether there are no fields.
    pub fn is_empty(self) -> bool {
        self.len() == 0
    }

    /// The value of a field. For many objects, see [`FieldLookup`](crate::FieldLookup).
    pub fn get(self, key: &str) -> Option<DatumRef<'a>> {
        match self.0 {
            ObjectView::Packed(object) => object.get(key),
            ObjectView::Tree(tree) => tree.fields.find(key).map(Datum::view),
        }
    }

    /// The index of a field in the order of names, or where it would be inserted.
    pub fn position(self, name: &[u8]) -> Result<usize, usize> {
        match self.0 {
            ObjectView::Packed(object) => object.search(name),
            ObjectView::Tree(tree) => tree.fields.position(name),
        }
    }

    /// The name and the value of the field at an index. The name is in bytes.
    pub fn field(self, position: usize) -> Option<(&'a [u8], DatumRef<'a>)> {
        match self.0 {
            ObjectView::Packed(object) => {
                (position < object.len()).then(|| (object.key(position), object.value(position)))
            }
            ObjectView::Tree(tree) => {
                tree.fields.get(position).map(|(key, value)| (key.as_bytes(), value.view()))
            }
        }
    }

    /// Names and values in the byte order of names. The names are in bytes.
    pub fn iter(self) -> Fields<'a> {
        Fields(match self.0 {
            ObjectView::Packed(object) => FieldsView::Packed(object.fields()),
            ObjectView::Tree(tree) => FieldsView::Tree(&tree.fields, 0..tree.fields.len()),
        })
    }

    /// The values that are arrays or objects. Other values of a packed object are not decoded.
    #[inline]
    pub fn nested(self) -> impl Iterator<Item = DatumRef<'a>> {
        let value = move |index| match self.0 {
            ObjectView::Packed(object) => object.is_nested(index).then(|| object.value(index)),
            ObjectView::Tree(tree) => tree.fields.get(index).map(|(_, value)| value.view()),
        };
        (0..self.len())
            .filter_map(value)
            .filter(|value| matches!(value, DatumRef::Array(_) | DatumRef::Object(_)))
    }

    /// The seconds and the zone of a packed time whose zone has six characters, as in `+02:00`. This is faster than
    /// looking up the fields. `None` for all other objects, including other times.
    #[inline]
    pub fn usual_time(self) -> Option<(f64, &'a [u8; 6])> {
        match self.0 {
            ObjectView::Packed(object) => object.usual_time(),
            ObjectView::Tree(_) => None,
        }
    }

    /// The pseudo-type that `$reql_type$` specifies.
    pub fn pseudo_type(self) -> Option<PseudoType> {
        match self.0 {
            ObjectView::Packed(object) => object.pseudo_type(),
            ObjectView::Tree(tree) => tree.pseudo_type,
        }
    }

    /// Nesting depth.
    pub fn depth(self) -> usize {
        match self.0 {
            ObjectView::Packed(object) => object.depth(),
            ObjectView::Tree(tree) => tree.depth as usize,
        }
    }
}

/// The fields of a borrowed object, in the byte order of names.
pub struct Fields<'a>(FieldsView<'a>);

enum FieldsView<'a> {
    Packed(PackedFields<'a>),
    Tree(&'a SortedFields, Range<usize>),
}

fn tree_field((key, value): &(Text, Datum)) -> (&[u8], DatumRef<'_>) {
    (key.as_bytes(), value.view())
}

impl<'a> Iterator for Fields<'a> {
    type Item = (&'a [u8], DatumRef<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            FieldsView::Packed(fields) => fields.next(),
            FieldsView::Tree(fields, indexes) => fields.get(indexes.next()?).map(tree_field),
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        match &self.0 {
            FieldsView::Packed(fields) => fields.size_hint(),
            FieldsView::Tree(_, indexes) => indexes.size_hint(),
        }
    }
}

impl DoubleEndedIterator for Fields<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        match &mut self.0 {
            FieldsView::Packed(fields) => fields.next_back(),
            FieldsView::Tree(fields, indexes) => fields.get(indexes.next_back()?).map(tree_field),
        }
    }
}

impl ExactSizeIterator for Fields<'_> {}

/// A value that can only exist while a query runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Transient {
    /// `r.minval`
    MinVal,
    /// `r.maxval`
    MaxVal,
    /// `r.literal(..)`
    Literal,
}

/// The kinds of transient values to search for.
#[derive(Clone, Copy)]
pub(crate) struct Transients {
    pub(crate) extrema: bool,
    pub(crate) literals: bool,
}

impl Transients {
    pub(crate) const ALL: Self = Self { extrema: true, literals: true };
    pub(crate) const EXTREMA: Self = Self { extrema: true, literals: false };
    pub(crate) const LITERALS: Self = Self { extrema: false, literals: true };
}

impl<'a> DatumRef<'a> {
    /// The text, if this is a string with valid UTF-8. All strings written by this crate are valid.
    pub fn as_str(self) -> Option<&'a str> {
        if let Self::String(bytes) = self { std::str::from_utf8(bytes).ok() } else { None }
    }

    /// The number, if this is one.
    pub fn as_number(self) -> Option<f64> {
        if let Self::Number(number) = self { Some(number) } else { None }
    }

    /// The boolean, if this is one.
    pub fn as_bool(self) -> Option<bool> {
        if let Self::Bool(value) = self { Some(value) } else { None }
    }

    /// The object, if this is one.
    pub fn as_object(self) -> Option<ObjectRef<'a>> {
        if let Self::Object(object) = self { Some(object) } else { None }
    }

    /// The array, if this is one.
    pub fn as_array(self) -> Option<ArrayRef<'a>> {
        if let Self::Array(array) = self { Some(array) } else { None }
    }

    /// Whether this is null.
    pub fn is_null(self) -> bool {
        matches!(self, Self::Null)
    }

    /// The value of a field, if this is an object that has it.
    pub fn get(self, key: &str) -> Option<DatumRef<'a>> {
        self.as_object()?.get(key)
    }

    /// Nesting depth of arrays and objects.
    pub fn depth(self) -> usize {
        match self {
            Self::Array(array) => array.depth(),
            Self::Object(object) => object.depth(),
            _ => 0,
        }
    }

    /// Whether both values are certainly identical, which is stricter than equality: zeros have a
    /// sign, and equal times can have different time zones. Always `false` for trees.
    pub fn is_identical(self, other: Self) -> bool {
        match (self, other) {
            (Self::Null, Self::Null) => true,
            (Self::Bool(a), Self::Bool(b)) => a == b,
            (Self::Number(a), Self::Number(b)) => a.to_bits() == b.to_bits(),
            (Self::String(a), Self::String(b)) | (Self::Binary(a), Self::Binary(b)) => a == b,
            _ => match (self.packed_composite(), other.packed_composite()) {
                (Some(a), Some(b)) => a == b,
                _ => false,
            },
        }
    }

    /// Whether it contains `r.minval` or `r.maxval`, at any depth.
    pub fn contains_extremum(self) -> bool {
        self.find_transient(Transients::EXTREMA).is_some()
    }

    /// Whether it contains a literal, at any depth.
    pub fn contains_literal(self) -> bool {
        self.find_transient(Transients::LITERALS).is_some()
    }

    /// See [`Datum::check_storable`].
    pub fn check_storable(self) -> Result<(), DatumError> {
        let depth = self.depth();
        limits::check_depth(depth)?;
        if depth > limits::DEPTH_USUAL {
            limits::check_copied(depth.saturating_mul(self.packed_bytes()))?;
        }
        match self.find_transient(Transients::ALL) {
            Some(Transient::MinVal | Transient::MaxVal) => Err(DatumError::StoredExtremum),
            Some(Transient::Literal) => Err(DatumError::StrayLiteral),
            None => Ok(()),
        }
    }

    /// The first contained value of the wanted kinds that can only exist while a query runs.
    pub(crate) fn find_transient(self, wanted: Transients) -> Option<Transient> {
        match self {
            Self::MinVal => wanted.extrema.then_some(Transient::MinVal),
            Self::MaxVal => wanted.extrema.then_some(Transient::MaxVal),
            Self::Object(object) if wanted.literals && object.pseudo_type() == Some(PseudoType::Literal) => {
                Some(Transient::Literal)
            }
            Self::Array(array) => descend(array.depth(), || match array.0 {
                ArrayView::Packed(array) => packed::find_in_array(array, wanted),
                ArrayView::Tree(items, _) => items.iter().find_map(|item| item.view().find_transient(wanted)),
            }),
            Self::Object(object) => descend(object.depth(), || match object.0 {
                ObjectView::Packed(object) => packed::find_in_object(object, wanted),
                ObjectView::Tree(_) => object.iter().find_map(|(_, value)| value.find_transient(wanted)),
            }),
            _ => None,
        }
    }

    /// Size in packed form, in bytes. For trees, a close estimate.
    pub fn packed_bytes(self) -> usize {
        match self {
            Self::MinVal | Self::MaxVal | Self::Null | Self::Bool(_) => 1,
            Self::Number(number) => packed::number_bytes(number),
            Self::String(bytes) | Self::Binary(bytes) => packed::blob_bytes(bytes.len()),
            Self::Array(ArrayRef(ArrayView::Packed(array))) => array.bytes().len(),
            Self::Object(ObjectRef(ObjectView::Packed(object))) => object.bytes().len(),
            Self::Array(array) => {
                descend(array.depth(), || packed::array_bytes(array.iter().map(Self::packed_bytes)))
            }
            Self::Object(object) => descend(object.depth(), || {
                packed::object_bytes(object.iter().map(|(key, value)| key.len() + value.packed_bytes()))
            }),
        }
    }

    /// Size in bytes of a packed array or object. `None` for all other values.
    #[inline]
    pub fn packed_length(self) -> Option<usize> {
        match self {
            Self::Array(ArrayRef(ArrayView::Packed(array))) => Some(array.bytes().len()),
            Self::Object(ObjectRef(ObjectView::Packed(object))) => Some(object.bytes().len()),
            _ => None,
        }
    }

    /// The bytes of a packed array or object.
    #[inline]
    pub fn as_packed(self) -> Option<&'a [u8]> {
        self.packed_composite()
    }

    /// Whether this is an array or object that is not packed. Converting it to a [`Datum`] then
    /// copies every item.
    pub fn is_tree(self) -> bool {
        matches!(
            self,
            Self::Array(ArrayRef(ArrayView::Tree(..))) | Self::Object(ObjectRef(ObjectView::Tree(_)))
        )
    }

    /// An owned copy.
    pub fn to_datum(self) -> Datum {
        match self {
            Self::MinVal => Datum::MinVal,
            Self::MaxVal => Datum::MaxVal,
            Self::Null => Datum::Null,
            Self::Bool(value) => Datum::Bool(value),
            Self::Number(number) => Datum::Number(number),
            Self::String(bytes) => Datum::String(Text::from_utf8_lossy(Bytes::copy_from_slice(bytes))),
            Self::Binary(bytes) => Datum::Binary(Bytes::copy_from_slice(bytes)),
            Self::Array(ArrayRef(ArrayView::Packed(array))) => {
                Datum::Array(Array::from_packed(Bytes::copy_from_slice(array.bytes())))
            }
            Self::Object(ObjectRef(ObjectView::Packed(object))) => {
                Datum::Object(Object::from_packed(Bytes::copy_from_slice(object.bytes())))
            }
            Self::Array(array) => {
                Datum::Array(descend(array.depth(), || array.iter().map(Self::to_datum).collect()))
            }
            Self::Object(object) => {
                let field = |(key, value): (&[u8], Self)| {
                    (Text::from_utf8_lossy(Bytes::copy_from_slice(key)), value.to_datum())
                };
                Datum::Object(descend(object.depth(), || object.iter().map(field).collect()))
            }
        }
    }

    /// An owned value. It shares the storage that contains it, and is copied if none of them does.
    /// See [`Datum::storage`].
    pub fn to_datum_sharing<'b>(self, storages: impl IntoIterator<Item = &'b Bytes>) -> Datum {
        let Some(bytes) = self.stored_bytes() else { return self.to_datum() };
        let inner = bytes.as_ptr_range();
        for storage in storages {
            let outer = storage.as_ptr_range();
            if outer.start <= inner.start && inner.end <= outer.end {
                return self.into_datum_of(storage);
            }
        }
        self.to_datum()
    }

    /// The bytes of a value that can be shared instead of copied.
    fn stored_bytes(self) -> Option<&'a [u8]> {
        match self {
            Self::String(bytes) | Self::Binary(bytes) => Some(bytes),
            Self::Array(ArrayRef(ArrayView::Packed(array))) => Some(array.bytes()),
            Self::Object(ObjectRef(ObjectView::Packed(object))) => Some(object.bytes()),
            _ => None,
        }
    }

    /// An owned value that shares `storage`, from which it must have been read.
    pub(crate) fn into_datum_of(self, storage: &Bytes) -> Datum {
        match self {
            Self::String(bytes) => Datum::String(Text::from_utf8_lossy(storage.slice_ref(bytes))),
            Self::Binary(bytes) => Datum::Binary(storage.slice_ref(bytes)),
            Self::Array(ArrayRef(ArrayView::Packed(array))) => {
                Datum::Array(Array::from_packed(storage.slice_ref(array.bytes())))
            }
            Self::Object(ObjectRef(ObjectView::Packed(object))) => {
                Datum::Object(Object::from_packed(storage.slice_ref(object.bytes())))
            }
            other => other.to_datum(),
        }
    }
}
