//! Merging objects, as in `merge`, `update` and conflicts of `insert`.
//!
//! Packed documents stay packed: unchanged fields are copied as bytes.

use photondb_base::stack::descend;

use crate::array::Array;
use crate::datum::Datum;
use crate::error::DatumError;
use crate::object::Object;
use crate::packed::{Duplicates, Writer};
use crate::pseudo::{self, Literals, PseudoType, REQL_TYPE};
use crate::view::{DatumRef, ObjectRef};

/// Merges the fields of two objects. Fields of `right` replace those of `left`, and objects are
/// merged recursively, including pseudo-types. The result must be valid. Literals replace the old
/// value. If either value is not an object, the result is `right`.
pub fn merge(left: &Datum, right: &Datum) -> Result<Datum, DatumError> {
    let (Datum::Object(old), Datum::Object(new)) = (left, right) else {
        return Ok(without_literals(right.clone())?.unwrap_or(Datum::Null));
    };
    if left.view().packed_length().is_some() {
        return Writer::lent(|out| {
            write_merged(old.view(), new.view(), out)?;
            out.take_datum()
        });
    }
    merge_trees(old, new)
}

/// Packed objects up to this size are copied when they change, which is faster for them.
const COPIED_BYTES_MAX: usize = 1024;

/// Like [`merge`], but changes the fields of `left` in place if they are not shared. So the time for many
/// merges into the same object grows linearly.
pub fn merge_into(left: Datum, right: &Datum) -> Result<Datum, DatumError> {
    let is_copied = left.view().packed_length().is_some_and(|length| length <= COPIED_BYTES_MAX);
    let is_plain = |datum: &Datum| matches!(datum, Datum::Object(object) if !object.contains_key(REQL_TYPE));
    if is_copied || !is_plain(&left) || !is_plain(right) {
        return merge(&left, right);
    }
    let (Datum::Object(mut old), Datum::Object(new)) = (left, right) else { return Ok(Datum::Null) };
    for (key, value) in new {
        old.change_field(key, |replaced| match (&value, replaced) {
            (Datum::Object(inner), Some(Datum::Object(replaced)))
                if are_merged(replaced.view(), inner.view()) =>
            {
                descend(new.depth(), || merge_into(Datum::Object(replaced), &value)).map(Some)
            }
            _ => without_literals(value),
        })?;
    }
    Ok(Datum::Object(old))
}

fn merge_trees(old: &Object, new: &Object) -> Result<Datum, DatumError> {
    let mut builder = old.clone().into_builder();
    for (key, value) in new {
        let merged = match (&value, builder.get(&key)) {
            (Datum::Object(inner), Some(Datum::Object(replaced)))
                if are_merged(replaced.view(), inner.view()) =>
            {
                Some(descend(new.depth(), || merge_trees(replaced, inner))?)
            }
            _ => without_literals(value)?,
        };
        match merged {
            Some(merged) => builder.insert(key, merged),
            None => builder.remove(&key),
        };
    }
    builder.into_datum()
}

/// Writes the merged fields in order. Consecutive fields that only `old` has are copied together.
fn write_merged(old: ObjectRef<'_>, new: ObjectRef<'_>, out: &mut Writer) -> Result<(), DatumError> {
    let mut written = 0;
    out.begin_object();
    for (name, value) in new.iter() {
        let (position, replaced) = match old.position(name) {
            Ok(position) => (position, old.field(position).map(|(_, replaced)| replaced)),
            Err(position) => (position, None),
        };
        out.fields(old, written..position);
        written = position + usize::from(replaced.is_some());
        match (value, replaced) {
            (DatumRef::Object(inner), Some(DatumRef::Object(replaced))) if are_merged(replaced, inner) => {
                out.key_bytes(name);
                descend(new.depth(), || write_merged(replaced, inner, out))?;
            }
            _ if value.contains_literal() => {
                if let Some(value) = without_literals(value.to_datum())? {
                    out.key_bytes(name);
                    out.value(value.view());
                }
            }
            _ => {
                out.key_bytes(name);
                out.value(value);
            }
        }
    }
    out.fields(old, written..old.len());
    out.end_object(Duplicates::LastWins, Literals::Refused)
}

/// Whether an object is merged into another one, instead of replacing it. A complete time replaces
/// another one, because it has all possible fields.
fn are_merged(old: ObjectRef<'_>, new: ObjectRef<'_>) -> bool {
    match new.pseudo_type() {
        Some(PseudoType::Literal) => false,
        Some(PseudoType::Time) => old.pseudo_type() != Some(PseudoType::Time),
        _ => true,
    }
}

