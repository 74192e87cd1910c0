//! Decoding literals in a single pass.
//!
//! Documents make up most of the bytes of queries, and usually contain only literals. Such a
//! literal is packed while searching for its end. Everything else, including errors, is left to the
//! general decoder.

use photondb_datum::json::{JsonType, Reader};
use photondb_datum::packed::{Duplicates, Writer};
use photondb_datum::pseudo::Literals;
use photondb_datum::{Datum, DatumError};
use smallvec::SmallVec;

use crate::TermType;
use crate::tree_size::TERMS_MAX;

/// Deeper literals are left to the general decoder.
pub(crate) const DEPTH_MAX: usize = 16;

/// A literal that was read.
pub(crate) struct Literal {
    pub(crate) value: Datum,
    /// Length of its text in bytes.
    pub(crate) bytes: usize,
    /// Length of its largest array.
    pub(crate) items_max: usize,
}

/// An array or object whose end has not been read.
enum Open {
    Object,
    /// `[2,[`, with the number of items so far.
    Array(usize),
}

/// Reads the literal at the start of a text: an object, or the `MAKE_ARRAY` term of an array.
pub(crate) fn literal(text: &str) -> Option<Literal> {
    Writer::lent(|writer| read(text, writer)).ok().flatten()
}

fn read(text: &str, writer: &mut Writer) -> Result<Option<Literal>, DatumError> {
    let mut reader = Reader::of_text(text, crate::literal::limits());
    let mut open: SmallVec<[Open; DEPTH_MAX]> = SmallVec::new();
    let mut items_max = 0;
    loop {
        match reader.peek()? {
            JsonType::Array | JsonType::Object if open.len() == DEPTH_MAX => return Ok(None),
            JsonType::Array => {
                if !begin_array(&mut reader)? {
                    return Ok(None);
                }
                writer.begin_array();
                open.push(Open::Array(0));
            }
            JsonType::Object if reader.usual_time_into(writer) => {}
            JsonType::Object => {
                reader.begin_object()?;
                writer.begin_object();
                open.push(Open::Object);
            }
            JsonType::Null => {
                reader.null()?;
                writer.null();
            }
            JsonType::Bool => writer.bool(reader.bool()?),
            JsonType::Number => writer.number(reader.number()?),
            JsonType::String => writer.string(&reader.string()?),
        }
        // Moves to the next value. Ends arrays and objects that have no further ones.
        loop {
            match open.last_mut() {
                None => {
                    let bytes = reader.offset();
                    return Ok(Some(Literal { value: writer.take_datum()?, bytes, items_max }));
                }
                Some(Open::Object) => {
                    if let Some(key) = reader.next_key()? {
                        writer.unique_key(&key)?;
                        break;
                    }
                    writer.end_object(Duplicates::Reject, Literals::Refused)?;
                }
                Some(Open::Array(items)) => {
                    if reader.next_item()? {
                        *items += 1;
                        if *items > TERMS_MAX {
                            return Ok(None);
                        }
                        break;
                    }
                    items_max = items_max.max(*items);
                    writer.end_array();
                    // An array with options is left to the general decoder.
                    if reader.next_item()? {
                        return Ok(None);
                    }
                }
            }
            open.pop();
        }
    }
}

/// Reads the `[2,[` of a `MAKE_ARRAY` term. Returns `false` for other terms.
fn begin_array(reader: &mut Reader<'_>) -> Result<bool, DatumError> {
    reader.begin_array()?;
    let is_array = reader.next_item()?
        && reader.peek()? == JsonType::Number
        && reader.number()? == f64::from(TermType::MakeArray.id())
        && reader.next_item()?
        && reader.peek()? == JsonType::Array;
    if is_array {
        reader.begin_array()?;
    }
    Ok(is_array)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_are_read_directly() {
        let cases = [
            (r#"{"a":1,"b":{"c":null}},5"#, r#"{"a":1,"b":{"c":null}}"#, 22, 0),
            (r#"[2,[1,{"a":[2,["x",true,3]]}]]]"#, r#"[1,{"a":["x",true,3]}]"#, 30, 3),
            (
                r#"{"$reql_type$":"TIME","epoch_time":1.5,"timezone":"-03:30"}]"#,
                r#"{"timezone":"-0330","epoch_time":1.5,"$reql_type$":"TIME"}"#,
                59,
                0,
            ),
            (r#"[2, [ ] ]"#, "[]", 9, 0),
            (r#"{ "é" : "\u00e9" }x"#, r#"{"é":"é"}"#, 19, 0),
            (r#"{"$reql_type$":"BINARY","data":"YQ=="}"#, r#"{"$reql_type$":"BINARY","data":"YQ=="}"#, 38, 0),
        ];
        for (text, expected, bytes, items_max) in cases {
            let read = literal(text).unwrap_or_else(|| panic!("{text}"));
            let expected = crate::literal::pack(expected.as_bytes()).unwrap();
            assert_eq!((read.value, read.bytes, read.items_max), (expected, bytes, items_max), "{text}");
        }
    }

    #[test]
    fn other_terms_are_not_read_directly() {
        let deep = "{\"a\":".repeat(DEPTH_MAX + 1) + "1";
        for text in [
            r#"{"a":[24,[1,2]]}"#,
            r#"{"a":[2]}"#,
            r#"[2,[1],{"b":1}]"#,
            r#"{"a":1,"a":2}"#,
            r#"{"a":1"#,
            r#"{"a":1e999}"#,
            r#"{"$reql_type$":"TIME"}"#,
            "[2,[1,]]",
            "[2,{}]",
            "",
            &deep,
        ] {
            assert!(literal(text).is_none(), "{text}");
        }
    }
}
