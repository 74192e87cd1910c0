//! Objects: fields by name.

use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;

use crate::datum::Datum;
use crate::error::DatumError;
use crate::field_lookup::FieldLookup;
use crate::footprint::Footprint;
use crate::packed::{self, PackedObject};
use crate::pseudo::{self, PseudoType, REQL_TYPE};
use crate::sorted_fields::{SortedFields, compare_names};
use crate::text::Text;
use crate::view::{ObjectRef, ObjectView};

/// Copying a larger object for each changed field costs more than unpacking it once.
const REPACKED_BYTES_MAX: usize = 2048;

/// Immutable fields in the byte order of their names. An object is either a slice of a packed
/// document or a shared tree, without a difference for users. Cheap to clone.
#[derive(Clone)]
pub struct Object(Repr);

#[derive(Clone)]
enum Repr {
    /// The bytes of a packed object, with a checked header.
    Packed(Bytes),
    Tree(Arc<ObjectTree>),
}

/// Fields with their own memory, sorted by name.
pub(crate) struct ObjectTree {
    pub(crate) fields: SortedFields,
    pub(crate) depth: u32,
    pub(crate) pseudo_type: Option<PseudoType>,
    footprint: Footprint,
}

impl ObjectTree {
    fn new(fields: Vec<(Text, Datum)>) -> Self {
        let mut footprint = Footprint::of(size_of::<Self>());
        let mut depth = 0;
        for (name, value) in &fields {
            depth = depth.max(value.depth());
            footprint.add(size_of::<(Text, Datum)>() + name.len(), value);
        }
        let pseudo_type = position(&fields, REQL_TYPE)
            .ok()
            .and_then(|at| fields[at].1.as_str())
            .and_then(PseudoType::from_object_name);
        let fields = SortedFields::new(fields);
        Self { fields, depth: u32::try_from(depth + 1).unwrap_or(u32::MAX), pseudo_type, footprint }
    }

    fn take_values(&mut self) -> Vec<Datum> {
        std::mem::take(&mut self.fields).into_vec().into_iter().map(|(_, value)| value).collect()
    }

    /// See [`Object::change_field`].
    fn change_field<E>(
        &mut self,
        name: Text,
        change: impl FnOnce(Option<Datum>) -> Result<Option<Datum>, E>,
    ) -> Result<(), E> {
        let place_bytes = size_of::<(Text, Datum)>() + name.len();
        let found = self.fields.position(name.as_bytes());
        let old = found.ok().map(|at| std::mem::replace(self.fields.value_mut(at), Datum::Null));
        if let Some(old) = &old {
            self.footprint.remove(place_bytes, old);
        }
        let new = change(old)?;
        if let Some(new) = &new {
            self.footprint.add(place_bytes, new);
            // An upper bound, because the deepest value may have been replaced.
            self.depth = self.depth.max(u32::try_from(new.depth() + 1).unwrap_or(u32::MAX));
        }
        match (found, new) {
            (Ok(at), Some(new)) => *self.fields.value_mut(at) = new,
            (Ok(at), None) => self.fields.remove(at),
            (Err(at), Some(new)) => self.fields.insert(at, (name, new)),
            (Err(_), None) => {}
        }
        if self.footprint.is_stale() {
            *self = Self::new(std::mem::take(&mut self.fields).into_vec());
        }
        Ok(())
    }
}

impl Drop for ObjectTree {
    fn drop(&mut self) {
        crate::datum_drop::drop_items(self.depth, || self.take_values());
    }
}

/// The index of a field, or where it would be inserted.
fn position(fields: &[(Text, Datum)], key: &str) -> Result<usize, usize> {
    fields.binary_search_by(|(name, _)| compare_names(name.as_bytes(), key.as_bytes()))
}

impl Object {
    /// An empty object.
    pub fn empty() -> Self {
        Self::from_sorted(Vec::new())
    }

    fn from_sorted(fields: Vec<(Text, Datum)>) -> Self {
        Self(Repr::Tree(Arc::new(ObjectTree::new(fields))))
    }

    /// Wraps the bytes of a packed object, whose header is known to be valid.
    pub(crate) fn from_packed(bytes: Bytes) -> Self {
        Self(Repr::Packed(bytes))
    }

