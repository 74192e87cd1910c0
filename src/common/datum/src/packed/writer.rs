//! Writing packed values.

use std::cell::Cell;
use std::ops::Range;

use bytes::{Bytes, BytesMut};
use photondb_base::stack::descend;

use crate::datum::Datum;
use crate::error::DatumError;
use crate::limits;
use crate::pseudo::{self, Literals, PseudoType, REQL_TYPE};
use crate::view::{ArrayRef, ArrayView, DatumRef, ObjectRef, ObjectView};

use super::fields::{Child, Fields};
use super::header::{HeaderWriter, Layout, word32};
use super::layout::{
    ARRAY, BINARY_LONG, BINARY_SHORT, DOUBLE, FALSE, INTEGER_8, INTEGER_16, INTEGER_32, MAXVAL, MINVAL, NULL,
    STRING_LONG, STRING_SHORT, TRUE, Width, object_tag, read, small_integer, with_width,
};
use super::object::PackedObject;
use super::time::{self, Zone};

/// Larger writers, in bytes, are not kept for the next value.
const SPARE_BYTES_MAX: usize = 256 << 10;
/// Larger values, in bytes, take the buffer of their writer instead of a copy.
const COPIED_BYTES_MAX: usize = 1 << 20;
/// Objects with fewer fields are checked for repeated names only at their end.
const FIELDS_UNCHECKED: usize = 1 << 16;

thread_local! {
    static SPARE: Cell<Option<Box<Writer>>> = const { Cell::new(None) };
}

/// How a repeated name in an object is handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Duplicates {
    /// Fails with "Duplicate key `a` in JSON."
    Reject,
    /// The last value is used.
    LastWins,
}

/// Builds a packed value from its parts without creating a tree. Scalars are written directly,
/// arrays and objects between a `begin` and an `end` call. In an object, a call of
/// [`key`](Self::key) precedes each value, and fields may be written in any order.
#[derive(Default)]
pub struct Writer {
    /// Finished values. For open arrays and objects, their children so far.
    buffer: Vec<u8>,
    /// The open arrays and objects, outermost first.
    frames: Vec<Frame>,
    /// The fields of all open objects.
    children: Vec<Child>,
    /// The offsets of the items of all open arrays, from the first item of their array.
    items: Vec<u32>,
    /// The field names of all open objects.
    names: Vec<u8>,
    /// The order that sorted the fields of the last object that was written unordered.
    order: Vec<u32>,
    /// Buffer for assembling the next object.
    assembly: Vec<u8>,
    /// Number of bytes that were moved to insert headers before deeply nested values.
    copied_bytes: usize,
}

struct Frame {
    object: bool,
    /// Whether there is a field named `$reql_type$`.
    typed: bool,
    /// Nesting depth of the deepest child.
    depth: u16,
    buffer_start: usize,
    /// Index of the first field in `children`, or of the first item in `items`.
    children_start: usize,
    names_start: usize,
}

/// A state of a [`Writer`] to which it can return.
#[derive(Clone, Copy, Debug)]
pub struct Checkpoint {
    buffer: usize,
    frames: usize,
    children: usize,
    items: usize,
    names: usize,
}

impl Writer {
    /// An empty writer.
    pub fn new() -> Self {
        Self::default()
    }

    /// Calls `write` with the writer of this thread. It is empty, but its buffers have capacity
    /// from earlier values. Most values are temporary and of similar size.
    pub fn lent<T>(write: impl FnOnce(&mut Self) -> T) -> T {
        // A nested call gets a new writer.
        let mut writer = SPARE.take().unwrap_or_default();
        writer.clear();
        let result = write(&mut writer);
        if writer.held_bytes() <= SPARE_BYTES_MAX {
            SPARE.set(Some(writer));
        }
        result
    }

    /// Allocated memory in bytes.
    fn held_bytes(&self) -> usize {
        self.buffer.capacity()
            + self.assembly.capacity()
            + self.names.capacity()
            + self.children.capacity() * size_of::<Child>()
            + (self.order.capacity() + self.items.capacity()) * size_of::<u32>()
    }

