//! Adding a field to a packed object without unpacking it.

use super::header::{HeaderWriter, Layout};
use super::layout::{STRING_SHORT, object_tag};
use super::object::PackedObject;

/// The bytes of a plain object with an additional field whose value is a string. `position` is the index of the new
/// name among the sorted ones. `None` if the string is longer than 255 bytes, or the object is malformed or has an
/// annotation, which must not outlive the change.
pub(crate) fn with_string(
    object: PackedObject<'_>,
    position: usize,
    name: &str,
    text: &str,
) -> Option<Vec<u8>> {
    let names_end = match object.len().checked_sub(1) {
        Some(last) => object.name_place(last)?.end,
        None => object.names(),
    };
    if object.value_start(0)? != names_end {
        return None;
    }

    let head = [STRING_SHORT, u8::try_from(text.len()).ok()?];
    let (bytes, count, value_bytes) = (object.bytes(), object.len(), head.len() + text.len());
    let names = object.names();
    let name_at = match position.checked_sub(1) {
        Some(previous) => object.name_place(previous)?.end,
        None => names,
    };
    let value_at = object.value_start(position)?;
    let kept = [bytes.get(names..name_at)?, bytes.get(name_at..value_at)?, bytes.get(value_at..)?];

    let layout = Layout::of(bytes.len() - names + name.len() + value_bytes, count + 1, 2);
    let mut out = Vec::with_capacity(layout.total);
    out.resize(layout.header_bytes, 0);
    let depth = u16::try_from(object.depth()).ok()?.max(1);
    let mut header = HeaderWriter::begin(&mut out, object_tag(None), depth, count + 1, layout);
    let moved = |start: usize| start - names + layout.header_bytes + name.len();
    for index in 0..position {
        header.word(moved(object.value_start(index)?));
    }
    header.word(moved(value_at));
    for index in position..count {
        header.word(moved(object.value_start(index)?) + value_bytes);
    }
    let name_end = |index: usize| object.name_place(index).filter(|place| place.end <= bytes.len());
    for index in 0..position {
        header.word(name_end(index)?.end - names);
    }
    header.word(name_at - names + name.len());
    for index in position..count {
        header.word(name_end(index)?.end - names + name.len());
    }
    for part in [kept[0], name.as_bytes(), kept[1], &head, text.as_bytes(), kept[2]] {
        out.extend_from_slice(part);
    }
    Some(out)
}