    /// The packed bytes, unless it is a tree.
    pub(crate) fn packed(&self) -> Option<&Bytes> {
        if let Repr::Packed(bytes) = &self.0 { Some(bytes) } else { None }
    }

    /// The memory accounting of a tree.
    #[inline]
    pub(crate) fn footprint(&self) -> Option<&Footprint> {
        if let Repr::Tree(tree) = &self.0 { Some(&tree.footprint) } else { None }
    }

    /// The same, to change it. `None` if the tree is shared.
    pub(crate) fn footprint_mut(&mut self) -> Option<&mut Footprint> {
        if let Repr::Tree(tree) = &mut self.0 { Some(&mut Arc::get_mut(tree)?.footprint) } else { None }
    }

    /// The fields without their storage.
    pub fn view(&self) -> ObjectRef<'_> {
        match &self.0 {
            Repr::Packed(bytes) => ObjectRef(ObjectView::Packed(PackedObject::trusted(bytes))),
            Repr::Tree(tree) => ObjectRef(ObjectView::Tree(tree)),
        }
    }

    /// See [`Datum::is_clone_of`].
    pub(crate) fn is_clone_of(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Repr::Packed(own), Repr::Packed(other)) => own.as_ptr_range() == other.as_ptr_range(),
            (Repr::Tree(own), Repr::Tree(other)) => Arc::ptr_eq(own, other),
            _ => false,
        }
    }

    /// The number of fields.
    pub fn len(&self) -> usize {
        self.view().len()
    }

    /// Whether there are no fields.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The value of a field. A binary search without allocation.
    pub fn get(&self, key: &str) -> Option<Datum> {
        match &self.0 {
            Repr::Tree(tree) => tree.fields.find(key).cloned(),
            Repr::Packed(bytes) => {
                PackedObject::trusted(bytes).get(key).map(|value| value.into_datum_of(bytes))
            }
        }
    }

    /// Like [`Object::get`], for looking up the same field in many objects.
    pub fn find(&self, field: &FieldLookup) -> Option<Datum> {
        match &self.0 {
            Repr::Tree(_) => self.get(field.name()),
            Repr::Packed(bytes) => field.of(self.view()).map(|value| value.into_datum_of(bytes)),
        }
    }

    /// Whether the object has a field.
    pub fn contains_key(&self, key: &str) -> bool {
        self.view().get(key).is_some()
    }

    /// The field at an index, in the byte order of names.
    pub fn field_at(&self, index: usize) -> Option<(Text, Datum)> {
        match &self.0 {
            Repr::Tree(tree) => tree.fields.get(index).cloned(),
            Repr::Packed(bytes) => {
                let object = PackedObject::trusted(bytes);
                (index < object.len()).then(|| {
                    let key = Text::from_utf8_lossy(bytes.slice_ref(object.key(index)));
                    (key, object.value(index).into_datum_of(bytes))
                })
            }
        }
    }

    /// The name at an index, in the byte order of names.
    pub fn key_at(&self, index: usize) -> Option<Text> {
        match &self.0 {
            Repr::Tree(tree) => tree.fields.get(index).map(|(key, _)| key.clone()),
            Repr::Packed(bytes) => {
                let object = PackedObject::trusted(bytes);
                (index < object.len()).then(|| Text::from_utf8_lossy(bytes.slice_ref(object.key(index))))
            }
        }
    }

    /// Names and values, in the byte order of names.
    pub fn iter(&self) -> Iter<'_> {
        Iter { object: self, front: 0, back: self.len() }
    }

    /// Names in byte order.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = Text> + ExactSizeIterator + '_ {
        (0..self.len()).map(|index| self.key_at(index).unwrap_or_default())
    }

    /// Values, in the byte order of their names.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = Datum> + ExactSizeIterator + '_ {
        self.iter().map(|(_, value)| value)
    }

    /// Whether this is a time, a geometry or a literal.
    pub fn is_pseudo(&self) -> bool {
        self.pseudo_type().is_some()
    }

    /// The pseudo-type that `$reql_type$` specifies.
    pub fn pseudo_type(&self) -> Option<PseudoType> {
        self.view().pseudo_type()
    }

    /// Nesting depth. 1 if no value is an array or object.
    pub fn depth(&self) -> usize {
        self.view().depth()
    }

    /// A builder with these fields. They are moved if nothing else shares them.
    pub fn into_builder(self) -> ObjectBuilder {
        let fields = match self.0 {
            Repr::Tree(tree) => match Arc::try_unwrap(tree) {
                Ok(mut tree) => std::mem::take(&mut tree.fields).into_vec(),
                Err(tree) => tree.fields.clone().into_vec(),
            },
            Repr::Packed(_) => self.iter().collect(),
        };
        ObjectBuilder { fields }
    }

    /// Merges the fields with those of `other`, which take precedence. Nested objects are not
    /// merged.
    #[must_use]
    pub fn merged_shallow(self, other: &Self) -> Self {
        let mut builder = self.into_builder();
        builder.extend(other.iter());
        builder.build()
    }

    /// The object without a field.
    #[must_use]
    pub fn without(self, key: &str) -> Self {
        if !self.contains_key(key) {
            return self;
        }
        let mut builder = self.into_builder();
        builder.remove(key);
        builder.build()
    }

    /// The object with a changed or added field.
    #[must_use]
    pub fn with(self, key: Text, value: Datum) -> Self {
        let mut builder = self.into_builder();
        builder.insert(key, value);
        builder.build()
    }

    /// Like [`Object::with`], or like [`Object::without`] if there is no value, for an object that will be stored. A small
    /// packed one stays packed.
    #[must_use]
    pub fn repacked(self, key: &Text, value: Option<Datum>) -> Self {
        let is_small = |value: &Datum| value.depth() <= 1 && value.memory_bytes() <= REPACKED_BYTES_MAX;
        if let ObjectView::Packed(object) = self.view().0
            && object.bytes().len() <= REPACKED_BYTES_MAX
            && value.as_ref().is_none_or(is_small)
        {
            let found = object.search(key.as_bytes());
            if let (Ok(position), None, None) = (found, &value, object.pseudo_type())
                && let Some(bytes) = packed::without_scalar(object, position)
            {
                return Self::from_packed(bytes.into());
            }

            let replaced = found.map_or_else(|at| at..at, |at| at..at + 1);
            return Self::from_packed(packed::Writer::lent(|writer| {
                writer.begin_object();
                writer.fields(self.view(), 0..replaced.start);
                if let Some(value) = &value {
                    writer.key(key);
                    writer.value(value.view());
                }
                writer.fields(self.view(), replaced.end..object.len());
                writer.end_object_as_is();
                writer.copy_bytes()
            }));
        }
        match value {
            Some(value) => self.with(key.clone(), value),
            None => self.without(key),
        }
    }

    /// Like [`Object::with`] for a string. A packed object stays packed if the field is new and the string short.
    #[must_use]
    pub fn with_string(&self, key: &Text, text: &str) -> Self {
        if let ObjectView::Packed(object) = self.view().0
            && object.pseudo_type().is_none()
            && key.as_str() != REQL_TYPE
            && let Err(position) = object.search(key.as_bytes())
            && let Some(bytes) = packed::with_string(object, position, key, text)
        {
            return Self::from_packed(bytes.into());
        }
        self.clone().with(key.clone(), Datum::string(text))
    }

    /// Replaces or removes a field, depending on what `change` returns for its current value. Copies the
    /// other fields only if they are packed or shared. The field must not be `$reql_type$`. After an error,
    /// its value is lost.
    pub(crate) fn change_field<E>(
        &mut self,
        name: Text,
        change: impl FnOnce(Option<Datum>) -> Result<Option<Datum>, E>,
    ) -> Result<(), E> {
        if let Repr::Tree(tree) = &mut self.0
            && let Some(tree) = Arc::get_mut(tree)
        {
            return tree.change_field(name, change);
        }
        let mut fields = Vec::with_capacity(self.len() + 1);
        fields.extend(self.iter());
        let mut tree = ObjectTree::new(fields);
        tree.change_field(name, change)?;
        self.0 = Repr::Tree(Arc::new(tree));
        Ok(())
    }

    /// Sets a field to null, so that another reference to its value can change it in place. Does nothing if the object is
    /// packed or shared, because the value would stay shared then.
    pub fn release_field(&mut self, name: Text) {
        if let Repr::Tree(tree) = &mut self.0
            && let Some(tree) = Arc::get_mut(tree)
            && name.as_str() != REQL_TYPE
        {
            let Ok(()) = tree.change_field(name, |old| Ok::<_, Infallible>(old.map(|_| Datum::Null)));
        }
    }

    /// Moves the values to `out` if this is the only reference to a tree.
    pub(crate) fn take_unshared(self, out: &mut Vec<Datum>) {
        if let Repr::Tree(tree) = self.0
            && let Ok(mut tree) = Arc::try_unwrap(tree)
        {
            out.extend(tree.take_values());
        }
    }
}