    /// A writer that appends to a buffer.
    pub fn appending_to(buffer: Vec<u8>) -> Self {
        Self { buffer, ..Self::default() }
    }

    /// The written bytes. All arrays and objects must be ended.
    pub fn into_bytes(self) -> Vec<u8> {
        debug_assert!(self.frames.is_empty());
        self.buffer
    }

    /// The written bytes, so far.
    #[inline]
    pub(super) fn written(&self) -> &[u8] {
        &self.buffer
    }

    /// A copy of the written bytes.
    pub(crate) fn copy_bytes(&self) -> Bytes {
        Bytes::copy_from_slice(&self.buffer)
    }

    /// The written value, as a datum with its own memory. The writer can then be reused.
    pub fn take_datum(&mut self) -> Result<Datum, DatumError> {
        debug_assert!(self.frames.is_empty());
        if self.buffer.len() > COPIED_BYTES_MAX {
            return super::decode(std::mem::take(&mut self.buffer).into_boxed_slice().into());
        }
        let datum = super::decode(self.copy_bytes());
        self.buffer.clear();
        datum
    }

    /// Like [`take_datum`](Self::take_datum), in a buffer that many values share.
    pub fn take_datum_into(&mut self, chunk: &mut BytesMut) -> Result<Datum, DatumError> {
        debug_assert!(self.frames.is_empty());
        chunk.extend_from_slice(&self.buffer);
        self.buffer.clear();
        super::decode(chunk.split().freeze())
    }

    /// Discards everything written, but keeps the memory.
    pub fn clear(&mut self) {
        self.buffer.clear();
        self.frames.clear();
        self.children.clear();
        self.items.clear();
        self.names.clear();
        self.copied_bytes = 0;
    }

    /// The length of what has been packed so far, without the headers of open arrays and objects.
    pub fn packed_bytes(&self) -> usize {
        self.buffer.len()
    }

    /// Fails if an untrusted value is so large and deeply nested that packing it takes too long.
    pub fn check_copied(&self) -> Result<(), DatumError> {
        limits::check_copied(self.copied_bytes)
    }

    /// Fails if the open object repeats a name. Must be called between its fields.
    #[cold]
    pub fn check_names(&mut self) -> Result<(), DatumError> {
        let Some(frame) = self.frames.last().filter(|frame| frame.object) else { return Ok(()) };
        let fields = Fields::new(&self.children[frame.children_start..], &self.names, &self.buffer);
        if fields.sort(&mut self.order) { Err(fields.repeated(&self.order)) } else { Ok(()) }
    }

    /// Like [`key`](Self::key), for untrusted objects that must not repeat names. Large ones are
    /// checked whenever their size has doubled, so that repetitions cannot fill the memory.
    #[inline]
    pub fn unique_key(&mut self, name: &str) -> Result<(), DatumError> {
        if self.children.len() >= FIELDS_UNCHECKED
            && let Some(frame) = self.frames.last()
        {
            let count = self.children.len() - frame.children_start;
            if count >= FIELDS_UNCHECKED && count.is_power_of_two() {
                self.check_names()?;
            }
        }
        self.key(name);
        Ok(())
    }

    fn note_copied(&mut self, depth: u16, bytes: usize) {
        if usize::from(depth) > limits::DEPTH_USUAL {
            self.copied_bytes = self.copied_bytes.saturating_add(bytes);
        }
    }

    /// Number of open arrays and objects.
    pub fn open_depth(&self) -> usize {
        self.frames.len()
    }

    /// The current state. The writer can return to it until an array or object that is open now has
    /// been ended.
    pub fn checkpoint(&self) -> Checkpoint {
        Checkpoint {
            buffer: self.buffer.len(),
            frames: self.frames.len(),
            children: self.children.len(),
            items: self.items.len(),
            names: self.names.len(),
        }
    }

    /// Discards everything written since a checkpoint.
    pub fn rollback(&mut self, checkpoint: Checkpoint) {
        self.buffer.truncate(checkpoint.buffer);
        self.frames.truncate(checkpoint.frames);
        self.children.truncate(checkpoint.children);
        self.items.truncate(checkpoint.items);
        self.names.truncate(checkpoint.names);
    }

