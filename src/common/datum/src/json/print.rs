//! Formatting values for messages: one item per line, indentation by tabs, a tab after colons.

use photondb_base::stack::descend;

use crate::view::DatumRef;

use super::number::write_number;
use super::write;

/// Values are truncated to this length in messages that may show large ones.
const TRUNCATED_BYTES_MAX: usize = 300;
/// Maximum number of tabs before a line, so that deeply nested values are not mostly indentation.
const TABS_MAX: usize = 200;

pub(crate) fn print(value: DatumRef<'_>) -> String {
    print_up_to(usize::MAX, value)
}

/// Prints a value. Text after `enough` bytes may be missing.
fn print_up_to(enough: usize, value: DatumRef<'_>) -> String {
    let mut out = Vec::new();
    indented(value, 0, enough, &mut out);
    into_string(out)
}

pub(crate) fn print_truncated(value: DatumRef<'_>) -> String {
    let mut printed = print_up_to(TRUNCATED_BYTES_MAX, value);
    if printed.len() > TRUNCATED_BYTES_MAX {
        let mut end = TRUNCATED_BYTES_MAX - 3;
        while !printed.is_char_boundary(end) {
            end -= 1;
        }
        printed.truncate(end);
        printed.push_str("...");
    }
    printed
}

/// Compact JSON that can also show `r.minval` and `r.maxval`, for debugging.
pub(crate) fn compact_lossy(value: DatumRef<'_>) -> String {
    let mut out = Vec::new();
    if write::value(value, &mut out).is_err() {
        out.clear();
        indented(value, 0, usize::MAX, &mut out);
    }
    into_string(out)
}

fn into_string(bytes: Vec<u8>) -> String {
    String::from_utf8(bytes).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}

fn indented(value: DatumRef<'_>, depth: usize, enough: usize, out: &mut Vec<u8>) {
    match value {
        _ if out.len() > enough => {}
        DatumRef::MinVal => out.extend_from_slice(b"r.minval"),
        DatumRef::MaxVal => out.extend_from_slice(b"r.maxval"),
        DatumRef::Number(number) => write_number(number, out),
        DatumRef::Array(array) => {
            out.push(b'[');
            descend(array.depth(), || {
                for (position, item) in array.iter().enumerate() {
                    if out.len() > enough {
                        break;
                    }
                    begin_item(position, item, depth + 1, out);
                    indented(item, depth + 1, enough, out);
                }
            });
            end_lines(array.is_empty(), depth, out);
            out.push(b']');
        }
        DatumRef::Object(object) => {
            out.push(b'{');
            descend(object.depth(), || {
                for (position, (key, field)) in object.iter().enumerate() {
                    if out.len() > enough {
                        break;
                    }
                    begin_line(position, depth + 1, out);
                    write::string(key, out);
                    out.extend_from_slice(if is_compact(field) { b":" } else { b":\t" });
                    indented(field, depth + 1, enough, out);
                }
            });
            end_lines(object.is_empty(), depth, out);
            out.push(b'}');
        }
        DatumRef::Binary(bytes) => write::binary(bytes, out),
        DatumRef::Null | DatumRef::Bool(_) | DatumRef::String(_) => {
            // Only `r.minval` and `r.maxval` cannot be written.
            let written = write::value(value, out);
            debug_assert!(written.is_ok());
        }
    }
}

/// Whether RethinkDB prints a value without white space, including the space before it.
fn is_compact(value: DatumRef<'_>) -> bool {
    matches!(value, DatumRef::Binary(_))
}

/// Writes the separator and white space before an item of an array.
fn begin_item(position: usize, item: DatumRef<'_>, depth: usize, out: &mut Vec<u8>) {
    match is_compact(item) {
        true if position > 0 => out.push(b','),
        true => {}
        false => begin_line(position, depth, out),
    }
}

fn begin_line(position: usize, depth: usize, out: &mut Vec<u8>) {
    if position > 0 {
        out.push(b',');
    }
    new_line(depth, out);
}

fn end_lines(empty: bool, depth: usize, out: &mut Vec<u8>) {
    if !empty {
        new_line(depth, out);
    }
}

fn new_line(depth: usize, out: &mut Vec<u8>) {
    out.push(b'\n');
    out.resize(out.len() + depth.min(TABS_MAX), b'\t');
}

#[cfg(test)]
mod tests {
    use super::TRUNCATED_BYTES_MAX;
    use crate::datum::Datum;

    #[test]
    fn deep_and_long_values_are_printed_truncated() {
        let deep = (0..10_000).fold(Datum::Null, |value, _| Datum::array([value]));
        assert!(deep.print().len() < 5_000_000);
        let long = Datum::array((0..100_000).map(|_| deep.clone()));
        let printed = long.print_truncated();
        assert!(printed.starts_with("[\n\t[\n\t\t[") && printed.ends_with("..."));
        assert_eq!(printed.len(), TRUNCATED_BYTES_MAX);
    }

    #[test]
    fn binary_data_is_printed_on_one_line() {
        let binary = || Datum::Binary(vec![0, 1, 2].into());
        let datum = Datum::object([("a", binary()), ("b", Datum::array([binary(), binary(), 1.into()]))]);
        let expected = "{\n\t\"a\":BIN,\n\t\"b\":\t[BIN,BIN,\n\t\t1\n\t]\n}";
        assert_eq!(datum.print(), expected.replace("BIN", r#"{"$reql_type$":"BINARY","data":"AAEC"}"#));
    }
}