impl Default for Object {
    fn default() -> Self {
        Self::empty()
    }
}

impl FromIterator<(Text, Datum)> for Object {
    fn from_iter<I: IntoIterator<Item = (Text, Datum)>>(fields: I) -> Self {
        let fields = fields.into_iter();
        let mut builder = ObjectBuilder::with_capacity(fields.size_hint().0);
        builder.extend(fields);
        builder.build()
    }
}

impl<'a> IntoIterator for &'a Object {
    type Item = (Text, Datum);
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}

/// The fields of an [`Object`], in the byte order of names.
pub struct Iter<'a> {
    object: &'a Object,
    front: usize,
    back: usize,
}

impl Iterator for Iter<'_> {
    type Item = (Text, Datum);

    fn next(&mut self) -> Option<(Text, Datum)> {
        if self.front == self.back {
            return None;
        }
        let field = self.object.field_at(self.front);
        self.front += 1;
        field
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.back - self.front, Some(self.back - self.front))
    }
}

impl DoubleEndedIterator for Iter<'_> {
    fn next_back(&mut self) -> Option<(Text, Datum)> {
        if self.front == self.back {
            return None;
        }
        self.back -= 1;
        self.object.field_at(self.back)
    }
}

impl ExactSizeIterator for Iter<'_> {}