    /// Records the start of the next value in an open array. For objects, `key` does this.
    #[inline]
    fn begin_value(&mut self) {
        if let Some(frame) = self.frames.last()
            && !frame.object
        {
            // Ending an array of 4 GiB fails, so a truncated offset is never stored.
            self.items.push((self.buffer.len() - frame.buffer_start) as u32);
        }
    }

    /// Writes null.
    pub fn null(&mut self) {
        self.begin_value();
        self.buffer.push(NULL);
    }

    /// Writes a boolean.
    pub fn bool(&mut self, value: bool) {
        self.begin_value();
        self.buffer.push(if value { TRUE } else { FALSE });
    }

    /// Writes a finite number.
    pub fn number(&mut self, number: f64) {
        debug_assert!(number.is_finite());
        self.begin_value();
        self.number_alone(number);
    }

    #[inline]
    fn number_alone(&mut self, number: f64) {
        match small_integer(number) {
            Some(integer) => {
                if let Ok(integer) = i8::try_from(integer) {
                    self.buffer.extend_from_slice(&[INTEGER_8, integer.to_le_bytes()[0]]);
                } else if let Ok(integer) = i16::try_from(integer) {
                    let [a, b] = integer.to_le_bytes();
                    self.buffer.extend_from_slice(&[INTEGER_16, a, b]);
                } else {
                    self.buffer.push(INTEGER_32);
                    self.buffer.extend_from_slice(&integer.to_le_bytes());
                }
            }
            None => {
                self.buffer.push(DOUBLE);
                self.buffer.extend_from_slice(&number.to_le_bytes());
            }
        }
    }

    /// Writes a time that is known to be normalised.
    pub fn time(&mut self, seconds: f64, zone: &Zone) {
        self.begin_value();
        time::write_start(seconds, &mut self.buffer);
        self.number_alone(seconds);
        time::write_end(zone, &mut self.buffer);
        self.raise_depth(1);
    }

    /// Writes a string.
    pub fn string(&mut self, text: &str) {
        self.blob(text.as_bytes(), STRING_SHORT, STRING_LONG);
    }

    /// Writes binary data.
    pub fn binary(&mut self, bytes: &[u8]) {
        self.blob(bytes, BINARY_SHORT, BINARY_LONG);
    }

    fn blob(&mut self, bytes: &[u8], short: u8, long: u8) {
        self.begin_value();
        if let Ok(len) = u8::try_from(bytes.len()) {
            self.buffer.extend_from_slice(&[short, len]);
        } else {
            self.buffer.push(long);
            self.buffer.extend_from_slice(&word32(bytes.len()));
        }
        self.buffer.extend_from_slice(bytes);
    }

    /// Begins an array.
    pub fn begin_array(&mut self) {
        self.begin(false);
    }

    /// Begins an object.
    pub fn begin_object(&mut self) {
        self.begin(true);
    }

    fn begin(&mut self, object: bool) {
        self.begin_value();
        self.frames.push(Frame {
            object,
            typed: false,
            depth: 0,
            buffer_start: self.buffer.len(),
            children_start: if object { self.children.len() } else { self.items.len() },
            names_start: self.names.len(),
        });
    }

    /// Writes the name of the next value in the open object.
    pub fn key(&mut self, name: &str) {
        self.key_bytes(name.as_bytes());
    }

    /// The same for a name from [`ObjectRef::iter`].
    pub fn key_bytes(&mut self, name: &[u8]) {
        self.field_at(name, self.buffer.len());
    }

    fn field_at(&mut self, name: &[u8], value_start: usize) {
        let name_start = self.names.len();
        self.names.extend_from_slice(name);
        self.children.push(Child::field(name, name_start, value_start));
        self.note_name(name);
    }

    #[inline]
    fn note_name(&mut self, name: &[u8]) {
        if name == REQL_TYPE.as_bytes()
            && let Some(frame) = self.frames.last_mut()
        {
            frame.typed = true;
        }
    }

