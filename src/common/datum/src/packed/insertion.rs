//! Adding and removing a field of a packed object without unpacking it.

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

/// The bytes of a plain object without the field at a position. `None` if that is an array or an object, on which the
/// depth may depend, and in the same cases as for [`with_string`].
pub(crate) fn without_scalar(object: PackedObject<'_>, position: usize) -> Option<Vec<u8>> {
    let bytes = object.bytes();
    let names = object.names();
    let count = object.len().checked_sub(1)?;
    if object.value_start(0)? != object.name_place(count)?.end || object.is_nested(position) {
        return None;
    }

    let name = object.name_place(position)?;
    let value = object.value_start(position)?..object.value_start(position + 1)?;
    let kept = [bytes.get(names..name.start)?, bytes.get(name.end..value.start)?, bytes.get(value.end..)?];
    let layout = Layout::of(kept.iter().map(|part| part.len()).sum(), count, 2);
    let mut out = Vec::with_capacity(layout.total);
    out.resize(layout.header_bytes, 0);

    let depth = u16::try_from(object.depth()).ok()?;
    let mut header = HeaderWriter::begin(&mut out, object_tag(None), depth, count, layout);
    let others = || (0..=count).filter(|index| *index != position);
    for index in others() {
        let removed_before = name.len() + if index > position { value.len() } else { 0 };
        header.word(layout.header_bytes + object.value_start(index)?.checked_sub(names + removed_before)?);
    }
    for index in others() {
        let removed_before = if index > position { name.len() } else { 0 };
        header.word(object.name_place(index)?.end.checked_sub(names + removed_before)?);
    }
    kept.into_iter().for_each(|part| out.extend_from_slice(part));
    Some(out)
}

#[cfg(test)]
mod tests {
    use crate::{Datum, packed};

    #[test]
    fn a_removed_field_leaves_the_canonical_bytes() {
        for length in [0, 200, 240, 300, 66_000] {
            let long = Datum::string("x".repeat(length));
            let fields =
                [("a", Datum::Null), ("bb", long), ("c", Datum::array([1.into()])), ("dd", 5.into())];
            for count in 1..=fields.len() {
                let tree = Datum::object(fields[..count].to_vec());
                let stored = packed::decode(packed::encode(&tree)).unwrap();
                for (name, _) in &fields {
                    let removed = stored.as_object().unwrap().clone().repacked(&(*name).into(), None);
                    let expected = tree.as_object().unwrap().clone().without(name);
                    assert_eq!(
                        packed::encode(&Datum::Object(removed)),
                        packed::encode(&Datum::Object(expected))
                    );
                }
            }
        }
    }
}