/// Collects the fields of an object, in the byte order of names.
#[derive(Clone, Default)]
pub struct ObjectBuilder {
    fields: Vec<(Text, Datum)>,
}

impl ObjectBuilder {
    /// An empty builder.
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty builder with capacity for some fields.
    pub fn with_capacity(fields: usize) -> Self {
        Self { fields: Vec::with_capacity(fields) }
    }

    /// The number of fields so far.
    pub fn len(&self) -> usize {
        self.fields.len()
    }

    /// Whether there are no fields so far.
    pub fn is_empty(&self) -> bool {
        self.fields.is_empty()
    }

    /// Sets a field. Returns its previous value. Constant time if names are inserted in order.
    pub fn insert(&mut self, key: Text, value: Datum) -> Option<Datum> {
        if self.fields.last().is_none_or(|(last, _)| *last < key) {
            self.fields.push((key, value));
            return None;
        }
        match position(&self.fields, &key) {
            Ok(at) => Some(std::mem::replace(&mut self.fields[at].1, value)),
            Err(at) => {
                self.fields.insert(at, (key, value));
                None
            }
        }
    }

    /// The value of a field.
    pub fn get(&self, key: &str) -> Option<&Datum> {
        position(&self.fields, key).ok().map(|at| &self.fields[at].1)
    }

    /// The value of a field, for changing it.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut Datum> {
        position(&self.fields, key).ok().map(|at| &mut self.fields[at].1)
    }

    /// Removes a field. Returns its value.
    pub fn remove(&mut self, key: &str) -> Option<Datum> {
        position(&self.fields, key).ok().map(|at| self.fields.remove(at).1)
    }

    /// The object with these fields. A `$reql_type$` is not checked.
    pub fn build(self) -> Object {
        Object::from_sorted(self.fields)
    }

    /// The value for fields from a user. A `$reql_type$` is checked and normalised, binary data
    /// becomes [`Datum::Binary`], and literals are refused.
    pub fn into_datum(self) -> Result<Datum, DatumError> {
        pseudo::sanitize(self.build())
    }
}

impl Extend<(Text, Datum)> for ObjectBuilder {
    fn extend<I: IntoIterator<Item = (Text, Datum)>>(&mut self, fields: I) {
        for (key, value) in fields {
            self.insert(key, value);
        }
    }
}