    /// Ends the open array.
    pub fn end_array(&mut self) {
        let Some(frame) = self.frames.pop() else { return };
        debug_assert!(!frame.object);
        let depth = frame.depth.saturating_add(1);
        let count = self.items.len() - frame.children_start;
        let contents = self.buffer.len() - frame.buffer_start;
        let layout = Layout::of(contents, count, 1);
        self.note_copied(depth, contents);
        self.open_gap(frame.buffer_start, layout.header_bytes);
        let mut header =
            HeaderWriter::begin(&mut self.buffer[frame.buffer_start..], ARRAY, depth, count, layout);
        for offset in &self.items[frame.children_start..] {
            header.word(*offset as usize + layout.header_bytes);
        }
        self.items.truncate(frame.children_start);
        self.raise_depth(depth);
    }

    /// Ends an open object with untrusted content. Checks repeated names, and checks and normalises
    /// pseudo-types. This can turn the object into binary data.
    pub fn end_object(&mut self, duplicates: Duplicates, literals: Literals) -> Result<(), DatumError> {
        self.end_object_with(Some((duplicates, literals)))
    }

    /// Ends an open object whose values were checked before. If a name is repeated, the last value
    /// is used. Pseudo-types are not checked.
    pub fn end_object_as_is(&mut self) {
        // Without checks this cannot fail.
        let ended = self.end_object_with(None);
        debug_assert!(ended.is_ok());
    }

    /// Ends the open object. With `None`, nothing is checked.
    fn end_object_with(&mut self, check: Option<(Duplicates, Literals)>) -> Result<(), DatumError> {
        let Some(frame) = self.frames.pop() else { return Ok(()) };
        debug_assert!(frame.object);
        let start = frame.buffer_start;
        let fields = Fields::new(&self.children[frame.children_start..], &self.names, &self.buffer);
        let mut depth = frame.depth.saturating_add(1);
        let out = &mut self.assembly;
        if fields.are_sorted() {
            fields.assemble(None, depth, out);
        } else {
            if !fields.are_sorted_by(&self.order) && fields.sort(&mut self.order) {
                if check.is_some_and(|(duplicates, _)| duplicates == Duplicates::Reject) {
                    return Err(fields.repeated(&self.order));
                }
                fields.keep_last(&mut self.order);
                depth = fields.deepest(&self.order).saturating_add(1);
            }
            fields.assemble(Some(&self.order), depth, out);
            if self.order.len() < fields.len() {
                // An order that omits fields cannot be reused for other objects.
                self.order.clear();
            }
        }
        if start == 0 {
            std::mem::swap(&mut self.buffer, &mut self.assembly);
        } else {
            self.buffer.truncate(start);
            self.buffer.extend_from_slice(&self.assembly);
        }
        self.children.truncate(frame.children_start);
        self.names.truncate(frame.names_start);
        self.note_copied(depth, self.buffer.len() - start);
        let depth = if frame.typed {
            self.finish_typed(start, depth, check.map(|(_, literals)| literals))?
        } else {
            depth
        };
        self.raise_depth(depth);
        Ok(())
    }

    /// Sets the tag of an object that has a `$reql_type$`, after optional checks. Returns the
    /// nesting depth of the result.
    fn finish_typed(&mut self, start: usize, depth: u16, check: Option<Literals>) -> Result<u16, DatumError> {
        let Some((view @ DatumRef::Object(object), _)) = read(&self.buffer[start..], u16::MAX) else {
            return Ok(depth);
        };
        if object.usual_time().is_some_and(|(seconds, zone)| pseudo::is_normal_time(seconds, zone)) {
            self.set_tag(start, Some(PseudoType::Time));
            return Ok(depth);
        }
        if let Some(literals) = check
            && let Datum::Object(owned) = view.to_datum()
            && let Some(changed) = pseudo::sanitize_changed(&owned, literals)?
        {
            self.buffer.truncate(start);
            super::encode_into(&changed, &mut self.buffer);
            return Ok(u16::try_from(changed.depth()).unwrap_or(u16::MAX));
        }
        let name = object.get(REQL_TYPE).and_then(DatumRef::as_str);
        self.set_tag(start, name.and_then(PseudoType::from_object_name));
        Ok(depth)
    }