/// Removes literals from a value: each is replaced by its value, or omitted if it has none.
fn without_literals(datum: Datum) -> Result<Option<Datum>, DatumError> {
    if !datum.as_array().map_or_else(|| datum.view().contains_literal(), Array::contains_literal) {
        return Ok(Some(datum));
    }
    descend(datum.depth(), || match datum {
        Datum::Object(object) => match pseudo::literal_value(&object) {
            Some(None) => Ok(None),
            Some(Some(value)) if value.view().contains_literal() => Err(DatumError::StrayLiteral),
            Some(value) => Ok(value),
            None => {
                let mut builder = object.clone().into_builder();
                for (key, value) in &object {
                    match without_literals(value)? {
                        Some(value) => builder.insert(key, value),
                        None => builder.remove(&key),
                    };
                }
                builder.into_datum().map(Some)
            }
        },
        Datum::Array(array) => {
            let items: Result<Vec<Datum>, _> =
                array.iter().filter_map(|item| without_literals(item).transpose()).collect();
            items.map(|items| Some(Datum::from(items)))
        }
        other => Ok(Some(other)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::{ParseLimits, parse};
    use crate::packed;

    fn json(text: &str) -> Datum {
        let text = text
            .replace("\"TIME\"", "#")
            .replace("LITERAL", r#"{"$reql_type$":"LITERAL","value":{"g":2}}"#)
            .replace("NOTHING", r#"{"$reql_type$":"LITERAL"}"#)
            .replace("TIME", r#"{"$reql_type$":"TIME","epoch_time":1,"timezone":"+00:00"}"#)
            .replace("POINT", r#"{"$reql_type$":"GEOMETRY","coordinates":[1,2],"type":"Point"}"#)
            .replace("BYTES", r#"{"$reql_type$":"BINARY","data":"AAEC"}"#)
            .replace('#', "\"TIME\"");
        parse(text.as_bytes(), ParseLimits::default()).unwrap_or_else(|error| panic!("{text}: {error}"))
    }

    fn tree(datum: &Datum) -> Datum {
        match datum {
            Datum::Object(object) => {
                Datum::Object(object.iter().map(|(key, value)| (key, tree(&value))).collect())
            }
            other => other.clone(),
        }
    }

    /// The result of merging two values, after checking that all their representations have the
    /// same result.
    fn merged(left: &str, right: &str) -> Result<Datum, String> {
        let (left, right) = (json(left), json(right));
        let packed = |datum: &Datum| packed::decode(packed::encode(datum)).unwrap();
        let mut results = Vec::new();
        for left in [tree(&left), packed(&left)] {
            for right in [tree(&right), packed(&right)] {
                results.push(merge(&left, &right).map_err(|error| error.to_string()));
                // With and without another reference to the first one.
                for left in [left.clone(), tree(&left)] {
                    results.push(merge_into(left, &right).map_err(|error| error.to_string()));
                }
            }
        }
        let first = results.remove(0);
        for result in results {
            assert_eq!(result, first, "{} {}", left.print(), right.print());
            if let (Ok(result), Ok(first)) = (&result, &first) {
                assert_eq!(packed::encode(result), packed::encode(first), "one form for all");
            }
        }
        first
    }

    #[test]
    fn repeated_merges_grow_an_object_in_place() {
        let patch = |number: usize| {
            let name = format!("f{}", number * 7919 % 300);
            Datum::object([(name, Datum::object([("n", Datum::string("x".repeat(number % 50)))]))])
        };
        let whole = (0..1000).map(patch).reduce(|left, right| merge(&left, &right).unwrap()).unwrap();
        let mut grown = packed::decode(packed::encode(&patch(0))).unwrap();
        for number in 1..1000 {
            let shared = (number % 100 == 0).then(|| (grown.clone(), grown.print()));
            grown = merge_into(grown, &patch(number)).unwrap();
            if let Some((shared, printed)) = shared {
                assert_eq!(shared.print(), printed);
            }
        }
        assert_eq!(grown, whole);
        let counted_again = Datum::object(grown.as_object().unwrap().iter());
        assert_eq!(grown.memory_bytes(), counted_again.memory_bytes());
    }

    #[test]
    fn literals_are_found_in_arrays_that_track_them() {
        let mut array = Array::from(vec![Datum::from(1)]);
        array.track_literals();
        assert!(!array.contains_literal());
        array.push(json("NOTHING"));
        array.track_literals();
        assert_eq!(without_literals(Datum::Array(array)), Ok(Some(json("[1]"))));
    }

    #[test]
    fn merge_is_recursive_except_for_literals() {
        let cases = [
            (r#"{"a":1}"#, r#"{"b":2}"#, r#"{"a":1,"b":2}"#),
            (r#"{"a":{"b":1,"c":2}}"#, r#"{"a":{"b":3}}"#, r#"{"a":{"b":3,"c":2}}"#),
            (r#"{"a":1}"#, r#"{"a":{"b":3}}"#, r#"{"a":{"b":3}}"#),
            (r#"{"a":{"f":1}}"#, r#"{"a":LITERAL}"#, r#"{"a":{"g":2}}"#),
            (r#"{"a":{"f":1},"b":1}"#, r#"{"a":NOTHING,"c":NOTHING}"#, r#"{"b":1}"#),
            ("{}", r#"{"a":{"b":LITERAL,"c":[NOTHING,1]}}"#, r#"{"a":{"b":{"g":2},"c":[1]}}"#),
            (r#"{"a":1}"#, "5", "5"),
            ("5", r#"{"a":LITERAL}"#, r#"{"a":{"g":2}}"#),
            (
                r#"{"b":1,"d":"x"}"#,
                r#"{"a":0,"c":[2],"e":null}"#,
                r#"{"a":0,"b":1,"c":[2],"d":"x","e":null}"#,
            ),
            (
                r#"{"a":{"b":{"c":1,"d":2}}}"#,
                r#"{"a":{"b":{"c":LITERAL}}}"#,
                r#"{"a":{"b":{"c":{"g":2},"d":2}}}"#,
            ),
            (r#"{"a":1}"#, "{}", r#"{"a":1}"#),
            (r#"{"a":[1,2]}"#, r#"{"a":[3]}"#, r#"{"a":[3]}"#),
        ];
        for (left, right, expected) in cases {
            assert_eq!(merged(left, right), Ok(json(expected)), "{left} {right}");
        }
    }

    #[test]
    fn merged_pseudo_types_must_be_valid() {
        let moved = r#"{"a":{"$reql_type$":"TIME","epoch_time":1,"timezone":"+02:00"}}"#;
        let place = r#"{"a":{"$reql_type$":"GEOMETRY","coordinates":[3,4],"type":"Point"}}"#;
        let cases = [
            (r#"{"a":TIME}"#, r#"{"a":{"timezone":"+02"}}"#, Ok(moved)),
            (r#"{"a":POINT}"#, r#"{"a":{"coordinates":[3,4]}}"#, Ok(place)),
            (r#"{"a":TIME}"#, r#"{"a":{}}"#, Ok(r#"{"a":TIME}"#)),
            (r#"{"a":1}"#, r#"{"a":TIME}"#, Ok(r#"{"a":TIME}"#)),
            (r#"{"a":{}}"#, r#"{"a":TIME}"#, Ok(r#"{"a":TIME}"#)),
            (moved, r#"{"a":TIME}"#, Ok(r#"{"a":TIME}"#)),
            (r#"{"a":{"b":1}}"#, r#"{"a":BYTES}"#, Ok(r#"{"a":BYTES}"#)),
            (r#"{"a":BYTES}"#, r#"{"a":{"b":1}}"#, Ok(r#"{"a":{"b":1}}"#)),
            (
                r#"{"a":TIME}"#,
                r#"{"a":{"b":1}}"#,
                Err("Invalid time object constructed (unrecognized field `b`):"),
            ),
            (
                r#"{"a":{"b":1}}"#,
                r#"{"a":TIME}"#,
                Err("Invalid time object constructed (unrecognized field `b`):"),
            ),
            (
                r#"{"a":TIME}"#,
                r#"{"a":{"epoch_time":NOTHING}}"#,
                Err("Invalid time object constructed (no field"),
            ),
            (
                r#"{"a":TIME}"#,
                r#"{"a":POINT}"#,
                Err("Unrecognized field `epoch_time` found in geometry object."),
            ),
            (r#"{"a":1}"#, "LITERAL", Err("Stray literal keyword found:")),
            ("{}", "NOTHING", Err("Stray literal keyword found:")),
        ];
        for (left, right, expected) in cases {
            match (merged(left, right), expected) {
                (Ok(merged), Ok(expected)) => assert_eq!(merged, json(expected), "{left} {right}"),
                (Err(error), Err(expected)) => {
                    assert!(error.starts_with(expected), "{left} {right}: {error}")
                }
                (merged, _) => panic!("{left} {right}: {merged:?}"),
            }
        }
    }
}