    fn set_tag(&mut self, start: usize, pseudo_type: Option<PseudoType>) {
        if let Some(width) = Width::of_tag(self.buffer[start]) {
            self.buffer[start] = with_width(object_tag(pseudo_type), width);
        }
    }

    /// Writes any value. Pseudo-types are not checked.
    pub fn value(&mut self, value: DatumRef<'_>) {
        match value {
            DatumRef::Null => self.null(),
            DatumRef::Bool(value) => self.bool(value),
            DatumRef::Number(number) => self.number(number),
            DatumRef::String(bytes) => self.blob(bytes, STRING_SHORT, STRING_LONG),
            DatumRef::Binary(bytes) => self.binary(bytes),
            DatumRef::MinVal | DatumRef::MaxVal => {
                self.begin_value();
                self.buffer.push(if matches!(value, DatumRef::MinVal) { MINVAL } else { MAXVAL });
            }
            DatumRef::Array(ArrayRef(ArrayView::Packed(array))) => self.copy(array.bytes(), array.depth()),
            DatumRef::Object(ObjectRef(ObjectView::Packed(object))) => {
                self.copy(object.bytes(), object.depth())
            }
            DatumRef::Array(array) => {
                self.begin_array();
                descend(array.depth(), || array.iter().for_each(|item| self.value(item)));
                self.end_array();
            }
            DatumRef::Object(object) => {
                self.begin_object();
                descend(object.depth(), || {
                    for (key, value) in object.iter() {
                        self.key_bytes(key);
                        self.value(value);
                    }
                });
                self.end_object_as_is();
            }
        }
    }

    /// Copies a range of fields from another object. Their values must have been checked before.
    pub fn fields(&mut self, object: ObjectRef<'_>, range: Range<usize>) {
        if let ObjectRef(ObjectView::Packed(packed)) = object
            && self.packed_fields(packed, range.clone()).is_some()
        {
            return;
        }
        for (name, value) in object.iter().skip(range.start).take(range.len()) {
            self.key_bytes(name);
            self.value(value);
        }
    }

    /// Copies the names and the values of a range of fields as two blocks. Writes nothing and
    /// returns `None` if the object is malformed.
    fn packed_fields(&mut self, object: PackedObject<'_>, range: Range<usize>) -> Option<()> {
        let Some(last) = range.clone().next_back() else { return Some(()) };
        let values = object.value_start(range.start)?..object.value_start(range.end)?;
        let names = object.name_place(range.start)?.start..object.name_place(last)?.end;
        let pieces = (object.bytes().get(names.clone())?, object.bytes().get(values.clone())?);
        let before = self.checkpoint();
        self.names.extend_from_slice(pieces.0);
        self.buffer.extend_from_slice(pieces.1);
        let (mut value_start, mut name_start) = (values.start, names.start);
        for index in range {
            let value = object.value_start(index).filter(|at| (value_start..values.end).contains(at));
            let name = object.name_place(index).filter(|at| at.start == name_start && at.end <= names.end);
            let name = name.and_then(|at| Some((at.clone(), object.bytes().get(at)?)));
            let (Some(value), Some((name, text))) = (value, name) else {
                self.rollback(before);
                return None;
            };
            let places = (before.names + name.start - names.start, before.buffer + value - values.start);
            self.children.push(Child::field(text, places.0, places.1));
            self.note_name(text);
            if object.depth() > 1 {
                self.raise_depth(u16::try_from(object.value(index).depth()).unwrap_or(u16::MAX));
            }
            (value_start, name_start) = (value + 1, name.end);
        }
        Some(())
    }

    fn copy(&mut self, packed: &[u8], depth: usize) {
        self.begin_value();
        self.buffer.extend_from_slice(packed);
        self.raise_depth(u16::try_from(depth).unwrap_or(u16::MAX));
    }

    fn raise_depth(&mut self, depth: u16) {
        if let Some(frame) = self.frames.last_mut() {
            frame.depth = frame.depth.max(depth);
        }
    }

    /// Moves the children to make space for a header before them.
    fn open_gap(&mut self, start: usize, bytes: usize) {
        let end = self.buffer.len();
        self.buffer.resize(end + bytes, 0);
        self.buffer.copy_within(start..end, start + bytes);
    }
}
